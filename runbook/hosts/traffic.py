"""What the connections to the hosts are doing right now, for progress displays. Nothing here affects a run."""

from __future__ import annotations

import contextlib
import socket
import struct
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Protocol

SILENT = 2.8
"""Seconds without a sign of life after which a host is reported. A host that is up gives one every two seconds."""
KEPT = 2.0
"""Seconds for which a host is still reported after the last wait for it, as between two questions."""
_TIMES = struct.Struct("=II")
_RECEIVED = 52
"""Offset of ``tcpi_last_data_recv`` and ``tcpi_last_ack_recv`` in Linux's ``struct tcp_info``; both in ms."""


@dataclass
class Upload:
    """A file on its way to a host, in bytes. A ``size`` of 0 means none."""

    size: int = 0
    sent: int = 0
    began: float = field(default_factory=time.monotonic)
    on_host: bool = False
    """The host itself makes the copy, as the first part of a restore."""
    had: int = 0
    """The part of ``sent`` that is from an earlier attempt."""
    of_objects: bool = False
    """The numbers count objects that the host creates."""

    @property
    def rate(self) -> float:
        """Bytes per second since the start; 0 in the first second, when it says little."""
        seconds = time.monotonic() - self.began
        return (self.sent - self.had) / seconds if seconds >= 1 else 0.0


class Connection(Protocol):
    """The part of :class:`runbook.hosts.connection.Link` that is reported."""

    upload: Upload

    def heard(self) -> float | None:
        """Return how many seconds ago the host gave a sign of life; None if no connection shows it."""


@dataclass
class _Watch:
    """A host that somebody waits for. ``heard`` and ``until`` are times of ``time.monotonic``."""

    link: Connection
    heard: float
    until: float = float("inf")


_WATCHED: dict[str, _Watch] = {}


@contextlib.contextmanager
def watched(host: str, link: Connection) -> Iterator[None]:
    """Report on the host while the block waits for it."""
    now = time.monotonic()
    before = _WATCHED.get(host)
    heard = before.heard if before and before.until > now else now
    watch = _WATCHED[host] = _Watch(link, heard)
    try:
        yield
    finally:
        watch.until = time.monotonic() + KEPT


def forget(host: str, link: Connection) -> None:
    """Stop reporting on a link that was closed on purpose: its silence says nothing about the host."""
    if (watch := _WATCHED.get(host)) and watch.link is link:
        watch.until = 0.0


def _current() -> dict[str, _Watch]:
    now = time.monotonic()
    return {host: watch for host, watch in list(_WATCHED.items()) if watch.until > now}


def silent_hosts() -> dict[str, float]:
    """Return the hosts that have been silent for long enough to be reported, with the seconds."""
    return {host: ago for host, ago in silence().items() if ago >= SILENT}


def silence() -> dict[str, float]:
    """Return for each host that is waited for how many seconds ago it last gave a sign of life.

    Its kernel is meant, not its programs: a host that works on a long command is not silent.
    """
    found = {}
    for host, watch in _current().items():
        now, ago = time.monotonic(), watch.link.heard()
        if ago is not None:
            watch.heard = now - ago
        found[host] = now - watch.heard
    return found


def uploads() -> dict[str, Upload]:
    """Return the uploads that are under way, by host."""
    return {host: watch.link.upload for host, watch in _current().items() if watch.link.upload.size}


def received(sock: socket.socket) -> float | None:
    """Return how many seconds ago the other end's kernel sent anything; None if this system does not tell."""
    if not hasattr(socket, "TCP_INFO"):
        return None
    try:
        info = sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _RECEIVED + _TIMES.size)
    except OSError:  # closed, or not a TCP connection
        return None
    return min(_TIMES.unpack_from(info, _RECEIVED)) / 1000 if len(info) >= _RECEIVED + _TIMES.size else None


_VISITED: list[tuple[int, int]] = []


@contextlib.contextmanager
def visiting(done: int, of: int) -> Iterator[None]:
    """Report how many workers have been visited, while the block visits the next ones."""
    _VISITED.append((done, of))
    try:
        yield
    finally:
        _VISITED.pop()


def visited() -> tuple[int, int]:
    """Return those two numbers; zeros if no workers are being visited in batches."""
    return next(iter(_VISITED[-1:]), (0, 0))
