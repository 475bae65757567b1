"""What is told of a container's log: the lines that say why it ended, few, short, and without secrets."""

from __future__ import annotations

import json
import os
import subprocess
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from runbook.supervisors.log_lines import MAX_LINE_LENGTH, MAX_LINES, find_reasons
from runbook.supervisors.static_pods.container_logs import describe_exits, describe_last_exit
from runbook.supervisors.static_pods.scripts import LAST_WORDS
from tests.support.golden import golden

INFO = '{"level":"info","ts":"2026-04-09T14:00:00Z","caller":"embed/etcd.go:1","msg":"closing etcd server"}'
WARN = '{"level":"warn","ts":"t","caller":"etcdmain/etcd.go:75","msg":"failed to verify flags","error":"--x is bad"}'
ERROR = '{"level":"error","ts":"t","caller":"c","msg":"setting up serving failed","error":"bind: in use"}'
FATAL = '{"level":"fatal","ts":"t","msg":"discovery failed","error":"cannot access it","stacktrace":"a\\n\\tb.go:1"}'
PANIC = "panic: failed to update; member unknown"
TRACE = ["goroutine 1 [running]:", "go.uber.org/zap/zapcore.CheckWriteAction.OnWrite(...)", "\t/go/zap/entry.go:196"]
USAGE = ["Usage:", "  etcd [OPTIONS]", *(f"    --flag-{i} a flag" for i in range(20))]


@pytest.mark.parametrize(
    ("log", "told"),
    [
        ([], []),
        (["one", "", "two", "three", "four"], ["two", "three", "four"]),
        ([INFO, FATAL, INFO], ["fatal: discovery failed: cannot access it"]),
        (
            [ERROR, FATAL, INFO],
            ["fatal: discovery failed: cannot access it", "error: setting up serving failed: bind: in use"],
        ),
        ([INFO, WARN], ["warn: failed to verify flags: --x is bad"]),
        ([WARN, ERROR, INFO], ["error: setting up serving failed: bind: in use"]),
        ([INFO, PANIC, "", *TRACE], [PANIC]),
        ([INFO, ERROR, *[PANIC] * 5, *TRACE], [PANIC, "error: setting up serving failed: bind: in use"]),
        (["flag provided but not defined: -no-such", *USAGE], ["flag provided but not defined: -no-such"]),
        (["Error: unknown flag: --no-such", *USAGE], ["Error: unknown flag: --no-such"]),
        (["I0409 14:00:00.1 x.go:1] up", "F0409 14:00:01.0 x.go:2] no etcd"], ["F0409 14:00:01.0 x.go:2] no etcd"]),
        (
            [f"E0409 14:00:0{i}.0 x.go:2] no {i}" for i in range(9)],
            [f"E0409 14:00:0{i}.0 x.go:2] no {i}" for i in (6, 7, 8)],
        ),
        (['{"level":"fatal", torn'], ['{"level":"fatal", torn']),
        (['{"level":"panic","msg":"no","cluster":7,"who":["a"]}'], ["panic: no (cluster 7, who ['a'])"]),
    ],
)
def test_the_most_telling_lines_come_first(log: list[str], told: list[str]) -> None:
    assert find_reasons(log) == told


def inspect(code: int = 2, attempt: int = 4, **more: object) -> str:
    return json.dumps({"status": {"exitCode": code, "metadata": {"attempt": attempt}, **more}, "info": {"pid": 0}})


@pytest.mark.parametrize(
    "about",
    [
        inspect(reason="Error", message=""),
        inspect(137, 1, reason="OOMKilled"),
        f"[{inspect(1, 0)}]",
        inspect(128, 3, reason="StartError", message="no such file"),
        "",
        '{"status": {}}',
    ],
    ids=["error", "killed", "first start", "not started", "nothing", "no code"],
)
def test_the_last_exit_of_a_container_is_described_with_its_log_line(about: str) -> None:
    said = describe_last_exit("etcd", f"{about}\n----\n{PANIC}\n")
    assert said.endswith(f": {PANIC}")
    golden(said)


def test_an_empty_log_is_told() -> None:
    golden(describe_last_exit("etcd", f"{inspect()}\n----\n"))


ENDPOINTS = (
    'time="2026-04-09T14:00:00+02:00" level=warning msg="runtime connect using default endpoints: '
    '[unix:///run/containerd/containerd.sock]. As the default settings are now deprecated, you should set the endpoint"'
)
GONE = 'time="2026-04-09T14:00:00Z" level=fatal msg="failed to try resolving symlinks in path \\"/0.log\\": lstat"'


@pytest.mark.parametrize(
    "log",
    [
        [ENDPOINTS],
        [ENDPOINTS, INFO],
        [ENDPOINTS, GONE],
    ],
    ids=["empty", "one line", "gone"],
)
def test_what_crictl_says_of_itself_is_no_word_of_the_containers(log: list[str]) -> None:
    """Without an /etc/crictl.yaml, which kubeadm writes none of, it warns before each answer."""
    golden(describe_last_exit("etcd", f"{inspect()}\n----\n" + "\n".join(log)))


def test_nothing_secret_is_told_of_the_log_or_of_the_environment() -> None:
    key = "-----BEGIN RSA PRIVATE KEY-----\nMIIEowIBAAKCAQEA\n-----END RSA PRIVATE KEY-----"
    log = f"panic: https://me:swordfish@10.0.1.10 said no\nerror: password=swordfish\n{key}\n{key}"
    about = json.dumps({**json.loads(inspect(reason="x password: swordfish")), "env": ["TOKEN=swordfish"]})
    said = describe_last_exit("etcd", f"{about}\n----\n{log}")
    assert "swordfish" not in said
    assert "MIIE" not in said
    assert "panic: https://me:•••@10.0.1.10 said no" in said


@given(st.text(), st.lists(st.text()))
def test_the_description_of_an_exit_is_always_one_short_printable_line(about: str, log: list[str]) -> None:
    said = describe_last_exit("etcd", f"{about}\n----\n" + "\n".join([*log, "x" * 9999]))
    assert said.isprintable()
    assert len(said) < (MAX_LINES + 2) * (MAX_LINE_LENGTH + 20) + 200


CRICTL = r"""#!/bin/sh
echo "$*" >> "${0%/*}/log"
case $1 in
  ps) echo new; echo old ;;
  inspect) echo '{"status": {"exitCode": 2}}' ;;
  logs) for i in 1 2 3 4 5 6 7 8 9; do printf '%09999d\n' $i >&2; done; echo "panic: at last" >&2 ;;
esac
"""


@pytest.mark.parametrize("there", [True, False])
def test_only_the_newest_container_is_inspected_and_its_log_is_bounded(tmp_path: Path, there: bool) -> None:
    if there:
        (tmp_path / "crictl").write_text(CRICTL)
        (tmp_path / "crictl").chmod(0o755)
    env = {"PATH": f"{tmp_path}:/usr/bin:/bin"}
    done = subprocess.run(
        ["sh", "-c", LAST_WORDS, "runbook", "etcd", str(tmp_path / "logs")],
        env=env,
        capture_output=True,
        text=True,
        check=False,
    )
    said = describe_last_exit("etcd", done.stdout)
    if not there:
        assert said == ""
        return
    assert "panic: at last" in said
    assert len(done.stdout) < 70_000
    assert [line.split()[-1] for line in (tmp_path / "log").read_text().splitlines()][1:] == ["new", "new"]


FATAL = '{"level":"fatal","msg":"discovery failed","error":"password=swordfish"}'


@pytest.mark.parametrize(
    ("said", "told"),
    [
        ("", True),
        ('{"status": {"exitCode": 1}}\n----\ntime="now" level=fatal msg="no such file"\n', True),
        ('{"status": {"exitCode": 1}}\n----\npanic: of now\n', False),
    ],
    ids=["no container", "a container without a log", "a container with its log"],
)
def test_the_log_that_was_kept_is_told_where_there_is_no_other(said: str, told: bool) -> None:
    found = describe_last_exit("etcd", f"{said}\n---- kept\n{FATAL}\n")
    assert ("discovery failed" in found) == told
    assert "swordfish" not in found


def test_a_kept_log_without_a_fatal_error_is_not_reported() -> None:
    assert (
        describe_last_exit(
            "etcd", '\n---- kept\n{"level":"info","msg":"ready"}\nE0409 14:03:00.000000 1 a.go:1] "a hiccup"\n'
        )
        == ""
    )


def test_the_newest_kept_log_is_read(tmp_path: Path) -> None:
    (tmp_path / "logs").mkdir()
    for number, name in enumerate(("etcd.1-1.log", "etcd.1-2.log", "kube-apiserver.1-3.log")):
        path = tmp_path / "logs" / name
        path.write_text(f"panic: {name}\n")
        os.utime(path, (number, number))
    argv = ["sh", "-c", LAST_WORDS, "runbook", "etcd", str(tmp_path / "logs")]
    done = subprocess.run(argv, env={"PATH": "/usr/bin:/bin"}, capture_output=True, text=True, check=False)
    assert "panic: etcd.1-2.log" in describe_last_exit("etcd", done.stdout)
    assert "etcd.1-1.log" not in describe_last_exit("etcd", done.stdout)


def print_exited_container(name: str, log: str) -> str:
    return f"---- container\n{json.dumps({'status': {'exitCode': 1, 'metadata': {'name': name}}})}\n----\n{log}\n"


def test_the_last_exit_of_each_additional_container_is_described() -> None:
    exits = [("kube-vip", "no ens192"), ("etcd", "skipped"), ("haproxy", "no backend"), ("kube-vip", "older")]
    output = "\n".join(print_exited_container(name, log) for name, log in exits)
    described = describe_exits(output, skipped_names=["etcd"])
    assert [log for _, log in exits if log in described] == ["no ens192", "no backend"]
