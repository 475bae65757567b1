"""Approved data that is staged is what runs, and no refusal or rollback removes its last copy."""

import json
import threading
from unittest import mock

import pytest

from runbook.engine import undoing
from runbook.engine.executor import Executor
from runbook.operate.snapshots import approved_data
from runbook.plan.reason import LAST_COPY
from runbook.plan.transport import HOST_LOCK_PATH
from tests.support.driver.fake import FakeDriver
from tests.support.errors import next_steps
from tests.support.fake.takeover import reachable_by_address
from tests.support.staging import interrupt_staging, staged_on
from tests.support.waiting_cluster import WaitingCluster
from tests.support.waits import set_waits

pytestmark = pytest.mark.slow

LOSSES = {"overwritten": lambda source: source.write_text("another"), "deleted": lambda source: source.unlink()}
each_loss = pytest.mark.parametrize("lose", LOSSES.values(), ids=LOSSES)


@pytest.fixture
def responder(tmp_path, monkeypatch):
    return FakeDriver(tmp_path, monkeypatch)


@pytest.fixture
def cluster(responder):
    return WaitingCluster(responder)


def pause(responder):
    responder.restore("--pause-at", "before-outage", code=4)


def assert_halts_and_names_a_copy(responder, *command):
    copies = staged_on(responder)
    (result,) = responder.results(responder.runbook(*command, "--output=json", code=4))
    assert result["reference"] == "last-copy"
    assert staged_on(responder) == copies
    host, path = next(iter(copies.items()))
    assert path in result["next"][0]
    assert responder.plan.node(host).host in result["next"][0]


@each_loss
@pytest.mark.parametrize("wait", [pause, interrupt_staging])
def test_a_resume_goes_on_with_what_all_hosts_have(responder, cluster, wait, lose):
    wait(responder)
    lose(cluster.source)
    responder.runbook("resume")
    assert cluster.history.status == "complete"
    assert [finding.severity for finding in cluster.history.findings if finding.data.get("source_lost")] == ["warns"]


def test_a_host_that_still_needs_a_changed_source_halts_the_run(responder, cluster):
    interrupt_staging(responder, lacking="m1")
    cluster.source.write_text("another")
    assert_halts_and_names_a_copy(responder, "resume")
    cluster.source.write_text("s")
    responder.runbook("resume")
    assert cluster.history.status == "complete"


@each_loss
def test_a_failing_check_keeps_the_copy(responder, cluster, lose):
    pause(responder)
    lose(cluster.source)
    cluster.revision = 10**7
    assert_halts_and_names_a_copy(responder, "resume")
    assert_halts_and_names_a_copy(responder, "resume")
    responder.runbook("rollback")
    assert len(staged_on(responder)) == 1


@each_loss
def test_a_failing_restore_keeps_the_copy_within_one_run(responder, cluster, lose):
    responder.world.etcdutl_fails = "m2"
    cluster.while_preparing(lambda: staged_on(responder) and lose(cluster.source))
    responder.restore(code=4)
    assert (cluster.history.reason, len(staged_on(responder))) == (LAST_COPY, 3)


def test_a_failing_restore_is_undone_if_the_source_is_intact(responder, cluster):
    responder.world.etcdutl_fails = "m2"
    responder.restore(code=3)
    assert not staged_on(responder)


def test_an_interrupted_undo_does_not_go_on_once_the_source_has_changed(responder, cluster):
    responder.world.etcdutl_fails = "m2"
    with mock.patch.object(undoing, "undo_in_reverse", side_effect=KeyboardInterrupt):
        responder.restore(code=130)
    cluster.source.write_text("another")
    assert_halts_and_names_a_copy(responder, "resume")
    responder.runbook("rollback")
    assert len(staged_on(responder)) == 1


def test_a_run_is_not_undone_for_a_second_question_that_may_be_declined(responder):
    cluster = WaitingCluster(responder, serves=False, agrees=1)

    def come_back():
        if staged_on(responder):
            cluster.serves = True
            cluster.source.write_text("another")

    cluster.while_preparing(come_back)
    cluster.give_a_terminal()
    responder.runbook("run", str(responder.plan_path), code=4)
    responder.runbook("resume", code=2)
    assert (cluster.history.reason, len(staged_on(responder))) == (LAST_COPY, 3)


def halt_in_the_outage(responder):
    with mock.patch.object(Executor, "act", interrupting("StartEtcd")):
        responder.restore(code=130)


def interrupting(step_id):
    act = Executor.act

    def act_or_interrupt(executor, step, *rest):
        if step.id() == step_id:
            raise KeyboardInterrupt
        return act(executor, step, *rest)

    return act_or_interrupt


each_wait = pytest.mark.parametrize("wait", [pause, interrupt_staging, halt_in_the_outage])


@each_loss
@each_wait
def test_a_rollback_keeps_one_copy_and_names_it(responder, cluster, wait, lose):
    wait(responder)
    lose(cluster.source)
    run_id = cluster.history.run_id
    result = responder.runbook("rollback")
    ((host, path),) = staged_on(responder).items()
    assert path in result.stdout
    assert any(step.startswith(f"runbook finish {run_id}") for step in next_steps(result.stdout))
    assert not any(machine.exists(HOST_LOCK_PATH) for machine in responder.world.hosts.values())
    kept = json.loads(responder.runbook("status", run_id, "--output=json").stdout)["kept_snapshot"]
    assert (kept["host"], kept["path"]) == (host, path)

    assert path in responder.runbook(*kept["remove"].split()[1:], "--yes").stderr
    assert not any(machine.exists(path.rpartition("/")[0]) for machine in responder.world.hosts.values())


@each_wait
def test_a_rollback_keeps_no_copy_of_what_the_source_has(responder, cluster, wait):
    wait(responder)
    (result,) = responder.results(responder.runbook("rollback", "--output=json"))
    assert (staged_on(responder), result["kept_snapshot"]) == ({}, None)


def test_the_copy_stays_on_a_host_that_has_it(responder, cluster):
    interrupt_staging(responder, lacking="m1")
    cluster.source.unlink()
    responder.runbook("rollback")
    assert list(staged_on(responder)) == ["m2"]


def test_a_rollback_does_not_wait_for_a_slow_source(responder, cluster):
    pause(responder)
    released = threading.Event()
    responder.patch.setattr(approved_data, "source_sha256", lambda *_: released.wait(60))
    set_waits(responder.patch, source_proof=0.1)
    responder.runbook("rollback")
    released.set()
    assert len(staged_on(responder)) == 1


def test_an_interrupted_rollback_keeps_the_copy_although_the_source_is_back(responder, cluster):
    pause(responder)
    cluster.source.unlink()
    with mock.patch.object(Executor, "undo", side_effect=KeyboardInterrupt):
        responder.runbook("rollback", code=130)
    cluster.source.write_text("s")
    responder.runbook("resume")
    assert list(staged_on(responder)) == [cluster.history.kept_snapshot.host]


@pytest.mark.parametrize("wait", [pause, halt_in_the_outage])
def test_a_run_that_keeps_a_copy_gives_way_to_the_next(responder, cluster, wait):
    reachable_by_address(responder.world)
    wait(responder)
    cluster.source.unlink()
    responder.runbook("rollback")
    ((host, path),) = staged_on(responder).items()
    cluster.source.write_text("s")
    responder.restore()
    responder.runbook("finish", "--yes")
    assert cluster.history.closed
    assert responder.world.hosts[host].exists(path)


def test_a_run_that_only_keeps_a_snapshot_copy_must_be_named_by_its_id(responder, cluster):
    reachable_by_address(responder.world)
    pause(responder)
    cluster.source.unlink()
    responder.runbook("rollback")
    plan = str(responder.plan_path)
    assert responder.runbook("finish", "--yes", code=2).next[0].startswith(f"runbook finish {cluster.history.run_id}")
    for command in (("finish", plan, "--yes"), ("status", plan), ("resume", plan), ("rollback", plan)):
        assert "no-run-known" in responder.runbook(*command, code=2).stderr
    assert len(staged_on(responder)) == 1
    responder.patch.setenv("RUNBOOK_STATE_DIR", str(responder.home / "colleague"))
    assert "no-run-known" in responder.runbook("status", plan, code=2).stderr
