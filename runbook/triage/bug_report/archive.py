"""A private ``.tar.zst`` that appears complete or not at all: written to a temporary file, then linked to its name."""

import contextlib
import io
import os
import secrets
import tarfile
import time
from compression import zstd
from pathlib import Path
from types import TracebackType
from typing import Self

from runbook.base.errors import NextStep, RunbookError, UsageError
from runbook.base.files import flush_to_disk
from runbook.base.pasting import format_command

COMPRESSION_LEVEL = 9
"""zstd's level, of 22: logs shrink to a tenth, at more than 50 MB/s."""
_OPTIONS: dict[int, int] = {
    zstd.CompressionParameter.compression_level: COMPRESSION_LEVEL,
    zstd.CompressionParameter.checksum_flag: 1,
}


class Archive:
    """The archive, open for writing; every file in it is below ``name``/.

    Entering raises UsageError if the path cannot be written. Leaving without :meth:`finish` leaves nothing behind.
    """

    def __init__(self, path: Path, name: str) -> None:
        self.path = path
        self.name = name
        self.count = 0
        self._part = path.parent / f".{path.name}.{secrets.token_hex(4)}.part"
        self._mtime = int(time.time())

    def __enter__(self) -> Self:
        require_new_path(self.path)
        try:
            fd = os.open(self._part, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC | os.O_NOFOLLOW, 0o600)
        except OSError as error:
            raise _create_error(self.path, error) from error
        self._file = os.fdopen(fd, "wb")
        os.fchmod(fd, 0o600)
        self._zstd = zstd.ZstdFile(self._file, "w", options=_OPTIONS)
        self._tar = tarfile.open(fileobj=self._zstd, mode="w|", format=tarfile.PAX_FORMAT)
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        for layer in (self._tar, self._zstd, self._file):
            with contextlib.suppress(OSError):  # a full disk was already reported
                layer.close()
        with contextlib.suppress(FileNotFoundError):
            self._part.unlink()

    def add(self, place: str, text: str) -> int:
        """Add a text file and return its size in bytes. Raises RunbookError if the disk is full."""
        data = text.encode("utf-8", "replace")
        info = tarfile.TarInfo(f"{self.name}/{place}")
        info.size = len(data)
        info.mode = 0o600
        info.mtime = self._mtime
        try:
            self._tar.addfile(info, io.BytesIO(data))
        except OSError as error:
            raise _write_error(self.path, error) from error
        self.count += 1
        return len(data)

    def finish(self) -> int:
        """Sync the archive, give it its name, and return its size in bytes. Raises UsageError if the name is taken."""
        try:
            self._tar.close()
            self._zstd.close()
            self._file.flush()
            flush_to_disk(self._file.fileno())
            size = os.fstat(self._file.fileno()).st_size
            try:
                os.link(self._part, self.path)  # unlike a rename, this never replaces a file
            except FileExistsError:
                raise
            except OSError:  # a file system without links
                require_new_path(self.path)
                self._part.rename(self.path)
        except FileExistsError:
            require_new_path(self.path)
            raise
        except OSError as error:
            raise _write_error(self.path, error) from error
        return size


def require_new_path(path: Path) -> None:
    """Raise UsageError if the path exists, because an archive never replaces a file."""
    if os.path.lexists(path):
        raise UsageError(
            f"{path} already exists",
            reference="file-exists",
            facts="nothing was written, and no host was changed",
            meaning="`runbook diagnose` does not overwrite files",
            next=(format_command(t"ls -l {path}"), NextStep("runbook diagnose -o FILE", "with another file name")),
        )


def _create_error(path: Path, error: OSError) -> UsageError:
    return UsageError(
        f"{path}: cannot create the archive: {error.strerror}",
        reference="file-unwritable",
        facts="no host was asked, and nothing was written",
        meaning="runbook must be able to write to the directory of the archive",
        next=(
            format_command(t"ls -ld {path.parent}"),
            NextStep("runbook diagnose -o FILE", "in a directory that you can write to"),
        ),
    )


def _write_error(path: Path, error: OSError) -> RunbookError:
    return RunbookError(
        f"{path}: the archive could not be completed: {error.strerror}",
        reference="file-unwritable",
        facts="the incomplete archive was removed, and no host was changed",
        meaning="an archive needs a few MB, mostly for logs",
        next=(
            format_command(t"df -h {path.parent}"),
            NextStep("runbook diagnose -o FILE", "on a disk with free space"),
        ),
    )
