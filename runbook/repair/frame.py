"""What the procedures of all repairs, undeletes and reverts share: the first steps, and how a run is closed."""

from collections.abc import Sequence
from dataclasses import replace

from runbook.control_plane.supervisors.registry import editor
from runbook.hosts.commands import is_node
from runbook.hosts.programs.commands import path_in_run_dir
from runbook.hosts.programs.repair_files import HISTORY_FILE
from runbook.plan import repair_order
from runbook.plan.procedure import Procedure
from runbook.plan.step import EMPTY_PROBE, Action, Command, Effect, Phase, Probe, Step, Target, Upload
from runbook.repair.steps import etcd, same_cluster
from runbook.restore.actions import data, host, serving
from runbook.restore.actions.outage_questions import OUTAGE_QUESTIONS
from runbook.restore.steps.prepare import LockHosts

PROCEDURE_NAME = "kubeadm-repair"
"""The name in the journal. A release without repairs does not know it, and so refuses to continue the run."""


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


def assemble_procedure(check_step: Step, steps: Sequence[Step], verify_step: Step) -> Procedure:
    """Return the procedure that checks, locks the hosts, takes these steps, and verifies."""
    return Procedure(
        name=PROCEDURE_NAME,
        steps=(check_step, LockHosts(), StagePlan(), *steps, verify_step),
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


def is_member_after_repair(target: Target) -> bool:
    """Return True if the host has a member once all entries of the plan are done."""
    return target.host in repair_order.members_before(target.plan, len(target.plan.repair))


def _untrusted_newcomers(target: Target) -> set[str]:
    """Return the newcomers, whose present data says nothing of the cluster, unless the repair begins through one."""
    first_witness = repair_order.witnesses(target.plan, target.inputs.absent)[:1]
    return set(repair_order.newcomers(target.plan.repair)) - set(first_witness)


def _probe_serves(target: Target) -> Probe:
    """Return a probe that passes if the host serves the repaired cluster.

    Each witness that stays a member must pass it before `finish` removes the old data and the snapshot.
    """
    if not is_member_after_repair(target):
        return EMPTY_PROBE
    if target.name not in repair_order.witnesses(target.plan, target.inputs.absent):
        keeps_history = any(repair.keep_history == target.name for repair in target.plan.repair)
        return same_cluster.probe_same_cluster(target, HISTORY_FILE).within(5) if keeps_history else EMPTY_PROBE
    return (
        etcd.probe_has_leader(target)
        & same_cluster.probe_same_cluster(target)
        & same_cluster.probe_not_behind_snapshot(target)
    ).within(5)
