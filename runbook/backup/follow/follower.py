"""One round of following: ship what is new, change the member if necessary, and take a new base when one is due."""

import contextlib
import math
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial

from runbook.backup import restorable
from runbook.backup.follow import chain as chains
from runbook.backup.follow.chain import Chain
from runbook.backup.follow.member import FollowedMember, MemberStatus
from runbook.backup.follow.tail import BATCH_BYTES, BrokenLog, OtherHistory, Tail, entry_mark
from runbook.backup.signing import Signing, load_key_for_log
from runbook.backup.suspicion import Baseline
from runbook.base.background import run_in_thread
from runbook.base.errors import Refused, RunbookError, Unavailable
from runbook.base.text import group_hosts_by_message
from runbook.hosts.programs import identity
from runbook.hosts.programs.divergence import RevisionPoint
from runbook.hosts.programs.identity import Identity
from runbook.hosts.upload import SourceError
from runbook.plan.backup_plan import Backup
from runbook.snapshots.etcd_files.format.bolt import NotBolt
from runbook.snapshots.etcd_files.format.trailer import NotASnapshot
from runbook.snapshots.members.followed.read_back import ReadBack
from runbook.snapshots.members.remote_reader import Unreadable
from runbook.snapshots.stores import catalogue
from runbook.snapshots.stores.base import FULL, AlreadyThere, Store, StoreTrouble
from runbook.snapshots.stores.upload import SnapshotMetadata

IDLE_SECONDS = 60
"""Seconds without a write after which an empty segment shows that the log is still current."""
BASE_RETRY_SECONDS = 300.0
"""Seconds until a failed base is tried again, while the previous log continues."""
INDEX_MARGIN = 100
"""Entries by which the index in a database may be behind the member's status."""


class SuspectData(Exception):
    """A member's data must not become a base, because it would hide the data in the store."""


@contextlib.contextmanager
def translating_to_unavailable() -> Iterator[None]:
    """Turn the errors of stores, hosts and this machine's disk into Unavailable."""
    try:
        yield
    except StoreTrouble as error:
        raise Unavailable(str(error), reference="store-failed") from error
    except (Unreadable, SourceError, NotBolt, NotASnapshot, OSError) as error:
        raise Unavailable(f"cannot ship the cluster's log: {error}", reference="follow-unavailable") from error


class Follower:
    """``revision`` is the newest that a member has reported.

    The store has all writes up to the time ``shipped_until``.
    """

    def __init__(
        self,
        backup: Backup,
        store: Store,
        members: Sequence[FollowedMember],
        tell: Callable[[str], None],
        before_storing: Callable[[], None] = lambda: None,
    ) -> None:
        """Set up the log shipping, and load the signing key. Raises UsageError if that key is unusable.

        ``before_storing`` may raise an error to end a round.
        """
        self._before_storing = before_storing
        self.lacks_room = False
        """Whether the store was too full for something in the last round."""
        self._backup = backup
        self._store = store
        self._members = members
        self._tell = tell
        self._key = load_key_for_log(backup)
        self.distrust = Signing.from_plan(backup).find_distrust("the log is shipped all the same")
        """The error if the plan's own ``signedBy`` refuses what this follower ships."""
        self.chain: Chain | None = None
        self.tail: Tail | None = None
        self.revision = 0
        self.shipped_until = 0.0
        self._next_base_attempt = 0.0
        self._is_new_base_requested = False
        self._read_back = ReadBack(store, () if self.distrust else backup.signed_by)
        self._restore_limit = math.inf
        """The time up to which ``?latest`` restores, if that was not the log's end at the last look."""

    @property
    def restorable_until(self) -> float:
        """The time up to which ``?latest`` has all writes; 0 if it would fail."""
        if self.distrust or not self.chain:
            return 0
        return min(self._restore_limit, max(self.shipped_until, self.chain.head.at))

    def start_anew(self) -> None:
        """Take a new base in the next round, whatever the cluster holds."""
        self.chain = None
        self._is_new_base_requested = True

    def require_unlocked(self) -> None:
        """Raise HostLocked if a restore is under way on a host that answers."""
        for answer in [run_in_thread(member.require_unlocked) for member in self._members]:
            answer.result()

    def sync_with_store(self) -> None:
        """Learn from the store where to continue. Raises StoreTrouble."""
        try:
            with self._store.cached_listing():
                stored = self._stored_chain()
        except StoreTrouble as error:
            if error.reason != "archived":
                raise
            self._restore_limit = 0
            stored = None  # an archived log cannot be continued, and must not prevent a new one
        if stored:
            if not self.chain or stored.head.last < self.chain.head.last:
                self.tail = None
                self.shipped_until = stored.head.at
            self.chain = stored
        elif self.chain:
            self.chain.fault = "the store no longer has the log"

    def _stored_chain(self) -> Chain | None:
        contents = catalogue.read_newest(self._store, datetime.now(UTC))
        chain = chains.find_newest(self._backup, self._store, self._key, contents)
        if chain and not chain.fault:
            chain.fault = self._read_back.find_fault(chain.base, contents)
        self._update_restore_limit(contents, chain)
        return chain

    def _update_restore_limit(self, contents: catalogue.Catalogue | None, chain: Chain | None) -> None:
        stored = restorable.find_restore_point(self._backup, self._store, contents, self._read_back)
        self._restore_limit = math.inf if chain and stored.revision >= chain.head.revision else stored.at

    def run_round(self) -> None:
        """Bring the store up to date. Raises RunbookError."""
        self.lacks_room = False
        previous = self.chain
        with self._storing():
            try:
                self._follow_once()
            except AlreadyThere:  # from another follower, or from a write that only seemed to fail
                self.sync_with_store()
        if self.chain is not previous and self._restore_limit < math.inf:  # a new base may have mended it
            self._update_restore_limit(None, self.chain)

    def hosts_time(self) -> datetime | None:
        """Return the time on a member's host, as a second opinion; None if it does not answer."""
        return (self.tail.member if self.tail else self._members[0]).read_clock()

    @contextlib.contextmanager
    def _storing(self) -> Iterator[None]:
        with translating_to_unavailable():
            try:
                yield
            except StoreTrouble as error:
                self.lacks_room = error.reason == FULL
                raise

    def _follow_once(self) -> None:
        tail = self.tail
        why_changed = ""
        if self.chain and tail:
            try:
                self._continue(self.chain, tail, tail.member.status())
                return
            except Unreadable as error:
                why_changed = f"{tail.member.name}: {error}"
                self.tail = None
        try:
            self._choose_member()
        except Unreadable, Refused:
            # The cluster is down. Its last commits may still be on the disk.
            if self.chain and tail:
                with contextlib.suppress(Unreadable):
                    self._ship(self.chain, tail, None)
            raise
        if why_changed:  # if no member is left, the round's error says it
            self._tell(f"warning: {why_changed}")

    def _choose_member(self) -> None:
        """Continue with any member that can. Only if none can, take a new base."""
        fit, failed = self._ask_statuses()
        broken = []
        for member, status in fit:
            try:
                member.locate()
                if not self.chain:
                    raise BrokenLog("there is no log to continue")
                self._continue(self.chain, Tail(member, self.chain.head.last), status)
                return
            except Unreadable as error:
                self.tail = None
                failed.append(f"{member.name}: {error}")
                if isinstance(error, BrokenLog):
                    broken.append((member, status, error))
        self._start_new_log(broken, failed)

    def _start_new_log(
        self, broken: Sequence[tuple[FollowedMember, MemberStatus, BrokenLog]], failed: list[str]
    ) -> None:
        """Take a base from the first of these members that can give one. ``failed`` has the problems so far."""
        doubted = 0
        for member, status, why in broken:
            needs_proof = not (self._is_superseded() or self._has_the_data(status, why))
            if needs_proof and not self._has_new_cluster_id(status):
                doubted += 1
                continue
            try:
                tail = Tail(member, status.applied - INDEX_MARGIN)
                while tail.read(status):  # first, because a base is wasted if the log is unreadable
                    pass
                self._ship(self._take_base(tail, status, str(why), needs_proof=needs_proof), tail, member.status())
                return
            except (Unreadable, SourceError, NotBolt) as error:
                failed.append(f"{member.name}: {error}")
            except SuspectData as error:
                doubted += 1
                failed.append(str(error))
        if broken and doubted == len(broken):
            raise Refused(f"the cluster may have lost its data; {'; '.join(failed)}", reference="follow-other-history")
        raise Unreadable("; ".join(failed))

    def _ask_statuses(self) -> tuple[list[tuple[FollowedMember, MemberStatus]], list[str]]:
        """Return the fit members, the most advanced first, and the problems of the others."""
        fit = []
        failed = []
        for member, pending in [(member, run_in_thread(member.status)) for member in self._members]:
            try:
                fit.append((member, pending.result()))
            except Unreadable as error:
                failed.append((member.name, str(error)))
        points = {member: RevisionPoint(status.applied, status.revision, pending=1) for member, status in fit}
        lagging = [
            member for member, point in points.items() if any(other.is_ahead_of(point) for other in points.values())
        ]

        def most_advanced_first(answer: tuple[FollowedMember, MemberStatus]) -> tuple[bool, int]:
            member, status = answer
            return member in lagging, -status.applied

        return sorted(fit, key=most_advanced_first), group_hosts_by_message(failed)

    def _has_the_data(self, status: MemberStatus, why: BrokenLog) -> bool:
        """True if the member seems to have the cluster's data, so that a new base may be taken from it.

        Members that lose their disks start an empty cluster, whose base must not become what ``?latest`` restores. An
        entry adds at most one revision, so only a restored cluster has more revisions than entries.
        """
        if isinstance(why, OtherHistory) and status.revision <= status.applied:
            return False
        return not self.chain or status.revision >= self.chain.head.revision

    def _is_superseded(self) -> bool:
        return bool(self.chain and self.chain.is_superseded)

    def _has_new_cluster_id(self, status: MemberStatus) -> bool:
        """True if the member has another cluster ID than the base of the current chain.

        A restore without a bump lowers the revision. Unlike a member that lags, it also changes the cluster ID.
        """
        return bool(self.chain and status.cluster_id != self.chain.base.cluster_id)

    def _admit(self, needs_proof: bool, metadata: SnapshotMetadata) -> SnapshotMetadata:
        self._require_same_cluster(needs_proof, metadata)
        self._before_storing()
        return replace(metadata, new_cluster=self._is_new_base_requested or self._is_superseded())

    def _require_same_cluster(self, needs_proof: bool, metadata: SnapshotMetadata) -> None:
        """Raise SuspectData unless a snapshot is of the cluster that the store has."""
        if self._is_new_base_requested:
            return
        if self.tail and self.chain and self.chain.base.identity == Identity():
            return  # the log continues, and its base had no cluster that could be lost
        if suspect := Baseline.read(self._store, self._backup.name).mark_if_suspect(metadata).suspect:
            raise SuspectData(f"{metadata.member} holds {identity.describe_mismatch(suspect)}")
        if needs_proof and not (self.chain and identity.is_same_cluster(metadata.identity, self.chain.base.identity)):
            raise SuspectData(f"nothing shows that {metadata.member} holds the cluster whose log is in the store")

    def _continue(self, chain: Chain, tail: Tail, status: MemberStatus) -> None:
        is_behind = status.applied < chain.head.last or status.revision < chain.head.revision
        if is_behind or status.cluster_id != chain.base.cluster_id:
            present = f"cluster {status.cluster_id} is at revision {status.revision}"
            raise OtherHistory(
                f"{present}, and the stored log of cluster {chain.base.cluster_id} is at revision {chain.head.revision}"
            )
        self._ship(chain, tail, status)
        if time.time() < max(self._next_base_attempt, chain.base.taken_at.timestamp() + self._backup.follow.base):
            return
        try:
            with self._storing():
                new_chain = self._take_base(tail, status, "spec.follow.base has passed")
        except (RunbookError, SuspectData) as error:
            self._next_base_attempt = time.time() + BASE_RETRY_SECONDS
            self._tell(f"warning: no new base snapshot was taken, so the previous log continues: {error}")
            return
        status = tail.member.status()
        self._ship(chain, tail, status)  # the logs overlap, so that every revision can be restored
        self._ship(new_chain, tail, status)

    def _take_base(self, tail: Tail, status: MemberStatus, why: str, *, needs_proof: bool = False) -> Chain:
        tail.member.require_no_outage()
        description = tail.member.describe()
        self._tell(f"taking a base snapshot from {tail.member.name}: {why}")
        if self.chain:  # snapshots are ordered by their second, so a new base needs a later one
            next_second = int(self.chain.base.taken_at.timestamp()) + 1
            time.sleep(max(0.0, min(1.0, next_second - time.time())))
        admit = partial(self._admit, needs_proof)
        self.chain, warnings = chains.begin(
            self._backup, self._store, self._key, tail.member, status, description, admit
        )
        for warning in warnings:
            self._tell(f"warning: {warning}")
        self._is_new_base_requested = False
        self._tell(f"stored {self.chain.base.name} at revision {self.chain.base.revision}")
        return self.chain

    def _ship(self, chain: Chain, tail: Tail, status: MemberStatus | None) -> None:
        """Append all committed entries up to ``status``. Raises Unreadable and StoreTrouble."""
        if status:
            self.revision = status.revision
        has_more = True
        while has_more:
            has_more = tail.read(status)
            if tail.committed < chain.head.last:
                continue
            if chain.head.mark not in ("", entry_mark(tail.entry(chain.head.last))):
                raise OtherHistory(f"entry {chain.head.last} differs from the one in the store")
            if chain.fault:
                raise BrokenLog(chain.fault)
            if status and self.tail is not tail:
                self.tail = tail
                self._tell(f"following {tail.member.name} after entry {chain.head.last} of {chain.base.name}")
            is_idle = status and not has_more and status.at >= chain.head.at + IDLE_SECONDS
            while chain.head.last < tail.committed or not chain.count or is_idle:
                self._before_storing()
                _append(chain, tail, status)
                is_idle = False
            if chain is self.chain:
                tail.forget(chain.head.last - INDEX_MARGIN)
        if status and chain.head.last >= status.applied and not chain.fault:
            self.shipped_until = status.at


def _append(chain: Chain, tail: Tail, status: MemberStatus | None) -> None:
    """Store one segment of limited size."""
    entries = []
    size = 0
    last = chain.head.last
    while last < tail.committed and size < BATCH_BYTES:
        last += 1
        entries.append(tail.entry(last).data)
        size += len(entries[-1])
    header = replace(chain.head, last=last, mark=entry_mark(tail.entry(last)))
    if status and last >= status.applied:
        header = replace(header, at=int(status.at), revision=status.revision)
    chain.append(header, entries)
