"""Bytes, time and memory of triage and restores at production size, and on a slow line. As root.

    python -m benchmarks.line [--mb 200] [triage] [writer] [survivor] [upgraded] [host] [script]

The floor is the database with `gzip -1`: one download, and one upload for each host that needs it. Only `writer` and
`script` use the slow line, with 20 Mbit/s and 100 ms. The lab's disks are in memory: with `--mb 2000`, `triage` and
`writer` need 10 GB, `survivor` 17 GB, and `host` 24 GB.
"""

import argparse
import contextlib
import json
import os
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from benchmarks.steps import seconds_by_step
from runbook.lab import Lab
from runbook.lab.fill import connect_etcd
from runbook.lab.health import api_client
from tests.cluster.real.members import RUIN_DATABASE
from tests.cluster.real.power_cut import RUIN_LOG
from tests.support import production_data
from tests.support.driver.lab import LabDriver
from tests.support.large_cluster import (
    STOP,
    content_hash,
    expire_certificates,
    run_on_host,
    triage_words,
    wipe,
    wipe_two,
)
from tests.support.slow_line import bytes_moved, slow_line

MEMORY = 300
UPGRADE = "/etc/kubernetes/tmp/kubeadm-backup-etcd-2026-03-01-10-00-0"
missed: list[str] = []


def row(what: str, value: float, most: float) -> None:
    print(f"{what:68}{value:9.2f}  at most {most:.4g}{'' if value <= most else '  MISSED'}", flush=True)
    if value > most:
        missed.append(what)


@dataclass(frozen=True)
class Spent:
    """One command. ``memory`` is that of its largest process; it and ``moved`` are in MB."""

    out: str
    moved: float
    seconds: float
    cpu: float
    memory: float


class Bench(LabDriver):
    def fill(self, mb: float) -> None:
        began = time.monotonic()
        size = production_data.fill(self.lab, mb, seed=int(mb))
        self.mb, self.packed = size / 1e6, production_data.gzipped(self.lab, size) / 1e6
        made = f"a database of {self.mb:.0f} MB, written in {time.monotonic() - began:.0f} s"
        print(f"{made}, of which gzip -1 leaves {self.packed / self.mb:.3f}", flush=True)

    def spend(self, *words) -> Spent:
        env = self.lab.operator_env({**os.environ, "RUNBOOK_STATE_DIR": str(self.home / "state")})
        Path("/proc/self/clear_refs").write_text("5")  # a child inherits this process's peak of memory
        before, began = bytes_moved(self.lab), time.monotonic()
        with tempfile.TemporaryFile("w+") as err:
            argv = [sys.executable, "-m", "runbook", *map(str, words)]
            with subprocess.Popen(argv, env=env, stdout=subprocess.PIPE, stderr=err, text=True) as process:
                out = process.stdout.read()
                _, status, used = os.wait4(process.pid, 0)
            err.seek(0)
            assert not status, f"{words}\n{out[-3000:]}\n{err.read()[-3000:]}"
        cpu, memory = used.ru_utime + used.ru_stime, used.ru_maxrss * 1024 / 1e6
        return Spent(out, (bytes_moved(self.lab) - before) / 1e6, time.monotonic() - began, cpu, memory)

    def triage(self, way: str, *more: str) -> Spent:
        spent = self.spend(*triage_words(self.lab, "-o", tempfile.mkdtemp(dir=self.home), *more))
        assert json.loads(spent.out)["recommended"] == way, spent.out
        return spent

    def follow(self, report: Spent) -> None:
        self.spend("run", json.loads(report.out)["ways"][0]["plan"], "--yes")
        self.spend("finish", "--yes")

    def destroy(self) -> None:
        """Damage every database and log. The kubelets run on: the script would wait for ever for a restarted one."""
        for script in (
            f"{RUIN_DATABASE}; {RUIN_LOG}",
            'crictl ps -q --name "^etcd$" | xargs -r crictl stop --timeout 0',
        ):
            for host in self.lab.nodes:
                run_on_host(self.lab, host.name, script)
        time.sleep(10)


@contextlib.contextmanager
def cluster(mb: float):
    lab = Lab.up(f"bench-line-{os.getpid()}", disk="16g")
    try:
        with tempfile.TemporaryDirectory(dir="/var/tmp") as home:
            bench = Bench(lab, Path(home))
            bench.fill(mb)
            yield bench
    finally:
        lab.down()


def triage(mb: float) -> None:
    with cluster(mb) as b:
        most = 5 + 0.01 * b.mb
        row("triage, healthy: MB", b.triage("nothing").moved, most)
        row("triage --deep: MB of memory", b.triage("nothing", "--deep").memory, MEMORY)
        run_on_host(b.lab, "m3", STOP)
        row("triage, a kubelet and its etcd stopped: MB", (found := b.triage("restart")).moved, most)
        b.follow(found)
        wipe(b.lab, "m3")
        row("triage, one member wiped: MB", b.triage("replace-member").moved, most)
    with cluster(mb) as b:  # without a quorum, a recent change of the members is a reason to read all disks
        expire_certificates(b.lab)
        row("triage, all certificates expired: MB", b.triage("renew-certificates").moved, most)


def writer(mb: float) -> None:
    """Time a triage while a client of each member writes, with the five seconds that etcdctl allows."""
    over, waits, failed = threading.Event(), [], []

    def write(host) -> None:
        b.lab.enter_operator()
        with contextlib.closing(connect_etcd(b.lab, host, 5)) as etcd:
            while not over.wait(0.1):
                began = time.monotonic()
                try:
                    etcd.put(f"/writer/{host.name}".encode(), os.urandom(1000))
                except OSError as error:
                    failed.append(error)
                waits.append(time.monotonic() - began)

    def term() -> int:
        return json.loads(b.etcdctl("m1", "endpoint", "status", "-w", "json"))[0]["Status"]["raftTerm"]

    with cluster(2) as b:
        with slow_line(b.lab):
            small = b.triage("nothing").seconds
        b.fill(mb)
        with ThreadPoolExecutor(3) as pool, slow_line(b.lab):
            before, writers = term(), pool.map(write, b.lab.nodes)
            try:
                spent = b.triage("nothing")
            finally:
                over.set()
            list(writers)
        row(f"triage on the slow line: {spent.seconds:.0f} s by {small:.0f} s at 2 MB", spent.seconds / small, 3)
        row(f"writers beside triage: failed of {len(waits)}, the slowest in {max(waits):.2f} s", len(failed), 0)
        row("writers beside triage: elections", term() - before, 0)
        row("writers beside triage: MB, without 2 kB for each write", spent.moved - len(waits) * 0.002, 5 + 0.01 * b.mb)


def survivor(mb: float) -> None:
    cpu = []
    for size in (mb / 10, mb):
        with cluster(size) as b:
            before = content_hash(b, "m3")
            wipe_two(b.lab)
            spent = [b.triage("survivor")]
            plan = json.loads(spent[0].out)["ways"][0]["plan"]
            spent += [b.spend("preview", "--check", plan), b.spend("run", plan, "--yes")]
            assert content_hash(b, "m1") == before
            b.spend("finish", "--yes")
            cpu.append(sum(one.cpu for one in spent))
    parts = " + ".join(f"{one.moved:.0f}" for one in spent)
    row(f"two disks wiped: {parts} MB by the floor", sum(one.moved for one in spent) / (4 * b.packed), 1.2)
    row("two disks wiped: MB of memory", max(one.memory for one in spent), MEMORY)
    row(f"two disks wiped: {cpu[1]:.0f} s of CPU by those for a tenth", cpu[1] / cpu[0], 11)


def upgraded(mb: float) -> None:
    """Each host has the copies of three `kubeadm upgrade`. They share their files, because the disks are in memory."""
    copies = f"mkdir -p {UPGRADE}1 && cp -a /var/lib/etcd {UPGRADE}1 && cp -al {UPGRADE}1 {UPGRADE}2"
    copies += f" && cp -al {UPGRADE}1 {UPGRADE}3"
    with cluster(mb) as b:
        for node in b.lab.nodes:
            run_on_host(b.lab, node.name, copies)
        for number in range(20):
            b.etcdctl("m1", "put", f"/registry/configmaps/default/late-{number}", "{}")
        for node in b.lab.nodes:
            run_on_host(b.lab, node.name, STOP)
        row("nine old copies, all kubelets stopped: MB", b.triage("restart").moved, 5 + 0.01 * b.mb)
        wipe_two(b.lab)
        spent = b.triage("survivor")
        assert sum(copy["kind"] == "set-aside" for copy in json.loads(spent.out)["copies"]) == 9, spent.out
        row(f"nine old copies, two disks wiped: {spent.moved:.0f} MB by one download", spent.moved / b.packed, 1.2)


def host(mb: float) -> None:
    with cluster(mb) as b:
        run_on_host(b.lab, "m1", "mkdir -p /opt/backup")
        b.etcdctl("m1", "snapshot", "save", "/opt/backup/etcd.db")
        spent = b.spend("run", b.write_plan(snapshot={"from": "host://m1/opt/backup/etcd.db"}), "--yes")
        b.spend("finish", "--yes")
        row(f"a restore from host://: {spent.moved:.0f} MB by the floor", spent.moved / (3 * b.packed), 1.2)
        row("a restore from host://: MB of memory", spent.memory, MEMORY)


def first_answer(b: Bench, restore) -> float:
    """Seconds from the command until an API server gives out an object, which needs the restored data."""

    def answers(node) -> bool:
        with contextlib.suppress(OSError), contextlib.closing(api_client(b.lab, node, 1.0)) as client:
            return client.request("GET", "/api/v1/namespaces/default/secrets/known")[0] == 200
        return False

    def serves() -> bool:
        with ThreadPoolExecutor(3, initializer=b.lab.enter_operator) as asking:
            return any(asking.map(answers, b.lab.nodes))

    b.lab.snapshot(b.snapshot)
    b.destroy()
    with slow_line(b.lab), ThreadPoolExecutor() as pool:
        assert not serves()
        began, running = time.monotonic(), pool.submit(restore)
        while not (serves() or (running.done() and running.exception())):
            time.sleep(0.2)
        seconds = time.monotonic() - began
        running.result()
    return seconds


def script(mb: float) -> None:
    def by_script() -> None:
        nodes = [f"{node.name}={node.ip}" for node in b.lab.nodes]
        argv = ["sh", Path(__file__).with_name("parallel_baseline.sh"), b.lab.ssh_config, b.snapshot, "bench", *nodes]
        assert b.lab.popen_operator(list(map(str, argv))).wait(120 + 2 * mb) == 0

    with cluster(mb) as b:
        ours = first_answer(b, lambda: b.spend("run", b.write_plan(), "--yes"))
        print(seconds_by_step(b.lines()), flush=True)
    with cluster(mb) as b:
        for node in b.lab.nodes:
            run_on_host(b.lab, node.name, "mkdir -p /opt/backup && cp $(which etcdctl etcdutl) /opt/backup")
        theirs = first_answer(b, by_script)
    row(f"dead cluster, slow line: {ours:.0f} s to the first answer by {theirs:.0f} s", ours / theirs, 0.45)


def main() -> None:
    parts = {part.__name__: part for part in (triage, writer, survivor, upgraded, host, script)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--mb", type=float, default=200)
    parser.add_argument("parts", nargs="*", default=list(parts))
    asked = parser.parse_args()
    if unknown := set(asked.parts) - set(parts):
        parser.error(f"no such part: {', '.join(unknown)}")
    for name in asked.parts:
        began = time.monotonic()
        parts[name](asked.mb)
        print(f"{name} took {time.monotonic() - began:.0f} s", flush=True)
    sys.exit(bool(missed))


if __name__ == "__main__":
    main()
