"""The result is counted from what was replaced, and `finish` keeps what nobody has agreed to lose."""

import json
from unittest import mock

import pytest

from runbook.operate.wrap_up.loss_count import LossCounter
from runbook.plan.step import Result
from runbook.plan.transport import CLAIM_NOT_RECORDED, HOST_LOCK_PATH
from tests.support.driver.fake import FakeDriver
from tests.support.fake.hosts import FakeHosts
from tests.support.fake.takeover import reachable_by_address
from tests.support.waiting_cluster import WaitingCluster

pytestmark = pytest.mark.slow


ALL = ["m1", "m2", "m3"]
UNREAD = {"failed": True, "why": "no answer"}


def build_count(created, member="m1", why="", **fields):
    return {"created": created, "changed": 0, "deleted": 0, "member": member, "why": why, **fields}


def build_count_with_unaccepted(count):
    return build_count(20 + count, unaccepted={"count": count, "names": []})


def build_other_cluster_on(*hosts):
    return {"beside": [{"hosts": hosts, "writes": 9, "count": 4, "set_up": True}], "compared_hosts": hosts}


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    """The checks find 20 new objects."""
    return WaitingCluster(FakeDriver(tmp_path, monkeypatch))


@pytest.fixture
def responder(cluster):
    reachable_by_address(cluster.responder.world)
    return cluster.responder


def set_counts(responder, *counts):
    """The fake hosts have no databases, so each count gets the next of these results."""
    results = iter(counts)
    responder.patch.setattr("runbook.operate.operation.LossCounter", lambda live, _: LossCounter(live, responder.home))
    responder.patch.setattr("runbook.operate.wrap_up.loss_count.count_final_loss", lambda *_: next(results))


def read_lost(responder):
    return json.loads(responder.runbook("status", "--output=json").stdout)["lost"]


def finish(responder, *words):
    """Type `finish`, and return the `kept` of its result."""
    (result,) = responder.results(responder.runbook("finish", *words, "--yes", "--output=json"))
    return result["kept"]


def list_hosts_with_set_aside_data(responder):
    return [host.name for host in responder.world.members if host.glob("/var/lib/etcd/.*.old")]


def list_files_of_run(responder, run):
    return [path for host in responder.world.members for path in host.nodes if run.id in path]


@pytest.mark.parametrize(
    ("count", "keeping_hosts", "reasons"),
    [
        pytest.param(build_count_with_unaccepted(30), [], set(), id="a busy cluster wrote until the outage"),
        pytest.param(UNREAD, ALL, {"uncompared"}, id="the count failed"),
        pytest.param({"why": "the old data cannot be read"}, ALL, {"uncompared"}, id="the data is damaged"),
        pytest.param(build_count(20, why="writes that only m3 had"), ALL, {"uncompared"}, id="the count has a gap"),
        pytest.param(
            build_count(20) | build_other_cluster_on("m2") | {"compared_hosts": ALL},
            ["m2"],
            {"other-cluster"},
            id="one host had another cluster",
        ),
        pytest.param(build_other_cluster_on(*ALL), ALL, {"other-cluster"}, id="nobody was shown the other cluster"),
    ],
)
def test_finish_keeps_old_data_that_nobody_has_agreed_to_lose(responder, count, keeping_hosts, reasons):
    set_counts(responder, count)
    responder.restore()
    kept = finish(responder)
    assert list_hosts_with_set_aside_data(responder) == keeping_hosts
    assert [entry["host"] for entry in kept] == keeping_hosts
    assert {entry["reason"] for entry in kept} == reasons


@pytest.mark.parametrize(
    ("options", "has_terminal", "new_objects", "keeping_hosts"),
    [
        pytest.param((), False, 50, ALL, id="a script has asked nothing"),
        pytest.param((), False, 0, [], id="nobody wrote during the pause"),
        pytest.param(("--yes",), False, 50, [], id="--yes is a confirmation"),
        pytest.param((), True, 50, [], id="a person has answered"),
    ],
)
def test_writes_from_a_pause_are_deleted_only_after_a_confirmation(
    cluster, options, has_terminal, new_objects, keeping_hosts
):
    responder = cluster.responder
    set_counts(responder, build_count_with_unaccepted(new_objects))
    responder.restore("--pause-at", "before-outage", code=4)
    responder.world.new_objects += new_objects
    if has_terminal:
        cluster.agrees = 2  # `finish` asks too
        cluster.give_a_terminal()
    responder.runbook("resume", *options)
    finish(responder)
    assert list_hosts_with_set_aside_data(responder) == keeping_hosts


def test_a_resume_within_the_outage_does_not_undo_the_confirmation(cluster):
    set_counts(cluster.responder, build_count_with_unaccepted(30))
    cluster.interrupt("SwapData", "run", str(cluster.responder.plan_path), "--yes")
    cluster.responder.runbook("resume")
    assert finish(cluster.responder) == []


def test_yes_within_the_outage_does_not_accept_the_writes_of_an_earlier_pause(cluster):
    responder = cluster.responder
    set_counts(responder, build_count_with_unaccepted(50))
    responder.restore("--pause-at", "before-outage", code=4)
    cluster.write()
    cluster.interrupt("SwapData", "resume")
    responder.runbook("resume", "--yes")
    assert {entry["reason"] for entry in finish(responder)} == {"unaccepted"}


def test_a_run_that_only_keeps_files_is_closed_and_its_advice_removes_them(responder):
    set_counts(responder, UNREAD)
    run = responder.restore()
    screen = responder.runbook("finish", "--yes")
    assert f"/var/lib/etcd/.{run.id}.old" in screen.stdout
    assert not any(host.exists(HOST_LOCK_PATH) for host in responder.world.members)
    responder.runbook("finish", "--yes", code=2)
    assert len(finish(responder, run.id)) == 3
    assert list_hosts_with_set_aside_data(responder) == ALL

    advice = json.loads(responder.runbook("status", run.id, "--output=json").stdout)["next"][-1]
    responder.runbook(*advice.split()[1:], code=2)
    assert finish(responder, *advice.split()[2:]) == []
    assert list_files_of_run(responder, run) == []


def test_the_first_finish_can_discard_what_it_would_keep(responder):
    set_counts(responder, UNREAD)
    run = responder.restore()
    assert finish(responder, "--discard-kept") == []
    assert list_files_of_run(responder, run) == []


def test_kept_files_of_a_silent_host_stay_on_record(responder):
    set_counts(responder, UNREAD)
    run = responder.restore()
    finish(responder)
    responder.silent = {"m3"}
    (result,) = responder.results(
        responder.runbook("finish", run.id, "--discard-kept", "--yes", "--output=json", code=4)
    )
    assert [entry["host"] for entry in finish(responder, *result["next"][-1].split()[2:])] == ["m3"]
    responder.silent = set()
    finish(responder, run.id, "--discard-kept")
    assert list_files_of_run(responder, run) == []


def test_a_directory_without_files_is_not_kept(responder):
    set_counts(responder, UNREAD)
    run = responder.restore()
    responder.world.finishing = True
    m2 = responder.world.hosts["m2"]
    for path in m2.below(f"/var/lib/etcd/.{run.id}.old"):
        if not m2.is_dir(path):
            m2.drop(path)
    assert [entry["host"] for entry in finish(responder)] == ["m1", "m3"]


@pytest.mark.parametrize(
    ("step", "kept_endings"),
    [
        pytest.param("StopApiServers", [], id="lost while preparing"),
        pytest.param("SwapData", [".manifests"], id="lost with its control plane stopped"),
        pytest.param("StartEtcd", [".old", ".manifests"], id="lost after the swap"),
    ],
)
def test_a_node_that_was_left_half_way_keeps_its_manifests_and_its_data(cluster, step, kept_endings):
    responder = cluster.responder
    set_counts(responder, build_count(20))
    cluster.interrupt(step, "run", str(responder.plan_path), "--yes")
    responder.silent = {"m3"}
    responder.runbook("resume", "--without", "m3", "--yes")
    finish(responder, "--accept")
    responder.silent = set()
    run_id = cluster.history.run_id
    kept = finish(responder, run_id)
    m3 = responder.world.hosts["m3"]
    assert [entry["path"].rpartition(run_id)[2] for entry in kept] == kept_endings
    assert [path for path in m3.nodes if path.endswith("/kube-apiserver.yaml")]
    assert not m3.exists(HOST_LOCK_PATH)
    assert not [path for path in m3.nodes if path.endswith("/snapshot.db")]


def test_discarding_the_kept_files_spares_those_of_a_node_that_has_only_now_returned(cluster):
    responder = cluster.responder
    set_counts(responder, UNREAD)
    cluster.interrupt("SwapData", "run", str(responder.plan_path), "--yes")
    responder.silent = {"m3"}
    responder.runbook("resume", "--without", "m3")
    finish(responder, "--accept")
    responder.silent = set()
    kept = finish(responder, cluster.history.run_id, "--discard-kept")
    assert [entry["host"] for entry in kept] == ["m3"]
    assert kept[0]["reason"] == "left-half-way"


@pytest.mark.parametrize(
    ("with_m3", "created", "keeping_hosts"),
    [
        pytest.param(build_count(20, revision=90), 20, [], id="it was behind"),
        pytest.param(build_count(20, "m3", revision=90), 20, [], id="it has what the others had"),
        pytest.param(build_count(100, "m3", revision=170), 100, ["m3"], id="it has objects that nobody could see"),
        pytest.param(UNREAD, 20, ["m3"], id="its data cannot be read"),
    ],
)
def test_a_member_that_returns_is_counted(responder, with_m3, created, keeping_hosts):
    set_counts(responder, build_count(20, revision=90), with_m3)
    responder.silent = {"m3"}
    responder.restore("--without", "m3")
    responder.silent = set()
    responder.runbook("resume", "--output=json")
    assert read_lost(responder)["created"] == created
    finish(responder)
    assert list_hosts_with_set_aside_data(responder) == keeping_hosts


def test_each_rollback_counts_what_it_has_discarded(responder):
    set_counts(responder, build_count(30), build_count(200), build_count(7))
    responder.restore()
    responder.runbook("rollback", "--discard-writes", "--output=json")
    assert read_lost(responder)["created"] == 200
    for words in (["status"], ["report"], ["report", "--output=html"], ["finish"]):
        typed = responder.runbook(*words, code=None)
        assert "200 objects" in " ".join((typed.stdout + typed.stderr).split())
    responder.runbook("rollback", "--to-restored", "--discard-writes")
    lost = read_lost(responder)
    assert lost["created"] == 30
    assert lost["discarded"]["created"] == 7
    assert finish(responder) == []


@pytest.mark.parametrize(
    ("counts", "kept_endings"),
    [
        pytest.param((build_count_with_unaccepted(50), build_count(5)), set(), id="the writes of the pause are back"),
        pytest.param((build_count(20), UNREAD), {".back-1.old"}, id="the discarded data cannot be read"),
        pytest.param((build_count(20, why="a damaged log"), build_count(5)), {".old"}, id="not all old data was read"),
    ],
)
def test_after_a_rollback_only_what_the_cluster_may_lack_is_kept(cluster, counts, kept_endings):
    responder = cluster.responder
    set_counts(responder, *counts)
    run = responder.restore("--pause-at", "before-outage", code=4)
    cluster.write()
    responder.runbook("resume")
    responder.runbook("rollback", "--discard-writes")
    assert {entry["path"].rpartition(run.id)[2] for entry in finish(responder)} == kept_endings


def test_a_return_to_the_restored_data_gives_up_the_writes_of_the_pause_again(cluster):
    responder = cluster.responder
    set_counts(responder, build_count_with_unaccepted(50), build_count(5), build_count(0))
    run = responder.restore("--pause-at", "before-outage", code=4)
    cluster.write()
    responder.runbook("resume")
    responder.runbook("rollback", "--discard-writes")
    responder.runbook("rollback", "--to-restored", "--discard-writes")
    assert {entry["path"] for entry in finish(responder)} == {f"/var/lib/etcd/.{run.id}.old"}


def test_a_host_that_is_too_full_to_record_the_claim_is_cleaned(responder):
    set_counts(responder, build_count(20))
    run = responder.restore()
    claim = FakeHosts.wait_idle_and_claim

    def claim_with_m2_full(*arguments):
        return claim(*arguments) | {"m2": Result(CLAIM_NOT_RECORDED, err="cannot write")}

    with mock.patch.object(FakeHosts, "wait_idle_and_claim", claim_with_m2_full):
        finish(responder)
    assert list_files_of_run(responder, run) == []


@pytest.mark.parametrize("is_here", [pytest.param(True, id="here"), pytest.param(False, id="on a colleague's machine")])
def test_the_list_of_lost_objects_is_offered_only_on_the_machine_that_has_it(responder, is_here):
    listing = responder.home / "lost.txt"
    if is_here:
        listing.touch()
    set_counts(responder, build_count(30) | {"list": str(listing)})
    result = responder.runbook("run", str(responder.plan_path), "--yes").stdout
    assert ("cat " in result) == is_here
    assert ("on the machine that counted them" in " ".join(result.split())) != is_here
    assert ("cat " in responder.runbook("finish", "--yes").stderr) == is_here


def restore_again(responder):
    responder.world.finishing = True  # the fake's rule that the old data survives is about a single run
    responder.plan_path.write_text(f"{responder.plan_path.read_text()}  cluster: {{bumpRevision: 5000000000}}\n")
    responder.runbook("run", str(responder.plan_path), "--yes")


def list_kept_in_runs(responder):
    (run,) = json.loads(responder.runbook("runs", "--output=json").stdout)["runs"]
    return [entry["host"] for entry in run["kept"]]


def test_a_colleague_removes_kept_data_with_the_plan_alone(responder, tmp_path):
    set_counts(responder, UNREAD)
    run = responder.restore()
    finish(responder)
    responder.patch.setenv("RUNBOOK_STATE_DIR", str(tmp_path / "colleague"))
    words = ("finish", str(responder.plan_path), "--discard-kept")
    assert f"/var/lib/etcd/.{run.id}.old is kept on m1, m2, m3" in responder.runbook(*words, code=2).stderr
    assert list_hosts_with_set_aside_data(responder) == ALL
    responder.runbook(*words, "--yes")
    assert list_files_of_run(responder, run) == []


def test_runs_shows_kept_data_until_the_last_host_is_clean(responder):
    set_counts(responder, UNREAD)
    responder.restore()
    finish(responder)
    assert "keeps data on m1, m2, m3" in " ".join(responder.runbook("runs").stdout.split())
    responder.silent = {"m3"}
    responder.runbook("finish", str(responder.plan_path), "--discard-kept", "--yes", code=4)
    assert list_kept_in_runs(responder) == ["m3"]
    responder.silent = set()
    assert finish(responder, str(responder.plan_path), "--discard-kept") == []
    assert list_kept_in_runs(responder) == []


def test_kept_data_stays_while_a_run_has_locked_the_hosts(responder, tmp_path):
    set_counts(responder, UNREAD)
    responder.restore()
    finish(responder)
    responder.runbook("run", str(responder.plan_path), "--yes", "--pause-at", "before-outage", code=4)
    responder.patch.setenv("RUNBOOK_STATE_DIR", str(tmp_path / "colleague"))
    responder.runbook("finish", str(responder.plan_path), "--discard-kept", "--yes", code=6)
    assert list_hosts_with_set_aside_data(responder) == ALL


@pytest.mark.parametrize(
    ("first_count", "keeping_hosts"),
    [pytest.param(build_count(20), [], id="compared"), pytest.param(UNREAD, ALL, id="not compared")],
)
def test_a_run_that_a_second_restore_has_replaced_is_closed_without_accept(responder, first_count, keeping_hosts):
    set_counts(responder, first_count, build_count(20))
    first = responder.restore()
    restore_again(responder)
    assert [entry["host"] for entry in finish(responder, first.id)] == keeping_hosts
    assert finish(responder) == []
    assert list_hosts_with_set_aside_data(responder) == keeping_hosts


def test_the_rollback_of_a_replaced_run_refuses_before_it_asks(cluster):
    responder = cluster.responder
    first = responder.restore()
    restore_again(responder)
    cluster.give_a_terminal()
    assert "cannot be rolled back" in responder.runbook("rollback", first.id, "--discard-writes", code=3).stderr
    assert cluster.prompts == []
