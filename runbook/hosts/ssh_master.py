"""Logins with the system's ``ssh``: one control master for each hop, which all sessions of this process share.

So a passphrase, a touch or a second factor is needed once for each host, and once for a jump host before many. A master
lives until its connection dies or this process ends. A master that the user already has is used instead.
"""

import atexit
import contextlib
import os
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import Future, wait
from dataclasses import dataclass
from pathlib import Path

from runbook.hosts import (
    host_key_prompt,
    private_directory,
    prompts,
    scripts,
    settings,
    ssh_command,
    ssh_errors,
    sudo_passwords,
)
from runbook.hosts.login_errors import Retry, Unreachable
from runbook.hosts.route import Hop
from runbook.plan.trouble import HostFailure, HostFailureCause

MASTERS_VARIABLE = "RUNBOOK_SSH_MASTERS"
"""The variable that tells a child process of runbook where its parent's masters are."""
POLL_INTERVAL = 0.01
"""Seconds between two looks for the control socket, which appears once the login has succeeded."""


@dataclass(frozen=True)
class ControlMaster:
    """An open connection. ``process`` is None if somebody else has opened it."""

    socket: Path
    process: subprocess.Popen[bytes] | None = None

    @property
    def is_alive(self) -> bool:
        """True until ``ssh`` has noticed that the connection is dead."""
        return self.process.poll() is None if self.process else self.socket.exists()

    def close(self) -> None:
        """Close the connection, if it is ours."""
        if self.process and self.process.stdin:
            self.process.stdin.close()
            try:
                self.process.wait(2)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait()


_LOCK = threading.Lock()
_MASTERS: dict[str, Future[ControlMaster]] = {}


def has_user_master(hop: Hop) -> bool:
    """Return True if the user has a master for this hop."""
    path = _users_socket(hop)
    return path is not None and _is_listening(path)


def get_or_open(
    hop: Hop, jump_master: ControlMaster | None, jump_host: str, on_waiting: Callable[[], None]
) -> ControlMaster:
    """Return a master for the hop, with at most one login. Raises :class:`Unreachable`.

    ``on_waiting`` is called again and again while a person is asked something.
    """
    argv = ssh_command.base_argv(hop, jump_master.socket if jump_master else None)
    name = _socket_name(hop, jump_master)
    user_socket = _users_socket(hop)
    parent_directory = os.environ.get(MASTERS_VARIABLE)
    if user_socket and _is_listening(user_socket) and _is_responsive(hop, user_socket):
        return ControlMaster(user_socket)
    if parent_directory and _is_listening(Path(parent_directory, name)):
        return ControlMaster(Path(parent_directory, name))
    with _LOCK:
        existing_login = _MASTERS.get(name)
        if existing_login and existing_login.done():
            if existing_login.exception():
                existing_login = None
            elif not existing_login.result().is_alive:
                existing_login.result().close()
                existing_login = None
        login = _MASTERS[name] = existing_login or Future()
    if not existing_login:
        try:
            login.set_result(_log_in(hop, argv, name, jump_host, on_waiting))
        except BaseException as error:  # raised below, also for the threads that wait for the same login
            login.set_exception(error)
    while not wait([login], 0.2).done:
        if prompts.is_waiting():
            on_waiting()
    return login.result()


def close_if_stuck(hop: Hop, master: ControlMaster) -> None:
    """Close a connection on which a session was given up, unless the host answers on it. ``ssh`` would take longer."""
    if master.process and master.is_alive and not _is_responsive(hop, master.socket):
        master.close()


def environment() -> dict[str, str]:
    """Return the environment for a child process of runbook: it shares our masters, and its questions come here."""
    with contextlib.suppress(OSError):
        variables = prompts.environment() | sudo_passwords.environment()
        if directory := private_directory.path_if_created():
            variables[MASTERS_VARIABLE] = str(directory)
        return {**os.environ, **variables}
    return dict(os.environ)


@atexit.register
def close_all() -> None:
    """Close all connections that this process has opened."""
    with _LOCK:
        logins = [_MASTERS.pop(name) for name in list(_MASTERS) if _MASTERS[name].done()]
    for login in logins:
        if not login.exception():
            login.result().close()


def _socket_name(hop: Hop, jump_master: ControlMaster | None) -> str:
    """Return the name of the control socket. It is the same in every process for the same login."""
    address = hop.address
    values = sorted(hop.settings.values.items())
    plan_settings = (address.identity_file, hop.known_hosts_files, address.connect_timeout, address.is_jump_host)
    return private_directory.hashed_name(
        repr((address.host, plan_settings, values, jump_master and jump_master.socket.name))
    )


def _users_socket(hop: Hop) -> Path | None:
    """Return the configured control socket, unless the plan says more about a host than its master is known to obey.

    The same address may mean another machine behind another jump host, or in a lab.
    """
    path = hop.settings.get("controlpath")
    address = hop.address
    if not path or _accepts_any_key(hop):
        return None
    if not address.is_jump_host and (address.jump or hop.pins_host_keys):
        return None
    return Path(path)


def _accepts_any_key(hop: Hop) -> bool:
    """Return True if the user's own ``ssh`` logs in although the host's key has changed, or remembers no key."""
    strict = hop.settings.get("stricthostkeychecking")
    files = hop.settings.get("userknownhostsfile")
    return strict in ("false", "no", "off") or (strict == "accept-new" and files in ("", "/dev/null"))


def _is_listening(path: Path) -> bool:
    with socket.socket(socket.AF_UNIX) as sock:
        sock.settimeout(1)
        try:
            sock.connect(str(path))
        except OSError:
            return False
    return True


def _is_responsive(hop: Hop, path: Path) -> bool:
    """Return False if a master has lost its connection without noticing, as after a reboot of the host.

    A jump host may refuse the session; that is an answer too.
    """
    control_options = ("-S", ssh_command.escape_tokens(path))
    argv = [hop.settings.ssh_argv[0], *ssh_command.NO_LOGIN_OPTIONS, *control_options, "-T", "host", "exit"]
    null = subprocess.DEVNULL
    timeout = hop.address.connect_timeout
    try:
        subprocess.run(argv, stdin=null, stdout=null, stderr=null, timeout=timeout, check=False)
    except subprocess.TimeoutExpired:
        return False
    return _is_listening(path)


def _log_in(hop: Hop, argv: Sequence[str], name: str, jump_host: str, on_waiting: Callable[[], None]) -> ControlMaster:
    try:
        path = private_directory.ensure() / name
        log = path.with_suffix(".log")
        proxy_log = path.with_suffix(".err")
        path.unlink(missing_ok=True)
        log.write_bytes(b"")
        prompt_env = prompts.environment()
        batch_options = () if prompt_env else ("-o", "BatchMode=yes")
        log_options = ("-E", str(log), "-o", "LogLevel=VERBOSE")  # only this level tells whether an sshd has greeted
        ask_options = ("-o", "StrictHostKeyChecking=ask") if host_key_prompt.may_ask(hop) else ()
        if ask_options:
            hop.user_known_hosts_files[0].parent.mkdir(mode=0o700, exist_ok=True)
        master_options = ("-N", "-o", "ControlMaster=yes", "-S", ssh_command.escape_tokens(path))
        ssh_argv = [argv[0], *master_options, *log_options, *batch_options, *ask_options, *argv[1:]]
        with proxy_log.open("wb") as stderr:
            process = subprocess.Popen(
                ["/bin/sh", "-c", scripts.TETHER, "runbook", *ssh_argv, "--", hop.address.host],
                stdin=subprocess.PIPE,
                stdout=subprocess.DEVNULL,
                stderr=stderr,
                start_new_session=True,  # Ctrl-C is handled by runbook
                env=settings.environment() | prompt_env,
            )
    except OSError as error:
        raise Unreachable(
            hop.address, HostFailure(f"cannot start ssh: {error}", HostFailureCause.SETTINGS), Retry.NEVER
        ) from error
    master = ControlMaster(path, process)
    try:
        timeout = hop.address.connect_timeout + 1  # a second later than ssh's own limits
        if _wait_for_socket(master, timeout, on_waiting):
            return master
        failure = ssh_errors.parse_login_failure(
            hop, jump_host, b"" if master.is_alive else log.read_bytes(), proxy_log.read_bytes()
        )
        if ask_options and failure.trouble.cause is HostFailureCause.KEY_UNKNOWN:
            host_key_prompt.record_declined(hop)
        raise failure
    except BaseException:
        master.close()
        raise


def _wait_for_socket(master: ControlMaster, timeout: float, on_waiting: Callable[[], None]) -> bool:
    deadline = time.monotonic() + timeout
    while master.is_alive and time.monotonic() < deadline:
        if master.socket.exists():
            return True
        if prompts.is_waiting():
            deadline = time.monotonic() + timeout
            on_waiting()
        time.sleep(POLL_INTERVAL)
    return False
