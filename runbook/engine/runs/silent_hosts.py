"""The hosts that do not answer a running command, for ``runbook status`` in another terminal.

The journal does not have this: it changes from one moment to the next, and nothing depends on it.
"""

import contextlib
import json
import threading
from collections.abc import Callable, Iterator, Mapping
from datetime import UTC, datetime, timedelta
from pathlib import Path

from runbook.base.files import replace_file
from runbook.base.waits import WAITS

FILE = "silent.json"
"""In the run's directory on this machine, while a command works on the run."""
SilenceReader = Callable[[], Mapping[str, float]]
"""Returns the hosts that do not answer, with the seconds since their last sign of life."""


@contextlib.contextmanager
def keep_updated(directory: Path, read_silence: SilenceReader) -> Iterator[None]:
    """Keep the file up to date while the block runs. A file that cannot be written stops nothing."""
    stop = threading.Event()
    writer = threading.Thread(
        target=_write_until_stopped, args=(directory, read_silence, stop), name="silent-hosts", daemon=True
    )
    writer.start()
    try:
        yield
    finally:
        stop.set()
        writer.join(1.0)


def read(directory: Path) -> dict[str, str]:
    """Return the hosts that do not answer, with the time (RFC 3339) since when."""
    try:
        hosts = json.loads((directory / FILE).read_bytes())
        return {str(host): datetime.fromisoformat(since).isoformat() for host, since in hosts.items()}
    except OSError, ValueError, TypeError, AttributeError:
        return {}


def _write_until_stopped(directory: Path, read_silence: SilenceReader, stop: threading.Event) -> None:
    file = directory / FILE
    written_hosts: set[str] = set()
    with contextlib.suppress(OSError):
        file.unlink(missing_ok=True)  # of a command that was killed
    while not stop.wait(WAITS.silence_poll):
        now = datetime.now(UTC)
        hosts = {
            host: (now - timedelta(seconds=silent_seconds)).isoformat(timespec="seconds")
            for host, silent_seconds in read_silence().items()
        }
        if set(hosts) != written_hosts:
            written_hosts = set(hosts)
            with contextlib.suppress(OSError):
                replace_file(file, json.dumps(hosts).encode())
    with contextlib.suppress(OSError):
        file.unlink(missing_ok=True)
