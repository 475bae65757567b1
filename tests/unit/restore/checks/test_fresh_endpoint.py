"""The endpoint on new machines: its port, and the network interface of kube-vip."""

import json
from dataclasses import replace

import pytest

from runbook.control_plane.supervisors.kubeadm import control_plane
from runbook.plan.plan import FreshHosts
from runbook.plan.step import Result, Target
from runbook.plan.unknown_answer import mark_if_unrecognised
from runbook.restore.checks.fresh_hosts.endpoint import EndpointServed
from tests.support.healthy_cluster import PLAN, RUN_INPUTS
from tests.support.stored_bundles import bundle


def format_connection_attempt(*, exit_code: int, error: str = "") -> str:
    return f"{exit_code} x 1 {error}".rstrip()


OPEN = format_connection_attempt(exit_code=0)
REFUSED = format_connection_attempt(exit_code=1, error="bash: connect: Connection refused")
SILENT = format_connection_attempt(exit_code=124)


@pytest.mark.parametrize(
    ("endpoint", "pod", "knock", "severity"),
    [
        pytest.param("10.0.1.10:6443", "", REFUSED, "ok", id="the port of the API server on a new machine"),
        pytest.param("10.0.1.10:8443", "", REFUSED, "blocks", id="another port on a new machine"),
        pytest.param("api.internal:443", "", SILENT, "blocks", id="a name of a new machine with another port"),
        pytest.param("10.0.1.10:8443", "", OPEN, "ok", id="something listens already"),
        pytest.param("127.0.0.1:8443", "--bind=:8443", REFUSED, "ok", id="a static pod will listen"),
        pytest.param(
            "10.0.1.100:6443", "--vip=10.0.1.100", SILENT, "ok", id="a virtual IP with the port of the API server"
        ),
        pytest.param("10.0.1.100:8443", "--vip=10.0.1.100", SILENT, "blocks", id="a virtual IP with another port"),
        pytest.param("10.9.9.9:8443", "", REFUSED, "blocks", id="an outside address refuses"),
        pytest.param("10.9.9.9:443", "", SILENT, "warns", id="an outside address is silent"),
    ],
)
def test_the_endpoint_check_blocks_if_nothing_will_serve_the_port(endpoint, pod, knock, severity) -> None:
    spec = {"containers": [{"name": "lb", "image": "lb", "args": [pod]}]}
    manifest = json.dumps({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "lb"}, "spec": spec})
    files = bundle({"manifests/lb.yaml": manifest.encode()} if pod else {})
    fresh = FreshHosts(endpoint, "10.0.0.1:6443", control_plane.parse_control_plane(files).files)
    plan = replace(PLAN, snapshot=replace(PLAN.snapshot, bundle=files), fresh_hosts=fresh)
    resolved = "api.internal 10.0.1.11" if endpoint.startswith("api") else ""
    answers = {"m1": (Result(0, resolved), Result(0, knock), Result(0))}
    reported_findings = EndpointServed().judge(plan, RUN_INPUTS, answers)
    assert [finding.severity for finding in reported_findings] == [severity]


def build_plan_with_kube_vip(**fields):
    container = {"name": "kube-vip", "image": "kube-vip", "args": ["--address=10.0.1.100"], **fields}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "vip"}, "spec": {"containers": [container]}}
    files = bundle({"manifests/vip.yaml": json.dumps(pod).encode()})
    fresh = FreshHosts("10.0.1.100:6443", "10.0.1.100:6443", control_plane.parse_control_plane(files).files)
    return replace(PLAN, snapshot=replace(PLAN.snapshot, bundle=files), fresh_hosts=fresh)


def answer_as_host(knock: str, *, has_interface: bool) -> tuple[Result, ...]:
    return Result(0), Result(0, knock), Result(0, "" if has_interface else "/sys/class/net/ens192")


ENS192 = [{"name": "vip_interface", "value": "ens192"}]


@pytest.mark.parametrize(
    ("fields", "interfaces"),
    [
        pytest.param({"env": ENS192}, ["ens192"], id="a variable"),
        pytest.param({"args": ["--interface", "eth1", "--serviceInterface=eth2"]}, ["eth1", "eth2"], id="flags"),
        pytest.param({"env": ENS192, "args": ["--interface=eth1"]}, ["ens192"], id="the variable overrides the flag"),
        pytest.param({"env": [{"name": "vip_interface", "value": ""}]}, [], id="kube-vip chooses the interface"),
    ],
)
def test_the_hosts_are_asked_for_the_interfaces_of_kube_vip(fields, interfaces) -> None:
    plan = build_plan_with_kube_vip(**fields)
    *_, question = EndpointServed().host_commands(Target(plan, RUN_INPUTS, plan.nodes[0]))
    paths = [word for word in question.unmasked_argv() if word.startswith("/sys/class/net/")]
    assert paths == [f"/sys/class/net/{name}" for name in interfaces]


@pytest.mark.parametrize(
    ("knock", "with_interface", "severities"),
    [
        pytest.param(SILENT, ("m1", "m2"), {"": "ok"}, id="all hosts have it"),
        pytest.param(SILENT, ("m1",), {"m2": "warns", "": "ok"}, id="one host has it"),
        pytest.param(SILENT, (), {"m1": "blocks", "m2": "blocks"}, id="no host has it"),
        pytest.param(OPEN, (), {"m1": "warns", "m2": "warns", "": "ok"}, id="something else serves the endpoint"),
    ],
)
def test_a_missing_interface_blocks_if_nothing_else_serves_the_endpoint(knock, with_interface, severities) -> None:
    answers = {name: answer_as_host(knock, has_interface=name in with_interface) for name in ("m1", "m2")}
    found = EndpointServed().judge(build_plan_with_kube_vip(env=ENS192), RUN_INPUTS, answers)
    assert {finding.host: finding.severity for finding in found} == severities


def test_a_failed_search_for_interfaces_is_no_answer() -> None:
    plan = build_plan_with_kube_vip(env=ENS192)
    *_, question = EndpointServed().host_commands(Target(plan, RUN_INPUTS, plan.nodes[0]))
    assert mark_if_unrecognised(question, Result(1)).is_unrecognised


def test_the_advice_for_a_missing_interface_ends_with_a_restart_of_the_kubelet() -> None:
    answers = {"m1": answer_as_host(SILENT, has_interface=False)}
    (finding,) = EndpointServed().judge(build_plan_with_kube_vip(env=ENS192), RUN_INPUTS, answers)
    assert finding.do.endswith("restart the kubelet")
