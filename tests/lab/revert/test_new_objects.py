"""`runbook revert --change` deletes what the change has created. A real API server and its controllers judge that."""

import json
import time
from collections.abc import Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import pytest

from runbook.engine.runs.journal import Line
from runbook.lab import Lab
from runbook.snapshots.members.recovery.change_log import PAUSE_SECONDS
from tests.cluster.real.api import deployment, secret, unique
from tests.lab.conftest import NAME
from tests.lab.moments import RESUMED, ROLLED_BACK, SEEDED, Moments
from tests.lab.real_api import BUILT, kubectl, real_api
from tests.lab.revert.test_revert_real_api import revert, run
from tests.support.bad_sync import ASSIGNED, SyncedTeam
from tests.support.driver.lab import LabDriver
from tests.support.patience import eventually
from tests.support.repair_kills import killed_at_a_new_moment

pytestmark = [
    *(pytest.mark.lab, pytest.mark.long, pytest.mark.timeout(1800)),
    pytest.mark.skipif(not BUILT, reason="needs `make kube-apiserver`"),
]
KINDS = "configmaps,secrets,services,deployments,networkpolicies,resourcequotas,validatingwebhookconfigurations"


def make(version: str, kind: str, name: str, **fields: object) -> dict:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields}


def make_settings(name: str, value: str) -> dict:
    return make("v1", "ConfigMap", name, data={"value": value})


def make_reader(name: str, settings: str, replicas: int = 0) -> dict:
    """No pod starts on this lab, so a rollout of one would never end."""
    body = deployment(name, replicas)
    body["spec"]["template"]["spec"]["containers"][0]["envFrom"] = [{"configMapRef": {"name": settings}}]
    return body


def make_broken_webhook(namespace: str) -> dict:
    """Return a webhook that refuses writes to one namespace's ConfigMaps, because its Service does not exist."""
    webhook = {
        "name": f"{namespace}.example.com",
        "clientConfig": {"service": {"namespace": namespace, "name": "nobody"}},
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["*"], "resources": ["configmaps"]}],
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
    }
    return make("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", namespace, webhooks=[webhook])


DENY_ALL = make(
    "networking.k8s.io/v1", "NetworkPolicy", "deny-all", spec={"podSelector": {}, "policyTypes": ["Ingress", "Egress"]}
)


@dataclass
class Shop:
    """An application that Argo CD syncs, in a namespace of its own."""

    team: SyncedTeam
    responder: LabDriver
    first_change: str = ""

    def sync(self, *bodies: dict) -> tuple[str, ...]:
        """Apply the objects, and return the options that select those writes."""
        first = self.responder.revision("m1") + 1
        labels = {"shop": self.team.name, "app.kubernetes.io/instance": self.team.name}
        labelled = [{**body, "metadata": {**body["metadata"], "labels": labels}} for body in bodies]
        self.team.apply(labelled, "--server-side", "--force-conflicts", "--field-manager=argocd-controller")
        return ("--change", str(first))

    def plan(self, *bodies: dict) -> Path:
        """Apply the objects, and return a plan that reverts exactly those writes."""
        before = self.responder.revision("m1")
        self.sync(*bodies)
        after = self.responder.revision("m1")
        self.responder.plan.unlink(missing_ok=True)
        revert(self.responder, "--to", str(before), "--through", str(after), "-o", self.responder.plan)
        text = self.responder.plan.read_text()
        (entry,) = (line for line in text.splitlines() if line.lstrip().startswith("through:"))
        indent = entry.partition("through:")[0]
        keys = f"{indent}revisions: {before + 1}-{after}\n{indent}deleteNew: true"
        self.responder.plan.write_text(text.replace(entry, f"{entry}\n{keys}"))
        return self.responder.plan

    def read_state(self) -> dict[str, dict]:
        listed = self.team("get", KINDS, f"-lshop={self.team.name}", "--show-managed-fields", "-ojson")
        state = {}
        for body in json.loads(listed)["items"]:
            body.pop("status", None)
            metadata = body["metadata"] = {key: value for key, value in body["metadata"].items() if key not in ASSIGNED}
            metadata.get("annotations", {}).pop("deployment.kubernetes.io/revision", None)
            managers = (entry for entry in metadata["managedFields"] if entry["manager"] != "kube-controller-manager")
            metadata["managedFields"] = {entry["manager"]: entry["fieldsV1"] for entry in managers}
            state[f"{body['kind'].lower()}/{metadata['name']}"] = body
        return state

    def list_tasks(self) -> str:
        report = json.loads(self.responder.runbook("report", "--output=json", code=None).stdout)
        return "\n".join(f"{task['why']} {task['command']}" for task in report["follow_up"])


@pytest.fixture(scope="module")
def cluster() -> Iterator[Lab]:
    with real_api(f"{NAME}-new") as lab:
        yield lab


@pytest.fixture
def responder(cluster: Lab, tmp_path: Path) -> Iterator[LabDriver]:
    responder = LabDriver(cluster, tmp_path)
    responder.put("era", "kept")
    yield responder
    responder.runbook("rollback", "--give-up", "--yes", code=None)  # a lock would outlast the state directory


def open_shop(responder: LabDriver) -> Shop:
    shop = Shop(SyncedTeam(partial(kubectl, responder.lab), unique("shop")), responder)
    shop.team("create", "namespace", shop.team.name)
    shop.team("wait", "--for=create", "sa/default", "--timeout=60s")
    _, shop.first_change = shop.sync(make_settings("prices", "good"), make_reader("web", "prices"))
    return shop


@pytest.fixture
def shop(responder: LabDriver) -> Shop:
    return open_shop(responder)


def test_new_objects_go_although_a_new_webhook_blocks_and_a_rollback_brings_them_back(shop: Shop) -> None:
    good = shop.read_state()
    time.sleep(PAUSE_SECONDS + 2)  # so that the mistake is a change of its own
    change = shop.sync(
        *(make_settings("prices", "bad"), make_settings("extra", "new"), secret("token", "new")),
        *(make_reader("web", "extra"), make_reader("worker", "extra"), DENY_ALL),
        make("v1", "Service", "worker", spec={"ports": [{"port": 80}]}),
        make("v1", "ResourceQuota", "quota", spec={"hard": {"pods": "0"}}),
        make_broken_webhook(shop.team.name),
    )
    bad = shop.read_state()
    change += ("--keep", shop.first_change)  # the log's times are so coarse that the two syncs may seem related

    revert(shop.responder, *change, "-o", plan := shop.responder.plan)
    assert f"- secret/{shop.team.name}/token" in run(shop.responder, "preview", "--check", "--explain", plan)
    revert(shop.responder, *change, "--yes")
    assert shop.read_state() == good
    eventually("the parts are gone", lambda: "worker" not in shop.team("get", "replicasets", "-oname"), 30)
    assert not shop.list_tasks()

    run(shop.responder, "rollback")
    assert shop.read_state() == bad


def test_a_conflict_keeps_all_but_the_gates_until_it_is_resolved(shop: Shop) -> None:
    plan = shop.plan(make_settings("prices", "bad"), make_settings("extra", "new"), DENY_ALL)
    shop.team("patch", "configmap/prices", "-p", json.dumps({"data": {"value": "third"}}))

    assert "is not finished" in run(shop.responder, "run", plan, "--yes", code=7)
    assert set(shop.read_state()) == {"configmap/prices", "configmap/extra", "deployment/web"}
    assert "configmap/extra" in shop.list_tasks()

    shop.team("patch", "configmap/prices", "-p", json.dumps({"data": {"value": "good"}}))
    run(shop.responder, "resume")
    assert set(shop.read_state()) == {"configmap/prices", "deployment/web"}
    assert "configmap/extra" not in shop.list_tasks()


def test_work_after_the_question_keeps_an_object_but_a_new_status_does_not(shop: Shop) -> None:
    names = ("edited", "used", "owner")
    new = [*(make_settings(name, "new") for name in names), make_reader("busy", "prices")]
    plan = shop.plan(make_settings("prices", "bad"), *new)

    def meddle() -> None:
        shop.team("patch", "configmap/edited", "-p", json.dumps({"data": {"value": "by hand"}}))
        shop.team("patch", "deploy/busy", "--subresource=status", "-p", json.dumps({"status": {"collisionCount": 3}}))
        owner = {"apiVersion": "v1", "kind": "ConfigMap", "name": "owner"}
        dependent = secret("theirs", "only copy")
        dependent["metadata"]["ownerReferences"] = [owner | {"uid": shop.team.get("cm/owner")["metadata"]["uid"]}]
        shop.team.apply([dependent, make_reader("colleague", "used")])

    done = shop.responder.during(("run", plan, "--yes"), lambda line: line.get("step") == "LockHosts", meddle)
    print(done.stderr, done.stdout)
    assert set(shop.read_state()) == {"configmap/prices", "deployment/web", *(f"configmap/{name}" for name in names)}
    assert all(f"configmap/{shop.team.name}/{name}" in shop.list_tasks() for name in names)


def test_a_definition_takes_effect_before_its_resources_get_their_fields_back(shop: Shop) -> None:
    group = f"{shop.team.name}.example.com"

    def define(**properties: object) -> dict:
        spec = {"type": "object", "properties": {"title": {"type": "string"}, **properties}}
        schema = {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}}
        versions = [{"name": "v1", "served": True, "storage": True, "schema": schema}]
        names = {"plural": "books", "kind": "Book"}
        definition = {"group": group, "scope": "Namespaced", "names": names, "versions": versions}
        return make("apiextensions.k8s.io/v1", "CustomResourceDefinition", f"books.{group}", spec=definition)

    shop.sync(define(pages={"type": "integer"}))
    shop.team("wait", "--for=condition=Established", f"crd/books.{group}", "--timeout=60s")
    shop.sync(make(f"{group}/v1", "Book", "atlas", spec={"title": "A", "pages": 100}))
    plan = shop.plan(make(f"{group}/v1", "Book", "atlas", spec={"title": "A"}), define())

    def make_stale() -> None:
        shop.team("annotate", f"crd/books.{group}", "written=after the question")

    shop.responder.during(("run", plan, "--yes"), lambda line: line.get("step") == "LockHosts", make_stale)
    assert shop.team.get(f"books.{group}/atlas")["spec"] == {"title": "A", "pages": 100}


def plan_mistake_for_kills(shop: Shop) -> Path:
    """The revert deletes a gate and two other objects, and restarts the Deployment that reads the ConfigMap."""
    shop.team.apply([make_reader("reader", "prices", replicas=1)])
    eventually("a pod", lambda: shop.team("get", "pods", "-oname"), 60)
    plan = shop.plan(make_settings("prices", "bad"), make_settings("extra", "new"), secret("token", "new"), DENY_ALL)
    shop.team("delete", "pods", "--all")
    eventually("a pod with the bad value", lambda: shop.team("get", "pods", "-oname"), 60)
    plan.write_text(plan.read_text().replace("\nspec:\n", "\nspec:\n  verify: {pods: false}\n"))
    return plan


def is_restarted(shop: Shop) -> bool:
    return "restartedAt" in json.dumps(shop.team.get("deploy/reader")["spec"])


def is_locking(line: Line) -> bool:
    return line.get("step") == "LockHosts"


@pytest.mark.parametrize("part", RESUMED)
@pytest.mark.gate("kills", most=1, only={"part": SEEDED})
def test_a_revert_that_deletes_and_restarts_is_resumed_after_each_command(shop: Shop, part: str) -> None:
    responder, seen = shop.responder, Moments(part)
    good = shop.read_state()
    plan = plan_mistake_for_kills(shop)
    bad = shop.read_state()
    seen.draw(responder, plan)
    responder.kill_at(("run", plan, "--yes"), is_locking)
    responder.stops_between_commands = True
    while killed_at_a_new_moment(responder, ("resume",), seen, len(responder.lines())):
        pass
    responder.runbook("resume")
    seen.assert_swept(30)
    assert shop.read_state() == good
    assert is_restarted(shop)
    responder.runbook("rollback")
    assert shop.read_state() == bad


@pytest.mark.sweep
@pytest.mark.parametrize("part", ROLLED_BACK)
@pytest.mark.gate("kills", most=1, only={"part": SEEDED})
def test_a_revert_that_deletes_and_restarts_is_rolled_back_after_each_command(
    responder: LabDriver, part: int | str
) -> None:
    responder.stops_between_commands, seen = True, Moments(part)
    while not seen.is_over:
        responder.forget_runs()
        shop = open_shop(responder)
        plan = plan_mistake_for_kills(shop)
        bad = shop.read_state()
        moment = killed_at_a_new_moment(responder, ("run", plan, "--yes"), seen)
        responder.runbook("rollback")
        assert shop.read_state() == bad, moment
        assert not is_restarted(shop), moment
        responder.runbook("finish", responder.lines()[0]["run"], "--yes")
    seen.assert_swept(30)
