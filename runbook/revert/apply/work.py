"""What is left to do in each step, from a look at the cluster. A step is done when nothing is left. Pure."""

import json
import math
from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from runbook.base.pasting import format_command
from runbook.base.text import list_briefly
from runbook.revert.apply import volumes
from runbook.revert.apply.cluster_objects import ClusterObjects, LiveObject
from runbook.revert.apply.volumes import VolumeFate
from runbook.revert.merge import erasure
from runbook.revert.parcel.item import (
    API_SERVICE,
    CRON_JOB,
    JOB,
    NAMESPACE,
    POD,
    ObjectId,
    ParcelItem,
    controller_of,
    kind_with_group,
)
from runbook.revert.parcel.parcel import ObjectForm, compact_json
from runbook.snapshots.etcd_files.objects.controlled import has_ended
from runbook.snapshots.etcd_files.objects.decoding import Json
from runbook.snapshots.etcd_files.objects.order import Wave

_LANES = 8
"""``change.sh`` works on so many lines at once."""
_SMALLEST_SHARE = 50
"""For fewer objects, the start of another kubectl is not worth its cost."""
_LARGEST_SHARE = 250


class ScriptChange(NamedTuple):
    """A line for ``change.sh``, and the first object that it concerns."""

    first_object: ObjectId
    line: str


def split_for_lanes[Element](objects: Sequence[Element]) -> Iterator[Sequence[Element]]:
    """Yield shares of equal size, so that the lanes end together. Each kubectl sends one request at a time."""
    turns = math.ceil(len(objects) / (_LANES * _LARGEST_SHARE))
    count = min(turns * _LANES, max(1, len(objects) // _SMALLEST_SHARE))
    for share in range(count):
        yield objects[share * len(objects) // count : (share + 1) * len(objects) // count]


def patches(objects: Sequence[LiveObject], patch: Json, verb: str = "patch") -> Iterator[ScriptChange]:
    """Yield the changes that give many objects one patch."""
    return (_patch(share, patch, verb) for share in split_for_lanes(objects))


def _patch(objects: Sequence[LiveObject], patch: Json, verb: str = "patch") -> ScriptChange:
    return change(verb, compact_json(patch), objects)


def change(verb: str, argument: str, objects: Sequence[LiveObject]) -> ScriptChange:
    """Return one line for these objects."""
    references = (
        {
            "apiVersion": live.get("apiVersion"),
            "kind": live.get("kind"),
            "metadata": {"namespace": live.id.namespace, "name": live.id.name},
        }
        for live in objects
    )
    return ScriptChange(objects[0].id, f"{verb}\t{argument}\t{''.join(map(compact_json, references))}\n")


def deletion(
    view: ClusterObjects, live: LiveObject, verb: str = "delete", *, exact_version: bool = False
) -> ScriptChange:
    """Return the line that deletes an object only if it still has this UID and, if asked, this resourceVersion."""
    preconditions = {"uid": live.uid}
    if exact_version:
        preconditions["resourceVersion"] = live.get("metadata.resourceVersion")
    options = {
        "apiVersion": "v1",
        "kind": "DeleteOptions",
        "propagationPolicy": "Background",
        "preconditions": preconditions,
    }
    path = view.served[live.id.kind].path(live.id.namespace, live.id.name)
    return ScriptChange(live.id, f"{verb}\t{path}\t{compact_json(options)}\n")


def retain_changes(view: ClusterObjects) -> Iterator[ScriptChange]:
    """Yield the change that keeps the volumes' data."""
    if released := volumes.find_endangered(view):
        yield _patch(released, {"spec": {"persistentVolumeReclaimPolicy": erasure.RETAIN}})


def free_changes(view: ClusterObjects) -> Iterator[ScriptChange]:
    """Yield the change that lets the volumes bind again. The claim's name stays, so no other claim can take one."""
    if released := [
        view.live[volumes.volume_of(item)] for item, fate in volumes.fates(view) if fate is VolumeFate.WAITS
    ]:
        yield _patch(released, {"spec": {"claimRef": {"uid": None, "resourceVersion": None}}})


def binding_changes(view: ClusterObjects) -> Iterator[ScriptChange]:
    """Yield the changes that bind the volumes to their surviving claims.

    Such a claim is Lost, and Kubernetes binds it again only to a volume that has the claim's UID.
    """
    for volume, claim in volumes.find_surviving_claims(view):
        if view.find_lasting(volume.id) and not volume.get("spec.claimRef.uid"):
            yield _patch([volume], {"spec": {"claimRef": {"uid": claim.uid}}})


def link_changes(view: ClusterObjects) -> Iterator[ScriptChange]:
    """Yield the changes of all references by UID: to owners, and from a volume to its claim."""
    yield from binding_changes(view)
    yield from owner_changes(view)


def describe_pending_deletions(view: ClusterObjects) -> str:
    """Return which objects are not gone yet, and what holds them; "" if there is none."""
    dying = [view.live[item.id] for item in view.items if item.id in view.live and not view.find_lasting(item.id)]
    if not dying:
        return ""
    blockers = [f"the finalizer {name} of {live.id}" for live in dying for name in live.finalizers]
    conditions = (
        condition for live in dying if live.id.kind == NAMESPACE for condition in live.get("status.conditions") or ()
    )
    blockers += [f"{_kubectl_name(live)}, which does not answer" for live in find_silent_apis(view)]
    explained = "NamespaceDeletionDiscoveryFailure" if find_silent_apis(view) else ""
    blockers += [
        condition.get("message", "")
        for condition in conditions
        if condition.get("status") == "True" and condition.get("type") != explained
    ]
    message = f"the deletion of {list_briefly((live.id for live in dying), 3)} has not finished"
    return f"{message}; it waits for: {list_briefly(blockers)}" if blockers else message


def find_silent_apis(view: ClusterObjects) -> list[LiveObject]:
    """Return the aggregated APIs that hold the deletion of a namespace: Kubernetes cannot list their objects in it."""
    namespaces = (item.id for item in view.items if item.id.kind == NAMESPACE and item.id in view.live)
    dying = {namespace.name for namespace in namespaces if not view.find_lasting(namespace)}
    silent = []
    for api in view.of_kind(API_SERVICE) if dying else ():
        is_down = any(condition.get("status") == "False" for condition in api.get("status.conditions") or ())
        if is_down or api.get("spec.service.namespace") in dying:
            silent.append(api)
    return silent


def advise_on_pending_deletions(view: ClusterObjects, kubeconfig: str) -> str:
    """Return what somebody must do before a deletion can end; "" if nothing is known."""
    advice = (describe_setting_aside(view, kubeconfig), volumes.describe_held_volumes(view, kubeconfig))
    return "; ".join(filter(None, advice))


def describe_setting_aside(view: ClusterObjects, kubeconfig: str) -> str:
    """Return how to let the deletion end without those APIs; "" if there are none."""
    names = [_kubectl_name(api) for api in find_silent_apis(view)]
    if not names:
        return ""
    kubectl = format_command(t"kubectl --kubeconfig={kubeconfig}")
    file = "apiservices.yaml"
    # If the command is typed again, `get` fails. It must not empty the only copy.
    save = format_command(t"{kubectl:shell} get {names} -o yaml > {file}.new && mv -b {file}.new {file}")
    aside = format_command(t"{save:shell} && {kubectl:shell} delete -f {file}")
    return f"save and remove the APIService: `{aside}`; after the run, put it back: `{kubectl} create -f {file}`"


def _kubectl_name(api: LiveObject) -> str:
    return f"apiservice/{api.id.name}"


def to_create(view: ClusterObjects) -> list[ParcelItem]:
    """Return the items that are missing, or this run's. A workload that somebody else has made gets no old parts."""
    wanted = {item.id: item for item in view.items if view.find_created(item) or not view.find_lasting(item.id)}

    def has_controller(item: ParcelItem) -> bool:
        if not item.part:
            return True
        controller = wanted.get(owner_ids(item, controller_of(item.owners))[0])
        # Once the controller runs, it may have removed the part on purpose.
        return bool(controller and not view.find_created(controller) and has_controller(controller))

    return list(filter(has_controller, wanted.values()))


def creation_list(view: ClusterObjects, *, partial: bool) -> str:
    """Return the list for ``create.sh``. It has this run's objects too, whose status may be missing.

    Custom resources and bare pods get a second turn, because their webhook may be among the workloads. A workload in
    a rollout needs its parts, or it would start the newest version on the data of a former one.
    """
    empty = {item.id for item, fate in volumes.fates(view) if fate is VolumeFate.DELETED}
    lines = []
    items = to_create(view)
    parts: dict[str, list[str]] = defaultdict(list)
    for item in items:
        if item.part and partial:
            parts[controller_of(item.owners)["uid"]].append(item.script_name)
    waves = list(Wave)
    turns = [*waves[: Wave.DAEMONS.place], Wave.CUSTOM, Wave.PODS, *waves[Wave.DAEMONS.place :]]
    for turn, wave in enumerate(turns):
        may_fail = partial or wave in turns[turn + 1 :]
        if wave is Wave.DAEMONS:
            lines += [f"ready\t{item.script_name}\t{item.ready_for}\n" for item in items if item.ready_for]
        if wave is Wave.CLAIM_LIMITS and any(item.wave == wave for item in items):
            lines += [f"bound\t{item.script_name}\t0\n" for item in items if item.over_limit and item.volume]
        tag = f"wave{turn}?" if may_fail else f"wave{turn}"
        for item in items:
            if item.wave != wave:
                continue
            form = ObjectForm.NEW_VOLUME if item.id in empty else ObjectForm.EXACT
            needs = parts[item.uid] if item.outdated or item.current_revision else []
            lines.append("\t".join((tag, item.script_name, form, *needs)) + "\n")
    return "".join(lines)


def service_account_changes(view: ClusterObjects) -> Iterator[ScriptChange]:
    """Yield what the default ServiceAccounts lack that a controller has created. No value is overwritten."""
    for item in view.items:
        account = view.find_lasting(item.id)
        if account and account.uid != item.uid and (patch := _patch_for_missing(item.additions, account.body)):
            patch.setdefault("metadata", {})["resourceVersion"] = account.get("metadata.resourceVersion")
            yield _patch([account], patch)


def _patch_for_missing(wanted: Json, present: Json) -> Json:
    patch: Json = {}
    for name, value in wanted.items():
        if present.get(name) is None:
            patch[name] = value
        elif isinstance(value, dict) and (inner := _patch_for_missing(value, present[name])):
            patch[name] = inner
        elif isinstance(value, list) and (missing := [element for element in value if element not in present[name]]):
            patch[name] = [*present[name], *missing]
    return patch


def owner_ids(item: ParcelItem, reference: Json) -> list[ObjectId]:
    """Return where an owner may be: a reference does not say whether its kind has namespaces."""
    return [ObjectId(kind_with_group(reference), namespace, reference["name"]) for namespace in (item.id.namespace, "")]


def owner_changes(view: ClusterObjects) -> Iterator[ScriptChange]:
    """Yield the changes that point the objects to their owners. An old UID would get them deleted."""
    alike: dict[str, list[LiveObject]] = defaultdict(list)
    for item in view.items:
        if item.part and item.id.kind == POD:  # it may go at any time
            continue
        if (created := view.find_created(item)) and (missing := list(_missing_owners(view, item, created))):
            alike[compact_json([*created.owners, *missing])].append(created)
        elif (survivor := view.find_lasting(item.id)) and survivor.uid == item.uid:
            yield from _repoint_survivor(view, item, survivor)
    for owners, objects in alike.items():
        yield from patches(objects, {"metadata": {"ownerReferences": json.loads(owners)}})


def _repoint_survivor(view: ClusterObjects, item: ParcelItem, survivor: LiveObject) -> Iterator[ScriptChange]:
    """Yield a patch that gives a surviving object the new UIDs of its owners, if they have changed.

    The garbage collector has not reached the object yet. The patch contains the object's UID, so that the API server
    refuses to patch a successor of the same name.
    """
    new_uids = {
        reference["uid"]: owner.uid
        for reference in item.owners
        for owner in filter(None, map(view.find_lasting, owner_ids(item, reference)))
    }
    owners = [
        {**survivor_owner, "uid": new_uids.get(survivor_owner["uid"], survivor_owner["uid"])}
        for survivor_owner in survivor.owners
    ]
    if owners != survivor.owners:
        yield _patch([survivor], {"metadata": {"uid": survivor.uid, "ownerReferences": owners}})


def status_changes(view: ClusterObjects) -> Iterator[ScriptChange]:
    """Yield what controllers know only from their own status: a held-back revision, and a CronJob's running Jobs."""
    running: dict[ObjectId, list[Json]] = defaultdict(list)
    for item in view.items:
        created = view.find_created(item)
        if not created:
            continue
        if item.current_revision not in ("", created.get("status.currentRevision")):
            if (created.get("status.updatedReplicas") or 0) < (created.get("spec.replicas") or 0):
                yield _patch([created], {"status": {"currentRevision": item.current_revision}}, "status")
        elif item.id.kind == JOB and not has_ended("jobs", created.body):
            job = {"apiVersion": item.api_version, "kind": "Job", "namespace": item.id.namespace, "name": item.id.name}
            cron_job = ObjectId(CRON_JOB, item.id.namespace, controller_of(created.owners).get("name", ""))
            running[cron_job].append(job | {"uid": created.uid})
    for schedule in filter(None, map(view.find_lasting, running)):
        active = schedule.get("status.active") or []
        if unlisted := [
            job for job in running[schedule.id] if all(job["uid"] != active_job.get("uid") for active_job in active)
        ]:
            yield _patch([schedule], {"status": {"active": [*active, *unlisted]}}, "status")


def _missing_owners(view: ClusterObjects, item: ParcelItem, created: LiveObject) -> Iterator[Json]:
    adopted = any(current.get("controller") for current in created.owners)
    for reference in item.owners:
        if adopted and reference.get("controller"):
            continue
        for owner in filter(None, map(view.find_lasting, dict.fromkeys(owner_ids(item, reference)))):
            if all(current["uid"] != owner.uid for current in created.owners):
                yield {**reference, "uid": owner.uid}
