"""The journal: append-only, one JSON object per line, each line fsynced before its action starts.

Every line has ``seq`` (from 1), ``at`` (RFC 3339, UTC), ``epoch``, ``event``, ``prev`` (SHA-256 of the previous line in
hex; zeros for the first), ``sum`` and ``sig`` (``runbook.engine.runs.signing``), and, if they apply, ``step`` and
``host``. The first line contains the public key for its own signature and those of the following lines; an ``adopted``
line contains a new key. The first line also names the journal's ``format``. ``runbook.engine.runs.migrations``
describes the unsigned journals. A crash may leave a torn last line, which is dropped. Any other damage is reported as
an error.
"""

import contextlib
import hashlib
import itertools
import json
import os
import threading
from collections.abc import Callable, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any, NamedTuple

from runbook.base import files, formats, typed_command
from runbook.base.clock import SteadyTime
from runbook.base.errors import Halted, NextStep, RepeatCommand, UsageError
from runbook.base.files import flush_to_disk, sync, write_all
from runbook.base.pasting import format_command
from runbook.base.redaction import redact
from runbook.base.text import rfc3339
from runbook.engine.runs import journal_schema, migrations, program_source, signing
from runbook.plan.events import Event

FIRST_PREV = "0" * 64
NAME_FIELDS = (
    "run",
    "plan",
    "nodes",
    "api_hosts",
    "etcd_only",
    "etcd_unit",
    "workers",
    "hosts",
    "joining",
    "key",
    "check",
)
PATH_AND_OWNER_FIELDS = ("plan_file", "plan_base", "plan_store", "file", "base", "holder", "owner", "version")
TOOL_CHECKSUM_FIELDS = ("etcdctl_sha256", "etcdutl_sha256", "crictl_sha256")
CHECKSUM_FIELDS = ("plan_digest", "plan_sha256", "sha256", "snapshot_sha256", *TOOL_CHECKSUM_FIELDS, "preview_digest")
GENERATION_FIELDS = ("back_to", "shared", "token", "source", "cut")
BUILD_FIELDS = (formats.KEY, "installed", "steps_digest", "previewed", "running")
UNREDACTED_FIELDS = frozenset(
    (
        *NAME_FIELDS,
        *PATH_AND_OWNER_FIELDS,
        *CHECKSUM_FIELDS,
        *GENERATION_FIELDS,
        *BUILD_FIELDS,
        signing.PUBLIC_KEY_FIELD,
        "lines",
        "from",
        "to",
        "trigger",
        "severity",
    )
)
"""Fields that the program reads back: its own keywords, host names, paths and checksums. All other text may come from
anywhere, so anything that looks like a secret is removed from it."""
NEW_KEY_EVENT = Event.ADOPTED
"""The event that introduces the key of another engine."""
MAX_BYTES = 16 * 1024 * 1024
"""A journal has a few hundred lines; a larger file is not a journal."""
MAX_VALUES = 1_000_000
"""A journal has a few thousand values. A journal forged by one host must not exhaust this machine's memory."""
_MAX_FIRST_LINE_BYTES = 1 << 22
"""Bytes. A real first line has a few thousand, and the names of all workers."""
_MAX_CLOSING_LINE_BYTES = 1 << 14
"""Bytes. The line that closes a run usually has a few hundred."""
BROKEN_CHAIN = "the entry does not continue the previous one (its field prev differs)"
MAX_SIGNATURE_CHECKS = 2000
"""Maximum number of keys checked in a journal, and of wrongly signed lines skipped for each key."""
Line = dict[str, Any]


class JournalDamaged(Halted):
    """The journal was changed, or lost more than its last line."""


class LaterJournal(UsageError):
    """A later release of runbook wrote the journal, in a format that this one cannot read."""


class ScanResult(NamedTuple):
    """The valid beginning of a journal."""

    lines: list[Line]
    size: int
    """Of these lines, in bytes."""
    fault: str | None
    """What is wrong with the next line."""


def now() -> str:
    """Return the current time in the journal's format."""
    return _format_time(datetime.now(UTC))


def _format_time(moment: datetime) -> str:
    return rfc3339(moment, "microseconds")


def _clock_after(lines: list[Line]) -> SteadyTime:
    """Return the clock for new lines, which never runs behind the last line."""
    current_time = datetime.now(UTC)
    last_line_time = datetime.fromisoformat(lines[-1]["at"]) if lines else current_time
    # If the last line is more than a day ahead, the clock was wrong then. Do not continue from there.
    if current_time < last_line_time < current_time + timedelta(days=1):
        return SteadyTime(last_line_time)
    return SteadyTime(current_time)


def line_sha256(raw: bytes) -> str:
    """Return the SHA-256 of one line, without its newline, in hex."""
    return hashlib.sha256(raw).hexdigest()


def head_sha256(lines: Sequence[Line]) -> str:
    """Return the SHA-256 of the last line, which covers all lines before it; "" for an empty journal."""
    return line_sha256(signing.as_text(lines[-1]).encode(errors="surrogatepass")) if lines else ""


def without_secrets(fields: Mapping[str, object]) -> Line:
    """Return the fields of a line with all text redacted, at every depth, except ``UNREDACTED_FIELDS``."""
    return {key: value if key in UNREDACTED_FIELDS else _redacted(value) for key, value in fields.items()}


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
    raw = _read_bytes(path)
    header = first_line(raw)
    if later_format := formats.JOURNAL.describe_if_later(header.get(formats.KEY)):
        raise LaterJournal(
            f"the journal of {path.parent.name} is {later_format}",
            reference="other-version",
            facts="this command changed nothing",
            meaning="the journal is not damaged, but only that release or a later one can read it",
            next=program_source.install_steps(header) or (formats.UPGRADE,),
        )
    unsigned = migrations.is_of_first_release(header)
    lines, valid_bytes, fault = scan(raw, signatures=signatures and not unsigned, unsigned=unsigned)
    if fault:
        raise damage_error(path, len(lines) + 1, fault, unsigned=unsigned)
    return lines, valid_bytes


def ends_with_closing(path: Path) -> bool:
    """Return True if the journal's last line closes its run. The lines between the first and the last are not read.

    Only a later line can open a run again, so True is certain. After False, only a replay can tell.
    """
    try:
        with files.open_regular_file(path) as file:
            header = first_line(file.readline(_MAX_FIRST_LINE_BYTES))
            file.seek(max(0, file.seek(0, os.SEEK_END) - _MAX_CLOSING_LINE_BYTES))
            end = file.read(_MAX_CLOSING_LINE_BYTES)
    except OSError:
        return False
    if header.get("event") != Event.RUN or formats.JOURNAL.describe_if_later(header.get(formats.KEY)):
        return False
    raw_line = end.removesuffix(b"\n").rpartition(b"\n")[2]
    is_intact = end.endswith(b"\n") and signing.find_checksum_fault(raw_line) is None
    return is_intact and (_parse_line(raw_line) or {}).get("event") == Event.CLOSED


def first_line(raw: bytes) -> Line:
    """Return the first line, unchecked, to learn which release wrote the journal; {} if it is not a JSON object."""
    raw_line = raw[:_MAX_FIRST_LINE_BYTES].partition(b"\n")[0]
    if _estimate_value_count(raw_line) > MAX_VALUES:
        return {}
    return _parse_line(raw_line) or {}


def _read_bytes(path: Path) -> bytes:
    """Return the file's bytes. Raises JournalDamaged, also for a pipe or a device, without waiting for it."""
    try:
        return files.read_regular_file(path, MAX_BYTES)
    except OSError as error:
        raise JournalDamaged(
            f"the journal {path} cannot be read: {error.strerror}",
            reference="journal-damaged",
            facts="this command changed nothing; the hosts are as the previous runbook command left them",
            meaning="without its journal, the state of the run is unknown",
            next=(
                NextStep(format_command(t"ls -l {path}"), "shows why the file cannot be read"),
                NextStep("runbook adopt --host HOST", "if the file is lost: takes the journal from a host of the run"),
            ),
        ) from error


def scan(raw: bytes, *, signatures: bool = False, unsigned: bool = False) -> ScanResult:
    """Read a journal up to its first fault.

    A torn last line is not a fault: its action never started. ``signatures``: also check that each line is signed with
    the key that the journal names for it. ``unsigned``: it need have no signatures; never for a copy from a host.
    """
    if later_format := formats.JOURNAL.describe_if_later(first_line(raw).get(formats.KEY)):
        return ScanResult([], 0, f"the journal is {later_format}")
    if _estimate_value_count(raw) > MAX_VALUES:
        return ScanResult([], 0, "the file is too large for a journal")
    raw_lines = raw.split(b"\n")
    lines, fault = _parse_chain(raw_lines, unsigned=unsigned)
    if signatures and (signed_count := _count_signed_lines(lines, raw_lines)) < len(lines):
        lines = lines[:signed_count]
        fault = "the entry is not signed with the right key"
    size = sum(len(raw_line) + 1 for raw_line in raw_lines[: len(lines)])
    return ScanResult(lines, size, fault)


def _estimate_value_count(raw: bytes) -> int:
    return sum(map(raw.count, (b"\n", b",", b"{", b"[")))


def _parse_chain(raw_lines: Sequence[bytes], *, unsigned: bool) -> tuple[list[Line], str | None]:
    """Return the lines that form an unbroken chain, and the fault of the next line."""
    lines: list[Line] = []
    prev = FIRST_PREV
    epoch = 0
    for number, raw_line in enumerate(raw_lines[:-1], start=1):
        is_last = number == len(raw_lines) - 1 and not raw_lines[-1]
        line = _parse_line(raw_line)
        if line is None and is_last and (unsigned or b"\0" in raw_line):
            break  # a crash before the last block was written: this line's action never started
        if line is None:
            return lines, "the entry is not a JSON object"
        if not unsigned and (fault := signing.find_checksum_fault(raw_line)):
            return lines, fault
        if fault := _find_line_fault(line, prev, number, epoch, unsigned=unsigned):
            return lines, fault
        lines.append(line)
        prev = line_sha256(raw_line)
        epoch = line["epoch"]
    return lines, None


def _count_signed_lines(lines: Sequence[Line], raw_lines: Sequence[bytes]) -> int:
    """Return how many lines from the start are signed with the key that the journal names for them.

    Each line contains the checksum of the previous line, so a signature covers all earlier lines too. Only the last
    line of each key is checked, or the last one that the key did sign. ``MAX_SIGNATURE_CHECKS`` limits the cost of a
    forged journal.
    """
    signers: list[str] = []
    for line in lines:
        signers.append(public_key_for(line, signers[-1] if signers else ""))
    signed_count = 0
    for public_key, group in itertools.islice(itertools.groupby(signers), MAX_SIGNATURE_CHECKS):
        group_start = signed_count
        group_end = group_start + len(list(group))
        search_limit = max(group_start, group_end - MAX_SIGNATURE_CHECKS)
        for number in range(group_end, search_limit, -1):
            if signing.is_signed_by(raw_lines[number - 1], public_key):
                signed_count = number
                break
        if signed_count < group_end:
            break
    return signed_count


def public_key_for(line: Line, previous_key: str) -> str:
    """Return the public key for this line's signature.

    ``previous_key``: the key of the previous line, "" for the first.
    """
    introduces_key = not previous_key or line["event"] == NEW_KEY_EVENT
    return str(line.get(signing.PUBLIC_KEY_FIELD, "")) if introduces_key else previous_key


def _parse_line(raw_line: bytes) -> Line | None:
    try:
        value = json.loads(raw_line)
    except ValueError, RecursionError:
        return None
    return value if isinstance(value, dict) else None


def _find_line_fault(line: Line, prev: str, number: int, epoch: int, *, unsigned: bool) -> str | None:
    """Return the fault of a line. ``epoch`` is the epoch of the previous line; epochs never decrease."""
    if line.get("prev") != prev:
        return BROKEN_CHAIN
    if line.get("seq") != number:
        return f"the entry has the number (seq) {line.get('seq')}, not {number}"
    if fault := journal_schema.find_fault(line, unsigned=unsigned):
        return fault
    if line["epoch"] < epoch:
        return f"the entry's process number (epoch) is {line['epoch']}, lower than the previous entry's, {epoch}"
    return None


def damage_error(path: Path, number: int, fault: str, *, unsigned: bool = False) -> JournalDamaged:
    """Return the error for a journal with damage in line ``number``. This program adopts no ``unsigned`` one."""
    adopt = NextStep(
        f"runbook adopt --host HOST --run {path.parent.name}",
        "HOST: any host of the run; rebuilds the journal from the hosts' copies",
    )
    return JournalDamaged(
        f"{path}:{number}: the journal is damaged: {fault}; replace it from a backup of this machine",
        reference="journal-damaged",
        facts="this command changed nothing; the hosts are as the previous runbook command left them",
        meaning="this file does not show which steps followed the last valid line",
        next=migrations.with_first_release([adopt]) if unsigned else (adopt,),
    )


class _FileEnd(NamedTuple):
    """The end of the file: number of lines, bytes, and checksum and key of the last line. All change together."""

    line_count: int
    size: int
    prev: str
    public_key: str


class Journal:
    """One run's journal, open for appending by one process; ``runbook.engine.runs.directory`` holds the lock.

    The signing key is in the same directory. A new or unsigned journal gets a new key.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self.listener: Callable[[Line], None] = lambda _: None
        """Called after each line has been fsynced; drives the progress display."""
        self._mutex = threading.RLock()  # reentrant: an interrupted thread must be able to record the interrupt
        self.lines: list[Line] = []
        size = 0
        prev = FIRST_PREV
        public_key = ""
        if path.exists():
            self.lines, size = read(path, signatures=True)
        self._fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        os.ftruncate(self._fd, size)
        if self.lines:
            last_raw_line = os.pread(self._fd, size, 0).rstrip(b"\n").rpartition(b"\n")[2]
            prev = line_sha256(last_raw_line)
        for line in self.lines:
            public_key = public_key_for(line, public_key)
        self._end = _FileEnd(len(self.lines), size, prev, public_key)
        self._value_count = _estimate_value_count(os.pread(self._fd, size, 0))
        self._clock = _clock_after(self.lines)
        self._key = signing.SigningKey.load(path.parent)
        if self._key is None and not public_key:
            self.create_key()
        self.epoch = max((int(line["epoch"]) for line in self.lines), default=0)
        sync(path.parent)

    def create_key(self) -> None:
        """Create a new key, for a new journal or a takeover. Raises Halted if the key cannot be saved."""
        try:
            self._key = signing.SigningKey.create(self.path.parent)
        except OSError as error:
            raise self._unwritable_error(error) from error

    @property
    def public_key(self) -> str:
        """The public key for the next line's signature; "" if this machine has no key."""
        return self._key.public_key if self._key else ""

    def _signing_key(self, end: _FileEnd, event: str) -> signing.SigningKey:
        """Return the key for the next line. Raises Halted if this machine does not have the journal's key."""
        if self._key is None or (end.public_key not in ("", self._key.public_key) and event != NEW_KEY_EVENT):
            adopt_command = f"runbook adopt --host HOST --run {self.path.parent.name}"
            raise Halted(
                f"{self.path.parent / signing.KEY_FILE}: the key that signs this journal is missing or was replaced",
                reference="journal-key-missing",
                facts="this command changed nothing; the hosts are as the previous runbook command left them",
                meaning="the hosts accept only journal entries that are signed with the right key",
                next=(NextStep(adopt_command, "HOST: any host of the run; creates a new key"),),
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
            line: Line = {
                "seq": end.line_count + 1,
                "at": _format_time(self._clock.now()),
                "epoch": self.epoch,
                "event": event,
            }
            if step:
                line["step"] = step
            if host:
                line["host"] = host
            line |= without_secrets(fields or {})
            key = self._signing_key(end, event)
            if event == NEW_KEY_EVENT or not end.line_count:
                line[signing.PUBLIC_KEY_FIELD] = key.public_key
            raw = key.sign_line({**line, "prev": end.prev})
            line = dict(json.loads(raw))
            new_end = _FileEnd(end.line_count + 1, end.size + len(raw) + 1, line_sha256(raw), self.public_key)
            value_count = self._value_count + _estimate_value_count(raw) + 1
            if new_end.size > MAX_BYTES or value_count > MAX_VALUES:
                raise self._full_error()
            self._value_count = value_count
            try:
                self._write_line(line, raw, end, new_end)
            except Halted:
                raise
            except BaseException:
                self._write_line(line, raw, end, new_end)
                raise
            self.listener(line)
            return line

    def _write_line(self, line: Line, raw: bytes, end: _FileEnd, new_end: _FileEnd) -> None:
        """Write the line after ``end``, in the file and in memory. Can be repeated after an interruption."""
        try:
            os.ftruncate(self._fd, end.size)  # remove the rest of an interrupted attempt
            os.lseek(self._fd, end.size, os.SEEK_SET)
            write_all(self._fd, raw + b"\n")
            flush_to_disk(self._fd)
        except OSError as error:
            with contextlib.suppress(OSError):
                os.ftruncate(self._fd, end.size)
            raise self._unwritable_error(error) from error
        self.lines[end.line_count :] = [line]
        self._end = new_end

    def _full_error(self) -> Halted:
        return Halted(
            f"{self.path}: the journal is full: with another line, runbook could not read it",
            reference="journal-unwritable",
            facts="the next command was not started, and the journal is not damaged",
            meaning="runbook cannot continue this run",
            next=(NextStep(f"runbook status {self.path.parent.name}", "shows the state of each host"),),
        )

    def _unwritable_error(self, error: OSError) -> Halted:
        # A `resume` would go forward, although the user has asked for a rollback that the journal does not show yet.
        is_repeatable = typed_command.current().verb in ("resume", "rollback", "finish", "adopt")
        again = RepeatCommand.unchanged() if is_repeatable else f"runbook resume {self.path.parent.name}"
        return Halted(
            f"{self.path}: the journal cannot be written: {error.strerror}; free some space, or repair the disk",
            reference="journal-unwritable",
            facts="the next command was not started",
            meaning="runbook stops, because a run without a journal cannot be resumed",
            next=(
                format_command(t"df -h {self.path.parent}"),
                NextStep(again, "once the disk has free space"),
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
