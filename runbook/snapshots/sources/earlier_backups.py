"""Find a store's best backup from before a revision, whichever tool has made it."""

import contextlib
from datetime import UTC, datetime

from runbook.snapshots.sources import selection
from runbook.snapshots.sources.copies.copy import copy_from_sidecar
from runbook.snapshots.sources.copies.in_store import StoreFiles
from runbook.snapshots.sources.copies.ranking import rank
from runbook.snapshots.sources.foreign.belonging import WantedCluster
from runbook.snapshots.sources.opening.opener import OpenedSnapshot
from runbook.snapshots.sources.opening.stored import Backup
from runbook.snapshots.stores import catalogue
from runbook.snapshots.stores.base import Store, StoreEntry, StoreTrouble
from runbook.snapshots.stores.sidecar import Sidecar


def find_before(store: Store, revision: int, cluster: str, wanted: WantedCluster) -> Sidecar | OpenedSnapshot | None:
    """Return a snapshot of runbook, or another tool's file; None if the store has none, or does not answer."""
    now = datetime.now(UTC)
    copies = []
    files: dict[str, Sidecar | OpenedSnapshot] = {}
    with contextlib.suppress(StoreTrouble):
        for sidecar in selection.find_usable(store, catalogue.read(store, now), None, now, cluster):
            copy = copy_from_sidecar(sidecar.name, sidecar)
            if sidecar.revision < revision and not wanted.find_objection_to_uid(copy.uid):
                copies.append(copy)
                files[copy.source] = sidecar
                break
    with contextlib.suppress(StoreTrouble):
        file, _ = selection.choose_foreign_backup(
            StoreFiles.from_store(store, wanted), None, revision - 1, objection=wanted.find_objection
        )
        copies.append(file.copy)
        files[file.copy.source] = file.usable_snapshot
    best = rank(copies).chosen
    return files[best.source] if best else None


def url_of(store: Store, file: Sidecar | OpenedSnapshot) -> str:
    """Return the source that names exactly this backup."""
    if isinstance(file, OpenedSnapshot):
        return file.url
    return Backup(store, StoreEntry(file.name, file.stored.size, file.taken_at), file).url()
