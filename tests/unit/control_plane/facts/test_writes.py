"""Triage says `nothing` only if a client's requests were answered."""

from dataclasses import replace

import pytest

from runbook.control_plane.facts.records import NotChecked
from runbook.triage.decision import decide
from runbook.triage.situation import Situation
from tests.support.survey_cases import facts_of


@pytest.mark.parametrize(
    ("error", "way"),
    [
        ("no answer in time", "investigate"),
        ("Error from server: something new", "investigate"),
        ("error: unexpected EOF", "investigate"),
        ("error: stream error: stream ID 1; INTERNAL_ERROR; received from peer", "investigate"),
        ("Error from server: rpc error: code = Unavailable desc = error reading from server", "investigate"),
        ('Error from server (Forbidden): pods "runbook-dry-run" is forbidden: exceeded quota: none', "nothing"),
        ('Error from server (BadRequest): admission webhook "a.b" does not support dry run', "nothing"),
        ('The Pod "runbook-dry-run" is invalid: spec.containers[0].resources: Invalid value', "nothing"),
        ("The request is invalid", "nothing"),
    ],
)
def test_a_write_that_was_not_refused_has_failed(error, way):
    facts = facts_of({"hosts": {"m1": {"requests": {"attempts": {"Pod": {"error": error}}}}}})
    assert decide(Situation.from_facts(facts))[0].id == way


@pytest.mark.parametrize(
    ("field", "way"), [("nodes", "investigate"), ("requests", "investigate"), ("disks", "nothing")]
)
def test_a_cluster_that_does_not_answer_the_admin_is_not_called_healthy(field, way):
    facts = replace(facts_of({"hosts": {"m1": {field: None}}}), not_checked=(NotChecked(field, "m1", "StorageError"),))
    first = decide(Situation.from_facts(facts))[0]
    assert (first.id, "StorageError" in first.why) == (way, way == "investigate")
