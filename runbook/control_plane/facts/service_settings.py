"""What is wrong with a service's manifest or unit, whatever its process does. Pure."""

import posixpath
import re
from collections.abc import Iterator
from dataclasses import replace

from runbook.base.text import duration, listed
from runbook.control_plane.facts import logs, service_access
from runbook.control_plane.facts.cause import Cure, LogKind, Need, Problem, ProblemSeverity
from runbook.control_plane.facts.causes import services as causes
from runbook.control_plane.facts.causes.exits import FILE_MISSING, FLAG_INVALID
from runbook.control_plane.facts.causes.machine import ADDRESS_MISSING, PORT_IN_USE
from runbook.control_plane.facts.moved_hosts import find_moved_hosts
from runbook.control_plane.facts.service_view import ServiceView
from runbook.control_plane.supervisors.observation import HealthProbe, MissingFile
from runbook.plan.network_address import host_and_port, is_self_address, parse_ip_address
from runbook.plan.plan import Node
from runbook.plan.services import ETCD

_APPLIED_WITHIN = 90
"""Seconds in which the kubelet reads a changed manifest, and an API server ends."""
_FILE_STATES = {"none": "is missing", "empty": "is an empty file", "directory": "is a directory", "file": "is a file"}


def find_problems(view: ServiceView) -> Iterator[Problem]:
    """Yield them all."""
    for judge in (
        _judge_manifest,
        _report_manifest_copies,
        find_refused_flags,
        _judge_files,
        service_access.find_problems,
        _judge_listen_addresses,
        _judge_ports,
        _judge_network,
        _judge_probes,
    ):
        yield from judge(view)


def _judge_manifest(view: ServiceView) -> Iterator[Problem]:
    service = view.service
    host = view.host.name
    matches = logs.search(view.complaints, LogKind.POD)
    refusal = next((match for match in matches if match.cause is causes.MANIFEST_REFUSED), None)
    should_be_applied = service.copies or view.is_left_alone or (service.changed_ago or 0) > _APPLIED_WITHIN
    if not service.configured and not service.copies:
        yield _report_missing_manifest(view)
    elif service.invalid or refusal:
        yield _report_invalid_manifest(view, refusal)
    elif service.differences and should_be_applied:
        evidence = f"{service.name} on {host} is not the one in {service.origin}: it {listed(service.differences)}"
        problem = view.report_fault(causes.MANIFEST_NOT_APPLIED, evidence, in_kubelet_log=True)
        yield problem if view.is_down and not view.is_left_alone else replace(problem, severity=ProblemSeverity.RISK)


def _report_invalid_manifest(view: ServiceView, refusal: logs.LogMatch | None) -> Problem:
    service = view.service
    host = view.host.name
    why = service.invalid or (refusal.line if refusal else "")
    if service.invalid and refusal and (phrases := re.findall(refusal.cause.pattern, refusal.line)):
        why += f'; the kubelet logs "{phrases[-1]}"'
    remedy = f"{'unmask or correct' if service.is_unit else 'correct'} {service.origin} on {host}"
    if service.lookalikes:
        remedy += f"; {service.lookalikes[0]} may be an earlier version"
    evidence = f"{service.origin} on {host} is invalid: {why}"
    return view.report_start_obstacle(causes.MANIFEST_REFUSED, evidence, remedy).with_quote(why)


def _report_missing_manifest(view: ServiceView) -> Problem:
    """Return the problem of a service whose manifest or unit is missing.

    The problem prevents nothing if a repair can fix it. A repair takes the manifests from the directory to which etcd's
    manifest was moved, and gives a host that joins all the manifests that it lacks.
    """
    service = view.service
    host = view.host.name
    evidence = f"{service.origin} is missing on {host}"
    if service.is_unit:
        evidence += ", or a drop-in of runbook holds it"
        remedy = f"install {service.origin} on {host}, or add the member"
    elif elsewhere := service.moved_to or next(iter(service.lookalikes), ""):
        evidence += f", but there is {elsewhere}"
        remedy = _advise_moving_back(view, elsewhere)
    else:
        remedy = _advise_new_manifest(view)
    problem = view.report_start_obstacle(causes.MANIFEST_MISSING, evidence, remedy)
    if service.moved_to:
        return replace(problem, prevents=frozenset())
    was_removed = any(path.endswith(".removed") for path in service.lookalikes)
    if view.host_services.blank or (service.is_unit and service.name == ETCD) or was_removed:
        return replace(problem, prevents=frozenset(), cured_by=(Cure.REPLACE,))
    # A run waits for the controllers.
    return replace(problem, prevents=problem.prevents or frozenset({Need.START_API}))


def _advise_moving_back(view: ServiceView, elsewhere: str) -> str:
    service = view.service
    host = view.host
    remedy = f"if it is current, move {elsewhere} to {service.origin} on {host.name}"
    if not any(other.configured for other in view.host_services.services):
        remedy += f"; create {posixpath.dirname(service.origin)} if that is missing too"
    if service.name == ETCD and host.disks and not host.disks.database:
        return f"stop the kubelet on {host.name}, so that no empty cluster starts; then, {remedy}"
    return remedy


def _advise_new_manifest(view: ServiceView) -> str:
    service = view.service
    host = view.host
    phase = "etcd local" if service.name == ETCD else f"control-plane {service.name.removeprefix('kube-')}"
    remedy = f"on {host.name}, {causes.MANIFEST_MISSING.remedy}"
    remedy += f": `kubeadm init phase {phase} --config FILE`, with this host's configuration"
    if service.name == ETCD and not (host.disks and host.disks.database):
        return f"stop the kubelet on {host.name}, so that no empty cluster starts; then {remedy}"
    return remedy


def _report_manifest_copies(view: ServiceView) -> Iterator[Problem]:
    service = view.service
    host = view.host.name
    for path in service.copies:
        yield causes.MANIFEST_COPY.report(
            host,
            f"{path} on {host} starts {service.name}, whatever is done to {posixpath.basename(service.origin)}",
            service=service.name,
            remedy=f"move {path} on {host} {'out of that directory' if service.configured else f'to {service.origin}'}",
            severity=ProblemSeverity.FAULT if view.is_down else ProblemSeverity.RISK,
        )


def find_refused_flags(view: ServiceView) -> Iterator[Problem]:
    """Yield a problem if etcd has been asked about its command line, and refuses it."""
    service = view.service
    host = view.host.name
    if error := service.flag_error:
        evidence = f"etcd on {host} refuses a flag of {service.origin}: {error}"
        remedy = f"correct or remove that flag in {listed(service.flag_files) or service.origin} on {host}"
        if service.is_unit:
            remedy += ", and run `systemctl daemon-reload` there"
        report = view.report_fault if view.is_down else view.report_start_obstacle
        yield replace(report(FLAG_INVALID, evidence, remedy).with_quote(error), details={"line": error})


def _judge_files(view: ServiceView) -> Iterator[Problem]:
    """Report the files that the service needs, and that are missing or not mounted.

    Lost or unreadable credentials are left to the analyzer of certificates, which can say how to get them back.
    """
    service = view.service
    credentials = view.host.certificates.files if view.host.certificates else ()
    unusable = [credential for credential in credentials if credential.lost or credential.unreadable]
    reported = {path for credential in unusable for path in (credential.path, *credential.lost)}
    last_words = " ".join((*service.exit.fatal, *service.exit.telling)) if service.exit and view.is_down else ""
    volumes = tuple(f"{file.path.rstrip('/')}/" for file in service.missing if file.is_volume)
    for file in service.missing:
        if not file.is_mounted:
            if file.path in last_words:
                yield _report_unmounted_file(view, file)
        elif file.is_volume or not (file.path in reported or file.path.startswith(volumes)):
            yield _report_missing_file(view, file)


def _report_missing_file(view: ServiceView, file: MissingFile) -> Problem:
    service = view.service
    host = view.host.name
    state = _FILE_STATES.get(file.found, f"is no {file.wanted}")
    evidence = f"{file.path} on {host} {state}, but {service.name} needs that {file.wanted} for {file.named_by}"
    remedy = f"put {file.path} back on {host}, or correct its path in {view.locate_settings(file.named_by)}"
    problem = view.report_start_obstacle(causes.VOLUME_MISSING if file.is_volume else FILE_MISSING, evidence, remedy)
    return replace(
        problem,
        prevents=view.report_fault(causes.VOLUME_MISSING, evidence).prevents,
        consequences=(*problem.consequences, "certificate-unusable"),
        details={"certificate": file.path} if file.is_tls else {},
    )


def _report_unmounted_file(view: ServiceView, file: MissingFile) -> Problem:
    service = view.service
    host = view.host.name
    evidence = f"{service.name} fails on {host}: no such file {file.path}, which {file.named_by} names"
    if file.found == "none":
        return view.report_fault(FILE_MISSING, f"{evidence}; the host lacks it too")
    remedy = f"add a hostPath volume and a volumeMount for {file.path} to {service.origin} on {host}"
    return view.report_fault(FILE_MISSING, f"{evidence}; the host has it, but it is not mounted into the pod", remedy)


def _is_foreign(view: ServiceView, host: str) -> bool:
    """Return True for an IP address that the host is known not to have."""
    host_addresses = view.host.machine.addresses if view.host.machine else ()
    address = parse_ip_address(host)
    if not (host_addresses and address):
        return False
    if is_self_address(host) or address.is_link_local:
        return False
    return address not in map(parse_ip_address, host_addresses)


def find_lost_addresses(view: ServiceView) -> list[str]:
    """Return the addresses to listen on that the host lacks. An advertised one may be translated."""
    return [address for address in view.service.listens if _is_foreign(view, address)]


def _judge_listen_addresses(view: ServiceView) -> Iterator[Problem]:
    service = view.service
    host = view.host
    addresses = find_lost_addresses(view)
    lost = listed(addresses)
    if not lost or not host.machine:
        return
    evidence = f"{service.name} on {host.name} listens on {lost}, but the host does not have that address"
    files = view.locate_settings("--listen-peer-urls --listen-client-urls --bind-address")
    remedy = f"give {host.name} the address {lost} back; the certificates and the member list name it too"
    is_in_peer_url = any(address in url for address in addresses for url in _peer_urls(view))
    if service.name != ETCD or not is_in_peer_url:
        remedy = f"correct {files} on {host.name}, or give the host the address {lost}"
    consequences = ["peer-unreachable", "probe-fails", "killed-repeatedly"]
    has_moved = any(move.name == host.name for move in find_moved_hosts(view.facts))
    for other in view.facts.hosts:
        if not has_moved and other.machine and set(other.machine.addresses) & set(addresses):
            remedy = f"correct {files} on {host.name}: it names another host's address, and may be a copy"
            consequences.append("certificate-names")
    problem = view.report_start_obstacle(
        ADDRESS_MISSING, f"{evidence}: it has {listed(host.addresses[:3]) or 'none'}", remedy
    )
    yield replace(
        problem,
        prevents=frozenset({Need.START_ETCD if service.name == ETCD else Need.START_API}),
        consequences=(*problem.consequences, *consequences),
    )


def _judge_ports(view: ServiceView) -> Iterator[Problem]:
    """Report an etcd that is set to listen twice on the same port.

    etcd's log says only that the address is in use, as if another process had it.
    """
    host = view.host.name
    if conflict := view.service.port_conflict:
        evidence = f"etcd on {host} is set to listen twice on the same port: {conflict}"
        remedy = (
            f"remove one of these two URLs, or give it a port of its own, in {view.locate_settings(conflict)} on "
            f"{host}; the usual ports are 2379 for clients, 2380 for peers and 2381 for metrics"
        )
        yield view.report_start_obstacle(PORT_IN_USE, evidence, remedy)


def _judge_network(view: ServiceView) -> Iterator[Problem]:
    service = view.service
    host = view.host.name
    if not service.has_host_network and view.is_down:
        yield view.report_fault(causes.NO_HOST_NETWORK, f"{service.origin} on {host} lacks `hostNetwork: true`")
    # kubeadm probes the address that it advertises. If both are foreign, the address may be translated.
    endpoints = (host_and_port(probe.url, 0) for probe in service.probes if probe.url)
    probed = {address for address, _ in filter(None, endpoints)}
    if probed and service.advertises not in probed and _is_foreign(view, service.advertises):
        evidence = (
            f"{service.origin} on {host} has --advertise-address={service.advertises}, which is not the host's address"
        )
        yield causes.ADVERTISED_ADDRESS.report(host, evidence, service=service.name)


def _peer_urls(view: ServiceView) -> tuple[str, ...]:
    return view.host.place.peer_urls if isinstance(view.host.place, Node) else ()


def _judge_probes(view: ServiceView) -> Iterator[Problem]:
    service = view.service
    for probe in service.probes:
        if why := _explain_probe_failure(view, probe):
            evidence = f"the {probe.kind} of {service.name} on {view.host.name} asks {probe.url}, {why}"
            evidence += f"; the kubelet kills it after {duration(probe.kills_after)}"
            remedy = ""
            if probe.listens_by and not probe.is_served:
                remedy = (
                    f"correct {probe.listens_by} in {service.origin} on {view.host.name}; if that is right, the probes"
                )
            yield view.report_fault(causes.PROBE_FAILS, evidence, remedy)
            return


def _explain_probe_failure(view: ServiceView, probe: HealthProbe) -> str:
    """Return a clause that says why the health probe fails, or "" if nothing shows that it fails.

    A container that has outlived its probe has passed it. An API server forbids every request until it has read its
    roles, so an early status 403 does not count.
    """
    service = view.service
    if (service.age or 0) > probe.kills_after + _APPLIED_WITHIN and not probe.status:
        return ""
    if not probe.is_served:
        return f"but it has {probe.listens_by}" if probe.listens_by else "where its flags do not make it listen"
    was_killed = service.exit and service.exit.is_from_outside and service.restarts > 1
    endpoint = host_and_port(probe.url, 0)
    if endpoint and _is_foreign(view, endpoint[0]) and (was_killed or endpoint[0] != service.advertises):
        return "but the host does not have that address"
    has_started = service.name == ETCD or (service.age or 0) > 60 or was_killed
    if probe.status in (400, 401, 404) or (probe.status == 403 and has_started and view.works is not False):
        return f"and gets the status {probe.status}"
    return ""
