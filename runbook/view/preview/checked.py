"""The short form of `preview --check`: a line for each step, the warnings, the loss, and the verdict."""

from __future__ import annotations

from collections.abc import Iterator

from runbook.base.layout import Screen
from runbook.base.text import visible
from runbook.checks.preflight.data_loss import WhatIsLost
from runbook.model.finding import Finding
from runbook.model.plan import Plan
from runbook.model.procedure import Procedure
from runbook.model.step import RunInputs
from runbook.view.preview import addresses, collect, fresh_hosts
from runbook.view.preview.collect import RunOutline
from runbook.view.preview.stakes import Row, labelled
from runbook.view.preview.summary import where
from runbook.view.preview.text import Checked, checksum, title

PAGE = 46
"""Rows beyond which the lost objects are summed up in fewer rows. No warning gives way."""


def render(plan: Plan, inputs: RunInputs, procedure: Procedure, checked: Checked, estimate: str = "") -> str:
    """Return the preview; its last line is ``digest: <64 hex>``. ``estimate``: how long the run takes, if known."""
    outline = collect.gather(plan, inputs, procedure)
    screen = Screen.current()
    start = [
        *checked.opening_lines(include_passed=False),
        *screen.wrapped(title(outline, checked)),
        *_format_steps(outline),
        *([] if plan.repair else labelled(screen, _list_extra_rows(outline, checked, estimate))),
        *screen.wrapped("To see the checks that passed, use `preview --check --explain`."),
        "",
    ]
    digest = f"digest: {collect.digest(outline)}"
    lines = [*start, *checked.closing_lines(), digest]
    if screen.rows(lines) > PAGE:
        lines = [*start, *checked.closing_lines(max_kinds=1), digest]
    return visible("\n".join(lines))


def _format_steps(outline: RunOutline) -> list[str]:
    rows = []
    previous_phase = None
    for number, part in enumerate(outline.steps, start=1):
        step = part.step
        phase = "" if step.phase is previous_phase else step.phase.name
        hosts = where(outline, part) + (", NO UNDO" if step.remains_after_rollback else "")
        rows.append((phase, f"{number:2}", step.name(), hosts))
        previous_phase = step.phase
    return [line for row in Screen.current().table(rows, "  ") for line in row]


def _list_extra_rows(outline: RunOutline, checked: Checked, estimate: str) -> Iterator[Row]:
    """Yield what only some restores have."""
    plan = outline.plan
    rows = addresses.rows(plan)
    if plan.fresh_hosts:
        rows += fresh_hosts.rows(plan)
    for label, text in rows:
        yield Row(label.capitalize(), text)
    if checked.snapshot_sha256:
        yield Row("sha256", checksum(outline, checked))
    yield Row("Time", estimate)
    yield from (Row("Disks", finding.saw) for finding in checked.findings if _is_doubt(finding))


def _is_doubt(finding: Finding) -> bool:
    """Return True for a note, which is no warning, about a disk that is unusable or that no other one confirms."""
    if finding.check != WhatIsLost.id() or finding.severity != "ok":
        return False
    return finding.data.get("usable") is False or finding.data.get("confirmed_by") == []
