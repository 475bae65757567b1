"""What a step without an undo, and `finish`, ask just before they act."""

import base64
import json
from itertools import takewhile

import pytest

from runbook.operate.registry import RESTORE, procedure_for_plan
from runbook.plan.repairs import KINDS
from runbook.plan.step import Effect, Phase, Probe, Result, RunInputs, Step, Target
from runbook.repair.steps import etcd, same_cluster
from runbook.restore.fresh_hosts.procedure import ON_FRESH_HOSTS
from tests.support.fake.sessions import plan as restore_plan
from tests.support.member_listings import listing
from tests.support.repair_plans import plan
from tests.support.repair_quorum import status

PLANS = (
    "fence: m3; restart: m1; renewCertificates: m1; clearAlarm: NOSPACE; replace: m3; remove: m2; add: m2",
    "prepareRestore: m1",
    "readdress: m1; reissueCertificates: m2",
    "revertManifests: m1, from: /before; revertManifests: m2, from: /before",
)
REPLACING = plan("replace: m3")
M1, _, M3 = (Target(REPLACING, RunInputs(), node) for node in REPLACING.nodes)


def looks_again(step: Step, planned) -> bool:
    """The engine asks `elsewhere` before every attempt, and `ready` only before the first."""
    return step.any_host_can_veto and any(
        step.probe_other_hosts_ready(Target(planned, RunInputs(), n)).questions for n in planned.nodes
    )


def test_every_step_of_a_repair_without_an_undo_looks_again() -> None:
    plans = [plan(entries) for entries in PLANS]
    assert {repair.verb for one in plans for repair in one.repair} == {
        verb for verb, kind in KINDS.items() if kind.changes_hosts
    }
    steps = [(step, one) for one in plans for step in procedure_for_plan(one).steps if step.phase is Phase.REPAIR]
    final = {step.id(): looks_again(step, one) for step, one in steps if not step.undo_short}
    assert {"RemoveMember-5", "Promote-5", "Compact-4", "Retire-6"} <= set(final)
    assert [name for name, looks in final.items() if not looks] == []


def test_every_step_on_new_machines_that_changes_the_cluster_for_good_looks_again() -> None:
    steps = [step for step in ON_FRESH_HOSTS.steps if step.phase is Phase.OUTAGE]
    final = {step.id(): step for step in steps if not step.undo_short or Effect.EXPOSES_DATA in step.effects}
    assert {"StartApiServers", "MoveEndpoint", "RemoveOldNodes"} <= set(final)
    assert [name for name, step in final.items() if not looks_again(step, restore_plan())] == []


def test_a_restore_looks_again_before_clients_see_its_data() -> None:
    assert looks_again(RESTORE.step(RESTORE.effects[Effect.EXPOSES_DATA]), restore_plan())


def test_the_api_server_of_a_replaced_host_does_not_wait_for_the_snapshot() -> None:
    order = [step.id() for step in procedure_for_plan(REPLACING).steps]
    assert order.index("StopClients-1") < order.index("TakeSnapshot-1") < order.index("RemoveMember-1")


def passes(probe: Probe, *lines: str, code: int = 0) -> bool:
    (question,) = probe.questions
    return not question.judge(Result(code, "\n".join(lines)))


@pytest.mark.parametrize(
    ("members", "serving", "votes", "safe"),
    [
        (listing(1, 2, 3), (1, 2), False, True),
        (listing(1, 2, 3), (1, 3), False, False),
        (listing(1, 2, 3, 4, learner=4), (1, 3, 4), False, False),
        (listing(1, 2, 3, 4, 5), (1, 2, 4), False, True),
        (listing(1, 3, learner=3), (1, 3), True, True),
        (listing(1, 3, learner=3), (1,), True, False),
    ],
)
def test_the_voters_that_serve_are_counted(members: str, serving: tuple[int, ...], votes: bool, safe: bool) -> None:
    assert (
        passes(
            etcd.probe_keeps_quorum(M1, REPLACING.repair[0], member_votes=votes), members, status(*serving).out, code=1
        )
        == safe
    )


@pytest.mark.parametrize(
    ("own", "joined"), [(status(3), True), (status(9, leader=9), False), (status(3, cluster=2), False)]
)
def test_a_newcomer_must_be_in_the_list_of_the_witness(own: Result, joined: bool) -> None:
    assert passes(etcd.probe_has_joined(M3, "m1"), listing(1, 2, 3, learner=3), own.out) == joined


@pytest.mark.parametrize(
    ("said", "code", "reason"),
    [("", 0, ""), ("differs: it is at revision 7", 0, "learner-differs"), ("", 1, "not-done")],
)
def test_a_learner_is_compared_before_its_promotion(said: str, code: int, reason: str) -> None:
    _, question = procedure_for_plan(REPLACING).step("Promote-1").still_safe(M1).questions
    found = question.judge(Result(code, said))
    assert (found and getattr(found, "code", "not-done")) == reason


def answer(value: str, revision: int = 100, version: int = 1) -> str:
    pair = {"value": base64.b64encode(value.encode()).decode(), "create_revision": 5, "version": version}
    return json.dumps({"header": {"revision": revision}} | ({"kvs": [pair]} if value else {}))


OURS, OTHER = (json.dumps({"metadata": {"uid": f"{n * 8}-0000-4000-8000-000000000000"}}) for n in "ab")


@pytest.mark.parametrize(
    ("now", "noted", "same"),
    [
        (answer(OURS, 200), answer(OURS), True),
        (answer(OURS, 99), answer(OURS), False),
        (answer(OTHER, 200, 2), answer(OURS), False),
        (answer("", 200), answer(OURS), False),
        (answer("k8s:enc:a"), answer("k8s:enc:a"), True),
        (answer("k8s:enc:b", 200), answer("k8s:enc:a"), False),
        (answer("k8s:enc:b", 200, 2), answer("k8s:enc:a"), True),
        (answer(OURS), "", True),
    ],
    ids=["later", "older", "another", "empty", "encrypted", "another encrypted", "new key", "no note"],
)
def test_the_cluster_is_known_by_its_uid_and_its_revision(now: str, noted: str, same: bool) -> None:
    assert passes(same_cluster.probe_same_cluster(M1), now, noted) == same


@pytest.mark.parametrize(("kept", "covered"), [(0, True), (7, False)])
def test_finish_needs_the_revision_of_the_snapshot(kept: int, covered: bool) -> None:
    snapshot = json.dumps({"hash": 1, "revision": kept, "totalKey": 1, "totalSize": 1})
    assert passes(same_cluster.probe_not_behind_snapshot(M1), status(1).out, snapshot) == covered


def test_a_member_that_leads_an_empty_cluster_with_the_old_ids_does_not_serve() -> None:
    everyone = json.loads(status(1, 3).out) + json.loads(status(2, leader=2).out)
    assert not passes(
        etcd.probe_keeps_quorum(M1, REPLACING.repair[0], member_votes=False), listing(1, 2, 3), json.dumps(everyone)
    )


def test_finish_asks_the_host_that_keeps_a_copy_of_the_history() -> None:
    planned = plan("restart: m1, keepHistory: m2")
    assert [
        node.name
        for node in planned.nodes
        if procedure_for_plan(planned).probe_serving(Target(planned, RunInputs(), node)).questions
    ] == ["m2"]


@pytest.mark.parametrize(
    "entries", ["add: m1; add: m3", "remove: m1; remove: m3; add: m1; add: m3", "replace: m1; replace: m3"]
)
def test_no_newcomer_is_asked_for_the_cluster_before_it_has_joined(entries: str) -> None:
    planned = plan(entries)
    early = takewhile(lambda step: not step.id().startswith("StartClients"), procedure_for_plan(planned).steps)
    assert [
        step.id()
        for step in early
        if step.probe_other_hosts_ready(Target(planned, RunInputs(), planned.node("m1"))).questions
    ] == []


@pytest.mark.parametrize("entries", ["add: m2; remove: m1", "replace: m2; remove: m1"])
def test_finish_does_not_ask_a_witness_that_the_repair_has_removed(entries: str) -> None:
    planned = plan(entries, nodes=2)
    asked = [
        node.name
        for node in planned.nodes
        if procedure_for_plan(planned).probe_serving(Target(planned, RunInputs(), node)).questions
    ]
    assert asked == ["m2"]


@pytest.mark.parametrize(
    ("entries", "until"),
    [
        ("fence: m1; renewCertificates: m3", ""),
        ("fence: m1; remove: m1", "RemoveMember-2"),
        ("fence: m1; replace: m1", "RemoveMember-2"),
        ("fence: m1; fence: m2; add: m1; add: m2", "Promote-3"),
    ],
)
def test_a_rollback_lifts_a_fence_only_until_the_first_step_without_an_undo(entries: str, until: str) -> None:
    assert procedure_for_plan(plan(entries)).step("Fence-1").undoable_until == until
