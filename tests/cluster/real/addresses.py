"""Control planes boot with other addresses. After triage's plan, kubeadm's own upgrade and join must work."""

import datetime
import json
import re
import secrets
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from runbook.lab import Lab
from runbook.lab.layout import Host
from tests.cluster.real import cluster, customs, encryption, members
from tests.cluster.real.disks import pod_subnet
from tests.cluster.real.judge import eventually, servers_not_ready
from tests.cluster.real.lab import NAME, Part, down
from tests.cluster.real.repairs import assert_whole, loop, put_old_data_back
from tests.cluster.real.writer import Writer
from tests.lab.addresses import move
from tests.support.driver.real import RealDriver

pytestmark = pytest.mark.real
SETTINGS = "ClusterConfiguration"
NODE_IP = "sed -i 's/ARGS=\"/&--node-ip={} /' /var/lib/kubelet/kubeadm-flags.env"


@pytest.fixture
def last_use() -> Iterator[None]:
    """The load balancer knows only the first addresses. A host that is off makes the next scenario build a cluster."""
    yield
    Lab(NAME).crash(Lab(NAME).hosts[-1].name)


def typed(lab: Lab, host: Host, line: str) -> str:
    done = lab.exec(host.name, ["sh", "-ec", line], timeout=cluster.LONGEST)
    print(f"{host.name}$ {line}\n{done.stdout}{done.stderr}")
    assert done.returncode == 0
    return done.stdout


def customise(responder: RealDriver) -> None:
    """Encrypt the Secrets, and tell kubeadm: its upgrade and its join drop a flag that only the manifests have."""
    customs.customise(responder.lab)
    config = yaml.safe_load(
        responder.api.get("/api/v1/namespaces/kube-system/configmaps/kubeadm-config")["data"][SETTINGS]
    )
    flag, as_map = "encryption-provider-config", config["apiVersion"].endswith("v1beta3")
    config["apiServer"] = {
        "extraArgs": {flag: encryption.FILE} if as_map else [{"name": flag, "value": encryption.FILE}],
        "extraVolumes": [{"name": "encryption", "hostPath": encryption.FOLDER, "mountPath": encryption.FOLDER}],
    }
    patch = json.dumps({"data": {SETTINGS: yaml.safe_dump(config)}})
    responder.api.kubectl("patch", "-n", "kube-system", "configmap/kubeadm-config", "-p", patch)


def boot_with(**addresses: str) -> None:
    lab = Lab(NAME)
    move(lab, **addresses)
    for host in map(lab.host, addresses):
        lab.exec("operator", ["ip", "route", "replace", pod_subnet(host, lab.hosts), "via", host.ip], check=True)


def readdress(responder: RealDriver, kind: str, **more: str) -> None:
    options = ("--tools", responder.tools(), "-o", responder.home / "plans", "--output=json")
    report = json.loads(responder.runbook("triage", *responder.hosts(), *options).stdout)
    assert report["recommended"] == "investigate"
    (file,) = (Path(way["plan"]) for way in report["ways"] if way["id"] == "readdress")
    plan = yaml.safe_load(file.read_text())
    assert plan["kind"] == kind
    plan["spec"] |= more
    file.write_text(yaml.safe_dump(plan))
    responder.runbook("run", file, "--yes")
    responder.over = datetime.datetime.now(datetime.UTC)
    cluster.operator_files(responder.lab)


def assert_moved(responder: RealDriver, writer: Writer) -> None:
    lab = responder.lab
    assert_whole(responder, writer)
    customs.assert_customised(lab)
    listed = members.ask(lab, lab.nodes[0], "cluster/member/list", {})["members"]
    assert {one["name"]: one["peerURLs"] for one in listed} == {h.name: [f"https://{h.ip}:2380"] for h in lab.nodes}
    for host in lab.nodes:
        assert responder.api.kubectl("logs", "-n", "kube-system", f"etcd-{host.name}", "--tail=1")
    service = responder.api.get("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes")
    assert {one["addresses"][0] for one in service["endpoints"]} == {host.ip for host in lab.nodes}
    assert loop(responder) == []


def assert_upgrades(lab: Lab, host: Host) -> None:
    """Kubeadm writes the manifests anew, from its ConfigMap and from the annotations of the mirror pods."""
    # The cluster has no CoreDNS, and its pause program never ends, as the Job of kubeadm's health check would need.
    ignored = ",".join([*cluster.IGNORED, "CreateJob", "CoreDNSUnsupportedPlugins", "CoreDNSMigration"])
    options = f"--force --ignore-preflight-errors={ignored} --skip-phases=addon/coredns"
    typed(lab, host, f"kubeadm upgrade apply {lab.spec['kubernetes']} {options}")
    written = typed(lab, host, "grep -h advertise /etc/kubernetes/manifests/*")
    assert set(re.findall(r"10\.0\.1\.\d+", written)) == {host.ip}
    eventually("the API servers are ready", lambda: servers_not_ready(lab), 120)


def assert_joins(lab: Lab, through: Host, host: Host) -> None:
    """A control plane joins, at the endpoint that kubeadm itself prints."""
    keys = lab.exec(through.name, ["cat", encryption.FILE], check=True).stdout
    lab.exec(host.name, ["sh", "-ec", f"mkdir -p {encryption.FOLDER}; cat > {encryption.FILE}"], keys, check=True)
    key = secrets.token_hex(32)
    given = {"kind": "InitConfiguration", "certificateKey": key, "nodeRegistration": cluster.registration(through)}
    version = {"kind": "ClusterConfiguration", "kubernetesVersion": lab.spec["kubernetes"]}
    admin = "--kubeconfig=/etc/kubernetes/admin.conf"
    given["localAPIEndpoint"] = {"advertiseAddress": through.ip}
    cluster.kubeadm(lab, through, "init phase upload-certs", [given, version], "--upload-certs", admin)
    _, _, endpoint, _, token, *_ = typed(lab, through, "kubeadm token create --print-join-command").split()
    config = cluster.join_config(host, token, key)
    config[0]["discovery"]["bootstrapToken"]["apiServerEndpoint"] = endpoint
    cluster.kubeadm(lab, host, "join", config)
    eventually("the API servers are ready", lambda: servers_not_ready(lab), 120)
    voters = members.ask(lab, host, "cluster/member/list", {})["members"]
    assert sorted(one["name"] for one in voters if not one.get("isLearner")) == [node.name for node in lab.nodes]


@pytest.mark.usefixtures("last_use")
def test_lone_address(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The only control plane is the endpoint itself, and its kubelet has --node-ip. It has a worker."""
    spec = Lab(NAME).spec
    down()
    monkeypatch.setattr(cluster, "ENDPOINT", "10.0.1.10:6443")
    versions = {"kubernetes": spec["kubernetes"].removeprefix("v"), "etcd": spec["etcd"].rpartition(".")[0]}
    lab, whole = cluster.up(nodes=1, workers=1, spares=1, **versions), Lab(NAME)
    responder = RealDriver(lab, tmp_path)
    responder.furnish()
    customise(responder)
    typed(lab, lab.nodes[0], NODE_IP.format(lab.nodes[0].ip))
    with Writer(lab, lab.nodes[0]) as writer:
        writer.wait_for(20)
        responder.seen = responder.revision_shown()
        boot_with(m1="10.0.1.20")
    responder = replace(responder, lab=Part(whole, whole.nodes[:1]))
    writer.lab = responder.lab
    readdress(responder, "EtcdRepair")
    assert_moved(responder, writer)
    assert_upgrades(responder.lab, whole.nodes[0])
    assert_joins(whole, *whole.nodes)


@pytest.mark.usefixtures("last_use")
def test_one_address(responder: RealDriver) -> None:
    """One of three moves, while a client writes."""
    lab = responder.lab
    customise(responder)
    responder.seen = responder.revision_shown()
    with Writer(lab, lab.nodes[0]) as writer:
        boot_with(m3="10.0.1.22")
        writer.wait_for(20)
        readdress(responder, "EtcdRepair")
    assert_moved(responder, writer)
    assert_upgrades(lab, lab.nodes[2])
    members.reset(lab, lab.nodes[1])
    responder.api.delete("node", lab.nodes[1].name)
    assert_joins(lab, lab.nodes[2], lab.nodes[1])


@pytest.mark.usefixtures("last_use")
def test_all_addresses(responder: RealDriver) -> None:
    """All three move, and the cluster gets another endpoint."""
    lab = responder.lab
    customise(responder)
    with Writer(lab) as writer:
        writer.wait_for(20)
        responder.seen = responder.revision_shown()
        boot_with(m1="10.0.1.20", m2="10.0.1.21", m3="10.0.1.22")
    readdress(responder, "EtcdRestore", endpoint="10.0.1.20:6443")
    assert_moved(responder, writer)
    assert_upgrades(lab, lab.nodes[0])
    members.reset(lab, lab.nodes[1])
    responder.api.delete("node", lab.nodes[1].name)
    assert_joins(lab, lab.nodes[0], lab.nodes[1])


@pytest.mark.nodes(1)
@pytest.mark.usefixtures("last_use")
def test_moved_with_old_data(responder: RealDriver) -> None:
    """The only control plane boots with a new address, and with data that went back in time."""
    writer = put_old_data_back(responder)
    boot_with(m1="10.0.1.20")
    readdress(responder, "EtcdRestore", endpoint="10.0.1.20:6443")
    assert_whole(responder, writer)


@pytest.mark.nodes(1)
def test_reissued(responder: RealDriver) -> None:
    """The only control plane has lost all its pairs, and etcd has ended since."""
    lab = responder.lab
    with Writer(lab) as writer:
        writer.wait_for(20)
    responder.seen = responder.revision_shown()
    members.kill(lab, lab.nodes[0], "cd /etc/kubernetes/pki; rm apiserver* front-proxy-client.* etcd/[psh]*")
    report = json.loads(
        responder.runbook("triage", *responder.hosts(), "-o", responder.home / "plans", "--output=json").stdout
    )
    (plan,) = (way["plan"] for way in report["ways"] if way["id"] == "reissue-certificates")
    responder.runbook("run", plan, "--yes")
    responder.over = datetime.datetime.now(datetime.UTC)
    assert_whole(responder, writer)
    assert "MISSING" not in typed(lab, lab.nodes[0], "kubeadm certs check-expiration")
