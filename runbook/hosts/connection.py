"""One SSH connection per host: opened when first needed, kept open, and reopened if it dies."""

from __future__ import annotations

import contextlib
import random
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from typing import TYPE_CHECKING, Any

from runbook.hosts.address import Address
from runbook.hosts.keepalive import EVERY, Pulse
from runbook.hosts.login import Again, Unreachable, connection_errors, jumps, open_hop, quiet_paramiko, said
from runbook.hosts.traffic import Upload, received
from runbook.model.trouble import Trouble

if TYPE_CHECKING:
    import paramiko

WINDOW = 4 * 1024 * 1024
"""Bytes that a host may send before we must have read them."""


class Link:
    """The connection to one host: opened when first needed, kept open, reopened if it dies.

    Only one thread at a time may use it, and must hold ``lock``; other threads may only call :meth:`drop`. ``expires``
    (of ``time.monotonic``) is when a watching thread should drop this link, because the thread that uses it is stuck.
    """

    def __init__(self, address: Address, window: int = WINDOW) -> None:
        self.address, self._window = address, window
        self.lock = threading.Lock()
        self.expires = float("inf")
        self.lost: Callable[[str], None] = lambda _: None
        """Called when the host stops answering during a command."""
        self.forsaken: list[str] = []  # keys of commands that may or may not have started
        self.upload = Upload()
        self._sockets: list[socket.socket] = []
        self._connections: list[Any] = []
        self._pulse: Pulse | None = None
        self._shell: tuple[str, paramiko.Channel] | None = None
        self._helpers: list[subprocess.Popen[bytes]] = []
        self._begun: Future[None] | None = None
        self._cut = False

    def dial(self) -> None:
        """Start connecting before the connection is needed. The first caller that needs it gets any error."""
        begun = self._begun = Future[None]()

        def work() -> None:
            try:
                self._dial()
                if self._cut:  # drop() may have been called before there was anything to cut
                    self.drop()
                begun.set_result(None)
            except BaseException as error:  # raised later, in the caller's thread
                begun.set_exception(error)

        threading.Thread(target=work, name=f"dial-{self.address.name}", daemon=True).start()

    @property
    def alive(self) -> bool:
        """True if connected, as far as can be known without asking the host."""
        connections = self._connections  # another thread may drop them at any moment
        transport = connections[-1].transport if connections else None
        return bool(transport and transport.is_active() and not (self._pulse and self._pulse.stopped))

    def heard(self) -> float | None:
        """Return how many seconds ago the host gave a sign of life; None if no connection shows it."""
        if self._pulse:  # its questions have their own pace, and the answers a long way
            return max(0.0, self._pulse.ago - EVERY)
        sockets = self._sockets
        if not sockets or sockets[-1].fileno() < 0:
            return None
        return received(sockets[-1]) or 0.0  # some systems do not tell

    def channel(self) -> paramiko.Channel:
        """Open a new session channel. Raises :class:`Unreachable`."""
        for attempt in (1, 2):
            fresh = not self._begun and not self.alive
            self._arrive()
            connections = self._connections
            if not connections:
                break
            try:
                channel: paramiko.Channel = connections[-1].transport.open_session(
                    window_size=self._window, timeout=self.address.connect_timeout
                )
            except connection_errors() as error:
                self.drop()
                # a kept connection may have died in the meantime; a new one must work
                if fresh or attempt == 2:
                    raise Unreachable(self.address, Trouble(f"cannot open an SSH session: {said(error)}")) from error
            else:
                return channel
        raise Unreachable(self.address, Trouble("the connection was closed while it was being opened"))

    def _arrive(self) -> None:
        """Ensure a connection. Wait for one that :meth:`dial` started; if that failed some time ago, try once more."""
        begun, self._begun = self._begun, None
        if begun:
            old = begun.done()
            try:
                begun.result()
            except Unreachable as error:
                if not old or error.again is Again.NEVER:
                    raise
        if not self.alive:
            self.drop()
            self._dial()

    def leave(self, command: str, channel: paramiko.Channel) -> None:
        """Keep the channel in which the shell ``command`` waits for its next script: one per host."""
        self._shell = command, channel

    def left(self, command: str) -> paramiko.Channel | None:
        """Return the channel in which the shell ``command`` waits, as far as can be known, or None.

        Another command's shell is closed, because a host may allow only one session at a time (``MaxSessions``).
        """
        shell, self._shell = self._shell, None
        if not shell:
            return None
        started, channel = shell
        waits = not (channel.closed or channel.eof_received or channel.exit_status_ready())
        if started == command and waits and self.alive:
            return channel
        with contextlib.suppress(*connection_errors()):
            channel.close()
        return None

    def start(self, command: str) -> paramiko.Channel:
        """Start ``command`` in a new channel. Raises :class:`Unreachable`; then nothing was started."""
        channel = self.channel()
        try:
            channel.exec_command(command)
        except connection_errors() as error:
            self.drop()
            raise Unreachable(self.address, Trouble(f"cannot start a shell on the host: {said(error)}")) from error
        return channel

    def pulse_lost(self) -> bool:
        """Return True if the far end of a tunnelled connection has stopped answering."""
        return bool(self._pulse and self._pulse.lost)

    def drop(self) -> None:
        """Cut the connection at once and wake up all threads that wait for it. Never blocks; safe from any thread."""
        self._cut = True
        if self._pulse:
            self._pulse.stop()
        for helper in self._helpers:
            helper.kill()
        sockets, self._sockets, self._connections, self._shell = self._sockets, [], [], None
        for sock in sockets:
            with contextlib.suppress(OSError):
                sock.shutdown(socket.SHUT_RDWR)

    @contextlib.contextmanager
    def helped(self, helper: subprocess.Popen[bytes]) -> Iterator[None]:
        """Let :meth:`drop` also end this process while it works for the host."""
        self._helpers.append(helper)
        try:
            yield
        finally:
            self._helpers.remove(helper)

    def _dial(self) -> None:
        """Connect, through the jump hosts if there are any."""
        quiet_paramiko()
        target, direct = self.address, True
        through: Any = None
        for hop in jumps(target):
            through = self._reach(target.hop(hop), through)
            direct = False
        connection = self._reach(target, through)
        if not direct or connection.proxied:
            self._pulse = Pulse(connection.transport)

    def _reach(self, address: Address, through: Any) -> Any:
        """Open one connection. If the server is only too busy, retry within the time limit."""
        until = time.monotonic() + address.connect_timeout
        pause = 0.1
        while True:
            try:
                connection = open_hop(address, through, until, self._sockets.append)
            except Unreachable as error:
                # random, so that hosts behind one jump host do not all retry at once
                pause = min(1.0, pause * 1.7)
                rest = random.uniform(0.5, 1.0) * pause  # noqa: S311 - no secret depends on it
                if error.again is not Again.AT_ONCE or time.monotonic() + rest >= until:
                    raise
                time.sleep(rest)
            else:
                self._connections.append(connection)
                return connection


_DIALED: dict[Address, Link] = {}


def dial(address: Address) -> None:
    """Start connecting to a host that will soon be needed."""
    _DIALED[address] = Link(address)
    _DIALED[address].dial()


def link_to(address: Address) -> Link:
    """Return the link to a host: the one that :func:`dial` started, once, or a new one."""
    return _DIALED.pop(address, None) or Link(address)
