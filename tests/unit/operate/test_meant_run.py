"""A plan's file means the run that its hosts have, whatever this machine remembers."""

import shlex
import time
from pathlib import Path

import pytest

from runbook.base.errors import Refused
from runbook.base.text import format_timestamp
from runbook.engine.runs.directory import Run
from runbook.operate.advice.outage import last_answer_time
from runbook.operate.replay import replay_run
from runbook.plan.finding import Finding, Severity
from runbook.plan.transport import HOST_LOCK_PATH
from tests.support.colleagues import FILE, Colleagues
from tests.support.patching import everywhere

pytestmark = pytest.mark.slow
PAUSE = ("--pause-at", "before-outage")


@pytest.fixture
def team(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Colleagues:
    team = Colleagues(tmp_path, monkeypatch)
    team.check_out()
    return team


def start_later(team: Colleagues, *options: str, code: int = 0) -> Run:
    """An ID has whole seconds, and only on the fake hosts is a run shorter than that."""
    time.sleep(1)
    team.raise_bump()
    return team.restore(*options, code=code)


def let_a_colleague_finish(team: Colleagues) -> None:
    team.use_machine("colleague")
    team.runbook("adopt", FILE)
    team.runbook("resume", FILE)
    team.runbook("finish", FILE, "--yes")
    team.use_machine("state")


def silence_all_hosts(team: Colleagues) -> None:
    team.silent = set(team.world.hosts)


@pytest.mark.parametrize(("options", "code"), [(PAUSE, 4), ((), 0)], ids=["locked", "complete"])
def test_an_old_run_does_not_hide_a_colleagues(team: Colleagues, options: tuple[str, ...], code: int) -> None:
    old = team.restore()
    team.use_machine("colleague")
    theirs = start_later(team, *options, code=code)
    team.use_machine("state")
    journal = old.journal_path.read_bytes()
    status_document = team.document("status", FILE, "--exit-code", code=code)
    assert (status_document["run"], [other["run"] for other in status_document["others"]]) == (theirs.id, [old.id])
    assert f"runbook finish {old.id}" in team.runbook("status", FILE).stdout
    for command in (("resume",), ("rollback", "--discard-writes")):
        (refusal,) = team.results(team.runbook(*command, FILE, "--output", "json", code=6))
        assert refusal["next"][-1].startswith(f"runbook adopt {FILE} --run {theirs.id}")
    assert old.journal_path.read_bytes() == journal
    team.runbook(*shlex.split(refusal["next"][-1])[1:])
    team.runbook("resume", FILE)
    assert team.document("status", FILE, "--exit-code")["run"] == theirs.id


def test_the_newest_of_this_machines_runs_is_meant(team: Colleagues) -> None:
    team.restore()
    newest = start_later(team, *PAUSE, code=4)
    team.runbook("resume", FILE)
    assert team.document("status", FILE, "--exit-code")["run"] == newest.id


def test_another_plans_lock_comes_before_this_plans_run(team: Colleagues) -> None:
    team.restore()
    team.plan_path.write_text(team.plan_path.read_text().replace("name: fake", "name: other"))
    other = team.restore(*PAUSE, code=4)
    assert team.document("status", FILE, "--exit-code", code=4)["run"] == other.id
    for verb in ("resume", "rollback"):
        (refusal,) = team.results(team.runbook(verb, FILE, "--output", "json", code=6))
        assert refusal["reference"] == "run-locked"
        assert refusal["next"][-1].startswith("runbook adopt --host")
    assert replay_run(other).pause


def test_a_lock_without_a_journal_is_named(team: Colleagues) -> None:
    team.restore()
    team.world.hosts["m2"].put(HOST_LOCK_PATH, '{"run": "other-20990101t000000z-0000", "holder": "ann@laptop"}')
    for verb in ("status", "resume", "rollback"):
        assert "ann@laptop" in team.runbook(verb, FILE, code=6).stderr


def test_a_complete_run_that_was_taken_over_is_the_colleagues(team: Colleagues) -> None:
    team.restore()
    team.use_machine("colleague")
    team.runbook("adopt", FILE)
    team.use_machine("state")
    assert team.ends("resume", FILE, code=6) == "run-taken-over"


def test_a_run_that_a_colleague_has_finished_does_not_hide_the_next(team: Colleagues) -> None:
    ended = team.restore(*PAUSE, code=4)
    let_a_colleague_finish(team)
    assert team.document("status", FILE, code=2)["next"][0] == f"runbook finish {ended.id}"
    new = start_later(team, *PAUSE, code=4)
    assert f"runbook finish {ended.id}" in team.runbook("status", FILE).stdout
    team.runbook("resume", FILE)
    assert replay_run(new).status == "complete"
    assert f"runbook finish {ended.id}" in team.warnings[0]
    team.runbook("finish", ended.id)
    assert team.document("status", FILE)["others"] == []


def test_a_run_that_has_not_reached_the_hosts_comes_before_an_older_one(team: Colleagues) -> None:
    old = team.restore()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("runbook.engine.engine.Engine._prepare_for", raise_interrupt)
        new = start_later(team, code=130)
    assert team.document("status", FILE)["run"] == new.id
    team.runbook("rollback", FILE, "--discard-writes")
    assert (replay_run(old).status, replay_run(new).status) == ("complete", "rolled-back")


def raise_interrupt(*_: object) -> None:
    raise KeyboardInterrupt


def refuse_by_a_check(team: Colleagues) -> None:
    team.findings["preflight"] = [Finding("DiskSpace", "m1", Severity.BLOCKS, "full")]
    team.restore(code=3)
    team.findings["preflight"] = []


def refuse_before_any_journal(team: Colleagues) -> None:
    def refuse(*_: object) -> None:
        raise Refused("the store is down", reference="snapshot-unavailable")

    with pytest.MonkeyPatch.context() as patch:
        everywhere(patch, "runbook.operate.snapshots.store_selection.select_snapshot", refuse)
        team.restore(code=3)


def refuse_an_option(team: Colleagues) -> None:
    team.restore("--snapshot", "", code=2)


@pytest.mark.parametrize("refuse", [refuse_by_a_check, refuse_before_any_journal, refuse_an_option])
def test_a_rollback_after_a_refused_run_wants_the_id(team: Colleagues, refuse) -> None:
    old = team.restore()
    refuse(team)
    assert team.document("status", FILE)["run"] == old.id
    (refusal,) = team.results(team.runbook("rollback", FILE, "--discard-writes", "--output", "json", code=2))
    assert (refusal["reference"], replay_run(old).status) == ("run-ambiguous", "complete")
    team.runbook(*shlex.split(refusal["next"][0])[1:])
    assert replay_run(old).status == "rolled-back"


def test_an_earlier_refusal_does_not_count(team: Colleagues) -> None:
    refuse_by_a_check(team)
    start_later(team)
    team.runbook("rollback", FILE, "--discard-writes")


def test_without_any_host_the_journals_decide(team: Colleagues) -> None:
    run = team.restore()
    silence_all_hosts(team)
    assert format_timestamp(last_answer_time(replay_run(run))) in " ".join(
        team.runbook("status", FILE, "--exit-code").stdout.split()
    )
    team.runbook("resume", FILE)
    team.runbook("status", FILE, "--from-hosts", code=4)


def test_without_any_host_several_runs_are_listed(team: Colleagues) -> None:
    team.restore()
    team.restore(*PAUSE, code=4)
    silence_all_hosts(team)
    for verb in ("status", "resume", "rollback"):
        assert "run-ambiguous" in team.runbook(verb, FILE, code=2).stderr


def test_no_host_is_asked_while_an_engine_runs_here(team: Colleagues) -> None:
    team.restore()
    run = team.restore(*PAUSE, code=4)
    team.patch.setattr("runbook.operate.adopt.meant_run.connect", None)
    with run.lock_directory():
        assert team.document("status", FILE, "--exit-code", code=5)["run"] == run.id
        team.runbook("resume", FILE, code=6)


def test_the_hosts_are_asked_with_the_logins_of_the_option_and_not_those_left_out(team: Colleagues) -> None:
    team.restore(*PAUSE, code=4)
    logins = team.home / "logins.yaml"
    logins.write_text(team.plan_path.read_text().replace("ssh: {", "ssh: {user: ops, "))
    asked = []

    def host_connector(plan, claim):
        asked.extend((node.name, node.ssh.user) for node in plan.nodes)
        return team._hosts_of(plan, claim)

    team.patch.setattr("runbook.operate.adopt.meant_run.host_connector", host_connector)
    team.silent = {"m3"}
    team.runbook("resume", FILE, "--plan", str(logins), "--without", "m3")
    assert asked == [("m1", "ops"), ("m2", "ops")]


@pytest.mark.parametrize("is_finished", [False, True])
def test_runs_stops_the_clock_of_an_outage_once_status_has_seen_a_takeover(team: Colleagues, is_finished: bool) -> None:
    team.restore("--pause-at", "before-controllers", code=4)
    team.use_machine("colleague")
    team.runbook("adopt", FILE)
    team.runbook("resume", FILE)
    if is_finished:
        team.runbook("finish", FILE, "--yes")
    team.use_machine("state")
    assert "runbook status PLAN" in " ".join(team.runbook("runs").stdout.split())
    team.runbook("status", FILE, code=2 if is_finished else 0)
    (earlier,), (later,) = (team.document("runs")["runs"] for _ in range(2))
    assert (later["taken_over"], later["controllers_stopped_seconds"]) == (True, earlier["controllers_stopped_seconds"])
    assert "taken over" in " ".join(team.runbook("runs").stdout.split())
