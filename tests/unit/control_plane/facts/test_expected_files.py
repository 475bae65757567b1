"""A file that a healthy host does not have is never expected: its lack would be a fault, or block a restore."""

from dataclasses import replace

from runbook.control_plane.facts import credentials
from runbook.control_plane.facts.records.certificates import CredentialKind
from runbook.control_plane.supervisors.observing import needed_files
from runbook.control_plane.supervisors.systemd.host_config import api_server_config
from runbook.hosts.programs.host_config import HostConfig
from runbook.hosts.programs.repair_files import renewal_directories
from runbook.plan.step import Target
from tests.support.healthy_cluster import PLAN, RUN_INPUTS
from tests.support.units import with_flags


def test_the_runtime_config_of_a_unit_is_no_file():
    flags = ("--runtime-config=api/all=true", "--encryption-provider-config=/keys.yaml")
    found = needed_files(api_server_config(with_flags("kube-apiserver", *flags).parsed()))
    assert [file.path for file in found] == ["/keys.yaml"]


def test_the_kubeconfigs_do_not_move_with_kubeadms_certificates_directory():
    node = replace(PLAN.nodes[0], paths=replace(PLAN.nodes[0].paths, etcd_ca="/data/pki/etcd/ca.crt"))
    files = credentials.list_expected_files(replace(PLAN, nodes=(node,)), node, HostConfig())
    assert {one.path.rpartition("/")[0] for one in files if one.kind is CredentialKind.KUBECONFIG} == {
        "/etc/kubernetes"
    }
    assert renewal_directories(Target(PLAN, RUN_INPUTS, node)) == ("/data/pki/etcd", "/data/pki", "/etc/kubernetes")
