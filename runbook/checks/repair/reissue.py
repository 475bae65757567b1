"""Check that new certificates come from the cluster's own CAs."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from runbook.base.text import listed
from runbook.checks import concerns
from runbook.checks.preflight.certificates import OnFiles, all_read
from runbook.model.check import Answers
from runbook.model.finding import Finding, Severity
from runbook.model.plan import Node, Plan
from runbook.model.step import RunInputs, Target
from runbook.supervisors.kubeadm import pairs
from runbook.survey import reissuing
from runbook.survey.causes.certificates import EXPIRED
from runbook.survey.certificate_flaws import flaws, stops_kubelet
from runbook.survey.facts.certificates import API_SERVING, Certificates


class Reissuable(OnFiles, id="Reissuable"):
    """New certificates come from the cluster's own CAs."""

    advice = "List all control planes in `spec.nodes`, and first one that has the cluster's CAs with their keys."
    always_shown = True

    def applies(self, plan: Plan) -> bool:
        """Only if the plan issues certificates anew."""
        return any(repair.reissues for repair in plan.repair)

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Triage asks the same of its plan."""
        hosts = {node.name: found for node, found in all_read(plan, answers).items()}
        for node in plan.nodes:
            if node.name in hosts and concerns.is_reissued(plan, node):
                yield from self._of_host(Target(plan, bound, node), hosts)

    def if_unread(self, plan: Plan, node: Node) -> Severity | None:
        """A donor that was not read is among the obstacles."""
        return Severity.BLOCKS if concerns.is_reissued(plan, node) else None

    def _of_host(self, n: Target, hosts: Mapping[str, Certificates]) -> Iterator[Finding]:
        donors = {role: pairs.donor(n, role).name for role in pairs.authorities(n)}
        found = [self.blocks(n.name, saw, do) for saw, do in reissuing.obstacles(n.node, donors, hosts)]
        if not found and (other := reissuing.replaced(n.name, donors, hosts)):
            saw = f"the host gets the cluster's CA in the place of {listed(other)}"
            found.append(self.warns(n.name, saw, "the old files stay in the run's directory until `runbook finish`"))
        if (serving := hosts[n.name].of(API_SERVING)) and not serving.names:
            saw = (
                f"{serving.path} shows no names, so the new one has further certSANs only if kubeadm-config can be read"
            )
            found.append(self.warns(n.name, saw, "check its names afterwards, and add a missing one with kubeadm"))
        for flaw in filter(stops_kubelet, flaws(hosts[n.name])):
            if not (concerns.is_renewed(n.plan, n.node) and flaw.cause is EXPIRED):
                found.append(self.finding(n.node, flaw, blocks=concerns.needs_etcd(n.plan, n.node)))
        yield from found or [
            self.ok(n.name, f"the new certificates come from the CAs on {listed(dict.fromkeys(donors.values()))}")
        ]
