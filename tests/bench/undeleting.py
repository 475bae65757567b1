"""`undelete` and `revert` against kubectl with the same objects, on one real API server.

`undelete` of 5,000 objects is compared with `kubectl apply --server-side`.
`revert` of 2,000 objects is compared with `kubectl replace`.
The goals for each: at most 1.5 times as long, and under 300 MB. The time is from the first login to the verification.
Run as root, after `python -m tests.real build`: `python -m tests.bench.undeleting [--real] [--only VERB] [OBJECTS]`.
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
from datetime import UTC, datetime
from pathlib import Path

from runbook.lab import Lab
from tests.bench.steps import seconds_by_step
from tests.faults.triage.kit import Responder
from tests.lab.kit import LabResponder
from tests.lab.real_api import kubectl, real_api
from tests.real.lab import NAME

MOST = 300e6
GOAL = 1.5
FIELDS = "{.items[*].data}{.items[*].metadata.managedFields[*]['manager','operation','fieldsV1']}"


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


def read_content(lab: Lab) -> str:
    return kubectl(lab, "get", "-nbig", "cm,secrets", "-lbench", f"-ojsonpath={FIELDS}")


def time_kubectl(lab: Lab, *words: str, input: str) -> float:
    began = time.monotonic()
    kubectl(lab, *words, "-f-", input=input)
    return time.monotonic() - began


def time_runbook(lab: Lab, *words: str) -> tuple[float, int]:
    """Return the seconds and the bytes of a command, and print where the time went."""
    with tempfile.TemporaryDirectory() as home:
        argv = [sys.executable, "-m", "runbook", *words, *Responder(lab, Path(home)).logins(), "--yes"]
        began, began_at = time.monotonic(), datetime.now(UTC)
        with subprocess.Popen(argv, env={**os.environ, "RUNBOOK_STATE_DIR": f"{home}/state"}) as process:
            _, status, usage = os.wait4(process.pid, 0)
        seconds = time.monotonic() - began
        responder = LabResponder(lab, Path(home))
        if status:  # its lock would outlast the state directory
            responder.runbook("rollback", "--give-up", "--yes", code=None)
        assert status == 0
        before_run = datetime.fromisoformat(responder.lines()[0]["at"]) - began_at
        print(f"reading the data and checking: {before_run.total_seconds():.1f} s")
        print(seconds_by_step(responder.lines()))
        responder.runbook("finish", "--yes")
    return seconds, usage.ru_maxrss * 1024


def report(count: int, verb: str, ours: tuple[float, int], their_verb: str, theirs: float) -> bool:
    seconds, memory = ours
    print(
        f"{count} objects: {verb} {seconds:.1f} s and {memory / 1e6:.0f} MB; "
        f"kubectl {their_verb} {theirs:.1f} s; ratio {seconds / theirs:.2f}"
    )
    return seconds <= GOAL * theirs and memory < MOST


def measure_undelete(lab: Lab, count: int) -> bool:
    theirs = time_kubectl(lab, "apply", "--server-side", input=objects(count))
    before = read_content(lab)
    assert before.count("Apply") == count - 1, "the comparison includes the field managers"
    kubectl(lab, "delete", "namespace", "big")
    ours = time_runbook(lab, "undelete", "namespace/big")
    assert read_content(lab) == before
    return report(count, "undelete", ours, "apply", theirs)


def measure_revert(lab: Lab, count: int) -> bool:
    """The mistake is the `kubectl replace` that is measured, so both write the same objects."""
    kubectl(lab, "apply", "--server-side", "-f-", input=objects(count))
    before = read_content(lab)
    listing = json.loads(kubectl(lab, "get", "--raw=/api/v1/namespaces/big/configmaps?limit=1"))
    theirs = time_kubectl(lab, "replace", input=objects(count))
    assert read_content(lab) != before
    ours = time_runbook(lab, "revert", "-n", "big", "--to", listing["metadata"]["resourceVersion"])
    assert read_content(lab) == before
    return report(count, "revert", ours, "replace", theirs)


MEASURES = {"revert": (measure_revert, 2000), "undelete": (measure_undelete, 5000)}


def main(count: int | None = None, *, real: bool = False, only: str | None = None) -> int:
    """Each verb gets a cluster of its own, so that neither reads the other's history."""
    results = []
    for verb in [only] if only else MEASURES:
        measure, usual_count = MEASURES[verb]
        with real_cluster() if real else real_api(f"{verb}-{os.getpid()}") as lab:
            results.append(measure(lab, count or usual_count))
    return 0 if all(results) else 1


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("count", nargs="?", type=int)
    parser.add_argument("--real", action="store_true")
    parser.add_argument("--only", choices=MEASURES)
    sys.exit(main(**vars(parser.parse_args())))
