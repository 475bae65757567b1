"""Each refusal and each halt advises a command that gets further, once the user has done what its note asks."""

import errno
import re
import shlex
from dataclasses import replace
from unittest import mock

import pytest

from runbook.engine.runs.directory import all_runs
from runbook.operate.planning import run_inputs
from runbook.plan.finding import OTHER_SOURCES, Finding, Severity
from runbook.plan.step import EMPTY_PROBE, Phase, Step
from runbook.plan.transport import HOST_LOCK_PATH
from tests.support.colleagues import Colleagues
from tests.support.custom_steps_team import pause, step
from tests.support.driver.fake import FakeDriver
from tests.support.fake.machine import MANIFEST
from tests.support.following_advice import OLD, RESTORED, data_of, follow, history, refuse, run_words
from tests.support.manifest_edits import edit
from tests.support.patching import everywhere
from tests.support.staging import interrupt_staging
from tests.support.waiting_cluster import WaitingCluster
from tests.unit.cli.test_commands import break_rm
from tests.unit.operate.test_revival import halt_before, put_back, swap_only

pytestmark = pytest.mark.slow

REAL_INPUTS = dict(vars(run_inputs))
"""The functions as they are before a ``FakeDriver`` replaces them."""
NOT_READY = Finding("Nodes", "m1", Severity.BLOCKS, "2 of 3 nodes are ready", "wait")


@pytest.fixture
def responder(tmp_path, monkeypatch):
    return FakeDriver(tmp_path, monkeypatch)


@pytest.fixture
def cluster(responder):
    return WaitingCluster(responder)


# The refusals that guard data.


def test_a_rollback_that_discards_writes(responder):
    responder.restore()
    follow(responder, refuse(responder, "consent-needed", "rollback"))
    assert data_of(responder) == OLD


def test_a_rollback_that_discards_writes_keeps_the_users_choices(responder):
    responder.restore()
    responder.silent = {"m3"}
    follow(responder, refuse(responder, "consent-needed", "rollback", "--without", "m3", "--from", "m2"))
    assert history().generation.source_host == "m2"


def test_a_return_that_discards_writes(responder):
    responder.restore()
    responder.runbook("rollback", "--discard-writes")
    follow(responder, refuse(responder, "consent-needed", "rollback", "--to-restored"))
    assert data_of(responder) == RESTORED


def test_old_data_that_is_older_than_the_snapshot(responder):
    responder.restore()
    responder.patch.setattr("runbook.restore.set_aside_data.read_restored_revision", lambda *_: 10**12)
    follow(responder, refuse(responder, "rollback-refused", "rollback", "--discard-writes"))
    assert data_of(responder) == OLD


def test_old_data_with_uncertain_entries(responder):
    responder.restore()
    responder.world.logs_lost = {"m2", "m3"}
    responder.world.committed = responder.world.applied = responder.world.committed - 1
    follow(responder, refuse(responder, "rollback-refused", "rollback", "--discard-writes"))
    assert data_of(responder) == OLD


def test_a_source_that_the_run_lacks(responder):
    responder.restore()
    follow(responder, refuse(responder, "rollback-source", "rollback", "--discard-writes", "--from", "m9"))
    assert data_of(responder) == OLD


def test_a_cluster_that_came_back_during_the_outage(responder, cluster):
    halt_before(cluster, "SwapData")
    put_back(responder.world)
    refused = refuse(responder, "more-at-stake", "resume")
    cluster.agrees = 1
    cluster.give_a_terminal()
    follow(responder, refused)
    assert data_of(responder) == RESTORED


def test_a_member_that_has_swapped_back_while_the_others_served(responder, cluster):
    halt_before(cluster, "StartEtcd")
    with swap_only(["m1"], "undo"):
        responder.runbook("rollback", code=130)
    put_back(responder.world)
    follow(responder, follow(responder, refuse(responder, "consent-needed", "rollback"), until="data-was-served"))
    assert data_of(responder) == OLD


def test_the_last_copy_of_the_snapshot(responder, cluster):
    interrupt_staging(responder, lacking="m1")
    cluster.source.write_text("another")
    refused = refuse(responder, "last-copy", "resume")
    cluster.source.write_text("s")
    follow(responder, refused)
    assert data_of(responder) == RESTORED


def test_a_digest_of_another_run(responder):
    refused = refuse(responder, "digest-differs", "run", responder.plan_path, "--approve", "0123456789ab")
    *_, digest = re.findall(r"[0-9a-f]{64}", follow(responder, refused).stdout)
    responder.runbook("run", responder.plan_path, "--approve", digest)


def test_finish_before_the_end(responder, cluster):
    halt_before(cluster, "StartEtcd")
    follow(responder, refuse(responder, "run-not-finished", "finish", "--yes"))
    assert history().status == "complete"


def test_finish_of_an_unverified_run(responder):
    responder.findings["verify"] = [NOT_READY]
    responder.restore(code=7)
    refused = refuse(responder, "run-not-finished", "finish", "--yes")
    responder.findings["verify"] = []
    follow(responder, refused)
    assert history().status == "complete"


def test_finish_before_a_node_has_caught_up(responder):
    responder.silent = {"m3"}
    responder.restore("--without", "m3")
    refused = refuse(responder, "absent-node-behind", "finish", "--yes")
    responder.silent = set()
    follow(responder, refused)
    assert not history().absent


def test_finish_while_a_host_is_silent(responder):
    responder.restore()
    responder.silent = {"m3"}
    refused = refuse(responder, "cluster-not-serving", "finish", "--yes")
    responder.silent = set()
    follow(responder, refused)
    assert history().closed


def test_finish_that_cannot_remove_a_file(responder):
    responder.findings["verify"] = [NOT_READY]
    responder.restore(code=7)
    m2 = responder.world.hosts["m2"]
    with mock.patch.dict(m2.programs), mock.patch.dict(m2.own_programs):
        break_rm(responder, "m2")
        halted = refuse(responder, "removal-incomplete", "finish", "--accept", "--yes")
        refused = refuse(responder, "removal-begun", "rollback", "--discard-writes")
    assert refused.next[0].verb == "finish"
    follow(responder, halted)
    assert history().closed


def test_a_changed_manifest(responder):
    responder.restore()
    m2 = responder.world.hosts["m2"]
    edit(m2, "kube-scheduler.yaml")
    refused = refuse(responder, "manifest-changed", "rollback", "--discard-writes")
    m2.put(f"{m2.node.paths.manifests}/kube-scheduler.yaml", MANIFEST.format(name="kube-scheduler.yaml"))
    follow(responder, refused)
    assert data_of(responder) == OLD


def test_an_undo_that_is_unsafe(responder, cluster):
    halt_before(cluster, "StartEtcd")

    def guard_undo(step, target):
        return step.undone(target) if step.phase is Phase.PREPARE else EMPTY_PROBE

    with mock.patch.object(Step, "may_undo", guard_undo):
        refused = refuse(responder, "undo-unsafe", "rollback", "--yes")
    assert all("--yes" not in advice.command for advice in refused.next if advice.verb != "rollback")
    follow(responder, refused)
    assert data_of(responder) == OLD


def test_a_snapshot_that_is_missing(responder, cluster):
    cluster.source.unlink()
    with pytest.MonkeyPatch.context() as patch:
        for name in ("offline_inputs", "inputs_for_checks"):
            everywhere(patch, f"runbook.operate.planning.run_inputs.{name}", REAL_INPUTS[name])
        refused = refuse(responder, "snapshot-not-found", *run_words(responder))
    cluster.source.write_text("s")
    follow(responder, follow(responder, refused))
    assert data_of(responder) == RESTORED


@pytest.mark.parametrize("check", ["NewerDisk", "BackupsCluster"])
def test_a_check_that_offers_another_source(responder, cluster, check):
    other = responder.home / "newer copy.db"
    other.write_text("s")
    offer = replace(NOT_READY, check=check, data={OTHER_SOURCES: {other.as_uri(): "restores the other copy"}})
    with mock.patch("runbook.operate.consent.checking.inspect", return_value=[offer]):
        refused = refuse(responder, "checks-failed", *run_words(responder, "--ignore-check", "disk-space"))
    assert "--yes" not in refused.next[0].command
    assert "--ignore-check" not in refused.next[0].command
    follow(responder, refused)
    assert history().header["snapshot"] == other.as_uri()
    assert data_of(responder) == RESTORED


def test_an_edited_plan(responder, cluster):
    halt_before(cluster, "StartEtcd")
    plan = all_runs()[0].plan_path
    plan.write_text(plan.read_text() + "# edited\n")
    follow(responder, refuse(responder, "run-plan-edited", "rollback"))
    assert data_of(responder) == OLD
    assert "# edited" in next(responder.home.glob("*-edited.yaml")).read_text()


def test_a_missing_plan(responder):
    responder.restore().plan_path.unlink()
    follow(responder, refuse(responder, "run-plan-missing", "finish", "--yes"))
    assert history().closed


def test_a_full_disk_does_not_turn_a_rollback_into_a_resume(responder, cluster):
    halt_before(cluster, "StartEtcd")
    with mock.patch(
        "runbook.engine.runs.journal.write_all", side_effect=OSError(errno.ENOSPC, "No space left on device")
    ):
        refused = refuse(responder, "journal-unwritable", "rollback")
    follow(responder, refused)
    assert data_of(responder) == OLD


# Other refusals and halts.


@pytest.mark.parametrize("function", ["run.prepare_run", "rollback.own_run.select_run"])
def test_a_full_disk_before_a_run(responder, function):
    words = run_words(responder)
    if function.startswith("rollback"):
        responder.restore()
        words = ("rollback", "--discard-writes")
    with mock.patch(f"runbook.cli.{function}", side_effect=OSError(errno.ENOSPC, "No space left on device")):
        refused = refuse(responder, "local-disk-full", *words)
    follow(responder, refused)


def test_a_full_disk_during_a_run(responder):
    full = OSError(errno.ENOSPC, "No space left on device", str(responder.home / "download"))
    with mock.patch("runbook.operate.operation.EtcdOperation.prepare_for", side_effect=full):
        halted = refuse(responder, "local-disk-full", *run_words(responder))
    assert (halted.returncode, halted.next[0].command) == (4, f"df -h {responder.home}")
    follow(responder, halted)


def test_no_terminal(responder):
    words = ("run", responder.plan_path, "--pause-at", "before-outage")
    follow(responder, follow(responder, refuse(responder, "no-terminal", *words), until="paused"))
    assert data_of(responder) == RESTORED


def test_a_declined_resume_keeps_its_pause(responder, cluster):
    responder.restore("--pause-at", "before-outage", code=4)
    cluster.write()
    cluster.give_a_terminal()
    refused = refuse(responder, "not-confirmed", "resume", "--pause-at", "before-controllers")
    cluster.agrees = 9
    follow(responder, refused, until="paused")


def test_a_failing_check_keeps_the_pause(responder):
    responder.findings["preflight"] = [replace(NOT_READY, check="DiskSpace")]
    refused = refuse(responder, "checks-failed", *run_words(responder, "--pause-at", "before-outage"))
    responder.findings["preflight"] = []
    follow(responder, follow(responder, refused), until="paused")


def test_an_unknown_check(responder):
    follow(responder, refuse(responder, "ignore-check", *run_words(responder, "--ignore-check", "nothing")))


def test_the_advice_does_not_repeat_a_password(responder):
    responder.restore("--pause-at", "before-outage", code=4)
    words = ("resume", "--without", "ssh://ops:hunter2@m3", "--ignore-check", "nothing")
    refused = refuse(responder, "ignore-check", *words)
    assert "--without" in refused.next[0].command
    assert "hunter2" not in refused.output


def test_a_missing_key(responder):
    (responder.home / "key").unlink()
    refused = refuse(responder, "login-files-missing", *run_words(responder))
    (responder.home / "key").touch()
    follow(responder, follow(responder, refused))
    assert data_of(responder) == RESTORED


def test_another_runs_lock(responder):
    first = responder.restore()
    for host in responder.world.hosts.values():
        host.put(HOST_LOCK_PATH, f'{{"run": "{first.id}", "holder": "eve@laptop", "since": "2026-04-09T14:00:00Z"}}\n')
    assert first.id in follow(responder, refuse(responder, "run-locked", *run_words(responder))).stdout


def test_an_interruption(responder, cluster):
    with mock.patch("runbook.operate.operation.EtcdOperation.prepare_for", side_effect=KeyboardInterrupt):
        halted = refuse(responder, "interrupted", *run_words(responder))
    follow(responder, halted)
    assert data_of(responder) == RESTORED


def test_a_failed_verification(responder):
    responder.findings["verify"] = [NOT_READY]
    halted = refuse(responder, "not-verified", *run_words(responder))
    responder.findings["verify"] = []
    follow(responder, halted)
    assert history().status == "complete"


@pytest.mark.parametrize("words", [("resume",), ("rollback",)])
def test_a_silent_host_during_the_outage(responder, cluster, words):
    halt_before(cluster, "StartEtcd")
    responder.silent = {"m2"}
    halted = responder.runbook(*words, code=4)
    responder.silent = set()
    follow(responder, halted)
    assert data_of(responder) == (RESTORED if words == ("resume",) else OLD)


def test_a_silent_host_before_a_late_rollback(responder):
    responder.restore()
    responder.silent = {"m2"}
    halted = responder.runbook("rollback", "--discard-writes", "--from", "m3", code=4)
    responder.silent = set()
    follow(responder, halted)
    assert history().generation.source_host == "m3"


def test_an_absent_node_that_is_still_silent(responder):
    responder.silent = {"m3"}
    responder.restore("--without", "m3")
    halted = refuse(responder, "absent-node-silent", "resume")
    responder.silent = set()
    follow(responder, halted)
    assert not history().absent


@pytest.mark.parametrize("option", ["--without", "--accept-manifest"])
def test_an_unknown_node(responder, cluster, option):
    halt_before(cluster, "StartEtcd")
    follow(responder, refuse(responder, "node-unknown", "resume", option, "m9"), NODE="m3")


def test_nothing_to_return_to(responder, cluster):
    halt_before(cluster, "StartEtcd")
    responder.runbook("rollback")
    follow(responder, refuse(responder, "nothing-to-resume", "resume", all_runs()[0].id))
    follow(responder, refuse(responder, "nothing-to-return-to", "rollback", all_runs()[0].id, "--to-restored"))
    assert data_of(responder) == RESTORED


def test_a_pause_that_has_passed(responder, cluster):
    halt_before(cluster, "StartEtcd")
    follow(responder, follow(responder, refuse(responder, "step-option", "resume", "--pause-at", "before-outage")))
    assert data_of(responder) == RESTORED


def test_a_colleagues_run(tmp_path, monkeypatch):
    team = Colleagues(tmp_path, monkeypatch)
    team.write(step("a"), pause("before-outage"))
    team.restore(code=4)
    team.use_machine("colleague")
    look = follow(team, refuse(team, "run-locked", "resume", team.plan_path))
    adopted = follow(team, look)
    follow(team, adopted)
    assert data_of(team) == RESTORED


def test_an_adoption_while_no_host_answers(tmp_path, monkeypatch):
    team = Colleagues(tmp_path, monkeypatch)
    team.write(pause("before-outage"))
    team.restore(code=4)
    team.use_machine("colleague")
    for host in team.world.hosts.values():
        host.reachable = False
    refused = refuse(team, "no-host-answers", "adopt", team.plan_path)
    for host in team.world.hosts.values():
        host.reachable = True
    follow(team, refused)
    assert history().pause


def test_the_run_that_a_refusal_advises_keeps_the_checks_of_its_source(responder):
    """Without `check=`, the named file would count as a person's choice, and those checks would be lifted."""
    source = "file:///s.db?check=backups-cluster"
    responder.findings["preflight"].append(NOT_READY)
    refused = refuse(responder, "checks-failed", *run_words(responder, "--snapshot", source))
    assert refused.next
    for advice in refused.next:
        assert source in shlex.split(advice.command)


def test_finish_without_a_host_keeps_the_users_options(responder):
    responder.restore()
    responder.silent = {"m3"}
    refused = refuse(responder, "cluster-not-serving", "finish", "--discard-kept", "--yes")
    again, without_host = (advice.command for advice in refused.next if advice.verb == "finish")
    assert again.endswith("--discard-kept --yes")
    assert without_host.endswith("--discard-kept --accept")


def test_the_node_that_has_the_snapshot(responder):
    responder.plan_path.write_text(responder.plan_path.read_text().replace("file:///s.db", "host://m2/opt/etcd.db"))
    follow(responder, refuse(responder, "node-holds-snapshot", *run_words(responder, "--without", "m2")))
