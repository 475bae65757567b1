"""Run one collector of the survey on prepared answers."""

from runbook.control_plane.facts.collecting import Visit
from runbook.plan.plan import Plan
from runbook.plan.step import Result, RunInputs, Target
from tests.support.survey_cases import facts_of


def visit(name="m1", **hosts):
    facts = facts_of({"hosts": hosts})
    plan = Plan("prod", tuple(host.place for host in facts.hosts))
    return Visit(Target(plan, RunInputs(run="triage"), facts.host(name).place), known=facts)


def collected(collector, answers, **hosts):
    """Return the facts. A question in ``answers`` must be asked once for each answer, and all others succeed."""
    running, got = collector.collect(visit(**hosts)), None
    while True:
        try:
            got = {name: answers[name].pop(0) if name in answers else Result(0) for name in running.send(got)}
        except StopIteration as end:
            found = end.value
            break
    assert not any(answers.values())
    return found
