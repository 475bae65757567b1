"""The shell scripts for bundles and new machines. Each can be run again after an interruption at any point."""

from runbook.base.shell import Script, load
from runbook.control_plane.supervisors.static_pods.blank_host import FUNCTIONS, TAKE_BACK_SCRIPT
from runbook.control_plane.supervisors.static_pods.crictl_timeout import SET_CRICTL_TIMEOUT


def _script(name: str, functions: str = "") -> Script:
    return Script(f"fresh.{name}", functions + load(__file__, name))


_SHOW = load(__file__, "show")

CAPTURE = _script("CAPTURE", _SHOW)
CAPTURE_MORE = _script("CAPTURE_MORE", _SHOW)
EMPTY_KUBELET = _script("EMPTY_KUBELET", SET_CRICTL_TIMEOUT)
FIND_RUNTIME = _script("FIND_RUNTIME")
IN_THE_WAY = _script("IN_THE_WAY", FUNCTIONS)
MAKE_WAY = _script("MAKE_WAY", FUNCTIONS + TAKE_BACK_SCRIPT)
NOTE_KUBELET = _script("NOTE_KUBELET")
PRINT_MANIFESTS = _script("PRINT_MANIFESTS")
PUT_BACK = _script("PUT_BACK")
REMOVE_HIDDEN = _script("REMOVE_HIDDEN")
