"""The forks that a run has made, according to its journal."""

from collections.abc import Iterator
from dataclasses import replace

from runbook.engine.runs.entries import CheckResult, EngineStart, StepChange
from runbook.engine.runs.grown_bump import journalled_numbers, with_grown_bump
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.journalled_stakes import was_cluster_down
from runbook.plan.fork import Fork
from runbook.plan.plan import Plan, RestorePlan
from runbook.plan.states import FINISHED
from runbook.plan.step import Effect
from runbook.restore.checks.preflight.earlier_restores import CLUSTER_UID, SEEN_REVISION, SNAPSHOT_REVISION
from runbook.restore.checks.preflight.snapshot_content import IN_PLACE, SNAPSHOT_END, SNAPSHOT_WRITTEN


def list_forks_of_run(plan: Plan, history: RunHistory) -> list[Fork]:
    """Return a fork for each set of data that the run has put in place, and that clients may have used.

    A journal that lacks the revision of its snapshot shows no fork.
    """
    if not isinstance(plan, RestorePlan):
        return []
    forks: list[Fork] = []
    for stage in reversed(list(_list_generations(history))):
        swap = stage.last_change(stage.step_with_effect(Effect.REPLACES_DATA), stage.generation.number)
        if not (stage.may_have_served and swap.to in FINISHED):
            break
        fork = _describe_rollback(forks[-1], stage, swap) if forks else _describe_restore(plan, stage, swap)
        if not fork.source_revision:
            break
        forks.append(fork)
    return forks


def _list_generations(history: RunHistory) -> Iterator[RunHistory]:
    """Yield the run as each generation has left it, the newest first."""
    yield history
    while history.earlier_generations:
        history = history.before_generation
        yield history


def _describe_restore(plan: RestorePlan, history: RunHistory, swap: StepChange) -> Fork:
    revisions = journalled_numbers(history, SNAPSHOT_REVISION) or [history.recovery.revision if history.recovery else 0]
    content = next((result.data for result in history.entries(CheckResult) if CLUSTER_UID in result.data), {})
    return Fork(
        run=history.run_id,
        generation=0,
        at=int(swap.time.timestamp()),
        by=_find_responder(history, swap),
        source_revision=max([revisions[0], *journalled_numbers(history, SNAPSHOT_END)]),
        first_revision=revisions[0] + with_grown_bump(plan, history).as_restore.cluster.bump_revision,
        source_written=max(journalled_numbers(history, SNAPSHOT_WRITTEN), default=0),
        replaced_revision=max(journalled_numbers(history, SEEN_REVISION), default=0),
        cluster_uid=str(content.get(CLUSTER_UID, "")),
        peer_urls=tuple(url for node in plan.members for url in node.peer_urls),
        in_place=content.get(IN_PLACE) is True,
        cluster_was_down=was_cluster_down(history),
    )


def _describe_rollback(previous: Fork, history: RunHistory, swap: StepChange) -> Fork:
    """Describe a late rollback. Its source is the data that the previous fork has replaced."""
    generation = history.generation
    return replace(
        previous,
        generation=generation.number,
        at=int(swap.time.timestamp()),
        by=_find_responder(history, swap),
        source_revision=generation.revision,
        first_revision=generation.revision + generation.bump,
        source_written=previous.at - 1,
        replaced_revision=0,
    )


def _find_responder(history: RunHistory, swap: StepChange) -> str:
    """Return who has worked on the run when it replaced the data."""
    names = [engine.user_at_machine for engine in history.entries(EngineStart) if engine.seq < swap.seq]
    return names[-1] if names else history.last_holder
