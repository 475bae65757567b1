"""One hop with Fabric: open a socket, verify the host's key, log in. Every phase has a deadline."""

import contextlib
import logging
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Sequence
from typing import Any

lazy import fabric
lazy import paramiko

from runbook.hosts import host_key_prompt, host_keys, login_errors
from runbook.hosts.identities import Identity, open_identities
from runbook.hosts.login_errors import GCM_CIPHERS, NeedsSsh, Retry, Unreachable, connection_errors, error_message
from runbook.hosts.route import Hop
from runbook.hosts.settings import environment
from runbook.hosts.transport_choice import can_use_other_method
from runbook.plan.trouble import HostFailure, HostFailureCause

USER_TIMEOUT_MS = 5000
"""Milliseconds that sent data may stay unacknowledged before the kernel ends the connection."""
ALGORITHMS = {"ciphers": "ciphers", "macs": "digests", "kexalgorithms": "kex", "hostkeyalgorithms": "key_types"}
"""Paramiko's name for each list of algorithms."""


def open_hop(
    hop: Hop, gateway: Any, deadline: float, on_socket: Callable[[socket.socket], None], *, fabric_only: bool = True
) -> Any:
    """Try once to connect and log in to one hop. Every socket is passed to ``on_socket``. Raises :class:`Unreachable`.

    Unless Fabric is ``fabric_only``, it raises :class:`NeedsSsh` where the system's ``ssh`` can do more.
    """
    logging.getLogger("paramiko").setLevel(logging.CRITICAL + 1)  # its threads would print tracebacks
    if hop.known_keys.why_unreadable and not host_key_prompt.may_ask(hop):
        raise Unreachable(hop.address, host_keys.describe_unreadable_file(hop), Retry.NEVER)
    with contextlib.ExitStack() as stack:
        try:
            keys = stack.enter_context(open_identities(hop))
            command = hop.settings.expand_command(hop.proxy_command)
        except KeyError as error:
            text = f"the SSH configuration has a token or variable that runbook cannot replace: {error.args[0]}"
            if fabric_only:
                raise Unreachable(hop.address, HostFailure(text, HostFailureCause.SETTINGS), Retry.NEVER) from error
            raise NeedsSsh(text) from error
        # a plan whose key needs ssh may rely on the agent, which ssh would not ask
        has_usable_key = hop.identity_file and any(not identity.obstacle for identity in keys)
        if keys and keys[0].obstacle and not (fabric_only or has_usable_key):
            raise NeedsSsh(keys[0].obstacle)
        proxy = _Proxy(command) if command and gateway is None else None
        attempt = _LoginAttempt(hop, keys, deadline, proxy, fabric_only=fabric_only)
        if gateway is not None:
            return attempt.log_in(_open_tunnel(gateway, hop, deadline))
        sock = proxy.socket if proxy else open_tcp(hop, deadline)
        on_socket(sock)
        try:
            return attempt.log_in(sock)
        except BaseException:
            sock.close()
            raise


def _seconds_left(deadline: float) -> float:
    return max(0.1, deadline - time.monotonic())


def open_tcp(hop: Hop, deadline: float) -> socket.socket:
    """Open a TCP connection that sends without delay and detects a dead peer within seconds."""
    port = hop.settings.port
    try:
        sock = socket.create_connection((hop.settings.host, port), timeout=_seconds_left(deadline))
    except (socket.gaierror, UnicodeError) as error:
        raise login_errors.name_unknown(hop.address, getattr(error, "strerror", str(error))) from error
    except TimeoutError as error:
        raise login_errors.no_answer(hop.address, port) from error
    except OSError as error:
        raise login_errors.not_connected(hop.address, port, error) from error
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    options = {"TCP_KEEPIDLE": 2, "TCP_KEEPINTVL": 1, "TCP_KEEPCNT": 3, "TCP_USER_TIMEOUT": USER_TIMEOUT_MS}
    for name, value in options.items():
        if hasattr(socket, name):  # Linux has all of these, other systems only some
            sock.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
    return sock


class _Proxy:
    """A ``ProxyCommand`` behind a real socket. Paramiko's own wrapper never notices its end, and spins instead."""

    def __init__(self, command: str) -> None:
        self.socket, proxy_end = socket.socketpair()
        self._stderr_tail = b""
        env = environment()
        with proxy_end:
            self._process = subprocess.Popen(
                [env["SHELL"], "-c", f"exec {command}"],
                bufsize=0,
                stdin=proxy_end.fileno(),
                stdout=proxy_end.fileno(),
                stderr=subprocess.PIPE,
                start_new_session=True,
                env=env,
            )
        self._stderr_reader = threading.Thread(target=self._read_stderr, name="ssh-proxy", daemon=True)
        self._stderr_reader.start()

    def _read_stderr(self) -> None:
        """Keep the end of its errors. The process ends when our side of the socket closes."""
        with self._process:
            while self._process.stderr and (data := self._process.stderr.read(4096)):
                self._stderr_tail = (self._stderr_tail + data)[-4096:]

    def terminate(self) -> str:
        """End a proxy that has led nowhere, and return its last words."""
        self._stderr_reader.join(0.5)
        self._process.terminate()
        return login_errors.stderr_summary(self._stderr_tail)


def _open_tunnel(gateway: Any, hop: Hop, deadline: float) -> paramiko.Channel:
    try:
        channel: paramiko.Channel = gateway.transport.open_channel(
            "direct-tcpip", (hop.settings.host, hop.settings.port), ("", 0), timeout=_seconds_left(deadline)
        )
    except connection_errors() as error:
        raise login_errors.not_forwarded(hop.address, gateway.host, error_message(error)) from error
    return channel


class _LoginAttempt:
    """One login over an open socket. Paramiko calls it back for the transport, the host's key and the user's keys."""

    def __init__(
        self, hop: Hop, keys: Sequence[Identity], deadline: float, proxy: _Proxy | None, *, fabric_only: bool
    ) -> None:
        self._hop = hop
        self._keys = keys
        self._deadline = deadline
        self._proxy = proxy
        self._fabric_only = fabric_only
        self._has_offered_keys = False
        """True once keys are offered: another attempt would then count as a failed login."""
        self._disconnect_reason = ""
        """The reason that sshd gave for ending the connection."""

    def log_in(self, sock: socket.socket | paramiko.Channel) -> Any:
        """Return the open connection."""
        settings = self._hop.settings
        # lazy: a fabric.yaml on this machine must not change how hosts are reached
        config = fabric.Config(ssh_config=paramiko.SSHConfig(), lazy=True)
        config.merge()
        connection = fabric.Connection(
            settings.host, settings.user, settings.port, config, gateway="", forward_agent=False, connect_kwargs={}
        )
        connection.connect_timeout = _seconds_left(self._deadline)
        connection.connect_kwargs = {
            "sock": sock,
            "auth_strategy": self,
            "banner_timeout": _seconds_left(self._deadline),
            "auth_timeout": _seconds_left(self._deadline),
            "channel_timeout": self._hop.address.connect_timeout,
            "transport_factory": self._build_transport,
        }
        # our client has no known keys, so every key is passed to the policy, on each connection
        connection.client.set_missing_host_key_policy(self)
        try:
            connection.open()
        except Unreachable, NeedsSsh:
            connection.client.close()
            raise
        except Exception as error:
            transport = connection.client.get_transport()
            got_banner = bool(transport and transport.remote_version)
            connection.client.close()
            raise self._translate_error(error, got_banner=got_banner) from error
        return connection

    def _build_transport(self, sock: Any, disabled_algorithms: Any = None) -> paramiko.Transport:
        """Return a transport with the allowed algorithms that asks only for known key types, fastest cipher first."""
        transport: Any = paramiko.Transport(sock, disabled_algorithms=disabled_algorithms)
        transport._parse_disconnect = self._on_disconnect  # paramiko only logs the reason
        options = transport.get_security_options()
        settings = self._hop.settings
        options.ciphers = [*GCM_CIPHERS, *(cipher for cipher in options.ciphers if cipher not in GCM_CIPHERS)]
        known_types = [algorithm for algorithm in options.key_types if algorithm in self._hop.known_keys.algorithms]
        options.key_types = known_types or options.key_types
        for keyword, name in ALGORITHMS.items():
            if settings.ssh_argv and keyword in settings.changed_keywords:  # only ssh resolves +, - and ^
                allowed = settings.get(keyword).split(",")
                setattr(options, name, [algorithm for algorithm in getattr(options, name) if algorithm in allowed])
        return transport  # type: ignore[no-any-return]  # Any above, to set a private attribute

    def _on_disconnect(self, message: paramiko.Message) -> None:
        message.get_int()
        self._disconnect_reason = login_errors.stderr_summary(message.get_binary()) or "the host closed the connection"

    def missing_host_key(self, _client: Any, _name: str, key: paramiko.PKey) -> None:
        """Accept only a known key."""
        if not self._hop.known_keys.accepts(key.asbytes()):
            trouble = host_keys.describe_rejected_key(self._hop, key.get_name(), key.asbytes())
            if trouble.cause is HostFailureCause.KEY_UNKNOWN and host_key_prompt.may_ask(self._hop):
                raise host_key_prompt.UnknownKey(self._hop, trouble, key.get_name(), key.asbytes())
            raise Unreachable(self._hop.address, trouble, Retry.NEVER)

    def authenticate(self, transport: paramiko.Transport) -> None:
        """Offer the keys, until the host accepts one or ends the connection."""
        self._has_offered_keys = True
        usable_keys = [
            identity.key for identity in self._keys if identity.key and (self._fabric_only or not identity.obstacle)
        ]
        obstacle = next((identity.obstacle for identity in self._keys if identity.obstacle), "")
        reason = "there is no key"
        methods = frozenset[str]()
        for index, key in enumerate(usable_keys):
            try:
                methods = frozenset(transport.auth_publickey(self._hop.settings.user, key))
            except paramiko.BadAuthenticationType as error:
                reason = "the host accepts no keys"
                methods = frozenset(error.allowed_types)
                break
            except connection_errors() as error:
                is_closed = not transport.is_active()
                agent_failed = type(error) is paramiko.SSHException and isinstance(key, paramiko.AgentKey)
                is_explained = self._disconnect_reason or index > 0 or agent_failed
                if time.monotonic() >= self._deadline or (is_closed and not is_explained):
                    raise
                reason = self._disconnect_reason or error_message(error).rstrip(".")
                if is_closed:  # ssh has another order, and goes on if an agent does not sign
                    if not obstacle and key is not usable_keys[-1]:
                        obstacle = reason
                    break
            else:
                if transport.is_authenticated():
                    return
                reason = f"the host also wants {' or '.join(sorted(methods))}"
        if not (self._fabric_only or obstacle or methods):
            methods = self._ask_auth_methods(transport)
        if not self._fabric_only and (obstacle or can_use_other_method(self._hop, methods)):
            raise NeedsSsh(obstacle or reason)
        if transport.is_authenticated():  # some servers know their users from the network, and want no key
            return
        if obstacle and obstacle != reason:
            reason = f"{reason}; {obstacle}" if usable_keys else obstacle
        raise login_errors.login_refused(
            self._hop.address, self._hop.settings.user, reason, host_keys.manual_login_command(self._hop)
        )

    def _ask_auth_methods(self, transport: paramiko.Transport) -> frozenset[str]:
        """Ask which methods the host offers."""
        try:
            transport.auth_none(self._hop.settings.user)
        except connection_errors() as error:
            return frozenset(getattr(error, "allowed_types", ()))
        return frozenset()

    def _translate_error(self, error: Exception, *, got_banner: bool) -> Exception:
        """Return the error to raise: the cause, and whether another attempt may succeed."""
        hop = self._hop
        if isinstance(error, paramiko.ssh_exception.IncompatiblePeer):
            if not self._fabric_only:
                return NeedsSsh(str(error))
            if "host key" in str(error):
                return Unreachable(hop.address, host_keys.describe_other_key_types(hop), Retry.NEVER)
            return Unreachable(hop.address, HostFailure(str(error), HostFailureCause.SETTINGS), Retry.NEVER)
        if self._proxy and not got_banner:
            return login_errors.proxy_failed(hop.address, hop.proxy_command, self._proxy.terminate())
        return login_errors.sshd_busy(
            hop.address,
            self._disconnect_reason or error_message(error),
            Retry.LATER if self._has_offered_keys else Retry.AT_ONCE,
        )
