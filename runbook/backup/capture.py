"""Take a snapshot on one host: save it there, stream it here, and remove it from the host.

One script in one session does all of this. However the script ends (success, error, lost connection, signal), it
removes the plain copy. After a SIGKILL or a power cut the next snapshot removes it, because the old lock is free.
"""

import time
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

from runbook.backup.arguments import advise_listing
from runbook.backup.etcd_tools import LocalTool
from runbook.base.errors import HostLocked, Refused, RepeatCommand, RunbookError
from runbook.base.shell import load
from runbook.base.text import duration
from runbook.base.untrusted import parse_digits
from runbook.base.waits import WAITS
from runbook.hosts import remote_script, throughput
from runbook.hosts.connection import Link
from runbook.hosts.login_errors import Unreachable
from runbook.hosts.programs.tools import planned_program
from runbook.hosts.remote_command import MAX_SILENCE, new_nonce, no_shell_result
from runbook.hosts.session import ExitedEarly, Frame, HostLost, Session
from runbook.hosts.upload import SourceError
from runbook.plan.step import Target
from runbook.plan.time_limit import TimeLimit, describe_timeout
from runbook.snapshots.stores.copying import progress, wire
from runbook.snapshots.stores.copying.host_files import LARGE_FILE_BYTES

RESERVED_BYTES = 256 << 20
"""Bytes that must stay free on the host, where etcd usually uses the same disk."""
CHUNK = 1 << 20
FAST_LINK_SPEED = 25e6
"""Bytes per second of a line on which the host's gzip would save no time, and only take a core from etcd."""
STALL_TIMEOUT = 180
"""Seconds after which the host gives up if its stream is not read. A store may need a minute or two to restart."""

TAKE = load(__file__, "capture", "capture.TAKE")

TIDY = load(__file__, "remove_leftovers", "capture.TIDY")
"""Removes the leftovers of a power cut, unless a snapshot is being taken on the host."""


class DamagedSnapshot(Refused):
    """One member's snapshot is of no use, but another member's may be.

    ``stored_files`` names its files in the store.
    """

    stored_files: tuple[str, ...] = ()


@dataclass(frozen=True)
class CaptureRequest:
    """A snapshot to take: from ``target``, as ``name``. ``db_size`` is the database size that etcd reports.

    ``tools`` are uploaded first, and removed together with the snapshot. ``host_tool_paths`` has the host's paths of
    the others.
    """

    target: Target
    name: str
    db_size: int
    tools: tuple[LocalTool, ...] = ()
    host_tool_paths: Mapping[str, str] = field(default_factory=dict)

    @property
    def has_etcdutl(self) -> bool:
        """Whether the host can read the snapshot's revision. Otherwise this machine does, once the file is here."""
        return "etcdutl" in self.host_tool_paths or any(tool.name == "etcdutl" for tool in self.tools)


class Capture:
    """Takes one snapshot in one session. A context manager; at its end nothing is left on the host."""

    def __init__(self, link: Link, request: CaptureRequest) -> None:
        self._link = link
        self._request = request
        self._session: Session | None = None
        self._is_link_slow = False
        self.size = 0
        """Bytes of the snapshot, once it is saved."""
        self.status = ""
        """Output of ``etcdutl snapshot status -w json``; "" on a host without that program."""

    def __enter__(self) -> Capture:
        return self

    def __exit__(self, *_: object) -> None:
        self._close()
        self._link.drop()

    def _close(self) -> None:
        if self._session is not None:
            self._session.__exit__(None, None, None)
            self._session = None

    def save(self) -> None:
        """Have etcd save the snapshot on the host. Raises Refused or HostLocked, and then leaves nothing there."""
        nonce = new_nonce()
        target = self._request.target
        text = remote_script.streaming_script(nonce, self._script_arguments(), TAKE)
        if self._request.db_size >= LARGE_FILE_BYTES and not self._link.address.is_local:
            self._is_link_slow = (throughput.measure(self._link) or 0) < FAST_LINK_SPEED
        try:
            self._session = Session(
                self._link,
                remote_script.streaming_shell_command(self._link.address.uses_sudo, len(text)),
                nonce,
                1 << 16,
            )
            self._session.send_script(text)
            self._session.next_frame(WAITS.shell_start)
            frame = self._await_answer(target.plan.timeouts.restore)
        except ExitedEarly as error:
            raise self._failure(f"{self._link.address.label}: {no_shell_result(self._link, error).err}") from error
        except Unreachable as error:
            raise self._failure(str(error)) from error
        except HostLost as error:
            raise self._failure(f"{self._link.address.label}: {error}", lost=True) from error
        stderr = frame.err.decode(errors="replace").strip()
        stdout = frame.out.decode(errors="replace").strip()
        size = parse_digits(frame.code)
        if frame.name == "saved" and size is not None:
            self.size = size
            self.status = stdout
        elif frame.name == "busy":
            raise self._busy_error(stderr, stdout)
        else:
            detail = f": {stdout}" if stdout else ""
            raise self._failure(f"{self._link.address.label}: {stderr}{detail}")

    def _await_answer(self, seconds: float) -> Frame:
        """Skip heartbeats, upload the tools that the host requests, and return the next frame."""
        if self._session is None:
            raise HostLost("not open")
        until = time.monotonic() + seconds + 5 + WAITS.command_margin
        while (frame := self._session.next_frame(MAX_SILENCE)).name in ("beat", "bring"):
            if frame.name == "bring":
                self._upload_tool(self._session, frame.code)
                until = time.monotonic() + seconds + 5 + WAITS.command_margin
            if time.monotonic() > until:
                raise HostLost(describe_timeout("the snapshot", TimeLimit(seconds, "spec.timeouts.save")))
        return frame

    def _upload_tool(self, session: Session, name: str) -> None:
        """Upload one tool. If the host stops reading, the next frame has the reason."""
        tool = next(tool for tool in self._request.tools if tool.name == name)
        try:
            for chunk in tool.chunks(session.packet_size):
                self._link.deadline = time.monotonic() + 3 * WAITS.stalled_upload
                if not session.send_data(chunk, WAITS.stalled_upload):
                    return
        except OSError as error:
            raise self._failure(f"spec.tools.upload: cannot read {tool.path}: {error.strerror}") from error

    def tool_path(self, name: str) -> str:
        """Return the path or the command of ``etcdctl`` or ``etcdutl`` on the host."""
        target = self._request.target
        request = self._request
        if any(tool.name == name for tool in request.tools):
            return f"{capture_directory(target)}/{request.name}.taking/{name}"
        return request.host_tool_paths.get(name) or planned_program(target.plan, name)

    def _script_arguments(self) -> list[str]:
        target = self._request.target
        request = self._request
        paths = target.node.paths
        # No --command-timeout: it would also end the save.
        etcdctl = (
            self.tool_path("etcdctl"),
            f"--endpoints={target.node.client_urls[0]}",
            f"--cacert={paths.etcd_ca}",
            f"--cert={paths.etcd_cert}",
            f"--key={paths.etcd_key}",
            "--dial-timeout=5s",
        )
        limit = str(remote_script.whole_seconds(target.plan.timeouts.restore))
        needed_bytes = str(request.db_size + sum(tool.size for tool in request.tools) + RESERVED_BYTES)
        return [
            capture_directory(target),
            f"{request.name}.taking",
            needed_bytes,
            limit,
            str(WAITS.heartbeat),
            str(STALL_TIMEOUT),
            self.tool_path("etcdutl") if request.has_etcdutl else "true",
            " ".join(tool.argument for tool in request.tools),
            *etcdctl,
        ]

    def pieces(self) -> Iterator[bytes]:
        """Stream the snapshot unchanged. Raises Refused if it is incomplete."""
        if self._session is None:
            raise self._failure("nothing was saved")
        received = 0
        label = self._link.address.label
        try:
            with progress.track(self._link.address.name, self.size) as transfer:
                for block in self._blocks(self._session):
                    received += len(block)
                    transfer.advance_to(received)
                    for offset in range(0, len(block), CHUNK):
                        yield block[offset : offset + CHUNK]
                    if received == self.size and self._request.tools:
                        return  # with uploaded tools, the script ends only with this session
        except (HostLost, SourceError) as error:
            raise self._failure(f"{label}: {received} of {self.size} bytes arrived: {error}", lost=True) from error
        if received != self.size:
            raise self._failure(f"{label}: the connection was lost after {received} of {self.size} bytes", lost=True)

    def _blocks(self, session: Session) -> Iterator[bytes]:
        # sudo cannot compress encrypted data, and its recordings are often on etcd's disk
        is_compressed = self._is_link_slow or session.is_encrypted
        session.send_script(b"packed\n" if is_compressed else b"go\n")
        blocks = session.read_unframed(WAITS.stalled_upload)
        if is_compressed:
            waiting = bytearray()
            left = self.size
            for piece in wire.unpack(blocks, lambda _: b""):
                waiting += piece
                if len(waiting) > left:
                    raise SourceError("the host has sent more than it announced")
                if len(waiting) >= min(CHUNK, left):
                    yield bytes(waiting)
                    left -= len(waiting)
                    waiting = bytearray()
        yield from blocks  # their end shows that the host has removed its copy

    def _busy_error(self, stderr: str, stdout: str) -> RunbookError:
        label = self._link.address.label
        holder = f" ({stdout})" if stdout else ""
        return HostLocked(
            f"{label}: {stderr}{holder}",
            reference="host-locked",
            facts="no snapshot was taken, and nothing was changed",
            meaning="existing snapshots are unchanged",
            next=(RepeatCommand.unchanged("try again once the other snapshot is complete"),),
        )

    def _failure(self, message: str, *, lost: bool = False) -> RunbookError:
        """Return the error for a failed save.

        ``lost`` means that the connection broke, so the host's state is unknown.
        """
        leftovers = "and nothing is left on the host"
        if lost:
            leftovers = f"and the host removes incomplete files in {capture_directory(self._request.target)} within"
            leftovers += f" {duration(2 * STALL_TIMEOUT)}; if it lost power, the next snapshot removes them"
        return Refused(
            message,
            reference="snapshot-save-failed",
            facts=f"no snapshot was stored, {leftovers}",
            meaning="the cluster is unchanged; the previous snapshot is still the newest",
            next=(
                advise_listing(self._request.target.plan.file),
                RepeatCommand.unchanged("once the problem is fixed"),
            ),
        )


def capture_directory(target: Target) -> str:
    """Return the host's directory for snapshots that are being taken: mode 0700, owned by root."""
    return f"{target.node.paths.workspace}/snapshots"
