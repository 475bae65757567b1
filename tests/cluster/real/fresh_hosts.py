"""All control planes are lost. Three machines with other names and addresses get only the bucket and the age key."""

import base64
import datetime
import json
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from runbook.lab import Lab
from runbook.lab.layout import Host
from tests.cluster.real import customs, encryption
from tests.cluster.real.api import Api, pod
from tests.cluster.real.cluster import ENDPOINT, not_ready
from tests.cluster.real.judge import eventually
from tests.cluster.real.kubespray import sh
from tests.cluster.real.lab import Part
from tests.cluster.real.schedules import LabS3, s3  # noqa: F401 - a fixture
from tests.cluster.real.writer import Writer
from tests.support.driver.real import RealDriver
from tests.support.journal_commands import begins

pytestmark = [pytest.mark.real, pytest.mark.spare_machines]
FILES = "find /etc/kubernetes /var/lib/kubelet /var/lib/etcd/ ! -type d 2> /dev/null | sort; crictl pods -q"
STAYS = "crictl ps -q --label io.kubernetes.pod.name=stays"
SERVER = "sed -n 's/^ *server: //p' /etc/kubernetes/kubelet.conf"


def write_plan(responder: RealDriver, url: str, endpoint: str = "") -> None:
    responder.runbook("init", "--fresh-hosts", *responder.hosts(), "--snapshot", url, "-o", responder.plan, "--force")
    plan = yaml.safe_load(responder.plan.read_text())
    assert plan["spec"]["restore"]["freshHosts"]["endpoint"] == ENDPOINT
    plan["spec"]["restore"]["freshHosts"]["endpoint"] = endpoint or ENDPOINT
    responder.plan.write_text(yaml.safe_dump(plan))


def assert_back(responder: RealDriver, writers: tuple[Writer, Writer], token: str) -> None:
    lab, (early, late) = responder.lab, writers
    responder.judge("the restore")
    customs.assert_customised(lab)
    stored = [(early.stored_on(host), late.stored_on(host)) for host in lab.nodes]
    assert stored == [(early.acknowledged, {})] * len(lab.nodes)
    nodes = {node["metadata"]["name"]: node for node in responder.api.items("/api/v1/nodes")}
    assert sorted(nodes) == [host.name for host in lab.hosts]
    for host in lab.nodes:
        assert "node-role.kubernetes.io/control-plane" in [taint["key"] for taint in nodes[host.name]["spec"]["taints"]]
        assert whose(lab, host, token) == "system:serviceaccount:default:default"


def whose(lab: Lab, host: Host, token: str) -> str:
    review = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "spec": {"token": token}}
    said = Api(lab, host).kubectl("create", "-o", "json", "-f", "-", input=json.dumps(review))
    return json.loads(said)["status"].get("user", {}).get("username", "")


@pytest.mark.gate("real", group="rebuilds")
def test_fresh_hosts(responder: RealDriver, s3: LabS3, monkeypatch: pytest.MonkeyPatch) -> None:  # noqa: F811
    """First with the old endpoint, then a rollback. Then with another endpoint, killed and resumed."""
    old, whole = responder.lab, Lab(responder.lab.name)
    worker, new = old.hosts[-1], replace(responder, lab=Part(whole, whole.nodes[3:]))
    customs.customise(old)
    responder.api.apply(pod("stays", worker.name))
    eventually("the worker runs the pod", lambda: "" if sh(old, worker, STAYS) else "not yet")
    container, token = sh(old, worker, STAYS), responder.api.kubectl("create", "token", "default").strip()
    with Writer(old) as early:
        early.wait_for(5)
    responder.write_backup(store=s3.store("etcd"), bundle=True)
    responder.save()
    with Writer(old) as late:
        late.wait_for(5)
    new.seen, url = responder.revision_shown(), f"{s3.store('etcd')['url']}?latest"
    monkeypatch.setenv("AWS_ENDPOINT_URL", s3.endpoint)
    monkeypatch.setenv("RUNBOOK_AGE_IDENTITY", str(responder.identity))
    empty = [sh(whole, host, FILES) for host in new.lab.nodes]

    write_plan(new, url)
    refused = json.loads(new.runbook("preview", "--check", new.plan, "--output=json", code=3).stdout)["findings"]
    assert [one["check"] for one in refused if one["severity"] == "blocks"] == ["OldClusterGone"]
    for host in old.nodes:
        old.crash(host.name)

    write_plan(new, url)
    new.runbook("run", new.plan, "--yes")
    assert not not_ready(new.lab)
    new.over = datetime.datetime.now(datetime.UTC)
    assert_back(new, (early, late), token)
    new.seen = new.revision_shown()
    new.runbook("rollback", "--discard-writes")
    new.runbook("finish", "--yes")
    assert [sh(whole, host, FILES) for host in new.lab.nodes] == empty

    (home := responder.home / "again").mkdir()  # with a journal of its own
    new, endpoint = replace(new, home=home), f"{new.lab.nodes[1].ip}:6443"
    write_plan(new, url, endpoint)
    new.kill_at(("run", new.plan, "--yes"), begins("RegisterNodes"))
    new.runbook("resume")
    whole.kubeconfig.write_text(whole.kubeconfig.read_text().replace(ENDPOINT, endpoint))
    new.over = datetime.datetime.now(datetime.UTC)
    assert_back(new, (early, late), token)
    assert sh(whole, worker, SERVER) == f"https://{endpoint}\n"
    for namespace, name in (("system", "kubeadm-config"), ("system", "kube-proxy"), ("public", "cluster-info")):
        text = json.dumps(new.api.get(f"/api/v1/namespaces/kube-{namespace}/configmaps/{name}")["data"])
        assert (endpoint in text, ENDPOINT in text) == (True, False), name
    assert sh(whole, worker, STAYS) == container
    new.runbook("finish", "--yes")
    assert json.loads(new.runbook("triage", *new.hosts(), "--output=json").stdout)["recommended"] == "nothing"


def copy_out(responder: RealDriver, folder: Path, name: str) -> None:
    """Do what `cp -r /etc/kubernetes/NAME FOLDER` does on the first control plane."""
    packed = base64.b64decode(sh(responder.lab, responder.lab.nodes[0], f"tar -C /etc/kubernetes -c {name} | base64"))
    subprocess.run(["tar", "-x", "-C", str(folder)], input=packed, check=True)


def test_snapshot_and_pki(responder: RealDriver) -> None:
    """The backup has no manifests. The old ones had encryption and a fifth pod, which kubeadm knows nothing of."""
    old, whole = responder.lab, Lab(responder.lab.name)
    worker, new = old.hosts[-1], replace(responder, lab=Part(whole, whole.nodes[3:]))
    customs.customise(old)
    responder.api.apply(pod("stays", worker.name))
    eventually("the worker runs the pod", lambda: "" if sh(old, worker, STAYS) else "not yet")
    container, token = sh(old, worker, STAYS), responder.api.kubectl("create", "token", "default").strip()
    ready_since = ready_condition(responder.api, worker)
    (backup := responder.home / "backup").mkdir()
    with Writer(old) as early:
        early.wait_for(5)
    snapshot = old.snapshot(backup / "etcd-snapshot-latest.db")
    copy_out(responder, backup, "pki")
    copy_out(responder, responder.home, "encryption")
    new.seen = responder.revision_shown()
    for host in old.nodes:
        old.crash(host.name)
    empty = [sh(whole, host, FILES) for host in new.lab.nodes]

    verdict = new.runbook("triage", *new.hosts(), "--snapshot", snapshot, "-o", responder.home / "plans").stdout
    (advice,) = [line for line in verdict.splitlines() if line.lstrip().startswith("runbook init --fresh-hosts")]
    new.paste(f"cd {responder.home} && {advice}")
    refused = new.runbook("preview", "--check", "--explain", responder.home / "new-machines.yaml", code=3)
    preview = " ".join((refused.stdout + refused.stderr).split())
    for words in (encryption.FILE, "the static pod kube-vip is added", customs.SETTINGS):
        assert words in preview
    assert [sh(whole, host, FILES) for host in new.lab.nodes] == empty

    (responder.home / "encryption").rename(backup / "encryption")
    write_plan(new, str(snapshot))
    new.kill_at(("run", new.plan, "--yes"), begins("WriteFiles"))
    new.runbook("resume")
    new.over = datetime.datetime.now(datetime.UTC)
    assert not not_ready(new.lab)
    new.judge("the restore")
    for host in new.lab.nodes:
        assert early.stored_on(host) == early.acknowledged
        assert whose(whole, host, token) == "system:serviceaccount:default:default"
        secret = Api(whole, host).get("/api/v1/namespaces/default/secrets/known")
        assert base64.b64decode(secret["data"]["value"]) == b"value"
        assert customs.fifth_pod(whole, host)
    assert (sh(whole, worker, STAYS), ready_condition(new.api, worker)) == (container, ready_since)
    new.runbook("finish", "--yes")
    assert json.loads(new.runbook("triage", *new.hosts(), "--output=json").stdout)["recommended"] == "nothing"


def ready_condition(api: Api, host: Host) -> tuple[str, str]:
    """Whether the Node is Ready, and since when."""
    conditions = api.get(f"/api/v1/nodes/{host.name}")["status"]["conditions"]
    (ready,) = [condition for condition in conditions if condition["type"] == "Ready"]
    return ready["status"], ready["lastTransitionTime"]
