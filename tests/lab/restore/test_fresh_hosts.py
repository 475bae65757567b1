"""Restores on hosts that have lost everything. The bundle is from one host, so two get other addresses than it has."""

import base64
import json
import re
import shlex
from pathlib import Path

import pytest
import yaml

from runbook.backup import metrics
from tests.lab.repair_runs import LEFT, MANIFESTS
from tests.support.admission_webhooks import FAILURE, SUSPEND, webhook
from tests.support.driver.lab import LabDriver
from tests.support.journal_commands import begins
from tests.support.kubeadm_host import pod

pytestmark = pytest.mark.lab
POLICY = "/etc/kubernetes/pki/audit.yaml"
FIFTH = f"{MANIFESTS}/fifth.yaml"
FILES = "find /etc/kubernetes /var/lib/etcd ! -type d | sort; crictl ps -q"


def run_on_all(responder: LabDriver, script: str) -> list[str]:
    return [responder.lab.exec(host.name, ["sh", "-c", script], check=True).stdout for host in responder.lab.nodes]


@pytest.fixture
def responder(fresh_lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> LabDriver:
    """The hosts are empty, and the store has a snapshot with a bundle."""
    made = LabDriver(fresh_lab(), tmp_path)
    made.store.mkdir(mode=0o700)
    made.write_backup(bundle=True, metrics=str(tmp_path))
    run_on_all(made, f"echo 'kind: Policy' > {POLICY}")
    made.lab.exec("m2", ["sh", "-c", f'printf %s "$0" > {FIFTH}', pod("fifth", command=["sleep", "1000"])], check=True)
    made.save()
    monkeypatch.setenv("RUNBOOK_AGE_IDENTITY", str(made.identity))
    return made


def init(responder: LabDriver, code: int = 0, count: int = 3) -> dict:
    lab = responder.lab
    hosts = [word for host in lab.nodes[:count] for word in ("--host", f"root@{host.ip}")]
    login = ("--identity-file", lab.identity, "--known-hosts-file", lab.known_hosts)
    options = ("--snapshot", f"file://{responder.store}?latest", "-o", responder.plan, "--force", "--output=json")
    return json.loads(responder.runbook("init", "--fresh-hosts", *hosts, *login, *options, code=code).stdout)


def assert_incomplete_bundle_is_reported(responder: LabDriver) -> None:
    """Save a bundle that lacks a key. The restore then takes the missing key from the earlier bundle."""
    run_on_all(responder, "rm /etc/kubernetes/pki/front-proxy-ca.key")
    assert json.loads(responder.save(code=3).stdout)["reference"] == "bundle-not-stored"
    assert metrics.read(metrics.file(responder.home, "test"))["last_run_success"] == 0
    stored = sorted(responder.listed()["snapshots"], key=lambda one: one["at"])
    assert [one["good"] for one in stored] == [True, True]
    assert [one["bundle"]["complete"] for one in stored] == [True, False]


@pytest.mark.every_series
@pytest.mark.gate("labs", group="other-clusters")
def test_empty_hosts_are_built_from_a_bundle_and_emptied_again(responder: LabDriver) -> None:
    key = run_on_all(responder, "cat /etc/kubernetes/pki/ca.key")[0]
    assert init(responder, 3)["reference"] == "host-not-fresh"
    binding = "/registry/clusterrolebindings/kubeadm:apiserver-kubelet-client"  # which a later kubeadm relies on
    assert not responder.get("m1", binding)
    assert_incomplete_bundle_is_reported(responder)
    run_on_all(responder, f"kubeadm reset --force; echo other > {POLICY}")
    empty = run_on_all(responder, FILES)
    assert init(responder)["plan"]["spec"]["restore"]["freshHosts"]["removeNodes"] == ["m1", "m2", "m3"]
    assert "audit.yaml" in responder.runbook("preview", responder.plan).stdout
    responder.kill_at(
        ("run", responder.plan, "--yes", "--verbose", "--log-file", responder.home / "log"), begins("WriteFiles")
    )
    responder.runbook("resume")
    responder.lab.wait_healthy(60)
    assert run_on_all(responder, f"cat /etc/kubernetes/pki/ca.key {POLICY}") == [f"{key}kind: Policy\n"] * 3
    assert run_on_all(responder, f"ls {FIFTH}") == [f"{FIFTH}\n"] * 3
    assert "system:kubelet-api-admin" in responder.get("m1", binding)
    own = run_on_all(responder, f"grep -e --advertise-address {MANIFESTS}/kube-apiserver.yaml")
    assert [line.strip().rpartition("=")[2] for line in own] == [host.ip for host in responder.lab.nodes]
    parts = (key.splitlines()[1], base64.b64encode(key.encode()).decode()[48:100])
    here = b"".join(file.read_bytes() for file in responder.home.rglob("*") if file.is_file()).decode(errors="replace")
    there = "".join(run_on_all(responder, "find /var/lib/etcd-runbook -type f -size -200k -exec cat {} +"))
    assert not [part for part in parts if part in here or part in there]

    responder.runbook("rollback", code=2)
    responder.runbook("rollback", "--discard-writes")
    responder.runbook("finish", "--yes")
    assert all("kept-by-finish" in files for files in run_on_all(responder, FILES)), "clients could write to that data"
    responder.runbook("finish", responder.plan, "--discard-kept", "--yes")
    assert run_on_all(responder, FILES) == empty
    assert run_on_all(responder, f"cat {POLICY}") == ["other\n"] * 3
    assert run_on_all(responder, LEFT) == ["/var/lib/etcd-runbook\n"] * 3
    assert run_on_all(responder, "ls -A /var/lib/etcd-runbook") == ["forks\n"] * 3


def test_triage_leads_to_new_machines_with_the_teams_steps_and_key(responder: LabDriver, monkeypatch) -> None:
    monkeypatch.delenv("RUNBOOK_AGE_IDENTITY")
    team = yaml.safe_load(responder.backup.read_text()) | {"kind": "EtcdRestore"}
    team["spec"] = {
        **{key: team["spec"][key] for key in ("nodes", "ssh")},
        "snapshot": {"from": f"file://{responder.store}?latest", "identityFile": str(responder.identity)},
        "steps": [{"name": "tell", "at": "after-verify", "run": "touch told"}],
    }
    file = responder.home / "git/team.yaml"
    file.parent.mkdir()
    file.write_text(yaml.safe_dump(team))
    run_on_all(responder, "kubeadm reset --force")
    report = json.loads(responder.runbook("triage", file, "--output=json").stdout)
    responder.runbook(*shlex.split(report["ways"][0]["steps"][0]["command"])[1:], cwd=responder.home)
    responder.runbook("run", responder.home / "new-machines.yaml", "--yes")
    assert file.with_name("told").exists()


def test_a_plan_that_does_not_match_the_bundle_or_the_hosts_changes_nothing(responder: LabDriver) -> None:
    run_on_all(responder, "kubeadm reset --force")
    plan = init(responder)["plan"]
    plan["spec"]["restore"]["freshHosts"]["files"].remove(POLICY)
    plan["spec"]["restore"]["freshHosts"]["removeNodes"][2] = "m33"
    responder.plan.write_text(yaml.safe_dump(plan))
    responder.lab.exec("m2", ["mkdir", "/var/lib/etcd/member"], check=True)
    before = run_on_all(responder, FILES)
    found = json.loads(responder.runbook("preview", "--check", responder.plan, "--output=json", code=3).stdout)[
        "findings"
    ]
    (odd,) = (one["saw"] for one in found if (one["check"], one["severity"]) == ("BundleFits", "warns"))
    assert odd == "the snapshot has no Node m33; the run does not delete these Nodes of lost control planes: m3"
    responder.runbook("run", responder.plan, "--yes", code=3)
    responder.blocker("BundleFits", POLICY)
    responder.blocker("NewMachines", "/var/lib/etcd/member")
    assert run_on_all(responder, FILES) == before


def test_new_machines_do_not_take_the_addresses_of_a_cluster_whose_last_member_runs(responder: LabDriver) -> None:
    for name in ("m1", "m2"):
        responder.lab.exec(name, ["kubeadm", "reset", "--force"], check=True)
    responder.lab.exec("m3", ["rm", f"{MANIFESTS}/kube-apiserver.yaml"], check=True)
    plan = init(responder, count=2)["plan"]
    plan["spec"]["restore"]["freshHosts"]["endpoint"] = "10.0.1.10:8443"
    responder.plan.write_text(yaml.safe_dump(plan))
    responder.runbook("run", responder.plan, "--yes", code=3)
    responder.blocker("Peers", "10.0.1.12")
    responder.blocker("EndpointServed", "8443")


KUBE_VIP = """
[ -e "/sys/class/net/$vip_interface" ] || { echo "Error: $vip_interface is not valid interface"; exit 1; }
ip address add "$address/32" dev "$vip_interface"
exec sleep 1000
"""
USE_THE_VIRTUAL_IP = """
sed -i -e 's|server: https://.*|server: https://10.0.1.100:6443|' -e 's|IP:10.96.0.1|&,IP:10.0.1.100|' \
  /usr/local/bin/kubeadm
"""
"""The lab's kubeadm ignores controlPlaneEndpoint. The real one writes it into the kubeconfigs and the certificate."""


def test_a_missing_interface_of_kube_vip_blocks_and_the_halt_shows_its_log(responder: LabDriver) -> None:
    manifest = f"{MANIFESTS}/kube-vip.yaml"
    variables = [{"name": "vip_interface", "value": "ens192"}, {"name": "address", "value": "10.0.1.100"}]
    kube_vip = pod("kube-vip", command=["sh", "-c", KUBE_VIP], env=variables)
    run_on_all(responder, f"printf %s {shlex.quote(kube_vip)} > {manifest}; rm -f {FIFTH}")
    responder.save()
    run_on_all(responder, "kubeadm reset --force")
    run_on_all(responder, USE_THE_VIRTUAL_IP)
    plan = init(responder, count=1)["plan"]
    plan["spec"]["restore"]["freshHosts"]["endpoint"] = "10.0.1.100:6443"
    plan["spec"]["timeouts"] = {"apiServer": "30s"}
    responder.plan.write_text(yaml.safe_dump(plan))
    responder.runbook("run", responder.plan, "--yes", code=3)
    assert manifest in responder.blocker("EndpointServed", "ens192")["do"]

    said = responder.runbook("run", responder.plan, "--yes", "--ignore-check", "endpoint-served", code=4).stderr
    assert "ens192 is not valid interface" in " ".join(said.split())
    assert "restart the kubelet" in " ".join(said.split())
    responder.lab.exec("m1", ["sh", "-c", f"sed -i s/ens192/eth0/ {manifest} && systemctl restart kubelet"], check=True)
    responder.runbook("resume")


def test_a_webhook_without_a_pod_is_named_first_and_in_the_halt(responder: LabDriver) -> None:
    """The lab's API server calls no webhook, so kubectl gives the real one's answer."""
    for key, body in webhook("nodes").items():
        responder.put(f"/registry/{key}", json.dumps(body))
    responder.save()
    run_on_all(responder, "kubeadm reset --force")
    refusing = f"""#!/bin/sh\ncase $* in *'delete node'*) echo '{FAILURE}' >&2; exit 1 ;; esac\nexec "$0.real" "$@"\n"""
    wrap = 'k=$(command -v kubectl); mv "$k" "$k.real" && cat > "$k" && chmod 755 "$k"'
    responder.lab.exec("m1", ["sh", "-c", wrap], refusing, check=True)
    init(responder)
    said = responder.runbook("run", responder.plan, "--yes", code=4).stderr
    print(said)
    assert said.index(SUSPEND) < said.index("failed calling webhook") < said.rindex(SUSPEND)
    assert responder.status()["next"][0] == SUSPEND
    responder.lab.exec("m1", ["sh", "-c", 'k=$(command -v kubectl); mv "$k.real" "$k"'], check=True)
    responder.runbook("resume")


def test_data_above_the_quota_is_refused_and_the_halt_of_an_ignored_check_names_nospace(
    responder: LabDriver,
) -> None:
    run_on_all(responder, "kubeadm reset --force")
    plan = init(responder)["plan"]
    plan["spec"]["restore"]["freshHosts"]["quotaBackendBytes"] = 10000
    responder.plan.write_text(yaml.safe_dump(plan))
    empty = run_on_all(responder, FILES)
    responder.runbook("run", responder.plan, "--yes", code=3)
    assert "quotaBackendBytes" in responder.blocker("Quota", "reject every write")["do"]
    assert run_on_all(responder, FILES) == empty

    said = responder.runbook("run", responder.plan, "--yes", "--ignore-check", "quota", code=4).stderr
    disarm, accept = re.findall(r"NOSPACE.*?`([^`]*alarm disarm)`.*?`(--accept[^`]*)`", " ".join(said.split()))[0]
    raise_quota = "sed 's/quota-backend-bytes=10000/quota-backend-bytes=100000000/' etcd.yaml > .new; mv .new etcd.yaml"
    run_on_all(responder, f"cd {MANIFESTS}; {raise_quota}")
    run_on_all(responder, "until pgrep -f 'quota-backend-bytes=10000000[0]'; do sleep 0.5; done")
    responder.lab.exec("m1", ["sh", "-c", disarm], check=True)
    responder.runbook("resume", *accept.split())
    responder.put("/probe", "written")
    assert responder.get("m2", "/probe").strip().endswith("written")


def test_a_resolv_conf_that_the_machines_lack_is_refused_until_they_have_their_own(responder: LabDriver) -> None:
    missing = "/run/systemd/resolve/resolv.conf"
    configuration = f"apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\nresolvConf: {missing}\n"
    metadata = {"name": "kubelet-config", "namespace": "kube-system"}
    config_map = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"kubelet": configuration}}
    responder.put("/registry/configmaps/kube-system/kubelet-config", json.dumps(config_map))
    responder.save()
    run_on_all(responder, "kubeadm reset --force")
    init(responder)
    responder.runbook("run", responder.plan, "--yes", code=3)
    assert responder.blocker("MachinePrograms", missing)["ignorable"]
    run_on_all(
        responder,
        "echo KUBELET_EXTRA_ARGS=--resolv-conf=/etc/resolv.conf > /etc/default/kubelet",
    )
    responder.runbook("preview", "--check", responder.plan)
