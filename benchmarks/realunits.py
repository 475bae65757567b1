"""The outage with etcd under systemd, against that with static pods: `python -m benchmarks.realunits`.

The cluster has to be up (`make real-up`), and this machine idle. After its rounds, it is replaced by one with
Kubespray's units and the same versions, which stays up. Exits with 1 if the outage is longer with units.
"""

import argparse
import contextlib
import io
import sys
import tempfile
from pathlib import Path
from statistics import median

from benchmarks.realoutage import measured, restored, write_plan
from runbook.lab import Lab
from tests.cluster.real import kubespray
from tests.cluster.real.cluster import up
from tests.cluster.real.lab import NAME, down
from tests.support.driver.real import RealDriver


def restore(responder: RealDriver, name: str) -> dict[str, float]:
    figures = restored(responder, name, lambda: responder.runbook("run", responder.plan, "--yes"))
    responder.runbook("finish", "--yes")
    return figures


def outage(lab: Lab, name: str, rounds: int) -> float:
    """Restore the healthy cluster so many times. Return the median of the seconds in which a client got no answer."""
    with tempfile.TemporaryDirectory(dir="/var/tmp") as home:
        responder = RealDriver(lab, Path(home))
        with contextlib.redirect_stdout(io.StringIO()):
            write_plan(responder)
        seen = [measured(responder, restore, name)[f"{name} outage"] for _ in range(rounds)]
    print(f"{name}: {median(seen):.1f} s ({min(seen):.1f} to {max(seen):.1f}, median of {rounds})", flush=True)
    return median(seen)


def main(argv: list[str]) -> int:
    """Measure; print both outages, and their ratio."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.realunits", description=__doc__)
    parser.add_argument("--rounds", type=int, default=3, help="default: %(default)s")
    rounds, lab = parser.parse_args(argv).rounds, Lab(NAME)
    if not lab.is_up or kubespray.is_used(lab):
        raise SystemExit("the real cluster with static pods is not up: `make real-down real-up` boots it")
    versions = {"kubernetes": lab.spec["kubernetes"].removeprefix("v"), "etcd": lab.spec["etcd"].rpartition(".")[0]}
    pods = outage(lab, "static pods", rounds)
    down()
    units = outage(up(units=True, **versions), "units", rounds)
    print(f"with units, the outage is {units / pods:.2f} of that with static pods")
    return int(units > pods)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
