"""A release pauses a run with custom steps, and today's program ends it. Their traces say what ran, and how often."""

import json

import pytest

from tests.integration.compat.custom_steps import HOST_TRACE, LOCAL_TRACE, with_pause_at
from tests.integration.compat.releases import WITH_CUSTOM_STEPS

pytestmark = [
    pytest.mark.lab,
    pytest.mark.parametrize("release", WITH_CUSTOM_STEPS, ids=str),
    pytest.mark.gate("compat", most=1),
]


@pytest.fixture(autouse=True)
def _nothing_is_left(responder):
    before = responder.tree()
    yield
    for node in responder.lab.nodes:
        responder.sh(node.name, f"rm -f {HOST_TRACE}")
    assert responder.tree() == before


@pytest.mark.parametrize("laptop", ["kept", "lost"])
@pytest.mark.parametrize("way", ["resume", "rollback"])
@pytest.mark.parametrize("point", ["before-outage", "before-controllers"])
def test_a_paused_run_of_a_release_is_resumed_or_rolled_back(release, responder, point, way, laptop):
    at, checkout, approval = responder, responder.home, ()
    at.write_plan(steps=with_pause_at(point))
    paused = at.released(release, "run", at.plan, "--yes", "--output", "json", code=4)
    assert json.loads(paused.stdout.splitlines()[-1])["reference"] == "paused"
    if laptop == "lost":
        at = at.lose_laptop()
        adopted = json.loads(at.runbook("adopt", *responder.logins(), "--output", "json").stdout)
        approval = ("--approve-local", adopted["local_checks_digest"])
    if way == "resume":
        at.runbook("resume", *approval, cwd=checkout)
        at.restored()
        here, there = ["hold", "start"], ["hold"]
    else:
        at.runbook("rollback", "--discard-writes", *approval, cwd=checkout)
        at.rolled_back()
        here = there = ["hold", "undo"]
    assert (checkout / LOCAL_TRACE).read_text().split() == here
    for node in at.lab.nodes:
        assert at.sh(node.name, f"cat {HOST_TRACE}").split() == there
