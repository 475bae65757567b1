"""runbook against the usual commands as a parallel script, on the real cluster: `python -m benchmarks.realoutage`.

The cluster has to be up (`make real-up`), and this machine idle. Each round restores a healthy cluster, a dead one, and
one after a power cut, with both in turn; who goes first alternates. A client measures when the API answers.
`run` has a terminal, and its prompt is answered at once. The script's time depends on the kubelet's timers, so
`--against release` compares with the last release instead. runbook's own time is the part until etcd is started.
After Ctrl-C or a failure, the figures so far are printed. Exits with 1 where a goal is missed.
"""

import argparse
import contextlib
import io
import os
import secrets
import shutil
import signal
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from statistics import median

import yaml

from benchmarks.steps import began_at, seconds_by_command, seconds_by_step
from runbook.lab import Lab
from tests.cluster.real.client import Client
from tests.cluster.real.cluster import is_serving
from tests.cluster.real.judge import eventually, new_pods
from tests.cluster.real.lab import NAME
from tests.cluster.real.power_cut import cut_power
from tests.integration.compat.releases import LAST
from tests.support.driver.real import RealDriver, config

SCRIPT = Path(__file__).with_name("parallel_baseline.sh")
DEAD_FOR = 45.0
"""Seconds from the loss of all data to the command that restores, the same for both."""
ASKED_AFTER = 25.0
"""Seconds from that loss to the checks and triage, which are read-only."""
STATES = ("healthy", "dead", "power-cut")
GOALS = (
    ("dead cluster: command to first answer", "dead runbook outage", "dead script outage", 0.65),
    ("healthy cluster: outage", "healthy runbook outage", "healthy script outage", 0.36),
    ("healthy cluster: until the command returns", "healthy runbook command", "healthy script command", 0.75),
    ("power cut: command to first answer", "power-cut runbook outage", "power-cut script outage", 1.25),
    ("checks, dead against healthy", "dead checks", "healthy checks", 1.5),
    ("triage of a dead cluster against the healthy checks", "dead triage", "healthy checks", 3.0),
    (
        "power cut: command to first answer, against the release",
        "power-cut runbook outage",
        "power-cut release outage",
        0.8,
    ),
    ("healthy cluster: outage, against the release", "healthy runbook outage", "healthy release outage", 1.0),
)
"""What is compared, the two figures, and the highest ratio of their medians."""

Figures = dict[str, float]
Way = Callable[[RealDriver, str], Figures]


def main(argv: list[str]) -> int:
    """Measure; print each figure, then the ratios."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.realoutage", description=__doc__)
    parser.add_argument("--rounds", type=int, default=5, help="default: %(default)s")
    parser.add_argument("--only", choices=STATES, action="append", help="restore only such a cluster; repeatable")
    parser.add_argument("--against", choices=("script", "release"), default="script", help="default: %(default)s")
    parser.add_argument("--latest", action="store_true", help="let runbook choose the snapshot, as a team's plan does")
    chosen = parser.parse_args(argv)
    rival = with_script if chosen.against == "script" else with_last_release
    seen: dict[str, list[float]] = defaultdict(list)
    try:
        with prepared_desk() as responder:
            if chosen.latest:
                let_runbook_choose(responder)
            for number in range(chosen.rounds):
                for state in chosen.only or STATES:
                    for way in (with_runbook, rival)[:: -1 if number % 2 else 1]:
                        for what, seconds in measured(responder, way, state).items():
                            seen[what].append(seconds)
                            load = os.getloadavg()[0]
                            print(f"round {number + 1}: {seconds:6.1f} s  {what} (load {load:.1f})", flush=True)
    finally:
        missed = summed_up(seen)
    return int(missed)


@contextlib.contextmanager
def prepared_desk() -> Iterator[RealDriver]:
    lab = Lab(NAME)
    if not lab.is_up:
        raise SystemExit("the real cluster is not up: `make real-up` boots it")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory(dir="/var/tmp") as home:
        responder = RealDriver(lab, Path(home))
        with contextlib.redirect_stdout(io.StringIO()):
            prepare(responder)
        yield responder
        on_nodes(lab, "rm", "-rf", "/opt/backup")


def summed_up(seen: dict[str, list[float]], goals: Sequence[tuple[str, str, str, float]] = GOALS) -> bool:
    """Print the medians and their ratios; returns whether a goal is missed."""
    for what, all_ in sorted(seen.items()):
        print(f"{what}: {median(all_):.1f} s ({min(all_):.1f} to {max(all_):.1f}, median of {len(all_)})")
    missed = False
    for title, ours, theirs, goal in goals:
        if ours in seen and theirs in seen:
            ratio = median(seen[ours]) / median(seen[theirs])
            print(f"{title}: {ratio:.2f} (goal {goal})")
            missed |= ratio > goal
    return missed


def on_nodes(lab: Lab, *argv: str) -> None:
    for host in lab.nodes:
        lab.exec(host.name, argv, check=True)


def write_plan(responder: RealDriver) -> None:
    responder.furnish()
    responder.lab.snapshot(responder.snapshot)
    responder.runbook("init", *responder.hosts(), "--snapshot", responder.snapshot, "-o", responder.plan)
    plan = yaml.safe_load(responder.plan.read_text())
    del plan["spec"]["snapshot"]["sha256"]  # each restore has a snapshot of its own
    responder.plan.write_text(yaml.safe_dump(plan, sort_keys=False))


def let_runbook_choose(responder: RealDriver) -> None:
    """Make the plan take the latest snapshot in a directory. runbook then searches the hosts for newer data."""
    backups_of(responder).mkdir()
    plan = yaml.safe_load(responder.plan.read_text())
    plan["spec"]["snapshot"]["from"] = f"file://{backups_of(responder)}?latest"
    responder.plan.write_text(yaml.safe_dump(plan, sort_keys=False))


def backups_of(responder: RealDriver) -> Path:
    return responder.home / "backups"


def prepare(responder: RealDriver) -> None:
    """What is done in quiet times: runbook's plan, and the script's tools. runbook does not find those."""
    lab = responder.lab
    write_plan(responder)
    on_nodes(lab, "mkdir", "-p", "/opt/backup")
    files = [str(responder.tools() / name) for name in ("etcdctl", "etcdutl")]
    for host in lab.nodes:
        copy = ["scp", "-O", "-F", str(lab.ssh_config), *files, f"root@{host.name}:/opt/backup"]
        lab.exec("operator", copy, timeout=300, check=True)


def measured(responder: RealDriver, way: Way, state: str) -> Figures:
    """One restore. It counts only if every API server has the snapshot's data, and every node starts a new pod."""
    lab = responder.lab
    with contextlib.redirect_stdout(io.StringIO()):
        responder.api.apply(config("era", "kept"))
        responder.snapshot.unlink()
        lab.snapshot(responder.snapshot)
        if backups_of(responder).exists():
            shutil.copy(responder.snapshot, backups_of(responder))
        responder.api.apply(config("era", "lost"))
        figures = way(responder, state)
        eventually("the API servers are ready", lambda: " ".join(h.name for h in lab.nodes if not is_serving(lab, h)))
        assert responder.era() == "kept"
        new_pods(lab, responder.api)
    return figures


def timed(action: Callable[[], object]) -> float:
    """Seconds."""
    begun = time.monotonic()
    action()
    return time.monotonic() - begun


def restored(responder: RealDriver, name: str, command: Callable[[], object]) -> Figures:
    """The command's time, and the longest time without an answer. For a dead cluster, that begins with the command."""
    with Client(responder.lab) as client:
        took = timed(command)
        client.wait_for_answer()
    return {f"{name} command": took, f"{name} outage": client.outage}


def kill(responder: RealDriver, meanwhile: Callable[[], Figures] = dict) -> Figures:
    """Destroy all data, and let the cluster settle in that state."""
    responder.destroy()
    over = time.monotonic() + DEAD_FOR
    time.sleep(ASKED_AFTER)
    figures = meanwhile()
    if (left := over - time.monotonic()) < 0:
        print(f"the restore begins {-left:.0f} s late", file=sys.stderr)
    time.sleep(max(0, left))
    return figures


def bring_into(responder: RealDriver, state: str, meanwhile: Callable[[], Figures] = dict) -> Figures:
    """Break the cluster, unless it shall be healthy. ``meanwhile`` is called while a dead one settles."""
    if state == "dead":
        return kill(responder, meanwhile)
    if state == "power-cut":
        cut_power(responder.lab, DEAD_FOR)
    return {}


def with_runbook(responder: RealDriver, state: str) -> Figures:
    def asked() -> Figures:
        triage = ("triage", *responder.hosts(), "--snapshot", responder.snapshot)
        return {"dead checks": timed(responder.warnings), "dead triage": timed(lambda: responder.runbook(*triage))}

    figures = bring_into(responder, state, asked)
    if state == "healthy":
        figures["healthy checks"] = timed(responder.warnings)
    return figures | run_on_a_terminal(responder, f"{state} runbook", sys.executable)


def with_last_release(responder: RealDriver, state: str) -> Figures:
    python = LAST.python()
    bring_into(responder, state)
    return run_on_a_terminal(responder, f"{state} release", python)


def run_on_a_terminal(responder: RealDriver, name: str, python: str | Path) -> Figures:
    figures = restored(responder, name, lambda: responder.on_a_terminal(responder.plan, python=python))
    journal = responder.lines()
    figures[f"{name} prompt"] = responder.asked_after
    figures[f"{name} own time"] = began_at(journal, "StartEtcd") - responder.typed_at
    print(seconds_by_step(journal), file=sys.stderr)
    print(seconds_by_command(journal, "StopApiServers", "StopEtcd"), file=sys.stderr)
    responder.runbook("finish", "--yes")
    return figures


def with_script(responder: RealDriver, state: str) -> Figures:
    lab = responder.lab
    bring_into(responder, state)
    argv = [str(SCRIPT), str(lab.ssh_config), str(responder.snapshot), secrets.token_hex(8)]
    argv += [f"{host.name}={host.ip}" for host in lab.nodes]

    def run() -> None:
        print(lab.exec("operator", argv, timeout=900, check=True).stdout, end="", file=sys.stderr)

    figures = restored(responder, f"{state} script", run)
    on_nodes(lab, "rm", "-rf", "/opt/backup/etcd.db", "/var/lib/etcd.bak")
    return figures


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
