"""The journal: append-only, one JSON object per line, each line fsynced before its action starts.

Every line has ``seq`` (from 1), ``at`` (RFC 3339, UTC), ``epoch``, ``event``, ``prev`` (SHA-256 of the previous line in
hex; zeros for the first), ``sum`` and ``sig`` (``runbook.runs.signing``), and, if they apply, ``step`` and ``host``.
The first line contains the public key for its own signature and those of the following lines; an ``adopted`` line
contains a new key. The first line also names the journal's ``format``. A journal of 0.1.0 has no keys, ``sum`` or
``sig`` (``runbook.runs.first_release``). A crash may leave a torn last line, which is dropped. Any other damage is
reported as an error.
"""

from __future__ import annotations

import contextlib
import hashlib
import itertools
import json
import os
import shlex
import threading
from collections.abc import Callable, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any, NamedTuple

from runbook.base import files, formats
from runbook.base.clock import SteadyTime
from runbook.base.errors import Halted, NextStep, UsageError
from runbook.base.files import flush_to_disk, sync, write_all
from runbook.base.redaction import redact
from runbook.model.events import Event
from runbook.runs import first_release, journal_schema, program_source, signing

ZEROS = "0" * 64
NAMES = ("run", "plan", "nodes", "api_hosts", "etcd_only", "etcd_unit", "workers", "hosts", "joining", "key", "check")
PLACES = ("plan_file", "plan_base", "file", "base", "holder", "owner", "version")
TOOL_SUMS = ("etcdctl_sha256", "etcdutl_sha256", "crictl_sha256")
SUMS = ("plan_digest", "plan_sha256", "sha256", "snapshot_sha256", *TOOL_SUMS, "preview_digest")
BACK = ("back_to", "shared", "token", "source", "cut")
BUILDS = (formats.KEY, "installed", "steps_digest", "previewed", "running")
EXACT = frozenset(
    (*NAMES, *PLACES, *SUMS, *BACK, *BUILDS, signing.PUBLIC, "lines", "from", "to", "trigger", "severity")
)
"""Fields that the program reads back: its own keywords, host names, paths and checksums. All other text may come from
anywhere, so anything that looks like a secret is removed from it."""
INTRODUCES = Event.ADOPTED
"""The event that introduces the key of another engine."""
MAX_BYTES = 16 * 1024 * 1024
"""A journal has a few hundred lines; a larger file is not a journal."""
MAX_VALUES = 1_000_000
"""A journal has a few thousand values. A journal forged by one host must not exhaust this machine's memory."""
_FIRST_LINE = 1 << 22
"""Bytes. A real first line has a few thousand, and the names of all workers."""
BROKEN = "the entry does not continue the previous one (its field prev differs)"
MAX_TRIES = 2000
"""Maximum number of keys checked in a journal, and of wrongly signed lines skipped for each key."""
Line = dict[str, Any]


class JournalDamaged(Halted):
    """The journal was changed, or lost more than its last line."""


class LaterJournal(UsageError):
    """A later release of runbook wrote the journal, in a format that this one cannot read."""


def now() -> str:
    """Return the current time in the journal's format."""
    return _written(datetime.now(UTC))


def _written(at: datetime) -> str:
    return at.isoformat(timespec="microseconds").replace("+00:00", "Z")


def _time(lines: list[Line]) -> SteadyTime:
    """Return the clock for new lines, which never runs behind the last line."""
    today = datetime.now(UTC)
    last = datetime.fromisoformat(lines[-1]["at"]) if lines else today
    # If the last line is more than a day ahead, the clock was wrong then. Do not continue from there.
    return SteadyTime(last if today < last < today + timedelta(days=1) else today)


def sha(raw: bytes) -> str:
    """Return the SHA-256 of one line, without its newline, in hex."""
    return hashlib.sha256(raw).hexdigest()


def head(lines: Sequence[Line]) -> str:
    """Return the SHA-256 of the last line, which covers all lines before it; "" for an empty journal."""
    return sha(signing.as_text(lines[-1]).encode(errors="surrogatepass")) if lines else ""


def without_secrets(fields: Mapping[str, object]) -> Line:
    """Return the fields of a line with all text redacted, at every depth, except the fields in ``EXACT``."""
    return {key: value if key in EXACT else _redacted(value) for key, value in fields.items()}


def _redacted(value: object) -> object:
    if isinstance(value, str):
        return redact(value)
    if isinstance(value, Mapping):
        return {key: _redacted(inner) for key, inner in value.items()}
    if isinstance(value, list | tuple):
        return [_redacted(inner) for inner in value]
    return value


def read(path: Path, *, signatures: bool = False) -> tuple[list[Line], int]:
    """Return all valid lines of a journal on this machine, and their size in bytes. ``signatures``: see :func:`scan`.

    Raises JournalDamaged for any damage except a torn last line, and LaterJournal.
    """
    raw = _contents(path)
    first = first_line(raw)
    if later := formats.JOURNAL.later(first.get(formats.KEY)):
        raise LaterJournal(
            f"the journal of {path.parent.name} is {later}",
            reference="other-version",
            true="this command changed nothing",
            means="the journal is not damaged, but only that release or a later one can read it",
            next=program_source.to_install(first) or (formats.UPGRADE,),
        )
    unsigned = first_release.began(first)
    lines, good, fault = scan(raw, signatures=signatures and not unsigned, unsigned=unsigned)
    if fault:
        raise damaged(path, len(lines) + 1, fault, unsigned=unsigned)
    return lines, good


def first_line(raw: bytes) -> Line:
    """Return the first line, unchecked, to learn which release wrote the journal; {} if it is not a JSON object."""
    piece = raw[:_FIRST_LINE].partition(b"\n")[0]
    if _values(piece) > MAX_VALUES:
        return {}
    return _parse(piece) or {}


def _contents(path: Path) -> bytes:
    """Return the file's bytes. Raises JournalDamaged, also for a pipe or a device, without waiting for it."""
    try:
        return files.contents(path, MAX_BYTES)
    except OSError as error:
        raise JournalDamaged(
            f"the journal {path} cannot be read: {error.strerror}",
            reference="journal-damaged",
            true="this command changed nothing; the hosts are as the previous runbook command left them",
            means="without its journal, the state of the run is unknown",
            next=(
                NextStep(f"ls -l {shlex.quote(str(path))}", "shows why the file cannot be read"),
                NextStep("runbook adopt --host HOST", "if the file is lost: takes the journal from a host of the run"),
            ),
        ) from error


def scan(raw: bytes, *, signatures: bool = False, unsigned: bool = False) -> tuple[list[Line], int, str]:
    """Return the valid lines from the start, their size in bytes, and the fault of the next line ("" if none).

    A torn last line is not a fault: its action never started. ``signatures``: also check that each line is signed with
    the key that the journal names for it. ``unsigned``: the journal is of 0.1.0; never for a copy from a host.
    """
    if later := formats.JOURNAL.later(first_line(raw).get(formats.KEY)):
        return [], 0, f"the journal is {later}"
    if _values(raw) > MAX_VALUES:
        return [], 0, "the file is too large for a journal"
    pieces = raw.split(b"\n")
    lines, fault = _chained(pieces, unsigned=unsigned)
    if signatures and (keep := _signed(lines, pieces)) < len(lines):
        lines, fault = lines[:keep], "the entry is not signed with the right key"
    return lines, sum(len(piece) + 1 for piece in pieces[: len(lines)]), fault


def _values(raw: bytes) -> int:
    return sum(map(raw.count, (b"\n", b",", b"{", b"[")))


def _chained(pieces: Sequence[bytes], *, unsigned: bool) -> tuple[list[Line], str]:
    """Return the lines that form an unbroken chain, and the fault of the next line."""
    lines: list[Line] = []
    prev, epoch = ZEROS, 0
    for number, piece in enumerate(pieces[:-1], start=1):
        last = number == len(pieces) - 1 and not pieces[-1]
        line = _parse(piece)
        if line is None and last and (unsigned or b"\0" in piece):
            break  # a crash before the last block was written: this line's action never started
        if line is None:
            return lines, "the entry is not a JSON object"
        if fault := ("" if unsigned else signing.fault(piece)) or _fault(line, prev, number, epoch, unsigned=unsigned):
            return lines, fault
        lines.append(line)
        prev, epoch = sha(piece), line["epoch"]
    return lines, ""


def _signed(lines: Sequence[Line], pieces: Sequence[bytes]) -> int:
    """Return how many lines from the start are signed with the key that the journal names for them.

    Each line contains the checksum of the previous line, so a signature covers all earlier lines too. Only the last
    line of each key is checked, or the last one that the key did sign. ``MAX_TRIES`` limits the cost of a forged
    journal.
    """
    signers: list[str] = []
    for line in lines:
        signers.append(signer(line, signers[-1] if signers else ""))
    keep = 0
    for public, group in itertools.islice(itertools.groupby(signers), MAX_TRIES):
        begins, ends = keep, keep + len(list(group))
        tried = range(ends, max(begins, ends - MAX_TRIES), -1)
        keep = next((at for at in tried if signing.is_signed_by(pieces[at - 1], public)), begins)
        if keep < ends:
            break
    return keep


def signer(line: Line, before: str) -> str:
    """Return the public key for this line's signature. ``before``: the key of the previous line, "" for the first."""
    introduces = not before or line["event"] == INTRODUCES
    return str(line.get(signing.PUBLIC, "")) if introduces else before


def _parse(piece: bytes) -> Line | None:
    try:
        value = json.loads(piece)
    except (ValueError, RecursionError):
        return None
    return value if isinstance(value, dict) else None


def _fault(line: Line, prev: str, number: int, epoch: int, *, unsigned: bool) -> str:
    """Return the fault of a line. ``epoch`` is the epoch of the previous line; epochs never decrease."""
    if line.get("prev") != prev:
        return BROKEN
    if line.get("seq") != number:
        return f"the entry has the number (seq) {line.get('seq')}, not {number}"
    if fault := journal_schema.fault(line, unsigned=unsigned):
        return fault
    return (
        f"the entry's epoch is {line['epoch']}, lower than the previous entry's epoch, {epoch}"
        if line["epoch"] < epoch
        else ""
    )


def damaged(path: Path, number: int, what: str, *, unsigned: bool = False) -> JournalDamaged:
    """Return the error for a journal with damage in line ``number``. Only 0.1.0 can adopt its ``unsigned`` ones."""
    adopt = NextStep(
        f"runbook adopt --host HOST --run {path.parent.name}",
        "HOST: any host of the run; rebuilds the journal from the hosts' copies",
    )
    return JournalDamaged(
        f"{path}:{number}: the journal is damaged: {what}; replace it from a backup of this machine",
        reference="journal-damaged",
        true="this command changed nothing; the hosts are as the previous runbook command left them",
        means="this file does not show which steps followed the last valid line",
        next=first_release.with_it([adopt]) if unsigned else (adopt,),
    )


class _End(NamedTuple):
    """The end of the file: number of lines, bytes, and checksum and key of the last line. All change together."""

    lines: int
    size: int
    prev: str
    public: str


class Journal:
    """One run's journal, open for appending by one process; ``runbook.runs.directory`` holds the lock.

    The signing key is in the same directory. A new journal gets a new key.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self.listener: Callable[[Line], None] = lambda _: None
        """Called after each line has been fsynced; drives the progress display."""
        self._mutex = threading.RLock()  # reentrant: an interrupted thread must be able to record the interrupt
        self.lines: list[Line] = []
        size, prev, public = 0, ZEROS, ""
        if path.exists():
            self.lines, size = read(path, signatures=True)
        self._unsigned = bool(self.lines) and first_release.began(self.lines[0])
        self._fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        os.ftruncate(self._fd, size)
        if self.lines:
            prev = sha(os.pread(self._fd, size, 0).rstrip(b"\n").rsplit(b"\n", 1)[-1])
        for line in self.lines:
            public = signer(line, public)
        self._end = _End(len(self.lines), size, prev, public)
        self._values = _values(os.pread(self._fd, size, 0))
        self._clock = _time(self.lines)
        self._key = signing.Key.of(path.parent)
        if self._key is None and not self.lines:
            self.new_key()
        self.epoch = max((int(line["epoch"]) for line in self.lines), default=0)
        sync(path.parent)

    def new_key(self) -> None:
        """Create a new key, for a new journal or a takeover. Raises Halted if the key cannot be saved."""
        try:
            self._key = signing.Key.new(self.path.parent)
        except OSError as error:
            raise self._unwritable(error) from error

    @property
    def public(self) -> str:
        """The public key for the next line's signature; "" if this machine has no key."""
        return self._key.public if self._key else ""

    def _signing_key(self, end: _End, event: str) -> signing.Key:
        """Return the key for the next line. Raises Halted if this machine does not have the journal's key."""
        if self._key is None or (end.public not in ("", self._key.public) and event != INTRODUCES):
            run = self.path.parent.name
            raise Halted(
                f"{self.path.parent / signing.KEY_FILE}: the key that signs this journal is missing or was replaced",
                reference="journal-key-missing",
                true="this command changed nothing; the hosts are as the previous runbook command left them",
                means="the hosts accept only journal entries that are signed with the right key",
                next=(
                    NextStep(f"runbook adopt --host HOST --run {run}", "HOST: any host of the run; creates a new key"),
                ),
            )
        return self._key

    def append(
        self, event: Event, fields: Mapping[str, object] | None = None, *, step: str = "", host: str = ""
    ) -> Line:
        """Write one line, without secrets, and fsync it.

        Raises Halted if that fails, and leaves the file unchanged. After any other exception, such as Ctrl-C, the line
        is on disk completely or not at all. An interrupted write is repeated, because the action in the line may
        already be done.
        """
        with self._mutex:
            end = self._end
            line: Line = {"seq": end.lines + 1, "at": _written(self._clock.now()), "epoch": self.epoch, "event": event}
            line |= {key: value for key, value in (("step", step), ("host", host)) if value}
            line |= without_secrets(fields or {})
            if self._unsigned:  # it stays what it is, so 0.1.0 can still read it
                raw = signing.as_text({**line, "prev": end.prev}).encode()
            else:
                key = self._signing_key(end, event)
                if event == INTRODUCES or not end.lines:
                    line[signing.PUBLIC] = key.public
                raw = key.signed({**line, "prev": end.prev})
            line = json.loads(raw)
            after = _End(end.lines + 1, end.size + len(raw) + 1, sha(raw), self.public)
            values = self._values + _values(raw) + 1
            if after.size > MAX_BYTES or values > MAX_VALUES:
                raise self._full()
            self._values = values
            try:
                self._put(line, raw, end, after)
            except Halted:
                raise
            except BaseException:
                self._put(line, raw, end, after)
                raise
            self.listener(line)
            return line

    def _put(self, line: Line, raw: bytes, end: _End, after: _End) -> None:
        """Write the line after ``end``, in the file and in memory. Can be repeated after an interruption."""
        try:
            os.ftruncate(self._fd, end.size)  # remove the rest of an interrupted attempt
            os.lseek(self._fd, end.size, os.SEEK_SET)
            write_all(self._fd, raw + b"\n")
            flush_to_disk(self._fd)
        except OSError as error:
            with contextlib.suppress(OSError):
                os.ftruncate(self._fd, end.size)
            raise self._unwritable(error) from error
        self.lines[end.lines :] = [line]
        self._end = after

    def _full(self) -> Halted:
        return Halted(
            f"{self.path}: the journal is full: with another line, runbook could not read it",
            reference="journal-unwritable",
            true="the next command was not started, and the journal is whole",
            means="runbook cannot continue this run",
            next=(NextStep(f"runbook status {self.path.parent.name}", "shows the state of each host"),),
        )

    def _unwritable(self, error: OSError) -> Halted:
        return Halted(
            f"{self.path}: the journal cannot be written: {error.strerror}; free some space, or repair the disk",
            reference="journal-unwritable",
            true="the next command was not started",
            means="runbook stops, because a run without a journal cannot be resumed",
            next=(
                f"df -h {shlex.quote(str(self.path.parent))}",
                NextStep(f"runbook resume {self.path.parent.name}", "once the disk has free space"),
            ),
        )

    @property
    def size(self) -> int:
        """Size in bytes, all fsynced."""
        return self._end.size

    def tail(self, offset: int) -> bytes:
        """Return everything from byte ``offset`` on: whole lines, all fsynced."""
        with self._mutex:
            return os.pread(self._fd, self._end.size - offset, offset)

    def close(self) -> None:
        """Close the file. A late thread gets an error and never writes to another file with the same descriptor."""
        with self._mutex:
            fd, self._fd = self._fd, -1
            os.close(fd)
