"""What differs in the recovery reports of earlier releases. Journals and kept copies store these reports.

Up to 0.6.0, a report has no ``objects_sha256``.
"""

from typing import Any

from runbook.plan.recovery_report import RecoveryReport
from runbook.snapshots.members.recovery.raft_order import Standing


def read_disks(report: RecoveryReport) -> dict[str, dict[str, Any]]:
    """Return what the report says about each disk, by its member's name. A report of 0.2.0 has no standing."""
    others = {note["data"]["name"] for note in report.notes if note["id"] == "other-history"}
    disks = {}
    for data in (note["data"] for note in report.notes if note["id"] == "disk"):
        usual = Standing.SAME if "index" in data else Standing.NO_LOG
        disks[data["name"]] = {"standing": Standing.OTHER if data["name"] in others else usual, **data}
    return disks
