"""The only control plane loses power, and with it the pages of a claim, an owner and an account. There is no backup."""

import json
import time

import pytest

from tests.cluster.real import encryption, members
from tests.cluster.real.api import secret, unique
from tests.cluster.real.judge import eventually
from tests.cluster.real.power_cut import BOOTED_FOR
from tests.cluster.real.workloads import within
from tests.cluster.real.writer import Writer
from tests.support.driver.real import RealDriver, config
from tests.support.lost_pages import LOSE

pytestmark = pytest.mark.real
LOOK = """exec 2>&1
systemctl is-active containerd kubelet; crictl ps -a; journalctl -b -u kubelet -u containerd -n 15 | cut -c -400
tail -n 8 /var/log/pods/kube-system_etcd-*/etcd/*.log | cut -c -400
"""


@pytest.mark.nodes(1)
def test_a_damaged_disk_is_salvaged(responder: RealDriver) -> None:
    lab, api, name = responder.lab, responder.api, unique("vault")
    (host,) = lab.nodes
    encryption.use_keys(lab, *encryption.keys(lab))

    def get(what: str) -> dict:
        return json.loads(api.kubectl("get", what, "-n", name, "--ignore-not-found", "-o", "json") or "{}")

    def volume_is(phase: str) -> None:
        eventually(
            f"the volume is {phase}", lambda: "" if get(f"pv/{name}")["status"]["phase"] == phase else "it is not"
        )

    def write_apart(*objects: str) -> None:
        api.apply(*within(name, *(config(unique("filler"), "x" * 3000) for _ in range(5))))
        api.kubectl("label", "-n", name, *objects, f"{unique('written')}=again")

    # Kubernetes itself deletes a hostPath volume below /tmp.
    room = {"accessModes": ["ReadWriteOnce"], "storageClassName": name}
    volume = {**room, "capacity": {"storage": "1Mi"}, "persistentVolumeReclaimPolicy": "Delete"}
    volume["hostPath"] = {"path": f"/tmp/{name}"}
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}}
    claim["spec"] = {**room, "volumeName": name, "resources": {"requests": {"storage": "1Mi"}}}
    api.apply(
        {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": volume},
        *within(
            name,
            claim,
            config("owner", "x"),
            {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "robot"}},
        ),
    )
    owner = {"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": get("cm/owner")["metadata"]["uid"]}
    dependent, canary, token = secret("dependent", "sesame"), secret("canary", "x"), secret("token", "x")
    dependent["metadata"]["ownerReferences"] = canary["metadata"]["ownerReferences"] = [owner]
    token["metadata"]["annotations"] = {"kubernetes.io/service-account.name": "robot"}
    api.apply(*within(name, dependent, token | {"type": "kubernetes.io/service-account-token"}))
    volume_is("Bound")
    eventually("the token is issued", lambda: "" if "token" in get("secret/token")["data"] else "it is not")
    write_apart(f"namespace/{name}")
    write_apart("pvc/data", "cm/owner", "sa/robot")
    write_apart(f"namespace/{name}", f"pv/{name}", "secret/dependent", "secret/token")
    before = {what: get(what) for what in ("secret/dependent", "secret/token", "sa/robot")}
    members.ask(lab, host, "kv/compaction", {"revision": members.status(lab, host).revision, "physical": True})
    with Writer(lab) as writer:
        writer.wait_for(10)

    lost = [f"persistentvolumeclaims/{name}/data", f"configmaps/{name}/owner", f"serviceaccounts/{name}/robot"]
    responder.seen = responder.revision_shown()
    members.kill(lab, host, "systemctl stop kubelet")
    lab.exec(host.name, ["sh", "-ec", LOSE, "lose", *(f"/registry/{key}" for key in lost)], timeout=300, check=True)
    lab.crash(host.name)
    lab.boot(host.name)
    time.sleep(BOOTED_FOR)
    print(lab.exec(host.name, ["sh", "-c", LOOK]).stdout)

    responder.recommended("investigate")
    with responder.outage("salvage"):
        responder.runbook("run", responder.home / "plans/salvage.yaml", "--yes")
    notes = {note["id"]: note["data"].get("names") for note in responder.lines()[0]["recovered"]["notes"]}
    print(notes)
    assert set(lost) <= set(notes["missing"])
    assert f"persistentvolumes/{name}" in notes["retained"]
    assert f"secrets/{name}/dependent" in notes["orphaned"]
    assert writer.lost() == set()

    volume_is("Released")
    api.apply(*within(name, canary))
    eventually("the garbage collector works", lambda: "the canary lives" if get("secret/canary") else "")
    assert (get("pvc/data"), get("cm/owner")) == ({}, {})
    for what, old in before.items():
        assert (get(what)["metadata"]["uid"], get(what).get("data")) == (old["metadata"]["uid"], old.get("data"))
    api.apply(*within(name, claim))
    api.kubectl("patch", f"pv/{name}", "--type=merge", "-p", '{"spec":{"claimRef":{"uid":null}}}')
    volume_is("Bound")
    responder.judge("salvage")
    responder.runbook("finish", "--yes")
    api.delete("namespace", name)
    api.delete("pv", name)
