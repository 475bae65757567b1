"""The one way to open a snapshot: download, decrypt, unpack, verify and read it, and list its flaws."""

import contextlib
import os
import stat
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import cached_property, partial
from pathlib import Path
from typing import IO, Any

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.base.packing import is_packed
from runbook.plan.plan import Snapshot
from runbook.snapshots.etcd_files.format import reader
from runbook.snapshots.etcd_files.format.bolt import NotBolt
from runbook.snapshots.etcd_files.format.content import Content, FileChanged, read_open
from runbook.snapshots.etcd_files.format.integrity import inspect_once, inspect_open, require_no_part_file
from runbook.snapshots.etcd_files.format.trailer import SnapshotFacts
from runbook.snapshots.sources.foreign.unpacking import Unpacked, unpack
from runbook.snapshots.sources.opening import flaws, held_copy
from runbook.snapshots.sources.opening.flaws import Flaw, Flawed, Use
from runbook.snapshots.sources.opening.held_copy import HeldCopy
from runbook.snapshots.sources.opening.stored import Backup, DownloadProgress, download_plain, read_from_start
from runbook.snapshots.stores.base import NotThere
from runbook.snapshots.stores.sealing import Locked, Unsealable
from runbook.snapshots.stores.sidecar import Sidecar


@dataclass(eq=False)
class OpenedSnapshot:
    """A plain snapshot on this machine, whose checksum is right. ``name`` is for messages, ``url`` for a plan.

    A download stays in ``held_copy`` until :meth:`release`. A ``with`` block takes it over, and releases it at its end.
    """

    name: str
    path: Path
    facts: SnapshotFacts
    read: Callable[[], Content] = field(repr=False)
    sidecar: Sidecar | None = None
    copy: HeldCopy | None = field(default=None, repr=False)
    url: str = ""

    @cached_property
    def content(self) -> Content:
        """What it holds. After ``Use.IDENTIFY``, this may still raise Flawed or OSError."""
        with _as_flaws(self.name):
            return self.read()

    @cached_property
    def flaws(self) -> tuple[Flaw, ...]:
        """All that is wrong with it."""
        differences = flaws.find_sidecar_flaws(self.sidecar, self.facts, self.content) if self.sidecar else ()
        content_flaws = flaws.find_content_flaws(self.content, is_raw=not self.facts.has_trailer)
        choice = [Flaw("several-databases", self.unpacked.choice)] if self.unpacked.choice else []
        return (*choice, *flaws.find_file_flaws(self.facts), *content_flaws, *differences)

    @property
    def cluster(self) -> str:
        """The UID of kube-system; "" if it has none."""
        return self.content.identity.uid

    @property
    def revision(self) -> int:
        """The revision that etcd starts at. A compaction removes the last entry if that is a deletion."""
        return max(self.content.revision, self.content.compacted)

    @property
    def last_write(self) -> datetime | None:
        """The time of the last write, as far as the content shows it."""
        with contextlib.suppress(ValueError, OverflowError, OSError):
            return datetime.fromtimestamp(self.content.renewed, UTC) if self.content.renewed else None
        return None

    @property
    def unpacked(self) -> Unpacked:
        """How another tool had packed it."""
        return self.copy.unpacked if self.copy else Unpacked()

    def find_obstacle(self, use: Use) -> Flaw | None:
        """Return the first flaw that rules out this use."""
        return next((flaw for flaw in self.flaws if flaw.rules_out(use)), None)

    def require(self, use: Use) -> None:
        """Raise Flawed if a flaw rules out this use."""
        if flaw := self.find_obstacle(use):
            raise Flawed(self.name, flaw)

    def warnings(self) -> tuple[str, ...]:
        """Return the message of each flaw."""
        return tuple(flaw.describe(self.name) for flaw in self.flaws)

    def release(self) -> None:
        """Give up the plain copy, if there is one. What was read of it stays."""
        if self.copy:
            self.copy.release()

    def __enter__(self) -> OpenedSnapshot:
        if self.copy:
            self.copy.take()
        return self

    def __exit__(self, *_: object) -> None:
        self.release()


@dataclass(frozen=True)
class Download:
    """How to get a stored snapshot. ``identities`` decrypt it, and ``progress`` shows the progress."""

    identities: Sequence[Any] = ()
    progress: DownloadProgress | None = None
    into: HeldCopy | None = None
    """The caller's own empty file, in the directory ``directory``."""
    directory: str = ""
    may_be_anything: bool = False
    """Nobody has named the file, so the download ends as soon as it shows to be no snapshot."""


def open_snapshot(  # the sources differ in what is known of them
    source: Path | IO[bytes] | Backup | Snapshot,
    use: Use,
    *,
    name: str = "",
    sha256: str | None = None,
    allow_raw: bool | None = None,
    sidecar: Sidecar | None = None,
    wanted: Sequence[str] = (),
    download: Download | None = None,
) -> OpenedSnapshot:
    """Open a snapshot for a use. The caller shows the flaws that do not rule it out.

    Args:
        source: a local file, which may be packed; an open plain file; a store's file; or a plan's snapshot, once that
            is on this machine.
        use: what the snapshot must be good for.
        name: for messages, in place of the source's own.
        sha256: what the plain file must have.
        allow_raw: accept a copy of ``member/snap/db``. By default, only ``Use.READ`` does.
        sidecar: the metadata file beside a local file.
        wanted: etcd keys to look for.
        download: for a store's file.

    Raises:
        Flawed: a flaw rules out the use.
        Locked: no identity decrypts it. Like StoreTrouble and OSError, that says nothing against the file.
    """
    is_sent_as_it_is = isinstance(source, Snapshot)
    if isinstance(source, Snapshot):
        name, sha256, allow_raw = source.display_name, source.sha256 or None, source.allow_missing_trailer
        source = source.path
    place = source.place if isinstance(source, Backup) else str(source)
    name = name or place
    raw = use is Use.READ if allow_raw is None else allow_raw

    def open_path(path: Path) -> OpenedSnapshot:
        content = partial(_content, path, wanted)
        if use > Use.IDENTIFY:
            reader.begin_if_large(path, wanted)
        expected = sidecar.sha256 if sidecar else sha256
        facts = inspect_once(path, allow_missing_trailer=raw, sha256=expected, shown=name)
        return OpenedSnapshot(name, path, facts, content, sidecar)

    with _as_flaws(name, place), contextlib.ExitStack() as on_failure:
        if isinstance(source, Backup):
            copy = _download(source, download or Download())
            on_failure.callback(copy.release)
            opened = replace(
                open_path(copy.path), copy=copy, sidecar=source.sidecar, url=source.url(copy.unpacked.packing)
            )
            copy.names.add(opened.url)
        elif not isinstance(source, Path):
            source.flush()
            fd = source.fileno()
            facts = inspect_open(name, fd, allow_missing_trailer=raw, sha256=sha256)
            opened = OpenedSnapshot(name, Path(f"/dev/fd/{fd}"), facts, partial(read_open, fd, wanted), sidecar)
        elif is_packed(source) and not is_sent_as_it_is:
            copy = _unpack(source)
            on_failure.callback(copy.release)
            opened = replace(open_path(copy.path), copy=copy)
            opened.facts = replace(opened.facts, world_readable=bool(source.stat().st_mode & stat.S_IROTH))
        else:
            opened = open_path(source)
        if use > Use.IDENTIFY:
            opened.require(use)
        on_failure.pop_all()
    return opened


def open_candidate(backup: Backup, identities: Sequence[Any] = ()) -> OpenedSnapshot | Flaw:
    """Open a file that a search has found, or return why it cannot be read. Raises Locked, StoreTrouble and OSError."""
    try:
        return open_snapshot(backup, Use.READ, download=Download(identities, may_be_anything=True))
    except Flawed as error:
        return error.flaw
    except NotThere:
        return flaws.flaw_from_error(FileChanged("was removed before it could be read"))


def _content(path: Path, wanted: Sequence[str]) -> Content:
    return reader.begin(path, wanted).result()


@contextlib.contextmanager
def _as_flaws(name: str, place: str = "") -> Iterator[None]:
    try:
        yield
    except Flawed, Locked:
        raise
    except (Refused, Unsealable, NotBolt, FileChanged) as error:
        raise Flawed(name, flaws.flaw_from_error(error, place)) from error


def _download(backup: Backup, download: Download) -> HeldCopy:
    require_no_part_file(Path(backup.entry.name))
    progress, directory = (
        download.progress or DownloadProgress(backup.place, backup.entry.size),
        download.directory or scratch.directory(),
    )
    held = held_copy.find(backup.place)
    if held and held.version != backup.version:
        held = None
    if held:
        progress.received = progress.size
        if not download.into:
            return held
    size = backup.sidecar.size if backup.sidecar else backup.entry.size
    size = 0 if download.may_be_anything and not backup.sidecar else size
    with contextlib.nullcontext(download.into) if download.into else held_copy.create(size, backup.place) as copy:
        if held:
            scratch.write(read_from_start(held.file), copy.file, directory)
            copy.unpacked = held.unpacked
            held.release()
        else:
            copy.unpacked = download_plain(
                backup, download.identities, copy.file, directory, progress, only_snapshots=download.may_be_anything
            )
        copy.version = backup.version
        _set_date(copy, backup.taken.timestamp())
    return copy


def _unpack(path: Path) -> HeldCopy:
    with path.open("rb") as packed, held_copy.create(0, str(path)) as copy:
        copy.unpacked = unpack(read_from_start(packed), str(path), copy.file, scratch.directory())
        _set_date(copy, os.fstat(packed.fileno()).st_mtime)
    return copy


def _set_date(copy: HeldCopy, timestamp: float) -> None:
    """Give a copy the date of its original: that is the only one of a snapshot without a Lease."""
    copy.file.flush()
    os.utime(copy.file.fileno(), (timestamp, timestamp))
