"""Within an outage, `resume` and `rollback` first ask whether it still holds."""

from __future__ import annotations

from unittest import mock

import pytest

from runbook.engine.executor import Executor
from runbook.guidance import unaccepted_loss
from runbook.procedures.replay import replay
from tests.fake.desk import Desk
from tests.fake.machine import MANIFEST
from tests.support.waiting_cluster import WaitingCluster

pytestmark = pytest.mark.slow

ALL = ("m1", "m2", "m3")


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    return WaitingCluster(Desk(tmp_path, monkeypatch))


def halt_before(cluster, step):
    cluster.interrupt(step, "run", str(cluster.desk.plan_path), "--yes")


def put_back(world, hosts=ALL, only=""):
    for host in map(world.hosts.get, hosts):
        for name in [only] if only else host.static_pods:
            host.put(f"{host.node.paths.manifests}/{name}", MANIFEST.format(name=name))
    for host in world.hosts.values():
        host.reconcile()
    world.violations.clear()  # they are not the run's doing


def write(world):
    for host in world.members:
        world.client_writes[host.lineage()] += 1


def kinds_of_data(world):
    return {world.origin(host.lineage()) for host in world.members}


@pytest.mark.parametrize("step", ["StopEtcd", "SwapData"])
@pytest.mark.parametrize("meddle", [put_back, lambda world: put_back(world, ["m2"]), write])
def test_over_the_old_data_resume_needs_consent(cluster, step, meddle):
    desk = cluster.desk
    halt_before(cluster, step)
    meddle(desk.world)
    for _ in range(2):
        (result,) = desk.results(desk.type("resume", "--output=json", code=4))
        assert (result["reference"], kinds_of_data(desk.world)) == ("more-at-stake", {"old"})
    desk.type(*result["next"][1].split()[1:])
    assert (kinds_of_data(desk.world), desk.world.violations) == ({"the plan's snapshot"}, [])


@pytest.mark.parametrize(("agrees", "code"), [(0, 2), (1, 0)])
def test_a_person_is_asked_once(cluster, agrees, code):
    halt_before(cluster, "SwapData")
    put_back(cluster.desk.world)
    cluster.agrees = agrees
    cluster.meanwhile = cluster.write
    cluster.give_a_terminal()
    cluster.desk.type("resume", code=code)
    (question,) = cluster.prompts
    assert question.startswith("More is at stake")


def test_the_bump_is_checked_again(cluster):
    halt_before(cluster, "SwapData")
    put_back(cluster.desk.world)
    cluster.revision = 10**7
    cluster.desk.type("resume", "--yes", code=3)
    assert kinds_of_data(cluster.desk.world) == {"old"}


def test_the_guards_about_outside_hosts_are_repeated(cluster):
    halt_before(cluster, "SwapData")
    put_back(cluster.desk.world)
    cluster.failing_check = "Peers"
    cluster.desk.type("resume", "--yes", code=3)
    assert kinds_of_data(cluster.desk.world) == {"old"}


@pytest.mark.parametrize(("only", "options"), [("etcd.yaml", ()), ("", ("--yes",))])
def test_a_repeated_stop_that_has_sent_nothing_leaves_the_first_proof_in_force(cluster, only, options):
    desk = cluster.desk
    halt_before(cluster, "SwapData")
    put_back(desk.world, only=only)
    with mock.patch.object(Executor, "act", side_effect=KeyboardInterrupt):
        desk.type("resume", *options, code=130)
    put_back(desk.world)
    desk.type("resume", code=4)
    assert kinds_of_data(desk.world) == {"old"}


def swap_only(hosts, purpose):
    """Press Ctrl-C once the swap, or its undo, has run on these hosts alone."""
    run_actions = Executor.run_actions

    def cut_off(executor, step, actions, wanted, *more):
        if (step.id(), wanted) != ("SwapData", purpose):
            return run_actions(executor, step, actions, wanted, *more)
        run_actions(executor, step, {host: actions[host] for host in hosts}, wanted, *more)
        raise KeyboardInterrupt

    return mock.patch.object(Executor, "run_actions", cut_off)


def test_a_rollback_completes_a_swap_whose_data_a_majority_has_served(cluster):
    desk = cluster.desk
    with swap_only(["m1", "m2"], "do"):
        desk.type("run", str(desk.plan_path), "--yes", code=130)
    put_back(desk.world)
    desk.type("rollback", code=2)
    desk.type("rollback", "--discard-writes", "--from", "m3")
    assert (kinds_of_data(desk.world), desk.world.violations) == ({"old"}, [])


def test_a_person_is_asked_also_if_an_earlier_command_has_seen_the_revival(cluster):
    desk = cluster.desk
    with swap_only(["m1", "m2"], "do"):
        desk.type("run", str(desk.plan_path), "--yes", code=130)
    put_back(desk.world)
    desk.type("rollback", code=2)
    cluster.agrees = 0
    cluster.give_a_terminal()
    desk.type("rollback", "--discard-writes", "--from", "m3", code=2)
    assert len(cluster.prompts) == 1


def test_a_rollback_does_without_a_member_that_has_swapped_back_while_the_others_served(cluster):
    desk = cluster.desk
    halt_before(cluster, "StartEtcd")
    with swap_only(["m1"], "undo"):
        desk.type("rollback", code=130)
    put_back(desk.world)
    advised = ["runbook", "rollback"]
    for code in (2, 4):
        (result,) = desk.results(desk.type(*advised[1:], "--output=json", code=code))
        advised = result["next"][0].split()
        assert all("kube-apiserver" in host.containers for host in desk.world.members)
    desk.type(*advised[1:])
    assert kinds_of_data(desk.world) == {"old"}
    assert not [violation for violation in desk.world.violations if "serves revision" in violation]


def test_over_the_old_data_a_rollback_asks_nothing_and_starts_the_rest(cluster):
    desk = cluster.desk
    halt_before(cluster, "SwapData")
    put_back(desk.world, ["m1", "m2"])
    desk.type("resume", code=4)
    desk.type("rollback")
    assert all("kube-apiserver" in host.containers for host in desk.world.members)


@pytest.mark.parametrize("step", ["StartEtcd", "StartApiServers"])
@pytest.mark.parametrize("meddle", [put_back, lambda world: put_back(world, ["m2"]), write])
@pytest.mark.parametrize("command", ["resume", "rollback"])
def test_over_the_restored_data_only_a_rollback_needs_consent(cluster, step, meddle, command):
    desk = cluster.desk
    halt_before(cluster, step)
    meddle(desk.world)
    if command == "resume":
        desk.type("resume")
        assert (kinds_of_data(desk.world), len(cluster.prompts)) == ({"the plan's snapshot"}, 0)
        return
    (result,) = desk.results(desk.type("rollback", "--yes", "--output=json", code=2))
    assert (result["reference"], kinds_of_data(desk.world)) == ("consent-needed", {"the plan's snapshot"})
    desk.type(*result["next"][0].split()[1:])
    assert (kinds_of_data(desk.world), cluster.history.generation.number) == ({"old"}, 1)
    assert not [violation for violation in desk.world.violations if "serves revision" in violation]


def test_after_a_cancelled_rollback_the_revived_cluster_goes_on_serving(cluster):
    desk = cluster.desk
    halt_before(cluster, "StartEtcd")
    put_back(desk.world, ["m1", "m3"])
    cluster.interrupt("SwapData", "rollback", "--discard-writes")
    desk.type("rollback", "--to-restored", "--discard-writes", code=4)
    assert all("kube-apiserver" in host.containers for host in desk.world.members)
    assert "API is down" not in " ".join(desk.type("status").out.split())
    outage_count = len(cluster.history.outages)
    desk.type("resume")
    assert (len(cluster.history.outages), desk.world.violations) == (outage_count, [])


def test_no_member_starts_under_an_api_server_that_has_come_back(cluster):
    halt_before(cluster, "StartEtcd")
    put_back(cluster.desk.world, only="kube-apiserver.yaml")
    cluster.desk.type("resume")
    assert cluster.desk.world.violations == []


@pytest.mark.parametrize("step", ["SwapData", "StartEtcd"])
def test_an_etcd_that_was_started_alone_needs_no_consent_and_no_work_by_hand(cluster, step):
    halt_before(cluster, step)
    put_back(cluster.desk.world, ["m2"], only="etcd.yaml")
    cluster.desk.type("resume")
    assert cluster.desk.world.violations == []


@pytest.mark.parametrize("step", ["StopEtcd", "SwapData", "StartEtcd", "StartApiServers"])
def test_writes_from_before_the_stop_and_a_reboot_are_no_sign(cluster, step):
    write(cluster.desk.world)
    halt_before(cluster, step)
    cluster.desk.world.hosts["m1"].reboot()
    cluster.desk.type("resume")
    assert not cluster.history.was_revived


@pytest.mark.parametrize("fields", [{}, {"unaccepted": {"count": 0}}], ids=["uncompared", "restored by hand"])
def test_finish_names_the_writes_although_the_responder_has_agreed(cluster, fields):
    halt_before(cluster, "SwapData")
    put_back(cluster.desk.world)
    cluster.write()
    cluster.desk.type("resume", "--yes")
    lines = cluster.history.lines
    loss = {**lines[-1], "event": "loss", "why": "", "member": "m1", "created": 70, "changed": 0, "deleted": 0}
    (warning,) = unaccepted_loss.list_warnings(replay([*lines, loss | fields]))
    assert "70 objects" in warning
