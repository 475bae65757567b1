"""Upload a snapshot to a store: verify, hash, compress, encrypt and write it in one pass; its sidecar last."""

import contextlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime

from runbook import __version__
from runbook.base.sshsig import Key
from runbook.base.text import rfc3339
from runbook.hosts.programs.identity import Identity
from runbook.plan.bundle import Bundle
from runbook.snapshots.etcd_files.format.trailer import VerifyingStream
from runbook.snapshots.stores import bundles
from runbook.snapshots.stores.base import AlreadyThere, Store, StoreTrouble
from runbook.snapshots.stores.sealing import SealedStream
from runbook.snapshots.stores.sidecar import (
    BUNDLE_SUFFIX,
    MAX_BYTES,
    SUFFIX,
    Sidecar,
    StoredBundle,
    StoredFile,
    new_name,
    with_signature,
)


@dataclass(frozen=True)
class SnapshotMetadata:
    """The metadata of a snapshot, as in :class:`runbook.snapshots.stores.sidecar.Sidecar`."""

    cluster: str
    at: datetime
    revision: int
    kinds: dict[str, int] = field(default_factory=dict)
    etcd: str = ""
    kubernetes: str = ""
    member: str = ""
    cluster_id: str = ""
    fingerprints: dict[str, str] = field(default_factory=dict)
    identity: Identity | None = None
    suspect: str = ""
    damaged: str = ""
    base: bool = False
    log_keep: int = 0
    new_cluster: bool = False
    leaderless: bool = False


def upload_snapshot(
    store: Store,
    plain: Iterable[bytes],
    metadata: SnapshotMetadata,
    recipients: Sequence[str] = (),
    *,
    compress: bool = True,
    final_metadata: Callable[[], SnapshotMetadata] | None = None,
    signing_key: Key | None = None,
    bundle: Bundle | None = None,
    on_bundle_refused: Callable[[str], object] = str,
) -> Sidecar:
    """Write a snapshot and its sidecar, and return the sidecar. Nothing incomplete is left in the store.

    A snapshot that has arrived stays, whichever request fails afterwards: it may be the last one of its cluster.
    ``final_metadata`` returns the facts after the upload, if it takes that long to collect them. Raises NotASnapshot if
    the snapshot is not intact, NoKey, StoreTrouble, and any error from ``plain``. If the store does not take the
    ``bundle``, ``on_bundle_refused`` is called with the reason, and the sidecar names none.
    """
    name = new_name(metadata.cluster, metadata.at, compressed=compress, encrypted=bool(recipients))
    proven = VerifyingStream(plain)
    sealed = SealedStream(proven, recipients, compress=compress)
    with _removing_on_failure(store, name) as written:
        try:
            store.write(name, sealed)
        finally:
            sealed.close()
        unlisted = _is_unlisted(store, name, sealed.stored.size)
        metadata = final_metadata() if final_metadata else metadata
        if bundle:
            written.append(name + BUNDLE_SUFFIX)
        sidecar = Sidecar(
            name=name,
            at=rfc3339(metadata.at),
            sha256=proven.sha256,
            size=proven.size,
            stored=StoredFile(sealed.stored.size, sealed.stored.sha256, "zstd" if compress else "", tuple(recipients)),
            verified="" if metadata.damaged else rfc3339(datetime.now(UTC)),
            runbook=__version__,
            bundle=_store_bundle(store, name, bundle, recipients, on_bundle_refused) if bundle else None,
            **{key: value for key, value in vars(metadata).items() if key != "at"},
        )
        sidecar = with_signature(sidecar, signing_key) if signing_key else sidecar
        written.append(name + SUFFIX)
        _write_sidecar(store, sidecar)
    if unlisted:
        what = f"{store.url} accepted {name} and its metadata file, but does not list the snapshot"
        raise StoreTrouble(what, f"check the store: {store.command_line('list')}")
    return sidecar


def _store_bundle(
    store: Store, name: str, bundle: Bundle, recipients: Sequence[str], on_bundle_refused: Callable[[str], object]
) -> StoredBundle | None:
    try:
        return bundles.write(store, name, bundle, recipients)
    except StoreTrouble as error:
        on_bundle_refused(f"cannot store the bundle: {error}")
        return None


def _is_unlisted(store: Store, name: str, size: int) -> bool:
    """Return True if the store's list lacks the file. Raises StoreTrouble, and removes a file of another size."""
    try:
        listed_size = next((entry.size for entry in store.entries() if entry.name == name), None)
    except StoreTrouble:
        return False  # every reader of the sidecar compares the size too
    if listed_size not in (None, size):
        store.remove(name)
        what = f"{store.url} accepted {name} with {size} bytes, but lists {listed_size} bytes"
        raise StoreTrouble(what, "check the store, then try again")
    return listed_size is None


def _write_sidecar(store: Store, sidecar: Sidecar) -> None:
    """Write the sidecar, in a second attempt if need be. Raises StoreTrouble."""
    name = sidecar.name + SUFFIX
    text = sidecar.to_json().encode()
    with contextlib.suppress(StoreTrouble):
        store.write(name, [text])
        return
    try:
        with contextlib.suppress(AlreadyThere):
            store.write(name, [text])
            return
        if store.read_small(name, MAX_BYTES) == text:
            return  # the first attempt arrived, and only its answer was lost
    except StoreTrouble as error:
        kept = f"{sidecar.name} itself is stored, but ?latest does not find it without its metadata file"
        do = f"{error.do}; then take another snapshot, or unpack this one by hand (age, zstd) and push it"
        raise StoreTrouble(f"{error.what}. {kept}", do, error.reason) from None
    store.remove(sidecar.name)  # the other sidecar would describe it wrongly
    raise AlreadyThere(
        f"{store.url} already has {name}, which belongs to another snapshot", "nothing was overwritten; try again"
    )


@contextlib.contextmanager
def _removing_on_failure(store: Store, name: str) -> Iterator[list[str]]:
    """Yield the names to remove if the block is interrupted or fails on this machine. A failing store removes none."""
    written = [name]
    try:
        yield written
    except StoreTrouble:
        raise
    except BaseException:
        with contextlib.suppress(StoreTrouble):  # if the store does not answer, do not try the second file
            for file_name in written:
                store.remove(file_name)
        raise
