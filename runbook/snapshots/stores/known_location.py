"""What a plan says about its store, for code that knows a store only by its URL, as triage does."""

import contextlib
from collections.abc import Callable, Iterator
from dataclasses import replace

from runbook.plan.plan import Plan, StoreLocation
from runbook.snapshots.stores.base import Store
from runbook.snapshots.stores.registry import open_store

FindSigners = Callable[[str], tuple[str, ...]]
"""Returns the public keys whose signature the store with this URL requires."""
_known: list[StoreLocation] = []
_signer_rules: list[FindSigners] = []


@contextlib.contextmanager
def using(location: StoreLocation | None, find_signers: FindSigners) -> Iterator[None]:
    """Apply this location's settings to every URL of its provider, within the block and in all threads.

    A URL in ``--snapshot`` gets the settings in the same way.
    """
    _known[:] = [location] if location else []
    _signer_rules[:] = [find_signers]
    try:
        yield
    finally:
        _known.clear()
        _signer_rules.clear()


def open_known_store(url: str, hosts: Plan | None) -> Store:
    """Open a store with the known settings, and with the signature that it requires. Raises StoreTrouble."""
    store = open_store(find_location(url), hosts)
    store.signed_by = tuple(key for find_signers in _signer_rules for key in find_signers(url))
    return store


def find_location(url: str) -> StoreLocation:
    """Return the location of a URL. Without known settings, they are the environment's."""
    for location in _known:
        if location.url.partition("://")[0] == url.partition("://")[0]:
            return replace(location, url=url)
    return StoreLocation(url)
