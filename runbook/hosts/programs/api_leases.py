"""The keys under which API servers announce their addresses in etcd."""

from collections.abc import Iterable
from dataclasses import replace

from runbook.hosts.programs import below_prefix
from runbook.hosts.programs.clients import etcdctl
from runbook.plan.network_address import parse_ip_address
from runbook.plan.step import Command, Target

_DIRECTORY = "/masterleases/"
PREFIX = f"/registry{_DIRECTORY}"


def leases_question(target: Target) -> Command:
    """Return the question for these keys. It needs no quorum, and none of a run's tools."""
    usual = etcdctl(target, "get", "--prefix", "--keys-only", "--consistency=s", PREFIX, timeout=5, early=True)
    elsewhere = below_prefix.keys_question(target, below_prefix.UNKNOWN, _DIRECTORY, "--prefix --keys-only")
    return below_prefix.or_else(replace(usual, needs_patience=True), elsewhere)


def addresses_in_keys(keys: Iterable[str]) -> list[str]:
    """Return the IP addresses in these keys."""
    names = (key.rpartition(_DIRECTORY)[2] for key in keys)
    return [name for name in names if parse_ip_address(name)]


def list_addresses(target: Target) -> Command:
    """Return the question for the keys under which API servers have announced their addresses."""
    return etcdctl(target, "get", "--prefix", "--keys-only", PREFIX)
