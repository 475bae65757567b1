"""All objects of the real cluster, in a form that an undelete must not change. Nothing here uses runbook's rules."""

import json
import re
from collections import defaultdict
from collections.abc import Iterator

from tests.cluster.real.api import Json, is_ready
from tests.cluster.real.quick_api import QuickApi
from tests.cluster.real.tenants import GROUP

RESTLESS = ("events", "leases", "nodes", "certificatesigningrequests")
_UID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_OF_CLUSTER = ("kube-controller-manager", "kube-scheduler", "kubelet", "kube-apiserver")


def census(api: QuickApi) -> dict[str, list[Json]]:
    """By KIND/NAMESPACE/NAME. Those with a random name share its first part. A UID becomes the name of its object."""
    objects = api.everything(but=RESTLESS)
    names, found = {one["metadata"]["uid"]: _name(one) for one in objects}, defaultdict(list)
    for one in objects:
        name, text = _name(one), json.dumps(_lasting(one), sort_keys=True)
        text = re.sub(r"kube-api-access-\w+", "token", _UID.sub(lambda uid: names.get(uid[0], "gone"), text))
        found[name].append(json.dumps({**json.loads(text), "annotations": one["annotations"]}))  # these stay verbatim
    return {name: list(map(json.loads, sorted(texts))) for name, texts in found.items()}


def _name(one: Json) -> str:
    meta = one["metadata"]
    is_random = meta.get("generateName") and "statefulset.kubernetes.io/pod-name" not in meta.get("labels", {})
    name = meta["generateName"] if is_random else meta["name"]
    return "/".join(filter(None, (one["kind"].lower(), meta.get("namespace"), name)))


def _lasting(one: Json) -> Json:
    meta, status, kind = one.pop("metadata"), one.pop("status", {}), one["kind"]
    one |= {
        name: meta.get(name) or {}
        for name in ("labels", "annotations", "ownerReferences", "finalizers", "deletionTimestamp")
    }
    for name in ("pv.kubernetes.io/bound-by-controller", "endpoints.kubernetes.io/last-change-trigger-time"):
        one["annotations"].pop(name, None)
    if not (kind in ("Pod", "ReplicaSet", "ControllerRevision") and one["ownerReferences"]):  # nobody applies these
        entries = (it for it in meta.get("managedFields", ()) if it["manager"] not in _OF_CLUSTER)
        one["managers"] = {
            f"{it['manager']} {it['operation']} {it.get('subresource')}": it.get("fieldsV1") for it in entries
        }
    if kind == "Pod":
        one["ready"] = is_ready({"status": status})
    elif kind in ("Endpoints", "EndpointSlice"):  # new pods have new addresses
        ready = [it for subset in one.pop("subsets", ()) for it in subset.get("addresses", ())]
        one["ready"] = len(ready + [it for it in one.pop("endpoints", None) or () if it["conditions"]["ready"]])
        one["ports"] = sorted(it["port"] for it in one.get("ports") or ())
    elif kind == "PersistentVolume":
        one["spec"].get("claimRef", {}).pop("resourceVersion", None)
    elif kind == "StatefulSet":
        one["revisions"] = status.get("currentRevision"), status.get("updateRevision")
    elif one["apiVersion"].startswith(GROUP):
        one["status"] = status
    return one


def differences(before: object, after: object, path: str = "") -> Iterator[str]:
    if isinstance(before, list) and isinstance(after, list) and len(before) == len(after):
        before, after = dict(enumerate(before)), dict(enumerate(after))
    if isinstance(before, dict) and isinstance(after, dict):
        for name in {**before, **after}:
            yield from differences(before.get(name), after.get(name), f"{path} {name}".strip())
    elif before != after:
        yield f"{path} was {before!s:.1500}, and is {after!s:.1500}"
