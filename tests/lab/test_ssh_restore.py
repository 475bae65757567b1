"""A dead cluster is restored by somebody who has nothing but an SSH configuration."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest
import yaml

from runbook.lab import Lab
from runbook.lab.handle import OPERATOR
from tests.lab.conftest import eventually
from tests.lab.kit import BUMP, Desk
from tests.lab.test_ssh_configurations import POLICY, RED_HAT

pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.timeout(900)]
LAPTOP = 'mount --bind "$HOME/passwd" /etc/passwd && mount --bind "$HOME/etc-ssh" /etc/ssh && exec "$@"'
"""In a mount namespace, the account's home and the system's configuration are the test's."""


def certify(lab: Lab, home: Path) -> None:
    """Give each host a certificate, and let it accept only ``ops``, and only from the first host: the bastion."""
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", home / "ca"], check=True)
    for host in lab.hosts:
        (home / "host.pub").write_text(lab.exec(host.name, ["cat", "/etc/ssh/ssh_host_ed25519_key.pub"]).stdout)
        sign = ["ssh-keygen", "-q", "-s", "ca", "-I", host.name, "-h", "-n", host.ip, "host.pub"]
        subprocess.run(sign, check=True, cwd=home)
        lab.exec_bytes(host.name, ["tee", "/etc/ssh/host-cert.pub"], (home / "host-cert.pub").read_bytes())
        allowed = "ops" if host == lab.nodes[0] else f"ops@{lab.nodes[0].ip}"
        lines = f"HostCertificate /etc/ssh/host-cert.pub\nAllowUsers {allowed}\n"
        lab.exec_bytes(host.name, ["tee", "-a", "/etc/ssh/sshd_config"], lines.encode())
        lab.exec(host.name, ["systemctl", "restart", "ssh"], check=True)
        eventually("sshd listens", lambda host=host: ":22 " in lab.exec(host.name, ["ss", "-Hltn"]).stdout)


def furnish(lab: Lab, home: Path) -> None:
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


def test_aliases_a_user_a_bastion_a_host_authority_and_red_hat(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    lab = fresh_lab(nodes=3, workers=1)
    desk = Desk(lab, tmp_path)
    revision = desk.take_snapshot()
    certify(lab, tmp_path)
    furnish(lab, tmp_path)
    for node in lab.nodes:
        lab.exec(node.name, ["sh", "-c", "rm -rf /var/lib/etcd/member; kill -9 $(pgrep -x etcd)"], check=True)

    def runbook(*words: object) -> str:
        env = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "PYTHONPATH": str(Path(__file__).parents[2])}
        program = ["env", "-i", "-C", str(tmp_path), *(f"{name}={value}" for name, value in env.items())]
        program += ["unshare", "-m", "sh", "-c", LAPTOP, "sh", sys.executable, "-m", "runbook", *map(str, words)]
        done = subprocess.run(
            lab.argv(OPERATOR, program), stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    hosts = ("--host", "cp1", "--host", "cp2", "--host", "cp3")
    runbook("init", *hosts, "--snapshot", desk.snapshot, "-o", "plan.yaml")
    spec = yaml.safe_load(desk.plan.read_text())["spec"]
    assert (spec["ssh"]["user"], [node["host"] for node in spec["nodes"]]) == ("ops", ["cp1", "cp2", "cp3"])
    assert spec["workers"] == [host.name for host in lab.hosts if host.worker], "by the name that ssh knows"
    runbook("run", "plan.yaml", "--yes")
    desk.assert_restored(revision + BUMP)

    runbook("diagnose", "plan.yaml")
    runbook("history", *hosts)
    runbook("init", "--kind", "backup", *hosts, "-o", "backup.yaml")
    backup = yaml.safe_load((tmp_path / "backup.yaml").read_text())
    backup["spec"]["store"] = {"url": "host://m2/var/backups"}
    backup["spec"]["encrypt"] = {"recipients": [lab.exec("m1", ["cat", "/etc/ssh/lab_authorized_keys"]).stdout.strip()]}
    (tmp_path / "backup.yaml").write_text(yaml.safe_dump(backup))
    lab.exec("m2", ["mkdir", "-p", "-m", "700", "/var/backups"], check=True)
    runbook("snapshot", "save", "backup.yaml")
    runbook(
        "snapshot",
        "verify",
        "host://m2/var/backups?latest=verified",
        "--plan",
        "backup.yaml",
        "--identity-file",
        lab.identity,
    )
    (tmp_path / "store").mkdir(mode=0o700)
    backup["spec"]["store"] = {"url": f"file://{tmp_path}/store"}
    (tmp_path / "backup.yaml").write_text(yaml.safe_dump(backup))
    runbook("snapshot", "follow", "backup.yaml", "--once")
    assert list((tmp_path / "store").iterdir())
    runbook("adopt", "--host", "cp2")
    runbook("resume")  # an adopted run is verified again
    runbook("finish", "--yes")
