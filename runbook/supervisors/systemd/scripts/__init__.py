"""The shell scripts for units. Each can be repeated after any interruption, and starts with ``units.sh``."""

from __future__ import annotations

from runbook.base.shell import Script, load

_UNITS = load(__file__, "units")


def _script(name: str) -> Script:
    return Script(f"units.{name}", _UNITS + load(__file__, name))


ACCEPT = _script("ACCEPT")
COMPARE = _script("COMPARE")
KEEP_SERVER = _script("KEEP_SERVER")
LAST_WORDS = _script("LAST_WORDS")
READ = _script("READ")
READ_WITH_COPIES = _script("READ_WITH_COPIES")
RUNNING = _script("RUNNING")
SAVE = _script("SAVE")
SERVES_PEERS = _script("SERVES_PEERS")
START = _script("START")
STOP = _script("STOP")
STOPPED = _script("STOPPED")
UNSAVE = _script("UNSAVE")
