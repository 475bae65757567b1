"""What a kubelet refuses in a new machine's kernel: swap, and cgroup v1. kubeadm's own preflight is not run there."""

from collections.abc import Iterator
from dataclasses import dataclass

from runbook.base.shell import load
from runbook.control_plane.supervisors.kubeadm import kubelet
from runbook.hosts.programs.tested_versions import Series, parse_series
from runbook.plan.bundle import Bundle

READ_SCRIPT = load(__file__, "kernel", "kubeadm.KERNEL")
TURN_SWAP_OFF = "type `swapoff -a`, and remove the swap from /etc/fstab"
USE_CGROUP_V2 = "boot the host with cgroup v2 (systemd.unified_cgroup_hierarchy=1)"


@dataclass(frozen=True)
class _Refusal:
    """``sign`` is what :data:`READ_SCRIPT` prints.

    From the version ``since`` on, ``setting`` and ``flag`` default to true.
    """

    sign: str
    setting: str
    flag: str
    since: Series
    saw: str
    do: str


_REFUSALS = (
    _Refusal("swap", "failSwapOn", "--fail-swap-on", (1, 8), "swap is turned on", TURN_SWAP_OFF),
    _Refusal("cgroup-v1", "failCgroupV1", "--fail-cgroupv1", (1, 35), "it has cgroup v1", USE_CGROUP_V2),
)


def find_refusals(output: str, version: str, bundle: Bundle) -> Iterator[tuple[str, str]]:
    """Yield why a kubelet of this version would not start with the bundle's settings, and what to do."""
    signs = output.split()
    kubelet_series = parse_series(version)
    for refusal in _REFUSALS:
        if refusal.sign not in signs or f"{refusal.flag}=false" in signs:
            continue
        if any(refusal.setting in patch.text for patch in kubelet.patches(bundle)):
            continue
        value = kubelet.read_setting(bundle.kubelet_configuration, refusal.setting).lower()
        defaults_to_true = kubelet_series and kubelet_series >= refusal.since
        if value == "true" or (not value and defaults_to_true):
            yield f"{refusal.saw}, so its kubelet would not start", refusal.do
