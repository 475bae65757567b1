"""Members' disks, with logs that are written by hand."""

from dataclasses import replace

from runbook.snapshots.etcd_files.format.position import Peer, Position
from runbook.snapshots.etcd_files.wal import records
from runbook.snapshots.etcd_files.wal.reader import WalReader
from runbook.snapshots.etcd_files.wal.summary import LogTail
from runbook.snapshots.members.recovery.candidate import Candidate
from tests.support.wal import CLUSTER, LogFiles, put

CONFIG = "/registry/configmaps/kube-system/kubeadm-config"
THREE = (1, 2, 3)


class KeptEntries(dict):
    def add(self, entry):
        self[entry.index] = entry.data if entry.kind == records.NORMAL else b""

    def truncate(self, last):
        for index in [index for index in self if index > last]:
            del self[index]

    @property
    def first(self):
        return min(self, default=1)

    @property
    def last(self):
        return max(self, default=0)

    def at(self, index):
        return self.get(index, b"")

    def between(self, after, last):
        return ((index, data) for index, data in self.items() if after < index <= last)


def url(node):
    return f"https://10.0.0.{node}:2380"


def member(node, last, term=2, *, first=1, voters=THREE, history="a", revision=None, then=None, **how):
    """A member with the entries ``first`` to ``last``. Equal ``history`` means equal entries."""
    files = LogFiles(how.get("cluster", CLUSTER), node).cut()
    if first == 1:
        files.snap(0, 0)
        for index, voter in enumerate(voters, 1):
            files.change(index, 1, records.ADD_NODE, voter)
        if how.get("restored"):
            files.snap(len(voters), 1, voters)
    else:
        files.snap(first - 1, 2, voters)
    for index in range(max(first, len(voters) + 1), last + 1):
        key = CONFIG if how.get("configured") and index == 5 else f"/{history}/{index}"
        files.entry(index, term if index == last else 2, put(key))
    files.state(term, 0, how.get("commit", last))
    if then:
        then(files)
    reader = WalReader(sink=(entries := KeptEntries()))
    for name, data in files.files.items():
        reader.begin(name)
        reader.feed(data)
        reader.finish()
    peers = {voter: Peer(frozenset([url(voter)])) for voter in voters}
    database = Position(how.get("applied", last), how.get("applied_term", term), revision or last, 0, peers)
    return Candidate(f"m{node}", reader.log(), entries, database)


def member_without_log(node, **database):
    return Candidate(f"m{node}", None, KeptEntries(), Position(**database), "there is no write-ahead log")


def wiped(last=300, term=9, **how):
    return member(1, last, term, voters=(1,), history="wiped", **how)


def corrupt(candidate):
    return replace(candidate, log=replace(candidate.log, tail=LogTail.CORRUPT))
