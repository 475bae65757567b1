"""The procedure of a repair plan: which steps its entries become, and in which order."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import groupby
from typing import assert_never

from runbook.cluster.commands import in_run
from runbook.cluster.repair_files import HISTORY
from runbook.model import repair_order
from runbook.model.procedure import Procedure
from runbook.model.repair import JOINING, LEAVING, NOSPACE, Repair, Verb
from runbook.model.step import NOTHING, Action, Effect, Phase, Probe, Step, Target, Upload
from runbook.procedures.etcd import data, host
from runbook.procedures.etcd.repair import (
    alarms,
    check_lists,
    etcd,
    fencing,
    issuing,
    members,
    renewal,
    same_cluster,
    services,
)
from runbook.procedures.etcd.repair.base import RepairStep
from runbook.procedures.etcd.repair.history import KeepHistory
from runbook.procedures.etcd.steps.prepare import CheckEverything, LockHosts
from runbook.procedures.etcd.steps.verify import VerifyCluster
from runbook.supervisors.registry import editor

NAME = "kubeadm-repair"
"""The name in the journal. A release without repairs does not know it, and so refuses to continue the run."""
Entries = Sequence[tuple[int, Repair]]
_OF_STACKED = (issuing.IssueFiles, members.StopClients, members.StartClients)


class CheckRepair(CheckEverything, id="CheckRepair"):
    """Check that the repair is safe, before anything is changed."""

    checks = check_lists.REPAIR


class StagePlan(Step, id="StagePlan"):
    """Copy the plan to every host, with the tools in `tools.upload`. Another machine needs it to take the run over."""

    short, changes_short = "Copy the plan to the hosts", "files in run's directory"
    phase = Phase.PREPARE
    effects = (Effect.SAVES_CONFIG,)
    after = "locked for this run; the repair has changed nothing here"

    def title(self) -> str:
        return self.short

    def do(self, n: Target) -> Sequence[Action]:
        notes = n.node.is_member and repair_order.witnesses(n.plan) and n.name not in _doubted(n)
        note = [same_cluster.note(n)] if notes else []
        return [*host.stage_tools(n), *note, Upload(in_run(n, "plan.yaml"), n.plan.text_sha256, content=n.plan.text)]

    def done(self, n: Target) -> Probe:
        return host.same_file(n, "plan.yaml", n.plan.text_sha256)


class VerifyRepair(VerifyCluster, id="VerifyRepair"):
    """Check the repaired hosts, and run the plan's own checks."""

    checks, after, keeps = check_lists.REPAIRED, "the repair was verified", ""

    def hosts(self, nodes: Sequence[Target], workers: Sequence[Target]) -> tuple[Target, ...]:
        return tuple(
            n for n in nodes if _is_member(n) or not n.node.is_member or n.name in repair_order.fenced(n.plan.repair)
        )


def procedure(repairs: Sequence[Repair], nodes: Sequence[str], *, stacked: bool = True) -> Procedure:
    """Return the procedure of these repairs. ``nodes`` are those that take part.

    Unless etcd is ``stacked``, an API server uses all members, so it keeps running while one is replaced.
    """
    unused = (fencing.LiftFence,) if stacked else _OF_STACKED
    steps = [step for step in _steps(repairs, nodes) if not isinstance(step, unused)]
    for step in () if stacked else steps:
        step.after = step.after_alone or step.after
    for step in steps:
        if isinstance(step, fencing.Fence):  # lifted in a repair that is given up, it could start an empty cluster
            step.until = next((later.id() for later in steps if later.stays), "")
    return Procedure(
        name=NAME,
        steps=(CheckRepair(), LockHosts(), StagePlan(), *steps, *renewal.last_steps(repairs), VerifyRepair()),
        may_roll_back=lambda _: NOTHING,
        may_return=lambda _: NOTHING,
        sweep=lambda n: [replace(editor(n).retire(), bare=True), *data.sweep(n)],
        swept=data.swept,
        emptied=data.emptied,
        serves=_serves,
        serves_old=_serves,
        achieved="repaired",
    )


def _is_member(n: Target) -> bool:
    return n.node in repair_order.members_before(n.plan, len(n.plan.repair))


def _doubted(n: Target) -> set[str]:
    """Return the newcomers, whose present data says nothing of the cluster, unless the repair begins through one."""
    return set(repair_order.newcomers(n.plan.repair)) - set(repair_order.witnesses(n.plan, n.bound.absent)[:1])


def _serves(n: Target) -> Probe:
    """Before `finish` removes old data and the snapshot, each witness that stays must serve the repaired cluster."""
    if not _is_member(n):
        return NOTHING
    if n.name not in repair_order.witnesses(n.plan, n.bound.absent):
        keeps_history = any(repair.keep_history == n.name for repair in n.plan.repair)
        return same_cluster.as_noted(n, HISTORY).within(5) if keeps_history else NOTHING
    return (etcd.has_leader(n) & same_cluster.as_noted(n) & same_cluster.covers_snapshot(n)).within(5)


def _steps(repairs: Sequence[Repair], nodes: Sequence[str]) -> Iterator[Step]:
    """Neighbouring entries with the same verb are one group. A snapshot precedes the first step without an undo."""
    saved = issued = False
    for verb, group in groupby(enumerate(repairs), lambda entry: entry[1].verb):
        entries = list(group)
        yield from (
            _before(entries, KeepHistory(at, one, [one.keep_history])) for at, one in entries if one.keep_history
        )
        if verb in (*LEAVING, *JOINING) and not issued:
            issued = True
            for at in repair_order.newcomers(repairs).values():
                yield _before(entries, _until_promoted(issuing.IssueFiles, at, repairs[at]))
        steps = list(_of_group(verb, entries, repairs, nodes))
        if verb in (*LEAVING, Verb.CLEAR_ALARM) and not saved:
            saved = True
            # The API server that leaves may serve the wrong data, so it does not wait for the snapshot.
            steps.insert(1 if isinstance(steps[0], members.StopClients) else 0, members.TakeSnapshot(*entries[0]))
        yield from steps


def _of_group(verb: Verb, entries: Entries, repairs: Sequence[Repair], nodes: Sequence[str]) -> Iterator[Step]:
    targets = [repair.target for _, repair in entries]
    match verb:
        case Verb.FENCE:
            yield fencing.Fence(*entries[0], targets)
        case Verb.RESTART:
            yield from (services.MendManifest(*entry) for entry in entries)
            yield services.StartServices(*entries[0], targets)
        case Verb.PREPARE:
            yield from (kind(*entries[0], targets) for kind in (services.MendForRestore, services.StartKubelet))
        case Verb.RENEW:
            yield from renewal.steps(entries, repairs)
        case Verb.ADD:
            yield from _add(entries)
        case Verb.CLEAR_ALARM:
            yield from (step for entry in entries for step in _clear(*entry))
        case Verb.REMOVE:
            yield from (step for at, one in entries for step in _remove(at, one, nodes, repairs[at + 1 :]))
        case Verb.REPLACE:
            for entry in entries:
                yield from (*_leave(*entry, nodes), _until_promoted(members.SetDataAside, *entry), *_join(*entry))
        case _:
            assert_never(verb)


def _add(entries: Entries) -> Iterator[Step]:
    """All newcomers are prepared first: two voters survive no failure, so that time must be short."""
    for entry in entries:
        yield _before(entries, members.StopClients(*entry))
        yield _before(entries, members.StopMember(*entry))
        yield _before(entries, _until_promoted(members.SetDataAside, *entry))
    for entry in entries:
        yield from _join(*entry)


def _clear(at: int, repair: Repair) -> Iterator[Step]:
    of_space = (alarms.Compact, alarms.Defragment, alarms.DisarmNoSpace)
    return (kind(at, repair) for kind in (of_space if repair.target == NOSPACE else (alarms.DisarmCorrupt,)))


def _leave(at: int, repair: Repair, nodes: Sequence[str]) -> Iterator[Step]:
    remove = members.RemoveMember(at, repair)
    if repair.target not in nodes:
        yield remove
    elif repair.then_start:
        start = services.StartServices(at, repair, repair.then_start)
        yield from (members.StopClients(at, repair), members.StopMember(at, repair), start, remove)
    else:
        yield from (members.StopClients(at, repair), remove, members.StopMember(at, repair))


def _remove(at: int, repair: Repair, nodes: Sequence[str], later: Sequence[Repair]) -> Iterator[Step]:
    yield from _leave(at, repair, nodes)
    if repair.target in nodes:
        yield members.Retire(at, repair)
    if not any(one.verb in (*LEAVING, *JOINING) for one in later):
        yield alarms.DisarmCorrupt(at, repair)


def _before(entries: Entries, step: RepairStep) -> Step:
    """Return a step that runs before the first of these entries, when none of their newcomers can be its witness."""
    step.runs_at, _ = entries[0]
    return step


def _until_promoted(kind: type[RepairStep], at: int, repair: Repair) -> RepairStep:
    """Return a step whose undo would stop a voter."""
    step = kind(at, repair)
    step.until = members.Promote(at, repair).id()
    return step


def _join(at: int, repair: Repair) -> Iterator[Step]:
    yield from (alarms.DisarmCorrupt(at, repair), members.AddLearner(at, repair))
    yield _until_promoted(members.StartLearner, at, repair)
    yield from (members.Promote(at, repair), members.StartClients(at, repair), fencing.LiftFence(at, repair))
