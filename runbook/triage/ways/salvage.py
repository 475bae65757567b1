"""The way ``salvage``. Nobody can tell what it loses, so only a person may choose it."""

from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.records.etcd import MemberDataState
from runbook.plan.recovery_url import with_option
from runbook.triage.situation import Situation
from runbook.triage.way import Rank, Way, join_evidence
from runbook.triage.ways.restoring import RestoreRule, find_restore_blockers


class SalvageDisk(RestoreRule):
    """Restore what can still be read of a damaged disk."""

    id = Cure.SALVAGE
    title = "salvage a damaged disk"
    open_if = "no member's data is intact, and a damaged database or log is left; it is never recommended"
    lost = "[what cannot be read](../other-clusters.md#salvage-a-damaged-disk), which is only partly known"

    def judge_source(self, situation: Situation) -> Way:
        cluster = situation.cluster
        if cluster.is_viable or any(member.data is MemberDataState.INTACT for member in cluster.members):
            return self.rule_out("a member's data is intact, or may be")
        damaged = [member for member in cluster.members if member.data is MemberDataState.DAMAGED and not member.bare]
        # With this fault the database is verified, and `survivor` restores all that there is.
        damaged = [member for member in damaged if member.fault != "old-log-damaged"]
        if not damaged or (cluster.survivor and cluster.complete):
            return self.rule_out("no damaged disk has any further data that could be salvaged")
        if faults := find_restore_blockers(situation):
            return self.rule_out(f"a restored member would fail too: {join_evidence(faults)}")
        best = max(damaged, key=lambda member: (member.revision, member.has_database, member.name))
        source = f"member://{best.name}?salvage=true"
        if best.answers or any(
            member.data in (MemberDataState.FOREIGN, MemberDataState.REMOVED, MemberDataState.CORRUPT)
            for member in cluster.members
        ):
            source = with_option(source, "force=true")
        why = f"the data of {best.name} is damaged, but parts of it may be readable"
        loses = (
            "whatever cannot be read. The dry run lists the objects that are missing or may be outdated, and says "
            "what it cannot determine"
        )
        return self.offer_restore(
            cluster, Rank.OFFER, why, source, loses, (), "the loss is unknown, so only you can decide to accept it"
        )


def is_salvage_the_only_option(situation: Situation) -> bool:
    """Return True if a salvage is possible, and no other source is known."""
    cluster = situation.cluster
    if any(map(cluster.failed_login, cluster.members)):
        return False
    if cluster.survivor or cluster.other_source or cluster.snapshot.url or cluster.dispute or cluster.no_plan:
        return False
    return SalvageDisk().judge(situation).open
