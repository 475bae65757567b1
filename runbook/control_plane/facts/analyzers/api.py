"""Judge each API server, and the admin's writes."""

import posixpath
import re
import shlex
from collections.abc import Iterator

from runbook.base.errors import NextStep
from runbook.base.text import listed
from runbook.control_plane.facts import certificate_flaws, logs
from runbook.control_plane.facts.analyzing import Analyzer
from runbook.control_plane.facts.cause import NEEDS_TO_RUN_API, LogKind, Problem, ProblemSeverity
from runbook.control_plane.facts.causes import client as causes
from runbook.control_plane.facts.records import Facts, HostFacts, NotChecked
from runbook.control_plane.facts.records.certificates import ETCD_SERVER
from runbook.control_plane.facts.records.client import ApiState, ClusterRequests, RequestAttempt
from runbook.control_plane.facts.requests import may_run, steps_to_show_log
from runbook.hosts.commands import ssh_command
from runbook.hosts.programs import admission, kubeadm_objects
from runbook.plan.network_address import host_and_port
from runbook.plan.plan import Node
from runbook.plan.services import API_SERVER

_KUBELET_FORBIDS = re.compile(r"Forbidden \(user=|x509: |must be logged in|provide credentials|no such host")
"""These last, however young the kubelet is."""
_KUBELET_IS_CLOSED = re.compile("tls: |dial tcp|dial unix|no preferred addresses|No agent available")
"""These also come from a kubelet that is just starting, but not from a busy one."""
_DENIED = re.compile("denied (?:the )?request")
"""A policy that refuses an object works as it should."""
_REFUSED = re.compile(r"\((?:Forbidden|Invalid|BadRequest|NotFound|AlreadyExists|MethodNotAllowed)\)|is invalid")
"""The API server has judged the object. Any other error of a write is a failure."""
_UNVERIFIED = "curl: (60)"
_RESTORE_ENCRYPTION_FLAG = (
    "give the API server --encryption-provider-config and its volume again; add both to kubeadm-config too, or "
    "`kubeadm upgrade` drops them"
)
REFUSED_WRITE = "writes"


@Analyzer
def api_servers(facts: Facts) -> Iterator[Problem | NotChecked]:
    """Say why an API server is not ready. That one does not run is a problem of its service."""
    for host in facts.hosts:
        if not (api := host.api):
            continue
        yield from _judge_secrets(host, api)
        if api.ready:
            continue
        if may_run(host, API_SERVER):
            evidence = f"{API_SERVER} on {host.name} was not ready: {api.said}"
            steps = steps_to_show_log(host, API_SERVER)
            overloaded_hosts = facts.find_overloaded((host, api.said))
            yield causes.API_NOT_READY.report(
                host.name, evidence, service=API_SERVER, steps=steps, overloaded_hosts=overloaded_hosts
            ).with_quote(api.said)
        if re.search(causes.ADMIN_FORBIDDEN.pattern, api.said):
            evidence = f"{API_SERVER} on {host.name} forbids the admin even to ask whether it is ready: {api.said}"
            explains = (causes.API_NOT_READY.id,)
            yield causes.ADMIN_FORBIDDEN.report(host.name, evidence, service=API_SERVER, explains=explains)
        yield from _judge_etcd_connection(facts, host, api)


def _judge_secrets(host: HostFacts, api: ApiState) -> Iterator[Problem | NotChecked]:
    error = api.secret_error
    if api.lacks_keys_flag:
        evidence = f"{API_SERVER} on {host.name} has no --encryption-provider-config for its Secrets: {error}"
        yield causes.SECRETS_UNREADABLE.report(
            host.name, evidence, service=API_SERVER, remedy=_RESTORE_ENCRYPTION_FLAG
        ).with_quote(error)
    elif error:
        evidence = f"{API_SERVER} on {host.name} cannot decrypt Secrets with its encryption keys: {error}"
        yield causes.SECRETS_UNREADABLE.report(host.name, evidence, service=API_SERVER).with_quote(error)
    elif api.ready and not api.reads_secrets:
        yield NotChecked("secrets", host.name, f"whether {host.name} decrypts Secrets: it did not list them")


def _judge_etcd_connection(facts: Facts, host: HostFacts, api: ApiState) -> Iterator[Problem]:
    """Report an API server that cannot reach a serving etcd, or that has a wrong port for etcd.

    A host with a member may use only that member, so the other members do not count for that host.
    """
    members = [host] if isinstance(host.place, Node) and host.place.is_member else facts.hosts
    serving = [
        member_host.member.status
        for member_host in members
        if member_host.member and member_host.member.status and member_host.member.has_leader
    ]
    prevents = NEEDS_TO_RUN_API if api.wrong_port else frozenset()
    if serving and not serving[0].is_learner and api.etcd and all(connection.error for connection in api.etcd):
        attempt = api.etcd[0]
        evidence = f"{API_SERVER} on {host.name} cannot reach etcd at {attempt.what} (--etcd-servers): {attempt.error}"
        evidence += f"; etcd serves at {serving[0].endpoint}"
        remedy = ""
        if flaw := _find_name_flaw(host, attempt):
            evidence = f"{API_SERVER} on {host.name} rejects etcd's certificate: {flaw.path} {flaw.description}"
            remedy = (
                "correct --etcd-servers, or mend that certificate: "
                f"{certificate_flaws.describe_remedy(host.place, flaw)}"
            )
        yield causes.CANNOT_REACH_ETCD.report(
            host.name,
            evidence,
            service=API_SERVER,
            remedy=remedy,
            prevents=prevents,
            overloaded_hosts=facts.find_overloaded(*((host, connection.error) for connection in api.etcd)),
        )
    elif api.wrong_port:
        evidence = f"{API_SERVER} on {host.name} has {api.etcd[0].what} in --etcd-servers, but no member uses that port"
        remedy = f"correct --etcd-servers on {host.name}"
        yield causes.WRONG_ETCD_PORT.report(host.name, evidence, service=API_SERVER, remedy=remedy)


def _find_name_flaw(host: HostFacts, attempt: RequestAttempt) -> certificate_flaws.CertificateFlaw | None:
    """Return the flaw of a member's certificate that is not for the address at which its own API server asks it."""
    file = host.certificates.with_role(ETCD_SERVER) if host.certificates else None
    endpoint = host_and_port(attempt.what, 0)
    local_addresses = ("localhost", *host.machine.addresses) if host.machine else ()
    if not (file and endpoint and endpoint[0] in local_addresses and attempt.error.startswith(_UNVERIFIED)):
        return None
    return next(certificate_flaws.find_name_flaws(file, [endpoint[0]]), None)


@Analyzer
def writes(facts: Facts) -> Iterator[Problem | NotChecked]:
    """Judge the dry runs. Several of them fail for one reason, which is named once."""
    host = next((host for host in facts.hosts if host.requests), None)
    if not (host and host.requests):
        if any(candidate.api for candidate in facts.hosts):
            yield NotChecked(
                "requests", "", "writes, Nodes and Leases: no API server with the cluster's data has answered the admin"
            )
        return
    results: dict[tuple[str, ...], Problem | NotChecked] = {}
    for attempt in host.requests.attempts:
        if attempt.error:
            result = _judge_write(facts, host, host.requests, attempt)
            results.setdefault((result.id, *admission.FAILED_CALL.findall(attempt.error)[:1]), result)
    yield from results.values()


@Analyzer
def backends(facts: Facts) -> Iterator[Problem]:
    """Judge what the API server passes requests on to. A stopped kubelet is a problem of its own."""
    for host in facts.hosts:
        if not (requests := host.requests):
            continue
        unavailable = listed(f"{api_service.what} ({api_service.error})" for api_service in requests.unavailable[:5])
        if unavailable:
            yield causes.API_SERVICE_UNAVAILABLE.report("", f"these APIServices are not available: {unavailable}")
        if idle := [f"{hook.name} (Service {hook.service})" for hook in requests.fail_closed if hook.lacks_pods]:
            evidence = f"these webhooks have no ready pod, so the writes that they check fail: {listed(idle[:5])}"
            yield causes.WEBHOOK_WITHOUT_PODS.report("", evidence)
        if requests.kubelet_error and host.kubelet and host.kubelet.daemon.is_active:
            evidence = f"`kubectl logs` fails, because {API_SERVER} cannot ask the kubelet on {host.name}"
            is_closed = host.kubelet.daemon.has_settled and _KUBELET_IS_CLOSED.search(requests.kubelet_error)
            severity = (
                ProblemSeverity.FAULT
                if is_closed or _KUBELET_FORBIDS.search(requests.kubelet_error)
                else ProblemSeverity.RISK
            )
            yield causes.KUBELET_UNREACHABLE.report(
                host.name,
                f"{evidence}: {requests.kubelet_error}",
                severity=severity,
                overloaded_hosts=facts.find_overloaded((host, requests.kubelet_error)),
            ).with_quote(requests.kubelet_error)


def _judge_write(
    facts: Facts, host: HostFacts, requests: ClusterRequests, attempt: RequestAttempt
) -> Problem | NotChecked:
    error = attempt.error
    kubeconfig = host.place.paths.kubeconfig
    evidence = f"no {attempt.what} can be created (a dry run on {host.name}): "
    refused = NotChecked(REFUSED_WRITE, "", f"a whole write: the dry run of a {attempt.what} ended with: {error}")
    if match := logs.find_innermost([error], LogKind.WRITE):
        return match.cause.report("", evidence + match.line).with_quote(match.line)
    if _DENIED.search(error):
        return refused
    if failed := admission.FAILED_CALL.search(error):
        configurations = [hook.configuration for hook in requests.fail_closed if hook.name == failed[1]]
        notes = {
            admission.suspend_command: "lets requests pass without the webhook's checks",
            admission.enforce_command: "once the webhook answers: makes its checks binding again",
        }
        steps = tuple(
            NextStep(ssh_command(host.place, *shlex.split(patch(kubeconfig, configuration, [failed[1]]))), note)
            for configuration in configurations
            for patch, note in notes.items()
        )
        return causes.WEBHOOK_FAILS.report("", evidence + error[failed.start() :], steps=steps)
    if re.search(causes.ADMIN_FORBIDDEN.pattern, error):
        evidence = f"{posixpath.basename(kubeconfig)} on {host.name} has no rights: {error}"
        return causes.ADMIN_FORBIDDEN.report("", evidence, steps=_steps_to_bind_admins(facts))
    if re.search(causes.REQUEST_FAILS.pattern, error) or not _REFUSED.search(error):
        return causes.REQUEST_FAILS.report(
            "",
            evidence + error,
            steps=steps_to_show_log(host, API_SERVER),
            overloaded_hosts=facts.find_overloaded((host, error)),
        )
    return refused


def _steps_to_bind_admins(facts: Facts) -> tuple[NextStep, ...]:
    """Return the command that gives kubeadm's admin its rights. Only the first control plane has the file for it."""
    for host in facts.hosts:
        if host.certificates and (file := host.certificates.with_role("super-admin.conf")) and file.exists:
            command = ssh_command(host.place, "kubectl", f"--kubeconfig={file.path}", *kubeadm_objects.BIND_ADMINS)
            return (NextStep(command, "gives the admin its rights again"),)
    return ()


@Analyzer
def damaged_objects(facts: Facts) -> Iterator[Problem]:
    """Name the keys whose values keep the API servers from listing their kinds."""
    for host in facts.hosts:
        if host.damaged_keys:
            evidence = f"etcd on {host.name} has a value that cannot be decoded at {listed(host.damaged_keys)}"
            yield causes.OBJECT_DAMAGED.report("", evidence)
