"""Read the contents of a snapshot from its file: live keys by kind, encryption, members and versions.

Values are never shown; of most, only the first bytes are read.

The file is read directly, in a separate process, because a throwaway etcd on a restored copy needs far more time and
memory. ``tests/bench/reading.py`` compares the two.
"""

from __future__ import annotations

import json
import os
from collections import Counter
from collections.abc import Collection, Iterator, Mapping
from dataclasses import asdict, dataclass, field
from difflib import get_close_matches
from pathlib import Path
from typing import Any

from runbook.base.untrusted import load
from runbook.cluster.etcd import ALARMS
from runbook.cluster.host_config import ETCD_PREFIX
from runbook.cluster.identity import Identity
from runbook.etcd_files.format import lease_clock
from runbook.etcd_files.format.auth_users import roles_by_user
from runbook.etcd_files.format.bolt import Database
from runbook.etcd_files.format.identity_keys import authorities_of, identity_of, join_authorities_of, prefix_of
from runbook.etcd_files.format.tally import Tally, count_live, place_of, plain

WRITTEN = 4
"""How many leading fields of :func:`touched` concern the content. The last one also changes with owner and mode."""
_FORMER = {"minions": "nodes", "services/specs": "services", "services/endpoints": "endpoints"}
"""Kinds that have a different name in etcd."""


class Changed(ValueError):
    """The file was written to while it was read."""


@dataclass(frozen=True)
class Encrypted:
    """Live values of one kind that are encrypted with one key. ``provider``: ``aescbc``, ``kms v2`` and so on."""

    provider: str
    key: str
    kind: str
    count: int


@dataclass(frozen=True)
class Member:
    """A member of the cluster at the time of the snapshot; ``id`` is the member ID in hex."""

    id: str
    name: str
    peer_urls: tuple[str, ...]
    client_urls: tuple[str, ...] = field(default=(), compare=False)


@dataclass(frozen=True)
class Content:
    """The contents of a snapshot, without the values of nearly all keys.

    ``kinds`` counts
    live objects by kind, such as ``pods`` or ``certificates.cert-manager.io``; ``other`` counts keys that are not
    objects. ``compacted`` is the revision of the last compaction. ``renewed`` is when the Leases were last renewed, in
    seconds since 1970, or 0 if unknown. ``storage_version`` is "" before etcd 3.6. ``cluster_version`` is the lowest of
    all members, major and minor. ``present`` are the wanted keys that are live. ``near`` maps each wanted key that is
    not live to live keys of the same kind with a similar name. The cluster ID is not in a snapshot, only in the WAL.
    """

    revision: int
    compacted: int
    keys: int
    kinds: Mapping[str, int]
    volumes: tuple[str, ...] = ()
    namespaces: tuple[str, ...] = ()
    present: tuple[str, ...] = ()
    near: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    encrypted: tuple[Encrypted, ...] = ()
    renewed: float = 0.0
    members: tuple[Member, ...] = ()
    voters: tuple[str, ...] = ()
    cluster_version: str = ""
    storage_version: str = ""
    asks_for_a_login: bool = False
    users: Mapping[str, list[str]] = field(default_factory=dict)
    """The roles of each user, if etcd's authentication is enabled."""
    alarms: tuple[str, ...] = ()
    """The kinds of the active alarms."""
    live_size: int = field(default=0, compare=False)
    """About how many bytes the database has without its history, once it is defragmented."""
    identity: Identity = field(default_factory=Identity)
    lacks: str = ""
    """The newest revisions above the compaction that are missing, in words; "" if none is."""
    touched: tuple[int, ...] = ()
    """Device, inode, size and times (in nanoseconds) of the file; for a fetched snapshot, of the file on its host."""
    unfinished_jobs: tuple[str, ...] = ()
    """The keys of the Jobs that have not ended, or that are encrypted."""
    inventory: tuple[str, ...] = field(default=(), compare=False, repr=False)
    """The keys of all live objects; see :mod:`runbook.etcd_files.format.inventory`."""
    deleted: tuple[str, ...] = field(default=(), compare=False, repr=False)
    """Likewise, the keys whose deletion is not yet compacted."""
    compacting: int = field(default=0, compare=False)
    """The revision of the last compaction that has begun."""
    kept: Mapping[str, str] = field(default_factory=dict, compare=False, repr=False)
    """A few values by key; see :mod:`runbook.etcd_files.format.tally`."""
    controllers: Mapping[str, str] = field(default_factory=dict, repr=False)
    """The GitOps controllers and autoscalers that have replicas: the name of the tool, by NAMESPACE/NAME."""
    authorities: tuple[str, ...] = field(default=(), repr=False)
    """The CAs that the cluster's API servers trust, in PEM."""
    join_authorities: tuple[str, ...] = field(default=(), repr=False)
    """The CAs that cluster-info tells a joining node to trust."""
    prefix: str = ETCD_PREFIX
    """The cluster's ``--etcd-prefix``. All keys in the other fields have ``/registry`` in its place."""
    created: tuple[str, ...] = field(default=(), compare=False, repr=False)
    """Like ``inventory``, with the revisions that have created the objects which were changed since."""
    bumped_to: int = field(default=0, compare=False)
    """The revision at which the last restore with a bump has begun; 0 without one."""
    index: int = field(default=0, compare=False)
    term: int = field(default=0, compare=False)
    """Both are of the last Raft entry; 0 if unknown."""
    removed: tuple[str, ...] = field(default=(), compare=False)
    """The IDs of former members."""

    @staticmethod
    def from_json(text: str) -> Content:
        """Parse the output of :meth:`json`."""
        value: dict[str, Any] = json.loads(text)
        value["encrypted"] = tuple(Encrypted(**e) for e in value["encrypted"])
        value["members"] = tuple(
            Member(m["id"], m["name"], tuple(m["peer_urls"]), tuple(m.get("client_urls", ()))) for m in value["members"]
        )
        value["near"] = {key: tuple(names) for key, names in value["near"].items()}
        value["identity"] = Identity(**value["identity"])
        for name in ("deleted", "created", "removed"):
            value[name] = tuple(value.get(name, ()))
        lists = ("volumes", "namespaces", "present", "voters", "touched", "unfinished_jobs", "inventory", "authorities")
        return Content(**value | {name: tuple(value[name]) for name in (*lists, "alarms", "join_authorities")})

    def json(self) -> str:
        """Return the contents as one line of JSON."""
        return json.dumps(asdict(self))

    @property
    def objects(self) -> int:
        """The number of live Kubernetes objects."""
        return self.keys - self.kinds.get("other", 0)


def named(place: str) -> str:
    """Return the kind for a path below ``/registry``: ``pods``, or ``GROUP/certificates``."""
    if place in _FORMER:
        return _FORMER[place]
    group, slash, resource = place.partition("/")
    return f"{resource}.{group}" if slash else group or "other"


def read(path: Path, wanted: Collection[str] = ()) -> Content:
    """Read a snapshot; ``wanted`` are etcd keys to look for.

    Raises:
        NotBolt: the file is damaged or not an etcd database.
        Changed: the file was written to meanwhile.
        OSError: the file cannot be read.
    """
    fd = os.open(path, os.O_RDONLY | os.O_CLOEXEC | os.O_NONBLOCK)
    try:
        return read_open(fd, wanted)
    finally:
        os.close(fd)


def read_open(fd: int, wanted: Collection[str] = ()) -> Content:
    """Like :func:`read`, for a file that is already open."""
    before = touched(os.fstat(fd))
    content = _content(Database(fd, before[2] - before[2] % 512), frozenset(w.encode() for w in wanted), before)
    if touched(os.fstat(fd))[:WRITTEN] != before[:WRITTEN]:
        raise Changed("was changed while it was being read")
    return content


def touched(seen: os.stat_result) -> tuple[int, ...]:
    """Return the attributes that change when a file is written to or replaced."""
    return (seen.st_dev, seen.st_ino, seen.st_size, seen.st_mtime_ns, seen.st_ctime_ns)


def _content(database: Database, wanted: frozenset[bytes], before: tuple[int, ...]) -> Content:
    compacted = _number(database, b"finishedCompactRev")
    found = count_live(database, compacted, wanted)
    identity, prefix = identity_of(found.identifying), prefix_of(found.identifying)
    if prefix != ETCD_PREFIX:
        found = count_live(database, compacted, wanted, prefix=f"{prefix}/".encode())
    kinds: Counter[str] = Counter()
    for place, count in found.places.items():
        kinds[named(plain(place))] += count
    encrypted = sorted((p, k, named(plain(place)), n) for (p, k, place), n in found.encrypted.items())
    try:
        voters = tuple(f"{v:x}" for v in load(database.value(b"meta", b"confState", 1 << 16) or b"{}")["voters"])
    except (ValueError, KeyError, TypeError):
        voters = ()
    revision = database.last_revision()
    index = database.applied()
    restored_at = found.bumped_to or (revision - index if index > 1 else 0)  # a restore resets only the index
    return Content(
        revision=revision,
        compacted=compacted,
        keys=sum(kinds.values()),
        kinds=dict(kinds.most_common()),
        volumes=tuple(sorted(found.volumes)),
        namespaces=tuple(sorted(found.namespaces)),
        present=tuple(sorted(found.present)),
        near=_near(wanted, found),
        encrypted=tuple(Encrypted(*e) for e in encrypted),
        renewed=lease_clock.since_restore(found.renewals, restored_at),
        members=tuple(sorted(_members(database), key=lambda m: m.name)),
        voters=voters,
        cluster_version=plain(database.value(b"cluster", b"clusterVersion")),
        storage_version=plain(database.value(b"meta", b"storageVersion")),
        asks_for_a_login=database.asks_for_a_login(),
        users=roles_by_user(database) if database.asks_for_a_login() else {},
        alarms=_alarms(database),
        live_size=found.live_size,
        identity=identity,
        prefix=prefix,
        authorities=authorities_of(found.identifying),
        join_authorities=join_authorities_of(found.identifying),
        lacks=found.lacks,
        touched=before,
        unfinished_jobs=tuple(sorted(found.unfinished_jobs)),
        inventory=tuple(found.inventory),
        deleted=tuple(found.deleted),
        compacting=database.compacted(),
        controllers=found.controllers,
        kept=found.kept(database),
        created=tuple(found.created),
        bumped_to=found.bumped_to,
        index=index,
        term=database.term(),
        removed=tuple(plain(key) for key, *_ in database.newest_first(b"members_removed")),
    )


def _alarms(database: Database) -> tuple[str, ...]:
    """Each key is an ``AlarmMember``, whose last byte is the kind."""
    kinds = {ALARMS.get(int.from_bytes(key[-1:]), "unknown") for key, *_ in database.newest_first(b"alarm")}
    return tuple(sorted(kinds))


def _near(wanted: frozenset[bytes], found: Tally) -> dict[str, tuple[str, ...]]:
    """Map each wanted key that is not live to the most similar live keys of its kind."""
    near = {}
    for key in sorted({plain(key) for key in wanted} - set(found.present)):
        names = [name for name in found.alike if _kind(name) == _kind(key)]
        near[key] = tuple(get_close_matches(key, names, 3))
    return near


def _kind(key: str) -> str:
    return plain(place_of(key.encode()))


def _number(database: Database, name: bytes) -> int:
    """Return a number from the bucket ``meta``, 0 if it is missing. Of a revision, only the main part is returned."""
    return int.from_bytes((database.value(b"meta", name) or b"")[:8], "big")


def _members(database: Database) -> Iterator[Member]:
    """Yield the current members from the bucket ``members``. Unreadable entries are skipped."""
    for key, head, _, _ in database.newest_first(b"members"):
        try:
            value = load(head)
            peers, clients = (tuple(map(str, urls)) for urls in (value["peerURLs"], value.get("clientURLs") or ()))
            yield Member(key.decode("ascii"), str(value.get("name", "")), peers, clients)
        except (ValueError, KeyError, TypeError, AttributeError):
            continue
