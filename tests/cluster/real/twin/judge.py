"""Describe what a team has, so that two teams can be compared. Nothing here knows runbook or its rules."""

import base64
import json
import re
from collections.abc import Iterator
from typing import NamedTuple

from tests.cluster.real.api import Json, is_ready
from tests.cluster.real.quick_api import QuickApi
from tests.cluster.real.twin.team import Team

_MADE_BY_KUBERNETES = (
    *("events", "leases", "nodes", "certificatesigningrequests", "apiservices", "ipaddresses"),
    *("endpoints", "endpointslices", "replicasets", "controllerrevisions", "pods"),
)
_GENERATED_KEYS = {
    *("status", "uid", "resourceVersion", "generation", "creationTimestamp", "managedFields"),
    *("controller-uid", "batch.kubernetes.io/controller-uid", "deployment.kubernetes.io/revision"),
    "kubectl.kubernetes.io/restartedAt",
}
_GENERATED_VALUES = re.compile(r"applyset-[\w-]{43}-v1|\b10\.(?:9[6-9]|1[01]\d)\.\d+\.\d+\b")
"""The ID of an ApplySet, which is a hash of its namespace, and the address of a Service."""
_LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
_READ_CONTAINER = """
for id in $(crictl ps -q --label "io.kubernetes.pod.uid=$0"); do
  pid=$(crictl inspect -o go-template --template '{{.info.pid}}' "$id")
  tr '\\0' '\\n' < "/proc/$pid/environ"
  [ ! -f "/proc/$pid/root/etc/settings" ] || echo "/etc/settings=$(cat "/proc/$pid/root/etc/settings")"
done
"""
ORDER = "(order)"
TEAM = "TEAM"
"""Stands for the name of a team, wherever it occurs."""


class Field(NamedTuple):
    """One value of an object, of a workload's pods, or of a release, whose kind is `helm`."""

    kind: str
    namespace: str
    name: str
    path: str


State = dict[Field, str]


class Observer:
    """Reads one team's state. It must be created before the mistake, to learn the token that the chart generated."""

    def __init__(self, api: QuickApi, team: Team) -> None:
        self.api, self.team = api, team
        token = api.get(f"/api/v1/namespaces/{team.name}/secrets/login")["data"].get("TOKEN")
        self._own_words = {team.name: TEAM}
        if token:
            self._own_words |= {token: "TOKEN", base64.b64decode(token).decode(): "TOKEN"}

    def read_objects(self, everything: list[Json]) -> State:
        """Return the team's part of these objects. Helm's records are read through Helm."""
        state: State = {}
        for one in everything:
            namespace, name = one["metadata"].get("namespace", ""), one["metadata"]["name"]
            if self.team.name in namespace + name and one.get("type") != "helm.sh/release.v1":
                state |= self._describe(one["kind"].lower(), namespace, name, one)
        return state

    def read_releases(self) -> State:
        """Return the manifest and the values of each release that is deployed."""
        state: State = {}
        for name in self.team.helm("list", "--deployed", "--short").split():
            values = json.loads(self.team.helm("get", "values", name, "--output=json"))
            release = {"manifest": self.team.helm("get", "manifest", name), "values": values}
            state |= self._describe("helm", self.team.name, name, release)
        return state

    def read_pods(self) -> State:
        """Return what the processes of each workload have read at their start."""
        workloads: dict[tuple[str, str], list[Json]] = {}
        for pod in list_live_pods(self.api, self.team):
            kind = pod["metadata"]["ownerReferences"][0]["kind"].lower().replace("replicaset", "deployment")
            name = pod["metadata"]["labels"].get("app", pod["metadata"]["name"])
            workloads.setdefault((kind, name), []).append(self._read_pod(pod))
        state: State = {}
        for (kind, name), pods in workloads.items():
            state |= self._describe(kind, self.team.name, name, {"pods": sorted(pods, key=str)})
        return state

    def _read_pod(self, pod: Json) -> Json:
        if not is_ready(pod):
            return {"ready": False}
        script = ["sh", "-ec", _READ_CONTAINER, pod["metadata"]["uid"]]
        lines = self.team.lab.exec(pod["spec"]["nodeName"], script, check=True).stdout.splitlines()
        environment = dict(line.split("=", 1) for line in sorted(lines))
        del environment["HOSTNAME"]
        return {"ready": True, "environment": environment}

    def _describe(self, kind: str, namespace: str, name: str, content: Json) -> State:
        return {
            Field(kind, self._neutralize(namespace), self._neutralize(name), path): self._neutralize(value)
            for path, value in _flatten(content, "")
        }

    def _neutralize(self, text: str) -> str:
        for word, placeholder in self._own_words.items():
            text = text.replace(word, placeholder)
        return _GENERATED_VALUES.sub("GENERATED", text)


def list_objects(api: QuickApi) -> list[Json]:
    """Return all objects of the cluster, except those that Kubernetes derives from others."""
    api.discover()
    return api.everything(but=_MADE_BY_KUBERNETES)


def list_live_pods(api: QuickApi, team: Team) -> list[Json]:
    """Return the pods that have not ended, and are not terminating."""
    pods = api.items(f"/api/v1/namespaces/{team.name}/pods")
    return [pod for pod in pods if pod["status"]["phase"] != "Succeeded" and "deletionTimestamp" not in pod["metadata"]]


def _flatten(value: object, path: str) -> Iterator[tuple[str, str]]:
    """Yield each path and its value. The items of a list go by their names if they have any, and keep their order."""
    if isinstance(value, dict):
        if not value and not path.endswith(".annotations"):
            yield path, "{}"
        for key, item in value.items():
            if key not in _GENERATED_KEYS:
                yield from _flatten(json.loads(item) if key == _LAST_APPLIED else item, f"{path}.{key}")
    elif isinstance(value, list):
        names = [item.get("name") if isinstance(item, dict) else None for item in value]
        has_names = all(names) and len(set(names)) == len(names)
        if has_names:
            yield f"{path}{ORDER}", json.dumps(names)
        for number, item in enumerate(value):
            yield from _flatten(item, f"{path}[{names[number] if has_names else number}]")
    else:
        yield path, json.dumps(value)


def compare(one: State, other: State) -> set[Field]:
    """Return the fields that differ, or that only one state has."""
    return {field for field in one.keys() | other.keys() if one.get(field) != other.get(field)}


def is_named(field: Field, team: Team, text: str) -> bool:
    """Return True if the text has the object's KIND/NAME or KIND/NAMESPACE/NAME, or a Helm command for the release."""
    name = re.escape(field.name.replace(TEAM, team.name))
    namespace = re.escape(field.namespace.replace(TEAM, team.name))
    if field.kind == "helm":
        return bool(re.search(rf"helm\s+\w+\s+{name}(?![\w-])", text))
    stem = field.kind.removesuffix("y")
    return bool(re.search(rf"\b{stem}(?:y|ies|s|es)?(?:\.[\w.-]+)?/(?:{namespace}/)?{name}(?![\w-])", text))
