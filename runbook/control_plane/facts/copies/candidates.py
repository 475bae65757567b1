"""Describe a snapshot as a source for a plan, and open such a source."""

import contextlib
from collections.abc import Sequence
from pathlib import Path
from typing import IO
from urllib.parse import unquote, urlsplit

from runbook.base import scratch
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.hosts.programs.identity import EMPTY, NOT_KUBERNETES
from runbook.hosts.programs.member_database import StoredMember
from runbook.plan.snapshot_url import is_store_reference
from runbook.snapshots.members.recovery.disks import Disk, HostDisk
from runbook.snapshots.sources.download import UNAVAILABLE, open_stored
from runbook.snapshots.sources.opening import held_copy
from runbook.snapshots.sources.opening.opener import OpenedSnapshot
from runbook.snapshots.stores.sidecar import Sidecar


def describe_sidecar(url: str, sidecar: Sidecar, *, is_latest: bool = False) -> SnapshotCandidate:
    """Describe a snapshot of runbook. The latest snapshot changes, so a plan must not pin it."""
    hints = [f"currently this is {sidecar.name}, from the cluster {sidecar.cluster}"] if is_latest else []
    if keys := sidecar.stored.recipients:
        hints.append(f"encrypted for {', '.join(keys)}: to decrypt it, set identityFile or RUNBOOK_AGE_IDENTITY")
    return SnapshotCandidate(
        url,
        "" if is_latest else sidecar.sha256,
        sidecar.revision,
        hints=tuple(hints),
        marked_empty=sidecar.suspect in (EMPTY, NOT_KUBERNETES),
        size=sidecar.size,
        recipients=keys,
    )


def describe_opened(opened: OpenedSnapshot, doubts: Sequence[str] = ()) -> SnapshotCandidate:
    """Return the source that names exactly this backup."""
    facts = opened.facts
    warnings = [*doubts, *opened.warnings()]
    members = tuple(
        StoredMember(member.name, member.peer_urls, member.client_urls) for member in reversed(opened.content.members)
    )
    hints = ("sha256 is that of the unpacked snapshot",) if opened.unpacked.packing else ()
    return SnapshotCandidate(
        opened.url,
        facts.sha256,
        facts.revision,
        not facts.has_trailer,
        members,
        "; ".join(warnings),
        hints,
        size=facts.size,
    )


def open_plain_file(
    snapshot: SnapshotCandidate, disks: Sequence[Disk], stack: contextlib.ExitStack
) -> IO[bytes] | None:
    """Open the snapshot; None if it cannot be read yet, for example because only the plan will name its key."""
    if copy := held_copy.reopen(snapshot.url):
        return stack.enter_context(copy)
    parts = urlsplit(snapshot.url)
    if is_store_reference(snapshot.url):
        with contextlib.suppress(*UNAVAILABLE):  # a known revision shows that the store answers
            return stack.enter_context(open_stored(snapshot.url)) if snapshot.revision else None
        return None
    if parts.query or parts.path.endswith("/"):
        return None
    if parts.scheme == "file":
        return stack.enter_context(Path(unquote(parts.path)).open("rb"))
    disk = next((disk for disk in disks if disk.name == parts.netloc), None)
    if parts.scheme == "host" and isinstance(disk, HostDisk):
        copy = stack.enter_context(scratch.create_file(0))
        disk.download(parts.path, copy)
        return copy
    return None
