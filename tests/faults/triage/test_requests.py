"""Faults on the way of a request, while etcd has all its data."""

from tests.faults.triage.kit import Up

CONFIGS = "/etc/kubernetes"


def on(desk, host, line):
    return desk.lab.exec(host, ["sh", "-ec", line], check=True).stdout


def problems(found):
    return {one["id"]: one for one in found["problems"]}


def test_the_faults_of_a_client(up: Up) -> None:
    desk = up(nodes=1, workers=1)
    worker = f"--host=root@{desk.lab.host('w1').ip}"
    found = desk.triage(worker)
    assert found["recommended"] == "nothing"
    assert not {"requests", "writes", "nodes", "leases", "secrets", "etcd-metrics"} & {
        one["id"] for one in found["not_checked"]
    }
    assert "dry-run" not in desk.etcdctl("m1", "get", "--prefix", "--keys-only", "/registry")

    on(desk, "m1", f"mkdir /root/.kube; sed s/:6443/:8443/ {CONFIGS}/admin.conf > /root/.kube/config")
    on(desk, "m1", "echo https_proxy=http://me:hunter2@127.0.0.1:3128 >> /root/.profile")
    on(desk, "w1", f"sed -i s/:6443/:6553/ {CONFIGS}/kubelet.conf; systemctl restart kubelet")
    found = desk.triage(worker)
    faults = {id_ for id_, one in problems(found).items() if one["severity"] == "fault"}
    assert {"kubeconfig-stale", "proxy-in-the-way", "kubeconfig-server-unreachable", "workers-not-ready"} <= faults
    assert "hunter2" not in str(found)

    on(desk, "w1", f"sed -i s/:6553/:6443/ {CONFIGS}/kubelet.conf; systemctl restart kubelet")
    on(desk, "m1", f"rm /root/.profile; mv /root/.kube/config {CONFIGS}/admin.conf")
    found = desk.triage()
    assert (found["recommended"], problems(found)["endpoint-unreachable"]["severity"]) == ("nothing", "risk")

    on(desk, "m1", f"rm {CONFIGS}/admin.conf")
    found = desk.triage()
    assert [one["id"] for one in found["problems"] if one["severity"] == "fault"] == ["kubeconfig-missing"]


def test_a_filled_quota_and_a_wrong_port_for_etcd(up: Up) -> None:
    desk = up(nodes=1, small=True)
    for number in range(12):
        desk.put(f"/registry/example.com/reports/default/{number}", "x" * 100_000)
    on(desk, "m1", "systemctl stop kubelet; crictl pods -q | xargs -r crictl stopp")
    on(desk, "m1", f"sed -i s/--snapshot-count=10000/--quota-backend-bytes=1400000/ {CONFIGS}/manifests/etcd.yaml")
    on(desk, "m1", f"sed -i s/127.0.0.1:2379/{desk.lab.host('m1').ip}:2380/ {CONFIGS}/manifests/kube-apiserver.yaml")
    on(desk, "m1", "systemctl start kubelet; timeout 50 sh -c 'until curl -s 127.0.0.1:2381/health; do sleep 1; done'")
    found = problems(desk.triage())
    assert "/registry/example.com/reports (12 keys" in found["quota-nearly-full"]["evidence"]
    assert ":2380" in found["api-cannot-reach-etcd"]["evidence"]
