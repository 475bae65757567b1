"""Which ways are open, and which one comes first: by their rank, and within a rank by the least loss. Pure."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from runbook.control_plane.facts.cause import Cure, Need
from runbook.control_plane.facts.causes.data import hides_data
from runbook.triage.choices import find_only_choice
from runbook.triage.situation import Situation
from runbook.triage.way import Rank, Way, WayRule, with_proven_loss
from runbook.triage.ways.clear_alarm import ClearAlarms
from runbook.triage.ways.fence import FenceEmpty
from runbook.triage.ways.investigate import Investigate
from runbook.triage.ways.nothing import DoNothing
from runbook.triage.ways.point_in_time import PointInTime
from runbook.triage.ways.readdress import MoveToNewAddress
from runbook.triage.ways.reissue_certificates import ReissueCertificatesRule
from runbook.triage.ways.renew_certificates import RenewCertificatesRule
from runbook.triage.ways.replace_member import ReplaceMembers
from runbook.triage.ways.restart import RestartStopped
from runbook.triage.ways.restoring import RestoreRule
from runbook.triage.ways.revert_manifests import RevertToFormer
from runbook.triage.ways.salvage import SalvageDisk
from runbook.triage.ways.snapshot import FromSnapshot
from runbook.triage.ways.survivor import FromSurvivor
from runbook.triage.ways.undelete import UndeleteObjects

WAYS: Mapping[Cure, WayRule] = frozendict(
    {
        way.id: way
        for way in (
            DoNothing(),
            FenceEmpty(),
            ReissueCertificatesRule(),
            RenewCertificatesRule(),
            ClearAlarms(),
            RevertToFormer(),
            RestartStopped(),
            Investigate(),
            ReplaceMembers(),
            MoveToNewAddress(),
            FromSurvivor(),
            UndeleteObjects(),
            PointInTime(),
            FromSnapshot(),
            SalvageDisk(),
        )
    }
)
"""In the order in which ways of the same rank are taken."""
RESTORES = tuple(cure for cure, way in WAYS.items() if isinstance(way, RestoreRule))


def decide(situation: Situation) -> list[Way]:
    """Return all ways: the recommended one, the other open ones, then the closed ones."""
    ways = {cure: _judge_way(way, situation) for cure, way in WAYS.items()}
    if choice := find_only_choice(situation):
        ways[choice.way.id] = choice.way
    fence = ways.pop(Cure.FENCE)  # it only gains time, so another way must follow it
    ways = _hold_back_other_copies(ways, situation)
    if all(way.rank > Rank.OTHERWISE for way in ways.values()):
        ways[Cure.INVESTIGATE] = Investigate().as_last_answer(situation)
    first, *others = sorted([*ways.values(), replace(fence, rank=Rank.OFFER)], key=_sort_key)
    ordered = [replace(first, why_not=""), *others]
    return ordered if WAYS[first.id].stops_empty_cluster(situation, first) else with_fence_first(ordered)


def _hold_back_other_copies(ways: Mapping[Cure, Way], situation: Situation) -> dict[Cure, Way]:
    """Recommend no other backup or set-aside copy while a source that may be newer cannot be read."""
    cluster = situation.cluster
    best = min(ways.values(), key=_sort_key)
    has_only_withheld_copies = (
        best.id is Cure.SNAPSHOT and not best.source and any(one.snapshot for one in cluster.copies)
    )
    must_wait = has_only_withheld_copies or cluster.must_wait_for_named_source(best.source)
    if not (cluster.unread_source and best.rank <= Rank.OTHERWISE and must_wait):
        return dict(ways)
    why_not = f"{cluster.unread_source.title} may be newer"
    held = {
        cure: replace(way, rank=Rank.HELD_BACK if way is best else Rank.OFFER, why_not=why_not)
        for cure, way in ways.items()
        if way.source and way.rank <= Rank.OTHERWISE
    }
    return {**ways, **held, Cure.INVESTIGATE: Investigate().for_unread_source(cluster, cluster.unread_source)}


def _sort_key(way: Way) -> tuple[bool, Rank]:
    return not way.open, way.rank


def _judge_way(rule: WayRule, situation: Situation) -> Way:
    if situation.cluster.no_plan and rule.needs_members:
        return rule.rule_out("etcd's members and their data could not be examined")
    if situation.cluster.last_history and rule.chooses_data:
        return rule.rule_out("only one history can be restored, and all members must get it first")
    if situation.cluster.dispute and rule.chooses_data:
        return rule.rule_out("you must first choose a side of the split brain")
    return with_proven_loss(rule.judge(situation), situation)


def with_fence_first(ways: Sequence[Way]) -> list[Way]:
    """Return the ways with an open fence ahead of them, for a first way that cannot stop the empty cluster at once."""
    first, *others = ways
    fence = next((way for way in others if way.id is Cure.FENCE and way.open), None)
    if not fence:
        return list(ways)
    others.remove(fence)
    fence = replace(fence, why_not="", rank=Rank.DEADLINE)
    return [fence, replace(first, why_not="the empty cluster must stop first"), *others]


def is_restore_needless(situation: Situation) -> bool:
    """Return True if there are faults, and nothing suggests that they need a restore."""
    cluster = situation.cluster
    if cluster.unnamed_running_members or any(map(hides_data, situation.faults)):
        return True
    lost = [
        member
        for member in cluster.voting_members
        if member.is_broken or ((member.is_silent or situation.process(member).is_fenced) and not member.serves)
    ]
    if cluster.no_plan:  # no disk was read, so only the database files show that there is data
        lost = [member for member in cluster.voting_members if not (member.serves or situation.disks(member).database)]
    is_in_doubt = (
        cluster.lacks_needed_object
        or cluster.cannot_replace_member
        or situation.is_deadlocked
        or bool(cluster.needs_restore or cluster.unexplained)
    )
    is_in_doubt |= cluster.began_empty and bool(cluster.unread_source)  # that source may show the real cluster
    is_in_doubt |= situation.needs_new_member_list or bool(cluster.last_history)
    is_in_doubt |= any(Need.TRUST_DATA in fault.prevents for fault in situation.faults)
    return bool(situation.faults) and len(lost) <= cluster.spare_voters and not is_in_doubt
