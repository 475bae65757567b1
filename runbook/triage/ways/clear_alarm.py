"""The way ``clear-alarm``. An alarm makes the controllers crash, so it comes before their restart."""

from runbook.control_plane.facts.cause import Cure, Need
from runbook.control_plane.facts.records.etcd import MemberDataState
from runbook.plan.repairs import NOSPACE, ClearAlarm
from runbook.triage.situation import Situation
from runbook.triage.way import NO_LOGIN, Rank, Way, WayRule, Work


class ClearAlarms(WayRule):
    """Let etcd take writes again."""

    id = Cure.ALARM
    title = "clear the alarm"
    open_if = "etcd has quorum and an alarm, and no member is corrupt"
    lost = "old revisions"
    needs = frozenset({Need.WRITE_DATA})

    def judge(self, situation: Situation) -> Way:
        cluster = situation.cluster
        if not cluster.alarms:
            return self.rule_out("no member reports an alarm")
        if cluster.hashes_disagree or any(
            member.blamed or member.data is MemberDataState.CORRUPT for member in cluster.members
        ):
            return self.rule_out("the members have different data; clearing the alarm would hide that")
        if not cluster.serves_its_data:
            return self.rule_out("this option needs a quorum of members with intact data")
        return self.offer(
            Rank.NEEDED_FIRST,
            f"etcd refuses writes because of the alarm {' and '.join(cluster.alarms)}",
            loses="no objects, only their old revisions. After `runbook finish`, going back in time needs a snapshot",
            outage="writes fail until the last step; each member pauses while it defragments",
        )

    def plan_work(self, situation: Situation) -> Work:
        """Return the entries. The compaction keeps the revisions from which a recent deletion can be undone."""
        cluster = situation.cluster
        if not cluster.healthy_voters:
            return Work(by_hand=[NO_LOGIN])
        serving = [member for member in cluster.members if member.serves] if NOSPACE in cluster.alarms else []
        if obstacles := [work for member in serving for work in situation.obstacles(member, self.needs)]:
            return Work(by_hand=obstacles)
        kept_revisions = [
            deletion.revision - 1 for deletion in cluster.deletions if deletion.revision > cluster.compacted
        ]
        compact_to = {NOSPACE: kept_revisions[0]} if kept_revisions else {}
        manual_defrags = [
            f"run `etcdctl defrag` on {member.name} too, or name it with --host"
            for member in serving
            if member.is_silent
        ]
        return Work(
            [ClearAlarm(alarm, compact_to=compact_to.get(alarm, 0)) for alarm in cluster.alarms], manual_defrags
        )
