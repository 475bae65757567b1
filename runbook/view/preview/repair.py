"""What the preview and the question say of a repair, where that differs from a restore."""

from __future__ import annotations

from collections.abc import Sequence

from runbook.base.layout import Screen
from runbook.base.text import listed, printable, visible
from runbook.checks.undelete.beforehand import Undeletable
from runbook.guidance import findings as finding_text
from runbook.guidance.before_the_run import warns_of_other_data
from runbook.model import repair_order
from runbook.model.finding import ADVICE_FOR_LATER, Finding, Severity
from runbook.model.plan import Plan
from runbook.model.procedure import Procedure
from runbook.model.step import Phase, RunInputs
from runbook.view.preview import addresses
from runbook.view.preview.stakes import Row, Summary, cluster, labelled, newer_data

PHASES = {
    Phase.PREPARE: "PREPARE: nothing is stopped yet",
    Phase.REPAIR: "REPAIR: one step after the other",
    Phase.VERIFY: "VERIFY: the repaired hosts are checked",
}


def rows(plan: Plan) -> list[tuple[str, str]]:
    """Return the repairs, with a label on the first."""
    return [("" if at else "repair", printable(str(repair))) for at, repair in enumerate(plan.repair)]


def service(plan: Plan) -> list[str]:
    """Return what clients notice, as far as the plan shows it. The checks know which members really serve."""
    said = list(dict.fromkeys(notice for repair in plan.repair for notice in repair.describe_impact(plan)))
    if not any(repair.may_interrupt_api for repair in plan.repair):
        return said
    members = len(repair_order.members_before(plan, 0))
    restarts = any(repair.restarts_api and plan.node(repair.target).is_api_host for repair in plan.repair)
    if any(repair.then_start for repair in plan.repair):
        said.append("etcd may have no quorum from the stop of one member until the others run")
    elif restarts and len(plan.api_hosts) == 1 and not plan.is_stacked:
        said.append("the Kubernetes API is down while its only server restarts")
    elif members < 3:
        said.append("with fewer than three serving members, each restart of etcd interrupts the Kubernetes API")
    else:
        said.append("the Kubernetes API stays up if three or more members serve; a check warns you if not")
    return said


def kept(plan: Plan) -> str:
    """Return the sentence about what stays on the hosts."""
    what = "; ".join(repair_order.describe_kept_files(plan.repair))
    return f"{what.capitalize()} are kept until `runbook finish`." if what else "No data changes."


def without_undo(procedure: Procedure) -> list[str]:
    """Return the titles of the steps that no rollback takes back."""
    return [step.name() for step in procedure.steps if step.remains_after_rollback]


def _objects(findings: Sequence[Finding]) -> list[str]:
    return [one.saw for one in findings if one.severity is Severity.OK and one.check == Undeletable.id()]


def describe_nothing_to_undelete(findings: Sequence[Finding]) -> str:
    """Return the result of an undelete that has nothing to do."""
    lines = [*map(printable, _objects(findings)), *finding_text.format_groups(finding_text.group_problems(findings))]
    return "\n".join([*lines, "Nothing to undelete, so no run was started."])


def stakes(plan: Plan, inputs: RunInputs, procedure: Procedure, findings: Sequence[Finding], screen: Screen) -> Summary:
    """Sort the findings of a repair's first checks."""
    warnings = finding_text.problems_to_read(findings)
    final = without_undo(procedure)
    dropped = list(dict.fromkeys(repair.target for repair in plan.repair if repair.changes_members))
    newer = [f for f in warnings if warns_of_other_data(f) and f.host in dropped]
    rest = [f for f in warnings if f not in newer]
    sources = [f for f in findings if f.check == Undeletable.id() and f.data.get("about") == "source"]
    seen = finding_text.passed_finding_texts(f for f in findings if f not in sources)
    facts = [
        *(Row("Found", text) for text in seen),
        *(Row(label.capitalize(), text) for label, text in addresses.rows(plan)),
        *(Row("Impact", text) for text in service(plan)),
        Row("No undo", "; ".join(final)),
    ]
    other = listed(f"{repair.other_data_dir} on {repair.target}" for repair in plan.repair if repair.other_data_dir)
    until = "a step without an undo begins" if final else "you type `runbook finish`"
    source = "; ".join(f.saw for f in sources) or other or "the cluster's current data; no backup is restored"
    summary = [
        cluster(plan, inputs),
        Row("Repair", "; ".join(map(str, plan.repair))),
        Row("Source", source),
        Row("You lose", f"any write that {other} lacks" if other else _loss(plan, newer)),
        newer_data(newer, (f"perhaps on {f.host}" for f in newer)) if newer else Row("Newer data", ""),
        Row("Rollback", f"possible until {until}"),
    ]
    return Summary(
        [f for f in rest if f.has_mark(ADVICE_FOR_LATER)],
        [f for f in rest if not f.has_mark(ADVICE_FOR_LATER)],
        summary,
        [*finding_text.verbatim_lines(findings), *labelled(screen, facts)],
    )


def _loss(plan: Plan, newer: Sequence[Finding]) -> str:
    lost = []
    if newer:
        lost.append(f"any write that only {listed(dict.fromkeys(f.host for f in newer))} has")
    elif leaving := listed(repair.target for repair in plan.repair if repair.removes_member):
        lost.append(f"the copy of the data on {leaving}; the cluster keeps its own")
    elif joining := listed(repair.target for repair in plan.repair if repair.adds_member):
        lost.append(f"none of the cluster's data; any old data on {joining} is set aside")
    if any(repair.defragments for repair in plan.repair):
        lost.append("etcd's old revisions, which are compacted")
    return "; ".join(lost) or "no data, because this repair replaces no member's data"


def question(plan: Plan, inputs: RunInputs, procedure: Procedure, findings: Sequence[Finding]) -> str:
    """Return the text above the confirmation prompt. ``findings`` are those of the repair's first checks."""
    screen = Screen.current()
    at_stake = stakes(plan, inputs, procedure, findings, screen)
    asked = screen.wrapped(f"Repair this cluster? {at_stake.reminder(screen)}")
    return visible("\n".join([*screen.wrapped(kept(plan)), *at_stake.lines(screen), *asked]))
