"""Which workers a restore answers for, and what the checks of a large cluster do."""

import subprocess
from dataclasses import replace

import pytest

from runbook.control_plane.checks.facts.cluster import CONTROL_PLANES_PATH
from runbook.hosts.programs import node_listing
from runbook.plan.finding import ADVICE_FOR_LATER
from runbook.plan.step import Result
from runbook.plan.workers import UNFIT, WORKING, WorkersBefore
from runbook.restore.checks.preflight import etcd_tools, workers
from runbook.restore.checks.verify import workloads
from tests.support.healthy_cluster import (
    PLAN,
    RUN_INPUTS,
    HealthyHosts,
    change_answer,
    findings,
    fixed_answer,
    leases_json,
    nodes_json,
    not_ok,
)

UNLISTED = replace(PLAN, workers=())
BEGAN = "2030-01-02T00:00:00+00:00"
SILENT = change_answer(node_listing.HEARTBEATS, fixed_answer(leases_json(w1=5)), on="")


def make_not_ready(since):
    def edit(items):
        items[3]["status"]["conditions"] = [{"type": "Ready", "status": "False", "lastTransitionTime": since}]

    return change_answer("/api/v1/nodes?limit=20", fixed_answer(nodes_json(edit=edit)), on="")


def report_missing_tool(name):
    return Result(0, f"{name}\n")


@pytest.mark.parametrize(
    ("plan", "before", "after", "severity"),
    [
        pytest.param(PLAN, {}, SILENT, "blocks", id="planned and silent"),
        pytest.param(PLAN, {"unfit": ("w1.internal",), "working": ("w1",)}, SILENT, "warns", id="unfit before the run"),
        pytest.param(PLAN, {"not_ready": ("w1",)}, SILENT, "warns", id="not Ready before the run"),
        pytest.param(
            PLAN, {}, make_not_ready("2030-01-01T00:00:00Z"), "warns", id="not Ready since before the run began"
        ),
        pytest.param(
            PLAN, {}, make_not_ready("2030-01-02T00:01:00Z"), "blocks", id="not Ready since after the run began"
        ),
        pytest.param(
            PLAN,
            {"working": ("w1",)},
            make_not_ready("2030-01-01T00:00:00Z"),
            "blocks",
            id="working despite an old NotReady",
        ),
        pytest.param(UNLISTED, {}, SILENT, "warns", id="outside the plan and not known to work"),
        pytest.param(UNLISTED, {"working": ("w1",)}, SILENT, "blocks", id="outside the plan and working"),
    ],
)
def test_only_a_worker_that_worked_must_come_back(plan, before, after, severity):
    inputs = replace(RUN_INPUTS, workers=WorkersBefore(**before, began_at=BEGAN))
    (finding,) = not_ok(findings(after, group="verify", plan=plan, inputs=inputs))
    assert finding.check == "NodesReady"
    assert finding.severity == severity
    assert "w1" in finding.saw
    assert (finding.data == ADVICE_FOR_LATER) == (severity == "warns")


@pytest.mark.parametrize(
    ("before", "severity"),
    [
        pytest.param({"planned": {"w-new": "new.internal"}}, "blocks", id="in the plan"),
        pytest.param({"planned": {"w-new": "new.internal"}, "unfit": ("new.internal",)}, "warns", id="given up"),
        pytest.param({}, "warns", id="outside the plan"),
    ],
)
def test_a_worker_that_has_lost_its_node_is_named(before, severity):
    inputs = replace(RUN_INPUTS, workers=WorkersBefore(working=("w1", "w-new"), **before, began_at=BEGAN))
    (finding,) = not_ok(findings(group="verify", inputs=inputs))
    assert finding.severity == severity
    assert "w-new" in finding.saw


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "working"),
    [
        pytest.param([], ["w1"], id="renews its lease"),
        pytest.param(
            [change_answer(workers.AFTER_A_PAUSE_SCRIPT, fixed_answer(leases_json()), "")],
            [],
            id="does not renew its lease",
        ),
    ],
)
def test_a_node_outside_the_plan_works_if_it_renews_its_lease(changes, working):
    (finding,) = [
        each_finding
        for each_finding in findings(*changes, group="return", plan=UNLISTED)
        if each_finding.check == "Workers"
    ]
    assert finding.data[WORKING] == working


@pytest.mark.slow
@pytest.mark.parametrize(
    "answer",
    [
        pytest.param(Result(None, err="connection reset"), id="drops the connection"),
        pytest.param(report_missing_tool("flock"), id="lacks a tool"),
    ],
)
def test_a_worker_that_drops_or_lacks_a_tool_only_warns(answer):
    (finding,) = not_ok(findings(change_answer(etcd_tools.MISSING_TOOLS_SCRIPT, lambda *_: answer, on="w1.internal")))
    assert finding.host == "w1.internal"
    assert finding.severity == "warns"
    assert finding.data == UNFIT


def test_all_pods_are_listed_once_while_the_nodes_are_awaited():
    hosts = HealthyHosts(UNLISTED, [SILENT])
    findings(group="verify", plan=UNLISTED, hosts=hosts)
    sent = [command.unmasked_argv() for asks in hosts.asked for commands in asks.values() for command in commands]
    assert sum(workloads.UNHEALTHY_PODS_SCRIPT in words for words in sent) == 1
    assert {words[-1].rpartition("=")[2] for words in sent if "/pods" in words[-1]} == {"m1", "m2", "m3"}


def format_pod_row(*, namespace, name, state):
    return f"{namespace} {name} 0/1 {state} 3 (2m ago) 5d\n"


def test_of_8000_pods_only_a_few_lines_travel(tmp_path):
    states = ["Running", "Completed", "Pending", "CrashLoopBackOff"] * 2000
    rows = [format_pod_row(namespace="shop", name=f"p{n}", state=state) for n, state in enumerate(states)]
    (tmp_path / "table").write_text("".join(rows))
    words = ["sh", "-c", workloads.UNHEALTHY_PODS_SCRIPT, "runbook", "sh", "-c", "cat table"]
    lines = subprocess.check_output(words, cwd=tmp_path, text=True).splitlines()
    assert len(lines) == 6
    assert lines[0] == "unwell shop/p2 (Pending)"
    assert lines[-1] == "counted 4000 8000"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("uid_on_m2", "asked"),
    [pytest.param("ours", ["m1"], id="one cluster"), pytest.param("other", ["m1", "m2"], id="two clusters")],
)
def test_one_api_server_of_each_cluster_lists_the_workers(uid_on_m2, asked):
    def list_control_planes(target, _):
        def set_uids(items):
            for item in items:
                item["metadata"]["uid"] = uid_on_m2 if target.name == "m2" else "ours"

        return Result(0, nodes_json(edit=set_uids))

    def note_listing(target, result):
        listing_hosts.append(target.name)
        return result

    listing_hosts = []
    found = findings(
        change_answer(CONTROL_PLANES_PATH, list_control_planes, on=""),
        change_answer(node_listing.FIRST_PAGE, note_listing, on=""),
        plan=UNLISTED,
    )
    assert listing_hosts == asked
    assert [finding.severity for finding in found if finding.check == "WorkersInPlan"] == ["warns"]
