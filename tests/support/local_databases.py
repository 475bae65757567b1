"""Read a database of this machine as if it were on a host."""

import contextlib

from runbook.snapshots.members.recovery.byte_sources import CommandSource
from runbook.snapshots.members.recovery.disks import Disk
from tests.support.local_hosts import LocalHosts


def read_database(hosts: LocalHosts, directory: str) -> Disk:
    with contextlib.closing(Disk("m1", CommandSource(hosts, "m1"), f"{directory}/member/snap", "")) as disk:
        disk.read_position()
    return disk
