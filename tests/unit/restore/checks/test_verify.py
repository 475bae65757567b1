"""The checks after a restore pass on a healthy cluster; what needs more than a case in ``cases/``."""

import json
from collections.abc import Callable
from dataclasses import replace
from typing import Any

import pytest

from runbook.control_plane.checks.facts.host import API_URLS_SCRIPT
from runbook.hosts.programs.member_questions import status_question
from runbook.operate.advice.findings import group_problems
from runbook.plan.finding import Severity
from runbook.plan.plan import CustomCheck, Plan, Verify
from runbook.plan.step import Command, Result, Target
from runbook.plan.timeouts import with_longer_timeout
from runbook.restore.checks.verify import etcd, restored_data, workloads
from runbook.restore.checks.verify.workloads import api_path
from tests.support.check_lists import all_checks
from tests.support.golden import golden
from tests.support.healthy_cluster import (
    NODES,
    PLAN,
    RUN_INPUTS,
    SERVED,
    Change,
    HealthyHosts,
    change_answer,
    findings,
    fixed_answer,
    hash_json,
    nodes_json,
    not_ok,
    pods_json,
    sample,
    status_json,
    with_bump,
)

BLOCKS, WARNS = Severity.BLOCKS, Severity.WARNS


def make_second_node_unready(items: list[Any]) -> None:
    for condition in items[1]["status"]["conditions"]:
        if condition["type"] == "Ready":
            condition.update(status="Unknown", reason="NodeStatusUnknown")


def edit_pods(edit: Callable[[list[Any]], object]) -> Change:
    return change_answer(lambda words: "/pods?" in words[-1], fixed_answer(pods_json(edit)), on="")


def point_kubeconfigs_at(url: str) -> Change:
    return change_answer(API_URLS_SCRIPT, fixed_answer(f"{url}\n{url}\n"), on="")


def list_problems(*changes: Change, plan: Plan = PLAN) -> list[Any]:
    return not_ok(findings(*changes, group="verify", plan=plan))


def test_all_verification_checks_pass_on_a_healthy_cluster() -> None:
    reported_findings = findings(group="verify")
    assert not_ok(reported_findings) == []
    assert {finding.check for finding in reported_findings} == {
        check.id() for check in all_checks("verify") if check.applies(PLAN)
    }


def test_a_plan_can_turn_off_the_node_and_pod_checks() -> None:
    plan = replace(PLAN, verify=Verify(nodes_ready=False, pods=False))
    assert {finding.check for finding in findings(group="verify", plan=plan)} == {
        "StillReachable",
        "EtcdHealthy",
        "ServesRestoredData",
        "NoSecondCluster",
        "EndpointAnswers",
        "ManifestLinks",
        "EditsWritten",
        "WorkByHand",
    }


def test_an_endpoint_that_does_not_answer_is_one_warning_for_all_hosts() -> None:
    balancer = "https://api.internal:6443"
    behind_it = point_kubeconfigs_at(balancer)
    assert list_problems(behind_it) == []
    reported_findings = list_problems(
        behind_it, change_answer(lambda words: balancer in words, lambda *_: Result(1, err="no route to host"), on="")
    )
    assert {(finding.check, finding.severity) for finding in reported_findings} == {("EndpointAnswers", WARNS)}
    (group,) = group_problems(reported_findings)
    assert group.hosts == ["m1", "m2", "m3"]
    assert balancer in group.observation


def test_an_api_server_that_is_not_ready_is_not_blamed_on_the_load_balancer() -> None:
    balancer = "https://api.internal:6443"
    behind_it = point_kubeconfigs_at(balancer)
    readyz_fails = fixed_answer(code=1, err=sample("kubectl-1.32.4-readyz.err"))
    (group,) = group_problems(
        list_problems(behind_it, change_answer(lambda words: balancer in words, readyz_fails, on=""))
    )
    assert group.observation.endswith(
        f"answers at the endpoint {balancer}, but is not ready; "
        "these checks of /readyz fail: etcd, poststarthook/rbac/bootstrap-roles"
    )
    assert "load balancer" not in str(group)


def test_a_silent_host_is_reported_once() -> None:
    reported_findings = not_ok(findings(group="verify", silent=["m1"]))
    assert [(finding.check, finding.host) for finding in reported_findings] == [("StillReachable", "m1")]


def test_absent_nodes_are_not_missed() -> None:
    inputs = replace(RUN_INPUTS, absent=("m2",))
    changes = (
        change_answer("/api/v1/nodes?limit=20", fixed_answer(nodes_json(edit=make_second_node_unready)), on=""),
        edit_pods(lambda items: items.pop(4)),
        change_answer("status", fixed_answer(status_json(PLAN, ["m1", "m3"])), on=""),
        change_answer(etcd.HASHES_SCRIPT, fixed_answer(hash_json(PLAN, (7, 7), absent=["m2"])), on=""),
    )
    hosts = HealthyHosts(PLAN, changes, silent=["m2"])
    reported_findings = findings(group="verify", inputs=inputs, hosts=hosts)
    assert not_ok(reported_findings) == []
    golden(*(finding.saw for finding in reported_findings if finding.check == "NodesReady"))
    own_status = with_longer_timeout(status_question(Target(PLAN, inputs, NODES[0])))
    words = [
        command.unmasked_argv()
        for asks in hosts.asked
        for command in asks["m1"]
        if ("status" in command.unmasked_argv() and command != own_status)
        or etcd.HASHES_SCRIPT in command.unmasked_argv()
    ]
    assert all("--cluster" not in argv for argv in words)
    assert all("--endpoints=https://10.0.1.10:2379,https://10.0.1.12:2379" in argv for argv in words)
    assert len(words) == 2


def rename_members(*names: str) -> Plan:
    """The same hosts, whose members are not called as their nodes."""
    nodes = tuple(replace(node, name=name) for node, name in zip(NODES, names, strict=True))
    return replace(PLAN, nodes=nodes)


def add_host_addresses(items: list[Any]) -> None:
    """As the kubelets write it into their pods' status."""
    for pod in items:
        number = int(pod["spec"]["nodeName"][1:])
        pod["status"]["hostIP"] = f"10.0.1.{9 + number}"


NO_CRICTL = change_answer("crictl", fixed_answer("", 127, "crictl: not found"), on="")


@pytest.mark.parametrize(
    "names", [pytest.param(("etcd-1", "etcd-2", "etcd-3"), id="others"), pytest.param(("m2", "m3", "m1"), id="crossed")]
)
@pytest.mark.parametrize(
    "changes", [pytest.param((), id="runtime"), pytest.param((NO_CRICTL, edit_pods(add_host_addresses)), id="address")]
)
def test_pods_are_matched_to_a_member_by_its_host_and_not_by_its_name(
    names: tuple[str, str, str], changes: tuple[Change, ...]
) -> None:
    """Mirror pods end in the node's name, and a member may have any other."""
    assert list_problems(*changes, plan=rename_members(*names)) == []

    def drop_etcd_pod(items: list[Any]) -> None:
        add_host_addresses(items)
        items.pop(4)

    (finding,) = list_problems(*changes, edit_pods(drop_etcd_pod), plan=rename_members(*names))
    assert finding.check == "Pods"
    assert finding.host == names[1]
    assert "etcd-m2" in finding.saw
    golden(finding.saw)


def test_an_absent_member_s_node_is_known_by_its_address() -> None:
    plan = rename_members("etcd-1", "etcd-2", "etcd-3")
    changes = [change_answer("/api/v1/nodes?limit=20", fixed_answer(nodes_json(edit=make_second_node_unready)), on="")]
    hosts = HealthyHosts(plan, changes, silent=["etcd-2"])
    reported_findings = findings(group="verify", plan=plan, inputs=replace(RUN_INPUTS, absent=("etcd-2",)), hosts=hosts)
    assert [finding for finding in not_ok(reported_findings) if finding.check == "NodesReady"] == []


def test_an_absent_node_s_log_does_not_explain_why_another_is_not_ready() -> None:
    def make_worker_unready_too(items: list[Any]) -> None:
        make_second_node_unready(items)
        make_second_node_unready(items[2:])

    changes = [change_answer("/api/v1/nodes?limit=20", fixed_answer(nodes_json(edit=make_worker_unready_too)), on="")]
    hosts = HealthyHosts(PLAN, changes, silent=["m2"])
    reported_findings = findings(group="verify", inputs=replace(RUN_INPUTS, absent=("m2",)), hosts=hosts)
    (late,) = [finding for finding in not_ok(reported_findings) if finding.check == "NodesReady"]
    assert "w1" in late.saw
    assert "journalctl" not in late.do, late.do


def test_a_failed_verification_is_retried_until_it_passes() -> None:
    count = 0

    def answer(_n: Target, result: Result) -> Result:
        nonlocal count
        count += 1
        return Result(0, nodes_json(edit=make_second_node_unready)) if count <= 3 else result

    assert list_problems(change_answer("/api/v1/nodes?limit=20", answer, on="")) == []
    assert count > 3


def test_a_failing_verification_is_retried_only_a_limited_number_of_times() -> None:
    hosts = HealthyHosts(PLAN, [change_answer("/api/v1/nodes?limit=20", fixed_answer("", 1, "no"), on="")])
    assert not_ok(findings(group="verify", hosts=hosts))
    assert 3 <= len(hosts.asked) <= 6


def test_own_checks_run_where_the_plan_says() -> None:
    custom_checks = (
        CustomCheck("here", "local", "echo on stderr >&2; exit 3", 0.5),
        CustomCheck("good", "local", 'test "$((1 + 1))" = 2', 0.5),
        CustomCheck("there", "m3", "false; true", 0.5),
        CustomCheck("everywhere", "all", "true", 0.5),
    )
    plan = replace(PLAN, verify=replace(PLAN.verify, checks=custom_checks))
    here, *finding = [
        each_finding for each_finding in findings(group="verify", plan=plan) if each_finding.check == "OwnChecks"
    ]
    assert here.host == ""
    assert here.severity == BLOCKS
    assert here.saw.endswith("3: on stderr")
    assert [(each_finding.host, each_finding.saw, each_finding.severity.value) for each_finding in finding] == [
        ("", "good", "ok"),
        ("m1", "everywhere", "ok"),
        ("m2", "everywhere", "ok"),
        ("m3", "there", "ok"),
        ("m3", "everywhere", "ok"),
    ]
    no = change_answer(lambda words: words[2:3] == ("false; true",), fixed_answer("", 1, "not yet"), on="m3")
    (there,) = [each_finding for each_finding in list_problems(no, plan=plan) if each_finding.host == "m3"]
    assert there.severity == BLOCKS
    assert there.saw.endswith("1: not yet")
    golden(here.saw, there.saw)


def test_no_secret_leaves_its_host() -> None:
    """The question throws the object away on the host: only a word of the script's own comes back."""
    (check,) = [check for check in all_checks("verify") if check.id() == "Secrets"]
    (command,) = check.host_commands(Target(PLAN, RUN_INPUTS, NODES[0]))
    assert command.unmasked_argv()[2] == workloads.OBJECT_EXISTS_SCRIPT
    assert '"$@" > /dev/null' in workloads.OBJECT_EXISTS_SCRIPT


@pytest.mark.parametrize(
    ("text", "path"),
    [
        pytest.param("clusterrole/cluster-admin", "clusterroles/cluster-admin", id="a ClusterRole"),
        pytest.param(
            "ClusterRoleBinding/system:node",
            "clusterrolebindings/system:node",
            id="a kind in capitals and a name with a colon",
        ),
        pytest.param(
            "role/kube-system/a b", "namespaces/kube-system/roles/a%20b", id="a Role with a space in its name"
        ),
        pytest.param("rolebinding/x/y", "namespaces/x/rolebindings/y", id="a RoleBinding"),
    ],
)
def test_rbac_object_names_are_converted_to_api_paths(text: str, path: str) -> None:
    assert api_path(text) == f"/apis/rbac.authorization.k8s.io/v1/{path}"


def test_an_api_server_that_still_forbids_everything_is_asked_again() -> None:
    """Its RBAC caches load for a moment after it has become ready; also for a check that is asked only once."""
    forbidden = Result(1, err='Error from server (Forbidden): secrets "known" is forbidden: User "kubernetes-admin"')
    left = {"secrets": 3, "own check": 2}

    def forbid_at_first(_n: Target, command: Command, result: Result) -> Result:
        words = " ".join(command.unmasked_argv())
        for name in left:
            if name in words and left[name]:
                left[name] -= 1
                return forbidden
        return result

    custom_check = CustomCheck("answers", "all", "own check", 0.0)
    plan = replace(PLAN, verify=Verify(secrets=("default/known",), checks=(custom_check,)))
    assert not_ok(findings(forbid_at_first, group="verify", plan=plan)) == []
    assert not any(left.values())


@pytest.mark.parametrize(
    ("host", "passes", "crashed", "ready"),
    [
        pytest.param("127.0.0.1", True, False, True, id="passes"),
        pytest.param("127.0.0.1", False, False, False, id="fails"),
        pytest.param("127.0.0.1", True, True, False, id="has crashed"),
        pytest.param("192.0.2.1", True, False, False, id="not this host"),
    ],
)
def test_a_pod_that_the_kubelet_has_not_probed_yet_is_probed_directly(host, passes, crashed, ready) -> None:
    def make_etcd_pod_unprobed(items: list[Any]) -> None:
        (pod,) = [item for item in items if item["metadata"]["name"] == "etcd-m1"]
        pod["status"]["conditions"] = [{"type": "Ready", "status": "False"}]
        probe = {"httpGet": {"host": host, "port": "probe-port", "path": "/readyz"}}
        pod["spec"]["containers"] = [{"ports": [{"name": "probe-port", "containerPort": 2381}], "startupProbe": probe}]

    def drop_exited_containers(_: Target, result: Result) -> Result:
        running = [c for c in json.loads(result.out)["containers"] if c["state"] == "CONTAINER_RUNNING"]
        return Result(0, json.dumps({"containers": running}))

    changes = [
        edit_pods(make_etcd_pod_unprobed),
        change_answer(workloads.PROBES_SCRIPT, fixed_answer(f"http://{host}:2381/readyz\n" if passes else ""), on=""),
    ]
    if not crashed:
        changes.append(change_answer("ps", drop_exited_containers, on="m1"))
    assert [(finding.check, finding.host) for finding in not_ok(findings(*changes, group="verify"))] == (
        [] if ready else [("Pods", "m1")]
    )


def serve_revision(revision: int) -> Change:
    return change_answer(
        restored_data.SHORT_LIST, fixed_answer(json.dumps({"metadata": {"resourceVersion": str(revision)}}))
    )


@pytest.mark.parametrize(
    "revision", [pytest.param(500, id="never bumped"), pytest.param(SERVED + 2, id="beyond the restored etcd")]
)
def test_an_api_server_that_uses_another_etcd_is_not_verified(revision: int) -> None:
    (finding,) = list_problems(serve_revision(revision))
    assert finding.check == "ServesRestoredData"
    assert finding.host == "m2"
    assert finding.severity == BLOCKS


def test_data_that_somebody_has_replaced_is_not_blamed_on_a_flag() -> None:
    old_etcd = change_answer("--keys-only", fixed_answer(json.dumps({"header": {"revision": 501}})), on="")
    (finding,) = [finding for finding in list_problems(serve_revision(500), old_etcd) if finding.host == "m2"]
    assert finding.severity == BLOCKS
    assert finding.do == restored_data.DATA_REPLACED


def test_without_a_bump_the_served_data_is_unproven() -> None:
    (finding,) = list_problems(serve_revision(500), plan=with_bump(PLAN, 0))
    assert finding.check == "ServesRestoredData"
    assert finding.severity == WARNS
