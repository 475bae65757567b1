"""Choose the host whose set-aside data a rollback restores: by the one election, and with a verified database."""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.hosts.programs.identity import setup_of
from runbook.plan.recovery_url import FRESHEST
from runbook.plan.step import Target
from runbook.plan.transport import Hosts
from runbook.restore import set_aside_data
from runbook.snapshots.comparison.stamps import Stamps
from runbook.snapshots.etcd_files.format.bolt import NotBolt
from runbook.snapshots.etcd_files.format.position import Position
from runbook.snapshots.etcd_files.wal.summary import Log
from runbook.snapshots.members.recovery import at_the_stop, passed_over
from runbook.snapshots.members.recovery.byte_sources import CommandSource
from runbook.snapshots.members.recovery.candidate import Candidate
from runbook.snapshots.members.recovery.database_choice import Shortlist
from runbook.snapshots.members.recovery.disks import ALL_FILES, Disk, HostDisk, in_parallel, read_whole_logs
from runbook.snapshots.members.recovery.dissent import point_of
from runbook.snapshots.members.recovery.election import OUTSIDE_HISTORY, elect_undisputed, gather_evidence
from runbook.snapshots.members.recovery.emptiness import is_wiped
from runbook.snapshots.members.recovery.raft_order import Election, Standing
from runbook.snapshots.members.remote_reader import Unreadable
from runbook.snapshots.stores.copying.host_files import LARGE_FILE_BYTES

_WAL_FILE_BYTES = 100_000_000
"""Bytes. A larger log has a full file; a single one may be almost only zeros."""


@dataclass(frozen=True)
class RollbackSource:
    """The host to restore from. ``unverified_reason`` says why its database could not be verified; "" if it was."""

    disk: Disk
    election: Election
    unverified_reason: str


@dataclass
class SetAsideData:
    """The set-aside data of all hosts. ``unusable_reasons`` says by host why its data cannot be the source."""

    disks: Sequence[Disk]
    wiped_hosts: Sequence[str]
    """The hosts that have only a new, empty cluster."""
    unusable_reasons: dict[str, str] = field(default_factory=dict)

    def candidates(self) -> list[Candidate]:
        """Return the evidence for the election."""
        candidates = []
        for disk in self.disks:
            candidate = disk.candidate()
            if reason := self.unusable_reasons.get(disk.name):
                candidate = replace(candidate, log=None, database=Position(), why=reason)
            candidates.append(candidate)
        return candidates

    def describe_hosts(self) -> dict[str, str]:
        """Return each host's figures."""
        descriptions = {disk.name: disk.candidate().describe() for disk in self.disks}
        return descriptions | {
            name: f"{descriptions[name]}; not used: {reason}" for name, reason in self.unusable_reasons.items()
        }

    @property
    def hosts_with_data(self) -> list[str]:
        """The hosts that have, or may have, more than a new, empty cluster."""
        return [
            disk.name
            for disk in self.disks
            if (disk.log or disk.applied or disk.is_host_silent) and disk.name not in self.wiped_hosts
        ]

    @property
    def usable_hosts(self) -> list[str]:
        """The hosts among :attr:`hosts_with_data` that have a log, and whose data is not ruled out."""
        return [
            disk.name
            for disk in self.disks
            if disk.log and disk.name in self.hosts_with_data and disk.name not in self.unusable_reasons
        ]

    def exclude_other_clusters(self, cluster_id: int) -> None:
        """Leave out other clusters, if a host has this one. A host that joined later may have set other data aside."""
        if any(disk.log and disk.log.cluster_id == cluster_id for disk in self.disks):
            foreign_hosts = (disk.name for disk in self.disks if disk.log and disk.log.cluster_id != cluster_id)
            self.unusable_reasons |= dict.fromkeys(foreign_hosts, "it is the data of another cluster")

    def choose_source(self, requested_host: str = "") -> RollbackSource:
        """Return the best host whose database can be trusted, or the named one. Raises Refused.

        The snapshot is made on one host, from its own database and log. So a damaged database rules out its log too.
        """
        first_election: Election | None = None
        log_ends = {disk.name: disk.candidate().log_end for disk in self.disks}
        while True:
            election = elect_undisputed(self.candidates(), requested_host or FRESHEST)
            first_election = first_election or election
            standing = first_election.standing[election.winner]
            is_behind_unknown_log = standing is Standing.BEHIND and not any(log_ends[first_election.winner])
            if standing in OUTSIDE_HISTORY or is_behind_unknown_log:
                message = (
                    f"the data of {first_election.winner} cannot be restored, and the data of {election.winner} "
                    "cannot take its place"
                )
                raise Refused(message, reference="members-disagree")
            if first_election.complete and log_ends[election.winner] == log_ends[first_election.winner]:
                election = replace(election, complete=True, committed=first_election.committed)
            usable_disks = [disk for disk in self.disks if disk.name not in self.unusable_reasons]
            shortlist = Shortlist(
                self.disks,
                usable_disks,
                election,
                is_named=bool(requested_host),
                keeps_own_log=True,
                full_election=first_election,
            )
            disk = shortlist.rank_disks()[0]
            try:
                if not disk.log:
                    raise Refused("a rollback needs its write-ahead log", reference="member-data-unreadable")
                _, unverified_reason = shortlist.choose_best()  # no room on this machine must not prevent the way back
                return RollbackSource(disk, election, unverified_reason)
            except Refused as error:
                if error.reference != "member-data-unreadable":
                    raise
                self.unusable_reasons[disk.name] = error.message
                if disk.is_host_silent:
                    raise

    def find_passed_over_hosts(self, source: RollbackSource) -> list[str]:
        """Return the hosts that may have writes which the source lacks. Unlike a restore, it gets no other log."""
        source_end = source.disk.candidate().end
        standing = source.election.standing
        other_candidates = [
            disk.candidate() for disk in self.disks if disk is not source.disk and disk.name in self.hosts_with_data
        ]
        newer = []
        if not source.election.complete:
            newer = [
                candidate
                for candidate in other_candidates
                if candidate.log_end > source_end or candidate.is_newer_than(source_end)
            ]
        unproven = passed_over.find_passed_over(source.disk, self.disks, source.election).names
        source_point = point_of(source.disk)
        unproven += tuple(disk.name for disk in self.disks if point_of(disk).differs_from(source_point))
        return [
            candidate.name
            for candidate in other_candidates
            if standing[candidate.name] is Standing.OTHER or candidate in newer or candidate.name in unproven
        ]


@contextlib.contextmanager
def read_set_aside_data(hosts: Hosts, members: Sequence[Target]) -> Iterator[SetAsideData]:
    """Yield the data that was set aside for the data in place. Raises OSError for this machine's disk."""
    with contextlib.ExitStack() as stack:
        disks = _open_set_aside_disks(hosts, members, stack)
        in_parallel(disks, Disk.read_position)
        read_whole_logs(disks, after=ALL_FILES)  # as the etcd that makes the rollback's snapshot will
        gather_evidence(disks)
        wiped_hosts = [
            disk.name
            for disk in disks
            if is_wiped(disk.candidate()) and not (disk.cluster_identity and disk.cluster_identity.workloads)
        ]
        yield SetAsideData(disks, wiped_hosts)


def read_set_aside_keys(hosts: Hosts, members: Sequence[Target]) -> Stamps | None:
    """Return the keys of the newest data that these members have set aside; None if they cannot be read."""
    with contextlib.suppress(OSError), contextlib.ExitStack() as stack:
        keys = at_the_stop.read_newest_keys(_open_set_aside_disks(hosts, members, stack))
        return keys.stamps if keys else None
    return None


def _open_set_aside_disks(hosts: Hosts, members: Sequence[Target], stack: contextlib.ExitStack) -> list[Disk]:
    streamed = _is_worth_streaming(hosts, members)
    return [
        stack.enter_context(contextlib.closing(_open_set_aside_disk(hosts, target, streamed=streamed)))
        for target in members
    ]


def _open_set_aside_disk(hosts: Hosts, target: Target, *, streamed: bool) -> Disk:
    member_dir = f"{set_aside_data.set_aside_data_dir(target)}/member"
    wal_dir = set_aside_data.set_aside_wal_dir(target)
    if streamed:
        return HostDisk(target, member_dir=member_dir, wal_dir=wal_dir)
    disk = Disk(target.name, CommandSource(hosts, target.name), f"{member_dir}/snap", wal_dir)
    disk.cluster_setup = setup_of(target.plan)
    return disk


def _is_worth_streaming(hosts: Hosts, members: Sequence[Target]) -> bool:
    """Return True for large data, if this machine has the room that streams need. Its lack must not stop a rollback."""
    database_bytes = log_bytes = 0
    for target in members:
        source = CommandSource(hosts, target.name)
        with contextlib.suppress(Unreadable, NotBolt):  # reading the disk then shows what is wrong
            log_bytes = max(log_bytes, sum(source.list_wal_files(set_aside_data.set_aside_wal_dir(target)).values()))
            database_bytes = max(
                database_bytes,
                source.open_database(f"{set_aside_data.set_aside_data_dir(target)}/member/snap/db").meta.size,
            )
    is_large = database_bytes >= LARGE_FILE_BYTES or log_bytes > _WAL_FILE_BYTES
    needed_bytes = 3 * database_bytes + len(members) * (log_bytes + _WAL_FILE_BYTES)
    return is_large and scratch.has_room(needed_bytes)


def scan_host_log(
    hosts: Hosts, host: str, wal_dir: str, last_index: int | None = None, committed_index: int | None = None
) -> Log:
    """Return :meth:`Disk.summarize_log` of a directory on a host. Raises Unreadable."""
    with contextlib.closing(Disk(host, CommandSource(hosts, host), "", wal_dir)) as disk:
        return disk.summarize_log(last_index, committed_index)
