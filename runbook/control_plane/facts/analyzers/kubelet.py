"""The kubelet and the container runtime, on control planes and on named workers."""

import posixpath
import re
from collections.abc import Iterator
from dataclasses import replace

from runbook.base.errors import NextStep
from runbook.base.text import listed, plural
from runbook.control_plane.facts import logs
from runbook.control_plane.facts.analyzing import Analyzer
from runbook.control_plane.facts.cause import Cause, LogKind, Need, Problem, ProblemSeverity
from runbook.control_plane.facts.causes import kubelet as causes
from runbook.control_plane.facts.causes.consequences import KUBELET_EFFECTS
from runbook.control_plane.facts.causes.machine import HOSTNAME_CHANGED, NO_SPACE
from runbook.control_plane.facts.certificate_flaws import advise_new_kubelet_config
from runbook.control_plane.facts.records import Facts, HostFacts, NotChecked
from runbook.control_plane.facts.records.certificates import KUBELET_CLIENT, KUBELET_CONFIG
from runbook.control_plane.facts.records.kubelet import KUBELET, RUNTIME, Daemon, Kubelet
from runbook.control_plane.facts.service_view import step_to_show_unit_log
from runbook.control_plane.supervisors.observation import Service
from runbook.hosts.commands import ssh_command
from runbook.hosts.programs.certificates import BACKDATED_SECONDS
from runbook.plan.services import API_SERVER, ETCD

_NEED_BY_POD = {ETCD: Need.START_ETCD, API_SERVER: Need.START_API}
_ASKS_AGAIN = 16 * 60
"""Seconds. A kubelet waits 15 minutes for a new certificate, logs an error, and asks again."""


def _pods(host: HostFacts) -> list[Service]:
    return [service for service in host.services.services if not service.is_unit] if host.services else []


def _kubelets(facts: Facts) -> Iterator[tuple[HostFacts, Kubelet]]:
    return ((host, host.kubelet) for host in facts.hosts if host.kubelet)


def _was_reset(host: HostFacts) -> bool:
    """Return True for a control plane without any manifest. Its kubelet fails until the host joins again."""
    return bool(_pods(host)) and not any(pod.configured or pod.moved_to for pod in _pods(host))


def _consequences(host: HostFacts, *ids: str) -> tuple[str, ...]:
    """Return these IDs of consequences, and add ``workers-not-ready`` if the host is a worker."""
    return ids if host.services else (*ids, "workers-not-ready")


def _report_host_fault(host: HostFacts, cause: Cause, evidence: str, unit: str = KUBELET) -> Problem:
    """Return a problem with which no pod starts on this host."""
    return cause.report(
        host.name,
        evidence,
        service=KUBELET if unit == KUBELET else RUNTIME,
        remedy=f"on {host.name}, {cause.remedy}",
        prevents=frozenset(_NEED_BY_POD[pod.name] for pod in _pods(host) if pod.name in _NEED_BY_POD),
        steps=(step_to_show_unit_log(host, unit),),
        explains=_consequences(host, *cause.explains, *KUBELET_EFFECTS),
    )


def _report_stopped(host: HostFacts, unit: str, why: str = "") -> Problem:
    what = KUBELET if unit == KUBELET else f"{RUNTIME} {unit}".strip()
    problem = _report_host_fault(host, causes.SERVICE_STOPPED, f"the {what} is stopped on {host.name}{why}", unit)
    steps = (NextStep(ssh_command(host.place, "systemctl", "start", unit), f"starts {unit} on {host.name}"),)
    # On a control plane, a start by hand might also start an etcd that has lost its data.
    return replace(
        problem, prevents=frozenset(), remedy=f"start the {what} on {host.name}", steps=() if host.services else steps
    )


def _judge_daemon(host: HostFacts, daemon: Daemon, fallback: Cause) -> Problem | None:
    unit = daemon.unit
    if daemon.frozen:
        return _report_host_fault(
            host, causes.PROCESS_FROZEN, f"{unit} on {host.name} is suspended, as by SIGSTOP", unit
        )
    if daemon.is_active:
        return None
    if daemon.load != "loaded":
        return _report_host_fault(
            host, causes.SERVICE_UNUSABLE, f"{unit}.service on {host.name} is {daemon.load}", unit
        )
    if not daemon.failure:
        return _report_stopped(host, unit, ", and is disabled" if daemon.at_boot == "disabled" else "")
    last = daemon.last_words[-1:] or (daemon.failure,)
    match = logs.find_innermost((*last, daemon.failure), LogKind.DAEMON) or logs.LogMatch(
        fallback, logs.shorten(last[0])
    )
    if match.cause in (NO_SPACE, fallback) and host.disks and any(disk.is_full for disk in host.disks.disks):
        return _report_stopped(host, unit, f": {match.line}").with_quote(match.line)
    restarts = f" ({plural(daemon.restarts, 'restart')})" if daemon.restarts else ""
    words = logs.with_reason(match.line, daemon.last_words)
    return _report_host_fault(
        host, match.cause, f"{unit} on {host.name} ends at each start{restarts}: {words}", unit
    ).with_quote(words)


def _judge_runtime(host: HostFacts, kubelet: Kubelet) -> Problem | NotChecked | None:
    """Return why the runtime does not answer. An error of crictl alone is no fault: its settings may be wrong."""
    runtime = kubelet.runtime
    error = host.services.runtime_error if host.services else ""
    if not error and any(pod.age is not None or pod.exit for pod in _pods(host)):
        return None  # it has answered, whatever its unit is called
    if runtime and (problem := _judge_daemon(host, runtime, causes.RUNTIME_FAILS)):
        return problem
    if not error:
        return None
    if not runtime:
        return _report_stopped(host, "", f": {logs.shorten(error)}").with_quote(logs.shorten(error))
    match = logs.find_innermost([error], LogKind.DAEMON)
    if not match or match.cause is not causes.RUNTIME_WITHOUT_CRI:
        match = logs.find_innermost([*kubelet.current_errors, *kubelet.daemon.last_words[-1:]], LogKind.KUBELET)
    if match and match.cause in (causes.RUNTIME_WITHOUT_CRI, causes.RUNTIME_UNREACHABLE):
        evidence = f"{runtime.unit} runs on {host.name}, but does not serve the kubelet: {match.line}"
        if kubelet.plugin_errors:  # the later plugins fail for lack of the first
            evidence += f"; at its start it logged: {logs.shorten(kubelet.plugin_errors[0])}"
        return _report_host_fault(host, match.cause, evidence, runtime.unit).with_quote(match.line)
    return NotChecked("containers", host.name, f"the containers on {host.name}: crictl fails: {logs.shorten(error)}")


@Analyzer
def daemons(facts: Facts) -> Iterator[Problem | NotChecked]:
    """Yield why a runtime or a kubelet does not run, and what would keep the kubelet from starting."""
    effects_of_runtime = (causes.KUBELET_FAILS, causes.RUNTIME_UNREACHABLE, causes.RUNTIME_WITHOUT_CRI)
    for host, kubelet in _kubelets(facts):
        if runtime_finding := _judge_runtime(host, kubelet):
            yield runtime_finding
        runtime_fails = isinstance(runtime_finding, Problem)
        problem = _judge_daemon(host, kubelet.daemon, causes.KUBELET_FAILS)
        if problem and kubelet.daemon.failure and _was_reset(host):
            problem = _report_stopped(host, KUBELET)
        if problem and not (runtime_fails and problem.cause in effects_of_runtime):
            yield _blame_expired_certificate(host, problem)
        if not problem and not runtime_fails:
            yield from _judge_complaints(facts, host, kubelet)
        if _was_reset(host):
            continue
        for cause, evidence in _find_start_obstacles(host, kubelet):
            if not problem:
                yield replace(_report_host_fault(host, cause, evidence), severity=ProblemSeverity.RISK, steps=())
            elif cause is not problem.cause:
                yield _report_host_fault(host, cause, evidence)


def _blame_expired_certificate(host: HostFacts, problem: Problem) -> Problem:
    """Replace a vague problem of a kubelet whose certificate has expired by a general failure that prevents nothing.

    With an expired certificate, the kubelet's last log lines mislead: they ask for a file that only a new Node has.
    """
    is_vague = problem.cause in (causes.KUBELET_CREDENTIALS, causes.KUBELET_FAILS)
    if is_vague and _has_expired_kubelet_certificate(host):
        return replace(_report_host_fault(host, causes.KUBELET_FAILS, problem.evidence), prevents=frozenset())
    return problem


def _has_expired_kubelet_certificate(host: HostFacts) -> bool:
    if not host.certificates:
        return False
    paths = {file.path for file in host.certificates.files if file.role in (KUBELET_CLIENT, KUBELET_CONFIG)}
    return not paths.isdisjoint(host.certificates.expired)


def _find_start_obstacles(host: HostFacts, kubelet: Kubelet) -> Iterator[tuple[Cause, str]]:
    evidence = f"the kubelet on {host.name} would not start"
    if kubelet.config_error:
        yield causes.KUBELET_CONFIG, f"{evidence} with {kubelet.config_file}: {kubelet.config_error}"
    if kubelet.refuses_swap and kubelet.version and host.machine and host.machine.swap_on:
        yield causes.SWAP_ON, f"{evidence}, because swap is on: {listed(host.machine.swap_on)}"


def _judge_complaints(facts: Facts, host: HostFacts, kubelet: Kubelet) -> Iterator[Problem]:
    """Report the problems that the kubelet's log shows.

    Every kubelet logs errors. Except for a wrong name, they count only while its Node is down or a pod is not started.
    """
    failing_node = next((node for node in facts.nodes.nodes if node.host == host.name and node.is_down), None)
    lacks_pod = any(pod.configured and not pod.running for pod in _pods(host))
    lines = kubelet.current_errors
    for match in logs.search(lines, LogKind.KUBELET):
        if match.cause is HOSTNAME_CHANGED:
            yield _report_name_mismatch(facts, host, kubelet, match.line)
        elif failing_node or (lacks_pod and match.cause.prevents):
            evidence = f"the kubelet on {host.name} says: {match.line}"
            problem = _report_host_fault(host, match.cause, evidence).with_quote(match.line)
            yield replace(
                problem,
                prevents=problem.prevents & match.cause.prevents,
                consequences=_consequences(host, *match.cause.explains),
            )
    if failing_node and (error := logs.quote_decisive_line(lines)):
        why = f" ({failing_node.why})" if failing_node.ready == "False" and failing_node.why else ""
        evidence = f"the Node of {host.name} is not Ready{why}, and its kubelet logs: {error}"
        steps = (step_to_show_unit_log(host, KUBELET),)
        yield causes.KUBELET_COMPLAINS.report(host.name, evidence, service=KUBELET, steps=steps).with_quote(error)


def _report_name_mismatch(facts: Facts, host: HostFacts, kubelet: Kubelet, line: str) -> Problem:
    """Return the problem of a kubelet whose name differs from the name in its certificate.

    The log shows only that the names differ. The Nodes show which name is wrong.
    """
    hostname = host.machine.hostname.lower() if host.machine else ""
    rotated = host.certificates.with_role(KUBELET_CLIENT) if host.certificates else None
    certified = host.certificates.node_name if host.certificates else ""
    if rotated and rotated.subject and certified == hostname:  # a kubelet prefers it to its kubelet.conf
        certified = rotated.subject.removeprefix("system:node:")
    nodes = {node.name for node in facts.nodes.nodes}
    cause = HOSTNAME_CHANGED
    remedy = HOSTNAME_CHANGED.remedy
    evidence = f"the hostname of {host.name} is {hostname or 'unknown'}, and its kubelet says: {line}"
    reissue = advise_new_kubelet_config(host.place, f"system:node:{hostname}")
    if rotated and rotated.exists:
        reissue = f"move {rotated.path} away; then {reissue}"
    if certified and certified != hostname and (hostname in nodes or hostname == host.name):
        evidence = f"the kubelet of the Node {hostname} has a certificate for system:node:{certified}"
        cause = causes.KUBELET_NAME
        remedy = reissue
        if certified in nodes and hostname != host.name:
            remedy = f"set the hostname back to {certified} and restart the kubelet if it is that Node; else {reissue}"
    elif not certified or certified == hostname or kubelet.has_own_name:
        evidence = f"the kubelet on {host.name} uses another name than its certificate has: {line}"
        remedy = "make the certificate agree with --hostname-override, or else the hostname; then restart the kubelet"
    problem = replace(
        _report_host_fault(host, cause, evidence), remedy=f"on {host.name}, {remedy}", prevents=frozenset()
    )
    return replace(problem, consequences=_consequences(host, *cause.explains), quote=line if line in evidence else "")


@Analyzer
def rotation(facts: Facts) -> Iterator[Problem]:
    """Yield the kubelets of working Nodes that have asked for a client certificate in vain, and have got none since."""
    working = {node.host for node in facts.nodes.nodes if not node.is_down}
    for host, kubelet in _kubelets(facts):
        certificates = host.certificates
        if host.name not in working or not certificates:
            continue
        client_certificate = certificates.with_role(KUBELET_CLIENT)
        age = certificates.now - BACKDATED_SECONDS - (client_certificate.not_before if client_certificate else 0)
        recent = (complaint.line for complaint in reversed(kubelet.complaints) if complaint.ago < min(age, _ASKS_AGAIN))
        failed = [line for line in recent if re.search(causes.CANNOT_ROTATE.pattern, line)]
        failed = [line for line in failed if "kubelet-serving" not in line]
        # Its Node is Ready, so it reaches the API now. An error of the network is over, as after a boot.
        lasting = [logs.shorten(line) for line in failed if logs.weigh(line) is not logs.Weight.NETWORK]
        evidence = f"the kubelet on {host.name} works, but cannot rotate its certificate"
        if lasting:
            yield causes.CANNOT_ROTATE.report(host.name, f"{evidence}: {lasting[0]}", service=KUBELET).with_quote(
                lasting[0]
            )
        elif failed and client_certificate and (client_certificate.lost or client_certificate.unreadable):
            state = "is still missing" if client_certificate.lost else "is still unusable"
            evidence = f"the kubelet on {host.name} has asked for a certificate, and {client_certificate.path} {state}"
            yield causes.CANNOT_ROTATE.report(host.name, evidence, service=KUBELET)


@Analyzer
def static_pod_path(facts: Facts) -> Iterator[Problem]:
    """Yield a problem if the kubelet looks for its manifests where they are not."""
    for host, kubelet in _kubelets(facts):
        path = kubelet.static_pod_path
        pods = _pods(host)
        if path is None or not pods or (path and not path.startswith("/")):
            continue
        files = [pod.origin for pod in pods if pod.configured]
        files = files or [
            lookalike for pod in pods for lookalike in pod.lookalikes if "/kubernetes/manifests/" in lookalike
        ]
        if not files:
            continue
        directory = posixpath.dirname(files[0])
        if directory == posixpath.normpath(path):
            continue
        evidence = f"staticPodPath in {kubelet.config_file} on {host.name} is {path or 'not set'}"
        problem = _report_host_fault(host, causes.STATIC_POD_PATH, f"{evidence}, but the manifests are in {directory}")
        if all(pod.running and facts.works(host, pod.name) is not False for pod in pods):
            # That directory may have links to the manifests.
            problem = replace(problem, severity=ProblemSeverity.RISK, prevents=frozenset())
        yield problem


@Analyzer
def cgroup_drivers(facts: Facts) -> Iterator[Problem]:
    """Report the hosts on which the kubelet and containerd use different cgroup drivers.

    With two drivers, the kubelet ends its pods every few minutes, and no log says why.
    """
    for host, kubelet in _kubelets(facts):
        if kubelet.drivers_differ and kubelet.runtime and kubelet.runtime.unit == "containerd":
            killed_pods = [
                pod.name for pod in _pods(host) if pod.restarts > 2 and pod.exit and pod.exit.is_from_outside
            ]
            evidence = f"the kubelet on {host.name} has cgroupDriver systemd, but containerd lacks SystemdCgroup = true"
            if killed_pods:
                yield _report_host_fault(
                    host, causes.CGROUP_DRIVER, f"{evidence}; it keeps ending {listed(killed_pods)}"
                )
            else:
                yield causes.CGROUP_DRIVER.report(
                    host.name, evidence, severity=ProblemSeverity.RISK, prevents=frozenset()
                )


@Analyzer
def next_boot(facts: Facts) -> Iterator[Problem]:
    """Yield what works today, and would not after a reboot."""
    for host in facts.hosts:
        kubelet = host.kubelet
        machine = host.machine
        yield from _report_disabled_units(host)
        if not (kubelet and machine):
            continue
        if kubelet.refuses_swap and machine.swap_at_boot:
            evidence = (
                f"/etc/fstab on {host.name} has `{machine.swap_at_boot[0]}`, and the kubelet does not start with swap"
            )
            yield causes.SWAP_AT_BOOT.report(host.name, evidence, service=KUBELET)
        names = {pod.node_name for pod in _pods(host) if pod.running and pod.node_name}
        if names and machine.hostname and machine.hostname.lower() not in names and not kubelet.has_own_name:
            evidence = (
                f"the hostname of {host.name} is {machine.hostname}, but its pods belong to the Node {min(names)}"
            )
            yield HOSTNAME_CHANGED.report(host.name, evidence, service=KUBELET, severity=ProblemSeverity.RISK)


def _report_disabled_units(host: HostFacts) -> Iterator[Problem]:
    boot_states: dict[str, str] = {}
    if host.services:
        boot_states |= {service.origin: service.at_boot for service in host.services.services if service.is_unit}
    if kubelet := host.kubelet:
        boot_states |= {daemon.unit: daemon.at_boot for daemon in (kubelet.daemon, kubelet.runtime) if daemon}
    for unit, state in boot_states.items():
        if state in ("disabled", "masked", "enabled-runtime") and not _was_reset(host):
            verbs = ("unmask", "enable") if state == "masked" else ("enable",)
            commands = listed(f"`systemctl {verb} {unit}`" for verb in verbs)
            yield causes.SERVICE_DISABLED.report(
                host.name,
                f"{unit} on {host.name} is {state}, so it does not start after a reboot",
                remedy=f"on {host.name}, type {commands}",
            )
