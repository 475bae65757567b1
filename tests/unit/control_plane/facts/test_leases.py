"""Leases are judged by whether they change, and a healthy cluster is not waited for."""

import json
from datetime import UTC, datetime

import pytest

from runbook.control_plane.facts.collecting import Visit
from runbook.control_plane.facts.collectors.nodes import NODES
from runbook.plan.plan import Plan
from runbook.plan.services import CONTROLLERS
from runbook.plan.step import Result, RunInputs, Target
from tests.support.healthy_cluster import NOW
from tests.support.survey_cases import facts_of


def listed(name, ready):
    return {"metadata": {"name": name}, "status": {"conditions": [{"type": "Ready", "status": ready}]}}


def watch(
    worker, *, ready="True", scheduler=lambda now: now, differences=None, alone="", duration="", pods="", node_error=""
):
    """Return the Nodes. ``worker`` and ``scheduler`` return the time in their Leases at the host's time."""
    facts = facts_of({"control_planes": 1, "hosts": {"m1": differences or {}}})
    node, now = facts.hosts[0].place, NOW
    running = NODES.collect(Visit(Target(Plan("prod", (node,)), RunInputs(run="triage"), node), known=facts))
    failures = {"node": Result(1, err=node_error)} if node_error else {}
    asked = next(running)
    while True:
        if "pause" in asked:
            now += int(asked["pause"].argv[1])
        times = {"kube-node-lease/m1": now, "kube-node-lease/w1": worker(now), f"kube-system/{CONTROLLERS[0]}": now}
        times["kube-system/kube-scheduler"] = scheduler(now)
        leases = "".join(
            f"{name} {datetime.fromtimestamp(at, UTC):%FT%T.%fZ}\t{duration}\n" for name, at in times.items()
        )
        said = {
            "nodes": json.dumps({"kind": "NodeList", "items": [listed("m1", "True"), listed("w1", ready)]}),
            "leases": leases,
            "now": f"{now}\n",
            "pause": "",
            "alone": alone,
            "pods": pods,
            "node": "",
        }
        try:
            asked = running.send({name: Result(0, said[name]) for name in asked} | failures)
        except StopIteration as end:
            return end.value


def test_a_healthy_cluster_is_read_once():
    found = watch(lambda now: now - 9)
    assert (found.watched, [(node.host, node.lease) for node in found.nodes]) == (0, [("m1", "fresh"), ("", "fresh")])


@pytest.mark.parametrize("clock", [-86_400, -60, 60, 86_400])
def test_a_wrong_clock_neither_makes_a_lease_stale_nor_hides_that_it_is(clock):
    assert not watch(lambda now: now // 10 * 10 + clock).most_workers_are_down
    assert watch(lambda _: NOW + clock).most_workers_are_down


def test_the_cached_leases_of_a_wiped_cluster_are_not_waited_for():
    assert watch(lambda _: 1, node_error='Error from server (NotFound): nodes "m1" not found').watched == 0
    assert watch(lambda _: 1, node_error="context deadline exceeded").most_workers_are_down


def test_a_lease_must_advance_to_excuse_a_failing_endpoint():
    failing = {"routes": {"direct": {"admin": {"error": "connection refused"}}}}
    assert not watch(lambda _: NOW - 1, differences=failing).workers_renew_leases
    assert watch(lambda now: now // 10 * 10, differences=failing).workers_renew_leases


def test_a_kubelet_and_a_leader_get_the_time_to_come_back():
    young = {"services": {"services": {"kube-scheduler": {"age": 3}}}}
    found = watch(
        lambda now: now if now > NOW + 7 else 1,
        differences=young,
        ready="Unknown",
        scheduler=lambda now: now if now > NOW + 25 else 1,
    )
    assert not found.most_workers_are_down
    assert [leader.lease for leader in found.leaders] == ["fresh", "fresh"]


def test_only_a_controller_that_runs_and_elects_is_waited_for():
    assert watch(int, scheduler=lambda _: 1).leaders[1].lease == "stale"
    stopped = {"services": {"services": {"kube-scheduler": {"running": False}}}}
    assert watch(int, scheduler=lambda _: 1, differences=stopped).watched == 0
    assert watch(int, scheduler=lambda _: 1, alone="7 kube-scheduler\n").watched == 0


@pytest.mark.parametrize("duration", [60, 100, 160, 600])
@pytest.mark.parametrize("age", [13, 86_400])
def test_a_lease_that_holds_longer_is_renewed_less_often(duration, age):
    every = duration // 4
    assert not watch(lambda now: NOW - age + (now - NOW) // every * every, duration=duration).most_workers_are_down


def test_a_leader_is_awaited_only_as_long_as_it_may_take():
    refused = {"logged": [{"service": "kube-scheduler", "line": "Unauthorized", "goes_on": True}]}
    found = watch(int, scheduler=lambda _: 1, differences=refused)
    assert (found.watched, found.leaders[1].lease) == (6, "stale")
    assert watch(int, scheduler=lambda _: 1).watched == 25
    assert watch(int, scheduler=lambda now: now if now > NOW + 15 else 1).watched == 16


@pytest.mark.parametrize(
    ("times", "idle"), [("{old}", True), ("{old} {old}", True), ("{old} {new}", False), ("mirror {old}", False)]
)
def test_a_pod_without_a_status_counts_from_its_binding(times, idle):
    old, new = (f"{datetime.fromtimestamp(NOW - ago, UTC):%FT%TZ}" for ago in (36, 3))
    found = watch(int, pods=f"w1 default/fresh {times.format(old=old, new=new)}\n")
    assert [node.is_idle for node in found.nodes] == [False, idle]
