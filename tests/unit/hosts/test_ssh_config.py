"""``Include`` in the ssh configuration: what applies to a host is what OpenSSH itself says."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest

from runbook.hosts import ssh_config as sshconfig
from runbook.hosts.address import Address
from runbook.hosts.login import Unreachable, jumps, ssh_config
from tests.support.golden_errors import raises_golden

KEYS = ("hostname", "port", "user", "proxyjump")


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr(sshconfig, "SYSTEM", tmp_path / "etc/ssh/ssh_config")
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
    "none there": {MAIN: "Include HOME/nothing/*.conf HOME/nothing\nHost m1\n User there\n"},
}


@pytest.mark.skipif(not shutil.which("ssh"), reason="needs ssh")
@pytest.mark.parametrize("files", CASES.values(), ids=CASES.keys())
@pytest.mark.parametrize("host", ["m1", "m2", "x"])
def test_what_applies_is_what_openssh_says(home: Path, files: dict[str, str], host: str) -> None:
    write(home, files)
    said = subprocess.run(["ssh", "-G", "-F", str(home / MAIN), host], capture_output=True, text=True, check=True)
    theirs = dict(line.split(" ", 1) for line in said.stdout.splitlines() if " " in line)
    ours = ssh_config(Address("m", host))[1]
    usual = {"hostname": host, "port": "22", "user": theirs["user"] if "user" not in ours else None}
    assert {key: ours.get(key, usual.get(key)) for key in KEYS} == {key: theirs.get(key) for key in KEYS}


def test_paths_begin_at_the_folder_of_the_configuration(home: Path) -> None:
    write(home, {MAIN: "Include conf.d/*.conf\nInclude ~/.ssh/x-%h\n", ONE: "Host m1\n  ProxyJump a,b\n"})
    write(home, {".ssh/x-m1": "Port 2222\n", "etc/ssh/ssh_config": "Include ssh_config.d/*.conf\n"})
    write(home, {"etc/ssh/ssh_config.d/10.conf": "Port 1\nUser ops\n"})
    address = Address("m1", "m1", jump=None)
    assert jumps(address) == ["a", "b"]
    found = ssh_config(address)[1]
    assert (found["port"], found["user"]) == ("2222", "ops")


@pytest.mark.parametrize("text", ["Include config\n", "Include x-%C\n", 'Include "x\n'], ids=["loop", "token", "quote"])
def test_what_cannot_be_followed_is_told(home: Path, text: str) -> None:
    write(home, {MAIN: text})
    with raises_golden(Unreachable) as caught:
        ssh_config(Address("m1", "m1"))
    assert "~/.ssh/config" in str(caught.value)
