"""The procedure of a repair plan: which steps its entries become, and in which order."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import groupby

from runbook.cluster.commands import path_in_run_dir
from runbook.cluster.repair_files import HISTORY_FILE
from runbook.hosts.commands import is_node
from runbook.model import repair_order
from runbook.model.check import CheckList
from runbook.model.procedure import Procedure
from runbook.model.repair import Repair
from runbook.model.repairs import (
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
    Revert,
    RevertManifests,
    Undelete,
)
from runbook.model.step import EMPTY_PROBE, Action, Command, Effect, Phase, Probe, Step, Target, Upload
from runbook.procedures.etcd import data, host, serving
from runbook.procedures.etcd.outage_questions import OUTAGE_QUESTIONS
from runbook.procedures.etcd.repair import (
    alarms,
    etcd,
    fencing,
    member_order,
    members,
    node_files,
    readdressing,
    reissuing,
    renewal,
    reverting,
    same_cluster,
    services,
    undeleting,
)
from runbook.procedures.etcd.repair.base import RepairGroup
from runbook.procedures.etcd.repair.history import KeepHistory
from runbook.procedures.etcd.steps.prepare import CheckEverything, LockHosts
from runbook.procedures.etcd.steps.verify import VerifyCluster
from runbook.supervisors.registry import editor
lazy from runbook.procedures.etcd.repair.check_lists import REPAIR, REPAIRED, REVERT, UNDELETE, UNDELETED

PROCEDURE_NAME = "kubeadm-repair"
"""The name in the journal. A release without repairs does not know it, and so refuses to continue the run."""
STEP_BUILDERS: Mapping[type[Repair], Callable[[RepairGroup], Iterator[Step]]] = {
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
    Undelete: undeleting.build_steps,
    Revert: undeleting.build_steps,
    RevertManifests: reverting.build_steps,
}
_STACKED_ONLY_STEPS = (node_files.IssueFiles, members.StopClients, members.StartClients)


class CheckRepair(CheckEverything, id="CheckRepair"):
    """Check that the repair is safe, before anything is changed."""

    @property
    def checks(self) -> CheckList:
        return REPAIR


class StagePlan(Step, id="StagePlan"):
    """Copy the plan to every host, with the tools in `tools.upload`. Another machine needs it to take the run over."""

    short_title = "Copy the plan to the hosts"
    changes_short = "files in run's directory"
    phase = Phase.PREPARE
    effects = (Effect.SAVES_CONFIG,)
    state_when_done = "locked for this run; the repair has changed nothing here"

    def title(self) -> str:
        return self.short_title

    def do(self, target: Target) -> Sequence[Action]:
        records_identity = (
            target.node.is_member
            and repair_order.witnesses(target.plan)
            and target.name not in _untrusted_newcomers(target)
        )
        record_identity = [same_cluster.record_identity(target)] if records_identity else []
        return [
            *host.stage_tools(target),
            *record_identity,
            Upload(path_in_run_dir(target, "plan.yaml"), target.plan.text_sha256, content=target.plan.text),
        ]

    def done(self, target: Target) -> Probe:
        return host.probe_small_file(target, path_in_run_dir(target, "plan.yaml"), target.plan.text_sha256)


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
            if _is_member_after_repair(target)
            or not target.node.is_member
            or target.name in repair_order.fenced_nodes(target.plan.repair)
        )


class CheckUndelete(CheckEverything, id="CheckUndelete"):
    """Check that the API server can take the objects, before anything is changed."""

    @property
    def checks(self) -> CheckList:
        return UNDELETE


class VerifyUndelete(VerifyCluster, id="VerifyUndelete"):
    """Compare the objects with their source, wait until they work, and run the plan's own checks."""

    short_title = "Verify the objects"
    state_when_done = "the objects were verified"
    kept_data_text = ""

    @property
    def checks(self) -> CheckList:
        return UNDELETED


class CheckRevert(CheckEverything, id="CheckRevert"):
    """Check that the former manifests fit, before anything is changed."""

    @property
    def checks(self) -> CheckList:
        return REVERT


STANDALONE_CHECK_STEPS: Mapping[type[Repair], tuple[type[Step], type[Step]]] = {
    Undelete: (CheckUndelete, VerifyUndelete),
    Revert: (CheckUndelete, VerifyUndelete),
    RevertManifests: (CheckRevert, VerifyRepair),
}
"""The first and the last step of the repairs that stand alone, and do not share the others' checks."""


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
    standalone_classes = (
        STANDALONE_CHECK_STEPS[type(repair)] for repair in repairs if type(repair) in STANDALONE_CHECK_STEPS
    )
    check_step, verify_step = (step_class() for step_class in next(standalone_classes, (CheckRepair, VerifyRepair)))
    last_steps = (*renewal.build_last_steps(repairs), *readdressing.build_last_steps(repairs))
    return Procedure(
        name=PROCEDURE_NAME,
        steps=(check_step, LockHosts(), StagePlan(), *steps, *last_steps, verify_step),
        probe_may_swap_back=lambda _: EMPTY_PROBE,
        probe_may_begin_generation=lambda _: EMPTY_PROBE,
        sweep=_remove_run_files,
        outage_questions=OUTAGE_QUESTIONS,
        list_swaps=data.list_swaps,
        probe_serving_any_data=serving.probe_serves_any_data,
        probe_swept=data.probe_no_run_files,
        probe_no_data_copies=data.probe_no_data_copies,
        probe_serving=_probe_serves,
        probe_serving_old_data=_probe_serves,
        past_participle="repaired",
    )


def _remove_run_files(target: Target, names_to_remove: Sequence[str]) -> list[Command]:
    retire = [replace(editor(target).retire(), skips_wrapper=True)] if is_node(target) else []
    return [*retire, *data.remove_run_files(target, names_to_remove)]


def _is_member_after_repair(target: Target) -> bool:
    return target.host in repair_order.members_before(target.plan, len(target.plan.repair))


def _untrusted_newcomers(target: Target) -> set[str]:
    """Return the newcomers, whose present data says nothing of the cluster, unless the repair begins through one."""
    first_witness = repair_order.witnesses(target.plan, target.inputs.absent)[:1]
    return set(repair_order.newcomers(target.plan.repair)) - set(first_witness)


def _probe_serves(target: Target) -> Probe:
    """Return a probe that passes if the host serves the repaired cluster.

    Each witness that stays a member must pass it before `finish` removes the old data and the snapshot.
    """
    if not _is_member_after_repair(target):
        return EMPTY_PROBE
    if target.name not in repair_order.witnesses(target.plan, target.inputs.absent):
        keeps_history = any(repair.keep_history == target.name for repair in target.plan.repair)
        return same_cluster.probe_same_cluster(target, HISTORY_FILE).within(5) if keeps_history else EMPTY_PROBE
    return (
        etcd.probe_has_leader(target)
        & same_cluster.probe_same_cluster(target)
        & same_cluster.probe_not_behind_snapshot(target)
    ).within(5)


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
