"""What is told of a container's log: the lines that say why it ended, few, short, and without secrets."""

import json
import os
import subprocess
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from runbook.control_plane.supervisors.log_lines import MAX_LINE_LENGTH, MAX_LINES, find_reasons
from runbook.control_plane.supervisors.static_pods.container_logs import describe_exits, describe_last_exit
from runbook.control_plane.supervisors.static_pods.scripts import LAST_WORDS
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
        pytest.param([], [], id="an empty log"),
        pytest.param(["one", "", "two", "three", "four"], ["two", "three", "four"], id="the last lines of plain text"),
        pytest.param([INFO, FATAL, INFO], ["fatal: discovery failed: cannot access it"], id="a fatal line"),
        pytest.param(
            [ERROR, FATAL, INFO],
            ["fatal: discovery failed: cannot access it", "error: setting up serving failed: bind: in use"],
            id="fatal before error",
        ),
        pytest.param([INFO, WARN], ["warn: failed to verify flags: --x is bad"], id="a warning alone"),
        pytest.param(
            [WARN, ERROR, INFO], ["error: setting up serving failed: bind: in use"], id="an error hides a warning"
        ),
        pytest.param([INFO, PANIC, "", *TRACE], [PANIC], id="a panic without its trace"),
        pytest.param(
            [INFO, ERROR, *[PANIC] * 5, *TRACE],
            [PANIC, "error: setting up serving failed: bind: in use"],
            id="a repeated panic before an error",
        ),
        pytest.param(
            ["flag provided but not defined: -no-such", *USAGE],
            ["flag provided but not defined: -no-such"],
            id="an unknown flag of etcd",
        ),
        pytest.param(
            ["Error: unknown flag: --no-such", *USAGE],
            ["Error: unknown flag: --no-such"],
            id="an unknown flag of Kubernetes",
        ),
        pytest.param(
            ["I0409 14:00:00.1 x.go:1] up", "F0409 14:00:01.0 x.go:2] no etcd"],
            ["F0409 14:00:01.0 x.go:2] no etcd"],
            id="a fatal line of klog",
        ),
        pytest.param(
            [f"E0409 14:00:0{i}.0 x.go:2] no {i}" for i in range(9)],
            [f"E0409 14:00:0{i}.0 x.go:2] no {i}" for i in (6, 7, 8)],
            id="the last errors of klog",
        ),
        pytest.param(['{"level":"fatal", torn'], ['{"level":"fatal", torn'], id="torn JSON"),
        pytest.param(
            ['{"level":"panic","msg":"no","cluster":7,"who":["a"]}'],
            ["panic: no (cluster 7, who ['a'])"],
            id="further fields of a JSON line",
        ),
    ],
)
def test_the_most_telling_lines_come_first(log: list[str], told: list[str]) -> None:
    assert find_reasons(log) == told


def print_inspection(code: int = 2, attempt: int = 4, **more: object) -> str:
    return json.dumps({"status": {"exitCode": code, "metadata": {"attempt": attempt}, **more}, "info": {"pid": 0}})


def print_last_words(*, inspection: str, log: str) -> str:
    return f"{inspection}\n----\n{log}"


def print_kept_log(*lines: str) -> str:
    return "\n---- kept\n" + "".join(f"{line}\n" for line in lines)


@pytest.mark.parametrize(
    "about",
    [
        pytest.param(print_inspection(reason="Error", message=""), id="error"),
        pytest.param(print_inspection(137, 1, reason="OOMKilled"), id="killed"),
        pytest.param(f"[{print_inspection(1, 0)}]", id="first start"),
        pytest.param(print_inspection(128, 3, reason="StartError", message="no such file"), id="not started"),
        pytest.param("", id="nothing"),
        pytest.param('{"status": {}}', id="no code"),
    ],
)
def test_the_last_exit_of_a_container_is_described_with_its_log_line(about: str) -> None:
    said = describe_last_exit("etcd", print_last_words(inspection=about, log=f"{PANIC}\n"))
    assert said.endswith(f": {PANIC}")
    golden(said)


def test_an_empty_log_is_told() -> None:
    golden(describe_last_exit("etcd", print_last_words(inspection=print_inspection(), log="")))


ENDPOINTS = (
    'time="2026-04-09T14:00:00+02:00" level=warning msg="runtime connect using default endpoints: '
    '[unix:///run/containerd/containerd.sock]. As the default settings are now deprecated, you should set the endpoint"'
)
GONE = 'time="2026-04-09T14:00:00Z" level=fatal msg="failed to try resolving symlinks in path \\"/0.log\\": lstat"'


@pytest.mark.parametrize(
    "log",
    [
        pytest.param([ENDPOINTS], id="empty"),
        pytest.param([ENDPOINTS, INFO], id="one line"),
        pytest.param([ENDPOINTS, GONE], id="gone"),
    ],
)
def test_what_crictl_says_of_itself_is_no_word_of_the_containers(log: list[str]) -> None:
    """Without an /etc/crictl.yaml, which kubeadm writes none of, it warns before each answer."""
    golden(describe_last_exit("etcd", print_last_words(inspection=print_inspection(), log="\n".join(log))))


def test_nothing_secret_is_told_of_the_log_or_of_the_environment() -> None:
    key = "-----BEGIN RSA PRIVATE KEY-----\nMIIEowIBAAKCAQEA\n-----END RSA PRIVATE KEY-----"
    log = f"panic: https://me:swordfish@10.0.1.10 said no\nerror: password=swordfish\n{key}\n{key}"
    about = json.dumps({**json.loads(print_inspection(reason="x password: swordfish")), "env": ["TOKEN=swordfish"]})
    said = describe_last_exit("etcd", print_last_words(inspection=about, log=log))
    assert "swordfish" not in said
    assert "MIIE" not in said
    assert "panic: https://me:•••@10.0.1.10 said no" in said


@given(st.text(), st.lists(st.text()))
def test_the_description_of_an_exit_is_always_one_short_printable_line(about: str, log: list[str]) -> None:
    said = describe_last_exit("etcd", print_last_words(inspection=about, log="\n".join([*log, "x" * 9999])))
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


@pytest.mark.parametrize("there", [pytest.param(True, id="with crictl"), pytest.param(False, id="without crictl")])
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


FATAL_WITH_SECRET = '{"level":"fatal","msg":"discovery failed","error":"password=swordfish"}'
EXITED = '{"status": {"exitCode": 1}}'


@pytest.mark.parametrize(
    ("said", "told"),
    [
        pytest.param("", True, id="no container"),
        pytest.param(
            print_last_words(inspection=EXITED, log='time="now" level=fatal msg="no such file"\n'),
            True,
            id="a container without a log",
        ),
        pytest.param(print_last_words(inspection=EXITED, log="panic: of now\n"), False, id="a container with its log"),
    ],
)
def test_the_log_that_was_kept_is_told_where_there_is_no_other(said: str, told: bool) -> None:
    found = describe_last_exit("etcd", said + print_kept_log(FATAL_WITH_SECRET))
    assert ("discovery failed" in found) == told
    assert "swordfish" not in found


def test_a_kept_log_without_a_fatal_error_is_not_reported() -> None:
    output = print_kept_log('{"level":"info","msg":"ready"}', 'E0409 14:03:00.000000 1 a.go:1] "a hiccup"')
    assert describe_last_exit("etcd", output) == ""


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
