"""``runbook snapshot push``: put a snapshot file into a store."""

import contextlib
import os
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from runbook.backup import metrics, restorable, verify
from runbook.backup.arguments import SnapshotRequest, StoreArgument, Tell, translate_errors
from runbook.backup.earlier_snapshots import EarlierSnapshots
from runbook.backup.going_back import TimeWatch, accept_loss
from runbook.backup.origin import SnapshotOrigin
from runbook.backup.plain_snapshots import Destination
from runbook.backup.pruning import Pruner
from runbook.backup.signing import Signing
from runbook.backup.suspicion import Baseline
from runbook.backup.verify import PIECE_BYTES, VerifiedSnapshot, translating_errors_for
from runbook.base.errors import Refused
from runbook.base.text import duration, size
from runbook.plan.backup_plan import Schedule
from runbook.plan.plan import StoreLocation
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.etcd_files.format.trailer import NotASnapshot
from runbook.snapshots.sources.opening.flaws import Use
from runbook.snapshots.sources.snapshot_time import find_snapshot_time
from runbook.snapshots.stores import catalogue, upload
from runbook.snapshots.stores.base import FULL, StoreTrouble
from runbook.snapshots.stores.sidecar import Sidecar

MAX_LEASE_AGE = 45.0
"""Seconds without a renewed Lease that show frozen data. Controllers renew theirs every 2 s, and kubelets every 10."""
MIN_SAVE_SPEED = 2e6
"""Bytes per second at which etcdctl is expected to save at least. The file's date is that of its last byte."""


@dataclass(frozen=True)
class PushResult:
    """The stored snapshot, and warnings. ``is_stale``: one of them says that it lacks the cluster's present data."""

    sidecar: Sidecar
    warnings: list[str]
    is_stale: bool
    shortfall: Refused | None
    """The error to end with although the snapshot is stored, for example because it lacks a protection."""


def push(
    file: Path,
    store_argument: StoreArgument,
    destination: Destination,
    origin: SnapshotOrigin,
    tell: Tell,
    *,
    new_cluster: bool = False,
) -> PushResult:
    """Verify a local snapshot and store it. With ``new_cluster``, the cluster is right as it is now.

    Raises RunbookError, and then leaves nothing incomplete in the store.
    """
    backup = store_argument.backup
    name = destination.cluster
    store_argument.store.extend_retries()
    with translate_errors([store_argument.list_command()]):
        if new_cluster:  # first, because the hold may have filled the store
            accept_loss(store_argument.store, name)
        _retry_if_full(store_argument, tell, store_argument.store.require_writable)
        warnings = store_argument.store.covering_disks()
        earlier = EarlierSnapshots.read(destination, lambda: catalogue.read(store_argument.store, datetime.now(UTC)))
    baseline = earlier.build_baseline(new_cluster=new_cluster)
    with _open_verified(file, tell) as (path, proof):
        for warning in proof.warnings:
            tell(f"warning: {warning}")
        tell(
            f"{proof.name}: intact, {size(proof.facts.size)}, revision {proof.facts.revision}; "
            f"storing it in {store_argument.store.url}"
        )
        metadata = baseline.mark_if_suspect(_metadata_of(proof, name, origin))
        signing = Signing.from_plan(backup)
        compress = backup.compress if backup else True
        stale_warning = describe_staleness(
            proof.content, proof.facts.size, backup.schedule if backup else Schedule(), time.time()
        )

        def ship() -> Sidecar:
            return upload.upload_snapshot(
                store_argument.store,
                _read_pieces(path, proof),
                metadata,
                destination.recipients,
                compress=compress,
                signing_key=signing.key,
            )

        with translate_errors([store_argument.list_command()]):
            sidecar = _retry_if_full(store_argument, tell, ship)
    went_back = None if new_cluster else TimeWatch(store_argument.store, earlier).find_shortfall(sidecar)
    if stale_warning:
        warnings.append(stale_warning)
    if sidecar.suspect:
        warnings.append(baseline.warning(sidecar))
    if backup and backup.bundle:
        warnings.append("a pushed snapshot has no bundle: `snapshot save` stores one")
    # An old snapshot that is good says nothing about the cluster as it is now, so it does not end the alert.
    if backup and (sidecar.suspect or new_cluster or not earlier.contents.suspects(name, sidecar.taken_at)):
        warnings += metrics.record(backup, {"suspect": float(bool(sidecar.suspect))})
    if backup and backup.metrics and _is_newest_good(sidecar, baseline):
        latest = restorable.find_restore_point(backup, store_argument.store)
        warnings += metrics.record(backup, metrics.object_count(sidecar) | {"restorable_timestamp_seconds": latest.at})
    shortfall = (
        went_back
        or earlier.find_shortfall(sidecar)
        or signing.find_shortfall(store_argument.store.url, sidecar)
        or destination.find_shortfall(sidecar)
    )
    return PushResult(sidecar, list(dict.fromkeys(warnings)), bool(stale_warning), shortfall)


def _metadata_of(proof: VerifiedSnapshot, cluster: str, origin: SnapshotOrigin) -> upload.SnapshotMetadata:
    taken_at, _ = find_snapshot_time(proof.content, datetime.now(UTC).timestamp())
    return upload.SnapshotMetadata(
        cluster=cluster,
        at=datetime.fromtimestamp(taken_at, UTC),
        revision=proof.facts.revision,
        kinds=dict(proof.content.kinds),
        etcd=origin.etcd,  # the file has the cluster version, not the version of the etcd binary
        member=origin.member,
        fingerprints=dict(origin.fingerprints),
        identity=proof.content.identity,
    )


def _is_newest_good(sidecar: Sidecar, baseline: Baseline) -> bool:
    if sidecar.suspect:
        return False
    return not baseline.snapshots or sidecar.sort_key > baseline.snapshots[0].sort_key


def describe_staleness(content: Content, size_bytes: int, schedule: Schedule, now: float) -> str:
    """Say why a file does not have the cluster's present data; "" if nothing shows that."""
    if not content.renewed:
        return ""
    written = min(now, content.touched[3] / 1e9)
    was_renewed_until_saved = written - content.renewed <= MAX_LEASE_AGE + size_bytes / MIN_SAVE_SPEED
    if was_renewed_until_saved and now - content.renewed <= MAX_LEASE_AGE + schedule.deadline:
        return ""
    return (
        f"the snapshot's newest Lease is {duration(now - content.renewed)} old, so the snapshot is stored with that "
        "date. Either the file is old, or its member has lost contact with the other members, or the cluster is not "
        "accepting writes"
    )


def _retry_if_full[T](store_argument: StoreArgument, tell: Tell, write: Callable[[], T]) -> T:
    """Repeat a write after pruning a full store: the CronJob's own prune runs only after a push."""
    try:
        return write()
    except StoreTrouble as error:
        if error.reason != FULL or not store_argument.backup:
            raise
        if not Pruner(store_argument.backup, store_argument.store, tell).make_room().made_room:
            raise
    return write()


@contextlib.contextmanager
def _open_verified(file: Path, tell: Tell) -> Iterator[tuple[Path, VerifiedSnapshot]]:
    """Yield the verified snapshot of a file that may be packed, or the newest good one of a directory."""
    source = SnapshotRequest(str(file), StoreLocation(""), None, (), tell)
    with translating_errors_for(str(file), source.list_command()):
        opened = verify.open_local(file, Use.TRUST) if file.is_file() else verify.open_argument(source, Use.TRUST)
    with opened:
        yield opened.path, VerifiedSnapshot.from_opened(opened)


def _read_pieces(file: Path, proof: VerifiedSnapshot) -> Iterator[bytes]:
    """Read the verified file. Raises NotASnapshot if it was changed or replaced since."""
    try:
        with file.open("rb", buffering=0) as source:
            status = os.fstat(source.fileno())
            if (status.st_dev, status.st_ino, status.st_size, status.st_mtime_ns) != proof.content.touched[:4]:
                raise NotASnapshot(f"{file} was changed or replaced after it was verified")
            while piece := source.read(PIECE_BYTES):
                yield piece
    except OSError as error:
        raise NotASnapshot(f"{file} can no longer be read: {error.strerror}") from error
