"""The part of `make test-long` inside pytest. It does nothing unless the environment names a job."""

from __future__ import annotations

import json
import os
import time
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from tests import targets
from tests.long import record

JOB, LISTING = "RUNBOOK_LONG_JOB", "RUNBOOK_LONG_LISTING"


def pytest_configure(config: pytest.Config) -> None:
    # The variables are removed, because some tests start pytest themselves.
    if file := os.environ.pop(JOB, ""):
        config.pluginmanager.register(Session(Job(**json.loads(Path(file).read_text()))))
    if file := os.environ.pop(LISTING, ""):
        config.pluginmanager.register(Listing(Path(file)))


@dataclass(frozen=True)
class Job:
    tests: list[str]
    variant: str
    code: str
    commit: str
    record: str
    until: float
    """After this time, no further test begins."""

    def note(self, test: str, *, passed: bool, seconds: float = 0.0) -> None:
        result = record.Result(test, self.variant, passed, self.code, self.commit, time.time(), round(seconds, 1))
        record.add(Path(self.record), result)


@dataclass(eq=False)
class Session:
    """Runs a job's tests, and records each as soon as it ends, so that an interruption loses only one."""

    job: Job
    reports: list[pytest.TestReport] = field(default_factory=list)

    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        items[:] = [item for item in items if item.nodeid in self.job.tests]

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self.reports.append(report)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item):
        self.reports = []
        answer = yield
        passed = all(report.passed or targets.is_excused(report) for report in self.reports)
        self.job.note(item.nodeid, passed=passed, seconds=sum(report.duration for report in self.reports))
        if not passed:
            item.session.shouldstop = "the next tests get a new session, because this one may have spoilt its lab"
        elif time.time() >= self.job.until:
            item.session.shouldstop = "the budget is spent"
        return answer


@dataclass(eq=False)
class Listing:
    """Writes the collected tests to a file."""

    file: Path

    def pytest_collection_finish(self, session: pytest.Session) -> None:
        found = [
            {"id": item.nodeid, "target": targets.target_of(item), "marks": [mark.name for mark in item.iter_markers()]}
            for item in session.items
        ]
        self.file.write_text(json.dumps(found))
