"""One slow answer is no fault, and nothing waits for what is known to be dead."""

import pytest

from runbook.control_plane.facts.collectors.api import API
from runbook.control_plane.facts.collectors.certificates import CERTIFICATES
from runbook.control_plane.facts.collectors.member import MEMBER
from runbook.control_plane.facts.collectors.routes import ROUTES
from runbook.control_plane.facts.collectors.writes import WRITES
from runbook.plan.step import Result
from tests.support.collecting import collected, visit
from tests.support.healthy_cluster import NODES, PLAN, certificate, certificates_text, status_json

LATE = Result(124)
NO_ETCD = {"services": {"services": {"etcd": {"running": False}}}}


def test_every_kubeconfig_with_a_server_that_fails_is_tried():
    same = {
        "certificates": {"files": {role: {"server": "https://10.0.1.10:6444"} for role in ("admin", "scheduler.conf")}}
    }
    answers = {"/etc/kubernetes/admin.conf": [LATE, LATE], "/etc/kubernetes/scheduler.conf": [LATE]}
    assert {one.path for one in collected(ROUTES, answers, m1=same).direct if one.error} == set(answers)


def test_a_question_that_timed_out_is_repeated_and_its_second_answer_counts():
    assert collected(API, {"ready": [LATE, Result(0, "ok")]}).ready
    assert collected(MEMBER, {"status": [LATE, Result(0, status_json(PLAN, ["m1"]))]}).has_leader
    assert not collected(ROUTES, {"/etc/kubernetes/admin.conf": [LATE, Result(0)]}).with_role("admin").error
    assert not any(one.error for one in collected(WRITES, {"Pod": [LATE, Result(0)]}).attempts)


SLOW_SYNC = '{"level":"warn","caller":"wal/wal.go:885","msg":"slow fdatasync","took":"%s","expected-duration":"1s"}\n'
STALLED = (
    'etcd_disk_wal_fsync_duration_seconds_bucket{le="0.512"} 9990\n'
    "etcd_disk_wal_fsync_duration_seconds_count 9993\netcd_server_proposals_pending 40\n"
)
LOGS = {"services": {"services": {"etcd": {"recent_log": ["crictl", "logs"]}}}}


@pytest.mark.parametrize(
    "metrics",
    [[LATE], [Result(0, STALLED), LATE], [Result(0, STALLED.replace("pending 40", "pending 0"))]],
    ids=["never", "once", "nothing is pending"],
)
@pytest.mark.parametrize(
    ("took", "mean"),
    [
        (["2s", "3s", "2.5s"], 2.5),
        (["1m2s", "2s"], 32),
        (["1m2.5s"], 62.5),
        (["9s"], None),
        (["1s", "2s"], None),
        (["soon"], None),
        ([], None),
    ],
)
def test_the_log_shows_a_stalling_disk_where_the_metrics_do_not(metrics, took, mean):
    log = Result(0, "".join(SLOW_SYNC % one for one in took))
    assert collected(MEMBER, {"metrics": list(metrics), "syncs": [log]}, m1=LOGS).logged_sync == mean


def test_nothing_is_asked_again_without_a_possible_quorum():
    assert not collected(API, {"ready": [LATE]}, m2=NO_ETCD, m3=NO_ETCD).ready
    assert not collected(MEMBER, {"status": [LATE]}, m2=NO_ETCD, m3=NO_ETCD).status
    assert not ROUTES.is_needed(visit(m2=NO_ETCD, m3=NO_ETCD))


def test_another_member_does_not_answer_for_a_host_with_its_settings():
    copied = {**NO_ETCD, "place": {"client_urls": ["https://10.0.1.11:2379"]}}
    assert collected(MEMBER, {}, m1=copied).said == "its client URL leads to m2"


def test_a_rejected_kubeconfig_is_not_the_fault_of_the_api_server():
    found = collected(API, {"ready": [Result(1, err="Unauthorized")] * 3, "anonymous": [Result(0, "ok")]})
    assert (found.ready, found.admin_error) == (True, "Unauthorized")


def test_one_host_with_the_data_of_the_majority_asks_about_the_cluster():
    apart = {"member": {"status": {"cluster_id": 8, "revision": 9999}}}
    assert [name for name in ("m1", "m2", "m3") if WRITES.is_needed(visit(name, m1=apart))] == ["m2"]


@pytest.mark.parametrize(("trial", "can"), [(Result(0), True), (Result(0, "ca.key is missing"), False), (LATE, False)])
def test_only_a_complete_trial_shows_that_a_renewal_works(trial, can):
    files = certificates_text(NODES[0], {"/apiserver.crt": certificate("DNS:x", days=-1, started=9)})
    found = collected(CERTIFICATES, {"files": [Result(0, files)], "renewal": [trial]})
    assert bool(found.not_renewable) != can


@pytest.mark.parametrize(
    ("lookup", "addresses"),
    [
        (Result(2), ()),
        (LATE, ()),
        (Result(127), None),
        (Result(0, "10.0.1.9  STREAM api\n10.0.1.9  RAW\n"), ("10.0.1.9",)),
    ],
)
def test_the_name_of_a_failing_server_is_looked_up(lookup, addresses):
    named = {"certificates": {"files": {"admin": {"server": "https://api:6443"}}}}
    found = collected(ROUTES, {"/etc/kubernetes/admin.conf": [LATE, LATE], "https://api:6443": [lookup]}, m1=named)
    assert found.with_role("admin").resolves_to == addresses
