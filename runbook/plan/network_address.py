"""Host names and IP addresses in URLs. Pure, and fast to import."""

import functools
import ipaddress
from collections.abc import Sequence
from urllib.parse import urlsplit

LOOPBACK_NAMES = ("localhost", "localhost.localdomain", "localhost4", "localhost6", "ip6-localhost", "ip6-loopback")
"""Loopback names in /etc/hosts on Debian and Red Hat."""


@functools.lru_cache(maxsize=16)  # one URL's host is parsed several times in a row
def parse_ip_address(text: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    """Return the IP address, or None for a host name."""
    try:
        return ipaddress.ip_address(text)
    except ValueError:
        return None


def normalize_host(name: str) -> str:
    """Normalize a valid host for comparison."""
    return str(parse_ip_address(name) or name.lower())


def is_loopback(host: str) -> bool:
    """Return True if the host of a URL is a loopback name or address."""
    address = parse_ip_address(host)
    if address is None:
        return host.lower() in LOOPBACK_NAMES or host.lower().endswith(".localhost")
    return (getattr(address, "ipv4_mapped", None) or address).is_loopback


Address = tuple[str, int]
"""A host and a port."""


def host_and_port(url: str, default_port: int) -> Address | None:
    """Return host and port of a URL, with or without its scheme; None if it is invalid.

    An IP address is returned in its shortest form, so that different spellings compare equal.
    """
    try:
        parts = urlsplit(url if "//" in url else f"//{url}")
        return normalize_host(parts.hostname or ""), parts.port or default_port
    except ValueError:
        return None


def is_self_url(url: str) -> bool:
    """Return True if the URL points every host to itself."""
    address = host_and_port(url, 0)
    return is_self_address(address[0] if address else "")


def is_self_address(host: str) -> bool:
    """Return True if each host means itself by this name: a loopback, missing or unspecified address (0.0.0.0)."""
    ip = parse_ip_address(host)
    return not host or is_loopback(host) or (ip is not None and ip.is_unspecified)


def share_one_machine(members: Sequence[tuple[str, Sequence[str]]]) -> bool:
    """Return True if these members, each an SSH host with its peer URLs, reach each other on the loopback.

    Each needs a loopback address of its own, for both SSH and its peers. SSH through tunnels does not look like that.
    """
    if len({normalize_host(host) for host, _ in members}) != len(members):
        return False
    return all(
        parse_ip_address(host) and is_loopback(host) and peers and all(url_names_host(url, host) for url in peers)
        for host, peers in members
    )


def url_names_host(url: str, host: str) -> bool:
    """Return True if the URL names this host."""
    address = host_and_port(url, 0)
    return address is not None and address[0] == normalize_host(host)


def host_of(url: str) -> str:
    """Return the host of a URL, "" if it has none."""
    try:
        return normalize_host(urlsplit(url if "//" in url else f"//{url}").hostname or "")
    except ValueError:
        return ""
