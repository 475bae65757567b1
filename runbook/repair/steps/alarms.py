"""The steps that clear an alarm of etcd."""

from collections.abc import Iterator, Sequence
from typing import cast

from runbook.hosts.programs import clients
from runbook.hosts.programs.commands import path_in_run_dir, script
from runbook.plan import repair_order
from runbook.plan.repairs import CORRUPT, NOSPACE, ClearAlarm
from runbook.plan.step import Action, Command, Probe, Scope, Step, Target
from runbook.repair import scripts
from runbook.repair.steps import etcd
from runbook.repair.steps.base import RepairGroup, RepairStep
from runbook.restore.scripts import COMPACT, DEFRAGMENT


def _member_client_urls(target: Target, entry_index: int) -> str:
    return ",".join(
        node.client_urls[0]
        for node in repair_order.members_before(target.plan, entry_index)
        if node in target.present_members
    )


class Compact(RepairStep, id="Compact"):
    """Drop the old revisions. No current object changes, and the snapshot still has them."""

    label = "Compact the history"
    changes_short = "old revisions are dropped"
    on = Scope.WITNESS
    state_when_done = "etcd's history was compacted, through this host"
    remains_after_rollback = "etcd's old revisions are compacted"
    doing_text = "runbook was compacting etcd's history"

    def do(self, target: Target) -> Sequence[Action]:
        timeout = target.plan.timeouts.restore
        revision = cast("ClearAlarm", self.repair).compact_to
        return [
            script(COMPACT, str(revision), *etcd.etcdctl_argv(target, timeout), timeout=timeout),
            self.create_marker(target),
        ]


class Defragment(RepairStep, id="Defragment"):
    """Defragment one member at a time, the leader last. The free space of a host outside the run is not known."""

    label = "Defragment the members in turn"
    changes_short = "etcd's database files"
    on = Scope.WITNESS
    state_when_done = "the members were defragmented, through this host"
    doing_text = "runbook was defragmenting the members"

    def do(self, target: Target) -> Sequence[Action]:
        urls = _member_client_urls(target, self.repair_index)
        timeout = target.plan.timeouts.restore
        return [
            script(DEFRAGMENT, urls, *clients.etcdctl_words(target, timeout), timeout=timeout),
            self.create_marker(target),
        ]


class DisarmNoSpace(RepairStep, id="DisarmNoSpace"):
    """Disarm the alarm, and prove that etcd takes a write. After a failure, compact and defragment again if needed."""

    label = "Disarm NOSPACE"
    changes_short = "etcd takes writes again"
    on = Scope.WITNESS
    state_when_done = "the alarm NOSPACE was disarmed, through this host"
    doing_text = "runbook was disarming the alarm"

    def still_safe(self, target: Target) -> Probe:
        return etcd.probe_no_alarm(target, CORRUPT)  # etcdctl disarms all alarms at once

    def do(self, target: Target) -> Sequence[Action]:
        timeout = target.plan.timeouts.restore
        failure_marker = path_in_run_dir(target, "disarming-failed")
        args = (
            COMPACT,
            DEFRAGMENT,
            failure_marker,
            _member_client_urls(target, self.repair_index),
            target.node.client_urls[0],
        )
        return [
            script(scripts.DISARM, *args, *clients.etcdctl_words(target, timeout), timeout=timeout),
            self.create_marker(target),
        ]

    def done(self, target: Target) -> Probe:
        return self.probe_marker(target) & etcd.probe_no_alarm(target, NOSPACE)


class DisarmCorrupt(RepairStep, id="DisarmCorrupt"):
    """Disarm a CORRUPT alarm, which outlasts the member that it blames, once all members have the same hash."""

    label = "Disarm CORRUPT, if it is on"
    changes_short = "etcd serves again"
    on = Scope.WITNESS
    state_when_done = "etcd has no CORRUPT alarm, as seen through this host"
    doing_text = "runbook was disarming the alarm"

    def still_safe(self, target: Target) -> Probe:
        return etcd.probe_same_hashes(target).within(target.plan.timeouts.quorum)

    def do(self, target: Target) -> Sequence[Action]:
        return [Command((*etcd.etcdctl_argv(target), "alarm", "disarm"), 2 * etcd.REQUEST_TIMEOUT)]

    def done(self, target: Target) -> Probe:
        return etcd.probe_no_alarm(target, CORRUPT).within(etcd.REQUEST_TIMEOUT)


def build_steps(group: RepairGroup) -> Iterator[Step]:
    """Return the steps that clear alarms."""
    for entry_index, repair in group.entries:
        step_classes = (Compact, Defragment, DisarmNoSpace) if repair.defragments else (DisarmCorrupt,)
        yield from (step_class(entry_index, repair) for step_class in step_classes)
