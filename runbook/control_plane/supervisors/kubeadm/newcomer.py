"""Turn one host's bundle into the files of another: a new machine, or a host after `kubeadm reset`. Pure.

A copy of a manifest keeps the edits by hand, which kubeadm's own manifests would lack. Functions raise ParseError.
"""

import base64
import json
from collections.abc import Collection, Iterator
from dataclasses import dataclass

from runbook.control_plane.supervisors.kubeadm import hand_edits, kubelet, needs
from runbook.control_plane.supervisors.static_pods import manifest_edits
from runbook.plan.bundle import Bundle
from runbook.plan.plan import Node
from runbook.plan.services import COMPONENTS, ETCD


@dataclass(frozen=True)
class Newcomer:
    """The host ``node`` gets the files of the bundle's host, which has ``old_address``. Its etcd joins ``members``."""

    bundle: Bundle
    old_address: str
    node: Node
    members: str
    port: int
    """Of the API server."""
    socket: str = ""
    taint: bool = True
    directories: tuple[str, ...] = ()
    """Those that the pods mount. They are created if they are missing."""

    def manifest(self, name: str) -> str:
        """Return one of kubeadm's four manifests, with this host's name and address."""
        text = manifest_edits.with_new_address(
            self._moved(name).decode(errors="replace"), self.old_address, self.node.address
        )
        return (
            manifest_edits.mend_etcd(manifest_edits.with_member_name(text, self.node.name), self.members)
            if name == ETCD
            else text
        )

    def _moved(self, name: str) -> bytes:
        """Return a manifest. What comes from a mirror pod gets this host's name and address for the lost host's."""
        file = self.bundle.pods[name]
        lost = self.bundle.lost_host
        if not lost or all(entry.name != name for entry in self.bundle.mirrored):
            return file.content
        old = (lost.name, self.old_address)
        new = (self.node.name, self.node.address)
        return hand_edits.move_to_host(file.text, old, new, with_flags=name not in COMPONENTS).encode()

    def kubeadm_config(self) -> str:
        """Return the configuration for the phases of `kubeadm init`."""
        documents = (
            "\n".join(self._init_configuration()),
            self.bundle.cluster_configuration,
            self.bundle.kubelet_configuration,
        )
        return "---\n".join(f"{text.rstrip()}\n".removeprefix("---\n") for text in documents if text.strip())

    def _init_configuration(self) -> Iterator[str]:
        version = kubelet.read_setting(self.bundle.cluster_configuration, "apiVersion")
        address = self.node.address
        yield f"apiVersion: {json.dumps(version)}"
        yield "kind: InitConfiguration"
        yield f"localAPIEndpoint: {{advertiseAddress: {json.dumps(address)}, bindPort: {self.port}}}"
        yield "nodeRegistration:"
        yield f"  name: {json.dumps(self.node.name)}"
        yield f"  criSocket: {json.dumps(self.socket)}"
        if not self.taint:
            yield "  taints: []"
        if ip := kubelet.node_ip(self.bundle, self.old_address, address):
            as_map = kubelet.has_flags_as_map(version)
            flags = {kubelet.NODE_IP: ip} if as_map else [{"name": kubelet.NODE_IP, "value": ip}]
            yield f"  kubeletExtraArgs: {json.dumps(flags)}"
        if kubelet.takes_patches(self.bundle, self.old_address):
            yield f"patches: {{directory: {needs.PATCHES}}}"

    def pack(self, equal: Collection[str] = ()) -> str:
        """Return the input of issue_files.sh. If the host has one of the paths in ``equal``, it must not differ."""
        bundle = self.bundle
        # take_back.sh knows the run's own files by the first one, which must be etcd.yaml.
        components = sorted(COMPONENTS, key=lambda name: name != ETCD)
        lines = [_pack_line("manifest", self.manifest(name).encode(), f"{name}.yaml") for name in components]
        for file in bundle.files:
            name = bundle.pod_name(file.path)
            if not name:
                kind = "equal" if file.path in equal else f"{file.mode:o}"
                lines.append(_pack_line(kind, file.content, file.path))
            elif name not in COMPONENTS:
                lines.append(_pack_line("manifest", self._moved(name), f"{name}.yaml"))
        lines += [_pack_line("directory", b"", path) for path in self.directories]
        lines.append(_pack_line("config", self.kubeadm_config().encode(), "kubeadm.yaml"))
        if needs.uses_super_admin(bundle):
            lines.append(_pack_line("config", b"", "super-admin"))
        return "".join(lines)


def _pack_line(kind: str, content: bytes, path: str) -> str:
    return f"{kind} :{base64.b64encode(content).decode()} {path}\n"
