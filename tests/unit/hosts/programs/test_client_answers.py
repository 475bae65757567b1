"""The real kubectl and etcdctl give declared answers at the servers of a dead cluster, and none if they crash."""

import functools
import json
import subprocess
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest

from runbook.hosts.programs import clients, outside_members
from runbook.hosts.programs.client_answers import ETCDCTL_ANSWERS, KUBECTL_ANSWERS
from runbook.lab import toolchain
from runbook.plan.step import Command, Result
from runbook.plan.unknown_answer import describe_failure, has_failed_on_host, mark_if_unrecognised
from tests.support import broken_servers as servers

pytestmark = pytest.mark.slow
WITHOUT_MEMORY = ("sh", "-c", 'ulimit -v 300000; exec "$@"', "sh")


@pytest.fixture(scope="module")
def good(tmp_path_factory):
    return servers.write_certificate(tmp_path_factory.mktemp("certificates"), "good")


@functools.cache
def find_programs():
    return {name: str(path) for name, path in toolchain.ensure().programs.items()}


def build_kubectl(port, ca, login):
    server = f"https://{servers.LOOPBACK}:{port}"
    user = {"client-certificate": str(login), "client-key": str(login.with_suffix(".key"))}
    config = {
        "current-context": "c",
        "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
        "clusters": [{"name": "c", "cluster": {"server": server, "certificate-authority": str(ca)}}],
        "users": [{"name": "u", "user": user}],
    }
    path = ca.with_name(f"{port}.conf")
    path.write_text(json.dumps(config))
    _, *flags = clients.with_kubeconfig(str(path), 3, "--server", server)
    program = find_programs()["kubectl"]
    return Command((program, *flags, "get", "--raw", "/api/v1/nodes"), answers=KUBECTL_ANSWERS)


def build_etcdctl(port, ca, login):
    program = find_programs()["etcdctl"]
    files = (f"--cacert={ca}", f"--cert={login}", f"--key={login.with_suffix('.key')}")
    limits = ("--dial-timeout=300ms", "--command-timeout=300ms")
    endpoint = f"--endpoints=https://{servers.LOOPBACK}:{port}"
    return Command((program, *files, *limits, endpoint, "endpoint", "status"), answers=ETCDCTL_ANSWERS)


def run(command):
    done = subprocess.run(command.argv, capture_output=True, text=True, stdin=subprocess.DEVNULL, check=False)
    return mark_if_unrecognised(command, Result(done.returncode, done.stdout, done.stderr))


def list_failures(good):
    """Return, by name, a server's handler, the CA that the client trusts, and the client's certificate."""
    expired = servers.write_certificate(good.parent, "expired", days_left=-1)
    other = servers.write_certificate(good.parent, "other")
    behind_tls = {
        "EOF after the handshake": servers.hang_up,
        "no answer after the handshake": servers.stay_silent,
        "half an answer": servers.reply(200, "{", missing_bytes=50),
        "500": servers.reply(500, "[-]etcd failed"),
        "500 of etcd": servers.reply_with_status(500, "", "etcdserver: no leader"),
        "401": servers.reply_with_status(401, "Unauthorized", "Unauthorized"),
        "403": servers.reply_with_status(403, "Forbidden", "nodes is forbidden"),
        "503": servers.reply(503, "starting"),
    }
    handlers = {
        "connection refused": None,
        "EOF": servers.hang_up,
        "connection reset": servers.reset,
        "no answer": servers.stay_silent,
        "no TLS": servers.reply(400, "plain"),
        "another CA": servers.with_tls(other, servers.hang_up),
        "the client is refused": servers.with_tls(good, servers.hang_up, trusted_client=other),
        **{name: servers.with_tls(good, handle) for name, handle in behind_tls.items()},
    }
    return {
        **{name: (handle, good, good) for name, handle in handlers.items()},
        "an expired certificate": (servers.with_tls(expired, servers.hang_up), expired, good),
        "a missing certificate": (None, good, good.with_name("missing.pem")),
    }


@pytest.mark.parametrize(
    "build", [pytest.param(build_kubectl, id="kubectl"), pytest.param(build_etcdctl, id="etcdctl")]
)
def test_each_error_of_a_dead_cluster_is_an_answer(build, good):
    def ask(failure):
        handle, ca, login = failure
        with servers.serve(handle) as port:
            return run(build(port, ca, login))

    find_programs()
    failures = list_failures(good)
    with ThreadPoolExecutor(4) as pool:
        results = dict(zip(failures, pool.map(ask, failures.values()), strict=True))
    assert not [name for name, result in results.items() if result.ok]
    assert not {name: result.err for name, result in results.items() if has_failed_on_host(result)}


@pytest.mark.parametrize(
    "build", [pytest.param(build_kubectl, id="kubectl"), pytest.param(build_etcdctl, id="etcdctl")]
)
def test_a_client_without_memory_has_given_no_answer(build, good):
    with servers.serve(None) as port:
        command = build(port, good, good)
        result = run(replace(command, argv=(*WITHOUT_MEMORY, *command.argv)))
    assert has_failed_on_host(result)
    assert not result.is_unrecognised, "a crash cannot be ignored"
    assert describe_failure(result).startswith(("fatal error: ", "runtime"))


def test_an_error_that_is_not_declared_is_unrecognised(good):
    with servers.serve(servers.with_tls(good, servers.reply_with_status(422, "Invalid", "odd"))) as port:
        assert run(build_kubectl(port, good, good)).is_unrecognised


@pytest.mark.parametrize(
    ("wrapper", "has_failed"),
    [pytest.param((), False, id="with memory"), pytest.param(WITHOUT_MEMORY, True, id="without memory")],
)
def test_the_search_for_other_members_tells_a_closed_port_from_a_crash(wrapper, has_failed, good):
    with servers.serve(None) as port:
        *etcdctl, endpoint, _, _ = build_etcdctl(port, good, good).argv
        url = endpoint.removeprefix("--endpoints=")
        result = run(Command(("sh", "-c", outside_members.ASK_SCRIPT, "runbook", url, *wrapper, *etcdctl)))
    assert has_failed_on_host(result) is has_failed
    assert not outside_members.find_unrecognised_errors(result)


def test_a_panic_is_no_answer_whatever_error_it_quotes():
    refused = "dial tcp 127.0.0.1:2379: connect: connection refused"
    assert ETCDCTL_ANSWERS.include(2, f"Error: {refused}")
    assert not ETCDCTL_ANSWERS.include(2, f"panic: {refused}\ngoroutine 1 [running]:")
