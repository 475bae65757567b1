"""Ask each host's own API server whether it is ready, why not, and whether it can read Secrets."""

import re

from runbook.base.shell import load
from runbook.base.text import printable
from runbook.control_plane.facts.causes.client import SECRETS_UNREADABLE
from runbook.control_plane.facts.collecting import Collecting, Collector, Cost, NamedAnswers, Visit
from runbook.control_plane.facts.error_quotes import error_of, parse_failed_checks, summarize_failed_checks
from runbook.control_plane.facts.records.client import ApiState, RequestAttempt
from runbook.control_plane.facts.requests import (
    PATIENT_TIMEOUT,
    QUICK_TIMEOUT,
    as_parallel_request,
    curl,
    is_quorum_possible,
    kubectl,
    may_run,
)
from runbook.hosts.commands import is_api_host, read_only_script
from runbook.hosts.programs import clients
from runbook.hosts.programs.outside_members import addresses_of
from runbook.plan.network_address import host_and_port, host_of, is_self_url
from runbook.plan.services import API_SERVER, ETCD
from runbook.plan.step import Command, Result, Target
from runbook.plan.timeouts import has_timed_out

READ_SECRETS_SCRIPT = load(__file__, "read_secrets", "survey.READ_SECRETS")
FEW_SECRETS = 50
MANY_SECRETS = 2000
"""How many Secrets are read. One that does not decrypt keeps a new API server from getting ready."""
_SERVER_ERROR = re.compile(r'an error on the server \("(?:internal server error: )?(.*)"\) has prevented')
_REFUSED = 7
"""curl's exit code if nothing listens."""


def _collect(visit: Visit) -> Collecting[ApiState]:
    readiness = (yield {"ready": _first_readyz_question(visit)})["ready"]
    closer_answers: NamedAnswers = {}
    if not readiness.ok and (closer_questions := _closer_questions(visit, readiness)):
        closer_answers = yield closer_questions
        readiness = closer_answers.get("ready", readiness)
    anonymous = closer_answers.get("anonymous", Result(1))
    is_ready = readiness.ok or anonymous.out.strip() == "ok"
    failed_checks = () if is_ready else (parse_failed_checks(readiness) or parse_failed_checks(anonymous))

    last_questions = _last_questions(visit, readiness, failed_checks, is_ready=is_ready)
    last_answers = (yield last_questions) if last_questions else {}
    readiness = last_answers.get("ready", readiness)
    secrets = last_answers.get("secrets")
    secret_error = "" if secrets is None else printable(": ".join(dict.fromkeys(secrets.out.splitlines())))
    config = visit.config.api
    lacks_keys_flag = bool(secret_error and config and not config.flag("encryption-provider-config"))
    if is_ready:
        is_fault_of_admin = not (has_timed_out(readiness) or parse_failed_checks(readiness))
        return ApiState(
            ready=True,
            admin_error=error_of(readiness) if is_fault_of_admin else "",
            secret_error=secret_error,
            lacks_keys_flag=lacks_keys_flag,
            reads_secrets=secrets is not None and secrets.ok,
        )
    tried_urls = [url for url in _etcd_urls(visit) if url in closer_answers]
    return ApiState(
        said=_describe_failed_checks(failed_checks, last_answers.get("reason"))
        if failed_checks
        else error_of(readiness),
        failed_checks=failed_checks,
        etcd=tuple(RequestAttempt(printable(url), _etcd_error(closer_answers[url])) for url in tried_urls),
        wrong_port=_names_other_ports(visit) and _all_etcd_urls_refuse(visit, closer_answers),
        secret_error=secret_error,
        lacks_keys_flag=lacks_keys_flag,
    )


def _last_questions(
    visit: Visit, readiness: Result, failed_checks: tuple[str, ...], *, is_ready: bool
) -> dict[str, Command]:
    target = visit.target
    questions = {}
    has_etcd = not any(check.startswith(ETCD) for check in failed_checks)
    if readiness.ok or (failed_checks and has_etcd):
        questions["secrets"] = _secrets_question(target, FEW_SECRETS if is_ready else MANY_SECRETS)
    if failed_checks and (has_etcd or _may_have_etcd(visit)):
        questions["reason"] = kubectl(target, QUICK_TIMEOUT, "get", "--raw", f"/readyz/{failed_checks[0]}")
    if is_ready and not readiness.ok:  # the server may have got ready between the two requests
        questions["ready"] = _readyz_question(target, PATIENT_TIMEOUT)
    return questions


def _all_etcd_urls_refuse(visit: Visit, answers: NamedAnswers) -> bool:
    return all(url in answers and answers[url].code == _REFUSED for url in _etcd_urls(visit))


def _readyz_question(target: Target, seconds: float) -> Command:
    return as_parallel_request(clients.kubectl(target, "get", "--raw", "/readyz", timeout=seconds, early=True))


def _first_readyz_question(visit: Visit) -> Command:
    question = _readyz_question(visit.target, QUICK_TIMEOUT)
    if visit.lacks_leader and visit.target.node.is_member and not is_quorum_possible(visit):
        return clients.requiring_leader(visit.target, question)
    return question


def _may_have_etcd(visit: Visit) -> bool:
    return is_quorum_possible(visit) and (may_run(visit.host_facts, ETCD) or not visit.target.plan.is_stacked)


def _closer_questions(visit: Visit, answer: Result) -> dict[str, Command]:
    """Return the questions about a server that was not ready. A client without a kubeconfig shows whose fault it is."""
    target = visit.target
    config = visit.config.api
    questions = {}
    if not (_may_have_etcd(visit) or _names_other_ports(visit)):
        return {}
    if _may_have_etcd(visit) and may_run(visit.host_facts, API_SERVER):
        questions["ready"] = _readyz_question(target, PATIENT_TIMEOUT)
        if not parse_failed_checks(answer):
            questions["anonymous"] = curl(
                f"https://{target.node.api_server.socket}/readyz", PATIENT_TIMEOUT - 2, "--insecure"
            )
    flags = {"--cacert": "etcd-cafile", "--cert": "etcd-certfile", "--key": "etcd-keyfile"}
    tls: list[str] = []
    for option, flag in flags.items():
        if config and config.file(flag):
            tls += [option, config.file(flag)]
    for url in _etcd_urls(visit):
        questions[url] = curl(
            f"{url}/health?serializable=true", QUICK_TIMEOUT, *tls, "-o", "/dev/null", "-w", "%{http_code}"
        )
    return questions


def _etcd_urls(visit: Visit) -> list[str]:
    urls = visit.config.api.urls("etcd-servers") if visit.config.api else ()
    return [url.rstrip("/") for url in urls if url.startswith(("http://", "https://"))]


def _names_other_ports(visit: Visit) -> bool:
    """Return True if no member would listen on any port in --etcd-servers. Another host may be a load balancer."""
    member = visit.config.member
    if visit.target.node.is_member and not (member and member.runs_program_directly and not member.unclear):
        return False
    urls = [url for node in visit.target.plan.members for url in node.client_urls]
    if member:
        urls += member.urls("listen-client-urls")
    member_hosts = {host for node in visit.target.plan.members for host in (node.name, *addresses_of(node))}
    if not all(is_self_url(url) or host_of(url) in member_hosts for url in _etcd_urls(visit)):
        return False
    member_ports = _ports_of(urls)
    named_ports = _ports_of(_etcd_urls(visit))
    return bool(member_ports and named_ports) and member_ports.isdisjoint(named_ports)


def _ports_of(urls: list[str]) -> set[int]:
    endpoints = (host_and_port(url, 2379) for url in urls)
    return {port for _, port in filter(None, endpoints)}


def _etcd_error(answer: Result) -> str:
    """Return why this is no way to etcd. An unhealthy member answers with 503, and its peer port with 404."""
    if answer.ok:
        return "that is not etcd's port for clients (HTTP 404)" if answer.out == "404" else ""
    return error_of(answer) if answer.err.startswith("curl:") else ""


def _describe_failed_checks(failed_checks: tuple[str, ...], first_check: Result | None) -> str:
    """Describe the failed checks. Their list withholds the reasons, which a question for a single check gets."""
    summary = summarize_failed_checks(failed_checks)
    reason = _SERVER_ERROR.search(error_of(first_check)) if first_check else None
    return f"{summary} ({reason[1]})" if reason else summary


def _secrets_question(target: Target, count: int) -> Command:
    request = kubectl(target, PATIENT_TIMEOUT, "get", "--raw", f"/api/v1/secrets?limit={count}")
    return as_parallel_request(
        read_only_script(
            READ_SECRETS_SCRIPT, SECRETS_UNREADABLE.pattern, *request.unmasked_argv(), timeout=PATIENT_TIMEOUT
        )
    )


API = Collector(
    "api", "the API server", Cost.REQUEST, _collect, lambda visit: is_api_host(visit.target), asks_server=True
)
