"""The way ``survivor``."""

from collections.abc import Sequence
from dataclasses import replace

from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.copies.young_log import LACKS_WRITES
from runbook.control_plane.facts.records.etcd import ClusterFacts, MemberDataState, MemberFacts, list_names
from runbook.plan.recovery_url import with_option
from runbook.snapshots.sources.copies.timing import Timing
from runbook.triage.situation import Situation
from runbook.triage.way import LostWrites, Rank, Way, join_evidence
from runbook.triage.ways.restoring import (
    RestoreRule,
    describe_unverified_data,
    find_restore_blockers,
    losses_after,
)


class FromSurvivor(RestoreRule):
    """Restore the best data that is left on the members' disks."""

    id = Cure.SURVIVOR
    title = "restore a survivor's data"
    open_if = "quorum or most members' data is lost, and a database is left, also without its log or set aside"
    lost = "[at most the last writes](../repair.md#recover-from-lost-quorum), or those since it was set aside"

    def judge_source(self, situation: Situation) -> Way:
        cluster = situation.cluster
        if cluster.serves_its_data and not cluster.log_lacks_writes:
            return self.rule_out("the cluster has quorum, and serves this data already")
        if not (cluster.survivor or cluster.other_source):
            return self.rule_out("no usable database was found on the members' disks")
        if cluster.hashes_disagree:
            return self.rule_out("the members have different data, and no majority shows which is right")
        if faults := find_restore_blockers(situation):
            return self.rule_out(f"a restored member would fail too: {join_evidence(faults)}")
        return self._open_with_best_disk(situation)

    def _open_with_best_disk(self, situation: Situation) -> Way:
        cluster = situation.cluster
        if cluster.other_source:
            source = cluster.other_source.url
            what = cluster.other_source.what
            loses = cluster.other_source.loses
            losses = losses_after(cluster.other_source.revision)
            why_not = describe_unverified_data(cluster)
        else:
            source = cluster.survivor
            what = "the newest data that is left on a member's disk"
            loses, losses = _describe_loss(cluster)
            why_not = ""
        if cluster.has_quorum and source.startswith("member://"):
            source = with_option(source, "force=true")
        need, why_needless = self._describe_need(situation)
        why_not = why_needless or why_not
        why = f"{need}; {what} can restore the cluster"
        way = self.offer_restore(cluster, Rank.OFFER if why_not else Rank.RESTORE, why, source, loses, losses, why_not)
        remarks = [need] if situation.is_deadlocked or cluster.serves_its_data or cluster.needs_restore else []
        if cluster.is_viable and situation.needs_new_member_list:
            remarks.append("without a quorum, only a restore can correct the member list")
        if cluster.other_source:
            remarks.append(f"the source is {what.removesuffix(',')}")
        way = replace(way, remark="; ".join(remarks))
        return way if cluster.other_source or cluster.alarms else with_last_writes(way, cluster.members)

    def _describe_need(self, situation: Situation) -> tuple[str, str]:
        """Return what the restore cures, and why it may not be needed yet; "" if it is needed."""
        cluster = situation.cluster
        evidence = join_evidence(fault for fault in situation.faults if self.id in fault.cured_by)
        if situation.is_deadlocked:
            return f"{evidence}, and keeps {list_names(situation.held_back)} from starting", ""
        if cluster.serves_its_data and not cluster.cannot_replace_member:
            return LACKS_WRITES, "needed only before you add a host"
        if cluster.needs_restore:
            return cluster.needs_restore, ""
        if cluster.serves_its_data:
            return f"{list_names(cluster.broken_members)} cannot join: {LACKS_WRITES}", ""
        if cluster.is_viable and not situation.needs_new_member_list:
            return "the cluster has no quorum", "needed only if you cannot bring a majority of the members back"
        return evidence, ""


def with_last_writes(way: Way, sources: Sequence[MemberFacts]) -> Way:
    """Add what is lost if one of the members whose data is restored still takes writes."""
    serving = [member for member in sources if member.serves]
    if not serving:
        return way
    late_writes = f"etcd still serves on {list_names(serving)}, so you also lose new writes that arrive during the run"
    revision = min(member.revision for member in serving)
    return replace(way, loses=f"{way.loses}; {late_writes}", losses=(*way.losses, *losses_after(revision)))


def _describe_loss(cluster: ClusterFacts) -> tuple[str, tuple[LostWrites, ...]]:
    if cluster.copies_lacked_by(cluster.survivor, Timing.NEWER, Timing.OLDER):
        return "writes that the members' disks lack", ()
    started = [member for member in cluster.voting_members if member.started]
    if cluster.complete and cluster.passed_over.names:
        return "no write that a majority has acknowledged", ()
    if cluster.complete:
        return "no acknowledged write, because a majority of the members have intact write-ahead logs", ()
    if len(started) < len(cluster.voting_members) and all(member.data is MemberDataState.INTACT for member in started):
        return "no acknowledged write, because the log of every member that has ever run is intact", ()
    if with_damaged_log := [member for member in cluster.members if member.fault == "log-damaged"]:
        loses = (
            f"writes after the damage in the log of {list_names(with_damaged_log)}, "
            "unless another member's log has them"
        )
        return loses, (LostWrites("after-log-damage", tuple(member.name for member in with_damaged_log)),)
    return "any writes that only the lost members had (none, if the survivor was up to date)", ()
