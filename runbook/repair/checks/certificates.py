"""Check that the other members will accept a member's certificates, and that new ones come from the cluster's CAs."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from runbook.base.text import listed
from runbook.control_plane.checks import concerns
from runbook.control_plane.checks.facts.cluster import STATUS, member_statuses
from runbook.control_plane.checks.facts.host import CERTIFICATES, CONFIG
from runbook.control_plane.facts import reissuing
from runbook.control_plane.facts.causes import certificates as causes
from runbook.control_plane.facts.causes.certificates import EXPIRED
from runbook.control_plane.facts.certificate_flaws import (
    VALIDITY_CAUSES,
    find_disagreeing_hosts,
    find_flaws,
    find_shared_files,
    stops_kubelet,
)
from runbook.control_plane.facts.records.certificates import (
    API_SERVING,
    CA,
    PEER_CA,
    TOKEN_KEY,
    Certificates,
    CredentialKind,
)
from runbook.control_plane.supervisors.kubeadm import pairs
from runbook.hosts.programs.host_config import HostConfig
from runbook.plan import check_ids, repair_order
from runbook.plan.check import Answers
from runbook.plan.finding import Finding, Severity
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.services import ETCD
from runbook.plan.step import RunInputs, Target
from runbook.restore.checks.preflight.certificates import CertificateCheck, certificates_for_plan, drop_duplicates


class MemberCertificates(CertificateCheck, id="MemberCertificates"):
    """Each member that is started has the cluster's CAs, and its own certificates.

    For a renewal, and for the restart of a member that serves, this only warns.
    """

    advice = "Copy the CA from a working member, and reissue the host's certificates."
    if_ignored = "the host cannot work with the others, and the repair may halt with one member fewer"
    collectors = (CERTIFICATES, CONFIG, STATUS)

    def applies(self, plan: Plan) -> bool:
        """Apply only if the plan starts a member, or renews its certificates."""
        return any(_is_judged(plan, node) for node in plan.members)

    def concerns(self, plan: Plan, host: Node | Worker) -> bool:
        """Select all members, so that they can be compared."""
        return host in plan.members

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report certificates that the other members would not accept.

        A newcomer is compared with the members that serve and stay, any other host with the majority.
        """
        hosts = certificates_for_plan(plan, answers)
        serving = [node for node, status in member_statuses(answers).items() if status.leader]
        for node, config in CONFIG.of(answers).items():
            if node in hosts and _is_judged(plan, node):
                joins = node.name in repair_order.newcomers(plan.repair)
                findings = list(self._judge_shared_files(plan, node, hosts, serving if joins else []))
                findings += drop_duplicates(self._judge_host_files(plan, node, hosts[node], config))
                if not joins and (node in serving or not concerns.needs_etcd(plan, node)):
                    findings = [replace(finding, severity=Severity.WARNS) for finding in findings]
                summary = "no certificate of this host keeps the member out of the cluster"
                yield from findings or [self.ok(node.name, summary)]

    def severity_if_unread(self, plan: Plan, node: Node) -> Severity:
        """Return the severity of unreadable files. They block only on a member that must serve."""
        return Severity.BLOCKS if concerns.needs_etcd(plan, node) else Severity.WARNS

    def _judge_shared_files(
        self, plan: Plan, node: Node, hosts: Mapping[Node, Certificates], serving: Sequence[Node]
    ) -> Iterator[Finding]:
        compared = {
            other.name: certificates for other, certificates in hosts.items() if other == node or _stays(plan, other)
        }
        references = [other.name for other in serving if other != node and other.name in compared]
        others = listed(references or (name for name in compared if name != node.name))
        with_api = plan.is_stacked and node.name in repair_order.newcomers(plan.repair)
        roles = (PEER_CA, CA, TOKEN_KEY) if with_api else (PEER_CA,)
        for flaw in find_flaws(hosts[node]):
            if flaw.file.role in roles and flaw.cause in (causes.UNREADABLE, causes.TOKEN_KEY_DIFFERS):
                yield self.report_flaw(node, flaw, blocks=True)
        for role in roles:
            if node.name not in find_disagreeing_hosts(compared, role, references):
                continue
            path = find_shared_files(compared, role)[node.name].path
            if role == TOKEN_KEY:
                saw = f"{path} differs from the same file on {others}: tokens from there would be rejected on this host"
                yield self.blocks(
                    node.name, saw, "copy that file, with its private key, from a host that has the right one"
                )
            else:
                saw = (
                    f"{path} is a different CA than the one on {others}, so the hosts reject each other's certificates"
                )
                do = "copy the cluster's CA, with its key, to this host, and reissue the host's certificates with it"
                yield self.blocks(node.name, saw, do)

    def _judge_host_files(
        self, plan: Plan, node: Node, certificates: Certificates, config: HostConfig
    ) -> Iterator[Finding]:
        """Report the flaws of a host's own certificates.

        A renewal fixes dates and lost keys. Without a renewal, these flaws block a newcomer, which would fail after its
        removal.
        """
        must_serve = node.name in repair_order.newcomers(plan.repair) or bool(plan.find_move(node.name))
        is_renewed = concerns.is_renewed(plan, node)
        etcd_flaws = [flaw for flaw in find_flaws(certificates) if flaw.file.service == ETCD]
        missing_paths = dict.fromkeys(flaw.path for flaw in etcd_flaws if flaw.cause is causes.MISSING)
        if missing_paths and config.member and not is_renewed:
            report = self.blocks if must_serve else self.warns
            do = "put the files back" + (
                "; `renewCertificates` creates a new key if one is lost" if plan.is_stacked else ""
            )
            yield report(node.name, f"etcd cannot start without {listed(missing_paths)}", do)
        for flaw in (
            flaw
            for flaw in etcd_flaws
            if flaw.file.kind is CredentialKind.CERTIFICATE and flaw.cause is not causes.MISSING
        ):
            if flaw.cause not in VALIDITY_CAUSES:
                yield self.report_flaw(node, flaw, blocks=True)
            elif not is_renewed:
                finding = self.report_flaw(node, flaw, blocks=must_serve and flaw.cause is not causes.EXPIRES_SOON)
                can_renew = flaw.file.renew and flaw.cause is not causes.PREMATURE
                yield (
                    replace(finding, do=f"put `renewCertificates: {node.name}` first in spec.repair")
                    if can_renew
                    else finding
                )
        for flaw in filter(stops_kubelet, find_flaws(certificates)):
            if not (is_renewed and flaw.cause is causes.EXPIRED):
                yield self.report_flaw(node, flaw, blocks=must_serve)


def _is_judged(plan: Plan, node: Node) -> bool:
    if concerns.is_reissued(plan, node):
        return False
    return concerns.needs_etcd(plan, node) or concerns.is_renewed(plan, node)


def _stays(plan: Plan, node: Node) -> bool:
    return not (concerns.moves_data(plan, node) or concerns.is_only_fenced(plan, node))


class Reissuable(CertificateCheck, id=check_ids.REISSUABLE):
    """New certificates come from the cluster's own CAs."""

    advice = "List all control planes in `spec.nodes`, beginning with one that has the cluster's CAs with their keys."
    guards = "a wrong CA could replace the cluster's own"

    def applies(self, plan: Plan) -> bool:
        """Apply only if the plan reissues certificates."""
        return any(repair.reissues_certificates for repair in plan.repair)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report what keeps each host from getting new certificates. Triage asks the same of its plan."""
        hosts = {node.name: certificates for node, certificates in certificates_for_plan(plan, answers).items()}
        for node in plan.nodes:
            if node.name in hosts and concerns.is_reissued(plan, node):
                yield from self._judge_host(Target(plan, inputs, node), hosts)

    def severity_if_unread(self, plan: Plan, node: Node) -> Severity | None:
        """Block only on a host that gets new certificates.

        A donor that was not read is reported among the obstacles.
        """
        return Severity.BLOCKS if concerns.is_reissued(plan, node) else None

    def _judge_host(self, target: Target, hosts: Mapping[str, Certificates]) -> Iterator[Finding]:
        donors = {role: pairs.find_donor(target, role).name for role in pairs.authorities(target)}
        findings = [
            self.blocks(target.name, saw, do) for saw, do in reissuing.find_obstacles(target.node, donors, hosts)
        ]
        if not findings and (replaced_files := reissuing.find_replaced_cas(target.name, donors, hosts)):
            saw = f"the repair replaces {listed(replaced_files)} with the cluster's CA"
            findings.append(
                self.warns(target.name, saw, "the old files stay in the run's directory until `runbook finish`")
            )
        if (serving := hosts[target.name].with_role(API_SERVING)) and not serving.names:
            saw = (
                f"no names could be read from {serving.path}, so the new certificate gets additional certSANs only if "
                "kubeadm-config can be read"
            )
            findings.append(
                self.warns(
                    target.name,
                    saw,
                    "check the names in the new certificate afterwards, and add any missing name with kubeadm",
                )
            )
        for flaw in filter(stops_kubelet, find_flaws(hosts[target.name])):
            if not (concerns.is_renewed(target.plan, target.node) and flaw.cause is EXPIRED):
                findings.append(
                    self.report_flaw(target.node, flaw, blocks=concerns.needs_etcd(target.plan, target.node))
                )
        yield from findings or [
            self.ok(target.name, f"the new certificates come from the CAs on {listed(dict.fromkeys(donors.values()))}")
        ]
