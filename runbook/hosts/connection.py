"""One SSH connection per host: opened when first needed, kept open, and reopened if it dies."""

from __future__ import annotations

import contextlib
import random
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar

from runbook.base.debug_log import logger
from runbook.hosts import new_keys, prompts, settings, ssh_command, ssh_master, sudo, this_machine
from runbook.hosts.address import Address
from runbook.hosts.channel import Channel, FabricChannel
from runbook.hosts.fabric_login import open_hop
from runbook.hosts.login import Again, NeedsSsh, Unreachable, connection_errors, said
from runbook.hosts.route import Hop, route
from runbook.hosts.ssh_channel import SshChannel
from runbook.hosts.ssh_master import Master
from runbook.hosts.traffic import Upload, received
from runbook.hosts.transport_choice import needs_ssh
from runbook.model.step import Command
from runbook.model.trouble import Cause, Trouble

if TYPE_CHECKING:
    import paramiko

T = TypeVar("T")
REFUSED = (60.0, 900.0)
"""Seconds without a login after a refused one: the first pause, and the longest. Each is twice the last."""
LOGINS = 8
"""Logins to jump hosts at the same time. By default, sshd drops connections from the tenth on (``MaxStartups``)."""
_JUMPING = threading.Semaphore(LOGINS)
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
        self.located: dict[Command, str] = {}  # see Located
        self._sockets: list[socket.socket] = []
        self._connections: list[Any] = []
        self._pulse: Pulse | None = None
        self._shell: list[tuple[str, Channel]] = []
        self._helpers: list[subprocess.Popen[bytes]] = []
        self._begun: Future[None] | None = None
        self._cut = False
        self.uses_ssh = address.transport == "openssh"
        """True once the system's ``ssh`` is known to be this host's transport."""
        self._master: Master | None = None
        self._last_master: Master | None = None
        self._ssh: list[str] = []
        """The words before a command for the master."""
        self._refusal: _Refusal | None = None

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

    def log_in_as(self, user: str) -> None:
        """Use this login from now on. A connection of another user ends, and a refusal of that user is forgotten."""
        if user != self.address.user:
            if self._begun:
                with contextlib.suppress(Unreachable):
                    self._begun.result()
            self._hang_up()
            self._begun = self._refusal = self._last_master = None
        self.address = replace(self.address, user=user, user_is_default=False)
        self.prolong()

    @property
    def alive(self) -> bool:
        """True if connected, as far as can be known without asking the host."""
        if self.address.is_local:
            return True
        if master := self._master:
            return master.alive
        connections = self._connections  # another thread may drop them at any moment
        transport = connections[-1].transport if connections else None
        return bool(transport and transport.is_active() and not (self._pulse and self._pulse.stopped))

    def heard(self) -> float | None:
        """Return how many seconds ago the host gave a sign of life; None if no connection shows it."""
        if self.address.is_local:
            return 0.0
        if master := self._master:  # ssh does not tell more than its end
            return 0.0 if master.alive else None
        if self._pulse:  # its questions have their own pace, and the answers a long way
            return max(0.0, self._pulse.ago - PULSE_EVERY)
        sockets = self._sockets
        if not sockets or sockets[-1].fileno() < 0:
            return None
        return received(sockets[-1]) or 0.0  # some systems do not tell

    def prolong(self) -> None:
        """Allow the time for a login. Its phases have their own deadlines; this one is for a thread that is stuck."""
        self.expires = time.monotonic() + 6 * self.address.connect_timeout

    def start(self, command: str) -> Channel:
        """Start ``command`` in a new channel. Raises :class:`Unreachable`; then nothing was started."""
        if not sudo.may_ask(command):
            return self._start(command)

        def opens(line: str) -> Channel:
            self.prolong()
            channel = self._start(line)
            self.expires = float("inf")  # a person may be typing; sudo's own waits have their limits
            return channel

        try:
            return sudo.start(self.address, command, opens)
        except Unreachable as error:
            if error.trouble.cause is Cause.LOST:
                self.drop()
            raise
        finally:
            self.prolong()

    def _start(self, command: str) -> Channel:
        if self.address.is_local:
            return self._here(command)
        for attempt in (1, 2):
            fresh = not self._begun and not self.alive
            self._arrive()
            if self._master:
                return self._over_ssh(command)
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
                return self._over_fabric(channel, command)
        raise Unreachable(self.address, Trouble("the connection was closed while it was being opened"))

    def _here(self, command: str) -> Channel:
        try:
            return SshChannel(this_machine.shell_words(command), this_machine.environment(), self.helped)
        except OSError as error:
            raise Unreachable(self.address, Trouble(f"cannot start a shell on this machine: {error}")) from error

    def _over_fabric(self, channel: paramiko.Channel, command: str) -> Channel:
        try:
            channel.exec_command(command)
        except connection_errors() as error:
            self.drop()
            raise Unreachable(self.address, Trouble(f"cannot start a shell on the host: {said(error)}")) from error
        return FabricChannel(channel)

    def _over_ssh(self, command: str) -> Channel:
        try:
            questions = prompts.environment()
            batch = () if questions else ("-o", "BatchMode=yes")
            argv = [self._ssh[0], *batch, *self._ssh[1:], command]
            return SshChannel(argv, settings.environment() | questions, self.helped)
        except OSError as error:
            raise Unreachable(self.address, Trouble(f"cannot start ssh: {error}", Cause.SETTINGS)) from error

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

    def leave(self, command: str, channel: Channel) -> None:
        """Keep the channel in which the shell ``command`` waits for its next script: one per host."""
        self._shell.append((command, channel))

    def left(self, command: str) -> Channel | None:
        """Return the channel in which the shell ``command`` waits, as far as can be known, or None.

        Another command's shell is closed, because a host may allow only one session at a time (``MaxSessions``).
        """
        started, channel = self._take_shell()
        if not channel:
            return None
        if started == command and channel.running and self.alive:
            return channel
        channel.close()
        return None

    def _take_shell(self) -> tuple[str, Channel | None]:
        """Hand the waiting shell to exactly one thread."""
        try:
            return self._shell.pop()
        except IndexError:
            return "", None

    def pulse_lost(self) -> bool:
        """Return True if the far end of a tunnelled connection has stopped answering."""
        return bool(self._pulse and self._pulse.lost)

    def drop(self) -> None:
        """Cut the connection at once and wake up all threads that wait for it. Never blocks; safe from any thread."""
        self._cut = True
        for helper in list(self._helpers):
            helper.kill()
        self._hang_up()

    def close(self) -> None:
        """Drop the connection, and also end the ``ssh`` that holds it, for a host that is not needed soon."""
        self.drop()
        master, self._last_master = self._last_master, None
        if master:
            master.end()

    def _hang_up(self) -> None:
        self.located = {}
        pulse, self._pulse = self._pulse, None
        if pulse:
            pulse.stop()
        self._master = None  # other links may share it, so it is ended only if it turns out to be stuck
        sockets, self._sockets, self._connections = self._sockets, [], []
        if isinstance(left := self._take_shell()[1], SshChannel):
            left.close()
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
        """Connect. After a refused login, pause: callers poll, and hosts ban a machine that keeps trying."""
        last = self._refusal
        if last and time.monotonic() < last.until:
            raise last.error.with_traceback(None)
        try:
            self._log_in(route(self.address))
        except Unreachable as error:
            if error.again is Again.NEVER and error.trouble.cause in (Cause.LOGIN_REFUSED, Cause.PROXY):
                pause = min(2 * last.pause, REFUSED[1]) if last else REFUSED[0]
                self._refusal = _Refusal(error, pause, time.monotonic() + pause)
            raise
        self._refusal = None

    def _log_in(self, hops: Sequence[Hop]) -> None:
        """Choose the transport for the whole way, and log in to each hop."""
        missing = next(filter(None, (hop.settings.without_ssh for hop in hops)), "")
        alone = bool(missing) or self.address.transport == "fabric"
        if self.uses_ssh and missing:
            trouble = Trouble(f"this host needs the system's ssh, but {missing}", Cause.SETTINGS)
            raise Unreachable(self.address, trouble, Again.NEVER)
        if alone and any(hop.settings.get("revokedhostkeys") for hop in hops):
            because = missing or "the transport is fabric"
            trouble = Trouble(f"only ssh can check RevokedHostKeys, but {because}", Cause.SETTINGS)
            raise Unreachable(self.address, trouble, Again.NEVER)
        if not self.uses_ssh:
            try:
                if not alone and (why := next(filter(None, map(_reason_for_ssh, hops)), "")):
                    raise NeedsSsh(why)
                self._with_fabric(hops, alone=alone)
            except NeedsSsh as why:
                logger().debug("the system's ssh logs in", host=self.address.name, why=str(why))
                self._hang_up()
                self.uses_ssh = True
                _NEED_SSH.add(_identity(hops[-1]))
            else:
                return
        self._with_ssh(hops)

    def _with_fabric(self, hops: Sequence[Hop], *, alone: bool) -> None:
        through: Any = None
        for hop in hops:
            is_shared = hop is not hops[-1] or bool(hop.proxy_command)
            try:
                through = self._open(hop, through, is_shared, alone=alone)
            except new_keys.UnknownKey as key:
                self.expires = float("inf")
                new_keys.settle(hop, key)
                through = self._open(replace(hop), through, is_shared, alone=alone)  # a copy reads known_hosts again
            self._connections.append(through)
        if hops[-1].behind or hops[-1].proxy_command:
            self._pulse = Pulse(through.transport)

    def _open(self, hop: Hop, through: Any, is_shared: bool, *, alone: bool) -> Any:
        with self._in_turn(is_shared):
            return _retried(hop, partial(open_hop, hop, through, opened=self._sockets.append, alone=alone))

    def _with_ssh(self, hops: Sequence[Hop]) -> None:
        *jumps, target = hops
        if self._last_master:
            self.prolong()
            ssh_master.end_if_stuck(target, self._last_master)
        before, name = None, ""
        for hop in jumps:
            before, name = self._master_of(hop, before, name), hop.settings.host
        master = self._master_of(target, before, name)
        self._ssh = ssh_command.session(target, before.socket if before else None, master.socket)
        self._master = self._last_master = master

    def _master_of(self, hop: Hop, before: Master | None, jump_host: str) -> Master:
        with self._in_turn(bool(hop.proxy_command)):
            return _retried(hop, lambda _: ssh_master.reach(hop, before, jump_host, self.prolong))

    @contextlib.contextmanager
    def _in_turn(self, jumps: bool) -> Iterator[None]:
        """Allow the time for a login, which waits for its turn if it ``jumps``."""
        self.expires = float("inf")
        with _JUMPING if jumps else contextlib.nullcontext():
            self.prolong()
            yield


@dataclass(frozen=True)
class _Refusal:
    """A refused login, which is not tried again for ``pause`` seconds, until a time of ``time.monotonic``."""

    error: Unreachable
    pause: float
    until: float


def _retried(hop: Hop, attempt: Callable[[float], T]) -> T:
    """Open one connection by a deadline. If the server is only too busy, retry until then."""
    until = time.monotonic() + hop.address.connect_timeout
    pause = 0.1
    while True:
        try:
            return attempt(until)
        except Unreachable as error:
            # random, so that hosts behind one jump host do not all retry at once
            pause = min(1.0, pause * 1.7)
            rest = random.uniform(0.5, 1.0) * pause  # noqa: S311 - no secret depends on it
            if error.again is not Again.AT_ONCE or time.monotonic() + rest >= until:
                raise
            time.sleep(rest)


_NEED_SSH: set[str] = set()
"""Logins for which Paramiko was not enough. A second link does not make the host refuse it again."""


def _identity(hop: Hop) -> str:
    address = replace(hop.address, name="", named_by="", known_hosts_file="")
    return repr((address, hop.known_hosts, hop.settings.values))


def _reason_for_ssh(hop: Hop) -> str:
    if _identity(hop) in _NEED_SSH:
        return "an earlier login needed it"
    return "there is a control master" if ssh_master.exists(hop) else needs_ssh(hop)


_DIALED: dict[Address, Link] = {}


def dial(address: Address) -> None:
    """Start connecting to a host that will soon be needed."""
    if not address.is_local:
        _DIALED[address] = Link(address)
        _DIALED[address].dial()


def link_to(address: Address) -> Link:
    """Return the link to a host: the one that :func:`dial` started, once, or a new one."""
    link = _DIALED.pop(address, None) or Link(address)
    link.address = address  # the run may have begun since
    return link


# A heartbeat for connections that the kernel cannot monitor: through a jump host or a ``ProxyCommand``.
PULSE_EVERY = 2.0
PULSE_LIMIT = 7.0


class Pulse:
    """Requests an answer from the remote sshd every two seconds. Paramiko's own keepalive ignores missing answers."""

    def __init__(self, transport: Any) -> None:
        self._transport = transport
        self._answered = time.monotonic()
        self._halt = threading.Event()
        threading.Thread(target=self._beat, name="ssh-pulse", daemon=True).start()

    @property
    def ago(self) -> float:
        """Seconds since the last answer."""
        return time.monotonic() - self._answered

    @property
    def lost(self) -> bool:
        """True if there was no answer for seven seconds."""
        return self.ago > PULSE_LIMIT

    @property
    def stopped(self) -> bool:
        """True if the connection is closed or considered lost."""
        return self._halt.is_set() or self.lost

    def stop(self) -> None:
        """Stop the heartbeat."""
        self._halt.set()

    def _beat(self) -> None:
        while not self._halt.wait(PULSE_EVERY) and self._transport.is_active():
            try:
                # any answer counts; the usual one is "no such request"
                self._transport.global_request("keepalive@openssh.com", wait=True)
            except Exception:  # noqa: S112 - the transport has ended; is_active reports it
                continue
            if self._transport.is_active():
                self._answered = time.monotonic()
