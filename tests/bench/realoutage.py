"""runbook against the usual commands as a parallel script, on the real cluster: `python -m tests.bench.realoutage`.

The cluster has to be up (`make real-up`), and this machine idle. Each round restores a healthy and a dead cluster with
both, in turn; who goes first alternates. A client measures when the API answers. Exits with 1 where a goal is missed.
"""

from __future__ import annotations

import argparse
import contextlib
import io
import os
import secrets
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable
from datetime import datetime
from itertools import pairwise
from pathlib import Path
from statistics import median

from runbook.lab import Lab
from tests.real.cluster import is_serving
from tests.real.desk import RealDesk
from tests.real.judge import eventually, new_pods
from tests.real.lab import NAME

SCRIPT = Path(__file__).with_name("parallel_baseline.sh")
DEAD_FOR = 45.0
"""Seconds from the loss of all data to the first command."""
GOALS = (
    ("dead cluster: command to first answer", "dead runbook outage", "dead script outage", 0.65),
    ("healthy cluster: outage", "healthy runbook outage", "healthy script outage", 0.30),
    ("healthy cluster: until the command returns", "healthy runbook command", "healthy script command", 0.85),
    ("checks, dead against healthy", "dead checks", "healthy checks", 1.5),
    ("triage of a dead cluster against the healthy checks", "dead triage", "healthy checks", 3.0),
)
"""What is compared, the two figures, and the highest ratio of their medians."""


def main(argv: list[str]) -> int:
    """Measure; print each figure, then the ratios."""
    parser = argparse.ArgumentParser(prog="python -m tests.bench.realoutage", description=__doc__)
    parser.add_argument("--rounds", type=int, default=5, help="default: %(default)s")
    parser.add_argument("--only", choices=["healthy", "dead"], help="restore only such a cluster")
    chosen = parser.parse_args(argv)
    lab = Lab(NAME)
    if not lab.is_up:
        raise SystemExit("the real cluster is not up: `make real-up` boots it")
    seen: dict[str, list[float]] = defaultdict(list)
    for number in range(chosen.rounds):
        for state in [chosen.only] if chosen.only else ["healthy", "dead"]:
            for way in (with_runbook, with_script)[:: -1 if number % 2 else 1]:
                for what, seconds in measured(lab, way, state).items():
                    seen[what].append(seconds)
                    print(f"round {number + 1}: {seconds:6.1f} s  {what} (load {os.getloadavg()[0]:.1f})", flush=True)
    missed = False
    for title, ours, theirs, goal in GOALS:
        if seen[ours] and seen[theirs]:
            one, other = median(seen[ours]), median(seen[theirs])
            print(f"{title}: {one / other:.2f} ({one:.1f} s against {other:.1f} s; goal {goal})")
            missed |= one / other > goal
    return int(missed)


Way = Callable[[RealDesk, str], dict[str, float]]


def measured(lab: Lab, way: Way, state: str) -> dict[str, float]:
    """One restore. It counts only if every API server has the snapshot's data, and every node starts a new pod."""
    with tempfile.TemporaryDirectory(dir="/var/tmp") as home, contextlib.redirect_stdout(io.StringIO()):
        desk = RealDesk(lab, Path(home))
        desk.furnish()
        desk.take_snapshot()
        figures = way(desk, state)
        eventually("the API servers are ready", lambda: " ".join(h.name for h in lab.nodes if not is_serving(lab, h)))
        assert desk.era() == "kept"
        new_pods(lab, desk.api)
    return figures


def timed(action: Callable[[], object]) -> float:
    """Seconds."""
    begun = time.monotonic()
    action()
    return time.monotonic() - begun


def restored(desk: RealDesk, name: str, command: Callable[[], object]) -> dict[str, float]:
    """The command's time, and the longest time without an answer. For a dead cluster, that begins with the command."""
    with desk.outage(name):
        took = timed(command)
    return {f"{name} command": took, f"{name} outage": desk.figures[f"{name}: outage, as a client saw it"]}


def kill(desk: RealDesk) -> None:
    """Destroy all data, and let the cluster settle in that state."""
    desk.destroy()
    time.sleep(DEAD_FOR)


def with_runbook(desk: RealDesk, state: str) -> dict[str, float]:
    """The plan is from quiet times, as the script is. The hosts have no tools."""
    desk.runbook("init", *desk.hosts(), "--snapshot", desk.snapshot, "-o", desk.plan)
    figures = {"healthy checks": timed(desk.warnings)}
    if state == "dead":
        kill(desk)
        figures["dead checks"] = timed(desk.warnings)
        figures["dead triage"] = timed(lambda: desk.runbook("triage", *desk.hosts(), "--snapshot", desk.snapshot))
    figures |= restored(desk, f"{state} runbook", lambda: desk.runbook("run", desk.plan, "--yes"))
    begins: dict[str, float] = {}
    for line in desk.lines():
        begins.setdefault(line.get("step") or "start", end := datetime.fromisoformat(line["at"]).timestamp())
    took = (f"{step} {later - at:.1f}" for (step, at), (_, later) in pairwise([*begins.items(), ("", end)]))
    print("seconds by step:", ", ".join(took), file=sys.stderr)
    desk.runbook("finish", "--yes")
    return figures


def with_script(desk: RealDesk, state: str) -> dict[str, float]:
    """The hosts get the tools beforehand."""
    lab = desk.lab
    for host in lab.nodes:
        lab.exec(host.name, ["mkdir", "-p", "/opt/backup"], check=True)
        files = [str(desk.tools() / name) for name in ("etcdctl", "etcdutl")]
        copy = ["scp", "-O", "-F", str(lab.ssh_config), *files, f"root@{host.name}:/opt/backup"]
        lab.exec("operator", copy, timeout=300, check=True)
    if state == "dead":
        kill(desk)
    argv = [str(SCRIPT), str(lab.ssh_config), str(desk.snapshot), secrets.token_hex(8)]
    argv += [f"{host.name}={host.ip}" for host in lab.nodes]
    figures = restored(desk, f"{state} script", lambda: lab.exec("operator", argv, timeout=900, check=True))
    for host in lab.nodes:
        lab.exec(host.name, ["rm", "-rf", "/opt/backup", "/var/lib/etcd.bak"], check=True)
    return figures


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
