"""Lead from a store's URL, or from a selection, to the file to open."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import IO

from runbook.base import age_keys
from runbook.base.errors import RunbookError
from runbook.model.plan import StoreLocation
from runbook.model.snapshot_url import parse_reference
from runbook.sources.opening import held_copy
from runbook.sources.opening.flaws import Use
from runbook.sources.opening.opener import Download, open_snapshot
from runbook.sources.opening.stored import Backup
from runbook.sources.selection import Found, find
from runbook.stores.base import Entry, Store, StoreTrouble
from runbook.stores.registry import open_store
from runbook.stores.sealing import Unsealable

UNAVAILABLE = (RunbookError, StoreTrouble, Unsealable, age_keys.NoKey, OSError, ValueError)
"""What :func:`downloaded` raises."""


def backup_of(store: Store, selected: Found) -> Backup:
    """Return the file that a selection has found."""
    entry = selected.entry or Entry(selected.name, selected.size, selected.taken or datetime.now(UTC))
    return Backup(store, entry, selected.sidecar)


def downloaded(url: str) -> IO[bytes]:
    """Open a store's snapshot as an unnamed file. Without a plan, credentials and keys are the environment's."""
    if file := held_copy.reopened(url):
        return file
    opened = open_snapshot(backup_of(*located(url)), Use.READ, download=Download(age_keys.of_environment()))
    held_copy.also_known_as(opened.url, url)
    return opened.path.open("rb")


def located(url: str, cluster: str = "", *, needs_bundle: bool = False) -> tuple[Store, Found]:
    """Return the store of a URL, with the environment's credentials, and the snapshot that the URL means now."""
    reference = parse_reference(url)
    store = open_store(StoreLocation(reference.store_url), None)
    return store, find(store, reference, datetime.now(UTC), cluster, needs_bundle=needs_bundle)
