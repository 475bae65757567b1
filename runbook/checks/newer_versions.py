"""Say so if the cluster is newer than anything that this runbook was tested with."""

from __future__ import annotations

from collections.abc import Iterator

from runbook.checks.facts.cluster import STATUS, answering
from runbook.checks.facts.host import CONFIG
from runbook.checks.host_configs import plane_of
from runbook.checks.surveyed import Surveyed
from runbook.cluster.tested_versions import older, untested
from runbook.model.check import Answers
from runbook.model.finding import Finding, Severity
from runbook.model.plan import Node, Plan, Worker
from runbook.model.step import RunInputs


class NewerVersions(Surveyed, id="NewerVersions"):
    """Kubernetes and etcd are no newer than the tested versions."""

    advice = "Go on, and upgrade runbook when there is time."
    severity = Severity.WARNS
    collectors = (CONFIG, STATUS)

    def concerns(self, plan: Plan, place: Node | Worker) -> bool:
        """New machines get the bundle's images."""
        return not plan.fresh_hosts

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """One line for the whole cluster."""
        kubernetes, etcd = [], []
        if plan.fresh_hosts and (plane := plane_of(plan)):
            kubernetes, etcd = [plane.api.version], [plane.member.version]
        for config in CONFIG.of(answers).values():
            if config.api:
                kubernetes.append(config.api.version)
            if config.member:
                etcd.append(config.member.version)
        etcd += [status.version for status in answering(answers).values()]
        if older(etcd) and not plan.repair:
            return  # the check of etcd's version refuses the restore
        if saw := untested(kubernetes=kubernetes, etcd=etcd):
            yield self.warns("", saw, f"go on, and upgrade {'etcd' if older(etcd) else 'runbook'} when there is time")
        else:
            yield self.ok("", "no host shows a version that is newer than the tested ones")
