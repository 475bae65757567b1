"""The way ``replace-member``."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.cluster.repair_files import RESET
from runbook.model.repair import Repair
from runbook.model.repairs import Add, Fence, Remove, Renew, Replace
from runbook.survey.cause import TO_GET_NEW_DATA, TO_RUN_API, TO_RUN_ETCD, Cure, Need
from runbook.survey.facts.etcd import Cluster, Data, Member, names
from runbook.triage.situation import Situation
from runbook.triage.way import NO_LOGIN, Loss, Rank, Way, WayOut, Work, entry, of_separate_clusters, said
from runbook.triage.ways.fence import serving_empty
from runbook.triage.ways.undelete import UndeleteObjects
from runbook.triage.young_log import LACKS_WRITES

JOIN = "`kubeadm join --control-plane`"


class ReplaceMembers(WayOut):
    """Remove members, and let them join again with a copy of the others' data."""

    id = Cure.REPLACE
    title = "replace one member"
    open_if = "a member has unusable data, does not serve or is a learner, and the others have quorum and agree"
    lost = "only what that member took as a separate cluster"
    needs = TO_GET_NEW_DATA | TO_RUN_API

    def judge(self, s: Situation) -> Way:
        c = s.cluster
        if c.disputed:
            return self.closed("the members have different data, and a new member could copy the wrong one")
        members = to_replace(s)
        if not members:
            return self.closed("every member serves, and no damaged data was found")
        # Stopping a member that serves must leave a quorum, even if one of the others is not in the member list.
        spare = c.voters - c.majority if any(m.serves and not m.learner for m in members) else c.spare
        staying = [m for m in c.voting if not m.broken and (m.serves or m in s.held_back)]
        if not c.quorum or len(c.voting) - len(staying) > spare:
            return self.closed(f"that needs {c.majority} serving of {c.voters} members, with intact data")
        if blockers := [one for m in members for one in s.blockers(m, self._needs(s, m))]:
            return self.closed(f"a new member would fail too: {said(blockers)}")
        if c.cannot_grow:
            return self.closed(LACKS_WRITES)
        if any(one.key for one in c.deletions) and UndeleteObjects().judge(s).open:
            return self.closed("the deleted objects must come back first: without them, the cluster looks empty")
        return self._open_for(s, members, staying)

    def _open_for(self, s: Situation, members: list[Member], staying: list[Member]) -> Way:
        """Return the open way that replaces these ``members``."""
        c = s.cluster
        keeps = f"the cluster keeps the data of {names(staying)}, {_proof(c, staying)}"
        why = "; ".join([*(_state(s, m) for m in members), keeps])
        later = "" if c.broken else "it is needed only if the member cannot come back"
        if c.broken and (down := [m for m in members if not (m.broken or m.serves)]):
            later = f"etcd adds no member while {names(down)} is down, so this plan removes that too"
        outage = "until the alarm is cleared" if c.alarms else "none, if no other member fails meanwhile"
        if s.held_back:
            outage = f"from the stop of {names(members)} until {names(s.held_back)} runs again"
        way = self.opened(_rank(s, members), why, outage=outage, loses=_loses(members, staying), why_not=later)
        way = replace(way, losses=of_separate_clusters(members), remark=keeps)
        if ahead := [m for m in members if m.name in c.passed_over.names]:
            lost = [m for m in members if m in ahead or m.has_own_cluster]
            losses = (*way.losses, Loss("passed-over", tuple(m.name for m in ahead)))
            return replace(way, loses=f"any writes that are only in the data of {names(lost)}", losses=losses)
        return way

    def _needs(self, s: Situation, m: Member) -> frozenset[Need]:
        if s.process(m).was_reset:  # the plan issues all that its services need
            return frozenset({Need.WRITE_DATA, Need.TRUST_DATA})
        return self.needs if s.cluster.stacked else TO_GET_NEW_DATA

    def work(self, s: Situation) -> Work:
        return self.replacing(s, to_replace(s))

    def replacing(self, s: Situation, failed: Sequence[Member]) -> Work:
        """Return the work that replaces these members."""
        c = s.cluster
        if not c.sound:
            return Work(by_hand=[NO_LOGIN])
        gone = [m for m in failed if _is_gone(s, m)]
        back = [m for m in failed if m not in gone]
        renews = [Cure.RENEW] if c.stacked else []
        obstacles = [work for m in back for work in s.obstacles(m, self._needs(s, m), renews)]
        obstacles += [work for m in s.held_back for work in _to_start_as_it_is(s, m)]
        if obstacles:
            return Work(by_hand=obstacles)
        expired = (m for m in back if renews and s.cured(m, Cure.RENEW))
        repairs = [*(Renew(m.name, files_only=s.process(m).is_fenced) for m in expired), *_entries(s, gone, back)]
        later = [_successor(s, m) for m in gone]
        if not c.stacked and (misled := [m for m in failed if m.has_wrong_data]):
            cached = f"it may have cached wrong data of {names(misled)}"
            later.append(f"then restart each API server, one at a time: {cached}")
        return Work(_empty_stopped_first(s, repairs), later)

    def stops_empty_cluster(self, s: Situation, way: Way) -> bool:
        return bool(self.work(s).repairs)


def to_replace(s: Situation) -> list[Member]:
    """Return the broken members, or else those that do not serve or vote.

    If a broken one joins again, both kinds: etcd adds no member while another one is down or a learner.
    """
    c = s.cluster
    if not c.broken:
        return [m for m in c.members if not m.serves or m.learner]
    if all(_is_gone(s, m) for m in c.broken):
        return c.broken
    return [m for m in c.members if m.broken or m.learner or not (m.serves or m in s.held_back)]


def _is_gone(s: Situation, m: Member) -> bool:
    """Return True if a plan can remove the member, but cannot add it again."""
    return m.silent or (s.process(m).lacks_settings and not s.process(m).was_reset)


def _rank(s: Situation, members: Sequence[Member]) -> Rank:
    """Return how urgent it is. etcd adds a member only while all others are connected, so their restart comes first."""
    if s.cluster.broken and all(m.serves or m.broken or m in s.held_back for m in s.cluster.members):
        return Rank.NEEDED_FIRST
    cured = (s.cured(m, Cure.REPLACE) and (m.broken or not s.process(m).lacks_settings) for m in members)
    return Rank.REPAIR if all(cured) else Rank.OFFER


def _state(s: Situation, m: Member) -> str:
    return said(s.cured(m, Cure.REPLACE)) or f"etcd does not serve on {m.name}"


def _proof(c: Cluster, staying: list[Member]) -> str:
    if unknown := [m for m in staying if m.data is not Data.INTACT]:
        return f"which is not verified on {names(unknown)}"
    if len(staying) == 1:
        return "which is verified"
    if all(m.hash is not None for m in staying):
        return "which is verified, and equal on these members"
    return "which is verified, but could not be compared"


def _loses(members: list[Member], staying: list[Member]) -> str:
    if apart := [m for m in members if m.has_own_cluster]:
        return f"only what was written to the separate cluster on {names(apart)}"
    is_proven = any(m.data is Data.INTACT for m in staying)
    return "nothing" if is_proven else "nothing, if the data of the members that stay is intact"


def _entries(s: Situation, gone: list[Member], back: list[Member]) -> list[Repair]:
    """Return the changes of the member list. All failed members leave first: etcd adds none while one is down."""
    in_list = {one.id for one in s.cluster.roster}
    leaving = sorted((m for m in back if m.id in in_list), key=lambda m: not m.answers)
    waiting = tuple(m.name for m in s.held_back)
    others = [Remove(f"{m.id:x}") for m in gone if m.id in in_list]
    if back == leaving and len(back) == 1 and not (others and waiting):
        return [*others, entry(Replace, s, back[0], waiting)]
    first = leaving[:1] if waiting else []
    repairs = [*(entry(Remove, s, m, waiting) for m in first), *others]
    repairs += [entry(Remove, s, m) for m in leaving[len(first) :]]
    repairs += [entry(Add, s, m) for m in back]
    return repairs


def _to_start_as_it_is(s: Situation, m: Member) -> Iterator[str]:
    """Yield the work for a member that was held back. ``thenStart`` edits nothing, and the quorum waits for it."""
    process = s.process(m)
    yield from s.obstacles(m, TO_RUN_ETCD | {Need.STOP_SERVICES})
    if process.forces_new_cluster:
        yield process.advise_against_force(m.name)
    if process.moved_manifest:
        yield f"move {process.moved_manifest} back to {m.node.paths.manifests} on {m.name}"


def _empty_stopped_first(s: Situation, repairs: list[Repair]) -> list[Repair]:
    """Put fences before a replacement, unless it begins by stopping the only API server that reads an empty cluster."""
    empty = [m.name for m in serving_empty(s) if not s.process(m).unconfigured]
    at_once = s.cluster.stacked and empty == [one.target for one in repairs[:1] if not one.renews_certificates]
    return repairs if at_once else [*(Fence(name) for name in empty), *repairs]


def _successor(s: Situation, m: Member) -> str:
    """Return how a person fills the place of a member that the plan only removes."""
    host = m.node.host
    if not s.cluster.stacked:
        return f"install etcd and its certificates on a host in the place of {host}, and write a repair with `add`"
    if s.process(m).lacks_settings or not m.started:
        return f"triage or {JOIN} can make {host} a control plane again after {RESET}"
    return f"type `kubectl delete node {shlex.quote(m.name)}`, and add a new host with {JOIN}"
