"""Compare the bundles of a cluster's hosts, and complete one with the others. Pure."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace

from runbook.base.text import listed, printable
from runbook.control_plane.supervisors.kubeadm import kubelet, needs
from runbook.plan.bundle import Bundle
from runbook.plan.services import API_SERVER, COMPONENTS


def is_same_cluster(bundle: Bundle, other: Bundle) -> bool:
    """Return True if both have the same CA. A host that somebody has set up anew has another one."""
    paths = (f"{bundle.pki}/ca.crt", f"{bundle.pki}/ca.key")
    return any(bundle.content(path) and bundle.content(path) == other.content(path) for path in paths)


def complete_from(bundle: Bundle, other: Bundle) -> Bundle:
    """Return ``bundle`` with as much of what it lacks as ``other`` has."""
    if not bundle.cluster_configuration.strip():
        bundle = replace(
            bundle, cluster_configuration=other.cluster_configuration, kubelet_configuration=other.kubelet_configuration
        )
    while paths := [need.path for need in needs.missing_files(bundle) if other.content(need.path)]:
        bundle = _with_files(bundle, other, paths)
    return bundle


def unite(bundle: Bundle, other: Bundle) -> Bundle:
    """Return ``bundle`` with the static pods, the named files and the kubelet's flags that only ``other`` has.

    Whatever the result still lacks is filled in by :func:`complete_from`.
    """
    bundle = _with_files(
        bundle,
        other,
        [need.path for need in needs.find_needs(other) if need.is_vital and not bundle.has_file(need.path)],
    )
    for name in pods_only_in(other, bundle):
        manifest, *paths = needs.files_of_pod(other, name)
        bundle = _with_files(bundle, other, [path for path in paths if not bundle.has_file(path)])
        moved = replace(other.pods[name], path=bundle.manifests + manifest.removeprefix(other.manifests))
        bundle = replace(bundle, files=(*bundle.files, moved))
    flags = kubelet.added_flags(other)
    if flags.get(kubelet.NODE_IP) == _address(other):
        flags[kubelet.NODE_IP] = _address(bundle)
    return complete_from(replace(bundle, kubelet_flags=tuple((flags | dict(bundle.kubelet_flags)).items())), other)


def pods_only_in(bundle: Bundle, other: Bundle) -> list[str]:
    """Return the static pods besides kubeadm's that only the first has, whatever the other calls its file."""
    known = {pod.name for pod in needs.parse_pods(other).values()}
    pods = needs.parse_pods(bundle).items()
    return [name for name, pod in pods if name not in (*COMPONENTS, *other.pods) and pod.name not in known]


def describe_differences(bundles: Sequence[Bundle]) -> Iterator[str]:
    """Yield what only some hosts have, and the files of kubeadm's pods that differ from those of the first host."""
    parts = {bundle.host: _parts(bundle) for bundle in bundles}
    by_hosts: dict[tuple[str, ...], list[str]] = {}
    for part in sorted({part for host_parts in parts.values() for part in host_parts}):
        hosts_without = tuple(host for host in parts if part not in parts[host])
        by_hosts.setdefault(hosts_without, []).append(part)
    for hosts, lacking in by_hosts.items():
        if hosts:
            others = listed(host for host in parts if host not in hosts)
            yield printable(f"only on {others}, and not on {listed(hosts)}: {listed(lacking)}")
    first, *rest = bundles
    vital = sorted({need.path for need in needs.find_needs(first) if need.is_vital and first.has_file(need.path)})
    for other in rest:
        paths = [path for path in vital if other.has_file(path) and other.content(path) != first.content(path)]
        if paths:
            yield f"{other.host} has other content than {first.host} in {listed(paths)}"


def _parts(bundle: Bundle) -> set[str]:
    return {
        *(file.path.removeprefix(f"{bundle.manifests}/") for file in bundle.pods.values()),
        *(f"the kubelet's --{name}" for name in kubelet.added_flags(bundle)),
        *(need.path for need in needs.find_needs(bundle) if need.is_vital and bundle.has_file(need.path)),
    }


def _address(bundle: Bundle) -> str:
    api = needs.parse_pods(bundle).get(API_SERVER)
    return api.flag("advertise-address") if api else ""


def _with_files(bundle: Bundle, other: Bundle, paths: Collection[str]) -> Bundle:
    kept = (file for file in bundle.files if file.path not in paths)
    return replace(bundle, files=(*kept, *(file for file in other.files if file.path in paths)))
