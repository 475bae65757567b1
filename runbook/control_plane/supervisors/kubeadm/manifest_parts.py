"""Split a manifest into named parts, so that two manifests can be compared as a whole. Pure.

A manifest is plain data here. The name of a part can be shown, because it never contains a value.
"""

import copy
import json
import re
from enum import StrEnum
from functools import cached_property
from typing import Any, NamedTuple

from runbook.control_plane.supervisors.kubeadm.mirror_pods import Json, list_containers, without_additions
from runbook.control_plane.supervisors.static_pods import pod_manifest
from runbook.control_plane.supervisors.static_pods.pod_manifest import Container, StaticPod
from runbook.plan.services import ETCD

FLAG = re.compile(r"(--[A-Za-z][\w.-]*|-[A-Za-z][\w.-]*(?==[^=])|-[A-Za-z])(=.*)?", re.DOTALL)
"""A word such as ``-pSECRET`` or ``-BASE64==`` is not taken for a flag, because its name would show the value."""
_ETCD_FLAG = re.compile(r"(--?[A-Za-z][\w.-]*)(=.*)?", re.DOTALL)
"""etcd uses Go's package flag, for which one dash is as good as two."""
PROBES = ("livenessProbe", "readinessProbe", "startupProbe")
_PROBE_DEFAULTS: Json = {
    "initialDelaySeconds": 0,
    "timeoutSeconds": 1,
    "periodSeconds": 10,
    "successThreshold": 1,
    "failureThreshold": 3,
}
_SECTIONS = ("metadata.labels", "metadata.annotations", "spec", "container")
"""The name of a field begins with one of these. ``container`` is the container that runs the pod's program."""
_SPLIT_FIELDS = (
    *("spec.containers", "spec.initContainers", "spec.volumes", "spec.hostAliases"),
    *(f"container.{key}" for key in ("command", "args", "env", "volumeMounts", *PROBES)),
)
"""The content of these fields is split into smaller parts."""


class PartKind(StrEnum):
    """The kinds of part, as messages call them."""

    PROGRAM = "program"
    FLAG = "flag"
    VARIABLE = "environment variable"
    MOUNT = "mount at"
    VOLUME = "volume"
    ALIAS = "host alias"
    CONTAINER = "container"
    FIELD = "field"


class Part(NamedTuple):
    """The kind and the name of one part of a manifest."""

    kind: PartKind
    name: str = ""

    def __str__(self) -> str:
        return f"{self.kind} {self.name}".rstrip()


class Manifest:
    """A manifest as plain data, with views of the container that runs the pod's program."""

    def __init__(self, data: Json) -> None:
        self.data = data
        self.pod: StaticPod = pod_manifest.parse_manifest(json.dumps(data, default=str))
        self.main: Json = data["spec"]["containers"][self.pod.containers.index(self.pod.main)]

    @cached_property
    def flags(self) -> dict[str, list[str]]:
        """The words of each flag, which may be repeated."""
        pattern = _ETCD_FLAG if self.pod.name == ETCD else FLAG
        return group_flags(self.main, self.pod.main, pattern)

    @cached_property
    def unlistable_volumes(self) -> list[str]:
        """The volumes whose content comes from a place that a plan does not show, such as an image or a server."""
        return [name for name, volume in self.volumes.items() if volume.keys() - {"name", "hostPath", "emptyDir"}]

    @cached_property
    def variables(self) -> dict[str, Json]:
        """The environment variables by name."""
        return {variable["name"]: variable for variable in self.main.get("env") or ()}

    @cached_property
    def volumes(self) -> dict[str, Json]:
        """The volumes by name."""
        return {volume["name"]: volume for volume in self.data["spec"].get("volumes") or ()}

    @cached_property
    def mounts(self) -> dict[str, Json]:
        """The volume mounts by their paths in the container."""
        return {mount["mountPath"].rstrip("/"): mount for mount in self.main.get("volumeMounts") or ()}

    @property
    def aliases(self) -> list[Json]:
        """The entries of hostAliases."""
        return list(self.data["spec"].get("hostAliases") or ())

    def host_path(self, mount: Json) -> str:
        """Return the host path of a mount's volume; "" for another kind of volume."""
        return str(self.volumes.get(mount["name"], {}).get("hostPath", {}).get("path", ""))

    def describe_mount(self, path: str) -> Json:
        """Return the mount at this path together with its volume, but without the volume's name."""
        mount = self.mounts.get(path)
        if not mount:
            return {}
        volume = self.volumes.get(mount["name"], {})
        described = mount | volume | volume.get("hostPath", {})
        return {
            key: value for key, value in described.items() if value and key not in ("name", "mountPath", "hostPath")
        }

    def probe(self, kind: str) -> Json:
        """Return a probe with the number of its port, because the port's name may differ between manifests."""
        probe = copy.deepcopy(self.main.get(kind) or {})
        numbers = {port.get("name"): port.get("containerPort") for port in self.main.get("ports") or ()}
        for request in (probe[key] for key in ("httpGet", "tcpSocket") if key in probe):
            request["port"] = numbers.get(request.get("port"), request.get("port"))
        return dict(probe)

    @cached_property
    def fields(self) -> Json:
        """All fields that are not split into smaller parts, by names such as ``spec.dnsPolicy``.

        A field that has its default value is left out.
        """
        cleaned = Manifest(without_additions(self.pod.name, self.data))
        fields = {f"{section}.{key}": value for section in _SECTIONS for key, value in cleaned._find(section).items()}
        if fields.get("container.imagePullPolicy") == "IfNotPresent":
            del fields["container.imagePullPolicy"]
        if ports := fields.get("container.ports"):
            fields["container.ports"] = [_with_port_defaults(port) for port in ports]
        return {name: value for name, value in fields.items() if name not in _SPLIT_FIELDS}

    def set_field(self, name: str, value: Any) -> None:
        """Set one of the :attr:`fields` in the data. The value None removes the field."""
        section = next(section for section in _SECTIONS if name.startswith(f"{section}."))
        key = name.removeprefix(f"{section}.")
        if value is None:
            self._find(section).pop(key, None)
        else:
            self._find(section)[key] = value

    def _find(self, section: str) -> Json:
        """Return the mapping that has the fields of this section. Create it if it is missing."""
        if section == "container":
            return self.main
        mapping = self.data
        for key in section.split("."):
            mapping = mapping.setdefault(key, {})
        return mapping

    @cached_property
    def parts(self) -> dict[Part, Any]:
        """Everything that the manifest says, in a form that does not depend on order or on default values."""
        words = _list_words(self.main)
        flag_word_count = sum(map(len, self.flags.values()))
        parts: dict[Part, Any] = {Part(PartKind.PROGRAM): words[: len(words) - flag_word_count]}
        parts |= {Part(PartKind.FLAG, name): flag for name, flag in self.flags.items()}
        parts |= {Part(PartKind.VARIABLE, name): variable for name, variable in self.variables.items()}
        parts |= {Part(PartKind.MOUNT, path): self.describe_mount(path) for path in self.mounts}
        mounted = {mount["name"] for mount in self.mounts.values()}
        for name, volume in self.volumes.items():
            if name not in mounted or name in self.unlistable_volumes:
                parts[Part(PartKind.VOLUME, name)] = volume
        for alias in self.aliases:
            for hostname in alias.get("hostnames") or ():
                parts.setdefault(Part(PartKind.ALIAS, hostname), []).append(alias.get("ip"))
        for container in list_containers(self.data):
            if container is not self.main:
                parts[Part(PartKind.CONTAINER, container["name"])] = container
        for kind in PROBES:
            for key, value in with_probe_defaults(self.probe(kind)).items():
                parts[Part(PartKind.FIELD, f"container.{kind}.{key}")] = value
        return parts | {Part(PartKind.FIELD, name): value for name, value in self.fields.items()}


def with_probe_defaults(probe: Json) -> Json:
    """Return a probe as the API server stores it. An empty probe stays empty."""
    if not probe:
        return {}
    completed = _PROBE_DEFAULTS | probe
    if "httpGet" in probe:
        completed["httpGet"] = {"path": "/", "scheme": "HTTP", **probe["httpGet"]}
    return completed


def _with_port_defaults(port: Json) -> Json:
    """Return a port of a pod in the host's network as the API server stores it."""
    return {"protocol": "TCP", "hostPort": port.get("containerPort"), **port}


def group_flags(container: Json, parsed: Container, pattern: re.Pattern[str] = FLAG) -> dict[str, list[str]]:
    """Return the words of a container's command line, grouped by the flag to which they belong.

    A word that is not a flag is the value of the flag before it. A ``$(VARIABLE)`` is judged by its value, but returned
    as it is written.
    """
    groups: dict[str, list[str]] = {}
    current: list[str] = []
    for word, expanded in zip(_list_words(container), parsed.command, strict=True):
        if flag := pattern.fullmatch(expanded):
            current = groups.setdefault(flag[1], [])
        current.append(word)
    return groups


def _list_words(container: Json) -> list[str]:
    return [str(word) for key in ("command", "args") for word in container.get(key) or ()]
