"""Run pieces of the long tests until the budget is spent, each in a session of pytest of its own."""

import itertools
import json
import math
import os
import signal
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass, field
from pathlib import Path

from runbook.lab import Lab
from tests.cluster.real.lab import NAME
from tools.long.cases import LABS_AT_ONCE, PYTEST, Case
from tools.long.plugin import JOB, Job


@dataclass
class Sitting:
    root: Path
    logs: Path
    """The output of a session that fails stays in this directory."""
    seed: int
    until: float = math.inf
    most_at_once: int = LABS_AT_ONCE
    passed: list[Case] = field(default_factory=list)
    failed: list[Case] = field(default_factory=list)
    interrupted: bool = False

    def run(self, pieces: list[list[Case]]) -> None:
        """Run them in order. Only pieces of one kind run side by side: a busy machine fails the tests on a lab."""
        self.logs.mkdir(mode=0o700, parents=True, exist_ok=True)
        # Ctrl-C reaches the sessions too. They need time to remove their labs, so this process waits for them.
        usual = signal.signal(signal.SIGINT, lambda *_: setattr(self, "interrupted", True))
        try:
            for at_once, alike in itertools.groupby(pieces, lambda piece: piece[0].at_once):
                with ThreadPoolExecutor(min(at_once, self.most_at_once)) as pool:
                    list(pool.map(lambda piece: self._piece(piece, first=piece is pieces[0]), alike))
        finally:
            signal.signal(signal.SIGINT, usual)

    def _piece(self, piece: list[Case], *, first: bool) -> None:
        """Run a piece while there is time. The first test of a sitting always runs."""
        while piece and not self.interrupted and (first or time.time() < self.until):
            if piece[0].kubernetes and Lab(NAME).is_up:
                print(f"{piece[0].file}{piece[0].variant}: left out, because a real cluster is up (make real-down)")
                return
            piece, first = self._session(piece), False

    def _session(self, piece: list[Case]) -> list[Case]:
        """Run one session, which ends at a failure. Return the tests that it has not run."""
        like, began = piece[0], time.time()
        log = self.logs / f"{Path(like.file).stem}{like.variant}-{time.time_ns()}.log"
        results = self._pytest(piece, log)
        passed = [case for case in piece if results.get(case.test)]
        failed = [case for case in piece if case.test in results and case not in passed]
        lines = [f"{like.file}{like.variant}: {len(passed)} passed in {time.time() - began:.0f} s"]
        if failed:
            lines += [*(f"  FAILED {case}" for case in failed), f"  see {log}"]
        else:
            log.unlink()
        print("\n".join(lines), flush=True)
        self.passed += passed
        self.failed += failed
        return [case for case in piece if case.test not in results]

    def _pytest(self, piece: list[Case], log: Path) -> dict[str, bool]:
        like = piece[0]
        with tempfile.TemporaryDirectory() as room, log.open("w") as out:
            job = Job([case.test for case in piece], f"{room}/results", self.until)
            Path(room, "job").write_text(json.dumps(asdict(job)))
            env = {"RUNBOOK_EXAMPLES": "ci", "RUNBOOK_TEST_HOSTS": str(self.seed), **os.environ, JOB: f"{room}/job"}
            env |= {"RUNBOOK_SEED": str(self.seed), "RUNBOOK_LAB_ETCD": like.etcd, "RUNBOOK_TEST_SSH": like.ssh}
            argv = [*PYTEST, "-v", "--basetemp", f"{room}/t", like.file]
            if like.kubernetes:
                argv = [sys.executable, "-m", "tests.cluster.real", "run", "--kubernetes", like.kubernetes]
                argv += [case.name for case in piece]
            subprocess.run(argv, cwd=self.root, env=env, stdin=subprocess.DEVNULL, stdout=out, stderr=out, check=False)
            if self.interrupted:
                return {test: passed for test, passed in job.results().items() if passed}
            return job.results() or dict.fromkeys(job.tests, False)  # pytest or the real cluster did not start
