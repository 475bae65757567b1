"""Connecting: strict host keys, logins, sudo, jump hosts, busy servers, dead links."""

import base64
import os
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time
from functools import partial
from pathlib import Path

import pytest

from runbook.base.sshsig import blob_fingerprint
from runbook.hosts import remote_command
from runbook.hosts.connection import Link
from runbook.plan.step import Command, Result
from runbook.plan.trouble import HostFailureCause
from tests.lab.hosts import ssh_bench
from tests.lab.hosts.ssh_bench import RUN_DIR, Bench, ListRecorder, ask, do, meanwhile
from tests.lab.messages import mentions
from tests.support import known_hosts_file
from tests.support.patience import eventually, scale_seconds
from tests.support.waits import set_waits

hosts_file = known_hosts_file.hosts_file

pytestmark = pytest.mark.lab
bench = ssh_bench.bench
quiet_lab = ssh_bench.quiet_lab
ID = ask("id -un")


def get_answer(answers: dict[str, tuple[Result, ...]], host: str = "m1") -> Result:
    return answers[host][0]


def get_cause(answer: Result) -> HostFailureCause | None:
    return answer.trouble.cause if answer.trouble else None


def read_host_key(bench: Bench) -> tuple[str, bytes]:
    kind, blob = bench.host_key().split()
    return kind, base64.b64decode(blob)


# --- host keys ------------------------------------------------------------------------------------------------------


@pytest.fixture
def logins(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The hosts at which a login was tried, once for each attempt."""
    tried, log_in = [], Link._log_in

    def record_login(link: Link, *args: object) -> None:
        tried.append(link.address.name)
        log_in(link, *args)

    monkeypatch.setattr(Link, "_log_in", record_login)
    return tried


@pytest.mark.in_ci
def test_an_unknown_host_is_refused_and_the_message_says_what_to_type(bench: Bench, hosts_file: Path) -> None:
    hosts_file.write_text("elsewhere ssh-ed25519 AAAA\n")
    answer = get_answer(bench.connect(known_hosts_file=hosts_file).ask({"m1": [ID]}))
    kind, blob = read_host_key(bench)
    assert answer.unknown
    assert answer.trouble
    assert answer.trouble.cause is HostFailureCause.KEY_UNKNOWN
    for words in (
        "10.0.1.10",
        str(hosts_file),
        kind,
        blob_fingerprint(blob),
        "ssh-keyscan -p 22 10.0.1.10",
    ):
        assert words in answer.err
    assert hosts_file.read_text() == "elsewhere ssh-ed25519 AAAA\n", "nothing is added"


def test_a_missing_known_hosts_file(bench: Bench, hosts_file: Path) -> None:
    answer = get_answer(bench.connect(known_hosts_file=hosts_file).ask({"m1": [ID]}))
    assert answer.unknown
    assert f"{hosts_file}: No such file" in answer.err


@pytest.mark.in_ci
def test_a_changed_key_is_refused_loudly(bench: Bench, hosts_file: Path, logins: list[str]) -> None:
    other = bench.host_key("m2").split()[1]
    hosts_file.write_text(f"10.0.1.10 ssh-ed25519 {other}\n")
    answer = get_answer(bench.connect(known_hosts_file=hosts_file).ask({"m1": [ID]}))
    assert answer.unknown
    assert logins == ["m1"], "not tried again"
    assert get_cause(answer) is HostFailureCause.KEY_CHANGED
    _, blob = read_host_key(bench)
    for words in (
        str(hosts_file),
        blob_fingerprint(blob),
        blob_fingerprint(base64.b64decode(other)),
        "ssh-keygen -R",
    ):
        assert words in answer.err


def test_a_key_of_another_type_than_the_file_holds_is_refused(bench: Bench, hosts_file: Path, tmp_path: Path) -> None:
    subprocess.run(["ssh-keygen", "-q", "-t", "ecdsa", "-N", "", "-f", str(tmp_path / "k")], check=True)
    hosts_file.write_text("10.0.1.10 " + (tmp_path / "k.pub").read_text())
    answer = get_answer(bench.connect(known_hosts_file=hosts_file).ask({"m1": [ID]}))
    assert answer.unknown
    assert get_cause(answer) is HostFailureCause.KEY_CHANGED
    assert "ecdsa-sha2-nistp256" in answer.err


@pytest.mark.parametrize("kind", ["rsa", "ecdsa", "ed25519"])
def test_the_type_that_the_file_holds_is_asked_for(bench: Bench, hosts_file: Path, kind: str) -> None:
    bench.sh("for t in rsa ecdsa; do [ -e /root/$t ] || ssh-keygen -q -t $t -N '' -f /root/$t; done")
    bench.sshd(2222, "HostKey /root/rsa", "HostKey /root/ecdsa")
    pub = bench.sh("cat /etc/ssh/ssh_host_ed25519_key.pub" if kind == "ed25519" else f"cat /root/{kind}.pub")
    hosts_file.write_text(f"[10.0.1.10]:2222 {pub}")
    subprocess.run(["ssh-keygen", "-q", "-H", "-f", str(hosts_file)], check=True, capture_output=True)
    ssh_hosts = bench.connect(known_hosts_file=hosts_file, port=2222)
    assert get_answer(ssh_hosts.ask({"m1": [ID]})).out == "root\n"
    assert get_answer(bench.connect(known_hosts_file=hosts_file).ask({"m1": [ID]})).unknown, "port 22 is another host"


def test_a_host_with_a_certificate_is_trusted_after_one_command(bench: Bench, hosts_file: Path, tmp_path: Path) -> None:
    """Its key is nowhere but in the certificate. For Fabric alone, the message has a command that fetches it."""
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(tmp_path / "ca")], check=True)
    (tmp_path / "host.pub").write_text(bench.sh("cat /etc/ssh/ssh_host_ed25519_key.pub"))
    sign = ["ssh-keygen", "-q", "-s", "ca", "-I", "m1", "-h", "-n", "10.0.1.10", "-V", "-1d:+1d", "host.pub"]
    subprocess.run(sign, check=True, cwd=tmp_path)
    cert = (tmp_path / "host-cert.pub").read_text()
    bench.lab.exec("m1", ["tee", "/root/host-cert.pub"], input=cert, check=True)
    bench.sshd(2222, "HostKey /etc/ssh/ssh_host_ed25519_key", "HostCertificate /root/host-cert.pub")
    hosts_file.write_text(f"@cert-authority [10.0.1.*]:2222 {(tmp_path / 'ca.pub').read_text()}")
    assert get_answer(bench.connect(known_hosts_file=hosts_file, port=2222).ask({"m1": [ID]})).out == "root\n"
    fabric = {"known_hosts_file": hosts_file, "port": 2222, "transport": "fabric"}
    answer = get_answer(bench.connect(**fabric).ask({"m1": [ID]}))
    assert answer.unknown
    assert "@cert-authority" in answer.err
    assert "ssh-keyscan" not in answer.err, "what that says is nobody's word"
    command = answer.err[answer.err.index("ssh -o") :]
    subprocess.run(["sh", "-c", command], check=True, stdin=subprocess.DEVNULL, timeout=scale_seconds(20))
    assert get_answer(bench.connect(**fabric).ask({"m1": [ID]})).out == "root\n"


# --- logins and sudo ------------------------------------------------------------------------------------------------


def add_user(bench: Bench, name: str, shell: str = "/bin/sh", sudoers: str = "") -> None:
    bench.sh(
        f"grep -q ^{name}: /etc/passwd || echo {name}:x:$((3000 + $(wc -l </etc/passwd))):2000::/home/{name}:{shell} "
        f">>/etc/passwd; grep -q ^{name}: /etc/shadow || echo '{name}:*:19000:0:99999:7:::' >>/etc/shadow; "
        f"mkdir -p /home/{name}; chmod 755 /home/{name}"
    )
    if sudoers:
        bench.sh(f"echo '{name} {sudoers}' >/etc/sudoers.d/{name}; chmod 440 /etc/sudoers.d/{name}")


ANCESTORS = "p=$$; while [ $p -gt 1 ]; do cat /proc/$p/comm; p=$(awk '{ print $4 }' /proc/$p/stat); done"
"""The programs that a command is started by; nothing of the login's environment tells."""


@pytest.mark.in_ci
def test_sudo_without_a_password_makes_root(bench: Bench) -> None:
    ssh_hosts = bench.connect("m1", "m2", user="ops")
    assert {h: r[0].out for h, r in ssh_hosts.ask({"m1": [ID], "m2": [ID]}).items()} == {"m1": "root\n", "m2": "root\n"}
    assert get_answer(bench.connect(user="ops", sudo="never").ask({"m1": [ID]})).out == "ops\n"
    assert "sudo\n" in get_answer(bench.connect(user="root", sudo="always").ask({"m1": [ask(ANCESTORS)]})).out
    assert "sudo\n" not in get_answer(bench.connect(user="root").ask({"m1": [ask(ANCESTORS)]})).out


@pytest.mark.in_ci
@pytest.mark.parametrize(
    ("name", "sudoers"),
    [
        pytest.param("nopass", "ALL=(ALL:ALL) ALL", id="rule-needs-a-password"),
        pytest.param("stranger", "", id="not-in-sudoers"),
    ],
)
def test_sudo_that_wants_a_password_is_named(bench: Bench, name: str, sudoers: str) -> None:
    add_user(bench, name, sudoers=sudoers)
    refusal = bench.sh(f"setpriv --reuid {name} sudo -n true 2>&1", check=False).strip()  # sudo-rs has other words
    assert refusal.startswith("sudo")
    ssh_hosts = bench.connect(user=name)
    for answer in (
        get_answer(ssh_hosts.ask({"m1": [ID]})),
        ssh_hosts.act({"m1": [do("touch /root/t/ran")]}, bench.key(), ListRecorder())["m1"],
        ssh_hosts.act({"m1": [do("touch /root/t/ran", skips_wrapper=True)]}, bench.key(), ListRecorder())["m1"],
        ssh_hosts.wait_idle_and_claim(["m1"], 1)["m1"],
    ):
        assert answer.code == 1
        assert get_cause(answer) is HostFailureCause.SUDO_REFUSED
        assert refusal in answer.err
        assert "NOPASSWD" in answer.err
    assert bench.sh("ls /root/t") == ""


@pytest.mark.in_ci
def test_a_refused_login_names_the_key_and_is_not_tried_again(bench: Bench, tmp_path: Path, logins: list[str]) -> None:
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(tmp_path / "k")], check=True)
    answer = get_answer(bench.connect(identity_file=tmp_path / "k").ask({"m1": [ID]}))
    assert answer.unknown
    assert logins == ["m1"]
    assert answer.trouble
    assert answer.trouble.cause is HostFailureCause.LOGIN_REFUSED
    assert mentions(answer.trouble.text, " root ", str(tmp_path / "k"))
    assert answer.err.endswith(f"ssh -i {tmp_path / 'k'} root@{bench.lab.nodes[0].ip} true")
    subprocess.run(["ssh-keygen", "-q", "-p", "-N", "secret", "-f", str(tmp_path / "k")], check=True)
    locked = get_answer(bench.connect(identity_file=tmp_path / "k").ask({"m1": [ID]}))
    assert locked.unknown
    assert locked.err != answer.err, "a key with a passphrase has a reason of its own"
    assert "encrypted" not in locked.err, "and not paramiko's"
    answer = get_answer(bench.connect(identity_file=tmp_path / "none").ask({"m1": [ID]}))
    assert get_cause(answer) is HostFailureCause.SETTINGS
    assert str(tmp_path / "none") in answer.err


def test_a_file_that_is_not_a_private_key_is_named_and_no_login_is_advised(bench: Bench, tmp_path: Path) -> None:
    (tmp_path / "text.db").write_text("no key\n")
    answer = get_answer(bench.connect(identity_file=tmp_path / "text.db").ask({"m1": [ID]}))
    assert answer.unknown
    assert str(tmp_path / "text.db") in answer.err
    assert answer.trouble
    assert not answer.trouble.check, "there is no login to try by hand"


def test_an_agents_key_serves(bench: Bench, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "agent"
    agent = subprocess.Popen(["ssh-agent", "-D", "-a", str(path)], stdout=subprocess.DEVNULL)
    try:
        while not path.exists():
            time.sleep(0.01)
        monkeypatch.setenv("SSH_AUTH_SOCK", str(path))
        subprocess.run(["ssh-add", "-q", str(bench.lab.identity)], check=True)
        assert get_answer(bench.connect(identity_file=None).ask({"m1": [ID]})).out == "root\n"
    finally:
        agent.terminate()
        agent.wait()


def test_a_login_shell_that_talks_and_one_that_is_none(bench: Bench) -> None:
    add_user(bench, "chatty", "/bin/bash", "ALL=(ALL:ALL) NOPASSWD: ALL")
    bench.sh("echo 'echo welcome; echo trouble >&2' >/home/chatty/.bashrc")
    answer = get_answer(bench.connect(user="chatty").ask({"m1": [ask("echo out; echo err >&2")]}))
    assert answer.code == 0, answer
    assert answer.out == "out\n"
    assert answer.err == "err\n"
    add_user(bench, "nobodyhome", "/usr/sbin/nologin")
    answer = get_answer(bench.connect(user="nobodyhome").ask({"m1": [ID]}))
    assert answer.code == 1
    assert get_cause(answer) is HostFailureCause.SHELL_UNUSABLE


@pytest.mark.parametrize("shell", ["tcsh", "csh", "fish", "zsh", "ksh"])
def test_arguments_arrive_unchanged_through_other_login_shells(bench: Bench, shell: str) -> None:
    path = shutil.which(shell)
    if path is None:
        pytest.skip(f"{shell} is not on this machine")
    add_user(bench, f"u{shell}", path, "ALL=(ALL:ALL) NOPASSWD: ALL")
    ssh_hosts = bench.connect(user=f"u{shell}")
    word = 'it\'s "so" $HOME `id` !! \\ *\n;'
    assert get_answer(ssh_hosts.ask({"m1": [Command(("printf", "%s", word), changes=False)]})).out == word
    assert ssh_hosts.act({"m1": [Command(("printf", "%s", word))]}, bench.key(), ListRecorder())["m1"].out == word


# --- ways there -----------------------------------------------------------------------------------------------------


@pytest.mark.in_ci
def test_through_a_jump_host_with_strict_keys_at_each(bench: Bench, hosts_file: Path) -> None:
    ssh_hosts = bench.connect("m2", jump="root@10.0.1.10:22")
    assert get_answer(ssh_hosts.ask({"m2": [ask("hostname")]}), "m2").out == "m2\n"
    hosts_file.write_text("\n".join(bench.known(without="m1").values()))
    ssh_hosts = bench.connect("m2", jump="root@10.0.1.10", known_hosts_file=hosts_file)
    answer = get_answer(ssh_hosts.ask({"m2": [ID]}), "m2")
    assert answer.unknown
    assert "10.0.1.10:22" in answer.err
    assert answer.trouble
    assert answer.trouble.cause is HostFailureCause.KEY_UNKNOWN
    hosts_file.write_text("\n".join(bench.known(without="m2").values()))
    ssh_hosts = bench.connect("m2", jump="root@10.0.1.10", known_hosts_file=hosts_file)
    answer = get_answer(ssh_hosts.ask({"m2": [ID]}), "m2")
    assert "10.0.1.10:22" not in answer.err
    assert "10.0.1.11" in answer.err
    assert answer.trouble
    assert answer.trouble.cause is HostFailureCause.KEY_UNKNOWN


@pytest.mark.parametrize(
    "way",
    [
        pytest.param("ProxyCommand ssh -F {config} -W %h:%p m1", id="proxy-command"),
        pytest.param("ProxyJump root@m1", id="proxy-jump"),
    ],
)
def test_the_users_ssh_config_leads_the_way(
    bench: Bench,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    way: str,
) -> None:
    (tmp_path / ".ssh").mkdir()
    (tmp_path / ".ssh" / "config").write_text(
        f"Host behind\n HostName 10.0.1.11\n HostKeyAlias m2\n {way.format(config=bench.lab.ssh_config)}\n"
        f" ForwardAgent yes\nHost m1\n HostName 10.0.1.10\nHost *\n IdentityFile {bench.lab.identity}\n"
    )
    monkeypatch.setenv("HOME", str(tmp_path))
    ssh_hosts = bench.fleet(bench.target("m2", "behind", identity_file=None, connect_timeout=15.0))
    agent = ask("hostname; ls -d /tmp/ssh-*/agent.* 2> /dev/null || echo none")
    assert get_answer(ssh_hosts.ask({"m2": [agent]}), "m2").out == "m2\nnone\n"
    peers = ask("ss -Htn state established '( sport = :22 )' | awk '{ print $4 }'")
    addresses = get_answer(ssh_hosts.ask({"m2": [peers]}), "m2").out.splitlines()
    assert any(address.startswith("10.0.1.10:") for address in addresses)
    # with a permanent neighbour, m1 does not hear from its own kernel that m2 is gone
    bench.sh("set -- $(ip neigh show 10.0.1.11); ip neigh replace 10.0.1.11 dev $3 lladdr $5 nud permanent")
    begun = time.monotonic()
    with meanwhile(1.0, lambda: bench.lab.unplug("m2")):
        answer = get_answer(ssh_hosts.ask({"m2": [ask("sleep 60", 60)]}), "m2")
    bench.sh("ip neigh del 10.0.1.11 dev $(ip -o neigh show 10.0.1.11 | cut -d ' ' -f 3)")
    assert answer.unknown
    assert time.monotonic() - begun < scale_seconds(40), "the far end is asked whether it lives"


def test_a_fabric_file_changes_nothing_and_a_broken_ssh_config_is_named(
    bench: Bench, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    (tmp_path / ".fabric.yaml").write_text("gateway: nobody.invalid\nconnect_kwargs: {look_for_keys: 7}\nuser: eve\n")
    assert get_answer(bench.connect().ask({"m1": [ID]})).out == "root\n"
    (tmp_path / ".ssh").mkdir()
    (tmp_path / ".ssh" / "config").write_text("Match nonsense\n")
    answer = get_answer(bench.connect().ask({"m1": [ID]}))
    assert answer.unknown
    assert get_cause(answer) is HostFailureCause.SETTINGS
    assert f"{tmp_path}/.ssh/config" in answer.err


def test_nobody_answers_nobody_listens_no_such_name(bench: Bench) -> None:
    begun = time.monotonic()
    ssh_hosts = bench.fleet(
        bench.target("m1", "10.0.1.99", connect_timeout=2.0),
        bench.target("m2", port=4711, connect_timeout=5.0),
        bench.target("m3", "no-such-name.invalid", connect_timeout=5.0),
    )
    answers = ssh_hosts.ask({h: [ID] for h in ("m1", "m2", "m3")})
    assert time.monotonic() - begun < scale_seconds(10)
    assert all(a[0].unknown for a in answers.values())
    causes = {host: answer[0].trouble and answer[0].trouble.cause for host, answer in answers.items()}
    assert causes == {
        "m1": HostFailureCause.UNREACHABLE,
        "m2": HostFailureCause.SSH_UNAVAILABLE,
        "m3": HostFailureCause.NAME_UNKNOWN,
    }
    assert "4711" in answers["m2"][0].err


def test_a_server_that_is_too_busy_is_tried_again(bench: Bench) -> None:
    bench.sshd(2222, "MaxStartups 1")
    with bench.lab.known_hosts.open("a") as file:
        file.write(f"[10.0.1.10]:2222 {bench.host_key()}\n")
    blocker = socket.create_connection(("10.0.1.10", 2222))
    with meanwhile(1.5, blocker.close):
        ssh_hosts = bench.connect(port=2222, connect_timeout=10.0)
        begun = time.monotonic()
        assert get_answer(ssh_hosts.ask({"m1": [ID]})).out == "root\n"
        assert time.monotonic() - begun > 1
    many = [bench.connect(port=2222, connect_timeout=10.0) for _ in range(4)]
    answers: list[Result] = []
    threads = [threading.Thread(target=lambda f=f: answers.append(get_answer(f.ask({"m1": [ID]})))) for f in many]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert [a.out for a in answers] == ["root\n"] * 4
    with socket.create_connection(("10.0.1.10", 2222)):
        answer = get_answer(bench.connect(port=2222, connect_timeout=2.0).ask({"m1": [ID]}))
    assert answer.unknown
    assert "MaxStartups" in answer.err


def test_the_connection_uses_the_preferred_cipher_and_tcp_options(bench: Bench) -> None:
    bench.sshd(2222, "Ciphers aes256-ctr")
    with bench.lab.known_hosts.open("a") as file:
        file.write(f"[10.0.1.10]:2222 {bench.host_key()}\n")
    for port, cipher in ((22, "aes128-gcm@openssh.com"), (2222, "aes256-ctr")):
        ssh_hosts = bench.connect(port=port)
        assert get_answer(ssh_hosts.ask({"m1": [ID]})).out == "root\n"
        link = ssh_hosts._links["m1"]
        assert link._connections[0].transport.local_cipher == cipher
        (sock,) = link._sockets
        assert sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY)
        assert sock.getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE)
        assert sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT) == 5000


# --- asking over real connections -----------------------------------------------------------------------------------


def test_one_dead_host_hides_nothing_of_the_others(bench: Bench) -> None:
    ssh_hosts = bench.connect("m1", "m2", "m3", connect_timeout=2.0)
    assert len(ssh_hosts.ask({h: [ID] for h in ("m1", "m2", "m3")})) == 3
    bench.lab.unplug("m2")
    begun = time.monotonic()
    answers = ssh_hosts.ask({h: [ID, ID] for h in ("m1", "m2", "m3")})
    assert time.monotonic() - begun < scale_seconds(12)
    assert [r.out for r in answers["m1"] + answers["m3"]] == ["root\n"] * 4
    assert [r.unknown for r in answers["m2"]] == [True, True]
    bench.lab.plug("m2")
    assert get_answer(ssh_hosts.ask({"m2": [ID]}), "m2").out == "root\n", "a dead connection is opened again"


def test_a_link_that_dies_is_noticed_in_seconds_and_what_was_answered_counts(bench: Bench) -> None:
    ssh_hosts = bench.connect(connect_timeout=2.0)
    cut: list[float] = []

    def unplug() -> None:
        asleep = ["pgrep", "-f", "^sleep 61$"]
        eventually("the second command runs", lambda: bench.lab.exec("m1", asleep).returncode == 0)
        cut.append(time.monotonic())
        bench.lab.unplug("m1")

    with meanwhile(0, unplug):
        answers = ssh_hosts.ask({"m1": [ask("echo first"), ask("sleep 61", 90), ask("echo third")]})["m1"]
        assert time.monotonic() - cut[0] < scale_seconds(20)
    assert [a.out for a in answers] == ["first\n", "", ""]
    assert [a.unknown for a in answers] == [False, True, True]


def test_a_connection_that_breaks_is_asked_once_more(bench: Bench) -> None:
    ssh_hosts = bench.connect()
    with meanwhile(1.0, bench.cut):
        asks = [ask("echo x >>/root/t/first"), ask("echo x >>/root/t/second; sleep 2; echo done"), ask("echo third")]
        answers = ssh_hosts.ask({"m1": asks})["m1"]
    assert [a.out for a in answers] == ["", "done\n", "third\n"]
    assert bench.sh("cat /root/t/first; echo; cat /root/t/second") == "x\n\nx\nx\n", "only the rest is asked again"


def test_the_next_script_finds_its_shell_there_and_a_dead_one_is_replaced(bench: Bench) -> None:
    """Opening a shell takes two round trips and four programs: it is done once."""

    def list_shells() -> list[str]:
        """Those of the connections that are open now; an earlier one's may still be waiting for what it was told."""
        return bench.sh(f"pgrep -fx '/bin/sh -s' -P {','.join(map(str, bench.sessions()))} || true").split()

    ssh_hosts = bench.connect()
    assert get_answer(ssh_hosts.ask({"m1": [ID]})).ok
    (first,) = list_shells()
    act = ssh_hosts.act({"m1": [do("echo done")]}, bench.key(), ListRecorder())["m1"]
    assert act.out == "done\n"
    assert get_answer(ssh_hosts.ask({"m1": [ID]})).out == "root\n"
    assert list_shells() == [first]
    bench.sh(f"kill -KILL {first}")
    time.sleep(0.3)
    assert get_answer(ssh_hosts.ask({"m1": [ID]})).out == "root\n", "a dead one is no answer"
    (second,) = list_shells()
    assert second != first
    bench.cut()
    assert get_answer(ssh_hosts.ask({"m1": [ID]})).out == "root\n", "nor is one of a dead connection"


def test_a_script_leaves_nothing_of_itself_in_the_shell(bench: Bench) -> None:
    ssh_hosts = bench.connect()
    answer = get_answer(ssh_hosts.ask({"m1": [ask("cd /tmp; umask 0; LEFT=1; export LEFT; cat")]}))
    assert answer.out == "", "nothing to read"
    seen = get_answer(ssh_hosts.ask({"m1": [ask("pwd; umask; echo ${LEFT-none}; ls /proc/self/fd")]})).out.split()
    assert seen == ["/root", "0077", "none", "0", "1", "2", "3"], "3 is the list's own"


@pytest.mark.parametrize("kind", ["a plan's own text", "what outlived its time"])
def test_what_may_still_print_shares_no_shell_with_what_comes_next(bench: Bench, kind: str) -> None:
    late = "(sleep 1; echo late; echo late >&2) & "
    if kind == "a plan's own text":
        command = Command(("sh", "-c", late), 20.0, changes=False, may_leave_processes=True)
    else:
        command = ask(f"setsid sh -c '{late} wait' & sleep 30", timeout=1.0)
    ssh_hosts = bench.connect()
    ssh_hosts.ask({"m1": [command]})
    answer = get_answer(ssh_hosts.ask({"m1": [ask("sleep 2; echo mine")]}))
    assert answer.out == "mine\n"
    assert answer.err == ""


def find_shell(bench: Bench) -> int:
    return int(bench.sh(f"pgrep -fx '/bin/sh -s' -P {','.join(map(str, bench.sessions()))}"))


def test_a_shell_that_is_frozen_is_replaced_and_nothing_gets_lost(bench: Bench) -> None:
    ssh_hosts = bench.connect(connect_timeout=5.0)
    assert get_answer(ssh_hosts.ask({"m1": [ID]})).ok
    bench.sh(f"kill -STOP {find_shell(bench)}")
    began = time.monotonic()
    assert ssh_hosts.act({"m1": [do("echo once >>/root/t/ran", timeout=5)]}, bench.key(), ListRecorder())["m1"].ok
    assert time.monotonic() - began < scale_seconds(10), "its time to connect, and no more"
    assert bench.sh("cat /root/t/ran") == "once\n"


def test_a_script_that_is_killed_is_no_silence(bench: Bench) -> None:
    """Its shell goes with it: else all the time of a question, or of a restore, would be waited for in vain."""
    ssh_hosts = bench.connect()
    assert get_answer(ssh_hosts.ask({"m1": [ID]})).ok
    killed = get_answer(ssh_hosts.ask({"m1": [ask("kill -9 $(ps -o ppid= -p $PPID)", timeout=3600)]}))
    assert killed.unknown
    assert get_answer(ssh_hosts.ask({"m1": [ID]})).ok


def test_a_login_shell_that_just_exits_with_0_is_reported_as_unusable(bench: Bench) -> None:
    bench.sh("cp /etc/passwd /root/t/passwd; sed -i 's|^\\(ops:.*:\\)[^:]*$|\\1/bin/true|' /etc/passwd")
    try:
        answer = get_answer(bench.connect(user="ops").ask({"m1": [ID]}))
    finally:
        bench.sh("cp /root/t/passwd /etc/passwd")
    assert not answer.ok
    assert not answer.unknown
    assert answer.code == remote_command.NO_SHELL
    assert get_cause(answer) is HostFailureCause.SHELL_UNUSABLE


def test_a_host_whose_sshd_hangs_is_given_up(bench: Bench, monkeypatch: pytest.MonkeyPatch) -> None:
    set_waits(monkeypatch, shell_start=2.0)
    ssh_hosts = bench.connect("m1", "m2", connect_timeout=5.0)
    assert len(ssh_hosts.ask({"m1": [ID], "m2": [ID]})) == 2
    (pid,) = bench.sessions()
    bench.sh(f"kill -STOP {pid}")
    assert get_answer(ssh_hosts.ask({"m1": [ID]})).out == "root\n", "a connection that hangs is replaced"
    (_, pid) = bench.sessions()
    bench.sh(f"kill -STOP {pid} $(cat /run/sshd.pid)")
    begun = time.monotonic()
    answers = ssh_hosts.ask({"m1": [ID], "m2": [ID]})
    bench.sh(f"kill -CONT {pid} $(cat /run/sshd.pid)")
    assert time.monotonic() - begun < scale_seconds(30)
    assert answers["m1"][0].unknown
    assert answers["m2"][0].out == "root\n"


def test_a_command_that_hangs_is_ended_there(bench: Bench) -> None:
    first, second = bench.connect().ask({"m1": [ask("echo before; sleep 4711", 1), ask("echo after")]})["m1"]
    assert first.code == 124
    assert first.out == "before\n"
    assert second.out == "after\n"
    assert bench.sh("pgrep -f 'sleep 471[1]'", check=False) == ""


def test_fifty_megabytes_are_cut_and_cost_little(bench: Bench) -> None:
    begun = time.process_time()
    first, second = bench.connect().ask({"m1": [ask("head -c 50000000 /dev/zero >&2; exit 3", 60), ask("echo after")]})[
        "m1"
    ]
    assert time.process_time() - begun < 20
    assert first.code == 3
    assert second.out == "after\n"
    assert len(first.err) < remote_command.MAX_OUTPUT_BYTES + 100
    assert f"[cut here: {50_000_000 - remote_command.MAX_OUTPUT_BYTES} bytes more]" in first.err


# --- the caller -----------------------------------------------------------------------------------------------------


def test_ctrl_c_is_heard_at_once_and_leaves_the_command_running(bench: Bench) -> None:
    ssh_hosts, key, recorder = bench.connect("m1", "m2"), bench.key(), ListRecorder()
    assert len(ssh_hosts.ask({"m1": [ID], "m2": [ID]})) == 2  # the logins take any time on a busy machine
    held = do("touch /tmp/held; until rm /tmp/go; do sleep 0.1; done; rm /tmp/held; echo x >>/root/t/ran", 600)
    running = [partial(bench.await_file, "/tmp/held", host) for host in ("m1", "m2")]
    with pytest.raises(KeyboardInterrupt), meanwhile(0, *running, partial(os.kill, os.getpid(), signal.SIGINT)):
        ssh_hosts.act({h: [held, do("touch /root/t/never")] for h in ("m1", "m2")}, key, recorder)
    for host in ("m1", "m2"):
        bench.sh("[ -e /tmp/held ] && touch /tmp/go", host)
    assert [r.code for r in ssh_hosts.wait_idle_and_claim(["m1", "m2"], 20).values()] == [0, 0]
    assert bench.sh("cat /root/t/ran; ls /root/t") == "x\nran\n", "it ended; what would have followed never began"
    assert recorder.ends == [], "nobody waits any more, so nobody is told"


def test_closing_never_waits_and_no_thread_holds_the_process(bench: Bench) -> None:
    text = """if True:
        import sys, threading, time
        sys.path.insert(0, sys.argv[1])
        from runbook.hosts import remote_command
        from runbook.hosts.address import Address
        from runbook.hosts.connection import Link
        from runbook.plan.step import Command
        link = Link(Address("m1", "10.0.1.10", identity_file=sys.argv[2], known_hosts_file=sys.argv[3]))
        sleep = [Command(("sleep", "4712"), 4712, changes=False)]
        threading.Thread(target=remote_command.ask, args=(link, sleep), daemon=True).start()
        while not link.is_alive:
            time.sleep(0.1)
        time.sleep(1)
        link.drop()
    """
    root = str(Path(__file__).resolve().parents[3])
    done = subprocess.run(
        [sys.executable, "-c", text, root, str(bench.lab.identity), str(bench.lab.known_hosts)],
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    assert done.stdout == ""
    assert done.stderr == ""
    bench.sh("kill $(pgrep -f '^sleep 4712$')", check=False)  # it would have outlasted the test


def test_settling_reports_a_missing_run_directory(bench: Bench) -> None:
    bench.sh(f"rm -rf {RUN_DIR}")
    assert bench.connect().wait_idle_and_claim(["m1"], 5)["m1"].code == 95
