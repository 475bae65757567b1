"""What the preview and the question say of a repair, where that differs from a restore."""

from collections.abc import Sequence

from runbook.base.layout import Screen
from runbook.base.text import listed, printable, visible
from runbook.operate.advice import findings as finding_text
from runbook.operate.before_the_run import warns_of_other_data
from runbook.operate.view.preview import addresses
from runbook.operate.view.preview.summary_rows import (
    StakesSummary,
    SummaryRow,
    cluster_row,
    format_rows,
    newer_data_row,
)
from runbook.plan import repair_order
from runbook.plan.finding import Finding
from runbook.plan.plan import Plan
from runbook.plan.procedure import Procedure
from runbook.plan.step import RunInputs


def list_repairs(plan: Plan) -> list[tuple[str, str]]:
    """Return the repairs, with a label on the first."""
    return [("" if index else repair.noun, printable(str(repair))) for index, repair in enumerate(plan.repair)]


def describe_impact(plan: Plan) -> list[str]:
    """Return what clients notice, as far as the plan shows it. The checks know which members really serve."""
    notices = list(dict.fromkeys(notice for repair in plan.repair for notice in repair.describe_impact(plan)))
    if not any(repair.may_interrupt_api for repair in plan.repair):
        return notices
    members = len(repair_order.members_before(plan, 0))
    restarts = any(repair.restarts_api and plan.node(repair.target).is_api_host for repair in plan.repair)
    if any(repair.then_start for repair in plan.repair):
        notices.append("etcd may have no quorum from the stop of one member until the others run")
    elif restarts and len(plan.api_hosts) == 1 and not plan.is_stacked:
        notices.append("the Kubernetes API is down while its only server restarts")
    elif members < 3:
        notices.append("with fewer than three serving members, each restart of etcd interrupts the Kubernetes API")
    else:
        notices.append("the Kubernetes API stays up if three or more members serve; a check warns you if not")
    return notices


def describe_kept_files(plan: Plan) -> str:
    """Return the sentence about what stays on the hosts."""
    what = "; ".join(repair_order.describe_kept_files(plan.repair))
    how_long = (
        "until `runbook finish`" if any(repair.changes_hosts for repair in plan.repair) else "for at least a week"
    )
    return f"{what.capitalize()} are kept {how_long}." if what else "No data changes."


def list_steps_without_undo(procedure: Procedure) -> list[str]:
    """Return the titles of the steps that no rollback takes back."""
    return [step.name() for step in procedure.steps if step.remains_after_rollback]


def summarize_stakes(
    plan: Plan, inputs: RunInputs, procedure: Procedure, findings: Sequence[Finding], screen: Screen
) -> StakesSummary:
    """Sort the findings of a repair's first checks."""
    warnings = finding_text.problems_to_read(findings)
    without_undo_steps = list_steps_without_undo(procedure)
    dropped = list(dict.fromkeys(repair.target for repair in plan.repair if repair.changes_members))
    newer = [finding for finding in warnings if warns_of_other_data(finding) and finding.host in dropped]
    rest = [finding for finding in warnings if finding not in newer]
    seen = finding_text.passed_finding_texts(findings)
    facts = [
        *(SummaryRow("Found", text) for text in seen),
        *(SummaryRow(label.capitalize(), text) for label, text in addresses.describe_moves(plan)),
        *(SummaryRow("Impact", text) for text in describe_impact(plan)),
        SummaryRow("No undo", "; ".join(without_undo_steps)),
    ]
    other_data_dirs = listed(
        f"{repair.other_data_dir} on {repair.target}" for repair in plan.repair if repair.other_data_dir
    )
    until = "the first step that cannot be undone begins" if without_undo_steps else "you type `runbook finish`"
    summary = [
        cluster_row(plan, inputs),
        SummaryRow("Repair", "; ".join(map(str, plan.repair))),
        SummaryRow("Source", other_data_dirs or "the cluster's current data; no backup is restored"),
        SummaryRow(
            "You lose", f"any write that {other_data_dirs} lacks" if other_data_dirs else _describe_loss(plan, newer)
        ),
        newer_data_row(newer, (f"perhaps on {finding.host}" for finding in newer))
        if newer
        else SummaryRow("Newer data", ""),
        SummaryRow("Rollback", f"possible until {until}"),
    ]
    objects = [*finding_text.verbatim_lines(findings), *format_rows(screen, facts)]
    return StakesSummary(rest, summary, objects)


def _describe_loss(plan: Plan, newer: Sequence[Finding]) -> str:
    lost = []
    if newer:
        lost.append(f"any write that only {listed(dict.fromkeys(finding.host for finding in newer))} has")
    elif leaving := listed(repair.target for repair in plan.repair if repair.removes_member):
        lost.append(f"the copy of the data on {leaving}; the other members keep their data")
    elif joining := listed(repair.target for repair in plan.repair if repair.adds_member):
        lost.append(f"none of the cluster's data; any old data on {joining} is set aside")
    if any(repair.defragments for repair in plan.repair):
        lost.append("etcd's old revisions, which are compacted")
    return "; ".join(lost) or "no data, because this repair replaces no member's data"


def format_prompt(plan: Plan, inputs: RunInputs, procedure: Procedure, findings: Sequence[Finding]) -> str:
    """Return the text above the confirmation prompt. ``findings`` are those of the repair's first checks."""
    screen = Screen.current()
    everything = summarize_stakes(plan, inputs, procedure, findings, screen)
    at_stake = everything.without_minor_warnings()
    lines = [
        *screen.wrap(describe_kept_files(plan)),
        *format_rows(screen, [SummaryRow("Checks", everything.describe_minor_warnings())]),
        *at_stake.lines(screen),
        *screen.wrap(f"{plan.repair[0].question} {at_stake.reminder(screen)}"),
    ]
    return visible("\n".join(lines))
