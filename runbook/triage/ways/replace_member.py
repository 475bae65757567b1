"""The way ``replace-member``."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.control_plane.facts.cause import NEEDS_TO_GET_NEW_DATA, NEEDS_TO_RUN_API, NEEDS_TO_RUN_ETCD, Cure, Need
from runbook.control_plane.facts.copies.young_log import LACKS_WRITES
from runbook.control_plane.facts.records.etcd import FORKED, ClusterFacts, MemberDataState, MemberFacts, list_names
from runbook.hosts.programs.kubernetes import GOES_WITH_A_NODE, format_node_deletion
from runbook.hosts.programs.repair_files import describe_reset
from runbook.plan.repair import Repair
from runbook.plan.repairs import Add, Fence, Remove, Renew, Replace
from runbook.triage.situation import Situation
from runbook.triage.way import (
    NO_LOGIN,
    LostWrites,
    Rank,
    Way,
    WayRule,
    Work,
    join_evidence,
    list_separate_cluster_losses,
    make_repair,
)
from runbook.triage.ways.fence import find_hosts_serving_empty
from runbook.triage.ways.undelete import UndeleteObjects

JOIN_COMMAND = "`kubeadm join --control-plane`"


class ReplaceMembers(WayRule):
    """Remove members, and let them join again with a copy of the others' data."""

    id = Cure.REPLACE
    title = "replace one member"
    open_if = "a member has unusable data, does not serve or is a learner, and the others have quorum and agree"
    lost = "only what that member took as a separate cluster"
    needs = NEEDS_TO_GET_NEW_DATA | NEEDS_TO_RUN_API

    def judge(self, situation: Situation) -> Way:
        cluster = situation.cluster
        if cluster.hashes_disagree:
            return self.rule_out("the members have different data, and a new member could copy the wrong one")
        members = find_members_to_replace(situation)
        if not members:
            return self.rule_out("every member serves, and no damaged data was found")
        # Stopping a member that serves must leave a quorum, even if one of the others is not in the member list.
        spare = (
            cluster.voters - cluster.majority
            if any(member.serves and not member.learner for member in members)
            else cluster.spare_voters
        )
        staying = [
            member
            for member in cluster.voting_members
            if not member.is_broken and (member.serves or member in situation.held_back)
        ]
        if not cluster.has_quorum or len(cluster.voting_members) - len(staying) > spare:
            return self.rule_out(
                f"this option needs {cluster.majority} of the {cluster.voters} members to be serving, with intact data"
            )
        if blockers := [
            problem for member in members for problem in situation.blockers(member, self._needs(situation, member))
        ]:
            return self.rule_out(f"a new member would fail too: {join_evidence(blockers)}")
        if cluster.cannot_replace_member:
            return self.rule_out(LACKS_WRITES)
        if any(deletion.key for deletion in cluster.deletions) and UndeleteObjects().judge(situation).open:
            return self.rule_out("the deleted objects must come back first: without them, the cluster looks empty")
        return self._open_for(situation, members, staying)

    def _open_for(self, situation: Situation, members: list[MemberFacts], staying: list[MemberFacts]) -> Way:
        """Return the open way that replaces these ``members``."""
        cluster = situation.cluster
        keeps = f"the cluster keeps the data of {list_names(staying)}, {_describe_proof(cluster, staying)}"
        why = "; ".join([*(_describe_state(situation, member) for member in members), keeps])
        why_not = "" if cluster.broken_members else "it is needed only if the member cannot come back"
        if cluster.broken_members and (
            down := [member for member in members if not (member.is_broken or member.serves)]
        ):
            why_not = (
                f"etcd cannot add a member while {list_names(down)} is down, so this plan also removes "
                f"{list_names(down)}"
            )
        outage = "until the alarm is cleared" if cluster.alarms else "none, if no other member fails meanwhile"
        if situation.held_back:
            outage = (
                f"from when the plan stops {list_names(members)} until {list_names(situation.held_back)} runs again"
            )
        way = self.offer(
            _rank(situation, members), why, outage=outage, loses=_describe_loss(members, staying), why_not=why_not
        )
        way = replace(way, losses=list_separate_cluster_losses(members), remark=keeps)
        if ahead := [member for member in members if member.name in cluster.passed_over.names]:
            lost = [member for member in members if member in ahead or member.has_own_cluster]
            losses = (*way.losses, LostWrites("passed-over", tuple(member.name for member in ahead)))
            return replace(way, loses=f"any writes that are only in the data of {list_names(lost)}", losses=losses)
        return way

    def _needs(self, situation: Situation, member: MemberFacts) -> frozenset[Need]:
        if situation.process(member).was_reset:  # the plan issues all that its services need
            return frozenset({Need.WRITE_DATA, Need.TRUST_DATA})
        return self.needs if situation.cluster.stacked else NEEDS_TO_GET_NEW_DATA

    def plan_work(self, situation: Situation) -> Work:
        return self.plan_replacement(situation, find_members_to_replace(situation))

    def plan_replacement(self, situation: Situation, failed: Sequence[MemberFacts]) -> Work:
        """Return the work that replaces these members."""
        cluster = situation.cluster
        if not cluster.healthy_voters:
            return Work(by_hand=[NO_LOGIN])
        gone = [member for member in failed if _is_gone(situation, member)]
        returning = [member for member in failed if member not in gone]
        renews = [Cure.RENEW] if cluster.stacked else []
        obstacles = [
            work for member in returning for work in situation.obstacles(member, self._needs(situation, member), renews)
        ]
        obstacles += [work for member in situation.held_back for work in _advise_on_held_back(situation, member)]
        if obstacles:
            return Work(by_hand=obstacles)
        expired = (member for member in returning if renews and situation.faults_cured_by(member, Cure.RENEW))
        repairs = [
            *(Renew(member.name, files_only=situation.process(member).is_fenced) for member in expired),
            *_list_membership_changes(situation, gone, returning),
        ]
        manual_work = [_advise_on_successor(situation, member) for member in gone]
        if not cluster.stacked and (misled := [member for member in failed if member.has_wrong_data]):
            cached = f"it may have cached wrong data of {list_names(misled)}"
            manual_work.append(f"then restart each API server, one at a time: {cached}")
        return Work(_with_fences_first(situation, repairs), manual_work)

    def stops_empty_cluster(self, situation: Situation, way: Way) -> bool:
        return bool(self.plan_work(situation).repairs)


def find_members_to_replace(situation: Situation) -> list[MemberFacts]:
    """Return the broken members, or else those that do not serve or vote.

    If a broken one joins again, both kinds: etcd adds no member while another one is down or a learner.
    """
    cluster = situation.cluster
    if not cluster.broken_members:
        return [member for member in cluster.members if not member.serves or member.learner]
    if all(_is_gone(situation, member) for member in cluster.broken_members):
        return cluster.broken_members
    return [
        member
        for member in cluster.members
        if member.is_broken or member.learner or not (member.serves or member in situation.held_back)
    ]


def _is_gone(situation: Situation, member: MemberFacts) -> bool:
    """Return True if a plan can remove the member, but cannot add it again."""
    return member.is_silent or (situation.process(member).lacks_settings and not situation.process(member).was_reset)


def _rank(situation: Situation, members: Sequence[MemberFacts]) -> Rank:
    """Return how urgent it is. etcd adds a member only while all others are connected, so their restart comes first."""
    if situation.cluster.broken_members and all(
        member.serves or member.is_broken or member in situation.held_back for member in situation.cluster.members
    ):
        return Rank.NEEDED_FIRST
    cured = (
        situation.faults_cured_by(member, Cure.REPLACE)
        and (member.is_broken or not situation.process(member).lacks_settings)
        for member in members
    )
    return Rank.REPAIR if all(cured) else Rank.OFFER


def _describe_state(situation: Situation, member: MemberFacts) -> str:
    return join_evidence(situation.faults_cured_by(member, Cure.REPLACE)) or f"etcd does not serve on {member.name}"


def _describe_proof(cluster: ClusterFacts, staying: list[MemberFacts]) -> str:
    if unknown := [member for member in staying if member.data is not MemberDataState.INTACT]:
        return f"which is not verified on {list_names(unknown)}"
    if len(staying) == 1:
        return "which is verified"
    if all(member.hash is not None for member in staying):
        return "which is verified, and equal on these members"
    return "which is verified, but could not be compared between these members"


def _describe_loss(members: list[MemberFacts], staying: list[MemberFacts]) -> str:
    if separate := [member for member in members if member.has_own_cluster and member.fault != FORKED]:
        return f"only what was written to the separate cluster on {list_names(separate)}"
    if forked := [member for member in members if member.fault == FORKED]:
        return f"no object; only the routine changes on {list_names(forked)} since the fork, such as Leases and events"
    is_proven = any(member.data is MemberDataState.INTACT for member in staying)
    return "nothing" if is_proven else "nothing, if the data of the members that stay is intact"


def _list_membership_changes(
    situation: Situation, gone: list[MemberFacts], returning: list[MemberFacts]
) -> list[Repair]:
    """Return the changes of the member list. All failed members leave first: etcd adds none while one is down."""
    listed_ids = {listed.id for listed in situation.cluster.roster}
    leaving = sorted((member for member in returning if member.id in listed_ids), key=lambda member: not member.answers)
    waiting = tuple(member.name for member in situation.held_back)
    others = [Remove(f"{member.id:x}") for member in gone if member.id in listed_ids]
    if returning == leaving and len(returning) == 1 and not (others and waiting):
        return [*others, make_repair(Replace, situation, returning[0], waiting)]
    first = leaving[:1] if waiting else []
    repairs = [*(make_repair(Remove, situation, member, waiting) for member in first), *others]
    repairs += [make_repair(Remove, situation, member) for member in leaving[len(first) :]]
    repairs += [make_repair(Add, situation, member) for member in returning]
    return repairs


def _advise_on_held_back(situation: Situation, member: MemberFacts) -> Iterator[str]:
    """Yield the work for a member that was held back. ``thenStart`` edits nothing, and the quorum waits for it."""
    process = situation.process(member)
    yield from situation.obstacles(member, NEEDS_TO_RUN_ETCD | {Need.STOP_SERVICES})
    if process.forces_new_cluster:
        yield process.advise_against_force(member.name)
    if process.moved_manifest:
        yield f"move {process.moved_manifest} back to {member.node.paths.manifests} on {member.name}"


def _with_fences_first(situation: Situation, repairs: list[Repair]) -> list[Repair]:
    """Put fences before a replacement, unless it begins by stopping the only API server that reads an empty cluster."""
    empty = [
        member.name for member in find_hosts_serving_empty(situation) if not situation.process(member).unconfigured
    ]
    at_once = situation.cluster.stacked and empty == [
        repair.target for repair in repairs[:1] if not repair.renews_certificates
    ]
    return repairs if at_once else [*(Fence(name) for name in empty), *repairs]


def _advise_on_successor(situation: Situation, member: MemberFacts) -> str:
    """Return how a person fills the place of a member that the plan only removes."""
    host = member.node.host
    if not situation.cluster.stacked:
        return f"install etcd and its certificates on a host in the place of {host}, and write a repair with `add`"
    if situation.process(member).lacks_settings or not member.started:
        reset = describe_reset(member.node.paths.data_dir)
        return f"to make {host} a control plane again, use triage or {JOIN_COMMAND}, but only after {reset}"
    delete = format_node_deletion([member.name])
    return f"type `{delete}`, which also deletes {GOES_WITH_A_NODE}, and add a new host with {JOIN_COMMAND}"
