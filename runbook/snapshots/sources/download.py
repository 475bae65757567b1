"""Lead from a store's URL, or from a selection, to the file to open."""

from datetime import UTC, datetime
from typing import IO

from runbook.base import age_keys
from runbook.base.errors import RunbookError
from runbook.plan.snapshot_url import parse_reference
from runbook.snapshots.sources.opening import held_copy
from runbook.snapshots.sources.opening.flaws import Use
from runbook.snapshots.sources.opening.opener import Download, open_snapshot
from runbook.snapshots.sources.opening.stored import Backup
from runbook.snapshots.sources.selection import SelectedSnapshot, find
from runbook.snapshots.stores.base import Store, StoreEntry, StoreTrouble
from runbook.snapshots.stores.known_location import open_known_store
from runbook.snapshots.stores.sealing import Unsealable

UNAVAILABLE = (RunbookError, StoreTrouble, Unsealable, age_keys.NoKey, OSError, ValueError)
"""What :func:`open_stored` raises."""


def backup_of(store: Store, selected: SelectedSnapshot) -> Backup:
    """Return the file that a selection has found."""
    entry = selected.entry or StoreEntry(selected.name, selected.size, selected.taken or datetime.now(UTC))
    return Backup(store, entry, selected.sidecar)


def open_stored(url: str) -> IO[bytes]:
    """Open a store's snapshot as an unnamed file. Without a plan, credentials and keys are the environment's."""
    if file := held_copy.reopen(url):
        return file
    opened = open_snapshot(backup_of(*locate(url)), Use.READ, download=Download(age_keys.identities_from_environment()))
    held_copy.add_alias(opened.url, url)
    return opened.path.open("rb")


def locate(url: str, cluster: str = "", *, needs_bundle: bool = False) -> tuple[Store, SelectedSnapshot]:
    """Return the store of a URL, with the environment's credentials, and the snapshot that the URL means now."""
    reference = parse_reference(url)
    store = open_known_store(reference.store_url, None)
    return store, find(store, reference, datetime.now(UTC), cluster, needs_bundle=needs_bundle)
