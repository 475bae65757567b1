"""What comes back with a snapshot besides its objects: an alarm, etcd's users, and the CA in cluster-info."""

import base64
from dataclasses import replace

import pytest

from runbook.plan.finding import OLD_CLUSTER_INFO, Severity
from runbook.snapshots.etcd_files.format.defragmented_size import DefragmentedSize
from tests.support.check_cases import CheckCase
from tests.support.healthy_cluster import certificate
from tests.support.snapshot_content import POD, findings_of_check, plan_with_history
from tests.support.snapshot_roots import with_roots

pytestmark = pytest.mark.slow

NOSPACE = {b"\x08\x07\x10\x01": b""}
SMALL_QUOTA = {"etcd.yaml": {"replace": {"    - --name=": "    - --quota-backend-bytes=100000\n    - --name="}}}


@pytest.mark.parametrize(
    ("keys", "alarm", "severity"),
    [
        pytest.param(1, NOSPACE, Severity.OK, id="mostly history"),
        pytest.param(20, NOSPACE, Severity.BLOCKS, id="all live"),
        pytest.param(1, {}, Severity.BLOCKS, id="no alarm, so no defragmentation"),
    ],
)
def test_a_snapshot_above_the_quota_blocks_unless_defragmentation_will_shrink_it_enough(
    tmp_path, keys, alarm, severity
):
    history = [(number + 2, POD + b"%d" % (number % keys), bytes(10_000)) for number in range(20)]
    hosts = CheckCase(hosts={"all": {"manifests": SMALL_QUOTA}})
    findings = findings_of_check("Quota", hosts.change, plan=plan_with_history(tmp_path, history, alarm=alarm))
    assert {finding.severity for finding in findings} == {severity}


def test_the_estimate_counts_whole_pages():
    size = DefragmentedSize(4096)
    size.add([2100] * 49)
    size.add([2100] * 51)
    assert size.total() // 4096 == 100


def list_blocking_findings(plan):
    subjects = {"/server.crt": "server", "/healthcheck-client.crt": "probe", "/apiserver-etcd-client.crt": "api"}
    files = {path: {"names": "DNS:m1", "subject": subject} for path, subject in subjects.items()}
    findings = findings_of_check("SnapshotUsers", CheckCase(hosts={"all": {"certificates": files}}).change, plan=plan)
    return [finding for finding in findings if finding.host == "m1" and finding.severity is Severity.BLOCKS]


def test_the_advised_certificate_passes(tmp_path):
    plan = with_roots(tmp_path, b"probe", b"api")
    client = "/etc/kubernetes/pki/etcd/healthcheck-client"
    (finding,) = list_blocking_findings(plan)
    assert f"etcdCert: {client}.crt" in finding.do
    paths = replace(plan.nodes[0].paths, etcd_cert=f"{client}.crt", etcd_key=f"{client}.key")
    assert list_blocking_findings(replace(plan, nodes=tuple(replace(node, paths=paths) for node in plan.nodes))) == []


def test_etcd_authentication_blocks_if_the_certificates_of_the_run_and_the_api_server_name_no_user(tmp_path):
    of_run, of_api = list_blocking_findings(with_roots(tmp_path))
    assert "/CN=root" in of_run.do
    assert "--etcd-certfile" in of_api.do


@pytest.mark.parametrize(
    ("issued", "differs"),
    [
        pytest.param({"days": 3000}, False, id="the same CA renewed"),
        pytest.param({"by": "other"}, True, id="another CA"),
    ],
)
def test_the_ca_in_cluster_info_is_flagged_only_if_it_is_a_different_ca(tmp_path, issued, differs):
    kubeconfig = b"certificate-authority-data: " + base64.b64encode(certificate(**issued).encode()) + b"\n"
    plan = plan_with_history(tmp_path, [(2, b"/registry/configmaps/kube-public/cluster-info", kubeconfig)])
    (finding,) = findings_of_check("SnapshotCa", plan=plan)
    assert finding.has_mark(OLD_CLUSTER_INFO) == differs
