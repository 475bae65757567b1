"""The shell scripts for units. Each can be repeated after any interruption, and starts with ``units.sh``."""

from runbook.base.shell import Script, load, load_folder
from runbook.control_plane.supervisors.observing import TELLING

_FACT = load(__file__, "fact")
_UNITS = _FACT + load(__file__, "units")
__getattr__ = load_folder(__file__, "units.", _UNITS)


def _script(name: str, *parts: str) -> Script:
    return Script(f"units.{name}", _UNITS + "".join(load(__file__, part) for part in parts))


READ = _script("READ", "as_it_is", "read")
STOP = _script("STOP", "stop", "end_units")

# For repairs and triage.
AS_REPAIRED = _script("AS_REPAIRED", "edited", "as_repaired", "read")
EDIT = _script("EDIT", "edited", "edit")
FENCE = _script("FENCE", "fence", "end_units")
KEEP = _script("KEEP", "keep", "save")
MENDED = _script("MENDED", "edited", "mended")
PUT_BACK = _script("PUT_BACK", "put_back", "start")
STATE = Script("units.STATE", TELLING + _FACT + load(__file__, "state"))
