"""What differs in the kept copies of earlier releases.

A deletion's copy of 0.4.0 is a parcel, is named after its plan, and has no record. It lacks some links between its
objects, field managers and earlier pod templates. Its run's journal does not name it.

A revert's copy of 0.10.0 is a parcel too, and is named after its exact selection. The lines of its versions have no
``path``.
"""

import contextlib
import hashlib
import zlib
from collections.abc import Sequence
from pathlib import Path

from runbook.plan import kinds
from runbook.plan.object_name import ObjectName
from runbook.plan.plan import Plan
from runbook.plan.repairs import Revert
from runbook.revert.apply import updates
from runbook.revert.apply.cluster_objects import Resource, undelete_entries
from runbook.revert.deletions import selection
from runbook.revert.deletions.deletion import Deletion, DeletionMetadata, SavedObject
from runbook.revert.parcel import parcel
from runbook.revert.parcel.item import AVAILABLE_FIELDS, ParcelItem
from runbook.revert.saved.revert_copy import EXPECTED, WANTED, RevertCopy
from runbook.snapshots.etcd_files.format.object_names import matches
from runbook.snapshots.etcd_files.objects.cleaning import LAST_APPLIED
from runbook.snapshots.etcd_files.objects.decoding import Json

ROLLBACK_MARKER_SUFFIX = ".undone"
_KEY_PATHS = {"services": "services/specs", "endpoints": "services/endpoints", "nodes": "minions"}


def name_copy(plan: Plan) -> str:
    """Return the name of the copy with this plan's objects."""
    entries = undelete_entries(plan)
    node = plan.node(entries[0].via)
    what = repr((node.name, node.peer_urls, sorted((entry.target, entry.source) for entry in entries)))
    return f"{plan.name}-{hashlib.sha256(what.encode()).hexdigest()[:12]}"


def describe_bare_parcel() -> parcel.ParcelNote:
    """Return the note about what a deletion's copy lacks if it is only a parcel."""
    saw = (
        "a copy that runbook 0.4.0 saved lacks field managers and earlier pod templates, so all pods get the "
        "newest version"
    )
    return parcel.ParcelNote("old-copy", saw, "if a rollout was held back, decline, and name a backup")


def name_revert_copy(plan_name: str, entries: Sequence[Revert]) -> str:
    """Return how the name of a copy with exactly this selection begins."""
    selected = sorted((entry.target, entry.source, entry.through, entry.restored) for entry in entries)
    return f"{plan_name}-{hashlib.sha256(repr(selected).encode()).hexdigest()[:8]}"


def parcel_as_revert(packed: bytes) -> RevertCopy:
    """Return the states that a parcel shows. It names no targets, and lacks the earlier versions of its conflicts."""
    wanted = parcel_as_deletion(packed)
    expected = Deletion(DeletionMetadata([]))
    items = {item.id: item for item in parcel.read_changed_items(packed)}
    managers = parcel.read_managers(packed)
    for update in updates.parse_updates(parcel.read_update_lines(packed)):
        item = items[update.id]
        key = _key_of(item, _kind_in_etcd(item))
        update.request["metadata"]["managedFields"] = managers.get(item.managers)
        update.replaced["metadata"]["managedFields"] = managers.get(item.replaced_managers)
        wanted.objects[key] = _save(update.request, item)
        expected.objects[key] = _save(update.replaced, item)
    return RevertCopy(packed, {WANTED: wanted, EXPECTED: expected}, keys=set(wanted.objects))


def selects_whole_parcel(names: Sequence[ObjectName], saved: RevertCopy) -> bool:
    """Return True if these names select all objects of a parcel, which can then be used as it is."""
    keys = set(saved.keys)
    named = {key for key in keys if any(matches(name, key) for name in names)}
    is_content = selection.content_filter([*named, *selection.list_namespace_keys(names)])
    return all(map(is_content, keys - named))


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
    managers = parcel.read_managers(packed)
    deletion = Deletion(
        DeletionMetadata([], notes=[vars(note) for note in parcel.read_notes(packed) if note.do]), parcel=packed
    )
    for script_name, body in parcel.read_bodies(packed):
        item = items[script_name]
        kind = plurals.get(item.id.kind) or _kind_in_etcd(item)
        body["metadata"] |= {"uid": item.uid, "ownerReferences": item.owners, "creationTimestamp": item.created}
        if item.managers in managers:
            body["metadata"]["managedFields"] = managers[item.managers]
        if script_name in applied:
            body["metadata"].setdefault("annotations", {})[LAST_APPLIED[-1]] = applied[script_name]
        if script_name in with_status:
            deletion.metadata.status_apart.setdefault(kind, {})[item.api_version.rpartition("/")[2]] = True
        if item.available:
            body["status"] = {AVAILABLE_FIELDS[item.id.kind]: item.available}
        if item.volume:
            deletion.metadata.policies[item.volume] = item.reclaim_policy
        key = _key_of(item, kind)
        deletion.objects[key] = _save(body, item)
        deletion.metadata.roots.append(key.decode("latin-1"))
    return deletion


def _key_of(item: ParcelItem, kind: str) -> bytes:
    plural, _, group = kind.partition(".")
    parts = ("/registry", group, _KEY_PATHS.get(kind, plural), item.id.namespace, item.id.name)
    return "/".join(filter(None, parts)).encode()


def _save(body: Json, item: ParcelItem) -> SavedObject:
    return SavedObject(zlib.compress(parcel.compact_json(body).encode(), 1), uid=item.uid)


def _kind_in_etcd(item: ParcelItem) -> str:
    """Return the name that the item's kind has in etcd's keys.

    A parcel lacks the plural of a custom kind, so the plural is guessed. It serves only to find an object by its name.
    """
    singular, dot, group = item.id.kind.lower().partition(".")
    plural = f"{singular}es" if singular.endswith(("s", "x", "ch", "sh")) else f"{singular}s"
    if singular.endswith("y") and not singular.endswith(("ay", "ey", "oy")):
        plural = f"{singular[:-1]}ies"
    return Resource(f"{kinds.find_built_in(singular) or plural}{dot}{group}", item.api_version).in_etcd
