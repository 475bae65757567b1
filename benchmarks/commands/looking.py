"""The rows of triage and the dry run on the real cluster, against four questions by hand and the latest release.

The programs that start on a host are counted in a further round, because strace slows the host.
With a silent host, the only peer is the release.
"""

import os
import re
import time
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from pathlib import Path

from benchmarks.commands.costs import Cost, Shell, measure_call
from benchmarks.commands.rows import OURS, RELEASE, Bench, Goal, Row, Trial, Way
from benchmarks.realoutage import prepared_desk
from runbook.lab import Lab
from tests.cluster.real.judge import eventually, servers_not_ready
from tests.support.driver.real import RealDriver

QUESTIONS = """set -e; pki=/etc/kubernetes/pki/etcd
crictl ps -a
/opt/backup/etcdctl --endpoints=https://127.0.0.1:2379 --cacert=$pki/ca.crt --cert=$pki/server.crt \\
  --key=$pki/server.key endpoint status
kubectl --kubeconfig /etc/kubernetes/admin.conf get nodes
kubeadm certs check-expiration"""
MOST_PROGRAMS = 400
"""The goal for one host."""
SETTLING_SECONDS = 60
"""After a power cut, the other members elect a leader, and Kubernetes marks the Node as not ready."""
TRACE = "/opt/backup/programs"


def open_desk(bench: Bench) -> RealDriver:
    """Return a responder with a plan. A silent host stays off until the benchmark ends."""
    responder = bench.held.enter_context(prepared_desk())
    if bench.silent_host:
        lab = responder.lab
        gone = lab.nodes[-1].name
        lab.crash(gone)
        bench.held.callback(eventually, "the API servers are ready", lambda: servers_not_ready(lab))
        bench.held.callback(lab.boot, gone)
        time.sleep(SETTLING_SECONDS)
    return responder


def ask_by_hand(lab: Lab) -> None:
    """One ssh to each control plane, all at once."""

    def ask(name: str) -> None:
        lab.exec("operator", ["ssh", "-F", str(lab.ssh_config), f"root@{name}", QUESTIONS], check=True)

    with ThreadPoolExecutor() as pool:
        list(pool.map(ask, [host.name for host in lab.nodes]))


def read_machine_cpu() -> float:
    """Return the CPU seconds so far of the whole machine, which includes the hosts and their cluster."""
    user, nice, system = map(int, Path("/proc/stat").read_text().split()[1:4])
    return (user + nice + system) / os.sysconf("SC_CLK_TCK")


def with_machine_cpu(way: Way) -> Cost:
    before = read_machine_cpu()
    cost = way()
    return replace(cost, details={"CPU of the whole machine": read_machine_cpu() - before})


def count_programs(lab: Lab, command: Callable[[], object]) -> Counter[str]:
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


def print_host_load(lab: Lab, ways: Mapping[str, Way]) -> bool:
    """Print what the cluster costs by itself, and each way's programs. Return True if runbook's meet the goal."""
    before = read_machine_cpu()
    time.sleep(1)
    print(f"  CPU of the whole machine in an idle second: {read_machine_cpu() - before:.1f} s")
    counts = {name: count_programs(lab, way) for name, way in ways.items()}
    for name, found in counts.items():
        goal = f" (goal {MOST_PROGRAMS})" if name == OURS else ""
        most = ", ".join(f"{program} {count}" for program, count in found.most_common(12))
        print(f"  {name}: {found.total()} programs on one host{goal}: {most}")
    return counts[OURS].total() <= MOST_PROGRAMS


def make_trial(bench: Bench, shell: Shell, lab: Lab, words: Sequence[str | Path], code: int = 0) -> Trial:
    def look(**program: Path) -> Cost:
        return lab.in_operator(lambda: shell.runbook(*words, code=code, **program))

    ways = bench.with_both_programs(look)
    if bench.silent_host:
        return Trial(ways, goals=[Goal("seconds", 1, RELEASE)])
    ways["by hand"] = partial(measure_call, partial(ask_by_hand, lab))
    timed = {name: partial(with_machine_cpu, way) for name, way in ways.items()}
    return Trial(timed, afterwards=partial(print_host_load, lab, ways))


def prepare_triage(bench: Bench, shell: Shell, _: int) -> Iterator[Trial]:
    responder = bench.once(open_desk)
    yield make_trial(bench, shell, responder.lab, ["triage", *responder.hosts()])


def prepare_dry_run(bench: Bench, shell: Shell, _: int) -> Iterator[Trial]:
    responder = bench.once(open_desk)
    code = 3 if bench.silent_host else 0
    yield make_trial(bench, shell, responder.lab, ["preview", "--check", responder.plan], code)


GOALS = (Goal("seconds", 0.5, RELEASE), Goal("seconds", 2.5, "by hand"))
ROWS = (
    Row("triage", prepare_triage, 0, "the real cluster", GOALS),
    Row("dry-run", prepare_dry_run, 0, "`preview --check` on the real cluster", GOALS),
)
