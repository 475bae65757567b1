"""How runbook asks for sudo's password and passes it on. sudo is a fake script here, and nothing runs as root."""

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
from runbook.plan.plan import Ssh
from runbook.plan.trouble import HostFailureCause
from tests.support.healthy_cluster import PLAN

FAKE_SUDO = """#!/bin/sh
prompt=${3%%%p*}$WHOSE${3#*%p}
while [ "${got:-}" != "$WANTED" ]; do printf '[sudo: %s] Password: ' "$prompt" >&2; read -r got || exit 1; done
shift 3
[ "$WANTED" != denied ] || { echo "not allowed to execute '$*'" >&2; exit 1; }
exec "$@"
"""
"""Called as `sudo -S -p PROMPT COMMAND...`. It puts $WHOSE in place of %p, and prompts until it reads $WANTED.

It accepts the password "denied", but then refuses to run the command.
"""


@pytest.fixture
def to_type(monkeypatch):
    """Return the list of passwords that the user will type. Each prompt removes the first one.

    An empty list at the end of a test means that all were asked for. One prompt too many raises IndexError. The fixture
    also clears the passwords that runbook remembers.
    """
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
def sudo_cat(tmp_path):
    """Return a function that sends b"script" to `sudo cat` on a fake host, and returns the output.

    Its arguments are the host's name, the password that its sudo wants ("" for none), and the user whose password that
    is. If a password leaked into the command's input, it would appear in the output.
    """
    (tmp_path / "sudo").write_text(FAKE_SUDO)
    (tmp_path / "sudo").chmod(0o755)

    def run(host, wanted, prompted_user="ops"):
        def open_channel(line):
            return SshChannel(
                ["/bin/sh", "-c", line],
                {"PATH": str(tmp_path), "WANTED": wanted, "WHOSE": prompted_user},
                contextlib.nullcontext,
            )

        command = f"{remote_script.SUDO_PREFIX}/bin/cat"
        with contextlib.closing(sudo.start(Address(host, host, "ops"), command, open_channel)) as channel:
            channel.send(b"script", 60)
            channel.close_input()
            return b"".join(out for out, _ in iter(lambda: channel.receive(60), None))

    return run


def test_each_password_is_typed_once_and_reaches_only_a_sudo_that_asks(to_type, sudo_cat):
    to_type += [b"typo", b"one", b"two"]
    hosts = [("a", "one"), ("b", "one"), ("c", ""), ("d", "two"), ("a", "one")]
    assert {sudo_cat(*host) for host in hosts} == {b"script"}
    assert to_type == []


@pytest.mark.parametrize(("answers", "wanted"), [([b"1", b"2", b"3"], "one"), ([None], "one"), ([b"denied"], "denied")])
def test_a_refusal_is_not_tried_again(to_type, sudo_cat, answers, wanted):
    """The cases are three wrong passwords, no answer from the user, and a user who may not run the command."""
    to_type += answers
    for _ in range(2):
        with pytest.raises(Unreachable) as error:
            sudo_cat("a", wanted)
        assert error.value.trouble.cause == HostFailureCause.SUDO_REFUSED
        assert to_type == []


def test_a_child_process_gets_the_password_with_its_ticket(to_type, sudo_cat):
    """The ticket is a secret in an environment variable. With a wrong ticket, the child gets no password."""
    to_type.append(b"s3cret")
    sudo_cat("a", "s3cret")
    ((name, value),) = sudo_passwords.environment().items()
    program = "from runbook.hosts.sudo_passwords import next_password; print(next_password('ops', 'b', ()))"
    for ticket, expected in ((value, "b's3cret'\n"), (f"0{value}", "None\n")):
        assert (
            subprocess.check_output([sys.executable, "-c", program], env={**os.environ, name: ticket}, text=True)
            == expected
        )


@pytest.mark.parametrize(("answers", "succeeds"), [([b"typo", b"one"], True), ([b"typo1", b"typo2", b"typo3"], False)])
def test_a_mistyped_password_is_sent_to_only_one_host(to_type, sudo_cat, monkeypatch, answers, succeeds):
    """Four hosts ask at once, but each wrong password is sent only once. Repeated failures can lock an account."""
    to_type += answers
    send, sent = SshChannel.send, []

    def record_and_send(channel, data, timeout):
        sent.append(data.strip())
        return send(channel, data, timeout)

    monkeypatch.setattr(SshChannel, "send", record_and_send)
    with ThreadPoolExecutor(4) as pool:
        attempts = [pool.submit(sudo_cat, host, "one") for host in "abcd"]
    assert [data for data in sent if b"typo" in data] == [answer for answer in answers if b"typo" in answer]
    assert all(attempt.result() if succeeds else isinstance(attempt.exception(), Unreachable) for attempt in attempts)


def test_the_question_names_the_user_whose_password_sudo_wants(to_type, sudo_cat, monkeypatch):
    asked = []

    def answer_with_the_user_name(question, _timeout):
        user = question.split()[3]  # "[sudo] password for USER on HOST: "
        asked.append(user)
        return user.encode()

    monkeypatch.setattr(terminal, "ask_secret", answer_with_the_user_name)
    for host, prompted_user in zip("abcd", ["root", "ops"] * 2, strict=True):
        assert sudo_cat(host, wanted=prompted_user, prompted_user=prompted_user) == b"script"
    assert asked == ["root", "ops"]


@pytest.mark.parametrize("argument", ["plain", "a $b; c", "it's `\"!\\"])
@pytest.mark.parametrize("program", [("crictl",), ("sh", "-c", '"$0" "$1"', "crictl")])
def test_a_printed_command_adds_to_the_secure_path(tmp_path, program, argument):
    """A command that is printed for pasting appends /usr/local/bin to sudo's PATH, and keeps its argument intact."""
    (tmp_path / "sh").symlink_to("/bin/sh")
    fake_programs = {"ssh": 'shift; sh -c "$*"', "sudo": 'PATH=$PATH:/secure "$@"', "crictl": 'printf %s "$PATH $1"'}
    for name, text in fake_programs.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}")
        (tmp_path / name).chmod(0o755)
    line = ssh_command(replace(PLAN.nodes[0], ssh=Ssh(user="ops")), *program, argument)
    output = subprocess.check_output(["/bin/sh", "-c", line], env={"PATH": str(tmp_path)}, text=True)
    assert output == f"{tmp_path}:/secure:/usr/local/bin {argument}"
