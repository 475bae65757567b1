"""The shell scripts for static pods. They follow the rules in ``runbook.procedures.etcd.scripts``."""

from __future__ import annotations

from runbook.base.shell import load

ACCEPT = load(__file__, "ACCEPT")
BOTH = load(__file__, "BOTH")
EDIT_HOST_PATH = load(__file__, "EDIT_HOST_PATH")
IN_PLACE = load(__file__, "IN_PLACE")
KEEP_SERVER = load(__file__, "KEEP_SERVER")
LAST_WORDS = load(__file__, "LAST_WORDS")
RESTART_KUBELET = load(__file__, "RESTART_KUBELET")
RUNNING = load(__file__, "RUNNING")
SAVE = load(__file__, "SAVE")
START = load(__file__, "START")
STOP = load(__file__, "STOP")
STOPPED = load(__file__, "STOPPED")
THERE = load(__file__, "THERE")
UNCHANGED = load(__file__, "UNCHANGED")
UNSAVE = load(__file__, "UNSAVE")
WAKE_KUBELET = load(__file__, "WAKE_KUBELET")
