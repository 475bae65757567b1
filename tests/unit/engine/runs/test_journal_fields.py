"""The journal records it if a run goes on with steps that were not previewed."""

import json

import pytest

from runbook.engine.runs.directory import all_runs
from runbook.plan.finding import Finding, Severity
from runbook.restore import scripts
from tests.support.driver.fake import FakeDriver
from tests.support.fake.hosts import EngineKilled


@pytest.fixture
def responder(tmp_path, monkeypatch):
    """A run was killed part-way."""
    responder = FakeDriver(tmp_path, monkeypatch)
    responder.findings["preflight"] = [Finding("Locks", "m1", Severity.WARNS, "saw", "do", data={"id": 1})]
    responder.injector.at = 150
    with pytest.raises(EngineKilled):
        responder.restore()
    return responder


def run_for_build_events(responder, *words):
    events = map(json.loads, responder.runbook(*words, "--output", "json").stdout.splitlines())
    return [event for event in events if event["event"] == "build"]


@pytest.mark.slow
def test_the_same_steps_are_continued_without_a_word_also_by_another_user_with_other_settings(responder):
    responder.patch.setenv("HOME", str(responder.home / "another user"))
    settings = responder.home / "settings.yaml"
    settings.write_text(responder.plan_path.read_text() + "  timeouts: {stop: 200s}\n")
    assert run_for_build_events(responder, "resume", "--plan", str(settings)) == []
    assert run_for_build_events(responder, "finish", "--yes") == []
    assert not json.loads(responder.runbook("status", "--output", "json").stdout)["other_steps"]


@pytest.mark.slow
def test_other_steps_are_said_and_both_builds_are_journalled(responder):
    header = all_runs()[0].read_lines()[0]
    responder.patch.setattr(scripts, "SWAP", f"{scripts.SWAP}\n")
    responder.patch.setattr("runbook.engine.runs.program_source.origin", lambda: {"commit": "ab" * 20})
    resumed = responder.runbook("resume")
    (line,) = (line for line in all_runs()[0].read_lines() if line["event"] == "build")
    assert line["previewed"] == {key: header[key] for key in ("version", "installed", "steps_digest")}
    assert line["running"]["installed"] == {"commit": "ab" * 20}
    assert line["running"]["steps_digest"] != header["steps_digest"]
    for text in (resumed.stderr, responder.runbook("status").stdout, responder.runbook("report").stdout):
        assert "abababababab" in text
    assert json.loads(responder.runbook("status", "--output", "json").stdout)["other_steps"]
