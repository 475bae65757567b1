"""Turn the path of a packed file, or of a directory of backups, into the URL that reads it through a store.

Plans and command lines both pass through here, so a path means the same in every command.
"""

from __future__ import annotations

import os
import re
from dataclasses import replace
from pathlib import Path
from urllib.parse import quote, unquote

from runbook.base.packing import is_packed
from runbook.model.plan import NOWHERE, RestorePlan, StoreLocation
from runbook.model.snapshot_url import LATEST, PACKED, is_reference
from runbook.planfile.locations import snapshot_url

_OF_KUBESPRAY = re.compile(r"etcd-\d{4}-\d\d-\d\d_\d\d:\d\d:\d\d")
"""Beside ``snapshot.db``, such a folder may have a ``member`` with only etcd's v2 data."""


def local(path: str, base: Path) -> Path:
    """Return a path on the responder's machine as absolute, with ``~/`` expanded.

    Symbolic links are resolved only to get rid of ``..``, which stores and systemd refuse.
    """
    whole = base / os.path.expanduser(path)
    if ".." not in path.split("/"):
        return whole
    last = max(index for index, part in enumerate(whole.parts) if part == "..")
    return Path(os.path.realpath(Path(*whole.parts[: last + 1])), *whole.parts[last + 1 :])


def through_store(source: str, base: Path) -> str:
    """Return the URL for such a path on this machine, and any other source as it is. A path begins at ``base``."""
    place, _, query = source.partition("?")
    if not place or ("://" in place and not place.startswith("file:///")):
        return source
    path = Path(unquote(place.removeprefix("file://"))) if "://" in place else local(place, base)
    options = {pair.partition("=")[0] for pair in query.split("&") if pair}
    if options & {"latest", "at", "name"}:
        url = source if "://" in place or not os.path.isdir(path) else f"{path.resolve().as_uri()}?{query}"
    elif _has_backups(path):
        url = f"{path.resolve().as_uri()}?{f'latest&{query}' if query else LATEST}"
    elif is_packed(path) or (path.name.endswith(PACKED) and not os.path.exists(path)):
        path = Path(
            os.path.realpath(path) if os.path.islink(path) else os.path.abspath(path)
        )  # a store follows no link
        url = url_of(path.parent.as_uri(), path.name)
        if query:
            url += f"{'&' if '?' in url else '?'}{query}"
    else:
        return source
    return source if snapshot_url(url) else url


def url_of(store: str, name: str, *, plain: bool = False) -> str:
    """Return the shortest URL of a store's file. Unless the file is ``plain``, that URL reads it through the store."""
    url = f"{store}/{quote(name) if store.startswith('file://') else name}"
    if "?" not in url and not snapshot_url(url) and (plain or is_reference(url)):
        return url
    return f"{store}?name={quote(name, safe='/:')}"


def packed_on_its_node(plan: RestorePlan) -> RestorePlan:
    """Return the plan that reads a node's file through a store, because the file has turned out to be packed."""
    literal = plan.snapshot
    place, _, name = literal.source.rpartition("/")
    stored = replace(literal, source=url_of(place, name), path=NOWHERE, node=None, store=StoreLocation(place))
    return replace(plan, snapshot=replace(stored, literal=literal))


def _has_backups(path: Path) -> bool:
    """Return True for a directory, unless it is empty or a copy of etcd's data directory."""
    try:
        names = set(os.listdir(path))
        if _OF_KUBESPRAY.fullmatch(path.name) and "snapshot.db" in names:
            return True
        has_data = (path / "member/snap/db").exists() or any(path.glob("member/wal/*.wal"))
    except (OSError, ValueError):
        return False
    return not has_data and bool(names - {"member", "snap", "wal", "lost+found"})
