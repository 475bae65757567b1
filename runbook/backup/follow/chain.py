"""A base snapshot and its log in the store. The store is the follower's only state."""

import hashlib
import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta

from runbook.backup import bundling
from runbook.backup.follow.member import FollowedMember, MemberStatus
from runbook.base import formats, scratch
from runbook.base.errors import Refused
from runbook.base.pasting import Prose
from runbook.base.sshsig import Key
from runbook.engine.runs import directory as runs
from runbook.plan.backup_plan import Backup
from runbook.snapshots.members.followed import segment
from runbook.snapshots.members.followed.segment import Header
from runbook.snapshots.members.recovery.rebuild import open_database
from runbook.snapshots.members.remote_reader import Unreadable
from runbook.snapshots.sources.opening.flaws import NO_KEYS, Flawed, Use
from runbook.snapshots.sources.opening.opener import open_snapshot
from runbook.snapshots.stores import catalogue, upload
from runbook.snapshots.stores.base import Store
from runbook.snapshots.stores.sealing import PIECE_BYTES, Unsealable
from runbook.snapshots.stores.sidecar import Sidecar, segment_name

Admit = Callable[[upload.SnapshotMetadata], upload.SnapshotMetadata]
"""Returns the facts to store. Raises if a snapshot with these facts must not become a base."""


@dataclass
class Chain:
    """``head`` is the newest of ``count`` headers. ``fault`` says why no segment can be added, or is ""."""

    store: Store
    key: Key | None
    base: Sidecar
    head: Header
    count: int = 0
    fault: str = ""
    is_superseded: bool = False
    """A later snapshot shows that the cluster was replaced on purpose."""

    def append(self, header: Header, entries: Sequence[bytes]) -> None:
        """Store the next segment. Raises StoreTrouble; AlreadyThere if another follower was faster."""
        header = replace(header, previous=self.head.sha256 if self.count else self.base.sha256)
        sealed = segment.seal(header, entries, self.base.stored.recipients, self.key)
        self.store.write(segment_name(self.base.name, self.count), sealed.pieces())
        self.head = sealed.header
        self.count = self.count + 1


def find_newest(backup: Backup, store: Store, key: Key | None, contents: catalogue.Catalogue) -> Chain | None:
    """Return the cluster's newest chain, if there is one.

    Raises StoreTrouble, and Refused if a later release has written it: this program cannot compare it with the cluster.
    """
    item = contents.newest_with_log(backup.name)
    since = item.sidecar.taken_at + timedelta(seconds=1) if item and item.sidecar else None
    if unread := [base for base in contents.from_later_release(backup.name, since) if contents.segments(base.name)]:
        raise _later_release_error(f"the base of the store's newest log, {unread[0].name}, is {unread[0].why}")
    names = contents.segments(item.name) if item else []
    try:
        head = segment.newest_header(store, names)
    except segment.LaterSegment as error:
        raise _later_release_error(f"the newest log in {store.url} {error}") from None
    if not (item and item.sidecar and head):
        return None
    chain = Chain(store, key, item.sidecar, head, len(names))
    chain.fault = item.why or _describe_fault(backup, chain, names[-1])
    chain.is_superseded = any(
        _supersedes(other.sidecar, chain) for other in contents.items if other.is_good and other.sidecar
    )
    return chain


def _supersedes(snapshot: Sidecar, chain: Chain) -> bool:
    """True if the snapshot was saved after the end of the chain, and is of a new cluster under the same name.

    Only ``--new-cluster`` makes another cluster's snapshot a good one. So such a snapshot shows that the option was
    used, even if its sidecar does not say so.
    """
    if snapshot.cluster != chain.base.cluster or snapshot.base or snapshot.taken_at.timestamp() < chain.head.at:
        return False
    return snapshot.new_cluster or snapshot.is_of_another_cluster(chain.base)


def _later_release_error(message: str) -> Refused:
    return Refused(
        message, reference="later-release", next=(formats.UPGRADE, Prose("or add --new-base, to start a new log"))
    )


def _describe_fault(backup: Backup, chain: Chain, last: str) -> str:
    try:
        last_segment = segment.read(chain.store, last)
    except Unsealable as error:
        return f"{last} {error}"
    is_signed_as_planned = last_segment.is_signed([chain.key.public_key()]) if chain.key else not last_segment.signature
    if not is_signed_as_planned:
        return f"the signature of {last} does not match spec.sign"
    return "" if chain.base.stored.recipients == backup.recipients else "the recipients have changed"


def begin(
    backup: Backup,
    store: Store,
    key: Key | None,
    member: FollowedMember,
    status: MemberStatus,
    description: tuple[str, dict[str, str]],
    admit: Admit,
) -> tuple[Chain, list[str]]:
    """Store a new base, without a file on the host. Return it, and warnings about its disk and its bundle.

    ``description`` is from :meth:`FollowedMember.describe`.
    Raises the errors of the member, of the store and of ``admit``, and Refused for an empty database.
    """
    kubernetes, fingerprints = description
    store.require_writable()
    warnings = store.covering_disks()
    at = datetime.now(UTC)
    with scratch.file_with_path(0, runs.state_dir) as (file, path):
        member.copy_database(file)
        with path.open("rb") as copy:
            file.write(hashlib.file_digest(copy, "sha256").digest())
        file.flush()
        try:
            content = open_snapshot(file, Use.TRUST, name=member.name).content
        except Flawed as error:
            if error.flaw.id == NO_KEYS:
                raise Refused(f"the database of {member.name} has no keys", reference="snapshot-empty") from error
            raise Unreadable(f"its snapshot is damaged: {error.flaw.saw}") from error  # another member may be intact
        database = open_database(file)
        head = Header(database.applied(), "", int(at.timestamp()), database.revision())
        metadata = upload.SnapshotMetadata(
            cluster=backup.name,
            at=at,
            revision=head.revision,
            kinds=dict(content.kinds),
            etcd=status.version,
            kubernetes=kubernetes,
            member=member.name,
            cluster_id=status.cluster_id,
            fingerprints=fingerprints,
            identity=content.identity,
        )
        file.seek(0)
        pieces = iter(lambda: file.read(PIECE_BYTES), b"")
        bundle_reading = member.read_bundle().judged_by(backup) if backup.bundle else bundling.BundleReading()
        warnings += [bundle_reading.why, *bundle_reading.warnings]
        member.require_no_outage()  # it may have begun during the copy
        metadata = admit(replace(metadata, base=True, log_keep=math.ceil(backup.follow.keep)))
        base = upload.upload_snapshot(
            store,
            pieces,
            metadata,
            backup.recipients,
            compress=backup.compress,
            signing_key=key,
            bundle=bundle_reading.bundle,
            on_bundle_refused=warnings.append,
        )
    return Chain(store, key, base, head), list(filter(None, warnings))
