"""Which hosts answer, and how far uploads are, as the progress displays ask for it."""

import socket
import sys
import time

import pytest

from runbook.hosts import connection, traffic
from runbook.hosts.address import Address
from runbook.hosts.connection import Link
from runbook.hosts.traffic import (
    SILENCE_THRESHOLD,
    UploadProgress,
    active_uploads,
    seconds_since_received,
    silence_by_host,
    watch_host,
)
from tests.support.fake.clock import FakeClock


class Connection:
    """A connection that shows signs of life, or none."""

    def __init__(self, ago: float | None = 0.0) -> None:
        self.upload = UploadProgress()
        self.ago = ago

    def seconds_silent(self) -> float | None:
        return self.ago


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> FakeClock:
    clock = FakeClock(1000.0)
    monkeypatch.setattr(traffic, "time", clock)
    monkeypatch.setattr(traffic, "_WATCHED", {})
    return clock


def test_a_host_is_silent_since_its_last_sign_of_life(clock: FakeClock) -> None:
    m3 = Connection(ago=0.5)
    with watch_host("m3", m3):
        assert silence_by_host() == {"m3": 0.5}
        clock.now += 10
        m3.ago = 10.5
        assert silence_by_host() == {"m3": 10.5}
        m3.ago = None  # the connection is closed, and a new one is not made
        clock.now += 5
        assert silence_by_host() == {"m3": 15.5}
    with watch_host("m3", m3):  # asked again at once
        clock.now += 1
        assert silence_by_host() == {"m3": 16.5}
        m3.ago = 0.1
        assert silence_by_host() == {"m3": pytest.approx(0.1)}


def test_only_hosts_that_are_waited_for_are_reported(clock: FakeClock) -> None:
    m1 = Connection(None)
    with watch_host("m1", m1):
        clock.now += 60
    assert silence_by_host() == {"m1": 60}, "the next question follows in a moment"
    clock.now += traffic.LINGER_SECONDS + 0.1
    assert silence_by_host() == {}
    with watch_host("m1", m1):
        assert silence_by_host() == {"m1": 0}, "what was before is not known"


def test_an_upload_is_reported_while_it_lasts(clock: FakeClock) -> None:
    m1 = Connection()
    with watch_host("m1", m1):
        assert active_uploads() == {}
        m1.upload = UploadProgress(1000, 400, started_at=clock.now)
        clock.now += 0.5
        assert (active_uploads()["m1"].sent, active_uploads()["m1"].rate) == (400, 0)
        clock.now += 1.5
        assert active_uploads()["m1"].rate == 200
        m1.upload = UploadProgress()
        assert active_uploads() == {}


def test_a_connection_tells_when_the_other_end_last_sent_something() -> None:
    ours, theirs = socket.socketpair()
    assert seconds_since_received(ours) is None, "it is no TCP connection"
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()) as sock:
        accepted, _ = server.accept()
        with accepted:
            accepted.sendall(b"x")
            assert sock.recv(1) == b"x"
            ago = seconds_since_received(sock)
            if sys.platform == "linux":
                assert ago is not None
                assert ago < SILENCE_THRESHOLD
    for one in (ours, theirs):
        one.close()
    assert seconds_since_received(ours) is None


def test_a_link_without_a_connection_shows_nothing() -> None:
    link = Link(Address("m1", "m1"))
    assert link.seconds_silent() is None
    ours, theirs = socket.socketpair()
    link._sockets = [ours]
    assert link.seconds_silent() == 0, "a login through a ProxyCommand takes its time"
    ours.close()
    theirs.close()
    assert link.seconds_silent() is None
    link.drop()
    assert link.seconds_silent() is None


def test_a_heartbeat_behind_a_jump_host_may_take_its_time() -> None:
    class Pulse(connection.Heartbeat):
        def __init__(self, ago: float) -> None:
            self._answered_at = time.monotonic() - ago

    link = Link(Address("m1", "m1"))
    for ago, silent in ((1.0, False), (4.0, False), (6.0, True)):
        link._heartbeat = Pulse(ago)
        assert ((link.seconds_silent() or 0) >= SILENCE_THRESHOLD) is silent
