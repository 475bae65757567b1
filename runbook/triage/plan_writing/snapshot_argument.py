"""The snapshot named on the command line: on this machine, on the disk of a host of the plan, or in a store."""

import os
import re
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from pathlib import Path
from urllib.parse import quote, unquote

from runbook.base.errors import NextStep, Refused, RepeatCommand, RunbookError, UsageError
from runbook.base.packing import READABLE_FORMATS
from runbook.base.pasting import format_command
from runbook.control_plane.facts.copies.candidates import describe_opened
from runbook.control_plane.facts.records import HostFacts
from runbook.control_plane.facts.records.setup import FileStat
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate, UnreadSource
from runbook.hosts.commands import ssh_command
from runbook.plan.file.locations import check_snapshot_url
from runbook.plan.file.sources import route_through_store, store_file_url
from runbook.plan.recovery_url import with_absolute_times
from runbook.plan.snapshot_url import (
    LATEST,
    OBJECT_STORE_SCHEMES,
    PACKED_SUFFIXES,
    is_store_reference,
    looks_like_store,
)
from runbook.snapshots.etcd_files.format.file_kind import ENCRYPTED, PACKED, unpack_command
from runbook.snapshots.sources.opening.flaws import Flawed, Use
from runbook.snapshots.sources.opening.opener import open_snapshot
from runbook.triage.plan_writing import stored_snapshot
from runbook.triage.plan_writing.surveying import describe_missed_backups, newest_backups

_MEANINGS = {
    PACKED: "the backup may be good, but must be unpacked first",
    ENCRYPTED: "the backup may be good, but must be decrypted first",
}


@dataclass(frozen=True)
class RequestedSnapshot:
    """The ``--snapshot`` argument: a local path, ``node`` and ``path`` of ``host://NODE/path``, a store's ``url``."""

    path: str = ""
    node: str = ""
    url: str = ""
    is_bare: bool = field(default=False, compare=False)
    """Whether it was typed without an option. A store then means all of its data, with the shipped log."""

    def resolve_on_host(self, snapshot: SnapshotCandidate, hosts: Sequence[HostFacts]) -> SnapshotCandidate:
        """Resolve a snapshot on a host's disk by member name. Raises UsageError if the node or its file does not exist.

        If no host answers, the member names are unknown. That is not the argument's fault, so it is not refused.
        """
        if not self.node or all(host.why_silent for host in hosts):
            return snapshot
        rest = self.url.removeprefix(f"host://{self.node}") or self.path
        holder = next((host for host in hosts if self.node in (host.name, host.setup.name, host.place.host)), None)
        holder = holder or next((host for host in hosts if host.is_called(self.node)), None)
        if holder is None:
            names = ", ".join(host.setup.name or host.name for host in hosts if not host.why_silent)
            silent = ", ".join(host.name for host in hosts if host.why_silent)
            urls = [(host, f"host://{host.setup.name or host.name}{rest}") for host in hosts if not host.why_silent]
            raise UsageError(
                f"--snapshot host://{self.node}{rest}: {self.node} is not one of the hosts ({names})"
                f"{f'; these did not answer, so their names are unknown: {silent}' if silent else ''}",
                reference="snapshot-node-unknown",
                facts="no host was changed, and no plan was written",
                meaning="after host://, write the member's name, or the host as given with --host",
                next=tuple(
                    RepeatCommand.changing({"--snapshot": url}, f"if it is on {host.setup.name or host.name}")
                    for host, url in urls
                ),
            )
        if holder.is_api_only:
            raise UsageError(
                f"--snapshot host://{self.node}{rest}: {self.node} has no etcd member",
                reference="snapshot-node-unknown",
                facts="no host was changed, and no plan was written",
                meaning="a plan can take its snapshot from a member's host, but not from an API server's",
                next=(
                    RepeatCommand.changing(
                        {"--snapshot": "FILE"}, "after you have copied the snapshot to this machine"
                    ),
                ),
            )
        name = holder.setup.name or self.node
        if url := self._store_url(holder, f"host://{name}{rest}"):
            return stored_snapshot.look_up(url, hosts, with_log=self.is_bare)
        self._require_file(holder, name, hosts)
        self._require_snapshot(holder, name)
        # `etcdutl snapshot status` does not compare the checksum, and hashing a large file would take too long here
        damage = f"the checksum of {self.path} on {name} is not verified yet: run `runbook preview --check`"
        if holder.named_file.revision is None:
            damage += "; the revision is unknown, because reading it needs etcdutl on the host"
        return SnapshotCandidate(
            f"host://{name}{self.path}", revision=holder.named_file.revision, damage=damage, unread=True
        )

    def _store_url(self, holder: HostFacts, url: str) -> str:
        """Return the URL for a directory or a packed file, whatever its name; "" for a plain file."""
        if self.url:
            return f"{url.rstrip('/')}?{LATEST}" if url.endswith("/") else url
        stat = holder.named_file.stats.get(self.path)
        if stat and stat.kind == "directory" and not check_snapshot_url(f"{url}/"):
            return f"{url}?{LATEST}"
        place, _, name = url.rpartition("/")
        other_kind = holder.named_file.other_kind
        return store_file_url(place, name) if other_kind and other_kind.packed in READABLE_FORMATS else ""

    def _require_file(self, holder: HostFacts, name: str, hosts: Sequence[HostFacts]) -> None:
        """Raise UsageError if the host reports that the path is not a regular file. A missing answer is ignored."""
        stat = holder.named_file.stats.get(self.path)
        if self.path not in holder.named_file.stats or (stat and stat.kind == "regular file"):
            return
        others = newest_backups(hosts)
        candidates = (
            f"possible snapshots on the hosts: {', '.join(others)}"
            if others
            else "no other possible snapshot was found"
        )
        folder = self.path if stat and stat.kind == "directory" else os.path.dirname(self.path)
        list_files = NextStep(ssh_command(holder.place, "ls", "-l", folder), "lists the files")
        raise UsageError(
            f"--snapshot host://{self.node}{self.path}: {_describe_non_file(stat, name, holder.place.host)}",
            reference="snapshot-not-found",
            facts="no host was changed, and no plan was written",
            meaning="; ".join(("there is no snapshot at that path", candidates, *describe_missed_backups(hosts))),
            next=(
                list_files,
                *(RepeatCommand.changing({"--snapshot": url}, "if this is the right one") for url in others),
            ),
        )

    def _require_snapshot(self, holder: HostFacts, name: str) -> None:
        """Raise Refused if the file on the host is not a snapshot. For a packed file, suggest how to unpack it."""
        other_kind = holder.named_file.other_kind
        if other_kind is None:
            return
        steps = [
            NextStep(ssh_command(holder.place, "ls", "-l", os.path.dirname(self.path)), "look for another snapshot")
        ]
        if other_kind.packed:
            command, unpacked = unpack_command(self.path, other_kind.packed)
            url = f"host://{name}{unpacked}" if unpacked else f"host://{name}{os.path.dirname(self.path)}/FILE"
            retry_step = RepeatCommand.changing(
                {"--snapshot": url}, "" if unpacked else "replace FILE with the name of the unpacked file"
            )
            steps = [NextStep(ssh_command(holder.place, *command)), retry_step] if command else [retry_step]
        raise Refused(
            f"--snapshot host://{self.node}{self.path}: {other_kind.saw}. {other_kind.do}",
            reference="snapshot-invalid",
            facts="no host was changed, and no plan was written",
            meaning=_MEANINGS.get(other_kind.reason, "the file is not a snapshot"),
            next=tuple(steps),
        )


def complete_snapshot(
    snapshot: SnapshotCandidate, hosts: Sequence[HostFacts], *, for_triage: bool
) -> SnapshotCandidate:
    """Read another tool's backup. Triage copies none before it needs one. Raises Refused."""
    if snapshot.shared:  # the store was asked before the hosts had answered
        with_log = bool(snapshot.store and snapshot.store.option == "latest")
        snapshot = stored_snapshot.look_up(snapshot.url, hosts, with_log=with_log)
    if for_triage and snapshot.absent:
        return SnapshotCandidate(damage=snapshot.damage, store=snapshot.store, unreadable=snapshot.unreadable)
    is_local = snapshot.url.startswith("file://")
    if snapshot.absent and snapshot.url.startswith(("file://", "host://")) and snapshot.url.endswith(PACKED_SUFFIXES):
        raise Refused(snapshot.damage, reference="snapshot-not-found")
    if not (snapshot.unread and is_store_reference(snapshot.url)) or (for_triage and not is_local):
        return snapshot
    try:
        return stored_snapshot.read_backup(snapshot, hosts)
    except Refused as error:
        if not for_triage:
            raise
        store = snapshot.store and replace(snapshot.store, newest=None)
        return replace(unusable_snapshot(error, snapshot.url), store=store)


def unusable_snapshot(error: RunbookError, word: str) -> SnapshotCandidate:
    """Return what triage goes on with if the ``--snapshot`` with this value cannot be read."""
    why = error.message.removeprefix("--snapshot ")
    flaw = error.flaw if isinstance(error, Flawed) else None
    if error.reference == "snapshot-not-found":
        why += "; check the path, and whether its disk is mounted"
    elif flaw and not flaw.do:
        why += "; name an intact and decrypted copy of it"
    url = word if "://" in word else f"file://{quote(os.path.abspath(os.path.expanduser(word)))}"
    unreadable = UnreadSource(url, why, is_damaged=bool(flaw and flaw.is_damage))
    return SnapshotCandidate(damage=f"the named backup is not used: {why}", unreadable=unreadable)


def _describe_non_file(stat: FileStat | None, name: str, host: str) -> str:
    """Describe what a host has in place of the snapshot."""
    if stat is None:
        return f"{name} ({host}) has no such file"
    if stat.kind == "regular empty file":
        return f"on {name}, the file is empty: the backup failed"
    return f"on {name}, this is not a file but a {stat.kind}"


def parse_snapshot_argument(word: str, *, for_triage: bool = False) -> RequestedSnapshot:
    """Parse ``--snapshot``. Raises UsageError for a value that no plan can hold, or a missing file."""
    return replace(_parse(word, for_triage), is_bare="?" not in word) if word else RequestedSnapshot()


def _parse(word: str, for_triage: bool) -> RequestedSnapshot:
    retry_step = RepeatCommand.changing({"--snapshot": "FILE"}, "replace FILE with the right path or URL")
    if for_triage and (word.startswith("member://") or "until=" in word.partition("?")[2]):
        raise _usage_error(
            word, "has member:// or until=, which triage chooses itself", "name only a snapshot", retry_step
        )
    word = _normalize(word, for_triage)
    is_data_directory = word.startswith("file://") and word.endswith("/")
    if is_store_reference(word) or word.startswith("member://") or is_data_directory:
        if fault := check_snapshot_url(word):
            raise _usage_error(word, fault, "that URL is not allowed in a plan", retry_step)
        on_host = re.match(r"host://([^/]+)", word)
        return RequestedSnapshot(node=on_host[1] if on_host else "", url=word)
    if on_host := re.fullmatch(r"host://([^/]+)(/.*)", word):
        if fault := check_snapshot_url(word):
            raise _usage_error(word, fault, "that name is not allowed in a plan", retry_step)
        return RequestedSnapshot(path=on_host[2], node=on_host[1])
    path = unquote(word.removeprefix("file://")) if word.startswith("file://") else word
    if re.match(r"[A-Za-z][A-Za-z0-9+.-]*://", path):
        fault = check_snapshot_url(word) or "is not a local file"
        meaning = "runbook reads snapshots on this machine, on a node's disk, and in stores"
        raise _usage_error(word, fault, meaning, retry_step)
    return _parse_local_path(word, os.path.abspath(os.path.expanduser(path)), for_triage)


def _normalize(word: str, for_triage: bool) -> str:
    """Write a store, a data directory and a relative time as a plan has them."""
    word = route_through_store(with_absolute_times(word, datetime.now(UTC)), Path.cwd())
    if for_triage and word.startswith("file:///") and not os.path.isdir(f"{unquote(word[7:])}/member"):
        word = word.rstrip("/")  # the slash would make it a data directory
    elif "?" not in word and word.partition("://")[0] in OBJECT_STORE_SCHEMES and looks_like_store(word):
        word = f"{word.rstrip('/')}?{LATEST}"
    place, mark, query = word.partition("?")
    if "://" not in word and ("until=" in query or os.path.isdir(f"{place}/member")):
        slash = "/" if os.path.isdir(place) else ""
        word = f"{Path(place).expanduser().resolve().as_uri()}{slash}{mark}{query}"
    return with_absolute_times(word, datetime.now(UTC))


def _parse_local_path(word: str, path: str, for_triage: bool) -> RequestedSnapshot:
    if os.path.isdir(path) and for_triage:  # a store without a backup, which is a risk
        return RequestedSnapshot(url=f"{Path(path).as_uri()}?{LATEST}")
    if os.path.isdir(path):
        meaning = "name a snapshot, or the directory that has it"
        raise _usage_error(word, "is a directory without backups", meaning, step_to_list_files(path))
    if not os.path.isfile(path):
        meaning = "there is no such file on this machine; no host was searched for it"
        raise _usage_error(word, "does not exist", meaning, step_to_list_files(os.path.dirname(path)))
    if fault := check_snapshot_url(f"file://{quote(path)}"):
        raise _usage_error(word, fault, "that name is not allowed in a plan", step_to_list_files(os.path.dirname(path)))
    return RequestedSnapshot(path)


def step_to_list_files(folder: str) -> str:
    """Return the command that lists a local directory, or its nearest parent that exists."""
    while not os.path.isdir(folder):
        folder = os.path.dirname(folder)
    return NextStep(format_command(t"ls -l {folder}"), "lists the files")


def _usage_error(word: str, fault: str, meaning: str, step: str) -> UsageError:
    how = "use a file on this machine, host://NODE/path, or a store's URL"
    facts = "no host was contacted, and no file was written"
    return UsageError(
        f"--snapshot {word}: it {fault}; {how}",
        reference="snapshot-argument-invalid",
        facts=facts,
        meaning=meaning,
        next=(step,),
    )


def read_snapshot(argument: RequestedSnapshot) -> SnapshotCandidate:
    """Read a local snapshot once, completely. Raises Flawed (exit code 3) if it is unusable.

    For a snapshot in a store, read only the sidecar, if the store answers.
    """
    if argument.url:
        return (
            SnapshotCandidate(argument.url)
            if argument.node
            else stored_snapshot.look_up(argument.url, with_log=argument.is_bare)
        )
    if argument.node or not argument.path:
        return SnapshotCandidate()
    with open_snapshot(Path(argument.path), Use.READ) as opened:
        return replace(describe_opened(opened), url=f"file://{quote(argument.path)}")
