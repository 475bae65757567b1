"""Uploads: stream a file into a script on the host, which verifies its SHA-256 and puts it in place.

Large files are sent by a separate process for each host, because threads would share one interpreter lock. That process
is the system's ``ssh`` (:mod:`runbook.hosts.ssh_upload`), or else a Python interpreter that is started here.
"""

import contextlib
import hashlib
import json
import os
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from dataclasses import asdict, dataclass, replace
from io import FileIO
from pathlib import Path
from typing import NamedTuple, Protocol

from runbook.base.untrusted import parse_digits
from runbook.base.waits import WAITS
from runbook.hosts import compression, remote_script, ssh_master
from runbook.hosts.address import Address
from runbook.hosts.connection import Link
from runbook.hosts.login_errors import Unreachable
from runbook.hosts.remote_command import DetachedCommand, new_nonce
from runbook.hosts.session import ExitedEarly, HostLost, Session, SessionFactory
from runbook.hosts.traffic import UploadProgress
from runbook.plan.step import Result
from runbook.plan.transport import Claim
from runbook.plan.trouble import HostFailure, HostFailureCause

MAX_INLINE_BYTES = 64 * 1024
"""Texts up to this size are sent inside the script, which saves a round trip."""
LARGE_FILE_BYTES = 32 * 1024 * 1024
"""Files from this size on are sent by a separate process. Smaller ones go through the host's open shell."""
CHUNK_BYTES = 1024 * 1024
"""Files from this size on are compressed, in pieces of this size, and continued after a lost connection."""


class SourceError(Exception):
    """The source of an upload cannot be read, or has changed."""


class Source(Protocol):
    """The source of an upload."""

    def open(self) -> int:
        """Prepare an attempt, and return the size. Raises :class:`SourceError`, as ``chunks`` does."""

    def chunks(self, size: int) -> Iterator[bytes]:
        """Yield all bytes, in chunks of at most ``size``."""

    def explain_mismatch(self, sha256: str) -> str:
        """Locate the fault after the host found a different checksum."""


class MemoryFile:
    """A small file in memory."""

    def __init__(self, content: bytes) -> None:
        self._content = content

    def open(self) -> int:  # noqa: D102
        return len(self._content)

    def chunks(self, size: int) -> Iterator[bytes]:  # noqa: D102
        for offset in range(0, len(self._content), size):
            yield self._content[offset : offset + size]

    def explain_mismatch(self, sha256: str) -> str:  # noqa: D102
        actual_sha256 = hashlib.sha256(self._content).hexdigest()
        return "" if actual_sha256 == sha256 else f"the data on this machine has the SHA-256 {actual_sha256}"


class _FileStamp(NamedTuple):
    """What shows that a file has changed."""

    size: int
    mtime_ns: int
    inode: int


class LocalFile:
    """A file on the responder's machine. ``display_name`` is its name in messages, "" for its path."""

    def __init__(self, path: str, display_name: str = "") -> None:
        self._path = Path(path).expanduser()
        self._display_name = display_name or self._path
        self._stamp = _FileStamp(0, 0, 0)

    def open(self) -> int:  # noqa: D102
        self._stamp = self._read_stamp()
        return self._stamp.size

    def is_compressible(self) -> bool:
        """Return True if the file is worth compressing."""
        return compression.estimate_ratio(self._path) < compression.USEFUL_RATIO

    def chunks(self, size: int, start: int = 0) -> Iterator[bytes]:  # noqa: D102
        with self.open_at(start) as (file, remaining):
            chunk = file.read(min(size, remaining))
            while chunk and (remaining := remaining - len(chunk)):
                yield chunk
                chunk = file.read(min(size, remaining))
            if remaining:
                raise EOFError
        yield chunk  # held back until the file is known to be unchanged

    @contextlib.contextmanager
    def open_at(self, start: int = 0) -> Iterator[tuple[FileIO, int]]:
        """Yield the file at ``start`` and the size to read. The caller raises EOFError if the file is shorter.

        Raises SourceError in that case, if the file has changed in the meantime, or if it cannot be read.
        """
        is_truncated = False
        try:
            with self._path.open("rb", buffering=0) as file:
                yield file, self._stamp.size - file.seek(start)
        except OSError as error:
            raise SourceError(f"cannot read {self._display_name}: {error.strerror}") from error
        except EOFError:
            is_truncated = True
        if is_truncated or self._read_stamp() != self._stamp:
            raise SourceError(f"{self._display_name} changed while it was being sent")

    def explain_mismatch(self, sha256: str) -> str:
        """Hash the local file, and return why the host found a different checksum.

        The file is hashed only after a mismatch, because hashing it every time would make each sender read it once
        more.
        """
        try:
            with self._path.open("rb") as file:
                actual_sha256 = hashlib.file_digest(file, "sha256").hexdigest()
        except OSError as error:
            return f"{self._display_name} can no longer be read: {error.strerror}"
        if actual_sha256 == sha256:
            return "the data was damaged on the way to the host"
        return f"{self._display_name} on this machine has the SHA-256 {actual_sha256}"

    def _read_stamp(self) -> _FileStamp:
        try:
            stat = self._path.stat()
        except OSError as error:
            raise SourceError(f"cannot read {self._display_name}: {error.strerror}") from error
        return _FileStamp(stat.st_size, stat.st_mtime_ns, stat.st_ino)


class NodeFile:
    """A file on another host's disk, read there as root and forwarded."""

    def __init__(self, link: Link, path: str) -> None:
        self._link = link
        self._path = path
        self._session: Session | None = None
        self._size = 0

    def open(self) -> int:  # noqa: D102
        self.close()
        script_nonce = new_nonce()
        shell = remote_script.shell_command(self._link.address.uses_sudo)
        try:
            self._session = Session(self._link, shell, script_nonce, remote_script.TAIL_BYTES)
            self._session.send_script(remote_script.read_file_script(script_nonce, self._path))
            self._session.next_frame(WAITS.shell_start)
            frame = self._session.next_frame(WAITS.shell_start)
        except (Unreachable, HostLost, ExitedEarly) as error:
            raise SourceError(f"cannot read {self._path} on {self._link.address.label}: {error}") from error
        size = parse_digits(frame.code)
        if size is None:
            stderr = frame.err.decode(errors="replace").strip()
            raise SourceError(f"cannot read {self._path} on {self._link.address.label}: {stderr}")
        self._size = size
        return self._size

    def chunks(self, size: int) -> Iterator[bytes]:  # noqa: D102
        if self._session is None:
            raise SourceError("not open")
        count = 0
        try:
            self._session.send_script(b"go\n")
            for block in self._session.read_unframed(WAITS.stalled_upload):
                count += len(block)
                for offset in range(0, len(block), size):
                    yield block[offset : offset + size]
        except HostLost as error:
            raise SourceError(f"{self._link.address.label}: {error}") from error
        if count != self._size:
            raise SourceError(f"{self._path} on {self._link.address.label}: only {count} of {self._size} bytes arrived")

    def explain_mismatch(self, sha256: str) -> str:  # noqa: D102
        return f"check the original with sha256sum: {self._path} on {self._link.address.label}"

    def close(self) -> None:
        """Stop reading."""
        if self._session is not None:
            self._session.__exit__(None, None, None)
            self._session = None


@dataclass(frozen=True)
class Delivery:
    """One upload to one host, as plain data. ``path`` is on ``source_host`` if that is given, else local.

    ``display_name`` is the source's name in messages, "" for its path.
    """

    target: Address
    dest: str
    sha256: str
    mode: int
    timeout: float
    run_dir: str
    run_id: str
    claim: Claim
    key: str
    intent: str
    abandoned_keys: tuple[str, ...] = ()
    path: str = ""
    source_host: Address | None = None
    display_name: str = ""

    def to_json(self) -> str:
        """Return one line of JSON, for the sender process."""
        return json.dumps(asdict(self))

    @classmethod
    def from_json(cls, text: str) -> Delivery:
        """Parse a delivery that :meth:`to_json` has written."""
        fields = json.loads(text)
        fields["target"] = Address(**fields["target"])
        fields["source_host"] = Address(**fields["source_host"]) if fields["source_host"] else None
        fields["abandoned_keys"] = tuple(fields["abandoned_keys"])
        fields["claim"] = Claim(**{**fields["claim"], "known_owners": tuple(fields["claim"]["known_owners"])})
        return cls(**fields)

    def build_source(self) -> Source:
        """Return the source for a sender process."""
        if self.source_host:
            return NodeFile(Link(self.source_host), self.path)
        return LocalFile(self.path, self.display_name)


def deliver(
    link: Link,
    delivery: Delivery,
    source: Source | None,
    stop: threading.Event,
    open_session: SessionFactory = Session,
    inline: str | None = None,
    *,
    uses_ssh: bool = False,
) -> Result:
    """Deliver a file. Without ``source``, the host copies ``delivery.path`` itself, or ``inline`` is the content.

    ``open_session`` replaces the link as the way to send the source. ``uses_ssh``: that way is the system's ``ssh``.
    The time limit begins anew with each progress.

    The result's code is 0 also if the file was already there. 1: a checksum mismatch, or a failure of the host or the
    source; ``err`` says which. Only a complete, verified file ever appears under its name.
    """
    scripts = remote_script.GuardedScripts(delivery.run_dir, delivery.run_id, delivery.claim, delivery.abandoned_keys)
    large_file = source if isinstance(source, LocalFile) and size_of(delivery.path) >= CHUNK_BYTES else None
    can_resume = bool(large_file) and delivery.dest.startswith(f"{delivery.run_dir}/")
    should_compress = large_file and not link.address.is_local and large_file.is_compressible()
    decompressors = compression.DECOMPRESSORS if should_compress else ()
    # only where the number of bytes is certain: a node could send more than it has announced
    has_known_length = not (uses_ssh or large_file) and isinstance(source, MemoryFile | LocalFile)

    def build_script(script_nonce: str) -> bytes:
        size = source.open() if source else len((inline or "").encode("utf-8", "surrogateescape"))
        source_path = "" if source else delivery.path
        link.upload = UploadProgress(size if source else 0)
        return scripts.receive(
            script_nonce,
            delivery.key,
            delivery.intent,
            delivery.dest,
            size,
            delivery.sha256,
            delivery.mode,
            source_path,
            delivery.timeout,
            inline,
            has_known_length=has_known_length,
            can_resume=can_resume,
            decompressors=decompressors,
        )

    detached = DetachedCommand(link, delivery.timeout, stop, open_session, has_known_length=has_known_length)
    output_path = f"{delivery.run_dir}/commands/{delivery.key}"
    send_data = _Sender(link, source, detached, has_known_length, uses_ssh).send if source else None
    try:
        # the host is silent while it computes a checksum, so silence does not mean that it is lost
        result = detached.run(build_script, output_path, send_data, max_silence=delivery.timeout)
        if source and result.code == 1 and delivery.sha256 in result.err:  # only a mismatch names the expected sum
            return replace(result, err=f"{result.err.rstrip()} ({source.explain_mismatch(delivery.sha256)})")
    except SourceError as error:
        # the session is closed by now, so the host has seen the end of the data
        return Result(1, err=f"cannot copy {delivery.dest} to the host: {error}")
    finally:
        link.upload = UploadProgress()
        if isinstance(source, NodeFile):
            source.close()
    return result


@dataclass
class _Sender:
    """Sends a source, in as many attempts as it takes. ``most_sent`` is the most that one of them has reached."""

    link: Link
    source: Source
    detached: DetachedCommand
    has_known_length: bool
    uses_ssh: bool
    most_sent: int = 0

    def send(self, session: Session, request: str) -> None:
        """Send what the host lacks, and close the input unless the host counts the bytes."""
        offset_text, _, decompressor = request.partition(" ")
        size = self.link.upload.size
        resumed_from = min(parse_digits(offset_text) or 0, size)
        self.link.upload = UploadProgress(size, resumed_from, resumed_from=resumed_from)
        try:
            if not isinstance(self.source, LocalFile):
                is_accepting = self._send_chunks(session, self.source.chunks(session.packet_size), "")
            elif self.uses_ssh and not (decompressor or session.is_encrypted):
                is_accepting = _send_file_directly(session, self.source, resumed_from)
            else:
                is_accepting = self._send_chunks(session, self.source.chunks(CHUNK_BYTES, resumed_from), decompressor)
        finally:
            if self.link.upload.sent > self.most_sent:
                self.most_sent = self.link.upload.sent
                self.detached.extend_deadline()
        if is_accepting and not self.has_known_length:
            session.close_input()

    def _send_chunks(self, session: Session, chunks: Iterator[bytes], decompressor: str) -> bool:
        """Send the chunks to the host. Return False if the script has ended early; its answer has the reason."""
        header, encrypt = session.start_encrypting()
        if header and not session.send_data(header, WAITS.stalled_upload):
            return False
        for size, chunk in compression.compress_chunks(chunks, decompressor):
            data = encrypt(chunk)
            for offset in range(0, len(data), session.packet_size):
                self.link.deadline = time.monotonic() + 3 * WAITS.stalled_upload
                if not session.send_data(data[offset : offset + session.packet_size], WAITS.stalled_upload):
                    return False
            self.link.upload.sent += size
        return True


def _send_file_directly(session: Session, file: LocalFile, start: int) -> bool:
    with file.open_at(start) as (stream, size):
        is_accepting = session.send_file(stream, max(0, size - 1), WAITS.stalled_upload)
        last_byte = stream.read(1)
    # the last byte is held back until the file is known to be unchanged: the host accepts no incomplete file
    return is_accepting and session.send_data(last_byte, WAITS.stalled_upload)


def size_of(path: str) -> int:
    """Return the size of a file on this machine; 0 if it cannot be read, which its upload then reports."""
    try:
        return Path(path).expanduser().stat().st_size
    except OSError:
        return 0


def read_small_file(link: Link, path: str, sha256: str) -> bytes | None:
    """Read a file over a host's open connection; None if it is large or in any way wrong. A sender then says why."""
    file = NodeFile(link, path)
    content = bytearray()
    try:
        if (size := file.open()) >= LARGE_FILE_BYTES:
            return None
        for chunk in file.chunks(LARGE_FILE_BYTES):
            content += chunk
            if len(content) > size:
                return None
    except SourceError:
        return None
    finally:
        file.close()
    return bytes(content) if hashlib.sha256(content).hexdigest() == sha256 else None


def deliver_in_subprocess(link: Link, delivery: Delivery, stop: threading.Event) -> Result:
    """Deliver through a new interpreter. It reads its task from standard input, and exits when that is closed.

    It writes one line of JSON twice a second, ``[bytes sent, size, bytes from before]``, and then the result.
    """
    root = str(Path(__file__).resolve().parents[2])
    paths = os.pathsep.join(path for path in (root, os.environ.get("PYTHONPATH", "")) if path)
    sender = subprocess.Popen(
        [sys.executable, "-P", "-m", "runbook.hosts.upload_process"],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        start_new_session=True,  # Ctrl-C is handled by the parent
        env={**ssh_master.environment(), "PYTHONPATH": paths},
    )
    timeout = delivery.timeout + WAITS.kill_grace + 2 * WAITS.command_margin
    link.deadline = time.monotonic() + timeout
    link.upload = UploadProgress()
    last_line = b""
    with link.kill_on_drop(sender), sender:
        if sender.stdin and sender.stdout and not stop.is_set():
            try:
                sender.stdin.write(delivery.to_json().encode() + b"\n")
                sender.stdin.flush()
                for line in sender.stdout:
                    last_line = line
                    if line.startswith(b"[") and line.endswith(b"]\n"):  # not one that was cut off
                        sent, size, resumed_from = json.loads(line)
                        if sent != link.upload.sent:
                            link.deadline = time.monotonic() + timeout
                        if resumed_from != link.upload.resumed_from:
                            link.upload = UploadProgress(resumed_from=resumed_from)
                        link.upload.sent = sent
                        link.upload.size = size
            except OSError:
                last_line = b""
        sender.kill()
    link.deadline = float("inf")
    link.upload = UploadProgress()
    try:
        return _parse_result(last_line)
    except ValueError, TypeError:
        return Result(None, err=f"the upload process was killed or crashed (exit code {sender.returncode})")


def _parse_result(line: bytes) -> Result:
    """Return the result that the upload process wrote as JSON."""
    fields = json.loads(line)
    if trouble := fields["trouble"]:
        fields["trouble"] = HostFailure(**{**trouble, "cause": HostFailureCause(trouble["cause"])})
    return Result(**fields)
