"""Remove what a run left on the hosts. That may be the last copy of the data, so each host must serve without it."""

from __future__ import annotations

import sys
from collections.abc import Mapping, Sequence

from runbook.base.errors import Halted, NextStep
from runbook.base.pasting import comment
from runbook.base.text import listed, together
from runbook.engine.live_run import LiveRun
from runbook.engine.probing import ask_once, ask_until
from runbook.guidance import next_steps, run_commands
from runbook.guidance.before_the_run import had_no_data
from runbook.model.events import Event
from runbook.model.plan import Node
from runbook.model.states import NOT_BEGUN, Verdict, View, complaint, objections
from runbook.model.step import Effect, Result, Scope, Target
from runbook.model.trouble import Cause
from runbook.operate import changed_manifests, workers
from runbook.runs.entries import HostCommand
from runbook.runs.run_state import RunState
from runbook.supervisors.registry import supervisor


def sweep(live: LiveRun, *, accept: bool = False) -> None:
    """Remove the run's directory and its hidden data directories from the hosts. Raises Halted.

    First, each host must show that the cluster serves. The first removal makes a rollback impossible, so it is
    journalled beforehand. ``accept``: hosts need not serve, and a host that does not answer counts as gone.
    """
    past = live.past
    targets = _to_sweep(live, past) if live.lock.begun else {}
    # Claim first: if another engine has continued the run, a rollback must still be possible.
    settled = live.executor.claim(list(targets), live.plan.timeouts.restore) if targets else {}
    _require_own_addresses(live, settled)
    not_found = sorted(live.executor.hosts_without_run_dir & targets.keys()) if past.closed else []
    for name in not_found:
        _warn_of_missing_directory(targets[name])
    _require_serving(live, past, targets, accept=accept)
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
    fields = {"without": without, "not_found_on": not_found}
    live.journal.append(Event.CLOSED, {key: hosts for key, hosts in fields.items() if hosts})


def _require_own_addresses(live: LiveRun, settled: Mapping[str, Result]) -> None:
    """Raises Halted if an address leads to another node. Only the run's directory there shows that, so it must stay."""
    misled = {}
    for host, result in settled.items():
        if result.trouble and result.trouble.cause is Cause.OTHER_NODE:
            misled[host] = complaint(result)
    if not misled:
        return
    hosts = listed(misled)
    note = f"FILE: a copy of the plan with the own address of {hosts}, even if that host is gone"
    raise Halted(
        f"the run's files cannot be removed: {'; '.join(together(misled.items()))}",
        reference="removal-incomplete",
        true="nothing was removed just now",
        means=f"once the other node is clean, {hosts} would seem clean too, although the run's files stay there",
        next=(NextStep(f"runbook resume {live.bound.run} --plan FILE", note), f"runbook finish {live.bound.run}"),
    )


def _warn_of_missing_directory(n: Target) -> None:
    """After a `finish`, nothing tells a host that was installed anew from another node behind the same address."""
    print(
        f"{n.place.host} has no directory of this run, so nothing was removed for {n.name}. If that address now leads "
        f"to another machine, the real {n.name} may still have a copy of every Secret. Then log in to {n.name}, and "
        f"remove {n.run_dir} and the hidden directories with the run's name in etcd's data directory.",
        file=sys.stderr,
    )


def _to_sweep(live: LiveRun, past: RunState) -> dict[str, Target]:
    """The hosts that took part, including nodes that came back. For a closed run, only those it was closed without."""
    names = past.left if past.closed else [n.name for n in live.plan.nodes if n.name not in past.away]
    nodes = [Target(live.plan, live.bound, n) for n in live.plan.nodes if n.name in names]
    return {n.name: n for n in (*nodes, *(() if past.closed else _touched_workers(live)))}


def _removed(
    live: LiveRun, past: RunState, targets: Mapping[str, Target], settled: Mapping[str, Result]
) -> dict[str, Result]:
    """Remove the run from all hosts on which none of its commands is running; return each host's result.

    If the run was closed without some hosts, remove its locks there too. A halted run has all its locks.
    """
    free = {
        h: n
        for h, n in targets.items()
        if settled[h].ok and not (past.closed and h in live.executor.hosts_without_run_dir)
    }
    locks = {
        h: live.procedure.lock.undo(n)
        for h, n in free.items()
        if (past.closed or past.state == "halted") and _has_lock(live, n)
    }
    todo = {h: [*locks.get(h, ()), *live.procedure.sweep(n)] for h, n in free.items()}
    return {**settled, **live.executor.carry_out(live.procedure.lock, todo, "sweep")}


def _has_lock(live: LiveRun, n: Target) -> bool:
    return isinstance(n.place, Node) and n.name not in live.executor.hosts_without_run_dir


def _touched_workers(live: LiveRun) -> Sequence[Target]:
    past = live.past
    begun = any(past.ever_begun(s.step.id()) for s in live.steps if s.step.on is Scope.WORKERS)
    gone = workers.left_by_hand(past)
    return [n for n in live.executor.workers if n.name not in gone] if begun else ()


def _require_serving(live: LiveRun, past: RunState, targets: Mapping[str, Target], *, accept: bool) -> None:
    """Ask the hosts whether they serve, and journal the answers. Raises Halted if one does not, unless ``accept``.

    A run that has stopped nothing is not checked: it has no copy of the data that matters.
    """
    nodes = _to_ask(live, past, targets)
    if not nodes:
        return
    old = past.state == "rolled-back" and not past.back.number  # a rollback by restore puts this run's data in place
    ask = live.procedure.serves_old if old else live.procedure.serves
    probes = {n.name: probe for n in nodes if (probe := ask(n)).questions}
    if not probes:
        return
    views = ask_until(live.hosts, probes, live.clock)
    saw = {host: str(v) for host, v in views.items()}
    bad = {host: view for host, view in views.items() if view.verdict is not Verdict.YES}
    known = {} if bad and not accept else dict(_consented(past))
    live.journal.append(Event.SERVING, {"saw": known | saw, "accepted": bool(known or bad) and (accept or not bad)})
    if bad and not accept:
        error = _refused(live.past, live.bound.run, bad, old=old)
        error.by_hand = tuple(_card(live, [n for n in nodes if n.name in bad]))
        raise error


def _to_ask(live: LiveRun, past: RunState, targets: Mapping[str, Target]) -> Sequence[Target]:
    """The nodes that took part and still have a copy of the data.

    A host on which an earlier `finish` was interrupted is asked again while it has a copy: the answer may have changed.
    """
    stopped = any(s.step.phase.changes_cluster and s.state not in NOT_BEGUN for s in live.steps)
    if not stopped:
        return ()
    begun = {command.host for command in past.entries(HostCommand) if ".sweep." in command.key}
    left_out = {*past.absent, *_consented(past)}
    nodes = [n for n in targets.values() if isinstance(n.place, Node) and n.name not in left_out]
    gone = {n.name: live.procedure.swept(n) for n in nodes if n.name in live.executor.hosts_without_run_dir}
    gone |= {n.name: live.procedure.emptied(n) for n in nodes if n.name in begun}
    nothing = {host for host, view in ask_once(live.hosts, gone).items() if view.verdict is Verdict.YES}
    return [n for n in nodes if n.name not in nothing]


def _consented(past: RunState) -> Mapping[str, str]:
    """Hosts that need not serve, and their answers. The responder's consent is valid until that `finish` has ended."""
    return past.not_serving if past.finishing and not past.closed else {}


def _card(live: LiveRun, nodes: Sequence[Target]) -> list[str]:
    """Return the shell lines that put saved manifests back, for hosts on which a manifest differs from its copy."""
    found, card = changed_manifests.look(live, nodes), []
    for n in nodes:
        if names := [m.name for m in found.get(n.name, ()) if m.saved is not None and m.place != m.saved]:
            card += [comment(f"as root on {n.name}, if the saved manifest is the right one:")]
            card += supervisor(n).restore_config_by_hand(names)
    return card


def _refused(past: RunState, run: str, views: Mapping[str, View], *, old: bool) -> Halted:
    silent = [host for host, view in views.items() if view.verdict is Verdict.UNKNOWN]
    discarded = (
        "the restored data that the rollback discarded"
        if past.began(Effect.REPLACES_DATA)
        else "the data that the run still keeps"
    )
    new, aside = past.back.incoming, past.back.outgoing
    kept = discarded if old else f"the {aside} data"
    cluster = "the old cluster" if old else f"the {new} cluster"
    if had_no_data(past) and not old:
        kept = "the run's snapshot"
    if past.repairs:
        kept, cluster = "what the repair has set aside", "the cluster"
    again = f"runbook finish {run}"
    commands = [NextStep(again, f"after repairing {', '.join(views)}"), f"runbook status {run}"]
    if len(silent) == len(views):
        commands[0] = NextStep(again, f"once {run_commands.answering(silent)} again")
        commands.append(next_steps.closing_without(run, silent))
    else:
        commands += [] if old or past.closed or past.finishing or past.repairs else [run_commands.back(past, run)]
        commands.append(
            NextStep(f"{again} --accept", f"removes {kept}, even if the cluster does not serve on {', '.join(views)}")
        )
    return Halted(
        f"not every host confirms that {cluster} serves: {objections(views)}",
        reference="cluster-not-serving",
        true=f"nothing was removed\n{next_steps.describe(past, run, views)['true']}",
        means=f"{kept} may be the last good copy of the cluster's data, so `finish` removes nothing",
        next=tuple(dict.fromkeys(commands)),
    )
