"""`python -m tests.cluster.real up|down|run [SCENARIO…]|build`; `make real` and `make real S=plain` are `run`."""

import argparse
import subprocess
import sys
from pathlib import Path

from runbook.lab import Lab
from runbook.lab.errors import LabError, MissingProgram
from tests.cluster.real.building import NEWEST, apiserver, ensure, passed_file, versions
from tests.cluster.real.cluster import up
from tests.cluster.real.lab import NAME, check_machine, down
from tests.cluster.real.releases import DEFAULT
from tests.support.targets import REAL

FILES = (
    *("wrong_data.py", "recoveries.py", "repairs.py", "undelete.py", "schedules.py", "stock_hosts.py", "scenarios.py"),
    "team.py",
    "undelete_seeds.py",
    "revert.py",
    "overlapping_changes.py",
    "helm.py",
    "bad_release.py",
    "twin/scenarios.py",
    "gitops.py",
    "before_the_outage.py",
    "test_meddler.py",
    "on_the_host.py",
    "upgrades.py",
    "histories.py",
    "salvage.py",
    "protection.py",
    *("layouts.py", "units.py", "fresh_hosts.py", "hand_edits.py"),
    "addresses.py",
    "safe_defaults.py",
    "outages/scenarios.py",
    "large.py",
)
SCENARIOS = [str(Path(__file__).parent / name) for name in FILES]


def main(argv: list[str]) -> int:
    """Do it; exit 1 with one sentence where something is missing."""
    parser = argparse.ArgumentParser(prog="python -m tests.cluster.real", description=__doc__)
    verbs = parser.add_subparsers(dest="verb", required=True)
    for verb, what in (
        ("build", "build what the cluster is made of"),
        ("up", "boot the cluster"),
        ("run", "run scenarios"),
        ("apiserver", "get only kube-apiserver, the controller manager and kubectl, for drills and labs"),
    ):
        each = verbs.add_parser(verb, help=what)
        default = DEFAULT if verb == "apiserver" else NEWEST
        each.add_argument("--kubernetes", choices=versions(), default=default, help="default: %(default)s")
        if verb != "apiserver":
            each.add_argument("--etcd", choices=["3.7", "3.6", "3.5"], help="default: what that kubeadm installs")
        if verb == "up":
            each.add_argument("--single", action="store_true", help="one control plane, and no worker")
            each.add_argument("--api-hosts", type=int, default=0, help="external etcd, with so many API servers")
            each.add_argument("--units", action="store_true", help="etcd under systemd, as Kubespray installs it")
        if verb == "run":
            each.add_argument("--junit", metavar="FILE", help="also write the results there, as JUnit XML")
            each.add_argument("scenario", nargs="*", help="such as plain, or rest; default: all")
    verbs.add_parser("down", help="take the cluster away")
    chosen = parser.parse_args(argv)
    try:
        if chosen.verb == "build":
            check_machine()
            ensure(chosen.kubernetes, chosen.etcd)
        elif chosen.verb == "apiserver":
            print(apiserver(chosen.kubernetes))
        elif chosen.verb == "up":
            size = {"nodes": 1, "workers": 0} if chosen.single else {}
            up(**size, api_hosts=chosen.api_hosts, units=chosen.units, kubernetes=chosen.kubernetes, etcd=chosen.etcd)
        elif chosen.verb == "down":
            print(f"the real cluster {'is gone' if down() else 'was not up'}")
        else:
            return run(chosen.scenario, chosen.kubernetes, chosen.etcd, chosen.junit)
    except (MissingProgram, LabError) as error:
        print(f"real: {error}", file=sys.stderr)
        return 1
    return 0


def selection(scenarios: list[str]) -> list[str]:
    """Return pytest's arguments for these scenarios. None: all. `rest`: those that the last whole run did not pass.

    Raises MissingProgram for an unknown name.
    """
    passed = passed_file()
    if not scenarios:
        passed.unlink(missing_ok=True)
        return SCENARIOS
    if scenarios == ["rest"]:
        tests = passed.read_text().split() if passed.exists() else []
        return [*SCENARIOS, *(f"--deselect={test}" for test in tests)]
    return [_pytest_id(name) for name in dict.fromkeys(scenarios)]


def _pytest_id(scenario: str) -> str:
    for file in SCENARIOS:
        if f"\ndef test_{scenario.partition('[')[0]}(" in Path(file).read_text():
            return f"{file}::test_{scenario}"
    raise MissingProgram(f"there is no scenario {scenario}; each is a test in tests/cluster/real, named without test_")


def run(scenarios: list[str], kubernetes: str, etcd: str, junit: str | None) -> int:
    """Run them on the cluster that is up, or on one that is booted for them and taken away afterwards."""
    lab, chosen = Lab(NAME), selection(scenarios)
    mine = not lab.is_up
    if not mine:
        print(f"real: using the cluster that is up: Kubernetes {lab.spec['kubernetes']}, etcd {lab.spec['etcd']}")
    try:
        if mine:
            up(kubernetes=kubernetes, etcd=etcd)
        argv = [sys.executable, "-m", "pytest", "-q", "-n", "0", "--timeout", "3600", "-p", "no:cacheprovider"]
        argv += [f"--junitxml={junit}"] if junit else []
        argv += ["-m", "real", "--target", REAL]  # a target fails a test that is skipped
        return subprocess.run([*argv, *chosen], check=False).returncode
    finally:
        if mine:
            down()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
