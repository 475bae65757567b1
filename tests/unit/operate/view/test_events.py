"""Events for programs: the schema describes every line that the program prints, and allows nothing else."""

import json
from pathlib import Path
from typing import Any

import pytest
from jsonschema import Draft202012Validator

from runbook.base.formats import EVENTS
from runbook.engine.runs import journal_schema
from runbook.plan.events import Event
from runbook.plan.run_status import RUN_STATES
from runbook.plan.states import STEP_STATES
from tests.integration.compat.releases import LAST
from tests.support.driver.fake import FakeDriver
from tests.support.events import schema_violations
from tools.event_reference import fields, kinds, part, schema, signatures

BEFORE = {"run", "adopted"}
"""Journal lines that are written before a command shows its events."""
PRINTED = {"format", "start", "dropped", "result"}
"""Events that are not in the journal."""
START: dict[str, Any] = {
    "at": "2026-04-09T14:05:00Z",
    "event": "start",
    "message": "1 step",
    "run": "a",
    "plan": "a",
    "hosts": ["m1"],
}
START |= {"plan": "a", "hosts": ["m1"]}
START |= {"steps": [{"id": "StopEtcd", "title": "Stop etcd", "phase": "outage"}]}


def test_the_schema_has_all_events_and_no_others() -> None:
    assert set(kinds()) == (set(Event) - {Event.RUN} | {"phase", "verdict"} | PRINTED) - BEFORE
    assert set(kinds()) >= journal_schema.CHECKED_EVENTS - BEFORE


def test_the_schema_is_valid_and_has_the_programs_words() -> None:
    Draft202012Validator.check_schema(schema())
    assert part("run-state")["enum"] == list(RUN_STATES)
    assert part("step-state")["enum"] == list(STEP_STATES)
    assert part("format")["properties"]["format"]["const"] == str(EVENTS)
    for name in kinds():
        assert part(name)["properties"]["event"] == {"const": name}
        assert set(part(name).get("required", ())) <= set(fields(name))


@pytest.mark.parametrize(
    ("change", "good"),
    [
        pytest.param({}, True, id="a valid event"),
        pytest.param({"added-later": 1}, True, id="a field of a later release"),
        pytest.param({"event": "begun-to-stop"}, False, id="an unknown event"),
        pytest.param({"message": ""}, False, id="an empty message"),
        pytest.param({"steps": None}, False, id="a missing field"),
        pytest.param({"hosts": "m1"}, False, id="a wrong type"),
    ],
)
def test_a_program_that_uses_the_schema_notices_faults(change: dict[str, Any], good: bool) -> None:
    line = {key: value for key, value in {**START, **change}.items() if value is not None}
    assert Draft202012Validator(schema()).is_valid(line) is good


def test_each_required_field_is_required() -> None:
    for field in ("at", "event", "message", "run", "plan", "hosts", "steps"):
        assert schema_violations({key: value for key, value in START.items() if key != field})
    assert schema_violations({**START, "undescribed": 1})
    assert not schema_violations(START)


def test_the_schema_is_printed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    assert json.loads(FakeDriver(tmp_path, monkeypatch).runbook("schema", "events").stdout) == schema()


def test_no_field_of_the_last_release_is_removed_renamed_or_of_another_type() -> None:
    """The file has the lines of `signatures()` in the last release."""
    promised = (LAST.stored / "event-fields.txt").read_text().split("\n")
    assert len(promised) > 100
    assert set(promised) - set(signatures()) == {""}
