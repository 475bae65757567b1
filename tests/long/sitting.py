"""Run pieces of the long tests until the budget is spent, each in a session of pytest of its own."""

from __future__ import annotations

import itertools
import json
import math
import os
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass, field
from pathlib import Path

from runbook.lab import Lab
from runbook.lab.programs import says
from tests.long.cases import PYTEST, Case
from tests.long.plugin import JOB, Job
from tests.long.standing import Standing
from tests.real.lab import NAME


def shared_out(pieces: list[list[Case]], sessions: int) -> list[list[Case]]:
    """Cut each piece that has more than one session's share of the tests, so that a large file leaves no core idle."""
    share = math.ceil(sum(map(len, pieces)) / sessions)
    return [piece[at : at + share] for piece in pieces for at in range(0, len(piece), share)]


@dataclass
class Sitting:
    root: Path
    record: Path
    until: float
    most_at_once: int
    failed: list[Case] = field(default_factory=list)
    interrupted: bool = False

    def run(self, pieces: list[list[Case]]) -> None:
        """Run them in order. Only pieces of one kind run side by side: a busy machine fails the tests on a lab."""
        for at_once, alike in itertools.groupby(pieces, lambda piece: piece[0].at_once):
            sessions = min(at_once, self.most_at_once)
            with ThreadPoolExecutor(sessions) as pool:
                shares = shared_out(list(alike), sessions)
                list(pool.map(lambda piece: self._piece(piece, first=piece[0] is pieces[0][0]), shares))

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
        before = Standing(piece, self.record, self.root)
        tests, code = [case.test for case in piece], before.code[like.file]
        job = Job(tests, like.variant, code, self._commit(), str(self.record), self.until)
        log = self.record.with_name(f"{Path(like.file).stem}{like.variant}-{time.time_ns()}.log")
        self._pytest(piece, job, log)
        after = Standing(piece, self.record, self.root).last
        ran = [case for case in piece if after[case] != before.last[case]]
        failed = [case for case in ran if not after[case].passed]
        if not ran and not self.interrupted:  # pytest has died, or the real cluster did not boot
            ran = failed = piece
            for case in piece:
                job.note(case.test, passed=False)
        lines = [f"{like.file}{like.variant}: {len(ran) - len(failed)} passed in {time.time() - began:.0f} s"]
        if failed:
            lines += [*(f"  FAILED {case}" for case in failed), f"  see {log}"]
        else:
            log.unlink()
        print("\n".join(lines), flush=True)
        self.failed += failed
        return [case for case in piece if case not in ran]

    def _pytest(self, piece: list[Case], job: Job, log: Path) -> None:
        like = piece[0]
        with tempfile.TemporaryDirectory() as room, log.open("w") as out:
            Path(room, "job").write_text(json.dumps(asdict(job)))
            env = {"RUNBOOK_EXAMPLES": "ci", **os.environ, JOB: f"{room}/job", "RUNBOOK_LAB_ETCD": like.etcd}
            argv = [*PYTEST, "-v", "--basetemp", f"{room}/t", like.file]
            if like.kubernetes:
                argv = [sys.executable, "-m", "tests.real", "run", "--kubernetes", like.kubernetes]
                argv += [case.name for case in piece]
            subprocess.run(argv, cwd=self.root, env=env, stdin=subprocess.DEVNULL, stdout=out, stderr=out, check=False)

    def _commit(self) -> str:
        words = says(["git", "-C", str(self.root), "describe", "--always", "--exclude=*", "--dirty"]).split()
        return words[0] if len(words) == 1 else "an unknown commit"
