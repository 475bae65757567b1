"""A plan's file as the handle of its run, on the fake hosts: on the first machine, and in a colleague's checkout."""

import shlex
from pathlib import Path
from unittest import mock

import pytest
import yaml

from runbook.engine.runs.directory import Run, all_runs
from runbook.operate.approved_plan import try_load_plan
from runbook.operate.custom_steps.step_runner import CustomStepRunner
from runbook.operate.replay import replay_run
from runbook.operate.selection.run_selection import list_other_open_runs
from runbook.plan.finding import Finding, Severity
from runbook.plan.host_lock import LockHolder
from runbook.plan.step import Step
from runbook.plan.transport import Claim
from tests.support.colleagues import FILE, Colleagues
from tests.support.custom_steps_team import POINTS, SNAPSHOT, pause, step

pytestmark = pytest.mark.slow


@pytest.fixture
def team(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Colleagues:
    team = Colleagues(tmp_path, monkeypatch)
    team.write(step("a"), pause("before-outage"), step("b", run="touch here"))
    return team


@pytest.mark.parametrize(
    "source",
    [
        pytest.param("  snapshot: {from: other.db}\n", id="the plan names another snapshot"),
        pytest.param("", id="the plan names no snapshot"),
    ],
)
def test_a_colleague_sees_takes_over_and_ends_a_run_with_another_snapshot(team: Colleagues, source: str) -> None:
    team.plan_path.write_text(team.plan_path.read_text().replace('  snapshot: {from: "file:///s.db"}\n', source))
    run = team.restore("--snapshot", "file:///s.db", code=4)
    directory = team.check_out()
    team.use_machine("colleague")
    status_document = team.document("status", FILE, "--exit-code", code=4)
    assert status_document["run"] == run.id
    assert status_document["paused"]["message"] == "Ask the {team}."
    assert status_document["next"] == [f"runbook adopt {FILE}"]
    assert team.ends("resume", FILE, code=6) == "run-locked"
    assert not (team.home / "colleague").exists()

    adopted = team.runbook("adopt", FILE)
    assert "Ask the {team}." in adopted.stdout
    assert "--approve-local" not in adopted.stdout
    team.runbook("resume", FILE)
    assert list(team.home.rglob("here")) == [directory / "here"]
    assert team.data == {SNAPSHOT}
    assert team.warnings == []
    team.runbook("finish", FILE, "--yes")
    assert team.document("report", FILE)["run"] == run.id
    assert team.ends("status", FILE, code=2) == "no-run-known"
    no_run = team.runbook("status", FILE, code=2)
    assert "a run may also never have reached the hosts" in " ".join(no_run.stderr.split())
    assert no_run.next[-1].startswith(f"runbook triage {FILE}" if source else "runbook triage --host")


def test_the_first_machine_learns_of_the_takeover_and_of_the_end(team: Colleagues) -> None:
    run = team.restore(code=4)
    team.check_out()
    assert team.document("status", FILE, "--from-hosts")["next"][0] == f"runbook resume {run.id}"
    team.use_machine("colleague")
    team.runbook("adopt", FILE)
    team.use_machine("state")
    assert team.document("status", "--from-hosts")["next"][0].startswith("runbook adopt --host")
    assert team.ends("finish", FILE, "--yes", code=2) == "run-not-finished"
    team.use_machine("colleague")
    team.runbook("rollback", FILE)
    assert team.ran == ["a", "undo a"]

    team.use_machine("state")
    team.silent = {"m3"}
    assert team.ends("finish", FILE, "--yes", code=2) == "run-not-finished"
    team.silent = set()
    advice = team.document("status", FILE, "--from-hosts", code=2)["next"][0]
    team.runbook(*shlex.split(advice)[1:], "--yes")
    assert replay_run(run).ended_elsewhere


@pytest.mark.parametrize(
    ("silence", "code"),
    [
        pytest.param(3, 5, id="the process was active just now"),
        pytest.param(3600, 4, id="the process has long been silent"),
    ],
)
def test_a_paused_run_that_a_newer_process_has_claimed_may_be_in_progress(
    team: Colleagues, silence: int, code: int
) -> None:
    run = team.restore(code=4)
    for host in team.world.hosts.values():
        host.put(f"/var/lib/etcd-runbook/{run.id}/epoch", "9")
    locks = {"m1": LockHolder(run.id, "", "", "", silence)}
    team.patch.setattr("runbook.operate.adopt.status_from_hosts.read_lock_holders", lambda *_: locks)
    team.check_out()
    team.use_machine("colleague")
    team.runbook("status", FILE, "--exit-code", code=code)


def test_refused_runs_do_not_count_and_several_are_listed(team: Colleagues) -> None:
    team.write()
    first = team.restore()
    team.findings["preflight"] = [Finding("DiskSpace", "m1", Severity.BLOCKS, "full")]
    team.restore(code=3)
    team.findings["preflight"] = []
    team.check_out()
    assert team.document("status", FILE)["run"] == first.id
    team.raise_bump()
    second = team.restore("--pause-at", "before-outage", code=4)
    for verb in ("report", "finish", "serve"):
        refused = team.runbook(verb, FILE, code=2)
        assert first.id in refused.stderr
        assert second.id in refused.stderr
        assert "run-ambiguous" in refused.stderr
    team.runbook("resume", FILE)
    team.use_machine("colleague")
    refused = team.runbook("adopt", FILE, code=2)
    assert first.id in refused.stderr
    assert second.id in refused.stderr
    assert "run-ambiguous" in refused.stderr
    (advice,) = team.document("status", FILE, "--run", second.id)["next"]
    assert team.document(*shlex.split(advice)[1:])["run"] == second.id


@pytest.mark.parametrize(
    ("old", "new"),
    [
        pytest.param("https://10.0.1.", "https://10.0.2.", id="other peer URLs"),
        pytest.param("ssh: {", "ssh: {jump: staging, ", id="another jump host"),
    ],
)
def test_another_cluster_with_the_same_name_has_other_runs(team: Colleagues, old: str, new: str) -> None:
    team.stops()
    team.check_out(old, new)
    team.silent = set(team.world.hosts)  # the fake has one cluster, whatever the route
    assert team.ends("rollback", FILE, code=2) == "no-run-known"


@pytest.mark.parametrize("verb", ["finish", "report"])
def test_a_plan_without_a_run_names_the_open_run_of_another_plan_for_its_hosts(team: Colleagues, verb: str) -> None:
    run = team.restore(code=4)
    document = yaml.safe_load(team.plan_path.read_text())
    spec = {"repair": [{"restart": "m1"}], "nodes": document["spec"]["nodes"], "ssh": document["spec"]["ssh"]}
    repair_path = team.home / "repair.yaml"
    repair_path.write_text(yaml.safe_dump(document | {"kind": "EtcdRepair", "spec": spec}))
    refused = team.runbook(verb, str(repair_path), code=2)
    assert "no-run-known" in refused.stderr
    assert f"runbook status {run.id}" in refused.stderr


def test_the_file_gives_the_logins_but_approves_no_other_commands(team: Colleagues) -> None:
    team.stops()
    team.write(step("a"), pause("before-outage"), step("b", run="true"))
    directory = team.check_out("host: 10.0.1.11", "host: ops@10.0.1.11")
    team.use_machine("colleague")
    digest = team.document("adopt", FILE)["local_checks_digest"]
    (run,) = all_runs()
    plan = try_load_plan(run, replay_run(run))
    assert plan
    assert plan.nodes[1].ssh.user == "ops"
    assert plan.nodes[1].ssh.identity_file == directory / "key"
    assert team.ends("resume", FILE, code=4) == "local-not-approved"
    assert "spec.steps" in team.warnings[0]
    team.runbook("resume", FILE, "--approve-local", digest)
    assert (directory / "here").exists()


def test_a_host_that_the_file_lacks_is_never_contacted(team: Colleagues) -> None:
    team.stops()
    team.check_out("    - {name: m3", "    # {name: m3")
    team.use_machine("colleague")
    assert team.ends("adopt", FILE, code=2) == "plan-pinned"
    assert all_runs() == []


def test_status_never_advises_a_takeover_for_hosts_that_are_silent(team: Colleagues) -> None:
    team.check_out()
    team.silent = set(team.world.hosts)
    assert team.document("status", FILE, code=4)["next"] == [f"runbook status {FILE} --output json"]


def test_after_adopt_by_host_the_same_plan_approves_and_sets_the_directory(team: Colleagues) -> None:
    run = team.restore(code=4)
    adopted = team.adopt()
    approval = f"{run.id} --approve-local {adopted['local_checks_digest']}"
    assert adopted["next"] == [f"runbook resume {approval}", f"runbook rollback {approval}"]
    directory = team.check_out()
    team.runbook("resume", "--plan", FILE)
    assert list(team.home.rglob("here")) == [directory / "here"]


def test_an_approval_warns_of_scripts_that_are_not_here(team: Colleagues) -> None:
    team.write(step("a", undo="./argo.sh continue"), pause("before-outage"))
    team.stops()
    team.runbook("rollback", "--approve-local", team.adopt()["local_checks_digest"], code=7)
    assert "./argo.sh" in team.warnings[0]


def test_the_plan_still_names_a_run_whose_undo_has_failed(team: Colleagues) -> None:
    team.write(step("a", undo="rm held"), pause("before-outage"))
    team.stops()
    team.runbook("rollback", str(team.plan_path), code=7)
    (team.home / "held").touch()
    team.runbook("rollback", str(team.plan_path))
    assert not (team.home / "held").exists()


def test_a_copy_of_the_plan_without_its_scripts_leaves_the_steps_where_they_are(team: Colleagues) -> None:
    (team.home / "argo.sh").write_text("touch here")
    team.write(pause("before-outage"), step("b", run="sh argo.sh"))
    team.stops()
    team.check_out()
    team.runbook("resume", "--plan", FILE)
    assert list(team.home.rglob("here")) == [team.home / "here"]


def test_resume_adds_pauses_that_lie_ahead(team: Colleagues) -> None:
    team.write(pause(POINTS[0]), *(step(point, point) for point in POINTS))
    team.stops()
    assert team.ends("resume", "--pause-at", POINTS[0], code=2) == "step-option"
    assert team.ends("resume", "--pause-at", POINTS[2], "--pause-at", POINTS[1], code=4) == "paused"
    assert team.ran == [POINTS[0]]
    assert team.ends("resume", "--pause-at", POINTS[1], code=2) == "step-option"
    team.check_out()
    team.use_machine("colleague")
    team.runbook("adopt", FILE)
    assert team.ends("resume", code=4) == "paused"
    assert team.ran == list(POINTS[:2])
    team.runbook("resume")
    assert team.ran == list(POINTS)
    assert team.status["other_steps"] is False
    team.runbook("report")


@pytest.mark.parametrize(
    ("command", "directory"),
    [
        pytest.param("touch here", "checkout/prod", id="the same command"),
        pytest.param("touch ./here", "", id="another command"),
    ],
)
def test_steps_move_only_to_a_file_with_the_runs_own_commands(team: Colleagues, command: str, directory: str) -> None:
    team.stops()
    team.check_out("touch here", command)
    team.runbook("resume", "--plan", FILE)
    assert list(team.home.rglob("here")) == [team.home / directory / "here"]


def test_the_webhooks_are_the_files_with_their_secrets(team: Colleagues) -> None:
    team.stops()
    team.check_out("  steps:", "  notify: [{urlFrom: {env: URL}, headersFrom: {env: MINE}, on: [paused]}]\n  steps:")
    team.use_machine("colleague")
    team.runbook("adopt", FILE)
    (run,) = all_runs()
    plan = try_load_plan(run, replay_run(run))
    assert plan
    (webhook,) = plan.notify
    assert webhook.headers_from.env == "MINE"
    assert webhook.on == ("paused",)


@pytest.mark.parametrize(
    ("name", "takeover"),
    [
        pytest.param("fake", f"runbook adopt {FILE}", id="the plan has the run's name"),
        pytest.param("other", "runbook adopt --host", id="the plan has another name"),
    ],
)
def test_a_locked_host_leads_to_a_look_before_a_takeover(team: Colleagues, name: str, takeover: str) -> None:
    run = team.restore(code=4)
    team.check_out("name: fake", f"name: {name}")
    team.use_machine("colleague")
    (refusal,) = team.results(team.runbook("run", FILE, "--yes", "--output", "json", code=6))
    assert refusal["next"][0] == f"runbook status {FILE} --run {run.id}"
    (advice,) = team.document(*shlex.split(refusal["next"][0])[1:])["next"]
    assert advice.startswith(takeover)
    assert team.document(*shlex.split(advice)[1:])["run"] == run.id


def test_a_paused_run_is_halted_only_in_json(team: Colleagues) -> None:
    paused_run = team.restore(code=4)
    assert "halted" not in team.runbook("finish", paused_run.id, "--yes", code=2).stderr.replace(str(team.home), "")
    (other,) = list_other_open_runs(Run(team.home / "another"))
    assert other["state"] == "halted"
    assert other["display_state"] == "paused"


@pytest.mark.parametrize("point", POINTS[:2])
def test_an_undo_is_tried_again_while_a_node_stays_absent(team: Colleagues, point: str) -> None:
    team.write(step("a", undo="rm held"), pause(point))
    team.silent = {"m1"}
    team.world.hosts["m1"].reachable = False
    run = team.restore("--without", "m1", code=4)
    team.runbook("rollback", "--discard-writes", code=7)
    assert team.ends("rollback", code=7) == "undo-by-hand"
    assert f"runbook rollback {run.id}" in team.status["next"]
    (team.home / "held").touch()
    team.runbook("rollback")
    assert not (team.home / "held").exists()


def test_no_retry_of_a_local_command_is_advised_without_its_approval(team: Colleagues) -> None:
    team.write(step("a", run="exit 1"))
    run = team.restore(code=4)
    approval = f"{run.id} --approve-local {team.adopt()['local_checks_digest']}"
    assert f"runbook resume {approval}" in team.status["next"]
    assert f"runbook resume {run.id}" not in team.status["next"]


@pytest.mark.parametrize(
    ("is_swept", "reference"),
    [
        pytest.param(False, "run-taken-over", id="the colleague has taken over"),
        pytest.param(True, "run-ended-elsewhere", id="the colleague has also cleaned up"),
    ],
)
def test_a_step_that_a_colleague_has_ended_is_not_called_a_failure(
    team: Colleagues, is_swept: bool, reference: str
) -> None:
    team.write(step("a", run="exit 143") | {"on": "m1"})
    act = CustomStepRunner.act

    def act_and_lose_the_run(runner: CustomStepRunner, custom_step: Step) -> None:
        act(runner, custom_step)
        run = runner.active_run
        for target in run.executor.nodes:
            team.world.hosts[target.name].put(f"{target.run_dir}/epoch", "9")
        if is_swept:
            colleague = team.connect_to(run.executor.nodes, Claim(9, "colleague"))
            sweeps = {target.name: run.procedure.sweep(target, ()) for target in run.executor.nodes}
            colleague.act(sweeps, "sweep", mock.Mock())

    team.patch.setattr(CustomStepRunner, "act", act_and_lose_the_run)
    assert team.stops(code=6) == reference


def test_adopt_prints_its_command_for_a_locking_run_with_another_name(team: Colleagues) -> None:
    team.stops()
    team.check_out("{name: fake}", "{name: team}")
    team.use_machine("colleague")
    (command,) = (step for step in team.document("adopt", FILE, code=2)["next"] if step.startswith("runbook adopt "))
    assert f"--run {team.document(*shlex.split(command)[1:])['run']}" in command
