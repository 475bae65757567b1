"""A host that has answered is not reported as silent."""

import json
import shlex
from unittest import mock

import pytest

from runbook.control_plane.facts.records import HostFacts
from runbook.hosts.remote_command import unanswered_result
from runbook.plan.plan import Node
from runbook.plan.step import Result
from runbook.plan.trouble import HostFailure, HostFailureCause
from runbook.triage.plan_writing import failed_logins
from tests.support.discovered_hosts import setup_of
from tests.support.driver.in_process import invoke

DEAD = unanswered_result(HostFailure("no route"))
ANSWERS = (
    HostFailureCause.KEY_UNKNOWN,
    HostFailureCause.KEY_CHANGED,
    HostFailureCause.LOGIN_REFUSED,
    HostFailureCause.SUDO_REFUSED,
    HostFailureCause.SSH_UNAVAILABLE,
)


def first(node, answer):
    return HostFacts(node, setup=setup_of(lambda _: answer))


@pytest.mark.parametrize(
    ("result", "reference"),
    [
        *((unanswered_result(HostFailure("refused", cause)), cause) for cause in ANSWERS),
        (Result(142, "Please login as the user ubuntu"), "shell-unusable"),
        (DEAD, "no-host-answers"),
    ],
)
def test_no_host_answers_only_if_all_are_silent(result, reference):
    seen = [first(Node(name, name, (), ()), one) for name, one in (("a", DEAD), ("b", result))]
    error = failed_logins.no_host_read_error(seen)
    assert error.reference == reference


@pytest.mark.parametrize(
    "typed", ["triage -o 'my plans' --deep --since 1h", "history --deleted", "diagnose -o a.tar.zst", "init -o a.yaml"]
)
def test_an_unknown_key_leads_to_the_command_as_it_was_typed(typed, tmp_path, monkeypatch):
    unknown = 2 * [unanswered_result(HostFailure("no entry", HostFailureCause.KEY_UNKNOWN))]
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("runbook.triage.plan_writing.init.connect", lambda *_: mock.MagicMock())
    monkeypatch.setattr(
        "runbook.triage.plan_writing.surveying.survey", lambda _, places, *__: (first(places[0], unknown[0]),)
    )
    typed += " --host cp1 --output json"
    error = json.loads(invoke(*shlex.split(typed)).stdout)
    assert (error["reference"], error["next"][0]) == ("host-key-unknown", f"runbook {typed}")
