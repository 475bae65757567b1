"""Plans and answers for the checks of a node that changes its address."""

import time
from pathlib import Path

from runbook.plan.file import load as planfile
from runbook.plan.step import Result
from tests.support import repair_plans


def plan(entries: str = "readdress: m1", more: str = "", nodes: int = 3, new: str = "10.0.2.10"):
    text = repair_plans.text(entries, nodes).replace("//10.0.1.10", f"//{new}") + f"  {more}\n"
    return planfile.read(text.encode(), Path("plan.yaml"), repairs=True)[0]


def machine(addresses: str, ahead: int = 0) -> Result:
    return Result(0, f"now {time.time() + ahead}\n" + "".join(f"address {one}\n" for one in addresses.split()))
