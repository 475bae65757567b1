"""Some hosts have lost their logs, and the others their databases. When does a database win over those logs?"""

from dataclasses import replace

import pytest

from runbook.snapshots.etcd_files.format.position import Position
from runbook.snapshots.members.recovery.election import elect, elect_undisputed
from tests.support.written_disks import member


def hosts(**log):
    """The database of m1 is ahead of the log of m2."""
    return [replace(member(1, 300, 3), log=None), replace(member(2, 250, **log), database=Position())]


def test_a_newer_database_wins_over_a_complete_log_of_the_same_cluster() -> None:
    assert elect_undisputed(hosts(configured=True)).winner == "m1"


@pytest.mark.parametrize(
    "log",
    [{"restored": True}, {"first": 4}, {"voters": (1, 2, 9)}, {"voters": (2,)}, {"configured": False}],
    ids=str,
)
def test_a_database_does_not_win_over_a_log_that_may_be_of_a_later_history(log: dict) -> None:
    assert elect(hosts(**{"configured": True, **log})).histories == (("m1",), ("m2",))


def test_a_database_does_not_win_over_the_intact_logs_of_a_majority() -> None:
    """No entry that they lack can have been committed in their history. Its source must have a database."""
    assert elect([*hosts(configured=True), member(3, 250, configured=True)]).histories == (("m1",), ("m3", "m2"))


def test_a_removal_that_the_log_lacks_may_be_that_of_a_forced_new_cluster() -> None:
    forced = member(1, 300, 3, voters=(1, 2))
    forced = replace(forced, log=None, database=replace(forced.database, removed=frozenset({3})))
    assert elect([forced, member(2, 250, configured=True)]).histories == (("m1",), ("m2",))
