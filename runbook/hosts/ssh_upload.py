"""Large uploads through the system's ``ssh``, which needs no second interpreter.

A host that Fabric reaches gets a second login for that. If ``ssh`` cannot start the upload, no error is reported here;
the caller falls back to a method with better messages.
"""

import threading
from collections.abc import Sequence

from runbook.base.debug_log import logger
from runbook.hosts import settings, ssh_command, sudo_logins
from runbook.hosts.address import Address
from runbook.hosts.channel import Channel
from runbook.hosts.connection import Link
from runbook.hosts.login_errors import Retry, Unreachable, is_refusal
from runbook.hosts.route import find_route
from runbook.hosts.session import ExitedEarly, Frame, HostLost, Session
from runbook.hosts.ssh_channel import SshChannel
from runbook.hosts.upload import Delivery, LocalFile, deliver
from runbook.plan.step import Result
from runbook.plan.trouble import HostFailure


def deliver_with_ssh(link: Link, delivery: Delivery, stop: threading.Event) -> Result | None:
    """Deliver a file on this machine. Return None if another method must do it, under the same key."""
    file = LocalFile(delivery.path, delivery.display_name)
    ever_started = threading.Event()
    if link.uses_ssh or link.address.is_local:
        return deliver(link, delivery, file, stop, uses_ssh=True)
    argv = direct_ssh_command(link.address)
    if argv is None:
        return None

    def open_session(link: Link, command: str, nonce: str, max_bytes: int) -> DirectSession:
        return DirectSession(link, [*argv, command], nonce, max_bytes, ever_started)

    try:
        return deliver(link, delivery, file, stop, open_session, uses_ssh=True)
    except SshNotStarted as error:
        logger().debug("the system's ssh cannot send it", host=link.address.name, why=str(error))
        return None


def direct_ssh_command(address: Address) -> list[str] | None:
    """Return the words before the remote command; None unless ``ssh`` may be used and reaches the host directly."""
    if address.transport == "fabric" or sudo_logins.wants_password(address.user, address.host):
        return None
    try:
        *jump_hops, hop = find_route(address)
    except Unreachable:
        return None
    if jump_hops or hop.proxy_command or not hop.settings.ssh_argv:
        return None
    program, *arguments = ssh_command.session_argv(hop, None, None)
    return [program, "-o", "BatchMode=yes", "-o", "Compression=no", *arguments]


class SshNotStarted(Exception):
    """``ssh`` has never started the remote program. Another method may succeed, or report the reason."""


class DirectSession(Session):
    """A session with a login of its own.

    Raises :class:`SshNotStarted` until a program has started once (``ever_started``).
    """

    def __init__(
        self, link: Link, argv: Sequence[str], nonce: str, max_bytes: int, ever_started: threading.Event
    ) -> None:
        self._argv = argv
        self._ever_started = ever_started
        self._has_answered = False
        super().__init__(link, "", nonce, max_bytes, can_resend=False)

    def _open_channel(self) -> Channel:
        try:
            return SshChannel(self._argv, settings.environment(), self._link.kill_on_drop)
        except OSError as error:
            raise SshNotStarted(f"{self._argv[0]}: {error.strerror}") from error

    def next_frame(self, timeout: float) -> Frame:
        """Wait for the next frame, as :meth:`Session.next_frame` does. The first wait includes the login."""
        try:
            frame = super().next_frame(timeout if self._has_answered else timeout + self._link.address.connect_timeout)
        except (ExitedEarly, HostLost) as error:
            if not self._ever_started.is_set():
                raise SshNotStarted(str(error)) from error
            if self._has_answered or isinstance(error, ExitedEarly):
                raise
            retry = Retry.NEVER if is_refusal(str(error)) else Retry.LATER
            raise Unreachable(self._link.address, HostFailure(str(error)), retry) from error
        self._has_answered = True
        self._ever_started.set()
        return frame
