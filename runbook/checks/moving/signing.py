"""Check that the hosts can sign what a new address, a new endpoint or new keys need."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from runbook.checks import concerns
from runbook.checks.facts.host import MACHINE
from runbook.checks.repair.hosts import SET_THE_CLOCK
from runbook.checks.surveyed import Surveyed
from runbook.hosts.commands import ask
from runbook.model.check import Answers
from runbook.model.finding import Finding
from runbook.model.plan import Node, Plan, Worker
from runbook.model.step import Command, RunInputs, Target
from runbook.supervisors.kubeadm import addresses


class Signing(Surveyed, id="Signing"):
    """The hosts can sign for their new names, and their clocks are right."""

    advice = "Correct the clock, or have the owner of the CA add the names to the certificates."
    round = 1
    collectors = (MACHINE,)

    def applies(self, plan: Plan) -> bool:
        """Only if the plan changes what certificates say."""
        return bool(plan.readdress) or any(repair.reissues for repair in plan.repair)

    def concerns(self, plan: Plan, place: Node | Worker) -> bool:
        """The hosts that sign."""
        return isinstance(place, Node) and bool(
            concerns.is_reissued(plan, place) or addresses.new_names(Target(plan, RunInputs(), place))
        )

    def asks(self, n: Target) -> Sequence[Command]:
        """A trial in memory. Certificates that the plan issues anew cannot be tried."""
        if not self.concerns(n.plan, n.place):
            return ()
        return [ask("openssl", "version") if concerns.is_reissued(n.plan, n.node) else addresses.add_names(n)]

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """A certificate that has the names already needs no CA."""
        for node, machine in MACHINE.of(answers).items():
            (trial,) = answers[node.name]
            if not machine.may_sign:
                yield self.blocks(node.name, f"the host's clock is {machine.clock_differs}", SET_THE_CLOCK)
            elif not trial.ok:
                do = "give the host openssl and the CAs with their keys, or certificates that have the new names"
                yield self.blocks(node.name, f"the host cannot sign its certificates: {trial.tail(1)}", do)
            else:
                yield self.ok(node.name, "the host can sign its certificates")
