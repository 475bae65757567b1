"""The blocks that have come from a host, kept so that ``triage``, ``preview --check`` and ``run`` fetch each only once.

A block is used again only if the host has just found the same checksum in its own file. So the copy is never out of
date, and whatever happens to it costs only time. It has every Secret: each block is encrypted with a ``boot_key``.
"""

from __future__ import annotations

import contextlib
import hashlib
import itertools
import os
import re
import secrets
import shutil
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

import zstandard
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from runbook.base.files import replace_file
from runbook.base.state_directory import state_path
from runbook.hosts.upload import SourceTrouble
from runbook.snapshots import scratch
from runbook.snapshots.copying import boot_key
from runbook.snapshots.copying.on_host import BLOCK, checksum

LONGEST = 24 * 3600
"""Seconds after its last new block at which a copy is given up."""
_LONGEST_OF_A_RUN = 7 * LONGEST
_NONCE = 12
_ORDER, _HELD = ".order", ".held"
_NAME = re.compile(r"[0-9a-f]{32}")
_LOCK = threading.Lock()


@dataclass(eq=False)
class Keeping:
    """A command that adds to the copy. It has ``used`` some directories, and ``begun`` some of these."""

    used: set[Path] = field(default_factory=set)
    begun: set[Path] = field(default_factory=set)
    failure: str = ""

    def discard(self) -> None:
        """Remove the copies that this command has begun, because no later one needs them."""
        for directory in self.begun:
            _remove(directory)
        self.used, self.failure = self.used - self.begun, ""

    def notes(self) -> Iterator[str]:
        """Yield what the screen must say about the copy."""
        if self.used:
            said = f"An encrypted copy of the data is kept in {place()}, so that it travels only once."
            yield f"{said} `runbook finish` removes it, and a reboot destroys its key."
        if self.failure:
            yield f"New data cannot be kept in {place()}, so the next command fetches it again: {self.failure}."


_KEEPING: list[Keeping] = []


@contextlib.contextmanager
def keeping(tell: Callable[[str], object]) -> Iterator[Keeping]:
    """Keep what is fetched in this block. Outside of it, a copy is only read. At its end, ``tell`` names the copy."""
    _KEEPING.append(command := Keeping())
    try:
        _tidy()
        yield command
    finally:
        _KEEPING.remove(command)
        for note in command.notes():
            tell(note)


@contextlib.contextmanager
def meanwhile() -> Iterator[None]:
    """Keep what is fetched for this block alone. A copy that an earlier command has named stays until ``finish``."""
    with keeping(lambda _: None) as command:
        try:
            yield
        finally:
            command.discard()


def place() -> Path:
    """Return the directory that has the copies, one directory for each host."""
    return state_path() / "copies"


def note_database(host: str) -> None:
    """Note that the copy of this host, if there is one, has its database."""
    for directory in _directories(host):
        with contextlib.suppress(OSError):
            (directory / "database").touch(0o600)


def has_database(host: str) -> bool:
    """Return True if that was noted."""
    return any(os.path.exists(directory / "database") for directory in _directories(host))


def remove_fetched() -> bool:
    """Remove the copies of all hosts, but no file that a run holds. Return True if there were any."""
    found = [directory for directory in _directories() if not _is_held(directory)]
    for directory in found:
        _remove(directory)
    return bool(found)


def keep_whole(cluster: str, name: str, about: bytes, path: Path) -> bool:
    """Keep a file that no host has, with the cluster in the place of a host. Return False if that has failed."""
    with contextlib.suppress(OSError), keeping(lambda _: None) as command, path.open("rb") as file:
        blocks, order = Blocks(cluster, 1), list[str]()  # the room is checked for each block
        for block in itertools.chain([about], iter(lambda: file.read(BLOCK), b"")):
            blocks.add(block)
            if not blocks.grows:
                command.discard()
                return False
            order.append(checksum(block))
        replace_file(_directories(cluster)[-1] / (name + _ORDER), " ".join(order).encode())
        return True
    return False


def whole_files(cluster: str) -> list[str]:
    """Return the names of those files."""
    return sorted(file.stem for directory in _directories(cluster) for file in directory.glob(f"*{_ORDER}"))


def whole(cluster: str, name: str) -> Iterator[bytes]:
    """Yield ``about``, then the blocks. The name may be that of a run that holds the file. Raises SourceTrouble."""
    for directory, suffix in itertools.product(_directories(cluster), (_ORDER, _HELD)):
        with contextlib.suppress(OSError, ValueError):
            if order := (directory / (name + suffix)).read_text().split():
                return map(Blocks(cluster).get, order)
    raise SourceTrouble(f"{place()} has no file of {name}")


def hold(cluster: str, name: str, run: str) -> None:
    """Let a file outlast `finish` and a newer one of its name, because this run may need it again."""
    for directory in _directories(cluster):
        with contextlib.suppress(OSError):
            replace_file(directory / (run + _HELD), (directory / (name + _ORDER)).read_bytes())


def release(run: str) -> None:
    """End a run's hold."""
    for directory in _directories():
        with contextlib.suppress(OSError):
            (directory / (run + _HELD)).unlink()


def _is_held(directory: Path) -> bool:
    with contextlib.suppress(OSError):
        return any(directory.glob(f"*{_HELD}"))
    return False


def _label(host: str) -> str:
    return hashlib.sha256(host.encode()).hexdigest()[:16]


def _directories(host: str = "") -> list[Path]:
    with contextlib.suppress(OSError):
        return sorted(place().glob(f"{_label(host) if host else '[0-9a-f]' * 16}.{'[0-9a-f]' * 16}"))
    return []


def _key_name(directory: Path) -> str:
    return directory.suffix[1:]


def _remove(directory: Path) -> None:
    boot_key.destroy(_key_name(directory))
    shutil.rmtree(directory, ignore_errors=True)
    with contextlib.suppress(OSError):
        directory.parent.rmdir()


def _tidy() -> None:
    for directory in _directories():
        with contextlib.suppress(OSError):
            longest = _LONGEST_OF_A_RUN if _is_held(directory) else LONGEST
            if not boot_key.read(_key_name(directory)) or directory.stat().st_mtime < time.time() - longest:
                _remove(directory)


class Blocks:
    """What is kept of one host. Without a host, nothing is. ``grows``: whether new blocks are kept."""

    def __init__(self, host: str = "", coming: int = 0) -> None:
        """``coming`` is the size of the file that is about to be fetched."""
        self.grows = False
        self._directory = Path()
        self._cipher: AESGCM | None = None
        self._unreadable = False
        with _LOCK:
            for directory in _directories(host) if host else ():
                if key := boot_key.read(_key_name(directory)):
                    self._directory, self._cipher = directory, AESGCM(key)
            if host and coming and _KEEPING:
                self._prepare(host, coming, _KEEPING[-1])

    def _prepare(self, host: str, coming: int, command: Keeping) -> None:
        try:
            state_path().mkdir(mode=0o700, parents=True, exist_ok=True)
            # The plain file and the snapshot from it come first, if they are on the same disk.
            is_shared = state_path().stat().st_dev == Path(scratch.place()).stat().st_dev
            scratch.require_room(str(state_path()), 4 * coming if is_shared else coming)
            if not self._cipher:
                directory = place() / f"{_label(host)}.{secrets.token_hex(8)}"
                key = boot_key.create(_key_name(directory))
                place().mkdir(mode=0o700, exist_ok=True)
                directory.mkdir(mode=0o700)
                self._directory, self._cipher = directory, AESGCM(key)
                command.begun.add(directory)
            self.grows = True
        except OSError as error:
            command.failure = error.strerror or "there is too little room"
        if self._cipher:
            command.used.add(self._directory)

    def names(self) -> list[str]:
        """Return the checksums of the blocks that the host need not send."""
        with contextlib.suppress(OSError):
            if self._cipher and not self._unreadable:
                return [path.name for path in self._directory.iterdir() if _NAME.fullmatch(path.name)]
        return []

    def get(self, name: str) -> bytes:
        """Return a block. Raises SourceTrouble if it is damaged or gone; the next attempt then does without any."""
        with contextlib.suppress(OSError, ValueError, InvalidTag):
            if self._cipher and _NAME.fullmatch(name):
                sealed = (self._directory / name).read_bytes()
                return zstandard.decompress(self._cipher.decrypt(sealed[:_NONCE], sealed[_NONCE:], name.encode()))
        self._unreadable = True
        raise SourceTrouble(f"the copy in {place()} is damaged")

    def add(self, block: bytes) -> None:
        """Keep a block, as long as that leaves room for the journal."""
        if not (self.grows and self._cipher):
            return
        path, nonce = self._directory / checksum(block), os.urandom(_NONCE)
        try:
            if self._unreadable or not path.exists():
                scratch.require_room(str(self._directory), len(block))
                part = path.with_suffix(f".{nonce.hex()}")
                part.touch(0o600)
                part.write_bytes(nonce + self._cipher.encrypt(nonce, zstandard.compress(block, 1), path.name.encode()))
                part.replace(path)
        except OSError:
            self.grows = False
