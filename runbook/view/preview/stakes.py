"""What a plan puts at stake: the end of `preview --check`, and the lines above the confirmation prompt.

What matters least comes first, because the responder sees the end.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from runbook.base.layout import Screen
from runbook.base.text import listed, printable
from runbook.guidance import findings as finding_text
from runbook.model.finding import ADVICE_FOR_LATER, Finding
from runbook.model.plan import Plan
from runbook.model.step import RunInputs

LABEL_WIDTH = 12
MAX_SUMMARY_ROWS = 10
"""Rows for the summary. With the question and an empty line, they are the last twelve before the prompt."""
NONE_KNOWN = "none is known"


@dataclass(frozen=True)
class SummaryRow:
    """One fact. ``short`` takes the place of ``text`` if the summary is too tall.

    ``warnings`` are the warnings that ``text`` contains. If the row is shortened, they stand above the summary.
    """

    label: str
    text: str
    short: str = ""
    warnings: Sequence[Finding] = ()


@dataclass(frozen=True)
class StakesSummary:
    """The parts, in the order of the screen. ``objects`` are formatted lines; ``data_warnings`` are warnings."""

    warnings: Sequence[Finding]
    data_warnings: Sequence[Finding]
    summary: Sequence[SummaryRow]
    objects: Sequence[str] = field(default_factory=list)

    def lines(self, screen: Screen) -> list[str]:
        """Return all parts. Nothing is left out to fit the screen."""
        summary, moved = self._fit_summary(screen)
        above = [
            *_format_warnings(
                screen, sorted(self.warnings, key=lambda finding: not finding.has_mark(ADVICE_FOR_LATER))
            ),
            *self.objects,
            *_format_warnings(screen, [*self.data_warnings, *moved]),
        ]
        return [*above, "", *format_rows(screen, summary)] if above else format_rows(screen, summary)

    def reminder(self, screen: Screen) -> str:
        """Return the sentence that points to the warnings above the summary; "" if there are none."""
        _, moved = self._fit_summary(screen)
        count = len(finding_text.group_problems([*self.warnings, *self.data_warnings, *moved]))
        if count == 1:
            return "Read the warning above."
        return f"Read the {count} warnings above." if count else ""

    def _fit_summary(self, screen: Screen) -> tuple[list[SummaryRow], list[Finding]]:
        """Shorten one row after the other until the summary fits. Return it, and the warnings that it has lost."""
        rows = list(self.summary)
        moved: list[Finding] = []
        for index, row in enumerate(rows):
            if row.short and screen.count_rows(format_rows(screen, rows)) > MAX_SUMMARY_ROWS:
                rows[index] = SummaryRow(row.label, row.short)
                moved += row.warnings
        return rows, moved


def format_rows(screen: Screen, rows: Iterable[SummaryRow], width: int = LABEL_WIDTH) -> list[str]:
    """Return the wrapped texts. A label is left out if it is that of the row before."""
    lines = []
    previous_label = ""
    for row in rows:
        lines += screen.labelled(row.label if row.label != previous_label else "", printable(row.text), width)
        previous_label = row.label
    return lines


def cluster_row(plan: Plan, inputs: RunInputs) -> SummaryRow:
    """Return the row with the cluster's name and its hosts."""
    present = [node for node in plan.nodes if node.name not in inputs.absent]
    absent = f"; without {listed(inputs.absent)}" if inputs.absent else ""
    full_text = listed(node.host if node.host == node.name else f"{node.name} ({node.host})" for node in present)
    return SummaryRow(
        "Cluster",
        f"{plan.name}: {full_text}{absent}",
        f"{plan.name}: {listed(plan_node.host for plan_node in present)}{absent}",
    )


def newer_data_row(warnings: Sequence[Finding], places: Iterable[str]) -> SummaryRow:
    """Return the row for warnings about newer data. ``places`` say in a few words where that data is."""
    full_text = "; ".join(
        text for group in finding_text.group_problems(warnings) for text in (group.text, group.remedy) if text
    )
    return SummaryRow("Newer data", full_text, f"{listed(dict.fromkeys(places))}: see the warning above", warnings)


def _format_warnings(screen: Screen, findings: Sequence[Finding]) -> list[str]:
    lines = finding_text.format_groups(finding_text.group_problems(findings))
    return [row for line in lines for row in screen.wrap(line.removeprefix("  "))]
