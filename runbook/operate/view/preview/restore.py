"""What a restore puts at stake: the source and its age, the loss, newer data, and whether a rollback is possible."""

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from typing import Any

from runbook.base.errors import NextStep
from runbook.base.layout import Screen
from runbook.base.pasting import format_command
from runbook.operate.view.preview.changed_objects import MAX_KINDS, format_counts, list_hazard_rows, list_urgent_advice
from runbook.operate.view.preview.closing_rows import find_revision, list_closing_rows, list_warnings
from runbook.operate.view.preview.summary_rows import (
    OBJECTS_LABEL_WIDTH,
    StakesSummary,
    SummaryRow,
    cluster_row,
    format_rows,
)
from runbook.plan.finding import Finding
from runbook.plan.observations import find_loss_finding
from runbook.plan.plan import Plan
from runbook.plan.stakes import Stakes
from runbook.plan.step import RunInputs
from runbook.restore.checks.preflight.data_loss import WhatIsLost
from runbook.snapshots.comparison.amount import Counted, LossAmount, Uncounted, describe_gap, parse_amount
from runbook.snapshots.comparison.changes import VERBS
from runbook.snapshots.comparison.hazards import parse_hazards
from runbook.snapshots.sources.newer_places import locate_newer_data

OBJECTS_HEADING = "What the restore does to your objects:"


def summarize_stakes(
    plan: Plan, inputs: RunInputs, findings: Sequence[Finding], at_stake: Stakes, screen: Screen, kinds: int = MAX_KINDS
) -> StakesSummary:
    """Sort the findings of the first checks. ``kinds``: the most rows for each effect in the table of objects."""
    loss_findings = [finding for finding in findings if finding.check == WhatIsLost.id()]
    figures = find_loss_finding(findings)
    data = figures.data if figures else {}
    amount = parse_amount(data)
    warnings = list_warnings(findings)
    other_warnings = [warning for warning in warnings if not locate_newer_data(warning.data)]
    is_advice_in_summary = isinstance(amount, Uncounted) and other_warnings == warnings
    advice = figures.do if figures and not is_advice_in_summary else ""
    hazards = parse_hazards(finding.data for finding in findings)
    objects = _format_objects(screen, plan, loss_findings, data, kinds, [*list_urgent_advice(hazards), advice])
    hazard_rows = list_hazard_rows(hazards, is_counted=isinstance(amount, Counted))
    summary = [
        cluster_row(plan, inputs),
        SummaryRow("Source", plan.as_restore.snapshot.display_name),
        *list_closing_rows(findings, at_stake, amount, datetime.now(UTC), on_fresh_hosts=bool(plan.fresh_hosts)),
    ]
    return StakesSummary(
        other_warnings, summary, [OBJECTS_HEADING, *objects] if objects or hazard_rows else [], hazard_rows
    )


def _format_objects(
    screen: Screen,
    plan: Plan,
    loss_findings: Sequence[Finding],
    data: Mapping[str, Any],
    max_kinds: int,
    advice: Sequence[str],
) -> list[str]:
    """Return the lines about the objects that the restore changes, and what to do about them first."""
    lines = format_counts(screen, data, max_kinds) if "kinds" in data else []
    rows = [SummaryRow("Not counted", _describe_uncounted(parse_amount(data)))]
    rows += [SummaryRow("Do first", text) for text in advice]
    lines += format_rows(screen, rows, OBJECTS_LABEL_WIDTH)
    if lines and any(data.get(verb) for verb in VERBS):  # there are no lines if only Nodes have changed
        lines += _format_diff_command(screen, plan, loss_findings)
    return lines


def _describe_uncounted(amount: LossAmount) -> str:
    """Name the writes that the counts lack, or say why there are no counts."""
    gap = describe_gap(amount)
    return f"runbook cannot count what you lose: {gap}" if gap and isinstance(amount, Uncounted) else gap


def _format_diff_command(screen: Screen, plan: Plan, loss_findings: Sequence[Finding]) -> list[str]:
    """Return the command that lists every object. A moment is given by its revision, because the log goes on."""
    source = plan.as_restore.snapshot
    file = str(plan.file)
    source_argument = source.display_name if source.needs_supply or source.node else str(source.path)
    if source.recovery:
        revision = find_revision(loss_findings)
        place, _, query = source.source.partition("?")
        options = [pair for pair in query.split("&") if pair and not pair.startswith(("until=", "force="))]
        options.append(f"until={revision}")
        source_argument = f"{place}?{'&'.join(options)}" if revision else source.source
    options_for_url = {"--plan": file if "://" in source_argument else ""}
    diff = format_command(t"runbook snapshot diff {source_argument} {file} {options_for_url}")
    return screen.commands([NextStep(diff, "lists every object, with --all also those whose status alone differs")])
