"""The operations and the groups of guards that each must have."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from runbook.plan.file import load as planfile
from runbook.plan.plan import Plan
from runbook.plan.repairs import KINDS, ClearAlarm
from tests.support import repair_plans

RESTORES = ("restore", "rollback", "newMachines")
OPERATIONS = (*RESTORES, *(verb for verb, kind in KINDS.items() if kind.changes_hosts))
GROUPS = {"restores": RESTORES, "repairs": OPERATIONS[3:], "joins": ("replace", "add")}


def _repair_plans(verb: str) -> Iterator[Plan]:
    """With static pods and with a unit, with uploads, and with names in the peer URLs."""
    text = repair_plans.text(f"{verb}: {'NOSPACE' if verb == ClearAlarm.verb else 'm3'}")
    text = text.replace("revertManifests: m3", "revertManifests: m3, from: /root/before")
    text = text.replace("10.0.1.", "cp", 2)
    plan = planfile.read(text.encode(), Path("plan.yaml"), repairs=True)[0]
    yield plan
    yield replace(plan, tools=replace(plan.tools, upload=Path("tools")))
    if plan.readdress:
        yield replace(plan, nodes=plan.nodes[2:])
    yield replace(plan, runs_as=replace(plan.runs_as, etcd_unit="etcd.service"))
