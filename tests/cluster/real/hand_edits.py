"""The manifests were edited by hand, and the backup has only a snapshot and pki/. New machines get the edits too."""

import datetime
import json
import re
from dataclasses import replace

import pytest
import yaml

from runbook.lab import Lab
from runbook.lab.layout import Host
from tests.cluster.real.api import Api
from tests.cluster.real.building import PAUSE_IMAGE
from tests.cluster.real.cluster import not_ready
from tests.cluster.real.fresh_hosts import copy_out, write_plan
from tests.cluster.real.judge import eventually, servers_not_ready
from tests.cluster.real.kubespray import sh
from tests.cluster.real.lab import Part
from tests.support.driver.real import RealDriver

pytestmark = [pytest.mark.real, pytest.mark.spare_machines]
MANIFESTS = "/etc/kubernetes/manifests"
QUOTA = 6 << 30
POLICY_FILE = "/etc/kubernetes/pki/audit-policy.yaml"
POLICY = {
    "apiVersion": "audit.k8s.io/v1",
    "kind": "Policy",
    "rules": [{"level": "Metadata", "resources": [{"group": "", "resources": ["secrets"]}]}],
}
AUDIT_DIRECTORY = "/var/log/kubernetes/audit"
PASSWORD = "not-for-the-plan"
LIMITS = {
    "apiVersion": "v1",
    "kind": "LimitRange",
    "metadata": {"name": "limits", "namespace": "kube-system"},
    "spec": {"limits": [{"type": "Container", "defaultRequest": {"memory": "11Mi"}}]},
}
"""Admission adds this request to the mirror pods. The manifests never have it."""
READ_METRICS = "exec 3<> /dev/tcp/127.0.0.1/2381; printf 'GET /metrics HTTP/1.0\\r\\n\\r\\n' >&3; cat <&3"


def extra_pod(host: Host) -> dict:
    variables = {"PASSWORD": PASSWORD, "ROUTER_ID": host.ip, "NODE": host.name}
    container = {
        "name": "extra",
        "image": PAUSE_IMAGE,
        "command": ["pause"],
        "env": [{"name": name, "value": value} for name, value in variables.items()],
    }
    metadata = {"name": "extra", "namespace": "kube-system"}
    spec = {"hostNetwork": True, "containers": [container]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def read_manifest(lab: Lab, host: Host, name: str) -> dict:
    return yaml.safe_load(sh(lab, host, f"cat {MANIFESTS}/{name}.yaml"))


def write_file(lab: Lab, host: Host, path: str, content: dict) -> None:
    script = 'cat > /etc/kubernetes/new; mv /etc/kubernetes/new "$0"'
    lab.exec(host.name, ["sh", "-ec", script, path], yaml.safe_dump(content), check=True)


def edit_by_hand(lab: Lab, host: Host) -> None:
    etcd = read_manifest(lab, host, "etcd")
    etcd["spec"]["containers"][0]["command"].append(f"--quota-backend-bytes={QUOTA}")
    api = read_manifest(lab, host, "kube-apiserver")
    (container,) = api["spec"]["containers"]
    container["command"] += [f"--audit-policy-file={POLICY_FILE}", f"--audit-log-path={AUDIT_DIRECTORY}/audit.log"]
    container["volumeMounts"].append({"name": "audit", "mountPath": AUDIT_DIRECTORY})
    api["spec"]["volumes"].append({"name": "audit", "hostPath": {"path": AUDIT_DIRECTORY, "type": "Directory"}})
    sh(lab, host, f"mkdir -p {AUDIT_DIRECTORY}")
    write_file(lab, host, POLICY_FILE, POLICY)
    for name, manifest in (("etcd", etcd), ("kube-apiserver", api), ("extra", extra_pod(host))):
        write_file(lab, host, f"{MANIFESTS}/{name}.yaml", manifest)


def outdated_mirrors(lab: Lab) -> str:
    if not_serving := servers_not_ready(lab):
        return not_serving
    pods = {pod["metadata"]["name"]: json.dumps(pod) for pod in Api(lab).items("/api/v1/namespaces/kube-system/pods")}
    signs = {"etcd": str(QUOTA), "kube-apiserver": AUDIT_DIRECTORY, "extra": "11Mi"}
    wanted = {f"{name}-{host.name}": sign for host in lab.nodes for name, sign in signs.items()}
    return ", ".join(name for name, sign in wanted.items() if sign not in pods.get(name, ""))


def assert_edits_in_effect(lab: Lab, host: Host) -> None:
    metrics = lab.exec(host.name, ["bash", "-c", READ_METRICS], check=True).stdout
    assert float(re.findall(r"^etcd_server_quota_backend_bytes (\S+)", metrics, re.M)[0]) == QUOTA

    Api(lab, host).kubectl("get", "secret", f"asked-{host.name}", "--ignore-not-found")
    count = f"grep -c asked-{host.name} {AUDIT_DIRECTORY}/audit.log || :"
    eventually("the audit log has the request", lambda: "" if int(sh(lab, host, count) or 0) else "not yet")

    (container,) = sh(lab, host, "crictl ps -q --name '^extra$'").split()
    process = json.loads(sh(lab, host, f"crictl inspect {container}"))["info"]["runtimeSpec"]["process"]
    assert {f"PASSWORD={PASSWORD}", f"ROUTER_ID={host.ip}", f"NODE={host.name}"} <= set(process["env"])
    manifest = read_manifest(lab, host, "extra")
    manifest["spec"]["containers"][0].pop("imagePullPolicy")
    assert manifest == extra_pod(host), "what the kubelet, the API server and admission added is left out"


def test_hand_edits(responder: RealDriver) -> None:
    """A raised quota, an audit log with its volume, and one more static pod."""
    old, whole = responder.lab, Lab(responder.lab.name)
    new = replace(responder, lab=Part(whole, whole.nodes[3:]))
    responder.api.apply(LIMITS)
    for host in old.nodes:
        edit_by_hand(old, host)
    eventually("the mirror pods show the edits", lambda: outdated_mirrors(old), 300)
    (backup := responder.home / "backup").mkdir()
    snapshot = old.snapshot(backup / "etcd.db")
    copy_out(responder, backup, "pki")
    new.seen = responder.revision_shown()
    for host in old.nodes:
        old.crash(host.name)

    write_plan(new, str(snapshot))
    entries = yaml.safe_load(new.plan.read_text())["spec"]["restore"]["freshHosts"]["fromMirrorPods"]
    assert {entry.pop("manifest"): entry for entry in entries if entry.pop("checksum")} == {
        f"{MANIFESTS}/etcd.yaml": {"flags": ["--quota-backend-bytes"]},
        f"{MANIFESTS}/extra.yaml": {"images": [PAUSE_IMAGE], "env": ["PASSWORD", "ROUTER_ID", "NODE"]},
        f"{MANIFESTS}/kube-apiserver.yaml": {
            "flags": ["--audit-policy-file", "--audit-log-path"],
            "hostPaths": [AUDIT_DIRECTORY],
        },
    }
    dry_run = new.runbook("preview", "--check", new.plan).stdout
    assert "--audit-log-path" in dry_run
    assert PASSWORD not in dry_run + new.plan.read_text()
    new.runbook("run", new.plan, "--yes")
    new.over = datetime.datetime.now(datetime.UTC)
    assert not not_ready(new.lab)
    new.judge("the restore")
    for host in new.lab.nodes:
        assert_edits_in_effect(whole, host)
    new.runbook("finish", "--yes")
