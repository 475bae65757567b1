"""One service with its host, as the analyzers of its configuration and of its process see it. Pure."""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace

from runbook.base.errors import NextStep
from runbook.base.text import listed, printable
from runbook.control_plane.facts.cause import Cause, InspectionStep, Need, Problem, ProblemSeverity
from runbook.control_plane.facts.causes.consequences import EFFECTS_BY_SERVICE
from runbook.control_plane.facts.causes.services import IMAGE_MISSING, MANIFEST_NOT_APPLIED
from runbook.control_plane.facts.records import Facts, HostFacts
from runbook.control_plane.facts.records.kubelet import KUBELET, Complaint
from runbook.control_plane.facts.records.services import Services
from runbook.control_plane.supervisors.observation import Service
from runbook.control_plane.supervisors.systemd.state import show_log
from runbook.hosts.commands import ssh_command
from runbook.hosts.programs.host_config import SettingPlace
from runbook.plan.services import API_SERVER, ETCD

_REMEDIED_WITH_CRICTL = (IMAGE_MISSING, MANIFEST_NOT_APPLIED)
_NEEDS = {ETCD: frozenset(Need) - {Need.START_API}, API_SERVER: frozenset({Need.START_API, Need.STOP_SERVICES})}
"""What a problem of this service can prevent."""


def step_to_show_unit_log(host: HostFacts, unit: str) -> NextStep:
    """Return the command that shows the log of the kubelet or the runtime."""
    return InspectionStep(ssh_command(host.place, *show_log(unit)), f"shows the log of {unit} on {host.name}")


def _is_flag_named(name: str, text: str) -> bool:
    return bool(re.search(rf"(?<![\w-])--?{re.escape(name)}(?![\w-])", text))


def _list_files(places: Iterable[SettingPlace]) -> str:
    return listed(dict.fromkeys(printable(file) for place in places for file in place.files))


@dataclass(frozen=True)
class ServiceView:
    """``host_services`` has ``service`` and its neighbours."""

    facts: Facts
    host: HostFacts
    host_services: Services
    service: Service

    @property
    def works(self) -> bool | None:
        """Whether a request shows that it does its work; None if none can tell."""
        return self.facts.works(self.host, self.service.name)

    @property
    def is_down(self) -> bool:
        """Whether it is stopped, or does not do its work."""
        return not self.service.running or self.works is False

    @property
    def is_left_alone(self) -> bool:
        """Whether nothing tries to start it. Then the cause of its last exit may have been corrected since."""
        if self.service.is_unit:
            return self.service.switched_off
        return bool(self.host_services.runtime_error or (self.host.kubelet and not self.host.kubelet.daemon.is_active))

    @property
    def complaints(self) -> list[str]:
        """What the kubelet has said about its pod since the manifest's last change, and since its last container."""
        service = self.service
        if service.is_unit or not self.host.kubelet:
            return []
        return [
            complaint.line
            for complaint in self.host.kubelet.complaints
            if complaint.service == service.name and self._is_current(complaint)
        ]

    def _is_current(self, complaint: Complaint) -> bool:
        service = self.service
        exit_ago = service.exit.ago if service.exit else None
        event_ages = [ago for ago in (service.changed_ago, service.age, exit_ago) if ago is not None]
        if all(complaint.ago <= ago for ago in event_ages):
            return True
        return complaint.ago <= 20 < (service.changed_ago or 0)

    def locate_settings(self, text: str) -> str:
        """Return the files with the settings that this text names. If it names none, any of the files may be meant."""
        service = self.service
        if service.name == ETCD and self.host_services.config_file:
            return self.host_services.config_file
        words = set(re.findall(r"\w[\w-]*", text))
        named = [place for place in service.places if place.spelling in words or _is_flag_named(place.name, text)]
        if named:
            return _list_files(named)
        return f"{service.origin}, with {_list_files(service.places)}" if service.places else service.origin

    def report_fault(self, cause: Cause, evidence: str, remedy: str = "", *, in_kubelet_log: bool = False) -> Problem:
        """Return a problem that keeps the service down. It explains and prevents only what depends on this service."""
        service = self.service
        host = self.host
        log = InspectionStep(
            ssh_command(host.place, *service.show_log), f"shows the log of {service.name} on {host.name}"
        )
        settings = self.locate_settings(evidence)
        crictl_hint = ""
        if service.before_crictl and cause in _REMEDIED_WITH_CRICTL:
            crictl_hint = f"; before crictl, type `{service.before_crictl}`"
        problem = cause.report(
            host.name,
            evidence,
            service=service.name,
            remedy=remedy or f"on {host.name}, {cause.remedy} (see {settings}){crictl_hint}",
            severity=ProblemSeverity.FAULT,
            prevents=cause.prevents & _NEEDS.get(service.name, {Need.STOP_SERVICES}),
            steps=(step_to_show_unit_log(host, KUBELET) if in_kubelet_log and not service.is_unit else log,),
            explains=tuple(
                cause_id for cause_id in (*cause.explains, *EFFECTS_BY_SERVICE[service.name]) if cause_id != cause.id
            ),
        )
        return replace(problem, concerns_unit=service.is_unit)

    def report_start_obstacle(self, cause: Cause, evidence: str, remedy: str = "") -> Problem:
        """Return a problem with which the service cannot start. While it still works, that is only a risk."""
        problem = replace(self.report_fault(cause, evidence, remedy), steps=())
        if self.is_down:
            return problem
        return replace(
            problem, severity=ProblemSeverity.RISK, evidence=f"{evidence}; it still runs, but would not start again"
        )


def list_service_views(facts: Facts) -> Iterator[ServiceView]:
    """Yield the services of all hosts. Those of a fenced host are meant to be stopped, and are left out."""
    for host in facts.hosts:
        if host.services and not host.services.fenced:
            yield from (ServiceView(facts, host, host.services, service) for service in host.services.services)
