"""A plan gets a node's own address, however the command line names the virtual one."""

import subprocess
from pathlib import Path

import pytest

from runbook.control_plane.facts import virtual_ips
from runbook.control_plane.facts.collectors import machine
from runbook.hosts import this_machine
from runbook.plan.file import load as planfile
from tests.support.driver import discovery

responder = discovery.responder
VIP = "10.0.1.100"
POD = """apiVersion: v1
kind: Pod
metadata: {name: kube-vip}
spec: {containers: [{name: kube-vip, image: kube-vip, env: [{name: address, value: ADDRESS}]}]}
"""


@pytest.fixture
def m1(responder, monkeypatch):
    monkeypatch.setattr(this_machine, "resolve", lambda name: {VIP} if name == "api.example" else set())
    responder.machines[0].surveyed = {virtual_ips.RESOLVE_SCRIPT.name: f"inside.example {VIP}\n"}
    return responder.machines[0]


def planned_host(responder, typed):
    responder.machines[0].alias = typed
    done = responder.init("--host", typed, "--snapshot", "etcd.db")
    return planfile.read(done.stdout.encode(), Path("plan.yaml"))[0].nodes[0].host


@pytest.mark.parametrize(
    ("typed", "held", "planned"),
    [
        (VIP, VIP, "10.0.1.10"),
        ("api.example", VIP, "10.0.1.10"),
        ("inside.example", VIP, "10.0.1.10"),
        (VIP, "inside.example", "10.0.1.10"),
        ("192.0.2.7", VIP, "192.0.2.7"),
    ],
)
def test_the_virtual_address_of_kube_vip_is_replaced_by_the_hosts_own(responder, m1, typed, held, planned):
    m1.files["kube-vip.yaml"] = POD.replace("ADDRESS", held)
    assert planned_host(responder, typed) == planned


def test_the_hosts_own_address_is_used_even_if_it_accepts_no_login_yet(responder, m1):
    m1.more = [f"keepalived {VIP}"]
    m1.words = {"address": "192.0.2.7"}
    assert planned_host(responder, VIP) == "192.0.2.7"


def test_the_virtual_address_stays_if_the_own_address_leads_to_another_machine(responder, m1):
    m1.more = [f"keepalived {VIP}"]
    m1.words = {"address": "10.0.1.11"}
    assert planned_host(responder, VIP) == VIP


def test_only_the_virtual_ips_of_keepalived_are_read(tmp_path):
    config = tmp_path / "keepalived.conf"
    config.write_text(
        "virtual_ipaddress {\n  10.0.1.100/24 dev eth0\n  ! 10.0.1.9\n}\nunicast_peer {\n  10.0.1.11\n}\n"
        "virtual_ipaddress_excluded { fd00::9 }\nauth_pass secret\n"
    )
    script = machine.READ_MACHINE_SCRIPT.replace("/etc/keepalived/keepalived.conf", str(config))
    lines = subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=False).stdout.splitlines()
    assert [line.split()[1] for line in lines if line.startswith("keepalived")] == [VIP, "fd00::9"]


def addresses_of(holder, script):
    lines = subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=True).stdout.splitlines()
    return [line.split()[1].rstrip(",") for line in lines if line.startswith(f"{holder} ")]


@pytest.mark.parametrize(
    "line", ["include conf.d/*.conf # all", 'includer "HERE/conf.d/a.conf"', "\tinclude */{a,b}.conf"]
)
def test_the_includes_of_keepalived_are_followed(tmp_path, line):
    (tmp_path / "conf.d").mkdir()
    (tmp_path / "main").write_text(line.replace("HERE", str(tmp_path)))
    (tmp_path / "conf.d/a.conf").write_text("virtual_ipaddress {\n  include list\n}\ninclude a.conf\ninclude gone\n")
    (tmp_path / "conf.d/list").write_text(f"{VIP}/24 dev eth0")
    script = machine.READ_MACHINE_SCRIPT.replace("/etc/keepalived/keepalived.conf", str(tmp_path / "main"))
    assert set(addresses_of("keepalived", script)) == {VIP}


@pytest.mark.parametrize(
    ("flags", "variables", "config"),
    [
        ("", f"bgp_peeraddress=192.0.2.1 address={VIP}", ""),
        (f"--vip {VIP}", "", ""),
        (
            "",
            "config_file=/config",
            f'bgp:\n  address: 192.0.2.1\npeer: {{address: 192.0.2.2}}\naddress: "{VIP}" # API\n',
        ),
        ("--config-file /config", "config_file=/other", f'{{"bgp": {{"address": "192.0.2.1"}}, "address": "{VIP}"}}'),
        ("--config-file=/config", "", f'{{\n  "vip": "{VIP}",\n  "port": 6443\n}}'),
    ],
)
def test_a_running_kube_vip_shows_its_address(tmp_path, flags, variables, config):
    (tmp_path / "7/root").mkdir(parents=True)
    (tmp_path / "7/root/config").write_text(config)
    for name, text in {"comm": "kube-vip\n", "cmdline": f"/kube-vip manager {flags} ", "environ": variables}.items():
        (tmp_path / "7" / name).write_text(text.replace(" ", "\0"))
    script = machine.READ_MACHINE_SCRIPT.replace("kube_vip_addresses /proc", f"kube_vip_addresses {tmp_path}")
    assert addresses_of("kube-vip", script) == [VIP]
