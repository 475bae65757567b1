"""Keep the promise of a plain ``member://freshest``: no acknowledged write is lost.

The cluster may come back while the run prepares. So the members' logs are read again before the outage, which spares a
cluster that serves, and once more before the swap, when no etcd runs that could take another write.
"""

from collections.abc import Sequence

from runbook.base.errors import Halted
from runbook.base.text import listed, plural
from runbook.engine.run_handle import RunHandle
from runbook.engine.runs.entries import Absence, StateChange
from runbook.engine.runs.run_history import RunHistory
from runbook.hosts.programs.identity import setup_of
from runbook.plan import data_directories, states
from runbook.plan.plan import Plan, RestorePlan
from runbook.plan.reason import NEWER_WRITES, NO_ANSWER, Reason
from runbook.plan.recovery_url import FRESHEST
from runbook.plan.services import ETCD
from runbook.plan.states import HostAnswer, HostAnswers, ProbeVerdict
from runbook.plan.step import Effect, Step, Target
from runbook.restore.set_aside_data import current_wal_dir
from runbook.snapshots.members.recovery.later_writes import LaterWrites, find_later_writes


def promises_all_writes(plan: Plan) -> bool:
    """Return True for ``member://freshest`` without ``until=`` and ``force=true``."""
    recovery = plan.snapshot.recovery if isinstance(plan, RestorePlan) else None
    return bool(recovery and recovery.member == FRESHEST and not (recovery.until or recovery.force or recovery.salvage))


def find_objections(active_run: RunHandle, step: Step, nodes: Sequence[Target]) -> dict[str, HostAnswer]:
    """Return the answers of the hosts on which this step must not begin."""
    if not promises_all_writes(active_run.plan):
        return {}
    history = active_run.history
    nodes = [target for target in nodes if target.runs_service(ETCD)]
    account = history.recovery
    guarded = Effect.BEGINS_OUTAGE in step.effects or Effect.REPLACES_DATA in step.effects
    if not (nodes and account and guarded) or nodes[0].inputs.returning_node:
        return {}
    places = {target.name: (data_directories.data_dir_before_swap(target), current_wal_dir(target)) for target in nodes}
    try:
        later_by_host = find_later_writes(active_run.hosts, places, account, setup_of(nodes[0].plan))
    except OSError as error:
        later_by_host = {target.name: LaterWrites(silent=f"its log could not be copied: {error}") for target in nodes}
    answers = {name: _objection(later) for name, later in later_by_host.items()}
    if not answers and (left_out := _left_out_since_a_halt(history)):
        text = f"this run has found newer writes than its snapshot has, and {listed(left_out)} may still have them"
        return {target.name: HostAnswer(ProbeVerdict.NO, (Reason(NEWER_WRITES, text),)) for target in nodes}
    return answers


def explain_halt(active_run: RunHandle, answers: HostAnswers) -> Halted | None:
    """Return the error for a step that newer writes have halted; else None."""
    newer = {
        host: HostAnswer(ProbeVerdict.NO, (reason,))
        for host, answer in answers.items()
        if (reason := answer.find_reason(NEWER_WRITES))
    }
    text = f"halted, because the restore would lose newer writes: {states.describe_objections(newer)}"
    return Halted(text, reference="newer-writes", **active_run.describe_situation(answers)) if newer else None


def _objection(later: LaterWrites) -> HostAnswer:
    if later.silent:
        return HostAnswer(ProbeVerdict.UNKNOWN, (Reason(NO_ANSWER, later.silent),))
    first = f", for example to {listed(later.names)}" if later.names else ""
    text = f"etcd has taken {plural(later.writes, 'write')} since the snapshot was built{first}"
    return HostAnswer(ProbeVerdict.NO, (Reason(NEWER_WRITES, text),))


def _left_out_since_a_halt(history: RunHistory) -> list[str]:
    """Return the hosts that were left out after newer writes first halted the run.

    ``resume --without`` must not hide the only host that has those writes.
    """
    halt = next((change for change in history.entries(StateChange) if change.reason == NEWER_WRITES), None)
    return [name for absence in history.entries(Absence) if halt and absence.seq > halt.seq for name in absence.hosts]
