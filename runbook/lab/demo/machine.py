"""Whether this machine can carry the demo's hosts, in which directory, and as which user."""

import contextlib
import os
import platform
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from runbook.base.text import listed
from runbook.lab import stand_ins
from runbook.lab.demo.desk import python_environment
from runbook.lab.errors import MissingProgram
from runbook.lab.privileges import Capability, lacking
from runbook.lab.programs import SBIN
from runbook.plan.file.rules import VOLATILE_DIRECTORIES
from runbook.plan.transport import HOST_LOCK_PATH
from runbook.restore.checks.preflight import etcd_tools

NOBODY = 65534
SYSTEM_PATH = ":".join(SBIN)
PROVIDED_PROGRAMS = ("systemctl", "crictl", "kubectl", "ss")
ROOM_GB = 2
"""etcd reserves 128 MB for each log, and each member has three by the end."""
PLAIN_PATH = re.compile(r"[A-Za-z0-9_./-]{1,50}")
"""It stands in plans and in ``#!`` lines, and leaves room for a socket's name within 107 bytes."""
NODE_PATHS = (
    *("/var/lib/kubelet", "/etc/kubernetes/kubelet.conf", "/var/lib/rancher", "/var/lib/etcd"),
    *("/run/containerd/containerd.sock", "/run/crio/crio.sock", "/run/cri-dockerd.sock", "/run/docker.sock"),
    *("/run/k3s/containerd/containerd.sock", "/run/podman/podman.sock"),
    *(f"{folder}/kubelet" for folder in SBIN),
)


@dataclass(frozen=True)
class DemoMachine:
    """What the hosts get from this machine."""

    parent: Path
    """The demo's directory is made in this one."""
    python: str
    """Runs the stand-ins."""
    user: int | None
    """The user and group ID of the hosts' processes; None if they keep this process's."""


def examine() -> DemoMachine:
    """Choose the directory and the user. Raises MissingProgram if the hosts cannot run here, or not safely."""
    if platform.system() != "Linux":
        raise MissingProgram(f"the hosts need Linux, and this is {platform.system()}. Use a Linux container or VM.")
    _require_programs()
    if os.path.lexists(HOST_LOCK_PATH):
        raise MissingProgram(f"a real run has locked this machine ({HOST_LOCK_PATH}). Run the demo on another machine.")
    parent = _choose_parent()
    python = os.path.realpath(sys.executable)
    if os.geteuid() != 0:
        return DemoMachine(parent, python, None)
    # Root must still be able to end the other user's processes, and to remove their files.
    if not lacking(Capability.SETUID, Capability.SETGID, Capability.CHOWN, Capability.KILL, Capability.DAC_OVERRIDE):
        for candidate in (python, "/usr/bin/python3", "/usr/local/bin/python3"):
            if works_as(
                NOBODY, [candidate, "-IS", "-c", f"import os; os.chdir({str(parent)!r}); {stand_ins.PYTHON_CHECK}"]
            ):
                return DemoMachine(parent, candidate, NOBODY)
    if sign := next(_signs_of_a_node(), ""):
        raise MissingProgram(
            f"the demo cannot give up root here, and this machine has {sign}. Run it as an ordinary user."
        )
    return DemoMachine(parent, python, None)


def as_user(user: int | None) -> dict[str, Any]:
    """Return the options with which `subprocess` starts a program as this user."""
    return {} if user is None else {"user": user, "group": user, "extra_groups": []}


def works_as(user: int, argv: Sequence[str]) -> bool:
    """Whether a command of Python succeeds as this user, who may not be able to reach it."""
    try:
        subprocess.run(argv, env=python_environment(), cwd="/", capture_output=True, check=True, **as_user(user))
    except OSError, subprocess.CalledProcessError:
        return False
    return True


def _require_programs() -> None:
    missing = {
        names.replace("|", " or "): package
        for names, package in (etcd_tools.COMMON_PROGRAMS | etcd_tools.CONTROL_PLANE_PROGRAMS).items()
        if names not in PROVIDED_PROGRAMS and not any(shutil.which(name, path=SYSTEM_PATH) for name in names.split("|"))
    }
    if missing:
        raise MissingProgram(
            f"this machine lacks {listed(list(missing))}. Install {listed(sorted(set(missing.values())))}."
        )


def _choose_parent() -> Path:
    """Return a directory for the hosts. It cannot be /tmp, where no plan may have its workspace."""
    candidates = ("/var/tmp", os.environ.get("TMPDIR"), os.environ.get("HOME"))  # noqa: S108 - for mkdtemp
    for path in (Path(os.path.realpath(candidate)) for candidate in candidates if candidate):
        is_allowed = PLAIN_PATH.fullmatch(str(path)) and not any(map(path.is_relative_to, VOLATILE_DIRECTORIES))
        if is_allowed and os.access(path, os.W_OK | os.X_OK):
            disk = os.statvfs(path)
            if not disk.f_flag & os.ST_NOEXEC and disk.f_bavail * disk.f_frsize >= ROOM_GB * 10**9:
                return path
    raise MissingProgram(
        f"the hosts need a directory with {ROOM_GB} GB free, in which programs may run, and neither /var/tmp nor your "
        "home will do. Set TMPDIR to one that is not below /tmp, with a short path and no spaces."
    )


def _signs_of_a_node() -> Iterator[str]:
    yield from filter(os.path.lexists, NODE_PATHS)
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            name = (process / "comm").read_bytes().strip()
            if name in (b"kubelet", b"etcd"):
                yield f"a running {name.decode()}"
