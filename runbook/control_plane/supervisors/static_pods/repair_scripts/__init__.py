"""The shell scripts for the static pods of a host under repair. Each can be run again after an interruption."""

from runbook.base.shell import Script, load, load_folder
from runbook.control_plane.supervisors.static_pods.crictl_timeout import SET_CRICTL_TIMEOUT

SOURCE_OF = load(__file__, "repair_sources")

DROP_REPLACED = Script("DROP_REPLACED", SET_CRICTL_TIMEOUT + load(__file__, "DROP_REPLACED"))
KEEP = Script("repair.KEEP", SOURCE_OF + load(__file__, "KEEP"))
RETURN_MOVED = Script("repair.RETURN_MOVED", SOURCE_OF + load(__file__, "RETURN_MOVED"))
LIST_RESTARTABLE = Script("list_restartable", SET_CRICTL_TIMEOUT + load(__file__, "list_restartable"))
__getattr__ = load_folder(__file__, "repair.", SET_CRICTL_TIMEOUT)
