"""The refusal of a store's file that lacks a required signature.

The requirement belongs to the opened store (``Store.signed_by``), so no command can read that store without it. The
catalogue counts no unsigned snapshot as good, ``StoreFiles`` offers no other tool's backup, and a log ends at its first
unsigned segment. This module keeps a choice from silently passing over such a file, or from taking it by name.
The record of a fork has no signature at all, so it changes a choice only if a host or a journal confirms it.
"""

from collections.abc import Callable, Iterable, Mapping
from datetime import datetime

from runbook.base.pasting import format_word
from runbook.plan.file.sources import store_file_url
from runbook.plan.fork import Forks
from runbook.plan.snapshot_url import accepting_unsigned
from runbook.snapshots.sources.copies.given_up import AllGivenUp
from runbook.snapshots.sources.copies.in_store import StoreFiles
from runbook.snapshots.stores.base import Store, StoreTrouble
from runbook.snapshots.stores.catalogue import Catalogue, CatalogueItem
from runbook.snapshots.stores.cluster_names import all_names_of
from runbook.snapshots.stores.fork_records import name_in_store
from runbook.snapshots.stores.sidecar import NOT_SIGNED, Sidecar, is_signed


class Unsigned(StoreTrouble):
    """The file that was asked for, or the newest one, is not signed. ``offers`` are the sources to choose from."""

    def __init__(self, store: Store, name: str, signed_source: str = "", unsigned_source: str = "") -> None:
        self.url = f"{store.url}/{name}"
        accepted = accepting_unsigned(unsigned_source or store_file_url(store.url, name))
        self.offers = {signed_source: "takes the newest signed data"} if signed_source else {}
        self.offers[accepted] = "takes the unsigned data, so use it only if you know who has stored that file"
        super().__init__(f"{self.url} is {NOT_SIGNED}, so it may be forged", _describe_offers(self.offers))


class Unconfirmed(Unsigned):
    """Only a record that nothing confirms decides between two sources. Both are signed."""

    def __init__(self, store: Store, forks: Forks, with_record: str, without_record: str) -> None:
        fork = forks.unconfirmed[-1]
        self.url = f"{store.url}/{name_in_store(fork)}"
        self.offers = {with_record: "takes the data that the record leads to, so use it if the record is true"}
        if without_record:
            self.offers[without_record] = "takes the data that is chosen without the record"
        what = (
            f"{self.url} says that {fork.describe_effect()}. That changes which data is the latest, but such a record "
            "has no signature, and neither a host nor a run on this machine confirms it"
        )
        StoreTrouble.__init__(self, what, _describe_offers(self.offers))


def _describe_offers(offers: Mapping[str, str]) -> str:
    return "; ".join(f"--snapshot {format_word(source)} {note}" for source, note in offers.items())


def require_confirmed(store: Store, forks: Forks, choose: Callable[[Forks], str]) -> None:
    """Raise Unconfirmed if the unconfirmed records change the choice. ``choose`` returns a source that is pinned."""
    if not forks.unconfirmed:
        return
    with_record = choose(forks)
    try:
        without_record = choose(forks.confirmed)
    except AllGivenUp:
        without_record = ""
    if with_record != without_record:
        raise Unconfirmed(store, forks, with_record, without_record)


def require_signed(store: Store, name: str, sidecar: Sidecar | None) -> None:
    """Raise Unsigned if the store requires a signature that this file lacks."""
    if store.signed_by and not is_signed(sidecar, store.signed_by):
        raise Unsigned(store, name)


def list_unsigned(items: Iterable[CatalogueItem], until: datetime | None = None) -> list[Sidecar]:
    """Return the unsigned snapshots up to a time, the newest first."""
    sidecars = [item.sidecar for item in items if item.is_unsigned and item.sidecar]
    in_time = [sidecar for sidecar in sidecars if not until or sidecar.taken_at <= until]
    return sorted(in_time, key=lambda sidecar: sidecar.sort_key, reverse=True)


def list_unsigned_rivals(listed: Catalogue, chosen: Sidecar, until: datetime | None = None) -> list[Sidecar]:
    """Return the unsigned snapshots of the chosen snapshot's cluster, the newest first."""
    names = all_names_of(listed.items, chosen.cluster)
    return [sidecar for sidecar in list_unsigned(listed.items, until) if sidecar.cluster in names]


def require_no_newer_foreign_file(
    files: StoreFiles, signed_until: float = 0, signed_source: str = "", until: datetime | None = None
) -> None:
    """Raise Unsigned if another tool's backup is dated after the signed data, which ends at ``signed_until``."""
    for backup in files.unsigned:
        if backup.taken.timestamp() > signed_until and not (until and backup.taken > until):
            raise Unsigned(files.store, backup.entry.name, signed_source)
