"""The operating system of one host: disks, memory, clock, name and addresses, and the kernel's log."""

import math
from dataclasses import dataclass
from enum import StrEnum

from runbook.base.text import duration
from runbook.hosts.programs.certificates import BACKDATED_SECONDS
from runbook.plan.network_address import is_self_address, normalize_host, parse_ip_address

WAL_FILE_BYTES = 64_000_000
"""Bytes of one file of etcd's log. etcd stops if it cannot allocate the next one."""
MIN_FREE_INODES = 100
"""A run and a new member create a few dozen files."""
MAX_CLOCK_SKEW = 1
"""Seconds by which clocks may differ. etcd warns of more, and Leases and certificates rely on them."""
MAX_SIGNER_AHEAD = 10
"""Seconds by which the clock of a host that signs may be ahead: its peers refuse a new certificate for that long."""


def clock_offset(host_time: float, before: float, after: float) -> int:
    """Return the least by which a host's clock is ahead, if it was read between these times of another clock.

    A part of a second counts as a whole one, so that the limits hold exactly.
    """
    return math.ceil(max(0.0, host_time - after)) + math.floor(min(0.0, host_time - before))


def room_for_member(database: int) -> int:
    """Return the bytes that a new member needs: a copy of the database, and the two log files of a start."""
    return database + (128 << 20)


def reserved_bytes(total: int) -> int:
    """Return the bytes that must stay free: the old cluster still writes while the restore is prepared."""
    return min(max(total // 20, 64 << 20), 1024 << 20)


class DirectoryUse(StrEnum):
    """What a directory is for."""

    DATA = "data"
    WAL = "wal"
    WORKSPACE = "workspace"
    CONFIG = "config"
    PODS = "pods"
    """The kubelet's and the runtime's own files, and the pods' logs."""


@dataclass(frozen=True)
class FileSystem:
    """The file system of one directory. Sizes are in bytes; ``inodes`` is 0 if it has no limit."""

    use: DirectoryUse
    directory: str
    mount: str = "/"
    size: int = 0
    free: int = 0
    inodes: int = 0
    free_inodes: int = 0
    read_only: bool = False
    error: str = ""
    """What the system says if it cannot list the directory."""
    device: str = ""
    """The name of its block device, as in the kernel's log."""
    number: int = 0
    """The ID of its file system: the same for all directories on it."""

    @property
    def defect(self) -> str:
        """Why nothing can be written to it, however much room it has; "" if nothing shows that."""
        if self.error:
            return f"has I/O errors ({self.error})"
        return "is read-only" if self.read_only else ""

    @property
    def lacks_inodes(self) -> bool:
        """Whether it has too few inodes for a run or a new member."""
        return self.inodes > 0 and self.free_inodes < MIN_FREE_INODES

    @property
    def is_full(self) -> bool:
        """Whether it lacks the space for one of etcd's log files, or inodes."""
        return self.free < WAL_FILE_BYTES or self.lacks_inodes


@dataclass(frozen=True)
class DatabaseFile:
    """A database file of etcd in this data directory, last written ``ago`` seconds."""

    directory: str
    size: int
    ago: int = 0


@dataclass(frozen=True)
class Disks:
    """The directories that the control plane writes to."""

    disks: tuple[FileSystem, ...] = ()
    database: DatabaseFile | None = None
    former: DatabaseFile | None = None
    """One in the directory that etcd has by default, if its settings name another."""

    def used_for(self, *uses: DirectoryUse) -> list[FileSystem]:
        """Return those with one of these uses."""
        return [disk for disk in self.disks if disk.use in uses]

    @property
    def is_etcd_disk_full(self) -> bool:
        """Whether a disk of etcd is full."""
        return any(disk.is_full for disk in self.used_for(DirectoryUse.DATA, DirectoryUse.WAL))

    @property
    def has_room_for_copy(self) -> bool:
        """Whether a copy of the database in the workspace leaves etcd enough, in case both use the same disk."""
        return any(
            self.database and disk.free > room_for_member(self.database.size)
            for disk in self.used_for(DirectoryUse.WORKSPACE)
        )


@dataclass(frozen=True)
class MachineFacts:
    """Sizes are in bytes, and times in seconds."""

    hostname: str = ""
    addresses: tuple[str, ...] = ()
    clock: int = 0
    """By how much the host's clock is ahead of the responder's, at least; negative if it is behind."""
    memory: int = 0
    memory_available: int = 0
    swap_on: tuple[str, ...] = ()
    swap_at_boot: tuple[str, ...] = ()
    """The lines of /etc/fstab that turn swap on."""
    kernel_log: tuple[str, ...] | None = ()
    """The warnings and errors of the last ten minutes; None if the log cannot be read."""
    keepalived_ips: tuple[str, ...] = ()
    """The virtual IPs in keepalived's configuration, whichever host has them now."""
    kube_vip_addresses: tuple[str, ...] = ()
    """The addresses or DNS names of a kube-vip that runs on the host, in whatever kind of pod."""

    @property
    def own_addresses(self) -> tuple[str, ...]:
        """Its addresses, without those that every host has."""
        return tuple(
            normalize_host(address)
            for address in self.addresses
            if parse_ip_address(address) and not is_self_address(address)
        )

    @property
    def may_sign(self) -> bool:
        """Whether its clock is good enough to date new certificates."""
        return -BACKDATED_SECONDS <= self.clock <= MAX_SIGNER_AHEAD

    @property
    def clock_difference(self) -> str:
        """How its clock differs from the responder's, as words that follow "is"; "" if the two agree."""
        offset = abs(self.clock)
        if offset <= MAX_CLOCK_SKEW:
            return ""
        amount = duration(offset) if offset < 2 * 86_400 else f"{offset // 86_400} days"
        return f"{amount} {'ahead of' if self.clock > 0 else 'behind'} this machine's"
