"""Amazon S3, and servers that speak its protocol."""

from __future__ import annotations

from runbook.model.plan import Plan, StoreLocation
from runbook.stores.base import Store
from runbook.stores.buckets import ObjectStorage
from runbook.stores.stall_warning import Tell


def open_store(location: StoreLocation, hosts: Plan | None, tell: Tell) -> Store:
    """Return the store at ``location``."""
    return ObjectStorage(location, tell)
