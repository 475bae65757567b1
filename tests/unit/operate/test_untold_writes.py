"""The result is counted from what was replaced, and `finish` names kept data with writes that nobody was told of."""

from __future__ import annotations

import json

import pytest

from runbook.operate.wrap_up.loss_count import LossCounter
from tests.fake.responder import FakeResponder
from tests.support.waiting_cluster import WaitingCluster

pytestmark = pytest.mark.slow


def counted(created, member="m1", why=""):
    return {"created": created, "changed": 0, "deleted": 0, "member": member, "why": why}


@pytest.fixture
def responder(tmp_path, monkeypatch):
    """The checks find 20 new objects."""
    return WaitingCluster(FakeResponder(tmp_path, monkeypatch)).responder


def disks_show(responder, *counts):
    """The fake hosts have no databases, so each count gets the next of these results."""
    results = iter(counts)
    responder.patch.setattr("runbook.operate.operation.LossCounter", lambda live, _: LossCounter(live, responder.home))
    responder.patch.setattr("runbook.operate.wrap_up.loss_count.count_final_loss", lambda *_: next(results))


def lost(responder):
    return json.loads(responder.type("status", "--output=json").out)["lost"]


@pytest.mark.parametrize(
    ("with_m3", "created", "is_named"),
    [
        (counted(20), 20, False),
        (counted(100, "m3"), 100, True),
        (counted(20, why="writes that only m3 had"), 20, True),
        ({"failed": True, "why": "no answer"}, 20, True),
    ],
    ids=["nothing", "new writes", "other data", "unread"],
)
def test_a_member_that_returns_is_counted(responder, with_m3, created, is_named):
    disks_show(responder, counted(20), with_m3)
    responder.silent = {"m3"}
    responder.restore("--without", "m3")
    responder.silent = set()
    responder.type("resume", "--output=json")
    assert lost(responder)["created"] == created
    lines = responder.type("finish", "--yes").err.splitlines()
    assert any("m3" in line and "only copy" in line for line in lines) == is_named


def test_each_rollback_counts_what_it_has_discarded(responder):
    disks_show(responder, counted(30), counted(200), counted(7))
    responder.restore()
    responder.type("rollback", "--discard-writes", "--output=json")
    assert lost(responder)["created"] == 200
    for words in (["status"], ["report"], ["report", "--output=html"], ["finish"]):
        typed = responder.type(*words, code=None)
        assert "200 objects" in " ".join((typed.out + typed.err).split())
    responder.type("rollback", "--to-restored", "--discard-writes")
    assert (lost(responder)["created"], lost(responder)["discarded"]["created"]) == (30, 7)
    warnings = responder.type("finish", "--yes").err
    assert "30 objects" in warnings
    assert "200 objects" not in warnings


@pytest.mark.parametrize(
    ("count", "named"),
    [
        ({"failed": True, "why": "no answer"}, "m1, m2, m3"),
        (counted(20) | {"beside": [{"hosts": ["m2"], "writes": 9}]}, "9 writes to the empty cluster on m2"),
        ({"beside": [{"hosts": ["m3"], "writes": 9, "count": 4, "set_up": True}]}, "cluster on m3, with 4 objects"),
    ],
    ids=["failed", "empty", "foreign"],
)
def test_finish_names_writes_that_no_count_of_the_loss_has(responder, count, named):
    disks_show(responder, count)
    responder.restore()
    lines = responder.type("finish", "--yes").err.splitlines()
    assert any(named in line and "only copy" in line for line in lines)


@pytest.mark.parametrize(("created", "later"), [(3, ["secrets/payments/database"]), (30, [])])
def test_finish_goes_by_the_accepted_revision_and_not_by_counts(responder, created, later):
    disks_show(responder, counted(created) | {"unaccepted": {"count": len(later), "names": later}})
    responder.restore()
    warnings = [line for line in responder.type("finish", "--yes").err.splitlines() if "only copy" in line]
    assert [name for name in later if name in "".join(warnings)] == later
    assert len(warnings) == len(later)


@pytest.mark.parametrize("is_here", [True, False], ids=["here", "on a colleague's machine"])
def test_the_list_of_lost_objects_is_offered_only_on_the_machine_that_has_it(responder, is_here):
    listing = responder.home / "lost.txt"
    if is_here:
        listing.touch()
    disks_show(responder, counted(30) | {"list": str(listing)})
    result = responder.type("run", str(responder.plan_path), "--yes").out
    assert ("cat " in result) == is_here
    assert ("on the machine that counted them" in " ".join(result.split())) != is_here
    assert ("cat " in responder.type("finish", "--yes").err) == is_here
