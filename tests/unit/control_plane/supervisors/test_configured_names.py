"""A new certificate of an API server gets the names that kubeadm would give it."""

import base64
import json

import pytest

from runbook.control_plane.supervisors.kubeadm.configured_names import SERVICE, parse_names

CONFIG = "controlPlaneEndpoint: lb.example:6443\nnetworking: {dnsDomain: own}\napiServer: {certSANs: [a.example]}"
MAP = json.dumps({"metadata": {}, "data": {"ClusterConfiguration": CONFIG}})
STORED = json.dumps({"kvs": [{"value": base64.b64encode(MAP.encode()).decode()}]})


@pytest.mark.parametrize("answer", [f"served {MAP}", f"kubelet clusterDomain: other\nserved \nstored {STORED}"])
def test_the_certificate_names_come_from_the_kubeadm_config_map(answer):
    assert parse_names(answer) == [f"{SERVICE}.own", "lb.example", "a.example"]


@pytest.mark.parametrize(("line", "domain"), [('clusterDomain: "own"', "own"), ("", "cluster.local")])
def test_without_a_kubeadm_config_map_the_domain_comes_from_the_kubelet_or_the_default(line, domain):
    assert parse_names(f'kubelet {line}\nserved []\nstored {{"kvs": [{{"value": "azhz"}}]}}') == [f"{SERVICE}.{domain}"]
