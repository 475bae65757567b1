"""The endpoint is changed in every form of YAML, and nothing else is."""

import json

import pytest
import yaml

from runbook.base.untrusted import ParseError
from runbook.hosts.programs.address_edits import edit_config_map_endpoint, edit_kubeconfig_endpoint


@pytest.mark.parametrize(
    "text",
    [
        'clusters:\n- cluster:\n    server: "https://a:1"  # ours\n',
        '{"clusters": [{"cluster": {"server": "https://a:1"}}]}',
    ],
)
def test_only_the_matching_endpoint_of_a_kubeconfig_is_replaced(text):
    assert edit_kubeconfig_endpoint(text, "a:1", "b:2") == text.replace("a:1", "b:2")
    assert edit_kubeconfig_endpoint(text, "c:3", "b:2") == text


def test_an_error_quotes_no_key():
    with pytest.raises(ParseError) as caught:
        edit_kubeconfig_endpoint("client-key-data: *S3CRET", "a:1", "b:2")
    assert "S3CRET" not in str(caught.value)


@pytest.mark.parametrize("before", ["kind: X\n", '{kind: X, "controlPlaneEndpoint": "a:1"}'])
def test_the_endpoint_in_the_kubeadm_config_map_is_replaced(before):
    key = "ClusterConfiguration"
    after = edit_config_map_endpoint(json.dumps({"data": {key: before}}), key, "a:1", "[::2]:2")
    assert yaml.safe_load(json.loads(after)["data"][key]) == {"kind": "X", "controlPlaneEndpoint": "[::2]:2"}
    assert (
        edit_config_map_endpoint(after, key, "a:1", "[::2]:2") == edit_config_map_endpoint("", key, "a:1", "b:2") == ""
    )
