"""For each competing history, the way that keeps it. It is recommended only if all others are lost. Pure."""

from collections.abc import Iterator
from dataclasses import dataclass, field, replace

from runbook.base.text import listed
from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.copies.young_log import LACKS_WRITES
from runbook.control_plane.facts.records.etcd import (
    ClusterFacts,
    CompetingHistory,
    MemberDataState,
    MemberFacts,
    list_names,
)
from runbook.plan.repair import Repair
from runbook.plan.repairs import Add, Fence, Renew, Replace, Restart, advise_client_restart
from runbook.triage.situation import Situation
from runbook.triage.way import LostWrites, Rank, Way, Work, join_evidence, make_repair
from runbook.triage.ways.replace_member import ReplaceMembers
from runbook.triage.ways.restart import RestartStopped
from runbook.triage.ways.restoring import find_restore_blockers, losses_after, why_no_restore
from runbook.triage.ways.survivor import FromSurvivor, with_last_writes


@dataclass(frozen=True)
class HistoryChoice:
    """``situation`` is the one for which the way's plan is written. Only a replacement has ``work``."""

    history: CompetingHistory
    way: Way
    situation: Situation
    work: Work = field(default_factory=Work)

    @property
    def plan_name(self) -> str:
        """The name of the plan for this choice."""
        return f"history-{self.history.hosts[0]}"


def list_choices(situation: Situation) -> list[HistoryChoice]:
    """Return a choice for each history. One that has a quorum replaces the others, and any other is restored."""
    if situation.cluster.last_history:
        return []
    known = {history.hosts: history for history in situation.cluster.rivals}
    return [
        _make_choice(situation, known.get(hosts) or CompetingHistory(hosts))
        for hosts in situation.cluster.histories
        if hosts
    ]


def find_only_choice(situation: Situation) -> HistoryChoice | None:
    """Return the way to recommend, if only one history can be restored."""
    last = situation.cluster.last_history
    if not last:
        return None
    choice = _make_choice(
        situation, next(history for history in situation.cluster.rivals if history.hosts == last.hosts)
    )
    if not choice.way.open:
        return choice
    way = replace(choice.way, rank=Rank.RESTORE, loses=f"{choice.way.loses}; {last.others_had}")
    return replace(choice, way=replace(way, why_not="the recommended option comes first"))


def assume_history_is_right(cluster: ClusterFacts, hosts: tuple[str, ...]) -> ClusterFacts:
    """Return the members as if the election had chosen the history of these hosts."""
    others = _other_hosts(cluster, hosts)
    members = tuple(
        replace(member, data=MemberDataState.FOREIGN, id=0, serves=False, learner=False, fault="")
        if member.name in others
        else member
        for member in cluster.members
    )
    return replace(cluster, members=members, dispute="", histories=())


def _other_hosts(cluster: ClusterFacts, hosts: tuple[str, ...]) -> tuple[str, ...]:
    return tuple(name for other in cluster.histories if other != hosts for name in other)


def _make_choice(situation: Situation, history: CompetingHistory) -> HistoryChoice:
    if why := why_no_restore(situation.cluster):
        return HistoryChoice(history, FromSurvivor().rule_out(why), situation)
    why = "it has no quorum"
    if history.log_lacks_writes:
        why = LACKS_WRITES
    elif history.if_chosen:
        chosen = Situation.from_facts(replace(situation.facts, etcd=history.if_chosen))
        why = _why_no_host_can_join(chosen)
        if not why:
            return _make_replacement_choice(situation, history, chosen)
    elif any(member.serves and member.name in history.hosts for member in situation.cluster.members):
        why = "its member list could not be read"
    return HistoryChoice(history, _judge_restore(situation, history, why), situation)


def _judge_restore(situation: Situation, history: CompetingHistory, why: str) -> Way:
    if history.unread:
        return FromSurvivor().rule_out(f"this data cannot be restored: {history.unread}")
    if faults := find_restore_blockers(situation):
        return FromSurvivor().rule_out(f"a restored member would fail too: {join_evidence(faults)}")
    member = history.read_from or history.hosts[0]
    others = _other_hosts(situation.cluster, history.hosts)
    why = (
        f"this restores the data of {member} on all hosts; the other members cannot simply join its cluster, because "
        f"{why}"
    )
    loses = f"what is only in the data of {listed(others)}"
    source = f"member://{member}?force=true"
    losses = [LostWrites("other-cluster", others)]
    if history.longer_logs:
        loses += f"; also the writes after revision {history.revision}, which {listed(history.longer_logs)} had"
        losses += losses_after(history.revision)
    way = FromSurvivor().offer_restore(situation.cluster, Rank.OFFER, why, source, loses, losses)
    return with_last_writes(
        replace(way, why_not=""), [member for member in situation.cluster.members if member.name in history.hosts]
    )


def _why_no_host_can_join(situation: Situation) -> str:
    """Return why etcd or a repair's checks would let no host join the chosen cluster; "" if they would."""
    cluster = situation.cluster
    if cluster.unconfigured:
        return f"it has no {cluster.setup.name}, and may have started empty"
    if cluster.alarms:
        return f"it has the alarm {listed(cluster.alarms)}"
    urls = {entry_in_list.id: entry_in_list.peer_urls for entry_in_list in cluster.roster}
    for member in cluster.members:
        if member.is_broken:
            continue
        if set(urls.get(member.id, ())) != set(member.node.peer_urls):
            return f"its member list does not have {member.name} at {listed(member.node.peer_urls)}"
        process = situation.process(member)
        stays_down = not member.serves and (member.is_silent or process.is_fenced or process.lacks_settings)
        if member.learner or stays_down:
            return f"its member {member.name} does not vote"
    way = ReplaceMembers().judge(situation)
    return "" if way.open else way.why


def _make_replacement_choice(disputed: Situation, history: CompetingHistory, situation: Situation) -> HistoryChoice:
    cluster = situation.cluster
    to_stop = list_names(cluster.broken_members)
    why = (
        f"the cluster on {list_names(cluster.healthy_voters)} has a quorum, "
        f"so this stops {to_stop}, and copies its data there"
    )
    loses = f"what is only in the data of {list_names(cluster.broken_members)}"
    way = replace(
        ReplaceMembers().judge(situation),
        rank=Rank.OFFER,
        why=why,
        why_not="",
        loses=loses,
        outage=_describe_outage(situation),
    )
    work = _plan_replacement(situation)
    if work.repairs:
        work.by_hand += _describe_work_afterwards(disputed.cluster, cluster)
    return HistoryChoice(history, way, situation, work)


def _describe_outage(situation: Situation) -> str:
    cluster = situation.cluster
    stopped = [member.name for member in situation.cluster.broken_members]
    if not any(host.api and host.api.ready for host in situation.facts.hosts if host.name not in stopped):
        return "until an API server with this data is ready"
    if len(cluster.healthy_voters) < 3 and (
        forced := [member for member in cluster.healthy_voters if situation.process(member).forces_new_cluster]
    ):
        return f"while etcd on {list_names(forced)} restarts without force-new-cluster"
    return f"none on {list_names(cluster.healthy_voters)}; requests to {listed(stopped)} fail meanwhile"


def _plan_replacement(situation: Situation) -> Work:
    """Return the work that replaces the broken members, or the manual work that must be done first.

    Fences come first, so that the other clusters take no more writes. Then all members that stay must run.
    """
    cluster = situation.cluster
    replacing = ReplaceMembers().plan_replacement(situation, situation.cluster.broken_members)
    staying = (member for member in cluster.members if not (member.is_broken or member.is_silent))
    to_start = [
        member
        for member in staying
        if not member.serves
        or situation.process(member).forces_new_cluster
        or situation.faults_cured_by(member, Cure.RESTART)
    ]
    if obstacles := [work for member in to_start for work in situation.obstacles(member, RestartStopped.needs)]:
        return Work(by_hand=obstacles)
    if not replacing.repairs:
        return replacing
    rivals = [member for member in cluster.members if member.data is MemberDataState.FOREIGN]
    fences = [
        Fence(member.name)
        for member in cluster.members
        if member.has_own_cluster and not situation.process(member).unconfigured
    ]
    rest = [_discard_rival_writes(repair, rivals) for repair in replacing.repairs if not repair.fences_host]
    return Work([*fences, *(make_repair(Restart, situation, member) for member in to_start), *rest], replacing.by_hand)


def _discard_rival_writes(repair: Repair, rivals: list[MemberFacts]) -> Repair:
    if not any(member.name == repair.target for member in rivals):
        return repair
    if isinstance(repair, Renew):  # its services must not start on the other history
        return replace(repair, files_only=True)
    return replace(repair, discard_writes=True) if isinstance(repair, Add | Replace) else repair


def _describe_work_afterwards(disputed: ClusterFacts, cluster: ClusterFacts) -> Iterator[str]:
    yield f"then {advise_client_restart([member.name for member in cluster.broken_members])}"
    unread = {*disputed.silent_hosts, *(unnamed.host for unnamed in disputed.unnamed)}
    unread |= {member.node.host for member in disputed.members if member.is_silent}
    if outside := unread - {member.node.host for member in (*cluster.members, *cluster.clients)}:
        yield f"power off {listed(sorted(outside))}, or stop etcd and the API server there: the plan does not do that"
