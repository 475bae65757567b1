"""Find the units of a host that has no etcd.yaml: that of its etcd member, and that of its API server. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace

from runbook.cluster.host_config import ApiServerConfig, HostConfig, MemberConfig
from runbook.model.network_address import host_and_port, is_self_url
from runbook.model.services import API_SERVER, ETCD
from runbook.model.step import Command
from runbook.supervisors.systemd import host_config, unit
from runbook.supervisors.systemd.unit import Unit

USUAL_PORT = 2379


def question() -> Command:
    """Return the question for all units that may start etcd, and for the API server's."""
    return unit.read(f"+{ETCD}", f"{API_SERVER}.service")


def added(pods: HostConfig, found: Mapping[str, Unit]) -> HostConfig:
    """Add the services that the host has as units, and not as static pods."""
    own = found.get(f"{API_SERVER}.service")
    api = pods.api
    if not api and own and own.runs(API_SERVER):
        api = host_config.api_server(own)
    chosen = _of_cluster(members(found), api)
    if api and not (chosen or pods.member):
        chosen = [one for one in members(found) if _is_meant(one, api)]
    chosen = [one for one in chosen if found[one.unit].is_wanted] or chosen
    fenced = pods.fenced or any(one.is_fenced for one in found.values())
    return replace(pods, member=chosen[0] if len(chosen) == 1 else None, api=api, fenced=fenced)


def members(found: Mapping[str, Unit]) -> list[MemberConfig]:
    """Return the members among the units, without aliases."""
    return [host_config.member(one) for one in found.values() if one.runs(ETCD) and one.facts.get("Id") == one.name]


def _of_cluster(found: list[MemberConfig], api: ApiServerConfig | None) -> list[MemberConfig]:
    """Return those that may hold Kubernetes' objects. Another may hold events, or a package's empty cluster."""
    if api:
        used = _doors(api.urls("etcd-servers"))
        fitting = [one for one in found if used & _doors(one.urls("listen-client-urls"))]
        return fitting or [one for one in found if one.unclear]  # its refusal says what is unclear
    reached = [one for one in found if one.unclear or not all(map(is_self_url, one.client_urls))]
    return reached if len(found) == 1 else [one for one in reached if USUAL_PORT in dict(_doors(one.client_urls))]


def _is_meant(one: MemberConfig, api: ApiServerConfig) -> bool:
    """Return True if --etcd-servers has a wrong port or scheme, or a load balancer's: the CA is the same."""
    has_usual_port = USUAL_PORT in dict(_doors(one.client_urls))
    return has_usual_port and api.file("etcd-cafile") == one.file("trusted-ca-file") != ""


def has_unusable_member(found: Mapping[str, Unit], api: ApiServerConfig | None) -> bool:
    """Return True if a unit seems to run the cluster's etcd, so that no etcd.yaml is missing.

    Beside kubeadm's own etcd, the API server is a pod, and names only the loopback address.
    """
    if not (api and obstacles(found)):
        return False
    return bool(api.unit) or not all(map(is_self_url, api.urls("etcd-servers")))


def _doors(urls: Iterable[str]) -> set[tuple[int, str]]:
    """Return the port and the scheme of each URL."""
    return {(at[1], url.partition("://")[0]) for url in urls if (at := host_and_port(url, USUAL_PORT))}


def obstacles(found: Mapping[str, Unit]) -> dict[str, str]:
    """Return why none of the units counts as the host's member, by a unit that shows it."""
    if etcds := [one for one in members(found) if found[one.unit].is_wanted]:
        at = ", ".join(f"{one.unit} at {','.join(one.client_urls)}" for one in etcds)
        if len(etcds) > 1:
            at = f"one of {at}"
        return {etcds[0].unit: f"runbook cannot tell that the API servers use {at}"}
    starters = (one for one in found.values() if one.is_loaded and one.is_wanted and one.name.startswith(ETCD))
    return {one.name: host_config.not_running(one, ETCD) for one in starters if one.setting("Restart")}  # no job
