"""Judge the ways to the API: the endpoint, the servers in the services' kubeconfigs, and proxies."""

import posixpath
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.base.text import listed
from runbook.control_plane.facts.analyzing import Analyzer
from runbook.control_plane.facts.cause import Cause, Problem, ProblemSeverity
from runbook.control_plane.facts.causes import client as causes
from runbook.control_plane.facts.causes.certificates import EXPIRES_SOON, KUBECONFIG_INVALID
from runbook.control_plane.facts.certificate_flaws import find_flaws
from runbook.control_plane.facts.records import Facts, HostFacts, NotChecked
from runbook.control_plane.facts.records.certificates import ADMIN
from runbook.control_plane.facts.records.client import ApiState, Route
from runbook.control_plane.facts.records.kubelet import KUBELET
from runbook.control_plane.facts.records.nodes import LeaseState
from runbook.plan.network_address import host_and_port, is_self_address
from runbook.plan.plan import Node

_CAUSES_WITH_PATTERN = (
    KUBECONFIG_INVALID,
    causes.ENDPOINT_UNRESOLVED,
    causes.ENDPOINT_CERTIFICATE,
    causes.CREDENTIALS_REJECTED,
)
_NETWORK_CAUSES = (causes.ENDPOINT_UNREACHABLE, causes.ENDPOINT_UNRESOLVED)
"""These may depend on where a client is. Some load balancers do not lead back to the hosts behind them."""


def _cause_of_error(error: str) -> Cause:
    return next(
        (cause for cause in _CAUSES_WITH_PATTERN if re.search(cause.pattern, error)), causes.ENDPOINT_UNREACHABLE
    )


def _cause_of_route(route: Route) -> Cause:
    return causes.ENDPOINT_UNRESOLVED if route.resolves_to == () else _cause_of_error(route.error)


def _describe_error(route: Route) -> str:
    if route.resolves_to == ():
        return "its name does not resolve: the lookup in DNS and /etc/hosts finds no address"
    return f"{route.error} (the name resolves to {listed(route.resolves_to[:4])})" if route.resolves_to else route.error


def _list_admin_routes(facts: Facts) -> list[tuple[HostFacts, Route]]:
    return [(host, route) for host in facts.hosts if host.routes and (route := host.routes.with_role(ADMIN))]


def _find_api_hosts_behind(facts: Facts, host: HostFacts, route: Route) -> Iterator[tuple[Node, ApiState]]:
    """Yield the hosts with an API server to which the route leads straight, at whatever port."""
    name, _ = host_and_port(route.server, 443) or ("", 0)
    addresses = route.resolves_to or (name,)
    is_local = all(map(is_self_address, addresses))  # every host has 127.0.0.1
    for candidate in [host] if is_local else facts.hosts:
        if isinstance(candidate.place, Node) and candidate.api:
            names = {candidate.name, candidate.place.host, *(candidate.machine.addresses if candidate.machine else ())}
            if is_local or name in names or names.issuperset(addresses):
                yield candidate.place, candidate.api


def _port(route: Route) -> int:
    _, port = host_and_port(route.server, 443) or ("", 0)
    return port


def _is_served(facts: Facts, host: HostFacts, route: Route) -> bool:
    """Return False if the route has to fail: no API server is ready, or it leads straight to one that is not."""
    for node, api in _find_api_hosts_behind(facts, host, route):
        if node.api_server.secure_port == _port(route):
            return api.ready
    return any(other.api and other.api.ready for other in facts.hosts)


def _with_port_remedy(problem: Problem, facts: Facts, host: HostFacts, route: Route) -> Problem:
    """Give a more exact remedy if the route leads to a control plane, but not to its API server's port."""
    for node, _ in _find_api_hosts_behind(facts, host, route):
        if _cause_of_route(route) is causes.ENDPOINT_UNREACHABLE and node.api_server.secure_port != _port(route):
            remedy = (
                f"the API server on {node.name} listens on port {node.api_server.secure_port}: correct its "
                f"--secure-port or the server in {route.path}, or start the load balancer that has port {_port(route)}"
            )
            return replace(problem, remedy=f"{remedy}; then restart {route.service}" if route.service else remedy)
    return problem


@Analyzer
def endpoint(facts: Facts) -> Iterator[Problem | NotChecked]:
    """Yield one problem for each endpoint and cause, with all hosts from which it fails."""
    groups: dict[tuple[Cause, str], list[tuple[HostFacts, Route]]] = {}
    for host, route in _list_admin_routes(facts):
        cause = _cause_of_route(route)
        if route.error and (cause is not causes.ENDPOINT_UNREACHABLE or _is_served(facts, host, route)):
            groups.setdefault((cause, route.server), []).append((host, route))
    for (cause, _), group in groups.items():
        yield _report_endpoint(facts, cause, group)
    apis = [(host, host.api) for host in facts.hosts if host.api]
    if apis and not any(api.ready for _, api in apis):
        yield NotChecked("endpoint", "", "the API's endpoint: no API server behind it is ready")
    reported = {(cause, host.name) for (cause, _), group in groups.items() for host, _ in group}
    for host, api in apis:
        cause = _cause_of_error(api.admin_error)
        if not api.admin_error or (cause, host.name) in reported or _has_flaw(host, ADMIN):
            continue
        evidence = f"{host.place.paths.kubeconfig} on {host.name} fails at the host's own API server: {api.admin_error}"
        yield (
            NotChecked("admin", host.name, evidence) if cause in _NETWORK_CAUSES else cause.report(host.name, evidence)
        )


def _has_flaw(host: HostFacts, role_or_service: str) -> bool:
    """Return True if a file of this role or service has a problem of its own, which says more than an error."""
    all_flaws = find_flaws(host.certificates) if host.certificates else ()
    return any(
        role_or_service in (flaw.file.role, flaw.file.service) and flaw.cause is not EXPIRES_SOON for flaw in all_flaws
    )


def _report_endpoint(facts: Facts, cause: Cause, group: Sequence[tuple[HostFacts, Route]]) -> Problem:
    route = group[0][1]
    names = listed(host.name for host, _ in group)
    evidence = (
        f"the endpoint {route.server} in {posixpath.basename(route.path)} fails from {names}: {_describe_error(route)}"
    )
    failures = ((host, failing.error) for host, failing in group)
    problem = cause.report("", evidence, overloaded_hosts=facts.find_overloaded(*failures))
    if cause in _NETWORK_CAUSES and facts.is_api_reachable(route.server):
        evidence += "; other hosts reach the API all the same"
        return replace(problem, evidence=evidence, severity=ProblemSeverity.RISK)
    return _with_port_remedy(problem, facts, *group[0])


@Analyzer
def services(facts: Facts) -> Iterator[Problem]:
    """Judge the kubeconfigs of kubelets and controllers. One that fails as the admin's does has no cause of its own."""
    admin_failures = {(route.server, _cause_of_route(route)) for _, route in _list_admin_routes(facts) if route.error}
    for host in facts.hosts:
        for route in host.routes.direct if host.routes else ():
            cause = _cause_of_route(route)
            if not (route.service and route.error and _is_served(facts, host, route)):
                continue
            if (route.server, cause) in admin_failures:
                continue
            if cause not in _NETWORK_CAUSES and _has_flaw(host, route.service):
                continue
            error = _describe_error(route)
            evidence = f"{route.service} on {host.name} cannot use {route.server}, which {route.path} names: {error}"
            problem = _report_service(
                facts, host, route, causes.SERVER_UNREACHABLE if cause in _NETWORK_CAUSES else cause, evidence
            )
            yield _with_port_remedy(problem, facts, host, route)


def _report_service(facts: Facts, host: HostFacts, route: Route, cause: Cause, evidence: str) -> Problem:
    """Return the problem of a service whose route to the API server fails.

    For a kubelet that renews its Lease, this is only a risk: it still uses an older connection, or an older file.
    """
    overloaded_hosts = facts.find_overloaded((host, route.error))
    problem = cause.report(host.name, evidence, service=route.service, overloaded_hosts=overloaded_hosts)
    if route.service != KUBELET:
        return replace(problem, consequences=("leases-stale", "dependency-was-down"))
    works = any(node.lease is LeaseState.FRESH for node in facts.nodes.nodes if node.host == host.name)
    severity = ProblemSeverity.RISK if works else ProblemSeverity.FAULT
    return replace(problem, severity=severity, consequences=("node-not-ready", "workers-not-ready"))


@Analyzer
def proxies(facts: Facts) -> Iterator[Problem]:
    """Name a proxy if the same request succeeds without it."""
    for host in facts.hosts:
        if not (routes := host.routes):
            continue
        for route in routes.proxied:
            if not route.error or _has_flaw(host, route.role):
                continue
            if any(direct.error for direct in routes.direct if direct.server == route.server):
                continue
            evidence = f"{route.service or 'kubectl'} on {host.name} has HTTPS_PROXY from {route.proxy_from}, and "
            evidence += f"{route.server} fails through the proxy {route.proxy}: {route.error}"
            if route.service:
                yield _report_service(facts, host, route, causes.PROXY, evidence)
            else:
                yield causes.PROXY.report(
                    host.name, evidence, overloaded_hosts=facts.find_overloaded((host, route.error))
                )
