"""After a run that changes the hosts, the printed commands bring the team's plans up to date."""

import shutil
import subprocess
from pathlib import Path

import pytest

from runbook.base.state_directory import state_path
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.advice import outdated_plans
from runbook.operate.wrap_up.updated_plans import write_updated_copies
from runbook.plan.file import load as planfile
from runbook.plan.run_status import RunStatus
from tests.support import repair_plans

EXAMPLES = Path(__file__).parents[4] / "plans"


@pytest.fixture(autouse=True)
def team(tmp_path, monkeypatch):
    """The team's example plans, with the nodes m1 to m3, in the current directory."""
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(tmp_path / "state"))
    (state_path() / "runs" / "run").mkdir(parents=True)
    monkeypatch.chdir(shutil.copytree(EXAMPLES / "team" / "prod", tmp_path / "the team's"))


def complete(plan, status=RunStatus.COMPLETE):
    history = RunHistory({}, run_id="run", status=status)
    write_updated_copies(history, plan)
    return list(outdated_plans.list_tasks(history, plan))


def type_updates(tasks):
    for task in tasks:
        if task["id"] == "update-plan":
            subprocess.run(["sh", "-c", task["command"]], check=True)


def plan_for_new_machines(name="prod"):
    text = (EXAMPLES / "fresh-hosts.yaml").read_text().replace("name: prod-eu1", f"name: {name}")
    return planfile.read(text.encode(), Path("new.yaml"))[0]


def read_hosts(file):
    return [node.host for node in planfile.load_hosts(Path(file)).nodes]


def test_after_a_restore_on_new_machines_both_plans_get_the_new_hosts_and_keep_all_else():
    before = planfile.load_backup(Path("backup.yaml"))[0]
    tasks = complete(plan_for_new_machines())
    assert [task["id"] for task in tasks] == ["update-plan", "update-plan", "take-snapshot", "restart-log-shipping"]
    assert tasks[2]["command"] == "runbook snapshot save backup.yaml"  # the backup machine has other directories
    type_updates(tasks)
    assert read_hosts("backup.yaml") == ["cp4.internal", "cp5.internal", "cp6.internal"]
    assert read_hosts("restore.yaml") == read_hosts("backup.yaml")
    assert planfile.load_backup(Path("backup.yaml"))[0].signed_by == before.signed_by
    assert "# a share outside the cluster" in Path("backup.yaml").read_text()
    assert [task["id"] for task in complete(plan_for_new_machines())] == ["take-snapshot", "restart-log-shipping"]


def test_a_worker_that_has_become_a_control_plane_is_no_worker_any_more():
    file = Path("restore.yaml")
    file.write_text(file.read_text().replace("workers: []", "workers:\n    - cp4.internal"))
    type_updates(complete(plan_for_new_machines()))
    assert planfile.load(file).workers == ()
    assert "# with the shipped log" in file.read_text()


def test_a_moved_member_gets_its_new_address():
    text = repair_plans.text("readdress: m2").replace("cp2", "10.0.9.9").replace("10.0.1.11", "10.0.9.9")
    type_updates(complete(planfile.read(text.encode(), Path("plan.yaml"), repairs=True)[0]))
    assert read_hosts("backup.yaml") == ["cp1", "10.0.9.9", "cp3"]
    assert planfile.load_hosts(Path("restore.yaml")).node("m2").peer_urls == ("https://10.0.9.9:2380",)


def test_a_removed_member_leaves_the_plans_and_an_added_one_joins_them():
    type_updates(complete(repair_plans.plan("remove: m3; add: m4", nodes=4)))
    assert read_hosts("backup.yaml") == ["cp1", "cp2", "cp4"]


@pytest.mark.parametrize("entry", ["replace: m2", "add: m3", "restart: m1"])
def test_a_repair_that_leaves_the_hosts_as_the_plans_have_them_gives_no_task(entry):
    assert complete(repair_plans.plan(entry)) == []


def test_a_halted_run_gives_no_task():
    assert complete(plan_for_new_machines(), RunStatus.HALTED) == []


def test_other_files_and_the_plans_of_another_cluster_are_left_alone():
    Path("list.yaml").write_text("[1, 2]")
    Path("broken.yml").write_bytes(b"\xff{")
    (task,) = complete(plan_for_new_machines("staging"))
    assert task["id"] == "update-plan"
    assert task["command"] == ""
