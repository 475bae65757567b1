"""A pause is no failure, and each place that gives the outage also gives the time without controllers."""

import json
from dataclasses import asdict
from typing import Any

import pytest

from runbook.base.layout import Screen
from runbook.engine.runs.journal import Line
from runbook.operate.advice.outage import describe_outage
from runbook.operate.registry import RESTORE
from runbook.operate.replay import replay
from runbook.operate.view import run_list, status
from runbook.operate.view.notify.webhook_events import EventDetector
from runbook.operate.view.progress.activity import describe_phase
from runbook.operate.view.progress.tracker import Tracker
from runbook.operate.view.report import document, html, markdown, terminal
from runbook.operate.view.status_page.content import build_content
from runbook.plan.custom_step import CustomStep, list_custom_steps
from runbook.plan.webhook import EVENTS, SecretFrom, Webhook

RUN = "production-eu1-20260409t140000z-abcd"
MESSAGE = "Ask: do the volumes match?"
STEPS = (
    CustomStep("dba agrees", "before-controllers", pause=MESSAGE),
    CustomStep("hold Argo", "before-controllers", run="x"),
)


def line(second: int, event: str, **more: Any) -> Line:
    at = f"2026-04-09T14:{second // 60:02}:{second % 60:02}.000000Z"
    return {"seq": second, "at": at, "epoch": 1, "event": event, **more}


def state(second: int, source: str, to: str, **more: Any) -> Line:
    return line(second, "state", to=to, **{"from": source}, **more)


def step(second: int, step_id: str, to: str, trigger: str = "proceed", **saw: str) -> Line:
    return line(second, "step", step=step_id, to=to, trigger=trigger, saw=saw, **{"from": "PENDING"})


def stop(second: int) -> list[Line]:
    begin = line(second, "begin", step="StopApiServers", host="m1", key="StopApiServers.do.1.1.0")
    return [step(second, "StopApiServers", "ACTING"), begin]


def late_rollback(second: int, source: str) -> list[Line]:
    fields = {"back_to": "old", "generation": 1, "base": 0, "shared": [], "token": "t"}
    return [state(second, source, "rolling-back", **fields), *stop(second)]


DOWN = [
    line(0, "run", run=RUN, plan="prod", nodes=["m1"], own_steps=list(map(asdict, list_custom_steps(STEPS)))),
    state(0, "preparing", "outage"),
    *stop(0),
]
PAUSED = [
    *DOWN,
    step(12, "StartApiServers", "DONE", m1="yes"),
    step(13, "OwnStep-1", "BLOCKED", local=f"no: {MESSAGE}"),
    state(13, "outage", "halted", reason="paused", why=f"paused at `dba agrees`: {MESSAGE}"),
]
FAILED = [
    *PAUSED,
    state(400, "halted", "outage"),
    step(400, "OwnStep-1", "DONE", local="yes"),
    line(401, "end", step="OwnStep-2", host="local", key="OwnStep-2.do.1.1.0", code=1),
    step(401, "OwnStep-2", "FAILED", local="no: exit code 1"),
    state(401, "outage", "halted", reason="command-failed", why="exit code 1"),
]
COMPLETE = [
    *FAILED,
    state(480, "halted", "outage"),
    step(480, "OwnStep-2", "SKIPPED", "skip"),
    step(485, "StartControllers", "DONE", m1="yes"),
    state(490, "verifying", "complete"),
]


def screens(lines: list[Line]) -> dict[str, str]:
    history = replay(lines)
    report = document.gather_contents(lines, history)
    return {
        "status": status.format_status(status.document(lines, history), history),
        "runs": run_list.format_runs([run_list.build_row(history, is_running=False)], Screen(80)),
        "markdown": markdown.render_report(report),
        "terminal": terminal.render_report(report, Screen(80)),
        "html": html.render_page(report).partition("<body>")[2],
        "page": json.dumps(build_content(history, None).parts),
    }


def posts(lines: list[Line], on: tuple[str, ...], form: Any = "generic", earlier: int = 0) -> list[dict[str, Any]]:
    events = EventDetector("prod", RUN, RESTORE.effects, lines[:earlier])
    webhook = Webhook(SecretFrom("URL"), on, form)
    adapted = [notification.adapt_to(webhook) for notification in map(events.take, lines[earlier:]) if notification]
    return [notification.document(form) for notification in adapted if notification]


def test_no_screen_calls_a_pause_a_failure() -> None:
    for name, text in screens(PAUSED).items():
        assert "paused" in text.lower(), name
        for word in ("halted", "blocked", "went wrong", "could not start", "did not confirm"):
            assert word not in text.lower(), name
    assert '"bad"' not in screens(PAUSED)["page"]


def test_json_keeps_the_state_and_names_the_pause() -> None:
    paused = status.document(PAUSED, replay(PAUSED))
    assert paused["state"] == "halted"
    assert paused["paused"] == {"step": "dba agrees", "id": "OwnStep-1", "message": MESSAGE}
    assert status.document(FAILED, replay(FAILED))["paused"] is None


def test_screens_call_a_step_by_its_name() -> None:
    for name, text in screens(FAILED).items():
        assert "hold Argo" in text, name
        assert "OwnStep" not in text, name
    assert "outage" not in screens(FAILED)["status"].splitlines()[0], "the API serves"


def test_every_screen_shows_the_downtime_of_both_the_api_and_the_controllers() -> None:
    texts = screens(COMPLETE)
    texts |= {"result": describe_outage(replay(COMPLETE)), "webhook": posts(COMPLETE, EVENTS)[-1]["message"]}
    for name, text in texts.items():
        assert "12 s" in text, name
        assert "8 min 5 s" in " ".join(text.split()), name
    assert posts(COMPLETE, EVENTS)[-1]["controllers_stopped_seconds"] == 485


BACK = [step(510, "StartApiServers", "DONE"), step(520, "StartControllers", "DONE")]
CANCELLED = [step(505, "StopApiServers", "UNDONE"), state(506, "rolling-back", "halted", abandoned=1)]


@pytest.mark.parametrize(
    ("lines", "seconds"),
    [
        ([*DOWN, state(5, "outage", "rolling-back"), step(9, "StopApiServers", "UNDONE")], 9),
        ([*PAUSED, *late_rollback(500, "halted"), *BACK], 520),
        ([*COMPLETE, *late_rollback(500, "complete"), *BACK], 505),
        ([*COMPLETE, *late_rollback(500, "complete"), *CANCELLED], 490),
        ([*PAUSED, *late_rollback(500, "halted"), *CANCELLED, step(600, "StartControllers", "DONE")], 600),
    ],
)
def test_a_rollback_counts_each_second_without_controllers_once(lines: list[Line], seconds: int) -> None:
    assert replay(lines).controllers_stopped_seconds() == seconds


@pytest.mark.parametrize(
    ("on", "expected"),
    [
        (("halted",), [("halted", True), ("halted", False)]),
        (("paused", "halted"), [("paused", True), ("halted", False)]),
        (("paused",), [("paused", True)]),
        (("complete",), [("complete", False)]),
    ],
)
def test_a_webhook_gets_a_pause_as_it_has_asked(on: tuple[str, ...], expected: list[tuple[str, bool]]) -> None:
    received = posts(COMPLETE, on)
    assert [(post["event"], post["paused"]) for post in received] == expected
    assert not any(text in json.dumps(received) for text in ("dba", "volumes", "Argo"))


@pytest.mark.parametrize("on", [("halted",), ("halted", "paused")])
def test_a_pause_has_an_alert_of_its_own(on: tuple[str, ...]) -> None:
    pause, resolved, failure = posts(FAILED, on, "pagerduty")
    assert [post["event_action"] for post in (pause, resolved, failure)] == ["trigger", "resolve", "trigger"]
    assert pause["dedup_key"] == resolved["dedup_key"] != failure["dedup_key"] == RUN
    assert (pause["payload"]["severity"], failure["payload"]["severity"]) == ("info", "critical")


@pytest.mark.parametrize(
    "end", [state(20, "halted", "outage"), state(20, "halted", "rolling-back"), line(20, "closed")]
)
def test_whichever_command_ends_the_pause_resolves_its_alert(end: Line) -> None:
    (pause,) = posts(PAUSED, ("paused",), "pagerduty")
    (resolved,) = posts([*PAUSED, end], ("paused",), "pagerduty", earlier=len(PAUSED))
    assert (resolved["event_action"], resolved["dedup_key"]) == ("resolve", pause["dedup_key"])


def test_a_late_rollback_does_not_look_like_a_restore() -> None:
    board = Tracker(None, RESTORE, COMPLETE)
    assert board.is_starting
    board.take(line(499, "engine", command="rollback"))
    assert (board.is_starting, describe_phase(board)) == (True, "starting")
    board.take(late_rollback(500, "complete")[0])
    assert not board.is_starting
    assert "rollback" in posts([*COMPLETE, *late_rollback(500, "complete")], EVENTS)[-1]["message"]


def test_the_page_does_not_call_a_skipped_step_needless() -> None:
    (row,) = (row for row in build_content(replay(COMPLETE), None).parts["steps"] if "hold Argo" in row)
    assert "did not succeed" in row[-1]


def test_status_names_an_undelivered_event() -> None:
    failure = line(14, "undelivered", webhook="spec.notify[1]", about="paused", reason="webhook-refused", status=403)
    text = screens([*PAUSED, failure])["status"]
    assert all(fact in text for fact in ("spec.notify[1]", "403"))


def test_runs_and_the_report_fit_a_terminal() -> None:
    for name in ("runs", "terminal"):
        assert max(map(len, screens(FAILED)[name].splitlines())) <= 80, name


@pytest.mark.parametrize("text", ["a | b", "**x** `y`", "[ 1/15] https://a.example", "c:\\ \\| #", "- 1."])
def test_text_reaches_a_terminal_as_it_was_written(text: str) -> None:
    assert terminal.render(markdown.escape(text), Screen(80)) == [text]
    table = "\n".join(markdown.table(("a", "", "b"), [(text, "", text)]))
    assert terminal.render(table, Screen(80))[1] == f"{text}    {text}"
