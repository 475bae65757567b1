"""Who logs in if the plan names nobody."""

from pathlib import Path
from unittest.mock import Mock

import pytest

from runbook.hosts import default_user, login_errors, remote_command, remote_script
from runbook.hosts.address import Address
from runbook.hosts.connection import Link
from runbook.hosts.login_errors import Retry, Unreachable
from runbook.hosts.session import ExitedEarly, Session

SHELL = remote_script.shell_command(uses_sudo=False)
WITH_USER = Address("m1", "127.0.0.1", user_is_default=True)
WITHOUT_USER = Address("m1", "127.0.0.2", user_is_default=True)
NAMED = Address("m1", "127.0.0.1", user="ann")
REMEDY = "ssh.user: root"


@pytest.fixture(autouse=True)
def _configured(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr(default_user, "CHOSEN_USERS", {})
    (tmp_path / ".ssh").mkdir()
    (tmp_path / ".ssh/config").write_text("Host 127.0.0.1\n  User ops\n")


def choose(address: Address) -> Link:
    link = Link(address)
    default_user.choose_user(link, SHELL)
    return link


@pytest.mark.parametrize(
    ("address", "user"),
    [(WITH_USER, "ops"), (WITHOUT_USER, "root"), (NAMED, "ann")],
    ids=["configured", "not configured", "named by the plan"],
)
def test_the_plan_comes_before_the_ssh_configuration_and_root_is_last(address: Address, user: str) -> None:
    assert choose(address).address.user == user


def test_the_first_command_of_the_configured_user_gets_sudo() -> None:
    assert default_user.choose_user(Link(WITH_USER), SHELL) == remote_script.shell_command(uses_sudo=True)
    assert default_user.choose_user(Link(WITHOUT_USER), SHELL) == SHELL


def test_no_connection_is_opened_early_for_root(monkeypatch: pytest.MonkeyPatch) -> None:
    link = Link(WITH_USER)
    monkeypatch.setattr(link, "_connect", connect := Mock())
    link.start_connecting(default_user.is_user_certain)
    link._pending_login.result()
    connect.assert_not_called()


def test_a_refused_user_is_tried_once_and_root_is_not_tried(monkeypatch: pytest.MonkeyPatch) -> None:
    attempts = []

    def refuse(link: Link, _hops: object) -> None:
        attempts.append(link.address.user)
        raise login_errors.login_refused(link.address, link.address.user, "denied", "ssh cp1")

    monkeypatch.setattr(Link, "_log_in", refuse)
    link = Link(WITH_USER)
    for _ in range(2):
        with pytest.raises(Unreachable, match=REMEDY):
            Session(link, SHELL, "nonce", 1000)
    assert attempts == ["ops"]


FAILURES = {
    "refused": lambda link: login_errors.login_refused(link.address, "somebody", "denied", "ssh cp1"),
    "closed by PAM": lambda link: login_errors.sshd_busy(link.address, "Connection closed", Retry.LATER),
    "no shell": lambda link: remote_command.no_shell_result(link, ExitedEarly(1, "This account is not available")),
    "no sudo": lambda link: remote_command.no_shell_result(link, ExitedEarly(1, "sudo: a password is required")),
}


@pytest.mark.parametrize("failure", FAILURES)
def test_a_failure_names_root_only_if_the_user_is_from_the_ssh_configuration(failure: str) -> None:
    fail = FAILURES[failure]
    assert REMEDY in fail(choose(WITH_USER)).trouble.text
    assert REMEDY not in fail(choose(WITHOUT_USER)).trouble.text
    assert REMEDY not in fail(choose(NAMED)).trouble.text


def test_a_failure_before_the_host_has_seen_the_user_does_not_name_root() -> None:
    address = choose(WITH_USER).address
    assert REMEDY not in str(login_errors.login_refused(address.jump_host("bastion"), "ann", "denied", "ssh bastion"))
    assert REMEDY not in str(login_errors.sshd_busy(address, "ssh is still waiting"))
