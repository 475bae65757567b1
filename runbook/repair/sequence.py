"""The procedure of a repair plan: which steps its entries become, and in which order."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import groupby

from runbook.plan import repair_order
from runbook.plan.check import CheckList
from runbook.plan.procedure import Procedure
from runbook.plan.repair import Repair
from runbook.plan.repairs import (
    Add,
    ClearAlarm,
    Fence,
    PrepareRestore,
    Readdress,
    Reissue,
    Remove,
    Renew,
    Replace,
    Restart,
    RevertManifests,
)
from runbook.plan.step import Step, Target
from runbook.repair.frame import assemble_procedure, is_member_after_repair
from runbook.repair.steps import (
    alarms,
    fencing,
    member_order,
    members,
    node_files,
    readdressing,
    reissuing,
    renewal,
    reverting,
    services,
)
from runbook.repair.steps.base import RepairGroup
from runbook.repair.steps.recent_deletion import KeepHistory
from runbook.restore.steps.prepare import CheckEverything
from runbook.restore.steps.verify import VerifyCluster
lazy from runbook.repair.check_lists import REPAIR, REPAIRED, REVERT

STEP_BUILDERS: Mapping[type[Repair], Callable[[RepairGroup], Iterator[Step]]] = frozendict(
    {
        Restart: services.build_restart_steps,
        Renew: renewal.build_steps,
        Reissue: reissuing.build_steps,
        Readdress: readdressing.build_steps,
        ClearAlarm: alarms.build_steps,
        Remove: member_order.build_remove_steps,
        Replace: member_order.build_replace_steps,
        Add: member_order.build_add_steps,
        PrepareRestore: services.build_prepare_restore_steps,
        Fence: fencing.build_steps,
        RevertManifests: reverting.build_steps,
    }
)
_STACKED_ONLY_STEPS = (node_files.IssueFiles, members.StopClients, members.StartClients)


class CheckRepair(CheckEverything, id="CheckRepair"):
    """Check that the repair is safe, before anything is changed."""

    @property
    def checks(self) -> CheckList:
        return REPAIR


class VerifyRepair(VerifyCluster, id="VerifyRepair"):
    """Check the repaired hosts, and run the plan's own checks."""

    state_when_done = "the repair was verified"
    kept_data_text = ""

    @property
    def checks(self) -> CheckList:
        return REPAIRED

    def select_targets(self, nodes: Sequence[Target], workers: Sequence[Target]) -> tuple[Target, ...]:
        return tuple(
            target
            for target in nodes
            if is_member_after_repair(target)
            or not target.node.is_member
            or target.name in repair_order.fenced_nodes(target.plan.repair)
        )


class CheckRevert(CheckEverything, id="CheckRevert"):
    """Check that the former manifests fit, before anything is changed."""

    @property
    def checks(self) -> CheckList:
        return REVERT


def build_procedure(repairs: Sequence[Repair], nodes: Sequence[str], *, stacked: bool = True) -> Procedure:
    """Return the procedure of these repairs. ``nodes`` are those that take part.

    Unless etcd is ``stacked``, an API server uses all members, so it keeps running while one is replaced.
    """
    unused_classes = (fencing.LiftFence,) if stacked else _STACKED_ONLY_STEPS
    steps = [step for step in _build_repair_steps(repairs, nodes) if not isinstance(step, unused_classes)]
    if not stacked:
        for step in steps:
            step.state_when_done = step.state_when_done_for_single_role or step.state_when_done
    for step in steps:
        if isinstance(step, fencing.Fence):  # lifted in a repair that is given up, it could start an empty cluster
            step.undoable_until = next((later.id() for later in steps if later.remains_after_rollback), "")
    reverts_manifests = any(isinstance(repair, RevertManifests) for repair in repairs)
    check_step = CheckRevert() if reverts_manifests else CheckRepair()
    last_steps = (*renewal.build_last_steps(repairs), *readdressing.build_last_steps(repairs))
    return assemble_procedure(check_step, (*steps, *last_steps), VerifyRepair())


def _build_repair_steps(repairs: Sequence[Repair], nodes: Sequence[str]) -> Iterator[Step]:
    """Yield the steps for the plan's repair entries, in order.

    Neighbouring entries with the same verb form one group. A snapshot is taken before the first step that has no undo.
    """
    has_snapshot_step = has_issue_steps = False
    for repair_class, neighbours in groupby(enumerate(repairs), lambda entry: type(entry[1])):
        entries = list(neighbours)
        group = RepairGroup(entries, repairs, nodes)
        yield from (
            group.bring_forward(KeepHistory(entry_index, repair, [repair.keep_history]))
            for entry_index, repair in entries
            if repair.keep_history
        )
        if (repair_class.removes_member or repair_class.adds_member) and not has_issue_steps:
            has_issue_steps = True
            yield from member_order.build_issue_steps(group)
        steps = list(STEP_BUILDERS[repair_class](group))
        if repair_class.needs_snapshot and not has_snapshot_step:
            has_snapshot_step = True
            # The API server that leaves may serve the wrong data, so it does not wait for the snapshot.
            steps.insert(1 if isinstance(steps[0], members.StopClients) else 0, members.TakeSnapshot(*entries[0]))
        yield from steps
