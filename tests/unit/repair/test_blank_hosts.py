"""The check of a newcomer that has none of kubeadm's files."""

import pytest

from runbook.control_plane.supervisors.kubeadm import capture, kernel
from runbook.lab.manifests import KUBERNETES
from runbook.plan.bundle import Bundle
from runbook.plan.finding import ADVICE_FOR_LATER, Finding, Severity
from runbook.plan.step import Result, RunInputs, Target
from runbook.repair.checks.newcomers import NEWCOMER_ANSWERS, BlankHosts
from tests.support.check_facts import OWN, survey_answers
from tests.support.kubeadm_host import API, FLAGS, MANIFESTS, KubeadmHost, pod
from tests.support.repair_plans import plan

ADDING = plan("add: m3")
VIP = {f"{MANIFESTS}/kube-vip.yaml": pod("kube-vip")}


@pytest.fixture
def hosts(tmp_path):
    """The cluster has Kubernetes 1.31, and m1 is the donor."""
    made = {f"m{number}": KubeadmHost(tmp_path, number, blank=number == 3) for number in (1, 2, 3)}
    made["m1"].put({API: made["m1"].at(API).read_text().replace(KUBERNETES, "v1.31.4")})
    return made


def first_answer(host) -> Result:
    return host.ask(BlankHosts().host_commands(Target(ADDING, RunInputs(), ADDING.node(host.name)))[0])


def judged(hosts, kubeadm: str = "v1.31.4", kubelet: Result | None = None, signs: str = "") -> list[Finding]:
    answers = {name: (first_answer(host),) for name, host in hosts.items()}
    answers["m3"] += (Result(0), Result(0, kubeadm), Result(0, "LoadState=loaded"), Result(1), kubelet or Result(0))
    answers["m3"] += (Result(0, signs),)
    return list(
        BlankHosts().judge(ADDING, RunInputs(run="r"), survey_answers(ADDING, answers, OWN, *[NEWCOMER_ANSWERS] * 6))
    )


def test_the_check_does_not_read_the_keys_of_the_cas(hosts) -> None:
    bundle = capture.parse(ADDING.nodes[0], first_answer(hosts["m1"])).bundle
    assert bundle.has_file("/etc/kubernetes/pki/ca.key")
    assert not [file for file in bundle.files if "PRIVATE" in file.text]


@pytest.mark.slow
def test_the_newcomer_gets_the_donors_other_pod_and_a_node_ip_of_its_own(hosts) -> None:
    hosts["m1"].put(VIP | {FLAGS: 'A="--node-ip=10.0.1.10 --pod-infra-container-image=pause"'})
    (finding,) = judged(hosts)
    assert "kube-vip.yaml" in finding.saw
    assert "--node-ip=10.0.1.12" in finding.saw


@pytest.mark.slow
@pytest.mark.parametrize(
    ("host", "files", "word"),
    [
        ("m2", VIP, "kube-vip.yaml"),
        ("m2", {FLAGS: 'A="--node-ip=10.0.1.11"'}, "--node-ip"),
        ("m1", {"/etc/default/kubelet": "A=--node-ip 192.168.0.1"}, "--node-ip"),
        ("m1", {FLAGS: 'A="--cloud-provider=external"'}, "--cloud-provider"),
        ("m1", {f"{MANIFESTS}/bgp.yaml": pod("bgp", args=["--node=m1"])}, "bgp.yaml"),
    ],
)
def test_a_setting_that_the_new_member_does_not_get_warns_unless_its_host_has_the_setting(
    hosts, host, files, word
) -> None:
    hosts[host].put(files)
    _, finding = judged(hosts)
    assert (finding.severity, finding.data, word in finding.saw) == (Severity.WARNS, ADVICE_FOR_LATER, True)
    hosts["m3"].put(files)
    assert len(judged(hosts)) == 1


def test_a_file_that_the_donor_lacks_blocks(hosts) -> None:
    hosts["m1"].api_server(["--audit-policy-file", "/in/policy"], {"/in": "/srv/audit"})
    (finding,) = judged(hosts)
    assert (finding.severity, "/srv/audit/policy" in finding.saw) == (Severity.BLOCKS, True)


@pytest.mark.slow
@pytest.mark.parametrize(("kubeadm", "kubelet"), [("v1.31.0", "v1.31.9"), ("v1.32.1", "v1.28.15"), ("devel", "devel")])
def test_versions_within_the_skew_policy_only_get_the_warning_about_the_keys(hosts, kubeadm: str, kubelet: str) -> None:
    (finding,) = judged(hosts, kubeadm, Result(0, f"Kubernetes {kubelet}"))
    assert finding.severity is Severity.WARNS


@pytest.mark.slow
def test_a_kubelet_that_is_not_on_the_path_is_not_judged(hosts) -> None:
    (finding,) = judged(hosts, "v1.31.4", Result(127, "", "kubelet: not found"))
    assert finding.severity is Severity.WARNS


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kubeadm", "kubelet", "words"),
    [
        ("v1.30.14", "v1.31.4", "kubeadm is 1.30"),
        ("v1.33.0", "v1.31.4", "kubeadm is 1.33"),
        ("v1.31.4", "v1.32.0", "kubelet is 1.32"),
        ("v1.31.4", "v1.27.16", "kubelet is 1.27"),
    ],
)
def test_a_version_outside_the_skew_policy_blocks(hosts, kubeadm: str, kubelet: str, words: str) -> None:
    (finding,) = judged(hosts, kubeadm, Result(0, f"Kubernetes {kubelet}"))
    assert finding.severity is Severity.BLOCKS
    assert words in finding.saw
    assert "1.31" in finding.do


@pytest.mark.slow
def test_swap_on_the_newcomer_blocks(hosts) -> None:
    (finding,) = judged(hosts, kubelet=Result(0, "Kubernetes v1.31.4"), signs="swap")
    assert (finding.severity, "swapoff" in finding.do) == (Severity.BLOCKS, True)


@pytest.mark.parametrize(
    ("signs", "version", "configuration", "refused"),
    [
        ("", "v1.37.3", "", 0),
        ("swap cgroup-v1", "v1.35.0", "kind: KubeletConfiguration", 2),
        ("swap cgroup-v1", "v1.35.0", "{failSwapOn: false, failCgroupV1: false}", 0),
        ("swap --fail-swap-on=false", "v1.35.0", "failSwapOn: true", 0),
        ("cgroup-v1", "v1.34.3", "", 0),
        ("cgroup-v1", "v1.34.3", "failCgroupV1: true", 1),
    ],
)
def test_what_a_kubelet_refuses_depends_on_its_version_and_settings(signs, version, configuration, refused) -> None:
    bundle = Bundle("m1", MANIFESTS, (), "", configuration)
    assert len(list(kernel.find_refusals(signs, version, bundle))) == refused
