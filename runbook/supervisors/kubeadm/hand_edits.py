"""Compare a lost host's manifest with kubeadm's, and carry the listed differences over. Pure.

A manifest is plain data here. All names that these functions return can be shown: none has a value in it.
"""

from __future__ import annotations

import copy
import json
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from runbook.base.text import clipped, printable
from runbook.base.yaml_edit import edit_yaml
from runbook.model.mirrored_pod import MirroredPod
from runbook.model.network_address import host_of, is_self_address, normalize_host
from runbook.model.services import API_SERVER, ETCD
from runbook.supervisors.kubeadm.mirror_pods import Json, list_containers
from runbook.supervisors.static_pods import edits, pod_manifest
from runbook.supervisors.static_pods.pod_manifest import Container, StaticPod

_FLAG = re.compile(r"(--[A-Za-z][\w.-]*|-[A-Za-z][\w.-]*(?==[^=])|-[A-Za-z])(=.*)?", re.DOTALL)
"""A word such as ``-pSECRET`` or ``-BASE64==`` is not taken for a flag, because its name would show the value."""
_ETCD_FLAG = re.compile(r"(--?[A-Za-z][\w.-]*)(=.*)?", re.DOTALL)
"""etcd uses Go's package flag, for which one dash is as good as two."""
_MEMBER_SETTING = re.compile(r"name|force-new-cluster|initial-cluster.*")
"""The run decides these for each new member."""
_BOOTSTRAP = re.compile(r"force.new.cluster|initial.cluster", re.IGNORECASE)
_QUOTA = "quota-backend-bytes"
_PROBES = ("livenessProbe", "readinessProbe", "startupProbe")
_MAX_NAME_LENGTH = 500
"""As in the plan's schema."""


class Manifest:
    """A manifest as plain data, with views of the container that runs the pod's program."""

    def __init__(self, data: Json) -> None:
        self.data = data
        self.pod: StaticPod = pod_manifest.parse_manifest(json.dumps(data, default=str))
        self.main: Json = data["spec"]["containers"][self.pod.containers.index(self.pod.main)]

    @cached_property
    def flags(self) -> dict[str, list[str]]:
        """The words of each flag, which may be repeated."""
        pattern = _ETCD_FLAG if self.pod.name == ETCD else _FLAG
        return _group_flags(self.main, self.pod.main, pattern)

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

    def describe_mount(self, path: str) -> tuple[object, ...]:
        """Return what decides whether two manifests mount the same at this path."""
        mount = self.mounts.get(path)
        if not mount:
            return ()
        return self.host_path(mount), bool(mount.get("readOnly")), mount.get("subPath"), mount.get("subPathExpr")

    def probe(self, kind: str) -> Json:
        """Return a probe with the number of its port, because the port's name may differ between manifests."""
        probe = copy.deepcopy(self.main.get(kind) or {})
        numbers = {port.get("name"): port.get("containerPort") for port in self.main.get("ports") or ()}
        for request in (probe[key] for key in ("httpGet", "tcpSocket") if key in probe):
            request["port"] = numbers.get(request.get("port"), request.get("port"))
        return dict(probe)


@dataclass(frozen=True)
class HandEdits:
    """How one of kubeadm's four manifests differed on the lost host, which had ``address``."""

    old: Manifest
    kubeadms: Manifest
    address: str

    def find(self, path: str) -> MirroredPod:
        """Return the differences that a new machine can have too. ``path`` is that of the manifest."""
        old = self.old
        mounts = [old.mounts[mount_path] for mount_path in self._changed_mounts()]
        return MirroredPod(
            path,
            images=_names([old.pod.image] if old.pod.image != self.kubeadms.pod.image else []),
            flags=_names(flag for flag in self._changed_flags() if self._is_portable(flag)),
            removed_flags=_names(self._removed_flags()),
            env=_names(self._changed_variables()),
            host_paths=_names(filter(None, map(old.host_path, mounts))),
            empty_dirs=_names(mount["mountPath"] for mount in mounts if not old.host_path(mount)),
            host_aliases=_alias_names(alias for alias in old.aliases if alias not in self.kubeadms.aliases),
            probes=_names(self._changed_probes()),
        )

    def find_unportable(self) -> Iterator[str]:
        """Yield the differences that are never carried over, apart from those that the run sets itself."""
        if not self._has_plain_flags:
            yield "its flags, which were in a shell command or a configuration file"
        for flag in self._changed_flags():
            if not self._is_portable(flag) and not _MEMBER_SETTING.fullmatch(_setting_of(flag)):
                yield f"{flag}, which names an address that a new machine does not have"
        for name in self.old.unlistable_volumes:
            yield printable(f"the volume {name}, which is neither a host path nor an empty directory")
        kubeadms_containers = {container["name"] for container in list_containers(self.kubeadms.data)}
        for container in list_containers(self.old.data):
            if container is not self.old.main and container["name"] not in kubeadms_containers:
                yield printable(f"the container {container['name']}")

    def apply(self, listed: MirroredPod) -> Json:
        """Return kubeadm's manifest with those of the differences that are listed."""
        new = Manifest(copy.deepcopy(self.kubeadms.data))
        if _name(self.old.pod.image) in listed.images:
            new.main["image"] = self.old.pod.image
        self._apply_flags(new, listed)
        carried = {name: self.old.variables[name] for name in self._changed_variables() if _name(name) in listed.env}
        if carried:
            new.main["env"] = list((new.variables | carried).values())
        self._apply_mounts(new, listed)
        for alias in self.old.aliases:
            hostnames = [hostname for hostname in alias.get("hostnames") or () if hostname in listed.host_aliases]
            if hostnames and alias not in new.aliases:
                new.data["spec"]["hostAliases"] = [*new.aliases, alias | {"hostnames": hostnames}]
        for kind in self._changed_probes():
            if kind in listed.probes:
                new.main.pop(kind, None)
                new.main |= {kind: self.old.probe(kind)} if self.old.probe(kind) else {}
        return new.data

    def _apply_flags(self, new: Manifest, listed: MirroredPod) -> None:
        flags = dict(new.flags)
        for flag in self._changed_flags():
            if _name(flag) in listed.flags and self._is_portable(flag):
                flags[flag] = self.old.flags[flag]
        for flag in self._removed_flags():
            if _name(flag) in listed.removed_flags:
                del flags[flag]
        if flags != new.flags:
            program = new.main["command"][0]
            new.main["command"] = [program, *(word for words in flags.values() for word in words)]
            new.main.pop("args", None)

    def _apply_mounts(self, new: Manifest, listed: MirroredPod) -> None:
        mounts = dict(new.mounts)
        volumes = dict(new.volumes)
        for path in self._changed_mounts():
            mount = self.old.mounts[path]
            host_path = self.old.host_path(mount)
            is_listed = _name(host_path) in listed.host_paths if host_path else _name(path) in listed.empty_dirs
            if not is_listed:
                continue
            volume = self.old.volumes[mount["name"]]
            name = volume["name"]
            if volumes.get(name, volume) != volume:
                name = f"{name[:50]}-mirrored"
            volumes[name] = volume | {"name": name}
            mounts[path] = mount | {"name": name}
        if mounts != new.mounts:
            used = {mount["name"] for mount in mounts.values()}
            new.main["volumeMounts"] = list(mounts.values())
            new.data["spec"]["volumes"] = [volume for name, volume in volumes.items() if name in used]

    @property
    def _has_plain_flags(self) -> bool:
        return not self.old.pod.main.shell and "config-file" not in self.old.pod.settings

    def _changed_flags(self) -> list[str]:
        flags = self.old.flags if self._has_plain_flags else {}
        return [flag for flag, words in flags.items() if words != self.kubeadms.flags.get(flag)]

    def _removed_flags(self) -> list[str]:
        """Return the flags that kubeadm's manifest has and the old manifest lacks, except those of the host.

        A quota in kubeadm's configuration does not count as removed unless a variable replaces it, because the data may
        need the room.
        """
        removed = []
        for flag in self.kubeadms.flags if self._has_plain_flags else ():
            setting = _setting_of(flag)
            is_kept_quota = setting == _QUOTA and _QUOTA not in self.old.pod.settings
            if flag not in self.old.flags and not _belongs_to_host(setting) and not is_kept_quota:
                removed.append(flag)
        return removed

    def _changed_variables(self) -> list[str]:
        """Return the names of the old manifest's variables that differ from kubeadm's and can be carried over.

        Each of etcd's flags can also be a variable, and etcd does not start if it gets both.
        """

        def is_portable(name: str) -> bool:
            if not (self.old.pod.name == ETCD and name.startswith("ETCD_")):
                return True
            setting = _setting_of(name.removeprefix("ETCD_").lower())
            return self._has_plain_flags and not _belongs_to_host(setting)

        variables = self.old.variables
        return [
            name for name in variables if variables[name] != self.kubeadms.variables.get(name) and is_portable(name)
        ]

    def _changed_mounts(self) -> list[str]:
        old = self.old
        listable = (path for path, mount in old.mounts.items() if mount["name"] not in old.unlistable_volumes)
        return [path for path in listable if old.describe_mount(path) != self.kubeadms.describe_mount(path)]

    def _changed_probes(self) -> list[str]:
        """Return the kinds of probe whose request differs from kubeadm's and also works on the new machine.

        With a flag such as --anonymous-auth=false, kubeadm's own probe would make the kubelet restart the pod.
        """
        changed = []
        for kind in _PROBES:
            old = _describe_request(self.old.probe(kind))
            if old != _describe_request(self.kubeadms.probe(kind)) and self._exists_on_new_machine(old.get("host", "")):
                changed.append(kind)
        return changed

    def _is_portable(self, flag: str) -> bool:
        """Return True if the flag also works on a new machine, which gets its own address in place of the old one."""
        setting = _setting_of(flag)
        if _MEMBER_SETTING.fullmatch(setting):
            return False
        if not _is_address(setting):
            return True
        if "$(" in "".join(self.old.flags[flag]):
            return False
        hosts = [host_of(value) if "//" in value else normalize_host(value) for value in self.old.pod.urls(setting)]
        if "advertise-" in setting:
            return set(hosts) == {self.address}
        if setting == "etcd-servers" and len(hosts) != 1:
            return False
        return all(map(self._exists_on_new_machine, hosts))

    def _exists_on_new_machine(self, host: str) -> bool:
        return host == self.address or is_self_address(host)


def list_whole_pod(path: str, manifest: Json) -> MirroredPod:
    """Return the entry for a static pod that kubeadm does not know. ``path`` is that of its manifest."""
    containers = list_containers(manifest)
    pod = Manifest(manifest).pod
    with_parsed = zip(containers, (*pod.init_containers, *pod.containers), strict=True)
    volumes = manifest["spec"].get("volumes") or ()
    return MirroredPod(
        path,
        images=_names(container["image"] for container in containers),
        flags=_names(flag for container, parsed in with_parsed for flag in _group_flags(container, parsed, _FLAG)),
        env=_names(variable["name"] for container in containers for variable in container.get("env") or ()),
        host_paths=_names(volume["hostPath"]["path"] for volume in volumes if volume.get("hostPath")),
        host_aliases=_alias_names(manifest["spec"].get("hostAliases") or ()),
    )


def runs_etcd_or_api_server(manifest: Json) -> bool:
    """Return True if a container runs one of these programs, or has a setting that only a member of etcd has."""
    pod = Manifest(manifest).pod
    containers = (*pod.init_containers, *pod.containers)
    words = (word for container in containers for word in (*container.command, *container.variables))
    runs_program = any(container.program in (ETCD, API_SERVER) for container in containers)
    return runs_program or any(map(_BOOTSTRAP.search, words))


def list_portable_flags(manifest: Json) -> dict[str, list[str]]:
    """Return the flags that usually are the same on all control planes."""
    flags = Manifest(manifest).flags
    return {flag: words for flag, words in flags.items() if not _belongs_to_host(_setting_of(flag))}


def move_to_host(text: str, old: tuple[str, str], new: tuple[str, str], *, with_flags: bool) -> str:
    """Return a manifest from a mirror pod for another host. A host is given as its name and its address."""
    (old_name, old_address), (new_name, new_address) = old, new

    def move_address(value: str) -> str:
        return edits.whole_word(old_address).sub(new_address, value)

    def move(value: str) -> str:
        return new_name if value == old_name else move_address(value)

    def move_word(word: str) -> str:
        flag, equals, value = word.partition("=")
        return flag + equals + move(value) if _FLAG.fullmatch(word) else move_address(word)

    def change(data: Any) -> None:
        for alias in data["spec"].get("hostAliases") or ():
            alias["ip"] = move(alias["ip"])
        for container in list_containers(data):
            for variable in container.get("env") or ():
                if variable.get("value"):
                    variable["value"] = move(variable["value"])
            requests = (container.get(kind, {}).get(key, {}) for kind in _PROBES for key in ("httpGet", "tcpSocket"))
            for request in requests:
                if request.get("host"):
                    request["host"] = move(request["host"])
            for key in ("command", "args") if with_flags else ():
                if container.get(key):
                    container[key] = [move_word(word) for word in container[key]]

    return edit_yaml(text, change)


def _group_flags(container: Json, parsed: Container, pattern: re.Pattern[str]) -> dict[str, list[str]]:
    """Return the words of a container's command line, grouped by the flag to which they belong.

    A word that is not a flag is the value of the flag before it. A ``$(VARIABLE)`` is judged by its value, but returned
    as it is written.
    """
    words = map(str, (*(container.get("command") or ()), *(container.get("args") or ())))
    groups: dict[str, list[str]] = {}
    current: list[str] = []
    for word, expanded in zip(words, parsed.command, strict=True):
        if flag := pattern.fullmatch(expanded):
            current = groups.setdefault(flag[1], [])
        current.append(word)
    return groups


def _setting_of(flag: str) -> str:
    return flag.lstrip("-").replace("_", "-")


def _belongs_to_host(setting: str) -> bool:
    return bool(_MEMBER_SETTING.fullmatch(setting)) or _is_address(setting)


def _is_address(setting: str) -> bool:
    return bool(edits.OWN_ADDRESS.search(setting)) or setting == "etcd-servers"


def _describe_request(probe: Json) -> Json:
    """Return what a probe asks, with the API server's defaults and without its timing."""
    if "httpGet" in probe:
        return {"path": "/", "scheme": "HTTP", **probe["httpGet"]}
    return dict(probe.get("tcpSocket") or probe.get("exec") or probe.get("grpc") or {})


def _alias_names(aliases: Iterable[Json]) -> tuple[str, ...]:
    return _names(hostname for alias in aliases for hostname in alias.get("hostnames") or ())


def _name(text: str) -> str:
    """Return a name as a plan lists it."""
    return clipped(printable(text), _MAX_NAME_LENGTH)


def _names(texts: Iterable[str]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(map(_name, texts)))
