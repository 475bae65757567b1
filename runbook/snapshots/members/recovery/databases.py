"""The vote among databases: each is verified with a log, and compared with another member's if possible."""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import IO

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.base.text import listed
from runbook.hosts.upload import SourceError
from runbook.plan.recovery_report import RecoveryReport
from runbook.snapshots.etcd_files.format.bolt import NotBolt
from runbook.snapshots.etcd_files.wal.entries import Entries
from runbook.snapshots.etcd_files.wal.summary import Log
from runbook.snapshots.members.recovery import comparison
from runbook.snapshots.members.recovery.byte_sources import is_host_lost
from runbook.snapshots.members.recovery.disks import Disk, in_parallel
from runbook.snapshots.members.recovery.dissent import find_minority, point_of
from runbook.snapshots.members.recovery.fingerprint import Fingerprint
from runbook.snapshots.members.recovery.keyspace import Keyspace
from runbook.snapshots.members.recovery.rebuild import (
    LogToApply,
    Replayed,
    find_granted_leases,
    open_database,
    refusing_damage,
    replay,
)
from runbook.snapshots.members.remote_reader import Unreadable

_TRY_ANOTHER = ("member-data-unreadable", "wal-gap", "wal-of-other-cluster")


@dataclass(eq=False)
class _DatabaseCopy:
    """One member's database on this machine. ``fault`` says why it cannot be used; ``damaged``: it was read."""

    disk: Disk
    file: IO[bytes]
    fetched: bool = False
    fault: str = ""
    damaged: bool = False
    fingerprint: Fingerprint | None = None
    logged: bool = False
    """Whether its values were compared with the log."""


@dataclass
class ChosenDatabase:
    """The database of ``disk``, with the log applied. ``faults`` says for other members why theirs is not used."""

    disk: Disk
    replayed: Replayed
    confirmed_by: list[str] = field(default_factory=list)
    dissenters: list[Disk] = field(default_factory=list)
    """The members with a verified database that has other data."""
    faults: dict[str, str] = field(default_factory=dict)
    gives_up: dict[str, str] = field(default_factory=dict)
    """Says for dissenters which of their objects this database lacks."""

    def add_notes(self, report: RecoveryReport) -> None:
        """Say what was verified, and what was not."""
        name = self.disk.name
        for other, fault in self.faults.items():
            report.add_note("database-unused", f"the database of {other} is not used: {fault}", name=other)
        for other, lacks in self.gives_up.items():
            report.add_note("passed-over", lacks, f"to keep those instead, use member://{other}", names=[other])
        if self.dissenters and not self.confirmed_by:
            saw = f"the database of {name} has other data than that of {listed(disk.name for disk in self.dissenters)}"
            report.add_note("database-differs", saw, "one of them is damaged; make sure that you named the right one")
        elif self.confirmed_by:
            saw = f"the database of {name} is verified, and has the same data as that of {listed(self.confirmed_by)}"
            report.add_note("verified", saw, name=name, confirmed_by=self.confirmed_by)
        else:
            saw = (
                f"the database of {name} has all of its revisions, but there is no second database to compare it with, "
                "so a corrupt value may go unnoticed"
            )
            report.add_note("verified", saw, name=name, confirmed_by=[])


@contextlib.contextmanager
def open_trusted(
    disks: Sequence[Disk], winner: Disk, committed: int, *, only_first: bool = False
) -> Iterator[ChosenDatabase]:
    """Yield the first database that is verified and not outvoted, with the log of ``winner`` applied.

    With ``only_first``, the other disks are only compared with it. Raises Refused and OSError.
    """
    with contextlib.ExitStack() as stack:
        copies = [_DatabaseCopy(disk, stack.enter_context(scratch.create_file(0))) for disk in disks]
        yield stack.enter_context(contextlib.closing(_Vote(copies, winner, committed, only_first))).choose()


class _Vote:
    """Only one keyspace is in memory at a time. The first two copies usually decide, so the others wait."""

    def __init__(self, copies: list[_DatabaseCopy], winner: Disk, committed: int, only_first: bool) -> None:
        self.copies, self.winner, self.committed = copies, winner, committed
        self.wanted = copies[:1] if only_first else copies
        self.only_first = only_first
        self._held = contextlib.ExitStack()
        self._loaded: tuple[_DatabaseCopy, Replayed] | None = None
        self._horizon = 0

    def close(self) -> None:
        self._loaded = None
        self._held.close()

    def choose(self) -> ChosenDatabase:
        first_two = {copy.disk: copy for copy in self.copies[:2]}
        in_parallel(list(first_two), lambda disk: self._fetch(first_two[disk]))
        in_minority = find_minority([copy.disk for copy in self.copies])
        self._horizon = max(self._read_compacted(copy) for copy in self.copies if copy.disk.name not in in_minority)
        for copy in (*reversed(first_two.values()), *self.copies[2:]):
            if (
                copy in first_two.values()
                or not self._is_decided()
                or any(_have_diverged(copy, other) for other in self.copies)
            ):
                self._examine(copy)
        if not self._is_decided():
            for copy in self._verified_copies():
                self._examine(copy, with_values=True)
        chosen = self._find_preferred()
        if not chosen:
            raise self._refusal()
        agree, differ = self._collect_votes(chosen)
        # Members whose databases could not be copied have still told their revisions.
        unread = [
            copy.disk
            for copy in self.copies
            if copy.fault and not copy.damaged and copy.disk.is_position_consistent and copy.disk.log
        ]
        landmarks = () if agree else tuple((disk.applied, disk.revision) for disk in unread)
        replayed = self._load(chosen, landmarks)
        faults = {copy.disk.name: copy.fault for copy in self.copies if copy.damaged}
        if agree:
            faults |= {copy.disk.name: f"its data differs from that of {chosen.disk.name}" for copy in differ}
        return ChosenDatabase(
            chosen.disk, replayed, [copy.disk.name for copy in agree], [copy.disk for copy in differ], faults
        )

    def _fetch(self, copy: _DatabaseCopy) -> None:
        if not copy.fetched:
            copy.fetched = True
            with self._recording_faults(copy):
                copy.disk.copy_database(copy.file)

    def _read_compacted(self, copy: _DatabaseCopy) -> int:
        with contextlib.suppress(NotBolt):
            if copy.fetched and not copy.fault:
                return open_database(copy.file).compacted()
        return copy.disk.compacted

    def _examine(self, copy: _DatabaseCopy, *, with_values: bool = False) -> None:
        self._fetch(copy)
        if copy.fault:
            return
        with self._recording_faults(copy):
            copy.logged = with_values or len(self.copies) == 1
            keyspace = self._load(copy, again=with_values and len(self.copies) > 1).keyspace
            if len(self.copies) > 1 and not copy.fingerprint:
                copy.fingerprint = keyspace.fingerprint(self._horizon)

    def _load(
        self, copy: _DatabaseCopy, landmarks: tuple[tuple[int, int], ...] = (), *, again: bool = False
    ) -> Replayed:
        if self._loaded and self._loaded[0] is copy and not landmarks and not again:
            return self._loaded[1]
        self.close()
        with refusing_damage():
            horizon = self._horizon if len(self.copies) > 1 and not copy.fingerprint else None
            keyspace = Keyspace(open_database(copy.file), self._held.enter_context(scratch.create_file(0)), horizon)
            comparison.require_logged_term(keyspace.database, copy.disk.log)
            entries, log = self.winner.entries, self.winner.log
            if not log or keyspace.database.term() > log.last_term:  # the log is of a leader that was deposed
                entries = self._held.enter_context(contextlib.closing(Entries()))
            fits = comparison.verify_end_against_log(keyspace, entries, grown=copy.disk.has_grown(keyspace.applied))
            if not (fits or copy.disk.log or copy.disk is self.winner):
                raise Unreadable("nothing shows that its database belongs to this log")
            if copy.logged:
                _require_agreement_with_log(keyspace, entries, log, has_fitting_end=fits)
                keyspace.ttls |= find_granted_leases(entries)  # the log has checksums
            replayed = replay(keyspace, LogToApply(entries, min(self.committed, entries.last), landmarks))
        self._loaded = copy, replayed
        return replayed

    @contextlib.contextmanager
    def _recording_faults(self, copy: _DatabaseCopy) -> Iterator[None]:
        try:
            with refusing_damage():
                yield
        except (Unreadable, SourceError) as error:
            copy.fault = str(error)
            copy.disk.is_host_silent |= is_host_lost(error)
        except Refused as error:
            if error.reference not in _TRY_ANOTHER:
                raise
            copy.fault, copy.damaged = error.message, True

    def _verified_copies(self) -> list[_DatabaseCopy]:
        return [copy for copy in self.copies if copy.fetched and not copy.fault]

    def _collect_votes(self, copy: _DatabaseCopy) -> tuple[list[_DatabaseCopy], list[_DatabaseCopy]]:
        """Return the copies that have the same data, and those that have other data."""
        votes = [(other, _have_same_data(copy, other)) for other in self._verified_copies() if other is not copy]
        return [other for other, vote in votes if vote], [other for other, vote in votes if vote is False]

    def _find_preferred(self) -> _DatabaseCopy | None:
        for copy in (copy for copy in self._verified_copies() if copy in self.wanted):
            agree, differ = self._collect_votes(copy)
            if agree or not differ or self.only_first:
                return copy
        return None

    def _is_decided(self) -> bool:
        """Return True if a second database confirms all of the preferred one."""
        copy = self._find_preferred()
        if not copy or not copy.fingerprint:
            return self.only_first and not copy
        revision = copy.fingerprint.revision
        return any(
            other.fingerprint and other.fingerprint.revision >= revision for other in self._collect_votes(copy)[0]
        )

    def _refusal(self) -> Refused:
        if self.only_first:  # the caller knows whose it is
            return Refused(self.copies[0].fault, reference="member-data-unreadable")
        faults = [f"{copy.disk.name}: {copy.fault}" for copy in self.wanted if copy.fault]
        if verified := [copy for copy in self._verified_copies() if copy in self.wanted]:
            members = listed(copy.disk.name for copy in verified)
            message = f"the databases of {members} have different data, and nothing shows "
            figures = [f"{copy.disk.name}: {copy.disk.candidate().describe()}" for copy in verified]
            return Refused("; ".join([f"{message}which is right", *figures, *faults]), reference="members-disagree")
        return Refused("; ".join(faults), reference="member-data-unreadable")


def _require_agreement_with_log(
    keyspace: Keyspace, entries: Entries, log: Log | None, *, has_fitting_end: bool
) -> None:
    """Compare a database's values with the log, before any replay. Raises NotBolt and OSError."""
    comparison.require_logged_values(keyspace, entries)
    comparison.require_leases(keyspace)
    if not has_fitting_end:
        comparison.require_explained_last_revision(keyspace, entries)
        comparison.require_not_ahead_of_index(keyspace, entries)
    if log and not log.restored:
        comparison.require_equal_to_whole_log(keyspace, entries)


def _have_diverged(copy: _DatabaseCopy, other: _DatabaseCopy) -> bool:
    return point_of(copy.disk).differs_from(point_of(other.disk))


def _have_same_data(copy: _DatabaseCopy, other: _DatabaseCopy) -> bool | None:
    """Return None if nothing shows it. Members that run are copied at different entries."""
    if not (copy.fingerprint and other.fingerprint):
        return None
    if copy.fingerprint.applied != other.fingerprint.applied and _have_diverged(copy, other):
        return False
    return copy.fingerprint.agrees(other.fingerprint)
