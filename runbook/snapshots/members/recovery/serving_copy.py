"""Copy the database of one serving member, if etcd itself shows that all members have the same data.

Such a copy has every acknowledged write, so no log need be read, and no second database need be fetched.
"""

import contextlib
from collections.abc import Sequence
from typing import IO

from runbook.base.untrusted import ParseError, Untrusted, from_json
from runbook.hosts.programs import etcd
from runbook.hosts.programs.clients import etcdctl
from runbook.hosts.upload import SourceError
from runbook.plan.step import Target
from runbook.snapshots.etcd_files.format.bolt import Database, NotBolt
from runbook.snapshots.members.recovery.disks import HostDisk, in_parallel
from runbook.snapshots.members.recovery.rebuild import open_database
from runbook.snapshots.members.remote_reader import Unreadable

_READ_SECONDS = 4
_HASH_SECONDS = 10
"""etcd takes about 5 s to hash 8 GB that are in memory (etcd-io/etcd#8910)."""


def take(members: Sequence[Target], out: IO[bytes]) -> Database | None:
    """Copy the first member's database to ``out``, and open it.

    Return None if anything is unusual, or if there is no second member to confirm the data. The caller then builds
    the data from all members' logs and databases, which reports the trouble.
    """
    if len(members) < 2:
        return None
    with contextlib.ExitStack() as stack, contextlib.suppress(ParseError, SourceError, Unreadable, NotBolt, OSError):
        targets = {stack.enter_context(contextlib.closing(HostDisk(member))): member for member in members}
        first = next(iter(targets))
        revision = _read_revision(first, targets[first])
        hashes = in_parallel(list(targets), lambda disk: _read_hash(disk, targets[disk], revision))
        if _are_of_same_data(hashes):
            first.copy_database(out)
            database = open_database(out)
            return database if database.revision() >= revision else None
    return None


def _read_revision(disk: HostDisk, member: Target) -> int:
    """Return the cluster's revision. The read needs a quorum, and fails during a CORRUPT alarm. Raises ParseError."""
    answer = disk.ask(etcdctl(member, "get", "health", "--keys-only", "-w", "json", timeout=_READ_SECONDS, early=True))
    return Untrusted(from_json(answer.out, "get"), "get").child("header").number("revision")


def _read_hash(disk: HostDisk, member: Target, revision: int) -> etcd.HashKV:
    """Return the hash of all that a member has up to this revision. Raises ParseError."""
    words = ("endpoint", "hashkv", f"--rev={revision}", "-w", "json")
    answer = disk.ask(etcdctl(member, *words, timeout=_HASH_SECONDS, early=True))
    hashes = etcd.parse_hashkv(answer.out)
    if not (answer.ok and hashes):
        raise ParseError(f"{member.name} has no hash of revision {revision}")
    return hashes[0]


def _are_of_same_data(hashes: Sequence[etcd.HashKV]) -> bool:
    """Return True if different members of one cluster have given the same hash."""
    member_ids = {one.member_id for one in hashes}
    states = {(one.cluster_id, one.compact_revision, one.hash) for one in hashes}
    return len(member_ids) == len(hashes) and len(states) == 1
