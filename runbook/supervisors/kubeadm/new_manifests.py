"""Let a new machine's kubeadm write the manifests that a backup lacks, from the configuration in the snapshot.

It writes them for the lost host, in a dry run. From then on, they are checked and adapted like those of any bundle.
"""

from __future__ import annotations

import base64
import json
import posixpath
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from runbook.base.text import listed, printable
from runbook.base.untrusted import ParseError
from runbook.base.yaml_edit import edit_yaml
from runbook.cluster.commands import script
from runbook.model.bundle import Bundle, File, LostHost
from runbook.model.services import API_SERVER, COMPONENTS
from runbook.model.step import Result
from runbook.model.transport import Hosts
from runbook.supervisors.kubeadm import archived_bundle, kubelet, lost_host, needs, scripts
from runbook.supervisors.static_pods.pod_manifest import StaticPod

TIMEOUT = 60.0
_ENCRYPTION = "encryption-provider-config"
_FLAGS_OF_ONE_HOST = ("name", "initial-cluster", "initial-cluster-state", "initial-cluster-token")


class NotWritten(Exception):
    """No machine's kubeadm has written the manifests: ``what`` went wrong, and what to ``do``."""

    def __init__(self, what: str, do: str) -> None:
        super().__init__(f"{what}; {do}")
        self.what = what
        self.do = do


def add_to(bundle: Bundle, hosts: Hosts, names: Sequence[str]) -> Bundle:
    """Return the bundle with the manifests from the first of these hosts that writes them. Raises NotWritten."""
    version = printable(kubelet.read_setting(bundle.cluster_configuration, "kubernetesVersion"))
    do = f"each new machine must answer, and have the kubeadm of {version or 'the cluster'}"
    try:
        question = script(scripts.PRINT_MANIFESTS, write_configuration(bundle), timeout=TIMEOUT, changes=False)
    except ParseError as error:
        raise NotWritten(f"the snapshot's ClusterConfiguration is unusable: {error}", "use another snapshot") from None
    failures = []
    for name in names:
        (answer,) = hosts.ask({name: [question]})[name]
        try:
            return _with_printed_manifests(bundle, answer)
        except ParseError as error:
            failures.append(f"{name}: {error}")
    raise NotWritten(f"{bundle.name} lacks manifests, and kubeadm did not write them: {'; '.join(failures)}", do)


def write_configuration(bundle: Bundle) -> str:
    """Return the configuration with which kubeadm writes the lost host's manifests. Raises ParseError."""
    host = _required_host(bundle)
    cluster = bundle.cluster_configuration
    version = kubelet.read_setting(cluster, "apiVersion")
    old_api = _parse_old_pods(bundle).get(API_SERVER)
    if old_api and old_api.flag(_ENCRYPTION) and _ENCRYPTION not in cluster:
        cluster = edit_yaml(cluster, partial(_add_encryption, old_api, bundle.pki))
    init = (
        f"apiVersion: {json.dumps(version)}",
        "kind: InitConfiguration",
        f"localAPIEndpoint: {{advertiseAddress: {json.dumps(host.address)}, bindPort: {host.port}}}",
        # No manifest names the socket. Without one, kubeadm would refuse a machine with two runtimes.
        f'nodeRegistration: {{name: {json.dumps(host.name)}, criSocket: "unix:///unused.sock"}}',
    )
    return "\n".join([*init, "---", cluster.removeprefix("---\n")])


def _add_encryption(old_api: StaticPod, pki: str, cluster: dict[str, Any]) -> None:
    """This one edit by hand is kept, because no Secret can be read without it. Kubernetes' own guide advises it."""
    path = old_api.flag(_ENCRYPTION)
    on_host = old_api.on_host(path) or path
    api = cluster["apiServer"] = cluster.get("apiServer") or {}
    if kubelet.has_flags_as_map(cluster["apiVersion"]):
        api["extraArgs"] = {**(api.get("extraArgs") or {}), _ENCRYPTION: path}
    else:
        api["extraArgs"] = [*(api.get("extraArgs") or ()), {"name": _ENCRYPTION, "value": path}]
    volumes = api.get("extraVolumes") or []
    if on_host == path and needs.is_within(path, pki):
        return
    mounts = [mount for mount in old_api.host_mounts() if needs.is_within(path, mount[0])]
    mount_path, host_path = max(mounts, key=lambda mount: len(mount[0]), default=(path, on_host))
    if all(volume.get("mountPath") != mount_path for volume in volumes):
        api["extraVolumes"] = [*volumes, {"name": "encryption-keys", "hostPath": host_path, "mountPath": mount_path}]


def _with_printed_manifests(bundle: Bundle, answer: Result) -> Bundle:
    """Raises ParseError."""
    if not answer.ok:
        lines = [line for line in answer.err.splitlines() if line.strip() and "stack trace" not in line]
        raise ParseError(printable(lines[-1]) if lines else f"exit code {answer.code}")
    try:
        printed = {name: base64.b64decode(data) for name, data in map(str.split, answer.out.splitlines())}
    except ValueError:
        raise ParseError("the host's answer is incomplete") from None
    missing = needs.missing_manifests(bundle)
    if unwritten := [name for name in missing if f"{name}.yaml" not in printed]:
        raise ParseError(f"there is none of {listed(unwritten)}")
    files = [File(posixpath.join(bundle.manifests, f"{name}.yaml"), printed[f"{name}.yaml"]) for name in missing]
    return archived_bundle.keep_needed_files(
        replace(bundle, files=(*files, *bundle.files), new_manifests=tuple(missing))
    )


def describe(names: Sequence[str]) -> str:
    """Return what it means that the manifests of these pods are new."""
    which = "the manifests" if set(names) == set(COMPONENTS) else f"the manifests of {listed(names)}"
    return f"{which} are new: kubeadm writes them from the snapshot's configuration, so edits by hand are lost"


def find_lost_settings(bundle: Bundle) -> Iterator[str]:
    """Yield the lost host's flags and static pods that new machines do not get. A value may be secret."""
    if not bundle.lost_host:
        return
    old_pods = _parse_old_pods(bundle)
    new_pods = needs.parse_pods(bundle)
    for name in bundle.new_manifests:
        if name not in old_pods or name not in new_pods:
            continue
        old = old_pods[name]
        changed = [flag for flag in old.settings if old.flag(flag) != new_pods[name].flag(flag)]
        if flags := [f"--{flag}" for flag in changed if flag not in _FLAGS_OF_ONE_HOST]:
            yield printable(f"{name}'s {listed(flags)}")
    kept = {pod.name for pod in new_pods.values()}
    for name in sorted(old_pods.keys() - kept):
        yield printable(f"the static pod {name}")


def _parse_old_pods(bundle: Bundle) -> dict[str, StaticPod]:
    return lost_host.parse_mirrors(dict(_required_host(bundle).pods))


def _required_host(bundle: Bundle) -> LostHost:
    if not bundle.lost_host:
        raise TypeError(f"{bundle.name} has all its manifests")
    return bundle.lost_host
