"""In the demo's shell, a plan reaches nothing but the demo."""

import re

import pytest

from runbook.base.errors import Refused
from runbook.hosts.address import Address
from runbook.hosts.connecting import enter_lab
from runbook.hosts.demo_guard import DEMO_VARIABLE, DemoHosts
from runbook.hosts.login_errors import Unreachable
from runbook.hosts.route import find_route
from runbook.lab.demo.hosts import SERVICE_PORTS, SSH_PORT, PlainHost
from runbook.lab.demo.story import plan_text
from runbook.plan.file.load import read

DEMO = DemoHosts("/var/tmp/runbook-demo-0", ["127.64.0.10"], 20001)


@pytest.fixture(autouse=True)
def in_the_shell(monkeypatch):
    monkeypatch.setenv(DEMO_VARIABLE, DEMO.environment()[DEMO_VARIABLE])


def plan(tmp_path, pattern="^", replacement=""):
    ports = {SSH_PORT: DEMO.port} | {port: port for port in SERVICE_PORTS}
    text = plan_text([PlainHost("m1", DEMO.addresses[0], tmp_path / DEMO.directory / "m1", ports)])
    return read(re.sub(pattern, replacement, text).encode(), tmp_path / "plan.yaml")[0]


def test_the_demos_own_plan_passes(tmp_path):
    enter_lab(plan(tmp_path))


@pytest.mark.parametrize(
    ("pattern", "replacement"),
    [
        ("host: 127.64.0.10", "host: 127.64.0.11"),
        ("port: 20001", "port: 20002"),
        ("transport: fabric", "jump: 127.64.0.10"),
        ("      apiServer:", "      ssh: {transport: local}\n      apiServer:"),
        (r" +paths: .*\n", ""),
        (r"workspace: [^,]*, ", ""),
        ("dataDir: /var/tmp/runbook-demo-0", "dataDir: /var/tmp/runbook-demo-01"),
        ("  nodes:", "  workers: [127.64.0.20]\n  nodes:"),
    ],
)
def test_a_plan_that_reaches_further_is_refused(pattern, replacement, tmp_path):
    with pytest.raises(Refused) as refusal:
        enter_lab(plan(tmp_path, pattern, replacement))
    assert refusal.value.reference == "outside-the-demo"


def test_a_link_does_not_lead_out(tmp_path):
    (tmp_path / "out").symlink_to("/var/lib")
    practice = DemoHosts(str(tmp_path.resolve()), [], 0)
    assert practice.has_path(f"{tmp_path}/etcd")
    assert not practice.has_path(f"{tmp_path}/out/etcd")


def test_no_route_leads_to_another_host():
    with pytest.raises(Unreachable):
        find_route(Address("m1", "127.64.0.11", port=DEMO.port))
