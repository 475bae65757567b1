"""Work out from a mirror pod what its static pod's manifest was. Pure.

A kubelet publishes each static pod in the API as a mirror pod. On the way, the kubelet, the API server's defaults and
admission add fields that the manifest never had.
"""

import json
from typing import Any

from runbook.base.untrusted import ParseError
from runbook.control_plane.supervisors.static_pods import pod_manifest

Json = dict[str, Any]
MIRROR_ANNOTATION = "kubernetes.io/config.mirror"

_ADDED_ANNOTATIONS = ("kubernetes.io/config.", "kubernetes.io/limit-ranger")
_ADDED_FIELDS = (
    *("nodeName", "tolerations", "nodeSelector", "affinity", "schedulerName", "priority", "preemptionPolicy"),
    *("overhead", "serviceAccount", "serviceAccountName", "imagePullSecrets", "ephemeralContainers"),
)
"""The kubelet or admission sets these, and a static pod does not need them."""
_POD_DEFAULTS = {
    "dnsPolicy": "ClusterFirst",
    "restartPolicy": "Always",
    "terminationGracePeriodSeconds": 30,
    "enableServiceLinks": True,
    "securityContext": {},
}
_CONTAINER_DEFAULTS = {
    "terminationMessagePath": "/dev/termination-log",
    "terminationMessagePolicy": "File",
    "resources": {},
    # The admission plugin AlwaysPullImages sets this, and the registry may be down together with the cluster.
    "imagePullPolicy": "Always",
}
_VOLUMES_FROM_THE_API = ("secret", "configMap", "projected", "persistentVolumeClaim", "ephemeral", "csi")
_VALUES_FROM_THE_API = ("secretKeyRef", "configMapKeyRef")
"""A static pod cannot use other objects, so a webhook has added such a volume or value."""
_FILLED_BY_ADMISSION = ("resources", "securityContext")
"""In managedFields, an empty entry usually stands for a whole value. For these, it means that they were empty."""


def is_owned_by(mirror: Json, node: Json) -> bool:
    """Return True if the pod runs on this Node, and has it as its owner, as every kubelet's mirror pod does."""
    name = node["metadata"].get("name")
    wanted = ("Node", name, node["metadata"].get("uid"))
    try:
        references = mirror["metadata"].get("ownerReferences") or ()
        owners = [(owner.get("kind"), owner.get("name"), owner.get("uid")) for owner in references]
        return owners == [wanted] and mirror["spec"].get("nodeName") == name
    except TypeError, AttributeError, KeyError:
        return False


def restore_manifest(name: str, mirror: Json) -> Json:
    """Return the manifest of the static pod with this name. Raises ParseError."""
    try:
        manifest = without_additions(name, _as_sent_by_the_kubelet(mirror))
    except TypeError, AttributeError, KeyError, ValueError:
        raise ParseError("it is not a valid pod") from None
    pod = pod_manifest.parse_manifest(json.dumps(manifest))
    if not all(container.image for container in (*pod.init_containers, *pod.containers)):
        raise ParseError("its image was changed through the API, so the real one is unknown")
    return manifest


def list_containers(manifest: Json) -> list[Json]:
    """Return the init containers and the other containers."""
    return [*(manifest["spec"].get("initContainers") or ()), *manifest["spec"]["containers"]]


def _as_sent_by_the_kubelet(mirror: Json) -> Json:
    """Return the mirror pod with only the fields that the kubelet sent; unchanged if those are not recorded.

    The API server records the fields of a request in managedFields before admission adds any.
    """
    for entry in mirror["metadata"].get("managedFields") or ():
        if entry.get("manager") == "kubelet" and "f:spec" in (entry.get("fieldsV1") or {}):
            sent = _keep_fields(mirror, entry["fieldsV1"])
            return {"metadata": sent.get("metadata", {}), "spec": sent["spec"]}
    return mirror


def _keep_fields(value: Any, fields: Json) -> Any:
    """Return the parts of a value that its entry in managedFields names."""
    if isinstance(value, dict) and fields:
        named = {key: fields[f"f:{key}"] for key in value if f"f:{key}" in fields}
        return {
            key: _keep_fields(value[key], inner)
            for key, inner in named.items()
            if inner or key not in _FILLED_BY_ADMISSION
        }
    identities = [(json.loads(key[2:]), inner) for key, inner in fields.items() if key.startswith("k:")]
    if isinstance(value, list) and identities:
        return [
            _keep_fields(item, inner)
            for item in value
            for identity, inner in identities
            if identity.items() <= item.items()
        ]
    return value


def without_additions(name: str, mirror: Json) -> Json:
    """Return the pod without default values, and without what the kubelet or admission adds.

    A plan has a checksum of the result. So a change to the result would make earlier plans unusable.
    """
    spec = _without_defaults(mirror["spec"], _POD_DEFAULTS)
    for key in _ADDED_FIELDS:
        spec.pop(key, None)
    volumes = [volume for volume in spec.pop("volumes", None) or () if not volume.keys() & _VOLUMES_FROM_THE_API]
    volume_names = {volume["name"] for volume in volumes}
    for key in ("initContainers", "containers"):
        if spec.get(key):
            spec[key] = [_clean_container(container, volume_names) for container in spec[key]]
    annotations = mirror["metadata"].get("annotations") or {}
    metadata = {
        "name": name,
        "namespace": "kube-system",
        "labels": mirror["metadata"].get("labels"),
        "annotations": {key: text for key, text in annotations.items() if not key.startswith(_ADDED_ANNOTATIONS)},
    }
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {key: value for key, value in metadata.items() if value},
        "spec": spec | ({"volumes": volumes} if volumes else {}),
    }


def _clean_container(container: Json, volume_names: set[str]) -> Json:
    cleaned = _without_defaults(container, _CONTAINER_DEFAULTS)
    cleaned.pop("envFrom", None)
    variables = cleaned.pop("env", None) or ()
    mounts = cleaned.pop("volumeMounts", None) or ()
    lists = {
        "env": [item for item in variables if not (item.get("valueFrom") or {}).keys() & _VALUES_FROM_THE_API],
        "volumeMounts": [mount for mount in mounts if mount["name"] in volume_names],
    }
    return cleaned | {key: items for key, items in lists.items() if items}


def _without_defaults(fields: Json, defaults: Json) -> Json:
    return {key: value for key, value in fields.items() if value is not None and value != defaults.get(key)}
