"""`kubeadm upgrade apply` is killed, or a manifest gets a typo: on one control plane with encrypted Secrets.

The later release is imitated: the cluster's own images get the tags of the next patch.
"""

import datetime
import json
from collections.abc import Iterator

import pytest

from runbook.plan.services import API_AND_CONTROLLERS, API_SERVER, COMPONENTS, ETCD
from tests.cluster.real import encryption
from tests.cluster.real.api import secret
from tests.cluster.real.building import etcd_image
from tests.cluster.real.judge import eventually, servers_not_ready, silent_controllers
from tests.cluster.real.outages.outage import PODS_RUN, WORDS
from tests.cluster.real.writer import Writer
from tests.lab.repair_runs import MANIFESTS, plan
from tests.support.driver.real import RealDriver

pytestmark = [pytest.mark.real, pytest.mark.nodes(1)]
BEFORE, PATCHES = "/srv/manifests-before", "/srv/patches"
"""Triage searches neither."""
KEYS = {
    "/spec/containers/0/command/-": encryption.FLAG,
    "/spec/containers/0/volumeMounts/-": {"name": "encryption", "mountPath": encryption.FOLDER},
    "/spec/volumes/-": {"name": "encryption", "hostPath": {"path": encryption.FOLDER}},
}


def sh(responder: RealDriver, script: str) -> str:
    done = responder.lab.exec("m1", ["sh", "-ec", f"{WORDS}\n{script}"], timeout=900)
    assert done.returncode == 0, (script, done.stdout[-3000:], done.stderr[-3000:])
    return done.stdout


def until(responder: RealDriver, script: str) -> None:
    argv = ["sh", "-ec", f"{WORDS}\n{script}"]
    eventually(script, lambda: "not yet" if responder.lab.exec("m1", argv).returncode else "", 420, 2)


def settle(responder: RealDriver) -> None:
    eventually("the API server is ready", lambda: servers_not_ready(responder.lab), 300, 2)
    until(responder, PODS_RUN)
    now = datetime.datetime.now(datetime.UTC)
    eventually("the controllers lead", lambda: silent_controllers(responder.api, now), 300, 2)


@pytest.fixture
def writer(responder: RealDriver, monkeypatch: pytest.MonkeyPatch) -> Iterator[Writer]:
    """Afterwards, a plan that a person would write brings the first manifests back, also after a failure."""
    monkeypatch.setenv("COLUMNS", "80")
    if encryption.FLAG not in sh(responder, f"cat {encryption.MANIFEST}"):
        encryption.use_keys(responder.lab, *encryption.keys(responder.lab))
        settle(responder)
    responder.api.apply(secret("sealed", "value"))
    config = responder.api.get("/api/v1/namespaces/kube-system/configmaps/kubeadm-config")["data"]
    sh(responder, f"rm -rf {BEFORE} {PATCHES} tmp/kubeadm-*; mkdir -p {PATCHES}; cp -a {MANIFESTS} {BEFORE}")
    with Writer(responder.lab) as found:
        found.wait_for(5)
        yield found
    sh(responder, "rm -rf tmp/kubeadm-* /root/*.yaml.bak")
    if sh(responder, f"diff -rq {BEFORE} {MANIFESTS} || :"):
        responder.runbook("run", plan(responder, {"revertManifests": "m1", "from": BEFORE}), "--yes")
    responder.api.kubectl("patch", "-n", "kube-system", "configmap/kubeadm-config", "-p", json.dumps({"data": config}))
    responder.api.delete("secret", "sealed")
    for run in json.loads(responder.runbook("runs", "--output=json").stdout)["runs"]:
        responder.runbook("finish", run["run"], "--yes", "--accept")
    assert not found.lost()


def patch(responder: RealDriver, component: str, values: dict[str, object]) -> None:
    operations = json.dumps([{"op": "add", "path": path, "value": value} for path, value in values.items()])
    sh(responder, f"echo '{operations}' > {PATCHES}/{component}+json.json")


def upgrade_killed_after(responder: RealDriver, component: str) -> str:
    """End kubeadm while it waits for that component's new pod. Return its command, once that pod has started."""
    version = responder.lab.spec["kubernetes"]
    minor, _, number = version.rpartition(".")
    later, tag = f"{minor}.{int(number) + 1}", "ctr -n k8s.io images tag --force"
    for name in (*API_AND_CONTROLLERS, "kube-proxy"):
        sh(responder, f"{tag} registry.k8s.io/{name}:{version} registry.k8s.io/{name}:{later}")
    image = f"{component}:{later}"
    if component == ETCD:
        old, _ = etcd_image(responder.lab.spec["etcd"])
        image = f"{old.removesuffix('-0')}-1"
        sh(responder, f"{tag} {old} {image}")
        patch(responder, ETCD, {"/spec/containers/0/image": image})
    command = (
        f"kubeadm upgrade apply {later} --force --patches {PATCHES} --ignore-preflight-errors=all --skip-phases=addon"
    )
    script = f"""
        {command} > /root/upgrade.log 2>&1 &
        until grep -qsF {image} manifests/{component}.yaml; do
          kill -0 $! || {{ cat /root/upgrade.log; exit 1; }}
          sleep 0.1
        done
        kill -9 $!
        cat /root/upgrade.log
    """
    print(sh(responder, script))
    until(responder, f"crictl ps -o json --name '^{component}$' | grep -qF {image}")
    return command


def triage(responder: RealDriver, recommended: str, *named: str) -> str:
    """Return the plan of the revert. The last screen must have these words."""
    plans = responder.home / "plans"
    screen = " ".join(
        " ".join(responder.runbook("triage", *responder.hosts(), "-o", plans).stdout.splitlines()[-24:]).split()
    )
    assert [words for words in named if words not in screen] == []
    report = json.loads(responder.runbook("triage", "--facts", plans / "facts.json", "--output=json").stdout)
    assert report["recommended"] == recommended
    return str(plans / "revert-manifests.yaml")


def assert_healthy(responder: RealDriver, writer: Writer) -> None:
    settle(responder)
    writer.wait_for(5)
    assert not writer.lost()
    assert responder.api.get("/api/v1/namespaces/default/secrets/sealed")["data"]
    report = json.loads(responder.runbook("triage", *responder.hosts(), "--output=json").stdout)
    assert report["recommended"] == "nothing"
    assert "upgrade-unfinished" not in [problem["id"] for problem in report["problems"]]


@pytest.mark.parametrize("component", COMPONENTS)
def test_killed_upgrade(responder: RealDriver, writer: Writer, component: str) -> None:
    """An etcd that works is not reverted, so the advice after it is to repeat the upgrade."""
    patch(responder, API_SERVER, KEYS)
    command = upgrade_killed_after(responder, component)
    settle(responder)
    revert = triage(responder, "nothing", "an upgrade is half done")
    if component == ETCD:
        sh(responder, command)
    else:
        responder.runbook("run", revert, "--yes")
        sh(
            responder,
            f"for name in {' '.join(API_AND_CONTROLLERS)}; do cmp {BEFORE}/$name.yaml manifests/$name.yaml; done",
        )
    assert_healthy(responder, writer)


def test_upgrade_drops_the_keys(responder: RealDriver, writer: Writer) -> None:
    """An upgrade drops a flag that was added by hand, so the new API server cannot read the Secrets."""
    upgrade_killed_after(responder, API_SERVER)
    until(responder, "logs kube-apiserver 'unable to transform|identity transformer'")
    responder.runbook("run", triage(responder, "revert-manifests", "Secrets"), "--yes")
    assert_healthy(responder, writer)


def test_typo_is_reverted(responder: RealDriver, writer: Writer) -> None:
    """etcd.yaml is no YAML any more, and the API server keeps running without its etcd."""
    sh(responder, "cp manifests/etcd.yaml /root/etcd.yaml.bak; echo ' - oops: [' >> manifests/etcd.yaml")
    sh(responder, "systemctl restart kubelet; end etcd")
    revert = triage(responder, "revert-manifests", "etcd.yaml on m1 is invalid")
    assert "- - oops: [" in responder.runbook("preview", "--check", revert).stdout
    responder.runbook("run", revert, "--yes")
    assert_healthy(responder, writer)
