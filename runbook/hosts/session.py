"""One program on one host: send its script, read framed answers, with a time limit for every wait."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from io import FileIO
from types import TracebackType
from typing import Self

from runbook.base.text import duration, printable
from runbook.hosts import own_login, remote_script, runtime, sudo_records
from runbook.hosts.address import Address
from runbook.hosts.channel import Channel
from runbook.hosts.connection import Link
from runbook.hosts.framing import Frames
from runbook.hosts.login import Again, Unreachable
from runbook.hosts.ssh_channel import SshChannel
from runbook.model.trouble import Cause, Trouble

PULSE = 2.0
ERRORS = 4 * 1024 * 1024
"""Bytes kept of a command's errors, even if its answer may be larger."""


class Lost(Exception):
    """The connection ended or went silent before the host had answered. The state of the host is unknown."""


class Silent(Lost):
    """No answer came in time, although the connection may still work."""


class Ended(Exception):
    """The program exited with a known code before its answer was complete: sudo refused, or there is no shell."""

    def __init__(self, code: int, said: str) -> None:
        super().__init__(said)
        self.code = code
        self.said = said


@dataclass(frozen=True)
class Frame:
    """One framed answer: output and errors up to the mark ``name``, and how many bytes of each were dropped."""

    name: str
    code: str
    out: bytes
    err: bytes
    out_dropped: int = 0
    err_dropped: int = 0


def paired(out: Frames, err: Frames) -> Frame | None:
    """Return the next answer once both streams have its mark. Raises Lost if the data does not answer our script."""
    if broken := out.broken or err.broken:
        raise Lost(f"the host's output is incomplete or damaged: {broken}")
    if not (out.pieces and err.pieces):
        return None
    one, other = out.pieces.popleft(), err.pieces.popleft()
    return Frame(one.name, one.code, one.body, other.body, one.dropped, other.dropped)


class Session:
    """One exec on a link. Raises :class:`Unreachable` if it cannot be opened; then nothing has been started.

    ``again``: the script may be sent again, so a shell that an earlier script left there can be reused. If that shell
    is dead, this may show only when no answer comes.
    """

    def __init__(self, link: Link, command: str, nonce: str, cap: int, *, again: bool = True) -> None:
        self._link = link
        self._out, self._err = Frames(nonce, cap), Frames(nonce, min(cap, ERRORS))
        link.prolong()
        command = own_login.settle(link, command)
        left = link.left(command if again else "")
        self._command, self._over, self._used = command, False, bool(left)
        self._channel = left or self._start()

    def _start(self) -> Channel:
        return self._link.start(self._command)

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        if self._over and kind is None:
            self._link.leave(self._command, self._channel)
        else:
            self._channel.close()
        self._link.expires = float("inf")

    def leave(self) -> None:
        """Finish, while nothing runs that could still print: the shell may take the next script."""
        self._over = True

    @property
    def packet(self) -> int:
        """The ideal number of bytes for one push."""
        return self._channel.packet

    def send(self, script: bytes) -> None:
        """Send the script. The input stays open, because the shell then waits for another script."""
        is_new_shell = not self._used and self._command == remote_script.shell(self._link.address.elevates)
        self.push(runtime.FIND.encode() + script if is_new_shell else script, 30)

    def push(self, data: bytes, patience: float) -> bool:
        """Send all data. Return False if the program has ended; :meth:`next` then has the reason."""
        with _sending(patience):
            return self._channel.send(data, patience)

    def pour(self, file: FileIO, count: int, patience: float) -> bool:
        """Push ``count`` bytes of a file through the system's ``ssh``. Raises OSError, or EOFError if it is shorter."""
        if not isinstance(self._channel, SshChannel):
            raise TypeError("only ssh takes a file")

        def sent(more: int) -> None:
            self._link.upload.sent += more
            self._link.expires = time.monotonic() + 3 * patience

        sent(0)
        with _sending(patience):
            return self._channel.pour(file, count, patience, sent)

    def finish(self) -> None:
        """Close the program's input."""
        with _sending(0):
            self._channel.finish()

    def next(self, patience: float) -> Frame:
        """Return the next answer. Raises :class:`Ended`, or :class:`Lost` also after ``patience`` seconds of silence.

        A reused shell needs no time to start. It is considered lost if its first answer does not come at once, or if it
        ends instead, because then it was dead before it received the script.

        Raises :class:`Unreachable` if the address leads to another node.
        """
        used, self._used = self._used, False
        patience = min(patience, self._link.address.connect_timeout) if used else patience
        until = time.monotonic() + patience
        self._link.expires = until + 5
        while not (frame := paired(self._out, self._err)):
            left = until - time.monotonic()
            news = self._channel.receive(max(0.0, min(left, PULSE)))
            if news is None:
                raise Lost("the shell on the host has exited") if used else self._end()
            self._out.feed(news[0])
            self._err.feed(news[1])
            if self._out.pieces and self._err.pieces:
                continue
            if left <= 0:
                raise (Lost if used else Silent)(f"no answer for {duration(patience)}")
            if self._link.pulse_lost():
                raise Lost("the host stopped answering")
        if frame.name == "other-node":
            raise _other_node(self._link.address, printable(frame.code))
        streams, _, endpoint = frame.code.partition(" ")
        runtime.note(self._link.address, endpoint)
        if streams == sudo_records.RECORDED:
            sudo_records.note(self._link.address)
        return frame

    def raw(self, patience: float) -> Iterator[bytes]:
        """Yield standard output from here to its end, unframed, in blocks. Raises :class:`Silent`."""
        until = time.monotonic() + patience
        self._link.expires = until + 5
        while (news := self._channel.receive(PULSE)) is not None:
            self._err.feed(news[1])
            if news[0]:
                yield news[0]
                until = time.monotonic() + patience
                self._link.expires = until + 5
            elif time.monotonic() > until or self._link.pulse_lost():
                raise Silent(f"no answer for {duration(patience)}")

    def _end(self) -> Exception:
        """Return the exception for the end of output."""
        code = self._channel.exit_code()
        said = (self._err.rest() or self._out.rest())[-2000:].decode(errors="replace").strip()
        if code is None or 128 < code <= 128 + 64:
            own = f": {said}" if said and isinstance(self._channel, SshChannel) else ""
            return Lost(f"the connection was lost, or the command was killed, before there was an exit code{own}")
        return Ended(code, said)


Opening = Callable[[Link, str, str, int], Session]
"""Opens a session with a link, a command, a nonce, and the number of bytes to keep."""


def _other_node(address: Address, recorded: str) -> Unreachable:
    text = f"{address.host} now leads to the host that this run has locked as {recorded}, and not to {address.name}"
    check = f"that the plan has {address.name}'s own address, and no virtual IP"
    check += "; `runbook resume --plan FILE` takes a corrected copy"
    return Unreachable(address, Trouble(text, Cause.OTHER_NODE, check), Again.NEVER)


@contextlib.contextmanager
def _sending(patience: float) -> Iterator[None]:
    try:
        yield
    except TimeoutError as error:
        raise Silent(f"the host accepted no data for {duration(patience)}") from error
    except ConnectionError as error:
        raise Lost(f"the connection was lost while data was being sent: {error}") from error
