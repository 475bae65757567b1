"""Amazon S3, and servers that speak its protocol."""

from runbook.plan.plan import Plan, StoreLocation
from runbook.snapshots.stores.base import Store
from runbook.snapshots.stores.buckets import ObjectStorage
from runbook.snapshots.stores.stall_warning import Tell


def open_store(location: StoreLocation, hosts: Plan | None, tell: Tell) -> Store:
    """Return the store at ``location``."""
    return ObjectStorage(location, tell)
