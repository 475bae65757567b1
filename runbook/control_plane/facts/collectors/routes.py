"""Send a request with each kubeconfig to the server that it names, as kubectl, the kubelet and the controllers do."""

from collections.abc import Iterator
from dataclasses import replace

from runbook.base.shell import load
from runbook.base.text import printable
from runbook.control_plane.facts.collecting import Collecting, Collector, Cost, Visit
from runbook.control_plane.facts.error_quotes import error_of
from runbook.control_plane.facts.records.certificates import ADMIN, KUBELET_CONFIG, PERSONAL, Credential
from runbook.control_plane.facts.records.client import Route, Routes
from runbook.control_plane.facts.requests import (
    PATIENT_TIMEOUT,
    QUICK_TIMEOUT,
    as_parallel_request,
    is_quorum_possible,
    may_run,
)
from runbook.hosts.commands import read_only_script
from runbook.hosts.programs import clients
from runbook.plan.network_address import host_and_port, parse_ip_address
from runbook.plan.services import API_SERVER, CONTROLLERS
from runbook.plan.step import Command, Result
from runbook.plan.time_limit import TIMED_OUT

THROUGH_PROXY_SCRIPT = load(__file__, "through_proxy", "survey.THROUGH_PROXY")
GETENT_NOT_FOUND = 2
"""The exit code of getent."""
_PROCESS_NAME_LENGTH = 15
"""The kernel cuts the name of a process to this length."""


def _is_needed(visit: Visit) -> bool:
    hosts = (visit.known.host(node.name) for node in visit.target.plan.api_hosts)
    may_serve = any(host and may_run(host, API_SERVER) for host in hosts) and is_quorum_possible(visit)
    return may_serve and any(_list_kubeconfigs(visit))


def _list_kubeconfigs(visit: Visit) -> Iterator[Credential]:
    """Yield those in use. A person's own counts only if it is for this cluster."""
    if not (certificates := visit.host_facts.certificates):
        return
    admin = certificates.with_role(ADMIN)
    for file in certificates.files:
        is_ours = file.role == PERSONAL and admin and {*file.public_keys} & {*admin.public_keys}
        is_used_by_cluster = file.role in (ADMIN, KUBELET_CONFIG) or file.service in CONTROLLERS
        if file.server and (is_used_by_cluster or is_ours):
            yield file


def _request(visit: Visit, file: Credential, seconds: float) -> Command:
    """Return a request that every user may send, and that needs no etcd.

    A person's kubeconfig may name a program, which must not run as root. So only its server is tried.
    """
    argv = clients.with_kubeconfig(file.path, seconds)
    if file.role == PERSONAL:
        argv = (*clients.with_kubeconfig(visit.target.node.paths.kubeconfig, seconds), f"--server={file.server}")
    return as_parallel_request(Command((*argv, "get", "--raw", "/api"), seconds, changes=False))


def _proxied_request(visit: Visit, file: Credential, seconds: float) -> Command:
    environment_source = (
        ("process", file.service[:_PROCESS_NAME_LENGTH]) if file.service else ("login", visit.target.host.ssh.user)
    )
    return as_parallel_request(
        read_only_script(
            THROUGH_PROXY_SCRIPT, *environment_source, *_request(visit, file, seconds).unmasked_argv(), timeout=seconds
        )
    )


def _collect(visit: Visit) -> Collecting[Routes]:
    """Test whether the host's kubeconfigs reach their API servers, both directly and through a proxy.

    A question is named by a kubeconfig's path, or by "proxy" and that path. The lookup of a server's name is named by
    the server's URL.
    """
    files = list(_list_kubeconfigs(visit))
    direct = _choose_direct(files)
    proxied = {f"proxy {file.path}": file for file in files if file.role != PERSONAL}

    def make_questions(seconds: float) -> dict[str, Command]:
        questions = {file.path: _request(visit, file, seconds) for file in direct}
        return questions | {name: _proxied_request(visit, file, seconds) for name, file in proxied.items()}

    answers = dict((yield make_questions(QUICK_TIMEOUT)))
    failing_servers = {file.server for file in direct if _error(answers[file.path])}
    direct += [file for file in files if file.server in failing_servers and file not in direct]
    repeated = {
        name: command
        for name, command in make_questions(PATIENT_TIMEOUT).items()
        if name not in answers or _error(answers[name])
    }
    if repeated:
        lookups = {}
        for file in direct:
            if file.path in repeated and (lookup := _lookup_question(file.server)):
                lookups[file.server] = lookup
        answers |= yield repeated | lookups

    proxied_routes = []
    for name, file in proxied.items():
        source, _, proxy = answers[name].out.partition("\n")
        if proxy:
            route = _make_route(file, answers[name])
            proxied_routes.append(replace(route, proxy=printable(proxy), proxy_from=printable(source)))
    direct_routes = (
        replace(_make_route(file, answers[file.path]), resolves_to=_parse_addresses(answers.get(file.server)))
        for file in direct
    )
    return Routes(tuple(direct_routes), tuple(proxied_routes))


def _choose_direct(files: list[Credential]) -> list[Credential]:
    """Return the kubeconfigs to try first. Each start of kubectl costs, and the others' certificates are known."""
    chosen = [file for file in files if file.role in (ADMIN, KUBELET_CONFIG)]
    for file in files:
        if file.server not in {other.server for other in chosen}:
            chosen.append(file)
    return chosen


def _lookup_question(server: str) -> Command | None:
    """Return the question for a name's addresses. kubectl blames the server for a resolver that fails."""
    name, _ = host_and_port(server, 0) or ("", 0)
    if not name or parse_ip_address(name):
        return None
    return Command(("getent", "ahosts", "--", name), PATIENT_TIMEOUT, changes=False, parallel=True)


def _parse_addresses(answer: Result | None) -> tuple[str, ...] | None:
    if not answer or answer.code not in (0, GETENT_NOT_FOUND, TIMED_OUT):
        return None
    return tuple(dict.fromkeys(printable(line).partition(" ")[0] for line in answer.out.splitlines()))


def _make_route(file: Credential, answer: Result) -> Route:
    return Route(file.role, file.path, file.server, _error(answer), file.service)


def _error(answer: Result) -> str:
    """Return why the request did not reach the API server; "" if it did, even if it was forbidden or throttled."""
    return "" if "(Forbidden)" in answer.err or "(TooManyRequests)" in answer.err else error_of(answer)


ROUTES = Collector("routes", "the API's endpoint", Cost.REQUEST, _collect, _is_needed, asks_server=True)
