"""One program on one host: send its script, read framed answers, with a time limit for every wait."""

import contextlib
import time
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from io import FileIO
from types import TracebackType
from typing import Self

from runbook.base.text import printable
from runbook.base.untrusted import ParseError
from runbook.hosts import container_runtime, default_user, remote_script, sudo_records
from runbook.hosts.address import Address
from runbook.hosts.channel import Channel
from runbook.hosts.connection import Link
from runbook.hosts.framing import StreamSplitter
from runbook.hosts.login_errors import Retry, Unreachable
from runbook.hosts.ssh_channel import SshChannel
from runbook.hosts.stream_cipher import StreamCipher
from runbook.plan.time_limit import describe_limit
from runbook.plan.trouble import HostFailure, HostFailureCause

POLL_INTERVAL = 2.0
MAX_STDERR_BYTES = 4 * 1024 * 1024
"""Bytes kept of a command's errors, even if its answer may be larger."""


class HostLost(Exception):
    """The connection ended or went silent before the host had answered. The state of the host is unknown."""


class HostSilent(HostLost):
    """No answer came in time, although the connection may still work."""


class ExitedEarly(Exception):
    """The program exited with a known code before its answer was complete: sudo refused, or there is no shell."""

    def __init__(self, code: int, output: str) -> None:
        super().__init__(output)
        self.code = code
        self.output = output


@dataclass(frozen=True)
class Frame:
    """One framed answer: output and errors up to the mark ``name``, and how many bytes of each were dropped."""

    name: str
    code: str
    out: bytes
    err: bytes
    out_dropped: int = 0
    err_dropped: int = 0


def pop_frame(out: StreamSplitter, err: StreamSplitter) -> Frame | None:
    """Return the next answer once both streams have its mark. Raises HostLost if the data does not fit our script."""
    if damage := out.damage or err.damage:
        raise HostLost(f"the host's output is incomplete or damaged: {damage}")
    if not (out.pieces and err.pieces):
        return None
    out_piece = out.pieces.popleft()
    err_piece = err.pieces.popleft()
    return Frame(out_piece.name, out_piece.code, out_piece.body, err_piece.body, out_piece.dropped, err_piece.dropped)


class Session:
    """One exec on a link. Raises :class:`Unreachable` if it cannot be opened; then nothing has been started.

    ``can_resend``: the script may be sent again, so a shell that an earlier script left there can be reused. If that
    shell is dead, this may show only when no answer comes.
    """

    def __init__(self, link: Link, command: str, nonce: str, max_bytes: int, *, can_resend: bool = True) -> None:
        self._link = link
        self._out = StreamSplitter(nonce, max_bytes)
        self._err = StreamSplitter(nonce, min(max_bytes, MAX_STDERR_BYTES))
        link.extend_deadline()
        command = default_user.choose_user(link, command)
        idle_shell = link.reuse_idle_shell(command if can_resend else "")
        self._command = command
        self._keep_shell = False
        self._cipher: StreamCipher | None = None
        self._is_reused_shell = bool(idle_shell)
        self._channel = idle_shell or self._open_channel()

    def _open_channel(self) -> Channel:
        return self._link.start(self._command)

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        if self._keep_shell and kind is None:
            self._link.keep_idle_shell(self._command, self._channel)
        else:
            self._channel.close()
        self._link.deadline = float("inf")

    def keep_shell_open(self) -> None:
        """Finish, while nothing runs that could still print: the shell may take the next script."""
        self._keep_shell = True

    @property
    def packet_size(self) -> int:
        """The ideal number of bytes for one push."""
        return self._channel.packet_size

    @property
    def is_encrypted(self) -> bool:
        """Whether data must be encrypted, because sudo records it. The first frame says so."""
        return self._cipher is not None

    def start_encrypting(self) -> tuple[bytes, Callable[[bytes], bytes]]:
        """Return what to send before the data of an upload, and the function that prepares each piece of that data."""
        return self._cipher.start_encrypting() if self._cipher else (b"", lambda piece: piece)

    def decrypt(self, pieces: Iterable[bytes]) -> Iterator[bytes]:
        """Yield the output of a command that the script has run with ``encrypted``. Raises HostLost."""
        with _translate_cipher_errors():
            yield from self._cipher.decrypt(pieces) if self._cipher else pieces

    def send_script(self, script: bytes) -> None:
        """Send the script. The input stays open, because the shell then waits for another script."""
        is_shell = self._command == remote_script.shell_command(self._link.address.uses_sudo)
        if is_shell and not self._is_reused_shell:
            script = container_runtime.FIND_ENDPOINT_SCRIPT.encode() + script
        self.send_data(script, 30)

    def send_data(self, data: bytes, timeout: float) -> bool:
        """Send all data. Return False if the program has ended; :meth:`next_frame` then has the reason."""
        with _translate_send_errors(timeout):
            return self._channel.send(data, timeout)

    def send_file(self, file: FileIO, count: int, timeout: float) -> bool:
        """Push ``count`` bytes of a file through the system's ``ssh``. Raises OSError, or EOFError if it is shorter."""
        if not isinstance(self._channel, SshChannel):
            raise TypeError("only ssh takes a file")

        def on_sent(sent_bytes: int) -> None:
            self._link.upload.sent += sent_bytes
            self._link.deadline = time.monotonic() + 3 * timeout

        on_sent(0)
        with _translate_send_errors(timeout):
            return self._channel.send_file(file, count, timeout, on_sent)

    def close_input(self) -> None:
        """Close the program's input."""
        with _translate_send_errors(0):
            self._channel.close_input()

    def next_frame(self, timeout: float) -> Frame:
        """Return the next answer. Raises ExitedEarly, or HostLost also after ``timeout`` seconds of silence.

        A reused shell needs no time to start. It is considered lost if its first answer does not come at once, or if it
        ends instead, because then it was dead before it received the script.

        Raises :class:`Unreachable` if the address leads to another node.
        """
        is_reused, self._is_reused_shell = self._is_reused_shell, False
        if is_reused:
            timeout = min(timeout, self._link.address.connect_timeout)
        deadline = time.monotonic() + timeout
        self._link.deadline = deadline + 5
        while not (frame := pop_frame(self._out, self._err)):
            seconds_left = deadline - time.monotonic()
            received = self._channel.receive(max(0.0, min(seconds_left, POLL_INTERVAL)))
            if received is None:
                raise HostLost("the shell on the host has exited") if is_reused else self._exit_error()
            out, err = received
            self._out.feed(out)
            self._err.feed(err)
            if self._out.pieces and self._err.pieces:
                continue
            if seconds_left <= 0:
                message = f"no answer for {describe_limit(timeout)}"
                raise HostLost(message) if is_reused else HostSilent(message)
            if self._link.is_heartbeat_lost():
                raise HostLost("the host stopped answering")
        if frame.name == "other-node":
            raise _wrong_node_error(self._link.address, printable(frame.code))
        if frame.name == "start":
            self._note_start(frame.code)
        return frame

    def _note_start(self, code: str) -> None:
        """Take in what ``scripts/prelude.sh`` says about the shell."""
        streams, _, endpoint = code.partition(" ")
        container_runtime.record_endpoint(self._link.address, endpoint)
        recording, _, host_public_key = streams.partition(":")
        if recording == "encrypted":
            with _translate_cipher_errors():
                self._cipher = StreamCipher(host_public_key)
        elif recording == "recorded":
            sudo_records.warn_of_exposure(self._link.address)

    def read_unframed(self, timeout: float) -> Iterator[bytes]:
        """Yield standard output from here to its end, unframed and decrypted, in blocks. Raises :class:`HostLost`.

        Output on standard error counts as a sign of life, because openssl holds small amounts of data back.
        """
        return self.decrypt(self._read_to_end(timeout))

    def _read_to_end(self, timeout: float) -> Iterator[bytes]:
        deadline = time.monotonic() + timeout
        self._link.deadline = deadline + 5
        while (received := self._channel.receive(POLL_INTERVAL)) is not None:
            out, err = received
            self._err.feed(err)
            if out:
                yield out
            if out or err:
                deadline = time.monotonic() + timeout
                self._link.deadline = deadline + 5
            elif time.monotonic() > deadline or self._link.is_heartbeat_lost():
                raise HostSilent(f"no answer for {describe_limit(timeout)}")

    def _exit_error(self) -> Exception:
        """Return the exception for the end of output."""
        code = self._channel.exit_code()
        output = (self._err.unframed_data() or self._out.unframed_data())[-2000:].decode(errors="replace").strip()
        if code is None or 128 < code <= 128 + 64:
            detail = f": {output}" if output and isinstance(self._channel, SshChannel) else ""
            return HostLost(
                f"the connection was lost, or the command was killed, before there was an exit code{detail}"
            )
        return ExitedEarly(code, output)


SessionFactory = Callable[[Link, str, str, int], Session]
"""Opens a session with a link, a command, a nonce, and the number of bytes to keep."""


def _wrong_node_error(address: Address, recorded_node: str) -> Unreachable:
    text = (
        f"{address.host} now leads to the host that this run has locked as {recorded_node}, and not to {address.name}"
    )
    check = f"that the plan has {address.name}'s own address, and not a virtual IP"
    check += "; to continue with a corrected copy of the plan, type `runbook resume --plan FILE`"
    return Unreachable(address, HostFailure(text, HostFailureCause.OTHER_NODE, check), Retry.NEVER)


@contextlib.contextmanager
def _translate_cipher_errors() -> Iterator[None]:
    try:
        yield
    except ParseError as error:
        raise HostLost(f"the host's output cannot be decrypted: {error}") from error


@contextlib.contextmanager
def _translate_send_errors(timeout: float) -> Iterator[None]:
    try:
        yield
    except TimeoutError as error:
        raise HostSilent(f"the host accepted no data for {describe_limit(timeout)}") from error
    except ConnectionError as error:
        raise HostLost(f"the connection was lost while data was being sent: {error}") from error
