"""``runbook snapshot fetch``: download a stored snapshot as a plain local file."""

import contextlib
import os
import secrets
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import IO

from runbook.backup.arguments import SnapshotRequest, Tell
from runbook.backup.verify import VerifiedSnapshot, marking_if_damaged, parse_argument, select, translating_errors_for
from runbook.base.errors import NextStep, UsageError
from runbook.base.files import flush_to_disk, sync_name
from runbook.base.pasting import format_command
from runbook.base.text import size
from runbook.plan.snapshot_url import PACKED_SUFFIXES
from runbook.snapshots.sources.download import backup_of
from runbook.snapshots.sources.opening.flaws import Use
from runbook.snapshots.sources.opening.held_copy import HeldCopy
from runbook.snapshots.sources.opening.opener import Download, open_snapshot


def fetch(source: SnapshotRequest, into: Path | None, tell: Tell) -> tuple[Path, VerifiedSnapshot]:
    """Download a stored snapshot to a plain file with mode 0600. Raises UsageError if the file exists.

    The file gets its name only when it is complete, so an interrupted download leaves nothing.
    """
    reference = parse_argument(source)
    with translating_errors_for(source.argument, source.list_command()):
        store = source.open_store(reference.store_url)
        snapshot = select(store, reference, source.cluster, tell)
        file = into or _plain_name(snapshot.name)
        require_free(file)
        tell(f"fetching {snapshot.name} from {store.url} ({size(snapshot.size)}) to {file}")
        with (
            marking_if_damaged(store, snapshot, tell),
            contextlib.ExitStack() as stack,
            _translating_write_errors(file),
        ):
            out, path = stack.enter_context(_unnamed_file(file.parent))
            download = Download(source.identities, into=HeldCopy(out, path), directory=str(file.parent))
            proof = VerifiedSnapshot.from_opened(
                open_snapshot(backup_of(store, snapshot), Use.TRUST, name=snapshot.name, download=download)
            )
            flush_to_disk(out.fileno())
            try:
                _link_to_name(path, file)
            except FileExistsError:
                require_free(file)
    return file, proof


def _plain_name(name: str) -> Path:
    stored = plain = Path(name.replace("/", "-"))
    while plain.suffix in (".age", *PACKED_SUFFIXES):
        plain = plain.with_suffix("")
    return plain if plain == stored or plain.suffix == ".db" else Path(f"{plain}.db")


def write_private(file: Path, content: Iterable[bytes]) -> None:
    """Write a new file with mode 0600, which gets its name only when it is complete. Raises UsageError."""
    with _translating_write_errors(file), _unnamed_file(file.parent) as (out, path):
        out.writelines(content)
        out.flush()
        flush_to_disk(out.fileno())
        _link_to_name(path, file)


@contextlib.contextmanager
def _translating_write_errors(file: Path) -> Iterator[None]:
    """Report an error of this machine's disk as one of the output file."""
    try:
        yield
    except OSError as error:
        raise UsageError(f"cannot write {file}: {error.strerror or error}", reference="file-unwritable") from error


def _link_to_name(path: Path, file: Path) -> None:
    """Give the open file a name. Unlike a rename, this never replaces an existing file.

    The path must be relative to its directory; only then is a link in ``/proc`` followed (open(2), ``O_TMPFILE``).
    """
    folder = os.open(path.parent, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        os.link(path.name, file, src_dir_fd=folder, follow_symlinks=True)
    finally:
        os.close(folder)
    sync_name(file)


@contextlib.contextmanager
def _unnamed_file(directory: Path) -> Iterator[tuple[IO[bytes], Path]]:
    """Create a file with mode 0600, and a path to read it and to link it to a name while the block lasts.

    If unnamed files are not supported, the file has a hidden name until the block ends.
    """
    try:
        fd = os.open(directory, os.O_TMPFILE | os.O_RDWR | os.O_CLOEXEC, 0o600)
        path = Path(f"/proc/{os.getpid()}/fd/{fd}")
        has_name = False
    except OSError, AttributeError:
        path = directory / f".{secrets.token_hex(8)}.coming"
        has_name = True
        fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC | os.O_NOFOLLOW, 0o600)
    try:
        with os.fdopen(fd, "r+b") as out:
            yield out, path
    finally:
        if has_name:
            path.unlink(missing_ok=True)


def require_free(file: Path) -> None:
    """Raise UsageError if the file exists."""
    if os.path.lexists(file):
        raise UsageError(
            f"{file} already exists",
            reference="file-exists",
            facts="nothing was changed",
            meaning="files are never overwritten",
            next=(NextStep(format_command(t"ls -l {file}"), "then choose another file with -o"),),
        )
