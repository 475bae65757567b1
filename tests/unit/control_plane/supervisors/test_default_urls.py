"""An only member works without the URLs that others would need."""

import pytest

from runbook.control_plane.supervisors.static_pods.host_config import member_config
from runbook.control_plane.supervisors.static_pods.pod_manifest import parse_manifest


@pytest.mark.parametrize(
    ("flags", "client_url"),
    [
        ([], "http://localhost:2379"),
        (["--listen-client-urls=https://0.0.0.0:2379"], "https://127.0.0.1:2379"),
        (["--listen-client-urls=http://10.0.0.1:2379"], "http://10.0.0.1:2379"),
        (["--listen-client-urls=http://[::]:2379", "--advertise-client-urls=http://[::]:2379"], "http://[::1]:2379"),
        (["--listen-client-urls=http://[::]:2379", "--advertise-client-urls=http://cp:2379"], "http://cp:2379"),
    ],
)
def test_the_client_url_of_a_pod_follows_its_flags_or_etcds_default(flags, client_url):
    container = {"name": "etcd", "command": ["etcd", "--data-dir=/data", *flags]}
    pod = parse_manifest(str({"kind": "Pod", "metadata": {"name": "etcd"}, "spec": {"containers": [container]}}))
    config = member_config(pod, "/etc/kubernetes/manifests")
    assert config.client_urls == (client_url,)
    assert config.peer_urls == ("http://localhost:2380",)
