"""Repair plans for tests, with the nodes m1, m2 and so on."""

from pathlib import Path

from runbook.plan.file import load as planfile
from runbook.plan.plan import Plan


def text(entries: str, nodes: int = 3) -> str:
    """``entries`` is the content of a YAML flow sequence. Each gets a line of its own, from line 6 on."""
    hosts = (f'{{name: m{n}, host: cp{n}, peerURLs: ["https://10.0.1.{n + 9}:2380"]}}' for n in range(1, nodes + 1))
    repairs = "".join(f"    - {{{entry}}}\n" for entry in entries.split("; "))
    head = "apiVersion: runbook/v1\nkind: EtcdRepair\nmetadata: {name: prod}\nspec:\n"
    return f"{head}  repair:\n{repairs}  nodes: [{', '.join(hosts)}]\n"


def plan(entries: str, nodes: int = 3) -> Plan:
    return planfile.read(text(entries, nodes).encode(), Path("plan.yaml"), repairs=True)[0]
