"""Ask each host's own API server whether it is ready, why not, and whether it can read Secrets."""

from __future__ import annotations

import contextlib
import re

from runbook.base.shell import load
from runbook.base.text import listed, printable
from runbook.base.untrusted import ParseError
from runbook.cluster import clients, kubernetes
from runbook.cluster.outside_members import addresses_of
from runbook.hosts.commands import is_api_host, read_only_script
from runbook.model.network_address import host_and_port, host_of, is_self_url
from runbook.model.services import API_SERVER, ETCD
from runbook.model.step import Command, Result, Target
from runbook.model.timeouts import has_timed_out
from runbook.survey.causes.client import SECRETS_UNREADABLE
from runbook.survey.collecting import Answers, Collecting, Collector, Cost, Visit
from runbook.survey.facts.client import ApiState, Attempt
from runbook.survey.requests import PATIENT, QUICK, curl, error_of, kubectl, may_run, quorum_is_possible, side_by_side

READ_SECRETS = load(__file__, "read_secrets", "survey.READ_SECRETS")
FEW, MANY = 50, 2000
"""How many Secrets are read. One that does not decrypt keeps a new API server from getting ready."""
_QUOTED = re.compile(r'an error on the server \("(?:internal server error: )?(.*)"\) has prevented')
_REFUSED = 7
"""curl's exit code if nothing listens."""


def _collect(visit: Visit) -> Collecting[ApiState]:
    target = visit.target
    answer = (yield {"ready": _readyz(target, QUICK)})["ready"]
    more: Answers = {}
    if not answer.ok:
        asked = _closer_look(visit, answer)
        more = (yield asked) if asked else {}
        answer = more.get("ready", answer)
    anonymous = more.get("anonymous", Result(1))
    ready = answer.ok or anonymous.out.strip() == "ok"
    failed = () if ready else _failed(answer) or _failed(anonymous)

    last = {}
    has_etcd = not any(check.startswith(ETCD) for check in failed)
    if answer.ok or (failed and has_etcd):
        last["secrets"] = _secrets(target, FEW if ready else MANY)
    if failed and (has_etcd or _may_have_etcd(visit)):
        last["reason"] = kubectl(target, QUICK, "get", "--raw", f"/readyz/{failed[0]}")
    if ready and not answer.ok:  # the server may have got ready between the two requests
        last["ready"] = _readyz(target, PATIENT)
    got = (yield last) if last else {}

    answer = got.get("ready", answer)
    secret_error = printable(": ".join(dict.fromkeys(got["secrets"].out.splitlines()))) if "secrets" in got else ""
    no_flag = bool(secret_error and visit.config.api and not visit.config.api.flag("encryption-provider-config"))
    if ready:
        own_fault = not (has_timed_out(answer) or _failed(answer))
        return ApiState(
            ready=True,
            admin_error=error_of(answer) if own_fault else "",
            secret_error=secret_error,
            lacks_keys_flag=no_flag,
            reads_secrets="secrets" in got and got["secrets"].ok,
        )
    tried = tuple(Attempt(printable(url), _etcd_error(more[url])) for url in _etcd_urls(visit) if url in more)
    said = _reasons(failed, got.get("reason")) if failed else error_of(answer)
    wrong = _names_other_ports(visit) and all(url in more and more[url].code == _REFUSED for url in _etcd_urls(visit))
    return ApiState(
        said=said,
        failed_checks=failed,
        etcd=tried,
        wrong_port=wrong,
        secret_error=secret_error,
        lacks_keys_flag=no_flag,
    )


def _readyz(target: Target, seconds: float) -> Command:
    return side_by_side(clients.kubectl(target, "get", "--raw", "/readyz", timeout=seconds, early=True))


def _may_have_etcd(visit: Visit) -> bool:
    return quorum_is_possible(visit) and (may_run(visit.own, ETCD) or not visit.target.plan.is_stacked)


def _closer_look(visit: Visit, answer: Result) -> dict[str, Command]:
    """Return the questions about a server that was not ready. A client without a kubeconfig shows whose fault it is."""
    target, config, asked = visit.target, visit.config.api, {}
    if not (_may_have_etcd(visit) or _names_other_ports(visit)):
        return {}
    if _may_have_etcd(visit) and may_run(visit.own, API_SERVER):
        asked["ready"] = _readyz(target, PATIENT)
        if not _failed(answer):
            asked["anonymous"] = curl(f"https://{target.node.api_server.socket}/readyz", PATIENT - 2, "--insecure")
    flags = {"--cacert": "etcd-cafile", "--cert": "etcd-certfile", "--key": "etcd-keyfile"}
    tls = [
        word for option, flag in flags.items() if config and config.file(flag) for word in (option, config.file(flag))
    ]
    for url in _etcd_urls(visit):
        asked[url] = curl(f"{url}/health?serializable=true", QUICK, *tls, "-o", "/dev/null", "-w", "%{http_code}")
    return asked


def _etcd_urls(visit: Visit) -> list[str]:
    urls = visit.config.api.urls("etcd-servers") if visit.config.api else ()
    return [url.rstrip("/") for url in urls if url.startswith(("http://", "https://"))]


def _names_other_ports(visit: Visit) -> bool:
    """Return True if no member would listen on any port in --etcd-servers. Another host may be a load balancer."""
    own = visit.config.member
    if visit.target.node.is_member and not (own and own.readable and not own.unclear):
        return False
    urls = [url for node in visit.target.plan.members for url in node.client_urls]
    if own:
        urls += own.urls("listen-client-urls")
    member_hosts = {host for node in visit.target.plan.members for host in (node.name, *addresses_of(node))}
    if not all(is_self_url(url) or host_of(url) in member_hosts for url in _etcd_urls(visit)):
        return False
    theirs, named = ({at[1] for url in some if (at := host_and_port(url, 2379))} for some in (urls, _etcd_urls(visit)))
    return bool(theirs and named) and theirs.isdisjoint(named)


def _etcd_error(answer: Result) -> str:
    """Return why this is no way to etcd. An unhealthy member answers with 503, and its peer port with 404."""
    if answer.ok:
        return "that is not etcd's port for clients (HTTP 404)" if answer.out == "404" else ""
    return error_of(answer) if answer.err.startswith("curl:") else ""


def _failed(answer: Result) -> tuple[str, ...]:
    with contextlib.suppress(ParseError):
        return tuple(map(printable, kubernetes.readyz(answer.out + answer.err)))
    return ()


def _reasons(failed: tuple[str, ...], single: Result | None) -> str:
    """Describe the failed checks. Their list withholds the reasons, which a question for a single check gets."""
    said = f"these checks of /readyz fail: {listed(failed[:5])}"
    reason = _QUOTED.search(error_of(single)) if single else None
    return f"{said} ({reason[1]})" if reason else said


def _secrets(target: Target, count: int) -> Command:
    request = kubectl(target, PATIENT, "get", "--raw", f"/api/v1/secrets?limit={count}")
    return side_by_side(
        read_only_script(READ_SECRETS, SECRETS_UNREADABLE.pattern, *request.unmasked_argv(), timeout=PATIENT)
    )


API = Collector("api", "the API server", Cost.REQUEST, _collect, lambda visit: is_api_host(visit.target))
