"""Why a static pod or a unit of the control plane is down: the innermost reason, in the service's own words."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import replace

from runbook.base.text import duration, listed, plural
from runbook.hosts.commands import ssh_command
from runbook.model.network_address import host_and_port, is_self_url
from runbook.model.services import API_SERVER, CONTROLLERS, ETCD
from runbook.supervisors.observation import Service
from runbook.survey import exits, logs, service_settings
from runbook.survey.analyzing import Analyzer
from runbook.survey.cause import COMMAND, Cure, Layer, Log, Look, Problem, Severity
from runbook.survey.causes import exits as of_exits
from runbook.survey.causes import machine as of_machine
from runbook.survey.causes import services as causes
from runbook.survey.causes.kubelet import PROCESS_FROZEN, PROGRAM_MISSING
from runbook.survey.facts import Facts
from runbook.survey.facts.etcd import Data
from runbook.survey.logs import Match, Weight
from runbook.survey.requests import log_of
from runbook.survey.service_view import ServiceView, services

_SAYS_LITTLE = (causes.POD_STOPPED, causes.NO_CONTAINER, causes.KILLED_REPEATEDLY, of_exits.DEPENDENCY_WAS_DOWN)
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
    for view in services(facts):
        of_settings = [*service_settings.problems(view), *_uncontained(view)]
        yield from of_settings
        found = _running(view) if view.service.running else _stopped(view)
        if not found:
            continue
        named = [one.cause for one in of_settings if one.is_fault and one.cause is not causes.MANIFEST_COPY]
        if found.cause in _WHEN_LOCKED_OUT and any(COMMAND in problem.details for problem in of_settings):
            continue
        if found.cause not in named and not (named and found.cause in _SAYS_LITTLE):
            yield _with_upgrade(view, found)


@Analyzer
def running_services(facts: Facts) -> Iterator[Problem]:
    """Yield the causes in the recent errors of services that run. Where a request fails too, it leads to that log."""
    for host in facts.hosts:
        for one in host.logged or ():
            if facts.works(host, one.service) is not False and (found := logs.first([one.line], Log.RUNNING)):
                logged = "keeps logging" if one.goes_on else "has just logged"
                yield found.cause.seen(
                    host.name,
                    f"{one.service} on {host.name} {logged}: {found.line}",
                    severity=Severity.FAULT if one.goes_on else Severity.RISK,
                    steps=log_of(host, one.service),
                ).quoting(found.line)


def _uncontained(view: ServiceView) -> Iterator[Problem]:
    own = view.service
    host = view.host
    if pid := own.uncontained:
        says = f"{own.name} runs on {host.name} as process {pid}, but the kubelet's runtime lists no container for it"
        look = Look(ssh_command(host.place, "cat", f"/proc/{pid}/cgroup"), "shows what has started it")
        found = view.fault(causes.PROCESS_WITHOUT_CONTAINER, says)
        yield replace(found, steps=(look,), remedy=f"on {host.name}, {found.cause.remedy}")


def _stopped(view: ServiceView) -> Problem | None:
    own = view.service
    host = view.host.name
    failure = exits.failure(own, view.works)
    if not (own.configured or own.copies):
        return None
    if refusal := logs.first(view.complaints, Log.POD):
        return _refused(view, refusal)
    if not own.has_image and not view.is_left_alone:
        says = f"{own.name} does not start on {host}, which lacks the image {own.image}"
        return replace(view.fault(causes.IMAGE_MISSING, says, in_kubelet_log=True), prevents=frozenset())
    if failure:
        return _without_etcd(view) or _failed(view, failure)
    if not view.is_left_alone and (found := _not_started(view) or _killed(view)):
        return found
    return view.fault(causes.POD_STOPPED, f"{own.name} was stopped on {host}, and shows no failure of its own")


def _refused(view: ServiceView, refusal: Match) -> Problem:
    own = view.service
    what = f"the image {own.image}" if refusal.cause is causes.IMAGE_MISSING else own.name
    says = f"the kubelet on {view.host.name} cannot start {what}: {refusal.line}"
    found = view.fault(refusal.cause, says, in_kubelet_log=True).quoting(refusal.line)
    if refusal.cause is causes.SANDBOX_IMAGE_MISSING:  # it is the runtime's, and the same for each pod
        image = f"the sandbox image {found.subject}".strip()
        says = f"no pod starts on {view.host.name} without {image}: {refusal.line}"
        found = replace(found, evidence=says, remedy=f"on {view.host.name}, {refusal.cause.remedy}")
    if _is_over(view, refusal):
        says = f"{own.name} on {view.host.name} did not start, for a reason that is gone: {refusal.line}"
        return replace(view.fault(causes.POD_STOPPED, says).quoting(refusal.line), steps=found.steps)
    return replace(found, may_be_over=own.has_image)


def _not_started(view: ServiceView) -> Problem | None:
    own = view.service
    kubelet = view.host.kubelet
    says = f"the kubelet on {view.host.name} does not start {own.name}"
    if error := logs.decisive(view.complaints):
        return view.fault(causes.NO_CONTAINER, f"{says}: {error}", in_kubelet_log=True).quoting(error)
    if own.has_container:
        return None
    says = f"{says}: the host has no such container, neither running nor ended"
    remedy = ""
    if kubelet and (error := logs.decisive(kubelet.current, Weight.PLAIN)):
        says += f"; the kubelet logs: {error}"
    if kubelet and kubelet.daemon.age is not None and kubelet.daemon.age < _KUBELET_WAITS:
        remedy = f"run triage again in a minute or two: the kubelet on {view.host.name} has only just started"
    if own.name == ETCD and API_SERVER not in view.all.stopped and view.facts.works(view.host, API_SERVER) is False:
        remedy = (
            f"wait three minutes, or end the container of {API_SERVER} on {view.host.name}: while that runs "
            "without etcd, each of the kubelet's requests must time out first"
        )
    return view.fault(causes.NO_CONTAINER, says, remedy, in_kubelet_log=True).quoting(error)


def _killed(view: ServiceView) -> Problem | None:
    """Return a problem if the last container was ended at the age at which one of its probes would do that."""
    own = view.service
    ended = view.service.exit
    if not ended or not ended.is_from_outside or ended.lasted is None or own.restarts < 2 or exits.is_corrected(own):
        return None
    probes = [probe for probe in own.probes if probe.kills_after <= ended.lasted <= probe.kills_after + 70]
    if not probes or ended.code == 255 or (own.name == API_SERVER and not _etcd_has_served(view)):
        return None
    if own.name == ETCD and not any(host.member and host.member.has_leader for host in view.facts.hosts):
        probes = [probe for probe in probes if probe.url.endswith("/livez") or len(view.facts.hosts) == 1]
    if not probes:  # it has only waited for a quorum
        return None
    says = (
        f"{own.name} on {view.host.name} has had {plural(own.restarts, 'restart')}, and was last killed after "
        f"{duration(ended.lasted)}, as when its {probes[-1].kind} {probes[-1].url} fails"
    )
    if error := logs.decisive(ended.log, Weight.NETWORK):
        says += f"; it had logged: {error}"
    return view.fault(causes.KILLED_REPEATEDLY, says).quoting(error)


def _running(view: ServiceView) -> Problem | None:
    service = view.service
    if service.frozen:
        evidence = f"the process of {service.name} on {view.host.name} is suspended, as by SIGSTOP"
        return view.fault(PROCESS_FROZEN, evidence)
    if failure := exits.failure(service, view.works):
        return _failed(view, failure)
    if view.works is False and (problem := _without_etcd(view)):
        return problem
    problem = _judge_previous_exit(view)
    if view.works is False:
        return problem or _with_errors(view)
    if problem and not (_was_held_back(service) and _is_younger_than_previous(service)):
        return replace(problem, severity=Severity.RISK)
    return problem


def _judge_previous_exit(view: ServiceView) -> Problem | None:
    """Return a problem if a service that runs again is likely to end in the same way."""
    service = view.service
    last_exit = exits.cause_of(service.exit) if service.exit else None
    if last_exit:
        may_recur = last_exit.cause is of_machine.OUT_OF_MEMORY or _loops_slowly(view, last_exit)
        if may_recur and not exits.is_corrected(service):
            return _failed(view, last_exit)
    return _killed(view) if _is_younger_than_previous(service) else None


def _is_younger_than_previous(service: Service) -> bool:
    """Return True if its process has not yet outlived the one before."""
    return service.exit is not None and (service.age or 0) <= (service.exit.lasted or 0)


def _was_held_back(service: Service) -> bool:
    if not service.exit or service.restarts <= 2:
        return False
    return (service.exit.ago or 0) - (service.age or 0) >= _BACK_OFF


def _loops_slowly(view: ServiceView, last: Match) -> bool:
    """Return True for a controller that keeps giving up after minutes. In between, it renews its Lease."""
    own = view.service
    ended = view.service.exit
    if own.name not in CONTROLLERS or own.restarts <= 2 or not (ended and ended.fatal):
        return False
    is_own = last.cause is of_exits.UNKNOWN and _etcd_has_served(view)
    return is_own and (own.age or 0) <= (ended.lasted or 0) < _LOOPS_WITHIN


def _with_errors(view: ServiceView) -> Problem | None:
    """Quote a service that runs and does not work. Any other problem that accounts for that explains this one."""
    own = view.service
    if own.name == ETCD:
        return None
    error = logs.decisive(own.log)
    if not error:
        return None
    etcd = view.all.of(ETCD)
    attempts = view.host.api.etcd if view.host.api else ()
    is_reachable = own.name == API_SERVER and any(not one.error for one in attempts)
    if is_reachable and etcd and etcd.age is not None and etcd.age < min(_RECONNECTS, own.age or 0):
        says = (
            f"{API_SERVER} on {view.host.name} is not ready yet: its etcd started again only {duration(etcd.age)} ago"
        )
        return view.fault(of_exits.LOGS_ERRORS, says, "run triage again in a minute, when it has connected again")
    how = f"is not ready: {view.host.api.said}" if own.name == API_SERVER and view.host.api else "renews no Lease"
    says = f"{own.name} runs on {view.host.name}, but {how}; it logs: {error}"
    return view.fault(of_exits.LOGS_ERRORS, says).quoting(error)


def _failed(view: ServiceView, failure: Match) -> Problem:
    own = view.service
    host = view.host.name
    cause = failure.cause
    words = logs.with_reason(failure.line, own.exit.log if own.exit else ())
    says = f"{own.name} fails on {host}: {words}"
    if cause is of_machine.OUT_OF_MEMORY and own.memory_limit:
        says += f"; its memory limit is {own.memory_limit}"
    is_in_manifest = cause is of_exits.FLAG_INVALID and not (own.is_unit or view.all.config_file)
    found = replace(
        view.fault(cause, says).quoting(words), details={"line": failure.line}, may_be_over=not is_in_manifest
    )
    if Cure.REPLACE in cause.cured_by:
        return found
    startable = replace(found, cured_by=(Cure.RESTART,), prevents=frozenset())
    if _is_over(view, failure):
        says = f"{own.name} on {host} ended for a reason that may be gone: {failure.line}"
        return replace(startable, evidence=says, quote=failure.line, remedy=f"start {own.name} on {host} again")
    is_of_first_start = re.search(of_exits.OF_FIRST_START, failure.line)
    if is_in_manifest and not is_of_first_start and exits.is_unchanged(own):
        return found
    if cause is of_machine.NO_SPACE or (view.is_left_alone and not own.is_unit):
        return replace(startable, is_only_retried=True)
    if is_of_first_start:  # with data, it starts as it is
        return replace(found, prevents=frozenset())
    if view.is_left_alone:
        start = "the systemd service is stopped, so start it once that is corrected, and run triage again"
        found = replace(found, remedy=f"{found.remedy}; {start}")
    is_expiry = cause is of_exits.CERTIFICATE_UNUSABLE and "expired" in failure.line
    return replace(found, prevents=frozenset()) if view.is_left_alone or is_expiry else found


def _is_over(view: ServiceView, failure: Match) -> bool:
    """Return True if there is evidence that the next start will not end in the same way."""
    own = view.service
    host = view.host
    cause = failure.cause
    if cause is of_machine.NO_SPACE:
        return bool(host.disks and not any(disk.is_full for disk in host.disks.disks))
    if cause is causes.VOLUME_MISSING and re.search(r"is not a (?:file|directory)\b", failure.line):
        return not own.missing
    # While a service is tried again and again, something that the test does not see is in its way, such as SELinux.
    if cause is of_machine.PERMISSION_DENIED and own.access and view.is_left_alone:
        return not (own.access.untested or own.access.denials)
    if cause is of_exits.CANNOT_JOIN and view.facts.etcd:  # only an etcd without a log tries to join
        return any(m.name == host.name and m.data is Data.INTACT for m in view.facts.etcd.members)
    if cause is of_machine.ADDRESS_MISSING and host.machine:
        return any(f" {one}:" in failure.line or f"[{one}]:" in failure.line for one in host.machine.addresses)
    is_of_settings = cause.layer is Layer.PODS or cause in (of_machine.OUT_OF_MEMORY, PROGRAM_MISSING)
    return is_of_settings and failure == exits.failure(own, view.works) and exits.is_corrected(own)


def _etcd_has_served(view: ServiceView) -> bool:
    """Return True if etcd serves, and no member has started since the start of this service's failing process."""
    own = view.service
    hosts = view.facts.hosts
    since = own.age or 0
    if own.exit and not (own.running and own.log):
        since = (own.exit.ago or 0) + (own.exit.lasted or 0)
    members = [(host.member, etcd) for host in hosts if host.services and (etcd := host.services.of(ETCD))]
    return bool(members) and all(state and state.has_leader and (etcd.age or 0) > since for state, etcd in members)


def _doors(urls: tuple[str, ...]) -> set[int]:
    return {address[1] for url in urls if (address := host_and_port(url, 0))}


def _without_etcd(view: ServiceView) -> Problem | None:
    """Return why an API server does not reach etcd. Its last words are the same as when etcd is down."""
    own = view.service
    host = view.host.name
    etcd = view.all.of(ETCD)
    last = exits.cause_of(own.exit) if own.exit and not own.running else None
    if own.name != API_SERVER or (last and last.cause not in (of_exits.DEPENDENCY_WAS_DOWN, of_exits.UNKNOWN)):
        return None
    says = f"{API_SERVER} on {host} cannot reach --etcd-servers={','.join(own.etcd_urls)}"
    is_local = own.etcd_urls and all(map(is_self_url, own.etcd_urls))
    etcd_ports = _doors(etcd.etcd_urls) if etcd and is_local else set()
    if etcd and etcd_ports and etcd_ports.isdisjoint(_doors(own.etcd_urls)):
        return view.fault(of_exits.ETCD_UNREACHABLE, f"{says}: etcd listens on {listed(etcd.etcd_urls)}")
    attempts = view.host.api.etcd if view.host.api else ()
    if any(not one.error for one in attempts) or not _etcd_has_served(view):
        return None
    log = own.exit.log if own.exit and not (own.running or exits.is_corrected(own)) else own.log
    lines = [line for line in log if re.search(of_exits.ETCD_UNREACHABLE.pattern, line)]
    if not lines:
        return None
    line = logs.quoted(lines[-1])
    return view.fault(of_exits.ETCD_UNREACHABLE, f"{says}: {line}").quoting(line)


def _with_upgrade(view: ServiceView, found: Problem) -> Problem:
    """Say so if the service that fails has another version than its neighbours."""
    own = view.service
    others = {one.version for one in view.all.services if one.name not in (ETCD, own.name)} - {"", own.version}
    if own.name == ETCD or not (own.version and others) or found.cured_by:
        return found
    more = f"it has {own.version} beside {listed(sorted(others))}, so an upgrade may be half done"
    return replace(found, evidence=f"{found.evidence}; {more}")
