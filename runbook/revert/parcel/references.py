"""The objects that a workload, a pod or a binding refers to. Pure.

Source: ``VisitPodSecretNames`` and ``VisitPodConfigmapNames`` in Kubernetes' pkg/api/v1/pod/util.go.
"""

from collections.abc import Iterator
from typing import Any, NamedTuple

from runbook.revert.parcel.item import CLAIM, CRON_JOB, POD, SERVICE_ACCOUNT, ObjectId, kind_with_group
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.decoding import Json

CONFIG_MAP = "ConfigMap"
SECRET = "Secret"  # noqa: S105
_RBAC = "rbac.authorization.k8s.io"
_BINDINGS = (f"RoleBinding.{_RBAC}", f"ClusterRoleBinding.{_RBAC}")
_PLURALS = {
    CONFIG_MAP: "configmaps",
    SECRET: "secrets",
    SERVICE_ACCOUNT: "serviceaccounts",
    CLAIM: "persistentvolumeclaims",
    f"Role.{_RBAC}": "roles",
    f"ClusterRole.{_RBAC}": "clusterroles",
}
_DRIVER_SECRETS = ("secretRef", "nodePublishSecretRef")
"""The fields in which a volume names the Secret with its driver's credentials."""


class Reference(NamedTuple):
    """One place in an object that names another object."""

    target: ObjectId
    is_optional: bool = False
    """A pod also starts without the target."""
    keys_read_at_start: frozenset[str] = frozenset()
    """The keys that a container reads only when it starts: through its environment, or through a ``subPath``."""
    reads_all_at_start: bool = False
    """A container reads every key in that way, as with ``envFrom``."""

    @property
    def etcd_key(self) -> bytes:
        """The target's key in etcd."""
        parts = ("/registry", _PLURALS[self.target.kind], self.target.namespace, self.target.name)
        return "/".join(filter(None, parts)).encode()


def list_references(body: Json) -> list[Reference]:
    """Return what a pod, an object with a pod template, or a binding refers to. A target may occur more than once."""
    namespace = body["metadata"].get("namespace", "")
    if kind_with_group(body) in _BINDINGS:
        found = _list_for_binding(body, namespace)
    else:
        found = _list_for_pod(find_pod_spec(body), namespace)
    return [reference for reference in found if reference.target.name]


def find_pod_spec(body: Json) -> Json:
    """Return the spec of a pod, or of an object's pod template; {} if there is none. A custom resource may have one."""
    paths = {POD: ("spec",), CRON_JOB: ("spec", "jobTemplate", "spec", "template", "spec")}
    spec = field_at(body, paths.get(kind_with_group(body), ("spec", "template", "spec")))
    return spec if _maps_in(spec, "containers") else {}


def _list_for_binding(binding: Json, namespace: str) -> Iterator[Reference]:
    role = _text_at(binding, "roleRef", "name")
    if _text_at(binding, "roleRef", "kind") == "Role":
        yield Reference(ObjectId(f"Role.{_RBAC}", namespace, role))
    else:
        yield Reference(ObjectId(f"ClusterRole.{_RBAC}", "", role))
    for subject in _maps_in(binding, "subjects"):
        if subject.get("kind") == SERVICE_ACCOUNT:
            yield Reference(ObjectId(SERVICE_ACCOUNT, subject.get("namespace") or namespace, _text_at(subject, "name")))


def _list_for_pod(spec: Json, namespace: str) -> Iterator[Reference]:
    account = _text_at(spec, "serviceAccountName") or _text_at(spec, "serviceAccount")
    yield Reference(ObjectId(SERVICE_ACCOUNT, namespace, account))
    for secret in _maps_in(spec, "imagePullSecrets"):  # the kubelet only warns of a missing one
        yield Reference(ObjectId(SECRET, namespace, _text_at(secret, "name")), is_optional=True)
    containers = [*_maps_in(spec, "initContainers"), *_maps_in(spec, "containers")]
    for container in containers:
        yield from _list_for_environment(container, namespace)
    mounts = [mount for container in containers for mount in _maps_in(container, "volumeMounts")]
    for volume in _maps_in(spec, "volumes"):
        own_mounts = [mount for mount in mounts if mount.get("name") == volume.get("name")]
        yield from _list_for_volume(volume, own_mounts, namespace)


def _list_for_environment(container: Json, namespace: str) -> Iterator[Reference]:
    for variable in _maps_in(container, "env"):
        for kind, field in ((CONFIG_MAP, "configMapKeyRef"), (SECRET, "secretKeyRef")):
            source = field_at(variable, ("valueFrom", field))
            yield _refer_to(kind, namespace, source)._replace(keys_read_at_start=frozenset([_text_at(source, "key")]))
    for entry in _maps_in(container, "envFrom"):
        for kind, field in ((CONFIG_MAP, "configMapRef"), (SECRET, "secretRef")):
            yield _refer_to(kind, namespace, entry.get(field))._replace(reads_all_at_start=True)


def _list_for_volume(volume: Json, mounts: list[Json], namespace: str) -> Iterator[Reference]:
    yield Reference(ObjectId(CLAIM, namespace, _text_at(volume, "persistentVolumeClaim", "claimName")))
    for driver in volume.values():
        for field in _DRIVER_SECRETS:
            yield _refer_to(SECRET, namespace, field_at(driver, (field,)))
    sub_paths = [path for mount in mounts if (path := _text_at(mount, "subPath"))]
    has_computed_path = any(mount.get("subPathExpr") for mount in mounts)
    for sources in (volume, *_maps_in(volume.get("projected"), "sources")):
        for kind, field in ((CONFIG_MAP, "configMap"), (SECRET, "secret")):
            source = sources.get(field)
            keys = _find_mounted_keys(_maps_in(source, "items"), sub_paths)
            reference = _refer_to(kind, namespace, source)
            yield reference._replace(keys_read_at_start=keys, reads_all_at_start=has_computed_path)


def _find_mounted_keys(items: list[Json], sub_paths: list[str]) -> frozenset[str]:
    """Return the keys whose files are at or below these paths of a volume. Without items, a file has its key's name."""
    if not items:
        return frozenset(sub_paths)
    return frozenset(
        _text_at(item, "key")
        for item in items
        for path in sub_paths
        if f"{_text_at(item, 'path')}/".startswith(f"{path.rstrip('/')}/")
    )


def _refer_to(kind: str, namespace: str, source: Any) -> Reference:
    name = _text_at(source, "name") or _text_at(source, "secretName")
    return Reference(ObjectId(kind, namespace, name), is_optional=field_at(source, ("optional",)) is True)


def _text_at(value: Any, *path: str) -> str:
    """Return a field if it is a text, and otherwise "". The template of a custom resource may have any form."""
    text = field_at(value, path)
    return text if isinstance(text, str) else ""


def _maps_in(value: Any, name: str) -> list[Json]:
    elements = field_at(value, (name,))
    return [element for element in elements if isinstance(element, dict)] if isinstance(elements, list) else []
