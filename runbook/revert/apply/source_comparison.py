"""Compare the cluster with what was lost. Each object is back, was made anew, differs, or is missing."""

from collections import Counter, defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, field

from runbook.base.text import list_briefly
from runbook.plan.step import Target
from runbook.revert.apply import cluster_objects
from runbook.revert.apply.cluster_objects import ClusterObjects
from runbook.revert.merge import marks
from runbook.revert.parcel.item import (
    POD,
    ObjectId,
    ParcelItem,
    addresses_of,
    annotations_digest,
    clean,
    controller_of,
    digests,
    id_of,
)
from runbook.snapshots.etcd_files.objects.decoding import Json


@dataclass
class SourceComparison:
    """All objects are by their names. ``differing`` says how, and quotes no value but an address or a volume."""

    restored: list[str] = field(default_factory=list)
    missing: list[str] = field(default_factory=list)
    differing: dict[str, str] = field(default_factory=dict)
    differing_created: list[str] = field(default_factory=list)
    """Those of them that the run has created."""
    unmanaged: list[str] = field(default_factory=list)
    """These lack their old field managers."""

    def differences(self) -> str:
        """Return the first differences, for a message."""
        return list_briefly(f"{name} ({how})" for name, how in self.differing.items())


def compare(
    view: ClusterObjects, items: Iterable[ParcelItem], ask: cluster_objects.Ask, target: Target
) -> SourceComparison:
    """Read these objects page by page. Raises ParseError.

    Parts are their controllers' to change. A Helm revision that the run has not added is a task, and is not missing.
    """
    withheld = {item.id for item in view.items if item.is_helm_revision and item.script_name not in view.created}
    unseen = {item.id: item for item in items if not (item.part or item.id in withheld)}
    comparison = SourceComparison()
    replaced_uids = {item.uid for item in view.items if item.script_name in view.created}
    owner_uids: dict[str, set[str]] = {}
    for resource, path in find_lists(view, unseen.values()):
        for body in cluster_objects.list_objects(ask, target, path):
            metadata = body["metadata"]
            if id_of(body) not in unseen or metadata.get("deletionTimestamp"):
                continue
            item = unseen.pop(id_of(body))
            owner_uids[str(item.id)] = {owner["uid"] for owner in metadata.get("ownerReferences") or ()}
            uid = metadata.get("uid", "")
            if uid != item.uid:
                replaced_uids.add(item.uid)
            _compare_object(comparison, item, body, resource, is_created=uid == view.created.get(item.script_name))
    for name, uids in owner_uids.items():
        if uids & replaced_uids:
            comparison.differing[name] = "it points to its deleted owner, so Kubernetes may still delete it"
    comparison.restored = [name for name in comparison.restored if name not in comparison.differing]
    comparison.missing = [str(object_id) for object_id in unseen]
    return comparison


def find_lists(view: ClusterObjects, items: Iterable[ParcelItem]) -> list[tuple[cluster_objects.Resource, str]]:
    """Return the resource and the path of each list that is needed to see these items."""
    namespaces_by_kind: dict[tuple[str, str], set[str]] = defaultdict(set)
    for item in items:
        if item.id.kind in view.served:
            namespaces_by_kind[item.id.kind, item.api_version].add(item.id.namespace)
    lists = []
    for (kind, version), namespaces in namespaces_by_kind.items():
        resource = view.served[kind]._replace(api_version=version)
        namespace = namespaces.pop() if len(namespaces) == 1 else ""
        lists.append((resource, resource.path(namespace)))
    return lists


def _compare_object(
    comparison: SourceComparison, item: ParcelItem, body: Json, resource: cluster_objects.Resource, *, is_created: bool
) -> None:
    """Add one object to the comparison. This strips its ``body``."""
    name = str(item.id)
    if is_created and item.managers and marks.is_pending(body):
        comparison.unmanaged.append(name)
    owners = {(owner["kind"], owner["name"]) for owner in body["metadata"].get("ownerReferences") or ()}
    is_detached = not is_created and any((owner["kind"], owner["name"]) not in owners for owner in item.owners)
    clean(resource.in_etcd, body)
    difference = _describe_difference(item, body, is_created=is_created)
    if not difference and not is_detached:
        comparison.restored.append(name)
        return
    comparison.differing[name] = difference or "owners"
    if is_created:
        comparison.differing_created.append(name)


def _describe_difference(item: ParcelItem, body: Json, *, is_created: bool) -> str:
    if item.addresses and item.addresses != addresses_of(body):
        return f"has {list_briefly(addresses_of(body))} instead of {list_briefly(item.addresses)}"
    if item.volume:
        volume = body.get("spec", {}).get("volumeName")
        if volume != item.volume:
            actual = f"pv/{volume}" if volume else "no volume"
            return f"has {actual} instead of pv/{item.volume}"
    fields = sorted({name for name, _ in digests(body).items() ^ item.digests.items()})
    if not is_created and item.annotations not in ("", annotations_digest(body)):
        fields.append("annotations")
    return list_briefly(fields)


def find_not_recreated(view: ClusterObjects) -> list[ParcelItem]:
    """Return what a controller should have by now, and has not. A new name may stand in for an old one."""
    awaited = [*view.expected, *(item for item in view.items if item.part)]
    known = {item.id for item in (*awaited, *view.items)}
    others = (live for live in view.live.values() if live.id not in known and view.find_lasting(live.id))
    spare = Counter(_slot(live.id, live.owners) for live in others)
    missing = []
    for item in awaited:
        if view.find_lasting(item.id):
            continue
        slot = _slot(item.id, item.owners)
        if spare[slot] and item.owners and (item.id.kind == POD or not item.part):
            spare[slot] -= 1
        else:
            missing.append(item)
    return missing


def _slot(object_id: ObjectId, owners: list[Json]) -> tuple[object, ...]:
    controller = controller_of(owners)
    name = "" if controller.get("kind") == POD else controller.get("name")  # the pod may have a new name itself
    return object_id.kind, object_id.namespace, controller.get("kind"), name
