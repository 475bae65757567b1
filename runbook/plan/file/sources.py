"""Turn the path of a packed file, or of a directory of backups, into the URL that reads it through a store.

Plans and command lines both pass through here, so a path means the same in every command.
"""

import os
import re
from dataclasses import replace
from pathlib import Path
from urllib.parse import quote, unquote

from runbook.base.packing import is_packed
from runbook.plan.file.locations import check_snapshot_url
from runbook.plan.plan import NOT_FETCHED_PATH, RestorePlan, StoreLocation
from runbook.plan.snapshot_url import LATEST, PACKED_SUFFIXES, is_store_reference

_KUBESPRAY_BACKUP_FOLDER = re.compile(r"etcd-\d{4}-\d\d-\d\d_\d\d:\d\d:\d\d")
"""Beside ``snapshot.db``, such a folder may have a ``member`` with only etcd's v2 data."""


def absolute_local_path(path: str, base: Path) -> Path:
    """Return a path on the responder's machine as absolute, with ``~/`` expanded.

    Symbolic links are resolved only to get rid of ``..``, which stores and systemd refuse.
    """
    full_path = base / os.path.expanduser(path)
    if ".." not in path.split("/"):
        return full_path
    last_dotdot = max(index for index, part in enumerate(full_path.parts) if part == "..")
    return Path(os.path.realpath(Path(*full_path.parts[: last_dotdot + 1])), *full_path.parts[last_dotdot + 1 :])


def route_through_store(source: str, base: Path) -> str:
    """Return the URL for such a path on this machine, and any other source as it is. A path begins at ``base``."""
    location, _, query = source.partition("?")
    if not location or ("://" in location and not location.startswith("file:///")):
        return source
    path = Path(unquote(location.removeprefix("file://"))) if "://" in location else absolute_local_path(location, base)
    options = {pair.partition("=")[0] for pair in query.split("&") if pair}
    if options & {"latest", "at", "name"}:
        url = source if "://" in location or not os.path.isdir(path) else f"{path.resolve().as_uri()}?{query}"
    elif _has_backups(path):
        selection = f"latest&{query}" if query else LATEST
        url = f"{path.resolve().as_uri()}?{selection}"
    elif is_packed(path) or (path.name.endswith(PACKED_SUFFIXES) and not os.path.exists(path)):
        # A store follows no link.
        path = Path(os.path.realpath(path) if os.path.islink(path) else os.path.abspath(path))
        url = store_file_url(path.parent.as_uri(), path.name)
        if query:
            separator = "&" if "?" in url else "?"
            url += separator + query
    else:
        return source
    return source if check_snapshot_url(url) else url


def store_file_url(store: str, name: str, *, plain: bool = False) -> str:
    """Return the shortest URL of a store's file. Unless the file is ``plain``, that URL reads it through the store."""
    url = f"{store}/{quote(name) if store.startswith('file://') else name}"
    if "?" not in url and not check_snapshot_url(url) and (plain or is_store_reference(url)):
        return url
    return f"{store}?name={quote(name, safe='/:')}"


def route_node_file_through_store(plan: RestorePlan) -> RestorePlan:
    """Return the plan that reads a node's file through a store, because the file has turned out to be packed."""
    literal = plan.snapshot
    directory_url, _, name = literal.source.rpartition("/")
    stored = replace(
        literal,
        source=store_file_url(directory_url, name),
        path=NOT_FETCHED_PATH,
        node=None,
        store=StoreLocation(directory_url),
    )
    return replace(plan, snapshot=replace(stored, literal=literal))


def _has_backups(path: Path) -> bool:
    """Return True for a directory, unless it is empty or a copy of etcd's data directory."""
    try:
        names = set(os.listdir(path))
        if _KUBESPRAY_BACKUP_FOLDER.fullmatch(path.name) and "snapshot.db" in names:
            return True
        has_data = (path / "member/snap/db").exists() or any(path.glob("member/wal/*.wal"))
    except OSError, ValueError:
        return False
    return not has_data and bool(names - {"member", "snap", "wal", "lost+found"})
