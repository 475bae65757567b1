"""The proxy that kubectl takes from the environment. These are Go's rules; Python's own know no CIDR."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Mapping


def from_environment(host: str, port: int, env: Mapping[str, str]) -> str:
    """Return the URL of the proxy for an HTTPS server; "" for a direct connection."""
    proxy, exempt = (env.get(name) or env.get(name.lower(), "") for name in ("HTTPS_PROXY", "NO_PROXY"))
    rules = ("127.0.0.0/8", "::1", *exempt.lower().split(","))
    if not proxy or host == "localhost" or any(_is_exempt(rule.strip(), host, port) for rule in rules):
        return ""
    return proxy if "://" in proxy else f"http://{proxy}"


def _is_exempt(rule: str, host: str, port: int) -> bool:
    if rule == "*":
        return True
    if with_port := re.fullmatch(rf"\[(.+)\]:{port}|([^:]+):{port}", rule):
        rule = with_port[1] or with_port[2]
    try:
        return ipaddress.ip_address(host) in ipaddress.ip_network(rule, strict=False)
    except ValueError:
        domain = rule.removeprefix("*.").removeprefix(".")
        return bool(domain) and (host == rule or host.endswith(f".{domain}"))
