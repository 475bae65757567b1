"""The advice gets further if a run is stuck, its journal is damaged, or a colleague has worked on it."""

import json
import shlex
from contextlib import contextmanager
from unittest import mock

import pytest

from runbook.engine.executor import Executor
from runbook.engine.runs import signing
from runbook.engine.runs.directory import all_runs
from runbook.operate.consent import newer_writes
from runbook.operate.operation import EtcdOperation
from runbook.plan.reason import NEWER_WRITES, Reason
from runbook.plan.states import HostAnswer, ProbeVerdict
from runbook.plan.step import Effect, Result
from runbook.plan.transport import LATER_FORMAT
from tests.support.colleagues import Colleagues
from tests.support.custom_steps_team import pause, step
from tests.support.following_advice import OLD, RESTORED, data_of, follow, history, refuse, run_words
from tests.unit.cli.test_commands import break_rm
from tests.unit.engine.test_rollback import refuse_rename

pytestmark = pytest.mark.slow

HOST = "10.0.1.10"


@pytest.fixture
def team(tmp_path, monkeypatch):
    return Colleagues(tmp_path, monkeypatch)


def halt_before(team, name):
    """Start a run, press Ctrl-C before this step, and return the run."""
    prepare_for = EtcdOperation.prepare_for

    def interrupt(operation, upcoming):
        if upcoming.id() == name:
            raise KeyboardInterrupt
        prepare_for(operation, upcoming)

    with mock.patch.object(EtcdOperation, "prepare_for", interrupt):
        return team.restore(code=130)


@contextmanager
def failing_renames(team, name):
    host = team.world.hosts[name]
    with mock.patch.dict(host.programs, mv=refuse_rename), mock.patch.dict(host.own_programs, mv=refuse_rename):
        yield


def run_on(team, name, *words):
    for _ in team.world.hosts[name].program(list(words), [], []):
        pass


# A step or its undo fails.


def test_a_failed_swap(team):
    halt_before(team, "SwapData")
    with failing_renames(team, "m2"):
        halted = refuse(team, "step-failed", "resume")
    follow(team, halted)
    assert data_of(team) == RESTORED


def test_a_stuck_rollback(team):
    halt_before(team, "StartEtcd")
    with failing_renames(team, "m2"):
        halted = refuse(team, "rollback-stuck", "rollback")
    follow(team, halted)
    assert data_of(team) == OLD


def test_a_rollback_that_is_stuck_on_a_second_host_still_leaves_out_the_first(team):
    team.write(step("a", on="all"), pause("before-outage"))
    team.restore(code=4)
    team.silent = {"m2", "m3"}
    halted = team.runbook("rollback", "--without", "m3", code=4)
    team.silent = {"m3"}
    follow(team, halted, until="undo-by-hand")
    assert history().status == "rolled-back"


def test_old_data_that_was_moved_away(team):
    run = halt_before(team, "StartEtcd")
    old = f"{team.world.hosts['m2'].hidden}/.{run.id}.old/member"
    run_on(team, "m2", "mv", "-T", old, f"{old}-moved")
    halted = refuse(team, "cannot-roll-back", "rollback")
    run_on(team, "m2", "mv", "-T", f"{old}-moved", old)
    follow(team, halted)
    assert data_of(team) == OLD


def test_locks_that_cannot_be_released(team):
    halt_before(team, "StartControllers")
    m2 = team.world.hosts["m2"]
    with mock.patch.dict(m2.programs), mock.patch.dict(m2.own_programs):
        break_rm(team, "m2")
        halted = refuse(team, "locks-not-released", "resume")
    follow(team, halted)
    assert team.locked == []


@pytest.mark.parametrize("at", ["before-outage", "before-controllers", "after-verify"])
def test_a_failed_custom_step(team, at):
    team.write(step("a", at, run="test -e mended"))
    halted = refuse(team, "own-step-failed", *run_words(team))
    (team.home / "mended").touch()
    follow(team, halted)
    assert history().status == "complete"


def test_a_failed_undo_of_a_custom_step(team):
    team.write(step("a", undo="test -e mended"), pause("before-outage"))
    team.restore(code=4)
    halted = refuse(team, "undo-by-hand", "rollback")
    (team.home / "mended").touch()
    follow(team, halted)
    assert team.by_hand == []


# A host refuses the run.


def test_a_missing_run_directory(team):
    run = halt_before(team, "StartEtcd")
    run_on(team, "m2", "rm", "-rf", "--", f"{team.plan.nodes[1].paths.workspace}/{run.id}")
    follow(team, refuse(team, "run-directory-gone", "resume"))
    assert team.world.origin(team.world.hosts["m1"].lineage()) in RESTORED


def test_a_missing_run_directory_does_not_turn_a_rollback_into_a_resume(team):
    run = team.restore("--pause-at", "before-outage", code=4)
    run_on(team, "m2", "rm", "-rf", "--", f"{team.plan.nodes[1].paths.workspace}/{run.id}")
    follow(team, refuse(team, "run-directory-gone", "rollback"))
    assert history().status == "rolled-back"


@pytest.mark.parametrize(
    "words", [("rollback",), ("resume", "--pause-at", "before-controllers")], ids=["rollback", "resume with a pause"]
)
def test_going_on_without_a_host_of_a_later_release_is_the_typed_command(team, words):
    run = team.restore("--pause-at", "before-outage", code=4)
    require_format = Executor._require_readable_format

    def refuse_on_m3(executor, results):
        require_format(executor, {**results, "m3": Result(LATER_FORMAT, err="a later format")})

    with mock.patch.object(Executor, "_require_readable_format", refuse_on_m3):
        refused = refuse(team, "other-version", *words)
    verb, *options = words
    assert refused.next[-1].command == shlex.join(["runbook", verb, run.id, *options, "--without", "m3"])


# This machine's journal is damaged.


def damage_a_line(run):
    run.journal_path.write_bytes(run.journal_path.read_bytes().replace(b"StopEtcd", b"StopEtcD", 1))


def lose_the_end(run):
    lines = run.journal_path.read_bytes().splitlines(keepends=True)
    run.journal_path.write_bytes(b"".join(lines[:-30]))


def lose_the_key(run):
    (run.path / signing.KEY_FILE).unlink()


@pytest.mark.parametrize(
    ("reference", "damage"),
    [
        pytest.param("journal-damaged", damage_a_line, id="a changed line"),
        pytest.param("journal-incomplete", lose_the_end, id="a lost end"),
        pytest.param("journal-key-missing", lose_the_key, id="a lost key"),
    ],
)
def test_a_journal_that_the_hosts_can_repair(team, reference, damage):
    damage(halt_before(team, "StartEtcd"))
    adopted = follow(team, refuse(team, reference, "resume"), HOST=HOST)
    follow(team, adopted)
    assert data_of(team) == RESTORED


def test_a_run_that_another_process_has(team):
    run = halt_before(team, "StartEtcd")
    with run.locked():
        refused = refuse(team, "run-active", "rollback")
    assert run.id in follow(team, refused).stdout


# A colleague has the run.


def test_a_run_that_a_colleague_has_taken_over_and_finished(team):
    halt_before(team, "StartEtcd")
    team.use_machine("colleague")
    team.runbook("adopt", team.plan_path)
    team.use_machine("state")
    refused = refuse(team, "run-taken-over", "resume", team.plan_path)
    team.use_machine("colleague")
    team.runbook("resume")
    team.runbook("finish", "--yes")
    team.use_machine("state")
    follow(team, follow(team, refused, until="no-run-known"))
    assert history().closed
    assert data_of(team) == RESTORED


def test_a_run_that_is_taken_back(team):
    halt_before(team, "StartEtcd")
    team.use_machine("colleague")
    team.runbook("adopt", team.plan_path)
    team.use_machine("state")
    refused = refuse(team, "run-taken-over", "rollback", team.plan_path)
    (take_back,) = (advice for advice in refused.next if advice.verb == "adopt")
    follow(team, team.runbook(*shlex.split(take_back.command)[1:]))
    assert data_of(team) == RESTORED


def test_a_local_command_of_an_adopted_run(team):
    team.write(pause("before-outage"), step("a"))
    team.restore(code=4)
    team.adopt()
    follow(team, refuse(team, "local-not-approved", "resume"))
    assert team.ran == ["a"]


def adopt_from_one_host(team):
    """The word of one host of three does not prove how the run has ended."""
    team.use_machine("colleague")
    for name in ("m2", "m3"):
        team.world.hosts[name].reachable = False
    assert json.loads(team.runbook("adopt", team.plan_path, "--output=json").stdout)["unproven"]


def test_a_completion_that_silent_hosts_cannot_confirm(team):
    team.restore()
    adopt_from_one_host(team)
    team.silent = {"m2"}
    halted = team.runbook("resume", code=4)
    team.silent = set()
    follow(team, halted)
    assert history().status == "complete"


def test_finish_of_a_rollback_that_only_one_host_reports(team):
    halt_before(team, "StartEtcd")
    team.runbook("rollback")
    adopt_from_one_host(team)
    checked = follow(team, refuse(team, "outcome-unknown", "finish", all_runs()[0].id, "--yes"))
    assert "finish" in [advice.verb for advice in checked.next]
    team.runbook("finish", "--yes")
    assert data_of(team) == OLD


# The run would lose data.


@pytest.mark.parametrize("effect", [Effect.BEGINS_OUTAGE, Effect.REPLACES_DATA], ids=["outage", "swap"])
def test_newer_writes(team, effect):
    def object_to(_, upcoming, __):
        answer = HostAnswer(ProbeVerdict.NO, (Reason(NEWER_WRITES, "etcd has taken 1 write"),))
        return {"m2": answer} if effect in upcoming.effects else {}

    with mock.patch.object(newer_writes, "find_objections", object_to):
        follow(team, refuse(team, "newer-writes", *run_words(team)))
    assert data_of(team) == OLD
