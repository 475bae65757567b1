"""A plan as frozen data: only the plan file's content, no I/O.

``runbook.plan.file.load`` reads the YAML file, checks it, and builds these objects. Durations are in seconds. Paths are
absolute and refer to the *hosts'* file systems unless a field says otherwise.
"""

import hashlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, fields, replace
from pathlib import Path
from typing import Any, Literal, Self
from urllib.parse import urlsplit

from runbook.base.ip_versions import with_port
from runbook.plan.bundle import Bundle
from runbook.plan.custom_step import CustomStep
from runbook.plan.fork import NO_FORKS, Forks
from runbook.plan.mirrored_pod import MirroredPod
from runbook.plan.network_address import host_and_port, normalize_host
from runbook.plan.plan_keys import derived_from, key
from runbook.plan.recovery_report import RecoveryReport
from runbook.plan.repair import Repair
from runbook.plan.services import API_AND_CONTROLLERS, API_SERVER, COMPONENTS, ETCD, STATIC_POD, SYSTEMD
from runbook.plan.time_limit import COMMAND_TIMEOUT_KEY, DEFAULT_COMMAND_TIMEOUT
from runbook.plan.webhook import Webhook

Sudo = Literal["auto", "always", "never"]
Transport = Literal["auto", "fabric", "openssh", "local"]
ServerSide = Literal["", "AES256", "aws:kms"]
Addressing = Literal["path", "host"]
BUCKET_IN_HOST = "://{bucket}."
"""In an endpoint, this says the same as the addressing ``host``."""


@dataclass(frozen=True)
class Ssh:
    """How to reach one host. ``identity_file`` and ``known_hosts_file`` are on the responder's machine."""

    user: str = "root"
    port: int = 22
    identity_file: Path | None = None
    known_hosts_file: Path = Path("~/.ssh/known_hosts")
    jump: str | None = None
    sudo: Sudo = "auto"
    connect_timeout: float = 10.0
    transport: Transport = "auto"
    machine_id: str = field(default="", metadata=key("machineID"))
    """With the transport ``local``: the /etc/machine-id of the only machine that may use the plan; "" for any."""
    user_is_default: bool = field(default=False, compare=False, metadata=derived_from("user"))
    """The plan names no user. The ``User`` of the SSH configuration logs in, or root."""
    command_timeout: float = field(
        default=DEFAULT_COMMAND_TIMEOUT, compare=False, metadata=derived_from(COMMAND_TIMEOUT_KEY)
    )
    """``spec.timeouts.command`` or ``--command-timeout``, by which the built-in limits on this host are scaled."""

    @property
    def is_local(self) -> bool:
        """True if the host is the machine on which runbook runs."""
        return self.transport == "local"

    def for_others(self) -> Ssh:
        """Return the same login for another host, which cannot be this machine too."""
        return replace(self, transport="auto", machine_id="") if self.is_local else self


@dataclass(frozen=True)
class Tools:
    """The programs on the hosts. ``upload`` is a directory on this machine with etcdctl, etcdutl or crictl.

    ``etcd`` is the server binary for a rollback; "" means the running etcd's own.
    """

    etcdctl: str = "etcdctl"
    etcdutl: str = "etcdutl"
    upload: Path | None = None
    etcd: str = ""


@dataclass(frozen=True)
class Paths:
    """File locations of kubeadm and the run on a host. ``wal_dir`` is "" if the WAL is in the data directory."""

    manifests: str = "/etc/kubernetes/manifests"
    data_dir: str = "/var/lib/etcd"
    wal_dir: str = ""
    etcd_ca: str = field(default="/etc/kubernetes/pki/etcd/ca.crt", metadata=key("etcdCA"))
    etcd_cert: str = "/etc/kubernetes/pki/etcd/server.crt"
    etcd_key: str = "/etc/kubernetes/pki/etcd/server.key"
    kubeconfig: str = "/etc/kubernetes/admin.conf"
    workspace: str = "/var/lib/etcd-runbook"


@dataclass(frozen=True)
class Timeouts:
    """Time limits for each kind of wait, in seconds."""

    stop: float = 120.0
    quorum: float = 120.0
    api_server: float = 180.0
    nodes_ready: float = 300.0
    command: float = DEFAULT_COMMAND_TIMEOUT
    restore: float = 1800.0


@dataclass(frozen=True)
class ApiServer:
    """Where a node's API server listens. ``bind_address`` is an IP address in its shortest form; "" for all of them."""

    bind_address: str = ""
    secure_port: int = 6443

    @property
    def socket(self) -> str:
        """The address and port at which the host reaches the API server, as in a URL."""
        return with_port(self.bind_address or "127.0.0.1", self.secure_port)  # in Go, "::" includes IPv4

    def collides_with(self, address: str) -> bool:
        """Return True if a socket on its port with this address, as ``ss`` prints it, is its own or in its way."""
        ip = address.partition("%")[0].strip("[]").removeprefix("::ffff:")
        return not self.bind_address or ip in (self.bind_address, "*", "0.0.0.0", "::")  # noqa: S104 - only compared


@dataclass(frozen=True)
class Node:
    """One control-plane host. ``ssh`` and ``paths`` are already merged with the plan's defaults."""

    name: str
    host: str
    peer_urls: tuple[str, ...] = field(metadata=key("peerURLs"))
    client_urls: tuple[str, ...] = field(metadata=key("clientURLs"))
    ssh: Ssh = Ssh()
    paths: Paths = Paths()
    api_server: ApiServer = ApiServer()
    services: tuple[str, ...] = field(default=COMPONENTS, metadata=derived_from("spec.controlPlane.hosts"))
    """What runs on the host. With kubeadm's stacked etcd, that is everything."""

    @property
    def is_member(self) -> bool:
        """Whether etcd runs on the host."""
        return ETCD in self.services

    @property
    def address(self) -> str:
        """The host of its first peer URL. kubeadm uses one address for etcd and the API server."""
        first_url = self.peer_urls[0] if self.peer_urls else ""
        host, _ = host_and_port(first_url, 0) or ("", 0)
        return host

    @property
    def has_tls(self) -> bool:
        """Whether clients reach its member through TLS."""
        return not (self.client_urls and self.client_urls[0].startswith("http://"))

    def hosts_kubernetes_node(self, name: str, addresses: Sequence[str]) -> bool:
        """Return True if it is the host of this Kubernetes Node. kubeadm gives Node and member the same name."""
        own_addresses = {self.host, *(urlsplit(url).hostname for url in self.peer_urls)}
        return name == self.name or not own_addresses.isdisjoint(addresses)

    @property
    def is_api_host(self) -> bool:
        """Whether an API server and its controllers run on the host."""
        return API_SERVER in self.services


def merge_members_and_api_hosts(members: Sequence[Node], api_hosts: Sequence[Node]) -> tuple[Node, ...]:
    """Return all nodes of a plan. If it lists the API servers' hosts, a member's host runs only etcd.

    A host in both lists runs everything. It has the member's name, and the API server's settings from the other list.
    """
    if not api_hosts:
        return tuple(members)
    unmatched_api_hosts = {(normalize_host(node.host), node.ssh.port): node for node in api_hosts}

    def merge_with_api_host(member: Node) -> Node:
        if not (api_host := unmatched_api_hosts.pop((normalize_host(member.host), member.ssh.port), None)):
            return replace(member, services=(ETCD,))
        paths = replace(member.paths, manifests=api_host.paths.manifests, kubeconfig=api_host.paths.kubeconfig)
        return replace(member, paths=paths, api_server=api_host.api_server)

    merged_members = tuple(map(merge_with_api_host, members))
    return (*merged_members, *(replace(node, services=API_AND_CONTROLLERS) for node in unmatched_api_hosts.values()))


@dataclass(frozen=True)
class Worker:
    """A host with a kubelet to restart afterwards. Its name is its host. Of its paths, only the workspace is used."""

    host: str
    ssh: Ssh = Ssh()
    paths: Paths = Paths()

    @property
    def name(self) -> str:
        """The name in the journal and the progress display."""
        return self.host


@dataclass(frozen=True)
class StoreLocation:
    """Where snapshots are kept: ``url`` is ``file:///DIR``, ``host://NODE/DIR``, ``s3://``, ``gs://`` or ``az://``.

    ``endpoint`` and ``region`` belong to the object store; "" means that they come from the environment.
    ``server_side`` and ``kms_key`` select S3's encryption at rest. Credentials always come from the environment.
    """

    url: str
    endpoint: str = ""
    region: str = ""
    server_side: ServerSide = ""
    kms_key: str = ""
    addressing: Addressing = "path"
    """Whether a request to S3 names the bucket in its path or in its host name."""

    @property
    def endpoint_option(self) -> str:
        """The endpoint together with the addressing, for ``--endpoint`` and wherever else only one text fits."""
        if self.addressing == "path" or BUCKET_IN_HOST in self.endpoint:
            return self.endpoint
        return self.endpoint.replace("://", BUCKET_IN_HOST, 1)


@dataclass(frozen=True)
class Recovery:
    """How to build a snapshot. Exactly one of ``member``, ``directory`` and ``base`` is set.

    ``member`` is a node's name or ``freshest``. ``directory`` is a copy of a data directory on this machine. ``base``
    is the URL of a snapshot. ``until`` is a revision, a time or ``before-delete:OBJECT``; "" for the end of the log.
    ``force`` allows a member's data although its cluster has quorum.
    """

    member: str = ""
    directory: str = ""
    base: str = ""
    until: str = ""
    drop_uncertain: bool = False
    force: bool = False
    from_store: bool = False
    """The URL names only a store. The moment decides the base, and its followed log is used if it has one."""
    member_dir: str = ""
    """A directory on the hosts with ``snap`` and ``wal``, for data that was set aside; "" for the data in place."""
    salvage: bool = False
    """Take what can be read of one damaged disk."""
    accepts_unprotected: bool = False
    """Salvage although volumes cannot be decrypted."""
    rounds_up: bool = False
    """A time in ``until`` means the first revision that is certainly after it. Only `revert` asks for that."""
    decrypt: Callable[[bytes, bytes], bytes] | None = field(default=None, compare=False, repr=False)
    """Returns the plain value for a key and its stored value, if the command has the API server's keys."""

    @property
    def reads_copy(self) -> bool:
        """True if the source is a copy of a data directory, which cannot show what the cluster has written since."""
        return bool(self.directory or self.member_dir)


@dataclass(frozen=True)
class ChoiceWarning:
    """Why the snapshot that a store's URL selects may not be the one that the responder wants, and what to do."""

    id: str
    saw: str
    do: str
    is_about_empty_data: bool = False

    def __str__(self) -> str:
        return f"{self.saw}; {self.do}"


@dataclass(frozen=True)
class SourceProblem:
    """Why a snapshot cannot be fetched or opened, and what to do."""

    saw: str
    do: str
    offers: tuple[tuple[str, str], ...] = ()
    """Other sources that the user may name, each with a note."""


@dataclass(frozen=True)
class NewerCopy:
    """A copy of the data with writes that the snapshot lacks. It is only named, never opened. 0 and "": unknown."""

    source: str
    revision: int = 0
    last_write: str = ""
    """A time such as 2026-04-09T14:00:00Z."""
    other_cluster: bool = False


@dataclass(frozen=True)
class Snapshot:
    """The snapshot to restore. ``path`` is on ``node`` for ``host://NODE/path``, else on the responder's machine.

    ``store`` is set if the snapshot is kept in a store. Then ``path`` is meaningless until the snapshot has been
    fetched; afterwards it is the local copy's path, and ``name`` is the name in the store. ``trouble`` is the reason
    why fetching failed. ``identity_file``, on the responder's machine, decrypts the snapshot; see
    ``runbook.operate.snapshots.snapshot_supply``. ``fingerprints`` are those of the source cluster's CAs, by file, from
    the sidecar.
    """

    source: str = field(metadata=key("from"))
    path: Path = field(metadata=derived_from("from"))
    node: str | None = field(default=None, metadata=derived_from("from"))
    sha256: str | None = None
    allow_missing_trailer: bool = False
    store: StoreLocation | None = None
    identity_file: Path | None = None
    name: str = ""
    trouble: SourceProblem | None = None
    fingerprints: tuple[tuple[str, str], ...] = ()
    signed_by: tuple[str, ...] = ()
    """SSH public keys. If there are any, one of them must have signed the sidecar."""
    recovery: Recovery | None = None
    """Set if the snapshot is built from a write-ahead log. That counts as fetching it."""
    base: Snapshot | None = None
    """The snapshot to which the log is applied. The plan's checksum, store and keys belong to it."""
    base_copy: Path | None = None
    """Once the snapshot is built on a base that runbook has chosen: this machine's copy of that base."""
    recovery_report: RecoveryReport | None = field(default=None, hash=False)
    """Once the snapshot is built: how that was done."""
    warnings: tuple[ChoiceWarning, ...] = ()
    """Once the snapshot is selected from a store."""
    bundle: Bundle | None = None
    """Once the snapshot is fetched for new machines."""
    bundled_ca: str = ""
    """Once a backup that runbook has chosen is fetched: Kubernetes' ca.crt from its bundle, if that can be read."""
    by_date: str = ""
    """Once it is fetched: the place of another tool's file, if only its date has chosen it."""
    stamp: str = ""
    """Once it is fetched: the size and the time of another tool's file in its store."""
    kept_checks: tuple[str, ...] = field(default=(), metadata=derived_from("from"))
    """The checks that ``check=`` has named; see ``runbook.plan.chosen_source``. ``source`` lacks that option."""
    literal: Snapshot | None = None
    """What the plan's text alone says, if a path has turned out to be a directory or packed. The digest covers that, so
    that a run can be continued on a machine without the file."""

    @property
    def needs_supply(self) -> bool:
        """True if this machine must first fetch the snapshot from a store, or build it."""
        return bool(self.store or self.recovery)

    @property
    def place_of_backups(self) -> str:
        """Its whole store, or else its file, as triage's ``--snapshot``; "" for a member's data."""
        backup = self.base or self
        if backup.store:
            return backup.store.url
        if backup.recovery:
            return backup.source.partition("?")[0] if backup.recovery.directory else ""
        return backup.source if backup.node else str(backup.path)

    @property
    def is_salvaged(self) -> bool:
        """Whether it is built from a damaged disk, so that nothing can count what it lacks."""
        return bool(self.recovery and self.recovery.salvage)

    @property
    def is_fetched(self) -> bool:
        """True if the snapshot has been fetched from its store, or built."""
        return self.needs_supply and self.path != NOT_FETCHED_PATH

    @property
    def display_name(self) -> str:
        """The name in messages, unless the snapshot is on a node. Never the path of a fetched copy."""
        if self.store is None:
            return self.source if self.recovery else str(self.path)
        return f"{self.store.url}/{self.name}" if self.name else self.source

    @property
    def upload_source(self) -> str:
        """The path of the file to send to the hosts, or its URL if it has not been fetched from its store."""
        return str(self.path) if not self.needs_supply or self.is_fetched else self.source

    def as_written(self) -> Snapshot:
        """Return the snapshot as the plan describes it, before anything was fetched."""
        if not self.needs_supply:
            return self
        return replace(
            self,
            path=NOT_FETCHED_PATH,
            name="",
            trouble=None,
            fingerprints=(),
            base_copy=None,
            recovery_report=None,
            warnings=(),
            bundle=None,
            bundled_ca="",
            by_date="",
            stamp="",
        )


CHOSEN_BY_TRIAGE = "`runbook triage` chose this source after reading the disks."
OFFERED_BY_TRIAGE = "`runbook triage` offers this source after reading the disks, but has not chosen it."
"""A comment in the plans that triage writes."""
NOT_FETCHED_PATH = Path("/dev/null/not-fetched")
"""The path of a snapshot that is still in its store. No file can exist there."""


@dataclass(frozen=True)
class Cluster:
    """The new logical cluster. ``token`` may contain ``$RUN``, which is replaced by the run id."""

    token: str = "$RUN"  # noqa: S105 - an etcd cluster token is a name, not a secret
    bump_revision: int = 1_000_000_000
    mark_compacted: bool = True
    bump_may_grow: bool = field(default=False, compare=False, metadata=derived_from("bumpRevision"))
    """The plan names no bump, and the run has not begun to use one."""


@dataclass(frozen=True)
class FreshHosts:
    """A restore on new machines. An endpoint is ``HOST:PORT``. ``files`` are the paths of the bundle's files there."""

    endpoint: str
    old_endpoint: str
    files: tuple[str, ...]
    remove_nodes: tuple[str, ...] = ()
    old_servers: tuple[str, ...] = ()
    """Where the lost API servers listened."""
    taint: bool = True
    new_manifests: tuple[str, ...] = ()
    """The pods whose manifests the backup lacks, so that kubeadm writes them."""
    from_mirror_pods: tuple[MirroredPod, ...] | None = None
    """What the new machines get from the snapshot's mirror pods. None if the plan does not say."""
    quota_backend_bytes: int = 0
    """The quota of etcd on the new machines; 0 leaves it as the manifest has it."""

    @property
    def changes_endpoint(self) -> bool:
        """Whether the cluster gets another endpoint."""
        return self.endpoint != self.old_endpoint


@dataclass(frozen=True)
class Move:
    """A node that goes to the address of its peer URL. Without ``old_address``, the host's own settings tell that."""

    node: str
    old_address: str = ""


@dataclass(frozen=True)
class CustomCheck:
    """A check defined in the plan. ``run`` is shell text. ``on``: ``local``, ``all`` or a node."""

    name: str
    on: str
    run: str
    within: float = 60.0


@dataclass(frozen=True)
class Verify:
    """What to verify on the serving cluster at the end."""

    nodes_ready: bool = True
    pods: bool = True
    secrets: tuple[str, ...] = ()
    rbac: tuple[str, ...] = ()
    checks: tuple[CustomCheck, ...] = ()


@dataclass(frozen=True)
class RunsAs:
    """The names of the supervisors; see ``runbook.control_plane.supervisors.registry``."""

    etcd: str = field(default=STATIC_POD, metadata=key("spec.etcd.runsAs"))
    control_plane: str = field(default=STATIC_POD, metadata=key("spec.controlPlane.runsAs"))
    etcd_unit: str = field(default="", metadata=key("spec.etcd.unit"))
    """The name of etcd's unit, with ``.service``; "" for a static pod."""

    def unit_of(self, service: str) -> str:
        """Return the unit of a service; "" for a static pod."""
        if service == ETCD:
            return self.etcd_unit
        return f"{service}.service" if self.control_plane == SYSTEMD else ""


@dataclass(frozen=True)
class IgnoredCheck:
    """A check whose predictions only warn. ``check`` is its reference."""

    check: str
    reason: str = ""

    def __str__(self) -> str:
        return f"{self.check}: {self.reason}" if self.reason else self.check


@dataclass(frozen=True)
class Plan:
    """A cluster's hosts, and how to work on them. :class:`RestorePlan` and :class:`RepairPlan` add an operation.

    ``file`` is the path that it was read from, ``text`` its bytes.
    """

    name: str = field(metadata=key("metadata.name"))
    nodes: tuple[Node, ...]
    """All control-plane hosts. A run locks every one of them."""
    ticket: str = field(default="", metadata=key("metadata.ticket"))
    workers: tuple[Worker, ...] = ()
    tools: Tools = Tools()
    timeouts: Timeouts = Timeouts()
    verify: Verify = Verify()
    notify: tuple[Webhook, ...] = ()
    runs_as: RunsAs = RunsAs()
    ignore_checks: tuple[IgnoredCheck, ...] = ()
    file: Path = field(default=Path("plan.yaml"), compare=False)
    text: bytes = field(default=b"", compare=False, repr=False)
    directory: Path = field(default=Path(), compare=False)
    """Where its relative paths begin. For a run's copy of the plan, that is the directory of the original."""
    snapshot_option: str = field(default="", compare=False)
    """The value of ``--snapshot``, which commands that name ``file`` must repeat. ``text`` has it already."""
    is_from_own_file: bool = field(default=False, compare=False)
    """A command can name ``file``, and gets the same plan. That is not so for a run's copy."""

    @property
    def members(self) -> tuple[Node, ...]:
        """The hosts with an etcd member. The quorum is counted over them."""
        return tuple(node for node in self.nodes if node.is_member)

    @property
    def api_hosts(self) -> tuple[Node, ...]:
        """The hosts with an API server and its controllers."""
        return tuple(node for node in self.nodes if node.is_api_host)

    @property
    def api_only_hosts(self) -> tuple[Node, ...]:
        """The hosts with an API server and no member. There are none with kubeadm's stacked etcd."""
        return tuple(node for node in self.nodes if not node.is_member)

    @property
    def is_stacked(self) -> bool:
        """True for kubeadm's stacked etcd. In all other layouts, an API server uses the members of other hosts too."""
        return not self.api_only_hosts and not self.runs_as.etcd_unit

    def unit_services(self, node: Node) -> tuple[str, ...]:
        """Return the node's services that are units of systemd."""
        return tuple(name for name in node.services if self.runs_as.unit_of(name))

    def pod_services(self, node: Node) -> tuple[str, ...]:
        """Return the node's services that are static pods."""
        return tuple(name for name in node.services if not self.runs_as.unit_of(name))

    def key_of(self, node: Node) -> str:
        """Return where the plan file has a node, below ``spec``."""
        if node.is_member:
            return f"nodes[{self.members.index(node)}]"
        return f"controlPlane.hosts[{self.api_only_hosts.index(node)}]"

    @property
    def as_restore(self) -> RestorePlan:
        """This plan, for code that only a restore reaches. Raises TypeError for any other plan."""
        if not isinstance(self, RestorePlan):
            raise TypeError(f"the plan {self.name} restores nothing")
        return self

    def with_snapshot(self, snapshot: Snapshot) -> RestorePlan:
        """Return this restore with another snapshot."""
        return replace(self.as_restore, snapshot=snapshot)

    @property
    def repair(self) -> tuple[Repair, ...]:
        """The repairs, in order. Only a :class:`RepairPlan` has any."""
        return ()

    @property
    def deleted_objects(self) -> bytes:
        """The objects of an undelete, once they are secured; see ``runbook.revert.parcel.parcel``."""
        return b""

    @property
    def fresh_hosts(self) -> FreshHosts | None:
        """The plan's settings for new machines; None except in a :class:`RestorePlan` for new machines."""
        return None

    @property
    def readdress(self) -> tuple[Move, ...]:
        """The nodes that get another address."""
        return tuple(Move(repair.target, repair.old_address) for repair in self.repair if repair.readdresses)

    @property
    def endpoint(self) -> str:
        """Where kubelets and clients shall reach the API, as ``HOST:PORT``; "" if that only follows ``readdress``."""
        return ""

    @property
    def steps(self) -> tuple[CustomStep, ...]:
        """The custom steps. Only a :class:`RestorePlan` has any."""
        return ()

    @property
    def signed_by(self) -> tuple[str, ...]:
        """The public keys of which one must have signed whatever the plan takes from a store."""
        return ()

    def find_move(self, name: str) -> Move | None:
        """Return the node's entry in ``readdress``."""
        return next((move for move in self.readdress if move.node == name), None)

    @property
    def required_fresh_hosts(self) -> FreshHosts:
        """The plan's ``fresh_hosts``, for code that only a restore on new machines reaches.

        Raises TypeError for any other plan.
        """
        if not self.fresh_hosts:
            raise TypeError(f"the plan {self.name} is not for new machines")
        return self.fresh_hosts

    @property
    def uses_new_directory(self) -> bool:
        """True if restored data gets a new directory; see ``runbook.plan.data_directories``."""
        return False

    @property
    def initial_cluster(self) -> str:
        """The value of etcd's ``--initial-cluster``: every member with each of its peer URLs."""
        return ",".join(f"{node.name}={url}" for node in self.members for url in node.peer_urls)

    @property
    def text_sha256(self) -> str:
        """The SHA-256 of the plan file's bytes, in hex."""
        return hashlib.sha256(self.text).hexdigest()

    def node(self, name: str) -> Node:
        """Return the node with that name. Raises KeyError."""
        return {node.name: node for node in self.nodes}[name]

    def common_fields(self) -> dict[str, Any]:
        """Return the fields that do not belong to an operation, to build a plan for the same cluster."""
        return {plan_field.name: getattr(self, plan_field.name) for plan_field in fields(Plan)}

    def as_written(self) -> Self:
        """Return the plan as its file has it, without anything that was fetched for it."""
        return self

    def pinned(self) -> Plan:
        """Return the plan with only what a resume may not change.

        That is all except connections, timeouts, ``verify`` and ``notify``. A node's ``host`` is part of its
        connection, because the node has the member's name. A worker's host is its name, and so pinned.
        """
        return replace(
            self.as_written(),
            timeouts=Timeouts(),
            verify=Verify(),
            notify=(),
            nodes=tuple(replace(node, ssh=Ssh(), host="") for node in self.nodes),
            workers=tuple(replace(worker, ssh=Ssh()) for worker in self.workers),
        )


@dataclass(frozen=True, kw_only=True)
class RestorePlan(Plan):
    """An ``EtcdRestore``."""

    snapshot: Snapshot
    cluster: Cluster = Cluster()
    owner: str = field(default="keep", metadata=key("spec.restore.owner"))
    strategy: Literal["swap", "new-directory"] = field(default="swap", metadata=key("spec.restore.strategy"))
    start_kubelet: bool = field(default=False, metadata=key("spec.restore.startKubelet"))
    protect: bool = field(default=True, metadata=key("spec.restore.protect"))
    fresh_hosts: FreshHosts | None = field(default=None, metadata=key("spec.restore.freshHosts"))
    newer_copies: tuple[NewerCopy, ...] = field(default=(), metadata=key("spec.snapshot.newerCopies"))
    older_copies: tuple[NewerCopy, ...] = field(default=(), metadata=key("spec.snapshot.olderCopies"))
    readdress: tuple[Move, ...] = field(default=(), metadata=key("spec.restore.readdress"))
    steps: tuple[CustomStep, ...] = ()
    endpoint: str = ""
    own_store: StoreLocation | None = field(default=None, compare=False)
    """``spec.snapshot.forkStore``, or else the store of the source that ``--snapshot`` has replaced."""
    forks: Forks = field(default=NO_FORKS, compare=False)
    """Before ``?latest`` chooses: the forks that this machine and the hosts have on record."""

    @property
    def store_of_backups(self) -> StoreLocation | None:
        """The store in which the team keeps its backups, whatever this restore's source is."""
        return self.own_store or (self.snapshot.base or self.snapshot).store

    @property
    def uses_new_directory(self) -> bool:
        """True with ``strategy: new-directory``."""
        return self.strategy == "new-directory"

    @property
    def signed_by(self) -> tuple[str, ...]:
        """The keys in ``spec.snapshot.signedBy``."""
        return (self.snapshot.base or self.snapshot).signed_by

    @property
    def was_compared_with_disks(self) -> bool:
        """True if the source was chosen by triage, or is a member's own data. Only advice depends on this."""
        recovery = self.snapshot.recovery
        is_from_triage = any(comment.encode() in self.text for comment in (CHOSEN_BY_TRIAGE, OFFERED_BY_TRIAGE))
        return bool(recovery and recovery.member) or is_from_triage

    def as_written(self) -> Self:
        """Return the plan as it was before its snapshot was fetched from a store."""
        return replace(self, snapshot=self.snapshot.as_written())

    def pinned(self) -> Plan:
        """Return the plan with only what a resume may not change.

        The access to a store and the key that decrypts its snapshots count as connections, and so may change. The value
        of ``from`` may not.
        """
        written = self.snapshot.literal or self.snapshot.as_written()
        pinned_snapshot = replace(written, store=None, identity_file=None, recovery=None, base=None)
        steps = tuple(step.pinned() for step in self.steps)
        return Plan.pinned(replace(self, snapshot=pinned_snapshot, steps=steps))


@dataclass(frozen=True, kw_only=True)
class RepairPlan(Plan):
    """An ``EtcdRepair``."""

    repair: tuple[Repair, ...] = ()
    endpoint: str = ""
    signed_by: tuple[str, ...] = ()
    triage_plan: str = field(default="", metadata=key("spec.triage.plan"))
    """The restore plan for the next triage; only advice, like ``triage_snapshot``."""
    triage_snapshot: str = field(default="", metadata=key("spec.triage.snapshot"))
    """The snapshot for the next triage. Only advice depends on it, so it is neither pinned nor digested."""
    deleted_objects: bytes = field(default=b"", compare=False, repr=False)

    def pinned(self) -> Plan:
        """Return the plan with only what a resume may not change.

        The arguments for the next triage may change, because they are only advice.
        """
        return Plan.pinned(replace(self, triage_plan="", triage_snapshot=""))


def default_peer_url(address: str) -> str:
    """Return the peer URL that kubeadm gives a member at this IP address."""
    return f"https://{with_port(address, 2380)}"


def default_client_urls(peer_urls: tuple[str, ...]) -> tuple[str, ...]:
    """Return the default client URLs: each peer host with port 2379."""
    urls = []
    for url in peer_urls:
        parts = urlsplit(url)
        host = parts.hostname or ""
        urls.append(f"{parts.scheme}://{with_port(host, 2379)}")
    return tuple(dict.fromkeys(urls))
