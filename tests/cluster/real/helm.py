"""Real Helm uninstalls a release. The responder names only its Deployment, and types what the results print."""

import json
import shlex
from pathlib import Path

import pytest

from tests.cluster.real.api import deployment, unique
from tests.cluster.real.deployment_tools import helm_program
from tests.cluster.real.large import compact
from tests.support.driver.real import RealDriver

pytestmark = pytest.mark.real

TEMPLATE = """
{{- $old := lookup "v1" "Secret" .Release.Namespace "shop" }}
apiVersion: v1
kind: Secret
metadata: {name: shop}
data: {password: {{ dig "data" "password" (randAlphaNum 12 | b64enc) $old }} }
---
apiVersion: v1
kind: ConfigMap
metadata: {name: shop}
data: {revision: "{{ .Release.Revision }}"}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec: {selector: {app: shop}, ports: [{port: 80}]}
"""


def write_chart(directory: Path) -> str:
    (directory / "templates").mkdir(parents=True)
    (directory / "Chart.yaml").write_text("apiVersion: v2\nname: shop\nversion: 1.0.0\n")
    (directory / "templates/rest.yaml").write_text(TEMPLATE)
    workload = deployment("shop", 1) | {"metadata": {"name": "shop"}}
    (directory / "templates/deployment.yaml").write_text(json.dumps(workload, indent=1))
    return str(directory)


def printed(screen: str, program: str) -> list[str]:
    """The arguments of the last command of this program that stands on a line of its own."""
    lines = [line.strip() for line in screen.splitlines()]
    return shlex.split([line for line in lines if line.startswith(program)][-1])[1:]


@pytest.mark.nodes(1)
def test_helm_uninstall(responder: RealDriver) -> None:
    lab = responder.lab
    namespace = unique("helm")
    chart = write_chart(responder.home / "chart")
    program = ["env", f"HOME={responder.home}", f"KUBECONFIG={lab.kubeconfig}", str(helm_program())]

    def helm(*arguments: str) -> None:
        lab.exec("operator", [*program, *arguments], check=True, timeout=300)

    def value(name: str, path: str) -> str:
        return responder.api.kubectl("get", name, "-n", namespace, "-o", f"jsonpath={{{path}}}")

    def generated() -> tuple[str, str]:
        return value("secret/shop", ".data.password"), value("service/shop", ".spec.clusterIP")

    helm("install", "shop", chart, "-n", namespace, "--create-namespace")
    helm("upgrade", "shop", chart, "-n", namespace, "--wait")
    before = generated()
    helm("uninstall", "shop", "-n", namespace, "--wait")

    first = responder.runbook("undelete", "deploy/shop", "-n", namespace, *responder.hosts(), "--yes")
    responder.runbook("finish", "--yes")
    compact(lab)
    second = responder.runbook(*printed(first.stdout, "runbook undelete"), "--yes")
    assert generated() == before

    helm(*printed(second.stdout, "helm rollback"))
    helm("upgrade", "--install", "shop", chart, "-n", namespace)
    assert generated() == before
    assert value("configmap/shop", ".data.revision") == "4"
    responder.runbook("finish", "--yes")
    responder.api.delete("namespace", namespace)
