"""A plan's own command under the wrapper, in a real shell, without SSH."""

import os
import subprocess
import time

import pytest

from runbook.hosts.remote_script import GuardedScripts
from runbook.plan.step import Command
from runbook.plan.step_output import GAP, KEPT_BYTES
from runbook.plan.transport import Claim
from tests.support.script_host import TOOLS, ScriptHost

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not TOOLS, reason="needs util-linux and coreutils")]
DEAF_CHILD = "(trap '' TERM; exec sleep 60 >alive) & echo began; wait"


@pytest.fixture
def host(tmp_path, monkeypatch):
    host = ScriptHost(tmp_path, ["/bin/sh"])
    monkeypatch.setattr("runbook.hosts.remote_script.HOST_LOCK_PATH", str(host.lock))
    os.mkfifo(host.dir / "alive")
    return host


def start(host, text, timeout=60):
    command = Command(("sh", "-c", text), timeout, on_output=print, stop_file="stop")
    return host.start(GuardedScripts(str(host.dir), "run", Claim(2)).run("nonce", "key", "{}", command))


def result_of(host, process):
    process.communicate(timeout=40)
    return int((host.dir / "commands/key.rc").read_text()), (host.dir / "commands/key.err").read_text()


def test_an_output_within_the_limit_is_whole_and_an_old_stop_file_counts_for_nothing(host):
    (host.dir / "stop").write_text("2\n")
    whole = "".join(f"{number}\n" for number in range(1, 40001))
    assert result_of(host, start(host, "seq 40000; echo e >&2; exit 3")) == (3, f"{whole}e\n")


def test_a_long_output_is_bounded_while_it_is_written(host):
    code, output = result_of(host, start(host, "seq 1000000; du -sk commands 2>/dev/null | cut -f1"))
    beginning, end = output.split(GAP)
    assert (code, beginning[:4], end.split()[-2]) == (0, "1\n2\n", "1000000")
    assert len(beginning) == len(end) == KEPT_BYTES
    assert int(end.split()[-1]) < 1300


def test_a_later_engine_ends_the_whole_group_and_nothing_else(host):
    bystander = "setsid sh -c 'timeout 60 cat wake >/dev/null; echo yes >survived' &"
    for name in ("wake", "survived"):
        os.mkfifo(host.dir / name)
    process = start(host, f"{bystander} {DEAF_CHILD}")
    with (host.dir / "alive").open() as alive:
        assert b"began\n" in process.stdout, "a heartbeat brings the output"
        (host.dir / "stop").write_text("3\n")
        assert result_of(host, process) in ((143, "began\n"), (124, "began\n"))  # GNU's timeout, and that of uutils
        assert_closes(alive)
    subprocess.run(["sh", "-c", ": >wake; grep -q yes survived"], cwd=host.dir, timeout=20, check=True)


def test_the_time_limit_ends_the_whole_group(host):
    process = start(host, DEAF_CHILD, timeout=2)
    with (host.dir / "alive").open() as alive:
        assert result_of(host, process) == (124, "began\n")
        assert_closes(alive)


def assert_closes(pipe):
    started_at = time.monotonic()
    pipe.read()
    assert time.monotonic() - started_at < 10
