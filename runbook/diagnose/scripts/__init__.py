"""The read-only shell texts of ``runbook diagnose``: constant POSIX sh; values from a plan are arguments.

Their output reads like a terminal: ``$ command``, its output, and its exit code if that is not 0. Every command has its
own time limit. Only the end of its output is kept, beginning with a complete line.
"""

from __future__ import annotations

from runbook.base.shell import load
from runbook.cluster.host_yaml import KEY_NAMES

CUT = "[cut: "
"""Start of the line that replaces output that was cut off."""

SAY = load(__file__, "SAY")

END = 'exit "$worst"\n'

ONE = 'say "$@"\n'
"""Runs one command."""

HOST = load(__file__, "HOST")
TIME = load(__file__, "TIME")
VERSIONS = load(__file__, "VERSIONS")
ETCDCTL = load(__file__, "ETCDCTL")
MEMBERS = load(__file__, "MEMBERS")
KUBERNETES = load(__file__, "KUBERNETES")
LOG = load(__file__, "LOG")
KUBELET = load(__file__, "KUBELET")
KUBELET_LOG = load(__file__, "KUBELET_LOG")
MANIFESTS = load(__file__, "MANIFESTS")
PROCESSES = load(__file__, "PROCESSES")
ENCRYPTION = KEY_NAMES + load(__file__, "ENCRYPTION")
DISK = load(__file__, "DISK")
LISTENERS = load(__file__, "LISTENERS")
CERTIFICATES = load(__file__, "CERTIFICATES")
RESTORE = load(__file__, "RESTORE")
