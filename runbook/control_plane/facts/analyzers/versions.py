"""Versions that do not belong together: an upgrade that is half done, and a kubelet that was upgraded alone."""

import re
from collections.abc import Iterator

from runbook.base.text import listed
from runbook.control_plane.facts.analyzing import Analyzer
from runbook.control_plane.facts.cause import Problem
from runbook.control_plane.facts.causes.kubelet import KUBELET_SKEW
from runbook.control_plane.facts.causes.services import UPGRADE_UNFINISHED
from runbook.control_plane.facts.records import Facts
from runbook.control_plane.facts.records.kubelet import KUBELET
from runbook.control_plane.facts.service_view import list_service_views
from runbook.hosts.programs.tested_versions import parse_numbers, parse_series
from runbook.plan.services import API_AND_CONTROLLERS, API_SERVER, ETCD

_OLDEST_KUBELET = 3
"""The minor versions by which Kubernetes' skew policy lets a kubelet lag."""


@Analyzer
def unfinished_upgrade(facts: Facts) -> Iterator[Problem]:
    """Report a kubeadm upgrade that is half done.

    Kubeadm changes etcd, Kubernetes' three pods and kubeadm-config, in that order, and then the other hosts.
    """
    remedy = UPGRADE_UNFINISHED.remedy
    backups = ((host.services.upgrade_backup, host.name) for host in facts.hosts if host.services)
    last_backup, backup_host = max(backups, default=("", ""))
    if last_backup:
        remedy += f"; kubeadm last saved manifests in {last_backup} on {backup_host}"
    kubernetes_versions = _group_by_version(facts, API_AND_CONTROLLERS)
    etcd_versions = _group_by_version(facts, (ETCD,))
    mismatches = [_describe_mixture(versions) for versions in (kubernetes_versions, etcd_versions) if len(versions) > 1]
    if last_backup and len(kubernetes_versions) == 1:
        (version,) = kubernetes_versions
        configured = parse_numbers(facts.kubeadm_version)
        if configured and configured < parse_numbers(version):
            mismatches.append(f"Kubernetes' pods have {version}, but kubeadm-config still has {facts.kubeadm_version}")
    for mismatch in mismatches:
        yield UPGRADE_UNFINISHED.report("", f"an upgrade is half done: {mismatch}", remedy=remedy)
    if not mismatches:
        yield from _report_upgrades_stopped_at_etcd(facts)


def _report_upgrades_stopped_at_etcd(facts: Facts) -> Iterator[Problem]:
    for host in facts.hosts:
        if host.services and (leftover := host.services.upgrade_left):
            evidence = (
                f"an upgrade is half done: on {host.name}, kubeadm has got as far as etcd, and not to {API_SERVER}"
            )
            remedy = f"unless it still runs, repeat `kubeadm upgrade`; to give it up, leave etcd, and remove {leftover}"
            yield UPGRADE_UNFINISHED.report("", evidence, remedy=remedy)


def _group_by_version(facts: Facts, names: tuple[str, ...]) -> dict[str, list[str]]:
    """Return these services of all hosts, by their versions."""
    places: dict[str, list[str]] = {}
    for view in list_service_views(facts):
        if view.service.name in names and (version := re.match(r"\d+\.\d+\.\d+", view.service.version)):
            places.setdefault(version[0], []).append(f"{view.service.name} on {view.host.name}")
    return places


def _describe_mixture(places: dict[str, list[str]]) -> str:
    *rarer, usual = sorted(places, key=lambda version: (len(places[version]), version))
    exceptions = [f"{version} for {listed(sorted(places[version]))}" for version in rarer]
    return "; ".join([*exceptions, f"{usual} for the rest"])


@Analyzer
def kubelet_skew(facts: Facts) -> Iterator[Problem]:
    """Compare each kubelet with the newest API server: kubeadm upgrades one control plane after the other."""
    versions = (view.service.version for view in list_service_views(facts) if view.service.name == API_SERVER)
    newest = max(filter(None, map(parse_series, versions)), default=None)
    if not newest:
        return
    api_minor = newest[1]
    for host in facts.hosts:
        if not host.kubelet:
            continue
        kubelet_series = parse_series(host.kubelet.version)
        if kubelet_series and not 0 <= api_minor - kubelet_series[1] <= _OLDEST_KUBELET:
            evidence = (
                f"the kubelet on {host.name} has version {host.kubelet.version}, and the API server 1.{api_minor}"
            )
            yield KUBELET_SKEW.report(host.name, evidence, service=KUBELET)
