"""The scripts that run on the hosts, in real local shells, without SSH."""

import contextlib
import fcntl
import functools
import hashlib
import os
import re
import secrets
import shlex
import shutil
import signal
import stat
import subprocess
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from runbook.base.redaction import Secret
from runbook.hosts import remote_script
from runbook.hosts import scripts as texts
from runbook.plan.step import Command
from runbook.plan.transport import Claim
from runbook.restore import scripts
from tests.support.examples import examples
from tests.support.golden import golden
from tests.support.golden_errors import raises_golden
from tests.support.script_host import TOOLS, ScriptHost, end, pieces
from tests.support.waits import set_waits

FULL = [[path] for name in ("dash", "bash") if (path := shutil.which(name))]
# BusyBox prefers its own applets, and its flock knows no -w: such a host can be asked, but not changed
SHELLS = FULL + [[path, "sh"] for name in ("busybox",) if (path := shutil.which(name))]
pytestmark = pytest.mark.skipif(not TOOLS, reason="needs util-linux and coreutils")


@pytest.fixture(params=FULL, ids=lambda s: Path(s[0]).name)
def shell(request: pytest.FixtureRequest) -> list[str]:
    found: list[str] = request.param
    return found


@pytest.fixture
def host(tmp_path: Path, shell: list[str], monkeypatch: pytest.MonkeyPatch) -> Iterator[ScriptHost]:
    made = ScriptHost(tmp_path, shell)
    monkeypatch.setattr(remote_script, "HOST_LOCK_PATH", str(made.lock))
    yield made
    # whatever a test left running holds the flock; ask it, and not a list of processes, for its end
    subprocess.run(["flock", "-w", "30", str(made.dir / "lock"), "true"] if made.dir.exists() else ["true"], check=True)


words = st.text(st.characters(blacklist_characters="\0", blacklist_categories=()), max_size=30) | st.binary(
    max_size=30
).map(lambda b: os.fsdecode(b.replace(b"\0", b"")))
argvs = st.lists(words.filter(lambda w: _is_encodable(w)), max_size=6)


@functools.cache
def _has_uutils() -> bool:
    return b"uutils" in subprocess.run(["timeout", "--version"], capture_output=True, check=False).stdout


def _is_encodable(word: str) -> bool:
    """The timeout of uutils refuses words that are not UTF-8. Words from a plan or from a host's answer are."""
    try:
        word.encode(errors="strict" if _has_uutils() else "surrogateescape")
    except UnicodeEncodeError:
        return False
    return True


def build_printf_output(argv: list[str]) -> bytes:
    return b"".join(os.fsencode(w) + b"\0" for w in ["x", *argv])


# --- asking ---------------------------------------------------------------------------------------------------------


@settings(max_examples=examples(60), deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(argv=argvs)
@pytest.mark.parametrize("shell", SHELLS, ids=lambda s: Path(s[0]).name)
def test_any_words_reach_a_question_unchanged(shell: list[str], argv: list[str]) -> None:
    nonce = secrets.token_hex(16)
    command = Command(("/usr/bin/printf", "%s\\0", "x", *argv), changes=False)
    done = subprocess.run(
        [*shell, "-s"],
        input=remote_script.query_script(nonce, [command, command]),
        capture_output=True,
        check=True,
        timeout=30,
    )
    answers = pieces(nonce, done.stdout, done.stderr)[1:]
    assert [(o.code, o.body, e.body) for o, e in answers] == [("0", build_printf_output(argv), b"")] * 2


@pytest.mark.parametrize("shell", SHELLS, ids=lambda s: Path(s[0]).name)
@pytest.mark.slow
def test_each_answer_has_its_own_output_errors_and_code(host: ScriptHost, shell: list[str]) -> None:
    nonce = secrets.token_hex(16)
    asks = [
        Command(("sh", "-c", "printf out; printf err >&2; exit 7"), changes=False),
        Command(("sh", "-c", "cat; readlink /proc/self/fd/0"), changes=False),
        Command(("no-such-program",), changes=False),
        Command(("sleep", "20"), timeout=1, changes=False),
        Command(("sh", "-c", "kill -9 $$"), changes=False),
        Command(("sh", "-c", "umask; echo $LC_ALL; echo $PATH"), changes=False),
    ]
    answers = host.run(nonce, remote_script.query_script(nonce, asks))[1:]
    assert [o.name for o, _ in answers] == list("012345")
    # Only some builds of BusyBox prefer their own programs to those on PATH.
    own = b"BusyBox" in subprocess.run([*shell, "-c", "timeout --help 2>&1"], capture_output=True, check=False).stdout
    expired = "143" if own else "124"
    assert [o.code for o, _ in answers] == ["7", "0", "127", expired, "137", "0"]
    assert answers[0][0].body == b"out"
    assert answers[0][1].body == b"err"
    assert answers[1][0].body == b"/dev/null\n"
    mask, locale, path = answers[5][0].body.decode().splitlines()
    assert mask == "0077"
    assert locale == "C"
    assert path.endswith(":/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")


@pytest.mark.parametrize("shell", SHELLS, ids=lambda s: Path(s[0]).name)
def test_parallel_questions_run_at_once_and_answer_in_order(host: ScriptHost, shell: list[str]) -> None:
    """Each command waits for the next one, so none would end if they ran in turn."""
    text = 'until [ -e "$1" ]; do sleep 0.05; done; printf "out.$0.\\n\\n"; printf "err.$0" >&2; touch "$2"; exit $0'
    marks = [str(host.root / name) for name in "abc"] + ["/"]
    asks = [
        Command(("sh", "-c", text, str(n), marks[n + 1], marks[n]), changes=False, parallel=n > 0) for n in range(3)
    ]
    nonce = secrets.token_hex(16)
    answers = host.run(nonce, remote_script.query_script(nonce, asks))[1:]
    assert [(o.name, o.code, o.body, e.body) for o, e in answers] == [
        (str(n), str(n), b"out.%d.\n\n" % n, b"err.%d" % n) for n in range(3)
    ]


def test_a_question_writes_no_file(host: ScriptHost) -> None:
    nonce = secrets.token_hex(16)
    before = sorted(host.root.rglob("*"))
    host.run(nonce, remote_script.query_script(nonce, [Command(("true",), changes=False)]))
    assert sorted(host.root.rglob("*")) == before


@settings(max_examples=examples(40), deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(data=st.data())
def test_a_script_cut_off_anywhere_does_nothing(tmp_path: Path, data: st.DataObject) -> None:
    shell = data.draw(st.sampled_from(SHELLS))
    room = tmp_path / secrets.token_hex(8)
    room.mkdir()
    touch = Command(("touch", str(room / "a"), str(room / "b")))
    guarded = remote_script.GuardedScripts(str(room), "r", Claim(1))
    nonce = "cd" * 16
    script = data.draw(
        st.sampled_from(
            [
                remote_script.query_script(nonce, [touch]),
                remote_script.bare_script(nonce, touch),
                guarded.run(nonce, "k", "{}", touch),
                guarded.settle(nonce, 1),
            ]
        )
    )
    length = data.draw(st.integers(0, len(script) - 3))
    subprocess.run([*shell, "-s"], input=script[:length], capture_output=True, check=False, timeout=30)
    assert list(room.iterdir()) == []


def test_nul_and_strange_keys_are_refused() -> None:
    with pytest.raises(ValueError, match="NUL"):
        remote_script.quote(["a\0b"])
    for key in ("", "../x", "a/b", "a b", "-x", ".x", "k.rc", "a\nb", "x" * 300):
        with raises_golden(ValueError):
            remote_script.require_valid_key(key)
    assert remote_script.require_valid_key("StopEtcd.do.3.17.0") == "StopEtcd.do.3.17.0"


@pytest.mark.parametrize(
    ("timeout", "seconds"),
    [
        pytest.param(0.2, 1, id="less than a second"),
        pytest.param(1, 1, id="exactly a second"),
        pytest.param(1.1, 2, id="a fraction is rounded up"),
        pytest.param(60.0, 60, id="a whole float"),
    ],
)
def test_limits_are_whole_seconds_and_never_none(timeout: float, seconds: int) -> None:
    assert remote_script.whole_seconds(timeout) == seconds


# --- changing commands ----------------------------------------------------------------------------------------------


@settings(max_examples=examples(25), deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(argv=argvs)
def test_any_words_reach_a_command_unchanged(host: ScriptHost, argv: list[str]) -> None:
    code, out, err = host.command(secrets.token_hex(8), "/usr/bin/printf", "%s\\0", "x", *argv)
    assert code == "0"
    assert out == build_printf_output(argv)
    assert err == b""


def test_a_command_leaves_its_intent_output_and_code(host: ScriptHost) -> None:
    assert host.command("k.0", "sh", "-c", "echo out; echo err >&2; exit 5") == ("5", b"out\n", b"err\n")
    assert host.files("k.0") == {"intent": '{"key": "k.0"}\n', "out": "out\n", "err": "err\n", "rc": "5\n"}
    for path in (host.dir / "commands").iterdir():
        assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert stat.S_IMODE((host.dir / "commands").stat().st_mode) == 0o700
    assert (host.dir / "epoch").read_text() == "1\n"


def test_the_intent_is_there_before_the_command_runs(host: ScriptHost) -> None:
    code, out, _ = host.command("k.0", "cat", str(host.dir / "commands" / "k.0.intent"))
    assert code == "0"
    assert out == b'{"key": "k.0"}\n'


def test_the_same_key_runs_once_and_gives_the_recorded_result(host: ScriptHost) -> None:
    count = host.root / "count"
    for _ in range(3):
        code, out, err = host.command("k.0", "sh", "-c", f"echo x >>{shlex.quote(str(count))}; echo out; exit 5")
        assert code == "5"
        assert out == b"out\n"
        assert err == b""
    assert count.read_text() == "x\n"


@pytest.mark.slow
def test_two_at_once_with_the_same_key_run_once_and_both_get_the_result(host: ScriptHost) -> None:
    count, nonce = host.root / "count", "ef" * 16
    command = Command(("sh", "-c", f"echo x >>{shlex.quote(str(count))}; sleep 1; exit 5"))
    both = [host.start(host.guarded().run(nonce, "k.0", "{}", command)) for _ in range(4)]
    assert [end(pieces(nonce, *p.communicate(timeout=30)))[0] for p in both] == ["5"] * 4
    assert count.read_text() == "x\n"


@pytest.mark.slow
def test_the_command_outlives_its_caller_and_is_found_again(host: ScriptHost) -> None:
    count, nonce = host.root / "count", "ef" * 16
    text = f"echo x >>{shlex.quote(str(count))}; sleep 1.5; echo done; exit 5"
    caller = host.start(host.guarded().run(nonce, "k.0", "{}", Command(("sh", "-c", text))))
    host.wait_for("../count")
    os.killpg(caller.pid, signal.SIGKILL)
    caller.communicate()
    assert not (host.dir / "commands" / "k.0.rc").exists()
    assert host.command("k.0", "sh", "-c", text) == ("5", b"done\n", b"")
    assert count.read_text() == "x\n"


@pytest.mark.slow
def test_another_command_is_refused_while_one_runs(host: ScriptHost) -> None:
    nonce = "ef" * 16
    running = host.start(host.guarded().run(nonce, "k.0", "{}", Command(("sleep", "5"))))
    host.wait_for("commands/k.0.out")
    code, _, err = host.command("k.1", "touch", str(host.root / "never"))
    assert code == "96"
    assert b"k.0" in err
    assert end(pieces(nonce, *running.communicate(timeout=30)))[0] == "0"
    assert not (host.root / "never").exists()
    assert not (host.dir / "commands" / "k.1.intent").exists()


@pytest.mark.slow
def test_heartbeats_are_sent_while_a_command_runs(host: ScriptHost, monkeypatch: pytest.MonkeyPatch) -> None:
    set_waits(monkeypatch, heartbeat=1)
    nonce = "ef" * 16
    found = host.run(nonce, host.guarded().run(nonce, "k.0", "{}", Command(("sleep", "2.5"))))
    assert [out.name for out, _ in found] == ["start", "beat", "beat", "end"]


PRINT_SESSION = "cut -d ' ' -f 6 /proc/$$/stat"


def kill_session(session: int) -> None:
    """The leader goes first, so that it records no exit code. A second round finds what was forked meanwhile."""
    os.kill(session, signal.SIGKILL)
    for _ in range(2):
        for pid in map(int, filter(str.isdecimal, os.listdir("/proc"))):
            with contextlib.suppress(ProcessLookupError):
                if os.getsid(pid) == session:
                    os.kill(pid, signal.SIGKILL)


def test_a_killed_command_is_lost_and_never_started_again(host: ScriptHost) -> None:
    count, nonce = host.root / "count", "ef" * 16
    pid = host.root / "pid"
    text = f"echo x >>{shlex.quote(str(count))}; {PRINT_SESSION} >{shlex.quote(str(pid))}; sleep 60"
    caller = host.start(host.guarded().run(nonce, "k.0", "{}", Command(("sh", "-c", text))))
    host.wait_for("commands/k.0.out")
    for _ in range(6000):
        if pid.exists() and pid.read_text().strip():
            break
        time.sleep(0.01)
    # the whole session of the detached command, as when the host's power fails
    kill_session(int(pid.read_text()))
    assert end(pieces(nonce, *caller.communicate(timeout=30)))[0] == "lost"
    assert host.command("k.0", "sh", "-c", text)[0] == "lost"
    assert count.read_text() == "x\n"
    assert host.command("k.1", "true")[0] == "0"


def test_a_daemon_left_behind_does_not_hold_the_flock(host: ScriptHost) -> None:
    code, daemon, _ = host.command("k.0", "sh", "-c", "sleep 120 & echo $!")
    try:
        assert code == "0"
        assert host.command("k.1", "true")[0] == "0"
        assert b"sleep" in Path(f"/proc/{int(daemon)}/cmdline").read_bytes(), "nothing has waited for its end"
    finally:
        os.kill(int(daemon), signal.SIGKILL)


@pytest.mark.slow
def test_the_flock_outlives_the_wrappers_own_shell(host: ScriptHost) -> None:
    nonce, pid, go = "ef" * 16, host.root / "pid", host.root / "go"
    text = f"{PRINT_SESSION} >{shlex.quote(str(pid))}; until [ -e {shlex.quote(str(go))} ]; do sleep 0.05; done"
    caller = host.start(host.guarded().run(nonce, "k.0", "{}", Command(("sh", "-c", text))))
    for _ in range(6000):
        if pid.exists() and pid.read_text().strip():
            break
        time.sleep(0.01)
    os.kill(int(pid.read_text()), signal.SIGKILL)  # the session's leader: the shell that would write the exit code
    assert host.settle(wait=0)[0] == "96"
    assert caller.poll() is None, "it waits for the command"
    go.touch()
    assert end(pieces(nonce, *caller.communicate(timeout=30)))[0] == "lost"


@pytest.mark.slow
def test_a_command_that_outlives_its_timeout_is_ended(host: ScriptHost, monkeypatch: pytest.MonkeyPatch) -> None:
    set_waits(monkeypatch, kill_grace=1)
    assert host.command("k.0", "sleep", "60", timeout=1)[0] == "124"
    assert host.command("k.1", "sh", "-c", "trap '' TERM; sleep 60 & wait; sleep 60", timeout=1)[0] == "137"


def test_long_output_stays_on_the_host_and_its_tail_comes_back(host: ScriptHost) -> None:
    code, out, err = host.command("k.0", "sh", "-c", "head -c 20000000 /dev/zero >&2; echo end >&2")
    assert code == "0"
    assert out == b""
    assert len(err) == remote_script.TAIL_BYTES + 1
    assert err.endswith(b"\0\0end\n")
    assert (host.dir / "commands" / "k.0.err").stat().st_size == 20_000_004


SUM = hashlib.md5(b"hunter2").hexdigest() + "  -"  # noqa: S324 - only to compare


def test_secrets_reach_the_command_and_no_file(host: ScriptHost) -> None:
    command = Command(("sh", "-c", 'test "$(printf %s "$1" | md5sum)" = "$2"', "sh", Secret("hunter2"), SUM))
    nonce = secrets.token_hex(16)
    intent = shlex.join(str(w) for w in command.argv)
    found = host.run(nonce, host.guarded().run(nonce, "k.0", intent, command))
    assert end(found)[0] == "0"
    for path in host.dir.rglob("*"):
        assert path.is_dir() or b"hunter2" not in path.read_bytes()


def test_an_older_engine_is_refused_and_a_newer_one_takes_over(host: ScriptHost) -> None:
    assert host.command("a", "true", epoch=5)[0] == "0"
    code, _, err = host.command("b", "touch", str(host.root / "never"), epoch=4)
    assert code == "97"
    golden(err.decode())
    assert not (host.root / "never").exists()
    assert host.command("c", "true", epoch=1_795_372_820)[0] == "0"
    assert (host.dir / "epoch").read_text() == "1795372820\n"
    assert host.command("a", "true", epoch=4)[0] == "0", "what it did itself, it may still learn"


@pytest.mark.parametrize("content", [pytest.param("", id="empty"), pytest.param("rubbish\n", id="not a number")])
def test_a_damaged_epoch_is_replaced(host: ScriptHost, content: str) -> None:
    (host.dir / "epoch").write_text(content)
    assert host.command("a", "true", epoch=2)[0] == "0"
    assert (host.dir / "epoch").read_text() == "2\n"


@pytest.mark.parametrize(
    ("content", "code"),
    [
        pytest.param('{"run": "prod-1", "holder": "me"}\n', "0", id="this run"),
        pytest.param('{"holder":"me","run":"prod-1"}', "0", id="this run in compact JSON"),
        pytest.param('{"run": "prod-2", "holder": "her"}\n', "98", id="another run"),
        pytest.param('{"run": "prod-11"}\n', "98", id="a run with a longer name"),
        pytest.param('{"note": "\\"run\\": \\"prod-1\\"", "run": "prod-2"}\n', "98", id="this run only in a note"),
        pytest.param("", "98", id="an empty lock"),
        pytest.param("rubbish\n", "98", id="not JSON"),
    ],
)
def test_a_command_runs_only_if_the_host_lock_permits_it(host: ScriptHost, content: str, code: str) -> None:
    host.lock.write_text(content)
    done = host.command("a", "touch", str(host.root / "ran"))
    assert done[0] == code
    assert (host.root / "ran").exists() is (code == "0")
    if code == "98" and content.strip():
        assert done[1].decode().strip() == content.strip(), "who holds it stands in the output"


def test_nothing_runs_if_the_run_directory_is_gone(host: ScriptHost) -> None:
    host.dir.rmdir()
    assert host.command("a", "touch", str(host.root / "ran"))[0] == "95"
    assert host.settle()[0] == "95"
    assert sorted(host.root.iterdir()) == []
    host.dir.mkdir()


def test_a_missing_tool_is_named(host: ScriptHost, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(remote_script, "GUARD", texts.GUARD.replace("for tool in flock", "for tool in flock-no"))
    code, _, err = host.command("a", "true")
    assert code == "127"
    assert b"flock-no is missing" in err


def test_a_directory_that_cannot_be_written_starts_nothing(host: ScriptHost) -> None:
    (host.dir / "commands").mkdir()
    (host.dir / "commands" / "a.intent").mkdir()  # stands for a disk that takes no more
    (host.dir / "commands" / "a.intent").rmdir()
    (host.dir / "lock").mkdir()
    code, _, err = host.command("a", "touch", str(host.root / "ran"))
    assert code == "1"
    golden(err.decode().splitlines()[-1])
    assert not (host.root / "ran").exists()
    (host.dir / "lock").rmdir()


# --- settling -------------------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_settling_waits_for_the_running_command_and_then_claims_the_epoch(host: ScriptHost) -> None:
    nonce = "ef" * 16
    running = host.start(host.guarded().run(nonce, "k.0", "{}", Command(("sleep", "2"))))
    host.wait_for("commands/k.0.out")
    assert host.settle(wait=0)[0] == "96"
    assert (host.dir / "epoch").read_text() == "1\n"
    assert host.settle(epoch=3, wait=20)[0] == "0"
    assert (host.dir / "epoch").read_text() == "3\n"
    assert end(pieces(nonce, *running.communicate(timeout=30)))[0] == "0"
    assert host.settle(epoch=2)[0] == "97"


def test_a_command_that_was_declared_void_cannot_start_later(host: ScriptHost) -> None:
    assert host.settle(void=("late.0", "k.0"))[0] == "0"
    assert host.command("late.0", "touch", str(host.root / "ran"))[0] == "lost"
    assert not (host.root / "ran").exists()


def test_a_command_without_an_exit_code_was_ended_by_a_reboot_only_if_the_boot_id_differs(host: ScriptHost) -> None:
    assert host.command("k.0", "true")[0] == "0"
    (exit_code,) = host.root.rglob("k.0.rc")
    exit_code.unlink()
    assert host.command("k.0", "true")[0] == "lost"
    (exit_code.parent.parent / "running.boot").write_text("an earlier boot\n")
    assert host.command("k.0", "true")[0] == "rebooted"


def test_settling_lists_the_commands_that_began_and_not_the_void_ones(host: ScriptHost) -> None:
    assert host.settle() == ("0", b"", b"")
    host.command("StopEtcd.do.1.7.0", "true")
    host.command("SwapData.do.1.9.0", "false")
    assert host.settle(epoch=2, void=("late.0",)) == ("0", b"StopEtcd.do.1.7.0\nSwapData.do.1.9.0\n", b"")


def test_declaring_a_command_void_keeps_the_result_if_it_did_run(host: ScriptHost) -> None:
    assert host.command("k.0", "sh", "-c", "exit 5")[0] == "5"
    assert host.settle(void=("k.0",))[0] == "0"
    assert host.command("k.0", "true")[0] == "5"


# --- receiving ------------------------------------------------------------------------------------------------------

CONTENT = os.urandom(3_000_000)
SHA = hashlib.sha256(CONTENT).hexdigest()


class Upload:
    """One upload into a host, the data given by hand."""

    def __init__(
        self,
        host: ScriptHost,
        key: str = "u.0",
        *,
        sha: str = SHA,
        size: int = len(CONTENT),
        origin: str = "",
        epoch: int = 1,
        env: dict[str, str] | None = None,
    ) -> None:
        self.nonce = secrets.token_hex(16)
        self.dest = host.dir / "the file"
        script = host.guarded(epoch).receive(
            self.nonce, key, "{}", str(self.dest), size, sha, 0o640, origin, timeout=30
        )
        line = remote_script.streaming_shell_command(False, len(script)).removeprefix(
            remote_script.shell_command(False).removesuffix("-s")
        )
        self.process = subprocess.Popen(
            [*host.shell, *shlex.split(line)],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            start_new_session=True,
            env=env,
        )
        assert self.process.stdin
        self.process.stdin.write(script)
        self.process.stdin.flush()

    def finish(self, data: bytes) -> tuple[str, bytes, bytes]:
        out, err = self.process.communicate(data, timeout=60)
        return end(pieces(self.nonce, out, err))


def list_partial_files(host: ScriptHost) -> list[str]:
    return [p.name for p in host.dir.iterdir() if ".part" in p.name]


def test_a_file_is_received_proven_and_put_in_its_place(host: ScriptHost) -> None:
    (host.dir / "the file.dead.part").write_text("of an earlier attempt")
    upload = Upload(host)
    code, _, err = upload.finish(CONTENT)
    assert code == "0", err
    assert b"received" in err
    assert upload.dest.read_bytes() == CONTENT
    assert stat.S_IMODE(upload.dest.stat().st_mode) == 0o640
    assert list_partial_files(host) == []
    assert host.files("u.0")["rc"] == "0\n"


@pytest.mark.slow
@pytest.mark.parametrize(
    "lacks",
    [
        pytest.param((), id="with perl"),
        pytest.param(("perl",), id="with only python3"),
        pytest.param(("perl", "python3"), id="with neither"),
    ],
)
def test_a_large_file_comes_through_a_large_pipe_where_the_host_can(
    host: ScriptHost, tmp_path: Path, lacks: Sequence[str]
) -> None:
    for tool in lacks:
        (tmp_path / tool).write_text("#!/bin/sh\necho no such program >&2\nexit 127\n")
        (tmp_path / tool).chmod(0o755)
    content = bytes(1 << 25)
    env = {**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}"}
    upload = Upload(host, size=len(content), sha=hashlib.sha256(content).hexdigest(), env=env)
    assert upload.process.stdin
    upload.process.stdin.write(content[:-1])
    holds = fcntl.fcntl(upload.process.stdin, fcntl.F_GETPIPE_SZ)
    code, _, err = upload.finish(content[-1:])
    assert code == "0", err
    assert b"no such" not in err
    assert holds == (1 << 16 if len(lacks) == 2 else 1 << 20)


@pytest.mark.slow
@pytest.mark.parametrize(
    "content",
    [
        pytest.param(b"", id="empty"),
        pytest.param(b"it's $(a) 'plan'\n\n", id="characters of the shell"),
        pytest.param(bytes(range(1, 256)), id="every byte but NUL"),
    ],
)
def test_a_small_file_travels_in_the_script_itself(host: ScriptHost, content: bytes) -> None:
    text, dest, nonce = content.decode("utf-8", "surrogateescape"), host.dir / "the file", secrets.token_hex(16)
    for key, sha in (("u.0", "f" * 64), ("u.1", hashlib.sha256(content).hexdigest())):
        words = (nonce, key, "{}", str(dest), len(content), sha, 0o640, "", 30, text)
        code, _, err = end(host.run(nonce, host.guarded().receive(*words)))
        assert code == ("1" if key == "u.0" else "0"), err
        assert dest.exists() == (key == "u.1"), err
    assert dest.read_bytes() == content
    assert stat.S_IMODE(dest.stat().st_mode) == 0o640
    assert list_partial_files(host) == []


@pytest.mark.slow
def test_a_file_that_was_proven_is_read_again_only_when_somebody_touched_it(host: ScriptHost, tmp_path: Path) -> None:
    upload = Upload(host)
    upload.finish(CONTENT)
    hashed = tmp_path / "hashed"
    for tool in ("openssl", "sha256sum"):
        (tmp_path / tool).write_text(f'#!/bin/sh\necho "$*" >>{hashed}\nPATH={os.environ["PATH"]} exec {tool} "$@"\n')
        (tmp_path / tool).chmod(0o755)
    env = {**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}"}

    def read_sha256() -> str:
        argv = ["sh", "-c", scripts.PROVEN, "runbook", str(upload.dest), SHA]
        return subprocess.run(argv, env=env, text=True, capture_output=True, check=False).stdout.split()[0]

    assert read_sha256() == SHA
    assert not hashed.exists(), "it was proven as it came, and nobody has touched it since"
    file = upload.dest
    times = file.stat()
    with file.open("r+b") as out:
        out.write(b"X")
    os.utime(file, ns=(times.st_atime_ns, times.st_mtime_ns))  # as a copy with its times kept, of the same length
    assert read_sha256() == hashlib.sha256(b"X" + CONTENT[1:]).hexdigest()
    assert hashed.exists()
    other = host.dir / "other"
    other.write_bytes(b"Y" + CONTENT[1:])
    other.replace(file)
    assert read_sha256() == hashlib.sha256(b"Y" + CONTENT[1:]).hexdigest()
    Path(f"{file}.proven").unlink()
    file.write_bytes(CONTENT)
    assert read_sha256() == SHA, "without the note it is hashed"


def test_a_file_that_is_there_is_not_sent_again(host: ScriptHost) -> None:
    (host.dir / "the file").write_bytes(CONTENT)
    upload = Upload(host)
    code, _, err = upload.finish(b"")
    assert code == "0"
    golden(err.decode())
    assert stat.S_IMODE(upload.dest.stat().st_mode) == 0o640


def test_a_wrong_file_of_the_same_size_is_replaced(host: ScriptHost) -> None:
    (host.dir / "the file").write_bytes(bytes(len(CONTENT)))
    upload = Upload(host)
    assert upload.finish(CONTENT)[0] == "0"
    assert upload.dest.read_bytes() == CONTENT


@pytest.mark.slow
@pytest.mark.parametrize(
    "data", [pytest.param(CONTENT[:-1] + b"x", id="a changed byte"), pytest.param(CONTENT + b"x", id="an extra byte")]
)
def test_a_damaged_file_is_refused_and_removed(host: ScriptHost, data: bytes) -> None:
    (host.dir / "the file").write_text("old")
    upload = Upload(host, size=len(data))
    code, _, err = upload.finish(data)
    assert code == "1"
    assert hashlib.sha256(CONTENT).hexdigest().encode() in err
    assert hashlib.sha256(data).hexdigest().encode() in err
    assert upload.dest.read_text() == "old"
    assert list_partial_files(host) == []
    assert Upload(host, size=len(data)).finish(b"")[0] == "1", "the result is found again by its key"


@pytest.mark.slow
@pytest.mark.parametrize("share", [pytest.param(0, id="at the start"), pytest.param(0.5, id="half way")])
def test_a_file_cut_off_leaves_nothing_and_may_be_tried_again(host: ScriptHost, share: float) -> None:
    upload = Upload(host)
    code, _, err = upload.finish(CONTENT[: int(share * len(CONTENT))])
    assert code == "cut", err
    assert not upload.dest.exists()
    assert list_partial_files(host) == []
    assert "rc" not in host.files("u.0")
    assert Upload(host).finish(CONTENT)[0] == "0"


@pytest.mark.slow
def test_a_sender_that_falls_silent_is_given_up(host: ScriptHost, monkeypatch: pytest.MonkeyPatch) -> None:
    set_waits(monkeypatch, stalled_upload=1)
    begun = time.monotonic()
    upload = Upload(host)
    assert upload.process.stdin
    upload.process.stdin.write(CONTENT[:1_000_000])
    upload.process.stdin.flush()
    assert upload.process.wait(timeout=60) == 0
    assert time.monotonic() - begun > 0.9
    upload.process.stdin.close()
    assert upload.process.stdout
    assert upload.process.stderr
    out, err = upload.process.stdout.read(), upload.process.stderr.read()
    upload.process.stdout.close()
    upload.process.stderr.close()
    assert end(pieces(upload.nonce, out, err))[0] == "cut"
    assert list_partial_files(host) == []


def test_a_file_of_the_host_itself_is_copied(host: ScriptHost) -> None:
    source = host.root / "the source"
    source.write_bytes(CONTENT)
    upload = Upload(host, origin=str(source))
    assert upload.finish(b"")[0] == "0"
    assert upload.dest.read_bytes() == CONTENT
    code, _, err = Upload(host, "u.1", origin=str(host.root / "none")).finish(b"")
    assert code == "1"
    golden(err.decode().splitlines()[-1])


def test_a_directory_that_is_not_there(host: ScriptHost) -> None:
    nonce = secrets.token_hex(16)
    script = host.guarded().receive(nonce, "u.0", "{}", str(host.root / "no" / "f"), 3, SHA, 0o600, "", timeout=5)
    line = remote_script.streaming_shell_command(False, len(script)).removeprefix(
        remote_script.shell_command(False).removesuffix("-s")
    )
    done = subprocess.run([*host.shell, *shlex.split(line)], input=script + b"abc", capture_output=True, check=False)
    code, _, err = end(pieces(nonce, done.stdout, done.stderr))
    assert code == "1"
    golden(re.sub(r"\.\w+\.part", ".<NONCE>.part", err.decode().splitlines()[-1]))


@pytest.mark.slow
def test_uploads_respect_epoch_lock_and_flock(host: ScriptHost) -> None:
    assert host.settle(epoch=5)[0] == "0"
    assert Upload(host, epoch=4).finish(b"")[0] == "97"
    host.lock.write_text('{"run": "prod-2"}\n')
    assert Upload(host, epoch=5).finish(b"")[0] == "98"
    host.lock.unlink()
    upload = Upload(host, epoch=5)
    host.wait_for("commands/u.0.intent")
    assert host.command("k.0", "true", epoch=5)[0] == "96", "while a file is received, nothing else starts"
    assert upload.finish(CONTENT)[0] == "0"


def test_without_openssl_sha256sum_serves(host: ScriptHost, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(remote_script, "RECEIVE", texts.RECEIVE.replace("command -v openssl", "command -v no-openssl"))
    assert Upload(host).finish(CONTENT)[0] == "0"


@pytest.mark.parametrize("elevates", [pytest.param(True, id="with sudo"), pytest.param(False, id="without sudo")])
def test_the_login_shell_sees_constant_words_only(elevates: bool) -> None:
    for line in (remote_script.shell_command(elevates), remote_script.streaming_shell_command(elevates, 4711)):
        assert "\n" not in line
        assert "!" not in line  # csh would replace it
        assert ("sudo -n " in line) is elevates


LOGIN_SHELLS = [path for name in ("bash", "dash", "zsh", "fish", "tcsh", "busybox") if (path := shutil.which(name))]


@pytest.mark.parametrize("login", LOGIN_SHELLS)
@pytest.mark.parametrize("stream", [pytest.param(False, id="question"), pytest.param(True, id="stream")])
def test_nothing_of_the_login_environment_is_left_but_path_and_home(login: str, stream: bool) -> None:
    nonce = secrets.token_hex(16)
    listing = "env\n"
    if stream:
        script = remote_script.streaming_script(nonce, (), listing)
        line = remote_script.streaming_shell_command(False, len(script))
    else:
        script = remote_script.query_script(nonce, [Command(("sh", "-c", listing), changes=False)])
        line = remote_script.shell_command(False)
    env = {
        "PATH": f".:bin:{os.environ['PATH']}::",
        "HOME": "/root",
        "ETCDCTL_CERT": "x",
        "HTTPS_PROXY": "y",
        "ENV": "/z",
    }
    env |= {"BASH_FUNC_env%%": "() { echo a function; }", "LC_ALL": "de_DE.UTF-8", "CDPATH": "/tmp", "IFS": "/"}
    argv = [login, *(["sh"] if login.endswith("busybox") else []), "-c", line]
    done = subprocess.run(argv, input=script, capture_output=True, env=env, check=True)
    found = dict(x.partition("=")[::2] for x in done.stdout.decode().splitlines() if "=" in x)
    assert set(found) <= {
        "PATH",
        "HOME",
        "LC_ALL",
        "KUBERC",
        "KUBECTL_KUBERC",
        *remote_script.LIGHT_GO,
        "LOGIN_UID",
        "PWD",
        "OLDPWD",
        "SHLVL",
        "_",
    }
    assert found["HOME"] == "/root"
    assert found["LC_ALL"] == "C"
    assert all(part.startswith("/") for part in found["PATH"].split(":"))
    assert os.environ["PATH"] in found["PATH"]


@pytest.mark.parametrize("parallel", [pytest.param(False, id="in turn"), pytest.param(True, id="in parallel")])
def test_go_keeps_its_usual_settings_only_for_large_answers_and_for_a_plans_scripts(parallel: bool) -> None:
    def show_settings(name: str, **options: Any) -> Command:
        text = f'echo "{name}: ${{GOMAXPROCS-usual}} ${{GOGC-usual}}"'
        return Command(("sh", "-c", text), changes=False, parallel=parallel, **options)

    questions = [
        show_settings("large", large_output=True),
        show_settings("own", may_leave_processes=True),
        show_settings("small"),
    ]
    script = remote_script.query_script(secrets.token_hex(16), questions)
    output = subprocess.check_output(["sh", "-c", remote_script.shell_command(False)], input=script).decode()
    shown = [line for line in output.splitlines() if ": " in line]
    assert shown == ["large: usual usual", "own: usual usual", "small: 1 200"]
