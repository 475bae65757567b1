"""The services of a host's first process: its own two, and the units in ``/etc/systemd/system``.

A unit has ``ExecStart``, ``Environment``, ``EnvironmentFile``, ``ConditionPathExists``, ``User``, ``Group``,
``WorkingDirectory`` and drop-ins. As with systemd, a change of its files counts only after a reload. It is active once
it has a process, and always restarts.
"""

from __future__ import annotations

import errno
import glob
import grp
import os
import pwd
import re
import shlex
import signal
import time
from typing import Any

from runbook.lab.guest.wire import PROGRAMS, ROOT, UNITS

BUILT_IN = {
    "kubelet": f"{PROGRAMS}/kubelet",
    "ssh": f"{ROOT}/usr/sbin/sshd -D -E /var/log/sshd.log",
}
ALIASES = {"sshd": "ssh"}
RESTART_SEC = 1.0
EXIT_CHDIR = 200
EXIT_GROUP = 216
EXIT_USER = 217  # see systemd.exec(5)
Json = dict[str, Any]


def _read(path: str) -> str:
    with open(path) as file:
        return file.read()


def _read_unit_files(name: str) -> dict[str, str]:
    """Return the unit's file and its drop-ins, by path."""
    paths = [*glob.glob(f"{UNITS}/{name}.service"), *sorted(glob.glob(f"{UNITS}/{name}.service.d/*.conf"))]
    return {path: _read(path) for path in paths}


def _parse_assignments(text: str) -> list[tuple[str, str]]:
    lines = (line.strip() for line in text.replace("\\\n", " ").splitlines())
    parts = (line.partition("=") for line in lines if not line.startswith(("#", ";")))
    return [(key.strip(), value.strip()) for key, equals, value in parts if equals]


def _expand_arguments(line: str, env: dict[str, str]) -> list[str]:
    """Split a unit's command line into arguments, and expand its variables.

    ``$NAME`` as a whole word may become several arguments, and ``${NAME}`` becomes a part of one.
    """
    arguments = []
    for word in shlex.split(line):
        if re.fullmatch(r"\$\w+", word):
            arguments += shlex.split(env.get(word[1:], ""))
        else:
            arguments.append(re.sub(r"\$\{(\w+)\}", lambda variable: env.get(variable[1], ""), word))
    return arguments


class Service:
    """A program that runs until it is stopped, and is restarted if it ends on its own."""

    def __init__(self, name: str, wanted: bool) -> None:
        self.name = name
        self.wanted = wanted
        self.log = f"{ROOT}/var/log/{name}.log"
        self.texts: dict[str, str] = {}
        self.pid = 0
        self.last_pid = 0
        self.last_status = 0
        self.starts: list[tuple[int, int]] = []  # the last processes, each with the place of its first line in the log
        self.stopping = False
        self.since = time.time()
        self.start_at = 0.0  # monotonic

    def setting(self, key: str) -> list[str]:
        """Return the loaded values of a key. An empty value drops those before it."""
        values = [BUILT_IN[self.name]] if key == "ExecStart" and self.name in BUILT_IN else []
        for text in self.texts.values():
            for name, value in _parse_assignments(text):
                if name == key:
                    values = [*values, self._resolve_specifiers(value)] if value else []
        return values

    def _resolve_specifiers(self, value: str) -> str:
        if "%m" in value:
            value = value.replace("%m", _read("/etc/machine-id").strip())
        return value.replace("%p", self.name).replace("%H", os.uname().nodename)

    def start(self) -> None:
        """Start it if its conditions hold. One that is stopping starts once it has ended."""
        conditions = self.setting("ConditionPathExists")
        self.wanted = all(os.path.exists(path.lstrip("!")) != path.startswith("!") for path in conditions)
        if self.pid or not self.wanted:
            return
        self.since = time.time()
        self.last_status = 0
        logged = os.path.getsize(self.log) if os.path.exists(self.log) else 0
        self.pid = os.fork()
        self.last_pid = self.pid
        self.starts = [*self.starts[-50:], (self.pid, logged)]
        if self.pid == 0:
            try:
                self._exec_program()
            finally:
                os._exit(203)

    def _exec_program(self) -> None:
        os.setsid()
        signal.set_wakeup_fd(-1)
        log = os.open(self.log, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o640)
        os.dup2(log, 1)
        os.dup2(log, 2)
        env = {**os.environ, "GOMAXPROCS": "1"}  # as for a container
        env |= dict(word.split("=", 1) for value in self.setting("Environment") for word in shlex.split(value))
        for path in self.setting("EnvironmentFile"):
            if not path.startswith("-") or os.path.exists(path[1:]):
                env |= {key: value.strip("\"'") for key, value in _parse_assignments(_read(path.lstrip("-")))}
        argv = _expand_arguments(self.setting("ExecStart")[0], env)
        if not ROOT:
            self._give_up_root()  # after the files above: systemd reads them as root
        self._enter_directory()
        try:
            os.execve(argv[0], argv, env)  # noqa: S606 - no shell is needed
        except OSError as error:
            if error.errno == errno.ENOEXEC:  # a stand-in; see `runbook.lab.units.program`
                os.execve("/bin/sh", ["sh", *argv], env)  # noqa: S606 - this is the shell

    def _enter_directory(self) -> None:
        directory = self.last("WorkingDirectory")
        try:
            if directory:
                os.chdir(directory.removeprefix("-"))
        except OSError as error:
            if not directory.startswith("-"):
                os.write(2, f"Changing to the requested working directory failed: {error.strerror}\n".encode())
                os._exit(EXIT_CHDIR)

    def last(self, key: str) -> str:
        """Return the value of a key that has only one; "" if it is not set."""
        return "".join(self.setting(key)[-1:])

    def _give_up_root(self) -> None:
        """Become the unit's user and group, or end the process as systemd does if one is unknown."""
        user = self.last("User") or "root"
        group = self.last("Group")
        try:
            account = pwd.getpwuid(int(user)) if user.isdigit() else pwd.getpwnam(user)
        except KeyError:
            os._exit(EXIT_USER)
        gid = account.pw_gid
        try:
            if group:
                gid = int(group) if group.isdigit() else grp.getgrnam(group).gr_gid
        except KeyError:
            os._exit(EXIT_GROUP)
        os.initgroups(account.pw_name, gid)
        os.setgid(gid)
        os.setuid(account.pw_uid)

    def send(self, number: int) -> None:
        """Signal its processes. The lab's own services leave containers and sessions, as under KillMode=process."""
        if self.pid:
            has_group = self.name not in BUILT_IN and os.getpgid(self.pid) == self.pid
            os.kill(-self.pid if has_group else self.pid, number)

    def stop(self) -> None:
        """Ask it to end."""
        if not self.stopping:
            self.send(signal.SIGTERM)
        self.wanted = False
        self.stopping = bool(self.pid)

    def ended(self, status: int) -> None:
        """Record that it has ended. Unless that was asked for, its restart waits a little."""
        delay = 0.0 if self.stopping else RESTART_SEC
        self.start_at = time.monotonic() + delay
        self.pid = 0
        self.since = time.time()
        self.last_status = status
        self.stopping = False

    def _active_state(self) -> str:
        if self.pid:
            return "deactivating" if self.stopping else "active"
        return "activating" if self.wanted else "inactive"

    def state(self) -> Json:
        """Return what `systemctl` and `journalctl` show."""
        kept = ("name", "pid", "since", "last_pid", "last_status", "log", "starts", "texts")
        return {
            **{key: getattr(self, key) for key in kept},
            **{key: self.setting(key) for key in ("ExecStart", "Environment", "EnvironmentFile")},
            **{key: self.last(key) for key in ("User", "Group")},
            "active": self._active_state(),
            "outdated": self.name not in BUILT_IN and self.texts != _read_unit_files(self.name),
        }


def reload(services: dict[str, Service], *, boots: bool = False) -> None:
    """Load all units. Every unit counts as enabled."""
    for path in glob.glob(f"{UNITS}/*.service"):
        name = os.path.basename(path).removesuffix(".service")
        if name not in BUILT_IN:
            services.setdefault(name, Service(name, boots)).texts = _read_unit_files(name)


def at_boot() -> dict[str, Service]:
    """Return all services, due to start."""
    services = {name: Service(name, True) for name, command in BUILT_IN.items() if os.path.exists(command.split()[0])}
    reload(services, boots=True)
    if services.keys() - BUILT_IN.keys():
        os.makedirs(f"{ROOT}/run/systemd/system")  # by which programs tell that systemd runs; see sd_booted(3)
    return services
