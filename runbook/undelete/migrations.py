"""What differs in the kept copies of 0.4.0. Such a copy is a parcel, is named after its plan, and has no record."""

from __future__ import annotations

import contextlib
import hashlib
import zlib
from pathlib import Path

from runbook.etcd_files.objects.cleaning import LAST_APPLIED
from runbook.model import kinds
from runbook.model.plan import Plan
from runbook.undelete import parcel
from runbook.undelete.cluster_objects import Resource, undelete_entries
from runbook.undelete.deletion import Deletion, DeletionMetadata, SavedObject
from runbook.undelete.item import AVAILABLE_FIELDS, ParcelItem

ROLLBACK_MARKER_SUFFIX = ".undone"
_KEY_PATHS = {"services": "services/specs", "endpoints": "services/endpoints", "nodes": "minions"}


def name_copy(plan: Plan) -> str:
    """Return the name of the copy with this plan's objects."""
    entries = undelete_entries(plan)
    node = plan.node(entries[0].via)
    what = repr((node.name, node.peer_urls, sorted((entry.target, entry.source) for entry in entries)))
    return f"{plan.name}-{hashlib.sha256(what.encode()).hexdigest()[:12]}"


def read_record_times(copy: Path) -> tuple[float, float]:
    """Return when the copy was chosen, and when that was rolled back; 0 for never. Its files' dates show both."""
    chosen = undone = 0.0
    with contextlib.suppress(OSError):
        chosen = copy.stat().st_mtime
        undone = copy.with_suffix(ROLLBACK_MARKER_SUFFIX).stat().st_mtime
    return chosen, undone


def parcel_as_deletion(packed: bytes) -> Deletion:
    """Put back what the parcel has taken out of the objects. It does not say with which of them the deletion began."""
    items = {item.script_name: item for item in parcel.read_items(packed)}
    plurals = {item.defines: item.id.name for item in items.values() if item.defines}
    applied = dict(parcel.read_requests(packed, "applied"))
    with_status = dict(parcel.read_requests(packed, "status"))
    deletion = Deletion(
        DeletionMetadata([], notes=[vars(note) for note in parcel.read_notes(packed) if note.do]), parcel=packed
    )
    for script_name, body in parcel.read_bodies(packed):
        item = items[script_name]
        kind = plurals.get(item.id.kind) or _kind_in_etcd(item)
        body["metadata"] |= {"uid": item.uid, "ownerReferences": item.owners, "creationTimestamp": item.created}
        if script_name in applied:
            body["metadata"].setdefault("annotations", {})[LAST_APPLIED[-1]] = applied[script_name]
        if script_name in with_status:
            deletion.metadata.status_apart.setdefault(kind, {})[item.api_version.rpartition("/")[2]] = True
        if item.available:
            body["status"] = {AVAILABLE_FIELDS[item.id.kind]: item.available}
        if item.volume:
            deletion.metadata.policies[item.volume] = item.reclaim_policy
        plural, _, group = kind.partition(".")
        parts = ("/registry", group, _KEY_PATHS.get(kind, plural), item.id.namespace, item.id.name)
        key = "/".join(filter(None, parts)).encode()
        deletion.objects[key] = SavedObject(zlib.compress(parcel.compact_json(body).encode(), 1), uid=item.uid)
        deletion.metadata.roots.append(key.decode("latin-1"))
    return deletion


def _kind_in_etcd(item: ParcelItem) -> str:
    """Return the name that the item's kind has in etcd's keys.

    A parcel lacks the plural of a custom kind, so the plural is guessed. It serves only to find an object by its name.
    """
    singular, dot, group = item.id.kind.lower().partition(".")
    plural = f"{singular}es" if singular.endswith(("s", "x", "ch", "sh")) else f"{singular}s"
    if singular.endswith("y") and not singular.endswith(("ay", "ey", "oy")):
        plural = f"{singular[:-1]}ies"
    return Resource(f"{kinds.find_built_in(singular) or plural}{dot}{group}", item.api_version, True).in_etcd
