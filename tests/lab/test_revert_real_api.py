"""`runbook revert` against a real API server and real controllers, which judge the result."""

from __future__ import annotations

import base64
import json
import shlex
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.cluster.real.api import unique
from tests.lab.conftest import NAME
from tests.lab.real_api import BUILT, kubectl, real_api
from tests.lab.repairkit import on
from tests.support.bad_sync import GOOD_PASSWORD, SyncedTeam
from tests.support.driver.lab import LabDriver
from tests.support.ledger import Ledger

pytestmark = [
    *(pytest.mark.lab, pytest.mark.long, pytest.mark.timeout(900)),
    pytest.mark.skipif(not BUILT, reason="needs Kubernetes: python -m tests.cluster.real build"),
]
EDITED = "object-10"


@pytest.fixture(scope="module")
def cluster() -> Iterator[Lab]:
    with real_api(f"{NAME}-revert") as lab:
        yield lab


@pytest.fixture
def responder(cluster: Lab, tmp_path: Path) -> Iterator[LabDriver]:
    responder = LabDriver(cluster, tmp_path)
    yield responder
    responder.runbook("rollback", "--give-up", "--yes", code=None)  # a lock would outlast the state directory


@pytest.fixture
def team(cluster: Lab) -> SyncedTeam:
    return SyncedTeam(partial(kubectl, cluster), unique("team")).open()


def run(responder: LabDriver, *words: str | Path, code: int = 0) -> str:
    done = responder.runbook(*words, code=code)
    print("$ runbook", *words, "\n", done.stderr, done.stdout)
    return done.stderr + done.stdout


def revert(responder: LabDriver, *words: str | Path, code: int = 0) -> str:
    return run(responder, "revert", *words, *responder.logins(), code=code)


def read_revision(responder: LabDriver) -> str:
    return str(responder.revision("m1"))


def list_not_back(responder: LabDriver) -> list[str]:
    return [name for line in responder.lines() for name in line.get("data", {}).get("not_back", ())]


def test_a_bad_sync_is_reverted_and_later_work_is_kept(responder: LabDriver, team: SyncedTeam) -> None:
    ledger = Ledger(team.kubectl, unique("ledger")).open()
    good, good_ledger, before = team.read_state(), ledger.state(), read_revision(responder)
    team.sync("bad", with_extras=True)
    team("create", "configmap", "stray")
    ledger("delete", "namespace", ledger.name, "--wait=false")
    through = read_revision(responder)
    team.edit(EDITED, "later")
    team("create", "configmap", "later")
    bad = team.read_state()
    responder.etcdctl("m1", "put", "padding", "1")

    revert(responder, "--to", before, "--through", through, "-o", responder.plan)
    explained = run(responder, "preview", "--check", "--explain", responder.plan)
    assert 'spec.version: "bad" -> "good"' in explained
    assert "Argo CD" in explained
    assert base64.b64encode(GOOD_PASSWORD.encode()).decode() not in explained
    assert team.read_state() == bad, "a dry run changes nothing"

    revert(responder, "--to", before, "--through", through, "--yes", code=7)
    assert team.read_state() == {**good, EDITED: bad[EDITED]}
    assert ledger.state() == good_ledger
    assert list_not_back(responder) == [f"configmap/{team.name}/{EDITED}"]
    assert team.get("configmap/later")
    (task,) = json.loads(responder.runbook("report", "--output=json", code=None).stdout)["follow_up"]
    assert task["command"] == f"kubectl delete -n {team.name} configmap/stray"
    team(*shlex.split(task["command"])[1:])

    plain = on(responder, "m1", "find /var/lib/etcd-runbook -type f -exec cat {} + | tr -cd '[:print:]'").encode()
    plain += b"".join(file.read_bytes() for file in responder.home.rglob("*") if file.is_file())
    assert base64.b64encode(GOOD_PASSWORD.encode()) not in plain

    team.edit("object-11", "after the revert")
    edited = team.read_state()["object-11"]
    assert f"configmap/{team.name}/object-11" in run(responder, "rollback")
    assert team.read_state() == {**bad, "object-11": edited}
    assert not ledger.get(f"namespace/{ledger.name}")
    run(responder, "finish", "--yes")
    assert not list((responder.home / "state/deleted").glob("*.sealed"))


def test_a_rollback_does_not_delete_a_created_object_that_somebody_has_edited(
    responder: LabDriver, team: SyncedTeam
) -> None:
    before = read_revision(responder)
    team("delete", "configmap", EDITED, "object-11")
    revert(responder, "-n", team.name, "--to", before, "--yes")
    team.edit(EDITED, "after the revert")
    responder.runbook("rollback", code=None)
    assert team.get(f"configmap/{EDITED}")["data"]["edited"] == "after the revert"

    team("delete", "configmap", EDITED)
    run(responder, "rollback")
    assert not team.get("configmap/object-11")


def test_apply_still_manages_the_objects_after_a_revert(responder: LabDriver, team: SyncedTeam) -> None:
    team.sync("good", with_extras=True)
    before = read_revision(responder)
    team.sync("bad")
    revert(responder, "-n", team.name, "--to", before, "--yes")
    team.sync("next")
    labels = [body["metadata"]["labels"] for body in team.read_state().values()]
    assert labels == [{"team": "yes", "version": "next"}] * team.count


def test_a_change_after_the_question_is_kept_and_a_new_status_is_no_change(
    responder: LabDriver, team: SyncedTeam
) -> None:
    good, before = team.read_state(), read_revision(responder)
    team.sync("bad")

    def meddle() -> None:
        team.edit(EDITED, "after the question")
        status = {"status": {"loadBalancer": {}, "conditions": []}}
        team("patch", "svc/object-2", "--subresource=status", "--type=merge", "-p", json.dumps(status))
        team("annotate", "deploy/object-0", "deploy/object-1", "--overwrite", "deployment.kubernetes.io/revision=9")

    command = ("revert", "-n", team.name, "--to", before, *responder.logins(), "--yes")
    responder.during(command, lambda line: line.get("step") == "LockHosts", meddle, code=7)
    state = team.read_state()
    assert state.pop(EDITED)["data"] == {"version": "bad", "edited": "after the question"}
    assert state == {name: body for name, body in good.items() if name != EDITED}
    assert list_not_back(responder) == [f"configmap/{team.name}/{EDITED}"]


def test_an_immutable_object_blocks_and_partial_works_after_a_compaction(
    responder: LabDriver, team: SyncedTeam
) -> None:
    team.create_immutable("old")
    good, before = team.read_state(), read_revision(responder)
    team.create_immutable("new")
    team.sync("bad")
    bad = team.read_state()
    refusal = revert(responder, "-n", team.name, "--to", before, "--yes", code=3)
    assert f"configmap/{team.name}/frozen" in refusal
    assert "immutable" in refusal
    assert team.read_state() == bad

    responder.etcdctl("m1", "compact", read_revision(responder))
    assert "moment-outside-window" in revert(responder, "cm", "-n", team.name, "--to", before, "--yes", code=3)
    revert(responder, "-n", team.name, "--to", before, "--partial", "--yes")
    assert team.read_state() == good
    assert team.get("configmap/frozen")["data"] == {"value": "new"}
    assert list_not_back(responder) == [f"configmap/{team.name}/frozen"]
