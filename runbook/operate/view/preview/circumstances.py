"""The rows above the warnings of a restore, which its prompt and its dry run share."""

from collections.abc import Sequence

from runbook.base.text import group_hosts_by_message, listed, size
from runbook.operate.view.preview import addresses, estimate, fresh_hosts
from runbook.operate.view.preview.summary_rows import SummaryRow
from runbook.plan import check_ids
from runbook.plan.finding import Finding, Severity
from runbook.plan.plan import Plan
from runbook.plan.step import RunInputs

ROUTINE_NOTES = ("disk", "verified", "majority", "window")
"""Notes about a snapshot that was built from a log. Unless they raise a doubt, only ``--explain`` shows them."""


def list_deciding_rows(plan: Plan, inputs: RunInputs, findings: Sequence[Finding]) -> list[SummaryRow]:
    """Return what could change the answer: how the snapshot was built, and what only some restores do."""
    notes = [
        finding
        for finding in findings
        if finding.check == check_ids.WHAT_IS_LOST and finding.severity is Severity.OK and "note" in finding.data
    ]
    absent = ""
    if inputs.absent:
        absent = (
            f"this run leaves out {listed(inputs.absent)}; `runbook resume` runs the steps there when the node is back"
        )
    changes = [*addresses.describe_moves(plan), *(fresh_hosts.describe_changes(plan) if plan.fresh_hosts else ())]
    return [
        *(SummaryRow("Snapshot", note.saw) for note in notes if not _is_routine(plan, note)),
        *(SummaryRow("Disks", note.saw) for note in notes if _is_doubt(note)),
        SummaryRow("Hosts", absent),
        *(SummaryRow(label[0].upper() + label[1:], text) for label, text in changes),
    ]


def list_size_rows(findings: Sequence[Finding]) -> list[SummaryRow]:
    """Return the disk space that is enough, and the size of the copy."""
    room = group_hosts_by_message(
        (finding.host, finding.saw)
        for finding in findings
        if finding.check == check_ids.DISK_SPACE and finding.severity is Severity.OK
    )
    snapshot_size = estimate.snapshot_bytes(findings)
    return [
        *(SummaryRow("Disk space", text) for text in room),
        SummaryRow("To copy", f"{size(snapshot_size)} to each host, before the outage" if snapshot_size else ""),
    ]


def _is_routine(plan: Plan, note: Finding) -> bool:
    """Return True for a note about the snapshot that needs no row in the summary.

    The row with the snapshot's age already has the revision. How that revision was found matters only if the plan names
    a moment.
    """
    recovery = plan.as_restore.snapshot.recovery
    if note.data["note"] == "moment":
        return not (recovery and recovery.until)
    return note.data["note"] in ROUTINE_NOTES


def _is_doubt(note: Finding) -> bool:
    """Return True for a note about a disk that is unusable, or that no other one confirms."""
    return note.data.get("usable") is False or note.data.get("confirmed_by") == []
