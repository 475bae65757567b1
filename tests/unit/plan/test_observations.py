"""Each record is stored under the keys that every release has used, and reads the same from the journal."""

import json

import pytest

from runbook.plan import check_ids
from runbook.plan.finding import Finding, Severity
from runbook.plan.observations import Alarms, ClusterState, LossFigures, NamedMembers, Voters
from runbook.plan.stakes import Loss

TAKEN = "2026-04-09T14:00:00+00:00"


def make_finding(check, data):
    return Finding(check, "", Severity.WARNS, "", data=json.loads(json.dumps(data)))


@pytest.mark.parametrize(
    ("check", "record", "stored"),
    [
        pytest.param(check_ids.RESTORE_NEEDED, ClusterState("healthy"), {"state": "healthy"}, id="a healthy cluster"),
        pytest.param(
            check_ids.RESTORE_NEEDED,
            ClusterState("empty", ("m1",)),
            {"state": "empty", "hosts": ["m1"]},
            id="an empty cluster",
        ),
        pytest.param(
            check_ids.WHAT_IS_LOST,
            LossFigures("", why="no etcd answers"),
            {"taken": "", "why": "no etcd answers"},
            id="a loss without counts",
        ),
        pytest.param(
            check_ids.WHAT_IS_LOST,
            LossFigures(TAKEN, compared_with="m2", loss=Loss(created=3)),
            {"taken": TAKEN, "compared_with": "m2", "created": 3, "changed": 0, "deleted": 0},
            id="a counted loss",
        ),
        pytest.param(check_ids.QUORUM, Voters(), {"serving": [], "down": []}, id="no voter was seen"),
        pytest.param(check_ids.QUORUM, Voters(("m1",), ("m2",)), {"serving": ["m1"], "down": ["m2"]}, id="voters"),
        pytest.param(check_ids.ALARMS_BEFORE, Alarms(frozenset()), {"alarms": []}, id="no alarm"),
        pytest.param("Peers", NamedMembers({"m1": []}), {"named_members": {"m1": []}}, id="named members"),
    ],
)
def test_a_record_has_its_stored_form(check, record, stored):
    assert record.as_data() == stored
    assert type(record).among([make_finding(check, stored)]) == [record]


def test_a_warning_that_was_journalled_without_data_names_no_other_cluster():
    assert ClusterState.of(make_finding(check_ids.RESTORE_NEEDED, {})) == ClusterState("unknown")


def test_the_hosts_in_another_checks_finding_are_no_other_cluster():
    assert ClusterState.of(make_finding(check_ids.QUORUM, {"state": "empty", "hosts": ["m1"]})) is None


def test_a_note_about_the_source_is_not_taken_for_the_figures():
    note = make_finding(check_ids.WHAT_IS_LOST, {"note": "disk", "why": "unreadable"})
    assert not LossFigures.first_among([note]).was_uncountable


def test_a_value_of_the_wrong_type_leaves_the_other_figures():
    finding = make_finding(check_ids.WHAT_IS_LOST, {"taken": TAKEN, "created": "many", "foreign": 7})
    assert LossFigures.of(finding) == LossFigures(TAKEN)
