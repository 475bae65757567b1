"""The three streams of one program on a host, over either SSH client."""

import contextlib
import threading
from typing import TYPE_CHECKING, Protocol

from runbook.hosts.login_errors import connection_errors, error_message

if TYPE_CHECKING:
    import paramiko

READ_SIZE = 1 << 24  # more than any window, so that each read empties the buffer; otherwise reading would be quadratic


class Channel(Protocol):
    """One program on one host. Only one thread at a time may use it."""

    @property
    def packet_size(self) -> int:
        """The ideal number of bytes to send at once."""

    @property
    def is_running(self) -> bool:
        """True unless the program is known to have ended."""

    def send(self, data: bytes, timeout: float) -> bool:
        """Send all data; False if the program has ended. Raises TimeoutError, and ConnectionError if it is lost."""

    def close_input(self) -> None:
        """Close the program's input. Raises ConnectionError."""

    def receive(self, timeout: float) -> tuple[bytes, bytes] | None:
        """Return new output and errors, both empty if none came in time; None after their end."""

    def exit_code(self) -> int | None:
        """Return the code of a program whose output has ended; None if it was killed, or the connection lost."""

    def close(self) -> None:
        """Give the program up."""


class SharedEvent:
    """One event for a channel's two buffers. Only the waiting thread clears it, not a buffer that is empty."""

    def __init__(self) -> None:
        self.event = threading.Event()

    def set(self) -> None:
        """Signal new data, or the end of the channel."""
        self.event.set()

    def clear(self) -> None:
        """Do nothing: this buffer is empty, but the other one may not be."""


class FabricChannel:
    """A :class:`Channel` of Paramiko."""

    def __init__(self, channel: paramiko.Channel) -> None:
        self._channel = channel
        self._data_arrived = SharedEvent()
        channel.in_buffer.set_event(self._data_arrived)  # type: ignore[arg-type]  # only set and clear are called
        channel.in_stderr_buffer.set_event(self._data_arrived)  # type: ignore[arg-type]  # likewise

    @property
    def packet_size(self) -> int:
        """The number of bytes that fits one packet exactly. Paramiko would split more, and copy the rest."""
        return self._channel.out_max_packet_size - 64

    @property
    def is_running(self) -> bool:  # noqa: D102
        return not (self._channel.closed or self._channel.eof_received or self._channel.exit_status_ready())

    def send(self, data: bytes, timeout: float) -> bool:  # noqa: D102
        self._channel.settimeout(timeout)
        try:
            while data:
                # each call sends one packet at most; a chunk of the right size is not copied
                data = data[self._channel.send(data) :]
        except TimeoutError:
            raise
        except connection_errors() as error:
            self._require_exit_status(error)
            return False
        return True

    def close_input(self) -> None:  # noqa: D102
        try:
            self._channel.shutdown_write()
        except connection_errors() as error:
            self._require_exit_status(error)

    def _require_exit_status(self, error: Exception) -> None:
        if not self._channel.exit_status_ready() or self._channel.exit_status < 0:
            raise ConnectionError(error_message(error)) from error

    def receive(self, timeout: float) -> tuple[bytes, bytes] | None:  # noqa: D102
        channel = self._channel
        self._data_arrived.event.clear()
        ended = channel.closed or bool(channel.eof_received)
        if not (ended or channel.recv_ready() or channel.recv_stderr_ready()):
            self._data_arrived.event.wait(timeout)
        out = channel.recv(READ_SIZE) if channel.recv_ready() else b""
        err = channel.recv_stderr(READ_SIZE) if channel.recv_stderr_ready() else b""
        return None if ended and not (out or err) else (out, err)

    def exit_code(self) -> int | None:  # noqa: D102
        self._channel.status_event.wait(5)
        return self._channel.exit_status if self._channel.exit_status >= 0 else None

    def close(self) -> None:  # noqa: D102
        with contextlib.suppress(*connection_errors()):
            self._channel.close()
