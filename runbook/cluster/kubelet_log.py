"""What the kubelet's log says of its own end, and of the manifests that it refuses.

The messages are those of ``cmd/kubelet/app/server.go`` and ``pkg/kubelet/config`` in Kubernetes 1.37.
"""

from __future__ import annotations

import re
from dataclasses import dataclass

from runbook.base.redaction import redact
from runbook.base.shell import load
from runbook.base.text import printable
from runbook.base.untrusted import cut

READ = load(__file__, "kubelet_log", "triage.KUBELET_LOG")
LENGTH = 240
TURN_SWAP_OFF = "type `swapoff -a` on the host, and remove the swap from /etc/fstab"
USE_CGROUP_V2 = "boot the host with cgroup v2 (systemd.unified_cgroup_hierarchy=1)"

_REMEDIES = {
    "running with swap on": TURN_SWAP_OFF,
    "host using cgroup v1": f"{USE_CGROUP_V2}, or set `failCgroupV1: false` in /var/lib/kubelet/config.yaml",
    "unknown flag": "remove that flag from /var/lib/kubelet/kubeadm-flags.env, or from the kubelet's unit and the "
    "files that it names",
    "failed to load kubelet config file": "correct that file",
    "static pods may not reference": "remove that reference from the manifest; a static pod can mount a host's file",
}
_REFUSED = re.compile(r'"Could not process manifest file".* path="[^"]*/(?P<pod>[^"/]*)\.yaml"')
_ERROR = re.compile(r' err="((?:[^"\\]|\\.)*)')


@dataclass(frozen=True)
class Complaint:
    """An error of the kubelet. ``pod`` is the static pod that it refuses; without one, the kubelet itself ended."""

    pod: str
    line: str
    remedy: str


def complaints(said: str) -> tuple[Complaint, ...]:
    """Parse the output of :data:`READ`. Return the last complaint about the kubelet, and about each pod."""
    found = {}
    for line in redact(said).splitlines():
        refused = _REFUSED.search(line)
        if refused or "Could not process manifest file" not in line:
            pod = refused["pod"] if refused else ""
            error = quoted[1].replace('\\"', '"') if (quoted := _ERROR.search(line)) else line
            error = error.partition(", path: &TypeMeta")[0]  # the whole configuration follows
            otherwise = f"correct {printable(pod)}.yaml" if pod else "correct what the kubelet's log names"
            remedy = next((remedy for sign, remedy in _REMEDIES.items() if sign in error), otherwise)
            found[pod] = Complaint(pod, cut(printable(error), LENGTH), remedy)
    return tuple(found.values())
