"""Look at a host's services, and read their recent errors: one that is ready, or leads, may still not work."""

import re
from dataclasses import replace

from runbook.base.redaction import redact
from runbook.base.shell import load
from runbook.base.text import printable
from runbook.control_plane.facts import logs
from runbook.control_plane.facts.cause import LogKind
from runbook.control_plane.facts.collecting import Collecting, Collector, Cost, Visit
from runbook.control_plane.facts.records.services import LoggedError, Services
from runbook.control_plane.supervisors.log_lines import extract_message
from runbook.control_plane.supervisors.observation import Service
from runbook.control_plane.supervisors.observing import masked_lines
from runbook.control_plane.supervisors.registry import supervisor
from runbook.hosts.commands import is_node, read_only_script
from runbook.plan.services import API_AND_CONTROLLERS, API_SERVER, ETCD
from runbook.plan.step import Command

RECENT_ERRORS_SCRIPT = load(__file__, "recent_errors", "survey.RECENT_ERRORS")
WATCH_SECONDS = 5
"""Seconds in which an error must come again. A controller asks for its Lease at least that often."""
_NAMED_IN_ADVICE = ("force-new-cluster", "proxy", "data-dir", "initial-advertise-peer-urls")
_SETTLED_AGE = 75
"""The age of an API server at which its start, when it refuses everybody, has left the recent logs."""
_UNDECODABLE = re.compile(r"cacher \((?!.*conversion webhook).*(?:decod|unmarshal|proto: |json parse|yaml: )")
"""No start of an API server causes this error, so it counts at any age."""


def _find_failing(visit: Visit) -> list[str]:
    """Return the services that run, but do not do their work although they could."""
    host_facts = visit.host_facts
    known = visit.known
    names = [service.name for service in host_facts.services.services if service.running] if host_facts.services else []
    members = [host.member for host in known.hosts if host.member]
    if members and not any(member.has_leader for member in members) and API_SERVER in names:
        names.remove(API_SERVER)
    return [name for name in names if known.works(host_facts, name) is False]


def _collect(visit: Visit) -> Collecting[Services]:
    observation = yield from supervisor(visit.target).observe(visit.config, _find_failing(visit))
    member = visit.config.member if visit.target.runs_service(ETCD) else None
    return Services(
        **vars(observation),
        fenced=visit.config.fenced,
        dangers=member.dangers if member else (),
        forces_new_cluster=bool(member and member.forces_new_cluster),
        config_file=member.config_file if member else "",
        setting_places=tuple(map(member.locate_setting, _NAMED_IN_ADVICE)) if member else (),
        listen_peer_urls=member.urls("listen-peer-urls") if member else (),
        refusals=tuple(printable(redact(refusal)) for refusal in member.start_blockers) if member else (),
    )


def _needs_second_look(visit: Visit) -> bool:
    """Return True if a service fails, or may have started or ended while the requests were sent."""
    host = visit.host_facts
    services = host.services.services if host.services else ()
    if _find_failing(visit):
        return True
    if any(service.age is not None and service.age < 5 for service in services):
        return True
    if any(not service.running and visit.known.works(host, service.name) for service in services):
        return True
    is_supervised = not visit.config.fenced and host.kubelet and host.kubelet.daemon.is_active
    return bool(is_supervised) and any(map(_may_start, services))


def _may_start(service: Service) -> bool:
    has_failed = service.exit and not service.exit.is_from_outside
    return service.configured and not service.running and not has_failed


SERVICES = Collector(
    "services",
    "the services",
    Cost.LOCAL,
    _collect,
    lambda visit: is_node(visit.target),
    lambda target: supervisor(target).follow_up_questions(),
)
SERVICES_AGAIN = Collector("services", "the logs of failing services", Cost.EXPENSIVE, _collect, _needs_second_look)


def _are_api_servers_settled(visit: Visit) -> bool:
    servers = (host.services.named(API_SERVER) for host in visit.known.hosts if host.services)
    ages = [service.age or 0 for service in servers if service and service.running]
    return min(ages, default=0) >= _SETTLED_AGE


def _find_services_to_read(visit: Visit) -> list[Service]:
    if not visit.host_facts.services:
        return []
    names = API_AND_CONTROLLERS if _are_api_servers_settled(visit) else (API_SERVER,)
    return [service for service in visit.host_facts.services.services if service.name in names and service.recent_log]


def _question(service: Service, after: int) -> Command:
    return replace(read_only_script(RECENT_ERRORS_SCRIPT, str(after), *service.recent_log), parallel=True)


def _find_known_errors(visit: Visit, log: str) -> list[str]:
    is_settled = _are_api_servers_settled(visit)
    lines = (line for line in masked_lines(log) if is_settled or _UNDECODABLE.search(line))
    return [line for line in lines if logs.find_innermost([extract_message(line)], LogKind.RUNNING)]


def _collect_logged_errors(visit: Visit) -> Collecting[tuple[LoggedError, ...]]:
    services = _find_services_to_read(visit)
    answers = yield {service.name: _question(service, 0) for service in services}
    first_errors = {name: _find_known_errors(visit, answer.out) for name, answer in answers.items()}
    questions = {service.name: _question(service, WATCH_SECONDS) for service in services if first_errors[service.name]}
    if not questions:
        return ()
    errors = []
    answers = yield questions
    for name, answer in answers.items():
        new_errors = [line for line in _find_known_errors(visit, answer.out) if line not in first_errors[name]]
        errors.append(
            LoggedError(name, extract_message((new_errors or first_errors[name])[-1]), goes_on=bool(new_errors))
        )
    return tuple(errors)


RUNNING = Collector(
    "logged",
    "the logs of running services",
    Cost.REQUEST,
    _collect_logged_errors,
    lambda visit: bool(_find_services_to_read(visit)),
)
