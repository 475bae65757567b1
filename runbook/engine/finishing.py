"""`runbook finish`: remove what a run left on the hosts."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from runbook.base.errors import Halted
from runbook.engine import workers
from runbook.engine.last_copy import require_serving
from runbook.engine.live_run import LiveRun
from runbook.guidance import next_steps
from runbook.guidance.host_facts import together
from runbook.model.events import Event
from runbook.model.states import complaint
from runbook.model.step import Result, Scope, Target
from runbook.runs.run_state import RunState


def sweep(live: LiveRun, *, accept: bool = False) -> None:
    """Remove the run's directory and its hidden data directories from the hosts. Raises Halted.

    First, each host must show that the cluster serves. The first removal makes a rollback impossible, so it is
    journalled beforehand. ``accept``: hosts need not serve, and a host that does not answer counts as gone.
    """
    past = live.past
    targets = _to_sweep(live, past) if live.lock.begun else {}
    # Claim first: if another engine has continued the run, a rollback must still be possible.
    settled = live.executor.claim(list(targets), live.plan.timeouts.restore) if targets else {}
    require_serving(live, past, targets, accept=accept)
    live.journal.append(Event.FINISHING)
    results = _removed(live, past, targets, settled) if targets else {}
    left = {host: complaint(result) for host, result in results.items() if not result.ok}
    silent = [host for host in left if results[host].unknown]
    if left and not (accept and len(silent) == len(left)):
        after = live.situation()
        if len(silent) == len(left):
            after["next"] = (*after["next"], next_steps.closing_without(live.bound.run, silent))
        raise Halted(
            f"some files of the run could not be removed: {'; '.join(together(left.items()))}",
            reference="removal-incomplete",
            **after,
        )
    pending = [] if past.closed else [name for name in past.absent if past.holds(name)]
    without = dict.fromkeys(pending, "absent") | left
    live.journal.append(Event.CLOSED, {"without": without} if without else {})


def _to_sweep(live: LiveRun, past: RunState) -> dict[str, Target]:
    """The hosts that took part, including nodes that came back. For a closed run, only those it was closed without."""
    names = past.left if past.closed else [n.name for n in live.plan.nodes if n.name not in past.away]
    nodes = [Target(live.plan, live.bound, n) for n in live.plan.nodes if n.name in names]
    return {n.name: n for n in (*nodes, *(() if past.closed else _touched_workers(live)))}


def _removed(
    live: LiveRun, past: RunState, targets: Mapping[str, Target], settled: Mapping[str, Result]
) -> dict[str, Result]:
    """Remove the run from all hosts on which none of its commands is running; return each host's result.

    If the run was closed without some hosts, remove its locks there too.
    """
    free = {
        h: n
        for h, n in targets.items()
        if settled[h].ok and not (past.closed and h in live.executor.hosts_without_run_dir)
    }
    locks = {h: live.procedure.lock.way_back(n) for h, n in free.items() if past.closed}
    todo = {h: [*locks.get(h, ()), *live.procedure.sweep(n)] for h, n in free.items()}
    return {**settled, **live.executor.carry_out(live.procedure.lock, todo, "sweep")}


def _touched_workers(live: LiveRun) -> Sequence[Target]:
    past = live.past
    begun = any(past.ever_begun(s.step.id()) for s in live.steps if s.step.on is Scope.WORKERS)
    gone = workers.left_by_hand(past)
    return [n for n in live.executor.workers if n.name not in gone] if begun else ()
