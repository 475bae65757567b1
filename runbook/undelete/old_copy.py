"""Read a kept copy of 0.4.0, which is a parcel, as a deletion."""

from __future__ import annotations

import zlib

from runbook.etcd_files.objects.cleaning import LAST_APPLIED
from runbook.model import kinds
from runbook.undelete import parcel
from runbook.undelete.deletion import About, Deletion, Saved
from runbook.undelete.item import AVAILABLE, Item
from runbook.undelete.sight import Resource

_PLACES = {"services": "services/specs", "endpoints": "services/endpoints", "nodes": "minions"}


def as_deletion(packed: bytes) -> Deletion:
    """Put back what the parcel has taken out of the objects. It does not say with which of them the deletion began."""
    items = {item.word: item for item in parcel.items(packed)}
    plurals = {item.defines: item.id.name for item in items.values() if item.defines}
    applied, with_status = dict(parcel.requests(packed, "applied")), dict(parcel.requests(packed, "status"))
    found = Deletion(About([], notes=[vars(note) for note in parcel.notes(packed) if note.do]), parcel=packed)
    for word, body in parcel.bodies(packed):
        item = items[word]
        kind = plurals.get(item.id.kind) or _kind_in_etcd(item)
        body["metadata"] |= {"uid": item.uid, "ownerReferences": item.owners, "creationTimestamp": item.created}
        if word in applied:
            body["metadata"].setdefault("annotations", {})[LAST_APPLIED[-1]] = applied[word]
        if word in with_status:
            found.about.status_apart.setdefault(kind, {})[item.api_version.rpartition("/")[2]] = True
        if item.available:
            body["status"] = {AVAILABLE[item.id.kind]: item.available}
        if item.volume:
            found.about.policies[item.volume] = item.reclaim_policy
        plural, _, group = kind.partition(".")
        parts = ("/registry", group, _PLACES.get(kind, plural), item.id.namespace, item.id.name)
        key = "/".join(filter(None, parts)).encode()
        found.objects[key] = Saved(zlib.compress(parcel.compact(body).encode(), 1), uid=item.uid)
        found.about.roots.append(key.decode("latin-1"))
    return found


def _kind_in_etcd(item: Item) -> str:
    """A parcel lacks the plural of a custom kind. It only serves to find an object by its name."""
    word, dot, group = item.id.kind.lower().partition(".")
    plural = f"{word}es" if word.endswith(("s", "x", "ch", "sh")) else f"{word}s"
    if word.endswith("y") and not word.endswith(("ay", "ey", "oy")):
        plural = f"{word[:-1]}ies"
    return Resource(f"{kinds.built_in(word) or plural}{dot}{group}", item.api_version, True).in_etcd
