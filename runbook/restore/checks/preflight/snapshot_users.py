"""Check that the run and the API servers can log in to the restored etcd: its users come back with the snapshot.

With client-cert-auth, etcd takes a certificate's common name as the user. An API server has no other way to log in.
"""

from collections.abc import Iterator

from runbook.base.text import list_first_few, printable
from runbook.control_plane.checks.facts.host import CERTIFICATES, CONFIG, member_configs
from runbook.control_plane.facts.records.certificates import API_ETCD_CLIENT, Certificates
from runbook.hosts.programs.host_config import is_true
from runbook.plan.check import Answers
from runbook.plan.finding import ADVICE_FOR_LATER, Finding, Severity
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.step import RunInputs
from runbook.restore.checks.preflight import client_access
from runbook.restore.checks.preflight.snapshot_content import ContentCheck
from runbook.snapshots.etcd_files.format.content import Content

_TURN_IT_OFF = (
    "if the run halts because of etcd's authentication, turn authentication off with root's password and the command "
    "that the run prints; turn it on again once etcd has users for the API servers' certificates"
)


class SnapshotUsers(ContentCheck, id="SnapshotUsers"):
    """The certificates can log in to the restored etcd."""

    advice = "Set `spec.paths.etcdCert` and `etcdKey` to the certificate and key of a user with the role root."
    if_ignored = "the restored etcd refuses that login, and the run halts with the cluster down"
    collectors = (CERTIFICATES, CONFIG)

    def concerns(self, plan: Plan, host: Node | Worker) -> bool:
        """Select the nodes, unless they are new machines, which have no certificates yet."""
        return isinstance(host, Node) and not plan.fresh_hosts

    def report_gap(self, plan: Plan, host: Node | Worker, why: str) -> None:
        """Report nothing: the check of the certificates reports files that cannot be read."""

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Judge the logins, but only warn in a rollback.

        A rollback cannot change the plan's paths, and is the last way out.
        """
        for finding in super().judge(plan, inputs, answers):
            if inputs.generation.is_rollback and finding.severity is Severity.BLOCKS:
                yield self.warns(finding.host, finding.saw, _TURN_IT_OFF, ADVICE_FOR_LATER)
            else:
                yield finding

    def judge_content(self, plan: Plan, content: Content, answers: Answers, now: float) -> Iterator[Finding]:
        """Report certificates that cannot log in to the restored etcd.

        Block only where another certificate would help.
        """
        if not content.asks_for_a_login:
            yield self.ok("", "etcd's authentication is not enabled in the snapshot")
            return
        roots = sorted(printable(user) for user, roles in content.users.items() if "root" in roles)
        if plan.fresh_hosts:
            saw = (
                "the snapshot has etcd's authentication enabled, so spec.paths.etcdCert must be issued to "
                f"{list_first_few(roots, 5)}"
            )
            yield self.warns("", saw, _TURN_IT_OFF, ADVICE_FOR_LATER)
            return
        for node, member in member_configs(answers).items():
            if not (node.has_tls and is_true(member.flag("client-cert-auth", "false"))):
                saw = (
                    "the snapshot has etcd's authentication enabled, but without client-cert-auth no certificate can "
                    "log in"
                )
                yield self.warns(node.name, saw, _TURN_IT_OFF, ADVICE_FOR_LATER)
                return
        for node, certificates in CERTIFICATES.of(answers).items():
            findings = [
                *self._judge_run_login(node, certificates, roots),
                *self._judge_api_server_login(node, certificates, content),
            ]
            yield from findings or [
                self.ok(node.name, "the certificates for etcd belong to users that exist in the snapshot")
            ]

    def _judge_run_login(self, node: Node, certificates: Certificates, roots: list[str]) -> Iterator[Finding]:
        """Block if the run's certificate lacks the role root.

        Only the role root may ask for the hashes that compare the members.
        """
        subjects = {file.path: file.subject for file in certificates.files if file.not_after}
        path = node.paths.etcd_cert
        if not node.is_member or path not in subjects or subjects[path] in roots:
            return
        saw = (
            f"the snapshot has etcd's authentication enabled, and {path} is issued to {subjects[path]}, "
            f"but only these users have the role root: {list_first_few(roots, 5)}"
        )
        for certificate, key in client_access.candidate_key_pairs(node.paths):
            if subjects.get(certificate) in roots:
                yield self.blocks(node.name, saw, f"set spec.paths.etcdCert: {certificate} and etcdKey: {key}")
                return
        yield self.blocks(node.name, saw, client_access.root_pair_advice(node))

    def _judge_api_server_login(self, node: Node, certificates: Certificates, content: Content) -> Iterator[Finding]:
        file = certificates.with_role(API_ETCD_CLIENT)
        if not file or not file.not_after or content.users.get(file.subject):
            return
        saw = (
            f"the snapshot has etcd's authentication enabled, but no user {file.subject} with a role, "
            f"so the API server could not log in with {file.path}"
        )
        certificate, key = client_access.root_pair(node)
        do = (
            "use a snapshot from before authentication was enabled; or give the API server "
            f"--etcd-certfile={certificate} and --etcd-keyfile={key}, after you have created these two files with the "
            f"key of etcd's CA: {client_access.issue_root_pair(node)}"
        )
        yield self.blocks(node.name, saw, do)
