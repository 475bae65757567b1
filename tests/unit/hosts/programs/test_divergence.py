"""Revisions at the same applied index."""

from dataclasses import replace

import pytest

from runbook.hosts.programs import divergence
from runbook.hosts.programs.divergence import RevisionPoint
from runbook.hosts.programs.etcd import EndpointStatus


@pytest.mark.parametrize(
    ("other", "differs"),
    [
        *(
            (point, False)
            for point in (
                RevisionPoint(100, 50),
                RevisionPoint(110, 50),
                RevisionPoint(110, 60),
                RevisionPoint(100, 51, 1),
                RevisionPoint(0, 9),
            )
        ),
        *(
            (point, True)
            for point in (
                RevisionPoint(100, 51),
                RevisionPoint(110, 61),
                RevisionPoint(110, 49),
                RevisionPoint(100, 49, 1),
            )
        ),
    ],
)
def test_an_entry_adds_at_most_one_revision(other, differs):
    assert RevisionPoint(100, 50).differs_from(other) == other.differs_from(RevisionPoint(100, 50)) == differs


def test_a_member_that_fits_both_sides_votes_for_neither():
    points = {
        "m1": RevisionPoint(100, 40),
        "m2": RevisionPoint(10, 5),
        "m3": RevisionPoint(100, 50),
        "m4": RevisionPoint(101, 51),
    }
    assert divergence.group_into_sides(points) == [("m3", "m4"), ("m1",)]


def said(*revisions, leaders=(1, 1, 1)):
    pairs = enumerate(zip(revisions, leaders, strict=True), 1)
    return {f"m{n}": EndpointStatus("", 7, n, at, 2, 100, "", 0, False, leader, (), 100) for n, (at, leader) in pairs}


def test_statuses_must_differ_twice_and_under_one_leader():
    assert not divergence.confirm_divergence(said(50, 50, 49), lambda: said(50, 50, 50))
    assert not divergence.confirm_divergence(said(50, 50, 9, leaders=(1, 1, 3)), pytest.fail)
    assert divergence.confirm_divergence(said(50, 50, 49), lambda: said(50, 50, 49))


def test_a_missing_answer_neither_confirms_nor_refutes_a_divergence():
    assert not divergence.confirm_divergence(said(50, 50, 49), dict)
    assert divergence.confirm_divergence(said(50, 50, 49), [said(50, 50, 49), {}].pop)


def test_members_at_different_entries_are_asked_again():
    first = said(50, 50, 40)
    first["m3"] = replace(first["m3"], applied_index=80, raft_index=80)
    assert divergence.confirm_divergence(first, lambda: said(50, 50, 45))
    assert not divergence.confirm_divergence(first, [said(50, 50, 50), said(50, 50, 49)].pop)
