"""The text above the confirmation prompt of a restore: the circumstances, then what is at stake."""

from __future__ import annotations

from collections.abc import Sequence

from runbook.base.layout import Screen
from runbook.base.text import group_hosts_by_message, listed, size, visible
from runbook.checks.preflight.data_loss import WhatIsLost
from runbook.checks.preflight.disk_space import DiskSpace
from runbook.model.finding import Finding
from runbook.model.plan import Plan
from runbook.model.step import RunInputs
from runbook.view.preview import addresses, estimate, fresh_hosts, restore
from runbook.view.preview.stakes import SummaryRow, format_rows


def render(
    plan: Plan,
    inputs: RunInputs,
    note: str,
    findings: Sequence[Finding],
    rate: float | None = None,
    screen: Screen | None = None,
) -> str:
    """Return the text. ``findings`` are those of the preflight checks; ``note`` describes the snapshot.

    ``rate``: bytes per second to the slowest node, as just measured.
    """
    screen = screen or Screen.current()
    stakes = restore.summarize_stakes(plan, inputs, findings, screen)
    lines = [
        *format_rows(
            screen, (SummaryRow(label, text) for label, text in _list_circumstances(plan, inputs, note, findings, rate))
        ),
        "",
        *stakes.lines(screen),
        *screen.wrap(f"Restore this cluster? {stakes.reminder(screen)}"),
    ]
    return visible("\n".join(lines))


def render_for_resume(plan: Plan, inputs: RunInputs, findings: Sequence[Finding]) -> str:
    """Return the text for a run that has waited before its outage."""
    screen = Screen.current()
    stakes = restore.summarize_stakes(plan, inputs, findings, screen)
    question = f"Go on with the restore, and stop this cluster? {stakes.reminder(screen)}"
    return visible("\n".join([*stakes.lines(screen), *screen.wrap(question)]))


def _list_circumstances(
    plan: Plan, inputs: RunInputs, note: str, findings: Sequence[Finding], rate: float | None
) -> list[tuple[str, str]]:
    absent = f"without {listed(inputs.absent)}: the steps run there when the node is back" if inputs.absent else ""
    with_problems = {finding.check for finding in findings if finding.severity != "ok"}
    passed = len({finding.check for finding in findings} - with_problems)
    snapshot_size = estimate.snapshot_bytes(findings)
    notes = [finding for finding in findings if finding.severity == "ok"]
    room = group_hosts_by_message((finding.host, finding.saw) for finding in notes if finding.check == DiskSpace.id())
    built = [finding.saw for finding in notes if finding.check == WhatIsLost.id() and "note" in finding.data]
    rate = estimate.estimate_snapshot_rate(plan, findings, rate)
    outage = "begins once all hosts are prepared, and lasts until the API servers are ready again"
    times = [
        ("Time", estimate.describe_estimate(estimate.find_earlier_timings(plan), snapshot_size, rate)),
        ("API outage", outage),
    ]
    return [
        *(("Snapshot", text) for text in (note, *built) if text),
        ("Hosts", absent),
        *((label.capitalize(), text) for label, text in addresses.describe_moves(plan)),
        ("Checks", f"{passed} passed"),
        *(("Disk space", text) for text in room or ["not measured"]),
        ("To copy", f"{size(snapshot_size)} to each host, before the outage" if snapshot_size else "not measured"),
        *(_fresh_hosts_rows(plan) if plan.fresh_hosts else times),
    ]


def _fresh_hosts_rows(plan: Plan) -> list[tuple[str, str]]:
    return [(label[0].upper() + label[1:], text) for label, text in fresh_hosts.describe_changes(plan)]
