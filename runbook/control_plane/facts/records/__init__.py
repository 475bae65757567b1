"""What the collectors found, as frozen data that can be saved. No saved fact holds a secret."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from runbook.control_plane.facts.records.certificates import ADMIN, Certificates
from runbook.control_plane.facts.records.client import ApiState, ClusterRequests, Routes
from runbook.control_plane.facts.records.etcd import ClusterFacts
from runbook.control_plane.facts.records.gaps import Blocker, NotChecked
from runbook.control_plane.facts.records.kubelet import Kubelet
from runbook.control_plane.facts.records.machine import Disks, MachineFacts
from runbook.control_plane.facts.records.member import DatabaseUsage, MemberState
from runbook.control_plane.facts.records.nodes import LeaseState, Nodes
from runbook.control_plane.facts.records.overload import Overload
from runbook.control_plane.facts.records.services import FormerManifestChoice, LoggedError, Services
from runbook.control_plane.facts.records.setup import DatabaseOnDisk, HostSetup, RegisteredNodes, Roster
from runbook.hosts.programs.etcd import EndpointStatus
from runbook.hosts.programs.host_config import ETCD_PREFIX
from runbook.plan.kept_files import KeptDirectory
from runbook.plan.network_address import host_of, normalize_host
from runbook.plan.plan import Node, Worker
from runbook.plan.services import API_SERVER, ETCD
from runbook.plan.step import Result
from runbook.snapshots.sources.copies.search import Listing

__all__ = ["Facts", "HostFacts", "NotChecked"]


@dataclass(frozen=True)
class HostFacts:
    """One host, with one field for each collector. A field is None if its collector did not look, or failed."""

    place: Node | Worker

    # The host and its services.
    machine: MachineFacts | None = None
    disks: Disks | None = None
    kept: tuple[KeptDirectory, ...] | None = None
    kubelet: Kubelet | None = None
    services: Services | None = None
    logged: tuple[LoggedError, ...] | None = None

    # The way of a request.
    certificates: Certificates | None = None
    member: MemberState | None = None
    api: ApiState | None = None
    routes: Routes | None = None
    requests: ClusterRequests | None = None
    nodes: Nodes | None = None
    usage: DatabaseUsage | None = None
    damaged_keys: tuple[str, ...] | None = None
    """The keys in etcd whose values cannot be decoded, among the kinds that an API server cannot list."""

    former: FormerManifestChoice | None = None
    """Only triage searches for former manifests, and only where the other facts call for it."""

    # What is found without a plan. These are empty if nobody has looked, and are never saved.
    setup: HostSetup = field(default_factory=HostSetup, hash=False, repr=False)
    roster: Roster = field(default_factory=Roster)
    registered: RegisteredNodes = field(default_factory=RegisteredNodes)
    kubeadm: Mapping[str, str] = field(default_factory=dict, hash=False)
    data: DatabaseOnDisk = field(default_factory=DatabaseOnDisk, hash=False)
    named_file: DatabaseOnDisk = field(default_factory=DatabaseOnDisk, hash=False)
    secrets: Mapping[str, int] = field(default_factory=dict, hash=False)
    """The names of some Secrets, with the revisions that created them."""
    backups: Listing = field(default_factory=Listing, hash=False)
    inventory: tuple[Result, ...] = ()
    unseen: tuple[NotChecked, ...] = ()
    """Those of these looks that have failed."""
    overload: Overload | None = field(default=None, compare=False)
    """Triage saves this in ``Facts.overloads``, which also has the hosts that could not be read."""

    @property
    def name(self) -> str:
        """The host's name in the plan; without one, as it was typed."""
        return self.place.name

    @property
    def node(self) -> Node:
        """Its place, unless it is known to be a worker."""
        if not isinstance(self.place, Node):
            raise TypeError(f"{self.name} is a worker")
        return self.place

    @property
    def why_silent(self) -> str:
        """Why a host of the command line could not be asked."""
        return self.setup.why_silent

    @property
    def label(self) -> str:
        """What stands for this host after ``host://``, also if it has no member."""
        return self.setup.name or self.place.host

    @property
    def hostname(self) -> str:
        """Its own host name, "" if that is unknown."""
        return self.machine.hostname if self.machine else ""

    @property
    def addresses(self) -> tuple[str, ...]:
        """Those of its addresses that other hosts may reach."""
        return self.machine.own_addresses if self.machine else ()

    @property
    def known_names(self) -> frozenset[str]:
        """Every known name and address: its own, its member's, and the one on the command line."""
        names = map(normalize_host, (self.hostname, self.place.host, *self.addresses))
        return frozenset({*names, *map(host_of, self.setup.client_urls)} - {""})

    def is_called(self, word: str) -> bool:
        """Return True for its member's name, and for any name or address of the host."""
        if word in (self.name, self.setup.name):
            return True
        short_hostname = self.hostname.partition(".")[0]
        return normalize_host(word) in {*self.known_names, short_hostname}

    @property
    def remote_etcd_servers(self) -> tuple[str, ...]:
        """The etcd servers of its API server, except this host's own member."""
        local_names = {"127.0.0.1", "localhost", "::1", *self.known_names}
        return tuple(url for url in self.setup.etcd_servers if host_of(url) not in local_names)

    @property
    def is_api_only(self) -> bool:
        """Whether it has an API server and no member, and that server names only etcd servers on other hosts."""
        return (
            not self.setup.member
            and bool(self.remote_etcd_servers)
            and self.remote_etcd_servers == self.setup.etcd_servers
        )

    @property
    def statuses(self) -> tuple[EndpointStatus, ...]:
        """Its member's status, if that has answered."""
        return (self.member.status,) if self.member and self.member.status else ()


def etcd_prefix(hosts: Iterable[HostFacts]) -> str:
    """Return the prefix of Kubernetes' objects in etcd."""
    return next((host.setup.api.etcd_prefix for host in hosts if host.setup.api), ETCD_PREFIX)


@dataclass(frozen=True)
class Facts:
    """All that is known about a cluster."""

    hosts: tuple[HostFacts, ...] = ()
    not_checked: tuple[NotChecked, ...] = ()
    etcd: ClusterFacts | None = None
    """Only triage compares the members and reads their disks."""
    kubeadm_version: str = ""
    """The version of Kubernetes in kubeadm-config, which an upgrade changes after the pods; "" if it was not read."""
    line: int = 0
    """Bytes per second from the responder's machine to a host; 0 if that was not measured."""
    blockers: tuple[Blocker, ...] | None = None
    """Why the checks have refused triage's plans; None if that is unknown."""
    overloads: tuple[Overload, ...] = ()

    def find_overloaded(self, *failures: tuple[HostFacts, str]) -> tuple[str, ...]:
        """Return the names of these hosts if each is overloaded and its error is a timeout; otherwise none."""
        timeouts = {(overload.address, error) for overload in self.overloads for error in overload.lasting_timeouts}
        if all((host.place.host, error) in timeouts for host, error in failures):
            return tuple(host.name for host, _ in failures)
        return ()

    @property
    def largest_database(self) -> int:
        """The size in bytes of the largest database on the hosts; 0 if no host has one."""
        return max((host.disks.database.size for host in self.hosts if host.disks and host.disks.database), default=0)

    @property
    def nodes(self) -> Nodes:
        """The Nodes, from the one host that has asked for them; empty if none has."""
        return next((host.nodes for host in self.hosts if host.nodes), Nodes())

    @property
    def most_workers_fail(self) -> bool:
        """Whether more than half of them do no work. A Node stays Ready for a while after its kubelet has stopped."""
        stopped = {host.name for host in self.hosts if host.kubelet and not host.kubelet.daemon.is_active}
        failing = [node for node in self.nodes.workers if node.is_down or node.is_idle or node.host in stopped]
        return 2 * len(failing) > len(self.nodes.workers)

    def works(self, host: HostFacts, service: str) -> bool | None:
        """Return whether a service does its work on this host; None if no request shows that."""
        if service == ETCD:
            return bool(host.member.status) if host.member else None
        if service == API_SERVER:
            return host.api.ready if host.api else None
        is_stale = any(leader.service == service and leader.lease is LeaseState.STALE for leader in self.nodes.leaders)
        return False if is_stale else None

    def is_api_reachable(self, server: str) -> bool:
        """Return True if clients reach the API: the workers renew their Leases, or, without any, this URL works."""
        if self.nodes.workers:
            return self.nodes.workers_renew_leases
        routes = (host.routes.with_role(ADMIN) for host in self.hosts if host.routes)
        return any(route and route.server == server and not route.error for route in routes)

    def host(self, name: str) -> HostFacts | None:
        """Return the host of this name, if it has answered."""
        return next((host for host in self.hosts if host.name == name), None)

    def is_worker(self, name: str) -> bool:
        """Return True for a host that has answered, and is no part of the control plane."""
        return any(host.name == name and isinstance(host.place, Worker) for host in self.hosts)
