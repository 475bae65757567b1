"""The part of the gate and the soak inside pytest. It does nothing unless the environment names a job."""

import json
import os
import time
from dataclasses import asdict, dataclass, field
from pathlib import Path

import pytest

from tests.support import targets
from tools.long.draws import draws_of, find_mistakes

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
    record: str
    until: float
    """After this time, no further test begins."""

    def note(self, test: str, *, passed: bool) -> None:
        with Path(self.record).open("a") as file:
            print(json.dumps([test, passed]), file=file)

    def results(self) -> dict[str, bool]:
        """By test that has begun, whether it passed."""
        file = Path(self.record)
        return dict(map(json.loads, file.read_text().splitlines())) if file.exists() else {}


@dataclass(eq=False)
class Session:
    """Runs a job's tests, and records each as soon as it ends."""

    job: Job
    reports: list[pytest.TestReport] = field(default_factory=list)

    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        items[:] = [item for item in items if item.nodeid in self.job.tests]

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self.reports.append(report)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item):
        self.reports = []
        self.job.note(item.nodeid, passed=False)  # it stays so if the test ends the process
        answer = yield
        passed = all(report.passed or targets.is_excused(report) for report in self.reports)
        self.job.note(item.nodeid, passed=passed)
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
        if mistakes := list(find_mistakes(session.items)):
            raise pytest.UsageError(*mistakes)
        # In this order, the real cluster need not boot again for a scenario that wants it as kubeadm made it.
        items = sorted(session.items, key=lambda item: not item.get_closest_marker("never_restored"))
        found = [
            {
                "id": item.nodeid,
                "target": targets.target_of(item),
                "marks": [mark.name for mark in item.iter_markers()],
                "every_series": targets.runs_on_every_series(item),
                "draws": [asdict(draw) for draw in draws_of(item)],
            }
            for item in items
        ]
        self.file.write_text(json.dumps(found))
