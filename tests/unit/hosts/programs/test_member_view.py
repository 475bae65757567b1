"""What one host sees of the whole cluster, in words that name who is missing."""

import json
from dataclasses import replace

import pytest

from runbook.hosts.programs import member_view
from runbook.plan.step import Result, Target
from tests.support.fake.sessions import RUN_INPUTS, plan
from tests.support.golden import golden
from tests.support.healthy_cluster import PLAN, hash_json
from tests.support.healthy_cluster import RUN_INPUTS as HERE


def status(target: Target, *names: str, cluster: int = 0, twice: bool = False) -> Result:
    """``endpoint status -w json`` as etcdctl prints it where only these members are known to answer, exit code 0."""
    planned, nodes = member_view.planned_cluster(target)
    ids = [id_ for id_, node in nodes.items() if node.name in names] * (2 if twice else 1)
    listed = []
    for id_ in ids:
        header = {"cluster_id": cluster or planned, "member_id": id_, "revision": 9, "raft_term": 2}
        told = {"header": header, "version": "3.5.16", "dbSize": 1, "leader": ids[0], "raftIndex": 1, "raftTerm": 2}
        listed.append({"Endpoint": f"https://{nodes[id_].name}:2379", "Status": told})
    return Result(0, json.dumps(listed), "")


def test_who_does_not_answer_is_named() -> None:
    """A member that was never started has published no client URL: etcdctl does not ask it, and is content."""
    whole = plan(3)
    target = Target(whole, RUN_INPUTS, whole.nodes[0])
    assert member_view.judge_endpoints(target, status(target, "m1", "m2", "m3")) == ""
    one, two = (member_view.judge_endpoints(target, status(target, *names)) for names in (["m1", "m2"], ["m2"]))
    assert one.endswith(" m3")
    assert two.endswith(" m1, m3")
    golden(one, two)


def test_what_is_not_of_the_restored_cluster_is_told_by_its_ids() -> None:
    """As many clusters as hosts, each of one member with the planned id; or one member on two URLs."""
    whole = plan(3)
    target = Target(whole, RUN_INPUTS, whole.nodes[0])
    found = [
        member_view.judge_endpoints(target, s)
        for s in (status(target, "m1", cluster=7), status(target, "m1", "m2", twice=True))
    ]
    assert all(found)
    golden(*found)


def test_a_member_may_advertise_several_urls() -> None:
    """Each of them is an endpoint of ``--cluster``; one that answers is enough."""
    whole = plan(3)
    target = Target(whole, RUN_INPUTS, whole.nodes[0])
    seen = status(target, "m1", "m2", "m3", twice=True)
    assert member_view.judge_endpoints(target, seen) == ""
    assert member_view.judge_endpoints(target, replace(seen, code=1, err="Failed to get the status of endpoint")) == ""
    found = member_view.judge_endpoints(target, replace(status(target, "m1", "m2", twice=True), code=1))
    assert " m3" in found
    golden(found.partition(": ")[0])


@pytest.mark.parametrize("code", [0, 1])
def test_hashes_of_several_urls(code: int) -> None:
    target = Target(PLAN, HERE, PLAN.nodes[0])
    hashes = json.loads(hash_json(PLAN))

    def judged(rows: list[object]) -> str:
        result = Result(code, json.dumps(rows), "Failed to get the hash of endpoint")
        seen = member_view.parse_hashes(target, result, result.out)
        return "none" if seen is None else member_view.judge_hashes(target, seen, "revision 9")

    assert judged(hashes * 2) == ""
    assert judged(hashes[:2] * 2) != ""
    other = json.loads(hash_json(PLAN, (7, 7, 8)))
    assert judged([*hashes, *other]) not in ("", "none")
    golden(judged([*hashes, *other]))
