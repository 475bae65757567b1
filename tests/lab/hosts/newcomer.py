"""A responder who has nothing but an SSH configuration: aliases, a user, a bastion, a host CA, and Red Hat's defaults.

The lab and the real cluster both use it.
"""

import contextlib
import os
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from runbook.lab import Lab
from runbook.lab.handle import OPERATOR
from runbook.lab.layout import Host
from tests.support.patience import eventually
from tests.support.ssh_policies import POLICY, RED_HAT

HOSTS = ("--host", "cp1", "--host", "cp2", "--host", "cp3")
SSHD_CONFIG = "/etc/ssh/sshd_config"
LAPTOP = 'mount --bind "$HOME/passwd" /etc/passwd && mount --bind "$HOME/etc-ssh" /etc/ssh && exec "$@"'
"""In a mount namespace, the account's home and the system's configuration are the test's."""


@dataclass(frozen=True)
class Newcomer:
    """Types commands in `home`, without any variable of runbook's."""

    lab: Lab
    home: Path

    def runbook(self, *words: object) -> str:
        """The command must succeed; returns its standard output."""
        env = {"PATH": os.environ["PATH"], "HOME": str(self.home), "PYTHONPATH": str(Path(__file__).parents[3])}
        program = ["env", "-i", "-C", str(self.home), *(f"{name}={value}" for name, value in env.items())]
        program += ["unshare", "-m", "sh", "-c", LAPTOP, "sh", sys.executable, "-m", "runbook", *map(str, words)]
        argv = self.lab.argv(OPERATOR, program)
        done = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        print("$ runbook", *words, f"\n{done.stderr}{done.stdout}")
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout


@contextlib.contextmanager
def newcomer(lab: Lab, home: Path) -> Iterator[Newcomer]:
    """While the block runs, each host has a certificate, and accepts only ``ops``, and only through the bastion."""
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", home / "ca"], check=True)
    _furnish(lab, home)
    originals = {host: lab.exec(host.name, ["cat", SSHD_CONFIG], check=True).stdout for host in lab.hosts}
    try:
        for host, original in originals.items():
            _configure_sshd(lab, host, original + _certified(lab, host, home))
        yield Newcomer(lab, home)
    finally:
        for host, original in originals.items():
            _configure_sshd(lab, host, original)


def _certified(lab: Lab, host: Host, home: Path) -> str:
    """Sign the host's key, and return the lines for its sshd. The first host is the bastion."""
    (home / "host.pub").write_text(lab.exec(host.name, ["cat", "/etc/ssh/ssh_host_ed25519_key.pub"]).stdout)
    sign = ["ssh-keygen", "-q", "-s", "ca", "-I", host.name, "-h", "-n", host.ip, "host.pub"]
    subprocess.run(sign, check=True, cwd=home)
    lab.exec_bytes(host.name, ["tee", "/etc/ssh/host-cert.pub"], (home / "host-cert.pub").read_bytes())
    allowed = "ops" if host == lab.nodes[0] else f"ops@{lab.nodes[0].ip}"
    return f"HostCertificate /etc/ssh/host-cert.pub\nAllowUsers {allowed}\n"


def _configure_sshd(lab: Lab, host: Host, text: str) -> None:
    lab.exec_bytes(host.name, ["tee", SSHD_CONFIG], text.encode())
    lab.exec(host.name, ["systemctl", "restart", "ssh"], check=True)
    eventually("sshd listens", lambda: ":22 " in lab.exec(host.name, ["ss", "-Hltn"]).stdout)


def _furnish(lab: Lab, home: Path) -> None:
    aliases = {f"cp{number}": node for number, node in enumerate(lab.nodes, 1)}
    aliases |= {host.name: host for host in lab.hosts if host.worker}
    config = "".join(f"Host {alias}\n HostName {host.ip}\n ProxyJump bastion\n" for alias, host in aliases.items())
    files = {
        ".ssh/config": f"{config}Host bastion\n HostName {lab.nodes[0].ip}\nHost *\n User ops\n",
        ".ssh/known_hosts": f"@cert-authority * {(home / 'ca.pub').read_text()}",
        ".ssh/id_ed25519": lab.identity.read_text(),
        ".ssh/policy": POLICY,
        "etc-ssh/ssh_config": "Include /etc/ssh/ssh_config.d/*.conf\n",
        "etc-ssh/ssh_config.d/50-redhat.conf": RED_HAT.format(home=home),
        "passwd": f"root:x:0:0::{home}:/bin/sh\n",
    }
    for name, text in files.items():
        (home / name).parent.mkdir(parents=True, exist_ok=True)
        (home / name).write_text(text)
        (home / name).chmod(0o600)
