"""Pure parsers for the output of etcdctl and etcdutl.

Each returns typed, frozen data, and raises only :class:`ParseError`, with a text for the responder. The formats are
those of etcd 3.5 to 3.7; ``tests/support/samples`` has real output of known versions.
"""

import hashlib
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from runbook.base.untrusted import ParseError, Untrusted, brief, from_json
from runbook.plan.step import Result


@dataclass(frozen=True)
class EndpointStatus:
    """One endpoint of ``etcdctl endpoint status -w json``. ``leader`` is 0 if the member knows none."""

    endpoint: str
    cluster_id: int
    member_id: int
    revision: int
    raft_term: int
    raft_index: int
    version: str
    db_size: int
    is_learner: bool
    leader: int
    errors: tuple[str, ...]
    applied_index: int = 0

    @property
    def alarms(self) -> set[tuple[int, str]]:
        """The cluster's alarms, each with the ID of the member that it concerns; 0 if etcd names none."""
        matches = (re.search(r"(?:memberID:(\d{1,20}) +)?alarm:([A-Z]+)", error) for error in self.errors)
        return {(int(match[1] or 0), match[2]) for match in matches if match}


def parse_endpoint_status(text: str) -> tuple[EndpointStatus, ...]:
    """Parse ``etcdctl endpoint status [--cluster] -w json``.

    Endpoints that do not answer are missing (and the exit code is 1), so the result may be empty.
    """
    return tuple(_parse_status_entry(entry) for entry in _parse_list(text, "endpoint status"))


def _parse_status_entry(entry: Untrusted) -> EndpointStatus:
    status = entry.child("Status")
    header = status.child("header")
    return EndpointStatus(
        endpoint=entry.text("Endpoint"),
        cluster_id=header.number("cluster_id"),
        member_id=header.number("member_id"),
        revision=header.number("revision", 0),
        raft_term=status.number("raftTerm", 0),
        raft_index=status.number("raftIndex", 0),
        version=status.text("version", ""),
        db_size=status.number("dbSize", 0),
        is_learner=status.flag("isLearner"),
        leader=status.number("leader", 0),
        errors=tuple(error.strip() for error in status.texts("errors")),
        applied_index=status.number("raftAppliedIndex", 0),
    )


@dataclass(frozen=True)
class HashKV:
    """One endpoint of ``etcdctl endpoint hashkv -w json``. ``hash_revision`` is None before etcd 3.6."""

    endpoint: str
    cluster_id: int
    member_id: int
    revision: int
    hash: int
    compact_revision: int
    hash_revision: int | None


def parse_hashkv(text: str) -> tuple[HashKV, ...]:
    """Parse ``etcdctl endpoint hashkv --cluster --rev N -w json``. Compaction -1 means never compacted."""
    return tuple(_parse_hash_entry(entry) for entry in _parse_list(text, "endpoint hashkv"))


def _parse_hash_entry(entry: Untrusted) -> HashKV:
    body = entry.child("HashKV")
    header = body.child("header")
    return HashKV(
        endpoint=entry.text("Endpoint"),
        cluster_id=header.number("cluster_id"),
        member_id=header.number("member_id"),
        revision=header.number("revision", 0),
        hash=body.number("hash", 0),
        compact_revision=body.number("compact_revision", 0, signed=True),
        hash_revision=body.number("hash_revision") if "hash_revision" in body else None,
    )


def _parse_list(text: str, subcommand: str) -> list[Untrusted]:
    value = from_json(text, subcommand)
    if value is None:  # Go's nil slice
        return []
    if not isinstance(value, list):
        raise ParseError(f"the output of `etcdctl {subcommand}` is not a list: {brief(text)}")
    return [Untrusted(entry, f"{subcommand}[{index}]") for index, entry in enumerate(value)]


@dataclass(frozen=True)
class Member:
    """One member; ``name`` is "" until it has started for the first time."""

    id: int
    name: str
    peer_urls: tuple[str, ...]
    client_urls: tuple[str, ...]
    is_learner: bool


@dataclass(frozen=True)
class MemberList:
    """The cluster as the member ``member_id`` sees it."""

    cluster_id: int
    member_id: int
    members: tuple[Member, ...]


def parse_member_list(text: str) -> MemberList:
    """Parse ``etcdctl member list -w json``. The command needs a quorum."""
    document = Untrusted(from_json(text, "member list"), "member list")
    return MemberList(
        cluster_id=document.child("header").number("cluster_id"),
        member_id=document.child("header").number("member_id", 0),
        members=tuple(
            Member(
                id=member.number("ID"),
                name=member.text("name", ""),
                peer_urls=member.texts("peerURLs"),
                client_urls=member.texts("clientURLs"),
                is_learner=member.flag("isLearner"),
            )
            for member in document.children("members")
        ),
    )


@dataclass(frozen=True)
class Alarm:
    """One alarm; ``kind`` is etcd's name for it: NOSPACE, CORRUPT."""

    member_id: int
    kind: str


DENIED = re.compile(r"(?:auth|etcdserver): (?:user not found|permission denied|user name |invalid auth token)")
"""How etcd's own authentication refuses a request."""

ALARMS = {0: "NONE", 1: "NOSPACE", 2: "CORRUPT"}  # etcdserverpb.AlarmType


def parse_alarms(text: str) -> tuple[Alarm, ...]:
    """Parse ``etcdctl alarm list -w json``; etcdctl prints the enum as a number."""
    document = Untrusted(from_json(text, "alarm list"), "alarm list")
    document.child("header")
    parsed = []
    for alarm in document.children("alarms"):
        try:
            kind = ALARMS.get(alarm.number("alarm", 0), f"alarm {alarm.number('alarm', 0)}")
        except ParseError:
            kind = alarm.text("alarm")
        parsed.append(Alarm(alarm.number("memberID", 0), kind))
    return tuple(parsed)


@dataclass(frozen=True)
class SnapshotStatus:
    """``etcdutl snapshot status``. Never compare ``total_key`` across versions: 3.5 and 3.6 count differently."""

    hash: int
    revision: int
    total_key: int
    total_size: int
    version: str | None


def parse_snapshot_status(text: str) -> SnapshotStatus:
    """Parse ``etcdutl snapshot status -w json``; only etcd 3.6 has ``version``."""
    document = Untrusted(from_json(text, "snapshot status"), "snapshot status")
    return SnapshotStatus(
        hash=document.number("hash"),
        revision=document.number("revision"),
        total_key=document.number("totalKey"),
        total_size=document.number("totalSize"),
        version=document.text("version", "") or None,
    )


_VERSION = re.compile(r"^(?:etcdctl|etcdutl|etcd) [Vv]ersion: v?(\d{1,9})\.(\d{1,9})\.(\d{1,9})", re.MULTILINE)


def parse_version(text: str) -> tuple[int, int, int]:
    """Parse the version in the output of ``etcdctl version``, ``etcdutl version`` or ``etcd --version``."""
    match = _VERSION.search(text)
    if not match:
        raise ParseError(f"cannot find etcd's version in this output: {brief(repr(text))}")
    return int(match[1]), int(match[2]), int(match[3])


def member_ids(peer_urls: Mapping[str, Iterable[str]], token: str) -> dict[str, int]:
    """Return each member's id by name, for a cluster that was bootstrapped or restored with this token.

    It is the first 8 bytes, big-endian, of SHA-1 over the sorted peer URLs and the token, without separators: etcd's
    ``server/etcdserver/api/membership/member.go``, computeMemberId.
    """
    return {name: _short_sha1("".join([*sorted(urls), token]).encode()) for name, urls in peer_urls.items()}


def cluster_id(ids: Iterable[int]) -> int:
    """Return the cluster's id: the same hash of the sorted member ids, 8 big-endian bytes (``cluster.go``, genID)."""
    return _short_sha1(b"".join(member_id.to_bytes(8, "big") for member_id in sorted(ids)))


def _short_sha1(data: bytes) -> int:
    return int.from_bytes(hashlib.sha1(data, usedforsecurity=False).digest()[:8], "big")


def answering_endpoints(result: Result) -> tuple[EndpointStatus, ...]:
    """Return the endpoints that answered; none if the output cannot be read."""
    try:
        return parse_endpoint_status(result.out) if result.out.strip() else ()
    except ParseError:
        return ()
