"""The system's ``ssh``: what it is told, and when it is asked."""

import socket
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.base import terminal
from runbook.hosts import ssh_command, ssh_config, ssh_errors, ssh_master
from runbook.hosts.address import Address
from runbook.hosts.login_errors import Retry
from runbook.hosts.route import find_route
from runbook.hosts.ssh_upload import direct_ssh_command
from runbook.hosts.transport_choice import why_ssh_is_needed
from runbook.plan.trouble import HostFailureCause

KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHxfsGZbC3kTqdt5Vq1Wm2qXg0NEkC6oJmC3L3Q0q0Xa"


@pytest.fixture
def there(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Address:
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr(ssh_config, "SYSTEM_CONFIG", tmp_path / "system")
    monkeypatch.setattr(terminal, "has_keyboard", lambda: False)
    (tmp_path / ".ssh").mkdir()
    configure("")
    (known := tmp_path / "100%d known").write_text(f"10.0.0.1 {KEY}\n")
    (tmp_path / "id").write_text("")
    return Address("m1", "10.0.0.1", identity_file=str(tmp_path / "id"), known_hosts_file=str(known))


def configure(text: str) -> None:
    (Path.home() / ".ssh/config").write_text(text)


@pytest.mark.slow
def test_the_plan_and_strict_host_keys_win_over_the_configuration(there: Address) -> None:
    configure(
        "StrictHostKeyChecking no\nUserKnownHostsFile /dev/null\nForwardAgent yes\nUser eve\nPort 7\nEscapeChar x\n"
        "IdentityFile /other\nCiphers aes256-ctr,aes256-gcm@openssh.com\nLocalForward 80 a:80\nRemoteCommand tmux\n"
    )
    words = direct_ssh_command(there)
    assert words is not None
    seen = subprocess.run([words[0], "-G", *words[1:]], capture_output=True, text=True, check=True).stdout.splitlines()
    assert {
        f"userknownhostsfile {there.known_hosts_file}",
        "globalknownhostsfile /dev/null",
        "stricthostkeychecking true",
        "user root",
        "port 22",
        "batchmode yes",
        "connecttimeout 10",
        "serveraliveinterval 2",
        "escapechar none",
        "forwardagent no",
        "ciphers aes256-gcm@openssh.com,aes256-ctr",
    } <= set(seen)
    assert [line.split()[1] for line in seen if line.startswith("identityfile")] == [there.identity_file, "/other"]
    assert not [line for line in seen if line.startswith(("localforward", "remotecommand"))]


def test_kerberos_does_not_replace_the_plans_host_keys(there: Address) -> None:
    (hop,) = find_route(there)
    assert "GSSAPIKeyExchange=no" not in ssh_command.base_argv(hop), "an ssh without the keyword refuses it"
    hop = replace(hop, settings=replace(hop.settings, changed_keywords=frozenset({"gssapikeyexchange"})))
    assert "GSSAPIKeyExchange=no" in ssh_command.base_argv(hop)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("lines", "used"),
    [
        ("", True),
        ("StrictHostKeyChecking accept-new", True),
        ("StrictHostKeyChecking no", False),
        ("StrictHostKeyChecking off", False),
        ("StrictHostKeyChecking accept-new\nUserKnownHostsFile /dev/null", False),
        ("StrictHostKeyChecking accept-new\nUserKnownHostsFile none", False),
    ],
)
def test_a_master_that_would_have_accepted_any_host_key_is_not_used(
    there: Address, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, lines: str, *, used: bool
) -> None:
    monkeypatch.chdir(tmp_path)  # the path of a socket must be short
    configure(f"ControlPath master\n{lines}\n")
    with socket.socket(socket.AF_UNIX) as master:
        master.bind("master")
        master.listen()
        assert ssh_master.has_user_master(find_route(Address("m1", there.host))[0]) is used


@pytest.mark.parametrize("way", ["ProxyJump m2", "ProxyCommand nc %h %p"])
def test_a_second_login_for_an_upload_takes_no_detour(there: Address, way: str) -> None:
    configure(f"Host 10.*\n {way}\n")
    assert direct_ssh_command(there) is None


def test_the_system_ssh_is_not_used_if_it_is_missing_or_the_settings_rule_it_out(
    there: Address, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert direct_ssh_command(replace(there, transport="fabric")) is None
    assert direct_ssh_command(replace(there, identity_file=str(tmp_path / "none"))) is None
    assert direct_ssh_command(replace(there, host="-oProxyCommand=x")) is None
    monkeypatch.setenv("PATH", str(tmp_path))
    assert direct_ssh_command(there) is None


@pytest.mark.parametrize(
    ("line", "needed"),
    [
        ("GSSAPIAuthentication yes\nSendEnv LANG\nHashKnownHosts yes\nServerAliveInterval 60", False),
        ("ControlMaster auto\nControlPath /none/%C\nCompression yes\nIdentityAgent none", False),
        ("PKCS11Provider /usr/lib/opensc-pkcs11.so", True),
        ("PreferredAuthentications gssapi-with-mic", True),
        ("HostbasedAuthentication yes", True),
        ("VerifyHostKeyDNS yes", True),
        ("ProxyUseFdpass yes", True),
    ],
)
def test_every_setting_that_is_not_known_to_work_without_ssh_needs_it(
    there: Address, line: str, *, needed: bool
) -> None:
    configure(f"{line}\n")
    assert bool(why_ssh_is_needed(find_route(there)[0])) is needed


@pytest.mark.parametrize(
    ("log", "cause", "again"),
    [
        ("ssh: Could not resolve hostname cp1: Name or service not known", HostFailureCause.NAME_UNKNOWN, Retry.LATER),
        ("ssh: connect to host cp1 port 22: No route to host", HostFailureCause.UNREACHABLE, Retry.LATER),
        ("ssh: connect to host cp1 port 22: Connection timed out", HostFailureCause.UNREACHABLE, Retry.LATER),
        (
            "kex_exchange_identification: read: Connection reset by peer",
            HostFailureCause.SSH_UNAVAILABLE,
            Retry.AT_ONCE,
        ),
        (
            "Received disconnect from cp1 port 22:2: Too many authentication failures",
            HostFailureCause.LOGIN_REFUSED,
            Retry.NEVER,
        ),
        ("Unable to negotiate with cp1 port 22: no matching cipher found.", HostFailureCause.SETTINGS, Retry.NEVER),
    ],
)
def test_each_error_message_of_ssh_is_mapped_to_a_cause(
    there: Address, log: str, cause: HostFailureCause, again: Retry
) -> None:
    error = ssh_errors.parse_login_failure(find_route(there)[0], "", f"{log}\r\n".encode(), b"")
    assert (error.trouble.cause, error.retry) == (cause, again)
