"""How each host starts its etcd, and what that says of itself, before any disk is read. Pure."""

import posixpath
from collections.abc import Sequence
from dataclasses import dataclass, replace

from runbook.control_plane.facts.cause import Problem
from runbook.control_plane.facts.records import Facts, HostFacts
from runbook.control_plane.facts.records.etcd import DATA_STATE_BY_REFUSAL, ClusterFacts, MemberFacts, StartRefusal
from runbook.control_plane.facts.records.kubelet import KUBELET, RUNTIME
from runbook.control_plane.facts.records.services import Services
from runbook.control_plane.supervisors.observation import Service
from runbook.hosts.programs.etcd_config import FORCE_NEW_CLUSTER
from runbook.hosts.programs.host_config import SettingPlace
from runbook.plan.plan import Node
from runbook.plan.services import ETCD


def cluster_of(facts: Facts, problems: Sequence[Problem] = ()) -> ClusterFacts:
    """Return the control planes that have answered. ``problems`` show where etcd has refused its own data."""
    control_planes = [
        _make_member(facts, host, host.place, problems) for host in facts.hosts if isinstance(host.place, Node)
    ]
    members = tuple(host for host in control_planes if host.node.is_member)
    clients = tuple(host for host in control_planes if not host.node.is_member)
    all_are_stacked = all(member.node.is_api_host and not process_of(facts, member.name).unit for member in members)
    raised = tuple(sorted({alarm for _, alarm in find_alarms(facts.hosts)}))
    return ClusterFacts(members, len(members), alarms=raised, stacked=all_are_stacked and not clients, clients=clients)


def find_alarms(hosts: Sequence[HostFacts]) -> set[tuple[int, str]]:
    """Return the alarms that these hosts' members report, each with the ID of the member that it concerns."""
    return {alarm for host in hosts if host.member and host.member.status for alarm in host.member.status.alarms}


def _make_member(facts: Facts, host: HostFacts, node: Node, problems: Sequence[Problem]) -> MemberFacts:
    status = host.member.status if host.member else None
    process = process_of(facts, host.name)
    refusals = (
        StartRefusal(problem.id, problem.details.get("line", problem.evidence), process.is_switched_off)
        for problem in problems
        if (problem.host, problem.service) == (host.name, ETCD) and problem.id in DATA_STATE_BY_REFUSAL and not status
    )
    return MemberFacts(
        node,
        unverified=True,
        revision=status.revision if status else 0,
        answers=bool(status),
        serves=bool(status and status.leader),
        learner=bool(status and status.is_learner),
        bare=process.lacks_settings,
        refusal=next(refusals, None),
    )


def is_status_unknown(facts: Facts, name: str) -> bool:
    """Return True if this host's etcd may run, but the client that should have asked it has given no answer."""
    host = facts.host(name)
    has_gap = any((gap.id, gap.host) == ("member", name) for gap in facts.not_checked)
    return bool(host and not host.member and has_gap and not process_of(facts, name).is_stopped)


def is_quorum_unknown(facts: Facts, cluster: ClusterFacts) -> bool:
    """Return True if no member was seen to serve, but the members that could not be asked would be a majority."""
    unknown = [member for member in cluster.voting_members if is_status_unknown(facts, member.name)]
    return not cluster.has_quorum and len(unknown) >= cluster.majority


@dataclass(frozen=True)
class EtcdProcess:
    """The defaults are those of a host of which nothing is known."""

    unit: str = ""
    """The name of etcd's unit; "" for a static pod."""
    moved_manifest: str = ""
    config_file: str = ""
    """The configuration file of a static pod. With one, the flags in the manifest have no effect."""
    settings_file: str = "etcd's settings"
    """What has them as a whole, for a message."""
    setting_places: tuple[SettingPlace, ...] = ()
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
    stop_commands: tuple[str, ...] = ()
    """The shell lines that stop etcd until a repair starts it."""

    @property
    def lacks_settings(self) -> bool:
        """Whether the host has no etcd.yaml anywhere, or a unit that a repair has left stopped."""
        return ETCD in self.unconfigured and not self.moved_manifest

    def place_of(self, name: str) -> SettingPlace:
        """Return where one of etcd's settings is written."""
        for place in self.setting_places:
            if place.name == name:
                is_moved = self.moved_manifest and not self.config_file
                return replace(place, files=(self.moved_manifest,)) if is_moved else place
        return SettingPlace(name, name, (self.settings_file,))

    def advise_against_force(self, host: str) -> str:
        """Return the work that keeps etcd from forcing a new cluster at its next start."""
        work = f"{self.place_of(FORCE_NEW_CLUSTER).advise_removal()} on {host}"
        return f"{work}, and type `systemctl daemon-reload`" if self.unit else work


def process_of(facts: Facts, name: str) -> EtcdProcess:
    """Return how the host of this name starts its etcd."""
    if not (host := facts.host(name)):
        return EtcdProcess()
    services = host.services or Services()
    etcd = services.named(ETCD) or Service(ETCD)
    daemons = {KUBELET: host.kubelet and not host.kubelet.daemon.is_active, RUNTIME: services.runtime_error}
    stopped = tuple(daemon for daemon, is_stopped in daemons.items() if is_stopped)
    return EtcdProcess(
        unit=etcd.origin if etcd.is_unit else "",
        moved_manifest=etcd.moved_to,
        config_file="" if etcd.is_unit else services.config_file,
        settings_file=etcd.origin if etcd.is_unit else services.config_file or posixpath.basename(etcd.origin),
        setting_places=services.setting_places,
        forces_new_cluster=services.forces_new_cluster,
        unconfigured=services.unconfigured,
        was_reset=services.blank,
        is_fenced=services.fenced,
        is_stopped=etcd.running is False,
        is_switched_off=etcd.switched_off if etcd.is_unit else KUBELET in stopped,
        stopped_daemons=stopped,
        has_pods=not all(service.is_unit for service in services.services),
        stop_commands=etcd.halt if etcd.configured or etcd.moved_to else (),
    )
