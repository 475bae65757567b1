"""How a host starts its etcd: what a plan must know in order to name the member. Pure."""

from __future__ import annotations

import posixpath
from dataclasses import dataclass

from runbook.model.services import ETCD
from runbook.supervisors.observation import Service
from runbook.survey.facts import Facts
from runbook.survey.facts.kubelet import KUBELET, RUNTIME
from runbook.survey.facts.services import Services


@dataclass(frozen=True)
class Process:
    """The defaults are those of a host of which nothing is known."""

    unit: str = ""
    """The name of etcd's unit; "" for a static pod."""
    moved_manifest: str = ""
    config_file: str = ""
    """The configuration file of a static pod. With one, the flags in the manifest have no effect."""
    settings_file: str = "etcd's settings"
    """What has them, for a message."""
    forces_new_cluster: bool = False
    unconfigured: tuple[str, ...] = ()
    """The host's services that have no manifest, or no unit that can start."""
    was_reset: bool = False
    """Whether the host has kubeadm, but none of kubeadm's files. A repair can issue those."""
    is_fenced: bool = False
    is_stopped: bool = False
    is_switched_off: bool = False
    """Whether nothing tries to start etcd again."""
    stopped_daemons: tuple[str, ...] = ()
    has_pods: bool = True
    halt: tuple[str, ...] = ()
    """The shell lines that stop etcd until a repair starts it."""

    @property
    def lacks_settings(self) -> bool:
        """Whether the host has no etcd.yaml anywhere, or a unit that a repair has left stopped."""
        return ETCD in self.unconfigured and not self.moved_manifest


def process_of(facts: Facts, name: str) -> Process:
    """Return how the host of this name starts its etcd."""
    if not (host := facts.host(name)):
        return Process()
    services = host.services or Services()
    etcd = services.of(ETCD) or Service(ETCD)
    daemons = {KUBELET: host.kubelet and not host.kubelet.daemon.is_active, RUNTIME: services.runtime_error}
    stopped = tuple(daemon for daemon, is_stopped in daemons.items() if is_stopped)
    return Process(
        unit=etcd.origin if etcd.is_unit else "",
        moved_manifest=etcd.moved_to,
        config_file="" if etcd.is_unit else services.config_file,
        settings_file=etcd.origin if etcd.is_unit else services.config_file or posixpath.basename(etcd.origin),
        forces_new_cluster=services.forces_new_cluster,
        unconfigured=services.unconfigured,
        was_reset=services.blank,
        is_fenced=services.fenced,
        is_stopped=etcd.running is False,
        is_switched_off=etcd.switched_off if etcd.is_unit else KUBELET in stopped,
        stopped_daemons=stopped,
        has_pods=not all(one.is_unit for one in services.services),
        halt=etcd.halt if etcd.configured or etcd.moved_to else (),
    )
