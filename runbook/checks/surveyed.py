"""The base of checks that judge the survey's facts, so that they agree with triage."""

from __future__ import annotations

import json
from abc import abstractmethod
from collections.abc import Iterator, Sequence
from typing import ClassVar

from runbook.base.plain_data import from_plain, to_plain
from runbook.checks.host_configs import config_of, read_config
from runbook.hosts.commands import is_node
from runbook.model.check import Answers, Check, heard
from runbook.model.finding import Finding
from runbook.model.plan import Node, Plan
from runbook.model.step import Command, Result, RunInputs, Target
from runbook.model.transport import Hosts
from runbook.survey.collecting import Collector, Visit, collect
from runbook.survey.facts import Facts
from runbook.survey.saved_keys import FORMS


class Surveyed(Check):
    """Runs its ``collectors`` on the control planes that it concerns. It warns of a collector that gets no facts."""

    collectors: ClassVar[tuple[Collector, ...]]
    judges_accepted = False

    def concerns(self, plan: Plan, node: Node) -> bool:
        """Return True if the check needs this host's facts."""
        return True

    @abstractmethod
    def findings(self, plan: Plan, bound: RunInputs, facts: Facts) -> Iterator[Finding]:
        """Yield findings from the facts of the hosts that have answered."""

    def asks(self, n: Target) -> Sequence[Command]:
        """The configuration, which the collectors start from."""
        return [read_config(n)] if is_node(n) and self.concerns(n.plan, n.node) else ()

    def may_follow(self, n: Target) -> Sequence[Command]:
        """The collectors' questions."""
        visit = Visit(n)
        needed = [one for one in self.collectors if self.asks(n) and one.is_needed(visit)]
        return [command for one in needed for command in (*next(one.collect(visit)).values(), *one.may_ask(n))]

    def examine(
        self, plan: Plan, bound: RunInputs, answers: Answers, hosts: Hosts, known: Facts | None = None
    ) -> Sequence[Result]:
        """Collect the facts."""
        visits = [
            Visit(Target(plan, bound, node), config_of(plan, node, config))
            for node, (config,) in heard(answers, plan.nodes)
        ]
        had = [known and known.host(visit.target.name) for visit in visits]
        if all(host and getattr(host, one.field) for host in had for one in self.collectors):
            return [Result(0, json.dumps(to_plain(Facts(tuple(filter(None, had))), forms=FORMS)))]
        return [Result(0, json.dumps(to_plain(collect(hosts, visits, self.collectors), forms=FORMS)))]

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Yield the findings, and a warning for whatever could not be looked at."""
        facts: Facts = from_plain(Facts, json.loads(answers[""][-1].out), [])
        gaps = {gap.host: gap.why for gap in facts.not_checked}
        for host, why in gaps.items():
            yield self.warns(host, f"could not look at {why}", "check the host, then try again")
        yield from (found for found in self.findings(plan, bound, facts) if found.do or found.host not in gaps)
