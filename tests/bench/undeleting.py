"""`undelete` and `revert` against kubectl with the same objects, on one real API server.

`undelete` of 5,000 objects is compared with `kubectl apply --server-side`.
`revert` of 2,000 objects is compared with `kubectl replace`.
The goals for each: at most 1.5 times as long, and under 300 MB. The time is from the first login to the verification.
The rounds share a cluster, so runbook has a longer history to read in each.

Run as root, after `python -m tests.real build`:
`python -m tests.bench.undeleting [--real] [--only VERB] [--rounds N] [OBJECTS]`.
With `--real`, it takes the real cluster that is up, instead of a lab of its own.
"""

from __future__ import annotations

import argparse
import compileall
import contextlib
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from itertools import islice
from pathlib import Path
from statistics import median
from typing import NamedTuple

import runbook
from runbook.lab import Lab
from tests.bench.steps import measure_steps
from tests.faults.triage.kit import Responder
from tests.lab.real_api import kubectl, real_api
from tests.real.lab import NAME

MOST = 300e6
GOAL = 1.5
SETUP_LANES = 4
FIELDS = "{.items[*].data}{.items[*].metadata.managedFields[*]['manager','operation','fieldsV1']}"


class Round(NamedTuple):
    kubectl_seconds: float
    seconds: float
    memory: int
    phases: dict[str, float]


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


def time_runbook(lab: Lab, kubectl_seconds: float, *words: str) -> Round:
    with tempfile.TemporaryDirectory() as home:
        responder = Responder(lab, Path(home))
        state = Path(home, "state")
        argv = [sys.executable, "-m", "runbook", *words, *responder.logins(), "--yes"]
        env = {**os.environ, "RUNBOOK_STATE_DIR": str(state)}
        screen = Path(home, "screen")
        began = time.time()
        with screen.open("w") as file, subprocess.Popen(argv, env=env, stdout=file, stderr=file) as process:
            _, status, usage = os.wait4(process.pid, 0)
        seconds = time.time() - began
        if status:  # its lock would outlast the state directory
            responder.runbook("rollback", "--give-up", "--yes", code=None)
        assert status == 0, screen.read_text()
        journal = responder.lines()
        saved_at = max(copy.stat().st_mtime for copy in state.glob("deleted/*.sealed"))
        run_at = datetime.fromisoformat(journal[0]["at"]).timestamp()
        phases = {"reading the objects": saved_at - began, "checks, with any dry run": run_at - saved_at}
        responder.runbook("finish", "--yes")
    return Round(kubectl_seconds, seconds, usage.ru_maxrss * 1024, phases | measure_steps(journal))


def report(count: int, verb: str, their_verb: str, rounds: list[Round]) -> bool:
    """Print the medians, and return True if they meet the goals."""
    ours = median(one.seconds for one in rounds)
    theirs = median(one.kubectl_seconds for one in rounds)
    memory = max(one.memory for one in rounds)
    print(
        f"{count} objects, median of {len(rounds)}: {verb} {ours:.1f} s and at most {memory / 1e6:.0f} MB; "
        f"kubectl {their_verb} {theirs:.1f} s; ratio {ours / theirs:.2f}"
    )
    for phase in rounds[0].phases:
        print(f"  {median(one.phases[phase] for one in rounds):6.1f} s  {phase}", flush=True)
    return ours <= GOAL * theirs and memory < MOST


def measure_undelete(lab: Lab, count: int) -> Iterator[Round]:
    while True:
        theirs = time_kubectl(lab, "apply", "--server-side", input=objects(count))
        before = read_content(lab)
        assert before.count("Apply") == count - 1, "the comparison includes the field managers"
        kubectl(lab, "delete", "namespace", "big")
        measured = time_runbook(lab, theirs, "undelete", "namespace/big")
        assert read_content(lab) == before
        yield measured
        kubectl(lab, "delete", "namespace", "big")


def create_quickly(lab: Lab, count: int) -> None:
    def apply(lines: list[str]) -> None:
        kubectl(lab, "apply", "--server-side", "-f-", input="\n".join(lines))

    namespace, *content = objects(count).splitlines()
    apply([namespace])
    with ThreadPoolExecutor(SETUP_LANES) as pool:
        list(pool.map(apply, filter(None, (content[lane::SETUP_LANES] for lane in range(SETUP_LANES)))))


def measure_revert(lab: Lab, count: int) -> Iterator[Round]:
    """The mistake is the `kubectl replace` that is measured, so both write the same objects."""
    create_quickly(lab, count)
    before = read_content(lab)
    while True:
        listing = json.loads(kubectl(lab, "get", "--raw=/api/v1/namespaces/big/configmaps?limit=1"))
        theirs = time_kubectl(lab, "replace", input=objects(count))
        assert read_content(lab) != before
        measured = time_runbook(lab, theirs, "revert", "-n", "big", "--to", listing["metadata"]["resourceVersion"])
        assert read_content(lab) == before
        yield measured


MEASURES = {"revert": (measure_revert, "replace", 2000), "undelete": (measure_undelete, "apply", 5000)}


def main(count: int | None = None, *, real: bool = False, only: str | None = None, rounds: int = 1) -> int:
    """Each verb gets a cluster of its own, so that neither reads the other's history."""
    compileall.compile_dir(runbook.__path__[0], quiet=1)  # as an installation does
    results = []
    for verb in [only] if only else MEASURES:
        measure, their_verb, usual_count = MEASURES[verb]
        measured = []
        with real_cluster() if real else real_api(f"{verb}-{os.getpid()}") as lab:
            for one in islice(measure(lab, count or usual_count), rounds):
                print(f"{verb} {one.seconds:.1f} s, kubectl {their_verb} {one.kubectl_seconds:.1f} s", flush=True)
                measured.append(one)
            results.append(report(count or usual_count, verb, their_verb, measured))
    return 0 if all(results) else 1


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("count", nargs="?", type=int)
    parser.add_argument("--real", action="store_true")
    parser.add_argument("--only", choices=MEASURES)
    parser.add_argument("--rounds", type=int, default=1)
    arguments = parser.parse_args()
    if arguments.rounds < 1:
        parser.error("--rounds must be at least 1")
    sys.exit(main(**vars(arguments)))
