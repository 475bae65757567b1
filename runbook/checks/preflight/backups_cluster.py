"""Check that a backup which only its date has chosen is of the cluster on the hosts."""

from __future__ import annotations

import posixpath
from collections.abc import Iterator, Sequence

from runbook.checks.preflight.restore_needed import identity_questions
from runbook.checks.preflight.snapshot_content import OfContent
from runbook.etcd_files.format import identity_keys
from runbook.etcd_files.format.content import Content
from runbook.hosts.commands import ask, is_member, is_node
from runbook.model.check import Answers, heard
from runbook.model.finding import Finding
from runbook.model.plan import Plan
from runbook.model.step import Command, Target
from runbook.sources.foreign.belonging import UNPROVEN, is_certain, objection


class BackupsCluster(OfContent, id="BackupsCluster"):
    """The newest backup in the directory is of this cluster."""

    advice = "Name one file in `spec.snapshot.from`. `runbook triage` finds the newest backup of this cluster."

    def applies(self, plan: Plan) -> bool:
        """A file that a person has named may be of another cluster on purpose, so other checks only warn of it."""
        return bool(plan.restore.snapshot.by_date)

    def asks(self, n: Target) -> Sequence[Command]:
        """The cluster's CA, and which cluster a running etcd holds."""
        if not is_node(n):
            return ()
        return [ca_question(n), *(identity_questions(n) if is_member(n) else ())]

    def of(self, plan: Plan, content: Content, answers: Answers, now: float) -> Iterator[Finding]:
        """An etcd without kubeadm's ConfigMap may have started empty, so its UID does not count."""
        cas, uids = [], set()
        for _, (ca, *of_etcd) in heard(answers, plan.nodes):
            cas.append(ca.out)
            if (held := identity_keys.answered(of_etcd)) and held.kubeadm_config and held.uid:
                uids.add(held.uid)
        source = plan.restore.snapshot
        if why := objection(content, plan.members, cas, uids):
            do = "name one file in spec.snapshot.from: a backup of this cluster, or this one if you do mean it"
            yield self.blocks("", f"the newest good backup is {source.by_date}, but {why}", do)
        elif not is_certain(content, cas, uids):
            saw = f"nothing proves that {source.by_date} is of this cluster: {UNPROVEN}"
            yield self.warns("", saw, "make sure that no other cluster writes its backups there")
        else:
            yield self.ok("", f"nothing shows that {source.by_date} is of another cluster")


def ca_question(n: Target) -> Command:
    """Return the question for the certificates in Kubernetes' ca.crt. A host without that file prints none."""
    path = f"{posixpath.dirname(n.node.paths.kubeconfig)}/pki/ca.crt"
    return ask("sed", "-n", "/^-----BEGIN CERTIFICATE/,/^-----END CERTIFICATE/p", path)
