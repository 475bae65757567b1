"""Find the units of a host that has no etcd.yaml: that of its etcd member, and that of its API server. Pure."""

from collections.abc import Iterable, Mapping
from dataclasses import replace

from runbook.control_plane.supervisors.systemd import host_config, unit
from runbook.control_plane.supervisors.systemd.unit import Unit
from runbook.hosts.programs.host_config import ApiServerConfig, HostConfig, MemberConfig
from runbook.plan.network_address import host_and_port, is_self_url
from runbook.plan.services import API_SERVER, ETCD
from runbook.plan.step import Command

USUAL_PORT = 2379


def question() -> Command:
    """Return the question for all units that may start etcd, and for the API server's."""
    return unit.read(f"+{ETCD}", f"{API_SERVER}.service")


def add_units(pods: HostConfig, units: Mapping[str, Unit]) -> HostConfig:
    """Add the services that the host has as units, and not as static pods."""
    api_unit = units.get(f"{API_SERVER}.service")
    api = pods.api
    if not api and api_unit and api_unit.runs(API_SERVER):
        api = host_config.api_server_config(api_unit)
    chosen = _select_cluster_members(find_members(units), api)
    if api and not (chosen or pods.member):
        chosen = [member for member in find_members(units) if _is_meant_by_api_server(member, api)]
    chosen = [member for member in chosen if units[member.unit].is_wanted] or chosen
    fenced = pods.fenced or any(candidate.is_fenced for candidate in units.values())
    return replace(pods, member=chosen[0] if len(chosen) == 1 else None, api=api, fenced=fenced)


def find_members(units: Mapping[str, Unit]) -> list[MemberConfig]:
    """Return the members among the units, without aliases."""
    return [
        host_config.member_config(candidate)
        for candidate in units.values()
        if candidate.runs(ETCD) and candidate.properties.get("Id") == candidate.name
    ]


def _select_cluster_members(candidates: list[MemberConfig], api: ApiServerConfig | None) -> list[MemberConfig]:
    """Return those that may hold Kubernetes' objects. Another may hold events, or a package's empty cluster."""
    if api:
        used = _ports_and_schemes(api.urls("etcd-servers"))
        fitting = [member for member in candidates if used & _ports_and_schemes(member.urls("listen-client-urls"))]
        return fitting or [member for member in candidates if member.unclear]  # its refusal says what is unclear
    reachable = [member for member in candidates if member.unclear or not all(map(is_self_url, member.client_urls))]
    if len(candidates) == 1:
        return reachable
    return [member for member in reachable if _has_usual_port(member)]


def _has_usual_port(member: MemberConfig) -> bool:
    return any(port == USUAL_PORT for port, _ in _ports_and_schemes(member.client_urls))


def _is_meant_by_api_server(member: MemberConfig, api: ApiServerConfig) -> bool:
    """Return True if --etcd-servers has a wrong port or scheme, or a load balancer's: the CA is the same."""
    return _has_usual_port(member) and api.file("etcd-cafile") == member.file("trusted-ca-file") != ""


def has_unusable_member(units: Mapping[str, Unit], api: ApiServerConfig | None) -> bool:
    """Return True if a unit seems to run the cluster's etcd, so that no etcd.yaml is missing.

    Beside kubeadm's own etcd, the API server is a pod, and names only the loopback address.
    """
    if not (api and find_obstacles(units)):
        return False
    return bool(api.unit) or not all(map(is_self_url, api.urls("etcd-servers")))


def _ports_and_schemes(urls: Iterable[str]) -> set[tuple[int, str]]:
    """Return the port and the scheme of each URL."""
    return {(endpoint[1], url.partition("://")[0]) for url in urls if (endpoint := host_and_port(url, USUAL_PORT))}


def find_obstacles(units: Mapping[str, Unit]) -> dict[str, str]:
    """Return why none of the units counts as the host's member, by a unit that shows it."""
    if etcds := [member for member in find_members(units) if units[member.unit].is_wanted]:
        places = ", ".join(f"{member.unit} at {','.join(member.client_urls)}" for member in etcds)
        if len(etcds) > 1:
            places = f"one of {places}"
        return {etcds[0].unit: f"runbook cannot tell that the API servers use {places}"}
    starters = (
        candidate
        for candidate in units.values()
        if candidate.is_loaded and candidate.is_wanted and candidate.name.startswith(ETCD)
    )
    return {
        starter.name: host_config.describe_other_program(starter, ETCD)
        for starter in starters
        if starter.setting("Restart")
    }  # no job
