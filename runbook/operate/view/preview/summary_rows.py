"""What a plan puts at stake: the end of `preview --check`, and the lines above the confirmation prompt.

What matters least comes first, because the responder sees the end.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace

from runbook.base.layout import Screen
from runbook.base.text import listed, plural, printable
from runbook.operate.advice import findings as finding_text
from runbook.plan.finding import Finding, Rank
from runbook.plan.plan import Plan
from runbook.plan.step import RunInputs

LABEL_WIDTH = 12
OBJECTS_LABEL_WIDTH = 18
QUESTION_ROWS = 3
"""Rows below the summary: the question, an empty line, and the prompt."""
MAX_SUMMARY_ROWS = 10
"""Rows for the summary. With the question and an empty line, they are the last twelve before the prompt."""


@dataclass(frozen=True)
class SummaryRow:
    """One fact. ``short`` takes the place of ``text`` if the summary is too tall.

    ``warnings`` are the warnings that ``text`` contains. If the row is shortened, they stand above the summary.
    A row that ``is_obvious`` from the other rows is only for programs.
    """

    label: str
    text: str
    short: str = ""
    warnings: Sequence[Finding] = ()
    is_obvious: bool = False


@dataclass(frozen=True)
class StakesSummary:
    """The warnings, the formatted lines about ``objects``, the rows of the hazards, and the closing rows."""

    warnings: Sequence[Finding]
    summary: Sequence[SummaryRow]
    objects: Sequence[str] = field(default_factory=list)
    hazards: Sequence[SummaryRow] = ()

    def without_minor_warnings(self) -> StakesSummary:
        """Return only what could change the answer to a prompt."""
        return replace(self, warnings=[finding for finding in self.warnings if finding.rank is not Rank.MINOR])

    def describe_minor_warnings(self) -> str:
        """Count the warnings that a prompt leaves out, and say where they are; "" if there are none."""
        count = sum(group.rank is Rank.MINOR for group in finding_text.group_problems(self.warnings))
        return f"`runbook preview --check` shows {plural(count, 'minor warning')}" if count else ""

    def lines(self, screen: Screen) -> list[str]:
        """Return all parts, the warnings by rank. Nothing is left out to fit the screen."""
        summary, moved = self._fit_summary(screen)
        groups = _group_warnings([*self.warnings, *moved])
        grave_groups = _select_grave_groups(groups)
        grave_lines = _format_warnings(screen, grave_groups)
        summary_lines = format_rows(screen, summary)
        above = [
            *_format_warnings(screen, [group for group in groups if group not in grave_groups]),
            *self.objects,
            *format_hazards(screen, self.hazards, below=[*grave_lines, "", *summary_lines]),
            *grave_lines,
        ]
        return [*above, "", *summary_lines] if above else summary_lines

    def reminder(self, screen: Screen) -> str:
        """Return the sentence that points to the warnings above the summary; "" if there are none."""
        _, moved = self._fit_summary(screen)
        count = len(_group_warnings([*self.warnings, *moved]))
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
        if row.is_obvious:
            continue
        lines += screen.labelled(row.label if row.label != previous_label else "", printable(row.text), width)
        previous_label = row.label
    return lines


def format_hazards(screen: Screen, hazards: Sequence[SummaryRow], below: Sequence[str]) -> list[str]:
    """Return the hazards' rows. If the lines ``below`` push one off a terminal, repeat their names in fewer rows."""
    lines = format_rows(screen, hazards, OBJECTS_LABEL_WIDTH)
    if not screen.columns or screen.count_rows([*lines, *below]) + QUESTION_ROWS <= screen.lines:
        return lines
    names_by_label: dict[str, list[str]] = {}
    for row in hazards:
        names_by_label.setdefault(row.label, []).insert(0, row.short)
    in_short = [
        screen.cut(printable(f"{label:{OBJECTS_LABEL_WIDTH}}{'; '.join(names)}"))
        for label, names in names_by_label.items()
    ]
    return [*lines, "In short:", *in_short] if len(in_short) < len(lines) else lines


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
    return SummaryRow("Newer data", full_text, "; ".join(dict.fromkeys(places)), warnings)


def _group_warnings(warnings: Sequence[Finding]) -> list[finding_text.FindingGroup]:
    """Say once that a host does not show a fact. Ignored checks and warnings about data always stay."""
    kept = [
        warning
        for warning in warnings
        if not warning.gap or warning.ignored or warning.rank.gravity >= Rank.DATA.gravity
    ]
    for warning in sorted(warnings, key=lambda warning: -warning.rank.gravity):
        if warning.gap and not any((other.host, other.gap) == (warning.host, warning.gap) for other in kept):
            kept.append(warning)
    return finding_text.group_problems(kept)


def _select_grave_groups(groups: Sequence[finding_text.FindingGroup]) -> list[finding_text.FindingGroup]:
    """Return the warnings that the objects must not push off the screen: at least the gravest, unless it is minor."""
    gravest = max(rank.gravity for rank in (Rank.UNRANKED, *(group.rank for group in groups)))
    return [group for group in groups if group.rank.gravity >= min(gravest, Rank.ROLLBACK.gravity)]


def _format_warnings(screen: Screen, groups: Sequence[finding_text.FindingGroup]) -> list[str]:
    lines = finding_text.format_groups(groups)
    return [row for line in lines for row in screen.wrap(line.removeprefix("  "))]
