"""What is left to do in each step, from a look at the cluster. A step is done when nothing is left. Pure."""

from __future__ import annotations

import json
import shlex
from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from runbook.etcd_files.objects.controlled import has_ended
from runbook.etcd_files.objects.decoding import Json
from runbook.etcd_files.objects.order import Wave
from runbook.undelete import volumes
from runbook.undelete.item import (
    API_SERVICE,
    CRON_JOB,
    JOB,
    NAMESPACE,
    POD,
    Id,
    Item,
    controller_of,
    kind_with_group,
    some,
)
from runbook.undelete.parcel import Form, compact
from runbook.undelete.sight import Live, Sight
from runbook.undelete.volumes import Fate

_AT_ONCE = 250


class Change(NamedTuple):
    """A line for ``change.sh``, and the first object that it concerns."""

    of: Id
    line: str


def patches(objects: Sequence[Live], patch: Json, verb: str = "patch") -> Iterator[Change]:
    """Yield the changes that give many objects one patch."""
    return (_patch(objects[start : start + _AT_ONCE], patch, verb) for start in range(0, len(objects), _AT_ONCE))


def _patch(objects: Sequence[Live], patch: Json, verb: str = "patch") -> Change:
    return change(verb, compact(patch), objects)


def change(verb: str, argument: str, objects: Sequence[Live]) -> Change:
    """Return one line for these objects."""
    named = (
        {
            "apiVersion": one.get("apiVersion"),
            "kind": one.get("kind"),
            "metadata": {"namespace": one.id.namespace, "name": one.id.name},
        }
        for one in objects
    )
    return Change(objects[0].id, f"{verb}\t{argument}\t{''.join(map(compact, named))}\n")


def retaining(seen: Sight) -> Iterator[Change]:
    """Yield the change that keeps the volumes' data."""
    if found := volumes.endangered(seen):
        yield _patch(found, {"spec": {"persistentVolumeReclaimPolicy": volumes.RETAIN}})


def freeing(seen: Sight) -> Iterator[Change]:
    """Yield the change that lets the volumes bind again. The claim's name stays, so no other claim can take one."""
    if found := [seen.live[volumes.volume_of(item)] for item, fate in volumes.fates(seen) if fate is Fate.WAITS]:
        yield _patch(found, {"spec": {"claimRef": {"uid": None, "resourceVersion": None}}})


def still_deleting(seen: Sight) -> str:
    """Return which objects are not gone yet, and what holds them; "" if there is none."""
    dying = [seen.live[item.id] for item in seen.items if item.id in seen.live and not seen.lasting(item.id)]
    if not dying:
        return ""
    held = [f"the finalizer {name} of {one.id}" for one in dying for name in one.finalizers]
    conditions = (it for one in dying if one.id.kind == NAMESPACE for it in one.get("status.conditions") or ())
    held += [f"{_typed(one)}, which does not answer" for one in silent_apis(seen)]
    explained = "NamespaceDeletionDiscoveryFailure" if silent_apis(seen) else ""
    held += [it.get("message", "") for it in conditions if it.get("status") == "True" and it.get("type") != explained]
    said = f"the deletion of {some((one.id for one in dying), 3)} is not over"
    return f"{said}; it waits for: {some(held)}" if held else said


def silent_apis(seen: Sight) -> list[Live]:
    """Return the aggregated APIs that hold the deletion of a namespace: Kubernetes cannot list their objects in it."""
    spaces = (item.id for item in seen.items if item.id.kind == NAMESPACE and item.id in seen.live)
    dying = {one.name for one in spaces if not seen.lasting(one)}
    found = []
    for api in seen.of_kind(API_SERVICE) if dying else ():
        is_down = any(one.get("status") == "False" for one in api.get("status.conditions") or ())
        if is_down or api.get("spec.service.namespace") in dying:
            found.append(api)
    return found


def setting_aside(seen: Sight, kubeconfig: str) -> str:
    """Return how to let the deletion end without those APIs; "" if there are none."""
    names = shlex.join(map(_typed, silent_apis(seen)))
    if not names:
        return ""
    kubectl = shlex.join(("kubectl", f"--kubeconfig={kubeconfig}"))
    file = "apiservices.yaml"
    aside = f"{kubectl} get {names} -o yaml > {file} && {kubectl} delete -f {file}"
    return f"set the APIService aside: `{aside}`; after the run, put it back: `{kubectl} create -f {file}`"


def _typed(api: Live) -> str:
    return f"apiservice/{api.id.name}"


def to_create(seen: Sight) -> list[Item]:
    """Return the items that are missing, or this run's. A workload that somebody else has made gets no old parts."""
    wanted = {item.id: item for item in seen.items if seen.own(item) or not seen.lasting(item.id)}

    def has_controller(item: Item) -> bool:
        if not item.part:
            return True
        controller = wanted.get(owner_ids(item, controller_of(item.owners))[0])
        # Once the controller runs, it may have removed the part on purpose.
        return bool(controller and not seen.own(controller) and has_controller(controller))

    return list(filter(has_controller, wanted.values()))


def creating(seen: Sight, *, partial: bool) -> str:
    """Return the list for ``create.sh``. It has this run's objects too, whose status may be missing.

    Custom resources and bare pods get a second turn, because their webhook may be among the workloads. A workload in
    a rollout needs its parts, or it would start the newest version on the data of a former one.
    """
    empty = {item.id for item, fate in volumes.fates(seen) if fate is Fate.DELETED}
    lines = []
    items = to_create(seen)
    parts: dict[str, list[str]] = defaultdict(list)
    for item in items:
        if item.part and partial:
            parts[controller_of(item.owners)["uid"]].append(item.word)
    waves = list(Wave)
    turns = [*waves[: Wave.DAEMONS.place], Wave.CUSTOM, Wave.PODS, *waves[Wave.DAEMONS.place :]]
    for turn, wave in enumerate(turns):
        may_fail = partial or wave in turns[turn + 1 :]
        if wave is Wave.DAEMONS:
            lines += [f"ready\t{item.word}\t{item.ready_for}\n" for item in items if item.ready_for]
        if wave is Wave.CLAIM_LIMITS and any(item.wave == wave for item in items):
            lines += [f"bound\t{item.word}\t0\n" for item in items if item.over_limit and item.volume]
        tag = f"wave{turn}?" if may_fail else f"wave{turn}"
        for item in items:
            if item.wave != wave:
                continue
            form = Form.NEW_VOLUME if item.id in empty else Form.EXACT
            needs = parts[item.uid] if item.outdated or item.current_revision else []
            lines.append("\t".join((tag, item.word, form, *needs)) + "\n")
    return "".join(lines)


def completing(seen: Sight) -> Iterator[Change]:
    """Yield what the default ServiceAccounts lack that a controller has created. No value is overwritten."""
    for item in seen.items:
        account = seen.lasting(item.id)
        if account and account.uid != item.uid and (patch := _lacking(item.additions, account.body)):
            patch.setdefault("metadata", {})["resourceVersion"] = account.get("metadata.resourceVersion")
            yield _patch([account], patch)


def _lacking(wanted: Json, has: Json) -> Json:
    patch: Json = {}
    for name, value in wanted.items():
        if has.get(name) is None:
            patch[name] = value
        elif isinstance(value, dict) and (inner := _lacking(value, has[name])):
            patch[name] = inner
        elif isinstance(value, list) and (more := [one for one in value if one not in has[name]]):
            patch[name] = [*has[name], *more]
    return patch


def owner_ids(item: Item, reference: Json) -> list[Id]:
    """Return where an owner may be: a reference does not say whether its kind has namespaces."""
    return [Id(kind_with_group(reference), namespace, reference["name"]) for namespace in (item.id.namespace, "")]


def linking(seen: Sight) -> Iterator[Change]:
    """Yield the changes that point the objects to their owners. An old UID would get them deleted."""
    alike: dict[str, list[Live]] = defaultdict(list)
    for item in seen.items:
        if item.part and item.id.kind == POD:  # it may go at any time
            continue
        if (own := seen.own(item)) and (more := list(_unlinked(seen, item, own))):
            alike[compact([*own.owners, *more])].append(own)
        elif (survivor := seen.lasting(item.id)) and survivor.uid == item.uid:
            yield from _rescuing(seen, item, survivor)
    for owners, objects in alike.items():
        yield from patches(objects, {"metadata": {"ownerReferences": json.loads(owners)}})


def _rescuing(seen: Sight, item: Item, survivor: Live) -> Iterator[Change]:
    """The garbage collector has not reached it yet. With the UID, the API server refuses to patch a successor."""
    new = {
        reference["uid"]: owner.uid
        for reference in item.owners
        for owner in filter(None, map(seen.lasting, owner_ids(item, reference)))
    }
    owners = [{**one, "uid": new.get(one["uid"], one["uid"])} for one in survivor.owners]
    if owners != survivor.owners:
        yield _patch([survivor], {"metadata": {"uid": survivor.uid, "ownerReferences": owners}})


def reminding(seen: Sight) -> Iterator[Change]:
    """Yield what controllers know only from their own status: a held-back revision, and a CronJob's running Jobs."""
    running: dict[Id, list[Json]] = defaultdict(list)
    for item in seen.items:
        own = seen.own(item)
        if not own:
            continue
        if item.current_revision not in ("", own.get("status.currentRevision")):
            if (own.get("status.updatedReplicas") or 0) < (own.get("spec.replicas") or 0):
                yield _patch([own], {"status": {"currentRevision": item.current_revision}}, "status")
        elif item.id.kind == JOB and not has_ended("jobs", own.body):
            job = {"apiVersion": item.api_version, "kind": "Job", "namespace": item.id.namespace, "name": item.id.name}
            cron_job = Id(CRON_JOB, item.id.namespace, controller_of(own.owners).get("name", ""))
            running[cron_job].append(job | {"uid": own.uid})
    for schedule in filter(None, map(seen.lasting, running)):
        active = schedule.get("status.active") or []
        if more := [job for job in running[schedule.id] if all(job["uid"] != one.get("uid") for one in active)]:
            yield _patch([schedule], {"status": {"active": [*active, *more]}}, "status")


def _unlinked(seen: Sight, item: Item, own: Live) -> Iterator[Json]:
    adopted = any(one.get("controller") for one in own.owners)
    for reference in item.owners:
        if adopted and reference.get("controller"):
            continue
        for owner in filter(None, map(seen.lasting, dict.fromkeys(owner_ids(item, reference)))):
            if all(one["uid"] != owner.uid for one in own.owners):
                yield {**reference, "uid": owner.uid}
