"""What has come from a host or a store, kept so that ``triage``, ``preview --check`` and ``run`` fetch it only once.

A block is used again only if the host has just found the same checksum in its own file, and a store's file only if the
store has just named the same version. So the copy is never out of date. It has every Secret: each block is encrypted
with a ``boot_key``, of which there are ``spare_keys``.
"""

import contextlib
import hashlib
import itertools
import os
import re
import secrets
import shutil
import threading
from collections.abc import Callable, Generator, Iterator, Sequence
from compression import zstd
from dataclasses import dataclass, field
from pathlib import Path

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from runbook.base import expiry, scratch
from runbook.base.files import replace_file
from runbook.base.state_directory import COPIES, state_path
from runbook.plan.plan import Plan
from runbook.snapshots.stores.copying import boot_key
from runbook.snapshots.stores.copying.on_host import BLOCK, checksum
lazy from runbook.hosts.upload import SourceError
lazy from runbook.snapshots.stores.copying import spare_keys

MAX_AGE = 24 * 3600
"""Seconds after a screen has last named a copy, at which it is given up."""
_MAX_AGE_IF_HELD = 7 * MAX_AGE
_NONCE_BYTES = 12
_ORDER_SUFFIX = ".order"
_HELD_SUFFIX = ".held"
_NAME = re.compile(r"[0-9a-f]{32}")
_LOCK = threading.Lock()


@dataclass(eq=False)
class KeepingCommand:
    """A command that adds to the copy.

    ``used_directories`` are the directories that it has used. ``created_directories`` are those that it made itself.
    """

    used_directories: set[Path] = field(default_factory=set)
    created_directories: set[Path] = field(default_factory=set)
    failure: str = ""
    hosts: Plan | None = None
    is_brief: bool = False
    """Nothing new outlasts the block."""
    has_the_only_copy: bool = False
    """It has kept something that cannot be fetched again."""

    def discard(self) -> None:
        """Remove the copies that this command has begun, because no later one needs them."""
        for directory in self.created_directories:
            _remove(directory)
        self.used_directories = self.used_directories - self.created_directories
        self.failure = ""

    def make_spare_keys(self) -> None:
        """Encrypt each copy's key with secrets from the hosts, if a copy has no spare key yet.

        If this command has the only copy of the data, the spare keys are always made anew, from the hosts' present
        secrets.
        """
        if not self.hosts or (all(map(spare_keys.holders, self.used_directories)) and not self.has_the_only_copy):
            return
        host_secrets = dict(spare_keys.fetch_secrets(self.hosts))
        for directory in self.used_directories:
            with contextlib.suppress(OSError):
                if host_secrets and (key := _read_key(directory)):
                    spare_keys.add(directory, key, host_secrets)

    def notes(self) -> Iterator[str]:
        """Yield what a person must know about the copy. Losing its key matters only if no host has that data."""
        if self.has_the_only_copy and self.used_directories:
            holders = set.intersection(*(set(spare_keys.holders(directory)) for directory in self.used_directories))
            local = {node.name for node in self.hosts.members if node.ssh.is_local} if self.hosts else set()
            if not holders - local:  # another host would give the key again
                event = "a reboot" if holders else "a logout or a reboot"
                yield f"warning: {event} of this machine can destroy the key of the kept copy"
        if self.failure:
            yield (
                f"New data cannot be kept in {copies_directory()}, "
                f"so the next command fetches it again: {self.failure}."
            )


_KEEPING_COMMANDS: list[KeepingCommand] = []


@contextlib.contextmanager
def keeping(tell: Callable[[str], object], hosts: Plan | None = None) -> Iterator[KeepingCommand]:
    """Keep what is fetched in this block. Outside of it, a copy is only read. ``tell`` gets any warnings."""
    command = KeepingCommand()
    _KEEPING_COMMANDS.append(command)
    try:
        _remove_unusable()
        if hosts:
            take_keys_from(hosts)
        yield command
    except KeyboardInterrupt:
        command.hosts = None  # Ctrl-C waits for no host
        raise
    finally:
        _KEEPING_COMMANDS.remove(command)
        if not command.is_brief:
            command.make_spare_keys()
            for directory in command.used_directories:
                with contextlib.suppress(OSError):
                    os.utime(directory)
        for note in command.notes():
            tell(note)


@contextlib.contextmanager
def keeping_briefly(hosts: Plan | None = None) -> Iterator[None]:
    """Keep what is fetched for this block alone. A copy that an earlier command has named stays until ``finish``."""
    with keeping(lambda _: None, hosts) as command:
        command.is_brief = True
        try:
            yield
        finally:
            command.discard()


def take_keys_from(hosts: Plan) -> None:
    """Name the hosts for the spare keys of a command that keeps copies, and bring back the keys that were lost."""
    if not _KEEPING_COMMANDS:
        return
    _KEEPING_COMMANDS[-1].hosts = hosts
    locked = [directory for directory in _directories() if not _read_key(directory)]
    names = {name for directory in locked for name in spare_keys.holders(directory)}
    with contextlib.closing(spare_keys.fetch_secrets(hosts, names)) as answers:
        for name, secret in answers:
            for directory in locked:
                if key := spare_keys.recover(directory, name, secret):
                    with contextlib.suppress(OSError):
                        boot_key.create(_key_name(directory), key)
            if all(map(_read_key, locked)):
                return


def awaited_hosts(cluster: str, name: str) -> list[str]:
    """Return the hosts of which one must answer before this file can be decrypted."""
    locked = (directory for directory in _directories(cluster) if not _read_key(directory))
    with_file = (directory for directory in locked if (directory / (name + _ORDER_SUFFIX)).exists())
    return sorted({host for directory in with_file for host in spare_keys.holders(directory)})


def copies_directory() -> Path:
    """Return the directory that has the copies, one directory for each host and for each file of a store."""
    return state_path() / COPIES


def note_database(host: str) -> None:
    """Note that the copy of this host, if there is one, has its database."""
    for directory in _directories(host):
        with contextlib.suppress(OSError):
            (directory / "database").touch(0o600)


def has_database(host: str) -> bool:
    """Return True if :func:`note_database` has noted that this host's copy has its database."""
    return any(os.path.exists(directory / "database") for directory in _directories(host) if _read_key(directory))


def remove_fetched() -> bool:
    """Remove the copies of all hosts, but no file that a run holds. Return True if there were any."""
    directories = [directory for directory in _directories() if not _is_held(directory)]
    for directory in directories:
        _remove(directory)
    return bool(directories)


def keep_whole(cluster: str, name: str, metadata: bytes, path: Path) -> bool:
    """Keep a file that no host has, with the cluster in the place of a host. Return False if that has failed."""
    try:
        with keeping(lambda _: None) as this_command, path.open("rb") as file:
            blocks = Blocks(cluster, 1)  # the room is checked for each block
            order: list[str] = []
            for block in itertools.chain([metadata], iter(lambda: file.read(BLOCK), b"")):
                blocks.add(block)
                if not blocks.keeps_new_blocks:
                    this_command.discard()
                    return False
                order.append(checksum(block))
            blocks.name_file(name, order)
    except OSError:
        return False
    for command in _KEEPING_COMMANDS:
        command.used_directories |= this_command.used_directories
        command.has_the_only_copy = True
    return True


def download_once(
    url: str, size: int, version: Callable[[], str], download: Callable[[], Iterator[bytes]]
) -> Generator[bytes]:
    """Yield a store's file as it is stored: from the copy if that is of its ``version``, else as it is downloaded.

    Only a command that keeps copies uses one. The others, such as a drill, are to show what the store gives now.
    """
    first_version = version() if _KEEPING_COMMANDS else ""
    if not first_version:
        yield from download()
        return
    name = _label(first_version)
    yielded_bytes = 0
    command = _KEEPING_COMMANDS[-1]
    with contextlib.suppress(SourceError):
        for block in read_whole(url, name):
            yielded_bytes += len(block)
            yield block
        if yielded_bytes == size:
            command.used_directories.update(filter(_read_key, _directories(url)))
            return
    for directory in _directories(url):  # of another version, or damaged
        command.used_directories.discard(directory)
        _remove(directory)
    blocks = Blocks(url, 0 if command.is_brief else size)
    order = list[str]()
    for piece in download():
        if blocks.keeps_new_blocks:
            blocks.add(piece)
            order.append(checksum(piece))
        if yielded_bytes < len(piece):
            yield piece[yielded_bytes:]
        yielded_bytes = max(0, yielded_bytes - len(piece))
    if blocks.keeps_new_blocks and version() == first_version:
        with contextlib.suppress(OSError):
            blocks.name_file(name, order)


def whole_files(cluster: str) -> list[str]:
    """Return the names of the files that are kept whole for this cluster; see :func:`keep_whole`."""
    return sorted({file.stem for directory in _directories(cluster) for file in directory.glob(f"*{_ORDER_SUFFIX}")})


def read_whole(cluster: str, name: str) -> Iterator[bytes]:
    """Yield a kept file's metadata, and then its blocks.

    The name may be that of a run that holds the file. Raises SourceError.
    """
    for directory, suffix in itertools.product(filter(_read_key, _directories(cluster)), (_ORDER_SUFFIX, _HELD_SUFFIX)):
        with contextlib.suppress(OSError, ValueError):
            if order := (directory / (name + suffix)).read_text().split():
                return map(Blocks(among=[directory]).get, order)
    raise SourceError(f"{copies_directory()} has no file of {name}")


def hold(cluster: str, name: str, run: str) -> None:
    """Let a file outlast `finish` and a newer one of its name, because this run may need it again."""
    for directory in _directories(cluster):
        with contextlib.suppress(OSError):
            replace_file(directory / (run + _HELD_SUFFIX), (directory / (name + _ORDER_SUFFIX)).read_bytes())


def release(run: str) -> None:
    """End a run's hold."""
    for directory in _directories():
        with contextlib.suppress(OSError):
            (directory / (run + _HELD_SUFFIX)).unlink()


def _is_held(directory: Path) -> bool:
    with contextlib.suppress(OSError):
        return any(directory.glob(f"*{_HELD_SUFFIX}"))
    return False


def _label(host: str) -> str:
    return hashlib.sha256(host.encode()).hexdigest()[:16]


def _directories(host: str = "") -> list[Path]:
    any_label = "[0-9a-f]" * 16
    label = _label(host) if host else any_label
    with contextlib.suppress(OSError):
        return sorted(copies_directory().glob(f"{label}.{any_label}"))
    return []


def _key_name(directory: Path) -> str:
    return directory.suffix[1:]


def _read_key(directory: Path) -> bytes | None:
    return boot_key.read(_key_name(directory))


def _remove(directory: Path) -> None:
    boot_key.destroy(_key_name(directory))
    shutil.rmtree(directory, ignore_errors=True)
    with contextlib.suppress(OSError):
        directory.parent.rmdir()


def remove_expired() -> None:
    """Remove the copies whose time is over."""
    lifetimes = {directory: _MAX_AGE_IF_HELD if _is_held(directory) else MAX_AGE for directory in _directories()}
    for directory in expiry.find_expired(lifetimes, state_path() / "overdue-copies-v1.json"):
        _remove(directory)


def _remove_unusable() -> None:
    remove_expired()
    for directory in _directories():
        with contextlib.suppress(OSError):
            if not (_read_key(directory) or spare_keys.exist(directory)):
                _remove(directory)


class Blocks:
    """What is kept of one host. Without a host, nothing is. ``keeps_new_blocks``: whether new blocks are kept."""

    def __init__(self, host: str = "", incoming_bytes: int = 0, *, among: Sequence[Path] = ()) -> None:
        """Open the blocks that are kept for ``host`` or, without a host, those in the directories ``among``.

        ``incoming_bytes`` is the size of the file that is about to be fetched.
        """
        self.keeps_new_blocks = False
        self._directory = Path()
        self._cipher: AESGCM | None = None
        self._unreadable = False
        with _LOCK:
            for directory in _directories(host) if host else among:
                if key := _read_key(directory):
                    self._directory = directory
                    self._cipher = AESGCM(key)
            if host and incoming_bytes and _KEEPING_COMMANDS:
                self._prepare(host, incoming_bytes, _KEEPING_COMMANDS[-1])

    def _prepare(self, host: str, incoming_bytes: int, command: KeepingCommand) -> None:
        try:
            state_path().mkdir(mode=0o700, parents=True, exist_ok=True)
            # The plain file and the snapshot from it come first, if they are on the same disk.
            is_shared = state_path().stat().st_dev == Path(scratch.directory()).stat().st_dev
            scratch.require_room(str(state_path()), 4 * incoming_bytes if is_shared else incoming_bytes)
            if not self._cipher:
                directory = copies_directory() / f"{_label(host)}.{secrets.token_hex(8)}"
                key = boot_key.create(_key_name(directory))
                copies_directory().mkdir(mode=0o700, exist_ok=True)
                directory.mkdir(mode=0o700)
                self._cipher = AESGCM(key)
                self._directory = directory
                command.created_directories.add(directory)
            self.keeps_new_blocks = True
        except OSError as error:
            command.failure = error.strerror or "there is too little room"
        if self._cipher:
            command.used_directories.add(self._directory)

    def name_file(self, name: str, order: Sequence[str]) -> None:
        """Record that these blocks make up a whole file. Raises OSError."""
        replace_file(self._directory / (name + _ORDER_SUFFIX), " ".join(order).encode())

    def names(self) -> list[str]:
        """Return the checksums of the blocks that the host need not send."""
        with contextlib.suppress(OSError):
            if self._cipher and not self._unreadable:
                return [path.name for path in self._directory.iterdir() if _NAME.fullmatch(path.name)]
        return []

    def get(self, name: str) -> bytes:
        """Return a block. Raises SourceError if it is damaged or gone; the next attempt then does without any."""
        with contextlib.suppress(OSError, ValueError, InvalidTag):
            if self._cipher and _NAME.fullmatch(name):
                sealed = (self._directory / name).read_bytes()
                return zstd.decompress(
                    self._cipher.decrypt(sealed[:_NONCE_BYTES], sealed[_NONCE_BYTES:], name.encode())
                )
        self._unreadable = True
        raise SourceError(f"the copy in {copies_directory()} is damaged")

    def add(self, block: bytes) -> None:
        """Keep a block, as long as that leaves room for the journal."""
        if not (self.keeps_new_blocks and self._cipher):
            return
        path = self._directory / checksum(block)
        nonce = os.urandom(_NONCE_BYTES)
        try:
            if self._unreadable or not path.exists():
                scratch.require_room(str(self._directory), len(block))
                part = path.with_suffix(f".{nonce.hex()}")
                part.touch(0o600)
                part.write_bytes(nonce + self._cipher.encrypt(nonce, zstd.compress(block, 1), path.name.encode()))
                part.replace(path)
        except OSError:
            self.keeps_new_blocks = False
