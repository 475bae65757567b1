"""Find and replace IP addresses and host names in any text. Addresses are compared as parsed addresses. Pure."""

import re
from collections.abc import Mapping

from runbook.plan.network_address import normalize_host, parse_ip_address

_IPV4 = r"\d+(?:\.\d+){3}"
_IPV6 = r"[0-9A-Fa-f]*:[0-9A-Fa-f]*:[0-9A-Fa-f:]*(?![0-9A-Fa-f:])"
"""Matches all that could belong to one address, so that no address is found inside a longer one."""
_PORT = re.compile(r":\d{4,5}$")


def replace_hosts(text: str, new_by_old: Mapping[str, str]) -> str:
    """Replace addresses or names in one pass, because hosts may have exchanged theirs."""
    replacements = {normalize_host(old): new for old, new in new_by_old.items()}
    names = [re.escape(old) for old in new_by_old if not parse_ip_address(old)]
    pattern = rf"(?<![\w.])(?:{'|'.join([_IPV4, _IPV6, *names])})(?!\.?\w)"
    return re.sub(pattern, lambda found: replacements.get(normalize_host(found[0]), found[0]), text)


def mentions(text: str, word: str) -> bool:
    """Return True if the text has this address, name or port, and not only as a part of a longer one.

    HAProxy writes a port behind an IPv6 address without brackets. So an address also counts if a number of four or five
    digits follows it.
    """
    if ":" not in word:
        return bool(re.search(rf"(?<![\w.]){re.escape(word)}(?!\w)", text))
    found = re.findall(rf"(?<![\w.]){_IPV6}", text)
    without_ports = [_PORT.sub("", address) for address in found]
    return normalize_host(word) in map(normalize_host, [*found, *without_ports])
