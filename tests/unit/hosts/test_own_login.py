"""Who logs in if the plan names nobody."""

from __future__ import annotations

from pathlib import Path
from unittest.mock import Mock

import pytest

from runbook.hosts import connection, default_user, login_errors, remote_script, sudo_passwords
from runbook.hosts.address import Address
from runbook.hosts.channel import Channel
from runbook.hosts.connection import Link
from runbook.hosts.login_errors import Retry, Unreachable
from runbook.model.trouble import HostFailure, HostFailureCause

SHELL = remote_script.shell_command(uses_sudo=False)


class Host(Link):
    """Treats each user as its word says. ``attempts`` has a ``?`` after a user who may be asked for passwords."""

    def __init__(self, ops: str, root: str, *, user_is_default: bool = True, name: str = "127.0.0.1") -> None:
        super().__init__(Address("m1", name, user_is_default=user_is_default))
        self.treatment = {"ops": ops, "root": root}
        self.attempts: list[str] = []

    def ensure_connected(self) -> None:
        address = self.address
        self.attempts.append(address.user + ("" if address.keys_only else "?"))
        treatment = self.treatment[address.user]
        if treatment == "silent":
            raise login_errors.no_answer(address, 22)
        if treatment == "closed":
            raise login_errors.sshd_busy(address, "Connection closed", Retry.LATER)
        if treatment == "bastion refuses":
            raise login_errors.login_refused(address.jump_host("bastion"), "ann", "denied", "ssh bastion")
        if treatment in ("refused", "wrong password") or (treatment == "password" and address.keys_only):
            refusal = login_errors.login_refused(address, address.user, "denied", "ssh cp1")
            refusal.password_may_help = treatment != "refused"
            raise refusal

    def start(self, command: str) -> Channel:
        treatment = self.treatment[self.address.user]
        if treatment == "no session":
            raise Unreachable(self.address, HostFailure("cannot open an SSH session"))
        output = {"no shell": b"Please log in as somebody else\n", "not root": b"runbook-user-id=1500\n"}
        if self.address.keys_only:
            output["sudo password"] = b""
        answer = output.get(treatment, b"runbook-user-id=0\n")
        return Mock(receive=Mock(side_effect=[(answer, b""), None]), exit_code=lambda: 0)

    def chosen(self) -> tuple[str | None, str]:
        command = default_user.choose_user(self, SHELL)
        assert command == remote_script.shell_command(uses_sudo=self.address.user != "root")
        assert not self.address.keys_only
        return self.address.user, " ".join(self.attempts)


def next_command() -> None:
    default_user._CHOICES.clear()


@pytest.fixture(autouse=True)
def _configured(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(tmp_path / "state"))
    monkeypatch.setattr(default_user, "CHOSEN_USERS", {})
    monkeypatch.setattr(default_user, "_CHOICES", {})
    monkeypatch.setattr(sudo_passwords, "are_available", lambda: True)
    (tmp_path / ".ssh").mkdir()
    (tmp_path / ".ssh/config").write_text("Host 127.0.0.1\n  User ops\n")


@pytest.mark.parametrize(
    ("ops", "root", "attempts"),
    [
        ("key", "key", "ops"),
        ("key", "wrong password", "ops"),
        *((ops, "key", "ops root") for ops in ("refused", "password", "sudo password", "no shell", "not root")),
        *((ops, "key", "ops root") for ops in ("closed", "no session")),
        ("password", "password", "ops root ops?"),
        ("sudo password", "wrong password", "ops root ops?"),
        ("sudo password", "no shell", "ops root ops?"),
        ("refused", "password", "ops root root?"),
        ("wrong password", "password", "ops root ops? root?"),
    ],
)
def test_keys_come_before_passwords_and_the_next_command_begins_with_what_worked(ops, root, attempts) -> None:
    working = attempts.split()[-1]
    user = working.rstrip("?")
    assert Host(ops, root).chosen() == (user, attempts)
    assert Host(ops, root).chosen() == (user, "")
    next_command()
    assert Host(ops, root).chosen() == (user, working)


def test_a_remembered_login_that_fails_is_replaced() -> None:
    assert Host("refused", "key").chosen() == ("root", "ops root")
    for attempts in ("root ops", "ops"):
        next_command()
        assert Host("key", "refused").chosen() == ("ops", attempts)


@pytest.mark.parametrize("note", ["", "[]", "{}", '{"user": "ann", "keys_only": true, "prefers_ssh": false}'])
def test_an_unusable_note_is_ignored(tmp_path: Path, note: str) -> None:
    Host("refused", "key").chosen()
    (file,) = (tmp_path / "state/logins").iterdir()
    assert [path.stat().st_mode & 0o777 for path in (tmp_path / "state", file)] == [0o700, 0o600]
    file.write_text(note)
    next_command()
    assert Host("key", "key").chosen() == ("ops", "ops")


def test_a_login_needs_no_state_directory(tmp_path: Path) -> None:
    (tmp_path / "state").touch()
    assert Host("refused", "key").chosen() == ("root", "ops root")


def test_a_named_user_is_obeyed_and_none_is_guessed() -> None:
    for host in (Host("key", "refused", user_is_default=False), Host("key", "refused", name="127.0.0.2")):
        assert default_user.is_user_certain(host.address)
        assert host.chosen() == ("root", "")


def test_no_connection_is_opened_early_for_root(monkeypatch: pytest.MonkeyPatch) -> None:
    link = Link(Address("m1", "127.0.0.1", user_is_default=True))
    monkeypatch.setattr(link, "_connect", connect := Mock())
    link.start_connecting(default_user.is_user_certain)
    link._pending_login.result()
    connect.assert_not_called()


@pytest.mark.parametrize("failure", ["silent", "bastion refuses"])
def test_a_failure_before_the_host_is_reached_chooses_no_user(failure: str) -> None:
    host = Host(failure, failure)
    with pytest.raises(Unreachable):
        host.chosen()
    assert host.attempts == ["ops"]
    assert (host.address.user, host.address.user_is_default) == ("root", True)


@pytest.mark.parametrize("lines", ["ProxyJump %r@bastion", "Match user ops\n  ProxyJump bastion"])
def test_root_is_tried_if_the_ssh_configuration_gives_it_another_route(tmp_path: Path, lines: str) -> None:
    (tmp_path / ".ssh/config").write_text(f"User ops\n{lines}\n")
    assert Host("bastion refuses", "key").chosen() == ("root", "ops root")


def test_refused_logins_are_repeated_only_after_a_pause(monkeypatch: pytest.MonkeyPatch) -> None:
    for attempts in (["ops", "root"], []):
        host = Host("refused", "refused")
        with pytest.raises(Unreachable) as raised:
            host.chosen()
        assert (raised.value.trouble.cause, host.attempts) == (HostFailureCause.LOGIN_REFUSED, attempts)
    monkeypatch.setattr(connection.RefusalPause, "is_over", True)
    assert Host("refused", "key").chosen() == ("root", "ops root")


def test_a_passing_failure_of_root_leaves_the_choice_open() -> None:
    with pytest.raises(Unreachable) as raised:
        Host("no shell", "closed").chosen()
    assert raised.value.retry is Retry.LATER
    assert Host("no shell", "key").chosen() == ("root", "ops root")


def test_if_nobody_becomes_root_the_configured_user_stays_and_is_not_remembered(tmp_path: Path) -> None:
    assert Host("not root", "refused").chosen() == ("ops", "ops root ops?")
    assert not (tmp_path / "state").exists()
