"""The short form of `preview --check`: a line for each step, the warnings, the loss, and the verdict.

If a finding blocks, the steps are left out, and the error that follows has that finding.
"""

from collections.abc import Iterator

from runbook.base.layout import Screen
from runbook.base.text import visible
from runbook.operate.outline import RunOutline, outline_run
from runbook.operate.view.preview import circumstances
from runbook.operate.view.preview.previewed_run import PreviewedRun
from runbook.operate.view.preview.summary import describe_hosts
from runbook.operate.view.preview.summary_rows import SummaryRow, format_rows
from runbook.operate.view.preview.text import PreviewChecks, describe_checksum, format_title

PAGE_ROWS = 46
"""Rows beyond which the lost objects are summed up in fewer rows. No warning gives way."""


def render(run: PreviewedRun, checked: PreviewChecks, estimate: str = "") -> str:
    """Return the preview; its last line is ``digest: <64 hex>``. ``estimate``: how long the run takes, if known."""
    plan = run.plan
    outline = outline_run(plan, run.inputs, run.procedure)
    screen = Screen.current()
    digest = f"digest: {run.digest}"
    if checked.is_blocked:
        lines = [
            *checked.opening_lines(include_passed=False),
            *screen.wrap(format_title(outline, checked)),
            *screen.wrap("To see the steps and the checks that passed, use `preview --check --explain`."),
            digest,
        ]
        return visible("\n".join(lines))
    start = [
        *checked.opening_lines(include_passed=False),
        *screen.wrap(format_title(outline, checked)),
        *_format_steps(outline),
        *([] if plan.repair else format_rows(screen, _list_extra_rows(outline, checked, estimate))),
        *screen.wrap("To see the checks that passed, use `preview --check --explain`."),
        "",
    ]
    lines = [*start, *checked.closing_lines(), digest]
    if screen.count_rows(lines) > PAGE_ROWS:
        lines = [*start, *checked.closing_lines(max_kinds=1), digest]
    return visible("\n".join(lines))


def _format_steps(outline: RunOutline) -> list[str]:
    rows = []
    previous_phase = None
    for number, part in enumerate(outline.steps, start=1):
        step = part.step
        phase = "" if step.phase is previous_phase else step.phase.name
        hosts = describe_hosts(outline, part) + (", NO UNDO" if step.remains_after_rollback else "")
        rows.append((phase, f"{number:2}", step.name(), hosts))
        previous_phase = step.phase
    return [line for row in Screen.current().table(rows, "  ") for line in row]


def _list_extra_rows(outline: RunOutline, checked: PreviewChecks, estimate: str) -> Iterator[SummaryRow]:
    """Yield the rows of the prompt, and those that it leaves out."""
    yield from circumstances.list_deciding_rows(outline.plan, outline.inputs, checked.findings)
    if checked.snapshot_sha256:
        yield SummaryRow("sha256", describe_checksum(outline, checked))
    yield from circumstances.list_size_rows(checked.findings)
    yield SummaryRow("Time", estimate)
