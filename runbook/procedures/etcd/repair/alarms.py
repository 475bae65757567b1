"""The steps that clear an alarm of etcd."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import cast

from runbook.cluster import clients
from runbook.cluster.commands import in_run, script
from runbook.model import repair_order
from runbook.model.repairs import CORRUPT, NOSPACE, ClearAlarm
from runbook.model.step import Action, Command, Probe, Scope, Step, Target
from runbook.procedures.etcd.repair import etcd, scripts
from runbook.procedures.etcd.repair.base import Group, RepairStep
from runbook.procedures.etcd.scripts import COMPACT, DEFRAGMENT


def _urls(n: Target, at: int) -> str:
    return ",".join(node.client_urls[0] for node in repair_order.members_before(n.plan, at) if node in n.present)


class Compact(RepairStep, id="Compact"):
    """Drop the old revisions. No current object changes, and the snapshot still has them."""

    label, changes_short, on = "Compact the history", "old revisions are dropped", Scope.WITNESS
    after = "etcd's history was compacted, through this host"
    stays = "etcd's old revisions are compacted"
    doing = "runbook was compacting etcd's history"

    def do(self, n: Target) -> Sequence[Action]:
        wait, revision = n.plan.timeouts.restore, cast("ClearAlarm", self.repair).compact_to
        return [script(COMPACT, str(revision), *etcd.etcdctl(n, wait), timeout=wait), self.mark(n)]


class Defragment(RepairStep, id="Defragment"):
    """Defragment one member at a time, the leader last. The free space of a host outside the run is not known."""

    label, changes_short, on = "Defragment the members in turn", "etcd's database files", Scope.WITNESS
    after = "the members were defragmented, through this host"
    doing = "runbook was defragmenting the members"

    def do(self, n: Target) -> Sequence[Action]:
        urls, wait = _urls(n, self.at), n.plan.timeouts.restore
        return [script(DEFRAGMENT, urls, *clients.etcdctl_words(n, wait), timeout=wait), self.mark(n)]


class DisarmNoSpace(RepairStep, id="DisarmNoSpace"):
    """Disarm the alarm, and prove that etcd takes a write. After a failure, compact and defragment again if needed."""

    label, changes_short, on = "Disarm NOSPACE", "etcd takes writes again", Scope.WITNESS
    after = "the alarm NOSPACE was disarmed, through this host"
    doing = "runbook was disarming the alarm"

    def still_safe(self, n: Target) -> Probe:
        return etcd.no_alarm(n, CORRUPT)  # etcdctl disarms all alarms at once

    def do(self, n: Target) -> Sequence[Action]:
        wait, failed = n.plan.timeouts.restore, in_run(n, "disarming-failed")
        words = (COMPACT, DEFRAGMENT, failed, _urls(n, self.at), n.node.client_urls[0])
        return [script(scripts.DISARM, *words, *clients.etcdctl_words(n, wait), timeout=wait), self.mark(n)]

    def done(self, n: Target) -> Probe:
        return self.marked(n) & etcd.no_alarm(n, NOSPACE)


class DisarmCorrupt(RepairStep, id="DisarmCorrupt"):
    """Disarm a CORRUPT alarm, which outlasts the member that it blames, once all members have the same hash."""

    label, changes_short, on = "Disarm CORRUPT, if it is on", "etcd serves again", Scope.WITNESS
    after = "etcd has no CORRUPT alarm, as seen through this host"
    doing = "runbook was disarming the alarm"

    def still_safe(self, n: Target) -> Probe:
        return etcd.same_hashes(n).within(n.plan.timeouts.quorum)

    def do(self, n: Target) -> Sequence[Action]:
        return [Command((*etcd.etcdctl(n), "alarm", "disarm"), 2 * etcd.ANSWER)]

    def done(self, n: Target) -> Probe:
        return etcd.no_alarm(n, CORRUPT).within(etcd.ANSWER)


def steps(group: Group) -> Iterator[Step]:
    """Return the steps that clear alarms."""
    for at, repair in group.entries:
        kinds = (Compact, Defragment, DisarmNoSpace) if repair.defragments else (DisarmCorrupt,)
        yield from (kind(at, repair) for kind in kinds)
