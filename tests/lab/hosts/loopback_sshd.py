"""An sshd on loopback with accounts of its own, keys of many kinds, and a home whose ``.ssh`` a test fills."""

import contextlib
import os
import shutil
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from runbook.base import terminal
from runbook.hosts import connection, prompts, remote_command, ssh_config, ssh_master
from runbook.hosts.address import Address
from runbook.hosts.connection import Link
from runbook.hosts.host_argument import parse_targets
from runbook.lab import toolchain
from runbook.plan.plan import Ssh
from runbook.plan.step import Command, Result
from tests.support.patience import eventually

SECRET = "only for this test"
KEYS = """
for name in host good certified ca hostca o1 o2 o3 o4 o5 o6 sealed; do ssh-keygen -q -t ed25519 -N '' -f $name; done
ssh-keygen -q -t rsa -b 2048 -m PEM -N '' -f rsa
ssh-keygen -q -t ecdsa -N '' -f ecdsa
cp good locked; cp good.pub locked.pub; ssh-keygen -q -p -a 1 -P '' -N "$0" -f locked; cp locked lonely
cp good 'with blank'; cp good for-ops;
ssh-keygen -q -s ca -I user -n ops certified.pub; mv certified-cert.pub issued.pub
cp certified beside; cp issued.pub beside-cert.pub
cp o1 foreign; cp o1.pub foreign.pub; ssh-keygen -q -s o2 -I user -n nobody foreign.pub
ssh-keygen -q -s hostca -h -I host -n 127.0.0.1,inner.invalid host.pub
cat good.pub rsa.pub ecdsa.pub > authorized
printf 'root:x:0:0::/:/bin/sh\\nops:x:1500:1500::/:/bin/sh\\nsshd:x:101:65534::/run/sshd:/bin/false\\n' > passwd
printf 'ann@example.org:x:1501:1501::/:/bin/sh\\n' >> passwd
printf 'root:*:19000::::::\\nann@example.org:*:19000::::::\\nops:%s:19000::::::\\n' "$(openssl passwd -5 "$0")" > shadow
printf '#!/bin/sh\\necho "$1" >> "$HOME/asked"\\necho %s\\n' "$0" > ask; chmod +x ask
"""
RELAY = """
import os, socket, sys, threading
port, got, wanted = sys.argv[1:]
if got != wanted:
    sys.exit(f"relay: the login of {got} has expired")
sock = socket.create_connection(("127.0.0.1", int(port)))
def up():
    while data := os.read(0, 65536):
        sock.sendall(data)
    os._exit(0)
threading.Thread(target=up, daemon=True).start()
while data := sock.recv(65536):
    sys.stdout.buffer.write(data)
    sys.stdout.buffer.flush()
"""
SSHD = """\
ListenAddress 127.0.0.1
Port {node}
Port {bastion}
Port {password}
Port {twice}
Port {single}
HostKey {keys}/host
HostCertificate {keys}/host-cert.pub
AuthorizedKeysFile {keys}/authorized
TrustedUserCAKeys {keys}/ca.pub
StrictModes no
UsePAM no
PasswordAuthentication no
KbdInteractiveAuthentication no
AcceptEnv TEAM
LogLevel VERBOSE
PidFile none
Match LocalPort {password}
  PasswordAuthentication yes
  PubkeyAuthentication no
Match LocalPort {twice}
  PasswordAuthentication yes
  AuthenticationMethods publickey,password
Match LocalPort {single}
  MaxSessions 1
"""
PORTS = ("node", "bastion", "password", "twice", "single")
ISOLATED = """
mount --bind passwd /etc/passwd && mount --bind shadow /etc/shadow && mount -t tmpfs run /run && mkdir /run/sshd &&
exec "$0" -D -f "$PWD/sshd_config" -E "$PWD/log"
"""


@dataclass(frozen=True)
class Server:
    """``words`` are the placeholders for configurations: the ports, ``keys`` and public keys."""

    keys: Path
    pid: int
    words: dict[str, str]

    def log(self) -> str:
        return (self.keys / "log").read_text()

    def cut(self) -> None:
        """End all connections from the server's side."""
        for pid in children(self.pid):
            for one in (*children(pid), pid):
                with contextlib.suppress(OSError):
                    if Path(f"/proc/{one}/comm").read_text().startswith("sshd"):
                        os.kill(one, 9)


def children(pid: int) -> list[int]:
    found = subprocess.run(["pgrep", "-P", str(pid)], capture_output=True, check=False)
    return [int(word) for word in found.stdout.split()]


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    """Its accounts exist only in its mount namespace."""
    tools = toolchain.ensure()
    with tempfile.TemporaryDirectory(prefix="sshd-") as name, contextlib.ExitStack() as held:
        keys = Path(name)
        keys.chmod(0o755)
        subprocess.run(["sh", "-ec", KEYS, SECRET], cwd=keys, check=True, stdout=subprocess.DEVNULL)
        (keys / "relay").write_text(f"#!{sys.executable} -IS{RELAY}")
        (keys / "relay").chmod(0o755)
        ports = {
            port: str(held.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1]) for port in PORTS
        }
        held.close()
        words = {"keys": name, **ports}
        words |= {key: " ".join((keys / f"{key}.pub").read_text().split()[:2]) for key in ("host", "hostca", "o1")}
        (keys / "sshd_config").write_text(SSHD.format(**words))
        (keys / "log").touch()
        libraries = (tools.layer / "usr/lib").glob("*-linux-gnu*") if tools.layer else ()
        env = {"PATH": os.environ["PATH"], "LD_LIBRARY_PATH": os.pathsep.join(map(str, libraries))}
        argv = ["unshare", "-m", "sh", "-c", ISOLATED, str(tools.programs["sshd"])]
        with subprocess.Popen(argv, cwd=keys, env=env) as sshd:
            made = Server(keys, sshd.pid, words)
            try:
                eventually("sshd listens", lambda: made.log().count("listening") == len(PORTS), 20, 0.02)
                yield made
            finally:
                made.cut()
                sshd.terminate()


KNOWN = ",".join(f"[127.0.0.1]:{{{port}}}" for port in PORTS) + ",inner.invalid {host}\n"
NODE = "Host cp1\n HostName 127.0.0.1\n Port {node}\n"
BASTION = "Host bastion\n HostName 127.0.0.1\n Port {bastion}\n"
KEY = "Host *\n User ops\n IdentityFile {keys}/good\n"
WHO = Command(("id", "-un"), 20, changes=False)


class Laptop:
    """A responder's machine: a home, a system configuration, and what runs there."""

    def __init__(self, server: Server, home: Path, patch: pytest.MonkeyPatch, held: contextlib.ExitStack) -> None:
        self.server, self.home, self.patch, self.held = server, home, patch, held
        self._logged = len(server.log())

    def write(self, name: str, text: str) -> Path:
        path = self.home / ".ssh" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text.format(home=self.home, **self.server.words))
        path.chmod(0o600)
        return path

    def start(self, *argv: str, socket: Path) -> subprocess.Popen[bytes]:
        process = self.held.enter_context(subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL))
        self.held.callback(process.terminate)
        eventually(f"{argv[0]} listens", socket.exists, 20, 0.01)
        return process

    def agent(self, keys: str, variable: str = "SSH_AUTH_SOCK") -> None:
        path = self.home / "agent"
        self.start("ssh-agent", "-D", "-a", str(path), socket=path)
        env = {**os.environ, "SSH_AUTH_SOCK": str(path)}
        subprocess.run(["ssh-add", "-q", *keys.split()], cwd=self.server.keys, env=env, check=True)
        self.patch.setenv(variable, str(path))

    def answers(self) -> None:
        """Somebody answers every question with the secret."""
        self.patch.setenv("SSH_ASKPASS", str(self.server.keys / "ask"))
        self.patch.setenv("SSH_ASKPASS_REQUIRE", "force")

    def asked(self) -> int:
        file = self.home / "asked"
        return len(file.read_text().splitlines()) if file.exists() else 0

    def without_ssh(self) -> None:
        self.patch.setenv("PATH", str(self.home))

    def ssh(self) -> list[str]:
        """``ssh`` with this home's files. It ignores $HOME, so its defaults are spelled out."""
        written = (self.home / ".ssh/config").read_text()
        usual = "" if "IdentityFile" in written else " IdentityFile {home}/.ssh/id_ed25519\n"
        last = "Host *\n UserKnownHostsFile {home}/.ssh/known_hosts\n GlobalKnownHostsFile /dev/null\n" + usual
        file = self.write("all", "Include {home}/.ssh/config\nInclude {home}/.ssh/system\n" + last)
        return ["ssh", "-F", str(file), "-o", "StrictHostKeyChecking=yes", "-o", "UpdateHostKeys=no"]

    def link(self, word: str = "ops@cp1", **ssh: object) -> Link:
        """The link for ``--host WORD``."""
        (target,) = parse_targets([word], replace(Ssh(sudo="never", connect_timeout=30.0), **ssh))
        link = Link(Address.from_target(target))
        self.held.callback(link.drop)
        return link

    def who(self, word: str = "ops@cp1", **ssh: object) -> Result:
        return ask(self.link(word, **ssh))

    def logged(self, words: str) -> int:
        """How often sshd has logged that during this test."""
        return self.server.log()[self._logged :].count(words)


def ask(link: Link, command: Command = WHO) -> Result:
    return remote_command.ask(link, [command])[0]


@pytest.fixture
def laptop(server: Server, monkeypatch: pytest.MonkeyPatch) -> Iterator[Laptop]:
    home = Path(tempfile.mkdtemp(prefix="home-"))  # short, for sockets
    for name in ("SSH_AUTH_SOCK", "SSH_ASKPASS", "SSH_ASKPASS_REQUIRE", "DISPLAY", "WAYLAND_DISPLAY"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("HOME", str(home))
    monkeypatch.setattr(terminal, "has_keyboard", lambda: False)
    monkeypatch.setattr(ssh_config, "SYSTEM_CONFIG", home / ".ssh/system")
    monkeypatch.setattr(prompts, "_PASSPHRASES", {})
    monkeypatch.setattr(connection, "_LOGINS_NEEDING_SSH", set())
    with contextlib.ExitStack() as held:
        held.callback(shutil.rmtree, home)
        held.callback(ssh_master.close_all)
        made = Laptop(server, home, monkeypatch, held)
        made.write("config", NODE + KEY)
        made.write("known_hosts", KNOWN)
        yield made
