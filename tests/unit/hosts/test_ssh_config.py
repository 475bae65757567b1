"""The SSH configuration: what applies to a host is what OpenSSH itself says, also on a machine without it."""

import shutil
import subprocess
from pathlib import Path

import pytest

from runbook.hosts import settings
from runbook.hosts import ssh_config as sshconfig
from runbook.hosts.address import Address
from runbook.hosts.connecting import find_missing_login_files
from runbook.hosts.host_argument import parse_targets
from runbook.hosts.login_errors import Unreachable
from runbook.hosts.route import find_route
from runbook.plan.plan import Node, RestorePlan, Snapshot, Ssh
from tests.support.golden_errors import raises_golden

KEYS = ("hostname", "port", "user", "proxyjump")


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr(sshconfig, "SYSTEM_CONFIG", tmp_path / "etc/ssh/ssh_config")
    for folder in (".ssh/conf.d", "etc/ssh/ssh_config.d"):
        (tmp_path / folder).mkdir(parents=True)
    return tmp_path


def write(home: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (home / name).write_text(text.replace("HOME", str(home)))


MAIN, ONE, TWO = ".ssh/config", ".ssh/conf.d/1.conf", ".ssh/conf.d/2.conf"
CASES: dict[str, dict[str, str]] = {
    "at the top": {
        MAIN: "Include HOME/.ssh/conf.d/*.conf\nHost *\n User last\n",
        ONE: "Host m1\n Port 2201\n User a\n",
    },
    "first value counts": {MAIN: "Host m1\n Port 1\nInclude HOME/.ssh/conf.d/1.conf\n", ONE: "Port 2\nUser b\n"},
    "within a block": {
        MAIN: "Host m1\n Include HOME/.ssh/conf.d/1.conf\n Port 7\nHost m2\n Port 8\n",
        ONE: "User inside\nHost m2\n User never\nHost m*\n HostName 10.0.1.10\n",
    },
    "within another host's block": {MAIN: "Host m2\n Include HOME/.ssh/conf.d/1.conf\n", ONE: "Host *\n Port 9\n"},
    "behind an included block": {
        MAIN: "Include HOME/.ssh/conf.d/1.conf\nPort 77\n",
        ONE: "Host other\n Port 9\n",
    },
    "two levels": {
        MAIN: "Match host m1,m2\n Include HOME/.ssh/conf.d/1.conf\n",
        ONE: "Host m1\n Include HOME/.ssh/conf.d/2.conf\nHost m2\n Port 5\n",
        TWO: "User deep\nMatch all\n ProxyJump bastion\n",
    },
    "not this one": {MAIN: "Host m* !m1\n Include HOME/.ssh/conf.d/1.conf\n", ONE: "Host *\n Port 9\n"},
    "quoted, two, and a comment": {
        MAIN: 'include="HOME/.ssh/conf.d/1.conf" HOME/.ssh/conf.d/2.conf\n',
        ONE: "User one\n",
        TWO: "Port 2222\n",
    },
    "comments": {MAIN: "Host m1 # m2\n HostName a#b # rack 4\n Port 2 # moved\n # User x\n"},
    "final": {MAIN: "Match final all\n Port 3\nHost m1\n User u\n"},
    "none there": {MAIN: "Include HOME/nothing/*.conf HOME/nothing\nHost m1\n User there\n"},
}


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("ssh"), reason="needs ssh")
@pytest.mark.parametrize("files", CASES.values(), ids=CASES.keys())
@pytest.mark.parametrize("host", ["m1", "m2", "x"])
def test_the_values_read_from_the_configuration_agree_with_openssh(
    home: Path, files: dict[str, str], host: str
) -> None:
    write(home, files)
    said = subprocess.run(["ssh", "-G", "-F", str(home / MAIN), host], capture_output=True, text=True, check=True)
    theirs = dict(line.split(" ", 1) for line in said.stdout.splitlines() if " " in line)
    ours = {key: values[0] for key, values in sshconfig.read_values(host, {}).items()}
    usual = {"hostname": host, "port": "22", "user": theirs["user"] if "user" not in ours else None}
    assert {key: ours.get(key, usual.get(key)) for key in KEYS} == {key: theirs.get(key) for key in KEYS}


def test_paths_begin_at_the_folder_of_the_configuration(home: Path) -> None:
    write(home, {MAIN: "Include conf.d/*.conf\nInclude ~/.ssh/x-%h\n", ONE: "Host m1\n  ProxyJump a,b\n"})
    write(home, {".ssh/x-m1": "Port 2222\n", "etc/ssh/ssh_config": "Include ssh_config.d/*.conf\n"})
    write(home, {"etc/ssh/ssh_config.d/10.conf": "Port 1\nUser ops\n"})
    found = sshconfig.read_values("m1", {})
    assert (found["proxyjump"], found["port"], found["user"]) == (["a,b"], ["2222"], ["ops"])


@pytest.mark.parametrize(
    "text",
    ["Include conf.d/1.conf\n", "Include x-%C\n", 'Include "x\n', "Match nonsense\n", "Port twenty\n"],
    ids=["loop", "token", "quote", "match", "port"],
)
def test_what_cannot_be_followed_is_told(home: Path, monkeypatch: pytest.MonkeyPatch, text: str) -> None:
    monkeypatch.setenv("PATH", str(home))
    write(home, {MAIN: "Include conf.d/1.conf\n", ONE: text})
    with raises_golden(Unreachable) as caught:
        settings.look_up_settings(Address("m1", "m1"))
    assert str(home / ONE) in str(caught.value)


@pytest.mark.slow
def test_a_configuration_that_only_ssh_refuses_is_read_without_it(home: Path) -> None:
    write(home, {MAIN: "NoSuchKeyword yes\nHostName 10.0.1.10\n"})
    found = settings.look_up_settings(Address("m1", "m1"))
    assert (found.host, found.ssh_argv) == ("10.0.1.10", ())
    assert "nosuchkeyword" in found.why_no_ssh


@pytest.mark.parametrize("with_ssh", [True, False])
@pytest.mark.parametrize(
    ("config", "word", "user", "limit"),
    [
        ("", "cp1", "root", 10),
        ("Host other\n User ops\n", "cp1", "root", 10),
        ("Host cp1\n User ops\n ConnectTimeout 45\n", "cp1", "ops", 45),
        ("Host cp1\n User ops\n ConnectTimeout 1\n", "ann@cp1", "ann", 10),
    ],
)
def test_a_bare_host_takes_a_user_that_is_set_else_root(
    home: Path, monkeypatch: pytest.MonkeyPatch, config: str, word: str, user: str, limit: int, *, with_ssh: bool
) -> None:
    write(home, {MAIN: config})
    if not with_ssh:
        monkeypatch.setenv("PATH", str(home))
    ssh = parse_targets([word], Ssh())[0].node.ssh
    assert (ssh.user, ssh.connect_timeout) == (user, limit)


@pytest.mark.parametrize("is_set", [True, False])
def test_the_local_name_counts_only_if_a_line_sets_it(home: Path, *, is_set: bool) -> None:
    write(home, {MAIN: f"Host cp1\n User {settings.local_user()}\n" if is_set else ""})
    address = Address("m1", "cp1", user=None)
    assert settings.explicit_user(address, settings.look_up_settings(address)) == (
        settings.local_user() if is_set else ""
    )


def test_a_plan_without_user_and_port_means_root_and_22(home: Path) -> None:
    write(home, {MAIN: "Host cp1\n ProxyJump a,b\nHost *\n User ops\n Port 2222\nHost a\n ProxyJump c:7\n"})
    hops = find_route(Address.from_ssh("m1", "cp1", Ssh()))
    way = [(hop.settings.user, hop.settings.host, hop.settings.port) for hop in hops]
    assert way == [("ops", "c", 7), ("ops", "a", 2222), ("ops", "b", 2222), ("root", "cp1", 22)]


def test_the_default_known_hosts_file_may_be_missing_if_another_one_counts(home: Path) -> None:
    def missing(ssh: Ssh) -> int:
        return len(
            find_missing_login_files(
                RestorePlan("p", (Node("m1", "cp1", (), (), ssh=ssh),), snapshot=Snapshot("x", Path("x")))
            )
        )

    write(home, {MAIN: "GlobalKnownHostsFile HOME/site\n"})
    assert missing(Ssh()) == 1
    (home / "site").touch()
    assert (missing(Ssh()), missing(Ssh(known_hosts_file=home / "own"))) == (0, 1)


@pytest.mark.parametrize("name", ["10.0.0.9;echo>{}", "$(echo>{})", "a\necho>{}"])
@pytest.mark.parametrize("with_ssh", [True, False])
def test_an_address_that_a_node_reports_never_becomes_shell_text(
    home: Path, monkeypatch: pytest.MonkeyPatch, name: str, *, with_ssh: bool
) -> None:
    write(home, {MAIN: 'Match exec "true %h"\n User ops\n'})
    if not with_ssh:
        monkeypatch.setenv("PATH", str(home))
    with pytest.raises(Unreachable):
        settings.look_up_settings(Address("w1", name.format(home / "ran")))
    assert not (home / "ran").exists()


def test_an_alias_may_have_other_harmless_characters(home: Path) -> None:
    write(home, {MAIN: "Host zürich/cp1\n HostName 10.0.1.10\n"})
    assert settings.look_up_settings(Address("m1", "zürich/cp1")).host == "10.0.1.10"
