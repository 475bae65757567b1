"""`finish` does not take the answer of another node as proof that a host is clean."""

import pytest

from runbook.engine.runs.directory import all_runs
from runbook.operate.advice import explanation, host_facts
from runbook.operate.replay import replay_run
from runbook.plan.step import Result
from runbook.plan.transport import NO_DIRECTORY
from runbook.plan.trouble import HostFailure, HostFailureCause
from tests.support.driver.fake import FakeDriver
from tests.support.fake.hosts import FakeHosts

pytestmark = pytest.mark.slow


@pytest.fixture
def responder(tmp_path, monkeypatch):
    return FakeDriver(tmp_path, monkeypatch)


def finish_while_m1_answers(responder, result, code):
    settle = FakeHosts.wait_idle_and_claim
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(FakeHosts, "wait_idle_and_claim", lambda *args: settle(*args) | {"m1": result})
        return responder.runbook("finish", all_runs()[0].id, "--yes", "--accept", code=code)


def test_nothing_is_removed_while_an_address_leads_to_another_node(responder):
    run = responder.restore()
    finish_while_m1_answers(responder, Result(None, trouble=HostFailure("it is m2", HostFailureCause.OTHER_NODE)), 4)
    assert all(host.exists(f"{host.node.paths.workspace}/{run.id}") for host in responder.world.hosts.values())
    responder.runbook("resume", run.id, "--plan", str(responder.plan_path))
    responder.runbook("finish", run.id, "--yes")
    assert replay_run(run).closed


def test_a_second_finish_warns_of_a_host_without_the_run(responder):
    run = responder.restore()
    responder.silent = {"m1"}
    responder.runbook("finish", "--yes", "--accept")
    responder.silent = set()
    typed = finish_while_m1_answers(responder, Result(NO_DIRECTORY), 0)
    warning = " ".join(typed.stderr.split())
    assert "nothing was removed for m1" in warning
    assert f"/{run.id}" in warning
    assert explanation.CLOSED not in " ".join((typed.stdout + typed.stderr).split())
    history = replay_run(run)
    assert "m1" in explanation.describe_meaning(history)
    assert host_facts.describe_hosts(history.lines, history)["m1"] != host_facts.REMOVED
