"""Check that the cluster which is restored on new machines does not run any more."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.base.text import listed
from runbook.checks.host_configs import plane_of
from runbook.checks.scripts import shell
from runbook.hosts.commands import script
from runbook.model.check import Answers, Check, heard, places
from runbook.model.finding import Finding
from runbook.model.plan import Plan
from runbook.model.step import Command, RunInputs, Target
from runbook.survey.collectors.certificates import is_issued

SERVED = shell("served_certificate", "fresh.SERVED")


def _doors(plan: Plan) -> list[str]:
    return list(dict.fromkeys([plan.rebuild.old_endpoint, *plan.rebuild.old_servers]))


class OldClusterGone(Check, id="OldClusterGone"):
    """No API server of the old cluster answers.

    Two copies of a cluster would both act on its workers, volumes and load balancers, and both hold its virtual IP.
    """

    advice = "Turn the old control planes off, or repair them instead."

    def asks(self, n: Target) -> Sequence[Command]:
        """The certificates at the old endpoint, and at each old API server's own address."""
        return [replace(script(SERVED, door), parallel=True) for door in _doors(n.plan)]

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Only a certificate of the cluster's CA counts: another cluster may have got the address since."""
        if not (plane := plane_of(plan)):
            return
        ca = plane.bundle.content(f"{plane.pki}/ca.crt").decode(errors="replace")
        asked = (
            pair for _, results in heard(answers, places(plan)) for pair in zip(_doors(plan), results, strict=True)
        )
        if alive := list(dict.fromkeys(door for door, result in asked if is_issued(result.out, ca))):
            do = "type `runbook triage` with the old hosts, which may have newer data; or turn all of them off for good"
            yield self.blocks("", f"an API server of this cluster still answers at {listed(alive)}", do)
        elif not any(results[0].ok for _, results in heard(answers, places(plan))):
            do = "make sure that the old control planes are off for good, or install openssl"
            yield self.warns("", "no host could ask whether the old API servers still answer", do)
        else:
            yield self.ok("", f"no API server of this cluster answers at {listed(_doors(plan))}")
