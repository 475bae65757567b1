"""Find a store's best backup from before a revision, whichever tool has made it."""

from __future__ import annotations

import contextlib
from datetime import UTC, datetime

from runbook.sources import selection
from runbook.sources.copies.copy import of_sidecar
from runbook.sources.copies.in_store import Shelf
from runbook.sources.copies.ranking import rank
from runbook.sources.foreign.belonging import Wanted
from runbook.sources.opening.opener import Opened
from runbook.sources.opening.stored import Backup
from runbook.stores import catalogue
from runbook.stores.base import Entry, Store, StoreTrouble
from runbook.stores.sidecar import Sidecar


def before(store: Store, revision: int, cluster: str, wanted: Wanted) -> Sidecar | Opened | None:
    """Return a snapshot of runbook, or another tool's file; None if the store has none, or does not answer."""
    now = datetime.now(UTC)
    copies = []
    files: dict[str, Sidecar | Opened] = {}
    with contextlib.suppress(StoreTrouble):
        for sidecar in selection.usable(store, catalogue.read(store, now), None, now, cluster):
            copy = of_sidecar(sidecar.name, sidecar)
            if sidecar.revision < revision and not wanted.other_uid(copy.uid):
                copies.append(copy)
                files[copy.source] = sidecar
                break
    with contextlib.suppress(StoreTrouble):
        file, _ = selection.newest_good(Shelf.of(store, wanted), None, revision - 1, objection=wanted.objection)
        copies.append(file.copy)
        files[file.copy.source] = file.intact
    best = rank(copies).chosen
    return files[best.source] if best else None


def url_of(store: Store, file: Sidecar | Opened) -> str:
    """Return the source that names exactly this backup."""
    if isinstance(file, Opened):
        return file.url
    return Backup(store, Entry(file.name, file.stored.size, file.taken), file).url()
