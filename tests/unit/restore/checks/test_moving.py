"""The rules and the checks of a plan that moves hosts."""

import pytest

from runbook.control_plane.checks.facts.host import CONFIG, MACHINE
from runbook.hosts.programs.etcd import Member
from runbook.operate.outline import outline_run
from runbook.operate.registry import procedure_for_plan
from runbook.plan.file.problems import PlanErrors
from runbook.plan.step import Result, RunInputs, Target
from runbook.repair.checks.walk import RepairSimulation
from runbook.restore.checks.moving.addresses import OLD_ADDRESS_USE, NewAddresses, Signing
from runbook.restore.checks.moving.outcome import (
    PINNED_WORKLOADS,
    REACHABILITY,
    WORKERS_AFTER_MOVE,
    Moved,
    WorkersFollow,
)
from tests.support.check_facts import survey_answers
from tests.support.healthy_cluster import (
    NODES,
    PLAN,
    four_manifests,
    leases_json,
    manifests_output,
    member_json,
    nodes_json,
    status_json,
)
from tests.support.moved_nodes import machine, plan

YES, NO = Result(0), Result(1)


RECEIVERS = {
    Moved: (REACHABILITY, MACHINE, *[REACHABILITY] * 3, PINNED_WORKLOADS),
    NewAddresses: (CONFIG, MACHINE, *[OLD_ADDRESS_USE] * 2),
    WorkersFollow: [WORKERS_AFTER_MOVE] * 3,
}


def judged(check, made, answers):
    receivers = RECEIVERS.get(type(check), check.collectors)
    seen = survey_answers(made, {"m1": answers["m1"]}, *receivers)
    seen.update({host: said for host, said in answers.items() if host != "m1"})
    return check.judge(made, RunInputs(), seen)


def severities(check, made, *results: Result) -> set[str]:
    return {str(finding.severity) for finding in judged(check, made, {"m1": results})} - {"ok"}


@pytest.mark.parametrize(
    ("how", "key"),
    [
        ({"new": "cp1"}, "peerURLs"),
        ({"more": "etcd: {runsAs: systemd}"}, "readdress"),
        ({"more": "endpoint: localhost:6443"}, "endpoint"),
        ({"more": "endpoint: api"}, "endpoint"),
        ({"entries": "readdress: m1, oldAddress: 127.0.0.1"}, "oldAddress"),
        ({"entries": "restart: m1; readdress: m1"}, "readdress"),
    ],
)
def test_a_plan_that_cannot_work_is_refused(how, key: str) -> None:
    with pytest.raises(PlanErrors, match=rf"\.{key}\S*: "):
        plan(**how)


@pytest.mark.parametrize(
    "entries", ["readdress: m1", "fence: m3; renewCertificates: m1; reissueCertificates: m3; replace: m3"]
)
@pytest.mark.parametrize("layout", ["", "etcd: {runsAs: systemd}"])
def test_every_check_and_step_of_a_repair_takes_a_worker(entries: str, layout: str) -> None:
    test_plan = plan(entries, f"workers: [w1]\n  endpoint: api:443\n  {'' if 'readdress' in entries else layout}")
    assert "w1" in outline_run(test_plan, RunInputs(), procedure_for_plan(test_plan)).sweep


@pytest.mark.parametrize(
    ("how", "has", "twin", "files", "wanted"),
    [
        ({}, "10.0.2.10", False, "/etc/kubernetes/manifests/etcd.yaml", set()),
        ({}, "10.0.2.99", False, "", {"blocks"}),
        ({}, "10.0.2.10", True, "", {"blocks"}),
        ({}, "10.0.2.10 10.0.1.10", True, "", set()),
        ({"nodes": 1}, "10.0.2.10", True, "", {"warns"}),
        ({"nodes": 1, "more": "workers: [w1]"}, "10.0.2.10", True, "", {"blocks"}),
        ({}, "10.0.2.10", False, "/etc/kubernetes/manifests/kube-vip.yaml", {"warns"}),
        ({"new": "[fd00::1]"}, "fd00::1", False, "", {"blocks"}),
        ({"entries": "readdress: m1, oldAddress: 10.0.1.11"}, "10.0.2.10 10.0.1.10", False, "", {"blocks"}),
    ],
)
def test_a_move_blocks_if_the_host_lacks_the_new_address_or_another_etcd_serves_at_the_old_address(
    how, has: str, twin: bool, files: str, wanted: set[str]
) -> None:
    status = Result(0, status_json(PLAN, ["m1"])) if twin else NO
    answers = (Result(0, manifests_output(four_manifests(NODES[0]))), machine(has), status, Result(0, files))
    assert severities(NewAddresses(), plan(**how), *answers) == wanted


@pytest.mark.parametrize(
    ("learner", "taken", "serving", "wanted"),
    [
        (False, False, {2, 3}, []),
        (True, False, {2, 3}, [True]),
        (False, True, {2, 3}, [True]),
        (False, False, {1, 2}, [True]),
    ],
)
def test_a_move_blocks_if_the_member_list_cannot_be_updated_with_the_new_address(
    learner: bool, taken: bool, serving: set[int], wanted: list[bool]
) -> None:
    members = [
        Member(at, node.name, node.peer_urls, (), is_learner=learner and at == 1) for at, node in enumerate(NODES, 1)
    ]
    members += [Member(4, "m4", ("https://10.0.2.10:2380",), (), is_learner=False)] if taken else []
    assert [objection.blocks for objection in RepairSimulation(plan(), members, serving).find_objections()] == wanted


def test_the_outcome_needs_the_endpoint_and_the_nodes_address() -> None:
    old, has, service = Result(0, nodes_json()), machine("10.0.2.10"), Result(0, '["10.0.2.10"]')
    new = Result(0, old.out.replace("10.0.1.10", "10.0.2.10"))
    assert severities(Moved(), plan(), new, has, YES, service, YES) == set()
    assert severities(Moved(), plan(), old, has, YES, service, YES) == {"blocks"}
    assert severities(Moved(), plan(), new, has, NO, service, YES) == {"blocks"}
    assert severities(Moved(), plan(), new, has, YES, YES, YES) == {"warns"}
    assert severities(Moved(), plan(), new, has, YES, service, NO) == {"warns"}


def test_a_worker_in_the_plan_blocks_if_it_does_not_renew_its_lease_after_the_move() -> None:
    nodes, first, later = (Result(0, text) for text in (nodes_json(), leases_json(w1=5), leases_json(w1=6)))
    assert severities(WorkersFollow(), plan(more="workers: [w1]"), nodes, first, later) == set()
    assert severities(WorkersFollow(), plan(more="workers: [w1]"), nodes, first, first) == {"blocks"}
    assert severities(WorkersFollow(), plan(), nodes, first, first) == {"warns"}


@pytest.mark.parametrize(("clock", "trial", "wanted"), [(0, YES, "ok"), (0, NO, "blocks"), (60, YES, "blocks")])
def test_a_host_signs_only_with_its_ca_and_the_right_time(clock: int, trial: Result, wanted: str) -> None:
    answers = {"m1": (machine("", clock), trial)}
    assert [finding.severity for finding in judged(Signing(), plan(), answers)] == [wanted]


@pytest.mark.parametrize(("code", "wanted"), [(124, "ok"), (0, "blocks")])
def test_a_copy_does_not_take_workers_that_reach_the_original(code: int, wanted: str) -> None:
    test_plan = plan("readdress: m1, oldAddress: 10.0.1.10", "workers: [w1]", 1)
    own = (Result(0, manifests_output(four_manifests(NODES[0]))), machine("10.0.2.10"), NO, YES)
    answers = {"m1": own, "w1": (Result(0, f"{code} 10.0.1.10 6443"),)}
    assert [finding.severity for finding in judged(NewAddresses(), test_plan, answers)] == [wanted]


@pytest.mark.parametrize(
    ("entries", "address", "serving", "refused"),
    [
        ("readdress: m1", "lacks", "m1 m2 m3", True),
        ("readdress: m1", "lacks", "", False),
        ("readdress: m1", "lost", "m1 m2 m3", True),
        ("readdress: m1", "has", "m1 m2", True),
        ("readdress: m1", "has", "m1 m2 m3", False),
        ("readdress: m1; readdress: m2", "has", "m1 m2 m3", False),
        ("readdress: m1; readdress: m2", "lacks", "m1 m2 m3", True),
    ],
)
def test_the_rollback_of_a_move_is_refused_if_it_would_harm_the_cluster(
    entries: str, address: str, serving: str, refused: bool
) -> None:
    test_plan = plan(entries)
    (guard,) = (
        procedure_for_plan(test_plan)
        .step("WriteAddress-1")
        .may_undo(Target(test_plan, RunInputs(), test_plan.nodes[0]))
        .questions
    )
    view = serving and f"{member_json(PLAN)}\n{status_json(PLAN, serving.split())}"
    verdict = guard.judge(Result(0, f"{address} 10.9.9.9\n{view}"))
    assert (bool(verdict), "10.9.9.9" in verdict) == (refused, refused and address != "has")


@pytest.mark.parametrize("entry", ["readdress: m1", "readdress: m1, oldAddress: 10.0.1.10"])
@pytest.mark.parametrize("value", ["10.0.1.10", "10.0.2.10", "127.0.0.1", "api.example", ""])
def test_a_workload_with_the_old_address_of_the_api_server_is_named(entry: str, value: str) -> None:
    nodes, has = Result(0, nodes_json().replace("10.0.1.10", "10.0.2.10")), machine("10.0.2.10")
    answers = (nodes, has, YES, NO, YES, Result(0, f"DaemonSet/kube-system/cilium {value}\n"))
    reported_findings = judged(Moved(), plan(entry), {"m1": answers})
    assert any("kube-system/cilium" in finding.saw for finding in reported_findings) == (value == "10.0.1.10")
