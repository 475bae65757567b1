"""The contract of a transport: Fabric, the system's ssh and a local shell do the same, and fail in the same way."""

import hashlib
import os
import pty
import select
import signal
import socket
import subprocess
import sys
import termios
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from runbook.hosts import remote_script, ssh_master, this_machine
from runbook.hosts import upload as transfer
from runbook.hosts.parallel import SshHosts, connect
from runbook.hosts.session import ExitedEarly, Session
from runbook.hosts.throughput import measure
from runbook.plan.plan import Node, Paths, RestorePlan, Snapshot, Ssh
from runbook.plan.step import Action, Command, Result, RunInputs, Target, Upload
from runbook.plan.transport import Claim
from runbook.plan.trouble import HostFailureCause
from runbook.snapshots.stores.copying.host_files import script_output
from tests.lab.hosts import loopback_sshd
from tests.lab.hosts.loopback_sshd import BASTION, KEY, KNOWN, NODE, SECRET, Laptop, ask
from tests.lab.hosts.ssh_bench import ListRecorder
from tests.support.patience import eventually, scale_seconds

pytestmark = [pytest.mark.lab, pytest.mark.gate("labs", most=15)]
server, laptop = loopback_sshd.server, loopback_sshd.laptop
long = pytest.mark.long
JUMP = " ProxyJump bastion\n" + BASTION
LAX = "Host *\n StrictHostKeyChecking no\n NoHostAuthenticationForLocalhost yes\n"
SANDBOX = """#!/bin/sh
echo $$ >> "$0.log"
exec unshare --mount --net sh -ec '
  mount --bind "$0" "$0"; mount -t tmpfs none /var/lib; mount -t tmpfs none /run; mount -o remount,bind,ro /
  exec /bin/sh "$@"' "${0%/*}" "$@"
"""
"""In the place of the local shell: it has no network and a read-only root, except for the test's directory."""
all_three = pytest.mark.parametrize("transport", ["fabric", "openssh", "local"], indirect=True)


@pytest.fixture(params=["fabric", "openssh"])
def transport(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    if request.param == "local":
        (tmp_path / "sandbox").write_text(SANDBOX)
        (tmp_path / "sandbox").chmod(0o755)
        monkeypatch.setattr(this_machine, "SHELL", str(tmp_path / "sandbox"))
    return request.param


def sh(text: str, *words: object, changes: bool = False) -> Command:
    return Command(("sh", "-c", text, "sh", *map(str, words)), 60, changes=changes)


def cause(result: Result) -> HostFailureCause | None:
    return result.trouble.cause if result.trouble else None


def local_shells(tmp_path: Path) -> list[int]:
    log = tmp_path / "sandbox.log"
    return [int(pid) for pid in log.read_text().split()] if log.exists() else []


def sessions(laptop: Laptop, tmp_path: Path) -> int:
    return laptop.logged("Starting session") + len(local_shells(tmp_path))


def sha(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


class Hosts:
    """Two hosts of a run, which are both this machine, with a workspace each."""

    def __init__(self, laptop: Laptop, transport: str, root: Path, port: str = "node") -> None:
        ssh = Ssh(port=int(laptop.server.words[port]), connect_timeout=30.0, transport=transport)
        nodes = tuple(Node(n, "cp1", (), (), ssh=ssh, paths=Paths(workspace=str(root / n))) for n in ("m1", "m2"))
        targets = [
            Target(RestorePlan("p", nodes, snapshot=Snapshot("x", Path("x"))), RunInputs(run="run"), node)
            for node in nodes
        ]
        self.dirs = {t.name: Path(t.run_dir) for t in targets}
        for directory in self.dirs.values():
            directory.mkdir(parents=True)
        self.ssh_hosts: SshHosts = connect(targets, Claim(1))
        laptop.held.callback(self.ssh_hosts.close)
        self._keys = iter(range(1000))

    def act(self, action: Action, host: str = "m1") -> Result:
        return self.ssh_hosts.act({host: [action]}, f"key.{next(self._keys)}", ListRecorder())[host]


@pytest.fixture
def hosts(laptop: Laptop, transport: str, tmp_path: Path) -> Hosts:
    return Hosts(laptop, transport, tmp_path)


# --- what a session does --------------------------------------------------------------------------------------------


@all_three
def test_output_errors_and_codes_come_apart_over_one_login(laptop: Laptop, transport: str, tmp_path: Path) -> None:
    link = laptop.link(transport=transport)
    word = '\n~.\n it\'s "so" $HOME `id` \\ é'
    answer = ask(link, sh('printf %s "$1"; echo trouble >&2; exit 255', word))
    assert (answer.out, answer.err, answer.code) == (word, "trouble\n", 255)
    assert ask(link, sh("head -c 3000000 /dev/zero; head -c 3000000 /dev/zero >&2")).out == "\0" * 3_000_000
    assert (link.uses_ssh, laptop.logged("Accepted publickey"), sessions(laptop, tmp_path)) == (
        transport == "openssh",
        0 if transport == "local" else 1,
        1,
    )


@all_three
def test_streams_go_both_ways(laptop: Laptop, transport: str, tmp_path: Path) -> None:
    link, file = laptop.link("root@cp1", transport=transport), tmp_path / "file"
    file.write_bytes(data := os.urandom(3_000_000))
    assert b"".join(script_output(link, '\nframe ready 0\nread -r go\nexec cat "$1"\n', [str(file)])) == data
    assert transfer.read_small_file(link, str(file), sha(data)) == data
    assert transfer.read_small_file(link, str(file), sha(b"")) is None
    assert measure(link)


@all_three
def test_small_files_use_the_open_session(laptop: Laptop, hosts: Hosts, tmp_path: Path) -> None:
    (tmp_path / "file").write_bytes(data := os.urandom(transfer.CHUNK_BYTES - 1))
    first, second, relayed = hosts.dirs["m1"] / "a", hosts.dirs["m1"] / "b", hosts.dirs["m2"] / "c"
    assert hosts.act(Upload(str(first), sha(data), source=str(tmp_path / "file"))).ok
    assert hosts.act(Upload(str(second), sha(data), content=data)).ok
    assert hosts.act(sh("echo next", changes=True)).out == "next\n"
    assert sessions(laptop, tmp_path) == 1
    assert hosts.act(Upload(str(relayed), sha(data), source=str(first), source_node="m1"), "m2").ok
    assert sessions(laptop, tmp_path) == 2, "one for each host"
    assert {file.read_bytes() for file in (first, second, relayed)} == {data}


@all_three
def test_a_large_file_arrives(hosts: Hosts, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(transfer, "LARGE_FILE_BYTES", 1 << 20)
    (tmp_path / "file").write_bytes(data := os.urandom(5_000_000))
    assert hosts.act(Upload(str(hosts.dirs["m1"] / "copy"), sha(data), source=str(tmp_path / "file"))).ok
    assert (hosts.dirs["m1"] / "copy").read_bytes() == data


@all_three
def test_data_that_was_not_stored_is_never_run(laptop: Laptop, transport: str, tmp_path: Path) -> None:
    """The sender goes on and keeps the input open, as over a link that is slow to report the failure."""
    data = f"\ntouch {tmp_path}/ran\n".encode() * 100
    guarded = remote_script.GuardedScripts(str(tmp_path), "run", Claim(1))
    script = guarded.receive(
        "n" * 32, "k", "{}", f"{tmp_path}/none/f", len(data), sha(data), 0o600, "", 9, has_known_length=True
    )
    with Session(
        laptop.link("root@cp1", transport=transport), remote_script.shell_command(False), "n" * 32, 9999
    ) as session:
        session.send_script(script)
        assert [session.next_frame(30).name for _ in (1, 2)] == ["start", "go"]
        session.send_data(data, 30)
        assert session.next_frame(30).code == "1"
        with pytest.raises(ExitedEarly):
            session.next_frame(60)
    assert not (tmp_path / "ran").exists()


@long
@pytest.mark.parametrize("port", ["node", "single"])
def test_large_files_go_through_a_bastion(
    laptop: Laptop, transport: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, port: str
) -> None:
    monkeypatch.setattr(transfer, "LARGE_FILE_BYTES", 1 << 20)
    laptop.write("config", NODE + JUMP + KEY)
    hosts = Hosts(laptop, transport, tmp_path, port)
    (tmp_path / "file").write_bytes(data := os.urandom(5_000_000))
    first, second = (hosts.dirs[name] / "copy" for name in ("m1", "m2"))
    assert hosts.act(sh("true", changes=True)).ok
    assert hosts.act(Upload(str(first), sha(data), source=str(tmp_path / "file"))).ok
    relayed = hosts.act(Upload(str(second), sha(data), source=str(first), source_node="m1"), "m2")
    assert relayed.ok, relayed
    assert first.read_bytes() == second.read_bytes() == data


@all_three
def test_a_command_survives_its_connection_and_runs_once(laptop: Laptop, hosts: Hosts, tmp_path: Path) -> None:
    results: list[Result] = []
    command = sh('echo x >> "$1/ran"; until [ -e "$1/go" ]; do sleep 0.05; done; exit 5', tmp_path, changes=True)
    thread = threading.Thread(target=lambda: results.append(hosts.act(command)))
    thread.start()
    eventually("it runs", (tmp_path / "ran").exists)
    laptop.server.cut()
    for pid in local_shells(tmp_path):
        os.kill(pid, signal.SIGKILL)
    eventually("a second session", lambda: sessions(laptop, tmp_path) >= 2)
    (tmp_path / "go").touch()
    thread.join()
    assert (results[0].code, (tmp_path / "ran").read_text()) == (5, "x\n")


# --- how a login fails ----------------------------------------------------------------------------------------------

OTHER = KNOWN.replace("{host}", "{o1}")
ONLY_NODE, ONLY_BASTION = "[127.0.0.1]:{node} {host}\n", "[127.0.0.1]:{bastion} {host}\n"


@pytest.mark.parametrize(
    ("way", "known", "expected"),
    [
        ("", OTHER, HostFailureCause.KEY_CHANGED),
        (JUMP, ONLY_NODE, HostFailureCause.KEY_UNKNOWN),
        pytest.param("", "", HostFailureCause.KEY_UNKNOWN, marks=long),
        pytest.param("", "@revoked * {host}\n" + KNOWN, HostFailureCause.KEY_REVOKED, marks=long),
        pytest.param(JUMP, ONLY_BASTION, HostFailureCause.KEY_UNKNOWN, marks=long),
        pytest.param(" UserKnownHostsFile /dev/null\n", "", HostFailureCause.KEY_UNKNOWN, marks=long),
    ],
    ids=["changed", "bastion unknown", "unknown", "revoked", "unknown behind a bastion", "no file"],
)
def test_host_keys_stay_strict(
    laptop: Laptop, transport: str, way: str, known: str, expected: HostFailureCause
) -> None:
    laptop.write("config", NODE + way + LAX + KEY)
    file = laptop.write("known_hosts", known)
    before = file.read_text()
    assert cause(laptop.who(transport=transport)) is expected
    assert laptop.logged("Accepted publickey") == (known == ONLY_BASTION)
    assert file.read_text() == before


@long
@pytest.mark.parametrize(
    ("more", "known"),
    [
        ("", "@cert-authority * {o1}\n"),
        (" HostKeyAlias other\n", "@cert-authority * {hostca}\n"),
        (" RevokedHostKeys {keys}/host.pub\n", KNOWN),
    ],
    ids=["another authority", "another name", "revoked in a file"],
)
@pytest.mark.parametrize("transport", ["auto", "fabric"])
def test_what_only_ssh_can_check_is_checked(laptop: Laptop, transport: str, more: str, known: str) -> None:
    laptop.write("config", NODE + more + LAX + KEY)
    laptop.write("known_hosts", known)
    assert laptop.who(transport=transport).unknown
    assert laptop.logged("Accepted publickey") == 0


@long
def test_the_command_for_an_unknown_key_behind_a_bastion_shows_its_fingerprint(laptop: Laptop, transport: str) -> None:
    laptop.write("config", NODE + " HostKeyAlias first\n" + JUMP + KEY)
    trouble = laptop.who(transport=transport).trouble
    assert trouble
    typed = trouble.compare.replace("ssh", f"ssh -F {laptop.ssh()[2]}", 1)
    shown = subprocess.run(["sh", "-c", typed], capture_output=True, text=True, check=True).stdout
    listed = subprocess.run(["ssh-keygen", "-lf", laptop.server.keys / "host.pub"], capture_output=True, check=True)
    assert listed.stdout.split()[1].decode() in shown


@pytest.mark.parametrize("agent", ["o1", pytest.param("o1 o2 o3 o4 o5 o6 sealed", marks=long)])
def test_a_refused_login_is_tried_once(laptop: Laptop, transport: str, agent: str) -> None:
    laptop.write("config", NODE)
    laptop.agent(agent)
    link = laptop.link(transport=transport)
    assert [cause(ask(link)) for _ in range(3)] == [HostFailureCause.LOGIN_REFUSED] * 3
    assert laptop.logged("Connection from") == 1


def test_a_failing_proxy_is_quoted(laptop: Laptop, transport: str) -> None:
    laptop.write("config", NODE + " ProxyCommand {keys}/relay {node} %r other\n ControlPersist 60\n" + KEY)
    answer = laptop.who(transport=transport)
    assert cause(answer) is HostFailureCause.PROXY
    assert "the login of ops has expired" in answer.err


@pytest.fixture
def ports() -> Iterator[dict[str, int]]:
    """One port that refuses connections, and one that accepts them and says nothing."""
    with socket.socket() as closed, socket.create_server(("127.0.0.1", 0)) as mute:
        closed.bind(("127.0.0.1", 0))
        yield {"closed": closed.getsockname()[1], "mute": mute.getsockname()[1]}


@long
@pytest.mark.parametrize(
    ("port", "way", "expected"),
    [
        ("closed", "", HostFailureCause.SSH_UNAVAILABLE),
        ("mute", "", HostFailureCause.SSH_UNAVAILABLE),
        ("closed", JUMP, HostFailureCause.JUMP_HOST),
        ("closed", " ProxyCommand sleep 600\n", HostFailureCause.PROXY),
    ],
    ids=["closed", "mute", "closed behind a bastion", "a proxy that hangs"],
)
def test_a_host_without_sshd(
    laptop: Laptop, transport: str, ports: dict, port: str, way: str, expected: HostFailureCause
) -> None:
    laptop.write("config", NODE + way + KEY)
    limit = 30.0 if way == JUMP else 1.0
    assert cause(laptop.who(f"ops@cp1:{ports[port]}", transport=transport, connect_timeout=limit)) is expected


# --- the plan and the configuration ---------------------------------------------------------------------------------


@long
def test_the_plans_values_win(laptop: Laptop, transport: str) -> None:
    wrong = "Host cp1\n HostName 127.0.0.1\n Port 1\n User root\n ProxyCommand false\n IdentityFile {keys}/o1\n"
    laptop.write("config", wrong + BASTION + " User ops\n")
    laptop.agent("o1 o2 o3")
    word, keys = f"ops@cp1:{laptop.server.words['node']}", laptop.server.keys
    plan = {"transport": transport, "jump": "bastion", "identity_file": keys / "with blank"}
    assert laptop.who(word, **plan, known_hosts_file=laptop.write("my hosts", KNOWN)).out == "ops\n"
    assert cause(laptop.who(word, **plan, known_hosts_file=laptop.write("empty", ""))) is HostFailureCause.KEY_UNKNOWN


@long
def test_a_wildcard_does_not_route_the_bastion_through_itself(laptop: Laptop, transport: str) -> None:
    laptop.write("config", NODE + BASTION + KEY + " ProxyJump bastion\n")
    assert laptop.who(transport=transport).out == "ops\n"
    assert laptop.logged("Accepted publickey") == 2


@long
def test_a_service_account_without_a_shell_uses_a_bastion(laptop: Laptop, transport: str) -> None:
    laptop.write("config", NODE + JUMP + " ProxyCommand {keys}/relay {bastion} a a\n" + KEY)
    laptop.patch.setenv("SHELL", "/usr/sbin/nologin")
    assert laptop.who(transport=transport).out == "ops\n"


def test_revoked_keys_are_not_ignored_without_ssh(laptop: Laptop) -> None:
    laptop.write("config", NODE + " RevokedHostKeys {keys}/host.pub\n" + KEY)
    laptop.write("known_hosts", KNOWN)
    laptop.without_ssh()
    assert cause(laptop.who()) is HostFailureCause.SETTINGS
    assert laptop.logged("Accepted publickey") == 0


def test_the_openssh_transport_fails_without_the_ssh_program(laptop: Laptop) -> None:
    laptop.without_ssh()
    assert cause(laptop.who(transport="openssh")) is HostFailureCause.SETTINGS


# --- control masters and questions ----------------------------------------------------------------------------------


@long
def test_a_master_that_hangs_is_not_used_and_none_is_ended(laptop: Laptop) -> None:
    laptop.write("config", NODE + " ControlPath {home}/master\n" + KEY)
    master = laptop.start(*laptop.ssh(), "-M", "-N", "cp1", socket=laptop.home / "master")
    assert (laptop.who().out, laptop.logged("Accepted publickey")) == ("ops\n", 1)
    assert cause(laptop.who(known_hosts_file=laptop.write("empty", ""))) is HostFailureCause.KEY_UNKNOWN, (
        "the plan's file wins"
    )
    ssh_master.close_all()
    assert master.poll() is None
    master.send_signal(signal.SIGSTOP)
    try:
        assert laptop.who(connect_timeout=scale_seconds(3.0)).out == "ops\n"
    finally:
        master.send_signal(signal.SIGCONT)


@long
def test_a_passphrase_is_asked_once_for_all_hosts_processes_and_logins(
    laptop: Laptop, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(transfer, "LARGE_FILE_BYTES", 1)
    laptop.write("config", NODE + JUMP + KEY.replace("good", "locked"))
    laptop.write("system", "Include /etc/ssh/ssh_config\n")  # what the sender process reads
    laptop.answers()
    hosts = Hosts(laptop, "auto", tmp_path)
    assert all(answers[0].ok for answers in hosts.ssh_hosts.ask({name: [sh("true")] for name in hosts.dirs}).values())
    (tmp_path / "file").write_bytes(b"data")
    upload = Upload(str(hosts.dirs["m2"] / "copy"), sha(b"data"), source=str(tmp_path / "file"), source_node="m1")
    assert hosts.act(upload, "m2").ok
    assert laptop.logged("Accepted publickey") == 2, "the sender process shares both logins"
    laptop.server.cut()
    assert hosts.act(sh("true", changes=True)).ok
    assert laptop.asked() == 1


def test_a_password_is_asked_once_before_and_after_a_plan_is_written(laptop: Laptop) -> None:
    laptop.write("config", NODE.replace("{node}", "{password}") + KEY)
    laptop.answers()
    assert laptop.who().ok
    assert laptop.who(known_hosts_file=laptop.home / ".ssh/known_hosts").ok
    assert laptop.asked() == 1


PROGRAM = """
import sys
from runbook.hosts import private_directory, remote_command
from runbook.hosts.address import Address
from runbook.hosts.connection import Link
from runbook.plan.step import Command
link = Link(Address("m1", "cp1", "ops", None, sudo="never", connect_timeout=float(sys.argv[1]), transport="openssh"))
(result,) = remote_command.ask(link, [Command(("id", "-un"), changes=False)])
print(f"<{result.out.strip()}{result.err}> {private_directory.path_if_created()} <end>", flush=True)
sys.stdin.read()
"""


class Terminal:
    """A process that logs in, on a terminal of its own."""

    def __init__(self, laptop: Laptop, limit: float) -> None:
        self.ours, self.theirs = pty.openpty()
        self.shown = ""
        argv = ["setsid", "--ctty", sys.executable, "-c", PROGRAM, str(limit)]
        process = subprocess.Popen(argv, stdin=self.theirs, stdout=self.theirs, stderr=self.theirs)
        self.process = laptop.held.enter_context(process)
        laptop.held.callback(process.kill)
        for fd in (self.ours, self.theirs):
            laptop.held.callback(os.close, fd)

    def shows(self, words: str, times: int = 1) -> None:
        while self.shown.count(words) < times:
            assert select.select([self.ours], [], [], scale_seconds(60))[0], self.shown
            self.shown += os.read(self.ours, 4096).decode()


@long
def test_a_passphrase_is_typed_on_the_terminal_at_leisure(laptop: Laptop) -> None:
    laptop.write("config", NODE + KEY.replace("good", "locked"))
    terminal = Terminal(laptop, limit := scale_seconds(2.0))
    terminal.shows("passphrase")
    os.write(terminal.ours, b"wrong\n")
    terminal.shows("passphrase", 2)
    assert not select.select([terminal.ours], [], [], limit + 2)[0], "the time limit does not run"
    os.write(terminal.ours, f"{SECRET}\n".encode())
    terminal.shows("<end>")
    assert "<ops>" in terminal.shown
    assert SECRET not in terminal.shown
    assert termios.tcgetattr(terminal.theirs)[3] & termios.ECHO


@long
def test_nothing_outlives_a_killed_process(laptop: Laptop) -> None:
    laptop.write("config", NODE + JUMP + KEY)
    eventually("earlier connections have ended", lambda: not loopback_sshd.children(laptop.server.pid))
    terminal = Terminal(laptop, 30)
    terminal.shows("<end>")
    directory = Path(terminal.shown.split()[-2])
    assert (directory.stat().st_mode & 0o777, len(loopback_sshd.children(laptop.server.pid))) == (0o700, 2)
    terminal.process.kill()
    eventually("nothing is left", lambda: not directory.exists() and not loopback_sshd.children(laptop.server.pid))
