"""Kubernetes' resources for the API server stand-in: paths, etcd keys, discovery, tables, errors. Pure."""

from __future__ import annotations

import json
import time
from dataclasses import dataclass
from typing import Any

from runbook.lab.guest.kubeapi import parse_rfc3339

Json = dict[str, Any]
VERBS = ["create", "delete", "get", "list", "patch", "update", "watch"]
OPAQUE = (b"k8s\0", b"k8s:enc:")  # how a real API server's values begin: protobuf, or encrypted


@dataclass(frozen=True)
class Resource:
    """One kind of object: its group ("" is the core) and its place in etcd."""

    group: str
    version: str
    plural: str
    kind: str
    namespaced: bool
    registry: str  # below /registry/
    short: tuple[str, ...] = ()

    @property
    def api_version(self) -> str:
        """The API version as objects state it."""
        return f"{self.group}/{self.version}" if self.group else self.version

    def key(self, namespace: str, name: str) -> bytes:
        """Return the object's key in etcd; with an empty name, the prefix of the list."""
        middle = f"{namespace}/" if self.namespaced and namespace else ""
        return f"/registry/{self.registry}/{middle}{name}".encode()


RBAC = "rbac.authorization.k8s.io"
RESOURCES = (
    Resource("", "v1", "namespaces", "Namespace", False, "namespaces", ("ns",)),
    Resource("", "v1", "nodes", "Node", False, "minions", ("no",)),
    Resource("", "v1", "pods", "Pod", True, "pods", ("po",)),
    Resource("", "v1", "secrets", "Secret", True, "secrets"),
    Resource("", "v1", "configmaps", "ConfigMap", True, "configmaps", ("cm",)),
    Resource("", "v1", "serviceaccounts", "ServiceAccount", True, "serviceaccounts", ("sa",)),
    Resource("", "v1", "services", "Service", True, "services/specs", ("svc",)),
    Resource("", "v1", "endpoints", "Endpoints", True, "services/endpoints", ("ep",)),
    Resource("", "v1", "limitranges", "LimitRange", True, "limitranges", ("limits",)),
    Resource("", "v1", "persistentvolumes", "PersistentVolume", False, "persistentvolumes", ("pv",)),
    Resource("", "v1", "persistentvolumeclaims", "PersistentVolumeClaim", True, "persistentvolumeclaims", ("pvc",)),
    Resource("apps", "v1", "deployments", "Deployment", True, "deployments", ("deploy",)),
    Resource("apps", "v1", "daemonsets", "DaemonSet", True, "daemonsets", ("ds",)),
    Resource("apps", "v1", "statefulsets", "StatefulSet", True, "statefulsets", ("sts",)),
    Resource("apps", "v1", "replicasets", "ReplicaSet", True, "replicasets", ("rs",)),
    Resource("batch", "v1", "jobs", "Job", True, "jobs"),
    Resource("batch", "v1", "cronjobs", "CronJob", True, "cronjobs", ("cj",)),
    Resource("coordination.k8s.io", "v1", "leases", "Lease", True, "leases"),
    Resource(RBAC, "v1", "clusterroles", "ClusterRole", False, "clusterroles"),
    Resource(RBAC, "v1", "clusterrolebindings", "ClusterRoleBinding", False, "clusterrolebindings"),
    Resource(RBAC, "v1", "roles", "Role", True, "roles"),
    Resource(RBAC, "v1", "rolebindings", "RoleBinding", True, "rolebindings"),
)
BY_PATH = {(resource.group, resource.version, resource.plural): resource for resource in RESOURCES}


@dataclass(frozen=True)
class Target:
    """The object or list that a path names."""

    resource: Resource
    namespace: str
    name: str
    subresource: str


def parse_path(path: str) -> Target | None:
    """Parse the path of an object or a list; None for any other."""
    parts = path.strip("/").split("/")
    if parts[:1] == ["api"]:
        group = ""
        version = parts[1] if len(parts) > 1 else ""
        rest = parts[2:]
    elif parts[:1] == ["apis"] and len(parts) > 2:
        _, group, version, *rest = parts
    else:
        return None
    namespace = ""
    if len(rest) > 2 and rest[0] == "namespaces" and (group, version, rest[2]) in BY_PATH:
        _, namespace, *rest = rest
    if not rest or len(rest) > 3 or (group, version, rest[0]) not in BY_PATH:
        return None
    name = rest[1] if len(rest) > 1 else ""
    subresource = rest[2] if len(rest) > 2 else ""
    return Target(BY_PATH[group, version, rest[0]], namespace, name, subresource)


def discovery(path: str) -> Json | None:
    """Return the answer to /api, /apis, /api/v1, /apis/GROUP and /apis/GROUP/VERSION; None for other paths."""
    groups = sorted({(resource.group, resource.version) for resource in RESOURCES if resource.group})
    group_documents = [_group_document(group, version) for group, version in groups]
    if path == "/api":
        return {"kind": "APIVersions", "versions": ["v1"], "serverAddressByClientCIDRs": []}
    if path == "/apis":
        return {"kind": "APIGroupList", "apiVersion": "v1", "groups": group_documents}
    for group, version in [("", "v1"), *groups]:
        if path == (f"/apis/{group}/{version}" if group else f"/api/{version}"):
            resources = [
                _resource_document(resource)
                for resource in RESOURCES
                if (resource.group, resource.version) == (group, version)
            ]
            name = f"{group}/{version}" if group else version
            return {"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": name, "resources": resources}
        if group and path == f"/apis/{group}":
            return {"kind": "APIGroup", "apiVersion": "v1", **_group_document(group, version)}
    return None


def _group_document(group: str, version: str) -> Json:
    group_version = {"groupVersion": f"{group}/{version}", "version": version}
    return {"name": group, "versions": [group_version], "preferredVersion": group_version}


def _resource_document(resource: Resource) -> Json:
    entry: Json = {
        "name": resource.plural,
        "singularName": resource.kind.lower(),
        "namespaced": resource.namespaced,
        "kind": resource.kind,
    }
    return {**entry, "verbs": VERBS, "shortNames": list(resource.short)}


def status_object(code: int, reason: str, message: str, details: Json | None = None) -> Json:
    """Return an error in the API's format."""
    body: Json = {"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure", "message": message}
    return body | {"reason": reason, "details": details or {}, "code": code}


class Refusal(Exception):
    """An answer other than 200: code and Status object."""

    def __init__(self, code: int, body: Json) -> None:
        super().__init__(code)
        self.code = code
        self.body = body


def decode(key: bytes, value: bytes, revision: int) -> Json:
    """Return an object as the API shows it, from etcd's value; raises Refusal if it cannot be parsed."""
    try:
        body: Json = _outline(key) if value.startswith(OPAQUE) else json.loads(value)
        body["metadata"]["resourceVersion"] = str(revision)
    except (ValueError, KeyError, TypeError) as error:
        name = key.decode(errors="replace")
        message = f"Internal error occurred: unable to transform key {name!r}: no JSON object"
        raise Refusal(500, status_object(500, "InternalError", message)) from error
    return body


def _outline(key: bytes) -> Json:
    """Return what the key says about an object that only a real API server can decode."""
    resource = next(resource for resource in RESOURCES if key.startswith(resource.key("", "")))
    namespace, _, name = key.removeprefix(resource.key("", "")).decode().rpartition("/")
    meta = {"name": name, "annotations": {"lab.runbook/not-decoded": "true"}}
    if namespace:
        meta["namespace"] = namespace
    return {"apiVersion": resource.api_version, "kind": resource.kind, "metadata": meta, "spec": {}}


def apply_merge_patch(old: Any, patch: Any) -> Any:
    """Apply a JSON merge patch (RFC 7386)."""
    if not isinstance(patch, dict):
        return patch
    kept = old if isinstance(old, dict) else {}
    changed = {name: apply_merge_patch(kept.get(name), value) for name, value in patch.items()}
    return {name: value for name, value in (kept | changed).items() if value is not None}


def not_found(target: Target | None) -> Json:
    """Return a 404 with the real API server's text."""
    if target is None:
        return status_object(404, "NotFound", "the server could not find the requested resource")
    resource = target.resource
    qualified_name = f"{resource.plural}.{resource.group}" if resource.group else resource.plural
    details = {"name": target.name, "kind": resource.plural}
    if resource.group:
        details["group"] = resource.group
    return status_object(404, "NotFound", f'{qualified_name} "{target.name}" not found', details)


def table(resource: Resource, items: list[Json], revision: int) -> Json:
    """Return the table that kubectl requests to print a list for people."""
    columns, row = {"Node": NODE, "Pod": POD}.get(resource.kind, PLAIN)
    definitions = [
        {"name": column, "type": "string", "format": "name" if column == "Name" else "", "priority": 0}
        for column in columns
    ]
    rows = []
    for item in items:
        meta = {"kind": "PartialObjectMetadata", "apiVersion": "meta.k8s.io/v1", "metadata": item["metadata"]}
        rows.append({"cells": row(item), "object": meta})
    head = {"kind": "Table", "apiVersion": "meta.k8s.io/v1", "metadata": {"resourceVersion": str(revision)}}
    return {**head, "columnDefinitions": definitions, "rows": rows}


def _age(item: Json) -> str:
    created = item["metadata"].get("creationTimestamp")
    if not created:
        return "<unknown>"
    seconds = int(time.time() - parse_rfc3339(created))
    for size, unit in ((86400, "d"), (3600, "h"), (60, "m")):
        if seconds >= 2 * size:
            return f"{seconds // size}{unit}"
    return f"{seconds}s"


def ready_condition(item: Json) -> str:
    """Return the status of the Ready condition: True, False or Unknown."""
    for condition in item.get("status", {}).get("conditions", []):
        if condition.get("type") == "Ready":
            return str(condition.get("status"))
    return "Unknown"


def _node_row(item: Json) -> list[str]:
    ready = "Ready" if ready_condition(item) == "True" else "NotReady"
    mark = "node-role.kubernetes.io/"
    roles = [label.removeprefix(mark) for label in item["metadata"].get("labels", {}) if label.startswith(mark)]
    version = item.get("status", {}).get("nodeInfo", {}).get("kubeletVersion", "")
    return [item["metadata"]["name"], ready, ",".join(roles) or "<none>", _age(item), version]


def _pod_row(item: Json) -> list[str]:
    statuses = item.get("status", {}).get("containerStatuses", [])
    ready_count = sum(bool(status.get("ready")) for status in statuses)
    container_count = len(item.get("spec", {}).get("containers", []))
    ready = f"{ready_count}/{container_count}"
    restarts = str(sum(int(status.get("restartCount", 0)) for status in statuses))
    return [item["metadata"]["name"], ready, item.get("status", {}).get("phase", ""), restarts, _age(item)]


NODE = (("Name", "Status", "Roles", "Age", "Version"), _node_row)
POD = (("Name", "Ready", "Status", "Restarts", "Age"), _pod_row)
PLAIN = (("Name", "Age"), lambda item: [item["metadata"]["name"], _age(item)])
