"""The responder's machine is lost, or another one takes over."""

import json

import pytest

from tests.lab.faults.rows import Row
from tests.support.driver.witness import BUMP
from tests.support.errors import next_steps
from tests.support.journal_commands import begins, reaches

API_SERVER = "/etc/kubernetes/manifests/kube-apiserver.yaml"


@pytest.mark.parametrize(
    "step",
    [
        "StageSnapshot",
        "StopApiServers",
        "StopEtcd",
        "SwapData",
        "StartApiServers",
    ],
)
def test_another_machine_adopts_and_resumes_the_run_of_a_lost_laptop(row: Row, step: str) -> None:
    """The responder's whole disk is lost | at the begin of a step, before, in, and at the end of the outage."""
    row.kill_at(("run", row.plan, "--yes"), begins(step))
    second = row.lose_laptop()
    said = second.adopt()
    assert f"{second.lines()[0]['run']}: " in said
    assert next_steps(said)[0].verb == "resume"
    parked = [n.name for n in row.lab.nodes if row.lab.exec(n.name, ["test", "-e", API_SERVER]).returncode]
    if parked:  # killed at the begin of the first command, the engine may not have sent it
        assert json.loads(second.runbook("status", "--output", "json").stdout)["outage_running"]
    second.runbook("resume")
    assert json.loads(second.runbook("report", "--output", "json").stdout)["outages"]
    second.restored()
    row.outcome = second.outcome


def test_another_machine_adopts_and_rolls_back_the_run_of_a_lost_laptop(row: Row) -> None:
    """The responder's whole disk is lost, then rolled back elsewhere | in the swap."""
    row.kill_at(("run", row.plan, "--yes"), begins("SwapData"))
    second = row.lose_laptop()
    second.adopt("m2")
    second.runbook("rollback")
    second.rolled_back()
    row.outcome = second.outcome


def test_the_old_engine_is_refused_after_an_adoption(row: Row) -> None:
    """The old engine wakes up after an adopt | in the outage."""
    row.kill_at(("run", row.plan, "--yes"), reaches("StopEtcd", "ACTING"))
    second = row.another_machine()
    second.adopt()
    woken = row.runbook("resume", code=6)
    assert "run-taken-over" in woken.stderr
    again = row.runbook("rollback", code=6)
    assert "run-taken-over" in again.stderr
    second.runbook("resume")
    second.restored()
    row.outcome = second.outcome


@pytest.mark.parametrize("how", ["resume", "rollback"])
def test_the_old_engine_changes_nothing_after_another_machine_has_ended_the_run(row: Row, how: str) -> None:
    """The old engine wakes up after another machine has ended the run | nothing of it is left on the hosts."""
    row.kill_at(("run", row.plan, "--yes"), reaches("StopEtcd", "ACTING"))
    second = row.another_machine()
    second.adopt()
    second.runbook(how)
    (second.restored if how == "resume" else second.rolled_back)()
    before = row.tree()
    woken = row.runbook("resume", code=6)
    assert "run-ended-elsewhere" in woken.stderr
    assert row.tree() == before
    row.lab.wait_healthy(120)
    if how == "resume":
        row.assert_restored(row.snapshot_revision + BUMP)
    else:
        row.assert_old(row.least)
    row.outcome = f"{second.outcome}, and not touched again"
