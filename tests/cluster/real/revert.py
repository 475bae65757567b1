"""A sync overwrites 200 objects and deletes a namespace. One command undoes that from the store, with no outage."""

import time
from datetime import UTC, datetime

import pytest

from tests.cluster.real import workloads
from tests.cluster.real.api import unique
from tests.cluster.real.judge import eventually
from tests.cluster.real.large import compact
from tests.cluster.real.recoveries import wait_until_shipped, write_followed_backup
from tests.cluster.real.writer import Writer
from tests.support.bad_sync import SyncedTeam
from tests.support.driver.real import RealDriver
from tests.support.journal_commands import begins
from tests.support.lab_follower import running_follower
from tests.support.ledger import Ledger

pytestmark = pytest.mark.real
EDITED = "object-10"
LEASE_SECONDS = 12
"""Longer than between two renewals of any Lease, to which runbook rounds a time."""


def mark_time() -> str:
    """Return a time with no write of the scenario near it."""
    time.sleep(LEASE_SECONDS / 2)
    moment = datetime.now(UTC)
    time.sleep(LEASE_SECONDS / 2)
    return f"{moment:%Y-%m-%dT%H:%M:%SZ}"


def list_not_back(responder: RealDriver) -> set[str]:
    return {name for line in responder.lines() for name in line.get("data", {}).get("not_back", ())}


def wait_for_rollouts(team: SyncedTeam) -> None:
    def find_unfinished() -> str:
        states = [team("rollout", "status", f"deployment/object-{number}", "--watch=false") for number in (0, 1)]
        return "".join(state for state in states if "successfully rolled out" not in state)

    eventually("the Deployments have rolled out", find_unfinished, 300)


@pytest.mark.gate("real", group="incidents")
def test_revert(responder: RealDriver) -> None:
    lab, api = responder.lab, responder.api
    write_followed_backup(responder)
    team = SyncedTeam(api.kubectl, unique("team"), count=200).open()
    ledger = Ledger(api.kubectl, unique("ledger")).open()
    wait_for_rollouts(team)
    with running_follower(responder):
        wait_until_shipped(responder)
        responder.init(f"file://{responder.store}?latest", responder.identity)
        good, good_ledger, before = team.read_state(), ledger.state(), mark_time()
        team.sync("bad", with_extras=True)
        workloads.delete_namespace(api, ledger.name)
        through = mark_time()
        team.overwrite(EDITED, "later")
        team("create", "configmap", "later")
        wait_for_rollouts(team)
        bad = team.read_state()
        wait_until_shipped(responder)
    compact(lab)

    with Writer(lab) as writer:
        writer.wait_for(10)
        command = ("revert", "--plan", responder.plan, "--to", before, "--through", through, "--yes")
        responder.kill_at(command, begins("UpdateObjects-1"))
        responder.runbook("resume", code=7)
        assert str(responder.store) in responder.lines()[0]["repair"][0]["source"]
        assert team.read_state() == {**good, EDITED: bad[EDITED]}
        assert ledger.state() == good_ledger
        assert team.get("configmap/later")
        assert list_not_back(responder) == {f"configmap/{team.name}/{EDITED}"}
        wait_for_rollouts(team)

        responder.runbook("rollback")
        assert team.read_state() == bad
        assert not ledger.get(f"namespace/{ledger.name}")
        writer.wait_for(10)
    assert writer.unanswered == set()
    assert writer.lost() == set()
    responder.runbook("finish", "--yes")

    assert_immutable_object_is_refused(responder, team)
    team.remove()
    api.kubectl("delete", f"pv/{ledger.name}", f"crd/{ledger.books}")


def assert_immutable_object_is_refused(responder: RealDriver, team: SyncedTeam) -> None:
    team.create_immutable("old")
    content, before = team.get(f"configmap/{EDITED}")["data"], responder.revision_shown()
    team.create_immutable("new")
    team.edit(EDITED, "once more")
    command = ("revert", "--plan", responder.plan, "-n", team.name, "--to", str(before), "--yes")
    frozen = f"configmap/{team.name}/frozen"
    assert frozen in responder.runbook(*command, code=3).stderr
    assert team.get(f"configmap/{EDITED}")["data"]["edited"] == "once more"

    responder.runbook(*command, "--partial")
    assert list_not_back(responder) == {frozen}
    assert team.get("configmap/frozen")["data"] == {"value": "new"}
    assert team.get(f"configmap/{EDITED}")["data"] == content
    responder.runbook("finish", "--yes")
