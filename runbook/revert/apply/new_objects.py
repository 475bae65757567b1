"""Which of the objects that a change has created a revert may delete, and why the others stay. Pure.

The rule is asked twice: about etcd's data before the question, and about the API server's answers before the deletion.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from enum import Enum

from runbook.base.text import list_briefly
from runbook.plan import note_ids
from runbook.revert.apply import deletion_advice
from runbook.revert.merge import authorship
from runbook.revert.parcel import helm, references
from runbook.revert.parcel.item import (
    API_SERVICE,
    JOB,
    POD,
    SERVICE,
    STATEFUL_SET,
    WEBHOOKS,
    ObjectId,
    controller_of,
    id_of,
    is_gate,
)
from runbook.revert.parcel.parcel import ParcelNote
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.controlled import has_ended
from runbook.snapshots.etcd_files.objects.decoding import Json

_MARKS = {
    "helm.sh/resource-policy": ("keep",),
    "argocd.argoproj.io/sync-options": ("prune=false", "prune=confirm", "delete=false", "delete=confirm"),
    "kustomize.toolkit.fluxcd.io/prune": ("disabled",),
    "kapp.k14s.io/delete-strategy": ("orphan",),
    "cli-utils.sigs.k8s.io/on-remove": ("keep",),
    "client.lifecycle.config.k8s.io/deletion": ("detach",),
}
"""The annotations and labels that tell a deployment tool not to delete an object, with their values."""
INGRESS = "Ingress.networking.k8s.io"
_KINDS_WITH_ADDRESS = ("Ingress", "Gateway")
_CLASSES = {"priorityClassName": "PriorityClass.scheduling.k8s.io", "runtimeClassName": "RuntimeClass.node.k8s.io"}
_JOB_FINALIZER = "batch.kubernetes.io/job-tracking"
_IF_MISTAKE = "delete them yourself if they are part of the mistake"


class Stay(Enum):
    """Why a new object is not deleted, and what a person can do then."""

    HAS_DATA = ("Kubernetes would erase data with them", "keep them until you know that nobody needs that data")
    BESIDE_DATA = (
        "the change has also created an object that has data",
        "delete them yourself once you know that nobody needs that data",
    )
    FINALIZER = ("they have a finalizer", f"find out what the finalizer removes, and then {_IF_MISTAKE}")
    MARKED = ("a mark such as Helm's `keep` or Argo CD's `Prune=false` protects them", _IF_MISTAKE)
    ADDRESS = ("their addresses could not come back", _IF_MISTAKE)
    RUNNING = ("these Jobs have not finished", _IF_MISTAKE)
    HELM_RECORD = ("they are Helm's records", "delete them yourself if Helm should forget these revisions")
    REPLACEMENT = ("they replace deleted objects of the same names", _IF_MISTAKE)
    OTHER_UID = ("somebody has deleted them and created them again since", _IF_MISTAKE)
    EDITED = ("somebody has changed them since", "delete them yourself if nobody needs those changes")
    DEPENDENTS = (
        "Kubernetes would delete other objects with them",
        "look for objects that name them in their ownerReferences before you delete them",
    )
    IN_USE = ("a workload, an Ingress or a binding refers to them", "delete them yourself once nothing refers to them")
    WEBHOOK_STAYS = (
        "a new webhook or APIService stays, and may need them",
        "delete them yourself after that webhook or APIService",
    )
    UNREADABLE = (
        "runbook cannot read some objects that may depend on them",
        "delete them yourself once you know that nothing needs them",
    )
    UNFINISHED = ("another part of the revert is not done", "delete them yourself once that part is done")


_WITHOUT_COMMAND = (Stay.HAS_DATA, Stay.DEPENDENTS, Stay.IN_USE, Stay.UNREADABLE)
"""The deletion of these would harm other objects, so it is not offered for pasting."""


def find_reasons_to_stay(
    new: Sequence[Json], neighbours: Iterable[Json], known: Mapping[ObjectId, Stay]
) -> dict[ObjectId, Stay]:
    """Return why each of the ``new`` objects stays, if it does. ``known`` has the reasons that no object shows.

    ``neighbours`` must include their dependents, and the workloads and bindings that remain after the revert.
    """
    new_by_id = {id_of(body): body for body in new}
    everything = [*new, *(body for body in neighbours if id_of(body) not in new_by_id)]
    owner_uids = deletion_advice.find_owners_of_data(everything)
    if reasons := keep_all_for_data(new, owner_uids):
        return reasons
    reasons = {name: reason for name, body in new_by_id.items() if (reason := _find_own_reason(body))} | dict(known)
    dependents = _group_by_owner(everything)
    # An object that stays keeps its owners, and all that it refers to.
    while True:
        leaving = {name: body for name, body in new_by_id.items() if name not in reasons}
        if not (further := _find_needed(leaving, everything, dependents, staying=reasons)):
            return reasons
        reasons |= further


def keep_all_for_data(new: Sequence[Json], owner_uids: Collection[str]) -> dict[ObjectId, Stay]:
    """Return a reason for each of a change's new objects if one of them has data, and otherwise none.

    The data may need the other objects, such as a password. A StatefulSet's claims count, although they outlast it.
    """
    with_data = [id_of(body) for body in new if deletion_advice.takes_data_along(body, owner_uids)]
    has_claims = any(field_at(body, ("spec", "volumeClaimTemplates")) for body in new)
    if not (with_data or has_claims):
        return {}
    return dict.fromkeys(map(id_of, new), Stay.BESIDE_DATA) | dict.fromkeys(with_data, Stay.HAS_DATA)


def _find_own_reason(body: Json) -> Stay | None:
    kind, _, name = id_of(body)
    is_balanced = kind == SERVICE and field_at(body, ("spec", "type")) == "LoadBalancer"
    if is_balanced or body["kind"] in _KINDS_WITH_ADDRESS:
        return Stay.ADDRESS
    if body["metadata"].get("finalizers"):
        return Stay.FINALIZER
    if _is_marked(body):
        return Stay.MARKED
    if kind == JOB and not has_ended("jobs", body):
        return Stay.RUNNING
    return Stay.HELM_RECORD if helm.is_record_name(name) else None


def _is_marked(body: Json) -> bool:
    marks = {**(body["metadata"].get("labels") or {}), **(body["metadata"].get("annotations") or {})}
    words = ((name, word.strip().lower()) for name in _MARKS for word in marks.get(name, "").split(","))
    return any(word in _MARKS[name] for name, word in words)


def _find_needed(
    leaving: Mapping[ObjectId, Json],
    everything: Sequence[Json],
    dependents: Mapping[str, Sequence[Json]],
    staying: Collection[ObjectId],
) -> dict[ObjectId, Stay]:
    """Return those of the ``leaving`` objects that an object needs which does not go with them."""
    gone = set(leaving)
    needed = {}
    for name, body in leaving.items():
        for owner, dependent in _list_descendants(body, dependents):
            gone.add(id_of(dependent))
            if id_of(dependent) in staying or not (id_of(dependent) in leaving or _is_part_of(owner, dependent)):
                needed[name] = Stay.DEPENDENTS
    for body in everything:
        if id_of(body) not in gone:
            needed |= {name: Stay.IN_USE for name in _list_needs(body) if name in leaving}
    return needed | keep_for_webhooks(leaving, staying)


def keep_for_webhooks(new: Iterable[ObjectId], staying: Iterable[ObjectId]) -> dict[ObjectId, Stay]:
    """Return the new objects that stay because a new webhook or APIService stays, which fails without its server."""
    if not any(name.kind in (*WEBHOOKS, API_SERVICE) for name in staying):
        return {}
    return {name: Stay.WEBHOOK_STAYS for name in new if not is_gate(name.kind)}


def _group_by_owner(bodies: Iterable[Json]) -> dict[str, list[Json]]:
    dependents = defaultdict(list)
    for body in bodies:
        for owner in body["metadata"].get("ownerReferences") or ():
            dependents[owner["uid"]].append(body)
    return dependents


def _list_descendants(root: Json, dependents: Mapping[str, Sequence[Json]]) -> Iterator[tuple[Json, Json]]:
    """Yield each object that the garbage collector would delete after this one, with its owner first."""
    owners = [root]
    seen = {id_of(root)}
    for owner in owners:
        for dependent in dependents.get(owner["metadata"].get("uid"), ()):
            yield owner, dependent
            if id_of(dependent) not in seen:
                seen.add(id_of(dependent))
                owners.append(dependent)


def _is_part_of(owner: Json, dependent: Json) -> bool:
    """Return True if the owner's controller has made this dependent, and nothing of value goes with it."""
    has_finalizer = any(name != _JOB_FINALIZER for name in dependent["metadata"].get("finalizers") or ())
    is_made = deletion_advice.is_made_by_owners(dependent, [owner]) and not authorship.was_deployed(dependent)
    return is_made and not has_finalizer


def _list_needs(body: Json) -> list[ObjectId]:
    """Return what an object refers to; nothing if it has ended, or only records a former template."""
    kind, namespace, _ = id_of(body)
    is_former_template = kind == "ReplicaSet.apps" and controller_of(body["metadata"].get("ownerReferences"))
    if is_former_template or has_finished(body) or body["metadata"].get("deletionTimestamp"):
        return []
    needs = [reference.target for reference in references.list_references(body)]
    spec = references.find_pod_spec(body)
    needs += [ObjectId(class_kind, "", str(spec[field])) for field, class_kind in _CLASSES.items() if field in spec]
    if kind == STATEFUL_SET and (service := field_at(body, ("spec", "serviceName"))):
        needs.append(ObjectId(SERVICE, namespace, service))
    if kind == INGRESS:
        needs += _list_needs_of_ingress(body.get("spec") or {}, namespace)
    return needs


def _list_needs_of_ingress(spec: Json, namespace: str) -> Iterator[ObjectId]:
    paths = (path for rule in spec.get("rules") or () for path in field_at(rule, ("http", "paths")) or ())
    for backend in (spec.get("defaultBackend"), *(path.get("backend") for path in paths)):
        if service := field_at(backend, ("service", "name")):
            yield ObjectId(SERVICE, namespace, service)
    for certificate in spec.get("tls") or ():
        yield ObjectId(references.SECRET, namespace, certificate.get("secretName", ""))


def has_finished(body: Json) -> bool:
    """Return True for a Job or a Pod that has ended."""
    return has_ended({JOB: "jobs", POD: "pods"}.get(id_of(body).kind, ""), body)


def describe_staying(reasons: Mapping[ObjectId, Stay]) -> Iterator[ParcelNote]:
    """Yield one note for each reason."""
    for reason in Stay:
        if names := [name for name, found in reasons.items() if found is reason]:
            why, do = reason.value
            saw = f"these objects are new, and stay, because {why}"
            if reason in _WITHOUT_COMMAND:
                yield ParcelNote(note_ids.NEW, f"{saw}: {list_briefly(names)}", do, [*map(str, names)])
            else:
                yield deletion_advice.offer_deletion(names, saw, do)
