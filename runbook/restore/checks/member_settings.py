"""Compare the settings of a member with the plan, whichever supervisor runs it."""

import posixpath
from collections.abc import Callable, Iterator, Sequence

from runbook.base.text import listed
from runbook.hosts.programs.host_config import MemberConfig
from runbook.plan.network_address import host_and_port, is_self_url, share_one_machine, url_names_host
from runbook.plan.plan import Node

WILDCARD_HOSTS = ("", "0.0.0.0", "::")  # noqa: S104 - only compared
"""Hosts in a listen URL that stand for all addresses."""


def find_differences(
    node: Node, member: MemberConfig, members: Sequence[Node], volume_at: Callable[[str], str] = str
) -> Iterator[str]:
    """Yield what etcd's settings say otherwise than the plan.

    ``members`` are all of the plan's. ``volume_at`` describes the volume of a path that is not on the host.
    """
    if member.flag("name") != node.name:
        yield _describe_difference(member, "--name", member.flag("name"), node.name)
    if sorted(member.urls("initial-advertise-peer-urls")) != sorted(node.peer_urls):
        flag = "initial-advertise-peer-urls"
        yield _describe_difference(member, f"--{flag}", member.flag(flag), ",".join(node.peer_urls))
    is_alone = len(members) == 1
    loopback = [] if is_alone else [url for url in member.urls("advertise-client-urls") if is_self_url(url)]
    if share_one_machine([(planned.host, planned.peer_urls) for planned in members]):
        loopback = [url for url in loopback if not url_names_host(url, node.host)]
    if loopback:
        urls = listed(loopback)
        yield f"--advertise-client-urls has {urls}, a loopback address: other hosts cannot reach this member"
    elif not set(node.client_urls) <= set(member.client_urls) and not member.advertises_nothing:
        flag = "advertise-client-urls"
        yield _describe_difference(member, f"--{flag}", member.flag(flag), ",".join(node.client_urls))
    yield from _find_urls_without_listener(member, "listen-client-urls", node.client_urls)
    yield from _find_urls_without_listener(member, "listen-peer-urls", node.peer_urls, is_alone=is_alone)
    yield from _find_directory_differences(node, member, volume_at)
    if node.has_tls:
        yield from _find_certificate_differences(node, member)


def _describe_difference(member: MemberConfig, setting: str, on_host: object, planned: object) -> str:
    file = member.config_file or member.file_name
    return f"{setting} is {on_host or 'not set'} in {file}, but {planned or 'not set'} in the plan"


def _find_certificate_differences(node: Node, member: MemberConfig) -> Iterator[str]:
    planned_paths = {"trusted-ca-file": node.paths.etcd_ca}
    if not member.is_client_pair(node.paths):
        planned_paths = {"cert-file": node.paths.etcd_cert, "key-file": node.paths.etcd_key, **planned_paths}
    for flag, planned_path in planned_paths.items():
        container_path = member.flag(flag)
        host_path = member.on_host(container_path) if container_path else None
        if host_path is None and container_path:
            yield f"--{flag} is {container_path}, but no host path is mounted there"
        elif host_path != planned_path:
            yield _describe_difference(member, f"the host path of --{flag}", host_path, planned_path)


def is_planned_member(node: Node, member: MemberConfig) -> bool:
    """Return True if etcd has the plan's name, peer URLs and directories. Any other difference endangers no data."""
    return (
        member.flag("name") == node.name
        and sorted(member.urls("initial-advertise-peer-urls")) == sorted(node.peer_urls)
        and not any(_find_directory_differences(node, member, str))
    )


def _find_urls_without_listener(
    member: MemberConfig, flag: str, urls: Sequence[str], *, is_alone: bool = False
) -> Iterator[str]:
    """Yield planned URLs at which etcd does not listen. ``is_alone``: without peers, only the port must be open."""
    listening = {url: address for url in member.urls(flag) if (address := host_and_port(url, 0))}
    planned = {address: url for url in urls if (address := host_and_port(url, 0))}
    for (planned_host, planned_port), planned_url in planned.items():
        hosts_by_url = {url: host for url, (host, port) in listening.items() if port == planned_port}
        has_same_scheme = any(url.partition(":")[0] == planned_url.partition(":")[0] for url in hosts_by_url)
        is_only_loopback = all(is_self_url(url) and host not in WILDCARD_HOSTS for url, host in hosts_by_url.items())
        if not hosts_by_url:
            value = member.flag(flag) or "not set"
            yield f"--{flag} is {value}, but the plan has port {planned_port}, on which the restore waits for etcd"
        elif not has_same_scheme and not is_alone:
            yield f"--{flag} is {member.flag(flag)}, but the plan has {planned_url}: only one of them uses TLS"
        elif is_only_loopback and not is_alone and not is_self_url(planned_url):
            yield f"--{flag} is {member.flag(flag)}, so etcd does not listen on {planned_host}, the address in the plan"


def _find_directory_differences(node: Node, member: MemberConfig, volume_at: Callable[[str], str]) -> Iterator[str]:
    directories = (
        ("--data-dir", member.flag("data-dir"), member.data_dir, node.paths.data_dir, "dataDir"),
        ("--wal-dir", member.flag("wal-dir"), member.wal_dir, node.paths.wal_dir, "walDir"),
    )
    for flag, container_path, host_path, planned, key in directories:
        if host_path is None and member.unit:
            yield f"{flag} is {container_path}, a relative path in a working directory that runbook cannot resolve"
        elif host_path is None:
            volume = f", on {volume_at(container_path)}" if container_path else ""
            yield f"{flag} is {container_path or 'not set'}{volume}, so the data is lost when the container ends"
        elif host_path != (posixpath.normpath(planned) if planned else ""):
            yield (
                f"the host path of {flag} is {host_path or 'not set'} in {member.file_name}, "
                f"but {planned or 'not set'} in the "
                f"plan (spec.paths.{key})"
            )
