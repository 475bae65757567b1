"""What a silent host or a hung member costs, on the lab: `python -m benchmarks.waiting`.

It times triage of a healthy cluster, with a host off the network, and also without a quorum, in turn with 0.8.0. It
also times `run` with a hung member until the outage begins, in turn with 0.7.0, which has no last look. With `--real`,
it times triage of the real cluster (`make real-up`) instead, healthy and wiped. Exits with 1 where a goal is missed.
"""

import argparse
import contextlib
import io
import json
import os
import sys
import tempfile
import time
from collections import defaultdict
from pathlib import Path
from statistics import median

from benchmarks import realoutage
from benchmarks.steps import began_at
from runbook.lab import Lab
from tests.integration.compat.releases import EIGHTH, SEVENTH
from tests.support.driver.lab import LabDriver

ONE_TIMEOUT = 15.0
GOALS = (
    ("a host off the network", "silent host, runbook", "healthy, runbook"),
    ("also without a quorum", "silent host and no quorum, runbook", "healthy, runbook"),
    ("a wiped cluster", "wiped, runbook", "healthy, runbook"),
    ("a hung member, until the outage", "hung member, runbook", f"hung member, {SEVENTH}"),
)
"""Each first figure may be at most one timeout longer than the second."""
SETTLING_SECONDS = 12
BREAK_DATABASE = """systemctl stop kubelet
crictl pods -q | xargs -r crictl stopp
head -c 65536 /dev/urandom | dd of=/var/lib/etcd/member/snap/db conv=notrunc status=none
systemctl start kubelet"""
SUSPEND_ETCD = "kill -STOP $(crictl inspect -o go-template --template '{{.info.pid}}' $(crictl ps -q --name '^etcd$'))"


class Bench:
    """Types each command with today's program and with a release, and keeps the seconds."""

    def __init__(self, responder, rounds):
        self.responder = responder
        self.rounds = rounds
        self.seconds = defaultdict(list)

    def take_turns(self, release):
        """Yield the name and the Python of each program, for each round. Who goes first alternates."""
        programs = [("runbook", sys.executable), (str(release), str(release.python()))]
        for number in range(self.rounds):
            yield from programs[:: -1 if number % 2 else 1]

    def type_command(self, python, *words):
        argv = ["env", f"RUNBOOK_STATE_DIR={self.responder.home}/state", python, "-I", "-m", "runbook", *words]
        return self.responder.lab.exec("operator", list(map(str, argv)), timeout=600)

    def note(self, name, seconds):
        self.seconds[name].append(seconds)
        print(f"{seconds:6.1f} s  {name} (load {os.getloadavg()[0]:.1f})", flush=True)

    def time_triage(self, situation):
        """Both programs must come to the same verdict."""
        verdicts = set()
        for name, python in self.take_turns(EIGHTH):
            plans = tempfile.mkdtemp(dir=self.responder.home)
            began = time.monotonic()
            done = self.type_command(python, "triage", self.responder.plan, "-o", plans, "--output", "json")
            self.note(f"{situation}, {name}", time.monotonic() - began)
            report = json.loads(done.stdout)
            verdicts.add((report["recommended"], *sorted(way["id"] for way in report["ways"] if way["open"])))
        assert len(verdicts) == 1, verdicts

    def restore(self, python=sys.executable):
        """Return the seconds until the outage began."""
        began = time.time()
        done = self.type_command(python, "run", self.responder.plan, "--yes")
        assert done.returncode == 0, done.stdout + done.stderr
        seconds = began_at(self.responder.lines(), "StopApiServers") - began
        self.type_command(python, "finish", "--yes")
        return seconds


def on_host(lab, host, script):
    lab.exec(host, ["sh", "-ec", script], check=True, timeout=120)


def pin_neighbour(lab, host):
    """Keep the host's MAC address, as behind a router. Otherwise a login soon fails early, with "No route to host"."""
    line = lab.exec("operator", ["ip", "neigh", "show", host.ip], check=True).stdout.split()
    lab.exec("operator", ["ip", "neigh", "replace", *line[:5], "nud", "permanent"], check=True)


def measure_silent_host(bench, lab):
    bench.time_triage("healthy")
    pin_neighbour(lab, lab.nodes[2])
    lab.unplug("m3")
    time.sleep(SETTLING_SECONDS)
    bench.time_triage("silent host")
    on_host(lab, "m2", BREAK_DATABASE)
    time.sleep(SETTLING_SECONDS)
    bench.time_triage("silent host and no quorum")
    lab.plug("m3")


def measure_hung_member(bench, lab):
    bench.restore()
    for name, python in bench.take_turns(SEVENTH):
        on_host(lab, "m2", SUSPEND_ETCD)
        on_host(lab, "m3", BREAK_DATABASE)
        time.sleep(SETTLING_SECONDS)
        bench.note(f"hung member, {name}", bench.restore(python))


def measure_lab(rounds, only):
    lab = Lab.up(f"bench-{os.getpid()}", nodes=3)
    try:
        with tempfile.TemporaryDirectory() as home:
            bench = Bench(responder := LabDriver(lab, Path(home)), rounds)
            lab.fill()
            responder.write_plan()
            responder.take_snapshot()
            if only != "run":
                measure_silent_host(bench, lab)
            if only != "triage":
                measure_hung_member(bench, lab)
    finally:
        lab.down()
    return bench.seconds


def measure_real_cluster(rounds):
    with realoutage.prepared_desk() as responder:
        bench = Bench(responder, rounds)
        bench.time_triage("healthy")
        with contextlib.redirect_stdout(io.StringIO()):
            realoutage.kill(responder)
        try:
            bench.time_triage("wiped")
        finally:
            bench.restore()
    return bench.seconds


def main(argv):
    """Measure; print each figure, the medians, and their differences."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.waiting", description=__doc__)
    parser.add_argument("--rounds", type=int, default=3, help="default: %(default)s")
    parser.add_argument("--only", choices=("triage", "run"), help="time only this command on the lab")
    parser.add_argument("--real", action="store_true", help="time triage on the real cluster")
    chosen = parser.parse_args(argv)
    seconds = measure_real_cluster(chosen.rounds) if chosen.real else measure_lab(chosen.rounds, chosen.only)
    healthy_goal = ("a healthy cluster, against the release", "healthy, runbook", f"healthy, {EIGHTH}", 1.1)
    missed = realoutage.summed_up(seconds, [healthy_goal])
    for title, slower, faster in GOALS:
        if slower in seconds:
            difference = median(seconds[slower]) - median(seconds[faster])
            print(f"{title}: {difference:+.1f} s against '{faster}' (goal {ONE_TIMEOUT:+.0f} s)")
            missed |= difference > ONE_TIMEOUT
    return int(missed)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
