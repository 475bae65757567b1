"""Which static pods a fence stops for their virtual IP, and which addresses it removes."""

import base64

import pytest

from runbook.control_plane.supervisors.static_pods import address_holders


@pytest.mark.parametrize(
    ("container", "holds", "addresses"),
    [
        (
            "image: 'kube-vip:v1', env: [{name: address, value: api}, {name: bgp_routerid, value: 10.0.0.1}]",
            True,
            ["api"],
        ),
        ("image: kube-vip, args: [manager, '--address=10.0.0.9,fd00::9']", True, ["10.0.0.9", "fd00::9"]),
        ("image: kube-vip, args: [manager, --vip, 10.0.0.9]", True, ["10.0.0.9"]),
        ("image: osixia/keepalived", True, []),
        ("image: haproxy, env: [{name: address, value: 10.0.0.9}]", False, []),
    ],
)
def test_the_holder_of_a_virtual_address_is_recognised_by_its_container(
    container: str, holds: bool, addresses: list[str]
) -> None:
    pod = "# see kube-vip\napiVersion: v1\nkind: Pod\nmetadata: {name: lb}\n"
    pod += f"spec: {{containers: [{{name: lb, {container}}}]}}"
    text = " ".join(["file", *(base64.b64encode(one.encode()).decode() for one in ("lb.yaml", pod))])
    assert bool(address_holders.manifests(text)) == holds
    assert address_holders.addresses(text) == addresses
