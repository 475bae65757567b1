"""`finish` does not take the answer of another node as proof that a host is clean."""

import pytest

from runbook.guidance import explanation, host_facts
from runbook.model.step import Result
from runbook.model.transport import NO_DIRECTORY
from runbook.model.trouble import HostFailure, HostFailureCause
from runbook.procedures.replay import replay_run
from runbook.runs.directory import all_runs
from tests.fake.desk import Desk
from tests.fake.hosts import FakeHosts

pytestmark = pytest.mark.slow


@pytest.fixture
def desk(tmp_path, monkeypatch):
    return Desk(tmp_path, monkeypatch)


def finish_while_m1_answers(desk, result, code):
    settle = FakeHosts.wait_idle_and_claim
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(FakeHosts, "wait_idle_and_claim", lambda *args: settle(*args) | {"m1": result})
        return desk.type("finish", all_runs()[0].id, "--yes", "--accept", code=code)


def test_nothing_is_removed_while_an_address_leads_to_another_node(desk):
    run = desk.restore()
    finish_while_m1_answers(desk, Result(None, trouble=HostFailure("it is m2", HostFailureCause.OTHER_NODE)), 4)
    assert all(host.exists(f"{host.node.paths.workspace}/{run.id}") for host in desk.world.hosts.values())
    desk.type("resume", run.id, "--plan", str(desk.plan_path))
    desk.type("finish", run.id, "--yes")
    assert replay_run(run).closed


def test_a_second_finish_warns_of_a_host_without_the_run(desk):
    run = desk.restore()
    desk.silent = {"m1"}
    desk.type("finish", "--yes", "--accept")
    desk.silent = set()
    typed = finish_while_m1_answers(desk, Result(NO_DIRECTORY), 0)
    warning = " ".join(typed.err.split())
    assert "nothing was removed for m1" in warning
    assert f"/{run.id}" in warning
    assert explanation.CLOSED not in " ".join((typed.out + typed.err).split())
    history = replay_run(run)
    assert "m1" in explanation.describe_meaning(history)
    assert host_facts.describe_hosts(history.lines, history)["m1"] != host_facts.REMOVED
