"""Triage and the checks against four questions by hand, on the real cluster: `python -m tests.bench.reallooking`.

The cluster has to be up (`make real-up`) and healthy, and this machine idle. The three take turns, and who goes first
rotates. The programs are counted in a further round, because strace slows a host. Exits with 1 where a goal is missed.

`--silent-host` cuts the last host's power meanwhile, and compares triage and the checks only with the last release's.
"""

from __future__ import annotations

import argparse
import contextlib
import io
import os
import re
import sys
import time
from collections import Counter, defaultdict
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from runbook.lab import Lab
from tests.bench.realoutage import prepared_desk, summed_up, timed
from tests.compat.releases import LAST
from tests.real.judge import eventually, servers_not_ready
from tests.real.responder import RealResponder

QUESTIONS = """set -e; pki=/etc/kubernetes/pki/etcd
crictl ps -a
/opt/backup/etcdctl --endpoints=https://127.0.0.1:2379 --cacert=$pki/ca.crt --cert=$pki/server.crt \\
  --key=$pki/server.key endpoint status
kubectl --kubeconfig /etc/kubernetes/admin.conf get nodes
kubeadm certs check-expiration"""
GOALS = (
    ("triage against the four questions", "triage", "by hand", 2.5),
    ("preview --check against the four questions", "checks", "by hand", 2.5),
    ("triage against the last release's", "triage", "released triage", 1.0),
    ("preview --check against the last release's", "checks", "released checks", 1.0),
)
MOST_PROGRAMS = 400
"""The goal for triage on one host."""
SETTLING_SECONDS = 60
"""After a power cut, the other members elect a leader, and Kubernetes marks the Node as not ready."""
TRACE = "/opt/backup/programs"


class Released(RealResponder):
    def argv(self, *args: str | Path) -> list[str]:
        return [str(LAST.python()), "-I", "-m", "runbook", *map(str, args)]


def by_hand(lab: Lab) -> None:
    """One ssh to each control plane, all at once."""

    def ask(name: str) -> None:
        lab.exec("operator", ["ssh", "-F", str(lab.ssh_config), f"root@{name}", QUESTIONS], check=True)

    with ThreadPoolExecutor() as pool:
        list(pool.map(ask, [host.name for host in lab.nodes]))


def cpu_seconds() -> tuple[float, float]:
    """The CPU time so far of the commands that were started here, and of the whole machine."""
    user, nice, system = map(int, Path("/proc/stat").read_text().split()[1:4])
    own = os.times()
    return own.children_user + own.children_system, (user + nice + system) / os.sysconf("SC_CLK_TCK")


def programs(lab: Lab, command: Callable[[], object]) -> Counter[str]:
    """Count the programs that start below the first host's sshd. A failed attempt along PATH starts none."""

    def there(*argv: str) -> str:
        return lab.exec(lab.nodes[0].name, argv, check=True).stdout

    sshd = there("systemctl", "show", "--value", "-p", "MainPID", "ssh").strip()
    strace = ("strace", "-fqq", "--successful-only", "-e", "trace=execve", "-o", TRACE, "-p", sshd)
    there("systemd-run", "--collect", "--unit=count-programs", *strace)
    try:
        eventually("sshd is traced", lambda: "no" if "TracerPid:\t0" in there("cat", f"/proc/{sshd}/status") else "")
        command()
    finally:
        there("systemctl", "stop", "count-programs")
    found = Counter(re.findall(r'execve\("(?:[^"]*/)?([^"]*)"', there("cat", TRACE)))
    assert found, "strace saw no program"
    return found


def compare_with_silent_host(responder: RealResponder, rounds: int) -> bool:
    """Time triage and the dry run of both programs while one host is off. Return True if a goal is missed."""
    lab, seen = responder.lab, defaultdict(list)
    programs_by_prefix = [("", responder), ("released ", Released(lab, responder.home))]
    gone = lab.nodes[-1].name
    lab.crash(gone)
    try:
        time.sleep(SETTLING_SECONDS)
        with contextlib.redirect_stdout(io.StringIO()):
            for _ in range(rounds):
                for prefix, program in programs_by_prefix:
                    triage = partial(program.runbook, "triage", *responder.hosts())
                    dry_run = partial(program.runbook, "preview", "--check", responder.plan, code=3)
                    seen[f"{prefix}triage"].append(timed(triage))
                    seen[f"{prefix}checks"].append(timed(dry_run))
                programs_by_prefix.reverse()
    finally:
        lab.boot(gone)
        eventually("the API servers are ready", lambda: servers_not_ready(lab))
    return summed_up(seen, GOALS)


def main(argv: list[str]) -> int:
    """Measure; print the medians, their ratios, and the programs."""
    parser = argparse.ArgumentParser(prog="python -m tests.bench.reallooking", description=__doc__)
    parser.add_argument("--rounds", type=int, default=6, help="default: %(default)s")
    parser.add_argument("--with-release", action="store_true", help="also time the last release, in turn")
    parser.add_argument("--only", choices=("triage", "checks"), help="compare only this with the four questions")
    parser.add_argument("--silent-host", action="store_true", help="compare with the last release, with one host off")
    chosen = parser.parse_args(argv)
    if chosen.silent_host:
        with prepared_desk() as responder:
            return int(compare_with_silent_host(responder, chosen.rounds))
    seen: dict[str, list[float]] = defaultdict(list)
    with prepared_desk() as responder:
        ways: dict[str, Callable[[], object]] = {
            "by hand": lambda: by_hand(responder.lab),
            "triage": lambda: responder.runbook("triage", *responder.hosts()),
            "checks": lambda: responder.runbook("preview", "--check", responder.plan),
        }
        if chosen.with_release:
            released = Released(responder.lab, responder.home)
            ways["released triage"] = lambda: released.runbook("triage", *responder.hosts())
            ways["released checks"] = lambda: released.runbook("preview", "--check", responder.plan)
        if chosen.only:
            ways = {name: way for name, way in ways.items() if name == "by hand" or name.endswith(chosen.only)}
        order = [*ways, "idle second"]
        timings = ways | {"idle second": lambda: time.sleep(1)}
        with contextlib.redirect_stdout(io.StringIO()):
            for _ in range(chosen.rounds):
                for name in order:
                    before = cpu_seconds()
                    seen[name].append(timed(timings[name]))
                    for whose, old, new in zip(("command", "machine"), before, cpu_seconds(), strict=True):
                        seen[f"{name}, CPU of the {whose}"].append(new - old)
                order.append(order.pop(0))
        missed = summed_up(seen, GOALS)
        with contextlib.redirect_stdout(io.StringIO()):
            counts = {name: programs(responder.lab, way) for name, way in ways.items()}
    for name, found in counts.items():
        goal = f" (goal {MOST_PROGRAMS})" if name == "triage" else ""
        most = ", ".join(f"{program} {count}" for program, count in found.most_common(12))
        print(f"{name}: {found.total()} programs on one host{goal}: {most}")
    return int(missed or counts.get("triage", Counter()).total() > MOST_PROGRAMS)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
