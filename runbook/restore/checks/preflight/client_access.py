"""Check that the steps' etcdctl and kubectl commands work on each host, with a certificate that etcd accepts."""

import posixpath
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from runbook.base.pasting import format_command
from runbook.control_plane.checks.facts.cluster import CONTROL_PLANE_NODES, MEMBER_LIST, STATUS
from runbook.control_plane.checks.facts.host import CERTIFICATES, CONFIG, member_configs
from runbook.control_plane.checks.scripts import shell
from runbook.control_plane.checks.surveyed import Fact, Surveyed, on_members
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.control_plane.facts.records.certificates import Credential
from runbook.control_plane.facts.records.member import MemberState
from runbook.control_plane.facts.requests import NOT_INSTALLED
from runbook.hosts.commands import read_only_script, ssh_command
from runbook.hosts.programs import clients, etcd
from runbook.hosts.programs.certificates import covers
from runbook.hosts.programs.host_config import MemberConfig, is_true
from runbook.plan.check import Answers
from runbook.plan.finding import Finding
from runbook.plan.plan import Node, Paths, Plan, Worker
from runbook.plan.services import COMPONENTS
from runbook.plan.step import RETRY_TIMEOUT_FACTOR, Command, Result, RunInputs, Target
from runbook.plan.timeouts import has_timed_out
from runbook.restore.checks.preflight.certificates import CertificateCheck, certificates_for_plan

HANDSHAKE_SECONDS = 4.0
"""Seconds for one TLS handshake on the host itself."""

TRY_CERTIFICATES_SCRIPT = shell("try_certificates", "clients.TRY")

VERDICTS = ("accepted", "refused", "denied", "unusable", "silent")
NO_ROOT = "authentication is enabled, and the certificate's common name is not a user with the role root"
SERVER_ONLY = "the certificate is only for servers: its extended key usage lacks clientAuth"
_TLS_ALERT = re.compile(
    r"alert ([a-z ]+)|verify error:(?:num=\d+:)?([^:]+)|(mismatch|(?:[Uu]nable to|[Cc]ould not)(?: (?!from )[a-z]+)+)"
)
_REFUSED = re.compile(r"x509: [^\"\\]{1,120}|tls: [^\"\\]{1,120}")
_SERVER_ERROR = re.compile(
    r"etcdserver:|x509:|tls:|transport:|deadline ?exceeded|timed out|timeout|refused|reset|EOF|unavailable|no route"
    r"|unreachable|context canceled",
    re.IGNORECASE,
)
"""etcdctl errors caused by a server, or by its absence. All other errors are etcdctl's own."""
_CLIENT_ERROR = re.compile(
    r"unknown (?:shorthand )?(?:flag|command)|conflicting environment|invalid (?:configuration|argument)"
    r"|error loading config|no such file|unable to read|(?<!etcdserver: )permission denied"
    r"|exec format|panic:|error: [a-z-]*yaml|illegal base64|GLIBC",
)
"""Errors of etcdctl and kubectl that do not depend on a server."""


@dataclass(frozen=True)
class HandshakeResult:
    """The response of a running etcd to one certificate."""

    verdict: str
    certificate: str
    why: str


def candidate_key_pairs(paths: Paths) -> list[tuple[str, str]]:
    """Return client certificates that etcd may accept, each with its key: first the plan's, then kubeadm's."""
    directory = posixpath.dirname(paths.etcd_ca)
    pki = posixpath.dirname(directory)
    stems = (f"{directory}/server", f"{directory}/healthcheck-client", f"{pki}/apiserver-etcd-client")
    planned = (paths.etcd_cert, paths.etcd_key)
    kubeadm_pairs = [(f"{stem}.crt", f"{stem}.key") for stem in stems]
    return [planned, *(pair for pair in kubeadm_pairs if pair != planned)]


def root_request(target: Target, seconds: float = HANDSHAKE_SECONDS) -> Command:
    """Return a request that needs the role root, as a snapshot does. It needs no quorum, and costs nothing.

    etcd checks the permission first, and then answers that it does not have this revision yet.
    """
    return clients.etcdctl(target, "endpoint", "hashkv", f"--rev={2**63 - 1}", timeout=seconds, early=True)


def handshake_question(target: Target, key_pairs: Sequence[tuple[str, str]]) -> Command:
    """Return the command that tries these pairs on the host's own member: with a handshake, and then a request."""
    url = "".join(target.node.client_urls[:1])
    ca = target.node.paths.etcd_ca
    server = url.partition("//")[2].partition("/")[0]
    words = [word for pair in key_pairs for word in pair]

    def build_question(seconds: float) -> Command:
        request = root_request(target, seconds).unmasked_argv()
        timeout = (2 * seconds + 1) * len(key_pairs)
        return replace(
            read_only_script(
                TRY_CERTIFICATES_SCRIPT, server, ca, f"{seconds:g}", *words, "--", *request, timeout=timeout
            ),
            parallel=True,
        )

    return replace(
        build_question(HANDSHAKE_SECONDS),
        needs_patience=True,
        awaits="handshake",
        retry_variant=build_question(HANDSHAKE_SECONDS * RETRY_TIMEOUT_FACTOR),
    )


def parse_handshakes(result: Result) -> list[HandshakeResult]:
    """Parse the output of :data:`TRY_CERTIFICATES_SCRIPT`."""
    attempts = []
    for line in result.out.splitlines():
        verdict, _, rest = line.partition(" ")
        certificate, _, why = rest.partition(" ")
        if verdict == "denied":
            attempts.append(HandshakeResult(verdict, certificate, NO_ROOT))
        elif verdict in VERDICTS:
            alert = _TLS_ALERT.search(why)
            reason = next(filter(None, alert.groups()), "") if alert else why[:200]
            attempts.append(HandshakeResult(verdict, certificate, reason))
    return attempts


def _try_certificates(visit: Visit) -> Collecting[list[HandshakeResult]]:
    return parse_handshakes(
        (yield {"tls": handshake_question(visit.target, candidate_key_pairs(visit.target.node.paths))})["tls"]
    )


HANDSHAKES = Fact("handshakes", "etcd's TLS", Cost.REQUEST, _try_certificates, on_members)


def why_etcd_would_refuse(certificate: Credential, member: MemberConfig | None) -> str:
    """Return why etcd would refuse the certificate, judged by its content and etcd's manifest; "" if it would not."""
    if member is None or not (member.flag("trusted-ca-file") or is_true(member.flag("client-cert-auth", "false"))):
        return ""
    if not certificate.for_clients:
        return SERVER_ONLY
    names = member.urls("client-cert-allowed-cn")
    if names and certificate.subject not in names:
        allowed = f"--client-cert-allowed-cn allows only {', '.join(names)}"
        return f"the certificate's common name is {certificate.subject}, but {allowed}"
    hosts = member.urls("client-cert-allowed-hostname")
    if hosts and not any(covers(certificate.names, host) for host in hosts):
        return f"the certificate has none of the names in --client-cert-allowed-hostname: {', '.join(hosts)}"
    return ""


class ClientCertificate(CertificateCheck, id="ClientCertificate"):
    """Etcd accepts the certificate in the plan."""

    advice = "Set `spec.paths.etcdCert` and `etcdKey` to a pair that etcd accepts."
    if_ignored = (
        "runbook may fail to notice a working cluster, its newer writes, or a member outside the plan, "
        "and the run halts with the cluster down"
    )
    collectors = (CERTIFICATES, CONFIG, STATUS, HANDSHAKES)

    def concerns(self, plan: Plan, host: Node | Worker) -> bool:
        """Select the members that use TLS."""
        return isinstance(host, Node) and host.is_member and host.has_tls

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report whether etcd accepts the plan's certificate.

        The response of a running etcd decides. If none answers, the content of the certificate decides.
        """
        certificates = certificates_for_plan(plan, answers)
        configs = member_configs(answers)
        for node, state in STATUS.of(answers).items():
            files = certificates[node].files if node in certificates else ()
            file = next((file for file in files if file.path == node.paths.etcd_cert and file.not_after), None)
            flaw = why_etcd_would_refuse(file, configs.get(node)) if file else ""
            yield self._judge_host(node, state, HANDSHAKES.of(answers)[node], flaw)

    def _judge_host(self, node: Node, state: MemberState, attempts: Sequence[HandshakeResult], flaw: str) -> Finding:
        """Judge one host.

        The first attempt used the plan's pair. ``flaw`` says why etcd would refuse that pair, judged by its content.
        """
        path = node.paths.etcd_cert
        planned = attempts[0] if attempts else HandshakeResult("silent", path, "")
        if is_denied(attempts):
            # Without a better pair, the restore may be the cure: its snapshot need not have authentication.
            report = self.blocks if attempts[-1].verdict == "accepted" else self.warns
            return report(node.name, f"etcd refuses {path}: {NO_ROOT}", advise_on_refused_certificate(node, attempts))
        if state.status or planned.verdict == "accepted":
            return self.ok(node.name, f"etcd accepts {path}")
        refusal = planned.why if planned.verdict in ("refused", "unusable") else ""
        if not refusal and (tls_error := _REFUSED.search(state.answer.err)):
            refusal = tls_error[0]
        if refusal or flaw:
            refuses = "etcd refuses" if refusal and planned.verdict != "unusable" else "etcd would refuse"
            return self.blocks(
                node.name, f"{refuses} {path}: {flaw or refusal}", advise_on_refused_certificate(node, attempts)
            )
        return self.ok(node.name, f"{path} looks valid; it could not be tried, because etcd does not answer")


def is_denied(attempts: Sequence[HandshakeResult]) -> bool:
    """Return True if etcd's authentication has refused the first pair, which is the plan's."""
    return bool(attempts) and attempts[0].verdict == "denied"


def advise_on_refused_certificate(node: Node, attempts: Sequence[HandshakeResult]) -> str:
    """Return the advice for a certificate that etcd refuses."""
    keys = dict(candidate_key_pairs(node.paths))
    accepted = next((attempt.certificate for attempt in attempts if attempt.verdict == "accepted"), "")
    if accepted:
        return (
            f"set spec.paths.etcdCert: {accepted} and etcdKey: {keys[accepted]}; etcd accepts this certificate and key"
        )
    if is_denied(attempts):
        return root_pair_advice(node)
    command = ssh_command(node, "openssl", "x509", "-noout", "-text", "-in", node.paths.etcd_cert)
    hint = (
        ""
        if attempts and attempts[-1].verdict == "refused"
        else f", for example {candidate_key_pairs(node.paths)[1][0]}"
    )
    do = f"set spec.paths.etcdCert and etcdKey to a certificate and key that etcd accepts{hint}"
    return f"{do}; to see the current certificate: {command}"


def root_pair(node: Node) -> tuple[str, str]:
    """Return the certificate and the key that :func:`issue_root_pair` writes."""
    directory = posixpath.dirname(node.paths.etcd_ca)
    return f"{directory}/root-client.crt", f"{directory}/root-client.key"


def issue_root_pair(node: Node) -> str:
    """Return the command that issues a pair for the user root, whom every etcd with authentication has."""
    certificate, key = root_pair(node)
    ca = node.paths.etcd_ca
    ca_key = f"{ca.removesuffix('.pem')}-key.pem" if ca.endswith(".pem") else f"{ca.removesuffix('.crt')}.key"
    request = ("openssl", "req", "-new", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=root", "-keyout", key)
    sign = ("openssl", "x509", "-req", "-days", "365", "-CA", ca, "-CAkey", ca_key, "-CAcreateserial")
    return ssh_command(node, "sh", "-c", format_command(t"{request} | {sign} -out {certificate}"))


def root_pair_advice(node: Node) -> str:
    """Return the advice for a host that has no certificate of a user with the role root."""
    certificate, key = root_pair(node)
    setting = f"set spec.paths.etcdCert: {certificate} and etcdKey: {key}"
    return f"{setting}, and create these two files with the key of etcd's CA: {issue_root_pair(node)}"


class StepCommands(Surveyed, id="StepCommands"):
    """Etcdctl and kubectl work on every host."""

    advice = "Run the command on the host, and fix the error that it prints."
    if_ignored = (
        "runbook may fail to notice a working cluster, its newer writes, or a member outside the plan, "
        "and the run halts with the cluster down"
    )
    collectors = (STATUS, MEMBER_LIST, CONTROL_PLANE_NODES, HANDSHAKES)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block on errors of etcdctl and kubectl that do not depend on a server.

        Errors of an unreachable server are ignored.
        """
        states = STATUS.of(answers)
        listings = CONTROL_PLANE_NODES.of(answers)
        for node in {**states, **listings}:
            errors = []
            if node.is_member:
                state = states[node]
                members = MEMBER_LIST.of(answers)[node].answer
                is_alive = any(attempt.verdict == "accepted" for attempt in HANDSHAKES.of(answers)[node])
                errors += [
                    f"`etcdctl {words}`: {why}"
                    for words, why in _find_etcdctl_errors(state, members, is_alive=is_alive)
                ]
            if node.is_api_host:
                errors += [f"`kubectl get nodes`: {why}" for why in _find_kubectl_errors(listings[node].answer)]
            if errors:
                saw = f"a command that runbook needs fails on this host: {'; '.join(errors)}"
                yield self.blocks(node.name, saw, "fix the error on the host, then check again")
            else:
                summary = "etcdctl works" if node.is_member else "kubectl works"
                yield self.ok(node.name, summary if node.services != COMPONENTS else "etcdctl and kubectl work")


def _find_etcdctl_errors(state: MemberState, members: Result, *, is_alive: bool) -> Iterator[tuple[str, str]]:
    if state.answer.ok and not state.status:
        yield "endpoint status", f"the output is not JSON: {state.answer.tail(1)[:200]}"
    for words, result in (("endpoint status", state.answer), ("member list", members)):
        if result.ok or result.code in NOT_INSTALLED or has_timed_out(result) or etcd.DENIED.search(result.err):
            continue  # other checks report a missing tool, and a certificate without the role
        is_broken = _CLIENT_ERROR.search(result.err) or not _SERVER_ERROR.search(result.err)
        if is_broken or (is_alive and words == "endpoint status" and not _REFUSED.search(result.err)):
            yield words, _error_line(result)


def _find_kubectl_errors(listing: Result) -> Iterator[str]:
    if not listing.ok and listing.code not in NOT_INSTALLED and _CLIENT_ERROR.search(listing.err):
        yield _error_line(listing)


def _error_line(result: Result) -> str:
    """Return the line with the error; usage text may follow it."""
    lines = [line for line in result.err.splitlines() if line.strip()] or [replace(result, out="").tail(1)]
    return next((line for line in lines if _CLIENT_ERROR.search(line)), lines[-1])[:300]
