"""The file ``CLUSTER.hold.json``, which forbids every command to prune that cluster's snapshots and logs.

While the members have different data, any old snapshot may be the last one with all of it.
"""

from __future__ import annotations

import json
import re
from datetime import datetime

from runbook.base import formats, untrusted
from runbook.base.text import clipped, printable, utc
from runbook.stores.base import NotThere, Store, StoreTrouble
from runbook.stores.sidecar import CLUSTER, MAX_BYTES

_SUFFIX = ".hold.json"


def is_hold(name: str) -> bool:
    """Return True for the name of any cluster's hold."""
    return name.endswith(_SUFFIX) and bool(re.fullmatch(CLUSTER, name.removesuffix(_SUFFIX)))


def read(store: Store, cluster: str) -> str:
    """Describe the hold, or return "" if there is none. A file that makes no sense holds too. Raises StoreTrouble."""
    name = cluster + _SUFFIX
    try:
        document = untrusted.load(store.read_small(name, MAX_BYTES))
    except NotThere:
        return ""
    except ValueError:
        document = None
    if not isinstance(document, dict):
        document = {}
    if later := formats.HOLD.later(document.get(formats.KEY)):
        return f"the store has the hold {name}, which is {later}"
    if document.get("held") is False:
        return ""
    reason = clipped(printable(str(document.get("reason", "its reason cannot be read"))), 200)
    return f"the store has the hold {name} ({reason}), until `runbook snapshot save` finds that all members agree"


def place(store: Store, cluster: str, reason: str, at: datetime) -> None:
    """Record a hold, unless there is one. It is not encrypted, so ``reason`` names no object. Raises StoreTrouble."""
    if not read(store, cluster):
        _write(store, cluster, {"held": True, "reason": f"{reason} at {utc(at)}"})


def release(store: Store, cluster: str) -> None:
    """End the hold, if there is one. Raises StoreTrouble."""
    if not read(store, cluster):
        return
    try:
        store.remove(cluster + _SUFFIX)
    except StoreTrouble:  # these credentials may not delete, because another machine prunes
        _write(store, cluster, {"held": False})


def _write(store: Store, cluster: str, values: dict[str, object]) -> None:
    text = json.dumps({formats.KEY: str(formats.HOLD), **values}) + "\n"
    store.write(cluster + _SUFFIX, [text.encode()], over=True)
