"""A large upload is compressed, and continued after a cut. The host is a shell on this machine."""

import hashlib
import os
import threading
import time
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from runbook.hosts import compression, remote_command, upload
from runbook.hosts.address import Address
from runbook.hosts.connection import Link
from runbook.hosts.session import HostLost
from runbook.hosts.ssh_upload import DirectSession
from runbook.plan.transport import Claim

CONTENT = os.urandom(3 << 20).hex().encode()
SHA = hashlib.sha256(CONTENT).hexdigest()


@dataclass
class Line:
    """``cuts``: after how many bytes in all the connection is lost. Each packet takes ``slow`` simulated seconds."""

    home: Path
    cuts: list[int] = field(default_factory=list)
    sent: int = 0
    slow: float = 0
    passed: float = 0

    def monotonic(self):
        return time.monotonic() + self.passed

    def opens(self, link, command, nonce, cap):
        session = DirectSession(link, ["sh", "-c", command], nonce, cap, threading.Event())
        push = session.send_data

        def counted(data, patience):
            if self.cuts and self.sent > self.cuts[0]:
                self.cuts.pop(0)
                session.close_input()
                assert session.next_frame(60).code == "cut"
                raise HostLost("the line is cut")
            self.sent, self.passed = self.sent + len(data), self.passed + self.slow
            return push(data, patience)

        session.send_data = counted
        return session

    def deliver(self):
        source, link, run_dir = str(self.home / "source"), Link(Address("m1", "m1")), str(self.home)
        what = upload.Delivery(
            link.address, f"{run_dir}/db", SHA, 0o600, 60, run_dir, "r", Claim(1), "k", "{}", (), source
        )
        result = upload.deliver(link, what, upload.LocalFile(source), threading.Event(), self.opens)
        assert result.ok, result
        assert (self.home / "db").read_bytes() == CONTENT
        assert not list(self.home.glob("*.part"))
        return self.sent / len(CONTENT)


@pytest.fixture
def line(tmp_path):
    (tmp_path / "source").write_bytes(CONTENT)
    return Line(tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("unpackers", "most"), [(compression.DECOMPRESSORS, 0.62), (("missing", "gzip"), 0.62), (("missing",), 1.02)]
)
def test_each_byte_travels_once_and_packed_although_the_line_is_cut(line, monkeypatch, unpackers, most):
    monkeypatch.setattr(compression, "DECOMPRESSORS", unpackers)
    line.cuts = [1_000_000, 2_500_000]
    assert line.deliver() < most
    assert not line.cuts


def test_a_later_command_continues_the_part(line):
    (line.home / f"db.{SHA}.part").write_bytes(CONTENT[: 5 << 20])
    (line.home / f"db.{'0' * 64}.part").write_bytes(b"of another file")
    assert line.deliver() < 0.12


@pytest.mark.slow
@pytest.mark.parametrize("size", [1 << 20, 7 << 20])
def test_a_part_that_a_power_cut_has_torn_is_sent_anew(line, size):
    (line.home / f"db.{SHA}.part").write_bytes(bytes(size))
    assert line.deliver() > 0.5


@pytest.mark.slow
def test_an_upload_may_take_hours_while_data_flows(line, monkeypatch):
    monkeypatch.setattr(remote_command, "time", line)
    line.cuts, line.slow = [2_000_000], 3600
    line.deliver()
    assert line.passed > 4 * 3600
