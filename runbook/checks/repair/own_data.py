"""Check the data on which a member is started: it must be its own, and its write-ahead log must be whole."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from runbook.base.text import listed
from runbook.checks import concerns
from runbook.checks.facts.cluster import STATUS
from runbook.checks.repair.quorum import DEEP_TRIAGE, TRIAGE
from runbook.checks.surveyed import Surveyed, examined
from runbook.cluster import repair_files
from runbook.etcd_files.wal.reader import Reader
from runbook.etcd_files.wal.summary import Tail
from runbook.hosts.commands import is_member
from runbook.members import remote_reader
from runbook.members.recovery import skimming
from runbook.members.recovery.disks import HostDisk, host_disks
from runbook.model.check import Answers, Check, hosts_that_answered
from runbook.model.finding import Finding
from runbook.model.plan import Node, Plan
from runbook.model.step import Command, Result, RunInputs, Target
from runbook.model.transport import Hosts

HEAD = 64
"""Bytes that hold the first two records of a log file: a checksum and the IDs. Entries with values come later."""


class _Owner(NamedTuple):
    cluster: int
    member: int


class OwnData(Check, id="OwnData"):
    """A member that starts on its data shares its ID with no other host.

    etcd takes the ID from the log. Two hosts would vote and acknowledge as one member, which can lose writes.
    """

    advice = "Type `runbook triage`, which finds the host with the copy, and replaces its member."
    guards = "two hosts could vote as one member, which can lose acknowledged writes"

    def applies(self, plan: Plan) -> bool:
        """Only if the plan may start a member on its data, and has another one."""
        return len(plan.members) > 1 and any(starts_as_it_is(plan, node) for node in plan.members)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """The files of each log that stays in use."""
        if (
            not is_member(target)
            or concerns.moves_data(target.plan, target.node)
            or concerns.is_only_fenced(target.plan, target.node)
        ):
            return ()
        return [remote_reader.command(remote_reader.LIST, repair_files.wal(target.node))]

    def follow_up_commands(self, target: Target, answers: Answers) -> Sequence[Command]:
        """The beginning of the newest file."""
        (listing,) = answers[target.name]
        files = remote_reader.sizes(listing, "") if listing.ok else {}
        return [_head(target, max(files))] if files else ()

    def possible_follow_ups(self, target: Target) -> Sequence[Command]:
        """The same, for the preview."""
        return [_head(target, "$FILE")] if self.host_commands(target) else ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Another check reports a missing log, and etcd itself refuses one without IDs."""
        owners = {
            node.name: _owner(*results) for node, results in hosts_that_answered(answers, plan.nodes) if results[1:]
        }
        for name, owner in owners.items():
            if not (owner and starts_as_it_is(plan, plan.node(name))):
                continue
            saw = f"the data here is that of the member {owner.member:x}"
            if twins := [other for other in owners if other != name and owners[other] == owner]:
                # A renewal, or the preparation of a restore, may be needed before the copy can be replaced.
                finding = self.blocks if concerns.needs_etcd(plan, plan.node(name)) else self.warns
                yield finding(name, f"{saw}, and so is that on {listed(twins)}", TRIAGE)
            else:
                yield self.ok(name, saw)


def starts_as_it_is(plan: Plan, node: Node) -> bool:
    """Whether the plan may start this member on the data that it has."""
    return concerns.may_start_etcd(plan, node) and not concerns.moves_data(plan, node)


def _head(target: Target, file: str) -> Command:
    return remote_reader.command(remote_reader.PIECE, repair_files.wal(target.node), file, "1", str(HEAD))


def _owner(listing: Result, head: Result) -> _Owner | None:
    reader, file = Reader(), max(remote_reader.sizes(listing, ""))
    reader.begin(file)
    try:
        reader.feed(remote_reader.piece(remote_reader.checked(head, file), file))
    except remote_reader.Unreadable:
        return None
    log = reader.log()
    return _Owner(log.cluster_id, log.node_id) if log.node_id else None


class WholeLog(Surveyed, id="WholeLog"):
    """Without a quorum, no stopped member starts on a write-ahead log with a hole.

    etcd cuts its log at a hole, and drops the acknowledged writes behind it. A quorum that serves still has them.
    """

    advice = "Type `runbook triage`, which states the loss, and offers a restore or a salvage."
    guards = "etcd would drop the acknowledged writes behind the hole"
    collectors = (STATUS,)
    needs_download = True

    def applies(self, plan: Plan) -> bool:
        """Only if the plan may start a member on its data."""
        return any(starts_as_it_is(plan, node) for node in plan.members)

    def examine(self, plan: Plan, inputs: RunInputs, answers: Answers, hosts: Hosts) -> Sequence[_LogState]:
        """Read each stopped member's log as triage does."""
        if not (stopped := _at_risk(plan, answers)):
            return ()
        with host_disks([Target(plan, inputs, node) for node in stopped]) as disks:
            return [_damage(disk) for disk in disks]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """With other members, this only warns, because they may have the writes too."""
        for node, log in zip(_at_risk(plan, answers), examined(self.examine, answers), strict=False):
            if log.unread is not None:
                yield self.warns(node.name, f"the write-ahead log could not be checked: {log.unread}", TRIAGE)
            elif log.damage:
                finding = self.blocks if len(plan.members) == 1 and concerns.needs_etcd(plan, node) else self.warns
                saw = f"the write-ahead log is damaged ({log.damage}), and a start of etcd may drop all later writes"
                yield finding(node.name, saw, DEEP_TRIAGE)
            else:
                yield self.ok(node.name, "no hole was found in the write-ahead log")


def _at_risk(plan: Plan, answers: Answers) -> list[Node]:
    said = STATUS.of(answers)
    # A member that leads nobody may have started an empty cluster.
    if len([own for own in said.values() if own.has_leader]) > len(plan.members) // 2:
        return []
    return [node for node, own in said.items() if not own.status and starts_as_it_is(plan, node)]


@dataclass(frozen=True)
class _LogState:
    """A log's damage, or why it is ``unread``."""

    damage: str = ""
    unread: str | None = None


def _damage(disk: HostDisk) -> _LogState:
    """Another check reports a log that is missing."""
    if not skimming.skim(disk, serves=False):
        disk.skimmed = False
        try:
            disk.read_log()
        except OSError as error:
            return _LogState(unread=str(error))
    if disk.silent:
        return _LogState(unread=disk.why)
    return _LogState(disk.log.why if disk.log and disk.log.tail is Tail.CORRUPT else "")
