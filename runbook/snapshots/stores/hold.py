"""The file ``CLUSTER.hold.json``, which forbids every command to prune that cluster's snapshots and logs.

While the members have different data, any old snapshot may be the last one with all of it. If the store does not take
the file, a marker in the state directory binds at least the commands that share that directory.
"""

import contextlib
import hashlib
import json
import os
import re
from datetime import datetime
from pathlib import Path

from runbook.base import formats, untrusted
from runbook.base.state_directory import state_path
from runbook.base.text import clipped, printable, utc
from runbook.snapshots.stores.base import FULL, NotThere, Store, StoreTrouble
from runbook.snapshots.stores.sidecar import CLUSTER_NAME_PATTERN, MAX_BYTES

_SUFFIX = ".hold.json"
_UNTIL = "until `runbook snapshot save` finds that all members agree"


def is_hold(name: str) -> bool:
    """Return True for the name of any cluster's hold."""
    return name.endswith(_SUFFIX) and bool(re.fullmatch(CLUSTER_NAME_PATTERN, name.removesuffix(_SUFFIX)))


def describe(store: Store, cluster: str) -> str:
    """Describe the hold, or return "" if there is none. A file that makes no sense holds too. Raises StoreTrouble."""
    if is_marked_here(store, cluster):
        return f"this machine has the hold {_marker_path(store, cluster)}, {_UNTIL}"
    return _describe_stored(store, cluster)


def is_marked_here(store: Store, cluster: str) -> bool:
    """Return True if this machine has a hold that the store did not take at the time."""
    return os.path.exists(_marker_path(store, cluster))


def _describe_stored(store: Store, cluster: str) -> str:
    name = cluster + _SUFFIX
    try:
        document = untrusted.load(store.read_small(name, MAX_BYTES))
    except NotThere:
        return ""
    except ValueError:
        document = None
    if not isinstance(document, dict):
        document = {}
    if later := formats.HOLD.describe_if_later(document.get(formats.KEY)):
        return f"the store has the hold {name}, which is {later}"
    if document.get("held") is False:
        return ""
    reason = clipped(printable(str(document.get("reason", "its reason cannot be read"))), 200)
    return f"the store has the hold {name} ({reason}), {_UNTIL}"


def place(store: Store, cluster: str, reason: str, at: datetime) -> None:
    """Record a hold, unless there is one. It is not encrypted, so ``reason`` names no object. Raises StoreTrouble."""
    try:
        if not _describe_stored(store, cluster):
            _write(store, cluster, {"held": True, "reason": f"{reason} at {utc(at)}"})
    except StoreTrouble as error:
        if error.reason == FULL:
            with contextlib.suppress(StoreTrouble):
                store.write(cluster + _SUFFIX, [], overwrite=True)  # an empty file needs no block
                return
        marker = _marker_path(store, cluster)
        with contextlib.suppress(OSError):
            marker.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            marker.touch(0o600)
        raise


def release(store: Store, cluster: str) -> None:
    """End the hold, if there is one. Raises StoreTrouble.

    The file is rewritten rather than removed, because the copy to a second site passes on no removals.
    """
    with contextlib.suppress(OSError):
        _marker_path(store, cluster).unlink()
    if not _describe_stored(store, cluster):
        return
    try:
        _write(store, cluster, {"held": False})
    except StoreTrouble:  # the store is full, or lets no file be overwritten
        store.remove(cluster + _SUFFIX)
        with contextlib.suppress(StoreTrouble):
            _write(store, cluster, {"held": False})


def _marker_path(store: Store, cluster: str) -> Path:
    digest = hashlib.sha256(f"{store.endpoint} {store.url}".encode()).hexdigest()
    return state_path() / f"{cluster}-{digest[:16]}.hold"


def _write(store: Store, cluster: str, values: dict[str, object]) -> None:
    text = json.dumps({formats.KEY: str(formats.HOLD), **values}) + "\n"
    store.write(cluster + _SUFFIX, [text.encode()], overwrite=True)
