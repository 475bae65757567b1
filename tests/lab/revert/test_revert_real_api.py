"""`runbook revert` against a real API server and real controllers, which judge the result."""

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
from tests.lab.repair_runs import on
from tests.support.bad_sync import GOOD_PASSWORD, SERVER_SIDE, SyncedTeam
from tests.support.driver.lab import LabDriver
from tests.support.ledger import Ledger
from tests.unit.revert.test_helm import MARKS, make_chart, make_record

pytestmark = [
    *(pytest.mark.lab, pytest.mark.long, pytest.mark.timeout(900)),
    pytest.mark.skipif(not BUILT, reason="needs `make kube-apiserver`"),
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
    """No pod starts on this lab, so a rollout of one would never end."""
    return SyncedTeam(partial(kubectl, cluster), unique("team"), replicas=0).open()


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
    team.overwrite(EDITED, "later")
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

    team.overwrite("object-11", "after the revert")
    edited = team.read_state()["object-11"]
    assert f"configmap/{team.name}/object-11" in run(responder, "rollback")
    assert team.read_state() == {**bad, "object-11": edited}
    assert not ledger.get(f"namespace/{ledger.name}")
    assert f"these objects are not back: configmap/{team.name}/{EDITED}" in run(responder, "finish", "--yes")


def test_later_work_in_other_fields_stays_with_its_managers(responder: LabDriver, team: SyncedTeam) -> None:
    good, before = team.read_state(), read_revision(responder)
    team.sync("bad", with_extras=True)
    through = read_revision(responder)
    team("set", "env", "deploy/object-0", "deploy/object-1", "LATER=yes")
    team("scale", "deploy/object-0", "deploy/object-1", "--replicas=0")
    team.edit(EDITED, "later")
    bad = team.read_state()

    revert(responder, "--to", before, "--through", through, "--yes")
    state = team.read_state()
    for name in ("object-0", "object-1"):
        (container,) = state[name]["spec"]["template"]["spec"]["containers"]
        assert container["env"] == [{"name": "VERSION", "value": "good"}, {"name": "LATER", "value": "yes"}]
        assert state[name]["spec"]["replicas"] == 0
    assert state[EDITED]["data"] == {"version": "good", "edited": "later"}
    later_manager = {"kubectl-patch Update": {"f:data": {"f:edited": {}}}}
    assert state[EDITED]["metadata"]["managedFields"] == good[EDITED]["metadata"]["managedFields"] | later_manager

    run(responder, "rollback")
    assert team.read_state() == bad


def list_writes_after(responder: LabDriver, team: SyncedTeam, revision: str) -> list[dict]:
    """Return the log's writes to the team's objects, without those of the controllers."""
    answer = responder.runbook("history", "-n", team.name, "--output=json", *responder.logins())
    writes = json.loads(answer.stdout)["changes"]
    return [write for write in writes if write["revision"] > int(revision) and write["change"]]


def test_each_object_is_written_once_and_history_shows_one_change(responder: LabDriver, team: SyncedTeam) -> None:
    def write_as_helm(verb: str, version: str) -> None:
        metadata = {"name": "chart", "labels": {"team": "yes"}}
        body = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"version": version}}
        team(verb, "--field-manager=helm", "-f-", input=json.dumps(body))

    def apply_neighbour(name: str) -> None:
        team.apply(
            [{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"a": ""}}], *SERVER_SIDE
        )

    write_as_helm("create", "good")
    good, before = team.read_state(), read_revision(responder)
    team.sync("bad", with_extras=True)
    write_as_helm("replace", "bad")
    bad, through = team.read_state(), read_revision(responder)

    command = ("revert", "--to", before, "--through", through, *responder.logins(), "--yes")
    responder.during(command, lambda line: line.get("step") == "LockHosts", partial(apply_neighbour, "first"))
    apply_neighbour("second")
    assert team.read_state() == good
    versions = team("get", "cm,secrets,svc", "-lteam", "-ojsonpath={.items[*].metadata.resourceVersion}").split()
    first, *reverted, second = list_writes_after(responder, team, through)
    assert len(reverted) == len(good)
    assert set(map(int, versions)) <= {write["revision"] for write in reverted}, "no second write has followed"
    assert {write["change"] for write in reverted} == {reverted[0]["revision"]}
    assert reverted[0]["revision"] not in (first["change"], second["change"])

    run(responder, "rollback")
    assert team.read_state() == bad
    run(responder, "finish", "--yes")
    assert list_writes_after(responder, team, through)[1 : len(good) + 1] == reverted


def test_a_rollback_names_a_single_write_whose_record_is_lost(responder: LabDriver, team: SyncedTeam) -> None:
    good, before = team.read_state(), read_revision(responder)
    team.sync("bad")
    bad = team.read_state()
    revert(responder, "-n", team.name, "--to", before, "--yes")
    on(responder, "m1", "sed -i /object-11/d /var/lib/etcd-runbook/*/revert.once.*")
    assert f"configmap/{team.name}/object-11" in run(responder, "rollback")
    assert team.read_state() == {**bad, "object-11": good["object-11"]}


def test_a_resource_that_was_applied_in_another_version_keeps_its_last_applied_configuration(
    responder: LabDriver, team: SyncedTeam
) -> None:
    (stored,) = team.get(f"crd/{team.widgets}")["spec"]["versions"]
    versions = [stored, {**stored, "name": "v2", "storage": False}]
    team("patch", f"crd/{team.widgets}", "--type=merge", "-p", json.dumps({"spec": {"versions": versions}}))
    team("api-resources")  # kubectl learns of the new version

    def apply(size: int) -> dict:
        widget = {"apiVersion": f"{team.name}.example.com/v2", "kind": "Widget", "metadata": {"name": "large"}}
        team.apply([{**widget, "spec": {"size": size}}])
        return read_annotations()

    def read_annotations() -> dict:
        return team.get(f"{team.widgets}/large")["metadata"]["annotations"]

    good, before = apply(1), read_revision(responder)
    bad = apply(2)
    revert(responder, "-n", team.name, "--to", before, "--yes")
    assert read_annotations() == good
    run(responder, "rollback")
    assert read_annotations() == bad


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
        team.overwrite(EDITED, "after the question")
        team.edit("object-11", "after the question")
        status = {"status": {"loadBalancer": {}, "conditions": []}}
        team("patch", "svc/object-2", "--subresource=status", "--type=merge", "-p", json.dumps(status))
        team("annotate", "deploy/object-0", "deploy/object-1", "--overwrite", "deployment.kubernetes.io/revision=9")

    command = ("revert", "-n", team.name, "--to", before, *responder.logins(), "--yes")
    responder.during(command, lambda line: line.get("step") == "LockHosts", meddle, code=7)
    state = team.read_state()
    assert state.pop(EDITED)["data"] == {"version": "after the question"}
    assert state.pop("object-11")["data"] == {"version": "good", "edited": "after the question"}
    assert state == {name: body for name, body in good.items() if name not in (EDITED, "object-11")}
    assert list_not_back(responder) == [f"configmap/{team.name}/{EDITED}"]


def test_helm_gets_its_revision_only_if_all_objects_of_the_release_are_reverted(
    responder: LabDriver, team: SyncedTeam
) -> None:
    def write(verb: str, *bodies: dict) -> None:
        for body in bodies:
            body["metadata"] = {name: body["metadata"].get(name) for name in ("name", "labels", "annotations")}
            if body["metadata"]["annotations"]:
                body["metadata"]["annotations"] = {**MARKS["annotations"], "meta.helm.sh/release-namespace": team.name}
        team(verb, "--field-manager=helm", "-f-", input="\n".join(map(json.dumps, bodies)))

    def list_statuses() -> list[str]:
        return team("get", "secrets", "-lowner=helm", "-ojsonpath={.items[*].metadata.labels.status}").split()

    write("create", *make_chart("good")[:2], make_record(1, "deployed", "good"))
    before = read_revision(responder)
    write("create", make_record(2, "deployed", "bad"))
    write("replace", *make_chart("bad")[:2], make_record(1, "superseded", "good"))
    command = ("revert", "-n", team.name, "--to", before, *responder.logins(), "--yes")

    run(responder, *command)
    assert list_statuses() == ["superseded", "superseded", "deployed"]
    run(responder, "rollback")
    assert list_statuses() == ["superseded", "deployed"]

    def meddle() -> None:
        team("patch", "configmap/prices", "-p", json.dumps({"data": {"value": "third"}}))

    done = responder.during(command, lambda line: line.get("step") == "LockHosts", meddle, code=7)
    assert list_statuses() == ["superseded", "deployed"]
    assert "prices (data.value)" in " ".join((done.stderr + done.stdout).split())
    assert "helm get values shop --revision 1" in done.stderr + done.stdout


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
    assert "moment-outside-window" in revert(responder, "cm", "--to", before, "--yes", code=3)
    revert(responder, "-n", team.name, "--to", before, "--partial", "--yes")
    assert team.read_state() == good
    assert team.get("configmap/frozen")["data"] == {"value": "new"}
    assert list_not_back(responder) == [f"configmap/{team.name}/frozen"]


@pytest.mark.timeout(2400)
def test_a_revert_of_100_mb_completes_and_is_rolled_back(responder: LabDriver) -> None:
    count, size = 112, 900_000
    name = unique("large")
    in_namespace = partial(kubectl, responder.lab, f"--namespace={name}")
    in_namespace("create", "namespace", name)

    def write(verb: str, letter: str) -> None:
        body = {"apiVersion": "v1", "kind": "ConfigMap", "data": {"text": letter * size}}
        objects = ({**body, "metadata": {"name": f"part-{n}", "labels": {"large": "yes"}}} for n in range(count))
        in_namespace(verb, "--validate=false", "-f-", input="\n".join(map(json.dumps, objects)))

    def count_objects_with(letter: str) -> int:
        texts = in_namespace("get", "configmaps", "-llarge", "--chunk-size=10", "-ojsonpath={.items[*].data.text}")
        return texts.split().count(letter * size)

    write("create", "a")
    before = read_revision(responder)
    write("replace", "b")
    responder.time_limit = 1200

    revert(responder, "--to", before, "--through", read_revision(responder), "--yes")
    assert count_objects_with("a") == count

    run(responder, "rollback", "--yes")
    assert count_objects_with("b") == count
