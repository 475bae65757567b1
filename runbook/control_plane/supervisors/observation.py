"""What a supervisor sees of a service, as plain data. Lines from logs are masked. Times are in seconds."""

from collections.abc import Generator, Mapping
from dataclasses import dataclass
from enum import StrEnum

from runbook.hosts.programs.host_config import SettingPlace
from runbook.plan.step import Command, Result

type Observing[Observed] = Generator[Mapping[str, Command], Mapping[str, Result], Observed]
"""Yields read-only questions by name, is sent their answers, and returns what it has seen."""

_SIGNAL_EXIT_CODES = (0, 130, 137, 143, 255)
"""Exit codes after a signal. containerd gives 255 to the containers that a reboot has ended."""
_SCHEDULER_STOPS = "finished without leader elect"
"""The error with which a scheduler may answer SIGTERM."""
OUT_OF_MEMORY = "OOMKilled"


@dataclass(frozen=True)
class Exit:
    """How a service's last process has ended."""

    code: int | None = None
    reason: str = ""
    ago: int | None = None
    lasted: int | None = None
    fatal: tuple[str, ...] = ()
    """The lines with which it gave up, or the supervisor's reason for not starting it."""
    telling: tuple[str, ...] = ()
    """The few lines that best explain an end without such lines."""
    log: tuple[str, ...] = ()
    """Its last warnings and errors."""

    @property
    def status(self) -> str:
        """Its exit code, for a message."""
        return "an unknown exit code" if self.code is None else f"exit code {self.code}"

    @property
    def is_from_outside(self) -> bool:
        """Whether somebody ended a process that had no failure of its own."""
        if self.fatal:
            return self.fatal == (_SCHEDULER_STOPS,)
        # As a container's first process, a Go program without a handler for SIGTERM ends with 2.
        by_signal = self.code in _SIGNAL_EXIT_CODES or (self.code == 2 and (self.lasted or 0) > 15)
        return by_signal and self.reason != OUT_OF_MEMORY


@dataclass(frozen=True)
class MissingFile:
    """A file that a setting or a volume names, and that the service would not find."""

    path: str
    named_by: str
    is_mounted: bool = True
    """False if no volume gives the pod this path. Its image may have the file."""
    is_volume: bool = False
    is_tls: bool = False
    wanted: str = "file"
    found: str = "none"
    """What the host has at that path: directory, file, empty, other or none."""


class PathPurpose(StrEnum):
    """What a path is to a service. HOME is its working directory, and OUTPUT a file for its messages."""

    PROGRAM = "program"
    HOME = "home"
    INPUT = "input"
    OUTPUT = "output"
    DATA = "data"
    WAL = "wal"


class MissingPermission(StrEnum):
    """What a service's user cannot do with a path."""

    EXIST = "exist"
    """The directory is missing."""
    ENTER = "enter"
    READ = "read"
    RUN = "run"
    WRITE = "write"
    CREATE = "create"
    CONTENT = "content"
    """It cannot use a part of etcd's data."""
    OWN = "own"
    """The directory is another's. That only matters to a restore which copies its owner."""


@dataclass(frozen=True)
class Denial:
    """``path``, with this owner and mode, keeps a service from the path that is ``needed``."""

    purpose: PathPurpose
    needed: str
    lack: MissingPermission
    path: str
    uid: int = 0
    gid: int = 0
    mode: str = ""

    @property
    def concerns_data(self) -> bool:
        """Whether it concerns one of etcd's directories or their content, and not the way there."""
        return self.purpose in (PathPurpose.DATA, PathPurpose.WAL) and self.lack is not MissingPermission.ENTER


@dataclass(frozen=True)
class Access:
    """What the host has said when it was asked as a service's user."""

    user: str
    owner: str = ""
    """The user and the group, for a plan."""
    uid: int = 0
    gid: int = 0
    denials: tuple[Denial, ...] = ()
    has_log: bool = True
    """False for an etcd that would start without data."""
    unknown_user: str = ""
    unknown_group: str = ""
    untested: str = ""
    """Why the host could not be asked."""


@dataclass(frozen=True)
class HealthProbe:
    """A probe whose failure makes the kubelet kill the container, at the earliest ``kills_after`` its start."""

    kind: str
    url: str
    kills_after: int = 0
    is_served: bool = True
    """False if the service's flags do not make it listen there."""
    status: int = 0
    """The HTTP status of an answer; 0 without one."""
    listens_by: str = ""
    """The flag that says where the service listens for probes, as it is written."""


@dataclass(frozen=True)
class Service:
    """One service of the control plane on one host."""

    name: str
    origin: str = ""
    """The path of its manifest, or the name of its unit."""
    is_unit: bool = False
    show_log: tuple[str, ...] = ()
    """The command that shows its log on the host."""
    recent_log: tuple[str, ...] = ()
    """The command that prints what it has logged in the last half minute. Of the units, only etcd has one."""
    halt: tuple[str, ...] = ()
    """For etcd, the lines for a root shell that stop it until a repair starts it."""
    before_crictl: str = ""
    """The line for a root shell without which crictl would ask another runtime."""

    # Its configuration.
    configured: bool = True
    """False without a manifest or a unit, and for a unit that runbook has left held."""
    moved_to: str = ""
    """Where the manifest is instead, if a repair can take it from there."""
    lookalikes: tuple[str, ...] = ()
    """Files in other directories that may be its missing or invalid manifest."""
    invalid: str = ""
    """Why the supervisor cannot use its configuration."""
    copies: tuple[str, ...] = ()
    """Other files from which the kubelet starts it too."""
    changed_ago: int | None = None
    image: str = ""
    version: str = ""
    memory_limit: str = ""
    has_host_network: bool = True
    listens: tuple[str, ...] = ()
    """The addresses to which it binds, which must be the host's own."""
    port_conflict: str = ""
    """Two of etcd's own settings that make it listen on the same port."""
    advertises: str = ""
    """The address that an API server announces."""
    etcd_urls: tuple[str, ...] = ()
    """Where etcd listens for clients, or where an API server expects it."""
    missing: tuple[MissingFile, ...] = ()
    access: Access | None = None
    flag_error: str | None = None
    """What the etcd of the next start has answered, if it refuses its command line."""
    flag_files: tuple[str, ...] = ()
    """Those of a unit's files that have the refused flag."""
    flag_doubts: tuple[str, ...] = ()
    """What speaks against flags that this etcd could not be asked about."""
    places: tuple[SettingPlace, ...] = ()
    """Those of a unit's settings that are not only in its main file."""
    probes: tuple[HealthProbe, ...] = ()
    at_boot: str = ""
    """A unit's state in `systemctl is-enabled`."""

    # Its process.
    running: bool = True
    frozen: bool = False
    """Whether a signal has suspended it."""
    age: int | None = None
    restarts: int = 0
    switched_off: bool = False
    """Whether somebody has stopped the unit, so that systemd does not try it again."""
    has_container: bool = True
    """False if the runtime has none for it, neither running nor ended."""
    uncontained: int = 0
    """The ID of its process, if that runs although the runtime lists no running container."""
    has_image: bool = True
    node_name: str = ""
    """The Node for which its container was started."""
    differences: tuple[str, ...] = ()
    """How the running process differs from the configuration."""
    exit: Exit | None = None
    """Only read if the service is stopped, or has started in the last minutes."""
    log: tuple[str, ...] = ()
    """The running process's last warnings and errors. Only read if it does not work."""


@dataclass(frozen=True)
class Observation:
    """The services of one host."""

    services: tuple[Service, ...] = ()
    runtime_error: str = ""
    """What crictl says if the container runtime does not answer."""
    blank: bool = False
    """Whether the host has kubeadm, but none of kubeadm's files. A repair can issue those."""
    upgrade_backup: str = ""
    """The newest directory in which `kubeadm upgrade` has saved manifests."""
    upgrade_left: str = ""
    """The directory with the new manifests of that upgrade, if it was cut off, or still runs."""
    slow_places: tuple[str, ...] = ()
    """The places that did not answer the search for a missing or invalid manifest."""
