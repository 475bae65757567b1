"""Helm or kubectl deploys a bad release, and somebody scales it. One revert must bring the workloads back."""

import base64
import json
from collections.abc import Iterator
from dataclasses import dataclass

import pytest

from tests.cluster.real.api import Json, deployment, namespace, unique
from tests.cluster.real.building import PAUSE_IMAGE
from tests.cluster.real.deployment_tools import helm_program
from tests.cluster.real.judge import eventually
from tests.support.driver.real import RealDriver

pytestmark = [pytest.mark.real, pytest.mark.nodes(1)]
BAD_IMAGE = "images.lab.invalid/missing:1"
PASSWORD = """
apiVersion: v1
kind: Secret
metadata: {name: shop}
data: {password: {{ .Values.password | b64enc }} }
"""
CLAIM = """
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: orders}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: {{ .Release.Namespace }}
  resources: {requests: {storage: {{ .Values.size }} }}
"""


def make_workload(kind: str, name: str, image: str) -> Json:
    """Return a workload whose manifest leaves the replicas to whoever scales it."""
    workload = deployment(name, 1) | {"kind": kind}
    del workload["spec"]["replicas"]
    workload["spec"]["template"]["spec"]["containers"][0]["image"] = image
    return workload


@dataclass
class Team:
    responder: RealDriver
    name: str

    def kubectl(self, *words: str, input: str | None = None) -> str:
        return self.responder.api.kubectl(*words, "-n", self.name, input=input)

    def get(self, name: str) -> Json:
        return dict(json.loads(self.kubectl("get", name, "-o", "json")))

    def helm(self, *words: str) -> str:
        lab = self.responder.lab
        program = ["env", f"HOME={self.responder.home}", f"KUBECONFIG={lab.kubeconfig}", str(helm_program())]
        return lab.exec("operator", [*program, *words, "-n", self.name], check=True, timeout=300).stdout

    def write_chart(self, *templates: str) -> str:
        directory = self.responder.home / "chart"
        (directory / "templates").mkdir(parents=True)
        (directory / "Chart.yaml").write_text("apiVersion: v2\nname: shop\nversion: 1.0.0\n")
        (directory / "templates/all.yaml").write_text("\n---\n".join(templates))
        return str(directory)

    def list_pods(self, app: str) -> list[tuple[str, bool]]:
        """Return the image and the readiness of each pod that is not terminating."""
        pods = json.loads(self.kubectl("get", "pods", "-l", f"app={app}", "-o", "json"))["items"]
        return [
            (pod["spec"]["containers"][0]["image"], any(c["ready"] for c in pod["status"].get("containerStatuses", ())))
            for pod in pods
            if not pod["metadata"].get("deletionTimestamp")
        ]

    def wait_for_pod(self, app: str, pod: tuple[str, bool], count: int = 1) -> None:
        def describe_shortfall() -> str:
            pods = self.list_pods(app)
            return "" if pods.count(pod) >= count else str(pods)

        eventually(f"{app} has {count} of {pod}", describe_shortfall, 600)

    def mark_revision(self) -> str:
        return str(self.responder.revision_shown())

    def revert(self, before: str, through: str) -> list[Json]:
        """Revert, close the run, and return its tasks."""
        responder = self.responder
        responder.runbook("revert", "-n", self.name, "--to", before, "--through", through, *responder.hosts(), "--yes")
        tasks = json.loads(responder.runbook("report", "--output=json").stdout)["follow_up"]
        responder.runbook("finish", "--yes")
        return list(tasks)

    def read_password(self) -> str:
        return base64.b64decode(self.get("secret/shop")["data"]["password"]).decode()


@pytest.fixture
def team(responder: RealDriver) -> Iterator[Team]:
    team = Team(responder, unique("release"))
    responder.api.apply(namespace(team.name))
    yield team
    responder.api.delete("namespace", team.name)


@pytest.mark.gate("real", group="incidents")
def test_bad_helm_upgrade(team: Team) -> None:
    workloads = (
        make_workload(*names, "{{ .Values.image }}") for names in (("Deployment", "web"), ("StatefulSet", "db"))
    )
    chart = team.write_chart(PASSWORD, *(json.dumps(workload, indent=1) for workload in workloads))
    team.helm("install", "shop", chart, "--set", f"image={PAUSE_IMAGE},password=good")
    team.wait_for_pod("web", (PAUSE_IMAGE, True))
    team.wait_for_pod("db", (PAUSE_IMAGE, True))
    team.kubectl("rollout", "status", "statefulset/db")
    before = team.mark_revision()
    team.helm("upgrade", "shop", chart, "--set", f"image={BAD_IMAGE},password=bad")
    through = team.mark_revision()
    team.kubectl("scale", "deployment/web", "--replicas=3")
    team.wait_for_pod("db", (BAD_IMAGE, False))
    team.wait_for_pod("web", (PAUSE_IMAGE, True), 2)

    team.revert(before, through)

    assert team.list_pods("db") == [(PAUSE_IMAGE, True)]
    assert {image for image, _ in team.list_pods("web")} == {PAUSE_IMAGE}
    assert team.get("deployment/web")["spec"]["replicas"] == 3
    assert team.read_password() == "good"
    history = json.loads(team.helm("history", "shop", "-o", "json"))
    assert [revision["status"] for revision in history] == ["superseded", "superseded", "deployed"]
    assert json.loads(team.helm("get", "values", "shop", "-o", "json")) == {"image": PAUSE_IMAGE, "password": "good"}

    team.helm("upgrade", "shop", chart, "--reuse-values", "--set", "colour=red")
    assert team.read_password() == "good"
    for workload in ("deployment/web", "statefulset/db"):
        assert team.get(workload)["spec"]["template"]["spec"]["containers"][0]["image"] == PAUSE_IMAGE
    team.wait_for_pod("web", (PAUSE_IMAGE, True), 3)


@pytest.mark.parametrize("server_side", ["false", "true"], ids=["client", "server"])
def test_bad_apply(team: Team, server_side: str) -> None:
    def apply(image: str, **labels: str) -> None:
        workload = make_workload("Deployment", "web", image)
        workload["metadata"]["labels"] = {"team": "shop", **labels}
        team.kubectl("apply", f"--server-side={server_side}", "-f", "-", input=json.dumps(workload))

    apply(PAUSE_IMAGE, release="good")
    team.wait_for_pod("web", (PAUSE_IMAGE, True))
    before = team.mark_revision()
    apply(BAD_IMAGE)
    through = team.mark_revision()
    team.kubectl("scale", "deployment/web", "--replicas=3")

    team.revert(before, through)

    assert {image for image, _ in team.list_pods("web")} == {PAUSE_IMAGE}
    assert team.get("deployment/web")["metadata"]["labels"] == {"team": "shop", "release": "good"}
    team.wait_for_pod("web", (PAUSE_IMAGE, True), 3)

    apply(PAUSE_IMAGE)
    assert team.get("deployment/web")["metadata"]["labels"] == {"team": "shop"}, "kubectl manages the label again"
    assert team.get("deployment/web")["spec"]["replicas"] == 3


def test_enlarged_claim(team: Team) -> None:
    api = team.responder.api
    storage_class = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": team.name}}
    spec = {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "storageClassName": team.name}
    spec |= {"persistentVolumeReclaimPolicy": "Delete", "csi": {"driver": "disk.lab.invalid", "volumeHandle": "1"}}
    api.apply(
        storage_class | {"provisioner": "disk.lab.invalid", "allowVolumeExpansion": True},
        {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": team.name}, "spec": spec},
    )
    chart = team.write_chart(PASSWORD, CLAIM)
    team.helm("install", "shop", chart, "--set", "size=1Gi,password=good", "--wait")
    claim_uid = team.get("pvc/orders")["metadata"]["uid"]
    before = team.mark_revision()
    team.helm("upgrade", "shop", chart, "--set", "size=7Gi,password=bad")

    tasks = team.revert(before, team.mark_revision())

    volume = team.get(f"pv/{team.name}")
    assert volume["status"]["phase"] == "Bound"
    assert volume["spec"]["claimRef"]["uid"] == claim_uid
    assert team.read_password() == "good"
    assert any("7Gi" in task["why"] and "helm upgrade" in task["why"] for task in tasks)
    assert not any(task["command"].startswith("kubectl delete") for task in tasks)

    team.helm("upgrade", "shop", chart, "--reuse-values", "--set", "size=7Gi")
    assert team.read_password() == "good"
    api.delete("pv,storageclass", team.name)
