"""Decide whether a run that has locked a host rules out a snapshot.

It does only part-way through its outage or its repair. The host's copy of the journal shows that, so any machine can
tell: the copy is brought up to date before each command that changes a host.
"""

from collections.abc import Callable, Sequence

from runbook.base.errors import HostLocked, NextStep, RepeatCommand, UsageError
from runbook.base.shell import load
from runbook.control_plane.facts.discovering.setup import READ_LOCK_SCRIPT
from runbook.engine.runs import journal
from runbook.engine.runs.replicas import JOURNAL_FILE
from runbook.hosts.commands import read_only_script
from runbook.operate.registry import procedure_of_run
from runbook.operate.replay import replay
from runbook.plan import host_lock
from runbook.plan.host_lock import LockHolder
from runbook.plan.states import FINISHED, NOT_BEGUN, StepState
from runbook.plan.step import Command, Result, Target
from runbook.plan.transport import HOST_LOCK_PATH

Ask = Callable[[Sequence[Command]], Sequence[Result]]
"""Puts read-only questions to one host."""

READ_JOURNAL = load(__file__, "read_journal", "unfinished_run.READ_JOURNAL")


def lock_question(target: Target) -> Command:
    """Return the question whose answer :func:`parse_holder` reads."""
    return read_only_script(READ_LOCK_SCRIPT, HOST_LOCK_PATH, target.node.paths.workspace)


def parse_holder(answer: Result) -> LockHolder | None:
    """Return the holder of the lock; None if there is no lock, or the host has not answered."""
    return host_lock.parse_lock_output(answer.out) if answer.ok else None


def read_holder(target: Target, ask: Ask) -> LockHolder | None:
    """Ask the host who holds its lock."""
    (answer,) = ask([lock_question(target)])
    return parse_holder(answer)


def require_no_outage(target: Target, holder: LockHolder | None, ask: Ask) -> None:
    """Raise HostLocked if the holder's run is part-way through changing the cluster, or if its state is unknown."""
    if holder is None:
        return
    if not holder.run or holder.later_format:
        raise locked_error(target, holder)
    run_dir = f"{holder.workspace or target.node.paths.workspace}/{holder.run}"
    (answer,) = ask([read_only_script(READ_JOURNAL, run_dir, JOURNAL_FILE)])
    lines, _, fault = journal.scan(answer.out.encode(errors="replace"))
    if not answer.ok or fault or is_part_way(lines):
        raise locked_error(target, holder)


def is_part_way(lines: Sequence[journal.Line]) -> bool:
    """Return True if the run has begun to change the cluster, and has neither completed nor undone that."""
    try:
        history = replay(lines)
    except UsageError, LookupError, TypeError, ValueError:  # a later release's run, or a host that sends nonsense
        return True
    steps = procedure_of_run(history.header).steps_of(history.generation)
    states = {history.steps.get(step.id(), StepState.PENDING) for step in steps if step.phase.changes_cluster}
    is_unchanged = states <= {*NOT_BEGUN, StepState.UNDONE}
    is_complete = states <= set(FINISHED)
    return not (is_unchanged or is_complete)


def locked_error(target: Target, holder: LockHolder) -> HostLocked:
    """Return the error for a snapshot that has to wait for this run."""
    run = f"the run {holder.run}" if holder.run else "an unknown run (its lock cannot be read)"
    user = f" of {holder.user_at_machine}" if holder.user_at_machine else ""
    since = f", since {holder.since}" if holder.since else ""
    life = f"; last sign of life {holder.last_sign_of_life}" if holder.last_sign_of_life else ""
    return HostLocked(
        f"{target.name} ({target.node.host}) is locked by {run}{user}{since}{life}",
        reference="host-locked",
        facts="no snapshot was stored, and nothing was changed",
        meaning="a restore or a repair is under way there, or was left unfinished: etcd may be down, or half restored",
        next=(
            NextStep(f"runbook status {holder.run}".rstrip(), "on the machine where the run began"),
            RepeatCommand.unchanged("once that run has ended"),
        ),
    )
