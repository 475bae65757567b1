"""What the gate and the soak choose from: the long tests, a sample on other series of etcd, and the real cluster."""

import json
import os
import subprocess
import sys
import tempfile
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from tests.cluster.real.__main__ import SCENARIOS
from tests.cluster.real.building import NEWEST
from tests.support import targets
from tools.long.draws import Draw
from tools.long.plugin import LISTING

ROOT = Path(__file__).resolve().parents[2]
OLDER_KUBERNETES = {
    "1.34.3": "later_kubeadm",
    "1.31.4": "plain rollback destroyed corrupt_member reset_host phantom_voter expired last_disk",
    "1.29.4": "plain rollback destroyed",
}
"""The scenarios that also run on these releases."""
OTHER_SERIES = ("3.6", "3.7")
PYTEST = (sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "-m", "")
LABS_AT_ONCE = 3


@dataclass(frozen=True)
class Case:
    """One test, with one set of programs."""

    test: str
    at_once: int = 1
    """How many files with such tests may run side by side."""
    etcd: str = ""
    kubernetes: str = ""
    ssh: str = ""
    draws: tuple[Draw, ...] = field(default=(), compare=False)
    """Where the release gate may draw it."""

    @property
    def file(self) -> str:
        return self.test.partition("::")[0]

    @property
    def name(self) -> str:
        return self.test.partition("::")[2].removeprefix("test_")

    @property
    def variant(self) -> str:
        programs = {"kubernetes": self.kubernetes, "etcd": self.etcd, "ssh": self.ssh}
        return "".join(f"@{program}-{choice}" for program, choice in programs.items() if choice)

    def __str__(self) -> str:
        return self.test + self.variant


def collect(files: Sequence[str] | None = None) -> list[Case]:
    """Return the cases of these files, or all."""
    # All need two sessions: beside their directory, pytest would ignore the scenarios' files.
    sessions = (["tests"], SCENARIOS) if files is None else (files,)
    found = (case for paths in sessions if paths for test in _listed(paths) for case in cases_of(test))
    return list(dict.fromkeys(found))  # both list a scenario whose file begins with test_


def by_file(cases: Sequence[Case]) -> list[list[Case]]:
    """Group the cases that can share a session. All scenarios of one Kubernetes can, and then share its cluster."""
    found = defaultdict(list)
    for case in cases:
        found[case.kubernetes or case.file, case.variant, case.at_once].append(case)
    return sorted(found.values(), key=lambda piece: -piece[0].at_once)


def cases_of(test: dict) -> Iterator[Case]:
    name = test["id"]
    draws = tuple(Draw(**draw) for draw in test["draws"])
    if test["target"] == targets.REAL:
        older = [
            version for version, names in OLDER_KUBERNETES.items() if Case(name).name.partition("[")[0] in names.split()
        ]
        yield Case(name, kubernetes=NEWEST, draws=draws)
        yield from (Case(name, kubernetes=version) for version in older)
    if test["target"] == targets.LONG:
        yield Case(name, _at_once(test["marks"]), draws=draws)
    if test["every_series"]:
        yield from (Case(name, LABS_AT_ONCE, etcd=series) for series in OTHER_SERIES)


def _at_once(marks: Sequence[str]) -> int:
    """A lab waits most of the time, and a sweep on the fake hosts takes all cores."""
    if "lab" in marks:
        return LABS_AT_ONCE
    return 1 if "sweep" in marks else 2


def _listed(paths: Sequence[str]) -> list[dict]:
    with tempfile.NamedTemporaryFile() as file:
        argv, env = [*PYTEST, "--collect-only", "-qq", *paths], {**os.environ, LISTING: file.name}
        done = subprocess.run(argv, cwd=ROOT, env=env, capture_output=True, text=True, check=False)
        if done.returncode == pytest.ExitCode.USAGE_ERROR:
            raise SystemExit(done.stderr.strip())
        if done.returncode:
            raise SystemExit(f"pytest cannot collect the tests:\n{done.stdout[-4000:]}{done.stderr}")
        return json.loads(Path(file.name).read_text())
