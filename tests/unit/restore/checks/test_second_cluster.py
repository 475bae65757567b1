"""A member that only the snapshot names: a restore must not split its cluster, but may make a copy of it."""

import json
from dataclasses import replace

import pytest

from runbook.control_plane.checks.facts.cluster import CONTROL_PLANES_PATH
from runbook.hosts.programs import member_database, outside_members
from runbook.plan.earlier_look import EarlierLook
from runbook.plan.observations import NamedMembers
from runbook.plan.step import Result
from runbook.restore.checks.preflight.members import NEVER_START
from runbook.restore.checks.preflight.snapshot_content import Obstacle, UnreadSnapshot
from runbook.restore.checks.preflight.unlisted_members import KEEP_APART, MAKE_SNAPSHOT_READABLE, Peers
from tests.support.check_facts import survey_answers
from tests.support.healthy_cluster import (
    PLAN,
    RUN_INPUTS,
    Fetching,
    HealthyHosts,
    change_answer,
    findings,
    fixed_answer,
    not_ok,
)
from tests.support.snapshot_content import POD, plan_with_history
from tests.support.snapshot_file import text
from tests.support.unlisted_members import (
    CLIENT,
    LISTENS,
    M4,
    PEER,
    findings_of_check,
    with_listed_members,
    with_port_answers,
)

pytestmark = pytest.mark.slow

OURS, OUTSIDE, ELSEWHERE = "10.0.1.10", "10.0.1.13", "10.9.9.9"


def with_members(tmp_path, *addresses, history=((2, POD, b"v"),)):
    members = {b"%x" % n: {"name": f"x{n}", "peerURLs": [f"https://{at}:2380"]} for n, at in enumerate(addresses)}
    return plan_with_history(
        tmp_path, history, members={key: json.dumps(value).encode() for key, value in members.items()}
    )


def node(label: bytes) -> bytes:
    """A Node in protobuf, with the address of the outsider."""
    meta, address = text(1, b"m4") + text(11, text(1, label)), text(1, b"InternalIP") + text(2, OUTSIDE.encode())
    return b"k8s\0" + text(1, text(1, b"v1") + text(2, b"Node")) + text(2, text(1, meta) + text(3, text(5, address)))


def replies(*lines: str):
    return change_answer(outside_members.LISTS_SCRIPT, fixed_answer("\n".join(lines)))


def lists(address: str):
    return replies("own 192.168.0.2", f"list {PEER} {OUTSIDE} {address}")


@pytest.mark.parametrize(
    ("stored", "changes", "severity", "do"),
    [
        pytest.param(OURS, [lists(OURS)], "blocks", None, id="it lists a host of the plan"),
        pytest.param(ELSEWHERE, [lists(OURS)], "blocks", None, id="that host joined after the snapshot"),
        pytest.param(ELSEWHERE, [lists("192.168.0.2")], "blocks", None, id="by another address of that host"),
        pytest.param(OURS, [with_port_answers(LISTENS)], "blocks", None, id="its list cannot be read"),
        pytest.param(OURS, [], "warns", NEVER_START, id="it is off"),
        pytest.param(OURS, [lists(ELSEWHERE)], "warns", KEEP_APART, id="that host has left its cluster"),
        pytest.param(ELSEWHERE, [lists(ELSEWHERE)], "warns", KEEP_APART, id="a copy"),
        pytest.param(ELSEWHERE, [with_port_answers(LISTENS)], "warns", KEEP_APART, id="a copy with other certificates"),
        pytest.param(
            ELSEWHERE,
            [with_listed_members(M4), with_port_answers(LISTENS), replies(f"foreign {CLIENT}")],
            "warns",
            KEEP_APART,
            id="a copy again",
        ),
        pytest.param(ELSEWHERE, [], "ok", "", id="a drill, which cannot reach the original"),
    ],
)
def test_a_member_that_only_the_snapshot_names_blocks_if_the_restore_would_split_its_cluster(
    tmp_path, stored, changes, severity, do
) -> None:
    (finding,) = findings_of_check(*changes, plan=with_members(tmp_path, stored, OUTSIDE))
    assert finding.severity == severity
    assert do in (None, finding.do)
    assert (OUTSIDE in finding.saw) == (severity != "ok")


@pytest.mark.parametrize(
    ("key", "value", "severity"),
    [
        (b"minions/m4", node(b"node-role.kubernetes.io/control-plane"), "blocks"),
        (b"minions/m4", node(b"node-role.kubernetes.io/worker"), "ok"),
        (b"masterleases/" + OUTSIDE.encode(), b"k8s:enc:aescbc:v1:key1:x", "blocks"),
    ],
    ids=["control plane", "worker", "lease"],
)
def test_nodes_and_leases_name_members_too(tmp_path, key, value, severity) -> None:
    plan = with_members(tmp_path, OURS, history=[(2, b"/registry/" + key, value)])
    assert [finding.severity for finding in findings_of_check(lists(OURS), plan=plan)] == [severity]
    assert [finding.severity for finding in findings_of_check(plan=plan)] == ["ok"], (
        "an API server's host need not have a member"
    )
    assert [
        finding.severity
        for finding in findings_of_check(with_port_answers(LISTENS), replies(f"own {OUTSIDE}"), plan=plan)
    ] == ["ok"]


def test_a_snapshot_on_a_host_names_its_members_too(tmp_path) -> None:
    plan = with_members(tmp_path, OURS, OUTSIDE)
    plan = replace(plan, snapshot=replace(plan.snapshot, node="m2"))
    reported_findings = findings(lists(OURS), plan=plan, fetching=Fetching(plan.snapshot.path))
    assert [finding.severity for finding in reported_findings if finding.check == "Peers"] == ["blocks"]


def test_a_list_of_control_planes_that_comes_too_late_is_no_pass() -> None:
    reported_findings = findings(
        change_answer(
            CONTROL_PLANES_PATH, fixed_answer(code=1, err="Client.Timeout exceeded while reading body"), on=""
        )
    )
    assert not [
        finding for finding in reported_findings if finding.check == "ControlPlaneNodes" and finding.severity == "ok"
    ]
    assert [finding for finding in not_ok(reported_findings) if "control-plane-nodes" in finding.saw]


def test_an_unread_snapshot_blocks_only_where_no_host_remembers_the_members() -> None:
    unread = UnreadSnapshot(Obstacle.UNREADABLE, "no room")
    wiped = {"m1": [Result(1), Result(1), Result(1), Result(0)]}
    assert [
        (finding.severity, finding.do)
        for finding in Peers().judge(PLAN, RUN_INPUTS, survey_answers(PLAN, wiped, *Peers.collectors, looked=unread))
    ] == [("blocks", MAKE_SNAPSHOT_READABLE)]
    plan = replace(PLAN, snapshot=replace(PLAN.snapshot, node="m2"))
    reported_findings = findings(plan=plan, fetching=Fetching(fails=OSError("no room")))
    assert [finding.severity for finding in reported_findings if finding.check == "Peers"] == ["ok"]


@pytest.mark.parametrize(("group", "check"), [("preflight", "Peers"), ("verify", "NoSecondCluster")])
@pytest.mark.parametrize(("changes", "blocks"), [([], False), ([lists(OURS)], True), ([lists(ELSEWHERE)], False)])
def test_a_later_look_asks_the_members_that_the_first_has_found(tmp_path, group, check, changes, blocks) -> None:
    (silent,) = findings_of_check(plan=with_members(tmp_path, OURS, OUTSIDE))
    earlier_look = EarlierLook(
        named_members=json.loads(json.dumps(NamedMembers.of(silent).by_host)), is_data_unchanged=True
    )
    inputs = replace(RUN_INPUTS, earlier_look=earlier_look, without_snapshot=True)
    hosts = HealthyHosts(PLAN, changes)
    later = [finding for finding in findings(group=group, inputs=inputs, hosts=hosts) if finding.check == check]
    assert any(finding.is_blocking for finding in later) == blocks
    commands = [command for asked in hosts.asked for on_host in asked.values() for command in on_host]
    assert not any(member_database.NAMED in command.argv for command in commands)


def test_a_member_that_could_not_be_asked_is_no_pass(tmp_path) -> None:
    (silent,) = findings_of_check(plan=with_members(tmp_path, OURS, OUTSIDE))
    earlier_look = EarlierLook(named_members=NamedMembers.of(silent).by_host, is_data_unchanged=True)
    inputs = replace(RUN_INPUTS, earlier_look=earlier_look, without_snapshot=True)
    reported_findings = findings(
        change_answer(outside_members.LISTS_SCRIPT, fixed_answer(code=127, err="not found"), on=""),
        group="verify",
        inputs=inputs,
    )
    assert {finding.severity for finding in reported_findings if finding.check == "NoSecondCluster"} == {"blocks"}
