"""Upload a snapshot to a store: verify, hash, compress, encrypt and write it in one pass; its sidecar last."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime

from runbook import __version__
from runbook.base.sshsig import Key
from runbook.cluster.identity import Identity
from runbook.snapshots.format.trailer import Proven
from runbook.snapshots.provenance import signed
from runbook.snapshots.sealing import Sealed
from runbook.snapshots.sidecar import SUFFIX, Sidecar, Stored, new_name
from runbook.snapshots.stores.base import AlreadyThere, Store, StoreTrouble


@dataclass(frozen=True)
class Facts:
    """The metadata of a snapshot, as in :class:`runbook.snapshots.sidecar.Sidecar`."""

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


def rfc3339(at: datetime) -> str:
    """Return a time in UTC, to the second."""
    return at.astimezone(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def ship(
    store: Store,
    plain: Iterable[bytes],
    facts: Facts,
    recipients: Sequence[str] = (),
    *,
    compress: bool = True,
    late: Callable[[], Facts] | None = None,
    sign: Key | None = None,
) -> Sidecar:
    """Write a snapshot and its sidecar, and return the sidecar. If anything fails, nothing is left in the store.

    ``late`` returns the facts after the upload, if it takes that long to collect them. Raises NotASnapshot if the
    snapshot is not intact, NoKey, StoreTrouble, and any error from ``plain``.
    """
    name = new_name(facts.cluster, facts.at, compressed=compress, encrypted=bool(recipients))
    proven = Proven(plain)
    sealed = Sealed(proven, recipients, compress=compress)
    with _all_or_nothing(store) as write:
        try:
            write(name, sealed)
        finally:
            sealed.close()
        _arrived(store, name, sealed.stored.size)
        facts = late() if late else facts
        sidecar = Sidecar(
            name=name,
            at=rfc3339(facts.at),
            sha256=proven.sha256,
            size=proven.size,
            stored=Stored(sealed.stored.size, sealed.stored.sha256, "zstd" if compress else "", tuple(recipients)),
            verified=rfc3339(datetime.now(UTC)),
            runbook=__version__,
            **{key: value for key, value in vars(facts).items() if key != "at"},
        )
        sidecar = signed(sidecar, sign) if sign else sidecar
        write(name + SUFFIX, [sidecar.json().encode()])
    return sidecar


def _arrived(store: Store, name: str, size: int) -> None:
    """Raise StoreTrouble if the store does not have the whole file."""
    found = next((e.size for e in store.entries() if e.name == name), None)
    if found != size:
        has = "does not list it" if found is None else f"lists {found} bytes"
        do = "check the store, then try again"
        raise StoreTrouble(f"{store.url} accepted {name} with {size} bytes, but {has}", do)


@contextlib.contextmanager
def _all_or_nothing(store: Store) -> Iterator[Callable[[str, Iterable[bytes]], None]]:
    """Yield a function that writes a new file. If the block fails, remove all files written by it.

    This includes a file whose write failed: the store may have it all the same, and a snapshot without a sidecar would
    never be pruned. If a name was already taken, the file is another writer's and stays.
    """
    ours: list[str] = []

    def write(name: str, pieces: Iterable[bytes]) -> None:
        ours.append(name)
        try:
            store.write(name, pieces)
        except AlreadyThere:
            ours.remove(name)
            raise

    try:
        yield write
    except BaseException:
        with contextlib.suppress(StoreTrouble):  # if the store does not answer, do not try the second file
            for name in ours:
                store.remove(name)
        raise
