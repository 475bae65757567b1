"""Make a lab's databases as large as those in production."""

import math

from runbook.lab import Lab
from runbook.triage.depth import SMALL_DISKS_BYTES


def enlarged(lab: Lab) -> Lab:
    """As in production, make each database so large that triage only skims it, even on a lone survivor."""
    lab.fill(objects=0, mb=math.ceil(SMALL_DISKS_BYTES / 2**20))
    return lab
