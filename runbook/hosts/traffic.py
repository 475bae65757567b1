"""What the connections to the hosts are doing right now, for progress displays. Nothing here affects a run."""

import contextlib
import socket
import struct
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Protocol

SILENCE_THRESHOLD = 2.8
"""Seconds without a sign of life after which a host is reported. A host that is up gives one every two seconds."""
LINGER_SECONDS = 2.0
"""Seconds for which a host is still reported after the last wait for it, as between two questions."""
_LAST_RECEIVED_FIELDS = struct.Struct("=II")
_LAST_RECEIVED_OFFSET = 52
"""Offset of ``tcpi_last_data_recv`` and ``tcpi_last_ack_recv`` in Linux's ``struct tcp_info``; both in ms."""


@dataclass
class UploadProgress:
    """A file on its way to a host, in bytes. A ``size`` of 0 means none."""

    size: int = 0
    sent: int = 0
    started_at: float = field(default_factory=time.monotonic)
    is_on_host: bool = False
    """The host itself makes the copy, as the first part of a restore."""
    resumed_from: int = 0
    """The part of ``sent`` that is from an earlier attempt."""
    counts_objects: bool = False
    """The numbers count objects that the host creates."""

    @property
    def rate(self) -> float:
        """Bytes per second since the start; 0 in the first second, when it says little."""
        seconds = time.monotonic() - self.started_at
        return (self.sent - self.resumed_from) / seconds if seconds >= 1 else 0.0


class Connection(Protocol):
    """The part of :class:`runbook.hosts.connection.Link` that is reported."""

    upload: UploadProgress

    def seconds_silent(self) -> float | None:
        """Return how many seconds ago the host gave a sign of life; None if no connection shows it."""


@dataclass
class _Watch:
    """A host that somebody waits for. ``heard_at`` and ``expires_at`` are times of ``time.monotonic``."""

    link: Connection
    heard_at: float
    expires_at: float = float("inf")


_WATCHED: dict[str, _Watch] = {}


@contextlib.contextmanager
def watch_host(host: str, link: Connection) -> Iterator[None]:
    """Report on the host while the block waits for it."""
    now = time.monotonic()
    previous = _WATCHED.get(host)
    heard_at = previous.heard_at if previous and previous.expires_at > now else now
    watch = _WATCHED[host] = _Watch(link, heard_at)
    try:
        yield
    finally:
        watch.expires_at = time.monotonic() + LINGER_SECONDS


def forget(host: str, link: Connection) -> None:
    """Stop reporting on a link that was closed on purpose: its silence says nothing about the host."""
    if (watch := _WATCHED.get(host)) and watch.link is link:
        watch.expires_at = 0.0


def _active_watches() -> dict[str, _Watch]:
    now = time.monotonic()
    return {host: watch for host, watch in list(_WATCHED.items()) if watch.expires_at > now}


def silent_hosts() -> dict[str, float]:
    """Return the hosts that have been silent for long enough to be reported, with the seconds."""
    return {host: seconds for host, seconds in silence_by_host().items() if seconds >= SILENCE_THRESHOLD}


def silence_by_host() -> dict[str, float]:
    """Return for each host that is waited for how many seconds ago it last gave a sign of life.

    Its kernel is meant, not its programs: a host that works on a long command is not silent.
    """
    seconds_by_host = {}
    for host, watch in _active_watches().items():
        now = time.monotonic()
        seconds = watch.link.seconds_silent()
        if seconds is not None:
            watch.heard_at = now - seconds
        seconds_by_host[host] = now - watch.heard_at
    return seconds_by_host


def active_uploads() -> dict[str, UploadProgress]:
    """Return the uploads that are under way, by host."""
    return {host: watch.link.upload for host, watch in _active_watches().items() if watch.link.upload.size}


def seconds_since_received(sock: socket.socket) -> float | None:
    """Return how many seconds ago the other end's kernel sent anything; None if this system does not tell."""
    if not hasattr(socket, "TCP_INFO"):
        return None
    needed_bytes = _LAST_RECEIVED_OFFSET + _LAST_RECEIVED_FIELDS.size
    try:
        info = sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, needed_bytes)
    except OSError:  # closed, or not a TCP connection
        return None
    if len(info) < needed_bytes:
        return None
    milliseconds: int = min(_LAST_RECEIVED_FIELDS.unpack_from(info, _LAST_RECEIVED_OFFSET))
    return milliseconds / 1000


_BATCH_PROGRESS: list[tuple[int, int]] = []


@contextlib.contextmanager
def track_worker_batch(done: int, total: int) -> Iterator[None]:
    """Report how many workers have been visited, while the block visits the next ones."""
    _BATCH_PROGRESS.append((done, total))
    try:
        yield
    finally:
        _BATCH_PROGRESS.pop()


def worker_batch_progress() -> tuple[int, int]:
    """Return how many workers have been visited, and their total; zeros if none are being visited in batches."""
    try:
        return _BATCH_PROGRESS[-1]
    except IndexError:  # another thread may empty the list at any moment
        return 0, 0
