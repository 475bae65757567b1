"""What new machines need besides a snapshot, as frozen data. It has the keys of all CAs, so nothing shows it."""

from __future__ import annotations

from dataclasses import dataclass, field

MODES = (0o600, 0o644, 0o700, 0o755)


@dataclass(frozen=True)
class File:
    """One file of a host. ``mode`` is one of :data:`MODES`, and open to others only if its whole path was."""

    path: str
    content: bytes = field(repr=False)
    mode: int = 0o600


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

    def content(self, path: str) -> bytes:
        """Return a file's content; b"" if the bundle does not have it."""
        return next((file.content for file in self.files if file.path == path), b"")
