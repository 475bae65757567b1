"""Find out whether a member's data directory is really where its data is.

It is not if its disk is not mounted, if etcd's container does not get it, or if the running etcd has another one open.
The data then looks lost or empty although it may be whole, and new data would land in the wrong place.
"""

import re
from dataclasses import dataclass, replace

from runbook.base.shell import Script, load
from runbook.base.text import printable
from runbook.base.untrusted import parse_digits
from runbook.hosts.programs import mounts, repair_files
from runbook.hosts.programs.commands import script
from runbook.hosts.programs.host_config import MemberConfig
from runbook.hosts.programs.mounts import UnmountedDisk
from runbook.plan.network_address import host_and_port
from runbook.plan.plan import Node
from runbook.plan.step import Command, Result

OPEN_DATABASES = load(__file__, "open_databases")
LOOK = Script("data_location.LOOK", mounts.FUNCTIONS + OPEN_DATABASES + load(__file__, "data_location"))
_PEER_PORT = 2380


@dataclass(frozen=True)
class OpenDatabase:
    """The running etcd's database: its link in /proc, and its path as that process sees it."""

    link: str
    path: str
    bytes_to_save: int = 0
    """The size of etcd's open files, if the database would end with the process; else 0."""
    free_bytes: int = 0
    """The room for them beside the data directory."""

    def __str__(self) -> str:
        return f"the running etcd has {self.path} open, which is not the file that its data directory has"


@dataclass(frozen=True)
class DataLocation:
    """What speaks against the data directory. ``unmounted`` is in the order in which the disks must be mounted."""

    unmounted: tuple[UnmountedDisk, ...] = ()
    running_on: OpenDatabase | None = None
    off_volume: str = ""
    """The flag, with its value, that names a directory inside etcd's container."""
    has_database: bool = False
    unknown: str = ""
    """Why the host could not be examined."""


def location_question(node: Node) -> Command:
    """Return the read-only question to a member's host."""
    address = host_and_port(node.peer_urls[0], _PEER_PORT) if node.peer_urls else None
    port = address[1] if address else _PEER_PORT
    return script(LOOK, node.paths.data_dir, repair_files.wal_directory(node), str(port), timeout=30, changes=False)


def parse_location(result: Result, member: MemberConfig | None = None) -> DataLocation:
    """Parse the answer to :func:`location_question`. Only with etcd's settings is ``off_volume`` known."""
    if not result.ok:
        return DataLocation(unknown=printable(result.tail(1)) or "the answer is incomplete")
    other_database = None
    uses_data_directory = False
    has_database = False
    for line in result.out.splitlines():
        match [printable(word) for word in line.split("\t")]:
            case ["open", _, _, "same"]:
                uses_data_directory = True
            case ["open", link, path, "other"] if re.fullmatch(r"/proc/\d+/fd/\d+", link):
                other_database = OpenDatabase(link, path)
            case ["only", size, blocks, block_size] if other_database:
                size_bytes, block_count, block_bytes = (
                    parse_digits(word, 20) or 0 for word in (size, blocks, block_size)
                )
                other_database = replace(other_database, bytes_to_save=size_bytes, free_bytes=block_count * block_bytes)
            case ["database"]:
                has_database = True
    off_volume = _find_flag_off_volume(member, uses_data_directory) if member else ""
    return DataLocation(
        mounts.parse_unmounted(result), None if uses_data_directory else other_database, off_volume, has_database
    )


def _find_flag_off_volume(member: MemberConfig, uses_data_directory: bool) -> str:
    if member.unit or member.unclear:
        return ""
    if member.data_dir is None and not uses_data_directory:
        return f"--data-dir={member.flag('data-dir', f'{member.name}.etcd')}"
    return f"--wal-dir={member.flag('wal-dir')}" if member.wal_dir is None else ""
