"""Custom steps with absent hosts, failed undos, and output that somebody needs. Typed on the fake hosts."""

import shlex
from pathlib import Path

import pytest

from runbook.engine.runs.directory import all_runs
from tests.support.custom_steps_team import Team, pause, step
from tests.support.fake.hosts import FaultInjector

pytestmark = pytest.mark.slow


@pytest.fixture
def team(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Team:
    return Team(tmp_path, monkeypatch)


def lose_host_in_first_command(team: Team) -> None:
    class Cut(FaultInjector):
        def pass_moment(self, host=None):
            return bool(host and host.name == "m1" and team.ran)

    team.injector = Cut(kind="silent")
    assert team.stops() == "own-step-failed"
    team.injector = FaultInjector()


def test_a_step_on_any_node_is_undone_where_it_ran_although_the_first_node_is_back(team: Team) -> None:
    team.write(step("a", "before-controllers", on="any"))
    team.silent = team.world.absent = {"m1"}
    run = team.restore("--without", "m1")
    old_data = team.ledger.variables["m2"]["RUNBOOK_OLD_DATA"]
    assert team.world.hosts["m2"].is_dir(f"{old_data}/member")
    team.silent = set()
    team.runbook("resume")
    assert team.by_hand == []
    team.runbook("rollback", run.id, "--discard-writes")
    assert team.ran == ["a@m2", "undo a@m2"]


def test_a_step_on_any_node_moves_from_an_absent_node_only_if_it_has_not_succeeded(team: Team) -> None:
    team.world.hosts["m2"].put("/var/lib/ready", "")
    team.write(step("a", on="any"), step("b", on="any", run="note b; test -e /var/lib/ready"), pause("before-outage"))
    team.stops()
    team.silent = team.world.absent = {"m1"}
    assert team.ends("resume", "--without", "m1", code=4) == "paused"
    team.runbook("rollback")
    assert team.ran == ["a@m1", "b@m1", "b@m2", "undo b@m2", "undo a@m2"]


def test_a_step_on_any_node_halts_if_the_absent_node_may_have_run_it(team: Team) -> None:
    team.write(step("a", on="any"), pause("before-outage"))
    lose_host_in_first_command(team)
    team.silent = team.world.absent = {"m1"}
    assert team.ends("resume", "--without", "m1", code=4) == "own-step-failed"
    assert team.ran == ["a@m1"]
    assert team.ends("resume", code=4) == "paused"
    assert team.ran == ["a@m1", "a@m2"]


@pytest.mark.parametrize(("words", "code"), [(("resume", "--skip-step", "a"), 4), (("rollback",), 0)])
def test_a_running_command_is_ended(team: Team, words: tuple[str, ...], code: int) -> None:
    team.write(step("a", on="m1", run="note a;" + "note more;" * 50 + "note end"), pause("before-outage"))
    lose_host_in_first_command(team)
    team.runbook(*words, code=code)
    assert "end@m1" not in team.ran


def test_workers_get_no_kubeconfig_and_keep_no_file(team: Team) -> None:
    team.write_with_workers(step("a", on="workers"), pause("before-outage"))
    run = team.restore(code=4)
    assert team.ledger.variables["w2"] == {"RUNBOOK_RUN": run.id, "RUNBOOK_NODE": "w2"}
    team.runbook("rollback")
    assert team.ran == ["a@w1", "a@w2", "undo a@w1", "undo a@w2"]
    assert not team.world.hosts["w1"].exists(f"/var/lib/etcd-runbook/{run.id}")


def test_a_lost_worker_can_be_left_out(team: Team) -> None:
    team.write_with_workers(step("a", on="workers"), pause("before-outage"))
    team.silent = {"w1"}
    assert team.stops() == "own-step-failed"
    (advice,) = (command for command in team.status["next"] if "resume" in command and "--without w1" in command)
    assert team.ends(*shlex.split(advice)[1:], code=4) == "paused"
    assert [task["on"] for task in team.by_hand] == ["w1"]
    team.runbook("rollback")
    assert team.ran == ["a@w2", "undo a@w2"]


@pytest.mark.parametrize("at", ["before-outage", "before-controllers"])
def test_the_advised_rollback_repeats_only_the_failed_undos(team: Team, at: str) -> None:
    team.world.hosts["m1"].put("/var/lib/ready", "")
    on_hosts = step("b", on="all", undo="note undo b; test -e /var/lib/ready")
    team.write(step("a", undo="note undo a; test -e ready"), on_hosts, step("c"), pause(at))
    team.stops()
    assert "steps/1-a.local.undo." in team.runbook("rollback", "--discard-writes", code=7).stderr
    (team.home / "ready").touch()
    for host in team.world.members:
        host.put("/var/lib/ready", "")
    team.ledger.notes.clear()
    team.runbook(*shlex.split(team.status["next"][0])[1:])
    assert team.ran == ["undo b@m2", "undo b@m3", "undo a"]
    assert (team.by_hand, team.data, team.locked) == ([], {"old"}, [])


def test_the_error_and_the_report_name_the_file_with_the_output(team: Team) -> None:
    (team.home / "output").write_text("the cause\npassword=hunter2hunter2\n1\n2\n3\n")
    team.write(step("../hold it", run="cat output; false"))
    error = team.runbook("run", str(team.plan_path), "--yes", code=4).stderr
    (run,) = all_runs()
    (file,) = (run.path / "steps").iterdir()
    assert file.read_text().startswith("the cause\n")
    assert "hunter2" not in file.read_text()
    assert file.stat().st_mode & 0o077 == 0
    assert str(file) in error
    for options in ((), ("--output", "json"), ("--output", "html")):
        assert file.name in team.runbook("report", *options).stdout


def test_a_failed_undo_holds_up_neither_a_new_run_nor_finish(team: Team) -> None:
    team.write(step("a", on="m1", undo="note undo a; exit 1"), pause("before-outage"))
    run = team.restore(code=4)
    team.runbook("rollback", code=7)
    team.runbook("rollback", code=7)
    team.write(pause("before-outage"))
    assert team.stops() == "paused"
    (new_run,) = (other for other in all_runs() if other.id != run.id)
    team.runbook("rollback", new_run.id)
    team.runbook("finish", run.id, "--yes")
    team.runbook("rollback", run.id)
    assert team.ran == ["a@m1", "undo a@m1", "undo a@m1"]


@pytest.mark.parametrize("place", ["local", "any"])
def test_a_command_waits_until_new_api_servers_know_its_rights(team: Team, place: str) -> None:
    ran_at_each_wait = []
    programs = team.world.hosts["m3"].own_programs
    kubectl = programs["kubectl"]

    def watched(argv, out, err):
        if argv[-1] == "/api/v1/namespaces/default":
            ran_at_each_wait.append(len(team.ran))
        return kubectl(argv, out, err)

    programs["kubectl"] = watched
    team.write(step("a", "before-outage", on=place), step("b", "before-controllers", on=place))
    team.runbook("rollback", team.restore().id, "--discard-writes")
    assert ran_at_each_wait == [1, 2, 3], "before b and both undos, but not on the old cluster, which may be dead"
