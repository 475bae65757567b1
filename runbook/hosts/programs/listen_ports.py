"""Find a port on which etcd's own settings make it listen twice, so that it cannot start. Pure."""

from collections.abc import Iterator
from itertools import combinations
from typing import NamedTuple

from runbook.base.text import printable
from runbook.hosts.programs.host_config import ServiceConfig, is_true
from runbook.plan.network_address import host_and_port, parse_ip_address

_CLIENT_FLAGS = {"listen-client-urls", "listen-client-http-urls"}
_DEFAULT_BY_FLAG = {
    "listen-client-urls": "http://localhost:2379",
    "listen-peer-urls": "http://localhost:2380",
    "listen-client-http-urls": "",
    "listen-metrics-urls": "",
}


class _Listener(NamedTuple):
    flag: str
    url: str
    host: str
    port: int


def describe_port_conflict(config: ServiceConfig) -> str:
    """Name the first two of etcd's URLs that need the same port of the same address; "" if there are none."""
    if is_true(config.flag("socket-reuse-port", "false")):
        return ""
    for first, second in combinations(_list_listeners(config), 2):
        if first.port == second.port and _overlap(first, second):
            first_setting, second_setting = (config.locate_setting(each.flag).spelling for each in (first, second))
            return printable(f"{first_setting} has {first.url}, and {second_setting} has {second.url}")
    return ""


def _list_listeners(config: ServiceConfig) -> Iterator[_Listener]:
    for flag, default in _DEFAULT_BY_FLAG.items():
        for url in config.urls(flag) or (default,):
            address = host_and_port(url, 0) if url.startswith(("http://", "https://")) else None
            if address and address[1]:
                yield _Listener(flag, url, *address)


def _overlap(first: _Listener, second: _Listener) -> bool:
    """Return True if two listeners with the same port cannot both be opened."""
    is_same_purpose = first.flag == second.flag or {first.flag, second.flag} == _CLIENT_FLAGS
    if is_same_purpose and first.host == second.host:  # etcd opens only one listener for them
        return False
    addresses = [parse_ip_address("127.0.0.1" if each.host == "localhost" else each.host) for each in (first, second)]
    if None in addresses:
        return False
    # Go takes both 0.0.0.0 and :: for all addresses of both IP versions.
    return addresses[0] == addresses[1] or any(address and address.is_unspecified for address in addresses)
