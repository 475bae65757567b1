"""What `snapshot follow` costs its host at 200 writes a second: the CPU time of sshd and of all that sshd starts.

The base snapshot is not counted, and neither is etcd's own time for one status request in each round.
"""

import contextlib
import os
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from runbook.lab import Lab
from runbook.lab.guest.jsonhttp import Client, client_context
from tests.support.driver.lab import LabDriver
from tests.support.lab_follower import await_shipped, metric, running_follower
from tests.support.members import b64

RATE, SECONDS, WRITERS, VALUE = 200, 60, 50, 2048


def ssh_seconds(root: Path) -> float:
    """Includes children that have ended."""
    rows = {}
    for path in root.glob("proc/[0-9]*/stat"):
        with contextlib.suppress(OSError):
            name, _, rest = path.read_text().rpartition(")")
            rows[path.parent.name] = (name, rest.split())

    def counts(pid: str) -> bool:
        return pid in rows and ("sshd" in rows[pid][0] or counts(rows[pid][1][1]))

    return sum(int(ticks) for pid in filter(counts, rows) for ticks in rows[pid][1][11:15]) / os.sysconf("SC_CLK_TCK")


def measure(responder: LabDriver) -> None:
    root = Path(f"/proc/{responder.lab.host_pid('m1')}/root")
    ca, cert, key = (f"{root}/etc/kubernetes/pki/etcd/{name}" for name in ("ca.crt", "server.crt", "server.key"))

    def write(writer: int) -> None:
        responder.lab.enter_operator()
        client = Client(f"https://{responder.lab.nodes[0].ip}:2379", client_context(ca, cert, key), 30)
        for number in range(writer, RATE * SECONDS, WRITERS):
            time.sleep(max(0, began + number / RATE - time.monotonic()))
            put = {"key": b64(f"/bench/{number % 500}"), "value": b64(os.urandom(VALUE // 2).hex())}
            assert client.request("POST", "/v3/kv/put", put)[0] == 200

    await_shipped(responder, "m1")
    began, before = time.monotonic(), ssh_seconds(root)
    with ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(write, range(WRITERS)))
    took, lag = time.monotonic() - began, metric(responder, "lag_seconds")
    await_shipped(responder, "m1")
    share = (ssh_seconds(root) - before) / took
    print(f"{RATE * SECONDS / took:.0f} writes a second of {VALUE} bytes: {share:.2%} of a core; last round {lag} s")


def main() -> None:
    lab = Lab.up(f"follow-{os.getpid()}", nodes=1)
    try:
        with tempfile.TemporaryDirectory() as home:
            responder = LabDriver(lab, Path(home))
            responder.store.mkdir()
            responder.write_backup(metrics=home)
            with running_follower(responder):
                measure(responder)
    finally:
        lab.down()


if __name__ == "__main__":
    main()
