"""Read a snapshot's contents in the background: once, and started as early as possible.

A large file is read in a separate process, because the work is CPU-bound: a thread would slow down the connections to
the hosts, and its memory would stay with the program.
"""

import contextlib
import json
import os
import subprocess
import sys
import threading
from collections.abc import Mapping, Sequence
from concurrent.futures import Future
from pathlib import Path
from typing import Any

from runbook.base.background import run_in_thread
from runbook.base.text import duration
from runbook.snapshots.etcd_files.format.bolt import NotBolt
from runbook.snapshots.etcd_files.format.content import CONTENT_ATTRIBUTES, Content, FileChanged, file_attributes, read
from runbook.snapshots.etcd_files.format.reading_process import DAMAGED, WRITTEN_TO

TIMEOUT = 600.0
"""Timeout in seconds for the largest snapshot that etcd allows, on a slow disk."""
_SMALL_FILE_BYTES = 2 << 20
"""Bytes below which reading a file takes far less time than starting a process for it."""

_Key = tuple[Path, tuple[str, ...], tuple[int, ...]]


_BEGUN: dict[_Key, Future[Content]] = {}
_LOCK = threading.Lock()


def begin(path: Path, wanted: Sequence[str] = ()) -> Future[Content]:
    """Start to read a snapshot's contents, unless this program has done so since the file last changed.

    The future raises NotBolt or FileChanged (the message continues a sentence that begins with "it"), or OSError.
    """
    try:
        key = (path, tuple(sorted(wanted)), file_attributes(path.stat()))
    except (OSError, ValueError) as error:
        failed: Future[Content] = Future()
        failed.set_exception(error if isinstance(error, OSError) else OSError(str(error)))
        return failed
    with _LOCK:
        if key not in _BEGUN or _has_passing_fault(_BEGUN[key]):
            _BEGUN[key] = run_in_thread(lambda: _read(*key))
        return _BEGUN[key]


def begin_if_large(path: Path, wanted: Sequence[str]) -> None:
    """Start to read a file that will soon be needed. A small one can wait, so no thread keeps a refused copy open."""
    with contextlib.suppress(OSError, ValueError):
        if path.stat().st_size >= _SMALL_FILE_BYTES:
            begin(path, wanted)


def _has_passing_fault(reading: Future[Content]) -> bool:
    """Return True if a system call has failed, which says nothing about the file."""
    error = reading.exception() if reading.done() else None
    return isinstance(error, OSError) and error.errno is not None


def _read(path: Path, wanted: tuple[str, ...], before: tuple[int, ...]) -> Content:
    content = read(path, wanted) if path.stat().st_size < _SMALL_FILE_BYTES else _read_in_process(path, wanted)
    if content.touched[:CONTENT_ATTRIBUTES] != before[:CONTENT_ATTRIBUTES]:
        raise FileChanged("was changed or replaced while it was being read")
    return content


def _read_in_process(path: Path, wanted: tuple[str, ...]) -> Content:
    try:
        answer = _run_process({"path": str(path.absolute()), "wanted": wanted})
    except subprocess.TimeoutExpired:
        raise TimeoutError(f"reading the snapshot took longer than {duration(TIMEOUT)}") from None
    return Content.from_json(answer)


def _run_process(order: Mapping[str, Any]) -> str:
    """Return the output of a reading process, or raise the error that its exit code means. It has ended by then."""
    root = str(Path(__file__).resolve().parents[4])
    paths = os.pathsep.join(path for path in (root, os.environ.get("PYTHONPATH", "")) if path)
    with subprocess.Popen(
        [sys.executable, "-P", "-m", "runbook.snapshots.etcd_files.format.reading_process"],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        env={**os.environ, "PYTHONPATH": paths},
    ) as process:
        try:
            out, err = process.communicate(json.dumps({**order, "parent": os.getpid()}), TIMEOUT)
        finally:
            process.kill()
    last_line = err.strip().rpartition("\n")[2][:500]
    error_type = {DAMAGED: NotBolt, WRITTEN_TO: FileChanged}.get(process.returncode)
    if error_type:
        raise error_type(last_line)
    if process.returncode:
        died = f"the process that reads it ended unexpectedly (exit code {process.returncode})"
        raise OSError(last_line if last_line and process.returncode == 1 else died)
    return out
