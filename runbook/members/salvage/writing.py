"""Write the salvaged keys as a snapshot without any history. Equal disks give equal bytes."""

from __future__ import annotations

import contextlib
import itertools
import json
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import IO

from runbook.etcd_files.format.bolt import Database, NotBolt
from runbook.etcd_files.format.bolt_writer import Pair, write_snapshot
from runbook.etcd_files.format.position import position_of
from runbook.etcd_files.wal.records import MOST, sparse
from runbook.members.recovery.rebuild import UNKNOWN_TTL
from runbook.members.salvage.pages import NAME
from runbook.members.salvage.survivors import Survivors

_EMPTY = (b"alarm", b"auth", b"authRoles", b"authUsers", b"members_removed")
_VERSION = re.compile(rb"3\.\d{1,2}\.0")


def rows(commit: Database, bucket: bytes) -> dict[bytes, bytes]:
    """Return what is readable of a small bucket."""
    found = {}
    with contextlib.suppress(NotBolt):
        for key, value, *_ in commit.newest_first(bucket, MOST):
            found[key] = value
    return found


def write(
    out: IO[bytes],
    found: Survivors,
    changed: Mapping[bytes, bytes],
    ttls: Mapping[int, int],
    commits: Sequence[Database],
) -> int:
    """Return the snapshot's revision. The ``changed`` values get a new one, so that clients notice. Raises OSError."""
    revision = found.revision + 1 if changed else found.revision
    mark, one = NAME.pack(revision, b"_", 0), (1).to_bytes(8, "big")
    meta = {b"consistent_index": one, b"term": one, b"scheduledCompactRev": mark, b"finishedCompactRev": mark}
    members = _members(commits)
    # From 3.6 on, etcd does not start without this key. It then takes the members from its new log.
    meta[b"confState"] = json.dumps({"voters": [int(key, 16) for key in members], "auto_leave": False}).encode()
    leases = {survivor.value.lease for survivor in found.live.values()} - {0}
    small = {
        b"meta": meta | _version(commits, b"meta", b"storageVersion"),
        b"cluster": _version(commits, b"cluster", b"clusterVersion"),
        b"members": members,
        b"lease": {lease.to_bytes(8, "big"): sparse(lease, ttls.get(lease, UNKNOWN_TTL)) for lease in leases},
    }
    buckets = {name: sorted(small.get(name, {}).items(), reverse=True) for name in (*small, *_EMPTY)}
    out.truncate(out.seek(0))
    write_snapshot(out, {b"key": _entries(found, changed, revision), **buckets})
    return revision


def _entries(found: Survivors, changed: Mapping[bytes, bytes], last: int) -> Iterator[Pair]:
    revisions = {key: survivor.revision for key, survivor in found.live.items()} | dict.fromkeys(changed, last)
    if last not in revisions.values():  # etcdutl takes a snapshot's revision from its last entry
        yield NAME.pack(last, b"_", 0) + b"t", sparse(b"runbook-salvage")
    newest_first = sorted(revisions, key=lambda key: (revisions[key], key), reverse=True)
    for revision, group in itertools.groupby(newest_first, revisions.__getitem__):
        for sub, key in reversed(list(enumerate(sorted(group)))):
            stored = sparse(key, revision, revision, 1, changed.get(key, b""))
            if old := found.live.get(key):
                version = old.version + 1 if key in changed else old.version
                value = changed.get(key) or old.value.read()
                stored = sparse(key, old.created, revision, version, value, old.value.lease)
            yield NAME.pack(revision, b"_", sub), stored


def _version(commits: Sequence[Database], bucket: bytes, name: bytes) -> dict[bytes, bytes]:
    found = (rows(commit, bucket).get(name, b"") for commit in commits)
    return next(({name: version} for version in found if _VERSION.fullmatch(version)), {})


def _members(commits: Sequence[Database]) -> dict[bytes, bytes]:
    """A restore replaces them, but the checks compare them with the plan."""
    for commit in commits:
        with contextlib.suppress(NotBolt):
            if members := position_of(commit).members:
                return {
                    b"%x" % id_: json.dumps({"id": id_, "peerURLs": sorted(peer.peer_urls), "name": peer.name}).encode()
                    for id_, peer in members.items()
                }
    return {}
