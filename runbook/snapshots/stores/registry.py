"""Open the store for a URL."""

import importlib

from runbook.plan.plan import Plan, StoreLocation
from runbook.plan.snapshot_url import SCHEMES
from runbook.snapshots.stores import schemes
from runbook.snapshots.stores.base import Store, StoreTrouble
from runbook.snapshots.stores.stall_warning import Tell, tell_nobody


def open_store(location: StoreLocation, hosts: Plan | None, tell: Tell = tell_nobody) -> Store:
    """Return the store at ``location``; see :mod:`runbook.snapshots.stores.schemes`. Raises StoreTrouble.

    Connects only if necessary. The store requires the signature that the plan ``hosts`` requires.
    """
    scheme = location.url.partition("://")[0]
    if scheme not in SCHEMES:
        known = ", ".join(f"{name}://" for name in SCHEMES)
        raise StoreTrouble(f"{location.url} has an unknown scheme", f"use one of {known}")
    store: Store = importlib.import_module(f"{schemes.__name__}.{scheme}").open_store(location, hosts, tell)
    store.signed_by = hosts.signed_by if hosts else ()
    return store
