"""Which run is meant where none is named: never a guess that changes something, and never a riddle."""

import os
import re
from pathlib import Path
from typing import Any

import pytest

from runbook.base.errors import UsageError
from runbook.engine.runs import directory as runs
from runbook.engine.runs.directory import Run
from runbook.operate.replay import replay_run
from runbook.operate.selection import run_selection
from runbook.operate.status_reading import read_local_status
from tests.support.golden import golden


@pytest.fixture(autouse=True)
def _home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(tmp_path))


STEPS = {"complete": "VerifyCluster", "unverified": "VerifyCluster", "halted": "StopEtcd", "stuck": "SwapData"}


def make_run(run_id: str, state: str, age: float = 0.0, *, closed: bool = False) -> Run:
    """Make a run in that state, so many seconds old."""
    run = runs.create(run_id, b"plan", {"plan": "x", "plan_file": "/p.yaml", "nodes": ["m1"], "version": "0"})
    with run.locked() as journal:
        for step in ("LockHosts", "StopApiServers", "StartApiServers" if state != "halted" else "StopApiServers"):
            line: dict[str, Any] = {"from": "ACTING", "to": "DONE", "trigger": "proceed", "saw": {"m1": "yes"}}
            journal.append("step", line, step=step)
        before = "outage" if state == "halted" else "verifying"
        journal.append("state", {"from": before, "to": state, "why": "asked for" if state == "rolled-back" else ""})
        if closed:
            journal.append("closed")
    stamp = 1_775_000_000 - age
    os.utime(run.journal_path, (stamp, stamp))
    return run


VERBS = ("resume", "rollback", "status", "finish", "report")


@pytest.mark.parametrize("verb", VERBS)
def test_the_only_open_run_is_selected(verb: str) -> None:
    only = make_run("a-1", "complete")
    make_run("b-1", "complete", closed=True)
    assert run_selection.select_run(None, verb) == only


@pytest.mark.parametrize("state", ["halted", "unverified", "stuck", "outage", "rolling-back"])
@pytest.mark.parametrize("verb", ["resume", "rollback", "status"])
def test_the_only_unfinished_run_is_selected(verb: str, state: str) -> None:
    make_run("old-1", "complete", age=9)
    meant = make_run("b-1", state, age=5)
    make_run("new-1", "rolled-back")
    assert run_selection.select_run(None, verb) == meant


@pytest.mark.parametrize("verb", ["resume", "rollback"])
def test_two_that_are_part_way_are_listed_with_their_states_and_commands(verb: str) -> None:
    make_run("a-1", "halted", age=5)
    make_run("b-1", "stuck")
    make_run("old-1", "complete", age=9)
    with pytest.raises(UsageError) as caught:
        run_selection.select_run(None, verb)
    error = caught.value
    assert [line.split()[:2] for line in error.message.splitlines()[1:]] == [["b-1", "stuck"], ["a-1", "halted"]]
    golden(error.facts)
    wanted = {"resume": ("runbook resume b-1", "runbook resume a-1")}
    wanted["rollback"] = ("runbook rollback b-1 --discard-writes", "runbook rollback a-1")
    assert error.next == wanted[verb]


def test_a_rollback_never_guesses_among_complete_runs() -> None:
    make_run("a-1", "complete", age=5)
    make_run("b-1", "complete")
    with pytest.raises(UsageError) as caught:
        run_selection.select_run(None, "rollback")
    assert caught.value.next == ("runbook rollback b-1 --discard-writes", "runbook rollback a-1 --discard-writes")


@pytest.mark.parametrize("verb", ["resume", "rollback"])
def test_runs_that_are_over_are_not_offered(verb: str) -> None:
    make_run("a-1", "rolled-back", age=5)
    make_run("b-1", "rolled-back")
    with pytest.raises(UsageError, match=f"runbook {verb}") as caught:
        run_selection.select_run(None, verb)
    assert caught.value.next == ("runbook status b-1", "runbook status a-1")


def test_status_takes_the_newest_that_is_part_way_and_tells_of_the_others() -> None:
    make_run("a-1", "halted", age=5)
    meant = make_run("b-1", "unverified", age=4)
    make_run("c-1", "complete")
    found = run_selection.select_run(None, "status")
    assert found == meant
    assert run_selection.list_other_open_runs(found) == [
        {"run": "c-1", "state": "complete", "display_state": "complete"},
        {"run": "a-1", "state": "halted", "display_state": "halted"},
    ]


def test_status_of_complete_runs_is_the_newest() -> None:
    make_run("a-1", "complete", age=5)
    newest = make_run("b-1", "complete")
    assert run_selection.select_run(None, "status") == newest


def test_finish_never_guesses_among_several_open_runs() -> None:
    make_run("a-1", "complete", age=5)
    make_run("b-1", "halted")
    with pytest.raises(UsageError) as caught:
        run_selection.select_run(None, "finish")
    assert caught.value.next == ("runbook finish a-1",), "a halted run cannot be finished"
    assert "`runbook finish`:\n  a-1" in caught.value.message


def test_report_needs_the_id_of_the_run_if_several_are_open() -> None:
    make_run("a-1", "complete", age=5)
    make_run("b-1", "halted")
    with pytest.raises(UsageError) as caught:
        run_selection.select_run(None, "report")
    assert caught.value.next == ("runbook report b-1", "runbook report a-1")


def test_no_run_is_guessed_while_another_has_a_damaged_journal() -> None:
    damaged = make_run("a-1", "complete", age=5)
    damaged.journal_path.write_text("x\ny\n")
    make_run("b-1", "halted")
    with pytest.raises(UsageError) as caught:
        run_selection.select_run(None, "resume")
    assert "journal damaged" in caught.value.message


@pytest.mark.parametrize(
    "name", [pytest.param(None, id="no run is named"), pytest.param("nosuch", id="an unknown run is named")]
)
def test_diagnose_without_a_run_suggests_giving_a_plan(name: str | None) -> None:
    with pytest.raises(UsageError) as caught:
        run_selection.select_run(name, "diagnose")
    assert caught.value.next[0].startswith("runbook diagnose PLAN")
    with pytest.raises(UsageError) as caught:
        run_selection.select_run(name, "status")
    assert not any("diagnose" in words for words in caught.value.next)


def test_selecting_a_run_fails_if_there_is_no_run_or_no_open_run() -> None:
    with pytest.raises(UsageError, match=str(runs.state_dir())) as caught:
        run_selection.select_run(None, "status")
    assert caught.value.reference == "no-run-known"
    make_run("a-1", "complete", closed=True)
    with pytest.raises(UsageError) as caught:
        run_selection.select_run(None, "resume")
    assert caught.value.next == ("runbook report a-1",)


def test_only_status_selects_the_newest_run_if_all_runs_are_closed() -> None:
    """Whoever has just finished a run, and asks how things stand, has made no mistake."""
    make_run("a-1", "complete", age=5, closed=True)
    newest = make_run("b-1", "rolled-back", closed=True)
    assert run_selection.select_run(None, "status") == newest
    assert read_local_status(newest, was_named=False).document["all_closed"] == 2
    for verb in ("resume", "rollback", "finish", "report", "diagnose"):
        with pytest.raises(UsageError) as caught:
            run_selection.select_run(None, verb)
        assert caught.value.next == ("runbook report b-1", "runbook report a-1")
    make_run("c-1", "complete", age=9)
    assert not read_local_status(newest, was_named=False).document["all_closed"]


def test_a_damaged_journal_is_not_closed() -> None:
    closed = make_run("a-1", "complete", closed=True)
    damaged = make_run("b-1", "complete", age=5, closed=True)
    damaged.journal_path.write_text("x\ny\n")
    assert run_selection.select_run(None, "status") == damaged, "the responder must hear of it"
    assert not read_local_status(closed, was_named=False).document["all_closed"]


@pytest.mark.parametrize("verb", ["status", "resume", "finish"])
def test_an_old_open_run_is_found_without_a_replay_of_the_closed_ones(
    verb: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    oldest = make_run("a-1", "halted", age=9)
    make_run("b-1", "complete", age=5, closed=True)
    make_run("c-1", "complete", closed=True)
    replayed = []
    monkeypatch.setattr(run_selection, "replay_run", lambda run: replayed.append(run) or replay_run(run))
    assert run_selection.select_run(None, verb) == oldest
    assert run_selection.list_other_open_runs(oldest) == []
    assert set(replayed) == {oldest}


def test_a_run_that_an_adoption_has_opened_again_is_open() -> None:
    reopened = make_run("a-1", "complete", age=5, closed=True)
    with reopened.locked() as journal:
        journal.append("adopted", {"unproven": "finishing"})
    make_run("b-1", "complete", closed=True)
    assert run_selection.select_run(None, "status") == reopened


def test_an_edit_does_not_close_a_run() -> None:
    edited = make_run("a-1", "halted", age=5)
    edited.journal_path.write_bytes(edited.journal_path.read_bytes().replace(b'"event":"state"', b'"event":"closed"'))
    make_run("b-1", "complete", closed=True)
    assert run_selection.select_run(None, "status") == edited


def test_a_run_whose_closing_line_is_torn_is_open() -> None:
    torn = make_run("a-1", "complete", age=5, closed=True)
    torn.journal_path.write_bytes(torn.journal_path.read_bytes().removesuffix(b"\n"))
    make_run("b-1", "complete", closed=True)
    assert run_selection.select_run(None, "finish") == torn


def test_the_closing_line_of_a_later_format_is_not_trusted() -> None:
    later = runs.create("a-1", b"plan", {"format": "runbook/journal/v99"})
    closed = make_run("b-1", "complete", closed=True)
    with later.journal_path.open("ab") as file:
        file.write(closed.journal_path.read_bytes().splitlines(keepends=True)[-1])
    (other,) = run_selection.list_other_open_runs(closed)
    assert other["state"] == "of a later release"


def test_of_many_runs_the_newest_are_listed_and_the_others_counted() -> None:
    for number in range(8):
        make_run(f"a-{number}", "complete", age=number, closed=True)
    with pytest.raises(UsageError) as caught:
        run_selection.select_run(None, "report")
    assert caught.value.next == tuple(f"runbook report a-{number}" for number in range(5))
    golden(caught.value.message.splitlines()[-1])


def test_a_run_is_selected_by_its_id_and_an_exact_id_beats_a_prefix() -> None:
    first, second = make_run("prod-1", "complete", age=3), make_run("prod-12", "halted")
    make_run("prod-13", "halted")
    assert run_selection.select_run("prod-1", "resume") == first, "an exact id, though it begins another"
    assert run_selection.select_run("prod-12", "resume") == second
    golden(*(require_refusal(name, "resume").splitlines()[0] for name in ("prod", "x")))
    with pytest.raises(UsageError) as caught:
        run_selection.select_run("prod-20260409t140000z-3f2a", "finish")
    assert not any("finish" in command for command in caught.value.next), "another run is not what was meant"
    assert "runbook adopt --host HOST --run prod-20260409t140000z-3f2a" in caught.value.next[0]


def test_a_prefix_that_fits_several_offers_those_for_which_the_command_can_work() -> None:
    make_run("prod-1", "rolled-back", age=9)
    make_run("prod-2", "complete", age=8)
    make_run("prod-3", "halted", age=7, closed=True)
    for verb in ("resume", "finish"):
        with pytest.raises(UsageError) as caught:
            run_selection.select_run("prod", verb)
        wanted = {"finish": ("runbook finish prod-2", "runbook finish prod-1")}
        assert caught.value.next == wanted.get(verb, tuple(f"runbook status prod-{n}" for n in (3, 2, 1)))
    golden(require_refusal("prod", "resume").splitlines()[0])
    make_run("prod-4", "stuck", age=6)
    make_run("prod-5", "halted", age=5)
    for name in ("prod", "x"):
        with pytest.raises(UsageError) as caught:
            run_selection.select_run(name, "resume")
        assert caught.value.next == ("runbook resume prod-5", "runbook resume prod-4")
    assert len(require_refusal("prod", "status").splitlines()) == 6


def require_refusal(name: str, verb: str) -> str:
    with pytest.raises(UsageError) as caught:
        run_selection.select_run(name, verb)
    return caught.value.message


# Who is at work on a run.


def test_an_engine_is_at_work_while_it_holds_the_run() -> None:
    run = make_run("a-1", "halted")
    assert run.find_engine_process() is None
    with run.locked():
        found = run.find_engine_process()
        assert found is not None
        assert found.pid == os.getpid()
        assert found.user_at_machine == runs.user_at_machine()
        assert re.search(rf" {os.getpid()} .* {re.escape(runs.user_at_machine())} .* 20\d\d-", str(found))
        assert set(found.document()) == {"pid", "holder", "since", "silent"}
    assert run.find_engine_process() is None
    assert runs.create("b-1", b"", {}).find_engine_process() is None, "no engine was ever begun"


def test_a_status_that_holds_the_lock_briefly_does_not_block_an_engine(monkeypatch: pytest.MonkeyPatch) -> None:
    """`status` shares the lock for a moment; whoever wants to work waits that moment out."""
    import fcntl

    run = make_run("a-1", "halted")
    with open(run.path / "lock") as file:
        fcntl.flock(file, fcntl.LOCK_SH)
        monkeypatch.setattr("time.sleep", lambda _: fcntl.flock(file, fcntl.LOCK_UN))
        with run.locked():
            pass
