"""Read the contents of a snapshot from its file: live keys by kind, encryption, members and versions.

Values are never shown; of most, only the first bytes are read.

The file is read directly, in a separate process, because a throwaway etcd on a restored copy needs far more time and
memory. ``benchmarks/reading.py`` compares the two.
"""

import json
import os
from collections import Counter
from collections.abc import Collection, Iterator, Mapping
from dataclasses import asdict, dataclass, field
from difflib import get_close_matches
from pathlib import Path
from typing import Any

from runbook.base.untrusted import load
from runbook.hosts.programs.etcd import ALARMS
from runbook.hosts.programs.host_config import ETCD_PREFIX
from runbook.hosts.programs.identity import Identity
from runbook.snapshots.etcd_files.format import lease_clock
from runbook.snapshots.etcd_files.format.auth_users import roles_by_user
from runbook.snapshots.etcd_files.format.bolt import Database
from runbook.snapshots.etcd_files.format.identity_keys import (
    authorities_of,
    identity_of,
    join_authorities_of,
    kubernetes_version_of,
    prefix_of,
)
from runbook.snapshots.etcd_files.format.tally import Tally, as_text, count_live, kind_path_of

CONTENT_ATTRIBUTES = 4
"""How many leading fields of :func:`file_attributes` concern the content. The last one also changes with owner and
mode."""
_RENAMED_KINDS = {"minions": "nodes", "services/specs": "services", "services/endpoints": "endpoints"}
"""Kinds that have a different name in etcd."""


class FileChanged(ValueError):
    """The file was written to while it was read."""


@dataclass(frozen=True)
class Encrypted:
    """Live values of one kind that are encrypted with one key. ``provider``: ``aescbc``, ``kms v2`` and so on."""

    provider: str
    key: str
    kind: str
    count: int


@dataclass(frozen=True)
class SnapshotMember:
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
    members: tuple[SnapshotMember, ...] = ()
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
    """The keys of all live objects; see :mod:`runbook.snapshots.etcd_files.format.inventory`."""
    deleted: tuple[str, ...] = field(default=(), compare=False, repr=False)
    """Likewise, the keys whose deletion is not yet compacted."""
    compacting: int = field(default=0, compare=False)
    """The revision of the last compaction that has begun."""
    kept: Mapping[str, str] = field(default_factory=dict, compare=False, repr=False)
    """A few values by key; see :mod:`runbook.snapshots.etcd_files.format.tally`."""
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
    outside: tuple[str, ...] = field(default=(), compare=False)
    """The first prefixes of the live keys outside ``prefix``."""
    kubernetes_version: str = field(default="", compare=False)
    """The one in kubeadm-config; "" if it is unknown."""

    @staticmethod
    def from_json(text: str) -> Content:
        """Parse the output of :meth:`json`."""
        value: dict[str, Any] = json.loads(text)
        value["encrypted"] = tuple(Encrypted(**group) for group in value["encrypted"])
        value["members"] = tuple(
            SnapshotMember(
                member["id"], member["name"], tuple(member["peer_urls"]), tuple(member.get("client_urls", ()))
            )
            for member in value["members"]
        )
        value["near"] = {key: tuple(names) for key, names in value["near"].items()}
        value["identity"] = Identity(**value["identity"])
        for name in ("deleted", "created", "removed", "outside"):
            value[name] = tuple(value.get(name, ()))
        lists = ("volumes", "namespaces", "present", "voters", "touched", "unfinished_jobs", "inventory", "authorities")
        for name in (*lists, "alarms", "join_authorities"):
            value[name] = tuple(value[name])
        return Content(**value)

    def json(self) -> str:
        """Return the contents as one line of JSON."""
        return json.dumps(asdict(self))

    @property
    def objects(self) -> int:
        """The number of live Kubernetes objects."""
        return self.keys - self.kinds.get("other", 0)


def kind_of_place(place: str) -> str:
    """Return the kind for a path below ``/registry``: ``pods``, or ``GROUP/certificates``."""
    if place in _RENAMED_KINDS:
        return _RENAMED_KINDS[place]
    group, slash, resource = place.partition("/")
    return f"{resource}.{group}" if slash else group or "other"


def place_of_kind(kind: str) -> str:
    """Return the path below ``/registry`` for a kind, as :func:`kind_of_place` names it."""
    resource, dot, group = kind.partition(".")
    usual_place = f"{group}/{resource}" if dot else resource
    return next((place for place, renamed in _RENAMED_KINDS.items() if renamed == kind), usual_place)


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
    """Read the content of a database that is already open, as :func:`read` does for a path."""
    before = file_attributes(os.fstat(fd))
    content = _content(Database(fd, before[2] - before[2] % 512), frozenset(key.encode() for key in wanted), before)
    if file_attributes(os.fstat(fd))[:CONTENT_ATTRIBUTES] != before[:CONTENT_ATTRIBUTES]:
        raise FileChanged("was changed while it was being read")
    return content


def file_attributes(status: os.stat_result) -> tuple[int, ...]:
    """Return the attributes that change when a file is written to or replaced."""
    return (status.st_dev, status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns)


def _content(database: Database, wanted: frozenset[bytes], before: tuple[int, ...]) -> Content:
    compacted = _read_meta_number(database, b"finishedCompactRev")
    tally = count_live(database, compacted, wanted)
    identity, prefix = identity_of(tally.identifying), prefix_of(tally.identifying)
    if prefix != ETCD_PREFIX:
        tally = count_live(database, compacted, wanted, prefix=f"{prefix}/".encode())
    kinds: Counter[str] = Counter()
    for place, count in tally.count_by_kind_path.items():
        kinds[kind_of_place(as_text(place))] += count
    encrypted = sorted(
        (provider, key_name, kind_of_place(as_text(place)), count)
        for (provider, key_name, place), count in tally.encrypted.items()
    )
    try:
        voters = tuple(
            f"{voter:x}" for voter in load(database.value(b"meta", b"confState", 1 << 16) or b"{}")["voters"]
        )
    except ValueError, KeyError, TypeError:
        voters = ()
    revision = database.last_revision()
    index = database.applied()
    restored_at = tally.bumped_to or (revision - index if index > 1 else 0)  # a restore resets only the index
    return Content(
        revision=revision,
        compacted=compacted,
        keys=sum(kinds.values()),
        kinds=dict(kinds.most_common()),
        volumes=tuple(sorted(tally.volumes)),
        namespaces=tuple(sorted(tally.namespaces)),
        present=tuple(sorted(tally.wanted_keys_found)),
        near=_find_similar_keys(wanted, tally),
        encrypted=tuple(Encrypted(*group) for group in encrypted),
        renewed=lease_clock.agreed_time_since_restore(tally.renewals, restored_at),
        members=tuple(sorted(_read_members(database), key=lambda member: member.name)),
        voters=voters,
        cluster_version=as_text(database.value(b"cluster", b"clusterVersion")),
        storage_version=as_text(database.value(b"meta", b"storageVersion")),
        asks_for_a_login=database.has_auth_enabled(),
        users=roles_by_user(database) if database.has_auth_enabled() else {},
        alarms=_read_alarms(database),
        live_size=tally.live_size,
        identity=identity,
        prefix=prefix,
        authorities=authorities_of(tally.identifying),
        join_authorities=join_authorities_of(tally.identifying),
        kubernetes_version=kubernetes_version_of(tally.identifying),
        lacks=tally.missing_revisions,
        touched=before,
        unfinished_jobs=tuple(sorted(tally.unfinished_jobs)),
        inventory=tuple(tally.inventory),
        deleted=tuple(tally.deleted),
        compacting=database.compacted(),
        controllers=tally.controllers,
        kept=tally.read_kept_values(database),
        created=tuple(tally.created),
        bumped_to=tally.bumped_to,
        index=index,
        term=database.term(),
        removed=tuple(as_text(key) for key, *_ in database.newest_first(b"members_removed")),
        outside=tuple(start.decode(errors="replace") for start in tally.outside),
    )


def _read_alarms(database: Database) -> tuple[str, ...]:
    """Return the kinds of the alarms in the database, sorted.

    Each key in the bucket is an ``AlarmMember``, whose last byte is the kind.
    """
    kinds = {ALARMS.get(int.from_bytes(key[-1:]), "unknown") for key, *_ in database.newest_first(b"alarm")}
    return tuple(sorted(kinds))


def _find_similar_keys(wanted: frozenset[bytes], tally: Tally) -> dict[str, tuple[str, ...]]:
    """Map each wanted key that is not live to the most similar live keys of its kind."""
    near = {}
    for key in sorted({as_text(key) for key in wanted} - set(tally.wanted_keys_found)):
        names = [name for name in tally.keys_of_wanted_kinds if _place_of_text(name) == _place_of_text(key)]
        near[key] = tuple(get_close_matches(key, names, 3))
    return near


def _place_of_text(key: str) -> str:
    return as_text(kind_path_of(key.encode()))


def _read_meta_number(database: Database, name: bytes) -> int:
    """Return a number from the bucket ``meta``, 0 if it is missing. Of a revision, only the main part is returned."""
    return int.from_bytes((database.value(b"meta", name) or b"")[:8], "big")


def _read_members(database: Database) -> Iterator[SnapshotMember]:
    """Yield the current members from the bucket ``members``. Unreadable entries are skipped."""
    for key, head, _, _ in database.newest_first(b"members"):
        try:
            value = load(head)
            peers, clients = (tuple(map(str, urls)) for urls in (value["peerURLs"], value.get("clientURLs") or ()))
            yield SnapshotMember(key.decode("ascii"), str(value.get("name", "")), peers, clients)
        except ValueError, KeyError, TypeError, AttributeError:
            continue
