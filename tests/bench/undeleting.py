"""`undelete` of 5,000 objects against `kubectl apply --server-side` of the same ones, on one real API server.

The goals: at most twice as long, and under 300 MB. The time is from the first login to the verification.
Run as root, after `python -m tests.real build`: `python -m tests.bench.undeleting [--real] [OBJECTS]`.
With `--real`, it takes the real cluster that is up, instead of a lab of its own.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from runbook.lab import Lab
from tests.bench.steps import seconds_by_step
from tests.faults.triage.kit import Responder
from tests.lab.kit import LabResponder
from tests.lab.real_api import kubectl, real_api
from tests.real.lab import NAME

MOST = 300e6


def objects(count: int) -> str:
    """ConfigMaps and Secrets of 2 KB. Every fifth has a key, and so field managers, of its own."""
    made = [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "big"}}]
    for number in range(count - 1):
        meta = {"namespace": "big", "name": f"object-{number}", "labels": {"bench": "yes"}}
        kind = "ConfigMap" if number % 3 else "Secret"
        data = {"value" if number % 5 else f"value-{number}": os.urandom(1000).hex()}
        made.append({"apiVersion": "v1", "kind": kind, "metadata": meta, "data": data})
    return "\n".join(map(json.dumps, made))


@contextlib.contextmanager
def real_cluster() -> Iterator[Lab]:
    lab = Lab(NAME)
    try:
        yield lab
    finally:
        kubectl(lab, "delete", "namespace", "big", "--ignore-not-found")


def main(count: int = 5000, *, real: bool = False) -> int:
    cluster = real_cluster() if real else real_api(f"undelete-{os.getpid()}")
    with cluster as lab, tempfile.TemporaryDirectory() as home:
        text, began = objects(count), time.monotonic()
        kubectl(lab, "apply", "--server-side", "-f-", input=text)
        theirs = time.monotonic() - began
        fields = "{.items[*].data}{.items[*].metadata.managedFields[*]['manager','operation','fieldsV1']}"
        content = ("get", "-nbig", "cm,secrets", "-lbench", f"-ojsonpath={fields}")
        before = kubectl(lab, *content)
        assert before.count("Apply") == count - 1, "the comparison includes the field managers"
        kubectl(lab, "delete", "namespace", "big")
        logins, began = Responder(lab, Path(home)).logins(), time.monotonic()
        argv = [sys.executable, "-m", "runbook", "undelete", "namespace/big", *logins, "--yes"]
        with subprocess.Popen(argv, env={**os.environ, "RUNBOOK_STATE_DIR": f"{home}/state"}) as process:
            _, status, usage = os.wait4(process.pid, 0)
        ours, memory = time.monotonic() - began, usage.ru_maxrss * 1024
        responder = LabResponder(lab, Path(home))
        if status:  # its lock would outlast the state directory
            responder.runbook("rollback", "--give-up", "--yes", code=None)
        assert status == 0
        assert kubectl(lab, *content) == before
        print(seconds_by_step(responder.lines()))
        responder.runbook("finish", "--yes")
    print(f"{count} objects: undelete {ours:.1f} s and {memory / 1e6:.0f} MB; kubectl apply {theirs:.1f} s")
    return 0 if ours <= 2 * theirs and memory < MOST else 1


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("count", nargs="?", type=int, default=5000)
    parser.add_argument("--real", action="store_true")
    sys.exit(main(**vars(parser.parse_args())))
