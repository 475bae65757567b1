"""Changing commands over real SSH: exactly once, found again, refused where another engine or run is ahead."""

import json
import threading
import time

import pytest

from runbook.base.redaction import Secret
from runbook.hosts import remote_command
from runbook.plan.step import Action, Command
from tests.lab.hosts import ssh_bench
from tests.lab.hosts.ssh_bench import RUN_DIR, Bench, ListRecorder, ask, do, meanwhile
from tests.support.waits import set_waits

pytestmark = pytest.mark.lab
bench = ssh_bench.bench
quiet_lab = ssh_bench.quiet_lab


@pytest.mark.in_ci
def test_actions_run_in_order_on_all_hosts_and_stop_at_the_first_failure(bench: Bench) -> None:
    ssh_hosts, key, recorder = bench.connect("m1", "m2", "m3", user="ops"), bench.key(), ListRecorder()
    actions: list[Action] = [
        do("echo 1 >>/root/t/log; echo one"),
        do("exit 9", optional=True),
        do("echo 2 >>/root/t/log; echo two; [ $(hostname) != m2 ]"),
        do("echo 3 >>/root/t/log; echo three"),
    ]
    results = ssh_hosts.act({"m1": actions, "m2": actions, "m3": []}, key, recorder)
    assert {h: (r.code, r.out) for h, r in results.items()} == {"m1": (0, "three\n"), "m2": (1, "two\n"), "m3": (0, "")}
    assert [bench.sh("cat /root/t/log", h) for h in ("m1", "m2")] == ["1\n2\n3\n", "1\n2\n"]
    assert [e for e in recorder.ends if e[0] == "m2"] == [
        ("m2", f"{key}.{n}", code) for n, code in enumerate((0, 9, 1))
    ]
    assert sorted(recorder.begun) == sorted((h, k) for h, k, _ in recorder.ends)


def test_a_command_does_not_start_if_its_start_cannot_be_recorded(bench: Bench) -> None:
    class Full(ListRecorder):
        def record_start(self, host: str, key: str, action: Action) -> None:
            if host == "m2":
                raise OSError("the disk is full")

    ssh_hosts = bench.connect("m1", "m2")
    with pytest.raises(OSError, match="the disk is full"):
        ssh_hosts.act({h: [do("touch /root/t/ran")] for h in ("m1", "m2")}, bench.key(), Full())
    assert [bench.sh("ls /root/t", h) for h in ("m1", "m2")] == ["ran\n", ""]


@pytest.mark.in_ci
def test_a_lost_connection_loses_nothing(bench: Bench) -> None:
    ssh_hosts, key = bench.connect(user="ops"), bench.key()
    with meanwhile(0, bench.await_file, bench.cut):
        result = ssh_hosts.act({"m1": [do("echo x >>/root/t/ran; sleep 3; echo done; exit 5")]}, key, ListRecorder())[
            "m1"
        ]
    assert (result.code, result.out) == (5, "done\n")
    assert result.seconds > 2.5
    assert bench.sh("cat /root/t/ran") == "x\n"
    assert bench.sh(f"cat {RUN_DIR}/commands/{key}.0.rc") == "5\n"


def test_a_pulled_cable_loses_nothing(bench: Bench) -> None:
    ssh_hosts, key = bench.connect(connect_timeout=2.0), bench.key()
    cable = (lambda: bench.lab.unplug("m1"), lambda: time.sleep(10), lambda: bench.lab.plug("m1"))
    with meanwhile(0, bench.await_file, *cable):
        result = ssh_hosts.act(
            {"m1": [do("echo x >>/root/t/ran; sleep 4; echo done; exit 5", 30)]}, key, ListRecorder()
        )["m1"]
    assert (result.code, result.out) == (5, "done\n")
    assert bench.sh("cat /root/t/ran") == "x\n"


def test_a_cable_that_stays_out_makes_the_result_unknown_and_bars_the_late_start(
    bench: Bench,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    set_waits(monkeypatch, command_margin=3.0, lost_host=3600.0)  # only the command's own time can end the wait
    ssh_hosts, key, recorder = bench.connect(connect_timeout=2.0), bench.key(), ListRecorder()
    actions = [do("echo x >>/root/t/ran; sleep 3; exit 5", 4), do("touch /root/t/never")]
    with meanwhile(0, bench.await_file, lambda: bench.lab.unplug("m1")):
        result = ssh_hosts.act({"m1": actions}, key, recorder)["m1"]
    assert result.unknown
    assert remote_command.UNKNOWN_OUTCOME_NOTE in result.err
    assert recorder.ends == [("m1", f"{key}.0", None)]
    bench.lab.plug("m1")
    assert ssh_hosts.wait_idle_and_claim(["m1"], 10)["m1"].ok
    assert ssh_hosts.act({"m1": [do("exit 6")]}, key, ListRecorder())["m1"].code == 5, (
        "the same key: its recorded result"
    )
    assert bench.sh("cat /root/t/ran; ls /root/t") == "x\nran\n"


def test_a_host_that_stays_away_is_not_waited_for_until_a_long_deadline(
    bench: Bench,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    set_waits(monkeypatch, lost_host=5.0)
    ssh_hosts, key = bench.connect(connect_timeout=2.0), bench.key()
    begun = time.monotonic()
    with meanwhile(0, bench.await_file, lambda: bench.lab.unplug("m1")):
        result = ssh_hosts.act({"m1": [do("touch /root/t/ran; sleep 12; exit 5", 1800)]}, key, ListRecorder())["m1"]
    assert result.unknown
    assert time.monotonic() - begun > 5
    assert remote_command.UNKNOWN_OUTCOME_NOTE in result.err
    bench.lab.plug("m1")
    assert ssh_hosts.wait_idle_and_claim(["m1"], 30)["m1"].ok, "what ran on is found, and waited for"
    assert ssh_hosts.act({"m1": [do("exit 6")]}, key, ListRecorder())["m1"].code == 5


def test_a_host_that_cannot_be_reached_has_started_nothing(bench: Bench, monkeypatch: pytest.MonkeyPatch) -> None:
    set_waits(monkeypatch, lost_host=3600.0)  # there is nothing to wait for
    ssh_hosts = bench.connect(connect_timeout=1.0)
    bench.lab.unplug("m1")
    result = ssh_hosts.act({"m1": [do("true", 3600)]}, bench.key(), ListRecorder())["m1"]
    assert result.unknown
    assert result.trouble
    assert remote_command.UNKNOWN_OUTCOME_NOTE not in result.err


@pytest.mark.in_ci
def test_a_host_that_crashes_loses_the_command_and_says_so(bench: Bench) -> None:
    ssh_hosts, key = bench.connect("m3"), bench.key()

    def power() -> None:
        bench.lab.crash("m3")
        bench.lab.boot("m3")

    with meanwhile(0, lambda: bench.await_file(host="m3"), power):
        result = ssh_hosts.act({"m3": [do("echo x >>/root/t/ran; sleep 100", 120)]}, key, ListRecorder())["m3"]
    bench.sh("systemctl stop kubelet", "m3")
    assert result.unknown
    assert result.err == remote_command.REBOOTED_MESSAGE
    assert bench.sh("cat /root/t/ran", "m3") == "x\n"
    assert ssh_hosts.wait_idle_and_claim(["m3"], 5)["m3"].ok


@pytest.mark.in_ci
def test_a_new_engine_finds_what_the_old_one_left_running(bench: Bench) -> None:
    old, key = bench.connect(epoch=1), bench.key()
    thread = threading.Thread(
        target=old.act,
        args=(
            {"m1": [do("echo x >>/root/t/ran; until [ -e /root/t/go ]; do sleep 0.1; done; exit 5", 200), do("true")]},
            key,
            ListRecorder(),
        ),
    )
    thread.start()
    while not bench.sh("cat /root/t/ran", check=False):
        time.sleep(0.1)
    new = bench.connect(epoch=2)
    busy = new.wait_idle_and_claim(["m1"], 0)["m1"]
    assert busy.code == 96
    assert f"{key}.0" in busy.err
    assert new.act({"m1": [do("touch /root/t/never")]}, bench.key(), ListRecorder())["m1"].code == 96
    release = threading.Timer(1, bench.sh, ["touch /root/t/go"])
    release.start()
    assert new.wait_idle_and_claim(["m1"], 60)["m1"].ok, "it waits until the old command has ended"
    release.join()
    thread.join()
    assert new.act({"m1": [do("exit 6")]}, key, ListRecorder())["m1"].code == 5
    stale = old.act({"m1": [do("touch /root/t/never")]}, bench.key(), ListRecorder())["m1"]
    assert stale.code == 97
    assert "a newer runbook process controls this run" in stale.err
    assert old.wait_idle_and_claim(["m1"], 0)["m1"].code == 97
    assert bench.sh("ls /root/t") == "go\nran\n"


def test_another_runs_lock_and_a_directory_that_is_gone(bench: Bench) -> None:
    ssh_hosts = bench.connect("m1", "m2", user="ops")
    holder = json.dumps({"run": "prod-2", "holder": "eve@elsewhere"})
    bench.sh(f"echo '{holder}' >/var/lib/etcd-runbook.lock")
    bench.sh(f"rm -rf {RUN_DIR}", "m2")
    results = ssh_hosts.act({h: [do("touch /root/t/never")] for h in ("m1", "m2")}, bench.key(), ListRecorder())
    assert {h: r.code for h, r in results.items()} == {"m1": 98, "m2": 95}
    assert json.loads(results["m1"].out) == json.loads(holder)
    assert "eve@elsewhere" in results["m1"].err
    assert [bench.sh("ls /root/t", h) for h in ("m1", "m2")] == ["", ""]
    bench.sh("""echo '{"run": "prod-1"}' >/var/lib/etcd-runbook.lock""")
    assert ssh_hosts.act({"m1": [do("true")]}, bench.key(), ListRecorder())["m1"].ok


def test_a_command_is_ended_at_its_deadline_with_or_without_the_wrapper(bench: Bench) -> None:
    ssh_hosts = bench.connect(user="ops")
    assert ssh_hosts.act({"m1": [do("sleep 4711", 1)]}, bench.key(), ListRecorder())["m1"].code == 124
    assert (
        ssh_hosts.act({"m1": [do("sleep 4711", 1, skips_wrapper=True)]}, bench.key(), ListRecorder())["m1"].code == 124
    )
    assert bench.sh("pgrep -f 'sleep 471[1]'", check=False) == ""


def test_fifty_megabytes_of_errors_stay_on_the_host(bench: Bench) -> None:
    ssh_hosts, key = bench.connect(user="ops"), bench.key()
    result = ssh_hosts.act(
        {"m1": [do("head -c 50000000 /dev/zero >&2; echo last >&2; exit 3", 60)]}, key, ListRecorder()
    )["m1"]
    assert result.code == 3
    assert result.err.endswith("last\n")
    assert f"{RUN_DIR}/commands/{key}.0.err" in result.err.splitlines()[0]
    assert len(result.err) < 70_000


def test_bare_commands_need_no_directory(bench: Bench) -> None:
    bench.sh(f"rm -rf {RUN_DIR}")
    ssh_hosts = bench.connect(user="ops")
    make = Command(("mkdir", "-m", "700", RUN_DIR), skips_wrapper=True)
    assert ssh_hosts.act({"m1": [make]}, bench.key(), ListRecorder())["m1"].ok
    assert bench.sh(f"stat -c '%a %U' {RUN_DIR}; ls -A {RUN_DIR}") == "700 root\n"
    with meanwhile(0, bench.await_file, bench.cut):
        result = ssh_hosts.act(
            {"m1": [do("echo x >>/root/t/ran; sleep 3", skips_wrapper=True)]}, bench.key(), ListRecorder()
        )["m1"]
    assert result.unknown
    assert bench.sh("cat /root/t/ran") == "x\n", "never a second time"


@pytest.mark.in_ci
def test_secrets_reach_the_program_and_nothing_else(bench: Bench) -> None:
    word = "hunter2-xyz"
    command = Command(("sh", "-c", 'printf %s "$1" | md5sum; echo "$1" is wrong >&2', "sh", Secret(word)))
    result = bench.connect(user="ops").act({"m1": [command]}, bench.key(), ListRecorder())["m1"]
    assert result.out.split()[0] == bench.sh(f"printf %s {word} | md5sum").split()[0]
    assert result.err == "••• is wrong\n"
    assert word not in bench.sh(f"cat {RUN_DIR}/commands/*.intent; cat /var/log/sshd.log")


def test_a_restart_of_sshd_does_not_end_what_runs(bench: Bench) -> None:
    ssh_hosts, key = bench.connect(), bench.key()
    with meanwhile(0, bench.await_file, lambda: bench.sh("systemctl restart ssh"), bench.cut):
        result = ssh_hosts.act({"m1": [do("echo x >>/root/t/ran; sleep 3; exit 5")]}, key, ListRecorder())["m1"]
    assert result.code == 5
    assert bench.sh("cat /root/t/ran") == "x\n"
    assert ssh_hosts.ask({"m1": [ask("id -un")]})["m1"][0].out == "root\n"
