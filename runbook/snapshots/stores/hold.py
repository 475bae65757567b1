"""The file ``CLUSTER.hold.json``, which forbids every command to prune that cluster's snapshots and logs.

While the members have different data, any old snapshot may be the last one with all of it. The same is true
after the cluster has gone back in time. If the store does not take the file, a marker in the state directory binds at
least the commands that share that directory.
"""

import contextlib
import hashlib
import json
import os
import re
from datetime import UTC, datetime
from pathlib import Path
from typing import NamedTuple

from runbook.base import formats, untrusted
from runbook.base.state_directory import state_path
from runbook.base.text import clipped, printable, rfc3339, utc
from runbook.base.untrusted import Untrusted
from runbook.snapshots.stores.base import FULL, NotThere, Store, StoreTrouble
from runbook.snapshots.stores.sidecar import CLUSTER_NAME_PATTERN, MAX_BYTES

_SUFFIX = ".hold.json"
_LOST_WRITES_KEY = "lost_writes"


class LostWrites(NamedTuple):
    """The cluster has gone back in time. ``snapshot`` has the lost writes, up to ``revision``."""

    snapshot: str
    revision: int
    noticed_at: datetime


def is_hold(name: str) -> bool:
    """Return True for the name of any cluster's hold."""
    return name.endswith(_SUFFIX) and bool(re.fullmatch(CLUSTER_NAME_PATTERN, name.removesuffix(_SUFFIX)))


def describe(store: Store, cluster: str) -> str:
    """Describe the hold, or return "" if there is none. A file that makes no sense holds too. Raises StoreTrouble."""
    if is_marked_here(store, cluster):
        until = _describe_end(_read_marker(store, cluster))
        return f"this machine has the hold {_marker_path(store, cluster)}, {until}"
    return _describe_stored(store, cluster)


def is_marked_here(store: Store, cluster: str) -> bool:
    """Return True if this machine has a hold that the store did not take at the time."""
    return os.path.exists(_marker_path(store, cluster))


def read_lost_writes(store: Store, cluster: str) -> LostWrites | None:
    """Return the lost writes that the hold protects. Return None for any other hold, and if the store does not say."""
    if marked := _parse_lost_writes(_read_marker(store, cluster)):
        return marked
    try:
        return _parse_lost_writes(_read_stored(store, cluster))
    except StoreTrouble:
        return None


def _read_stored(store: Store, cluster: str) -> dict[str, object]:
    try:
        return _parse(store.read_small(cluster + _SUFFIX, MAX_BYTES))
    except NotThere:
        return {"held": False}
    except ValueError:
        return {}


def _read_marker(store: Store, cluster: str) -> dict[str, object]:
    try:
        return _parse(_marker_path(store, cluster).read_bytes())
    except OSError, ValueError:
        return {}


def _parse(text: bytes) -> dict[str, object]:
    document = untrusted.load(text)
    return document if isinstance(document, dict) else {}


def _parse_lost_writes(document: dict[str, object]) -> LostWrites | None:
    if document.get("held") is False:
        return None
    try:
        lost = Untrusted(document.get(_LOST_WRITES_KEY), "the hold")
        noticed_at = datetime.fromisoformat(lost.text("noticed_at")).astimezone(UTC)
        return LostWrites(clipped(printable(lost.text("snapshot")), 200), lost.number("revision"), noticed_at)
    except ValueError, OverflowError:
        return None


def _describe_end(document: dict[str, object]) -> str:
    if _parse_lost_writes(document):
        return "until runbook has restored the cluster, or a backup is taken with --new-cluster"
    return "until `runbook snapshot save` finds that all members agree"


def _describe_stored(store: Store, cluster: str) -> str:
    name = cluster + _SUFFIX
    document = _read_stored(store, cluster)
    if later := formats.HOLD.describe_if_later(document.get(formats.KEY)):
        return f"the store has the hold {name}, which is {later}"
    if document.get("held") is False:
        return ""
    reason = clipped(printable(str(document.get("reason", "its reason cannot be read"))), 200)
    return f"the store has the hold {name} ({reason}), {_describe_end(document)}"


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
        _mark_here(store, cluster)
        raise


def place_for_lost_writes(store: Store, cluster: str, lost: LostWrites) -> None:
    """Record a hold that the members' agreement does not end. It replaces any other hold. Raises StoreTrouble."""
    values: dict[str, object] = {
        "held": True,
        "reason": f"the cluster had gone back in time at {utc(lost.noticed_at)}",
        _LOST_WRITES_KEY: lost._asdict() | {"noticed_at": rfc3339(lost.noticed_at)},
    }
    try:
        if not _parse_lost_writes(_read_stored(store, cluster)):
            _write(store, cluster, values)
    except StoreTrouble:
        _mark_here(store, cluster, json.dumps(values))
        raise
    with contextlib.suppress(OSError):  # a decision on another machine must be able to end the hold
        _marker_path(store, cluster).unlink()


def _mark_here(store: Store, cluster: str, text: str = "") -> None:
    marker = _marker_path(store, cluster)
    with contextlib.suppress(OSError):
        marker.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        marker.touch(0o600)
        if text:
            marker.write_text(text, encoding="utf-8")


def release(store: Store, cluster: str, *, despite_lost_writes: bool = False) -> None:
    """End the hold, if there is one. A hold for lost writes needs ``despite_lost_writes``. Raises StoreTrouble.

    The file is rewritten rather than removed, because the copy to a second site passes on no removals.
    """
    if not despite_lost_writes:
        documents = (_read_marker(store, cluster), _read_stored(store, cluster))
        if any(map(_parse_lost_writes, documents)):
            return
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
