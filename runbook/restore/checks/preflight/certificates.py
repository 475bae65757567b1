"""Check certificates: dates, addresses, keys, issuers, and the CAs that hosts share. The survey finds the flaws."""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Any, ClassVar

from runbook.base.text import listed, plural
from runbook.control_plane.checks.facts.host import CERTIFICATES
from runbook.control_plane.checks.surveyed import Fact, Surveyed
from runbook.control_plane.facts.causes import certificates as causes
from runbook.control_plane.facts.causes.certificates import WRONG_ISSUER
from runbook.control_plane.facts.certificate_flaws import (
    SHARED_ROLES,
    CertificateFlaw,
    describe_remedy,
    find_disagreeing_hosts,
    find_flaws,
    find_shared_files,
    stops_kubelet,
)
from runbook.control_plane.facts.records import certificates as facts
from runbook.control_plane.facts.records.certificates import Credential, CredentialKind
from runbook.control_plane.facts.records.kubelet import KUBELET
from runbook.hosts.commands import ssh_command
from runbook.hosts.programs.kubeadm_certificates import kubeadm_pki_directory
from runbook.plan.check import Answers
from runbook.plan.finding import Finding, Rank, Severity, TriageAdvice
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.services import API_SERVER, ETCD
from runbook.plan.step import RunInputs

_MINOR_ROLES = (facts.API_KUBELET_CLIENT, facts.FRONT_PROXY_CLIENT)
"""The API serves even if these have expired."""


def is_in_plan(node: Node, path: str) -> bool:
    """Return True for the certificates with which the steps reach a member."""
    return node.is_member and node.has_tls and path in (node.paths.etcd_ca, node.paths.etcd_cert)


def _adjust_to_plan(plan: Plan, node: Node, file: Credential) -> Credential:
    """Return the file, marked with whether this plan needs it.

    A run needs the files of the services, of the kubelet and of the plan, but no other kubeconfig.
    """
    if plan.find_move(node.name):  # the run adds the address
        file = replace(file, hosts=tuple(host for host in file.hosts if host != node.address))
    is_for_service = file.needed and (file.kind is not CredentialKind.KUBECONFIG or file.service == KUBELET)
    return replace(file, needed=is_for_service or file.role == facts.ADMIN or is_in_plan(node, file.path))


def certificates_for_plan(plan: Plan, answers: Answers) -> dict[Node, facts.Certificates]:
    """Return each host's certificates, with what this plan needs of them."""
    certificates_by_node = {}
    for node, certificates in CERTIFICATES.of(answers).items():
        files = tuple(_adjust_to_plan(plan, node, file) for file in certificates.files if file.role != facts.PERSONAL)
        certificates_by_node[node] = replace(certificates, files=files)
    return certificates_by_node


def drop_duplicates(findings: Iterable[Finding]) -> list[Finding]:
    """Return each finding once, with its worst severity: a file may have several roles."""
    by_text: dict[str, Finding] = {}
    for finding in findings:
        if finding.saw not in by_text or finding.severity is Severity.BLOCKS:
            by_text[finding.saw] = finding
    return list(by_text.values())


class CertificateCheck(Surveyed):
    """A check of certificates."""

    collectors: ClassVar[tuple[Fact[Any], ...]] = (CERTIFICATES,)

    def severity_if_unread(self, plan: Plan, node: Node) -> Severity | None:
        """Return what it means if the host's files cannot be read; None if another check says so."""
        return Severity.BLOCKS if isinstance(self, CertificatesValid) else None

    def report_gap(self, plan: Plan, host: Node | Worker, why: str) -> Finding | None:
        """Report files that could not be read. Only one of the certificate checks does so."""
        node = plan.node(host.name)
        severity = self.severity_if_unread(plan, node)
        if severity is None:
            return None
        report = self.blocks if severity is Severity.BLOCKS else self.warns
        return report(
            node.name,
            f"cannot read {why}",
            f"check the files: {ssh_command(node, 'ls', '-laR', kubeadm_pki_directory(node))}",
        )

    def report_flaw(self, node: Node, flaw: CertificateFlaw, *, blocks: bool) -> Finding:
        """Return a flaw with its remedy. The plan may be what is wrong."""
        do = describe_remedy(node, flaw)
        if flaw.cause is causes.WRONG_NAMES:
            do = f"correct the URLs in the plan, or {do}"
        elif not flaw.file.exists and (is_in_plan(node, flaw.path) or flaw.file.role == facts.ADMIN):
            do = f"correct spec.paths in the plan, or {do}"
        saw = str(flaw)
        if stops_kubelet(flaw):
            saw += "; the run may restart the kubelet, which would then fail and start no pod"
            if flaw.cause is causes.EXPIRED:
                renew = f"first run the repair `renewCertificates: {node.name}`, which `runbook triage` writes"
                do = TriageAdvice(f"{renew}; or {do}", do)
        elif flaw.cause is causes.MISSING and flaw.file.service:
            saw += ", so its service will not start on this host"
        return (self.blocks if blocks else self.warns)(node.name, saw, do)


class CertificatesValid(CertificateCheck, id="Certificates"):
    """The certificates are valid for 30 days and for all addresses."""

    advice = "Renew the certificate, or correct the plan."
    if_ignored = "a service does not start or its clients reject it, and the run halts with the cluster down"

    def applies(self, plan: Plan) -> bool:
        """Apply if etcd is a static pod. If etcd is a unit, the check has another ID."""
        return not plan.runs_as.etcd_unit

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report flawed certificates, except for wrong issuers, which another check reports.

        The host's own clock decides, because the host's programs use it too.
        """
        for node, certificates in certificates_for_plan(plan, answers).items():
            other_flaws = (flaw for flaw in find_flaws(certificates) if flaw.cause is not causes.WRONG_ISSUER)
            findings = drop_duplicates(
                self.report_flaw(node, flaw, blocks=_is_blocking(plan, inputs, node, flaw)) for flaw in other_flaws
            )
            summary = "the certificates are valid for at least 30 days, and for the host's addresses"
            yield from findings or [self.ok(node.name, summary)]


def _is_blocking(plan: Plan, inputs: RunInputs, node: Node, flaw: CertificateFlaw) -> bool:
    file = flaw.file
    if file.service == KUBELET:  # a rollback is the last way out
        return stops_kubelet(flaw) and not inputs.generation.is_rollback
    if flaw.cause in (causes.EXPIRED, causes.PREMATURE):
        of_service = file.service in (ETCD, API_SERVER) and file.role not in _MINOR_ROLES
        return of_service or file.role == facts.ADMIN or is_in_plan(node, file.path)
    if flaw.cause is causes.UNREADABLE and file.role in SHARED_ROLES:
        return True
    if flaw.cause in (causes.MISSING, causes.UNREADABLE):
        return is_in_plan(node, flaw.path) or (file.service == ETCD and bool(plan.runs_as.etcd_unit))
    if flaw.cause is causes.KEY_MISMATCH:
        return file.kind is not CredentialKind.AUTHORITY
    return flaw.cause in (causes.WRONG_NAMES, causes.TOKEN_KEY_DIFFERS)


class NamedCertificates(CertificatesValid, id="NamedCertificates"):
    """The certificates that the services use are valid."""

    advice = "Issue the certificate again with the tool that installed the cluster, or correct the plan."

    def applies(self, plan: Plan) -> bool:
        """Apply only if etcd is a unit."""
        return not super().applies(plan)


class SameCertificates(CertificateCheck, id="SameCertificates"):
    """All hosts have the same CAs and service account key."""

    advice = "Copy the right file, with its key, to all hosts."
    if_ignored = "the hosts reject each other's certificates or tokens, and the run may halt with the cluster down"

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report CAs and service account keys that differ between the hosts.

        A restore does not fix differences, and many of them would break the restored cluster. With different etcd CAs,
        members cannot connect to each other. With a different CA or service account key on one host, the API servers
        reject each other's certificates and tokens, on every second request.
        """
        hosts = {node.name: certificates for node, certificates in certificates_for_plan(plan, answers).items()}
        findings = []
        for role in SHARED_ROLES:
            files = find_shared_files(hosts, role)
            groups: dict[tuple[str, ...], list[str]] = {}
            for name, file in files.items():
                groups.setdefault((*sorted(file.public_keys), file.key_sum), []).append(name)
            if len(groups) > 1:
                file = next(iter(files.values()))
                subject = f"{file.key} or {file.path}" if role == facts.TOKEN_KEY else f"the CA {file.path}"
                report = (
                    self.blocks if find_disagreeing_hosts(hosts, role) and role != facts.FRONT_PROXY_CA else self.warns
                )
                do = "copy the right file (the one from the time of the snapshot), with its key, to all hosts"
                saw = f"{subject} differs between the hosts: {' | '.join(map(listed, groups.values()))}"
                findings.append(report("", saw, do))
        if hosts:
            yield from drop_duplicates(findings) or [self.ok("", "all hosts have the same CAs and service account key")]


class SnapshotsCluster(CertificateCheck, id="SnapshotsCluster"):
    """The snapshot is from a cluster with the same CAs."""

    advice = "Check that the snapshot is from this cluster."
    skip_on_catch_up = True
    severity = Severity.WARNS

    def applies(self, plan: Plan) -> bool:
        """Apply only if the snapshot's sidecar has CA fingerprints."""
        return bool(plan.as_restore.snapshot.fingerprints)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Compare the CA fingerprints in the sidecar: one store may hold snapshots of several clusters.

        Differences are only a warning: a drill restores into another cluster, and a CA may have been replaced since.
        """
        differing_hosts: dict[str, list[str]] = {}
        match_count = 0
        for node, certificates in certificates_for_plan(plan, answers).items():
            for name, fingerprint in plan.as_restore.snapshot.fingerprints:
                path = f"{kubeadm_pki_directory(node)}/{name}"
                on_host = next((file.fingerprint for file in certificates.files if file.path == path), "")
                if on_host and on_host != fingerprint:
                    differing_hosts.setdefault(path, []).append(node.name)
                match_count += on_host == fingerprint
        if differing_hosts:
            paths = listed(f"{path} ({listed(names)})" for path, names in differing_hosts.items())
            snapshot_name = plan.as_restore.snapshot.display_name
            saw = f"{snapshot_name} is from a cluster with other CA certificates; these files differ: {paths}"
            do = (
                "check that the snapshot is from this cluster; if the CA was replaced after the snapshot, tokens and "
                "kubelet certificates from that time are invalid"
            )
            yield self.warns("", saw, do, rank=Rank.OTHER_CLUSTER)
        elif match_count:
            yield self.ok("", "the CA fingerprints in the snapshot's metadata file match the hosts' CAs")


class Chain(CertificateCheck, id="Chain"):
    """Each certificate was signed by the right CA."""

    advice = "Replace the certificate, or the CA, with the right one."
    if_ignored = "the certificate is rejected, and the run halts with the cluster down"

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Find a renewed CA with old certificates, or files of another cluster. Other checks report missing files."""
        for node, certificates in certificates_for_plan(plan, answers).items():
            issuer_flaws = [flaw for flaw in find_flaws(certificates) if flaw.cause is WRONG_ISSUER]
            yield from drop_duplicates(
                self.report_flaw(node, flaw, blocks=is_in_plan(node, flaw.path)) for flaw in issuer_flaws
            )
            if not issuer_flaws and (signed := {file.path for file in certificates.files if file.signed}):
                yield self.ok(node.name, f"this cluster's CAs signed {plural(len(signed), 'certificate')}")
