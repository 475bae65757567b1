"""Measure the dry run of `member://freshest` on a lab with 500 MB, which verifies the disk of each member."""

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

MEASURE = """
import resource, subprocess, sys, time
began = time.monotonic()
done = subprocess.run([sys.executable, "-m", "runbook", *sys.argv[1:]], capture_output=True, text=True)
assert "data at member" in " ".join(done.stdout.split()), "no snapshot was built: " + done.stdout + done.stderr
print(time.monotonic() - began, resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss * 1.024e-3)
"""
"""In a small process, because a child inherits its parent's peak memory."""


def measure(plan, rounds):
    argv = [sys.executable, "-c", MEASURE, "preview", "--check", plan]
    rows = [map(float, subprocess.check_output(argv, text=True).split()) for _ in range(rounds)]
    seconds, megabytes = (statistics.median(column) for column in zip(*rows, strict=True))
    print(f"  {seconds:.1f} s, {megabytes:.0f} MB", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--running", action="store_true", help="first measure with running members and force=true")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as home:
        lab = Lab.up(f"bench-{os.getpid()}", nodes=3)
        try:
            responder = LabDriver(lab, Path(home))
            lab.in_operator(lambda: fill(lab, 122_000, 100))
            lab.in_operator(lambda: fill(lab, 5000, 1))
            if options.running:
                print("running members")
                measure(responder.write_plan(snapshot={"from": "member://freshest?force=true"}), options.rounds)
            for host in lab.nodes:
                kill_etcd(lab, host.name)
            print("dead members")
            measure(responder.write_plan(snapshot={"from": "member://freshest"}), options.rounds)
        finally:
            lab.down()


if __name__ == "__main__":
    main()
