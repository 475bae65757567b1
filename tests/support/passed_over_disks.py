"""Disks of a cluster in which one member was forced into a new cluster."""

import contextlib
import json
from dataclasses import dataclass

from runbook.base import scratch
from runbook.control_plane.facts.copies.member_data import judge_disks
from runbook.plan.plan import Recovery
from runbook.snapshots.etcd_files.wal import records
from runbook.snapshots.etcd_files.wal.requests import REVOKE
from runbook.snapshots.members.recovery.disks import CopiedDisk
from runbook.snapshots.members.recovery.keyspace import Keyspace
from runbook.snapshots.members.recovery.rebuild import open_database
from runbook.snapshots.members.recovery.sources import build_from_members
from tests.support.snapshot_file import keyspace
from tests.support.wal import CLUSTER, LogFiles, proto, put
from tests.support.written_disks import CONFIG, THREE, url
from tests.unit.triage.sketches import cluster

FORK = 20


@dataclass(frozen=True)
class HostWithDisk:
    """``log`` and ``database`` are their last entries; 0 if they are gone. Every log has the old history."""

    history: str
    log: int = 0
    database: int = 0
    term: int = 2
    removed: tuple[int, ...] = ()
    log_term: int = 2
    """That of the log's entries after the fork."""
    first: int = 1
    """The log's first entry."""
    revoke: int = 0
    """The entry that revokes a lease, and so deletes a key from before the fork."""
    alarm: bool = False
    damaged: bool = False
    """Whether the database lacks a revision."""

    @property
    def writes(self):
        logged = {HostWithDisk("old").key(index) for index in range(4, self.log + 1)}
        return logged | {self.key(index) for index in range(4, self.database + 1)}

    def key(self, index):
        if index == 5:
            return CONFIG
        return f"/{self.history if index > FORK else 'common'}/{index}"

    def write(self, place, node):
        for name in ("snap", "wal"):
            (place / "member" / name).mkdir(parents=True)
        if self.log:
            files = self._begun_log(node)
            for index in range(max(4, self.first), self.log + 1):
                request = (
                    proto((REVOKE, proto((1, 77)))) if index == self.revoke else put(HostWithDisk("old").key(index))
                )
                files.entry(index, self._term_at(index), request)
            files.state(self.log_term, 0, self.log)
            for name, data in files.files.items():
                (place / "member/wal" / name).write_bytes(data + bytes(8192))
        if self.database:
            voters = (voter for voter in THREE if voter not in self.removed)
            members = {b"%x" % one: json.dumps({"id": one, "peerURLs": [url(one)]}).encode() for one in voters}
            keys = [(index - 2, self.key(index).encode(), b"v") for index in range(4, self.database + 1)]
            meta = {b"consistent_index": self.database.to_bytes(8, "big"), b"term": self.term.to_bytes(8, "big")}
            removed = {b"%x" % one: b"removed" for one in self.removed}
            if self.revoke:
                keys[self.revoke - 4] = (self.revoke - 2, self.key(7).encode(), None)
            if self.damaged:
                del keys[6]
            alarms = {proto((1, node), (2, 1)): b""} if self.alarm else {}
            database = keyspace(keys, meta=meta, members=members, members_removed=removed, alarm=alarms)
            (place / "member/snap/db").write_bytes(database)

    def _term_at(self, index):
        return self.log_term if index > FORK else 2

    def _begun_log(self, node):
        if self.first > 1:
            return LogFiles(CLUSTER, node).cut(self.first).snap(self.first - 1, self._term_at(self.first - 1), THREE)
        files = LogFiles(CLUSTER, node).cut().snap(0, 0)
        for voter in THREE:
            files.change(voter, 1, records.ADD_NODE, voter)
        return files


@contextlib.contextmanager
def disks_of(place, hosts):
    with contextlib.ExitStack() as held:
        disks = []
        for node, host in enumerate(hosts, 1):
            host.write(place / f"m{node}", node)
            disks.append(held.enter_context(contextlib.closing(CopiedDisk(place / f"m{node}", f"m{node}"))))
            disks[-1].read_position()
        yield disks


def recover(place, *hosts, member="freshest"):
    with disks_of(place, hosts) as disks, (place / "built.db").open("w+b") as out:
        return build_from_members(disks, Recovery(member=member), out)


def triage(place, *hosts):
    with disks_of(place, hosts) as disks:
        for disk in disks:
            disk.read_log()
        return judge_disks(cluster("killed killed killed"), disks, {}, 0)


LOG, DATABASE, WHOLE, WIPED = (
    HostWithDisk("old", log=25),
    HostWithDisk("old", database=25),
    HostWithDisk("old", 25, 25),
    HostWithDisk("old"),
)
REELECTED = HostWithDisk("old", 25, 25, 3, log_term=3)


def with_lost_writes(place, hosts):
    """Return the members that have a key which the built snapshot lacks."""
    with (place / "built.db").open("rb") as built, scratch.create_file(0) as spool:
        restored = {change.key.decode() for change in Keyspace(open_database(built), spool).newest_first()}
    return {f"m{node}" for node, host in enumerate(hosts, 1) if host.writes - restored}
