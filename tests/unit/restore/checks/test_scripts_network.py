"""More of the checks' shell texts, run by a real ``sh``: what is around etcd on a host."""

import os
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from runbook.control_plane.checks.facts.host import API_URLS_SCRIPT
from runbook.control_plane.facts import peers
from runbook.hosts.programs.ports import REACH_SCRIPT
from runbook.plan.plan import Node
from runbook.plan.step import Result
from runbook.plan.time_limit import TIMED_OUT
from runbook.plan.timeouts import has_timed_out
from runbook.restore.checks.preflight import client_access, data_directory, distribution, host_locks
from tests.support.check_scripts import sh
from tests.support.golden import golden
from tests.support.kubeconfigs import kubeconfig


@pytest.fixture
def listening() -> Iterator[tuple[str, int]]:
    """A port that takes connections."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        yield server.getsockname()[:2]


@pytest.mark.slow
def test_open_refused_and_silent_ports_are_told_apart(listening: tuple[str, int]) -> None:
    with socket.create_server(("127.0.0.1", 0)) as gone:
        refused = gone.getsockname()[1]
    # a server that accepts nobody and whose queue is full: the kernel drops what comes, as a firewall would
    with socket.socket() as full, socket.socket() as listener, socket.socket() as two:
        full.bind(("127.0.0.1", 0))
        full.listen(0)
        silent = full.getsockname()[1]
        for filler in (listener, two):
            filler.setblocking(False)
            filler.connect_ex(("127.0.0.1", silent))
        ports = [str(p) for p in (listening[1], refused, silent)]
        result = sh(REACH_SCRIPT, "1", *(word for port in ports for word in ("127.0.0.1", port)))
    tried = peers.parse_connections(
        [Node("m1", "cp1", tuple(f"https://127.0.0.1:{port}" for port in ports), ())], result
    )
    assert result.ok
    assert [(bool(one.error), one.refused) for one in tried] == [(False, False), (True, True), (True, False)]
    golden(tried[2].error)


def test_what_a_host_says_of_a_port_is_in_english(monkeypatch: pytest.MonkeyPatch) -> None:
    """A dead cluster's ports are refused in the host's own tongue, and a host abroad must not block for that."""
    monkeypatch.setenv("LC_ALL", "de_DE.UTF-8")
    output = sh(f'bash() {{ echo "LC_ALL=$LC_ALL"; }}; timeout() {{ shift; "$@"; }}\n{REACH_SCRIPT}', "1", "h", "1")
    assert output.out == "0 h 1 LC_ALL=C\n"


def test_a_name_that_nobody_knows_is_no_answer() -> None:
    node = Node("m1", "cp1", ("https://no-such-host.invalid:2380",), ())
    (tried,) = peers.parse_connections([node], sh(REACH_SCRIPT, "2", "no-such-host.invalid", "2380"))
    assert tried.error
    assert not tried.refused


def test_a_host_without_bash_says_so(tmp_path: Path) -> None:
    completed = subprocess.run(
        ["/bin/sh", "-c", REACH_SCRIPT, "x", "1", "127.0.0.1", "1"],
        env={"PATH": str(tmp_path)},
        capture_output=True,
        text=True,
        check=False,
    )
    assert (completed.returncode, completed.stdout) == (0, "none\n")


@pytest.mark.slow
@pytest.mark.usefixtures("kubectl")
def test_the_api_server_urls_are_read_from_both_kubeconfigs(tmp_path: Path) -> None:
    (tmp_path / "kubelet.conf").write_text(kubeconfig({}, "https://api.internal:6443"))
    (tmp_path / "admin.conf").write_text(kubeconfig({}, "https://10.0.1.10:6443"))
    result = sh(API_URLS_SCRIPT, tmp_path / "kubelet.conf", tmp_path / "none", tmp_path / "admin.conf")
    assert result.ok
    assert result.out.split() == ["https://api.internal:6443", "https://10.0.1.10:6443"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("words", "kind"),
    [
        (("snapshot", "save", "/x.db"), "save"),
        (("--endpoints=https://a", "snapshot", "restore", "x.db"), "restore"),
        (("upgrade", "apply", "v1.34.3"), "upgrade"),
        (("upgrade", "node"), "upgrade"),
        (("upgrade", "plan"), ""),
        (("defrag",), "defrag"),
        (("snapshot", "restore", "--help"), ""),
        (("endpoint", "status"), ""),
    ],
)
def test_running_etcdctl_and_kubeadm_jobs_are_reported_without_their_arguments(
    words: tuple[str, ...], kind: str
) -> None:
    program = "kubeadm" if "upgrade" in words else "etcdctl"
    argv = [f"/usr/bin/{program}", "-c", "import time; time.sleep(30)", *words, "--password=s3cret *"]
    process = subprocess.Popen(argv, executable=sys.executable, stdin=subprocess.DEVNULL)
    try:
        result = sh(host_locks.RUNNING_JOBS_SCRIPT)
    finally:
        process.kill()
        process.wait()
    mine = [line for line in result.out.splitlines() if line.endswith(f" {process.pid}")]
    assert result.ok
    assert mine == ([f"{kind} {process.pid}"] if kind else [])
    assert "s3cret" not in result.out + result.err


@pytest.mark.slow
def test_a_process_that_only_has_etcdctl_among_its_arguments_is_not_reported_as_a_job() -> None:
    argv = [sys.executable, "-c", "import time; time.sleep(30)", "etcdctl", "snapshot", "save"]
    process = subprocess.Popen(argv, stdin=subprocess.DEVNULL)
    try:
        assert f" {process.pid}" not in sh(host_locks.RUNNING_JOBS_SCRIPT).out
    finally:
        process.kill()
        process.wait()


def test_the_distribution_script_lists_the_static_pods_and_marker_files_that_exist(tmp_path: Path) -> None:
    (tmp_path / "kube-apiserver.yaml").touch()
    (tmp_path / "sign").mkdir()
    result = sh(distribution.SIGNS_SCRIPT, tmp_path, tmp_path / "sign", tmp_path / "none")
    assert result.ok
    lines = result.out.splitlines()
    assert "pod kube-apiserver" in lines
    assert "pod etcd" not in lines
    assert distribution.find_refusal(result.out) is not None, "nothing in it names this host's etcd"
    assert f"sign {tmp_path / 'sign'}" in lines
    assert f"sign {tmp_path / 'none'}" not in lines


@pytest.mark.slow
def test_the_owner_script_prints_the_owner_mode_and_selinux_label_of_the_data_directory(tmp_path: Path) -> None:
    data = tmp_path / "etcd"
    assert sh(data_directory.OWNER_SCRIPT, data).out == ""
    (data / "member").mkdir(parents=True)
    data.chmod(0o750)
    (data / "member").chmod(0o700)
    os.chown(data / "member", 2379, 2380)
    lines = sh(data_directory.OWNER_SCRIPT, data).out.splitlines()
    assert lines[:2] == ["owner 0 0 750", "member 2379 2380 700"]
    tools = tmp_path / "bin"
    tools.mkdir()
    (tools / "selinuxenabled").write_text("#!/bin/sh\nexit 0\n")
    (tools / "selinuxenabled").chmod(0o755)
    assert any(
        line.startswith("label ") for line in sh(data_directory.OWNER_SCRIPT, data, path=str(tools)).out.splitlines()
    )


@pytest.mark.parametrize(
    ("line", "verdict", "why"),
    [
        ("accepted /a.crt ", "accepted", ""),
        ("silent /a.crt ", "silent", ""),
        (
            "refused /a.crt 40A7:error:0A:SSL routines:ssl3_read_bytes:sslv3 alert bad certificate:../x.c:1601",
            "refused",
            "bad certificate",
        ),
        (
            "refused /a.crt verify error:num=19:self-signed certificate in certificate chain",
            "refused",
            "self-signed certificate in certificate chain",
        ),
        (
            "unusable /a.crt 00:error:05800074:x509 certificate routines:X509_check_private_key:key values mismatch",
            "unusable",
            "mismatch",
        ),
        ("unusable /a.crt Could not open file or uri from /a.key", "unusable", "Could not open file or uri"),
    ],
)
def test_the_verdict_of_a_tls_handshake_with_etcd_is_parsed(line: str, verdict: str, why: str) -> None:
    (tried,) = client_access.parse_handshakes(Result(0, f"{line}\n"))
    assert (tried.verdict, tried.certificate, tried.why) == (verdict, "/a.crt", why)


@pytest.mark.slow
def test_a_real_openssl_tells_unusable_certificates_from_a_silent_server(tmp_path: Path) -> None:
    """A pair that is not there, a pair that does not match, and nobody who listens."""
    for name in ("a", "b"):
        new = [
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:P-256",
            "-nodes",
            "-days",
            "9",
        ]
        files = [
            "-keyout",
            str(tmp_path / f"{name}.key"),
            "-out",
            str(tmp_path / f"{name}.crt"),
            "-subj",
            f"/CN={name}",
        ]
        subprocess.run([*new, *files], check=True, capture_output=True)
    a, b = (str(tmp_path / name) for name in ("a", "b"))
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    words = (
        f"127.0.0.1:{port}",
        f"{a}.crt",
        "2",
        f"{a}.crt",
        f"{b}.key",
        "/none.crt",
        "/none.key",
        f"{a}.crt",
        f"{a}.key",
    )
    result = sh(client_access.TRY_CERTIFICATES_SCRIPT, *words, "--", "true")
    assert [t.verdict for t in client_access.parse_handshakes(result)] == ["unusable", "unusable", "silent"]
    assert result.code == 0
    with socket.create_server(("127.0.0.1", 0)) as mute:
        late = sh(
            client_access.TRY_CERTIFICATES_SCRIPT,
            f"127.0.0.1:{mute.getsockname()[1]}",
            f"{a}.crt",
            "1",
            *words[-2:],
            "--",
            "true",
        )
    assert has_timed_out(late), "so it is asked again"
    assert late.code != TIMED_OUT, "an etcd without a quorum is silent, which is no check that ran out of time"
