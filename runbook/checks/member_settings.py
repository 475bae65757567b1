"""Compare the settings of a member with the plan, whichever supervisor runs it."""

from __future__ import annotations

import posixpath
from collections.abc import Callable, Iterator, Sequence

from runbook.base.text import listed
from runbook.cluster.host_config import MemberConfig
from runbook.model.network_address import host_and_port, is_self_url, share_one_machine, url_names_host
from runbook.model.plan import Node

EVERYWHERE = ("", "0.0.0.0", "::")  # noqa: S104 - only compared
"""Hosts in a listen URL that stand for all addresses."""


def differences(
    node: Node, member: MemberConfig, members: Sequence[Node], volume_at: Callable[[str], str] = str
) -> Iterator[str]:
    """Yield what etcd's settings say otherwise than the plan.

    ``members`` are all of the plan's. ``volume_at`` describes the volume of a path that is not on the host.
    """

    def differs(what: str, manifest: object, plan: object) -> str:
        place = member.config_file or member.file_name
        return f"{what} is {manifest or 'not set'} in {place}, but {plan or 'not set'} in the plan"

    if member.flag("name") != node.name:
        yield differs("--name", member.flag("name"), node.name)
    if sorted(member.urls("initial-advertise-peer-urls")) != sorted(node.peer_urls):
        yield differs(
            "--initial-advertise-peer-urls", member.flag("initial-advertise-peer-urls"), ",".join(node.peer_urls)
        )
    alone = len(members) == 1
    here = [] if alone else [url for url in member.urls("advertise-client-urls") if is_self_url(url)]
    if share_one_machine([(one.host, one.peer_urls) for one in members]):
        here = [url for url in here if not url_names_host(url, node.host)]
    if here:
        yield f"--advertise-client-urls has {listed(here)}, a loopback address: other hosts cannot reach this member"
    elif not set(node.client_urls) <= set(member.client_urls) and not member.advertises_nothing:
        yield differs("--advertise-client-urls", member.flag("advertise-client-urls"), ",".join(node.client_urls))
    yield from _unheard(member, "listen-client-urls", node.client_urls)
    yield from _unheard(member, "listen-peer-urls", node.peer_urls, alone=alone)
    yield from _directories(node, member, volume_at)
    certificates = [("trusted-ca-file", node.paths.etcd_ca)]
    if not member.is_client_pair(node.paths):
        certificates = [("cert-file", node.paths.etcd_cert), ("key-file", node.paths.etcd_key), *certificates]
    for flag, planned in certificates if node.has_tls else ():
        inside = member.flag(flag)
        outside = member.on_host(inside) if inside else None
        if outside is None and inside:
            yield f"--{flag} is {inside}, but no host path is mounted there"
        elif outside != planned:
            yield differs(f"the host path of --{flag}", outside, planned)


def is_planned_member(node: Node, member: MemberConfig) -> bool:
    """Return True if etcd has the plan's name, peer URLs and directories. Any other difference endangers no data."""
    return (
        member.flag("name") == node.name
        and sorted(member.urls("initial-advertise-peer-urls")) == sorted(node.peer_urls)
        and not any(_directories(node, member, str))
    )


def _unheard(member: MemberConfig, flag: str, urls: Sequence[str], *, alone: bool = False) -> Iterator[str]:
    """Yield planned URLs at which etcd does not listen. ``alone``: without peers, only the port must be open."""
    at = [(url, address) for url in member.urls(flag) if (address := host_and_port(url, 0))]
    planned = {address: url for url in urls if (address := host_and_port(url, 0))}
    for (host, port), url in planned.items():
        listens = [(other, address[0]) for other, address in at if address[1] == port]
        only_here = all(is_self_url(other) and name not in EVERYWHERE for other, name in listens)
        if not listens:
            listens_at = member.flag(flag) or "not set"
            yield f"--{flag} is {listens_at}, but the plan has port {port}, on which the restore waits for etcd"
        elif not any(other.partition(":")[0] == url.partition(":")[0] for other, _ in listens) and not alone:
            yield f"--{flag} is {member.flag(flag)}, but the plan has {url}: only one of them uses TLS"
        elif only_here and not alone and not is_self_url(url):
            yield f"--{flag} is {member.flag(flag)}, so etcd does not listen on {host}, the address in the plan"


def _directories(node: Node, member: MemberConfig, volume_at: Callable[[str], str]) -> Iterator[str]:
    pairs = (
        ("--data-dir", member.flag("data-dir"), member.data_dir, node.paths.data_dir, "dataDir"),
        ("--wal-dir", member.flag("wal-dir"), member.wal_dir, node.paths.wal_dir, "walDir"),
    )
    for flag, inside, outside, planned, key in pairs:
        if outside is None and member.unit:
            yield f"{flag} is {inside}, a relative path in a working directory that runbook cannot resolve"
        elif outside is None:
            place = f", on {volume_at(inside)}" if inside else ""
            yield f"{flag} is {inside or 'not set'}{place}, so the data is lost when the container ends"
        elif outside != (posixpath.normpath(planned) if planned else ""):
            yield (
                f"the host path of {flag} is {outside or 'not set'} in {member.file_name}, "
                f"but {planned or 'not set'} in the "
                f"plan (spec.paths.{key})"
            )
