"""What is told while a run goes on: readable, true to the journal, and never a reason for the run to stop."""

import io
import json
import re
import threading
from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from runbook.base.errors import Halted
from runbook.cli.output import make_listener
from runbook.control_plane.supervisors.static_pods import scripts as pod_scripts
from runbook.engine.runs.entries import HostCommand
from runbook.engine.runs.journal import Line
from runbook.operate.advice import explanation
from runbook.operate.replay import replay
from runbook.operate.view.progress import json_lines
from runbook.operate.view.progress import listener as progress
from runbook.operate.view.progress import plain as plain_lines
from runbook.operate.view.progress.listener import RunStart
from runbook.operate.view.progress.rows import Mark
from runbook.operate.view.progress.tracker import Tracker, _describe_failed_command
from runbook.plan.check import CheckStep
from runbook.plan.plan import Verify, Worker
from runbook.plan.reason import PREPARING_FAILED
from runbook.plan.step import Command, Result, RunInputs, Target, format_for_journal
from runbook.restore.steps.outage import StartControllers, StartEtcd, StopApiServers
from runbook.restore.steps.prepare import SnapshotKeptData
from runbook.restore.steps.verify import RestartWorkerKubelets
from tests.support.fake.hosts import FakeHosts, FaultInjector
from tests.support.fake.sessions import PROCEDURE, RUN, Simulation, plan
from tests.support.fake.tty import FakeTty
from tests.support.golden import golden
from tests.support.patching import everywhere
from tests.support.steady import lines_with, steady_golden, without_clocks

pytestmark = pytest.mark.slow

HOSTILE = "\x1b[2J\x1b]0;owned\x07 [red]x[/red]\r\n| `rm` | \u202etxt"


@pytest.fixture(autouse=True)
def _no_checks(monkeypatch: pytest.MonkeyPatch) -> None:
    everywhere(monkeypatch, "runbook.operate.consent.checking.inspect", lambda *_a, **_k: [])


def halted_life() -> Simulation:
    """A run in which a host fell silent in the outage, while it acted."""
    for at in range(150, 2000, 10):
        simulation = Simulation(plan(3))
        halted = (
            simulation.session("forward", FaultInjector(at, "silent")).startswith("Halted")
            and replay(simulation.lines).in_outage
        )
        if halted and any(line.get("to") == "UNKNOWN" for line in simulation.lines):
            return simulation
    raise AssertionError("no run was halted in its outage")


def plain(
    lines: Sequence[Line], earlier_lines: Sequence[Line] = (), error: Halted | None = None, nodes: int = 3
) -> str:
    out = io.StringIO()
    view = plain_lines.PlainView(out, patience=0)
    view.start(RunStart(plan(nodes), PROCEDURE, RUN, earlier_lines))
    for line in lines:
        view(line)
    view.stop(error, replay([*earlier_lines, *lines]))
    return out.getvalue()


def step(to: str, saw: dict[str, str] | None = None, **more: Any) -> Line:
    base = {"seq": 1, "at": "2026-04-09T14:00:10.000000Z", "epoch": 1, "event": "step", "step": "SwapData"}
    return {**base, "from": "PENDING", "to": to, "trigger": "proceed", "saw": saw or {}, **more}


def line(event: str, second: int = 0, **more: Any) -> Line:
    return {"seq": 1, "at": f"2026-04-09T14:00:{second:02}.000000Z", "epoch": 1, "event": event, **more}


# Plain.


def test_an_undisturbed_run_reads_from_top_to_bottom() -> None:
    simulation = Simulation(plan(3))
    assert simulation.session("forward") == "complete"
    text = plain(simulation.lines)
    at = 0
    for number, one in enumerate(PROCEDURE.steps, start=1):
        at = text.index(f"[{number:2}/{len(PROCEDURE.steps)}]", at)
        assert one.name() in text
    assert re.search(r"\[API down [\d:]+\] ▼▼▼ OUTAGE BEGINS", text)
    assert text.index("OUTAGE BEGINS") < text.index("OUTAGE ENDS") < text.index("[12/15]")
    assert "ended: complete " in text
    assert all(entry.startswith("+") for entry in text.splitlines())
    assert "FAILED" not in text
    assert len(text.splitlines()) < 50


def test_a_halted_run_names_the_host_and_says_so() -> None:
    simulation = halted_life()
    history = replay(simulation.lines)
    text = plain(simulation.lines, error=Halted("halted: m2 is silent", reference="internal-error"))
    steady_golden(lines_with(text, "UNKNOWN").partition("UNKNOWN")[2], text.splitlines()[-1])
    assert "UNKNOWN" in text
    assert "the connection was lost" in text
    assert re.search(rf"ended: {history.status} \D+ 4 ", text)
    assert "m2 is silent" not in text  # the caller prints the error


def test_a_resume_marks_repeated_steps_and_continues_the_outage() -> None:
    simulation = halted_life()
    before = len(simulation.lines)
    assert simulation.session("forward") == "complete"
    text = plain(simulation.lines[before:], earlier_lines=simulation.lines[:before])
    assert "retrying: " in text
    assert "OUTAGE BEGINS" not in text
    assert "OUTAGE ENDS" in text
    assert "[API down" in text


def test_a_rollback_is_told_backwards() -> None:
    simulation = Simulation(plan(3))
    simulation.until("StartEtcd")
    before = len(simulation.lines)
    assert simulation.session("backward") == "rolled-back"
    text = plain(simulation.lines[before:], earlier_lines=simulation.lines[:before])
    assert (
        text.index(f"[10/15] undo: {StartEtcd.undo_short}")
        < text.index("[ 9/15] undo: ")
        < text.index("[ 7/15] undo: ")
    )
    assert not [one for one in PROCEDURE.steps if not one.undo_short and f"({one.name()})" in text]


def test_a_rollback_that_restores_is_told_with_steps_of_its_own() -> None:
    simulation = Simulation(plan(3))
    simulation.session("forward")
    before = len(simulation.lines)
    view = io.StringIO()
    shown = plain_lines.PlainView(view, patience=0.0)
    shown.start(RunStart(simulation.plan, PROCEDURE, RUN, simulation.lines[:before]))
    assert simulation.session("backward") == "rolled-back"
    for said in simulation.lines[before:]:
        shown(said)
    shown.stop(None, replay(simulation.lines))
    text = view.getvalue()
    assert f"[ 3/15] {SnapshotKeptData().name()}" in text
    assert "OUTAGE BEGINS AGAIN" in text
    steady_golden(lines_with(text, "OUTAGE"))


def test_failures_findings_and_late_hosts_are_told() -> None:
    found: dict[str, Any] = {"check": "Disk", "severity": "warns", "host": "m2", "saw": "8% free", "do": "make room"}
    lines = [
        line("engine", command="run", holder="ops@laptop"),
        line("finding", step="CheckEverything", **found),
        step("ACTING", {"m1": "yes", "m2": "ready", "m3": "ready"}, at="2026-04-09T14:00:00.000000Z"),
        line("begin", 1, step="SwapData", host="m2", key="k.0", action="sh -c (script) runbook /x"),
        line("begin", 1, step="SwapData", host="m3", key="k.0", action="sh -c (script) runbook /x"),
        line("end", 2, step="SwapData", host="m2", key="k.0", code=0),
        line("end", 30, step="SwapData", host="m3", key="k.0", code=0),
        step("DONE", {"m1": "yes", "m2": "yes", "m3": "yes"}, at="2026-04-09T14:00:31.000000Z"),
        step("FAILED", {"m1": "yes", "m2": "no: it is full", "m3": "unknown: no answer"}),
        line("begin", 1, step="SwapData", host="m2", key="k.1", action="mv a b"),
        line("end", 2, step="SwapData", host="m2", key="k.1", code=1, said="No space left"),
        line("begin", 1, step="SwapData", host="m3", key="k.1", action="mv a b"),
        line("end", 2, step="SwapData", host="m3", key="k.1", code=None),
        line("consent", text="--discard-writes"),
        line("something-new", colour="green"),
        line("closed"),
    ]
    text = plain(lines)
    assert explanation.CLOSED in text
    golden(*without_clocks(text).splitlines()[1:-1])


def test_a_long_silence_is_broken_by_what_is_waited_for() -> None:
    out = io.StringIO()
    view = plain_lines.PlainView(out, patience=15)
    view.start(RunStart(plan(3), PROCEDURE, RUN))
    try:
        began = datetime.now(UTC)
        view(step("ACTING", at=began.isoformat()))
        view(line("begin", step="SwapData", host="m2", key="k.0", action="sh -c (script) runbook"))
        said = len(out.getvalue())
        view.tick(began + timedelta(seconds=10))
        assert len(out.getvalue()) == said
        view.tick(began + timedelta(seconds=42))
        assert re.search(r"\[ 9/15\] … 42 s, .* m2: ", out.getvalue())
        view(line("end", step="SwapData", host="m2", key="k.0", code=0))
        view.tick(began + timedelta(seconds=60))
        golden(without_clocks(out.getvalue()[said:]))
    finally:
        view.stop(None, replay([]))


def ended(view: plain_lines.PlainView, out: io.StringIO, began: datetime, seconds: int) -> str:
    """What is said after so many seconds of silence."""
    before = len(out.getvalue())
    view.tick(began + timedelta(seconds=seconds))
    return out.getvalue()[before:]


def test_a_wait_says_what_is_lacking() -> None:
    """Not the whole list of what is to be shown, but what the hosts were last seen to lack."""
    out = io.StringIO()
    view = plain_lines.PlainView(out, patience=15)
    inputs = RunInputs(RUN)
    view.start(RunStart(plan(3), PROCEDURE, RUN, inputs=inputs))
    try:
        began = datetime.now(UTC)
        view(step("ACTING", step="StartEtcd", at=began.isoformat()))
        targets = [Target(plan(3), inputs, node) for node in plan(3).nodes]
        ss = next(q for q in StartEtcd().done(targets[0]).questions if q.claim == "port 2379 open")
        view.answered("m1", ss.command, Result(0, "LISTEN 0 4096 *:2379 *:*"))
        view.answered("m2", ss.command, Result(0, ""))
        view.answered("m3", ss.command, Result(None, err="no answer within 10s; check it"))
        view.answered("m9", ss.command, Result(0, ""))
        said = ended(view, out, began, 42)
        assert re.search(r"42 s, .* m2: .* 2379; .* m3\n", said)
        view.answered("m2", ss.command, Result(0, "LISTEN 0 4096 *:2379 *:*"))
        view.answered("m3", ss.command, Result(0, ""))
        golden(without_clocks(said + ended(view, out, began, 84)))
        view(step("DONE", step="StartEtcd"))
        assert ended(view, out, began, 126) == ""
    finally:
        view.stop(None, replay([]))


def test_a_stop_says_why_it_waits() -> None:
    """On a dead cluster it takes minutes, and the script's own words tell a responder nothing."""
    out = io.StringIO()
    view = plain_lines.PlainView(out, patience=15)
    view.start(RunStart(plan(3), PROCEDURE, RUN))
    try:
        began = datetime.now(UTC)
        view(step("ACTING", step="StopApiServers", at=began.isoformat()))
        for node in plan(3).nodes:
            action = format_for_journal(StopApiServers().do(Target(plan(3), RunInputs(RUN), node))[-1])
            view(line("begin", step="StopApiServers", host=node.name, key="StopApiServers.do.1.9.1", action=action))
        gone = StopApiServers().do(Target(plan(3), RunInputs(RUN), node))[-1].waits_for
        said = ended(view, out, began, 42)
        assert f" m1, m2, m3: {gone}" in said
        view(line("end", step="StopApiServers", host="m1", key="k.0", code=0))
        golden(without_clocks(said + ended(view, out, began, 84)))
    finally:
        view.stop(None, replay([]))


def test_a_host_that_stops_answering_is_named_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    silence = {"m1": 0.2, "m3": 3.0}
    everywhere(monkeypatch, "runbook.hosts.traffic.silence_by_host", lambda: dict(silence))
    out = io.StringIO()
    view = plain_lines.PlainView(out, patience=0)
    view.start(RunStart(plan(3), PROCEDURE, RUN))
    view(step("ACTING"))
    view(line("begin", step="SwapData", host="m3", key="k.0", action="x"))
    for _ in range(3):
        view.report_connections(datetime.now(UTC))
    said = out.getvalue()
    assert said.count("? m3 ") == 1
    silence.pop("m3")  # nobody waits for it any more
    view.report_connections(datetime.now(UTC))
    assert out.getvalue() == said
    silence["m3"] = 3.0
    view.report_connections(datetime.now(UTC))
    silence["m3"] = 0.1
    view.report_connections(datetime.now(UTC))
    golden(lines_with(without_clocks(out.getvalue()), "  ? m3 ", "  m3: "))
    view.stop(None, replay([]))


def test_every_stop_of_the_procedure_says_what_it_waits_for() -> None:
    found = 0
    for one in PROCEDURE.steps:
        for node in plan(1).nodes:
            target = Target(plan(1), RunInputs(RUN), node)
            undo = one.undo(target)
            for action in (*one.do(target), *undo):
                stops = isinstance(action, Command) and pod_scripts.STOP in action.argv
                assert bool(isinstance(action, Command) and action.waits_for) is stops, format_for_journal(action)
                found += stops
    assert found >= 6


def test_a_wait_to_begin_says_what_is_lacking() -> None:
    out = io.StringIO()
    view = plain_lines.PlainView(out, patience=15)
    inputs, whole = RunInputs(RUN), replace(plan(3), verify=Verify(secrets=("default/known",)))
    view.start(RunStart(whole, PROCEDURE, RUN, inputs=inputs))
    try:
        view({**line("state", to="outage", why=""), "from": "preparing"})
        for one in PROCEDURE.steps[:11]:
            view(step("DONE", step=one.id()))
        ready = StartControllers().ready(Target(whole, inputs, whole.nodes[0]))
        view.answered("m1", ready.questions[-1].command, Result(1, err="NotFound"))
        said = ended(view, out, datetime.now(UTC), 42)
        assert "m1: NotFound" in said
        golden(without_clocks(said))
    finally:
        view.stop(None, replay([]))


def test_the_answers_of_hosts_are_passed_on_to_the_views() -> None:
    heard: list[tuple[str, str]] = []
    simulation = Simulation(plan(1))
    hosts = FakeHosts(
        simulation.world,
        [Target(simulation.plan, RunInputs(RUN), node) for node in simulation.plan.nodes],
        1,
        FaultInjector(),
    )
    watched = progress.WatchedHosts(hosts, lambda host, command, result: heard.append((host, str(command.argv[0]))))
    assert watched.ask({"m1": [Command(("ss", "-Hltn"), changes=False)]})["m1"][0].ok
    assert heard == [("m1", "ss")]
    assert watched.wait_idle_and_claim(["m1"], 1)["m1"].code == 95
    watched.close()


def test_the_error_of_a_command_is_not_repeated_when_its_step_fails() -> None:
    lines = [
        step("ACTING"),
        line("begin", 1, step="SwapData", host="m2", key="k.1", action="mv a b"),
        line("end", 2, step="SwapData", host="m2", key="k.1", code=1, said="No space left"),
        step("FAILED", {"m1": "yes", "m2": "no: not in place; No space left", "m3": "no: not in place"}),
    ]
    text = plain(lines)
    assert text.count("No space left") == 1
    assert "✗ m2, m3: not in place" in text


def test_equal_findings_are_one_line_and_a_refusal_is_called_so() -> None:
    found: dict[str, Any] = {"check": "Swap", "saw": "swap is on", "do": "swapoff -a"}
    lines = [
        *(line("finding", step="CheckEverything", host=h, severity="warns", **found) for h in ("m1", "m2", "m3")),
        line("finding", step="CheckEverything", host="", check="SnapshotContent", severity="ok", saw="9 keys", do=""),
        step("FAILED", {"m1": "no: full"}, step="CheckEverything"),
        {**line("state", to="rolling-back", why="Check everything, …", reason=PREPARING_FAILED), "from": "preparing"},
        {**line("state", to="rolled-back", why=""), "from": "rolling-back"},
    ]
    text = plain(lines)
    assert text.count("swap is on") == 1
    assert "✓ 9 keys" in text
    assert "! m1, m2, m3: swap is on → swapoff -a" in text
    steady_golden(text.splitlines()[-1])
    assert "rolling-back" not in text, "only checks ran"
    assert len(text.splitlines()) == 5


def test_a_rollback_does_not_claim_that_the_old_api_servers_are_ready() -> None:
    simulation = Simulation(plan(3))
    simulation.until("StartEtcd")
    before = len(simulation.lines)
    simulation.session("backward")
    text = plain(simulation.lines[before:], earlier_lines=simulation.lines[:before])
    assert "OUTAGE ENDS" in text
    assert "THIS RUN'S OUTAGE ENDS" in text
    steady_golden(lines_with(text, "OUTAGE"))
    assert RestartWorkerKubelets().name() not in text, "there are no workers, so there is nothing to take back"


def test_the_plain_view_prints_a_waiting_line_without_a_new_event() -> None:
    out = io.StringIO()
    view = plain_lines.PlainView(out, patience=0.05)
    view.start(RunStart(plan(1), PROCEDURE, RUN))
    view(step("ACTING", at=datetime.now(UTC).isoformat()))
    told = threading.Event()
    for _ in range(100):
        if "[ 9/15] … " in out.getvalue():
            break
        told.wait(0.05)
    view.stop(None, replay([]))
    assert "[ 9/15] … " in out.getvalue()


def test_what_a_host_says_cannot_steer_the_terminal() -> None:
    lines = [
        line("finding", check=HOSTILE, severity="blocks", host=HOSTILE, saw=HOSTILE, do=HOSTILE),
        step("FAILED", {"m1": f"no: {HOSTILE}"}),
        line("end", step="SwapData", host="m1", key="k", code=1, said=HOSTILE),
        {**line("state", to="halted", why=HOSTILE), "from": "outage"},
        line("odd", text=HOSTILE),
    ]
    text = plain(lines)
    assert all(c.isprintable() or c == "\n" for c in text)
    assert len(text.splitlines()) == len(lines) + 2, "the error that follows has the blocking finding"


class Broken(io.StringIO):
    def write(self, _text: str) -> int:
        raise BrokenPipeError


@pytest.mark.parametrize("output", ["text", "json"])
def test_a_view_that_cannot_be_written_stops_nothing(output: str) -> None:
    view = make_listener(output, Broken(), Broken())
    view.start(RunStart(plan(1), PROCEDURE, RUN))
    view(step("ACTING"))
    view.stop(None, replay([]))


@given(st.lists(st.dictionaries(st.sampled_from(["event", "step", "host", "saw", "code", "to"]), st.integers())))
def test_lines_of_another_program_stop_nothing(strange: list[dict[str, Any]]) -> None:
    out = io.StringIO()
    for view in (plain_lines.PlainView(out, patience=0), json_lines.JsonView(out)):
        view.start(RunStart(plan(1), PROCEDURE, RUN))
        for one in strange:
            view(one)
        view.stop(None, replay([]))


# The board.


def test_what_a_host_that_came_back_is_given_is_told_of_it_alone() -> None:
    lines = [
        line("absent", hosts=["m3"]),
        step("ACTING", joining="m3"),
        step("DONE", {"m3": "yes"}, joining="m3"),
        step("SKIPPED", {"m3": "yes"}, joining="m3") | {"step": "SaveManifests"},
        step("UNDOING", joining="m3"),
        step("UNDONE", joining="m3"),
    ]
    told = lines_with(plain(lines), "/15]").splitlines()
    assert ["m3" in said for said in told] == [True] * 5
    steady_golden(*told)


def test_marks_follow_the_journal() -> None:
    board = Tracker(replace(plan(3), workers=(Worker("w1"),)), PROCEDURE)
    row = board.rows["SwapData"]
    assert set(row.marks) == {"m1", "m2", "m3"}
    assert set(board.rows["RestartWorkerKubelets"].marks) == {"w1"}
    assert set(board.rows["CheckEverything"].marks) == {"m1", "m2", "m3", "w1"}

    def marks() -> str:
        return "".join(row.marks.values())

    assert marks() == "···"
    board.take(step("ACTING", {"m1": "yes", "m2": "ready", "m3": "ready"}))
    assert marks() == "✓··"
    board.take(line("begin", step="SwapData", host="m2", key="k"))
    assert marks() == "✓▶·"
    board.take(line("begin", step="SwapData", host="m3", key="k"))
    board.take(line("end", step="SwapData", host="m3", key="k", code=None))
    assert marks() == "✓▶?"
    board.take(line("end", step="SwapData", host="m2", key="k", code=3))
    assert marks() == "✓✗?"
    board.take(step("FAILED", {"m1": "yes", "m2": "no: full", "m3": "unknown: x"}))
    assert marks() == "✓✗?"
    board.take(step("UNDOING"))
    board.take(line("begin", step="SwapData", host="m1", key="k"))
    assert marks() == "▶✗?"
    board.take(step("UNDONE", {"m1": "yes", "m2": "yes", "m3": "yes"}))
    assert marks() == "↶↶↶"


def test_the_first_checks_wait_for_a_snapshot_that_comes_over(monkeypatch: pytest.MonkeyPatch) -> None:
    everywhere(
        monkeypatch,
        "runbook.snapshots.stores.copying.progress.describe_current",
        lambda: "the snapshot on m1: 120 of 500 MiB",
    )
    out = io.StringIO()
    view = plain_lines.PlainView(out, patience=15)
    view.start(RunStart(plan(3), PROCEDURE, RUN))
    try:
        began = datetime.now(UTC)
        view(step("ACTING", step=PROCEDURE.steps[0].id(), at=began.isoformat()))
        view.tick(began + timedelta(seconds=20))
        assert re.search(r"\[ 1/15\] … 20 s, the snapshot on m1: 120 of 500 MiB\n", out.getvalue())
        view(step("DONE", step=PROCEDURE.steps[0].id(), at=began.isoformat()))
        view(step("ACTING", at=began.isoformat()))
        everywhere(monkeypatch, "runbook.snapshots.stores.copying.progress.describe_current", lambda: "")
        view.tick(began + timedelta(seconds=60))
        assert out.getvalue().count("the snapshot on m1") == 1, "the copy has ended"
    finally:
        view.stop(None, replay([]))


def test_the_lock_that_is_released_at_the_end_leaves_its_mark_alone() -> None:
    simulation = Simulation(plan(3))
    simulation.session("forward")
    board = Tracker(plan(3), PROCEDURE, simulation.lines)
    assert all(mark is Mark.DONE for row in board.rows.values() for mark in row.marks.values())
    assert not board.running_commands
    assert board.current() is None
    assert board.waiting_for() == ""


@pytest.mark.parametrize("kind", ["engine", "power", "silent"])
def test_any_journal_can_be_followed(kind: str) -> None:
    for at in range(5, 900, 97):
        simulation = Simulation(plan(3))
        simulation.session("forward", FaultInjector(at, kind))
        if simulation.state not in ("complete", "rolled-back"):
            simulation.session("backward")
        board = Tracker(plan(3), PROCEDURE)
        for one in simulation.lines:
            for sentence in board.take(one):
                assert sentence.isprintable()
        assert board.history == replay(simulation.lines)


# JSON.


def test_json_output_has_one_line_for_each_event_and_then_a_result() -> None:
    simulation = halted_life()
    out = io.StringIO()
    view = make_listener("json", io.StringIO(), out)
    view.start(RunStart(plan(3), PROCEDURE, RUN))
    for one in simulation.lines:
        view(one)
    view.stop(
        Halted("it halted", reference="internal-error", facts="a", meaning="b", next=("c", "d")),
        replay(simulation.lines),
    )
    heading, *events = [json.loads(entry) for entry in out.getvalue().splitlines()]
    assert (heading["event"], heading["format"]) == ("format", "runbook/events/v1")
    assert all(e["message"] for e in events)
    assert [e["event"] for e in events] == ["start", *(one["event"] for one in simulation.lines), "result"]
    assert all({"at", "event", "run"} <= set(e) and "prev" not in e for e in events)
    assert {"step", "host"} <= set(next(e for e in events if e["event"] == "begin"))
    result = events[-1]
    assert result["state"] == "halted"
    assert result["exit_code"] == 4
    assert result["outage_seconds"] > 0
    assert (result["error"], result["true"], result["means"], result["next"]) == ("it halted", "a", "b", ["c", "d"])


def test_the_json_result_of_a_complete_run_has_exit_code_0() -> None:
    simulation = Simulation(plan(1))
    simulation.session("forward")
    out = io.StringIO()
    view = json_lines.JsonView(out)
    view.start(RunStart(plan(1), PROCEDURE, RUN))
    view.stop(None, replay(simulation.lines))
    result = json.loads(out.getvalue().splitlines()[-1])
    assert (result["state"], result["exit_code"], result["error"]) == ("complete", 0, None)


# Which one.


def test_the_live_view_is_for_terminals_that_want_it(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TERM", "xterm-256color")
    monkeypatch.delenv("NO_COLOR", raising=False)

    def kind(output: str, err: io.StringIO) -> str:
        return type(make_listener(output, err, io.StringIO())).__name__

    assert kind("text", FakeTty()) == "LiveView"
    assert kind("text", io.StringIO()) == "PlainView"
    assert kind("json", FakeTty()) == "JsonView"
    monkeypatch.setenv("NO_COLOR", "1")
    assert kind("text", FakeTty()) == "PlainView"
    monkeypatch.delenv("NO_COLOR")
    monkeypatch.setenv("TERM", "dumb")
    assert kind("text", FakeTty()) == "PlainView"


def test_what_this_machine_no_longer_knows_it_does_not_tell() -> None:
    """Another machine took the run over: whether the control plane is down now, and since when, is known there."""
    simulation = Simulation(plan(3))
    simulation.session("forward", FaultInjector(500))
    assert replay(simulation.lines).in_outage
    for one in simulation.lines:
        one["at"] = "2026-04-09T14:00:00.000000Z"
    for refused in (
        line("superseded", 9, adopt="runbook adopt", said="a newer engine"),
        line("closed", 9, elsewhere=True),
    ):
        out = io.StringIO()
        view = plain_lines.PlainView(out, patience=0)
        view.start(RunStart(simulation.plan, PROCEDURE, RUN, simulation.lines))
        view(refused)
        view.stop(Halted("refused", reference="internal-error"), replay([*simulation.lines, refused]))
        assert "[API down" not in out.getvalue(), "before it is refused nobody knows better either"
        ended = out.getvalue().splitlines()[-1]
        assert " 9 s, " in ended
        steady_golden(ended)


def test_the_head_does_not_date_a_run_by_a_later_command() -> None:
    simulation = halted_life()
    steady_golden(plain([]).splitlines()[0], plain([], earlier_lines=simulation.lines).splitlines()[0])


def test_without_a_plan_only_real_undos_are_reported() -> None:
    """A report may have no plan, so the steps have no hosts there."""
    board = Tracker(None, PROCEDURE)
    assert board.take(step("UNDOING", step="CheckEverything")) == []
    assert board.take(step("UNDOING", step="StartEtcd")) == [
        f"[10/15] undo: {StartEtcd.undo_short} ({StartEtcd().name()})"
    ]


def test_a_refused_run_prints_each_warning_on_its_own_line() -> None:
    texts = ("swap is on", "the clock is wrong")
    found: dict[str, Any] = {"step": "CheckEverything", "host": "m1", "severity": "warns", "check": "Swap", "do": ""}
    lines = [
        line("engine", command="run"),
        *(line("finding", saw=text, **found) for text in texts),
        step("FAILED", {"m1": "no: full"}, step="CheckEverything"),
        {**line("state", to="rolling-back", why="Check everything, …", reason=PREPARING_FAILED), "from": "preparing"},
        {**line("state", to="rolled-back", why=""), "from": "rolling-back"},
    ]
    printed = plain(lines, error=Halted("refused", reference="internal-error")).splitlines()[1:]
    assert sorted(row.partition("m1: ")[2] for row in printed) == sorted(texts)


@pytest.mark.parametrize("to", ["DONE", "UNKNOWN"])
def test_the_first_checks_are_shown_unless_they_refuse(to: str) -> None:
    found = line("finding", step="CheckEverything", host="m1", severity="warns", check="Swap", saw="swap is on", do="")
    assert "swap is on" in plain([line("engine", command="run"), found, step(to, step="CheckEverything")])


@pytest.mark.parametrize("one", PROCEDURE.steps, ids=lambda one: one.id())
def test_in_a_pipe_every_wait_is_one_short_line_that_names_its_reason(one: Any) -> None:
    """For the step's conditions, and for each of its commands. The hosts have long names."""
    nodes = tuple(
        replace(node, name=f"ip-10-0-1-{n}.eu-central-1.compute.internal") for n, node in enumerate(plan(3).nodes)
    )
    whole, inputs = replace(plan(3), nodes=nodes, workers=(Worker("w1"),)), RunInputs(RUN)
    out, began = io.StringIO(), datetime.now(UTC)
    view = plain_lines.PlainView(out, patience=0)
    view.start(RunStart(whole, PROCEDURE, RUN, inputs=inputs))
    view(step("ACTING", step=one.id(), at=began.isoformat()))
    assert view.tracker
    row = view.tracker.current()
    assert row
    said = [ended(view, out, began, 42)]
    for number, action in enumerate(one.do(row.targets[0])):
        for target in row.targets:
            view(
                line(
                    "begin",
                    step=one.id(),
                    host=target.name,
                    key=f"{one.id()}.do.1.9.{number}",
                    action=format_for_journal(action),
                )
            )
        said.append(ended(view, out, began, 42))
    view.stop(None, replay([]))
    for text in said:
        assert (text.count("\n"), len(text) <= 120, "\x1b" in text, "sh -c" in text) == (1, True, False, False), text
        assert isinstance(row.step, CheckStep) or re.search(r"(ip-10-0-1-0|w1)\b.*: \S+", text)
    golden(*dict.fromkeys(without_clocks(text).strip() for text in said))


@pytest.mark.parametrize("detail", [{"said": "no etcd server"}, {"cause": "no etcd server"}])
def test_the_failure_of_an_optional_command_says_that_it_needs_no_action(detail: dict[str, str]) -> None:
    entry = HostCommand({"code": 1}, host="m1", optional=True, **detail)
    expected = (
        "  ! m1: an optional command did not succeed, and the step continues without it (no action needed now): "
        "no etcd server"
    )
    assert _describe_failed_command(entry, "keep a server") == expected
