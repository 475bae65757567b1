"""Check the data on which a member is started: it must be its own, and its write-ahead log must be whole."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from runbook.base.text import listed
from runbook.control_plane.checks import concerns
from runbook.control_plane.checks.facts.cluster import STATUS
from runbook.control_plane.checks.surveyed import ExaminingCheck, Fact, Surveyed
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.hosts.programs import repair_files
from runbook.plan.check import Answers
from runbook.plan.finding import Finding, Rank
from runbook.plan.known_answers import THERE_OR_NOT, KnownAnswers
from runbook.plan.plan import Node, Plan
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.plan.transport import Hosts
from runbook.plan.unknown_answer import UnknownAnswer, has_failed_on_host
from runbook.repair.checks.quorum import DEEP_TRIAGE, TRIAGE
from runbook.snapshots.etcd_files.wal.reader import WalReader
from runbook.snapshots.etcd_files.wal.summary import LogTail
from runbook.snapshots.members import remote_reader
from runbook.snapshots.members.recovery import skimming
from runbook.snapshots.members.recovery.disks import HostDisk, open_host_disks

HEAD_BYTES = 64
"""Bytes that hold the first two records of a log file: a checksum and the IDs. Entries with values come later."""


class _Owner(NamedTuple):
    cluster: int
    member: int


@dataclass(frozen=True)
class _LogHead:
    """The name of a log's newest file, and its first bytes. Both are missing if the host shows no file."""

    file: str = ""
    piece: Result | None = None
    failure: str = ""
    """Why the log could not be read; "" if it was, or if there is none."""


def _keeps_log(visit: Visit) -> bool:
    plan = visit.target.plan
    node = visit.target.node
    return node.is_member and not concerns.moves_data(plan, node) and not concerns.is_only_fenced(plan, node)


def _read_log_head(visit: Visit) -> Collecting[_LogHead]:
    question = remote_reader.command(remote_reader.LIST_SCRIPT, repair_files.wal_directory(visit.target.node))
    listing = (yield {"listing": replace(question, answers=THERE_OR_NOT)})["listing"]
    files = remote_reader.parse_sizes(listing, "") if listing.ok else {}
    if not files:
        return _LogHead(failure=listing.tail(1) if has_failed_on_host(listing) else "")
    newest = max(files)
    piece = (yield {"piece": _head_question(visit.target, newest)})["piece"]
    return _LogHead(newest, piece, "" if piece.ok else piece.tail(1))


LOG_HEAD = Fact(
    "log_head",
    "the write-ahead log",
    Cost.LOCAL,
    _read_log_head,
    _keeps_log,
    lambda target: [_head_question(target, "$FILE")],
    keeps_failures=True,
)


class OwnData(Surveyed, id="OwnData"):
    """A member that starts on its data shares its ID with no other host.

    etcd takes the ID from the log. Two hosts would vote and acknowledge as one member, which can lose writes.
    """

    rank = Rank.DATA
    advice = "Type `runbook triage`, which finds the host with the copy, and replaces its member."
    guards = "two hosts could vote as one member, which can lose acknowledged writes"
    collectors = (LOG_HEAD,)

    def can_do_without(self, plan: Plan, answers: Answers, unknown: UnknownAnswer) -> bool:
        """Return True for a member that the plan does not start on its data.

        Such a member may have a disk that hangs.
        """
        return not starts_on_its_data(plan, plan.node(unknown.host))

    def applies(self, plan: Plan) -> bool:
        """Apply only if the plan may start a member on its data, and has another member."""
        return len(plan.members) > 1 and any(starts_on_its_data(plan, node) for node in plan.members)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report hosts whose logs have the same member ID.

        Another check reports a missing log, and etcd itself refuses one without IDs.
        """
        for node, head in LOG_HEAD.of(answers).items():
            if head.failure:
                saw = (
                    "cannot read the write-ahead log, so it is unknown which member this data belongs to: "
                    f"{head.failure}"
                )
                yield self.warns(node.name, saw, "make sure that this host's data is not a copy of another member's")
        owners = {node.name: _parse_owner(head) for node, head in LOG_HEAD.of(answers).items()}
        for name, owner in owners.items():
            if not (owner and starts_on_its_data(plan, plan.node(name))):
                continue
            saw = f"the data here belongs to the member {owner.member:x}"
            if twins := [other for other in owners if other != name and owners[other] == owner]:
                # A renewal, or the preparation of a restore, may be needed before the copy can be replaced.
                report = self.blocks if concerns.needs_etcd(plan, plan.node(name)) else self.warns
                yield report(name, f"{saw}, and so does the data on {listed(twins)}", TRIAGE)
            else:
                yield self.ok(name, saw)


def starts_on_its_data(plan: Plan, node: Node) -> bool:
    """Return True if the plan may start this member on the data that it has."""
    return concerns.may_start_etcd(plan, node) and not concerns.moves_data(plan, node)


def _head_question(target: Target, file: str) -> Command:
    directory = repair_files.wal_directory(target.node)
    question = remote_reader.command(remote_reader.PIECE_SCRIPT, directory, file, "1", str(HEAD_BYTES))
    return replace(question, answers=KnownAnswers((2,)))  # etcd has removed the file meanwhile


def _parse_owner(head: _LogHead) -> _Owner | None:
    if head.piece is None:
        return None
    reader = WalReader()
    reader.begin(head.file)
    try:
        reader.feed(remote_reader.decode_piece(remote_reader.require_output(head.piece, head.file), head.file))
    except remote_reader.Unreadable:
        return None
    log = reader.log()
    return _Owner(log.cluster_id, log.node_id) if log.node_id else None


@dataclass(frozen=True)
class _LogState:
    """A log's damage, or why it is ``unread``."""

    damage: str = ""
    unread: str | None = None


class WholeLog(Surveyed, ExaminingCheck[Sequence[_LogState]], id="WholeLog"):
    """Without a quorum, no stopped member starts on a write-ahead log with a gap.

    etcd cuts its log at a hole, and drops the acknowledged writes behind it. A quorum that serves still has them.
    """

    rank = Rank.DATA
    reads_data = True
    advice = "Type `runbook triage`, which states the loss, and offers a restore or a salvage."
    guards = "etcd would drop the acknowledged writes that come after the gap in its log"
    collectors = (STATUS,)
    needs_download = True
    optional_facts = (STATUS.field,)
    """A member without a status counts as stopped, so its log is read."""

    def applies(self, plan: Plan) -> bool:
        """Apply only if the plan may start a member on its data."""
        return any(starts_on_its_data(plan, node) for node in plan.members)

    def examine(self, plan: Plan, inputs: RunInputs, answers: Answers, hosts: Hosts) -> Sequence[_LogState]:
        """Read each stopped member's log as triage does."""
        if not (stopped := _find_members_at_risk(plan, answers)):
            return ()
        with open_host_disks([Target(plan, inputs, node) for node in stopped]) as disks:
            return [_inspect_log(disk) for disk in disks]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report damaged logs. If there are other members, this only warns, because they may have the writes too."""
        for node, log in zip(_find_members_at_risk(plan, answers), self.examine_result(answers), strict=False):
            if log.unread is not None:
                yield self.warns(node.name, f"the write-ahead log could not be checked: {log.unread}", TRIAGE)
            elif log.damage:
                report = self.blocks if len(plan.members) == 1 and concerns.needs_etcd(plan, node) else self.warns
                saw = f"the write-ahead log is damaged ({log.damage}), and a start of etcd may drop all later writes"
                yield report(node.name, saw, DEEP_TRIAGE)
            else:
                yield self.ok(node.name, "no gap was found in the write-ahead log")


def _find_members_at_risk(plan: Plan, answers: Answers) -> list[Node]:
    states = STATUS.of(answers)
    # A member that leads nobody may have started an empty cluster.
    if len([state for state in states.values() if state.has_leader]) > len(plan.members) // 2:
        return []
    return [node for node, state in states.items() if not state.status and starts_on_its_data(plan, node)]


def _inspect_log(disk: HostDisk) -> _LogState:
    """Return the damage to a log, or why it could not be read. Another check reports a log that is missing."""
    if not skimming.skim(disk, serves=False):
        disk.is_skimmed = False
        try:
            disk.read_log()
        except OSError as error:
            return _LogState(unread=str(error))
    if disk.is_host_silent:
        return _LogState(unread=disk.read_error)
    return _LogState(disk.log.why if disk.log and disk.log.tail is LogTail.CORRUPT else "")
