"""The programs that the dry run starts on the host of a dead cluster, and their CPU time, against the latest release.

Run: `python -m benchmarks.host_load [ROUNDS]`, as root. It boots a lab with one node, damages etcd's database, and cuts
the power. The goal is half of the release's CPU time. The result varies with the state of the crash loops.

The CPU time is that of a cgroup with the host's sshd, so it includes the login. The programs are counted in a further
round, because strace slows them. The lab's crictl, systemctl and journalctl are stand-ins.
"""

import contextlib
import re
import statistics
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

from benchmarks.dry_run import write_plan
from runbook.lab import Lab
from tests.integration.compat.releases import LAST

GOAL, ROUNDS = 0.5, 3
NAME = "bench-host-load"
SECONDS_SINCE_BOOT = 45
DAMAGE = ("dd", "if=/dev/zero", "of=/var/lib/etcd/member/snap/db", "bs=4096", "count=2", "conv=notrunc,fsync")
LARGE_PROGRAMS = ("kubectl", "crictl", "etcdctl", "etcdutl", "openssl", "systemctl", "journalctl")


def find_sshd(lab: Lab) -> int:
    """Return the ID that the host's sshd has on this machine."""
    namespace = lab.exec("m1", ["readlink", "/proc/self/ns/pid"], check=True).stdout.strip()
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            is_listener = b"[listener]" in (process / "cmdline").read_bytes()
            if is_listener and str((process / "ns/pid").readlink()) == namespace:
                return int(process.name)
    raise AssertionError("the host has no sshd")


@contextlib.contextmanager
def in_cgroup(pid: int) -> Iterator[Path]:
    """Keep a process and its new children in a cgroup of their own."""
    mounts = (line.split() for line in Path("/proc/mounts").read_text().splitlines())
    root = next(Path(words[1]) for words in mounts if words[2] == "cgroup2")
    group = root / NAME
    group.mkdir(exist_ok=True)
    try:
        (group / "cgroup.procs").write_text(str(pid))
        yield group
    finally:
        for member in (group / "cgroup.procs").read_text().split():
            with contextlib.suppress(ProcessLookupError):
                (root / "cgroup.procs").write_text(member)
        group.rmdir()


def read_cpu(group: Path) -> float:
    return int((group / "cpu.stat").read_text().split()[1]) / 1e6


def dry_run(lab: Lab, python: Path | str, plan: Path) -> None:
    with tempfile.TemporaryDirectory() as state:
        argv = ["env", f"RUNBOOK_STATE_DIR={state}", str(python), "-P", "-m", "runbook", "preview", "--check"]
        lab.exec("operator", [*argv, str(plan)], timeout=300, check=True)


def measure_cpu(lab: Lab, python: Path | str, plan: Path, group: Path) -> float:
    before = read_cpu(group)
    dry_run(lab, python, plan)
    return read_cpu(group) - before


def count_programs(lab: Lab, python: Path | str, plan: Path, sshd: int) -> Counter[str]:
    """Count the programs that start below sshd, except for those behind the lab's own wrappers."""
    trace = plan.with_name("trace")
    with subprocess.Popen(["strace", "-fqqz", "-e", "trace=execve", "-o", trace, "-p", str(sshd)]) as strace:
        try:
            while "TracerPid:\t0" in Path(f"/proc/{sshd}/status").read_text():
                assert strace.poll() is None, "strace has ended"
                time.sleep(0.1)
            dry_run(lab, python, plan)
        finally:
            strace.terminate()
    paths = re.findall(r'execve\("([^"]*)"', trace.read_text())
    return Counter(Path(path).name for path in paths if not path.startswith("/opt/runbook-lab/"))


def main() -> int:
    rounds = int(sys.argv[1]) if len(sys.argv) > 1 else ROUNDS
    programs: dict[str, Path | str] = {str(LAST): LAST.python(), "this version": sys.executable}
    lab = Lab.up(NAME, nodes=1)
    try:
        with tempfile.TemporaryDirectory(dir="/var/tmp") as directory:
            lab.fill(objects=20)
            plan = write_plan(lab, Path(directory))
            lab.exec("m1", ["sh", "-ec", 'kill -STOP "$(pidof etcd)"; "$@"', "sh", *DAMAGE], check=True)
            lab.crash("m1")
            lab.boot("m1")
            time.sleep(SECONDS_SINCE_BOOT)
            sshd = find_sshd(lab)
            with in_cgroup(sshd) as group:
                turns = [[measure_cpu(lab, python, plan, group) for python in programs.values()] for _ in range(rounds)]
            counts = [count_programs(lab, python, plan, sshd) for python in programs.values()]
    finally:
        lab.down()
    theirs, ours = medians = [statistics.median(seconds) for seconds in zip(*turns, strict=True)]
    for name, seconds, count in zip(programs, medians, counts, strict=True):
        large = ", ".join(f"{count[program]} {program}" for program in LARGE_PROGRAMS)
        print(f"{name}: {seconds:.2f} CPU seconds, {count.total()} programs: {large}")
    print(f"{ours / theirs:.2f} of the release's CPU time; the goal is {GOAL}")
    return 0 if ours / theirs <= GOAL else 1


if __name__ == "__main__":
    sys.exit(main())
