"""Whole runs on the lab whose output nobody reads: the outage is as long as ever, and Ctrl-C is heard."""

import json
import os
import signal
from pathlib import Path

import pytest

from runbook.base.waits import WAITS
from runbook.lab import Lab
from runbook.operate.replay import replay
from tests.lab.unread import Unread
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import BUMP
from tests.support.events import schema_violations

pytestmark = [pytest.mark.lab, pytest.mark.timeout(600)]


@pytest.fixture
def responder(lab: Lab, tmp_path: Path) -> LabDriver:
    return LabDriver(lab, tmp_path)


def ended_at(responder: LabDriver) -> bool:
    return any(line["event"] == "state" and line["to"] == "complete" for line in responder.lines())


CASES = {
    "json on a full pipe": (("--output", "json"), "pipe", ""),
    "lines on a full pipe": ((), "", "pipe"),
    "both pipes full": ((), "pipe", "pipe"),
    "both pipes full, json": (("--output", "json"), "pipe", "pipe"),
    "the live view on a stopped terminal": ((), "terminal", "terminal"),
}


@pytest.mark.parametrize("case", CASES)
def test_a_run_completes_though_nobody_reads(responder: LabDriver, case: str) -> None:
    more, stdout, stderr = CASES[case]
    responder.write_plan()
    revision = responder.take_snapshot()
    unread = Unread(responder, stdout, stderr)
    with unread.typed("run", responder.plan, "--yes", *more) as process:
        unread.came_to(process, lambda: ended_at(responder))
        assert process.wait(WAITS.last_words - 5) == 0, "not even its last words wait for a reader"
    history = replay(responder.lines())
    assert history.status == "complete"
    responder.assert_restored(revision + BUMP)
    responder.runbook("finish", "--yes")


@pytest.mark.parametrize("case", CASES)
def test_ctrl_c_is_heard_in_a_stalled_outage(responder: LabDriver, case: str) -> None:
    more, stdout, stderr = CASES[case]
    responder.write_plan()
    responder.take_snapshot()
    unread = Unread(responder, stdout, stderr)
    with unread.typed("run", responder.plan, "--yes", *more) as process:
        unread.came_to(process, lambda: replay(responder.lines()).in_outage)
        process.send_signal(signal.SIGINT)
        assert process.wait(WAITS.last_words - 5) == 130
    assert any(line.get("why") == "interrupted" for line in responder.lines())
    assert replay(responder.lines()).status == "halted"
    responder.runbook("rollback")
    responder.runbook("finish", "--yes")


def test_a_reader_that_comes_back_has_all_and_the_result_last(responder: LabDriver) -> None:
    responder.write_plan()
    responder.take_snapshot()
    unread = Unread(responder, "pipe")
    with unread.typed("run", responder.plan, "--yes", "--output", "json") as process:
        unread.came_to(process, lambda: replay(responder.lines()).in_outage)
        text = b""
        while piece := os.read(unread.ends["stdout"], 4096):
            text += piece
        assert process.wait(30) == 0
    events = [json.loads(line) for line in text.lstrip(b".").splitlines()]
    assert [e["seq"] for e in events if "seq" in e] == [line["seq"] for line in responder.lines()][1:]
    assert events[-1]["event"] == "result"
    assert not [fault for event in events for fault in schema_violations(event)]
    assert not [e for e in events if e.get("event") == "dropped"]
    responder.runbook("finish", "--yes")
