"""A release is killed in each phase, and today's program ends its run. etcd and the hosts' disks say how it ended."""

import pytest

from tests.integration.compat.releases import RESUMABLE, WITH_ACCEPTED_REVISION

pytestmark = [
    pytest.mark.lab,
    pytest.mark.parametrize("release", RESUMABLE, ids=str),
    pytest.mark.gate("compat", most=2),
]

PHASES = {
    "checking": {"event": "finding"},
    "preparing": {"event": "end", "step": "StageSnapshot"},
    "stopping": {"event": "end", "step": "StopApiServers"},
    "swapping": {"event": "end", "step": "SwapData"},
    "starting": {"event": "end", "step": "StartApiServers"},
    "verifying": {"event": "end", "step": "RestartKubelets"},
}
"""The first host has ended a command of the step; on the others it may still run."""
ROLLBACKS = {
    "swapping-back": ("swapping", {"event": "end", "step": "SwapData"}),
    "copying-the-old-data": ("verifying", {"event": "source"}),
    "swapping-the-old-data-in": ("verifying", {"event": "end", "step": "SwapData"}),
}
"""Where the run was killed, and then its rollback."""


@pytest.fixture(autouse=True)
def _nothing_is_left(responder):
    before = responder.tree()
    yield
    assert responder.tree() == before


def kill_run(release, responder, phase):
    responder.killed(release, ("run", responder.plan, "--yes"), PHASES[phase])


def adopt_on_another_machine(responder):
    second = responder.lose_laptop()
    second.adopt()
    return second


def discard_what_finish_keeps(release, responder):
    """Without the accepted revision, nothing shows that the writes before the resume may go, so `finish` keeps them."""
    if release not in WITH_ACCEPTED_REVISION and any("kept-by-finish" in entry for entry in responder.tree()):
        (run,) = (responder.home / "state/runs").iterdir()
        responder.runbook("finish", run.name, "--discard-kept", "--yes")


@pytest.mark.parametrize("phase", PHASES)
def test_a_killed_run_is_resumed(release, responder, phase):
    kill_run(release, responder, phase)
    responder.runbook("resume", "--output", "json")
    responder.restored()
    discard_what_finish_keeps(release, responder)


@pytest.mark.parametrize("phase", PHASES)
def test_a_killed_run_is_rolled_back(release, responder, phase):
    kill_run(release, responder, phase)
    responder.runbook("rollback", "--discard-writes", "--output", "json")
    responder.rolled_back()


@pytest.mark.parametrize("phase", [phase for phase in PHASES if phase != "checking"])  # no host knows of it by then
def test_a_killed_run_is_adopted_and_resumed(release, responder, phase):
    kill_run(release, responder, phase)
    second = adopt_on_another_machine(responder)
    second.runbook("resume")
    second.restored()
    discard_what_finish_keeps(release, second)


@pytest.mark.parametrize("laptop", ["kept", "lost"])
@pytest.mark.parametrize("phase", ROLLBACKS)
def test_a_killed_rollback_is_completed(release, responder, phase, laptop):
    forward, back = ROLLBACKS[phase]
    kill_run(release, responder, forward)
    responder.killed(release, ("rollback", "--discard-writes"), back)
    responder = responder if laptop == "kept" else adopt_on_another_machine(responder)
    responder.runbook("rollback", "--discard-writes")
    responder.rolled_back()


def test_the_release_does_not_continue_a_run_of_today(release, responder):
    responder.kill_at(("run", responder.plan, "--yes"), lambda line: line.get("step") == "SwapData")
    refused = responder.released(release, "resume", "--output", "json", code=2)
    assert '"other-version"' in refused.stdout + refused.stderr
    responder.runbook("resume")
    responder.restored()


def test_a_killed_finish_is_completed(release, responder):
    responder.released(release, "run", responder.plan, "--yes")
    responder.killed(release, ("finish", "--yes"), {"event": "finishing"})
    responder.restored()
