"""A plan without ``ssh.user``, against a current OpenSSH with its defaults: passwords, penalties, no key for root."""

import json
from collections.abc import Callable
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.lab import systems
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import BUMP
from tests.support.patience import eventually

pytestmark = [pytest.mark.lab, pytest.mark.gate("labs")]
PASSWORD = "only-for-this-test"
STOCK = """\
HostKey /etc/ssh/ssh_host_ed25519_key
AuthorizedKeysFile /etc/ssh/keys.%u
"""


class Person:
    """Has ``User ops`` in the SSH configuration, and answers each question with the same password."""

    def __init__(self, lab: Lab, home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.lab = lab
        self.questions = home / "questions"
        self.questions.touch()
        (home / ".ssh").mkdir()
        (home / ".ssh/config").write_text("User ops\n")
        askpass = home / "askpass"
        askpass.write_text(f'#!/bin/sh\necho "$1" >> {self.questions}\necho {PASSWORD}\n')
        askpass.chmod(0o755)
        monkeypatch.setenv("HOME", str(home))
        monkeypatch.setenv("SSH_ASKPASS", str(askpass))
        monkeypatch.setenv("SSH_ASKPASS_REQUIRE", "force")

    def run_on_host(self, script: str) -> str:
        return self.lab.exec("m1", ["sh", "-ec", script], check=True).stdout

    def restart_sshd(self) -> None:
        """Make sshd read its configuration, and forget its penalties."""
        self.run_on_host("systemctl restart ssh")
        eventually("sshd listens", lambda: self.run_on_host("ss -Hltn sport = :22"))

    def give_password(self, user: str) -> None:
        self.run_on_host(f'sed -i "s|^{user}:[^:]*|{user}:$(openssl passwd -5 {PASSWORD})|" /etc/shadow')

    def pop_asked_users(self) -> list[str]:
        """Return the users whose passwords were asked for since the last call."""
        lines = self.questions.read_text().splitlines()
        self.questions.write_text("")
        return [line.partition("@")[0] for line in lines]

    def count_failed_logins(self) -> int:
        return self.run_on_host("cat /var/log/sshd.log").count("authenticating user")


def test_a_restore_asks_nothing_and_tries_no_other_user(
    fresh_lab: Callable[..., Lab], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    lab = fresh_lab(nodes=1, layers=[systems.layer("sshd")])
    responder = LabDriver(lab, tmp_path)
    responder.write_plan()
    revision = responder.take_snapshot()
    person = Person(lab, tmp_path, monkeypatch)
    person.run_on_host("cp /etc/ssh/lab_authorized_keys /etc/ssh/keys.ops")
    lab.exec("m1", ["sh", "-c", 'printf %s "$0" > /etc/ssh/sshd_config', STOCK], check=True)
    person.restart_sshd()
    settings = person.run_on_host("sshd -T")
    assert "persourcepenalties crash" in settings
    assert "passwordauthentication yes" in settings

    responder.runbook("run", responder.plan, "--yes")
    responder.assert_restored(revision + BUMP)
    responder.runbook("finish", "--yes")
    assert person.count_failed_logins() == 0

    # Only root has a key. It is not tried, and the error says how to use it.
    person.run_on_host("mv /etc/ssh/keys.ops /etc/ssh/keys.root")
    refusal = responder.runbook("preview", "--check", responder.plan, "--output", "json", code=3).stdout
    assert "ssh.user: root" in json.dumps(json.loads(refusal)["findings"])
    assert "authenticating user root" not in person.run_on_host("cat /var/log/sshd.log")

    # Nobody has a key, and ops has a password.
    person.restart_sshd()
    person.pop_asked_users()
    person.run_on_host("mv /etc/ssh/keys.root /etc/ssh/keys.nobody")
    person.give_password("ops")
    responder.runbook("preview", "--check", responder.plan)
    assert person.pop_asked_users() == ["ops"]

    # Colleagues behind the same address have a key that the host does not take.
    wrong_login = f"ssh -F /dev/null -i {lab.identity} -o BatchMode=yes -o UserKnownHostsFile={lab.known_hosts}"
    lab.exec("operator", ["sh", "-c", f"for _ in `seq 9`; do {wrong_login} ops@{lab.hosts[0].ip} & done; wait"])
    refusal = responder.runbook("preview", "--check", responder.plan, "--output", "json", code=3).stdout
    assert "PerSourcePenalties" in json.dumps(json.loads(refusal)["findings"])
