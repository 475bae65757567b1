"""Everything that the follower asks of a host. All of it only reads."""

import contextlib
import json
import re
import time
from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from typing import IO
from urllib.parse import urlsplit

from runbook.backup import bundling
from runbook.backup.member_choice import describe_host
from runbook.backup.unfinished_run import locked_error, read_holder, require_no_outage
from runbook.base.shell import load
from runbook.base.untrusted import parse_digits
from runbook.control_plane.supervisors.registry import supervisor
from runbook.hosts import remote_command
from runbook.hosts.address import Address
from runbook.hosts.connection import Link
from runbook.hosts.programs import clients
from runbook.plan.sequels import ask_with_sequels
from runbook.plan.step import Command, Result, Target
from runbook.snapshots.members import remote_reader
from runbook.snapshots.members.recovery.disks import HostDisk
from runbook.snapshots.members.remote_reader import Unreadable

STATUS = load(__file__, "member_status", "member.STATUS")
READ = load(__file__, "read_log", "member.READ")
CLOCK = load(__file__, "clock", "member.CLOCK")
STATUS_TIMEOUT = 15.0
"""Seconds for the status, which shows a dead member. Reads get more, because they yield to a busy host."""
_NO_CONNECTION = re.compile(r"connect:errno=111\b|connection refused", re.IGNORECASE)
_OPENSSL_DETAILS = re.compile(r"\w+:error:\w+:[^:]*:[^:]*:([^:]*):\S+:\d+:")
"""A line of OpenSSL's has a thread, a code, a library, a function, the reason, a file and a line."""


@dataclass(frozen=True)
class MemberStatus:
    """A member with a leader. ``applied`` and ``term`` are its newest applied entry's; ``at``: seconds since 1970."""

    cluster_id: str
    revision: int
    applied: int
    term: int
    version: str
    at: float


class FollowedMember:
    """One node, over its own SSH connection. Methods raise Unreadable."""

    def __init__(self, target: Target) -> None:
        self.name = target.name
        self._target = target
        self._link = Link(Address.from_target(target))
        self._wal_dir = _wal_dir_of(target)

    def status(self) -> MemberStatus:
        """Return the status of a member that is fit to be followed."""
        node = self._target.node
        at = time.time()
        if node.has_tls:
            access = (node.paths.etcd_ca, node.paths.etcd_cert, node.paths.etcd_key)
            result = self._run(STATUS, urlsplit(node.client_urls[0]).netloc, *access)
        else:  # openssl speaks no plain HTTP, but such an etcd is a unit, and its host has etcdctl
            command = clients.etcdctl(
                self._target, "endpoint", "status", "-w", "json", timeout=STATUS_TIMEOUT, early=True
            )
            (result,) = self._ask([command])
        try:
            document, _ = json.JSONDecoder().raw_decode(result.out, result.out.index("{"))
            document = document.get("Status", document)
            if not document.get("leader") or document.get("isLearner") or "CORRUPT" in str(document.get("errors")):
                raise Unreadable("etcd has no leader, is a learner, or has the alarm CORRUPT")
            cluster_id = int(document["header"]["cluster_id"])
            revision = int(document["header"]["revision"])
            applied = int(document["raftAppliedIndex"])
            term = int(document["raftTerm"])
            return MemberStatus(f"{cluster_id:x}", revision, applied, term, str(document["version"]), at)
        except ValueError, KeyError, TypeError:
            raise Unreadable(_describe_silence(result)) from None

    def read_clock(self) -> datetime | None:
        """Return the host's time; None if it does not answer."""
        seconds = parse_digits(self._run(CLOCK).out.strip(), 11)
        return datetime.fromtimestamp(seconds, UTC) if seconds else None

    def locate(self) -> None:
        """Learn from etcd's manifest where the data is: a restore into a new directory moves it, and no plan knows.

        Without a readable manifest, the last known directories stay.
        """
        node = self._target.node
        questions = {node.name: [supervisor(self._target).read_config()]}
        (result,) = ask_with_sequels(lambda commands: {node.name: self._ask(commands[node.name])}, questions)[node.name]
        member = supervisor(self._target).parse_config(result).member
        if member and member.data_dir and member.wal_dir is not None:
            paths = replace(node.paths, data_dir=member.data_dir, wal_dir=member.wal_dir)
            self._target = replace(self._target, host=replace(node, paths=paths))
            self._wal_dir = _wal_dir_of(self._target)

    def list_log_files(self) -> list[str]:
        """Return the names of the log's files, oldest first."""
        return sorted(remote_reader.parse_sizes(self._run(remote_reader.LIST_SCRIPT, self._wal_dir), self._wal_dir))

    def read_piece(self, name: str, offset: int, length: int) -> bytes:
        """Return at most ``length`` bytes of a file of the log."""
        result = self._run(READ, f"{self._wal_dir}/{name}", str(offset), str(length))
        return remote_reader.decode_piece(remote_reader.require_output(result, name), name, length)

    def describe(self) -> tuple[str, dict[str, str]]:
        """Return the Kubernetes version and the CAs' fingerprints."""
        return describe_host(self._target, self._ask)

    def read_bundle(self) -> bundling.BundleReading:
        """Read the host's bundle."""
        return bundling.read(self._target)

    def require_unlocked(self) -> None:
        """Raise HostLocked if a run has locked the host."""
        if holder := read_holder(self._target, self._ask):
            raise locked_error(self._target, holder)

    def require_no_outage(self) -> None:
        """Raise HostLocked if a run is part-way through changing the cluster."""
        require_no_outage(self._target, read_holder(self._target, self._ask), self._ask)

    def copy_database(self, out: IO[bytes]) -> None:
        """Copy the member's database to ``out``. Raises Unreadable, SourceError, NotBolt and OSError."""
        with contextlib.closing(HostDisk(self._target)) as disk:
            disk.copy_database(out)

    def close(self) -> None:
        """Drop the connection."""
        self._link.drop()

    def _run(self, script: str, *arguments: str) -> Result:
        timeout = STATUS_TIMEOUT if script in (STATUS, CLOCK) else remote_reader.TIMEOUT
        command = Command(("nice", "sh", "-c", script, "runbook", *arguments), timeout, changes=False)
        return self._ask([command])[0]

    def _ask(self, commands: Sequence[Command]) -> Sequence[Result]:
        return remote_command.ask(self._link, commands)


def _describe_silence(result: Result) -> str:
    """Describe why etcd does not answer.

    The tool's own message is included only if it may show a cause, such as a certificate that etcd refuses.
    """
    if _NO_CONNECTION.search(result.err):
        return "etcd is down"
    cause = _OPENSSL_DETAILS.sub(r"\1", result.tail(2))
    return f"etcd does not answer: {cause}" if cause else "etcd does not answer"


def _wal_dir_of(target: Target) -> str:
    return target.node.paths.wal_dir or f"{target.node.paths.data_dir}/member/wal"
