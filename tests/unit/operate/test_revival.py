"""Within an outage, `resume` and `rollback` first ask whether it still holds."""

import re
from unittest import mock

import pytest

from runbook.engine.executor import Executor
from runbook.hosts.remote_command import REBOOTED_MESSAGE
from runbook.operate.advice.explanation import OLD_DATA_IS_BACK
from runbook.operate.advice.next_steps import SILENT_NOW_TEXT
from runbook.operate.consent import revival
from runbook.operate.replay import replay, replay_run
from runbook.operate.view.report.aftercare import list_verified
from runbook.operate.wrap_up import only_copies
from runbook.plan.states import answer_for_failure
from runbook.plan.step import Result
from runbook.restore.checks.verify.restored_data import ServesRestoredData
from runbook.restore.checks.verify.second_cluster import NoSecondCluster
from tests.support.driver.fake import FakeDriver
from tests.support.fake.machine import MANIFEST
from tests.support.patching import everywhere
from tests.support.waiting_cluster import WaitingCluster

pytestmark = pytest.mark.slow

ALL = ("m1", "m2", "m3")


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    return WaitingCluster(FakeDriver(tmp_path, monkeypatch))


def halt_before(cluster, step):
    cluster.interrupt(step, "run", str(cluster.responder.plan_path), "--yes")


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


def list_kinds_of_data(world):
    return {world.origin(host.lineage()) for host in world.members}


MEDDLING = [
    pytest.param(put_back, id="all hosts are started"),
    pytest.param(lambda world: put_back(world, ["m2"]), id="one host is started"),
    pytest.param(write, id="clients write"),
]


@pytest.mark.parametrize("step", ["StopEtcd", "SwapData"])
@pytest.mark.parametrize("meddle", MEDDLING)
def test_over_the_old_data_resume_needs_consent(cluster, step, meddle):
    responder = cluster.responder
    halt_before(cluster, step)
    meddle(responder.world)
    for _ in range(2):
        (result,) = responder.results(responder.runbook("resume", "--output=json", code=4))
        assert result["reference"] == "more-at-stake"
        assert list_kinds_of_data(responder.world) == {"old"}
    responder.runbook(*result["next"][1].split()[1:])
    assert list_kinds_of_data(responder.world) == {"the plan's snapshot"}
    assert responder.world.violations == []


@pytest.mark.parametrize(
    ("agrees", "code"), [pytest.param(0, 2, id="the person declines"), pytest.param(1, 0, id="the person agrees")]
)
def test_a_person_is_asked_once(cluster, agrees, code):
    halt_before(cluster, "SwapData")
    put_back(cluster.responder.world)
    cluster.agrees = agrees
    cluster.meanwhile = cluster.write
    cluster.give_a_terminal()
    cluster.responder.runbook("resume", code=code)
    (question,) = cluster.prompts
    assert question.startswith("More is at stake")


def test_the_bump_is_checked_again(cluster):
    halt_before(cluster, "SwapData")
    put_back(cluster.responder.world)
    cluster.revision = 10**7
    cluster.responder.runbook("resume", "--yes", code=3)
    assert list_kinds_of_data(cluster.responder.world) == {"old"}


def test_the_guards_about_outside_hosts_are_repeated(cluster):
    halt_before(cluster, "SwapData")
    put_back(cluster.responder.world)
    cluster.failing_check = "Peers"
    cluster.responder.runbook("resume", "--yes", code=3)
    assert list_kinds_of_data(cluster.responder.world) == {"old"}


@pytest.mark.parametrize(
    ("only", "options"),
    [
        pytest.param("etcd.yaml", (), id="only etcd was started"),
        pytest.param("", ("--yes",), id="everything was started"),
    ],
)
def test_a_repeated_stop_that_has_sent_nothing_leaves_the_first_proof_in_force(cluster, only, options):
    responder = cluster.responder
    halt_before(cluster, "SwapData")
    put_back(responder.world, only=only)
    with mock.patch.object(Executor, "act", side_effect=KeyboardInterrupt):
        responder.runbook("resume", *options, code=130)
    put_back(responder.world)
    responder.runbook("resume", code=4)
    assert list_kinds_of_data(responder.world) == {"old"}


def stop_only(hosts):
    """Press Ctrl-C once the API servers are stopped on these hosts alone."""
    run_actions = Executor.run_actions

    def cut_off(executor, step, actions, *more):
        if step.id() != "StopApiServers":
            return run_actions(executor, step, actions, *more)
        run_actions(executor, step, {host: actions[host] for host in hosts}, *more)
        raise KeyboardInterrupt

    return mock.patch.object(Executor, "run_actions", cut_off)


def test_a_dead_cluster_that_recovers_during_an_unfinished_stop_needs_consent(cluster):
    responder = cluster.responder
    cluster.serves = False
    with stop_only(["m1", "m2"]):
        responder.runbook("run", str(responder.plan_path), "--yes", code=130)
    cluster.serves = True
    (result,) = responder.results(responder.runbook("resume", "--output=json", code=4))
    assert result["reference"] == "more-at-stake"
    assert "kube-apiserver" in responder.world.hosts["m3"].containers
    assert "last seen ready on m3 only" in str(result)
    responder.runbook(*result["next"][1].split()[1:])
    assert list_kinds_of_data(responder.world) == {"the plan's snapshot"}
    assert responder.world.violations == []


@pytest.mark.parametrize(
    ("has_served", "code"), [pytest.param(True, 4, id="it has served"), pytest.param(False, 0, id="it has stayed dead")]
)
def test_a_dead_cluster_that_served_and_died_again_during_an_unfinished_stop_needs_consent(cluster, has_served, code):
    responder = cluster.responder
    cluster.serves = False
    with stop_only(["m1", "m2"]):
        responder.runbook("run", str(responder.plan_path), "--yes", code=130)
    if has_served:
        write(responder.world)
    with mock.patch.object(revival, "find_ready_despite_unfinished_stop", return_value=[]):
        for _ in range(2):
            (result,) = responder.results(responder.runbook("resume", "--output=json", code=code))
        if has_served:
            assert result["reference"] == "more-at-stake"
            assert list_kinds_of_data(responder.world) == {"old"}
            responder.runbook(*result["next"][1].split()[1:])
    assert list_kinds_of_data(responder.world) == {"the plan's snapshot"}
    assert responder.world.violations == []


@pytest.mark.parametrize(
    ("stopped", "questions"),
    [
        pytest.param(["m1", "m2"], 1, id="one API server still runs"),
        pytest.param(ALL, 0, id="all API servers are stopped"),
    ],
)
def test_after_an_unfinished_stop_a_person_is_asked_about_new_writes_only_if_the_api_serves(
    cluster, stopped, questions
):
    with stop_only(stopped):
        cluster.responder.runbook("run", str(cluster.responder.plan_path), "--yes", code=130)
    cluster.write()
    cluster.agrees = 1
    cluster.give_a_terminal()
    cluster.responder.runbook("resume")
    assert len(cluster.prompts) == questions


@pytest.mark.parametrize(
    ("has_written", "questions"),
    [pytest.param(True, 1, id="clients have written"), pytest.param(False, 0, id="nobody has written")],
)
def test_a_person_is_asked_about_writes_through_a_host_that_was_never_stopped_and_is_lost(
    cluster, has_written, questions
):
    with stop_only(["m1", "m2"]):
        cluster.responder.runbook("run", str(cluster.responder.plan_path), "--yes", code=130)
    if has_written:
        cluster.write()
    cluster.responder.silent = {"m3"}
    cluster.agrees = 1
    cluster.give_a_terminal()
    cluster.responder.runbook("resume", "--without", "m3")
    assert len(cluster.prompts) == questions


def test_a_declined_resume_without_the_lost_host_asks_again(cluster):
    with stop_only(["m1", "m2"]):
        cluster.responder.runbook("run", str(cluster.responder.plan_path), "--yes", code=130)
    cluster.write()
    cluster.responder.silent = {"m3"}
    cluster.give_a_terminal()
    cluster.responder.runbook("resume", "--without", "m3", code=2)
    cluster.responder.runbook("resume", code=2)
    assert list_kinds_of_data(cluster.responder.world) == {"old"}


def test_a_late_rollback_asks_about_writes_during_its_own_unfinished_stop(cluster):
    cluster.responder.restore()
    with stop_only(["m1", "m2"]):
        cluster.responder.runbook("rollback", "--discard-writes", code=130)
    cluster.write()
    cluster.give_a_terminal()
    cluster.responder.runbook("resume", code=2)
    assert list_kinds_of_data(cluster.responder.world) == {"the plan's snapshot"}


def test_a_second_cluster_leads_to_triage_first(cluster):
    responder = cluster.responder
    findings = [NoSecondCluster().blocks("", "there may be two clusters now", "compare them")]
    inspect = cluster._inspect
    everywhere(
        responder.patch,
        "runbook.operate.consent.checking.inspect",
        lambda checks, *more, **options: findings if checks.name == "verify" else inspect(checks, *more, **options),
    )
    (result,) = responder.results(responder.runbook("run", str(responder.plan_path), "--yes", "--output=json", code=7))
    assert result["next"][0].split()[:2] == ["runbook", "triage"]


def test_a_host_that_answers_after_a_lost_command_is_not_called_silent(cluster):
    responder = cluster.responder
    run_actions = Executor.run_actions

    def reboot_m3(executor, step, actions, *more):
        if step.id() != "StopEtcd":
            return run_actions(executor, step, actions, *more)
        results = run_actions(executor, step, {host: actions[host] for host in ("m1", "m2")}, *more)
        executor.failures["m3"] = answer_for_failure(Result(None, err=REBOOTED_MESSAGE))
        return results

    with mock.patch.object(Executor, "run_actions", reboot_m3):
        (result,) = responder.results(
            responder.runbook("run", str(responder.plan_path), "--yes", "--output=json", code=4)
        )
    assert REBOOTED_MESSAGE in result["error"]
    assert SILENT_NOW_TEXT not in str(result)
    assert result["next"] == [f"runbook {verb} {cluster.history.run_id}" for verb in ("resume", "rollback")]


def test_after_an_unverified_late_rollback_nothing_says_that_the_old_data_is_removed(tmp_path, monkeypatch):
    responder = FakeDriver(tmp_path, monkeypatch)
    run = responder.restore()
    responder.findings["verify"] = [
        ServesRestoredData().ok("m1", "it does"),
        NoSecondCluster().blocks("", "no", "look"),
    ]
    said = [responder.runbook("rollback", "--discard-writes", code=7).stderr, responder.runbook("status").stdout]
    assert list_verified(replay_run(run)) == ["the API serves the old data from before the restore"]
    said += [responder.runbook("finish", "--accept", "--yes").stdout, responder.runbook("status", run.id).stdout]
    for text in (" ".join(screen.split()) for screen in said):
        assert OLD_DATA_IS_BACK in text
        assert not re.search("removes the old data|the old data was removed", text)
    assert "the restored data, which the rollback had set aside, was removed" in text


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
    responder = cluster.responder
    with swap_only(["m1", "m2"], "do"):
        responder.runbook("run", str(responder.plan_path), "--yes", code=130)
    put_back(responder.world)
    responder.runbook("rollback", code=2)
    responder.runbook("rollback", "--discard-writes", "--from", "m3")
    assert list_kinds_of_data(responder.world) == {"old"}
    assert responder.world.violations == []


def test_a_person_is_asked_also_if_an_earlier_command_has_seen_the_revival(cluster):
    responder = cluster.responder
    with swap_only(["m1", "m2"], "do"):
        responder.runbook("run", str(responder.plan_path), "--yes", code=130)
    put_back(responder.world)
    responder.runbook("rollback", code=2)
    cluster.agrees = 0
    cluster.give_a_terminal()
    responder.runbook("rollback", "--discard-writes", "--from", "m3", code=2)
    assert len(cluster.prompts) == 1


def test_a_rollback_does_without_a_member_that_has_swapped_back_while_the_others_served(cluster):
    responder = cluster.responder
    halt_before(cluster, "StartEtcd")
    with swap_only(["m1"], "undo"):
        responder.runbook("rollback", code=130)
    put_back(responder.world)
    advised = ["runbook", "rollback", "--output=json"]
    for code in (2, 4):
        (result,) = responder.results(responder.runbook(*advised[1:], code=code))
        advised = result["next"][0].split()
        assert all("kube-apiserver" in host.containers for host in responder.world.members)
    responder.runbook(*advised[1:])
    assert list_kinds_of_data(responder.world) == {"old"}
    assert not [violation for violation in responder.world.violations if "serves revision" in violation]


def test_over_the_old_data_a_rollback_asks_nothing_and_starts_the_rest(cluster):
    responder = cluster.responder
    halt_before(cluster, "SwapData")
    put_back(responder.world, ["m1", "m2"])
    responder.runbook("resume", code=4)
    responder.runbook("rollback")
    assert all("kube-apiserver" in host.containers for host in responder.world.members)


@pytest.mark.parametrize("step", ["StartEtcd", "StartApiServers"])
@pytest.mark.parametrize("meddle", MEDDLING)
@pytest.mark.parametrize("command", ["resume", "rollback"])
def test_over_the_restored_data_only_a_rollback_needs_consent(cluster, step, meddle, command):
    responder = cluster.responder
    halt_before(cluster, step)
    meddle(responder.world)
    if command == "resume":
        responder.runbook("resume")
        assert list_kinds_of_data(responder.world) == {"the plan's snapshot"}
        assert len(cluster.prompts) == 0
        return
    (result,) = responder.results(responder.runbook("rollback", "--yes", "--output=json", code=2))
    assert result["reference"] == "consent-needed"
    assert list_kinds_of_data(responder.world) == {"the plan's snapshot"}
    responder.runbook(*result["next"][0].split()[1:])
    assert list_kinds_of_data(responder.world) == {"old"}
    assert cluster.history.generation.number == 1
    assert not [violation for violation in responder.world.violations if "serves revision" in violation]


def test_after_a_cancelled_rollback_the_revived_cluster_goes_on_serving(cluster):
    responder = cluster.responder
    halt_before(cluster, "StartEtcd")
    put_back(responder.world, ["m1", "m3"])
    cluster.interrupt("SwapData", "rollback", "--discard-writes")
    responder.runbook("rollback", "--to-restored", "--discard-writes", code=4)
    assert all("kube-apiserver" in host.containers for host in responder.world.members)
    assert "API is down" not in " ".join(responder.runbook("status").stdout.split())
    outage_count = len(cluster.history.outages)
    responder.runbook("resume")
    assert len(cluster.history.outages) == outage_count
    assert responder.world.violations == []


def test_no_member_starts_under_an_api_server_that_has_come_back(cluster):
    halt_before(cluster, "StartEtcd")
    put_back(cluster.responder.world, only="kube-apiserver.yaml")
    cluster.responder.runbook("resume")
    assert cluster.responder.world.violations == []


@pytest.mark.parametrize("step", ["SwapData", "StartEtcd"])
def test_an_etcd_that_was_started_alone_needs_no_consent_and_no_work_by_hand(cluster, step):
    halt_before(cluster, step)
    put_back(cluster.responder.world, ["m2"], only="etcd.yaml")
    cluster.responder.runbook("resume")
    assert cluster.responder.world.violations == []


@pytest.mark.parametrize("step", ["StopEtcd", "SwapData", "StartEtcd", "StartApiServers"])
def test_writes_from_before_the_stop_and_a_reboot_are_no_sign(cluster, step):
    write(cluster.responder.world)
    halt_before(cluster, step)
    cluster.responder.world.hosts["m1"].reboot()
    cluster.responder.runbook("resume")
    assert not cluster.history.was_revived


def test_finish_names_the_writes_although_the_responder_has_agreed(cluster):
    halt_before(cluster, "SwapData")
    put_back(cluster.responder.world)
    cluster.write()
    cluster.responder.runbook("resume", "--yes")
    lines = cluster.history.lines
    loss = {**lines[-1], "event": "loss", "why": "", "member": "m1", "created": 70, "changed": 0, "deleted": 0}
    (notice,) = only_copies.describe_lost_objects(replay([*lines, loss]))
    assert "70 objects" in notice
