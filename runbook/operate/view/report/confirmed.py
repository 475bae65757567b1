"""The summary that was confirmed for a restore, as its journal shows it.

`resume` does not ask again unless more is at stake. So whoever takes a run over must be able to read what was accepted.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any

from runbook.base.layout import Screen
from runbook.base.text import format_timestamp, listed, printable
from runbook.engine.runs import migrations
from runbook.engine.runs.entries import CheckResult
from runbook.engine.runs.run_history import STORE_SNAPSHOT_URL_FIELD, RunHistory
from runbook.operate import journalled_stakes
from runbook.operate.view.preview.closing_rows import list_closing_rows
from runbook.operate.view.preview.summary_rows import SummaryRow, format_rows
from runbook.operate.view.report.data_loss import is_restore_under_way
from runbook.plan.events import Event
from runbook.plan.observations import find_loss_finding
from runbook.plan.stakes import Stakes
from runbook.snapshots.comparison.amount import Counted, LossAmount, PartlyCounted


@dataclass(frozen=True)
class ConfirmedSummary:
    """The rows that stand above the prompt, as they were at the time ``at`` (RFC 3339)."""

    at: str
    rows: Sequence[SummaryRow]

    @property
    def introduction(self) -> str:
        """The sentence above the rows."""
        return f"This summary was confirmed at {format_timestamp(self.at)}:"

    def lines(self, screen: Screen) -> list[str]:
        """Return the summary for a terminal."""
        return [*screen.wrap(printable(self.introduction)), *format_rows(screen, self.rows)]

    def document(self) -> dict[str, Any]:
        """Return the form for programs."""
        return {"at": self.at, "summary": [{"label": row.label, "text": row.text} for row in self.rows]}


def find_confirmed_summary(history: RunHistory) -> ConfirmedSummary | None:
    """Return the summary while the restore has not served its data yet; None if the journal does not show one."""
    accepted = journalled_stakes.accepted_stakes(history)
    if not (accepted and is_restore_under_way(history)):
        return None
    when_confirmed = _cut_at_last_consent(history)
    if not when_confirmed.check_results or any(finding.is_blocking for finding in when_confirmed.findings):
        return None
    at = when_confirmed.lines[-1]["at"]
    try:
        rows = list_closing_rows(
            when_confirmed.findings,
            accepted,
            _find_accepted_amount(when_confirmed, accepted),
            datetime.fromisoformat(at),
            on_fresh_hosts=history.is_on_fresh_hosts,
        )
    except AttributeError, KeyError, TypeError, ValueError:  # an adopted journal's findings may have any form
        return None
    source = history.header.get(STORE_SNAPSHOT_URL_FIELD) or history.header.get("snapshot", "")
    return ConfirmedSummary(at, [_cluster_row(history), SummaryRow("Source", str(source)), *rows])


def _cut_at_last_consent(history: RunHistory) -> RunHistory:
    """Return the journal up to the findings that were accepted last. Later looks have only been compared with those."""
    first_results = history.entries(CheckResult)
    end = len(history.lines)
    for number, line in enumerate(history.lines):
        if first_results and line["seq"] > first_results[0].seq and line["event"] != Event.FINDING:
            end = number
            break
    accepted = history.header.get(journalled_stakes.ACCEPTED_STAKES_KEY)
    for number, line in enumerate(history.lines):
        if line["event"] == Event.STAKES and not line.get("generation") and line.get("accepted") != accepted:
            accepted = line.get("accepted")
            end = max(end, number + 1)
    return replace(history, lines=history.lines[:end])


def _find_accepted_amount(history: RunHistory, accepted: Stakes) -> LossAmount:
    """Return the amount of lost data that the responder has accepted.

    The findings may be from just after the answer to a prompt, so the accepted counts replace the counts in the
    findings.
    """
    figures = find_loss_finding(history.findings)
    amount = migrations.read_loss_amount(history.header, figures.data if figures else {})
    if accepted.loss and isinstance(amount, Counted):
        return Counted(accepted.loss)
    if accepted.loss and isinstance(amount, PartlyCounted):
        return replace(amount, found=accepted.loss)
    return amount


def _cluster_row(history: RunHistory) -> SummaryRow:
    present = [name for name in history.header.get("nodes", ()) if name not in history.absent]
    absent = f"; without {listed(history.absent)}" if history.absent else ""
    return SummaryRow("Cluster", f"{history.header.get('plan', '')}: {listed(present)}{absent}")
