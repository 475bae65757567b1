"""An error of a service that looks well counts only if it comes again, and a healthy one is not waited for."""

from dataclasses import replace

import pytest

from runbook.control_plane.facts import subjects
from runbook.control_plane.facts.cause import LogKind
from runbook.control_plane.facts.causes.exits import FLAG_INVALID
from runbook.control_plane.facts.collecting import Visit
from runbook.control_plane.facts.collectors import services
from runbook.control_plane.facts.records.services import LoggedError
from runbook.plan.step import Target
from tests.support.healthy_cluster import PLAN, RUN_INPUTS
from tests.support.request_scripts import run
from tests.support.survey_cases import facts_of

OLD, NEW = (f"E0409 14:03:0{second}.0 1 sky.go:1] no moon\n" for second in (1, 7))


def visit(log, api_age=900):
    services = {"kube-apiserver": {"age": api_age}, "kube-scheduler": {"recent_log": ["cat", str(log)]}}
    facts = facts_of({"hosts": {"all": {"services": {"services": services}}}})
    return Visit(Target(PLAN, RUN_INPUTS, PLAN.nodes[0]), known=facts)


@pytest.mark.parametrize(
    ("readings", "goes_on"), [([OLD.replace("moon", "harm")], []), ([OLD, OLD], [False]), ([OLD, OLD + NEW], [True])]
)
def test_only_a_known_error_is_watched(tmp_path, monkeypatch, readings, goes_on):
    row = replace(FLAG_INVALID, pattern="no moon", found_in=(LogKind.RUNNING,))
    monkeypatch.setattr(subjects, "catalogue", lambda: {row.id: row})
    monkeypatch.setattr(services, "WATCH_SECONDS", 0)
    collecting, answers = services.RUNNING.collect(visit(tmp_path / "log")), None
    for text in readings:
        (tmp_path / "log").write_text(text)
        answers = {name: run(*one.unmasked_argv()) for name, one in collecting.send(answers).items()}
    with pytest.raises(StopIteration) as end:
        collecting.send(answers)
    assert end.value.value == tuple(LoggedError("kube-scheduler", "no moon", one) for one in goes_on)


def test_the_controllers_logs_are_not_read_while_an_api_server_starts():
    assert "kube-scheduler" in next(services.RUNNING.collect(visit("log")))
    assert list(next(services.RUNNING.collect(visit("log", api_age=20)))) == ["kube-apiserver"]


@pytest.mark.parametrize(
    ("reason", "is_reported"),
    [
        pytest.param("proto: wrong wireType = 6 for field Name", True, id="a damaged value"),
        pytest.param("conversion webhook for example.com/v1 failed: cannot decode", False, id="a webhook that starts"),
        pytest.param("unable to transform key: the KMS plugin is not ready", False, id="a KMS plugin that starts"),
    ],
)
def test_of_an_api_server_that_starts_only_a_damaged_value_counts(tmp_path, monkeypatch, reason, is_reported):
    monkeypatch.setattr(services, "WATCH_SECONDS", 0)
    error = f"cacher (deployments.apps): unexpected ListAndWatch error: failed to list: {reason}"
    (tmp_path / "log").write_text(f"E0409 14:03:01.0 1 cacher.go:1] {error}\n")
    api_server = {"age": 20, "recent_log": ["cat", str(tmp_path / "log")]}
    facts = facts_of({"hosts": {"all": {"services": {"services": {"kube-apiserver": api_server}}}}})
    young = Visit(Target(PLAN, RUN_INPUTS, PLAN.nodes[0]), known=facts)
    assert services.RUNNING.is_needed(young)
    collecting, answers = services.RUNNING.collect(young), None
    with pytest.raises(StopIteration) as end:  # noqa: PT012 - the collector asks once or twice
        while True:
            answers = {name: run(*one.unmasked_argv()) for name, one in collecting.send(answers).items()}
    assert [logged.line for logged in end.value.value] == ([error] if is_reported else [])
