"""Check that no stopped member is started on a damaged write-ahead log."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from runbook.checks import concerns
from runbook.checks.facts.cluster import STATUS
from runbook.checks.repair.own_data import starts_as_it_is
from runbook.checks.repair.quorum import DEEP_TRIAGE, TRIAGE
from runbook.checks.surveyed import Surveyed
from runbook.etcd_files.wal.summary import Tail
from runbook.members.recovery import skimming
from runbook.members.recovery.disks import HostDisk, host_disks
from runbook.model.check import Answers
from runbook.model.finding import Finding
from runbook.model.plan import Node, Plan
from runbook.model.step import Result, RunInputs, Target
from runbook.model.transport import Hosts


class WholeLog(Surveyed, id="WholeLog"):
    """Without a quorum, no stopped member starts on a write-ahead log with a hole.

    etcd cuts its log at a hole, and drops the acknowledged writes behind it. A quorum that serves still has them.
    """

    advice = "Type `runbook triage`, which states the loss, and offers a restore or a salvage."
    collectors = (STATUS,)
    downloads = True

    def applies(self, plan: Plan) -> bool:
        """Only if the plan may start a member on its data."""
        return any(starts_as_it_is(plan, node) for node in plan.members)

    def examine(self, plan: Plan, bound: RunInputs, answers: Answers, hosts: Hosts) -> Sequence[Result]:
        """Read each stopped member's log as triage does."""
        if not (stopped := _at_risk(plan, answers)):
            return ()
        with host_disks([Target(plan, bound, node) for node in stopped]) as disks:
            return [_damage(disk) for disk in disks]

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """With other members, this only warns, because they may have the writes too."""
        for node, damage in zip(_at_risk(plan, answers), answers.get("", ()), strict=False):
            if damage.unknown:
                yield self.warns(node.name, f"the write-ahead log could not be checked: {damage.err}", TRIAGE)
            elif damage.out:
                finding = self.blocks if len(plan.members) == 1 and concerns.needs_etcd(plan, node) else self.warns
                saw = f"the write-ahead log is damaged ({damage.out}), and a start of etcd may drop all later writes"
                yield finding(node.name, saw, DEEP_TRIAGE)
            else:
                yield self.ok(node.name, "no hole was found in the write-ahead log")


def _at_risk(plan: Plan, answers: Answers) -> list[Node]:
    said = STATUS.of(answers)
    # A member that leads nobody may have started an empty cluster.
    if len([own for own in said.values() if own.has_leader]) > len(plan.members) // 2:
        return []
    return [node for node, own in said.items() if not own.status and starts_as_it_is(plan, node)]


def _damage(disk: HostDisk) -> Result:
    """Another check reports a log that is missing."""
    if not skimming.skim(disk, serves=False):
        disk.skimmed = False
        try:
            disk.read_log()
        except OSError as error:
            return Result(None, err=str(error))
    if disk.silent:
        return Result(None, err=disk.why)
    return Result(0, disk.log.why if disk.log and disk.log.tail is Tail.CORRUPT else "")
