"""Hosts that are too busy to answer in time."""

from collections.abc import Iterator

from runbook.base.errors import NextStep
from runbook.control_plane.facts.analyzing import Analyzer
from runbook.control_plane.facts.cause import InspectionStep, Problem, ProblemSeverity
from runbook.control_plane.facts.causes.machine import OVERLOADED
from runbook.control_plane.facts.records import Facts
from runbook.hosts.commands import ssh_command


@Analyzer
def overloaded_hosts(facts: Facts) -> Iterator[Problem]:
    """Yield the overloaded hosts. An overload is only a risk if each request was answered when it was retried."""
    places = [host.place for host in facts.hosts]
    if facts.etcd:
        places += [member.node for member in (*facts.etcd.members, *facts.etcd.clients)]
    for overload in facts.overloads:
        place = next((place for place in places if place.host == overload.address), None)
        if not place:
            continue
        steps: list[NextStep] = []
        evidence = f"{place.name} is overloaded, so requests had to be retried: {overload.load.description}"
        if overload.lasting_timeouts:
            evidence = f"{place.name} is overloaded: {overload.load.description}; {overload.first_timeout}"
            steps.append(InspectionStep(ssh_command(place, "top", "-b", "-n", "1"), "shows what keeps the host busy"))
        if overload.patient_triage:
            steps.append(patient_triage_step(overload.patient_triage))
        yield OVERLOADED.report(
            place.name,
            evidence,
            remedy=f"on {place.name}, {OVERLOADED.remedy}",
            severity=ProblemSeverity.FAULT if overload.lasting_timeouts else ProblemSeverity.RISK,
            steps=tuple(steps),
        )


def patient_triage_step(command: str) -> NextStep:
    """Return the step that repeats triage with longer timeouts."""
    return NextStep(command, "waits longer for the hosts, and writes plans that do so too")
