"""``file://``: a directory on this machine, or one mounted here (NFS).

The directory must exist: if a mount is missing, the directory must not be created on the disk below it.
"""

import contextlib
import errno
import fcntl
import os
import re
import secrets
import stat
from collections.abc import Iterable, Iterator
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from urllib.parse import quote

from runbook.base.files import flush_to_disk, sync, write_all
from runbook.base.pasting import format_command
from runbook.hosts.programs import mounts
from runbook.plan.plan import Paths
from runbook.snapshots.stores.base import (
    FULL,
    MAX_LISTED_FILES,
    NO_DIRECTORY,
    SEARCH_DEPTH,
    TWO_DIGITS,
    AlreadyThere,
    NotThere,
    Store,
    StoreEntry,
    StoreTrouble,
    require_inside_store,
)

_PIECE_BYTES = 1 << 20
_PARTIAL_FILE = re.compile(r"\.(?P<name>.+)\.[0-9a-f]{8}\.part")
"""A file that is being written. Its writer holds a lock on it, so if the file can be locked, the writer is dead."""


class LocalStore(Store):
    """The files in one directory."""

    machine = "this machine"

    def __init__(self, path: Path) -> None:
        """Create the store for the directory ``path``, which must be absolute."""
        self.path = path
        self.url = f"file://{quote(str(path))}"

    def require_writable(self) -> None:
        """Check that the store can be written to, with a trial write under names that no list shows.

        For root, a check of permissions is not enough.
        """
        self._remove_leftovers()
        with self._translating_errors("write into"):
            part, fd = self._create_temporary("trial")
        linked = part.with_name(f".trial.{secrets.token_hex(4)}.part")
        try:
            with self._translating_errors("write into"):
                # Random, because a full disk with compression still has room for zeros.
                write_all(fd, os.urandom(_PIECE_BYTES))
                flush_to_disk(fd)
                self._link(part, linked)
        finally:
            for name in (linked, part):
                with contextlib.suppress(OSError):
                    name.unlink()
            os.close(fd)

    def entries(self) -> list[StoreEntry]:
        """Return regular files only, without those that are still being written."""
        entries = []
        with self._translating_errors("list"), os.scandir(self.path) as directory:
            for entry in directory:
                with contextlib.suppress(FileNotFoundError):  # removed in the meantime
                    status = entry.stat(follow_symlinks=False)
                    if stat.S_ISREG(status.st_mode) and not _PARTIAL_FILE.fullmatch(entry.name):
                        entries.append(
                            StoreEntry(entry.name, status.st_size, datetime.fromtimestamp(status.st_mtime, UTC))
                        )
        return sorted(entries, key=lambda entry: entry.name)

    def tree(self) -> list[StoreEntry]:
        """List the store's files, including those in its folders.

        A dated folder that cannot be listed is an error, because it may have the newest backup.
        """
        return [
            replace(entry, name=f"{prefix}{entry.name}") for prefix, files in self._walk().items() for entry in files
        ]

    def unfollowed_links(self) -> list[str]:
        """Return the symbolic links that may hide files from :meth:`tree`.

        No link is followed, but a link to a file or folder that is searched anyway hides nothing, and is left out.
        """
        folders = self._walk(strictly=False)
        root = Path(os.path.realpath(self.path))
        files = [prefix + entry.name for prefix, entries in folders.items() for entry in entries]
        searched = {root / name for name in (*folders, *files)}
        unfollowed = []
        for prefix in folders:
            with self._translating_errors("list"), os.scandir(self.path / prefix) as directory:
                links = [link for link in directory if link.is_symlink()]
            unfollowed += [f"{prefix}{link.name}" for link in links if Path(os.path.realpath(link)) not in searched]
        return unfollowed

    def untrusted_owner(self, name: str, *, of_log: bool = False) -> str:
        """Return the user ID of the file's owner, or "" if that owner is trusted.

        The owner of etcd's data directory is among the trusted users, because this machine may be a member's host.
        """
        with self._translating_errors(f"read the owner of {name} in"):
            files = self.path.glob(f"{name}.*.log") if of_log else [self.path / require_inside_store(name)]
            owners = {file.stat().st_uid for file in files}
            trusted = {0, os.geteuid(), self.path.stat().st_uid}
        with contextlib.suppress(OSError):
            trusted.add(Path(Paths().data_dir).stat().st_uid)
        strangers = {str(owner) for owner in owners - trusted} - {os.environ.get("SUDO_UID", "")}
        return min(strangers, default="")

    def _walk(self, *, strictly: bool = True) -> dict[str, list[StoreEntry]]:
        """Return the files of this directory and of its folders, each after their prefix."""
        by_prefix = {}
        unlisted = []
        count = 0
        waiting = [""]
        for prefix in waiting:
            folder = LocalStore(self.path / prefix) if prefix else self
            if prefix.count("/") >= SEARCH_DEPTH or count > MAX_LISTED_FILES:
                unlisted.append(prefix)
                continue
            try:
                by_prefix[prefix] = folder.entries()
                waiting += [f"{prefix}{name}/" for name in sorted(folder.folders()) if not name.startswith(".")]
            except StoreTrouble:
                if strictly and all(map(TWO_DIGITS.search, prefix.split("/")[:-1])):
                    raise
                unlisted.append(prefix)
            count += 1 + len(by_prefix.get(prefix, ()))
        self.unlisted = tuple(prefix.removesuffix("/") for prefix in unlisted)
        return by_prefix

    def folders(self) -> list[str]:
        """Return the names of the folders directly in the store. A link to a folder does not count."""
        with self._translating_errors("list"), os.scandir(self.path) as directory:
            return [entry.name for entry in directory if entry.is_dir(follow_symlinks=False)]

    def read(self, name: str) -> Iterator[bytes]:
        """Read a file from beginning to end. Links are not followed."""
        with self._translating_errors(f"read {name} in"):
            try:
                fd = os.open(self.path / require_inside_store(name), os.O_RDONLY | os.O_CLOEXEC | os.O_NOFOLLOW)
            except FileNotFoundError:
                raise NotThere(
                    f"{self.url} has no {name}", f"list its snapshots: {self.command_line('list')}"
                ) from None
            with os.fdopen(fd, "rb", buffering=0) as file:
                while piece := file.read(_PIECE_BYTES):
                    yield piece

    def write(self, name: str, pieces: Iterable[bytes], *, overwrite: bool = False) -> None:
        """Write and sync a temporary file, then give it its name. The next write removes leftovers of a crash."""
        self._path_of(name)
        self._remove_leftovers()
        with self._translating_errors(f"write {name} into"):
            part, fd = self._create_temporary(name)
        try:
            for piece in pieces:
                with self._translating_errors(f"write {name} into"):
                    write_all(fd, piece)
            with self._translating_errors(f"write {name} into"):
                flush_to_disk(fd)
                self._give_name(part, name, overwrite=overwrite)
        finally:
            with contextlib.suppress(OSError):
                part.unlink()
            os.close(fd)

    def remove(self, name: str) -> None:
        """Remove a file, without waiting for the disk. If a power cut brings it back, the next prune removes it."""
        with self._translating_errors(f"remove {name} from"):
            try:
                os.unlink(self._path_of(name))
            except FileNotFoundError:
                self.path.stat()  # a missing file is no error, but a missing store is

    def _find_unmounted(self, script: str) -> tuple[mounts.UnmountedDisk, ...]:
        return mounts.find_unmounted_locally(script, str(self.path))

    def _create_temporary(self, name: str) -> tuple[Path, int]:
        """Create a temporary file and lock it. Start again if another writer removed the file before it was locked."""
        while True:
            part = self.path / f".{name}.{secrets.token_hex(4)}.part"
            fd = os.open(part, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC | os.O_NOFOLLOW, 0o600)
            try:
                fcntl.flock(fd, fcntl.LOCK_EX)
                if os.fstat(fd).st_nlink:
                    return part, fd
            except BaseException:
                os.close(fd)
                raise
            os.close(fd)

    def _path_of(self, name: str) -> Path:
        if "/" in name or name in ("", ".", ".."):
            raise ValueError(f"{name!r} is not a valid file name in a store")
        return self.path / name

    def _give_name(self, part: Path, name: str, *, overwrite: bool) -> None:
        destination = self._path_of(name)
        if overwrite:
            os.replace(part, destination)
        else:
            try:
                self._link(part, destination)
            except FileExistsError:
                raise AlreadyThere(
                    f"{self.url} already has {name}",
                    "nothing was overwritten; remove that file, or try again in a second",
                ) from None
        sync(self.path)

    def _link(self, part: Path, destination: Path) -> None:
        """Add a second name. Unlike a rename, a link never replaces an existing file."""
        try:
            os.link(part, destination)
        except OSError as error:
            if error.errno not in (errno.EPERM, errno.EOPNOTSUPP, errno.ENOSYS):
                raise
            raise StoreTrouble(
                f"cannot write into {self.url}: its file system does not support hard links",
                f"use a directory on ext4, xfs or NFS; to see the file system: {format_command(t'df -T {self.path}')}",
            ) from error

    def _remove_leftovers(self) -> None:
        """Remove the temporary files of killed writers."""
        with self._translating_errors("list"), os.scandir(self.path) as directory:
            leftovers = [entry.name for entry in directory if _PARTIAL_FILE.fullmatch(entry.name)]
        for name in leftovers:
            with contextlib.suppress(OSError):
                fd = os.open(self.path / name, os.O_WRONLY | os.O_CLOEXEC | os.O_NOFOLLOW)
                try:
                    fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
                    os.unlink(self.path / name)
                finally:
                    os.close(fd)

    @contextlib.contextmanager
    def _translating_errors(self, action: str) -> Iterator[None]:
        """Turn an error of the disk into StoreTrouble."""
        try:
            yield
        except OSError as error:
            reason = {PermissionError: "denied", FileNotFoundError: NO_DIRECTORY}.get(type(error), "")
            if error.errno in (errno.ENOSPC, errno.EDQUOT):
                reason = FULL
            failure = f"cannot {action} {self.url}: {error.strerror or error}"
            if reason == NO_DIRECTORY and (disks := self._find_unmounted(mounts.ABOVE_SCRIPT)):
                raise StoreTrouble("; ".join((failure, *map(str, disks))), "mount the disk", reason) from error
            raise StoreTrouble(failure, self._advice_for(error), reason) from error

    def _advice_for(self, error: OSError) -> str:
        match error.errno:
            case errno.ENOENT | errno.ENOTDIR:
                return f"create the directory or mount it; to check: {format_command(t'ls -ld {self.path}')}"
            case errno.ENOSPC | errno.EDQUOT:
                return f"free some space in {self.path} (df -h), or lower spec.keep or spec.follow.keep"
            case errno.EACCES | errno.EPERM | errno.EROFS:
                look = format_command(t"ls -ld {self.path}")
                return f"let the user that runs this command write to it; to check: {look}"
        return f"check the directory: {format_command(t'ls -l {self.path}')}"
