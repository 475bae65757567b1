"""Addresses in a text are found and replaced as parsed addresses."""

import pytest

from runbook.plan.hosts_in_text import mentions, replace_hosts

MOVES = {"fd00::10": "fd00::21", "10.0.1.1": "10.0.1.2", "10.0.1.2": "10.0.1.1", "cp1": "cp4"}


@pytest.mark.parametrize(
    ("text", "wanted"),
    [
        pytest.param("https://[fd00::10]:2379", "https://[fd00::21]:2379", id="a URL"),
        pytest.param("FD00:0:0::0010/64", "fd00::21/64", id="another spelling"),
        pytest.param("fd00::10:100 1:fd00::10 fd00::100", "fd00::10:100 1:fd00::10 fd00::100", id="longer IPv6"),
        pytest.param("10.0.1.10 110.0.1.1 10.0.1.1.5", "10.0.1.10 110.0.1.1 10.0.1.1.5", id="longer IPv4"),
        pytest.param("10.0.1.1,10.0.1.2", "10.0.1.2,10.0.1.1", id="exchanged addresses"),
        pytest.param("a:b:10.0.1.1:65000::false", "a:b:10.0.1.2:65000::false", id="between colons"),
        pytest.param("//cp1:2380 cp10", "//cp4:2380 cp10", id="a name"),
    ],
)
def test_only_whole_addresses_are_replaced(text: str, wanted: str) -> None:
    assert replace_hosts(text, MOVES) == wanted


@pytest.mark.parametrize(
    ("text", "is_mentioned"),
    [
        pytest.param("address: FD00:0::10", True, id="another spelling"),
        pytest.param("server m1 fd00::10:6443 check", True, id="with a port, as HAProxy writes it"),
        pytest.param("address: fd00::10:100", False, id="a longer address"),
    ],
)
def test_an_ipv6_address_is_found_as_a_whole(text: str, is_mentioned: bool) -> None:
    assert mentions(text, "fd00::10") == is_mentioned
