"""The shell scripts for bundles and new machines. Each can be run again after an interruption at any point."""

from __future__ import annotations

from runbook.base.shell import Script, load
from runbook.supervisors.static_pods.blank_host import FUNCTIONS, TAKE_BACK


def _script(name: str, functions: str = "") -> Script:
    return Script(f"fresh.{name}", functions + load(__file__, name))


ADAPT = _script("ADAPT", FUNCTIONS + TAKE_BACK)
CAPTURE = _script("CAPTURE", FUNCTIONS)
EMPTY_KUBELET = _script("EMPTY_KUBELET")
IN_THE_WAY = _script("IN_THE_WAY", FUNCTIONS)
NOTE_KUBELET = _script("NOTE_KUBELET")
PUT_BACK = _script("PUT_BACK")
REMOVE_HIDDEN = _script("REMOVE_HIDDEN")
