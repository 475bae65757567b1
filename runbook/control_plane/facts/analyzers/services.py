"""Why a static pod or a unit of the control plane is down: the innermost reason, in the service's own words."""

import re
from collections.abc import Iterator
from dataclasses import replace

from runbook.base.text import duration, listed, plural
from runbook.control_plane.facts import exits, logs, service_settings
from runbook.control_plane.facts.analyzing import Analyzer
from runbook.control_plane.facts.cause import (
    COMMAND_DETAIL,
    Cure,
    InspectionStep,
    Layer,
    LogKind,
    Problem,
    ProblemSeverity,
)
from runbook.control_plane.facts.causes import exits as of_exits
from runbook.control_plane.facts.causes import machine as of_machine
from runbook.control_plane.facts.causes import services as causes
from runbook.control_plane.facts.causes.kubelet import PROCESS_FROZEN, PROGRAM_MISSING
from runbook.control_plane.facts.logs import LogMatch, Weight
from runbook.control_plane.facts.records import Facts
from runbook.control_plane.facts.records.etcd import MemberDataState
from runbook.control_plane.facts.requests import steps_to_show_log
from runbook.control_plane.facts.service_view import ServiceView, list_service_views
from runbook.control_plane.supervisors.observation import Service
from runbook.hosts.commands import ssh_command
from runbook.plan.network_address import host_and_port, is_self_url
from runbook.plan.services import API_SERVER, CONTROLLERS, ETCD

_VAGUE_CAUSES = (causes.POD_STOPPED, causes.NO_CONTAINER, causes.KILLED_REPEATEDLY, of_exits.DEPENDENCY_WAS_DOWN)
_WHEN_LOCKED_OUT = (of_exits.UNKNOWN, of_exits.FILE_MISSING, PROGRAM_MISSING)
"""What systemd's words look like if the service's user is missing, or cannot get as far as its program."""
_KUBELET_WAITS = 200
"""Seconds for which a kubelet that finds no API server at its start may run no pod."""
_RECONNECTS = 120
"""The most seconds that gRPC waits between two attempts to connect."""
_BACK_OFF = 20
"""Seconds for which the kubelet holds a container back after its third end in a row."""
_LOOPS_WITHIN = 600
"""Seconds. The kubelet counts an earlier end as part of a crash loop."""


@Analyzer
def failing_services(facts: Facts) -> Iterator[Problem]:
    """Yield what is wrong with each service's settings, and with its process unless the settings say it better."""
    for view in list_service_views(facts):
        settings_problems = [*service_settings.find_problems(view), *_report_uncontained(view)]
        yield from settings_problems
        process_problem = _judge_running(view) if view.service.running else _judge_stopped(view)
        if process_problem and not _is_explained_by_settings(process_problem, settings_problems):
            yield _with_upgrade_hint(view, process_problem)


def _is_explained_by_settings(process_problem: Problem, settings_problems: list[Problem]) -> bool:
    cause = process_problem.cause
    if cause in _WHEN_LOCKED_OUT and any(COMMAND_DETAIL in problem.details for problem in settings_problems):
        return True
    faults = [problem for problem in settings_problems if problem.is_fault]
    reported_causes = [fault.cause for fault in faults if fault.cause is not causes.MANIFEST_COPY]
    return cause in reported_causes or (bool(reported_causes) and cause in _VAGUE_CAUSES)


@Analyzer
def running_services(facts: Facts) -> Iterator[Problem]:
    """Yield the causes in the recent errors of services that run. Where a request fails too, it leads to that log."""
    for host in facts.hosts:
        for error in host.logged or ():
            if facts.works(host, error.service) is not False and (
                match := logs.find_innermost([error.line], LogKind.RUNNING)
            ):
                logged = "keeps logging" if error.goes_on else "has just logged"
                yield match.cause.report(
                    host.name,
                    f"{error.service} on {host.name} {logged}: {match.line}",
                    severity=ProblemSeverity.FAULT if error.goes_on else ProblemSeverity.RISK,
                    steps=steps_to_show_log(host, error.service),
                ).with_quote(match.line)


def _report_uncontained(view: ServiceView) -> Iterator[Problem]:
    service = view.service
    host = view.host
    if pid := service.uncontained:
        evidence = (
            f"{service.name} runs on {host.name} as process {pid}, but the kubelet's runtime lists no container for it"
        )
        look = InspectionStep(ssh_command(host.place, "cat", f"/proc/{pid}/cgroup"), "shows what has started it")
        problem = view.report_fault(causes.PROCESS_WITHOUT_CONTAINER, evidence)
        yield replace(problem, steps=(look,), remedy=f"on {host.name}, {problem.cause.remedy}")


def _judge_stopped(view: ServiceView) -> Problem | None:
    service = view.service
    host = view.host.name
    failure = exits.find_failure(service, view.works)
    if not (service.configured or service.copies):
        return None
    if refusal := logs.find_innermost(view.complaints, LogKind.POD):
        return _report_refusal(view, refusal)
    if not service.has_image and not view.is_left_alone:
        evidence = f"{service.name} does not start on {host}, which lacks the image {service.image}"
        return replace(view.report_fault(causes.IMAGE_MISSING, evidence, in_kubelet_log=True), prevents=frozenset())
    if failure:
        return _judge_etcd_connection(view) or _report_failure(view, failure)
    if not view.is_left_alone and (problem := _judge_not_started(view) or _judge_probe_kills(view)):
        return problem
    return view.report_fault(
        causes.POD_STOPPED, f"{service.name} was stopped on {host}, and shows no failure of its own"
    )


def _report_refusal(view: ServiceView, refusal: LogMatch) -> Problem:
    service = view.service
    what = f"the image {service.image}" if refusal.cause is causes.IMAGE_MISSING else service.name
    evidence = f"the kubelet on {view.host.name} cannot start {what}: {refusal.line}"
    problem = view.report_fault(refusal.cause, evidence, in_kubelet_log=True).with_quote(refusal.line)
    if refusal.cause is causes.SANDBOX_IMAGE_MISSING:  # it is the runtime's, and the same for each pod
        image = f"the sandbox image {problem.subject}".strip()
        evidence = f"no pod starts on {view.host.name} without {image}: {refusal.line}"
        problem = replace(problem, evidence=evidence, remedy=f"on {view.host.name}, {refusal.cause.remedy}")
    if _is_over(view, refusal):
        evidence = f"{service.name} on {view.host.name} did not start, for a reason that is gone: {refusal.line}"
        return replace(view.report_fault(causes.POD_STOPPED, evidence).with_quote(refusal.line), steps=problem.steps)
    return replace(problem, may_be_over=service.has_image)


def _judge_not_started(view: ServiceView) -> Problem | None:
    service = view.service
    kubelet = view.host.kubelet
    evidence = f"the kubelet on {view.host.name} does not start {service.name}"
    if error := logs.quote_decisive_line(view.complaints):
        return view.report_fault(causes.NO_CONTAINER, f"{evidence}: {error}", in_kubelet_log=True).with_quote(error)
    if service.has_container:
        return None
    evidence = f"{evidence}: the host has no such container, neither running nor ended"
    remedy = ""
    if kubelet and (error := logs.quote_decisive_line(kubelet.current_errors, Weight.PLAIN)):
        evidence += f"; the kubelet logs: {error}"
    if kubelet and kubelet.daemon.age is not None and kubelet.daemon.age < _KUBELET_WAITS:
        remedy = f"run triage again in a minute or two: the kubelet on {view.host.name} has only just started"
    if (
        service.name == ETCD
        and API_SERVER not in view.host_services.stopped
        and view.facts.works(view.host, API_SERVER) is False
    ):
        remedy = (
            f"wait three minutes, or end the container of {API_SERVER} on {view.host.name}: while that runs "
            "without etcd, each of the kubelet's requests must time out first"
        )
    return view.report_fault(causes.NO_CONTAINER, evidence, remedy, in_kubelet_log=True).with_quote(error)


def _judge_probe_kills(view: ServiceView) -> Problem | None:
    """Return a problem if the last container was ended at the age at which one of its probes would do that."""
    service = view.service
    last_exit = view.service.exit
    if not last_exit or not last_exit.is_from_outside or last_exit.lasted is None:
        return None
    if service.restarts < 2 or exits.is_manifest_corrected(service):
        return None
    probes = [probe for probe in service.probes if probe.kills_after <= last_exit.lasted <= probe.kills_after + 70]
    if not probes or last_exit.code == 255 or (service.name == API_SERVER and not _has_etcd_served(view)):
        return None
    if service.name == ETCD and not any(host.member and host.member.has_leader for host in view.facts.hosts):
        probes = [probe for probe in probes if probe.url.endswith("/livez") or len(view.facts.hosts) == 1]
    if not probes:  # it has only waited for a quorum
        return None
    evidence = (
        f"{service.name} on {view.host.name} has had {plural(service.restarts, 'restart')}, and was last killed after "
        f"{duration(last_exit.lasted)}, as when its {probes[-1].kind} {probes[-1].url} fails"
    )
    if error := logs.quote_decisive_line(last_exit.log, Weight.NETWORK):
        evidence += f"; it had logged: {error}"
    return view.report_fault(causes.KILLED_REPEATEDLY, evidence).with_quote(error)


def _judge_running(view: ServiceView) -> Problem | None:
    service = view.service
    if service.frozen:
        evidence = f"the process of {service.name} on {view.host.name} is suspended, as by SIGSTOP"
        return view.report_fault(PROCESS_FROZEN, evidence)
    if failure := exits.find_failure(service, view.works):
        return _report_failure(view, failure)
    if view.works is False and (problem := _judge_etcd_connection(view)):
        return problem
    problem = _judge_previous_exit(view)
    if view.works is False:
        return problem or _judge_logged_errors(view)
    if problem and not (_was_held_back(service) and _is_younger_than_previous(service)):
        return replace(problem, severity=ProblemSeverity.RISK)
    return problem


def _judge_previous_exit(view: ServiceView) -> Problem | None:
    """Return a problem if a service that runs again is likely to end in the same way."""
    service = view.service
    last_exit = exits.find_exit_cause(service.exit) if service.exit else None
    if last_exit:
        may_recur = last_exit.cause is of_machine.OUT_OF_MEMORY or _loops_slowly(view, last_exit)
        if may_recur and not exits.is_manifest_corrected(service):
            return _report_failure(view, last_exit)
    return _judge_probe_kills(view) if _is_younger_than_previous(service) else None


def _is_younger_than_previous(service: Service) -> bool:
    """Return True if its process has not yet outlived the one before."""
    return service.exit is not None and (service.age or 0) <= (service.exit.lasted or 0)


def _was_held_back(service: Service) -> bool:
    if not service.exit or service.restarts <= 2:
        return False
    return (service.exit.ago or 0) - (service.age or 0) >= _BACK_OFF


def _loops_slowly(view: ServiceView, failure: LogMatch) -> bool:
    """Return True for a controller that keeps giving up after minutes. In between, it renews its Lease."""
    service = view.service
    last_exit = view.service.exit
    if service.name not in CONTROLLERS or service.restarts <= 2 or not (last_exit and last_exit.fatal):
        return False
    is_own_fault = failure.cause is of_exits.UNKNOWN and _has_etcd_served(view)
    return is_own_fault and (service.age or 0) <= (last_exit.lasted or 0) < _LOOPS_WITHIN


def _judge_logged_errors(view: ServiceView) -> Problem | None:
    """Quote a service that runs and does not work. Any other problem that accounts for that explains this one."""
    service = view.service
    if service.name == ETCD:
        return None
    error = logs.quote_decisive_line(service.log)
    if not error:
        return None
    etcd = view.host_services.named(ETCD)
    attempts = view.host.api.etcd if view.host.api else ()
    is_reachable = service.name == API_SERVER and any(not attempt.error for attempt in attempts)
    if is_reachable and etcd and etcd.age is not None and etcd.age < min(_RECONNECTS, service.age or 0):
        evidence = (
            f"{API_SERVER} on {view.host.name} is not ready yet: its etcd started again only {duration(etcd.age)} ago"
        )
        return view.report_fault(
            of_exits.LOGS_ERRORS, evidence, "run triage again in a minute, when it has connected again"
        )
    symptom = (
        f"is not ready: {view.host.api.said}" if service.name == API_SERVER and view.host.api else "renews no Lease"
    )
    evidence = f"{service.name} runs on {view.host.name}, but {symptom}; it logs: {error}"
    return view.report_fault(of_exits.LOGS_ERRORS, evidence).with_quote(error)


def _report_failure(view: ServiceView, failure: LogMatch) -> Problem:
    service = view.service
    host = view.host.name
    cause = failure.cause
    words = logs.with_reason(failure.line, service.exit.log if service.exit else ())
    evidence = f"{service.name} fails on {host}: {words}"
    if cause is of_machine.OUT_OF_MEMORY and service.memory_limit:
        evidence += f"; its memory limit is {service.memory_limit}"
    if cause is of_exits.FLAG_INVALID and service.name == ETCD:
        evidence = "; ".join((evidence, *view.host_services.refusals))
    is_in_manifest = cause is of_exits.FLAG_INVALID and not (service.is_unit or view.host_services.config_file)
    problem = replace(
        view.report_fault(cause, evidence).with_quote(words),
        details={"line": failure.line},
        may_be_over=not is_in_manifest,
    )
    if Cure.REPLACE in cause.cured_by:
        return problem
    startable = replace(problem, cured_by=(Cure.RESTART,), prevents=frozenset())
    if _is_over(view, failure):
        evidence = f"{service.name} on {host} ended for a reason that may be gone: {failure.line}"
        return replace(startable, evidence=evidence, quote=failure.line, remedy=f"start {service.name} on {host} again")
    is_of_first_start = re.search(of_exits.FIRST_START_PATTERN, failure.line)
    if is_in_manifest and not is_of_first_start and exits.is_manifest_unchanged(service):
        return problem
    if cause is of_machine.NO_SPACE or (view.is_left_alone and not service.is_unit):
        return replace(startable, is_only_retried=True)
    if is_of_first_start:  # with data, it starts as it is
        return replace(problem, prevents=frozenset())
    if view.is_left_alone:
        start = "the systemd service is stopped, so start it once that is corrected, and run triage again"
        problem = replace(problem, remedy=f"{problem.remedy}; {start}")
    is_expiry = cause is of_exits.CERTIFICATE_UNUSABLE and "expired" in failure.line
    return replace(problem, prevents=frozenset()) if view.is_left_alone or is_expiry else problem


def _is_over(view: ServiceView, failure: LogMatch) -> bool:
    """Return True if there is evidence that the next start will not end in the same way."""
    service = view.service
    host = view.host
    cause = failure.cause
    if cause is of_machine.NO_SPACE:
        return bool(host.disks and not any(disk.is_full for disk in host.disks.disks))
    if cause is causes.VOLUME_MISSING and re.search(r"is not a (?:file|directory)\b", failure.line):
        return not service.missing
    # While a service is tried again and again, something that the test does not see is in its way, such as SELinux.
    if cause is of_machine.PERMISSION_DENIED and service.access and view.is_left_alone:
        return not (service.access.untested or service.access.denials)
    if cause is of_exits.CANNOT_JOIN and view.facts.etcd:  # only an etcd without a log tries to join
        return any(
            member.name == host.name and member.data is MemberDataState.INTACT for member in view.facts.etcd.members
        )
    if cause is of_machine.ADDRESS_MISSING and host.machine:
        return any(
            f" {address}:" in failure.line or f"[{address}]:" in failure.line for address in host.machine.addresses
        )
    is_of_settings = cause.layer is Layer.PODS or cause in (of_machine.OUT_OF_MEMORY, PROGRAM_MISSING)
    return (
        is_of_settings and failure == exits.find_failure(service, view.works) and exits.is_manifest_corrected(service)
    )


def _has_etcd_served(view: ServiceView) -> bool:
    """Return True if etcd serves, and no member has started since the start of this service's failing process."""
    service = view.service
    hosts = view.facts.hosts
    since = service.age or 0
    if service.exit and not (service.running and service.log):
        since = (service.exit.ago or 0) + (service.exit.lasted or 0)
    members = [(host.member, etcd) for host in hosts if host.services and (etcd := host.services.named(ETCD))]
    return bool(members) and all(state and state.has_leader and (etcd.age or 0) > since for state, etcd in members)


def _ports_of(urls: tuple[str, ...]) -> set[int]:
    return {address[1] for url in urls if (address := host_and_port(url, 0))}


def _judge_etcd_connection(view: ServiceView) -> Problem | None:
    """Return why an API server does not reach etcd. Its last words are the same as when etcd is down."""
    service = view.service
    host = view.host.name
    etcd = view.host_services.named(ETCD)
    failure = exits.find_exit_cause(service.exit) if service.exit and not service.running else None
    has_other_cause = failure and failure.cause not in (of_exits.DEPENDENCY_WAS_DOWN, of_exits.UNKNOWN)
    if service.name != API_SERVER or has_other_cause:
        return None
    evidence = f"{API_SERVER} on {host} cannot reach --etcd-servers={','.join(service.etcd_urls)}"
    is_local = service.etcd_urls and all(map(is_self_url, service.etcd_urls))
    etcd_ports = _ports_of(etcd.etcd_urls) if etcd and is_local else set()
    if etcd and etcd_ports and etcd_ports.isdisjoint(_ports_of(service.etcd_urls)):
        return view.report_fault(of_exits.ETCD_UNREACHABLE, f"{evidence}: etcd listens on {listed(etcd.etcd_urls)}")
    attempts = view.host.api.etcd if view.host.api else ()
    if any(not attempt.error for attempt in attempts) or not _has_etcd_served(view):
        return None
    log = (
        service.exit.log
        if service.exit and not (service.running or exits.is_manifest_corrected(service))
        else service.log
    )
    lines = [line for line in log if re.search(of_exits.ETCD_UNREACHABLE.pattern, line)]
    if not lines:
        return None
    line = logs.shorten(lines[-1])
    return view.report_fault(of_exits.ETCD_UNREACHABLE, f"{evidence}: {line}").with_quote(line)


def _with_upgrade_hint(view: ServiceView, problem: Problem) -> Problem:
    """Say so if the service that fails has another version than its neighbours."""
    service = view.service
    others = {other.version for other in view.host_services.services if other.name not in (ETCD, service.name)} - {
        "",
        service.version,
    }
    if service.name == ETCD or not (service.version and others) or problem.cured_by:
        return problem
    hint = f"it has {service.version} beside {listed(sorted(others))}, so an upgrade may be half done"
    return replace(problem, evidence=f"{problem.evidence}; {hint}")
