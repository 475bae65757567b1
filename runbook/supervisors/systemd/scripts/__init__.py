"""The shell scripts for units. Each can be repeated after any interruption, and starts with ``units.sh``."""

from __future__ import annotations

from runbook.base.shell import Script, load
from runbook.supervisors.observing import TELLING

_FACT = load(__file__, "fact")
_UNITS = _FACT + load(__file__, "units")


def _script(name: str, *parts: str) -> Script:
    return Script(f"units.{name}", _UNITS + "".join(load(__file__, part) for part in parts or (name,)))


ACCEPT = _script("ACCEPT")
COMPARE = _script("COMPARE")
KEEP_SERVER = _script("KEEP_SERVER")
LAST_WORDS = _script("LAST_WORDS")
READ = _script("READ", "as_it_is", "read")
READ_WITH_COPIES = _script("READ_WITH_COPIES")
RUNNING = _script("RUNNING")
SAVE = _script("SAVE")
SERVES_PEERS = _script("SERVES_PEERS")
START = _script("START")
STOP = _script("STOP", "stop", "end_units")
STOPPED = _script("STOPPED")
UNSAVE = _script("UNSAVE")

# For repairs and triage.
ARE_BACK = _script("ARE_BACK")
AS_REPAIRED = _script("AS_REPAIRED", "edited", "as_repaired", "read")
EDIT = _script("EDIT", "edited", "edit")
FENCE = _script("FENCE", "fence", "end_units")
KEEP = _script("KEEP", "keep", "save")
LINK_CONFIG = _script("LINK_CONFIG")
MENDED = _script("MENDED", "edited", "mended")
PUT_BACK = _script("PUT_BACK", "put_back", "start")
RETIRE = _script("RETIRE")
RUNNING_LOG = _script("RUNNING_LOG")
STATE = Script("units.STATE", TELLING + _FACT + load(__file__, "state"))
WAKE = _script("WAKE")
