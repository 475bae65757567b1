"""The live view: the clock and the wait, a mark for each step and host, messages above; on any size of terminal.

``test_screens.py`` has whole screens.
"""

import io
import re
from dataclasses import replace

import pytest
from rich.console import Console

from runbook.base.errors import Halted
from runbook.hosts.traffic import UploadProgress
from runbook.operate.advice import run_commands
from runbook.operate.replay import replay
from runbook.operate.view.progress.activity import (
    describe_activity,
    describe_phase,
    describe_uploads,
    explain_interruption,
)
from runbook.operate.view.progress.listener import RunStart
from runbook.operate.view.progress.live import LiveView
from runbook.operate.view.progress.rows import Mark, StepRow
from runbook.operate.view.progress.table import FoldedSteps, fold_steps
from runbook.operate.view.progress.tracker import Tracker
from runbook.plan.plan import Plan, Worker
from runbook.plan.step import RunInputs, Target, format_for_journal
from runbook.restore.steps.outage import StartEtcd, StopEtcd
from tests.support.driver.fake import FakeDriver
from tests.support.fake.sessions import PROCEDURE, RUN, Simulation, plan
from tests.support.golden import golden
from tests.support.patching import everywhere


@pytest.fixture(autouse=True)
def _no_checks(monkeypatch: pytest.MonkeyPatch) -> None:
    everywhere(monkeypatch, "runbook.operate.consent.checking.inspect", lambda *_a, **_k: [])


def open_view(plan_: Plan, width: int = 120, height: int = 40) -> tuple[LiveView, Console, io.StringIO]:
    out = io.StringIO()
    console = Console(file=out, force_terminal=True, width=width, height=height, _environ={})
    live = LiveView(out, console)
    return live, console, out


def draw_with_colours(live: LiveView, console: Console) -> str:
    with console.capture() as capture:
        console.print(live.view())
    return capture.get()


def draw_plain_rows(live: LiveView, width: int = 120, height: int = 40) -> list[str]:
    console = Console(file=io.StringIO(), width=width, height=height, _environ={})
    with console.capture() as capture:
        console.print(live.view())
    return [line.rstrip() for line in capture.get().splitlines()]


def require_complete_run() -> Simulation:
    simulation = Simulation(plan(3))
    assert simulation.session("forward") == "complete"
    return simulation


def count_lines_until(simulation: Simulation, step: str, state: str) -> int:
    return next(i for i, one in enumerate(simulation.lines, 1) if one.get("step") == step and one.get("to") == state)


def test_finish_does_not_draw_the_steps_of_the_outage_again(tmp_path, monkeypatch) -> None:
    responder = FakeDriver(tmp_path, monkeypatch)
    run = responder.restore()
    responder.runbook("finish", "--yes")
    live, _, _ = open_view(responder.plan)
    live.start(RunStart(responder.plan, PROCEDURE, run.id, run.read_lines()))
    live.stop(None, replay(run.read_lines()))
    assert "Stop etcd" not in "".join(draw_plain_rows(live))


@pytest.mark.slow
def test_the_clock_is_first_then_steps_go_down_and_hosts_across() -> None:
    simulation = require_complete_run()
    until = count_lines_until(simulation, "StopEtcd", "ACTING")
    live, _, out = open_view(plan(3))
    live.start(RunStart(plan(3), PROCEDURE, RUN))
    try:
        for one in simulation.lines[: until + 1]:
            live(one)
        rows = draw_plain_rows(live)
    finally:
        live.stop(None, replay(simulation.lines))
    assert re.fullmatch(r"OUTAGE [\w. ]+ · waiting for m\d: .*", rows[0])
    assert rows[1].split() == [RUN, "m1", "m2", "m3", "time"]
    assert rows[2].split()[0] == "1"
    assert "✓" in rows[8]
    assert rows[9].count("▶") + rows[9].count("·") == 3
    assert "▶" in rows[9]
    assert rows[10].count("·") == 3
    assert "OUTAGE BEGINS" in out.getvalue()


@pytest.mark.slow
@pytest.mark.parametrize("width", [60, 80, 120, 200])
def test_the_reason_for_a_wait_is_never_cut(width: int) -> None:
    simulation = require_complete_run()
    until = count_lines_until(simulation, "StopEtcd", "ACTING")
    live, _, _ = open_view(plan(3), width)
    live.start(RunStart(plan(3), PROCEDURE, RUN))
    try:
        for one in simulation.lines[:until]:
            live(one)
        for node in plan(3).nodes:
            actions = StopEtcd().do(Target(plan(3), RunInputs(RUN), node))
            running = {"action": format_for_journal(actions[-1]), "key": f"StopEtcd.do.1.9.{len(actions) - 1}"}
            live({**simulation.lines[0], "event": "begin", "step": "StopEtcd", "host": node.name, **running})
        rows = draw_plain_rows(live, width)
    finally:
        live.stop(None, replay([]))
    assert max(map(len, rows)) <= width
    heading = next(i for i, row in enumerate(rows) if row.endswith("time"))
    said = " ".join(row.strip() for row in rows[:heading])
    assert live.tracker
    reason = live.tracker.waiting_for()
    assert reason.startswith("m1, m2, m3: etcd ")
    assert reason in said
    golden(reason)


@pytest.mark.slow
def test_the_last_drawing_stays_and_says_how_it_ended() -> None:
    simulation = require_complete_run()
    assert any(one.get("step") == "VerifyCluster" and one.get("to") == "DONE" for one in simulation.lines)
    live, _, out = open_view(plan(3))
    live.start(RunStart(plan(3), PROCEDURE, RUN))
    for one in simulation.lines:
        live(one)
    live.stop(Halted("x", reference="internal-error"), replay(simulation.lines))
    text = out.getvalue()
    assert re.search(r"ended: the run is complete, \D+ 4 ", text)
    assert text.rstrip().endswith("\x1b[?25h")  # the cursor is given back
    assert "✓" in text


def test_marks_have_colours_and_hosts_no_markup() -> None:
    nasty = replace(plan(1), workers=(Worker("[red]w[/red]"),))
    live, console, out = open_view(nasty)
    live.start(RunStart(nasty, PROCEDURE, "[bold]run"))
    try:
        base = {"seq": 1, "at": "2026-04-09T14:00:10.000000Z", "epoch": 1}
        live(
            {
                **base,
                "event": "step",
                "step": "SwapData",
                "from": "ACTING",
                "to": "FAILED",
                "trigger": "proceed",
                "saw": {"m1": "no: [blink]\x1b[2Jx[/blink]"},
            }
        )
        text = draw_with_colours(live, console)
        rows = draw_plain_rows(live)
    finally:
        live.stop(None, replay([]))
    assert "\x1b[1;31m✗" in text
    assert "\x1b[2J" not in out.getvalue()
    assert "[bold]run" in rows[1]
    assert "[red]w[/red]" in rows[1]
    assert "[blink]" in out.getvalue()


@pytest.mark.parametrize(
    "size",
    [
        pytest.param((40, 10), id="tiny"),
        pytest.param((60, 14), id="small"),
        pytest.param((80, 24), id="standard"),
        pytest.param((200, 60), id="large"),
    ],
)
def test_the_live_view_fits_the_terminal(size: tuple[int, int]) -> None:
    many = replace(plan(5), workers=tuple(Worker(f"worker-{i:02}.example.internal") for i in range(20)))
    live, _, _ = open_view(many, *size)
    live.start(RunStart(many, PROCEDURE, RUN))
    try:
        rows = draw_plain_rows(live, *size)
    finally:
        live.stop(None, replay([]))
    assert max(map(len, rows)) <= size[0]
    assert len(rows) <= size[1]
    assert any("·25" in row for row in rows)  # no room for a column a host: they are counted


def test_a_view_that_fails_stops_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    live, _, out = open_view(plan(1))
    live.start(RunStart(plan(1), PROCEDURE, RUN))
    everywhere(monkeypatch, "runbook.operate.view.progress.table.build_table", lambda *_: 1 / 0)
    live({"event": "step"})
    live.stop(None, replay([]))
    assert "(ZeroDivisionError)" in out.getvalue()
    golden(*set(re.findall(r"\(ZeroDivisionError\)[^\x1b\n]*", out.getvalue())))


def test_an_absent_host_has_done_nothing_until_it_is_back() -> None:
    simulation = Simulation(plan(3))
    assert simulation.session("forward", silent=["m3"], without=["m3"]) == "complete"
    board = Tracker(plan(3), PROCEDURE, simulation.lines)
    assert {row.marks["m3"] for row in board.rows.values() if "m3" in row.marks} == {Mark.ABSENT}
    assert board.rows["SwapData"].marks["m1"] is Mark.DONE
    absent = len(simulation.lines)
    assert simulation.session("forward") == "complete"
    said = set()
    for one in simulation.lines[absent:]:
        board.take(one)
        said.add(describe_phase(board))
    assert board.rows["SwapData"].marks == dict.fromkeys(("m1", "m2", "m3"), Mark.DONE)
    assert "m3 catches up" in said
    assert not {"complete", "halted"} & said


# Folding.


def build_rows(states: str) -> list[StepRow]:
    """Steps by their states' first letters: d(one), a(cting), p(ending), u(ndoing), U(NDONE)."""
    names = {"d": "DONE", "a": "ACTING", "p": "PENDING", "u": "UNDOING", "U": "UNDONE", "f": "FAILED"}
    return [StepRow(i, StopEtcd(), (), names[state]) for i, state in enumerate(states, start=1)]


@pytest.mark.parametrize(
    ("states", "room", "wanted"),
    [
        pytest.param("ddddappp", 8, "1 2 3 4 5 6 7 8", id="room for all"),
        pytest.param("ddddappp", 7, "1-2 3 4 5 6 7 8", id="one line too few"),
        pytest.param("ddddappp", 5, "1-4 5 6 7 8", id="all finished steps fold"),
        pytest.param("ddddappp", 4, "1-4 5 6 7-8", id="then later steps fold"),
        pytest.param("ddddappp", 3, "1-4 5 6-8", id="all other steps fold"),
        pytest.param("ddddappp", 1, "1-4 5 6-8", id="the current step keeps its line without room"),
        pytest.param("dddddddd", 3, "1-6 7 8", id="all steps are done"),
        pytest.param("dddfpppp", 4, "1-3 4 5 6-8", id="a failed step keeps its line"),
        pytest.param("ddddduUU", 6, "1-2 3 4 5 6 7-8", id="an undo folds the undone steps first"),
        pytest.param("ddddduUp", 4, "1-4 5 6 7-8", id="an undo folds undone and pending steps together"),
        pytest.param("apppppp", 3, "1 2 3-7", id="the first step is acting"),
    ],
)
def test_steps_that_are_over_are_folded_first(states: str, room: int, wanted: str) -> None:
    lines = fold_steps(build_rows(states), room)
    shown = [f"{x.rows[0].number}-{x.rows[-1].number}" if isinstance(x, FoldedSteps) else str(x.number) for x in lines]
    assert " ".join(shown) == wanted


def test_steps_that_never_started_are_folded_at_the_end() -> None:
    lines = fold_steps(build_rows("Upppp"), 20, over=True)
    assert [isinstance(one, FoldedSteps) for one in lines] == [False, True]
    assert len(fold_steps(build_rows("ddfpp"), 20, over=True)) == 4


# What the run does now.


def test_an_unreachable_host_is_named_and_nothing_else_is_waited_for(monkeypatch: pytest.MonkeyPatch) -> None:
    simulation = require_complete_run()
    until = count_lines_until(simulation, "StopEtcd", "ACTING")
    board = Tracker(plan(3), PROCEDURE, simulation.lines[:until])
    base = {"seq": 1, "epoch": 1, "at": "2026-04-09T14:00:10+00:00", "step": "StopEtcd", "host": "m3"}
    board.take({**base, "event": "begin", "key": "StopEtcd.do.1.9.1", "action": "x"})
    now = replay(board.lines).known_until
    silent = {"m1": 0.3, "m3": 22.0, "worker-400": 30.0}
    everywhere(monkeypatch, "runbook.hosts.traffic.silence_by_host", lambda: dict(silent))
    said = describe_activity(board, now)
    assert re.match(r"m3 .*\(22 s\).* 60 s", said)
    golden(said)
    silent["m3"] = 1.0
    assert describe_activity(board, now).startswith("waiting for m3: etcd")
    board.take({**base, "event": "lost", "said": "gone"})
    assert describe_activity(board, now).startswith("waiting for m3: etcd"), (
        "the connection knows better than the journal"
    )
    silent.clear()
    assert describe_activity(board, now).startswith(said.partition("(")[0])


def test_an_upload_tells_how_far_the_slowest_is() -> None:
    class Steady(UploadProgress):
        @property
        def rate(self) -> float:
            return 46.0 * 2**20

    files = {"m1": Steady(788 << 20, 600 << 20), "m2": Steady(788 << 20, 412 << 20)}
    assert describe_uploads(files) == "uploading 412 of 788 MiB (52 %), 46 MiB/s, 8 s left; slowest: m2"
    assert describe_uploads({"m2": UploadProgress(788 << 20, 0)}) == "uploading 0 of 788 MiB (0 %), to m2"
    assert describe_uploads({"m2": UploadProgress(788 << 20, 788 << 20)}) == "", "the host verifies the checksum"


@pytest.mark.slow
@pytest.mark.parametrize("step", ["StageSnapshot", "StopEtcd"])
def test_a_question_mark_shows_what_ctrl_c_would_do(step: str) -> None:
    simulation = require_complete_run()
    until = count_lines_until(simulation, step, "ACTING")
    effect = explain_interruption(replay(simulation.lines[:until]), RUN)[0]
    golden(effect)
    live, _, _ = open_view(plan(3))
    live.start(RunStart(plan(3), PROCEDURE, RUN))
    try:
        for one in simulation.lines[:until]:
            live(one)
        assert not any(effect in row for row in draw_plain_rows(live))
        live.pressed("?")
        rows = draw_plain_rows(live)
        live.pressed("?")
        assert not any(effect in row for row in draw_plain_rows(live))
    finally:
        live.stop(None, replay([]))
    halted = {**simulation.lines[0], "event": "state", "to": "halted", "why": "interrupted"}
    halted["from"] = "preparing" if step == "StageSnapshot" else "outage"
    after = replay([*simulation.lines[:until], halted])
    assert any(effect in row for row in rows)
    assert any(run_commands.advice_for_run(after, RUN)[0].command in row for row in rows)
    assert len(explain_interruption(replay(simulation.lines[:until]), RUN)) >= 3


def test_an_undo_is_called_by_its_own_name() -> None:
    simulation = Simulation(plan(3))
    simulation.until("StartEtcd")
    before = len(simulation.lines)
    assert simulation.session("backward") == "rolled-back"
    board = Tracker(plan(3), PROCEDURE, simulation.lines[:before])
    titles, phases = set(), set()
    for one in simulation.lines[before:]:
        board.take(one)
        phases.add(describe_phase(board))
        if row := board.current():
            titles.add(row.title)
            assert StartEtcd().name() not in (row.title, row.work)
    assert f"undo: {StartEtcd.undo_short}" in titles
    assert phases <= {"resuming", "rolling back", "ending", "restoring"}


@pytest.mark.slow
def test_a_rollback_that_only_prepares_is_no_outage() -> None:
    simulation = Simulation(plan(3))
    simulation.session("forward")
    before = len(simulation.lines)
    assert simulation.session("backward") == "rolled-back"
    live, _, _ = open_view(plan(3))
    live.start(RunStart(plan(3), PROCEDURE, RUN, simulation.lines[:before]))
    first = []
    try:
        for one in simulation.lines[before:]:
            if one.get("step") == "StopApiServers":
                break
            live(one)
            first.append(draw_plain_rows(live)[0])
    finally:
        live.stop(None, replay([]))
    assert len(first) > 10
    assert not [line for line in first if line.startswith("OUTAGE")]
    assert first[-1].startswith("rolling back")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("state", "command", "wanted"),
    [
        pytest.param("halted", "resume", "resuming", id="resume after a halt"),
        pytest.param("halted", "rollback", "rolling back", id="rollback after a halt"),
        pytest.param("unverified", "resume", "resuming", id="resume of an unverified run"),
        pytest.param("stuck", "rollback", "rolling back", id="rollback of a stuck run"),
        pytest.param("preparing", "run", "preparing", id="a new run"),
    ],
)
def test_the_state_before_a_command_is_not_shown_while_it_works(state: str, command: str, wanted: str) -> None:
    base = {"seq": 1, "epoch": 1, "at": "2026-04-09T14:00:10+00:00"}
    earlier_lines = [{**base, "event": "state", "from": "outage", "to": state}]
    live, _, _ = open_view(plan(3))
    live.start(RunStart(plan(3), PROCEDURE, RUN, earlier_lines))
    try:
        live({**base, "event": "engine", "command": command})
        assert draw_plain_rows(live)[0].startswith(f"{wanted}, ")
    finally:
        live.stop(None, replay([]))
