"""What ``plans/gitops.yaml`` can guarantee, against a small controller that repeats a deletion as Argo CD would."""

import json
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from runbook.engine.runs.run_history import line_time
from tests.cluster.real.api import Json, deployment
from tests.cluster.real.judge import eventually
from tests.cluster.real.tenants import definition
from tests.cluster.real.workloads import within
from tests.support.driver.real import RealDriver, config

pytestmark = [pytest.mark.real, pytest.mark.nodes(1, workers=1)]
EXAMPLE = Path(__file__).parents[3] / "plans" / "gitops.yaml"
ARGO = "argocd-application-controller"
APPLICATION_SETS = "argocd-applicationset-controller"
GIT = "/var/lib/git"
"""On the worker. While the file `prune` is there, the ConfigMap `orders` is not wanted. `log` has each attempt."""
SYNC = """
account=/var/run/secrets/kubernetes.io/serviceaccount
while sleep 1; do
  [ ! -e /git/prune ] || curl -s -m 5 -o /dev/null -w '%{http_code}\\n' -X DELETE --cacert $account/ca.crt \
    -H "Authorization: Bearer `cat $account/token`" \
    "https://$KUBERNETES_SERVICE_HOST/api/v1/namespaces/argocd/configmaps/orders" >>/git/log
done
"""


def controller(node: str) -> list[Json]:
    """No image here has a shell, so the pod borrows the programs of its host."""
    labels = {"app": ARGO, "app.kubernetes.io/name": ARGO, "app.kubernetes.io/part-of": "argocd"}
    argo = deployment(ARGO, 1) | {"kind": "StatefulSet"}
    argo["metadata"]["labels"] = labels
    argo["spec"]["template"]["metadata"] = {"labels": labels}
    mounts = {"usr": "/usr", "lib": "/usr/lib", "lib64": "/usr/lib64", "git": GIT}
    pod = argo["spec"]["template"]["spec"]
    pod |= {"nodeName": node, "hostNetwork": True, "automountServiceAccountToken": True}
    pod["volumes"] = [{"name": name, "hostPath": {"path": path}} for name, path in mounts.items()]
    pod["containers"][0] |= {
        "command": ["/usr/bin/bash", "-c", SYNC],
        "volumeMounts": [{"name": name, "mountPath": f"/{name}", "readOnly": name != "git"} for name in mounts],
    }
    rights = {
        "apiVersion": "rbac.authorization.k8s.io/v1",
        "kind": "RoleBinding",
        "metadata": {"name": ARGO},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "edit"},
        "subjects": [{"kind": "ServiceAccount", "name": "default", "namespace": "argocd"}],
    }
    autoscaler = deployment("cluster-autoscaler", 1)
    autoscaler["metadata"]["namespace"] = "kube-system"
    autoscaler["spec"]["template"]["spec"]["nodeName"] = node
    return [*within("argocd", rights, argo, config("orders", "42")), autoscaler]


def application_sets(node: str) -> list[Json]:
    """A controller that does nothing, for the example to hold, and the kind that the example lists."""
    idle = deployment(APPLICATION_SETS, 1)
    idle["metadata"]["namespace"] = "argocd"
    idle["spec"]["template"]["metadata"]["labels"]["app.kubernetes.io/name"] = APPLICATION_SETS
    idle["spec"]["template"]["spec"]["nodeName"] = node
    return [idle, definition("Application", "Namespaced", "argoproj.io")]


def argo_pods(responder: RealDriver) -> str:
    return responder.api.kubectl("get", "pods", "-n", "argocd", "-l", f"app={ARGO}", "--no-headers")


def on_worker(responder: RealDriver, text: str) -> str:
    return responder.lab.exec(responder.lab.hosts[-1].name, ["sh", "-c", text], check=True).stdout


def orders(responder: RealDriver) -> str:
    return responder.api.kubectl("get", "configmap", "orders", "-n", "argocd", "--ignore-not-found", "-o", "name")


def wait_for_argo(responder: RealDriver) -> None:
    def wrong() -> str:
        pods = argo_pods(responder)
        return "" if "1/1" in pods and "Running" in pods else pods or "no pod"

    eventually("the controller runs", wrong, 180)


def reference(responder: RealDriver, *words: str | Path) -> str:
    """Type a command that halts."""
    result = responder.runbook(*words, "--output", "json", code=4).stdout.splitlines()[-1]
    return json.loads(result)["reference"]


@pytest.fixture
def accident(responder: RealDriver) -> Iterator[None]:
    """A bad commit has deleted `orders` after the snapshot. The plan has the example's steps."""
    worker = responder.lab.hosts[-1]
    on_worker(responder, f"mkdir -p {GIT}; rm -f {GIT}/prune")
    responder.api.apply(*controller(worker.name), *application_sets(worker.name))
    wait_for_argo(responder)
    responder.take_snapshot()
    on_worker(responder, f"touch {GIT}/prune")
    eventually("the controller deletes the object", lambda: orders(responder))
    responder.init()
    example = EXAMPLE.read_text()
    plan = yaml.safe_load(responder.plan.read_text())
    assert len(plan["spec"]["workers"]) == 1
    plan["spec"]["steps"] = yaml.load(example, yaml.BaseLoader)["spec"]["steps"]  # noqa: S506 - all stays text
    responder.plan.write_text(yaml.safe_dump(plan, sort_keys=False))
    yield
    responder.api.delete("statefulset", ARGO, "-n", "argocd")
    responder.api.delete("deployment", APPLICATION_SETS, "-n", "argocd")
    responder.api.delete("customresourcedefinition", "applications.argoproj.io")
    responder.api.delete("deployment", "cluster-autoscaler", "-n", "kube-system")


@pytest.mark.usefixtures("accident")
@pytest.mark.gate("real")
def test_gitops_is_held(responder: RealDriver) -> None:
    """The run reaches the example's own pause, and is adopted on another machine, resumed, and rolled back."""
    assert reference(responder, "run", responder.plan, "--yes") == "paused"
    warned = [line["data"].get("tool") for line in responder.lines() if line.get("check") == "RestoredControllers"]
    assert set(warned) == {"Argo CD", "Cluster Autoscaler"}
    assert orders(responder)
    last_attempt = float(on_worker(responder, f"stat -c %Y {GIT}/log"))
    swap = next(line for line in responder.lines() if line.get("step") == "SwapData")
    assert last_attempt < line_time(swap).timestamp(), "the controller has not even tried"
    assert not responder.api.items("/api/v1/namespaces/argocd/pods")

    (responder.home / "elsewhere").mkdir()
    other = RealDriver(responder.lab, responder.home / "elsewhere")
    other.runbook("adopt", *responder.hosts())

    on_worker(responder, f"rm {GIT}/prune")
    other.runbook("resume")
    wait_for_argo(responder)
    assert orders(responder)
    assert responder.era() == "kept"

    with other.outage("rollback"):
        other.runbook("rollback", "--discard-writes")
    assert not orders(responder)
    assert responder.era() == "lost"
    wait_for_argo(responder)  # the old data has it scaled to 0, so this is the undo's work
    other.judge("rollback")
    other.runbook("finish", "--yes")


@pytest.mark.usefixtures("accident")
def test_gitops_returns_with_a_running_kubelet(responder: RealDriver) -> None:
    """Why the example stops the kubelets: they start the snapshot's pods without any controller."""
    responder.api.kubectl("scale", "statefulset", ARGO, "-n", "argocd", "--replicas=0")
    eventually("its pod is gone", lambda: argo_pods(responder))
    options = ("--skip-step", "stop the kubelets", "--pause-at", "before-controllers")
    assert reference(responder, "run", responder.plan, "--yes", *options) == "paused"
    paused = time.monotonic()
    eventually("the controller deletes the restored object", lambda: orders(responder), 240)
    responder.figures["from the pause until the deletion is repeated"] = time.monotonic() - paused
    assert responder.era() == "kept"
    assert reference(responder, "resume") == "paused"
    responder.runbook("finish", "--accept", "--yes")
