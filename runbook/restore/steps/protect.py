"""Protect: edit the restored objects that would do harm. If there is nothing to edit, no host is asked anything."""

from collections.abc import Sequence
from dataclasses import replace
from functools import cache

from runbook.hosts.programs import clients
from runbook.hosts.programs.commands import path_in_generation_dir, script
from runbook.plan.edits import EDITS_FILE, UNWRITTEN_FILE
from runbook.plan.procedure import Procedure
from runbook.plan.services import ETCD
from runbook.plan.step import Action, Command, Effect, Phase, Probe, Step, Target, Upload, probe
from runbook.restore import scripts
from runbook.restore.actions import host
from runbook.restore.actions.member_probes import probe_planned_members

TRANSACTION_SECONDS = 15.0
WRITING_SECONDS = 120
"""After this time, no further transaction is sent, and the restore goes on."""
FILES = (EDITS_FILE, f"{EDITS_FILE}.proven", UNWRITTEN_FILE)
"""What both steps leave in the generation's directory."""


class _EditingStep(Step, base=True):
    """A step that acts only if the run has edits. A node that catches up gets those from the other members."""

    service = ETCD
    why_without_hosts = "there is nothing to edit"

    def select_targets(self, nodes: Sequence[Target], workers: Sequence[Target]) -> tuple[Target, ...]:
        return tuple(target for target in super().select_targets(nodes, workers) if _takes_part(target))


def _takes_part(target: Target) -> bool:
    return bool(target.inputs.edits.sha256) and not target.inputs.returning_node


class StageEdits(_EditingStep, id="StageEdits"):
    """Choose the edits that protect volumes and finished Jobs, and copy the edited objects to every member.

    The snapshot's volumes, Jobs and CronJobs are compared with those in the data that it replaces. That data may still
    change, so `resume` chooses again until the outage begins.
    """

    short_title = "Choose and copy the edits"
    changes_short = "files in run's directory"
    undo_short = "remove the edits"
    phase = Phase.PREPARE
    effects = (Effect.STAGES_EDITS,)
    state_when_done = "the snapshot was restored next to the current data; the {kept} cluster is unchanged"

    def do(self, target: Target) -> Sequence[Action]:
        destination = path_in_generation_dir(target, EDITS_FILE)
        sha256 = target.inputs.edits.sha256
        return [Upload(destination, sha256, "the edited objects", timeout=target.plan.timeouts.restore, secret=True)]

    def done(self, target: Target) -> Probe:
        return host.probe_small_file(target, path_in_generation_dir(target, EDITS_FILE), target.inputs.edits.sha256)

    def undo(self, target: Target) -> Sequence[Action]:
        return [host.remove_files(target, *FILES)]

    def undone(self, target: Target) -> Probe:
        return host.probe_files_absent(target, *FILES)


class WriteEdits(_EditingStep, id="WriteEdits"):
    """Write the edited volumes and Jobs to the restored etcd, through the first member.

    They become new revisions. No API server runs yet, so no kubelet, controller or storage driver sees the objects as
    the snapshot has them. An object is written only if it is still as in the snapshot. If etcd refuses an edit, the
    restore goes on, and its verification names the object.
    """

    short_title = "Protect volumes and finished Jobs"
    changes_short = "objects in etcd"
    phase = Phase.OUTAGE
    effects = (Effect.WRITES_EDITS,)
    state_when_done = "etcd was started with the {new} data and verified on all members; the API server is stopped"
    state_when_done_for_single_role = "etcd was started with the {new} data and verified on all members; {aside}"
    doing_text = "runbook was editing volumes and Jobs in the {new} data"

    def select_targets(self, nodes: Sequence[Target], workers: Sequence[Target]) -> tuple[Target, ...]:
        return super().select_targets(nodes, workers)[:1]

    def ready(self, target: Target) -> Probe:
        return probe_planned_members(target).within(target.plan.timeouts.quorum)

    def do(self, target: Target) -> Sequence[Action]:
        return [
            script(
                scripts.WRITE_EDITS,
                scripts.SEND_TRANSACTION,
                path_in_generation_dir(target, EDITS_FILE),
                path_in_generation_dir(target, UNWRITTEN_FILE),
                str(target.inputs.edits.transaction_count or "$TRANSACTIONS"),
                str(WRITING_SECONDS),
                *clients.etcdctl(target, timeout=TRANSACTION_SECONDS).unmasked_argv(),
                timeout=max(target.plan.timeouts.restore, 2 * WRITING_SECONDS),
            )
        ]

    def done(self, target: Target) -> Probe:
        outcome = path_in_generation_dir(target, UNWRITTEN_FILE)
        question = Command(("cat", "--", outcome), target.plan.timeouts.command)
        return probe("every edit was tried", question, lambda result: "" if result.ok else "the edits are not written")


_STAGE_EDITS = StageEdits()
_WRITE_EDITS = WriteEdits()


@cache
def with_edit_steps(restore: Procedure) -> Procedure:
    """Return the restore with both steps wherever it replaces data: in its own steps, and in a late rollback's."""
    return replace(
        restore, steps=_add_edit_steps(restore.steps), rollback_steps=_add_edit_steps(restore.rollback_steps)
    )


def _add_edit_steps(others: Sequence[Step]) -> tuple[Step, ...]:
    """The edits are chosen last, after the custom steps before the outage."""
    first_of_outage = next((step for step in others if step.phase is Phase.OUTAGE), None)
    steps: list[Step] = []
    for step in others:
        if step is first_of_outage:
            steps.append(_STAGE_EDITS)
        steps.append(step)
        if Effect.STARTS_ETCD in step.effects:
            steps.append(_WRITE_EDITS)
    return tuple(steps)
