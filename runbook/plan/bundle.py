"""What new machines need besides a snapshot, as frozen data. It has the keys of all CAs, so nothing shows it."""

import posixpath
from dataclasses import dataclass, field

from runbook.plan.mirrored_pod import MirroredPod

FILE_MODES = (0o600, 0o644, 0o700, 0o755)


@dataclass(frozen=True)
class File:
    """One file of a host. ``mode`` is one of :data:`FILE_MODES`, and open to others only if its whole path was."""

    path: str
    content: bytes = field(repr=False)
    mode: int = 0o600

    @property
    def text(self) -> str:
        """The content, for a parser."""
        return self.content.decode(errors="replace")


@dataclass(frozen=True)
class LostHost:
    """A control plane as a snapshot shows it."""

    name: str
    address: str
    port: int
    """Of its API server."""
    api_server: str = field(default="", repr=False)
    """The JSON of the API server's mirror pod, whoever owns it; "" if there is none."""
    manifests: tuple[tuple[str, str], ...] = field(default=(), repr=False)
    """The name and the JSON of each manifest, as far as the mirror pods that the host's Node owns show them."""
    passed_over: tuple[tuple[str, str], ...] = ()
    """The name of a static pod, and a description of something about it that ``manifests`` does not have."""


@dataclass(frozen=True)
class Bundle:
    """The files of the host ``host``. ``manifests`` is the kubelet's directory there.

    The two configurations are the texts in kubeadm's ConfigMaps; the kubelet's may be "". ``name`` is the name in the
    store, once the bundle was read from there.
    """

    host: str
    manifests: str
    files: tuple[File, ...]
    cluster_configuration: str = field(repr=False)
    kubelet_configuration: str = field(default="", repr=False)
    name: str = ""
    etcd_pki: str = "/etc/kubernetes/pki/etcd"
    """The directory of etcd's CA."""
    kubelet_flags: tuple[tuple[str, str], ...] = ()
    not_files: tuple[str, ...] = ()
    """Paths that a setting names, and that are directories or sockets on the host."""
    complete: bool | None = None
    """The verdict of the backup that has just read it, for the sidecar."""
    external_ca: bool = False
    """Set if it lacks the key of a CA, and its backup plan says that the hosts are not meant to have that."""
    search_notes: tuple[str, ...] = ()
    """If its keys were identified by their content: which files were taken, and which were passed over."""
    lost_host: LostHost | None = None
    """Set if the backup lacks manifests: kubeadm writes them for this host."""
    new_manifests: tuple[str, ...] = ()
    """The names of those that it has written."""
    mirrored: tuple[MirroredPod, ...] = ()
    """What the manifests have got from the lost host's mirror pods."""

    @property
    def pki(self) -> str:
        """The directory of Kubernetes' CAs."""
        return posixpath.dirname(self.etcd_pki)

    @property
    def pods(self) -> dict[str, File]:
        """The manifests, by :meth:`pod_name`."""
        return {name: file for file in self.files if (name := self.pod_name(file.path))}

    def pod_name(self, path: str) -> str:
        """Return a manifest's name without its ending; "" for any other file."""
        directory, name = posixpath.split(path)
        return posixpath.splitext(name)[0] if directory == self.manifests else ""

    def has_file(self, path: str) -> bool:
        """Return True if the bundle has this file, which may be empty."""
        return any(file.path == path for file in self.files)

    def content(self, path: str) -> bytes:
        """Return a file's content; b"" if the bundle does not have it."""
        return next((file.content for file in self.files if file.path == path), b"")
