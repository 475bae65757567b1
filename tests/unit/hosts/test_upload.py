"""A program behind three pipes, with a shell in the place of ``ssh``: what comes, what breaks, what is left behind."""

import errno
import json
import os
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from runbook.hosts import ssh_channel
from runbook.hosts.address import Address
from runbook.hosts.connection import Link
from runbook.hosts.login_errors import Retry, Unreachable
from runbook.hosts.session import ExitedEarly, HostLost, HostSilent
from runbook.hosts.ssh_upload import DirectSession, SshNotStarted
from runbook.hosts.upload import Delivery, deliver_in_subprocess
from runbook.plan.states import ProbeVerdict, answer_for_failure
from runbook.plan.step import Result
from runbook.plan.transport import Claim
from runbook.plan.trouble import HostFailureCause
from tests.support.golden_errors import raises_golden
from tests.support.patience import scale_seconds

pytestmark = pytest.mark.slow

WORD = "ab" * 16
FRAME = f"frame() {{ printf '\\n{WORD} %s %s\\n' $1 $2; printf '\\n{WORD} %s %s\\n' $1 $2 >&2; }}; "
Opener = Callable[..., DirectSession]


@pytest.fixture
def link() -> Link:
    return Link(Address("m1", "m1", connect_timeout=0.5))


@pytest.fixture
def opened(link: Link) -> Iterator[Opener]:
    """Opens pipes to shells; in the end none of them runs, and the link knows of none."""
    made: list[DirectSession] = []

    def make(text: str, *, began: bool = False) -> DirectSession:
        event = threading.Event()
        if began:
            event.set()
        made.append(DirectSession(link, ["sh", "-c", FRAME + text], WORD, 1000, event))
        return made[-1]

    yield make
    for one in made:
        assert one._channel.process.returncode is not None
    assert link._child_processes == []


def test_answers_come_framed_and_the_end_has_its_code(opened: Opener) -> None:
    with opened("echo noise; frame start 0; read x; echo $x; echo err >&2; frame end 7; exit 3") as session:
        assert session.next_frame(60).name == "start"
        session.send_script(b"hello\n")
        frame = session.next_frame(60)
        assert frame.name == "end"
        assert frame.code == "7"
        assert frame.out == b"hello\n"
        assert frame.err == b"err\n"
        with pytest.raises(ExitedEarly) as ended:
            session.next_frame(60)
        assert ended.value.code == 3


@pytest.fixture
def file(tmp_path: Path) -> Path:
    path = tmp_path / "file"
    path.write_bytes(os.urandom(5_000_000))
    return path


@pytest.mark.parametrize("trouble", ["none", "no splice", "small pipe", "slow reader"])
def test_a_file_arrives_whole(
    opened: Opener, link: Link, file: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, trouble: str
) -> None:
    if trouble == "no splice":
        calls = iter([0, 1])
        splice = os.splice

        def splice_once(*args: int, **flags: int) -> int:
            if next(calls):
                raise OSError(errno.EINVAL, "no pages here")
            return splice(*args, **flags)

        monkeypatch.setattr(os, "splice", splice_once)
    if trouble == "small pipe":
        monkeypatch.setattr(ssh_channel, "_F_SETPIPE_SZ", 99999)  # the kernel refuses that command
    reader = "sleep 0.3; cat" if trouble == "slow reader" else "cat"
    with opened(f"frame start 0; {reader} >{tmp_path}/copy; frame end 0") as session, file.open("rb", 0) as source:
        session.next_frame(60)
        assert session.send_file(source, 5_000_000, 5)
        session.close_input()
        assert session.next_frame(60).name == "end"
    assert (tmp_path / "copy").read_bytes() == file.read_bytes()
    assert link.upload.sent == 5_000_000


def test_a_file_that_is_shorter_than_announced_is_an_error(opened: Opener, file: Path) -> None:
    with opened("frame start 0; cat >/dev/null") as session, file.open("rb", 0) as source:
        session.next_frame(60)
        with pytest.raises(EOFError):
            session.send_file(source, 5_000_001, 5)


def test_a_program_that_takes_nothing_and_one_that_has_ended(opened: Opener, file: Path) -> None:
    with opened("frame start 0; sleep 60") as session, file.open("rb", 0) as source:
        session.next_frame(60)
        with raises_golden(HostSilent):
            session.send_file(source, 5_000_000, 0.5)
        with raises_golden(HostSilent):
            session.next_frame(0.2)
    with opened("frame start 0; exec <&-; sleep 0.2; frame end 1") as session, file.open("rb", 0) as source:
        session.next_frame(60)
        assert not session.send_file(source, 5_000_000, 5)
        assert session.next_frame(60).code == "1", "the answer is still heard"


@pytest.mark.parametrize(
    "text",
    [
        pytest.param("echo no >&2; exit 255", id="ssh fails"),
        pytest.param("exit 1", id="exits silently"),
        pytest.param("kill -9 $$", id="is killed"),
        pytest.param("sleep 60", id="hangs"),
        pytest.param("exec >&- 2>&-; sleep 1", id="closes its output"),
    ],
)
def test_a_session_that_never_began_is_reported_as_not_started(opened: Opener, text: str) -> None:
    with opened(text) as session:
        session.send_script(b"script")
        with pytest.raises(SshNotStarted):
            session.next_frame(0.2)


def test_a_missing_ssh_program_is_reported_as_not_started(link: Link) -> None:
    with (
        pytest.raises(SshNotStarted, match="No such file"),
        DirectSession(link, ["/none/ssh"], WORD, 9, threading.Event()),
    ):
        pass


@pytest.mark.parametrize(
    ("said", "again"),
    [
        pytest.param("Connection refused", Retry.LATER, id="connection refused"),
        pytest.param("Host key verification failed.", Retry.NEVER, id="host key rejected"),
        pytest.param("root@m1: Permission denied (publickey).", Retry.NEVER, id="login refused"),
    ],
)
def test_a_failed_session_is_retried_unless_the_login_was_refused(opened: Opener, said: str, again: Retry) -> None:
    with pytest.raises(Unreachable, match="m1") as error, opened(f"echo '{said}' >&2; exit 255", began=True) as session:
        session.next_frame(60)
    assert error.value.retry is again
    assert said.rstrip(".") in str(error.value)


def test_a_broken_connection_and_a_dropped_link_are_reported_as_a_lost_host(opened: Opener, link: Link) -> None:
    with opened("frame start 0; echo 'Timeout, server m1 not responding.' >&2; exit 255") as session:
        session.next_frame(60)
        with pytest.raises(HostLost, match="not responding"):
            session.next_frame(60)
    with opened("frame start 0; exec sleep 60") as session:
        session.next_frame(60)
        timer = threading.Timer(0.2, link.drop)
        timer.start()
        with pytest.raises(HostLost) as lost:
            session.next_frame(30)
        assert not isinstance(lost.value, HostSilent), "it has not waited until its time was over"


def test_an_exception_ends_the_session_without_signalling_the_end_of_input(opened: Opener, tmp_path: Path) -> None:
    session = opened(f"frame start 0; cat; touch {tmp_path}/seen")
    session.__enter__().next_frame(60)
    session.__exit__(ValueError, ValueError(), None)
    time.sleep(0.1)
    assert not (tmp_path / "seen").exists(), "it did not see the end of its input as if all had come"


def test_the_upload_process_has_its_own_session_so_that_ctrl_c_does_not_reach_it(opened: Opener) -> None:
    with opened("ps -o sid= -p $$; frame start 0; cat") as session:
        session.next_frame(60)
        shown = subprocess.run(
            ["ps", "-o", "sid=", "-p", str(session._channel.process.pid)], capture_output=True, text=True, check=True
        )
        assert int(shown.stdout) == session._channel.process.pid


def build_delivery(link: Link, file: Path) -> Delivery:
    return Delivery(
        target=link.address,
        dest="/x",
        sha256="0" * 64,
        mode=0o600,
        timeout=5.0,
        run_dir="/run-dir",
        run_id="run",
        claim=Claim(1),
        key="StageSnapshot.do.1.0.0",
        intent="{}",
        path=str(file),
    )


def test_why_a_host_was_not_reached_comes_back_from_the_upload_process(file: Path, tmp_path: Path) -> None:
    link = Link(Address("m1", "127.0.0.1", port=1, connect_timeout=0.5, known_hosts_file=str(tmp_path / "known")))
    what = build_delivery(link, file)
    answer = answer_for_failure(deliver_in_subprocess(link, what, threading.Event()))
    assert answer.verdict is ProbeVerdict.UNKNOWN
    assert [reason.code for reason in answer.reasons] == [HostFailureCause.KEY_UNKNOWN]


def build_progress_line(*, sent: int, size: int, resumed_from: int = 0) -> str:
    return json.dumps([sent, size, resumed_from])


def build_result_line(*, code: int) -> str:
    return json.dumps({"code": code, "out": "", "err": "", "seconds": 1.0, "trouble": None})


SENDER = """#!/bin/sh
read -r task
echo '{progress}'
until [ -e {go} ]; do sleep 0.05; done
{last}
"""


@pytest.mark.parametrize(
    ("last", "known"),
    [
        pytest.param(f"echo '{build_result_line(code=0)}'", True, id="result"),
        pytest.param("printf '[6, 1'", False, id="cut off"),
        pytest.param("exit 1", False, id="killed"),
    ],
)
def test_the_upload_process_tells_how_far_it_is(
    link: Link, file: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, last: str, known: bool
) -> None:
    program = tmp_path / "python"
    program.write_text(SENDER.format(progress=build_progress_line(sent=5, size=10), go=tmp_path / "go", last=last))
    program.chmod(0o700)
    monkeypatch.setattr(sys, "executable", str(program))
    results: list[Result] = []
    sending = threading.Thread(
        target=lambda: results.append(deliver_in_subprocess(link, build_delivery(link, file), threading.Event()))
    )
    sending.start()
    until = time.monotonic() + scale_seconds(10)
    while (link.upload.sent, link.upload.size) != (5, 10):
        assert time.monotonic() < until
        time.sleep(0.02)
    (tmp_path / "go").touch()
    sending.join(scale_seconds(10))
    assert results[0].ok is known
    assert results[0].unknown is not known
    assert link.upload.size == 0
