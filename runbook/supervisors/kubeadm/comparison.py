"""Compare the bundles of a cluster's hosts, and complete one with the others. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace

from runbook.base.text import listed, printable
from runbook.model.bundle import Bundle
from runbook.model.services import API_SERVER, COMPONENTS
from runbook.supervisors.kubeadm import kubelet, needs


def same_cluster(one: Bundle, other: Bundle) -> bool:
    """Return True if both have the same CA. A host that somebody has set up anew has another one."""
    paths = (f"{one.pki}/ca.crt", f"{one.pki}/ca.key")
    return any(one.content(path) and one.content(path) == other.content(path) for path in paths)


def completed(own: Bundle, other: Bundle) -> Bundle:
    """Return ``own`` with as much of what it lacks as ``other`` has."""
    if not own.cluster_configuration.strip():
        own = replace(
            own, cluster_configuration=other.cluster_configuration, kubelet_configuration=other.kubelet_configuration
        )
    while paths := [need.path for need in needs.missing(own) if other.content(need.path)]:
        own = _with(own, other, paths)
    return own


def united(own: Bundle, other: Bundle) -> Bundle:
    """The same, and with the static pods, the named files and the kubelet's flags that only the other host has."""
    own = _with(own, other, [need.path for need in needs.of(other) if need.is_vital and not own.has_file(need.path)])
    for name in only_there(other, own):
        manifest, *paths = needs.files_of(other, name)
        own = _with(own, other, [path for path in paths if not own.has_file(path)])
        moved = replace(other.pods[name], path=own.manifests + manifest.removeprefix(other.manifests))
        own = replace(own, files=(*own.files, moved))
    flags = kubelet.added_flags(other)
    if flags.get(kubelet.NODE_IP) == _address(other):
        flags[kubelet.NODE_IP] = _address(own)
    return completed(replace(own, kubelet_flags=tuple((flags | dict(own.kubelet_flags)).items())), other)


def only_there(there: Bundle, here: Bundle) -> list[str]:
    """Return the static pods besides kubeadm's that only the first has, whatever the other calls its file."""
    known = {pod.name for pod in needs.pods(here).values()}
    pods = needs.pods(there).items()
    return [name for name, pod in pods if name not in (*COMPONENTS, *here.pods) and pod.name not in known]


def differences(bundles: Sequence[Bundle]) -> Iterator[str]:
    """Yield what only some hosts have, and the files of kubeadm's pods that differ from those of the first host."""
    parts = {bundle.host: _parts(bundle) for bundle in bundles}
    by_hosts: dict[tuple[str, ...], list[str]] = {}
    for part in sorted({part for own in parts.values() for part in own}):
        hosts_without = tuple(host for host in parts if part not in parts[host])
        by_hosts.setdefault(hosts_without, []).append(part)
    for hosts, lacking in by_hosts.items():
        if hosts:
            others = listed(host for host in parts if host not in hosts)
            yield printable(f"only on {others}, and not on {listed(hosts)}: {listed(lacking)}")
    first, *rest = bundles
    vital = sorted({need.path for need in needs.of(first) if need.is_vital and first.has_file(need.path)})
    for other in rest:
        paths = [path for path in vital if other.has_file(path) and other.content(path) != first.content(path)]
        if paths:
            yield f"{other.host} has other content than {first.host} in {listed(paths)}"


def _parts(bundle: Bundle) -> set[str]:
    return {
        *(file.path.removeprefix(f"{bundle.manifests}/") for file in bundle.pods.values()),
        *(f"the kubelet's --{name}" for name in kubelet.added_flags(bundle)),
        *(need.path for need in needs.of(bundle) if need.is_vital and bundle.has_file(need.path)),
    }


def _address(bundle: Bundle) -> str:
    api = needs.pods(bundle).get(API_SERVER)
    return api.flag("advertise-address") if api else ""


def _with(own: Bundle, other: Bundle, paths: Collection[str]) -> Bundle:
    kept = (file for file in own.files if file.path not in paths)
    return replace(own, files=(*kept, *(file for file in other.files if file.path in paths)))
