"""For each competing history, the way that keeps it. It is recommended only if all others are lost. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field, replace

from runbook.base.text import listed
from runbook.model.repair import Repair
from runbook.model.repairs import Add, Fence, Renew, Replace, Restart, advise_client_restart
from runbook.survey.cause import Cure
from runbook.survey.facts.etcd import Cluster, Data, History, Member, names
from runbook.triage.situation import Situation
from runbook.triage.way import Loss, Rank, Way, Work, entry, said
from runbook.triage.ways.replace_member import ReplaceMembers
from runbook.triage.ways.restart import RestartStopped
from runbook.triage.ways.restoring import after, blockers, ruled_out
from runbook.triage.ways.survivor import Survivor, with_last_writes
from runbook.triage.young_log import LACKS_WRITES


@dataclass(frozen=True)
class Choice:
    """``situation`` is the one for which the way's plan is written. Only a replacement has ``work``."""

    history: History
    way: Way
    situation: Situation
    work: Work = field(default_factory=Work)

    @property
    def name(self) -> str:
        """That of its plan."""
        return f"history-{self.history.hosts[0]}"


def choices(s: Situation) -> list[Choice]:
    """Return a choice for each history. One that has a quorum replaces the others, and any other is restored."""
    if s.cluster.last_history:
        return []
    known = {one.hosts: one for one in s.cluster.rivals}
    return [_choice(s, known.get(hosts) or History(hosts)) for hosts in s.cluster.histories if hosts]


def only_choice(s: Situation) -> Choice | None:
    """Return the way to recommend, if only one history can be restored."""
    last = s.cluster.last_history
    if not last:
        return None
    choice = _choice(s, next(history for history in s.cluster.rivals if history.hosts == last.hosts))
    if not choice.way.open:
        return choice
    way = replace(choice.way, rank=Rank.RESTORE, loses=f"{choice.way.loses}; {last.others_had}")
    return replace(choice, way=replace(way, why_not="the recommended option comes first"))


def taken_as_right(c: Cluster, hosts: tuple[str, ...]) -> Cluster:
    """Return the members as if the election had chosen the history of these hosts."""
    others = _others(c, hosts)
    members = tuple(
        replace(m, data=Data.FOREIGN, id=0, serves=False, learner=False, fault="") if m.name in others else m
        for m in c.members
    )
    return replace(c, members=members, dispute="", histories=())


def _others(c: Cluster, hosts: tuple[str, ...]) -> tuple[str, ...]:
    return tuple(name for other in c.histories if other != hosts for name in other)


def _choice(s: Situation, history: History) -> Choice:
    if why := ruled_out(s.cluster):
        return Choice(history, Survivor().closed(why), s)
    why = "it has no quorum"
    if history.log_lacks_writes:
        why = LACKS_WRITES
    elif history.if_chosen:
        chosen = Situation.of(replace(s.facts, etcd=history.if_chosen))
        why = _cannot_grow(chosen)
        if not why:
            return _replacing(s, history, chosen)
    elif any(m.serves and m.name in history.hosts for m in s.cluster.members):
        why = "its member list could not be read"
    return Choice(history, _restoring(s, history, why), s)


def _restoring(s: Situation, history: History, why: str) -> Way:
    if history.unread:
        return Survivor().closed(f"this data cannot be restored: {history.unread}")
    if found := blockers(s):
        return Survivor().closed(f"a restored member would fail too: {said(found)}")
    member = history.read_from or history.hosts[0]
    others = _others(s.cluster, history.hosts)
    why = f"this puts the data of {member} on all hosts; the others cannot simply join it, because {why}"
    loses = f"what is only in the data of {listed(others)}"
    source = f"member://{member}?force=true"
    losses = [Loss("other-cluster", others)]
    if history.longer_logs:
        loses += f"; the writes after revision {history.revision}, which {listed(history.longer_logs)} had"
        losses += after(history.revision)
    way = Survivor().restoring(s.cluster, Rank.OFFER, why, source, loses, losses)
    return with_last_writes(replace(way, why_not=""), [m for m in s.cluster.members if m.name in history.hosts])


def _cannot_grow(s: Situation) -> str:
    """Return why etcd or a repair's checks would let no host join the chosen cluster; "" if they would."""
    c = s.cluster
    if c.unconfigured:
        return f"it has no {c.setup.name}, and may have started empty"
    if c.alarms:
        return f"it has the alarm {listed(c.alarms)}"
    urls = {one.id: one.peer_urls for one in c.roster}
    for m in c.members:
        if m.broken:
            continue
        if set(urls.get(m.id, ())) != set(m.node.peer_urls):
            return f"its member list does not have {m.name} at {listed(m.node.peer_urls)}"
        process = s.process(m)
        stays_down = not m.serves and (m.silent or process.is_fenced or process.lacks_settings)
        if m.learner or stays_down:
            return f"its member {m.name} does not vote"
    way = ReplaceMembers().judge(s)
    return "" if way.open else way.why


def _replacing(disputed: Situation, history: History, s: Situation) -> Choice:
    c = s.cluster
    why = f"the cluster on {names(c.sound)} has a quorum, so this stops {names(c.broken)}, and copies its data there"
    loses = f"what is only in the data of {names(c.broken)}"
    way = replace(ReplaceMembers().judge(s), rank=Rank.OFFER, why=why, why_not="", loses=loses, outage=_outage(s))
    work = _work(s)
    if work.repairs:
        work.by_hand += _afterwards(disputed.cluster, c)
    return Choice(history, way, s, work)


def _outage(s: Situation) -> str:
    c = s.cluster
    stopped = [m.name for m in s.cluster.broken]
    if not any(host.api and host.api.ready for host in s.facts.hosts if host.name not in stopped):
        return "until an API server with this data is ready"
    if len(c.sound) < 3 and (forced := [m for m in c.sound if s.process(m).forces_new_cluster]):
        return f"while etcd on {names(forced)} restarts without force-new-cluster"
    return f"none on {names(c.sound)}; requests to {listed(stopped)} fail meanwhile"


def _work(s: Situation) -> Work:
    """Fences come first, so that the other clusters take no more writes. Then all members that stay must run."""
    c = s.cluster
    replacing = ReplaceMembers().replacing(s, s.cluster.broken)
    staying = (m for m in c.members if not (m.broken or m.silent))
    to_start = [m for m in staying if not m.serves or s.process(m).forces_new_cluster or s.cured(m, Cure.RESTART)]
    if obstacles := [work for m in to_start for work in s.obstacles(m, RestartStopped.needs)]:
        return Work(by_hand=obstacles)
    if not replacing.repairs:
        return replacing
    rivals = [m for m in c.members if m.data is Data.FOREIGN]
    fences = [Fence(m.name) for m in c.members if m.has_own_cluster and not s.process(m).unconfigured]
    rest = [_discarding(one, rivals) for one in replacing.repairs if not one.fences_host]
    return Work([*fences, *(entry(Restart, s, m) for m in to_start), *rest], replacing.by_hand)


def _discarding(repair: Repair, rivals: list[Member]) -> Repair:
    if not any(m.name == repair.target for m in rivals):
        return repair
    if isinstance(repair, Renew):  # its services must not start on the other history
        return replace(repair, files_only=True)
    return replace(repair, discard_writes=True) if isinstance(repair, Add | Replace) else repair


def _afterwards(disputed: Cluster, c: Cluster) -> Iterator[str]:
    yield f"then {advise_client_restart([m.name for m in c.broken])}"
    unread = {*disputed.silent_hosts, *(one.host for one in disputed.unnamed)}
    unread |= {m.node.host for m in disputed.members if m.silent}
    if outside := unread - {m.node.host for m in (*c.members, *c.clients)}:
        yield f"power off {listed(sorted(outside))}, or stop etcd and the API server there: the plan leaves that out"
