"""Read a snapshot's contents in the background: in a separate process, once, and started as early as possible.

The process is separate because the work is CPU-bound: a thread would slow down the connections to the hosts, and its
memory would stay with the program. If the snapshot is on a host, the process fetches it first (``remote_reader``).
"""

from __future__ import annotations

import contextlib
import json
import os
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import IO, Any, TypeVar

from runbook.base.text import duration, so_far
from runbook.base.waits import WAITS
from runbook.hosts import ssh_master
from runbook.hosts.address import Address
from runbook.snapshots.format.bolt import NotBolt
from runbook.snapshots.format.content import WRITTEN, Changed, Content, NotWhole, touched
from runbook.snapshots.format.reading_process import DAMAGED, NOT_WHOLE, WRITTEN_TO

LONGEST = 600.0
"""Timeout in seconds for the largest snapshot that etcd allows, on a slow disk."""

T = TypeVar("T")
_Key = tuple[Path, tuple[str, ...], tuple[int, ...]]


@dataclass(frozen=True)
class There:
    """A snapshot on a host's disk: the order for the process that fetches it.

    ``address`` is the host's, as :meth:`runbook.hosts.address.Address.to_json` writes it. ``wanted`` are etcd keys.
    ``sha256`` and ``allow_missing_trailer`` are the plan's; ``sha256`` is "" if the plan has none.
    """

    address: str
    path: str
    wanted: tuple[str, ...] = ()
    sha256: str = ""
    allow_missing_trailer: bool = False


@dataclass(frozen=True)
class Fetched:
    """The properties and contents of a snapshot fetched from a host: intact, and the one that the plan means.

    ``size`` is in bytes, ``sha256`` is that of the whole file in hex. ``warnings`` are those of
    :meth:`runbook.snapshots.format.integrity.SnapshotFacts.warnings`.
    """

    sha256: str
    size: int
    revision: int
    warnings: tuple[str, ...]
    content: Content

    @staticmethod
    def from_json(text: str) -> Fetched:
        """Parse the output of :meth:`json`."""
        value: dict[str, Any] = json.loads(text)
        value["warnings"] = tuple(value["warnings"])
        return Fetched(**value | {"content": Content.from_json(value["content"])})

    def json(self) -> str:
        """Return the result as one line of JSON."""
        return json.dumps(vars(self) | {"content": self.content.json()})


_BEGUN: dict[_Key, Future[Content]] = {}
_UNDER_WAY: dict[There, Future[Fetched]] = {}
_COMING: dict[There, IO[bytes]] = {}
"""The file to which the fetching process writes its progress."""
_LOCK = threading.Lock()


def begin(path: Path, wanted: Sequence[str] = ()) -> Future[Content]:
    """Start to read a snapshot's contents, unless this program has done so since the file last changed.

    The future raises NotBolt or Changed (the message continues a sentence that begins with "it"), or OSError.
    """
    try:
        key = (path, tuple(sorted(wanted)), touched(path.stat()))
    except (OSError, ValueError) as error:
        failed: Future[Content] = Future()
        failed.set_exception(error if isinstance(error, OSError) else OSError(str(error)))
        return failed
    with _LOCK:
        if key not in _BEGUN:
            _BEGUN[key] = beside(lambda: _read(*key))
        return _BEGUN[key]


def begin_there(there: There) -> Future[Fetched]:
    """Start to fetch a snapshot from a host and to read it. Calls during the fetch share its result.

    Later calls fetch again: only the host knows whether the file has changed. The future raises NotWhole, NotBolt or
    Changed, or OSError if the file could not be fetched or read; the message says why.
    """

    def work() -> Fetched:
        try:
            with _followed(there) as progress:
                order = {**asdict(there), "progress": progress}
                return Fetched.from_json(
                    _process("runbook.snapshots.format.remote_reader", order, WAITS.remote_snapshot, progress)
                )
        except subprocess.TimeoutExpired:
            raise TimeoutError(
                f"fetching the snapshot made no progress for {duration(WAITS.remote_snapshot)}"
            ) from None
        finally:
            with _LOCK:
                del _UNDER_WAY[there]

    with _LOCK:
        if there not in _UNDER_WAY:
            _UNDER_WAY[there] = beside(work)
        return _UNDER_WAY[there]


def coming() -> str:
    """Return the progress of the current fetch from a host as text; "" if no fetch is running."""
    with _LOCK:
        said = {there: _progress(file.fileno()) for there, file in _COMING.items()}
    for there, figures in said.items():
        what = f"the snapshot on {Address.from_json(there.address).name}"
        if not figures:
            return f"{what}: waiting for the host"
        came, size = figures
        return f"{what}: {so_far(came, size)}{' fetched, reading' if came >= size else ''}"
    return ""


def _progress(fd: int | None) -> tuple[int, int] | None:
    """Return the bytes that have arrived, and the snapshot's size; None before the first ones."""
    words = [] if fd is None else os.pread(fd, 64, 0).partition(b"\n")[0].split()
    return (int(words[0]), int(words[1])) if len(words) == 2 else None


@contextlib.contextmanager
def _followed(there: There) -> Iterator[int | None]:
    """Yield the descriptor of an unnamed file for the process's progress; None if the file cannot be created."""
    try:
        file = tempfile.TemporaryFile(buffering=0)  # noqa: SIM115 # closed by the with statement below
    except OSError:
        yield None
        return
    with file:
        with _LOCK:
            _COMING[there] = file
        try:
            yield file.fileno()
        finally:
            with _LOCK:
                del _COMING[there]


def beside(work: Callable[[], T]) -> Future[T]:
    """Run ``work`` in a thread that does not keep the program from exiting."""
    future: Future[T] = Future()

    def run() -> None:
        try:
            future.set_result(work())
        except Exception as error:  # raised where the result is used
            future.set_exception(error)

    # a daemon, so that Ctrl-C does not wait for the thread
    threading.Thread(target=run, daemon=True).start()
    return future


def _read(path: Path, wanted: tuple[str, ...], before: tuple[int, ...]) -> Content:
    try:
        answer = _process("runbook.snapshots.format.reading_process", {"path": str(path.absolute()), "wanted": wanted})
    except subprocess.TimeoutExpired:
        raise TimeoutError(f"reading the snapshot took longer than {duration(LONGEST)}") from None
    content = Content.from_json(answer)
    if content.touched[:WRITTEN] != before[:WRITTEN]:
        raise Changed("was changed or replaced while it was being read")
    return content


def _process(module: str, order: Mapping[str, Any], seconds: float = LONGEST, progress: int | None = None) -> str:
    """Return the output of a reading process, or raise the error that its exit code means.

    The process has ended in either case. ``progress`` is the descriptor of a file to pass to it; the
    ``seconds`` begin anew while that shows progress.
    """
    root = str(Path(__file__).resolve().parents[3])
    paths = os.pathsep.join(p for p in (root, os.environ.get("PYTHONPATH", "")) if p)
    with subprocess.Popen(
        [sys.executable, "-P", "-m", module],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        pass_fds=() if progress is None else (progress,),
        env={**(ssh_master.environment() if "address" in order else os.environ), "PYTHONPATH": paths},
    ) as done:
        try:
            out, err = _awaited(done, json.dumps({**order, "parent": os.getpid()}), seconds, progress)
        finally:
            done.kill()
    said = err.strip().rpartition("\n")[2][:500]
    kind = {DAMAGED: NotBolt, WRITTEN_TO: Changed, NOT_WHOLE: NotWhole}.get(done.returncode)
    if kind:
        raise kind(said)
    if done.returncode:
        died = f"the process that reads it ended unexpectedly (exit code {done.returncode})"
        raise OSError(said if said and done.returncode == 1 else died)
    return out


def _awaited(child: subprocess.Popen[str], order: str | None, seconds: float, progress: int | None) -> tuple[str, str]:
    """Return the output and the errors of a process. Raises TimeoutExpired after ``seconds`` without progress."""
    before = None
    while True:
        try:
            return child.communicate(order, seconds)
        except subprocess.TimeoutExpired:
            now = _progress(progress)
            if not now or now == before:
                raise
            came, size = before = now
            order, seconds = None, LONGEST if came >= size else seconds
