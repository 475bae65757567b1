"""The way ``snapshot``, the last resort."""

from collections.abc import Iterator
from dataclasses import replace

from runbook.control_plane.facts import migrations
from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.records.etcd import ClusterFacts, MemberDataState, list_names
from runbook.snapshots.members.recovery.moment import rfc3339
from runbook.triage.situation import Situation
from runbook.triage.way import Rank, Way
from runbook.triage.ways.restoring import RestoreRule, losses_after
from runbook.triage.ways.salvage import is_salvage_the_only_option


class FromSnapshot(RestoreRule):
    """Restore a backup."""

    id = Cure.SNAPSHOT
    title = "restore a snapshot"
    open_if = "there is a snapshot, or no usable database was found; a log that continues the snapshot is applied to it"
    lost = "all changes since the snapshot, or since the end of that log"

    def judge_source(self, situation: Situation) -> Way:
        cluster = situation.cluster
        if _has_data(cluster) and not cluster.snapshot.url:
            return self.rule_out("no usable --snapshot was given, and a member still has data")
        rank, why_not = _rank(situation)
        if cluster.replay:
            way = self.offer_restore(
                cluster,
                rank,
                f"{_why(cluster)}; {cluster.replay.what}",
                cluster.replay.url,
                cluster.replay.loses,
                (),
                why_not,
            )
        else:
            way = self.offer_restore(
                cluster,
                rank,
                _why(cluster),
                cluster.snapshot.url,
                _describe_loss(cluster),
                losses_after(cluster.snapshot.revision),
                why_not,
            )
        return replace(way, remark="; ".join(_list_remarks(cluster)))


def _has_data(cluster: ClusterFacts) -> bool:
    return bool(cluster.survivor or cluster.other_source or cluster.serves_its_data)


def _rank(situation: Situation) -> tuple[Rank, str]:
    """Return the way's rank, and why another way may come first."""
    cluster = situation.cluster
    is_newer = _is_newer_than_the_disks(cluster)
    why_not = "it is the last resort"
    if unread := [member for member in cluster.members if member.data is MemberDataState.UNKNOWN]:
        why_not = f"the data of {list_names(unread)} was not verified, and may be newer than any snapshot"
    deleted = cluster.deleted_range
    if deleted and cluster.serves_its_data and 0 < (cluster.snapshot.revision or 0) < deleted.revision:
        return Rank.RESTORE, "it is the last resort"
    if (cluster.is_viable and not cluster.needs_restore) or (unread and not (is_newer and cluster.survivor)):
        return (Rank.BEST_OFFER if is_newer else Rank.OFFER), why_not
    if is_salvage_the_only_option(situation):
        return Rank.OFFER, "no snapshot is known"
    return (Rank.BEST_RESTORE if is_newer else Rank.RESTORE), why_not


def _describe_found_source(cluster: ClusterFacts) -> str:
    """Describe a source that nobody has named; "" for any other."""
    if not (cluster.snapshot.searched and cluster.snapshot.url):
        return ""
    if cluster.copies_newer_than(cluster.snapshot.url):
        return "the best backup that triage is allowed to choose without asking you"
    has_unread = any(copy.in_doubt for copy in cluster.copies) or any(place.limit for place in cluster.searched)
    if has_unread or cluster.silent_hosts:
        return "the newest good backup that triage could read"
    return "the newest good backup on the hosts"


def _why(cluster: ClusterFacts) -> str:
    reasons = [] if _has_data(cluster) else ["no disk that was read has a database that can be trusted"]
    if description := _describe_found_source(cluster):
        reasons.append(f"{description} is {cluster.snapshot.url}")
    given = "a run has kept a snapshot" if cluster.snapshot == cluster.kept else "a snapshot was given"
    return "; ".join(reasons) or given


def _list_remarks(cluster: ClusterFacts) -> Iterator[str]:
    if description := _describe_found_source(cluster):
        yield f"the source is {description}"
    if _is_newer_than_the_disks(cluster):
        yield cluster.needs_restore or "it has later writes than any usable disk"
    if cluster.replay:
        yield cluster.replay.what


def _describe_loss(cluster: ClusterFacts) -> str:
    loses = "every change since the snapshot"
    if (copy := cluster.copy_of(cluster.snapshot.url)) and copy.last_write:
        loses += f", whose last write was at {rfc3339(copy.last_write)}"
    if not cluster.copies and (revisions := migrations.describe_revisions(cluster)):
        loses += f": {revisions}"
    return loses


def _is_newer_than_the_disks(cluster: ClusterFacts) -> bool:
    """Return True if the members' disks offer a source too, but the snapshot is newer."""
    source = cluster.replay or cluster.snapshot
    if copy := cluster.copy_of(source.url):
        return copy.chosen and bool(cluster.survivor or cluster.other_source)
    return migrations.is_above_the_disks(cluster, source.revision)
