"""Names, addresses and paths of a lab. Pure, and fast to import."""

import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from runbook.base.ip_versions import loopback_for, with_port
from runbook.base.lab_network import HOLDER_FILE, KNOWN_HOSTS, ROOT, selected_name

GUEST = "/opt/runbook-lab"  # on every host: bin, lib, tools
SHARED = f"{GUEST}/shared"
NETWORK = "10.0.1."
NETWORK_IPV6 = "2001:db8:1::"
OPERATOR_IP = f"{NETWORK}2"
OPERATOR_IPV6 = f"{NETWORK_IPV6}2"
MAX_NODES = 9
MAX_WORKERS = 9


@dataclass(frozen=True)
class Host:
    """One machine of the lab."""

    name: str  # m1: the node's name, the etcd member's name, the host name
    alias: str  # cp1
    ip: str
    worker: bool = False
    port: str = ""  # set if the name is not the lab's own
    etcd: bool = True  # of a control-plane host: whether it has a member
    api: bool = True  # the same for an API server

    @property
    def link(self) -> str:
        """The host's interface on the bridge. A real host's name may be too long for an interface."""
        return self.port or self.name

    def url(self, port: int) -> str:
        """Return the URL of a server at the host's address."""
        return f"https://{with_port(self.ip, port)}"

    @property
    def local_etcd(self) -> str:
        """The URL of a stacked member on its host's loopback."""
        return f"https://{with_port(loopback_for(self.ip), 2379)}"


def address_on_link(ip: str) -> str:
    """Return the words for `ip addr add`. Without `nodad`, no server could bind a new IPv6 address at once."""
    return f"{ip}/64 nodad" if ":" in ip else f"{ip}/24"


def make_hosts(
    nodes: int, workers: int, names: Sequence[str] = (), api_hosts: int = 0, *, ipv6: bool = False
) -> tuple[Host, ...]:
    """Return the nodes m1, m2 …, the API hosts a1, a2 …, then the workers w1, w2 …; `names` renames all of them.

    With API hosts, the nodes run only etcd.
    """
    network = NETWORK_IPV6 if ipv6 else NETWORK
    control_plane = [Host(f"m{i + 1}", f"cp{i + 1}", f"{network}{10 + i}", api=not api_hosts) for i in range(nodes)]
    control_plane += [Host(f"a{i + 1}", f"api{i + 1}", f"{network}{30 + i}", etcd=False) for i in range(api_hosts)]
    hosts = (*control_plane, *(Host(f"w{i + 1}", f"worker{i + 1}", f"{network}{50 + i}", True) for i in range(workers)))
    if not names:
        return hosts
    return tuple(replace(host, name=name, alias=name, port=host.name) for host, name in zip(hosts, names, strict=True))


def host_counts(hosts: Sequence[Host]) -> dict[str, int]:
    """Return the numbers from which `make_hosts` makes these hosts, by their keys in a lab's parameters."""
    workers = sum(host.worker for host in hosts)
    api_hosts = sum(not host.etcd for host in hosts)
    return {"nodes": len(hosts) - workers - api_hosts, "workers": workers, "api_hosts": api_hosts}


def chosen_name(name: str | None) -> str:
    """Return the lab's name: the option, else RUNBOOK_LAB, else the default. Raises ValueError."""
    chosen = name or selected_name()
    if not re.fullmatch(r"[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?", chosen):
        raise ValueError(
            f"lab name {chosen!r}: use up to 32 lower-case letters and digits, with hyphens only in between"
        )
    return chosen


@dataclass(frozen=True)
class Layout:
    """The paths of a lab of this name on this machine."""

    name: str

    @property
    def dir(self) -> Path:
        """The directory with everything that the lab has on this machine's file systems; mode 0700."""
        return ROOT / self.name

    @property
    def lock(self) -> Path:
        """The file that is locked while a lab of this name is built or removed."""
        return ROOT / f".{self.name}.lock"

    @property
    def holder(self) -> Path:
        """The file with the process ID and the start time of the holder."""
        return self.dir / HOLDER_FILE

    @property
    def spec(self) -> Path:
        """The parameters of `up`, as JSON."""
        return self.dir / "spec.json"

    @property
    def identity(self) -> Path:
        """The client's private key; its public half has `.pub`."""
        return self.dir / "id_ed25519"

    @property
    def known_hosts(self) -> Path:
        """All hosts' keys."""
        return self.dir / KNOWN_HOSTS

    @property
    def ssh_config(self) -> Path:
        """The configuration file for `ssh -F`, which sets the identity, the known hosts and strict checking."""
        return self.dir / "ssh_config"

    @property
    def pki(self) -> Path:
        """The operator's certificates, keys and kubeconfig."""
        return self.dir / "pki"

    def host_pid(self, host: str) -> Path:
        """Return the file with the process ID and the start time of a running host's first process."""
        return self.dir / "hosts" / f"{host}.pid"

    def unplugged(self, host: str) -> Path:
        """Return the marker file that exists while the host's cable is unplugged."""
        return self.dir / "hosts" / f"{host}.unplugged"

    def disk(self, host: str) -> str:
        """Return the path of the host's disk, in the holder's mount namespace."""
        return str(self.dir / "disks" / host)

    @property
    def base(self) -> str:
        """The read-only layer all hosts share, in the holder's mount namespace."""
        return str(self.dir / "base")
