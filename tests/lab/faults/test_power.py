"""Power cuts: of one host, before, in and after the outage; of all hosts at once."""

from collections.abc import Callable
from pathlib import Path

import pytest

from runbook.engine.runs.journal import Line
from tests.lab.faults.rows import Row
from tests.support.journal_commands import begins, ends, reaches
from tests.support.waits import set_waits

pytestmark = [pytest.mark.timeout(1800), pytest.mark.gate("faults", most=1)]
PATIENCE = {"command": "30s", "stop": "60s", "quorum": "60s", "restore": "60s"}
"""A dead host is given up sooner than by default."""


def typed(row: Row) -> tuple[str | Path, ...]:
    row.write_plan(timeouts=PATIENCE)
    return "run", row.plan, "--yes"


def test_a_run_is_refused_if_a_host_is_off_from_the_start(row: Row) -> None:
    """One host has no power | before the run."""
    row.lab.crash("m2")
    done = row.runbook(*typed(row), code=3)
    assert "m2" in done.stderr
    assert row.status()["closed"]
    row.boot("m2")
    row.lab.wait_healthy(120)
    row.untouched()


POINTS: dict[str, Callable[[Line], bool]] = {
    "staging the snapshot": begins("StageSnapshot", "m2"),
    "stopping etcd": begins("StopEtcd", "m2"),
    "in the swap": begins("SwapData", "m2"),
    "etcd starts": begins("StartEtcd", "m2"),
    "API servers start": begins("StartApiServers", "m2"),
}


@pytest.mark.parametrize(
    "point", [pytest.param(p, marks=pytest.mark.sample) if p == "in the swap" else p for p in POINTS]
)
def test_a_run_resumes_after_one_host_loses_power(row: Row, point: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """The power of one host is cut | while preparing, in the swap, while etcd and the API servers start."""
    set_waits(monkeypatch, lost_host=20.0)
    done = row.during(typed(row), POINTS[point], lambda: row.lab.crash("m2"), code=4)
    assert "m2" in done.stderr
    assert "runbook resume" in done.stderr
    row.boot("m2")
    row.runbook("resume")
    row.restored()


def test_a_run_is_rolled_back_after_one_host_loses_power(row: Row) -> None:
    """The power of one host is cut, then rolled back | in the swap."""
    row.during(typed(row), begins("SwapData", "m2"), lambda: row.lab.crash("m2"), code=4)
    row.boot("m2")
    row.runbook("rollback")
    row.rolled_back()


def test_the_restored_data_survives_a_power_cut_after_the_run(row: Row) -> None:
    """The power of one host is cut | after the run."""
    row.runbook(*typed(row))
    row.lab.crash("m2")
    row.boot("m2")
    row.restored()


def test_a_run_resumes_after_all_hosts_lose_power(row: Row) -> None:
    """The power of all hosts is cut at once | in the swap."""
    names = [h.name for h in row.lab.nodes]

    def cut() -> None:
        for name in names:
            row.lab.crash(name)

    done = row.during(typed(row), ends("SwapData", "m1"), cut, code=4)
    for name in (*names, "runbook resume"):
        assert name in done.stderr
    row.boot(*names)
    row.runbook("resume")
    row.restored()


def test_a_run_resumes_after_all_hosts_and_the_engine_lose_power(row: Row) -> None:
    """The power of all hosts and of the responder is cut at once | when etcd has started."""
    row.kill_when(typed(row), reaches("StartEtcd", "DONE"))
    names = [h.name for h in row.lab.nodes]
    for name in names:
        row.lab.crash(name)
    row.boot(*names)
    row.runbook("resume")
    row.restored()
