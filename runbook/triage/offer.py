"""A copy of the cluster's data, with what triage needs to restore it."""

from __future__ import annotations

from dataclasses import dataclass

from runbook.members.recovery.disks import Disk
from runbook.sources.copies.copy import Copy
from runbook.survey.facts.etcd import OtherSource
from runbook.survey.facts.snapshot import Source

UNPLANNED = "its host has no settings of etcd, so it must be fetched first"


@dataclass(frozen=True)
class Offer:
    """A usable backup has a ``snapshot``. A disk has ``other``, and so has a backup that a log continues."""

    copy: Copy
    snapshot: Source | None = None
    other: OtherSource | None = None
    disk: Disk | None = None
    unplanned_host: str = ""
    is_kept: bool = False
    """Whether it is the snapshot of a run that is not finished."""
