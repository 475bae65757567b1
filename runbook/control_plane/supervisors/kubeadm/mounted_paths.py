"""Find the host paths that the static pods mount, and that neither the bundle nor kubeadm provides. Pure."""

import posixpath
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import Enum, auto

from runbook.base.text import listed, printable
from runbook.control_plane.supervisors.kubeadm import needs
from runbook.control_plane.supervisors.kubeadm.control_plane import ControlPlane
from runbook.control_plane.supervisors.kubeadm.needs import NeedKind
from runbook.control_plane.supervisors.static_pods import blank_host
from runbook.plan.file.locations import check_host_path
from runbook.plan.services import API_SERVER, COMPONENTS, ETCD

_SOCKET_ENDINGS = (".sock", ".socket")
_SOCKET_URL = re.compile(r"unix://(/[^\s\"',}]+)")
_FILE_NAME = re.compile(r".+\.[A-Za-z]{2,}")
_WRITTEN_ENDINGS = (".log", ".lock", ".pid")


class PathKind(Enum):
    """What a pod expects at a host path."""

    FILE = auto()
    SOCKET = auto()
    SETTINGS = auto()
    """A directory in which the pod expects its configuration."""
    DIRECTORY = auto()


@dataclass(frozen=True)
class MountedPath:
    """A host path that the static pod ``pod`` needs; "" stands for kubeadm."""

    path: str
    kind: PathKind
    pod: str

    @property
    def is_vital(self) -> bool:
        """True for a file without which the API does not come back."""
        return self.kind is PathKind.FILE and self.pod in ("", ETCD, API_SERVER)


def find_expected(plane: ControlPlane) -> list[MountedPath]:
    """Return the files, sockets and configurations that a new machine must have before the run, each once."""
    by_path: dict[str, MountedPath] = {}
    for mounted in sorted(_find_unprovided(plane), key=lambda mounted: (not mounted.is_vital, mounted.path)):
        if mounted.kind is not PathKind.DIRECTORY:
            by_path.setdefault(mounted.path, mounted)
    files = [path for path, mounted in by_path.items() if mounted.kind is PathKind.FILE]
    return [
        mounted
        for mounted in by_path.values()
        if mounted.kind is not PathKind.SETTINGS or not any(needs.is_within(file, mounted.path) for file in files)
    ]


def find_directories(plane: ControlPlane) -> list[str]:
    """Return the directories that the run creates if they are missing."""
    kinds = (PathKind.DIRECTORY, PathKind.SETTINGS)
    paths = {mounted.path for mounted in _find_unprovided(plane) if mounted.kind in kinds}
    return sorted(path for path in paths if not check_host_path(path))


def say_where_to_put(paths: Sequence[str], *, is_bundle: bool) -> str:
    """Return the advice for missing files. Nobody can add a file to a bundle."""
    advice = f"put {listed(paths)} on each new machine"
    prefix = f"{blank_host.KUBEADM_DIRECTORY}/"
    if not is_bundle and all(path.startswith(prefix) for path in paths):
        in_backup = listed(path.removeprefix(prefix) for path in paths)
        advice = f"{advice}; or put {in_backup} beside pki/ in the backup, and write the plan again"
    return printable(advice)


def _find_unprovided(plane: ControlPlane) -> list[MountedPath]:
    provided = [*plane.files, *blank_host.issued_files(plane.pki), blank_host.SUPER_ADMIN, plane.paths.data_dir]
    named_files = (MountedPath(need.path, PathKind.FILE, need.pod) for need in needs.missing_files(plane.bundle))
    return [
        mounted
        for mounted in (*named_files, *_find_volumes(plane), *_find_sockets(plane))
        if not any(needs.is_within(file, mounted.path) for file in provided)
    ]


def _find_volumes(plane: ControlPlane) -> Iterator[MountedPath]:
    all_needs = needs.find_needs(plane.bundle)
    read = {need.path for need in all_needs if need.kind is NeedKind.REQUIRED} - {*plane.bundle.not_files}
    written = {need.path for need in all_needs if need.kind is NeedKind.OUTPUT}
    settings = {need.path for need in all_needs if need.kind is NeedKind.CONFIGURATION}
    for name, pod in plane.pods.items():
        for volume_path, volume_type in pod.volumes.values():
            path = posixpath.normpath(volume_path)
            looks_like_a_file = path in read or _FILE_NAME.fullmatch(posixpath.basename(path))
            if volume_type == "FileOrCreate":  # the kubelet creates an empty file, but not its directory
                yield MountedPath(posixpath.dirname(path), PathKind.DIRECTORY, name)
                if path not in written and not path.endswith(_WRITTEN_ENDINGS):
                    yield MountedPath(path, PathKind.FILE, name)
            elif volume_type == "Socket" or (not volume_type and path.endswith(_SOCKET_ENDINGS)):
                yield MountedPath(path, PathKind.SOCKET, name)
            elif volume_type in ("File", "CharDevice", "BlockDevice") or (not volume_type and looks_like_a_file):
                yield MountedPath(path, PathKind.FILE, name)
            elif path in settings and (name not in COMPONENTS or volume_type != "DirectoryOrCreate"):
                yield MountedPath(path, PathKind.SETTINGS, name)
            elif volume_type != "DirectoryOrCreate":
                yield MountedPath(path, PathKind.DIRECTORY, name)


def _find_sockets(plane: ControlPlane) -> Iterator[MountedPath]:
    """Yield the API server's sockets inside mounted directories, such as those of KMS plugins and of Konnectivity."""
    bundle = plane.bundle
    for need in needs.find_needs(bundle):
        if need.pod == API_SERVER and need.path.endswith(_SOCKET_ENDINGS):
            yield MountedPath(need.path, PathKind.SOCKET, API_SERVER)
    for path in _SOCKET_URL.findall(bundle.content(needs.encryption_file(bundle)).decode(errors="replace")):
        if host_path := plane.pods[API_SERVER].on_host(path):
            yield MountedPath(host_path, PathKind.SOCKET, API_SERVER)
