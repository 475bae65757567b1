"""The checks of what the hosts hold now, compared with what is about to be restored."""

from dataclasses import replace
from pathlib import Path

import pytest

from runbook.control_plane.supervisors.static_pods import manifest_files
from runbook.hosts.commands import is_node
from runbook.hosts.programs.identity import EMPTY, OTHER
from runbook.hosts.programs.member_questions import all_statuses_question, member_list_question
from runbook.plan.finding import Finding, Rank, Severity
from runbook.plan.plan import CHOSEN_BY_TRIAGE, ChoiceWarning, Plan, Recovery, StoreLocation
from runbook.plan.recovery_report import RecoveryReport
from runbook.plan.step import Command, Result, Target
from runbook.restore.checks.preflight import newest_data
from runbook.snapshots.members.recovery.moment import rfc3339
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


def run_check(check: str, plan: Plan, *changes: Change) -> list[Finding]:
    return [finding for finding in findings(*changes, plan=plan) if finding.check == check]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("snapshot", "running", "state"),
    [
        pytest.param(real_cluster_keys(), real_cluster_keys(), "healthy", id="the same cluster"),
        pytest.param(
            real_cluster_keys(),
            without_keys(real_cluster_keys(), CONFIG),
            "healthy",
            id="the running cluster lacks kubeadm's ConfigMap",
        ),
        pytest.param(
            without_keys(real_cluster_keys(), CONFIG),
            without_keys(real_cluster_keys(), CONFIG),
            "healthy",
            id="both lack kubeadm's ConfigMap",
        ),
        pytest.param(real_cluster_keys(), empty_cluster_keys(), EMPTY, id="started empty"),
        pytest.param(real_cluster_keys(), {}, EMPTY, id="no keys at all"),
        pytest.param(empty_cluster_keys(), empty_cluster_keys(), EMPTY, id="both are empty"),
        pytest.param(real_cluster_keys(), real_cluster_keys(OTHER_UID), OTHER, id="another UID"),
        pytest.param(
            without_keys(real_cluster_keys(), CONFIG),
            empty_cluster_keys(),
            OTHER,
            id="an empty cluster and a snapshot without kubeadm's ConfigMap",
        ),
    ],
)
def test_only_the_snapshots_cluster_is_healthy(tmp_path: Path, snapshot: Keys, running: Keys, state: str) -> None:
    (finding,) = run_check("RestoreNeeded", plan_restoring(snapshot, tmp_path), serve(running))
    assert finding.severity == Severity.WARNS
    assert finding.data["state"] == state


def test_one_empty_member_is_named(tmp_path: Path) -> None:
    (finding,) = run_check(
        "RestoreNeeded",
        plan_restoring(real_cluster_keys(), tmp_path),
        serve(real_cluster_keys()),
        serve(empty_cluster_keys(), ("m1",)),
    )
    assert finding.data == {"state": EMPTY, "hosts": ["m1"]}


def test_the_prefix_is_the_api_servers(tmp_path: Path) -> None:
    def add_prefix_flag(target: Target, command: Command, result: Result) -> Result:
        if manifest_files.READ_SCRIPT not in command.unmasked_argv():
            return result
        files = four_manifests(target.node)
        api = str(files["kube-apiserver.yaml"]).replace(
            "    - --etcd-servers", "    - --etcd-prefix=/k8s/\n    - --etcd-servers"
        )
        return Result(0, manifests_output(files | {"kube-apiserver.yaml": api}))

    keys = {key.replace(b"/registry", b"/k8s"): value for key, value in real_cluster_keys().items()}
    (finding,) = run_check("RestoreNeeded", plan_restoring(keys, tmp_path), serve(keys), add_prefix_flag)
    assert finding.data["state"] == "healthy"


def test_a_warning_of_the_selection_stands_before_the_question() -> None:
    source = replace(
        PLAN.snapshot, store=StoreLocation("s3://bucket"), warnings=(ChoiceWarning("newer-log", "a", "b"),)
    )
    (finding,) = run_check("SnapshotChoice", replace(PLAN, snapshot=source))
    assert finding.severity == Severity.WARNS
    assert finding.data == {"id": "newer-log", "empty": False}
    assert finding.rank is Rank.NEWER_DATA


def format_last_write(at: int | None) -> str:
    return "" if at is None else f"{at}\n"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("written_at", "revision", "hosts"),
    [
        pytest.param(END + 3600, 51, ["m2"], id="a member wrote long after the log ends"),
        pytest.param(END + 5, 51, None, id="a member wrote seconds after the log ends"),
        pytest.param(None, 51, None, id="the last write is unknown"),
        pytest.param(END + 3600, LIVING, None, id="the log has the revision of the members"),
    ],
)
def test_a_log_that_ends_long_before_a_members(written_at: int | None, revision: int, hosts: list[str] | None) -> None:
    def report_last_write(target: Target, command: Command, result: Result) -> Result:
        is_asked = target.name == "m2" and newest_data.LAST_WRITE_SCRIPT in command.unmasked_argv()
        return Result(0, format_last_write(written_at)) if is_asked else result

    account = {"revision": revision, "notes": [{"id": "followed", "saw": "", "do": "", "data": {"end": rfc3339(END)}}]}
    source = replace(
        PLAN.snapshot, recovery=Recovery(base="s3://bucket", from_store=True), recovery_report=RecoveryReport(**account)
    )
    (finding,) = run_check("FollowedLogEnd", replace(PLAN, snapshot=source), report_last_write)
    assert finding.data.get("hosts") == hosts
    assert finding.severity == (Severity.WARNS if hosts else Severity.OK)


@pytest.mark.slow
def test_triage_is_not_advised_if_it_chose_the_source(tmp_path: Path) -> None:
    plan = plan_restoring(real_cluster_keys(), tmp_path)
    elected = replace(plan, snapshot=replace(plan.snapshot, recovery=Recovery("freshest")))
    chosen_by_triage = replace(plan, text=f"# {CHOSEN_BY_TRIAGE}".encode())
    assert "runbook triage" in run_check("RestoreNeeded", plan, serve(empty_cluster_keys()))[0].do
    assert "runbook triage" not in run_check("RestoreNeeded", chosen_by_triage, serve(empty_cluster_keys()))[0].do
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
    (refusal,) = [
        finding for finding in reported_findings if finding.check == "Members" and finding.severity is Severity.BLOCKS
    ]
    assert "m3" in refusal.saw
