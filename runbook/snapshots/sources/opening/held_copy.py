"""This command's plain copies of snapshots that are elsewhere, so that each travels only once.

A copy has no name on the disk, and ends with the process (``base.scratch``). It takes as much room as the
database, so release what you no longer need.
"""

import atexit
import contextlib
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO

from runbook.base import scratch
from runbook.base.state_directory import state_path
from runbook.snapshots.sources.foreign.unpacking import Unpacked

OF_A_NODE = "the snapshot that the plan names on a node"


@dataclass(eq=False)
class HeldCopy:
    """``names`` are the URLs that mean it. Whoever fills and verifies the file sets the fields after these."""

    file: IO[bytes]
    path: Path
    names: set[str] = field(default_factory=set)
    sha256: str = ""
    version: str = ""
    """Changes with the original."""
    unpacked: Unpacked = field(default_factory=Unpacked)
    closing: contextlib.ExitStack = field(default_factory=contextlib.ExitStack)

    def take(self) -> None:
        """Let nobody else find or release the copy."""
        with contextlib.suppress(ValueError):
            _HELD.remove(self)

    def release(self) -> None:
        """Give the copy up."""
        self.take()
        self.closing.close()


_HELD: list[HeldCopy] = []


@contextlib.contextmanager
def create(size: int, name: str = OF_A_NODE) -> Iterator[HeldCopy]:
    """Yield an empty copy in place of any of that name. It is held unless the block fails. Raises OSError."""
    release(name)
    with contextlib.ExitStack() as stack:
        file, path = stack.enter_context(scratch.file_with_path(size, _private_directory))
        copy = HeldCopy(file, path, {name})
        yield copy
        copy.closing = stack.pop_all()
        _HELD.append(copy)


def find(name: str) -> HeldCopy | None:
    """Return the copy that a URL means."""
    return next((copy for copy in _HELD if name in copy.names), None)


def add_alias(name: str, other: str) -> None:
    """Let another URL, such as one with ``?latest``, mean this copy and no other."""
    for copy in _HELD:
        if name in copy.names:
            copy.names.add(other)
        else:
            copy.names.discard(other)


def reopen(name: str) -> IO[bytes] | None:
    """Open the copy that a URL means."""
    return copy.path.open("rb") if (copy := find(name)) else None


def path_of(sha256: str) -> Path | None:
    """Return the path of a copy that has this checksum."""
    return next((copy.path for copy in _HELD if sha256 and copy.sha256 == sha256), None)


def release(name: str) -> None:
    """Give up the copy that a URL means, if there is one."""
    if copy := find(name):
        copy.release()


@atexit.register
def release_all() -> None:
    """Give up every copy."""
    while _HELD:
        _HELD[-1].release()


def _private_directory() -> Path:
    state_path().mkdir(mode=0o700, parents=True, exist_ok=True)
    return state_path()
