"""How far this process's copies from hosts are, for the thread that shows a wait."""

import contextlib
import time
from collections import deque
from collections.abc import Iterator

from runbook.base.text import duration, format_progress, listed, size

SLOW_COPY_SECONDS = 30.0
"""Seconds of a copy from which a restore takes minutes, because it sends the data back to each host."""
_RATE_WINDOW = 20
"""Seconds. Blocks from the shared copy arrive at once, and must soon stop counting."""
_MIN_RATE_SECONDS = 2.0


class Transfer:
    """One file on its way. Bytes are those of the file, not the compressed ones."""

    def __init__(self, host: str, total: int) -> None:
        self.host = host
        self.total = total
        self.received = 0
        self.is_disconnected = False
        self._marks = deque([(time.monotonic(), 0)], _RATE_WINDOW)

    def advance_to(self, received: int) -> None:
        """Note the bytes so far. The rate counts from the first data, and anew after a lost connection."""
        now = time.monotonic()
        if self.is_disconnected or not self.received:
            self._marks = deque([(now, received)], _RATE_WINDOW)
        elif now >= self._marks[-1][0] + 1:
            self._marks.append((now, received))
        self.received = received
        self.is_disconnected = False

    @property
    def rate(self) -> float:
        """Bytes per second; 0 if that is not known yet."""
        then, received = self._marks[0]
        seconds = time.monotonic() - then
        return (self.received - received) / seconds if seconds >= _MIN_RATE_SECONDS and not self.is_disconnected else 0


_RUNNING: list[Transfer] = []
_WARNINGS: deque[str] = deque()


def warn(text: str) -> None:
    """Queue a warning to be printed during the wait, while the responder can still act on it."""
    _WARNINGS.append(f"warning: {text}")


def warnings() -> Iterator[str]:
    """Yield each warning once."""
    with contextlib.suppress(IndexError):
        while True:
            yield _WARNINGS.popleft()


@contextlib.contextmanager
def track(host: str, total: int) -> Iterator[Transfer]:
    """Yield a copy that :func:`describe_current` reports."""
    copy = Transfer(host, total)
    _RUNNING.append(copy)
    try:
        yield copy
    finally:
        _RUNNING.remove(copy)


def _seconds_left(copies: list[Transfer]) -> float:
    rate = sum(copy.rate for copy in copies)
    return sum(max(0, copy.total - copy.received) for copy in copies) / rate if rate else 0


def describe_current() -> str:
    """Return bytes, rate and time left of all copies together; "" if there is none."""
    copies = list(_RUNNING)
    if not copies:
        return ""
    received = sum(copy.received for copy in copies)
    total = sum(copy.total for copy in copies)
    text = f"copying from {listed(sorted({copy.host for copy in copies}))}: {format_progress(received, total)}"
    if any(copy.is_disconnected for copy in copies):
        return f"{text}, connecting again"
    if left := _seconds_left(copies):
        return f"{text}, {size(round(sum(copy.rate for copy in copies)))}/s, {duration(round(left))} left"
    return text


def advice() -> str:
    """Return what to say once if the copies take minutes; "" if they do not."""
    left = _seconds_left(list(_RUNNING))
    if left < SLOW_COPY_SECONDS:
        return ""
    return (
        f"This copy takes about {duration(round(left))} on this connection, "
        "and a restore sends the same amount of data to each host. "
        "runbook is faster if you run it on a control plane or on the bastion."
    )
