"""Measure `member://freshest` on 500 MB against the released commit that verified nothing, in turn, on one lab."""

from __future__ import annotations

import argparse
import os
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from benchmarks.recovery import fill
from runbook.lab import Lab
from tests.support.driver.lab import LabDriver
from tests.support.lab_recovery import kill_etcd

RELEASED = "9968abf"
ROOT = Path(__file__).parents[1]
MEASURE = """
import resource, subprocess, sys, time
began = time.monotonic()
done = subprocess.run([sys.executable, "-m", "runbook", *sys.argv[1:]], capture_output=True, text=True)
assert "data at member" in " ".join(done.stdout.split()), "no snapshot was built: " + done.stdout + done.stderr
print(time.monotonic() - began, resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss * 1.024e-3)
"""
"""In a small process, because a child inherits its parent's peak memory. The working directory selects the program."""


def released(home):
    home.mkdir()
    archive = subprocess.check_output(["git", "-C", ROOT, "archive", RELEASED, "runbook", "schemas"])
    subprocess.run(["tar", "-x", "-C", home], input=archive, check=True)
    (home / "schemas").rename(home / "runbook/schemas")
    subprocess.run([sys.executable, "-m", "compileall", "-q", home], check=True)
    return home


def compare(plan, programs, rounds):
    found = {name: [] for name in programs}
    for _ in range(rounds):
        for name, directory in programs.items():
            argv = [sys.executable, "-c", MEASURE, "preview", "--check", plan]
            said = subprocess.check_output(argv, cwd=directory, text=True)
            found[name].append([float(word) for word in said.split()])
    medians = {name: [statistics.median(column) for column in zip(*rows, strict=True)] for name, rows in found.items()}
    for name, (seconds, megabytes) in medians.items():
        print(f"  {name}: {seconds:.1f} s, {megabytes:.0f} MB")
    (old_time, old_memory), (time, memory) = medians.values()
    print(f"  time {time / old_time:.2f}, memory {memory / old_memory:.2f}", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--running", action="store_true", help="first measure with running members and force=true")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as home:
        programs = {RELEASED: released(Path(home, "released")), "this checkout": ROOT}
        lab = Lab.up(f"bench-{os.getpid()}", nodes=3)
        try:
            responder = LabDriver(lab, Path(home))
            lab.in_operator(lambda: fill(lab, 122_000, 100))
            lab.in_operator(lambda: fill(lab, 5000, 1))
            if options.running:
                print("running members")
                compare(
                    responder.write_plan(snapshot={"from": "member://freshest?force=true"}), programs, options.rounds
                )
            for host in lab.nodes:
                kill_etcd(lab, host.name)
            print("dead members")
            compare(responder.write_plan(snapshot={"from": "member://freshest"}), programs, options.rounds)
        finally:
            lab.down()


if __name__ == "__main__":
    main()
