"""The way ``clear-alarm``. An alarm makes the controllers crash, so it comes before their restart."""

from __future__ import annotations

from runbook.model.repairs import NOSPACE, ClearAlarm
from runbook.survey.cause import Cure, Need
from runbook.survey.facts.etcd import Data
from runbook.triage.situation import Situation
from runbook.triage.way import NO_LOGIN, Rank, Way, WayOut, Work


class ClearAlarms(WayOut):
    """Let etcd take writes again."""

    id = Cure.ALARM
    title = "clear the alarm"
    open_if = "etcd has quorum and an alarm, and no member is corrupt"
    lost = "old revisions"
    needs = frozenset({Need.WRITE_DATA})

    def judge(self, s: Situation) -> Way:
        c = s.cluster
        if not c.alarms:
            return self.closed("no member reports an alarm")
        if c.disputed or any(m.blamed or m.data is Data.CORRUPT for m in c.members):
            return self.closed("the members have different data; clearing the alarm would hide that")
        if not c.serves_its_data:
            return self.closed("that needs a quorum of members with intact data")
        return self.opened(
            Rank.NEEDED_FIRST,
            f"etcd refuses writes because of the alarm {' and '.join(c.alarms)}",
            loses="no object, but the old revisions: after `runbook finish`, going back in time needs a snapshot",
            outage="writes fail until the last step; each member pauses while it defragments",
        )

    def work(self, s: Situation) -> Work:
        """Return the entries. The compaction keeps the revisions from which a recent deletion can be undone."""
        c = s.cluster
        if not c.sound:
            return Work(by_hand=[NO_LOGIN])
        serving = [m for m in c.members if m.serves] if NOSPACE in c.alarms else []
        if obstacles := [work for m in serving for work in s.obstacles(m, self.needs)]:
            return Work(by_hand=obstacles)
        kept = [deletion.revision - 1 for deletion in c.deletions if deletion.revision > c.compacted]
        to = {NOSPACE: kept[0]} if kept else {}
        unknown = [f"run `etcdctl defrag` on {m.name} too, or name it with --host" for m in serving if m.silent]
        return Work([ClearAlarm(alarm, compact_to=to.get(alarm, 0)) for alarm in c.alarms], unknown)
