"""Members may have loopback addresses only if each has its own, for SSH and its peers alike."""

import pytest
import yaml

from runbook.control_plane.supervisors.static_pods import pod_manifest
from runbook.lab.layout import Host
from runbook.lab.manifests import manifests
from runbook.plan.file import load
from runbook.plan.plan import Node
from runbook.restore.checks.static_pods.manifests import find_pod_differences

OWN, OTHER = "127.1.0.1", "127.1.0.2"


@pytest.mark.parametrize(
    ("ssh", "peer", "advertised", "second", "is_allowed"),
    [
        (OWN, OWN, OWN, OTHER, True),
        (OWN, OWN, "127.0.0.1", OTHER, False),
        (OWN, OWN, OTHER, OTHER, False),
        ("cp1", OWN, OWN, OTHER, False),
        (OWN, "192.0.2.1", OWN, OTHER, False),
        (OWN, OWN, OWN, OWN, False),
        (OWN, OWN, OWN, "192.0.2.2", False),
    ],
    ids=["own", "localhost", "another's", "not for SSH", "a tunnel", "shared", "a peer elsewhere"],
)
def test_a_member_may_advertise_a_loopback_address_only_if_each_member_has_its_own(
    ssh, peer, advertised, second, is_allowed
):
    host = Host("m1", "m1", peer)
    text = manifests(host, [host])["etcd.yaml"].replace(f"{peer}:2379", f"{advertised}:2379")
    node = Node(name="m1", host=ssh, peer_urls=(f"https://{peer}:2380",), client_urls=(f"https://{advertised}:2379",))
    other = Node(name="m2", host=second, peer_urls=(f"https://{second}:12380",), client_urls=())
    differences = list(find_pod_differences(node, pod_manifest.parse_manifest(text), [node, other]))
    assert [text.split()[0] for text in differences] == ([] if is_allowed else ["--advertise-client-urls"])


@pytest.mark.parametrize(("first_host", "warnings"), [(OWN, 0), ("cp1", 3)])
def test_loopback_peers_are_warned_of_unless_all_share_a_machine(first_host, warnings, tmp_path):
    nodes = [
        {"name": f"m{number}", "host": f"127.1.0.{number}", "peerURLs": [f"https://127.1.0.{number}:2380"]}
        for number in (1, 2, 3)
    ]
    nodes[0]["host"] = first_host
    plan = {"apiVersion": "runbook/v1", "kind": "EtcdRestore", "metadata": {"name": "a"}}
    (tmp_path / "plan.yaml").write_text(yaml.safe_dump(plan | {"spec": {"snapshot": {"from": "a.db"}, "nodes": nodes}}))
    assert [problem.warning for problem in load.validate(tmp_path / "plan.yaml")] == [True] * warnings
