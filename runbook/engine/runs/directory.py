"""Runs on the responder's machine: one directory per run, with its journal, plan and lock."""

import contextlib
import fcntl
import getpass
import json
import os
import re
import secrets
import socket
import stat
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import IO, Any

from runbook.base import formats
from runbook.base.errors import HostLocked, NextStep, RunbookError
from runbook.base.files import read_regular_file, replace_file, sync
from runbook.base.pasting import format_command
from runbook.base.state_directory import state_path
from runbook.base.text import format_timestamp
from runbook.engine.runs import silent_hosts
from runbook.engine.runs.journal import Journal, Line, now, read
from runbook.plan.events import Event


def state_dir() -> Path:
    """Return :func:`state_path`, and create it with mode 0700. Raises RunbookError if that fails."""
    path = state_path()
    try:
        path.mkdir(mode=0o700, parents=True, exist_ok=True)
        (path / "runs").mkdir(mode=0o700, exist_ok=True)
        (path / "runs").chmod(0o700)  # not its parent, which may be the responder's own directory
    except OSError as error:
        raise _unwritable_directory_error(path, error.strerror) from error
    return path


def _unwritable_directory_error(path: Path, why: str | None) -> RunbookError:
    return RunbookError(
        f"the directory {path} for the journal cannot be created: {why}",
        reference="state-directory-unwritable",
        facts="no step was started, and no host was changed",
        meaning="a run without a journal could not be resumed",
        next=(
            format_command(t"df -h {path.parent}"),
            NextStep(format_command(t"ls -ld {path}"), "if the disk is not full: shows what is in the way"),
            NextStep("export RUNBOOK_STATE_DIR=/a/directory/with/room", "then repeat the command"),
        ),
    )


def user_at_machine() -> str:
    """Return ``user@machine``. Unsafe characters are replaced, because the text is written on hosts."""
    try:
        user = getpass.getuser()
    except KeyError, OSError:
        user = str(os.getuid())
    return re.sub(r"[^A-Za-z0-9@._-]", "_", f"{user}@{socket.gethostname()}")


def new_run_id(plan_name: str) -> str:
    """Return a run ID: ``<plan name>-<UTC yyyymmddthhmmssz>-<4 hex>``."""
    return f"{plan_name}-{datetime.now(UTC):%Y%m%dt%H%M%Sz}-{secrets.token_hex(2)}"


@dataclass(frozen=True)
class EngineProcess:
    """The process on this machine that works on a run; 0 and "" until it has recorded its details."""

    pid: int = 0
    user_at_machine: str = ""
    since: str = ""
    silent: dict[str, str] = field(default_factory=dict)
    """Hosts that do not answer this process now, and since when (RFC 3339)."""

    def document(self) -> dict[str, Any]:
        """Return the fields for programs."""
        return {"pid": self.pid, "holder": self.user_at_machine, "since": self.since, "silent": dict(self.silent)}

    def __str__(self) -> str:
        process = "another process on this machine"
        if self.pid:
            process = f"process {self.pid} of {self.user_at_machine} on this machine"
        return f"{process}, since {format_timestamp(self.since)}" if self.since else process


@dataclass(frozen=True)
class Run:
    """The directory of one run."""

    path: Path

    @property
    def id(self) -> str:
        """The run ID."""
        return self.path.name

    @property
    def journal_path(self) -> Path:
        """Path of the journal."""
        return self.path / "journal.jsonl"

    @property
    def plan_path(self) -> Path:
        """Path of the approved plan."""
        return self.path / "plan.yaml"

    @property
    def settings_path(self) -> Path:
        """Path of the plan from ``resume --plan``, if any: other connection, timeout, verify or notify settings."""
        return self.path / "plan.resumed.yaml"

    @property
    def grow_plan_path(self) -> Path:
        """Path of the repair plan that adds the control planes which the restore has left out, if any."""
        return self.path / "grow.yaml"

    @property
    def later_refusal_path(self) -> Path:
        """Path of the empty file that says that a later run of the same plan was refused."""
        return self.path / "later-run-refused"

    def takeover_marker_path(self, lines: Sequence[Line]) -> Path:
        """Path of the empty file that says that another machine has continued the run after these lines."""
        return self.path / f"taken-over-after-{len(lines)}"

    @property
    def why_not_a_run(self) -> str | None:
        """The reason why this directory is not a run of this program; None if it may be one."""
        try:
            is_regular_file = stat.S_ISREG(self.journal_path.stat().st_mode)
        except OSError:  # unknown here; the error is reported when the journal is read
            return None
        if not is_regular_file:
            return "its journal is not a regular file"
        try:
            _parse_start_time(self.id)
        except ValueError:
            return "its name has an invalid time"
        return None

    def read_lines(self) -> list[Line]:
        """Return the journal's valid lines. Raises JournalDamaged and LaterJournal."""
        lines, _ = read(self.journal_path)
        return lines

    def find_engine_process(self) -> EngineProcess | None:
        """Return the process that has locked this run's directory; None if no engine works on the run here."""
        try:
            with open(self.path / "lock", opener=_open_nonblocking) as file:
                try:
                    fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
                except OSError:
                    return replace(_parse_engine_process(file.read()), silent=silent_hosts.read(self.path))
        except OSError:  # no engine has ever been started
            return None
        return None

    def read_plan_files(self) -> dict[str, bytes]:
        """Return the files, except the journal, that the hosts keep copies of."""
        existing_paths = (path for path in (self.plan_path, self.settings_path) if path.exists())
        return {path.name: read_regular_file(path) for path in existing_paths}

    @contextlib.contextmanager
    def locked(self) -> Iterator[Journal]:
        """Open the journal for this process alone. Raises HostLocked if another process has locked the run."""
        with self.lock_directory():
            journal = Journal(self.journal_path)
            try:
                yield journal
            finally:
                journal.close()

    @contextlib.contextmanager
    def lock_directory(self) -> Iterator[None]:
        """Lock the run's directory for this process. Raises HostLocked if another process has locked it."""
        lock = self.path / "lock"
        if lock.is_fifo():  # a pipe cannot lock a run, and cannot be written to
            lock.unlink()
        with open(lock, "a+", opener=open_private) as file:
            if not _try_lock(file):
                file.seek(0)
                raise _run_in_use_error(self.id, _parse_engine_process(file.read()))
            file.truncate(0)
            holder = {"pid": os.getpid(), "holder": user_at_machine(), "since": now()}
            with contextlib.suppress(OSError):  # on a full disk, the lock holds without this note
                os.write(file.fileno(), json.dumps(holder).encode())
            try:
                yield
            finally:
                file.truncate(0)


def _open_nonblocking(path: str, flags: int) -> int:
    """Opener that does not wait for the writer of a pipe."""
    return os.open(path, flags | os.O_NONBLOCK)


def open_private(path: str, flags: int) -> int:
    """Opener for files that only the responder can read."""
    return os.open(path, flags, 0o600)


def _try_lock(file: IO[str]) -> bool:
    """Lock the file. Retry for a moment, because a `status` command may be reading the lock."""
    for wait in (0.05, 0.1, 0.2, 0.0):
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            time.sleep(wait)
        else:
            return True
    return False


def _parse_engine_process(text: str) -> EngineProcess:
    try:
        fields = json.loads(text)
        return EngineProcess(int(fields["pid"]), str(fields["holder"]), str(fields["since"]))
    except ValueError, KeyError, TypeError:
        return EngineProcess()


def _run_in_use_error(run_id: str, engine: EngineProcess) -> HostLocked:
    return HostLocked(
        f"run {run_id} is in use by {engine}",
        reference="run-active",
        facts="this command changed nothing",
        meaning="only one process may work on a run at a time; the other one continues",
        next=(f"runbook status {run_id}",),
    )


def sync_run_path(run: Run) -> None:
    """Make the path to a run's directory durable; the first run may have created every part. Raises OSError."""
    sync(run.path.parent)
    for folder in run.path.parents[1:5]:
        with contextlib.suppress(OSError):  # above the responder's own directories
            sync(folder)


def create(run_id: str, plan_text: bytes, header: Mapping[str, Any]) -> Run:
    """Create a run's directory with the approved plan and the journal's first line. Raises RunbookError."""
    run = Run(state_dir() / "runs" / run_id)
    try:
        run.path.mkdir(mode=0o700)
        sync_run_path(run)
        replace_file(run.plan_path, plan_text)
    except OSError as error:
        raise _unwritable_directory_error(run.path, error.strerror) from error
    journal = Journal(run.journal_path)
    try:
        journal.append(Event.RUN, {formats.KEY: str(formats.JOURNAL), "run": run_id, **header})
    finally:
        journal.close()
    return run


def all_runs() -> list[Run]:
    """Return all runs, newest first."""
    runs = [Run(path) for path in (state_dir() / "runs").iterdir() if _has_journal(path)]
    return sorted(runs, key=lambda run: (_start_timestamp(run), _journal_mtime(run), run.id), reverse=True)


def _has_journal(path: Path) -> bool:
    """Return True if there is a journal, or if access is denied: another user's run is listed too."""
    try:
        (path / "journal.jsonl").stat()
    except OSError as error:
        return isinstance(error, PermissionError)
    return True


def _parse_start_time(run_id: str) -> datetime | None:
    """Return the start time in a run ID, or None. Raises ValueError for a time that does not exist."""
    match = re.search(r"-(\d{8}t\d{6})z-", run_id)
    return datetime.fromisoformat(match[1]).replace(tzinfo=UTC) if match else None


def _start_timestamp(run: Run) -> float:
    """Return the start time in the run ID, else the journal's modification time, in seconds since 1970."""
    with contextlib.suppress(ValueError):
        if start_time := _parse_start_time(run.id):
            return start_time.timestamp()
    return _journal_mtime(run)


def _journal_mtime(run: Run) -> float:
    try:
        return run.journal_path.stat().st_mtime
    except OSError:  # just removed
        return 0.0
