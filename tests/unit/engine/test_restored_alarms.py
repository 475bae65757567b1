"""A run clears the alarm that a snapshot brings back, and does not wait for what cannot change."""

import pytest

from runbook.hosts.programs import member_view
from runbook.hosts.programs.clients import etcdctl_by_hand
from runbook.plan.reason import RESTORED_ALARM
from runbook.plan.step import Result, RunInputs, Target
from tests.support.fake.sessions import Simulation, plan
from tests.support.fake.sweep import no_checks

NOSPACE = 1
CORRUPT = 2


def mends(simulation):
    return [line["host"] for line in simulation.lines if line["event"] == "begin" and ".mend." in line["key"]]


@pytest.mark.slow
@pytest.mark.parametrize("alarm", [NOSPACE, CORRUPT])
def test_a_run_and_its_late_rollback_clear_the_alarm(alarm):
    no_checks()
    simulation = Simulation(plan())
    simulation.world.alarms = [alarm]
    assert simulation.session("forward") == "complete"
    simulation.world.alarms = [alarm]
    assert simulation.session("backward") == "rolled-back"
    assert mends(simulation) == ["m1", "m1"]


def test_a_run_without_an_alarm_has_no_further_command():
    no_checks()
    simulation = Simulation(plan())
    assert simulation.session("forward") == "complete"
    assert mends(simulation) == []


def test_an_alarm_that_stays_halts_at_once_and_resume_tries_again():
    no_checks()
    simulation = Simulation(plan())
    simulation.world.alarms = [NOSPACE]
    simulation.world.is_over_quota = True
    assert simulation.session("forward").startswith("Halted")
    assert simulation.world.now < simulation.plan.timeouts.quorum
    assert not any("kube-apiserver" in host.containers for host in simulation.world.members)
    simulation.world.is_over_quota = False
    assert simulation.session("forward") == "complete"
    assert mends(simulation) == ["m1", "m1"]


def test_a_node_that_catches_up_does_not_disarm_corrupt():
    target = Target(plan(), RunInputs(returning_node="m3"), plan().node("m3"))
    reason = member_view.judge_alarms(target, Result(0, '{"header": {}, "alarms": [{"alarm": 2}]}'))
    assert reason.final
    assert reason.code != RESTORED_ALARM


@pytest.mark.parametrize("error", ["auth: user not found", "auth: permission denied", "etcdserver: user name is empty"])
def test_a_refused_login_is_final_and_has_a_whole_command(error):
    target = Target(plan(), RunInputs(), plan().node("m1"))
    reason = member_view.bind_judge(member_view.judge_members, target)(Result(1, err=error))
    assert reason.final
    assert f"--endpoints={target.node.client_urls[0]} " in reason.text
    assert f"--key={target.node.paths.etcd_key} " in reason.text
    assert reason.text.endswith(etcdctl_by_hand(target, "--user=root", "auth", "disable"))
