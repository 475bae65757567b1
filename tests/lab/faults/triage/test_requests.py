"""Faults on the way of a request, while etcd has all its data."""

from tests.lab.faults.triage.fixture_types import Up

CONFIGS = "/etc/kubernetes"


def on(responder, host, line):
    return responder.lab.exec(host, ["sh", "-ec", line], check=True).stdout


def problems(found):
    return {one["id"]: one for one in found["problems"]}


def test_triage_finds_the_faults_that_affect_only_clients(up: Up) -> None:
    responder = up(nodes=1, workers=1)
    worker = f"--host=root@{responder.lab.host('w1').ip}"
    found = responder.triage(worker)
    assert found["recommended"] == "nothing"
    assert not {"requests", "writes", "nodes", "leases", "secrets", "etcd-metrics"} & {
        one["id"] for one in found["not_checked"]
    }
    assert "dry-run" not in responder.etcdctl("m1", "get", "--prefix", "--keys-only", "/registry")

    on(responder, "m1", f"mkdir /root/.kube; sed s/:6443/:8443/ {CONFIGS}/admin.conf > /root/.kube/config")
    on(responder, "m1", "echo https_proxy=http://me:hunter2@127.0.0.1:3128 >> /root/.profile")
    on(responder, "w1", f"sed -i s/:6443/:6553/ {CONFIGS}/kubelet.conf; systemctl restart kubelet")
    found = responder.triage(worker)
    faults = {id_ for id_, one in problems(found).items() if one["severity"] == "fault"}
    assert {"kubeconfig-stale", "proxy-in-the-way", "kubeconfig-server-unreachable", "workers-not-ready"} <= faults
    assert "hunter2" not in str(found)

    on(responder, "w1", f"sed -i s/:6553/:6443/ {CONFIGS}/kubelet.conf; systemctl restart kubelet")
    on(responder, "m1", f"rm /root/.profile; mv /root/.kube/config {CONFIGS}/admin.conf")
    found = responder.triage()
    assert (found["recommended"], problems(found)["endpoint-unreachable"]["severity"]) == ("nothing", "risk")

    on(responder, "m1", f"rm {CONFIGS}/admin.conf")
    found = responder.triage()
    assert [one["id"] for one in found["problems"] if one["severity"] == "fault"] == ["kubeconfig-missing"]


def test_a_filled_quota_and_a_wrong_port_for_etcd(up: Up) -> None:
    responder = up(nodes=1, small=True)
    for number in range(12):
        responder.put(f"/registry/example.com/reports/default/{number}", "x" * 100_000)
    on(responder, "m1", "systemctl stop kubelet; crictl pods -q | xargs -r crictl stopp")
    on(responder, "m1", f"sed -i s/--snapshot-count=10000/--quota-backend-bytes=1400000/ {CONFIGS}/manifests/etcd.yaml")
    on(
        responder,
        "m1",
        f"sed -i s/127.0.0.1:2379/{responder.lab.host('m1').ip}:2380/ {CONFIGS}/manifests/kube-apiserver.yaml",
    )
    on(
        responder,
        "m1",
        "systemctl start kubelet; timeout 50 sh -c 'until curl -s 127.0.0.1:2381/health; do sleep 1; done'",
    )
    found = problems(responder.triage())
    assert "/registry/example.com/reports (12 keys" in found["quota-nearly-full"]["evidence"]
    assert ":2380" in found["api-cannot-reach-etcd"]["evidence"]
