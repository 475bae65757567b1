"""The page for bystanders: what it says in each state of a run, and that no text from a host becomes markup."""

from collections.abc import Iterator
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from selectolax.lexbor import LexborHTMLParser

from runbook.base.text import printable
from runbook.operate.replay import replay
from runbook.operate.view.progress.rows import Mark
from runbook.operate.view.status_page import content as board
from runbook.operate.view.status_page.content import PageContent, build_content, make_content_reader
from runbook.operate.view.status_page.server import render_page
from runbook.plan.states import STEP_STATES
from runbook.restore.steps.outage import StartEtcd
from runbook.restore.steps.verify import RestartWorkerKubelets
from tests.support import lifelike
from tests.support.driver.fake import FakeDriver
from tests.support.examples import examples
from tests.support.golden import golden
from tests.support.page_site import ENGINE
from tests.support.report_pages import SOME, journal_with_text, skeleton

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def runs() -> Iterator[dict[str, lifelike.ReportedRun]]:
    with pytest.MonkeyPatch.context() as patch:
        lifelike.checked(patch)
        yield {name: make() for name, make in lifelike.ALL.items()}


def at(run: lifelike.ReportedRun, step: str, to: str, *, working: bool = True) -> PageContent:
    """The page as soon as a step is in this state."""
    end = next(i for i, line in enumerate(run.lines, 1) if line.get("step") == step and line.get("to") == to)
    return build_content(replay(run.lines[:end]), ENGINE if working else None, run.plan)


def ended(run: lifelike.ReportedRun) -> PageContent:
    return build_content(replay(run.lines), None, run.plan)


def items(found: PageContent, part: str) -> list[board.Item]:
    listed = found.parts[part]
    assert not isinstance(listed, str)
    return list(listed)


@pytest.mark.parametrize(
    ("run", "mood", "over"),
    [
        ("plain", "good", True),
        ("resumed", "good", True),
        ("halted", "bad", False),
        ("rolled-back", "good", True),
        ("refused", "open", True),
    ],
)
def test_the_page_ends_with_the_run_but_waits_for_a_halted_one(
    runs: dict[str, lifelike.ReportedRun], run: str, mood: str, over: bool
) -> None:
    found = ended(runs[run])
    assert (str(found.parts["mood"]).split()[0], found.over) == (mood, over)
    assert ("http-equiv" in render_page(found)[0]) is not over, "without a script, the page is reloaded"


def test_while_a_run_works_there_is_a_current_step_and_nothing_to_type(runs: dict[str, lifelike.ReportedRun]) -> None:
    found = at(runs["plain"], "StartEtcd", "ACTING")
    assert found.parts["now"] == StartEtcd().name()
    assert found.parts["mood"] == "open down"
    assert [kind for kind, *_ in items(found, "steps")].count("now") == 1
    assert all(not command for _, command, _ in items(found, "next"))
    assert not found.over


def test_the_outage_is_on_the_page_while_it_lasts(runs: dict[str, lifelike.ReportedRun]) -> None:
    before, during = at(runs["plain"], "CheckPrepared", "DONE"), at(runs["plain"], "StartEtcd", "ACTING")
    assert before.parts["outage"] == "None"
    assert "since 14:03:00 UTC" in str(during.parts["outage-times"])
    assert ended(runs["plain"]).parts["outage"] == "14.2 s"


def test_a_run_whose_process_has_died_is_not_called_in_progress(runs: dict[str, lifelike.ReportedRun]) -> None:
    found = at(runs["plain"], "StartEtcd", "ACTING", working=False)
    assert found.parts["mood"] == "bad down"
    assert not found.over
    assert any(command.startswith("runbook resume") for _, command, _ in items(found, "next"))


def test_the_hosts_of_a_step_are_named_only_if_they_differ(runs: dict[str, lifelike.ReportedRun]) -> None:
    steps = items(ended(runs["halted"]), "steps")
    assert {hosts for kind, *_, hosts in steps if kind == "good"} == {""}
    (unknown,) = [hosts for kind, *_, hosts in steps if kind == "bad"]
    assert board.MARK_WORDS[Mark.UNKNOWN] in unknown
    assert "m1" in unknown


def test_the_page_shows_the_loss_during_and_after_a_run(runs: dict[str, lifelike.ReportedRun]) -> None:
    during, after = at(runs["plain"], "StartEtcd", "ACTING"), ended(runs["plain"])
    assert "2026-04-09 07:51:20 UTC" in str(after.parts["lost-since"])
    assert len(items(after, "loss")) == 2
    back = ended(runs["rolled-back"])
    assert items(back, "loss") == []
    golden(
        during.parts["lost"],
        during.parts["lost-since"],
        after.parts["lost"],
        back.parts["lost"],
        ended(runs["refused"]).parts["lost"],
    )


def test_the_findings_are_those_of_the_last_checks(runs: dict[str, lifelike.ReportedRun]) -> None:
    assert [where for _, where, *_ in items(ended(runs["plain"]), "findings")] == ["m2"]
    assert [kind for kind, *_ in items(ended(runs["refused"]), "findings")] == ["bad", "open"]


def test_after_the_restore_the_work_by_hand_comes_first(runs: dict[str, lifelike.ReportedRun]) -> None:
    commands = [command for _, command, _ in items(ended(runs["plain"]), "next")]
    assert "kube-proxy" in commands[0]
    assert any(command.startswith("runbook finish") for command in commands)


def test_while_a_process_has_locked_the_run_it_is_not_over(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    run = FakeDriver(tmp_path, monkeypatch).restore()
    read = make_content_reader(run)
    with run.lock_directory():
        assert not read().over
    assert read().over
    run.plan_path.unlink()
    assert items(make_content_reader(run)(), "steps") == items(read(), "steps"), "the journal is enough"


def test_each_state_of_a_step_has_a_sign_and_each_mark_a_word() -> None:
    assert set(board.CLASS_AND_MARK) == set(STEP_STATES)
    assert set(board.MARK_WORDS) == set(Mark) - {Mark.NONE}


def test_every_moment_of_every_run_has_a_page(runs: dict[str, lifelike.ReportedRun]) -> None:
    for run in runs.values():
        for end in range(1, len(run.lines), 23):
            for plan in (run.plan, None):
                assert render_page(build_content(replay(run.lines[:end]), ENGINE, plan))[0]
    assert render_page(build_content(replay([]), None))[0]


@settings(max_examples=examples(200), deadline=None)
@given(st.lists(st.one_of(st.sampled_from(SOME), st.text(max_size=9)), max_size=5).map("".join))
def test_no_text_becomes_an_element_or_an_attribute(text: str) -> None:
    text = f"x{text}y"
    plain = "z" * len(printable(text))
    hostile, harmless = (build_content(replay(journal_with_text(value)), ENGINE) for value in (text, plain))
    parsed, expected = (LexborHTMLParser(render_page(found)[0]) for found in (hostile, harmless))
    assert skeleton(parsed.root) == skeleton(expected.root)
    assert [node.text() for node in parsed.css("#plan")] == [printable(text)]


def test_a_silent_host_is_named(runs: dict[str, lifelike.ReportedRun]) -> None:
    run = runs["plain"]
    end = next(i for i, line in enumerate(run.lines, 1) if line.get("step") == "StartApiServers")
    engine = replace(ENGINE, silent={"m3": (datetime.now(UTC) - timedelta(seconds=12)).isoformat()})
    now_for = str(build_content(replay(run.lines[:end]), engine, run.plan).parts["now-for"])
    assert "m3" in now_for
    assert "m1" not in now_for


def test_a_skipped_step_has_no_tick(runs: dict[str, lifelike.ReportedRun]) -> None:
    (step,) = [item for item in items(ended(runs["plain"]), "steps") if item[2] == RestartWorkerKubelets().name()]
    assert step[:2] == ("", str(Mark.ABSENT))
