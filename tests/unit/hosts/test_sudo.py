"""sudo's password, against a script that asks as sudo does, and runs nothing as root."""

import contextlib
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest

from runbook.base import terminal
from runbook.hosts import remote_script, sudo, sudo_logins, sudo_passwords
from runbook.hosts.address import Address
from runbook.hosts.commands import ssh_command
from runbook.hosts.login_errors import Unreachable
from runbook.hosts.ssh_channel import SshChannel
from runbook.model.plan import Ssh
from runbook.model.trouble import HostFailureCause
from tests.support.healthy_cluster import PLAN

SUDO = """#!/bin/sh
prompt=${3%%%p*}$WHOSE${3#*%p}
while [ "${got:-}" != "$WANTED" ]; do printf '[sudo: %s] Password: ' "$prompt" >&2; read -r got || exit 1; done
shift 3
[ "$WANTED" != denied ] || { echo "not allowed to execute '$*'" >&2; exit 1; }
exec "$@"
"""


@pytest.fixture
def typed(monkeypatch):
    answers = []
    monkeypatch.setattr(terminal, "ask_secret", lambda *_: answers.pop(0))
    for module, name in (
        (sudo, "_REFUSALS"),
        (sudo_passwords, "_LATEST_BY_USER"),
        (sudo_passwords, "_PASSWORD_BY_LOGIN"),
    ):
        monkeypatch.setattr(module, name, {})
    monkeypatch.setattr(sudo_logins, "_WANTS_PASSWORD", set())
    monkeypatch.setattr(sudo_passwords, "_ACCEPTED", set())
    return answers


@pytest.fixture
def cat(tmp_path):
    """Return all input that a command gets on a host that wants this password."""
    (tmp_path / "sudo").write_text(SUDO)
    (tmp_path / "sudo").chmod(0o755)

    def run(host, wanted, whose="ops"):
        def opens(line):
            return SshChannel(
                ["/bin/sh", "-c", line],
                {"PATH": str(tmp_path), "WANTED": wanted, "WHOSE": whose},
                contextlib.nullcontext,
            )

        command = f"{remote_script.SUDO_PREFIX}/bin/cat"
        with contextlib.closing(sudo.start(Address(host, host, "ops"), command, opens)) as channel:
            channel.send(b"script", 60)
            channel.close_input()
            return b"".join(out for out, _ in iter(lambda: channel.receive(60), None))

    return run


def test_each_password_is_typed_once_and_reaches_only_a_sudo_that_asks(typed, cat):
    typed += [b"typo", b"one", b"two"]
    hosts = [("a", "one"), ("b", "one"), ("c", ""), ("d", "two"), ("a", "one")]
    assert ({cat(*host) for host in hosts}, typed) == ({b"script"}, [])


@pytest.mark.parametrize(("answers", "wanted"), [([b"1", b"2", b"3"], "one"), ([None], "one"), ([b"denied"], "denied")])
def test_a_refusal_is_not_tried_again(typed, cat, answers, wanted):
    typed += answers
    for _ in range(2):
        with pytest.raises(Unreachable) as error:
            cat("a", wanted)
        assert (error.value.trouble.cause, typed) == (HostFailureCause.SUDO_REFUSED, [])


def test_a_child_process_gets_the_password_with_its_ticket(typed, cat):
    typed.append(b"s3cret")
    cat("a", "s3cret")
    ((name, value),) = sudo_passwords.environment().items()
    program = "from runbook.hosts.sudo_passwords import next_password; print(next_password('ops', 'b', ()))"
    for ticket, expected in ((value, "b's3cret'\n"), (f"0{value}", "None\n")):
        assert (
            subprocess.check_output([sys.executable, "-c", program], env={**os.environ, name: ticket}, text=True)
            == expected
        )


@pytest.mark.parametrize(("answers", "passes"), [([b"typo", b"one"], True), ([b"typo1", b"typo2", b"typo3"], False)])
def test_a_mistyped_password_reaches_one_host(typed, cat, monkeypatch, answers, passes):
    typed += answers
    send, sent = SshChannel.send, []
    monkeypatch.setattr(SshChannel, "send", lambda own, data, wait: sent.append(data.strip()) or send(own, data, wait))
    with ThreadPoolExecutor(4) as pool:
        ends = [pool.submit(cat, host, "one") for host in "abcd"]
    assert [one for one in sent if b"typo" in one] == [one for one in answers if b"typo" in one]
    assert all(end.result() if passes else isinstance(end.exception(), Unreachable) for end in ends)


def test_the_question_names_the_user_whose_password_sudo_wants(typed, cat, monkeypatch):
    asked = []
    monkeypatch.setattr(terminal, "ask_secret", lambda text, _: asked.append(text.split()[3]) or asked[-1].encode())
    for host, whose in zip("abcd", ["root", "ops"] * 2, strict=True):
        assert cat(host, whose, whose) == b"script"
    assert asked == ["root", "ops"]


@pytest.mark.parametrize("argument", ["plain", "a $b; c", "it's `\"!\\"])
@pytest.mark.parametrize("program", [("crictl",), ("sh", "-c", '"$0" "$1"', "crictl")])
def test_a_printed_command_adds_to_the_secure_path(tmp_path, program, argument):
    (tmp_path / "sh").symlink_to("/bin/sh")
    texts = {"ssh": 'shift; sh -c "$*"', "sudo": 'PATH=$PATH:/secure "$@"', "crictl": 'printf %s "$PATH $1"'}
    for name, text in texts.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}")
        (tmp_path / name).chmod(0o755)
    line = ssh_command(replace(PLAN.nodes[0], ssh=Ssh(user="ops")), *program, argument)
    said = subprocess.check_output(["/bin/sh", "-c", line], env={"PATH": str(tmp_path)}, text=True)
    assert said == f"{tmp_path}:/secure:/usr/local/bin {argument}"
