"""The checks of what the hosts hold now, compared with what is about to be restored."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from runbook.checks.preflight import newest_data
from runbook.cluster.identity import EMPTY, OTHER
from runbook.cluster.member_questions import all_statuses_question, member_list_question
from runbook.hosts.commands import is_node
from runbook.members.recovery.moment import rfc3339
from runbook.model.finding import Finding, Rank, Severity
from runbook.model.plan import CHOSEN_BY_TRIAGE, ChoiceWarning, Plan, Recovery, StoreLocation
from runbook.model.recovery_report import RecoveryReport
from runbook.model.step import Command, Result, Target
from runbook.supervisors.static_pods import manifest_files
from tests.support.cluster_data import (
    CONFIG,
    OTHER_UID,
    Keys,
    empty_cluster_keys,
    real_cluster_keys,
    without_keys,
)
from tests.support.healthy_cluster import (
    LIVING,
    PLAN,
    Change,
    findings,
    four_manifests,
    healthy_answer,
    manifests_output,
)
from tests.support.running_clusters import plan_restoring, serve

END = 1_800_000_000


def of(check: str, plan: Plan, *changes: Change) -> list[Finding]:
    return [finding for finding in findings(*changes, plan=plan) if finding.check == check]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("snapshot", "running", "state"),
    [
        (real_cluster_keys(), real_cluster_keys(), "healthy"),
        (real_cluster_keys(), without_keys(real_cluster_keys(), CONFIG), "healthy"),
        (without_keys(real_cluster_keys(), CONFIG), without_keys(real_cluster_keys(), CONFIG), "healthy"),
        (real_cluster_keys(), empty_cluster_keys(), EMPTY),
        (real_cluster_keys(), {}, EMPTY),
        (empty_cluster_keys(), empty_cluster_keys(), EMPTY),
        (real_cluster_keys(), real_cluster_keys(OTHER_UID), OTHER),
        (without_keys(real_cluster_keys(), CONFIG), empty_cluster_keys(), OTHER),
    ],
)
def test_only_the_snapshots_cluster_is_healthy(tmp_path: Path, snapshot: Keys, running: Keys, state: str) -> None:
    (finding,) = of("RestoreNeeded", plan_restoring(snapshot, tmp_path), serve(running))
    assert (finding.severity, finding.data["state"]) == (Severity.WARNS, state)


def test_one_empty_member_is_named(tmp_path: Path) -> None:
    (finding,) = of(
        "RestoreNeeded",
        plan_restoring(real_cluster_keys(), tmp_path),
        serve(real_cluster_keys()),
        serve(empty_cluster_keys(), ("m1",)),
    )
    assert finding.data == {"state": EMPTY, "hosts": ["m1"]}


def test_the_prefix_is_the_api_servers(tmp_path: Path) -> None:
    def prefixed(target: Target, command: Command, result: Result) -> Result:
        if manifest_files.READ_SCRIPT not in command.unmasked_argv():
            return result
        files = four_manifests(target.node)
        api = str(files["kube-apiserver.yaml"]).replace(
            "    - --etcd-servers", "    - --etcd-prefix=/k8s/\n    - --etcd-servers"
        )
        return Result(0, manifests_output(files | {"kube-apiserver.yaml": api}))

    keys = {key.replace(b"/registry", b"/k8s"): value for key, value in real_cluster_keys().items()}
    (finding,) = of("RestoreNeeded", plan_restoring(keys, tmp_path), serve(keys), prefixed)
    assert finding.data["state"] == "healthy"


def test_a_warning_of_the_selection_stands_before_the_question() -> None:
    source = replace(
        PLAN.snapshot, store=StoreLocation("s3://bucket"), warnings=(ChoiceWarning("newer-log", "a", "b"),)
    )
    (finding,) = of("SnapshotChoice", replace(PLAN, snapshot=source))
    assert (finding.severity, finding.data) == (Severity.WARNS, {"id": "newer-log", "empty": False})
    assert finding.rank is Rank.NEWER_DATA


@pytest.mark.slow
@pytest.mark.parametrize(
    ("written", "revision", "hosts"),
    [(f"{END + 3600}\n", 51, ["m2"]), (f"{END + 5}\n", 51, None), ("", 51, None), (f"{END + 3600}\n", LIVING, None)],
)
def test_a_log_that_ends_long_before_a_members(written: str, revision: int, hosts: list[str] | None) -> None:
    def wrote(target: Target, command: Command, result: Result) -> Result:
        return (
            Result(0, written)
            if target.name == "m2" and newest_data.LAST_WRITE_SCRIPT in command.unmasked_argv()
            else result
        )

    account = {"revision": revision, "notes": [{"id": "followed", "saw": "", "do": "", "data": {"end": rfc3339(END)}}]}
    source = replace(
        PLAN.snapshot, recovery=Recovery(base="s3://bucket", from_store=True), recovery_report=RecoveryReport(**account)
    )
    (finding,) = of("FollowedLogEnd", replace(PLAN, snapshot=source), wrote)
    assert (finding.data.get("hosts"), finding.severity) == (hosts, Severity.WARNS if hosts else Severity.OK)


@pytest.mark.slow
def test_triage_is_not_advised_if_it_chose_the_source(tmp_path: Path) -> None:
    plan = plan_restoring(real_cluster_keys(), tmp_path)
    elected = replace(plan, snapshot=replace(plan.snapshot, recovery=Recovery("freshest")))
    plans = (plan, replace(plan, text=f"# {CHOSEN_BY_TRIAGE}".encode()))
    advice = [of("RestoreNeeded", each_plan, serve(empty_cluster_keys()))[0].do for each_plan in plans]
    assert ["runbook triage" in text for text in advice] == [True, False]
    assert elected.was_compared_with_disks


@pytest.mark.slow
@pytest.mark.parametrize("slow", [member_list_question, all_statuses_question])
def test_a_running_member_outside_the_plan_blocks_also_if_the_first_answer_is_late(slow) -> None:
    def change(target: Target, command: Command, result: Result) -> Result:
        if is_node(target) and command == slow(target):
            return Result(124)
        return (
            healthy_answer(Target(PLAN, target.inputs, target.node), command)
            if {"list", "--cluster"} & {*command.unmasked_argv()}
            else result
        )

    reported_findings = findings(change, plan=replace(PLAN, nodes=PLAN.nodes[:2]))
    assert [
        "m3" in finding.saw
        for finding in reported_findings
        if finding.check == "Members" and finding.severity is Severity.BLOCKS
    ] == [True]
