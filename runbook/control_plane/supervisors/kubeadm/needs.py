"""Which files a control plane needs, and which of them a bundle lacks. Pure.

The answer grows with the bundle: manifests name files, and those files name others.
"""

import contextlib
import posixpath
import re
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass, replace
from enum import Enum, auto

from runbook.base.text import printable
from runbook.base.untrusted import ParseError
from runbook.control_plane.supervisors.kubeadm import named_paths
from runbook.control_plane.supervisors.kubeadm.named_paths import NamedPath, PathUse
from runbook.control_plane.supervisors.static_pods import blank_host, host_config, pod_manifest
from runbook.control_plane.supervisors.static_pods.pod_manifest import Container, StaticPod
from runbook.hosts.programs.host_config import ETCD_PREFIX
from runbook.plan.bundle import Bundle
from runbook.plan.services import API_SERVER, COMPONENTS
from runbook.snapshots.etcd_files.objects import encryption

PATCHES = f"{blank_host.KUBEADM_DIRECTORY}/patches"
WITH_EXTERNAL_CA = (
    "restores onto the existing hosts work as usual, but runbook cannot build new machines (`init --fresh-hosts`), "
    "because it cannot sign their certificates"
)
"""What a backup can restore if it lacks the key of a CA."""
_MACHINE_PATHS = (
    *("/proc", "/sys", "/dev", "/bin", "/sbin", "/usr/bin", "/usr/sbin", "/var/lib/kubelet/pki"),
    *(f"/etc/{name}" for name in ("hosts", "hostname", "localtime", "machine-id", "nsswitch.conf", "resolv.conf")),
    *(f"/etc/{name}" for name in ("os-release", "passwd", "group", "shadow")),
    *blank_host.KUBELET_FILES,
)
"""Each machine has its own. These are never copied, and neither is the system's list of CAs."""
_SYSTEMS_CAS = ("ca-certificates.crt", "ca-bundle.crt", "tls-ca-bundle.pem")
_SYSTEM_DIRECTORIES = (
    *("/etc/ssl/certs", "/etc/ca-certificates", "/etc/pki", "/etc/ssh", "/etc/systemd", "/usr/local/share"),
    *("/usr/share", "/usr/lib", "/usr/libexec", "/lib", "/lib64", "/boot"),
)
"""Directories of which only single files count: kubeadm mounts those of the system's CAs."""
_RUNTIME_DIRECTORIES = (
    "/run",
    "/var/run",
    "/var/log",
    "/var/lib/kubelet",
    posixpath.join(blank_host.KUBEADM_DIRECTORY, "tmp"),
)
"""Only a file that a program is told to read counts there."""
_TOO_WIDE = ("/", "/etc", "/etc/ssl", "/usr", "/var", "/var/lib", "/opt", "/home", "/root")
_LOG = re.compile(r"\.log([.-]\d+)?(\.gz)?$")


class NeedKind(Enum):
    """How much a path matters."""

    REQUIRED = auto()
    """Without this file, a bundle is incomplete."""
    OPTIONAL = auto()
    """It is copied if it is a small file."""
    CONFIGURATION = auto()
    """A volume whose small files are copied."""
    DATA = auto()
    """A volume that a pod may write to, outside ``etc``. Only named files are copied."""
    OUTPUT = auto()
    """A log or a database, which is never copied."""


@dataclass(frozen=True)
class Need:
    """A path on the host.

    ``named_in`` is the file that names it, and ``pod`` the name of the manifest; "" for kubeadm.
    """

    path: str
    kind: NeedKind
    pod: str = ""
    named_in: str = ""

    @property
    def is_vital(self) -> bool:
        """True if kubeadm, or one of its four pods, fails without the file."""
        return self.kind is NeedKind.REQUIRED and self.pod in ("", *COMPONENTS)

    def __str__(self) -> str:
        return printable(f"{self.path} (named in {posixpath.basename(self.named_in)})" if self.named_in else self.path)


def parse_pods(bundle: Bundle) -> dict[str, StaticPod]:
    """Return the static pods that can be parsed, by name."""
    parsed = {}
    for name, file in bundle.pods.items():
        with contextlib.suppress(ParseError):
            parsed[name] = pod_manifest.parse_manifest(file.text)
    return parsed


def has_components(bundle: Bundle) -> bool:
    """Return True if kubeadm's four manifests are there, and can be parsed."""
    return parse_pods(bundle).keys() >= set(COMPONENTS)


def missing_manifests(bundle: Bundle) -> list[str]:
    """Return the names of those of kubeadm's four pods that have no manifest."""
    return [name for name in COMPONENTS if name not in bundle.pods]


def find_needs(bundle: Bundle) -> list[Need]:
    """Return the paths that matter, without the files that kubeadm issues for each host."""
    shared = [f"{stem}.{ending}" for stem in _ca_stems(bundle) for ending in ("crt", "key")]
    needs = [Need(path, NeedKind.REQUIRED) for path in (*shared, f"{bundle.pki}/sa.key", f"{bundle.pki}/sa.pub")]
    needs.append(Need(PATCHES, NeedKind.CONFIGURATION))
    if keys := encryption_file(bundle):
        needs.append(Need(keys, NeedKind.REQUIRED, API_SERVER, bundle.pods[API_SERVER].path))
    needs += _needs_of_pods(bundle)
    return worth_copying(bundle, needs, needs)


def uses_super_admin(bundle: Bundle) -> bool:
    """Return True if a pod needs kubeadm's super-admin.conf, as kube-vip often does."""
    return any(need.path == blank_host.SUPER_ADMIN for need in _needs_of_pods(bundle))


def worth_copying(bundle: Bundle, candidates: Iterable[Need], all_needs: Iterable[Need]) -> list[Need]:
    """Leave out of ``candidates`` what belongs to one machine, and what ``all_needs`` has as a pod's output."""
    machine_paths = (*blank_host.issued_files(bundle.pki), blank_host.SUPER_ADMIN, bundle.manifests, *_MACHINE_PATHS)
    transient_paths = (*(need.path for need in all_needs if need.kind is NeedKind.OUTPUT), *_RUNTIME_DIRECTORIES)

    def is_worth_copying(need: Need) -> bool:
        if is_within(need.path, *machine_paths) or posixpath.basename(need.path) in _SYSTEMS_CAS:
            return False
        if need.kind in (NeedKind.REQUIRED, NeedKind.OUTPUT):
            return True
        return not (is_within(need.path, *transient_paths) or _LOG.search(need.path))

    return list(filter(is_worth_copying, dict.fromkeys(candidates)))


def is_within(path: str, *directories: str) -> bool:
    """Return True if the path is one of these, or below one."""
    return f"{path}/".startswith(tuple(f"{directory}/" for directory in directories))


def files_of_pod(bundle: Bundle, pod: str) -> list[str]:
    """Return the paths of the bundle's files that this pod names or mounts, and of its manifest."""
    directories = [need.path for need in find_needs(bundle) if need.pod == pod and need.kind is not NeedKind.OUTPUT]
    others = (
        file.path for file in bundle.files if not bundle.pod_name(file.path) and is_within(file.path, *directories)
    )
    return [bundle.pods[pod].path, *others]


def etcd_prefix(bundle: Bundle) -> str:
    """Return the prefix of the API server's keys in etcd; the usual one if there is no manifest."""
    api = parse_pods(bundle).get(API_SERVER)
    return host_config.api_server_config(api, bundle.manifests).etcd_prefix if api else ETCD_PREFIX


def encryption_file(bundle: Bundle) -> str:
    """Return the host's path of the EncryptionConfiguration; "" if the API server has none, or not from the host."""
    api = parse_pods(bundle).get(API_SERVER)
    path = api.flag("encryption-provider-config") if api else ""
    if not (api and path):
        return ""
    return (api.on_host(path) or "") if api.is_mounted(path) else path


def missing_files(bundle: Bundle) -> list[Need]:
    """Return the required files that the bundle does not have, each once."""
    present = [*(file.path for file in bundle.files), *bundle.not_files]
    by_path: dict[str, Need] = {}
    for need in sorted(find_needs(bundle), key=lambda need: not need.is_vital):
        if need.kind is not NeedKind.REQUIRED:
            continue
        is_empty_key = not need.pod and not bundle.content(need.path)
        if is_empty_key or not any(is_within(path, need.path) for path in present):
            by_path.setdefault(need.path, need)
    return list(by_path.values())


def cas_without_key(bundle: Bundle) -> list[str]:
    """Return the paths of the missing keys of those CAs whose certificates the bundle has, as with an external CA."""
    stems = _ca_stems(bundle)
    return [f"{stem}.key" for stem in stems if bundle.content(f"{stem}.crt") and not bundle.has_file(f"{stem}.key")]


def external_keys(bundle: Bundle) -> list[str]:
    """Return the paths of the keys that the bundle lacks because its backup plan says that the CA is external."""
    return cas_without_key(bundle) if bundle.external_ca else []


def _ca_stems(bundle: Bundle) -> tuple[str, ...]:
    return f"{bundle.pki}/ca", f"{bundle.pki}/front-proxy-ca", f"{bundle.etcd_pki}/ca"


def describe_lacks(bundle: Bundle, excused: Collection[str] = ()) -> list[str]:
    """Return all that keeps the bundle from being complete, except ``excused`` paths. Each continues "it lacks"."""
    lacking = describe_lacks_on_disk(bundle, excused)
    if not bundle.cluster_configuration.strip():
        lacking.append("the ClusterConfiguration of the ConfigMap kubeadm-config")
    return lacking


def describe_lacks_on_disk(bundle: Bundle, excused: Collection[str] = ()) -> list[str]:
    """Return the manifests, files and keys that the bundle lacks, except ``excused`` paths.

    Unlike :func:`describe_lacks`, this leaves out what comes from the API server.
    """
    lacking = [f"{bundle.manifests}/{name}.yaml" for name in missing_manifests(bundle)]
    lacking += [str(need) for need in missing_files(bundle) if need.path not in excused]
    for file in bundle.pods.values():
        try:
            pod_manifest.parse_manifest(file.text)
        except ParseError as error:
            lacking.append(f"the files that {file.path} may name ({error})")
    keys_file = encryption_file(bundle)
    if bundle.has_file(keys_file):
        try:
            encryption.parse_keys(bundle.content(keys_file))
        except ValueError as error:
            lacking.append(f"the keys in {keys_file} ({error})")
    return lacking


def _needs_of_pods(bundle: Bundle) -> Iterator[Need]:
    for name, pod in parse_pods(bundle).items():
        for container in (*pod.init_containers, *pod.containers):
            yield from _needs_of_container(bundle, name, pod, container)


def _needs_of_container(bundle: Bundle, name: str, pod: StaticPod, container: Container) -> Iterator[Need]:
    manifest = bundle.pods[name].path
    view = replace(pod, containers=(container,))
    named_in_manifest = list(named_paths.find_in_container(container))
    for mount in container.mounts:
        path = view.on_host(mount.path)
        if not path:
            continue
        _, volume_type = pod.volumes[mount.volume]
        is_file = volume_type == "File" and not is_within(path, *_RUNTIME_DIRECTORIES) and not _LOG.search(path)
        named_in_manifest.append(NamedPath(mount.path, PathUse.READS if is_file else PathUse.UNKNOWN))
        if path not in _TOO_WIDE and not is_within(path, *_SYSTEM_DIRECTORIES):
            configures = mount.read_only or "etc" in f"{path}/{mount.path}".split("/")
            yield Need(path, NeedKind.CONFIGURATION if configures else NeedKind.DATA, name, manifest)
    yield from _follow_paths(bundle, name, view, named_in_manifest)


def _follow_paths(bundle: Bundle, name: str, pod: StaticPod, named_in_manifest: list[NamedPath]) -> Iterator[Need]:
    """Yield the paths that the manifest names, and those that these files name in turn."""
    manifest = bundle.pods[name].path
    written = {named.path for named in named_in_manifest if named.use is PathUse.WRITES}
    todo = [(named, manifest) for named in named_in_manifest]
    seen = set()
    while todo:
        named, named_in = todo.pop(0)
        path = pod.on_host(named.path)
        kind = NeedKind.OUTPUT if named.path in written else _KINDS[named.use]
        is_component_input = name in COMPONENTS and named_in == manifest and kind is NeedKind.REQUIRED
        if is_component_input and not pod.is_mounted(named.path):
            # The image has the file, or somebody has forgotten the volume.
            path = named.path
            kind = NeedKind.OPTIONAL
        if not path or path in _TOO_WIDE or (path, kind) in seen:
            continue
        seen.add((path, kind))
        yield Need(path, kind, name, named_in)
        if kind is NeedKind.REQUIRED and path in bundle.not_files and not is_within(path, *_SYSTEM_DIRECTORIES):
            yield Need(path, NeedKind.CONFIGURATION, name, named_in)
        todo += [(inner, path) for inner in named_paths.find_in_file(named.path, bundle.content(path))]


_KINDS = {PathUse.READS: NeedKind.REQUIRED, PathUse.WRITES: NeedKind.OUTPUT, PathUse.UNKNOWN: NeedKind.OPTIONAL}
