"""Real Helm waits for an upgrade, while another team applies, and somebody revokes access. Each is undone alone."""

import json
import shlex
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from pathlib import Path

import pytest

from tests.cluster.real.api import deployment, unique
from tests.cluster.real.deployment_tools import helm_program
from tests.cluster.real.judge import eventually
from tests.cluster.real.large import compact
from tests.cluster.real.recoveries import wait_until_shipped, write_followed_backup
from tests.support.driver.real import RealDriver
from tests.support.lab_follower import running_follower

pytestmark = pytest.mark.real

WAIT_SECONDS = 30
"""How long a new pod must be ready before Helm goes on. That is longer than the pause that ends a change."""
RELATED = {"helm": ["unknown"], "unknown": ["helm"], "kubectl-apply": []}
"""Nothing shows who has revoked the access, so that may be a part of the upgrade in the same namespace."""
TEMPLATE = """
apiVersion: v1
kind: Secret
metadata: {name: shop}
stringData: {value: "{{ .Values.value }}"}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: hook
  annotations: {helm.sh/hook: "post-upgrade", helm.sh/hook-delete-policy: hook-succeeded}
data: {value: hook}
{{- if eq .Values.value "good" }}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: pruned}
data: {value: good}
{{- end }}
"""


def make_workload(name: str, value: str) -> dict:
    workload = deployment(name, 1)
    workload["spec"]["template"]["metadata"]["annotations"] = {"value": value}
    return workload


def write_chart(directory: Path) -> str:
    (directory / "templates").mkdir(parents=True)
    (directory / "Chart.yaml").write_text("apiVersion: v2\nname: shop\nversion: 1.0.0\n")
    (directory / "templates/rest.yaml").write_text(TEMPLATE)
    workload = make_workload("shop", "{{ .Values.value }}")
    workload["spec"]["minReadySeconds"] = WAIT_SECONDS
    (directory / "templates/deployment.yaml").write_text(json.dumps(workload, indent=1))
    return str(directory)


class Teams:
    def __init__(self, responder: RealDriver) -> None:
        self.responder, self.kubectl = responder, responder.api.kubectl
        self.shop, self.bank = unique("shop"), unique("bank")
        self.chart = write_chart(responder.home / "chart")

    def helm(self, *words: str) -> str:
        lab = self.responder.lab
        program = ["env", f"HOME={self.responder.home}", f"KUBECONFIG={lab.kubeconfig}", str(helm_program())]
        return lab.exec("operator", [*program, *words, "-n", self.shop], check=True, timeout=400).stdout

    def apply(self, value: str) -> None:
        limits = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "limits"}, "data": {"value": value}}
        objects = {"apiVersion": "v1", "kind": "List", "items": [limits, make_workload("bank", value)]}
        self.kubectl("apply", "-n", self.bank, "-f", "-", input=json.dumps(objects))

    def read(self, namespace: str, name: str, path: str) -> str:
        return self.kubectl("get", name, "-n", namespace, "--ignore-not-found", "-o", f"jsonpath={{{path}}}")

    def read_template(self, namespace: str, name: str) -> str:
        return self.read(namespace, f"deployment/{name}", ".spec.template.metadata.annotations.value")

    def list_in_force(self) -> set[str]:
        """Return the changes that are in force. Each must be in force as a whole, or not at all."""
        signs = {
            "helm": {
                self.read_template(self.shop, "shop") == "bad",
                self.read(self.shop, "secret/shop", ".data.value") == "YmFk",
                not self.read(self.shop, "configmap/pruned", ".data.value"),
                json.loads(self.helm("get", "values", "shop", "-o", "json"))["value"] == "bad",
            },
            "kubectl-apply": {
                self.read_template(self.bank, "bank") == "bad",
                self.read(self.bank, "configmap/limits", ".data.value") == "bad",
            },
            "unknown": {not self.read(self.shop, "rolebinding/contractor", ".metadata.name")},
        }
        assert all(len(seen) == 1 for seen in signs.values()), signs
        return {author for author, seen in signs.items() if seen == {True}}

    def list_changes(self, since: datetime) -> tuple[list[tuple[str, str]], list[str]]:
        """Return the author and the number of each change, and the words of the printed command."""
        screen = self.responder.runbook("history", self.responder.plan, "--since", f"{since:%FT%TZ}").stdout
        print(screen)
        rows = [line.split() for line in screen.splitlines()]
        (command,) = (shlex.split(line)[1:] for line in screen.splitlines() if line.startswith("  runbook revert"))
        return [(row[2], row[1]) for row in rows if row[0].count(":") == 2], command


def mark_time() -> datetime:
    """Return a time with no write of the scenario near it."""
    time.sleep(20)
    moment = datetime.now(UTC)
    time.sleep(12)
    return moment


@pytest.mark.nodes(1)
@pytest.mark.gate("real", group="incidents")
def test_overlapping_changes(responder: RealDriver) -> None:
    teams = Teams(responder)
    write_followed_backup(responder)
    with running_follower(responder):
        wait_until_shipped(responder)
        responder.init(f"file://{responder.store}?latest", responder.identity)
        teams.helm("install", "shop", teams.chart, "--create-namespace", "--set", "value=good")
        teams.kubectl("create", "namespace", teams.bank)
        teams.apply("good")
        teams.kubectl("create", "rolebinding", "contractor", "-n", teams.shop, "--clusterrole=admin", "--user=someone")
        since = mark_time()

        with ThreadPoolExecutor() as pool:
            upgrade = pool.submit(teams.helm, "upgrade", "shop", teams.chart, "--set", "value=bad", "--wait")
            eventually("Helm has applied", lambda: "" if teams.read_template(teams.shop, "shop") == "bad" else "no")
            teams.kubectl("delete", "rolebinding", "contractor", "-n", teams.shop)
            teams.apply("bad")
            compact(responder.lab)
            assert not upgrade.done()
            upgrade.result()
        changes, command = teams.list_changes(since)
        assert [author for author, _ in changes] == ["helm", "unknown", "kubectl-apply"]
        numbers = dict(changes)
        assert command[-2:] == ["--change", "NUMBER"]

        scaled_since = mark_time()
        teams.kubectl("scale", "deployment/shop", "-n", teams.shop, "--replicas=2")
        assert [author for author, _ in teams.list_changes(scaled_since)[0]] == ["kubectl"]
        wait_until_shipped(responder)

    for author in ("kubectl-apply", "unknown", "helm"):
        kept = [f"--keep={numbers[other]}" for other in RELATED[author]]
        responder.runbook(*command[:-1], numbers[author], *kept, "--yes")
        assert teams.list_in_force() == set(numbers) - {author}
        assert teams.read(teams.shop, "deployment/shop", ".spec.replicas") == "2"
        if author != "helm":
            responder.runbook("rollback")
        responder.runbook("finish", "--yes")
    teams.list_changes(since)
    responder.api.delete("namespace", teams.shop, teams.bank)
