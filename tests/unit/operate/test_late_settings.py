"""A run without pending steps takes a node's corrected address, for the commands that end it."""

import pytest

from runbook.operate import session
from tests.support.driver.fake import FakeDriver

pytestmark = pytest.mark.slow


@pytest.fixture
def responder(tmp_path, monkeypatch):
    responder = FakeDriver(tmp_path, monkeypatch)
    responder.restore()
    return responder


def copy_with(responder, old, new):
    copy = responder.home / "copy.yaml"
    copy.write_text(responder.plan_path.read_text().replace(old, new))
    return str(copy)


def test_rollback_and_finish_use_the_corrected_address(responder, monkeypatch):
    addresses = []
    hosts_of = session.host_connector

    def recording(plan, claim):
        addresses.append(plan.node("m1").host)
        return hosts_of(plan, claim)

    monkeypatch.setattr(session, "host_connector", recording)
    copy = copy_with(responder, "host: 10.0.1.10", "host: 10.0.1.20")
    responder.runbook("resume", "--plan", copy)
    responder.runbook("rollback", "--discard-writes")
    responder.runbook("resume", "--plan", copy, code=2)
    responder.runbook("resume", "--plan", copy_with(responder, "host: 10.0.1.10", "host: 10.0.1.30"), code=2)
    responder.runbook("finish", "--yes")
    assert addresses == ["10.0.1.20", "10.0.1.30"]


def test_a_complete_run_only_warns_of_a_file_that_it_cannot_use(responder):
    copy = copy_with(responder, "10.0.1.10", "10.0.1.20")
    assert "cannot change" in responder.runbook("resume", "--plan", copy).stderr
    assert "is not used" in responder.runbook("resume", "--plan", copy_with(responder, "spec:", "spec: [")).stderr
    assert "is not used" in responder.runbook("resume", "--plan", "missing.yaml").stderr
