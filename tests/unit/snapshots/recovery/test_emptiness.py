"""What the databases add to the election: whether a cluster is empty, and which cluster it is."""

from __future__ import annotations

from dataclasses import replace

import pytest

from runbook.cluster.identity import Marks
from runbook.snapshots.recovery.election import Standing, elect, field_of
from tests.unit.snapshots.recovery.test_election import Kept, member, wiped

IN_USE = Marks("a", workloads=True)


@pytest.mark.parametrize(
    ("database", "snapshot", "result"),
    [
        (Marks("a"), Marks(), "empty"),
        (Marks("a"), Marks("a", revision=9), "empty"),
        (Marks("a", set_up=True), Marks("b", set_up=True, revision=9000), "real"),
        (IN_USE, Marks(), "suspected"),
        (IN_USE, replace(IN_USE, revision=9), "real"),
        (IN_USE, replace(IN_USE, revision=9000), "real"),
        (IN_USE, Marks("b", workloads=True, revision=9000), "suspected"),
        (IN_USE, Marks("b", set_up=True, revision=9), "suspected"),
        (IN_USE, Marks("b", set_up=True, revision=9000), "empty"),
    ],
)
def test_a_whole_log_without_the_setup(database: Marks, snapshot: Marks, result: str) -> None:
    field = field_of([replace(wiped(), marks=database, shows_setup=database.set_up)], snapshot)
    assert ("empty" if field.emptied else "suspected" if field.suspected else "real") == result


@pytest.mark.parametrize("marks", [Marks("a"), IN_USE])
def test_an_empty_majority_loses_to_the_last_real_disk(marks: Marks) -> None:
    new = [replace(member(n, 900, 9, history="masterleases"), marks=marks, serves=True) for n in (1, 2)]
    chosen = elect([*new, member(3, 50, configured=True)])
    assert (chosen.winner, chosen.dispute, chosen.standing["m1"]) == ("m3", "", Standing.EMPTY)


@pytest.mark.parametrize(("uid", "histories"), [("a", ()), ("b", (("m2", "m1"), ("m3",)))])
def test_a_database_without_its_log_is_judged_by_its_uid(uid: str, histories: tuple) -> None:
    logs = [replace(member(n, 90 + n), marks=Marks("a", set_up=True)) for n in (1, 2)]
    last = replace(member(3, 50), log=None, entries=Kept(), marks=Marks(uid, set_up=True))
    assert elect([*logs, last]).histories == histories
    named = elect([*logs, last], "m1")
    assert (named.dispute, named.standing["m3"]) == ("", Standing.OTHER if histories else Standing.NO_LOG)
