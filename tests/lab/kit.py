"""Small helpers for the tests of whole runs: find facts in a message, and make a lab's databases large."""

import math
import re

from runbook.lab import Lab
from runbook.triage.depth import SMALL_DISKS_BYTES

ETCD_ID = r"\b[0-9a-f]{12,16}\b"


def etcd_ids(text: str) -> list[str]:
    """The ids of clusters and members in a message."""
    return re.findall(ETCD_ID, text)


def mentions(text: str, *facts: str) -> bool:
    """Whether one line of the text has all of these facts."""
    return any(all(fact in line for fact in facts) for line in text.splitlines())


def enlarged(lab: Lab) -> Lab:
    """As in production, make each database so large that triage only skims it, even on a lone survivor."""
    lab.fill(objects=0, mb=math.ceil(SMALL_DISKS_BYTES / 2**20))
    return lab
