"""How a host's etcd and API server are configured, whichever supervisor runs them.

This is what the checks, ``init``, triage and the backups know about a host. Only a supervisor reads the files.
"""

import posixpath
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace

from runbook.base.text import listed
from runbook.plan.host_paths import separate_wal_dir
from runbook.plan.network_address import is_self_url
from runbook.plan.plan import ApiServer, Paths

ETCD_PREFIX = "/registry"
"""The default of the API server's ``--etcd-prefix``."""
DEFAULT_QUOTA = 2 << 30
"""Bytes: etcd's own quota if ``--quota-backend-bytes`` is not set, or 0."""
FALSE_VALUES = frozenset({"0", "f", "F", "FALSE", "false", "False"})
"""The values that Go's ``strconv.ParseBool`` takes for false."""


@dataclass(frozen=True)
class Setting:
    """One setting. ``spelling``: how it is written (``--name``, ``ETCD_NAME``, ``name in FILE``).

    ``unresolved`` is a reference in it that only the supervisor can resolve.
    """

    value: str
    spelling: str
    unresolved: str = ""

    @property
    def is_variable(self) -> bool:
        """Whether an environment variable sets it."""
        return self.spelling.startswith("ETCD_")


@dataclass(frozen=True)
class SettingPlace:
    """Where a person finds the setting ``name``: how it is spelled, and in which of the host's files."""

    name: str
    spelling: str
    files: tuple[str, ...]

    def __str__(self) -> str:
        return f"{self.spelling} in {listed(self.files)}"

    def advise_removal(self) -> str:
        """Return the advice to remove the setting from its files."""
        return f"remove {self.spelling} from {listed(self.files)}"


def is_true(text: str) -> bool:
    """Return True if a boolean flag's value switches it on. A value that Go does not accept counts as on."""
    return text not in FALSE_VALUES


@dataclass(frozen=True, kw_only=True)
class Account:
    """The user and the groups of a service's process, each by its name or its number."""

    user: str = "0"
    group: str = ""
    further_groups: tuple[str, ...] = ()
    is_limited: bool = False
    """Whether permissions bind it. They also bind a root that has dropped its capabilities."""
    managed: tuple[str, ...] = ()
    """Directories that the supervisor gives to the user, with their content, if they are missing or another's."""
    chowned_paths: tuple[str, ...] = ()
    created_directories: tuple[str, ...] = ()
    """Paths that a command gives to the user before each start, and directories that are created then."""

    @property
    def owner(self) -> str:
        """The user and the group, as chown takes them."""
        return f"{self.user}:{self.group or self.user}"


@dataclass(frozen=True, kw_only=True)
class ServiceConfig:
    """The settings of one service, by the names of its flags, in whatever form each is written."""

    origin: str
    """The file on the host that configures the service."""
    settings: Mapping[str, Setting]
    runs_program_directly: bool = True
    """False if the file starts another program, such as a shell, so that the service's settings are unknown."""
    on_host: Callable[[str], str | None] = field(default=lambda path: path, compare=False)
    """Returns the host's path for a path as the service sees it; None if the host does not have that file."""
    mounts: tuple[tuple[str, str], ...] = ()
    """Directories that the service sees under another path: that path, and the host's."""
    image: str = ""
    version: str = ""
    """As far as the configuration shows it, such as ``3.5.16-0``."""
    unit: str = ""
    """The name of its unit, if systemd runs it."""
    unclear: tuple[str, ...] = ()
    """Settings that could not be read, or that the service refuses."""
    account: Account = field(default_factory=Account)
    program: str = ""
    """The path of its program on the host; "" for a container."""
    working_dir: str = ""
    """The host's directory without which it is not started."""
    find_files: Callable[[str], tuple[str, ...]] = field(default=lambda _: (), compare=False)
    """Returns the files that have a flag or a variable, if the service has more files than ``origin``."""

    def locate_setting(self, name: str) -> SettingPlace:
        """Return where a setting is written, or else where it can be added."""
        setting = self.settings.get(name)
        spelling = f"--{name}"
        if setting and (setting.is_variable or setting.spelling.startswith("-")):
            spelling = setting.spelling
        return SettingPlace(name, spelling, self.find_files(spelling) or (self.origin,))

    @property
    def file_name(self) -> str:
        """The name of ``origin``, for messages."""
        return posixpath.basename(self.origin)

    def flag(self, name: str, default: str = "") -> str:
        """Return one setting."""
        setting = self.settings.get(name)
        return setting.value if setting else default

    def urls(self, name: str) -> tuple[str, ...]:
        """Return a setting that is a list of URLs."""
        return tuple(url.strip() for url in self.flag(name).split(",") if url.strip())

    def file(self, name: str) -> str:
        """Return the host's path of the file that a setting names; "" if it is not set, or not on the host."""
        path = self.flag(name)
        if not path:
            return ""
        return self.on_host(path) or ""


@dataclass(frozen=True, kw_only=True)
class MemberConfig(ServiceConfig):
    """The settings of an etcd member."""

    config_file: str = ""
    """The host's path of ``--config-file``."""
    user: int | None = None
    group: int | None = None
    """The numeric user and group of the process; None if none is named, which means root."""
    forces_new_cluster: bool = False
    dangers: tuple[str, ...] = ()
    """Settings that discard or hide data at every start."""
    command_line: tuple[Setting, ...] = ()
    """Its flags in their order, also those that do not count."""
    start_blockers: tuple[str, ...] = ()
    """Those of ``unclear`` that only keep it from starting."""
    runs_as_configured: bool = field(default=False, compare=False)
    """Whether its unit's process is known to have this very program and this command line."""

    def locate_setting(self, name: str) -> SettingPlace:
        """Return where a setting is written or can be added.

        If etcd has a configuration file, no other place counts.
        """
        if self.config_file:
            return SettingPlace(name, name, (self.config_file,))
        return super().locate_setting(name)

    @property
    def name(self) -> str:
        """The member's name; etcd's own default is ``default``."""
        return self.flag("name", "default")

    @property
    def peer_urls(self) -> tuple[str, ...]:
        """The peer URLs that it advertises."""
        return self.urls("initial-advertise-peer-urls")

    @property
    def client_urls(self) -> tuple[str, ...]:
        """The client URLs that it advertises, or where it listens if those lead nowhere."""
        if not self.advertises_nothing:
            return self.urls("advertise-client-urls")
        url = self.urls("listen-client-urls")[0]
        return (url.replace("//0.0.0.0:", "//127.0.0.1:").replace("//[::]:", "//[::1]:"),)

    @property
    def advertises_nothing(self) -> bool:
        """Whether it advertises 0.0.0.0, or etcd's default although it does not listen like that.

        Kubernetes never asks for the advertised URLs, so a single member works with any.
        """
        advertised = self.flag("advertise-client-urls")
        listens = self.urls("listen-client-urls")
        if advertised == "http://localhost:2379":
            is_served = any(url.startswith("http:") and url.endswith(":2379") and is_self_url(url) for url in listens)
        else:
            is_served = "//0.0.0.0:" not in advertised and "//[::]:" not in advertised
        return bool(listens) and not is_served

    @property
    def data_dir(self) -> str | None:
        """The host's path of the data; None if the setting is missing, or the data is not on the host."""
        return self.file("data-dir") or None

    @property
    def wal_dir(self) -> str | None:
        """The host's path of ``--wal-dir``; "" without that setting, None if the log is not on the host."""
        if not self.flag("wal-dir"):
            return ""
        path = self.file("wal-dir")
        return separate_wal_dir(self.data_dir or "", path) if path else None

    @property
    def quota_setting(self) -> int | None:
        """The value of ``--quota-backend-bytes``, parsed as Go does; None if it is not a plain number."""
        text = self.flag("quota-backend-bytes", "0")
        try:
            return int(text, 0) if len(text) <= 20 else None
        except ValueError:
            return None

    @property
    def quota(self) -> int | None:
        """Its quota in bytes; None if it is disabled, or cannot be read."""
        given = self.quota_setting
        if given is None or given < 0:
            return None
        return given or DEFAULT_QUOTA

    @property
    def tls_files(self) -> tuple[str, ...]:
        """The host's paths of the certificates and keys that it names."""
        flags = (f"{side}{kind}-file" for side in ("", "peer-") for kind in ("cert", "key", "trusted-ca"))
        return tuple(dict.fromkeys(filter(None, map(self.file, flags))))

    @property
    def initial_cluster(self) -> dict[str, tuple[str, ...]]:
        """Name → peer URLs of the members when this one joined.

        etcd reads the setting only before its first start; later it may contain anything, even quotes.
        """
        urls_by_name: dict[str, list[str]] = {}
        for entry in self.flag("initial-cluster").split(","):
            name, equals, url = entry.partition("=")
            if equals:
                urls_by_name.setdefault(name.strip(" \t\r\n'\""), []).append(url.strip(" \t\r\n'\""))
        return {name: tuple(urls) for name, urls in urls_by_name.items()}

    def with_paths(self, usual: Paths) -> Paths:
        """Return the paths that it names, and the usual ones for the others."""
        return replace(
            usual,
            data_dir=self.data_dir or usual.data_dir,
            wal_dir=self.wal_dir or "",
            etcd_ca=self.file("trusted-ca-file") or usual.etcd_ca,
            etcd_cert=self.file("cert-file") or usual.etcd_cert,
            etcd_key=self.file("key-file") or usual.etcd_key,
        )

    def is_client_pair(self, paths: Paths) -> bool:
        """Return True if the plan's certificate and key are a client's: both differ from etcd's own."""
        certificate = self.file("cert-file")
        key = self.file("key-file")
        return bool(certificate and key) and paths.etcd_cert != certificate and paths.etcd_key != key


@dataclass(frozen=True, kw_only=True)
class ApiServerConfig(ServiceConfig):
    """The settings of an API server."""

    listen_address: ApiServer | None = None
    """None if its flags do not say in a valid way where it listens."""

    @property
    def etcd_prefix(self) -> str:
        """The prefix of its keys in etcd, cleaned as the API server does: a slash before it, and none after it."""
        return posixpath.normpath("/" + self.flag("etcd-prefix", ETCD_PREFIX).lstrip("/")).rstrip("/")


@dataclass(frozen=True)
class HostConfig:
    """A service is None if the host does not have it, or if its configuration cannot be parsed."""

    member: MemberConfig | None = None
    api: ApiServerConfig | None = None
    services: tuple[str, ...] = ()
    """The names of all that the supervisor runs on the host, such as the holder of a virtual IP."""
    fenced: bool = False
    """A repair's ``fence`` keeps etcd or the API server stopped. Their settings are read all the same."""
    moved_to: str = ""
    """The file that has etcd's settings, if somebody has moved it out of its supervisor's sight."""
    virtual_ips: tuple[str, ...] = ()
    """The addresses or DNS names that the manifest of kube-vip names."""
