"""The order of the steps that remove, replace and add members."""

from collections.abc import Iterator, Sequence

from runbook.plan import repair_order
from runbook.plan.repair import Repair
from runbook.plan.step import Step
from runbook.repair.steps import alarms, fencing, members, node_files, services
from runbook.repair.steps.base import RepairGroup, RepairStep


def build_remove_steps(group: RepairGroup) -> Iterator[Step]:
    """Return the steps of removals."""
    for entry_index, repair in group.entries:
        yield from _leave_steps(entry_index, repair, group.nodes)
        if repair.target in group.nodes:
            yield members.Retire(entry_index, repair)
        if not any(later.changes_members for later in group.repairs[entry_index + 1 :]):
            yield alarms.DisarmCorrupt(entry_index, repair)


def build_replace_steps(group: RepairGroup) -> Iterator[Step]:
    """Return the steps of replacements, one member after the other."""
    for entry in group.entries:
        yield from (
            *_leave_steps(*entry, group.nodes),
            _undoable_until_promotion(members.SetDataAside, *entry),
            *_join_steps(*entry),
        )


def build_add_steps(group: RepairGroup) -> Iterator[Step]:
    """Yield the steps that prepare all new members, and then the steps that let each of them join.

    A cluster of two voters survives no failure, so the time between the joins must be short.
    """
    for entry in group.entries:
        yield group.bring_forward(members.StopClients(*entry))
        yield group.bring_forward(members.StopMember(*entry))
        yield group.bring_forward(_undoable_until_promotion(members.SetDataAside, *entry))
    for entry in group.entries:
        yield from _join_steps(*entry)


def build_issue_steps(group: RepairGroup) -> Iterator[Step]:
    """Return the steps that give all newcomers of the plan their files, before this group changes any member."""
    for entry_index in repair_order.newcomers(group.repairs).values():
        yield group.bring_forward(
            _undoable_until_promotion(node_files.IssueFiles, entry_index, group.repairs[entry_index])
        )


def _leave_steps(entry_index: int, repair: Repair, nodes: Sequence[str]) -> Iterator[Step]:
    remove_member = members.RemoveMember(entry_index, repair)
    if repair.target not in nodes:
        yield remove_member
    elif repair.then_start:
        start_services = services.StartServices(entry_index, repair, repair.then_start)
        yield from (
            members.StopClients(entry_index, repair),
            members.StopMember(entry_index, repair),
            start_services,
            remove_member,
        )
    else:
        yield from (members.StopClients(entry_index, repair), remove_member, members.StopMember(entry_index, repair))


def _undoable_until_promotion(step_class: type[RepairStep], entry_index: int, repair: Repair) -> RepairStep:
    """Return a step whose undo would stop a voter."""
    step = step_class(entry_index, repair)
    step.undoable_until = members.Promote(entry_index, repair).id()
    return step


def _join_steps(entry_index: int, repair: Repair) -> Iterator[Step]:
    yield from (alarms.DisarmCorrupt(entry_index, repair), members.AddLearner(entry_index, repair))
    yield _undoable_until_promotion(members.StartLearner, entry_index, repair)
    yield from (
        members.Promote(entry_index, repair),
        members.StartClients(entry_index, repair),
        fencing.LiftFence(entry_index, repair),
    )
