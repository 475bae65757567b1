"""What the hosts say of their cluster before there is a plan. It may hold secrets, and is not saved."""

import time
from collections.abc import Mapping
from dataclasses import dataclass, field

from runbook.control_plane.supervisors.systemd.unit import Unit
from runbook.hosts.programs import etcd
from runbook.hosts.programs.host_config import ApiServerConfig, HostConfig, MemberConfig
from runbook.hosts.programs.kubernetes import KubeNode
from runbook.hosts.programs.member_database import StoredMember
from runbook.plan.host_lock import LockHolder
from runbook.plan.plan import ApiServer, Paths, RunsAs
from runbook.plan.services import STATIC_POD, SYSTEMD
from runbook.plan.step import Command, Result
from runbook.plan.trouble import HostFailure
from runbook.snapshots.etcd_files.format.file_kind import FileKind

ANSWERS_VALID_SECONDS = 15
"""Seconds for which the first answers of a host spare a question. A prompt may have waited since."""


@dataclass(frozen=True)
class HostSetup:
    """``why_silent`` and ``trouble`` say why the host could not be asked; everything else is then empty."""

    why_silent: str = ""
    trouble: HostFailure | None = None
    lock_holder: LockHolder | None = None
    machine_id: str = ""
    boot_id: str = ""
    architecture: str = ""
    host_keys: frozenset[str] = frozenset()
    tools: Mapping[str, str] = field(default_factory=dict)
    """The name of each of etcd's tools that is on PATH, or else its path."""
    paths: Paths = field(default_factory=Paths)
    """With kubeadm's defaults for those that the host does not name."""
    kubeconfig: str = ""
    cluster_name: str = ""
    kubelet_config: str = ""
    is_standalone: bool = False
    """It has neither a kubelet's kubeconfig nor the cluster's CA."""
    has_data_left: bool = False
    """It has no manifest of etcd, but a member's data in kubeadm's usual directory."""
    slow_places: tuple[str, ...] = ()
    """The places that did not answer the search for a moved manifest of etcd."""
    distribution_files: tuple[str, ...] = ()
    distribution_services: tuple[str, ...] = ()
    rancher_settings: tuple[str, ...] = ()
    """The files and services of other distributions, and the settings of k3s or RKE2."""
    manifests: tuple[str, ...] = ()
    has_etcd_manifest: bool = False
    why_unusable: str = ""
    """Why the manifests show no etcd, if they are unreadable, invalid or misnamed."""
    not_etcd: str = ""
    """What a valid etcd.yaml starts instead of etcd."""
    may_have_units: bool = False
    units: Mapping[str, Unit] = field(default_factory=dict)
    config: HostConfig = field(default_factory=HostConfig)
    rejection: str = ""
    has_other_pair: bool = False
    """Why etcd refuses its own certificate from a client, and whether ``paths`` has one that it accepts."""
    virtual_login: str = ""
    """The warning if the command line names the host by a virtual IP."""
    own_address: str = ""
    """Its own address in that case, if no login works there yet."""
    recent_answers: Mapping[Command, Result] = field(default_factory=dict)
    read_at: float = 0.0
    """The answers that a later collector needs too, and their ``time.monotonic()``."""

    @property
    def is_recent(self) -> bool:
        """Whether the host's first answers still count."""
        return time.monotonic() - self.read_at < ANSWERS_VALID_SECONDS

    @property
    def member(self) -> MemberConfig | None:
        """The settings of its etcd, also if the manifest was moved to another directory."""
        return self.config.member if self.config.member and self.config.member.runs_program_directly else None

    @property
    def api(self) -> ApiServerConfig | None:
        """The settings of its API server."""
        return self.config.api if self.config.api and self.config.api.runs_program_directly else None

    @property
    def name(self) -> str:
        """The member's name, "" if there is no member."""
        return self.member.name if self.member else ""

    @property
    def unit(self) -> str:
        """The member's unit, "" unless systemd runs it."""
        return self.member.unit if self.member else ""

    @property
    def is_etcd_only(self) -> bool:
        """Whether it is the host of an external etcd: it has a member, and no trace of a control plane."""
        alone = self.unit or (self.is_standalone and not self.kubeconfig)
        return bool(self.member and alone) and not self.api

    @property
    def runs_as(self) -> RunsAs:
        """The supervisors of its services. Without an API server, a host needs no static pods beside a unit."""
        has_static_pods = not self.api.unit if self.api else not self.unit
        return RunsAs(SYSTEMD if self.unit else STATIC_POD, STATIC_POD if has_static_pods else SYSTEMD, self.unit)

    @property
    def api_server(self) -> ApiServer:
        """Where its API server listens; kubeadm's default if the manifest does not say."""
        return (self.api.listen_address if self.api else None) or ApiServer()

    @property
    def etcd_user(self) -> int:
        """The ID of the user as whom etcd is set to run."""
        return (self.member.user or 0) if self.member else 0

    @property
    def peer_urls(self) -> tuple[str, ...]:
        """The peer URLs that its member advertises."""
        return self.member.peer_urls if self.member else ()

    @property
    def client_urls(self) -> tuple[str, ...]:
        """The client URLs that its member advertises."""
        return self.member.client_urls if self.member else ()

    @property
    def initial_cluster(self) -> dict[str, tuple[str, ...]]:
        """Name → peer URLs of the members when this one joined."""
        return self.member.initial_cluster if self.member else {}

    @property
    def etcd_servers(self) -> tuple[str, ...]:
        """The etcd servers of its API server."""
        return self.api.urls("etcd-servers") if self.api else ()


@dataclass(frozen=True)
class Roster:
    """Whom a member knows. ``error`` is why it has listed nobody."""

    members: tuple[etcd.Member, ...] = ()
    error: str = ""
    all_statuses: tuple[etcd.EndpointStatus, ...] = ()
    """Only asked if a member has not answered on its own host."""
    stored_members: tuple[StoredMember, ...] = ()
    """The members in its data, if it has no leader."""
    api_addresses: tuple[str, ...] = ()
    """The API servers that its data names. Only an external etcd is asked."""
    answer: Result = field(default=Result(0), compare=False)


@dataclass(frozen=True)
class RegisteredNodes:
    """The Nodes that a host's API server lists at this revision of etcd, or why it does not."""

    nodes: tuple[KubeNode, ...] = ()
    revision: int = 0
    error: str = ""
    answer: Result = field(default=Result(0), compare=False)


@dataclass(frozen=True)
class FileStat:
    """One path on a host. ``owner`` has the names of its user and its group."""

    uid: int
    gid: int
    mode: str
    owner: str
    kind: str


@dataclass(frozen=True)
class DatabaseOnDisk:
    """A database and the paths around it. A missing one is None; one without an answer is left out."""

    stats: Mapping[str, FileStat | None] = field(default_factory=dict)
    revision: int | None = None
    """Of a member's database only if that is stopped, and then a lower bound."""
    other_kind: FileKind | None = None
    """What the file is, if it is no database."""

    def lacks(self, path: str) -> bool:
        """Return True if the path is known not to exist."""
        return path in self.stats and self.stats[path] is None
