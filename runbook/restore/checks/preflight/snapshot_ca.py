"""Check that the CA in the snapshot's objects is the hosts'. A cluster that was installed anew has another."""

from collections.abc import Iterator

from runbook.base.text import listed
from runbook.control_plane.checks.facts.host import CERTIFICATES
from runbook.control_plane.facts.records.certificates import CA
from runbook.hosts.programs.certificates import public_keys
from runbook.plan.check import Answers
from runbook.plan.finding import OLD_CLUSTER_INFO, OTHER_CA, Finding, Rank, Severity
from runbook.plan.plan import Node, Plan, Worker
from runbook.restore.checks.preflight.snapshot_content import ContentCheck
from runbook.snapshots.etcd_files.format.content import Content


class SnapshotCa(ContentCheck, id="SnapshotCa"):
    """The CA in the snapshot's objects is the CA on the hosts."""

    rank = Rank.OTHER_CLUSTER
    advice = "If the cluster was reinstalled, restore it, and then do the tasks that the result lists."
    severity = Severity.WARNS
    collectors = (CERTIFICATES,)

    def concerns(self, plan: Plan, host: Node | Worker) -> bool:
        """Select the hosts of the API servers."""
        return host in plan.api_hosts

    def report_gap(self, plan: Plan, host: Node | Worker, why: str) -> None:
        """Report nothing: the check of the certificates reports files that cannot be read."""

    def judge_content(self, plan: Plan, content: Content, answers: Answers, now: float) -> Iterator[Finding]:
        """Compare the keys, because a renewed CA keeps its key.

        cluster-info decides: API servers add their CA to the other ConfigMap, but nothing corrects this one.
        """
        in_snapshot = set(public_keys("\n".join(content.join_authorities or content.authorities)))
        on_hosts: set[str] = set()
        paths: set[str] = set()
        for certificates in CERTIFICATES.of(answers).values():
            if (ca := certificates.with_role(CA)) and ca.public_keys:
                on_hosts.update(ca.public_keys)
                paths.add(ca.path)
        if not in_snapshot or not on_hosts:
            yield self.ok("", "the CAs were not compared, because none was found in the snapshot or none on the hosts")
            return
        if in_snapshot & on_hosts:
            yield self.ok("", "the snapshot has the same CA as the hosts")
            return
        saw = f"the snapshot has a different CA than {listed(sorted(paths))} on the hosts: "
        saw += "kubelets and service account tokens from the snapshot's cluster may be refused"
        do = "make sure that this is the right snapshot; the result of the run lists the commands to type afterwards"
        if content.join_authorities or content.identity.kubeadm_config:
            saw += ", and kubeadm join fails until the ConfigMap kube-public/cluster-info is written again"
            yield self.warns("", saw, do, OLD_CLUSTER_INFO)
        else:
            yield self.warns("", saw, do, OTHER_CA)
