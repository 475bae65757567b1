"""The hosts that do not answer a running command, for ``runbook status`` in another terminal.

The journal does not have this: it changes from one moment to the next, and nothing depends on it.
"""

from __future__ import annotations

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
Silence = Callable[[], Mapping[str, float]]
"""Returns the hosts that do not answer, with the seconds since their last sign of life."""


@contextlib.contextmanager
def noted(directory: Path, silence: Silence) -> Iterator[None]:
    """Keep the file up to date while the block runs. A file that cannot be written stops nothing."""
    over = threading.Event()
    watch = threading.Thread(target=_note, args=(directory, silence, over), name="silent-hosts", daemon=True)
    watch.start()
    try:
        yield
    finally:
        over.set()
        watch.join(1.0)


def read(directory: Path) -> dict[str, str]:
    """Return the hosts that do not answer, with the time (RFC 3339) since when."""
    try:
        hosts = json.loads((directory / FILE).read_bytes())
        return {str(host): datetime.fromisoformat(since).isoformat() for host, since in hosts.items()}
    except (OSError, ValueError, TypeError, AttributeError):
        return {}


def _note(directory: Path, silence: Silence, over: threading.Event) -> None:
    file, before = directory / FILE, set[str]()
    with contextlib.suppress(OSError):
        file.unlink(missing_ok=True)  # of a command that was killed
    while not over.wait(WAITS.silence_look):
        now = datetime.now(UTC)
        hosts = {host: (now - timedelta(seconds=ago)).isoformat(timespec="seconds") for host, ago in silence().items()}
        if set(hosts) != before:
            before = set(hosts)
            with contextlib.suppress(OSError):
                replace_file(file, json.dumps(hosts).encode())
    with contextlib.suppress(OSError):
        file.unlink(missing_ok=True)
