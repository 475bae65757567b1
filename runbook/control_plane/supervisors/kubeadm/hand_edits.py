"""Compare a lost host's manifest with kubeadm's, and carry the listed differences over. Pure.

A manifest is plain data here. All names that these functions return can be shown: none has a value in it.
"""

import copy
import json
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from typing import Any

from runbook.base.text import clipped, printable
from runbook.base.yaml_edit import edit_yaml
from runbook.control_plane.supervisors.kubeadm import probe_requests
from runbook.control_plane.supervisors.kubeadm.manifest_parts import (
    FLAG,
    PROBES,
    Manifest,
    Part,
    PartKind,
    group_flags,
    with_probe_defaults,
)
from runbook.control_plane.supervisors.kubeadm.mirror_pods import Json, list_containers
from runbook.control_plane.supervisors.static_pods import manifest_edits
from runbook.plan.hosts_in_text import mentions, replace_hosts
from runbook.plan.mirrored_pod import MirroredPod
from runbook.plan.network_address import host_of, is_self_address, normalize_host
from runbook.plan.services import API_SERVER, ETCD

_MEMBER_SETTING = re.compile(r"name|force-new-cluster|initial-cluster.*")
"""The run decides these for each new member."""
_BOOTSTRAP = re.compile(r"force.new.cluster|initial.cluster", re.IGNORECASE)
_QUOTA = "quota-backend-bytes"
_PORTS = "container.ports"
_PORTABLE_FIELD = re.compile(
    r"spec\.(dnsPolicy|dnsConfig|terminationGracePeriodSeconds|enableServiceLinks)"
    r"|container\.(resources|ports|workingDir|terminationMessagePath|terminationMessagePolicy)"
    r"|metadata\.labels\..+"
    r"|metadata\.annotations\.(?!.*kubernetes\.io/).+"
)
"""The fields that are known to work on another machine, and that neither run a command nor change privileges.

Kubernetes' own annotations are not among them, because they can name a security profile of the old machine.
"""
_SYSTEM_DIRECTORY = re.compile(r"/etc/pki(/ca-trust|/tls/certs)?|/(etc|usr/share|usr/local/share)/ca-certificates")
"""kubeadm mounts those of these directories that the machine has."""
_MAX_NAME_LENGTH = 500
"""As in the plan's schema."""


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
        entry = MirroredPod(
            path,
            images=_names([old.pod.image] if old.pod.image != self.kubeadms.pod.image else []),
            flags=_names(flag for flag in self._changed_flags() if self._is_portable(flag)),
            removed_flags=_names(self._removed_flags()),
            env=_names(self._changed_variables()),
            host_paths=_names(filter(None, map(old.host_path, mounts))),
            empty_dirs=_names(mount["mountPath"] for mount in mounts if not old.host_path(mount)),
            host_aliases=_alias_names(alias for alias in old.aliases if alias not in self.kubeadms.aliases),
            fields=_names(self._changed_fields()),
        )
        return replace(entry, probes=_names(self._changed_probes(Manifest(self.apply(entry)))))

    def describe_remainder(self) -> Iterator[str]:
        """Yield each difference that remains after all edits are carried over, unless a new machine needs it."""
        if not self._has_plain_flags:
            yield "the flags, which were in a shell command or a configuration file"
        old = self.old.parts
        finished = Manifest(self.apply(self.find(""))).parts
        for part in old | finished:
            is_described = not self._has_plain_flags and part.kind in (PartKind.PROGRAM, PartKind.FLAG)
            if old.get(part) == finished.get(part) or is_described or _MEMBER_SETTING.fullmatch(_setting_in(part)):
                continue
            if part in old:
                is_address = part.kind is PartKind.FLAG and _is_address(_setting_in(part))
                reason = " (it names an address that a new machine does not have)" if is_address else ""
                yield printable(f"the {part}{reason}")
            elif not (part.kind is PartKind.MOUNT and _SYSTEM_DIRECTORY.fullmatch(part.name)):
                yield printable(f"the removal of the {part}")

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
        self._apply_fields(new, listed)
        for kind, probe in self._changed_probes(Manifest(new.data)).items():
            if kind in listed.probes:
                new.main.pop(kind, None)
                new.main |= {kind: probe} if probe else {}
        return new.data

    def _apply_fields(self, new: Manifest, listed: MirroredPod) -> None:
        names = [name for name in self._changed_fields() if _name(name) in listed.fields]
        if _PORTS in names:  # kubeadm's probes may use the name of a port that is replaced
            new.main |= {kind: new.probe(kind) for kind in PROBES if new.probe(kind)}
        for name in names:
            new.set_field(name, self.old.fields.get(name))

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
            is_mounted_elsewhere = any(other["name"] == name for place, other in mounts.items() if place != path)
            if is_mounted_elsewhere and volumes[name] != volume:  # `kubeadm reset` finds etcd's data by the name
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
            setting = _setting_in(Part(PartKind.VARIABLE, name))
            if self.old.pod.name != ETCD or not setting:
                return True
            return self._has_plain_flags and not _belongs_to_host(setting)

        variables = self.old.variables
        return [
            name for name in variables if variables[name] != self.kubeadms.variables.get(name) and is_portable(name)
        ]

    def _changed_mounts(self) -> list[str]:
        old = self.old
        listable = (path for path, mount in old.mounts.items() if mount["name"] not in old.unlistable_volumes)
        return [path for path in listable if old.describe_mount(path) != self.kubeadms.describe_mount(path)]

    def _changed_fields(self) -> list[str]:
        old = self.old.fields
        kubeadms = self.kubeadms.fields
        changed = (name for name in old | kubeadms if old.get(name) != kubeadms.get(name))
        return [name for name in changed if _PORTABLE_FIELD.fullmatch(name)]

    def _changed_probes(self, new: Manifest) -> dict[str, Json]:
        """Return the probes that the new manifest should get instead of kubeadm's. An empty probe is to be removed.

        With a flag such as --anonymous-auth=false, kubeadm's own request would make the kubelet restart the pod. So
        would a request to a port on which the new pod does not listen. Of such a probe, only the timing is taken.
        """
        changed = {}
        for kind in PROBES:
            probe = self.old.probe(kind)
            kubeadms = self.kubeadms.probe(kind)
            if not probe_requests.is_answered(probe, new.pod, self.address):
                probe = probe_requests.with_request_of(probe, kubeadms)
            if with_probe_defaults(probe) != with_probe_defaults(kubeadms):
                changed[kind] = probe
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
        flags=_names(flag for container, parsed in with_parsed for flag in group_flags(container, parsed)),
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


def find_own_parts(manifest: Json, address: str, usual: Json, usual_address: str) -> list[Part]:
    """Return the parts that one control plane's manifest has, and in which the ``usual`` manifest of another differs.

    The settings that belong to a host do not count, and neither does a difference in the hosts' own addresses.
    """
    usual_parts = Manifest(usual).parts
    moved_text = replace_hosts(json.dumps(manifest), {address: usual_address}) if address else json.dumps(manifest)
    moved_parts = Manifest(json.loads(moved_text)).parts
    return [
        part
        for part, value in Manifest(manifest).parts.items()
        if usual_parts.get(part) not in (value, moved_parts.get(part, value))
        and not _belongs_to_host(_setting_in(part))
    ]


def move_to_host(text: str, old: tuple[str, str], new: tuple[str, str], *, with_flags: bool) -> str:
    """Return a manifest from a mirror pod for another host. A host is given as its name and its address."""
    (old_name, old_address), (new_name, new_address) = old, new

    def move_address(value: str) -> str:
        lists_both_hosts = mentions(value, new_address)
        return value if lists_both_hosts else replace_hosts(value, {old_address: new_address})

    def move(value: str) -> str:
        return new_name if value == old_name else move_address(value)

    def move_variable(name: str, value: str) -> str:
        if name.upper() == "NO_PROXY" and move_address(value) != value:
            return f"{value},{new_address}"  # another new machine may have the old address
        return move(value)

    def move_word(word: str) -> str:
        flag, equals, value = word.partition("=")
        return flag + equals + move(value) if FLAG.fullmatch(word) else move_address(word)

    def move_probe(probe: Json) -> None:
        for request in (probe.get(key, {}) for key in ("httpGet", "tcpSocket", "exec")):
            if request.get("host"):
                request["host"] = move(request["host"])
            if request.get("command"):
                request["command"] = [move_word(word) for word in request["command"]]

    def change(data: Any) -> None:
        for alias in data["spec"].get("hostAliases") or ():
            alias["ip"] = move(alias["ip"])
        dns = data["spec"].get("dnsConfig") or {}
        if dns.get("nameservers"):
            dns["nameservers"] = [move_address(server) for server in dns["nameservers"]]
        for container in list_containers(data):
            for variable in container.get("env") or ():
                if variable.get("value"):
                    variable["value"] = move_variable(variable["name"], variable["value"])
            for kind in PROBES:
                move_probe(container.get(kind, {}))
            for key in ("command", "args") if with_flags else ():
                if container.get(key):
                    container[key] = [move_word(word) for word in container[key]]

    return edit_yaml(text, change)


def _setting_in(part: Part) -> str:
    """Return the name of the setting that a flag or one of etcd's variables has; "" for any other part."""
    if part.kind is PartKind.VARIABLE and part.name.startswith("ETCD_"):
        return _setting_of(part.name.removeprefix("ETCD_").lower())
    return _setting_of(part.name) if part.kind is PartKind.FLAG else ""


def _setting_of(flag: str) -> str:
    return flag.lstrip("-").replace("_", "-")


def _belongs_to_host(setting: str) -> bool:
    return bool(_MEMBER_SETTING.fullmatch(setting)) or _is_address(setting)


def _is_address(setting: str) -> bool:
    return bool(manifest_edits.OWN_ADDRESS.search(setting)) or setting == "etcd-servers"


def _alias_names(aliases: Iterable[Json]) -> tuple[str, ...]:
    return _names(hostname for alias in aliases for hostname in alias.get("hostnames") or ())


def _name(text: str) -> str:
    """Return a name as a plan lists it."""
    return clipped(printable(text), _MAX_NAME_LENGTH)


def _names(texts: Iterable[str]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(map(_name, texts)))
