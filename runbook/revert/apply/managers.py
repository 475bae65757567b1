"""Give the new objects their old field managers, which decide what the next server-side apply does. Pure.

An API server makes the creator the manager of every field. So they need a patch of their own, as in Velero.
"""

import json
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace

from runbook.plan.deployment_tools import KUBERNETES_MANAGERS
from runbook.revert.apply import work
from runbook.revert.apply.cluster_objects import ClusterObjects, LiveObject
from runbook.revert.merge.field_sets import Member, format_members, list_members
from runbook.revert.merge.marks import REVERT_MARK, RUNBOOK_MANAGER, is_pending, managers_of
from runbook.revert.parcel.item import ParcelItem
from runbook.revert.parcel.parcel import compact_json
from runbook.snapshots.etcd_files.objects.cleaning import LAST_APPLIED
from runbook.snapshots.etcd_files.objects.decoding import Json

_RUN_MANAGERS = ((RUNBOOK_MANAGER, "Update"), ("kubectl", "Update"))
"""`kubectl apply set-last-applied` takes no name."""
_LAST_APPLIED = tuple(f"f:{name}" for name in LAST_APPLIED)
_RARE_BELOW = 10
"""Below so many objects of one shape, the start of kubectl costs more than reading them."""


def is_edited_by_others(item: ParcelItem, live: LiveObject) -> bool:
    """Return True if somebody has written an object's content since a run has created it.

    The API server gives a manager a time whenever that manager changes a field. The restored managers have none,
    and an item's creator has the time of the creation.
    """
    for entry in live.get("metadata.managedFields") or ():
        is_own = (entry.get("manager"), entry.get("operation")) in _RUN_MANAGERS and not entry.get("subresource")
        is_creator = (entry.get("manager"), entry.get("operation")) == (item.creator, "Update")
        is_creation = is_creator and entry.get("time", "") <= live.get("metadata.creationTimestamp")
        is_automatic = entry.get("manager") in KUBERNETES_MANAGERS or set(entry.get("fieldsV1", ())) == {"f:status"}
        if entry.get("time") and not (is_own or is_creation or is_automatic or entry.get("subresource") == "status"):
            return True
    return False


def restore_changes(view: ClusterObjects) -> Iterator[work.ScriptChange]:
    """Yield the changes for the objects that this run has created, updated or completed."""
    alike: dict[str, list[LiveObject]] = defaultdict(list)
    quiet = {item.id for item in view.items if not item.available and "last-applied" not in item.digests}
    for item in view.items:
        live = view.find_lasting(item.id) if item.additions or item.change else view.find_created(item)
        if live and item.managers and is_pending(live.body):
            alike[compact_json(_merge(item, view.managers[item.managers], live))].append(live)
    rare = [(live, entries) for entries, objects in alike.items() if len(objects) < _RARE_BELOW for live in objects]
    rare = [(live, entries) for live, entries in rare if live.id in quiet]
    done = set()
    for batch in work.split_for_lanes(rare) if len(rare) > 1 else ():  # kubectl prints no list for a single object
        done |= {live.id for live, _ in batch}
        argument = "\x1f".join(f"{live.uid}\x1f{entries}" for live, entries in batch)
        yield work.change("manage", argument, [live for live, _ in batch])
    for entries, objects in alike.items():
        rest = [live for live in objects if live.id not in done]
        yield from work.patches(rest, {"metadata": {"managedFields": json.loads(entries)}}, "insist")


def undo_changes(view: ClusterObjects) -> Iterator[work.ScriptChange]:
    """Yield the changes that give the objects which a rollback has put back the managers from before the revert."""
    put_back = [replace(item, managers=item.replaced_managers) for item in view.items if item.change]
    return restore_changes(replace(view, items=put_back))


def _merge(item: ParcelItem, old: str, live: LiveObject) -> list[Json]:
    """Merge the object's old ``managedFields`` with those of the live object.

    Fields that others have written since the creation stay theirs. A reference to an owner is managed by its UID, so
    the old UIDs are replaced by the new ones.
    """
    if any(REVERT_MARK.keys() <= entry.get("fieldsV1", {}).keys() for entry in managers_of(live.body)):
        return hand_back_fields(json.loads(old), managers_of(live.body))
    uids = {(live_owner["kind"], live_owner["name"]): live_owner["uid"] for live_owner in live.owners}
    for owner in item.owners:
        old_uid = owner["uid"]
        new_uid = uids.get((owner["kind"], owner["name"]), old_uid)
        old = old.replace(f'\\"{old_uid}\\"', f'\\"{new_uid}\\"')
    entries = {_identity(entry): entry for entry in json.loads(old)}
    for entry in managers_of(live.body):
        if entry.get("operation") == "Apply":
            entries[_identity(entry)] = entry
        elif _identity(entry)[:2] not in _RUN_MANAGERS:
            entries.setdefault(_identity(entry), entry)
    return list(entries.values())


def hand_back_fields(old: list[Json], present: list[Json]) -> list[Json]:
    """Give the fields that an update has written their ``old`` managers. All other fields keep the ``present`` ones.

    The API server has made runbook the only manager of each field that the update has changed.
    """
    written: set[Member] = set()
    entries = {}
    members = {}
    for entry in present:
        fields = list_members(entry)
        if entry.get("manager") == RUNBOOK_MANAGER:
            written |= fields
            continue
        if _LAST_APPLIED in fields and _identity(entry)[:2] in _RUN_MANAGERS:
            # The map of annotations may have come back together with this annotation.
            of_run = fields & {_LAST_APPLIED, _LAST_APPLIED[:-1]}
            written |= of_run
            fields -= of_run
        entries[_identity(entry)] = entry
        members[_identity(entry)] = fields
    for entry in old:
        returned = {member for member in list_members(entry) if _is_within(member, written)}
        if returned and entry.get("manager") != RUNBOOK_MANAGER:
            entries.setdefault(_identity(entry), entry)
            members[_identity(entry)] = members.get(_identity(entry), set()) | returned
    merged = [{**entry, "fieldsV1": format_members(members[name])} for name, entry in entries.items() if members[name]]
    return merged or [{}]  # to an API server, an empty list means no change


def _is_within(member: Member, fields: set[Member]) -> bool:
    return any(member[:length] in fields for length in range(1, len(member) + 1))


def _identity(entry: Json) -> tuple[object, ...]:
    version = entry.get("apiVersion") if entry.get("operation") == "Update" else ""
    return entry.get("manager"), entry.get("operation"), entry.get("subresource"), version
