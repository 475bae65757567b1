"""`runbook undelete` against a real API server and real controllers, which judge the result."""

import base64
import json
import shlex
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest

from runbook.drill.level_cluster import ENCRYPTION_CONFIG_PATH
from runbook.lab import Lab
from tests.cluster.real.api import pod_spec, unique
from tests.lab.conftest import NAME
from tests.lab.real_api import BUILT, kubectl, real_api
from tests.lab.repair_runs import on
from tests.support.driver.lab import LabDriver
from tests.support.ledger import PASSWORD, Ledger
from tests.support.patience import eventually

pytestmark = [
    *(pytest.mark.lab, pytest.mark.long, pytest.mark.timeout(900)),
    pytest.mark.skipif(not BUILT, reason="needs `make kube-apiserver`"),
]


@pytest.fixture(scope="module")
def cluster() -> Iterator[Lab]:
    with real_api(f"{NAME}-api") as lab:
        yield lab


@pytest.fixture
def responder(cluster: Lab, tmp_path: Path) -> LabDriver:
    return LabDriver(cluster, tmp_path)


@pytest.fixture
def ledger(cluster: Lab) -> Ledger:
    return Ledger(partial(kubectl, cluster), unique("ledger")).open()


def undelete(responder: LabDriver, *words: str | Path, code: int = 0) -> str:
    done = responder.runbook("undelete", *words, *responder.logins(), "--yes", code=code)
    print(done.stderr, done.stdout)
    return done.stderr


def found(responder: LabDriver) -> dict[str, dict]:
    """The findings before the question, by what they are about."""
    return {line["data"]["about"]: line for line in responder.lines() if "about" in line.get("data", {})}


def policy(ledger: Ledger, word: str) -> None:
    ledger.patch(f"pv/{ledger.name}", {"spec": {"persistentVolumeReclaimPolicy": word}})


def test_a_namespace_is_as_it_was_and_its_undo_is_guarded(responder: LabDriver, ledger: Ledger) -> None:
    job = {"completions": 0, "template": {"spec": {**pod_spec(), "restartPolicy": "Never"}}}
    ledger.create({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "migrate"}, "spec": job})
    ledger("wait", "--for=condition=Complete", "job/migrate")
    before = ledger.state()
    ledger("delete", "namespace", ledger.name, "--wait=false")
    undelete(responder, f"namespace/{ledger.name}")
    assert ledger.state() == before
    assert not ledger.get("job/migrate")
    assert found(responder)["finished"]["data"]["names"] == [f"jobs/{ledger.name}/migrate"]
    assert [one["spec"]["imagePullSecrets"] for one in ledger.get("pods")["items"]] == [[{"name": "registry"}]] * 3
    assert not [line for line in responder.lines() if line.get("step") == "VerifyUndelete" and line.get("do")]
    assert ledger.get("secret/password")["metadata"]["uid"] in json.dumps(responder.lines())
    everything = on(responder, "m1", "find /var/lib/etcd-runbook -type f ! -name objects.gz -exec cat {} +").encode()
    everything += b"".join(file.read_bytes() for file in responder.home.rglob("*") if file.is_file())
    assert not [
        one for one in (PASSWORD.encode(), base64.b64encode(PASSWORD.encode()), b"db-4711") if one in everything
    ]

    policy(ledger, "Delete")
    ledger("create", "configmap", "theirs")
    ledger.patch(f"{ledger.books}/main", {"metadata": {"finalizers": ["example.com/drop"]}})
    said = responder.runbook("rollback", code=3).stderr
    print(said)
    assert all(one in said for one in ("undo-unsafe", f"persistentvolume/{ledger.name}", "theirs", "example.com/drop"))
    policy(ledger, "Retain")
    ledger("delete", "configmap", "theirs")
    ledger.patch(f"{ledger.books}/main", {"metadata": {"finalizers": None}})
    assert ledger.state() == before
    print(responder.runbook("rollback").stdout)
    assert not ledger.get(f"namespace/{ledger.name}")
    assert ledger.get(f"pv/{ledger.name}")
    assert ledger.get(f"crd/{ledger.books}")


def test_a_deleted_definition_and_single_objects_are_undeleted_and_rolled_back(
    responder: LabDriver, ledger: Ledger
) -> None:
    """The host's keys are away, so only the API server can read the Secret, as with KMS."""
    before = ledger.state()
    ledger("delete", f"crd/{ledger.books}", "secret/password", "service/web", "deployment/web", "--ignore-not-found")
    address = before["Service/web"]["spec"]["clusterIP"]
    kubectl(responder.lab, "create", "service", "clusterip", ledger.name, "--tcp=80", f"--clusterip={address}")
    on(responder, "m1", f"mv {ENCRYPTION_CONFIG_PATH} {ENCRYPTION_CONFIG_PATH}.away")
    try:
        undelete(responder, f"crd/{ledger.books}", "svc/web", "deploy/web", "-n", ledger.name)
    finally:
        on(responder, "m1", f"mv {ENCRYPTION_CONFIG_PATH}.away {ENCRYPTION_CONFIG_PATH}")
    after = ledger.state()
    old, new = (state.pop("Service/web")["spec"] for state in (before, after))
    assert after == before
    assert (new["ports"], new["clusterIP"] == address) == (old["ports"], False)
    assert address in found(responder)["addresses"]["saw"]
    responder.runbook("rollback")
    assert not ledger.get(f"crd/{ledger.books}")
    assert ledger.get("configmap/settings")


def test_a_finalizer_and_a_webhook_are_named_and_the_run_outlasts_a_compaction(
    responder: LabDriver, ledger: Ledger
) -> None:
    ledger.patch("configmap/settings", {"metadata": {"finalizers": ["example.com/hold"]}})
    policy(ledger, "Delete")  # the controller deletes no hostPath outside /tmp, so the volume stays
    hook = {
        "name": "guard.example.com",
        "clientConfig": {"service": {"namespace": ledger.name, "name": "absent"}},
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": ledger.name}},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["secrets"]}],
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
    }
    kind = {"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration"}
    ledger.create({**kind, "metadata": {"name": ledger.name}, "webhooks": [hook]})
    before = ledger.state()
    ledger("delete", "namespace", ledger.name, "--wait=false")
    undelete(responder, "-n", ledger.name, "-o", responder.plan)
    responder.plan.write_text(responder.plan.read_text() + "  timeouts: {stop: 5s, command: 15s}\n")
    assert "example.com/hold" in responder.runbook("run", responder.plan, "--yes", code=4).stderr
    assert {"finalizers", "webhooks", "retain", "operators", "tokens"} <= set(found(responder))
    assert ledger.get(f"pv/{ledger.name}")["spec"]["persistentVolumeReclaimPolicy"] == "Retain"

    ledger.patch("configmap/settings", {"metadata": {"finalizers": None}})
    eventually("gone", lambda: not ledger.get(f"namespace/{ledger.name}"), 120)
    responder.etcdctl("m1", "compact", str(responder.revision("m1")))
    said = responder.runbook("resume", code=4).stderr
    print(said)
    assert "guard.example.com" in said
    assert not ledger.get("deployment/web"), "no workload starts without its Secret"
    advice = found(responder)["webhooks"]["do"]
    responder.lab.exec("m1", shlex.split(advice[advice.index("kubectl") :]), check=True)
    responder.runbook("resume")
    assert ledger.state() == before


def test_a_password_that_was_rotated_while_a_finalizer_held_its_owner(responder: LabDriver, ledger: Ledger) -> None:
    main = f"{ledger.books}/main"
    ledger.patch(main, {"metadata": {"finalizers": ["example.com/hold"]}})
    ledger("delete", main, "--wait=false")
    ledger.patch("secret/password", {"data": {"rotated": "bmV3"}})
    ledger.patch(main, {"metadata": {"finalizers": None}})
    eventually("gone", lambda: not (ledger.get("secret/password") or ledger.get(f"{ledger.books}/part")), 120)
    undelete(responder, main, "-n", ledger.name)
    assert ledger.get("secret/password")["data"]["rotated"] == "bmV3"
    assert found(responder)["meanwhile"]["data"]["names"] == [f"secrets/{ledger.name}/password"]


def test_the_bundle_has_the_keys_that_the_host_has_lost(responder: LabDriver, monkeypatch: pytest.MonkeyPatch) -> None:
    keeper, secret = LabDriver(responder.lab, responder.home), Ledger(partial(kubectl, responder.lab), "default")
    secret("create", "secret", "generic", "old", "--from-literal=a=b")
    keeper.store.mkdir(mode=0o700)
    keeper.write_backup(bundle=True)
    keeper.save()
    secret("delete", "secret/old")
    responder.etcdctl("m1", "compact", str(responder.revision("m1")))
    monkeypatch.setenv("RUNBOOK_AGE_IDENTITY", str(keeper.identity))
    on(responder, "m1", f"mv {ENCRYPTION_CONFIG_PATH} {ENCRYPTION_CONFIG_PATH}.away")
    try:
        undelete(responder, "secret/default/old", "--snapshot", f"file://{keeper.store}?latest=verified")
    finally:
        on(responder, "m1", f"mv {ENCRYPTION_CONFIG_PATH}.away {ENCRYPTION_CONFIG_PATH}")
    assert secret.get("secret/old")["data"] == {"a": "Yg=="}


def test_an_object_with_one_manager_is_created_once_under_that_name(responder: LabDriver, cluster: Lab) -> None:
    name = unique("once")
    inside = partial(kubectl, cluster, "-n", name)

    def write(manager, verb, kind, object_name, value="eA=="):
        body = {"apiVersion": "v1", "kind": kind, "metadata": {"name": object_name, "labels": {"team": "yes"}}}
        inside(*verb.split(), f"--field-manager={manager}", "-f-", input=json.dumps(body | {"data": {"a": value}}))

    def read_state():
        fields = "{.items[*].data}{.items[*].metadata.managedFields[*]['manager','operation','fieldsV1']}"
        return inside("get", "cm,secrets", "-lteam", f"-ojsonpath={fields}")

    kubectl(cluster, "create", "namespace", name)
    write("helm", "create", "ConfigMap", "chart")
    write("helm", "create", "Secret", "chart")
    write("argocd-controller", "create", "ConfigMap", "synced")
    write("flux", "apply --server-side", "ConfigMap", "applied")
    before = read_state()
    kubectl(cluster, "delete", "namespace", name)

    undelete(responder, f"namespace/{name}")
    assert read_state() == before
    answer = responder.runbook("history", "-n", name, "--output=json", *responder.logins())
    history = json.loads(answer.stdout)["changes"]
    deletion = max(write["revision"] for write in history if write["verb"] == "delete")
    writes = [write for write in history if write["revision"] > deletion]
    names = [write["object"].rpartition("/")[2] for write in writes]
    assert [names.count(one) for one in ("chart", "synced", "applied")] == [2, 1, 2]
    creations = [write for write in writes if write["verb"] == "create"]
    own = [write for write in creations if not write["object"].endswith(("/default", "/kube-root-ca.crt"))]
    assert [write["change"] for write in own] == [own[0]["revision"]] * 5

    write("helm", "replace", "ConfigMap", "chart", "edited")
    refusal = responder.runbook("rollback", "--yes", code=3).stderr
    assert f"configmap/{name}/chart" in refusal
    assert f"secret/{name}/chart" not in refusal
    inside("delete", "configmap", "chart")
    responder.runbook("rollback", "--yes")
    assert not kubectl(cluster, "get", "namespace", name, "--ignore-not-found")
