"""The interface of all stores. Each kind of store has its own module.

A store holds files by name in one flat namespace. A file is complete or absent, and only a sidecar or a hold is ever
overwritten. So every file with a visible name can be read.
"""

import contextlib
import re
from abc import ABC, abstractmethod
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import IO, ClassVar

from runbook.base.redaction import redact
from runbook.base.text import clipped, printable
from runbook.hosts.programs import mounts
from runbook.plan.plan import StoreLocation
from runbook.plan.snapshot_url import store_command

NO_DIRECTORY = "no-directory"
"""The reason of a StoreTrouble if the store's directory does not exist."""
FULL = "full"
"""The reason of a StoreTrouble if the store has no room, or its quota is used up."""
UNLISTABLE = "unlistable"
"""The reason of a StoreTrouble if files can be read and written by name, but no whole listing can be had."""
SEARCH_DEPTH = 8
"""How many folders deep a search goes."""
MAX_LISTED_FILES = 100_000
"""After so many files, a search enters no further folder."""
TWO_DIGITS = re.compile(r"\d\d")
"""In the name of a folder that may be a date, or a part of one."""
_LONGEST_MESSAGE = 240


def require_inside_store(name: str) -> str:
    """Return the name of a file to read. Raises ValueError if it could leave the store."""
    if not {"", ".", ".."}.isdisjoint(name.split("/")):
        raise ValueError(f"{name!r} is not a valid file name in a store")
    return name


class StoreTrouble(Exception):
    """A store operation failed. ``what`` went wrong, and what to ``do`` about it, in words for the responder.

    No incomplete file is left behind, and no existing file is lost. ``reason`` is a code for the cause, if known.
    """

    def __init__(self, what: str, do: str, reason: str = "") -> None:
        super().__init__(f"{what}; {do}" if do else what)
        self.what = what
        self.do = do
        self.reason = reason

    @property
    def is_transient(self) -> bool:
        """True if the store did not answer or was busy, so that the same request may succeed later."""
        return self.reason in ("unreachable", "server-error", "cut-short", "replaced")

    @property
    def concerns_one_file(self) -> bool:
        """True if the store works, and refuses this file."""
        return self.reason in ("archived", "denied", "kms-key")


class NotThere(StoreTrouble):
    """The store has no file of that name."""


class CutShort(StoreTrouble):
    """The server has listed only the files with these ``names``, and there may be more."""

    def __init__(self, what: str, do: str, names: Sequence[str]) -> None:
        super().__init__(what, do, UNLISTABLE)
        self.names = names


class AlreadyThere(StoreTrouble):
    """The store already has a file of that name, which is not overwritten."""


@dataclass(frozen=True)
class StoreEntry:
    """A file in a store: its ``size`` in bytes, and when it was last written according to the store."""

    name: str
    size: int
    modified_at: datetime
    tag: str = field(default="", compare=False, repr=False)
    """Changes with the content; "" if the store lists no such thing."""


class Store(ABC):
    """One place for snapshots. Every method may raise StoreTrouble. ``url`` names the store, without secrets."""

    url: str
    plan: str = ""
    """The plan file without which no command reaches this store; "" if its URL is enough."""
    endpoint = region = ""
    """Used together with the URL to reach an object store."""
    signed_by: tuple[str, ...] = ()
    """If there are any, one of these public keys must have signed whatever is restored from this store."""
    machine = ""
    """Where the store's directory is, as a message names it; "" for an object store."""
    unlisted: tuple[str, ...] = ()
    """The folders that the last :meth:`tree` has left out: too deep, too many, or not readable."""
    parallel_requests: ClassVar[int] = 1
    """How many small files may be read or removed in parallel."""

    @abstractmethod
    def require_writable(self) -> None:
        """Check that the store can be written to, so that no other work is wasted. Nothing is left behind.

        Does nothing for a store where the check would cost more than it saves.
        """

    @abstractmethod
    def entries(self) -> list[StoreEntry]:
        """Return all files, including those of other tools."""

    @contextlib.contextmanager
    def cached_listing(self) -> Iterator[None]:
        """Let the store answer all questions about its list from one look, for a block that only reads."""
        yield

    @contextlib.contextmanager
    def requiring(self, signed_by: tuple[str, ...]) -> Iterator[None]:
        """Require these keys within the block, for a command that writes the store and asks what a restore would do."""
        earlier = self.signed_by
        self.signed_by = signed_by
        try:
            yield
        finally:
            self.signed_by = earlier

    def extend_retries(self) -> None:  # noqa: B027 - only an object store repeats requests
        """Repeat every failed request for as long as a transfer's: a backup's next chance is hours away."""

    def tree(self) -> list[StoreEntry]:
        """List the store's files as :meth:`entries` does, and those in its folders. :meth:`read` takes their paths."""
        return self.entries()

    def folders(self) -> list[str]:
        """Return the names of the folders directly in the store."""
        return []

    def unfollowed_links(self) -> list[str]:
        """Return the paths of the symbolic links behind which :meth:`tree` misses files."""
        return []

    def untrusted_owner(self, name: str, *, of_log: bool = False) -> str:
        """Return the user ID of a file's owner, unless that account is privileged or owns the store; else "".

        With ``of_log``, every segment of that snapshot's shipped log is examined instead.
        """
        return ""

    def missing_disks(self) -> list[str]:
        """Return a warning for each disk that would hold the store or a folder of it, and is not mounted."""
        return [
            mounts.describe_hidden_backups(mount, self.machine)
            for mount in self._find_unmounted(mounts.ABOVE_OR_BELOW_SCRIPT)
        ]

    def covering_disks(self, then: str = "store a new snapshot") -> list[str]:
        """Return a warning for each disk that is not mounted, and would hide the files that are written now."""
        return [
            mounts.describe_hiding_later(mount, self.machine, then)
            for mount in self._find_unmounted(mounts.ABOVE_SCRIPT)
        ]

    def _find_unmounted(self, script: str) -> tuple[mounts.UnmountedDisk, ...]:
        """Return the disks that a script of :mod:`mounts` names for the store's directory."""
        return ()

    @abstractmethod
    def read(self, name: str) -> Iterator[bytes]:
        """Yield the file in pieces. Raises NotThere."""

    @abstractmethod
    def write(self, name: str, pieces: Iterable[bytes], *, overwrite: bool = False) -> None:
        """Write a complete file or nothing; errors from ``pieces`` are passed on.

        Raises AlreadyThere if the name is taken, unless ``overwrite`` allows overwriting.
        """

    @abstractmethod
    def remove(self, name: str) -> None:
        """Remove a file; do nothing if it does not exist. The reason is ``locked`` if retention forbids it."""

    def version(self, name: str) -> str:
        """Return a text that changes with a file's content. With "", no download of it is kept as a whole."""
        return ""

    def copy_compressed(self, name: str, into: IO[bytes]) -> bool:
        """Copy a whole file, if this store can compress it on the way. Return False if it cannot."""
        return False

    def command_line(self, verb: str, name: str = "", plan: str = "") -> str:
        """Return a command to type for this store, or for its snapshot of that name."""
        return store_command(verb, StoreLocation(self.url, self.endpoint, self.region), name, plan or self.plan)

    def read_small(self, name: str, max_bytes: int) -> bytes:
        """Return the content of a small file. Raises StoreTrouble if it has more than ``max_bytes`` bytes."""
        data = bytearray()
        for piece in self.read(name):
            data += piece
            if len(data) > max_bytes:
                raise StoreTrouble(
                    f"{self.url}/{name} has more than {max_bytes} bytes",
                    "runbook did not write this file; use another snapshot",
                )
        return bytes(data)


def server_message(text: str) -> str:
    """Return the text without URLs, whose query may be a signature."""
    line = " ".join(re.sub(r"https?://\S+", "…", text).split())
    return clipped(printable(redact(line)), _LONGEST_MESSAGE).rstrip(".")
