"""How to log in to the workers that the cluster names, according to the SSH configuration."""

from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from runbook.hosts.address import Address
from runbook.hosts.host_argument import parse_targets, with_ssh_config
from runbook.hosts.known_hosts import read_known_keys
from runbook.hosts.login_errors import Unreachable
from runbook.hosts.route import Hop
from runbook.hosts.settings import look_up_settings
from runbook.plan.plan import Ssh, Worker
from runbook.triage.plan_writing.ansible_inventory import find_worker

if TYPE_CHECKING:
    from runbook.control_plane.facts.records import HostFacts
    from runbook.triage.plan_writing.draft import StoredNodes

MAX_SSH_LOOKUPS = 100
"""Workers for which ``ssh`` is asked. Each question starts a process, and a cluster can have thousands."""


def find_known_keys(hosts: Sequence[HostFacts], stored: StoredNodes) -> dict[str, bool]:
    """Return which names and addresses of the workers SSH knows. A name with a ``HostName`` hides the address."""
    lists = (*(host.registered.nodes for host in hosts), *stored.by_place.values())
    workers = dict.fromkeys((node.name, node.internal) for nodes in lists for node in nodes if not node.control_plane)
    first = _look_up_hop(hosts[0].place.host, hosts[0].place.ssh) if hosts and workers else None
    if first is None:
        return {}
    ssh = hosts[0].place.ssh
    has_host_key = {}
    for number, (name, internal) in enumerate(workers):
        hops = {
            place: _look_up_hop(place, ssh) if number < MAX_SSH_LOOKUPS else None for place in (name, internal) if place
        }
        for place, hop in hops.items():
            keys = hop.known_keys if hop else read_known_keys(first.known_hosts_files, place, ssh.port)
            has_host_key[place] = bool(keys.keys or keys.has_authority)
        if internal and has_host_key[name] and (hop := hops[name]) and hop.settings.host != name.lower():
            has_host_key[internal] = False
    return has_host_key


def with_configured_logins(workers: Sequence[Worker], hosts: Sequence[HostFacts], typed: Sequence[str]) -> list[Worker]:
    """Give the workers their own configured user and port. They have the control planes' otherwise."""
    named = {host.place.host for host in hosts}
    keep_user = any("@" in word for word in typed)

    def with_login(worker: Worker) -> Worker:
        if word := find_worker(typed, worker.host):
            key = word.login.to_ssh().identity_file or worker.ssh.identity_file
            listed = parse_targets([word], replace(worker.ssh, identity_file=key))[0].node.ssh.for_others()
            return replace(worker, ssh=with_ssh_config(worker.host, listed, keep_user=True))
        ssh = with_ssh_config(worker.host, replace(worker.ssh, port=0), keep_user=keep_user)
        return replace(worker, ssh=replace(ssh, port=worker.ssh.port) if ssh.port == 22 else ssh)

    return [
        with_login(worker) if number < MAX_SSH_LOOKUPS and worker.host not in named else worker
        for number, worker in enumerate(workers)
    ]


def has_key(host: str, ssh: Ssh) -> bool:
    """Return True if known_hosts has an entry for a login to this name."""
    hop = _look_up_hop(host, ssh)
    return bool(hop and (hop.known_keys.keys or hop.known_keys.has_authority))


def _look_up_hop(host: str, ssh: Ssh) -> Hop | None:
    address = Address.from_ssh(host, host, ssh)
    try:
        return Hop(address, look_up_settings(address))
    except Unreachable:
        return None
