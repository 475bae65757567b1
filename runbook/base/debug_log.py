"""The debug log: redacted JSON lines in ``runs/<id>/debug.log``, and wherever the responder wants them.

structlog is imported when a log is opened, so only commands that connect pay for it. While no log is open, ``logger()``
discards everything.
"""

import contextlib
import errno
import os
import stat
import threading
from collections.abc import Callable, Iterator, Mapping, MutableMapping
from pathlib import Path
from typing import Any, Protocol, TextIO, cast

lazy import structlog

from runbook.base.redaction import MASK, NAMED, Secret, redact

NAME = "debug.log"
"""The log's file in a run's directory."""


def clean(value: object, key: str = "") -> object:
    """Redact a log value at every depth. If its key names a secret, mask the whole value."""
    if isinstance(value, Secret) or (key and NAMED.search(key) and value not in (None, "", True, False)):
        return MASK
    if isinstance(value, Mapping):
        return {redact(str(name)): clean(item, str(name)) for name, item in value.items()}
    if isinstance(value, list | tuple | set | frozenset):
        return [clean(item) for item in value]
    if value is None or isinstance(value, bool | int | float):
        return value
    return redact(value.decode(errors="replace") if isinstance(value, bytes) else str(value))


def _redactor(_logger: object, _method: str, event: MutableMapping[str, Any]) -> MutableMapping[str, Any]:
    return cast("dict[str, Any]", clean(event))


class Log(Protocol):
    """A logger: each event is a short text with named facts."""

    def debug(self, event: str, **facts: object) -> object:
        """Log details that only help to find a fault."""

    def info(self, event: str, **facts: object) -> object:
        """Log an action."""

    def warning(self, event: str, **facts: object) -> object:
        """Log something unexpected."""

    def error(self, event: str, **facts: object) -> object:
        """Log a failure."""


class _Silent:
    def debug(self, event: str, **facts: object) -> None:
        """Discard the event."""

    info = warning = error = debug


class _Sink:
    """The log file. If a line cannot be written, it is lost: a failing log must not stop a run."""

    def __init__(self, path: Path) -> None:
        flags = os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_CLOEXEC | os.O_NOFOLLOW | os.O_NONBLOCK
        self.fd = os.open(path, flags, 0o600)
        if not stat.S_ISREG(os.fstat(self.fd).st_mode):  # a pipe or a terminal could block the run
            os.close(self.fd)
            raise OSError(errno.EINVAL, "not a regular file", str(path))
        os.fchmod(self.fd, 0o600)
        self._mutex = threading.Lock()

    def write(self, text: str) -> None:
        """Write one line in a single call."""
        with self._mutex, contextlib.suppress(OSError):
            if self.fd >= 0:
                os.write(self.fd, text.encode(errors="backslashreplace"))

    def flush(self) -> None:
        """Do nothing: writes are not buffered."""

    def close(self) -> None:
        """Close the file; later lines are lost."""
        with self._mutex:
            if self.fd >= 0:
                os.close(self.fd)
            self.fd = -1


class _Destinations:
    """All places that get the lines: the run's own file, and those of :func:`also_logging_to`."""

    def __init__(self) -> None:
        self.file: _Sink | None = None
        self.others: list[Callable[[str], object]] = []

    def write(self, text: str) -> None:
        """Write one line everywhere."""
        if file := self.file:
            file.write(text)
        for write_line in tuple(self.others):
            write_line(text)

    def flush(self) -> None:
        """Do nothing: writes are not buffered."""


_SILENT: Log = _Silent()
_logger: Log = _SILENT
_destinations = _Destinations()


def logger() -> Log:
    """Return the open log, or one that discards everything."""
    return _logger


def open_log(path: Path) -> Log:
    """Start logging to ``path`` (mode 0600, appended) and return the logger. Raises OSError if it cannot be opened."""
    close_log()
    _destinations.file = _Sink(path)
    return _open()


@contextlib.contextmanager
def also_logging_to(write_line: Callable[[str], object]) -> Iterator[None]:
    """Pass each line of the log to ``write_line`` too, within the block. ``write_line`` must not block or raise."""
    _destinations.others.append(write_line)
    _open()
    try:
        yield
    finally:
        _destinations.others.remove(write_line)
        _silence_if_unused()


def is_wanted() -> bool:
    """Return True if somebody asked for this log: it then has every command, which costs half a millisecond each."""
    return bool(_destinations.others)


def _open() -> Log:
    global _logger
    if _logger is not _SILENT:
        return _logger
    logger: Log = structlog.wrap_logger(
        structlog.WriteLogger(cast("TextIO", _destinations)),
        processors=[
            structlog.processors.add_log_level,
            structlog.processors.TimeStamper(fmt="iso", utc=True, key="at"),
            structlog.processors.format_exc_info,
            _redactor,
            structlog.processors.JSONRenderer(),
        ],
        wrapper_class=structlog.make_filtering_bound_logger(10),
        cache_logger_on_first_use=True,
    )
    _logger = logger
    return logger


def close_log() -> None:
    """Close the run's file."""
    file = _destinations.file
    _destinations.file = None
    if file:
        file.close()
    _silence_if_unused()


def _silence_if_unused() -> None:
    """Discard later events if no place is left."""
    global _logger
    if not _destinations.file and not _destinations.others:
        _logger = _SILENT


def import_structlog() -> None:
    """Import structlog now, because that takes a tenth of a second."""
    _ = structlog
