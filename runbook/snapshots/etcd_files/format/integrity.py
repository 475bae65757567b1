"""Check that a snapshot is intact before it reaches any host's disk.

An etcd snapshot is a bbolt file followed by its SHA-256: ``size % 512 == 32``. ``etcdutl snapshot status`` ignores that
trailer and accepts flipped bytes and truncation, so the trailer is checked here. A raw copy of ``member/snap/db`` has
no trailer; only the plan can allow its restore.
"""

import hashlib
import os
import re
import stat
import threading
from collections.abc import Callable
from concurrent.futures import Future
from functools import partial
from pathlib import Path

from runbook.base.errors import Refused
from runbook.snapshots.etcd_files.format import file_kind
from runbook.snapshots.etcd_files.format.alterations import find_alteration
from runbook.snapshots.etcd_files.format.bolt import Database, NotBolt
from runbook.snapshots.etcd_files.format.trailer import TRAILER, SnapshotFacts

_CHUNK = 2 << 20  # fits the L2 cache; otherwise hashing takes a third longer
_MIN_SIZE = 4 * 4096
INTERRUPTED = "Copy the snapshot again, or use another one."


_SECRET_HINT = re.compile(rb"SECRET|PRIVATE|[Pp]assword|[Tt]oken")
"""If this matches near the beginning of a text, nothing of the text is shown."""


class SnapshotDamaged(Refused):
    """The snapshot cannot be used (exit code 3). The message names the file, the problem and the fix.

    ``reason`` is one word for programs: missing, unreadable, kind, part, empty, text, packed, truncated, no-trailer,
    trailer, not-bolt, bolt, sha256, changed, altered.
    """

    def __init__(self, path: Path | str, reason: str, saw: str, do: str) -> None:
        """Create the error for the snapshot at ``path``, which is a local path or the URL of a snapshot in a store."""
        self.reason, self.saw, self.do = reason, saw, do
        super().__init__(f"{path}: {saw}. {do}", reference="snapshot-invalid")


def inspect_file(
    path: Path,
    *,
    allow_missing_trailer: bool = False,
    sha256: str | None = None,
    progress: Callable[[int], None] | None = None,
    shown: str = "",
) -> SnapshotFacts:
    """Read a snapshot once, from beginning to end, and return its properties.

    Args:
        path: a local file.
        allow_missing_trailer: accept a raw copy of ``member/snap/db``, like the plan's key of that name.
        sha256: the expected SHA-256 of the whole file, in hex; None if it is not known.
        progress: called with the number of bytes read so far.
        shown: the name for messages, if it is not the path.

    Raises:
        SnapshotDamaged: the file is missing, unreadable, not a snapshot, not intact, or not the intended one.
    """
    require_no_part_file(path)
    try:
        # Without O_NONBLOCK, opening a pipe would wait for its writer.
        fd = os.open(path, os.O_RDONLY | os.O_CLOEXEC | os.O_NONBLOCK)
    except (OSError, ValueError) as error:
        raise _open_error(path, error) from None
    try:
        return _Inspection(path, fd, shown=shown).inspect(allow_missing_trailer, sha256, progress)
    except OSError as error:
        do = "This disk may be failing. Use another copy of the snapshot, from a healthy disk."
        raise SnapshotDamaged(shown or path, "unreadable", f"read error: {error.strerror}", do) from None
    finally:
        os.close(fd)


def inspect_open(
    path: Path | str, fd: int, *, allow_missing_trailer: bool = False, sha256: str | None = None
) -> SnapshotFacts:
    """Inspect an open copy that has no name on this machine, as ``inspect_file`` does. ``path`` is the original's.

    Raises:
        SnapshotDamaged: as in ``inspect_file``.
        OSError: the copy cannot be read, which says nothing about the original.
    """
    return _Inspection(Path(path), fd, named=False, shown=str(path)).inspect(allow_missing_trailer, sha256, None)


def require_no_part_file(path: Path) -> None:
    """Raise SnapshotDamaged if the name is that of a snapshot still being written."""
    if path.name.lower().endswith(".part"):
        do = "Wait until the backup is complete, or use another snapshot."
        raise SnapshotDamaged(
            path, "part", "the name ends in .part: etcdctl is still writing the file, or was interrupted", do
        )


_INSPECTIONS: dict[tuple[object, ...], Future[SnapshotFacts]] = {}
_MUTEX = threading.Lock()


def inspect_once(
    path: Path, *, allow_missing_trailer: bool = False, sha256: str | None = None, shown: str = ""
) -> SnapshotFacts:
    """Inspect a snapshot as ``inspect_file`` does, and remember the result until the file changes.

    The result is remembered only within this process. A plan is bound and then checked within seconds, and a large file
    should be read only once. Calls from other threads meanwhile wait for the same result.
    """
    inspect = partial(inspect_file, path, allow_missing_trailer=allow_missing_trailer, sha256=sha256, shown=shown)
    try:
        status = path.stat()
    except OSError, ValueError:
        return inspect()
    attributes = (status.st_dev, status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns)
    key = (path, allow_missing_trailer, sha256, shown, attributes)
    with _MUTEX:
        is_first_call = key not in _INSPECTIONS
        inspection = _INSPECTIONS.setdefault(key, Future())
    if is_first_call:
        try:
            inspection.set_result(inspect())
        except BaseException as error:
            del _INSPECTIONS[key]  # the problem may be fixed before the next call
            inspection.set_exception(error)
    return inspection.result()


def _open_error(path: Path, error: Exception) -> SnapshotDamaged:
    if isinstance(error, FileNotFoundError):
        do = "Correct the path. In a plan, spec.snapshot.from is relative to the plan file."
        return SnapshotDamaged(path, "missing", "no such file", do)
    if isinstance(error, PermissionError):
        do = "Run runbook as a user who may read the file. Do not let everyone read it: it has every Secret."
        return SnapshotDamaged(path, "unreadable", "no permission to read this file", do)
    reason = (error.strerror or str(error)) if isinstance(error, OSError) else str(error)
    return SnapshotDamaged(
        path, "unreadable", f"the file cannot be opened: {reason}", "Use the path of the snapshot file itself."
    )


class _Inspection:
    """An open file and its state before it is read. ``named``: the file is the one at the local ``path``."""

    def __init__(self, path: Path, fd: int, *, named: bool = True, shown: str = "") -> None:
        self.path = path
        self.shown = shown or path
        self.fd = fd
        self.named = named
        self.before = os.fstat(fd)
        self.size = self.before.st_size

    def inspect(
        self, allow_missing_trailer: bool, sha256: str | None, progress: Callable[[int], None] | None
    ) -> SnapshotFacts:
        self._require_snapshot_file()
        has_trailer = self.size % 512 == TRAILER
        self._require_not_cut(self.size - TRAILER if has_trailer else self.size)
        if not has_trailer and not allow_missing_trailer:
            raise self._no_trailer_error()
        body = self.size - TRAILER if has_trailer else self.size
        body_digest, file_sha256 = self._hash(body, progress)
        trailer = os.pread(self.fd, TRAILER, body) if has_trailer else body_digest
        self._require_unchanged()
        if has_trailer and trailer != body_digest:
            raise self._damage_error(
                "trailer",
                f"wrong checksum: {trailer.hex()[:16]}… at its end, "
                f"{body_digest.hex()[:16]}… calculated from its content",
                "The file was changed or damaged after etcd wrote it. Copy it again, or use another snapshot.",
            )
        if sha256 is not None and sha256.lower() != file_sha256:
            do = "This is another file, or it was changed. Use the right one. In a plan, check spec.snapshot.sha256."
            raise self._damage_error("sha256", f"the SHA-256 is {file_sha256}, but {sha256.lower()} was expected", do)
        page_size, revision, has_auth, has_alarms = self._read_database_facts(body, exact=has_trailer)
        return SnapshotFacts(
            path=self.shown,
            size=self.size,
            sha256=file_sha256,
            has_trailer=has_trailer,
            revision=revision,
            page_size=page_size,
            asks_for_a_login=has_auth,
            has_alarms=has_alarms,
            world_readable=bool(self.before.st_mode & stat.S_IROTH),
        )

    def _damage_error(self, reason: str, saw: str, do: str) -> SnapshotDamaged:
        """Return the error. An alteration on the way would explain some of the reasons, and has its own remedy."""
        if reason in ("text", "not-bolt", "truncated", "no-trailer", "trailer"):
            path = "FILE" if "://" in str(self.shown) else str(self.shown)
            if altered := find_alteration(self.fd, self.size, path):
                reason, saw, do = altered.reason, altered.saw, altered.do
        return SnapshotDamaged(self.shown, reason, saw, do)

    def _require_snapshot_file(self) -> None:
        """Run the checks that do not need the whole file."""
        if not stat.S_ISREG(self.before.st_mode):
            kind = "a directory" if stat.S_ISDIR(self.before.st_mode) else "not a regular file"
            raise self._damage_error("kind", f"this is {kind}", "Use the path of the snapshot file itself.")
        if not self.size:
            raise self._damage_error("empty", "the file is empty", "The backup failed. Use another snapshot.")
        head = os.pread(self.fd, 4096, 0)
        start = None
        if file_kind.is_text(head):
            start = "" if _SECRET_HINT.search(head) else head[:40].decode("utf-8", "replace").split("\n")[0]
        if other_kind := file_kind.identify(head[16:20], head, head[257:262], text=start, path=str(self.shown)):
            raise self._damage_error(other_kind.reason, other_kind.saw, other_kind.do)
        self._require_valid_size()

    def _require_valid_size(self) -> None:
        if self.size % 512 not in (0, TRAILER) and 0 < self._database_size() < self.size - TRAILER:
            saw = f"it has {self.size} bytes, which is more than its database needs, and not a possible size"
            raise self._damage_error("truncated", f"truncated, or something was appended: {saw}", INTERRUPTED)
        if self.size % 512 not in (0, TRAILER) or self.size < _MIN_SIZE:
            saw = f"truncated: it has {self.size} bytes, which is not a possible size for a complete snapshot"
            if self.size % 512 in (0, TRAILER):
                saw = f"truncated: it has {self.size} bytes, but an etcd database has at least {_MIN_SIZE}"
            raise self._damage_error("truncated", saw, INTERRUPTED)

    def _require_not_cut(self, body: int) -> None:
        """Detect a file cut at a multiple of 512 bytes, which is a valid size. Its meta page has the full length."""
        if (used := self._database_size()) > body:
            saw = f"truncated: it has {self.size} bytes, but the database in it needs {used}"
            raise self._damage_error("truncated", saw, INTERRUPTED)

    def _database_size(self) -> int:
        """Return the length of the database by its meta page; 0 if it has none, which another check reports."""
        try:
            return Database(self.fd, self.size).meta.size
        except NotBolt:
            return 0

    def _no_trailer_error(self) -> SnapshotDamaged:
        return self._damage_error(
            "no-trailer",
            f"no checksum at its end ({self.size} bytes, a multiple of 512; a snapshot has 32 more)",
            "Use a snapshot from `etcdctl snapshot save`. If you have nothing but this raw copy of member/snap/db, set "
            "spec.snapshot.allowMissingTrailer: true and spec.snapshot.sha256.",
        )

    def _hash(self, body: int, progress: Callable[[int], None] | None) -> tuple[bytes, str]:
        """Return the SHA-256 of the first ``body`` bytes and of the whole file, calculated in one pass."""
        digest = hashlib.sha256()
        buffer = memoryview(bytearray(_CHUNK))
        done, body_digest = 0, b""
        while done < self.size:
            until = body if done < body else self.size
            length = os.preadv(self.fd, [buffer[: min(_CHUNK, until - done)]], done)
            if not length:
                raise self._changed_error("the file became shorter")
            digest.update(buffer[:length])
            done += length
            if done == body:
                body_digest = digest.digest()
            if progress is not None:
                progress(done)
        return body_digest, digest.hexdigest()

    def _require_unchanged(self) -> None:
        now = os.fstat(self.fd)
        try:
            at_path = os.stat(self.path) if self.named else now
        except OSError:
            raise self._changed_error("the file was removed or renamed") from None
        if (now.st_size, now.st_mtime_ns) != (self.size, self.before.st_mtime_ns):
            raise self._changed_error("the file was changed")
        if (at_path.st_dev, at_path.st_ino) != (now.st_dev, now.st_ino):
            raise self._changed_error("the file was replaced by another one")

    def _changed_error(self, how: str) -> SnapshotDamaged:
        do = "A backup may still be writing the file. Wait until it is complete, or use another snapshot."
        return self._damage_error("changed", f"{how} while it was being read", do)

    def _read_database_facts(self, body: int, exact: bool) -> tuple[int, int, bool, bool]:
        """Return page size, last revision, whether authentication is enabled, and whether there are alarms.

        ``exact``: etcd wrote the file in one go, so it has exactly the pages in use.
        """
        why = "" if exact else "It was copied while etcd was writing, or is truncated. "
        try:
            database = Database(self.fd, body)
            revision = database.last_revision()
        except NotBolt as error:
            raise self._damage_error(
                "bolt", f"the database in the file is damaged: it {error}", f"{why}Use another snapshot."
            ) from None
        return (
            database.meta.page_size,
            revision,
            _answer_or_false(database.has_auth_enabled),
            _answer_or_false(database.has_alarms),
        )


def _answer_or_false(question: Callable[[], bool]) -> bool:
    """Return the answer, False if it cannot be read: a fact that only causes a warning must not block a restore."""
    try:
        return question()
    except NotBolt:
        return False
