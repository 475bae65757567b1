"""One SSH connection per host: opened when first needed, kept open, and reopened if it dies."""

import contextlib
import os
import random
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any

from runbook.base.debug_log import logger
from runbook.hosts import host_key_prompt, prompts, settings, ssh_command, ssh_master, sudo, this_machine
from runbook.hosts.address import Address
from runbook.hosts.channel import Channel, FabricChannel
from runbook.hosts.fabric_login import open_hop
from runbook.hosts.login_errors import NeedsSsh, Retry, Unreachable, connection_errors, error_message
from runbook.hosts.route import Hop, find_route
from runbook.hosts.ssh_channel import SshChannel
from runbook.hosts.ssh_master import ControlMaster
from runbook.hosts.traffic import UploadProgress, seconds_since_received
from runbook.hosts.transport_choice import why_ssh_is_needed
from runbook.plan.step import Command
from runbook.plan.trouble import HostFailure, HostFailureCause

if TYPE_CHECKING:
    import paramiko

FIRST_REFUSAL_PAUSE = 60.0
"""Seconds without a login after a refused one. Each further pause is twice the last."""
MAX_REFUSAL_PAUSE = 900.0
MAX_JUMP_LOGINS = 8
"""Logins to jump hosts at the same time. By default, sshd drops connections from the tenth on (``MaxStartups``)."""
_JUMP_LOGIN_SLOTS = threading.Semaphore(MAX_JUMP_LOGINS)
WINDOW_SIZE = 4 * 1024 * 1024
"""Bytes that a host may send before we must have read them."""


class Link:
    """The connection to one host: opened when first needed, kept open, reopened if it dies.

    Only one thread at a time may use it, and must hold ``lock``; other threads may only call :meth:`drop`. ``deadline``
    (of ``time.monotonic``) is when a watching thread should drop this link, because the thread that uses it is stuck.
    """

    def __init__(self, address: Address, window: int = WINDOW_SIZE) -> None:
        self.address = address
        self.login = _login_of(address)
        """The login as it was asked for. ``address`` gets the user that is chosen for it."""
        self.window = window
        self.lock = threading.Lock()
        self.deadline = float("inf")
        self.on_lost: Callable[[str], None] = lambda _: None
        """Called when the host stops answering during a command."""
        self.abandoned_keys: list[str] = []  # keys of commands that may or may not have started
        self.upload = UploadProgress()
        self.program_locations: dict[Command, str] = {}  # see LocatedProgram
        self._sockets: list[socket.socket] = []
        self._connections: list[Any] = []
        self._heartbeat: Heartbeat | None = None
        self._idle_shell: list[_IdleShell] = []  # at most one; a list, because pop() is atomic
        self._child_processes: list[subprocess.Popen[bytes]] = []
        self._pending_login: Future[None] | None = None
        self._was_dropped = False
        self.uses_ssh = address.transport == "openssh"
        """True once the system's ``ssh`` is known to be this host's transport."""
        self._master: ControlMaster | None = None
        self._last_master: ControlMaster | None = None
        self._ssh_argv: list[str] = []
        """The words before a command for the master."""
        self._refusal: RefusalPause | None = None

    def start_connecting(self, is_user_certain: Callable[[Address], bool] = lambda _: True) -> None:
        """Start connecting before the connection is needed. The first caller that needs it gets any error."""
        pending_login = self._pending_login = Future[None]()
        address = self.address

        def connect() -> None:
            try:
                if is_user_certain(address):
                    self._connect()
                if self._was_dropped:  # drop() may have been called before there was anything to cut
                    self.drop()
                pending_login.set_result(None)
            except BaseException as error:  # raised later, in the caller's thread
                pending_login.set_exception(error)

        threading.Thread(target=connect, name=f"dial-{self.address.name}", daemon=True).start()

    def log_in_as(self, address: Address) -> None:
        """Use this login from now on. A connection of another user ends, and a refusal of another login is void."""
        if address.user != self.address.user:
            if self._pending_login:
                with contextlib.suppress(Unreachable):
                    self._pending_login.result()
            self._disconnect()
            self._pending_login = self._refusal = self._last_master = None
        self.address = address
        self.extend_deadline()

    @property
    def is_alive(self) -> bool:
        """True if connected, as far as can be known without asking the host."""
        if self.address.is_local:
            return True
        if master := self._master:
            return master.is_alive
        connections = self._connections  # another thread may drop them at any moment
        transport = connections[-1].transport if connections else None
        return bool(transport and transport.is_active() and not (self._heartbeat and self._heartbeat.is_stopped))

    def seconds_silent(self) -> float | None:
        """Return how many seconds ago the host gave a sign of life; None if no connection shows it."""
        if self.address.is_local:
            return 0.0
        if master := self._master:  # ssh does not tell more than its end
            return 0.0 if master.is_alive else None
        if self._heartbeat:  # its questions have their own pace, and the answers a long way
            return max(0.0, self._heartbeat.seconds_silent - HEARTBEAT_INTERVAL)
        sockets = self._sockets
        if not sockets or sockets[-1].fileno() < 0:
            return None
        return seconds_since_received(sockets[-1]) or 0.0  # some systems do not tell

    def extend_deadline(self) -> None:
        """Allow the time for a login. Its phases have their own deadlines; this one is for a thread that is stuck."""
        self.deadline = time.monotonic() + 6 * self.address.connect_timeout

    def start(self, command: str) -> Channel:
        """Start ``command`` in a new channel. Raises :class:`Unreachable`; then nothing was started."""
        if not sudo.may_ask(command):
            return self._open_channel(command)

        def open_channel(line: str) -> Channel:
            self.extend_deadline()
            channel = self._open_channel(line)
            self.deadline = float("inf")  # a person may be typing; sudo's own waits have their limits
            return channel

        try:
            return sudo.start(self.address, command, open_channel)
        except Unreachable as error:
            if error.trouble.cause is HostFailureCause.LOST:
                self.drop()
            raise
        finally:
            self.extend_deadline()

    def _open_channel(self, command: str) -> Channel:
        if self.address.is_local:
            return self._start_locally(command)
        for attempt in (1, 2):
            is_new_connection = not self._pending_login and not self.is_alive
            self.ensure_connected()
            if self._master:
                return self._start_over_ssh(command)
            connections = self._connections
            if not connections:
                break
            try:
                channel: paramiko.Channel = connections[-1].transport.open_session(
                    window_size=self.window, timeout=self.address.connect_timeout
                )
            except connection_errors() as error:
                self.drop()
                # a kept connection may have died in the meantime; a new one must work
                if is_new_connection or attempt == 2:
                    raise Unreachable(
                        self.address, HostFailure(f"cannot open an SSH session: {error_message(error)}")
                    ) from error
            else:
                return self._start_over_fabric(channel, command)
        raise Unreachable(self.address, HostFailure("the connection was closed while it was being opened"))

    def _start_locally(self, command: str) -> Channel:
        try:
            return SshChannel(this_machine.shell_argv(command), this_machine.environment(), self.kill_on_drop)
        except OSError as error:
            raise Unreachable(self.address, HostFailure(f"cannot start a shell on this machine: {error}")) from error

    def _start_over_fabric(self, channel: paramiko.Channel, command: str) -> Channel:
        try:
            channel.exec_command(command)
        except connection_errors() as error:
            self.drop()
            raise Unreachable(
                self.address, HostFailure(f"cannot start a shell on the host: {error_message(error)}")
            ) from error
        return FabricChannel(channel)

    def _start_over_ssh(self, command: str) -> Channel:
        try:
            askpass_env = prompts.environment()
            batch_options = () if askpass_env else ("-o", "BatchMode=yes")
            argv = [self._ssh_argv[0], *batch_options, *self._ssh_argv[1:], command]
            return SshChannel(argv, settings.environment() | askpass_env, self.kill_on_drop)
        except OSError as error:
            raise Unreachable(
                self.address, HostFailure(f"cannot start ssh: {error}", HostFailureCause.SETTINGS)
            ) from error

    def ensure_connected(self) -> None:
        """Ensure a connection. Raises :class:`Unreachable`.

        Wait for one that :meth:`start_connecting` started; if that failed some time ago, try once more.
        """
        pending_login, self._pending_login = self._pending_login, None
        if pending_login:
            had_finished = pending_login.done()
            try:
                pending_login.result()
            except Unreachable as error:
                if not had_finished or error.retry is Retry.NEVER:
                    raise
        if not self.is_alive:
            self.drop()
            self._connect()

    def keep_idle_shell(self, command: str, channel: Channel) -> None:
        """Keep the channel in which the shell ``command`` waits for its next script: one per host."""
        self._idle_shell.append(_IdleShell(command, channel))

    def reuse_idle_shell(self, command: str) -> Channel | None:
        """Return the channel in which the shell ``command`` waits, as far as can be known, or None.

        Another command's shell is closed, because a host may allow only one session at a time (``MaxSessions``).
        """
        idle_shell = self._pop_idle_shell()
        if not idle_shell:
            return None
        if idle_shell.command == command and idle_shell.channel.is_running and self.is_alive:
            return idle_shell.channel
        idle_shell.channel.close()
        return None

    def _pop_idle_shell(self) -> _IdleShell | None:
        """Hand the waiting shell to exactly one thread."""
        try:
            return self._idle_shell.pop()
        except IndexError:
            return None

    def is_heartbeat_lost(self) -> bool:
        """Return True if the far end of a tunnelled connection has stopped answering."""
        return bool(self._heartbeat and self._heartbeat.is_lost)

    def drop(self) -> None:
        """Cut the connection at once and wake up all threads that wait for it. Never blocks; safe from any thread."""
        self._was_dropped = True
        for process in list(self._child_processes):
            process.kill()
        self._disconnect()

    def close(self) -> None:
        """Drop the connection, and also end the ``ssh`` that holds it, for a host that is not needed soon."""
        self.drop()
        master, self._last_master = self._last_master, None
        if master:
            master.close()

    def _disconnect(self) -> None:
        self.program_locations = {}
        heartbeat, self._heartbeat = self._heartbeat, None
        if heartbeat:
            heartbeat.stop()
        self._master = None  # other links may share it, so it is ended only if it turns out to be stuck
        sockets, self._sockets = self._sockets, []
        self._connections = []
        idle_shell = self._pop_idle_shell()
        if idle_shell and isinstance(idle_shell.channel, SshChannel):
            idle_shell.channel.close()
        for sock in sockets:
            with contextlib.suppress(OSError):
                sock.shutdown(socket.SHUT_RDWR)

    @contextlib.contextmanager
    def kill_on_drop(self, process: subprocess.Popen[bytes]) -> Iterator[None]:
        """Let :meth:`drop` also end this process while it works for the host."""
        self._child_processes.append(process)
        try:
            yield
        finally:
            self._child_processes.remove(process)

    def _connect(self) -> None:
        """Connect. After a refused login, pause: callers poll, and hosts ban a machine that keeps trying."""
        refusal = self._refusal
        if refusal and not refusal.is_over:
            raise refusal.error.with_traceback(None)
        try:
            self._log_in(find_route(self.address))
        except Unreachable as error:
            if error.is_refusal:
                self._refusal = RefusalPause.after(error, refusal)
            raise
        self._refusal = None

    def _log_in(self, hops: Sequence[Hop]) -> None:
        """Choose the transport for the whole way, and log in to each hop."""
        why_no_ssh = next(filter(None, (hop.settings.why_no_ssh for hop in hops)), "")
        fabric_only = bool(why_no_ssh) or self.address.transport == "fabric"
        if self.uses_ssh and why_no_ssh:
            trouble = HostFailure(f"this host needs the system's ssh, but {why_no_ssh}", HostFailureCause.SETTINGS)
            raise Unreachable(self.address, trouble, Retry.NEVER)
        if fabric_only and any(hop.settings.get("revokedhostkeys") for hop in hops):
            why_fabric = why_no_ssh or "the transport is fabric"
            trouble = HostFailure(f"only ssh can check RevokedHostKeys, but {why_fabric}", HostFailureCause.SETTINGS)
            raise Unreachable(self.address, trouble, Retry.NEVER)
        if not self.uses_ssh:
            try:
                if not fabric_only:
                    _require_fabric_suffices(hops)
                self._log_in_with_fabric(hops, fabric_only=fabric_only)
            except NeedsSsh as error:
                logger().debug("the system's ssh logs in", host=self.address.name, why=str(error))
                self._disconnect()
                self.uses_ssh = True
                _LOGINS_NEEDING_SSH.add(_login_key(hops[-1]))
            else:
                return
        self._log_in_with_ssh(hops)

    def _log_in_with_fabric(self, hops: Sequence[Hop], *, fabric_only: bool) -> None:
        gateway: Any = None
        for hop in hops:
            is_shared = hop is not hops[-1] or bool(hop.proxy_command)
            try:
                gateway = self._open_fabric_hop(hop, gateway, is_shared, fabric_only=fabric_only)
            except host_key_prompt.UnknownKey as unknown_key:
                self.deadline = float("inf")
                host_key_prompt.ask_and_record(hop, unknown_key)
                fresh_hop = replace(hop)  # a copy reads known_hosts again
                gateway = self._open_fabric_hop(fresh_hop, gateway, is_shared, fabric_only=fabric_only)
            self._connections.append(gateway)
        if hops[-1].is_behind_jump or hops[-1].proxy_command:
            self._heartbeat = Heartbeat(gateway.transport)

    def _open_fabric_hop(self, hop: Hop, gateway: Any, is_shared: bool, *, fabric_only: bool) -> Any:
        with self._login_slot(is_shared):
            return _retry_while_busy(
                hop, partial(open_hop, hop, gateway, on_socket=self._sockets.append, fabric_only=fabric_only)
            )

    def _log_in_with_ssh(self, hops: Sequence[Hop]) -> None:
        *jump_hops, target = hops
        if self._last_master:
            self.extend_deadline()
            ssh_master.close_if_stuck(target, self._last_master)
        jump_master = None
        jump_host = ""
        for hop in jump_hops:
            jump_master = self._open_master(hop, jump_master, jump_host)
            jump_host = hop.settings.host
        master = self._open_master(target, jump_master, jump_host)
        self._ssh_argv = ssh_command.session_argv(target, jump_master.socket if jump_master else None, master.socket)
        self._master = self._last_master = master

    def _open_master(self, hop: Hop, jump_master: ControlMaster | None, jump_host: str) -> ControlMaster:
        with self._login_slot(bool(hop.proxy_command)):
            return _retry_while_busy(
                hop, lambda _: ssh_master.get_or_open(hop, jump_master, jump_host, self.extend_deadline)
            )

    @contextlib.contextmanager
    def _login_slot(self, uses_jump_host: bool) -> Iterator[None]:
        """Allow the time for a login, which waits for its turn if it ``uses_jump_host``."""
        self.deadline = float("inf")
        with _JUMP_LOGIN_SLOTS if uses_jump_host else contextlib.nullcontext():
            self.extend_deadline()
            yield


@dataclass(frozen=True)
class _IdleShell:
    """A shell that waits for its next script, with the command line that started it."""

    command: str
    channel: Channel


@dataclass(frozen=True)
class RefusalPause:
    """A refused login, which is not tried again for ``pause`` seconds, until a time of ``time.monotonic``."""

    error: Unreachable
    pause: float
    retry_at: float

    @classmethod
    def after(cls, error: Unreachable, previous: RefusalPause | None) -> RefusalPause:
        """Begin the pause after a refusal. ``previous`` is the same login's last pause."""
        pause = min(2 * previous.pause, MAX_REFUSAL_PAUSE) if previous else FIRST_REFUSAL_PAUSE
        return cls(error, pause, time.monotonic() + pause)

    @property
    def is_over(self) -> bool:
        """True if the login may be tried again."""
        return time.monotonic() >= self.retry_at


def _retry_while_busy[T](hop: Hop, attempt: Callable[[float], T]) -> T:
    """Open one connection by a deadline. If the server is only too busy, retry until then."""
    deadline = time.monotonic() + hop.address.connect_timeout
    pause = 0.1
    while True:
        try:
            return attempt(deadline)
        except Unreachable as error:
            # random, so that hosts behind one jump host do not all retry at once
            pause = min(1.0, pause * 1.7)
            delay = random.uniform(0.5, 1.0) * pause  # noqa: S311 - no secret depends on it
            if error.retry is not Retry.AT_ONCE or time.monotonic() + delay >= deadline:
                raise
            time.sleep(delay)


_LOGINS_NEEDING_SSH: set[str] = set()
"""Logins for which Paramiko was not enough. A second link does not make the host refuse it again."""


def _login_key(hop: Hop) -> str:
    address = replace(hop.address, name="", named_by="", known_hosts_file="")
    return repr((address, hop.known_hosts_files, hop.settings.values))


def _require_fabric_suffices(hops: Sequence[Hop]) -> None:
    """Raise :class:`NeedsSsh` if one of the hops is known to need the system's ``ssh``."""
    for hop in hops:
        if _login_key(hop) in _LOGINS_NEEDING_SSH:
            raise NeedsSsh("an earlier login needed it")
        if ssh_master.has_user_master(hop):
            raise NeedsSsh("there is a control master")
        if reason := why_ssh_is_needed(hop):
            raise NeedsSsh(reason)


_PRECONNECTED: dict[Address, Link] = {}
"""By their logins."""
_SHARING_BLOCKS: list[object] = []


def _login_of(address: Address) -> Address:
    """Return what decides about a login. A command first knows a host as it was typed, and then as a plan has it."""
    known_hosts_file = os.path.expanduser(address.known_hosts_file)
    return replace(address, name="", named_by="", known_hosts_file=known_hosts_file, command_timeout=0)


def start_connecting(address: Address, is_user_certain: Callable[[Address], bool]) -> None:
    """Start connecting to a host that will soon be needed, unless its user must be chosen first."""
    if not address.is_local:
        link = Link(address)
        keep_open(link)
        link.start_connecting(is_user_certain)


def keep_open(link: Link) -> None:
    """Keep a link for the next user of its address. If it dies meanwhile, it reconnects as any link does."""
    replaced = _PRECONNECTED.get(link.login)
    _PRECONNECTED[link.login] = link
    if replaced and replaced is not link:
        replaced.drop()


def link_to(address: Address, window: int = WINDOW_SIZE) -> Link:
    """Return the link to a host: one that was started early or kept open, once, or a new one."""
    link = _PRECONNECTED.pop(_login_of(address), None) or Link(address)
    chosen = link.address
    link.address = replace(  # the run may have begun since
        address, user=chosen.user, user_is_default=chosen.user_is_default, user_replaces_root=chosen.user_replaces_root
    )
    link.window = window
    return link


@contextlib.contextmanager
def sharing_logins() -> Iterator[None]:
    """Within the block, a link that is released stays open for its next user, so each host sees one login."""
    _SHARING_BLOCKS.append(object())
    try:
        yield
    finally:
        _SHARING_BLOCKS.pop()
        if not _SHARING_BLOCKS:
            for login in list(_PRECONNECTED):
                _PRECONNECTED.pop(login).drop()


def borrow(address: Address, window: int = WINDOW_SIZE) -> Link:
    """Return a link of one's own, which is an open one if logins are shared. :func:`release` ends its use."""
    return link_to(address, window) if _SHARING_BLOCKS else Link(address, window)


def release(link: Link) -> None:
    """End the use of a link that has only read. Drop it, unless logins are shared and no thread is waiting for it."""
    is_idle = not link.lock.locked() and link.deadline == float("inf")
    if _SHARING_BLOCKS and is_idle and link.is_alive:
        keep_open(link)
    else:
        link.drop()


# A heartbeat for connections that the kernel cannot monitor: through a jump host or a ``ProxyCommand``.
HEARTBEAT_INTERVAL = 2.0
HEARTBEAT_TIMEOUT = 7.0


class Heartbeat:
    """Requests an answer from the remote sshd every two seconds. Paramiko's own keepalive ignores missing answers."""

    def __init__(self, transport: Any) -> None:
        self._transport = transport
        self._answered_at = time.monotonic()
        self._stop_requested = threading.Event()
        threading.Thread(target=self._send_keepalives, name="ssh-pulse", daemon=True).start()

    @property
    def seconds_silent(self) -> float:
        """Seconds since the last answer."""
        return time.monotonic() - self._answered_at

    @property
    def is_lost(self) -> bool:
        """True if there was no answer for seven seconds."""
        return self.seconds_silent > HEARTBEAT_TIMEOUT

    @property
    def is_stopped(self) -> bool:
        """True if the connection is closed or considered lost."""
        return self._stop_requested.is_set() or self.is_lost

    def stop(self) -> None:
        """Stop the heartbeat."""
        self._stop_requested.set()

    def _send_keepalives(self) -> None:
        while not self._stop_requested.wait(HEARTBEAT_INTERVAL) and self._transport.is_active():
            try:
                # any answer counts; the usual one is "no such request"
                self._transport.global_request("keepalive@openssh.com", wait=True)
            except Exception:  # noqa: S112 - the transport has ended; is_active reports it
                continue
            if self._transport.is_active():
                self._answered_at = time.monotonic()
