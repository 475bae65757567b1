"""Run runbook's commands at a usual size and at ten times that size, and compare each with its floor or peer.

Name rows or groups of rows. Without a name, the group `offline` runs. The group `lab` needs root, and
`python -m tests.cluster.real build`. The group `real` needs a healthy real cluster (`make real-up`).

Each row also runs at a tenth of the usual size, so that its growth can be judged without the time of its start-up.
A ratio is runbook's time divided by the peer's. Goals are judged at the large size, and need an idle machine.
The exit code is 1 if a goal is missed or a row fails.
"""

import argparse
import compileall
import contextlib
import os
import signal
import sys
import tempfile
import time
import traceback
from collections.abc import Sequence
from pathlib import Path

import runbook
from benchmarks.commands import history, looking, reading, restoring, runs, storing, undeleting
from benchmarks.commands.rows import Bench, Row
from benchmarks.commands.table import measure_row

GROUPS = {
    "offline": (*reading.ROWS, *storing.ROWS, *runs.ROWS),
    "lab": (*history.ROWS, *restoring.ROWS, *undeleting.ROWS),
    "real": looking.ROWS,
}


def parse(argv: Sequence[str]) -> tuple[argparse.Namespace, list[Row]]:
    """Return the options and the selected rows."""
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks.commands",
        description=__doc__,
        epilog="\n".join(f"{group}: {' '.join(row.name for row in rows)}" for group, rows in GROUPS.items()),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("names", nargs="*", metavar="ROW|GROUP", default=["offline"])
    parser.add_argument("--rounds", type=int, default=1, help="print medians of so many turns; default: 1")
    parser.add_argument("--scale", type=float, default=1, help="multiply all sizes, such as by 0.01 for a quick try")
    parser.add_argument("--seed", type=int, default=1, help="another seed gives other inputs; default: 1")
    parser.add_argument("--only-large", action="store_true", help="leave out the smaller sizes")
    parser.add_argument("--no-release", action="store_true", help="do not compare with the latest release")
    parser.add_argument("--real", action="store_true", help="revert and undelete on the real cluster, not on a lab")
    parser.add_argument("--silent-host", action="store_true", help="cut one host's power during the group `real`")
    options = parser.parse_args(argv)
    if options.rounds < 1 or options.scale <= 0:
        parser.error("--rounds and --scale must be positive")
    names = set(options.names)
    rows = [row for group, rows in GROUPS.items() for row in rows if {group, row.name} & names]
    if unknown := names - GROUPS.keys() - {row.name for row in rows}:
        parser.error(f"no such row or group: {', '.join(sorted(unknown))}")
    return options, rows


def main(argv: Sequence[str]) -> int:
    options, rows = parse(argv)
    began, missed, failed = time.monotonic(), [], []
    compileall.compile_dir(runbook.__path__[0], quiet=1)  # as an installation does
    with contextlib.ExitStack() as held:
        home = Path(held.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp", prefix="runbook-commands-")))
        bench = Bench(home, held, options.seed, not options.no_release, options.real, options.silent_host)
        for row in rows:
            try:
                if not measure_row(bench, row, options.scale, options.rounds, only_large=options.only_large):
                    missed.append(row.name)
            except Exception:  # the other rows are still worth their figures
                traceback.print_exc()
                failed.append(row.name)
    took = time.monotonic() - began
    print(f"\nrounds: {options.rounds}; seed: {options.seed}; {took:.0f} s; load average {os.getloadavg()[1]:.1f}")
    print(f"rows that miss a goal: {', '.join(missed) or 'none'}")
    print(f"rows that failed: {', '.join(failed) or 'none'}")
    return int(bool(missed or failed))


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    sys.exit(main(sys.argv[1:]))
