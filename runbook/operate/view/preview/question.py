"""The text above the confirmation prompt of a restore: only what could change the answer."""

from collections.abc import Sequence

from runbook.base.layout import Screen
from runbook.base.text import visible
from runbook.operate.view.preview import circumstances, estimate, restore
from runbook.operate.view.preview.summary_rows import SummaryRow, format_rows
from runbook.plan.finding import Finding
from runbook.plan.plan import Plan
from runbook.plan.stakes import Stakes
from runbook.plan.step import RunInputs


def render(
    plan: Plan,
    inputs: RunInputs,
    findings: Sequence[Finding],
    at_stake: Stakes,
    rate: float | None = None,
    screen: Screen | None = None,
) -> str:
    """Return the text. ``findings`` are those of the preflight checks.

    ``rate``: bytes per second to the slowest node, as just measured.
    """
    screen = screen or Screen.current()
    everything = restore.summarize_stakes(plan, inputs, findings, at_stake, screen)
    stakes = everything.without_minor_warnings()
    snapshot_rate = estimate.estimate_snapshot_rate(plan, findings, rate)
    counts = (f"{_count_passed_checks(findings)} passed", everything.describe_minor_warnings())
    rows = [
        *circumstances.list_deciding_rows(plan, inputs, findings),
        SummaryRow("Time", estimate.describe_slow_copy(estimate.snapshot_bytes(findings), snapshot_rate)),
        SummaryRow("Checks", "; ".join(filter(None, counts))),
    ]
    lines = [
        *format_rows(screen, rows),
        "",
        *stakes.lines(screen),
        *screen.wrap(f"Restore this cluster? {stakes.reminder(screen)}"),
    ]
    return visible("\n".join(lines))


def render_for_resume(plan: Plan, inputs: RunInputs, findings: Sequence[Finding], at_stake: Stakes) -> str:
    """Return the text for a run that has waited before its outage.

    Minor warnings stand at its top: the run has locked the hosts, so no dry run could show them.
    """
    screen = Screen.current()
    stakes = restore.summarize_stakes(plan, inputs, findings, at_stake, screen)
    question = f"Go on with the restore, and stop this cluster? {stakes.reminder(screen)}"
    return visible("\n".join([*stakes.lines(screen), *screen.wrap(question)]))


def _count_passed_checks(findings: Sequence[Finding]) -> int:
    with_problems = {finding.check for finding in findings if finding.severity != "ok" or finding.data.get("at_least")}
    return len({finding.check for finding in findings} - with_problems)
