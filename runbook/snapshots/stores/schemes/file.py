"""A directory on this machine."""

from pathlib import Path
from urllib.parse import unquote

from runbook.plan.plan import Plan, StoreLocation
from runbook.snapshots.stores.base import Store
from runbook.snapshots.stores.files import LocalStore
from runbook.snapshots.stores.stall_warning import Tell


def open_store(location: StoreLocation, hosts: Plan | None, tell: Tell) -> Store:
    """Return the store at ``location``."""
    return LocalStore(Path(unquote(location.url.partition("://")[2])))
