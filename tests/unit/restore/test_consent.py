"""`runbook run` checks the hosts first, shows what would be lost, and only then asks."""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from runbook.base.errors import UsageError
from runbook.base.text import size
from runbook.model.check import CheckList
from runbook.model.finding import Finding, Severity
from runbook.model.trouble import Cause
from runbook.procedures.replay import replay_run
from runbook.runs.directory import all_runs
from runbook.view.preview import estimate
from runbook.view.preview.restore import DOUBTFUL
from tests.bench.cockpit import FULL
from tests.fake.desk import Desk
from tests.support.patching import everywhere

pytestmark = pytest.mark.slow

LOST = Finding("WhatIsLost", "", Severity.WARNS, "created 310 (pods 300, secrets 10)", "save the new objects first")


@pytest.fixture
def desk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Desk:
    return Desk(tmp_path, monkeypatch)


@pytest.fixture
def questions(desk: Desk) -> list[str]:
    """The questions that a person at a terminal is asked; each is declined."""
    asked: list[str] = []

    def declined(question: str) -> None:
        asked.append(question)
        raise UsageError("declined", reference="not-confirmed")

    def confirm(*_: Any, **__: Any) -> Any:
        return declined

    everywhere(desk.patch, "runbook.cli.run.confirm", confirm)
    return asked


def test_the_question_names_the_loss_the_warnings_and_the_way_back(desk: Desk, questions: list[str]) -> None:
    desk.findings["preflight"] = [LOST, Finding("Clock", "m2", Severity.WARNS, "its clock is 9 s behind")]
    desk.type("run", str(desk.plan_path), code=2)
    (question,) = questions
    for part in ("created 310", "save the new objects first", "m1 (10.0.1.10)", "its clock is 9 s behind", "rollback"):
        assert part in question
    assert not all_runs()


def loss(created: int | None, changed: int = 0) -> Finding:
    return replace(LOST, data={} if created is None else {"created": created, "changed": changed, "deleted": 0})


def under_the_lock(desk: Desk, first: Finding, *later: Finding, yes: int = 9) -> list[str]:
    """Each time that the hosts are locked, the checks find the next of ``later``. Returns the questions asked."""
    asked: list[str] = []
    found = [first, *later]

    def locked() -> bool:
        return any(replay_run(run).steps.get("LockHosts") == "DONE" for run in all_runs())

    def inspect(group: CheckList, *_: Any, **__: Any) -> list[Finding]:
        if group.name == "preflight" and locked() and len(found) > 1:
            del found[0]
        return found[:1] if group.name == "preflight" else []

    def answer(question: str) -> None:
        assert not locked()
        asked.append(question)
        if len(asked) > yes:
            raise UsageError("declined", reference="not-confirmed")

    everywhere(desk.patch, "runbook.engine.executor.inspect", inspect)
    everywhere(desk.patch, "runbook.restore.preflight.inspect", inspect)
    everywhere(desk.patch, "runbook.cli.run.confirm", lambda *_, **__: answer)
    return asked


@pytest.mark.parametrize(
    ("first", "later", "times"),
    [
        (loss(310), [replace(loss(310), saw="more revisions, by Leases")], 1),
        (loss(310), [loss(300)], 1),
        (loss(310), [loss(400), loss(500)], 2),
        (loss(310), [loss(300, 5)], 2),
        (loss(310), [loss(None)], 2),
        (loss(None), [loss(None)], 1),
        (loss(None), [loss(7)], 2),
    ],
)
def test_a_worse_loss_under_the_lock_asks_once_more(
    desk: Desk, first: Finding, later: list[Finding], times: int
) -> None:
    asked = under_the_lock(desk, first, *later)
    desk.type("run", str(desk.plan_path))
    assert len(asked) == times
    status = json.loads(desk.type("status", "--output", "json").out)
    assert (status["state"], status["lost"]["created"]) == ("complete", later[-1].data.get("created"))


@pytest.mark.parametrize(
    ("later", "output", "code"), [(loss(400), "text", 2), (loss(400), "json", 3), (FULL, "text", 3)]
)
def test_a_no_or_a_blocker_under_the_lock_undoes_the_run(desk: Desk, later: Finding, output: str, code: int) -> None:
    under_the_lock(desk, loss(310), later, yes=1)
    desk.type("run", str(desk.plan_path), "--output", output, code=code)
    (past,) = map(replay_run, all_runs())
    assert (past.refused, past.closed, past.steps["LockHosts"]) == (True, True, "UNDONE")
    assert not past.begun("SaveManifests")


def test_room_bytes_and_a_time_that_was_measured(desk: Desk, questions: list[str]) -> None:
    desk.findings["preflight"] = [
        Finding("SnapshotWhole", "", Severity.OK, "whole", data={"bytes": 800 << 20}),
        Finding("DiskSpace", "m1", Severity.OK, "12 GiB free"),
    ]
    desk.type("run", str(desk.plan_path), code=2)
    assert all(part in questions[0] for part in ("12 GiB free", size(800 << 20), estimate.UNKNOWN))
    run = desk.restore()
    earlier = estimate.measured(desk.plan)
    assert earlier
    assert (earlier.run, earlier.seconds_for(1600 << 20)) == (run.id, 2 * earlier.prepare_seconds)
    assert earlier.seconds_for(1 << 20) is None
    assert estimate.measured(replace(desk.plan, nodes=desk.plan.nodes[:1])) is None
    desk.type("run", str(desk.plan_path), code=2)
    said = estimate.words(earlier, 800 << 20)
    assert said in " ".join(questions[1].split())
    assert said in desk.type("preview", "--check", str(desk.plan_path)).out


def test_a_measured_rate_is_used_unless_an_earlier_run_is_similar() -> None:
    octets, rate = 800 << 20, 80 << 20
    assert "10 s" in estimate.words(None, octets, rate)
    earlier = estimate.Measured("earlier", octets, 9, 12)
    assert estimate.words(earlier, octets, rate) == estimate.words(earlier, octets)
    assert "40 s" in estimate.words(earlier, octets, rate // 4), "on a slow line, the earlier run says nothing"


def test_a_finding_that_blocks_comes_before_any_question(desk: Desk, questions: list[str]) -> None:
    desk.findings["preflight"] = [LOST, Finding("DiskSpace", "m3", Severity.BLOCKS, "1 MiB free", "free disk space")]
    typed = desk.type("run", str(desk.plan_path), code=3)
    assert not questions
    assert "m3: 1 MiB free" in typed.err
    assert "checks-failed" in typed.err
    assert len(typed.err.splitlines()) <= 8
    assert not all_runs()


@pytest.mark.parametrize(("silent", "offered"), [(["m3"], True), (["m2", "m3"], False)])
def test_a_dead_minority_may_be_left_out(desk: Desk, questions: list[str], silent: list[str], *, offered: bool) -> None:
    dead = Cause.UNREACHABLE
    desk.findings["preflight"] = [
        Finding("Reachable", n, Severity.BLOCKS, "no answer", "boot", code=dead) for n in silent
    ]
    typed = desk.type("run", str(desk.plan_path), code=3)
    assert not questions
    assert ("--without m3" in typed.err) is offered


def test_without_a_question_nothing_is_checked_twice(desk: Desk, questions: list[str]) -> None:
    desk.findings["preflight"] = [LOST]
    desk.type("run", str(desk.plan_path), "--yes")
    assert not questions
    assert len(all_runs()) == 1


@pytest.mark.parametrize("seconds", [1, 25])
def test_even_slow_checks_run_again_under_the_lock(desk: Desk, seconds: int) -> None:
    groups: list[str] = []

    def inspect(group: CheckList, *_: Any, **__: Any) -> list[Finding]:
        groups.append(group.name)
        desk.world.now += seconds
        return []

    everywhere(desk.patch, "runbook.engine.executor.inspect", inspect)
    everywhere(desk.patch, "runbook.restore.preflight.inspect", inspect)
    everywhere(desk.patch, "runbook.cli.run.confirm", lambda *_, **__: lambda _: None)
    desk.type("run", str(desk.plan_path))
    assert groups.count("preflight") == 3


def test_a_doubtful_way_back_is_not_promised(desk: Desk, questions: list[str]) -> None:
    for severity in (Severity.OK, Severity.WARNS):
        desk.findings["preflight"] = [Finding("WayBack", "m1", severity, "seen")]
        desk.type("run", str(desk.plan_path), code=2)
    assert [DOUBTFUL in question for question in questions] == [False, True]
