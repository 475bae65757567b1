"""The shell scripts for the static pods of a host under repair. Each can be run again after an interruption."""

from __future__ import annotations

from runbook.base.shell import Script, load, load_folder

SOURCE_OF = load(__file__, "repair_sources")

DROP_REPLACED = load(__file__, "DROP_REPLACED")
KEEP = Script("repair.KEEP", SOURCE_OF + load(__file__, "KEEP"))
RETURN_MOVED = Script("repair.RETURN_MOVED", SOURCE_OF + load(__file__, "RETURN_MOVED"))
LIST_RESTARTABLE = load(__file__, "list_restartable")
RESTART_MOUNTING = load(__file__, "restart_mounting", "repair.RESTART_MOUNTING")
__getattr__ = load_folder(__file__, "repair.")
