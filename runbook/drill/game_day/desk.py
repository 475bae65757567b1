"""The lab of a game day, and the player's desk.

The desk is one more host of the lab. So it has the lab's network only, and its files and processes end with the lab.
"""

import json
import os
import re
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from string import Template

import yaml

import runbook
from runbook.base.errors import Refused
from runbook.base.shell import load
from runbook.drill.level_cluster import REPLACE_LAB, configure, disk_size_for, install, restore_plan
from runbook.drill.level_data import RESTORE_TIMEOUT
from runbook.drill.record import DrillRecord
from runbook.drill.sandbox import environment
from runbook.lab import Lab
from runbook.lab.errors import LabError
from runbook.lab.handle import OPERATOR
from runbook.lab.layout import SHARED
from runbook.plan.drill_plan import Drill
from runbook.plan.file.schema import DRILL, path_of
from runbook.plan.plan import Cluster
from runbook.snapshots.sources.opening.opener import OpenedSnapshot

DESK = "desk"
HOME = Path("/root")
RUN_COMMAND = ("runbook", "run", f"{HOME}/plan.yaml", "--yes", "--output=json")
REPORT_LOG = "/var/log/game-day"
PROFILE_SCRIPT = load(__file__, "profile", "game_day.PROFILE")
LAUNCHER_SCRIPT = load(__file__, "launcher", "game_day.LAUNCHER")
_LABEL = "[a-z0-9]([a-z0-9-]*[a-z0-9])?"
_HOST_NAME = re.compile(rf"(?=.*[a-z])(?=.{{1,52}}$){_LABEL}(\.{_LABEL})*")
"""No address, and short enough for the kubelet's certificate."""


def node_names(members: Sequence[str], count: int) -> list[str]:
    """Return the members' names. m1, m2 … stand in for those that are missing or cannot name a host."""
    usable = sorted({name for name in members if _HOST_NAME.fullmatch(name)} - {DESK, OPERATOR, "localhost"})
    stand_ins = [f"m{number + 1}" for number in range(count)]
    return list(dict.fromkeys([*usable, *stand_ins]))[:count]


def boot(name: str, drill: Drill, programs: Path, snapshot: OpenedSnapshot, record: DrillRecord) -> Lab:
    """Boot a lab with the cluster's names, and furnish the desk. Raises LabError."""
    members = [member.name for member in snapshot.content.members]
    names = node_names(members, drill.nodes or len(members) or 1)
    if invented := [name for name in names if name not in members]:
        record.note("names", "warned", f"the snapshot has no usable name for these nodes: {', '.join(invented)}")
    lab = Lab.up(
        name,
        nodes=len(names),
        workers=1,
        names=[*names, DESK],
        shared=_shared_directories(),
        etcd=str(programs),
        disk=disk_size_for(snapshot),
        wait=180,
    )
    configure(lab, drill.encryption_config, snapshot.path.stat().st_size)
    lab.exec(DESK, ["systemctl", "stop", "kubelet"], check=True)
    text = Template((Path(__file__).parents[1] / "templates/briefing.txt").read_text("utf-8"))
    files = {
        "/etc/game-day/briefing": text.substitute(cluster=record.cluster or "in the snapshot", nodes=" ".join(names)),
        "/etc/game-day/nodes": "\n".join(names),
        f"{HOME}/.bash_profile": PROFILE_SCRIPT,
        f"{HOME}/.hushlogin": "",
        REPORT_LOG: "",
    }
    for host in lab.hosts:
        for path, content in files.items():
            install(lab, host.name, path, content)
    _furnish(lab, snapshot.path)
    return lab


def _shared_directories() -> dict[str, str]:
    """Return the directories that runbook needs. Their parents may hold credentials, and are not shared."""
    libraries = [path for path in sys.path if path.endswith("-packages") and os.path.isdir(path)]
    return {
        "python": os.path.realpath(sys.base_prefix),
        "own/runbook": str(Path(runbook.__file__).resolve().parent),
        "own/schemas": str(path_of(DRILL).resolve().parent),
        **{f"libraries/{number}": os.path.realpath(path) for number, path in enumerate(libraries)},
    }


def _furnish(lab: Lab, snapshot: Path) -> None:
    python = os.path.realpath(getattr(sys, "_base_executable", sys.executable))
    python = os.path.relpath(python, os.path.realpath(sys.base_prefix))
    lab.exec(DESK, ["ln", "-s", f"{SHARED}/python/{python}", "/etc/game-day/python"], check=True)
    install(lab, DESK, "/usr/local/bin/runbook", f"#!/bin/sh{LAUNCHER_SCRIPT}", "755")
    files = {
        f".ssh/{lab.identity.name}": lab.identity.read_text(),
        f".ssh/{lab.known_hosts.name}": lab.known_hosts.read_text(),
        ".kube/config": lab.kubeconfig.read_text(),
    }
    for name, content in files.items():
        install(lab, DESK, f"{HOME}/{name}", content)
    with snapshot.open("rb") as file:
        if lab.popen(DESK, ["install", "-m", "600", "/dev/stdin", f"{HOME}/snapshot.db"], stdin=file).wait():
            raise LabError("the snapshot could not be copied to the lab")


def load_data(lab: Lab) -> None:
    """Restore the snapshot from the desk, which also shows that the player can. Raises Refused and LabError."""
    _write_plan(lab, Cluster().bump_revision)
    for argv in ((*RUN_COMMAND, *REPLACE_LAB), ("runbook", "finish", "--yes", "--output=json")):
        result = lab.exec(DESK, argv, timeout=RESTORE_TIMEOUT)
        if result.returncode:
            lines = result.stdout.splitlines()
            error = json.loads(lines[-1]).get("error") if lines else None
            if not error:
                raise LabError(f"runbook does not run in the lab: {result.stderr[-400:]}")
            raise Refused(f"the restore on the lab failed: {error}", reference="drill-procedure-failed")
    lab.exec(DESK, ["rm", "-r", f"{HOME}/.local/state/runbook"], check=True)
    # The lab is now one bump ahead of the snapshot. The player's restore must get above that revision.
    _write_plan(lab, 3 * Cluster().bump_revision)


def _write_plan(lab: Lab, bump: int) -> None:
    plan = restore_plan(lab, "game-day", HOME / "snapshot.db", HOME / ".ssh")
    plan["spec"]["cluster"] = {"bumpRevision": bump}
    install(lab, DESK, f"{HOME}/plan.yaml", yaml.safe_dump(plan, sort_keys=False))


def start_clocks(lab: Lab) -> None:
    """Set the clock in each host's prompt to zero. Raises LabError."""
    for host in lab.hosts:
        lab.exec(host.name, ["cp", "/proc/uptime", f"{REPORT_LOG}-began"], check=True)


def open_shell(lab: Lab) -> None:
    """Connect standard input and standard error to a shell on the desk, until that shell ends.

    Through SSH, the shell inherits no variable, agent or open file of this machine.
    """
    has_terminal = os.isatty(0)
    command = "bash -lc 'game help; exec bash -l'" if has_terminal else "bash -lc 'game help; _read_commands'"
    ssh = ["ssh", "-F", str(lab.ssh_config), "-q", "-e", "none", "-t" if has_terminal else "-T", DESK, command]
    env = lab.operator_env({**environment(), "TERM": os.environ.get("TERM", "dumb")})
    # On SIGTERM, ssh resets the terminal. The kernel sends the signal if the drill is killed.
    with subprocess.Popen(lab.argv(OPERATOR, ["setpriv", "--pdeathsig=TERM", *ssh]), env=env, stdout=2) as process:
        try:
            process.wait()
        finally:
            process.terminate()
