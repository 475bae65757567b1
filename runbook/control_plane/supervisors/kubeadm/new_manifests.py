"""Let a new machine's kubeadm write the manifests that a backup lacks, from the configuration in the snapshot.

It writes them for the lost host, in a dry run, and :mod:`carry_over` adds what the mirror pods record. From then on,
they are checked and adapted like those of any bundle.
"""

import base64
import json
import posixpath
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from runbook.base.text import listed, printable
from runbook.base.untrusted import ParseError
from runbook.base.yaml_edit import edit_yaml
from runbook.control_plane.supervisors.kubeadm import archived_bundle, carry_over, kubelet, needs, scripts
from runbook.control_plane.supervisors.static_pods import pod_manifest
from runbook.control_plane.supervisors.static_pods.pod_manifest import StaticPod
from runbook.hosts.programs.commands import script
from runbook.plan.bundle import Bundle, File, LostHost
from runbook.plan.mirrored_pod import MirroredPod
from runbook.plan.plan import FreshHosts
from runbook.plan.services import API_SERVER, COMPONENTS
from runbook.plan.step import Result
from runbook.plan.transport import Hosts

TIMEOUT = 60.0
_ENCRYPTION = "encryption-provider-config"
WITHOUT_LIST = (
    f"the plan has no {carry_over.PLAN_KEY}, so the new machines get kubeadm's own manifests: edits by hand "
    f"are lost, except for --{_ENCRYPTION}, and so are other static pods"
)


class NotWritten(Exception):
    """The missing manifests could not be written: ``what`` went wrong, and what to ``do``."""

    def __init__(self, what: str, do: str) -> None:
        super().__init__(f"{what}; {do}")
        self.what = what
        self.do = do


def add_to(bundle: Bundle, hosts: Hosts, names: Sequence[str], planned: FreshHosts | None = None) -> Bundle:
    """Return the bundle with the manifests that it lacks. Raises NotWritten.

    They get what the plan lists from the mirror pods. For a new plan, ``planned`` is None, and they get everything.
    """
    written = _ask_kubeadm(bundle, hosts, names, planned)
    if not planned:
        return archived_bundle.keep_needed_files(carry_over.add_all(written))
    if planned.from_mirror_pods is None:
        return archived_bundle.keep_needed_files(written)
    try:
        completed = carry_over.add_listed(written, planned.from_mirror_pods)
    except carry_over.ListDiffers as error:
        do = "write the plan again with `runbook init --fresh-hosts`, or remove that entry from the plan"
        raise NotWritten(str(error), do) from None
    # A user who removes an entry from the list need not also find the files that only this entry needed.
    return archived_bundle.keep_needed_files(completed, also=planned.files)


def _ask_kubeadm(bundle: Bundle, hosts: Hosts, names: Sequence[str], planned: FreshHosts | None) -> Bundle:
    """Return the bundle with the manifests from the first of these hosts that writes them."""
    version = printable(kubelet.read_setting(bundle.cluster_configuration, "kubernetesVersion"))
    do = f"each new machine must answer, and have the kubeadm of {version or 'the cluster'}"
    try:
        configuration = write_configuration(bundle, planned)
    except ParseError as error:
        raise NotWritten(f"the snapshot's ClusterConfiguration is unusable: {error}", "use another snapshot") from None
    question = script(scripts.PRINT_MANIFESTS, configuration, timeout=TIMEOUT, changes=False)
    failures = []
    for name in names:
        (answer,) = hosts.ask({name: [question]})[name]
        try:
            return _with_printed_manifests(bundle, answer)
        except ParseError as error:
            failures.append(f"{name}: {error}")
    raise NotWritten(f"{bundle.name} lacks manifests, and kubeadm did not write them: {'; '.join(failures)}", do)


def write_configuration(bundle: Bundle, planned: FreshHosts | None) -> str:
    """Return the configuration with which kubeadm writes the lost host's manifests. Raises ParseError."""
    host = _required_host(bundle)
    cluster = bundle.cluster_configuration
    version = kubelet.read_setting(cluster, "apiVersion")
    if planned and _ENCRYPTION not in cluster:
        cluster = _with_encryption(cluster, bundle, planned.from_mirror_pods)
    init = (
        f"apiVersion: {json.dumps(version)}",
        "kind: InitConfiguration",
        f"localAPIEndpoint: {{advertiseAddress: {json.dumps(host.address)}, bindPort: {host.port}}}",
        # No manifest names the socket. Without one, kubeadm would refuse a machine with two runtimes.
        f'nodeRegistration: {{name: {json.dumps(host.name)}, criSocket: "unix:///unused.sock"}}',
    )
    return "\n".join([*init, "---", cluster.removeprefix("---\n")])


def _with_encryption(cluster: str, bundle: Bundle, entries: Sequence[MirroredPod] | None) -> str:
    """Add encryption at rest that was set up by hand, because no Secret can be read without it.

    A plan without a list gets the flag and its volume. A plan with a list gets only what it lists.
    """
    try:
        old_api = pod_manifest.parse_manifest(_required_host(bundle).api_server)
    except ParseError:
        return cluster
    is_listed = any(entry.name == API_SERVER and f"--{_ENCRYPTION}" in entry.flags for entry in entries or ())
    if not old_api.flag(_ENCRYPTION) or not (entries is None or is_listed):
        return cluster
    cluster = edit_yaml(cluster, partial(_add_encryption_flag, old_api.flag(_ENCRYPTION)))
    return cluster if is_listed else edit_yaml(cluster, partial(_add_encryption_volume, old_api, bundle.pki))


def _add_encryption_flag(path: str, cluster: dict[str, Any]) -> None:
    api = cluster["apiServer"] = cluster.get("apiServer") or {}
    if kubelet.has_flags_as_map(cluster["apiVersion"]):
        api["extraArgs"] = {**(api.get("extraArgs") or {}), _ENCRYPTION: path}
    else:
        api["extraArgs"] = [*(api.get("extraArgs") or ()), {"name": _ENCRYPTION, "value": path}]


def _add_encryption_volume(old_api: StaticPod, pki: str, cluster: dict[str, Any]) -> None:
    path = old_api.flag(_ENCRYPTION)
    on_host = old_api.on_host(path) or path
    api = cluster["apiServer"]
    volumes = api.get("extraVolumes") or []
    if on_host == path and needs.is_within(path, pki):
        return
    mounts = [mount for mount in old_api.host_mounts() if needs.is_within(path, mount[0])]
    mount_path, host_path = max(mounts, key=lambda mount: len(mount[0]), default=(path, on_host))
    if all(volume.get("mountPath") != mount_path for volume in volumes):
        api["extraVolumes"] = [*volumes, {"name": "encryption-keys", "hostPath": host_path, "mountPath": mount_path}]


def _with_printed_manifests(bundle: Bundle, answer: Result) -> Bundle:
    """Return the bundle with its missing manifests taken from the host's answer.

    Raises ParseError if the command failed, or if one of those manifests is absent or invalid.
    """
    if not answer.ok:
        lines = [line for line in answer.err.splitlines() if line.strip() and "stack trace" not in line]
        reason = printable(lines[-1]) if lines else f"exit code {answer.code}"
        raise ParseError(answer.timeout_text or reason)
    try:
        printed = {name: base64.b64decode(data) for name, data in map(str.split, answer.out.splitlines())}
    except ValueError:
        raise ParseError("the host's answer is incomplete") from None
    missing = needs.missing_manifests(bundle)
    if unwritten := [name for name in missing if f"{name}.yaml" not in printed]:
        raise ParseError(f"there is none of {listed(unwritten)}")
    files = [File(posixpath.join(bundle.manifests, f"{name}.yaml"), printed[f"{name}.yaml"]) for name in missing]
    for file in files:
        pod_manifest.parse_manifest(file.text)
    return replace(bundle, files=(*files, *bundle.files), new_manifests=tuple(missing))


def describe(planned: FreshHosts) -> str:
    """Return what it means that some manifests are new."""
    names = planned.new_manifests
    which = "the manifests" if set(names) == set(COMPONENTS) else f"the manifests of {listed(names)}"
    written = f"{which} are new: kubeadm writes them from the snapshot's configuration"
    if planned.from_mirror_pods is None:
        return f"{written}, so edits by hand are lost"
    if not planned.from_mirror_pods:
        return f"{written}, and nothing is taken from the snapshot's mirror pods"
    return f"{written}, and the snapshot's mirror pods supply what was set by hand"


def _required_host(bundle: Bundle) -> LostHost:
    if not bundle.lost_host:
        raise TypeError(f"{bundle.name} has all its manifests")
    return bundle.lost_host
