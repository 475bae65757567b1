"""Withhold the `on: local` checks of an adopted run: nothing from a host runs on the responder's machine.

Their text came from a host, so it may be forged. The checks are skipped and reported as pending until the responder has
read them and approved their digest (``resume --approve-local DIGEST``).
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Sequence
from dataclasses import replace

from runbook.base.errors import NextStep, UsageError
from runbook.model.events import Event
from runbook.model.plan import OwnCheck, Plan
from runbook.runs.run_state import RunState

LOCAL = "local"
WITHHELD = "withheld"
"""The place where a withheld check runs: none."""


def local(plan: Plan) -> Sequence[OwnCheck]:
    """Return the plan's checks for the responder's machine, including withheld ones."""
    return [check for check in plan.verify.checks if check.on in (LOCAL, WITHHELD)]


def digest(plan: Plan) -> str:
    """Return the digest of these checks: names, shell texts and time limits; "" if the plan has none."""
    checks = [[check.name, check.run, check.within] for check in local(plan)]
    return hashlib.sha256(json.dumps(checks).encode()).hexdigest() if checks else ""


def held_back(plan: Plan, past: RunState) -> Plan:
    """Return the plan with these checks withheld if the run was adopted and they are not approved yet."""
    if not past.withheld:
        return plan
    checks = tuple(replace(c, on=WITHHELD) if c.on == LOCAL else c for c in plan.verify.checks)
    return replace(plan, verify=replace(plan.verify, checks=checks))


def without_secret_posts(plan: Plan, past: RunState) -> Plan:
    """Return the plan without webhooks that send a secret of this machine, if its text is still that of the hosts."""
    sources = [line for line in past.lines if line["event"] in (Event.ADOPTED, Event.SETTINGS)]
    if not sources or (sources[-1]["event"] == Event.SETTINGS and sources[-1].get("file") != "adopt"):
        return plan
    return replace(plan, notify=tuple(one for one in plan.notify if not (one.headers_from or one.routing_key_from)))


def approved(past: RunState, wanted: str, run: str) -> bool:
    """Return True if this digest approves withheld checks. Raises UsageError if theirs is different."""
    if wanted == past.withheld:
        return bool(wanted)
    if not past.withheld:
        reason, then = "no check of this run waits for approval", f"runbook resume {run}"
    else:
        reason = f"the checks that wait for approval have the digest {past.withheld}"
        then = NextStep(f"runbook status {run}", "shows the command with the right digest; read the checks first")
    raise UsageError(
        f"--approve-local {wanted}: {reason}",
        reference="local-checks-differ",
        true="nothing was changed, and no check was run on this machine",
        means="a digest is valid only for the checks that it was shown with; read them again, and use the new digest",
        next=(then,),
    )
