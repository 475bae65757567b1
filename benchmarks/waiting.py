"""What a silent host or a hung member costs, on the lab: `python -m benchmarks.waiting`.

It times triage of a healthy cluster, with a host off the network, and also without a quorum. It also times `run` until
the outage begins, on a healthy cluster and with a hung member. With `--real`, it times triage of the real cluster
(`make real-up`) instead, healthy and wiped. Exits with 1 where a goal is missed.
"""

import argparse
import contextlib
import io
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
from tests.support.driver.lab import LabDriver

ONE_TIMEOUT = 15.0
GOALS = (
    ("a host off the network", "silent host", "healthy"),
    ("also without a quorum", "silent host and no quorum", "healthy"),
    ("a wiped cluster", "wiped", "healthy"),
    ("a hung member, until the outage", "run, hung member", "run, healthy"),
)
"""Each first figure may be at most one timeout longer than the second."""
SETTLING_SECONDS = 12
BREAK_DATABASE = """systemctl stop kubelet
crictl pods -q | xargs -r crictl stopp
head -c 65536 /dev/urandom | dd of=/var/lib/etcd/member/snap/db conv=notrunc status=none
systemctl start kubelet"""
SUSPEND_ETCD = "kill -STOP $(crictl inspect -o go-template --template '{{.info.pid}}' $(crictl ps -q --name '^etcd$'))"


class Bench:
    """Types each command in several rounds, and keeps the seconds."""

    def __init__(self, responder, rounds):
        self.responder = responder
        self.rounds = rounds
        self.seconds = defaultdict(list)

    def type_command(self, *words):
        """The command must succeed."""
        argv = ["env", f"RUNBOOK_STATE_DIR={self.responder.home}/state", sys.executable, "-I", "-m", "runbook", *words]
        done = self.responder.lab.exec("operator", list(map(str, argv)), timeout=600)
        assert done.returncode == 0, done.stdout + done.stderr

    def note(self, name, seconds):
        self.seconds[name].append(seconds)
        print(f"{seconds:6.1f} s  {name} (load {os.getloadavg()[0]:.1f})", flush=True)

    def time_triage(self, situation):
        for _ in range(self.rounds):
            plans = tempfile.mkdtemp(dir=self.responder.home)
            began = time.monotonic()
            self.type_command("triage", self.responder.plan, "-o", plans, "--output", "json")
            self.note(situation, time.monotonic() - began)

    def restore(self):
        """Return the seconds until the outage began."""
        began = time.time()
        self.type_command("run", self.responder.plan, "--yes")
        seconds = began_at(self.responder.lines(), "StopApiServers") - began
        self.type_command("finish", "--yes")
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
    for _ in range(bench.rounds):
        bench.note("run, healthy", bench.restore())
        on_host(lab, "m2", SUSPEND_ETCD)
        on_host(lab, "m3", BREAK_DATABASE)
        time.sleep(SETTLING_SECONDS)
        bench.note("run, hung member", bench.restore())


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
    missed = realoutage.summed_up(seconds, goals=())
    for title, slower, faster in GOALS:
        if slower in seconds:
            difference = median(seconds[slower]) - median(seconds[faster])
            print(f"{title}: {difference:+.1f} s against '{faster}' (goal {ONE_TIMEOUT:+.0f} s)")
            missed |= difference > ONE_TIMEOUT
    return int(missed)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
