"""Read the copies of etcd's data directory that the user has named on this machine."""

import contextlib
import os
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from urllib.parse import unquote, urlsplit

from runbook.control_plane.facts.copies.disk_copies import (
    MAX_VERIFIED,
    TOO_MANY_DIRECTORIES,
    CopyOffer,
    verify_directory,
)
from runbook.control_plane.facts.copies.member_data import list_members
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.hosts.programs.identity import Setup
from runbook.snapshots.etcd_files.wal.summary import LogTail
from runbook.snapshots.members.recovery.disks import CopiedDisk
from runbook.snapshots.sources.copies.copy import Copy, CopyKind, CopyState
from runbook.snapshots.sources.foreign.belonging import OTHER_CA, WantedCluster


def offer_directories(urls: Sequence[str], wanted: WantedCluster, setup: Setup, prefix: str) -> Iterator[CopyOffer]:
    """Yield each directory with its log applied, the highest revision first. Raises OSError if there is no room."""
    with contextlib.ExitStack() as stack:
        disks = {}
        for url in urls:
            directory = Path(unquote(urlsplit(url).path))
            if why := _why_not_permitted(directory):
                yield CopyOffer(Copy(url, state=CopyState.UNREAD, unusable=why))
                continue
            disks[url] = disk = stack.enter_context(contextlib.closing(CopiedDisk(directory)))
            disk.cluster_setup = setup
            disk.read_position()
        for number, url in enumerate(sorted(disks, key=lambda url: -disks[url].revision)):
            if number < MAX_VERIFIED:
                yield _offer_directory(url, disks[url], wanted, prefix)
            else:
                yield CopyOffer(Copy(url, state=CopyState.UNREAD, unusable=TOO_MANY_DIRECTORIES))


def _why_not_permitted(directory: Path) -> str:
    """Return why the database or the log in this directory cannot be read; "" if nothing prevents that.

    A copy often keeps etcd's owner and modes. A log that cannot be listed must not be taken for a missing log.
    """
    try:
        for folder in (directory / "member/snap", directory / "member/wal", directory / "wal"):
            with contextlib.suppress(FileNotFoundError, NotADirectoryError):
                for name in os.listdir(folder):
                    if name == "db" or name.endswith(".wal"):
                        (folder / name).open("rb").close()
    except OSError as error:
        return f"{error.filename}: {error.strerror}"
    return ""


def _offer_directory(url: str, disk: CopiedDisk, wanted: WantedCluster, prefix: str) -> CopyOffer:
    copy = verify_directory(url, CopyKind.BACKUP, disk, wanted, prefix)
    if copy.unusable == OTHER_CA:  # as for a file, the hosts may have been built anew
        copy = replace(copy, unusable="", doubt=OTHER_CA)
    if disk.log and disk.log.tail is LogTail.CORRUPT:
        copy = replace(copy, remark=f"its log is damaged, so its last writes may be missing: {disk.log.why}")
    return CopyOffer(copy, SnapshotCandidate(url, members=list_members(disk.position)), disk=disk)
