"""Check that each certificate was signed by the CA that verifies it."""

from __future__ import annotations

from collections.abc import Iterator

from runbook.base.text import listed, plural
from runbook.checks.preflight.certificates import OnFiles, all_read, is_in_plan, once
from runbook.cluster.kubeadm_certificates import pki
from runbook.model.check import Answers
from runbook.model.finding import Finding, Severity
from runbook.model.plan import Plan
from runbook.model.step import RunInputs
from runbook.survey.causes.certificates import WRONG_ISSUER
from runbook.survey.certificate_flaws import flaws


class SnapshotsCluster(OnFiles, id="SnapshotsCluster"):
    """The snapshot is from a cluster with the same CAs."""

    advice = "Check that the snapshot is from this cluster."
    skip_on_catch_up = True
    severity = Severity.WARNS

    def applies(self, plan: Plan) -> bool:
        """Only for snapshots with CA fingerprints in their sidecar."""
        return bool(plan.restore.snapshot.fingerprints)

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Compare the CA fingerprints in the sidecar: one store may hold snapshots of several clusters.

        Differences are only a warning: a drill restores into another cluster, and a CA may have been replaced since.
        """
        other: dict[str, list[str]] = {}
        same = 0
        for node, found in all_read(plan, answers).items():
            for name, fingerprint in plan.restore.snapshot.fingerprints:
                path = f"{pki(node)}/{name}"
                here = next((file.fingerprint for file in found.files if file.path == path), "")
                if here and here != fingerprint:
                    other.setdefault(path, []).append(node.name)
                same += here == fingerprint
        if other:
            paths = listed(f"{path} ({listed(names)})" for path, names in other.items())
            shown = plan.restore.snapshot.shown
            saw = f"{shown} is from a cluster with other CA certificates; these files differ: {paths}"
            do = (
                "check that the snapshot is from this cluster; if the CA was replaced after the snapshot, tokens and "
                "kubelet certificates from that time are invalid"
            )
            yield self.warns("", saw, do)
        elif same:
            yield self.ok("", "the CA fingerprints in the snapshot's metadata file match the hosts' CAs")


class Chain(OnFiles, id="Chain"):
    """Each certificate was signed by the right CA."""

    advice = "Replace the certificate, or the CA, with the right one."

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Find a renewed CA with old certificates, or files of another cluster. Other checks report missing files."""
        for node, found in all_read(plan, answers).items():
            wrong = [flaw for flaw in flaws(found) if flaw.cause is WRONG_ISSUER]
            yield from once(self.finding(node, flaw, blocks=is_in_plan(node, flaw.path)) for flaw in wrong)
            if not wrong and (signed := {file.path for file in found.files if file.signed}):
                yield self.ok(node.name, f"this cluster's CAs signed {plural(len(signed), 'certificate')}")
