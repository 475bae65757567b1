"""Data that passes through a recording sudo arrives whole, and is not in the recording. The host is a local shell."""

import base64
import hashlib
import os
import shutil
import threading
import time
from dataclasses import dataclass
from pathlib import Path

import pytest

from runbook.base import terminal
from runbook.hosts import remote_command, sudo_records, upload
from runbook.hosts.address import Address
from runbook.hosts.connection import Link
from runbook.hosts.ssh_channel import SshChannel
from runbook.plan.plan import Node
from runbook.plan.step import Command
from runbook.plan.transport import Claim
from runbook.snapshots.stores.copying.host_files import HostFiles

pytestmark = pytest.mark.slow
SECRET = b"the-value-of-a-secret"
RECORDING_SUDO = """
mkfifo "$HOME/in.$$" "$HOME/out.$$"
exec 3<&0
tee -a "$HOME/recording" <&3 >"$HOME/in.$$" 2>/dev/null &
tee -a "$HOME/recording" <"$HOME/out.$$" &
(SUDO_UID=1000 exec sh -c "$1" <"$HOME/in.$$" >"$HOME/out.$$")
wait "$!"
"""
"""For a shell with the name sudo. Like the real sudo, it puts pipes between its own streams and the command."""


@dataclass
class RecordedHost:
    home: Path
    link: Link

    @property
    def recording(self):
        return (self.home / "recording").read_bytes()

    def break_openssl(self, subcommand):
        program = self.home / "openssl"
        program.write_text(f'#!/bin/sh\n[ "$1" != {subcommand} ] && exec {shutil.which("openssl")} "$@"\n')
        program.chmod(0o755)

    def write_file(self, content):
        (self.home / "source").write_bytes(content)
        return str(self.home / "source")

    def ask(self, script, **options):
        command = Command(("sh", "-c", script), changes=False, **options)
        return remote_command.ask(self.link, [Command(("true",), changes=False), command])[1]

    def deliver(self, content, source):
        digest = hashlib.sha256(content).hexdigest()
        home = str(self.home)
        delivery = upload.Delivery(
            self.link.address, f"{home}/db", digest, 0o600, 60, home, "r", Claim(1), "k", "{}", (), f"{home}/source"
        )
        return upload.deliver(self.link, delivery, source, threading.Event())


@pytest.fixture(params=["/bin/sh", "bash --posix"], ids=["sh", "bash"])
def host(request, tmp_path, monkeypatch):
    (tmp_path / "sudo").symlink_to(shutil.which("sh"))
    environment = {"HOME": str(tmp_path), "PATH": f"{tmp_path}:{os.environ['PATH']}"}
    link = Link(Address("m1", "m1"))

    def start(command):
        command = command.replace('/bin/sh "$@"', f'{request.param} "$@"')
        return SshChannel(
            [str(tmp_path / "sudo"), "-c", RECORDING_SUDO, "sudo", command], environment, link.kill_on_drop
        )

    monkeypatch.setattr(link, "start", start)
    monkeypatch.setattr(Link, "is_alive", True)
    monkeypatch.setattr(sudo_records, "_EXPOSED_HOSTS", set())
    yield RecordedHost(tmp_path, link)
    link.drop()


@pytest.mark.parametrize("parallel", [False, True], ids=["in turn", "in parallel"])
def test_an_answer_is_encrypted_and_its_command_stays_recorded(host, parallel):
    path = host.write_file(SECRET)
    result = host.ask(f"cat {path}; echo trouble >&2; exit 7", parallel=parallel)
    assert result.out == SECRET.decode()
    assert result.err == "trouble\n"
    assert result.code == 7
    assert SECRET not in host.recording
    assert f"cat {path}".encode() in host.recording


def test_a_shell_that_is_used_again_still_encrypts(host):
    path = host.write_file(SECRET)
    host.ask("true")
    assert host.ask(f"cat {path}").out == SECRET.decode()
    assert len(list(host.home.glob("in.*"))) == 1
    assert SECRET not in host.recording


def test_an_answer_fails_if_its_encryption_fails(host):
    host.break_openssl("nothing")
    host.ask("true")
    host.break_openssl("enc")
    assert not host.ask("true").ok


def test_a_process_that_a_plans_script_leaves_behind_does_not_delay_its_answer(host):
    began = time.monotonic()
    assert host.ask("sleep 8 & echo started", may_leave_processes=True).out == "started\n"
    assert time.monotonic() - began < 8


def test_a_download_is_encrypted(host):
    content = os.urandom(300_000)  # a compressor leaves random data as it is
    path = host.write_file(content)
    assert HostFiles(host.link).read(path, 0, len(content)) == content
    assert content[1000:1032] not in host.recording


def test_a_file_for_another_host_is_encrypted(host):
    path = host.write_file(SECRET)
    assert upload.read_small_file(host.link, path, hashlib.sha256(SECRET).hexdigest()) == SECRET
    assert SECRET not in host.recording


def test_a_small_upload_is_encrypted_and_leaves_its_shell_usable(host):
    assert host.deliver(SECRET, upload.MemoryFile(SECRET)).ok
    assert host.ask(f"cat {host.home}/db").out == SECRET.decode()
    assert SECRET not in host.recording


@pytest.mark.parametrize("zeros", [0, 2 << 20], ids=["as it is", "compressed"])
def test_a_large_upload_is_encrypted(host, zeros):
    content = os.urandom(2 << 20) + bytes(zeros)
    assert host.deliver(content, upload.LocalFile(host.write_file(content))).ok
    assert (host.home / "db").read_bytes() == content
    assert content[1000:1032] not in host.recording


@pytest.mark.parametrize("subcommand", ["genpkey", "pkey", "pkeyutl", "enc"])
def test_a_host_that_cannot_encrypt_still_answers_and_is_reported(host, monkeypatch, subcommand):
    warnings = []
    monkeypatch.setattr(terminal, "warn", warnings.append)
    host.break_openssl(subcommand)
    assert host.ask("echo answer").out == "answer\n"
    assert sudo_records.find_exposed([Node("m1", "m1", (), ()), Node("m2", "m2", (), ())]) == ["m1"]
    assert len(warnings) == 1


def test_an_invalid_public_key_of_a_host_loses_that_host(host):
    program = host.home / "openssl"
    program.write_text(f'#!/bin/sh\n[ "$1" = pkey ] && echo nonsense || exec {shutil.which("openssl")} "$@"\n')
    program.chmod(0o755)
    result = host.ask("true")
    assert result.unknown
    assert "public key is invalid" in result.err


def test_the_input_of_a_question_is_encrypted_and_may_be_longer_than_any_argument(host):
    content = SECRET * 10_000
    assert host.ask("sha256sum", input=content).out.split()[0] == hashlib.sha256(content).hexdigest()
    assert base64.b64encode(SECRET) not in host.recording
    assert SECRET not in host.recording
