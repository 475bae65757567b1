"""A directory on this machine."""

from __future__ import annotations

from pathlib import Path
from urllib.parse import unquote

from runbook.model.plan import Plan, StoreLocation
from runbook.snapshots.stores.base import Store
from runbook.snapshots.stores.files import Files
from runbook.snapshots.stores.stall_warning import Tell


def open_store(place: StoreLocation, hosts: Plan | None, tell: Tell) -> Store:
    """Return the store at ``place``."""
    return Files(Path(unquote(place.url.partition("://")[2])))
