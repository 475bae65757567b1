"""The dry run on a cluster with 200,000 objects, measured against that of the latest release.

Run: `python -m benchmarks.dry_run [OBJECTS]`, as root. It boots a lab with one node. The snapshot has all objects, and
each of them was changed once before it. The dry runs are measured twice: with 1 % of the objects changed since the
snapshot, and with all of them changed. The goal is at most 1.1 times the release's time and memory.
"""

import base64
import contextlib
import json
import statistics
import sys
import tempfile
from pathlib import Path

from runbook.lab import Lab
from runbook.lab.fill import connect_etcd
from tests.integration.compat.releases import RELEASES

GOAL, ROUNDS, AT_ONCE = 1.1, 5, 100
KINDS = ("configmaps", "secrets", "replicasets", "cert-manager.io/certificates")
MEASURE = """
import json, resource, subprocess, sys, time
began = time.monotonic()
subprocess.run(sys.argv[1:], stdout=subprocess.DEVNULL, check=True)
seconds = time.monotonic() - began
print(json.dumps([seconds, resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss / 1024]))
"""


def write_objects(lab: Lab, count: int) -> None:
    def put(number: int) -> dict:
        key = f"/registry/{KINDS[number % len(KINDS)]}/team-{number % 199:03d}/object-{number:07d}"
        value = json.dumps({"metadata": {"name": f"object-{number:07d}"}, "data": {"text": "x" * 200}})
        pair = {"key": key, "value": value}
        return {"request_put": {field: base64.b64encode(text.encode()).decode() for field, text in pair.items()}}

    def write() -> None:
        with contextlib.closing(connect_etcd(lab, lab.nodes[0])) as etcd:
            for first in range(0, count, AT_ONCE):
                etcd.call("/v3/kv/txn", {"success": [put(n) for n in range(first, min(count, first + AT_ONCE))]})

    lab.in_operator(write)


def write_plan(lab: Lab, directory: Path) -> Path:
    address = lab.nodes[0].ip
    spec = {
        "snapshot": {"from": str(lab.snapshot(directory / "snapshot.db"))},
        "ssh": {"identityFile": str(lab.identity), "knownHostsFile": str(lab.known_hosts)},
        "nodes": [{"name": "m1", "host": address, "peerURLs": [f"https://{address}:2380"]}],
    }
    plan = {"apiVersion": "runbook/v1", "kind": "EtcdRestore", "metadata": {"name": "bench"}, "spec": spec}
    path = directory / "plan.yaml"
    path.write_text(json.dumps(plan))
    return path


def measure(lab: Lab, python: Path | str, plan: Path) -> list[float]:
    """Return the seconds of one dry run, and the peak memory of its largest process in MB."""
    with tempfile.TemporaryDirectory() as state:
        dry_run = [str(python), "-P", "-m", "runbook", "preview", "--check", str(plan)]
        argv = ["env", f"RUNBOOK_STATE_DIR={state}", sys.executable, "-c", MEASURE, *dry_run]
        return json.loads(lab.exec("operator", argv, timeout=900, check=True).stdout)


def compare(lab: Lab, plan: Path, title: str) -> bool:
    """Print the medians of both programs, which run in turn. Return True if the goal is met."""
    release = RELEASES[-1]
    rounds = [(measure(lab, release.python(), plan), measure(lab, sys.executable, plan)) for _ in range(ROUNDS)]
    ratios = []
    for index, unit in enumerate(("s", "MB")):
        theirs, ours = (statistics.median(pair[side][index] for pair in rounds) for side in (0, 1))
        ratios.append(ours / theirs)
        print(
            f"{title}: {ours:.1f} {unit}, which is {ours / theirs:.2f} of {release}'s {theirs:.1f} {unit}", flush=True
        )
    return max(ratios) <= GOAL


def main() -> int:
    objects = int(sys.argv[1]) if len(sys.argv) > 1 else 200_000
    lab = Lab.up("bench-dry-run", nodes=1)
    try:
        with tempfile.TemporaryDirectory(dir="/var/tmp") as directory:
            lab.fill(objects=20)
            write_objects(lab, objects)
            write_objects(lab, objects)
            plan = write_plan(lab, Path(directory))
            write_objects(lab, objects // 100)
            is_met_for_few = compare(lab, plan, "1 % changed")
            write_objects(lab, objects)
            is_met_for_all = compare(lab, plan, "all changed")
    finally:
        lab.down()
    return 0 if is_met_for_few and is_met_for_all else 1


if __name__ == "__main__":
    sys.exit(main())
