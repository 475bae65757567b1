"""Give the new objects their old field managers, which decide what the next server-side apply does. Pure.

An API server makes the creator the manager of every field. So they need a patch of their own, as in Velero.
"""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterator

from runbook.etcd_files.objects.decoding import Json
from runbook.undelete import work
from runbook.undelete.item import Item
from runbook.undelete.parcel import compact
from runbook.undelete.sight import Live, Sight

OWN = "runbook"
_OF_THE_RUN = ((OWN, "Update"), ("kubectl", "Update"))
"""`kubectl apply set-last-applied` takes no name."""
_FEW = 10
"""Below so many objects of one shape, the start of kubectl costs more than reading them."""
_TOGETHER = 200
"""So many of those objects then share one call."""


def of(body: Json) -> list[Json]:
    """Return an object's managers. Without their times, objects of one shape share one call of kubectl."""
    entries = body["metadata"].get("managedFields") or ()
    return [{name: value for name, value in one.items() if name != "time"} for one in entries]


def is_pending(body: Json) -> bool:
    """Return True if runbook manages fields of an object."""
    return any(one.get("manager") == OWN for one in of(body))


def restoring(seen: Sight) -> Iterator[work.Change]:
    """Yield the changes for this run's objects, and for the default ServiceAccounts that it has completed."""
    alike: dict[str, list[Live]] = defaultdict(list)
    quiet = {item.id for item in seen.items if not item.available and "last-applied" not in item.digests}
    for item in seen.items:
        live = seen.lasting(item.id) if item.additions else seen.own(item)
        if live and item.managers and is_pending(live.body):
            alike[compact(_merged(item, seen.managers[item.managers], live))].append(live)
    rare = [(live, entries) for entries, objects in alike.items() if len(objects) < _FEW for live in objects]
    rare = [(live, entries) for live, entries in rare if live.id in quiet]
    done = set()
    for start in range(0, len(rare) - 1, _TOGETHER):  # kubectl prints no list for a single object
        batch = rare[start : start + _TOGETHER]
        done |= {live.id for live, _ in batch}
        argument = "\x1f".join(f"{live.uid}\x1f{entries}" for live, entries in batch)
        yield work.change("manage", argument, [live for live, _ in batch])
    for entries, objects in alike.items():
        rest = [live for live in objects if live.id not in done]
        yield from work.patches(rest, {"metadata": {"managedFields": json.loads(entries)}}, "insist")


def _merged(item: Item, old: str, live: Live) -> list[Json]:
    """What others have written since the creation stays theirs. A reference to an owner is managed by its UID."""
    uids = {(one["kind"], one["name"]): one["uid"] for one in live.owners}
    for owner in item.owners:
        old_uid = owner["uid"]
        new_uid = uids.get((owner["kind"], owner["name"]), old_uid)
        old = old.replace(f'\\"{old_uid}\\"', f'\\"{new_uid}\\"')
    entries = {_identity(one): one for one in json.loads(old)}
    for one in of(live.body):
        if one.get("operation") == "Apply":
            entries[_identity(one)] = one
        elif _identity(one)[:2] not in _OF_THE_RUN:
            entries.setdefault(_identity(one), one)
    return list(entries.values())


def _identity(entry: Json) -> tuple[object, ...]:
    version = entry.get("apiVersion") if entry.get("operation") == "Update" else ""
    return entry.get("manager"), entry.get("operation"), entry.get("subresource"), version
