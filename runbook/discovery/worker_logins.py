"""How to log in to the workers that the cluster names, according to the SSH configuration."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from runbook.discovery.inventory import worker_in
from runbook.hosts.address import Address
from runbook.hosts.host_argument import parse_targets, with_ssh_config
from runbook.hosts.known_hosts import read_known_keys
from runbook.hosts.login_errors import Unreachable
from runbook.hosts.route import Hop
from runbook.hosts.settings import look_up_settings
from runbook.model.plan import Ssh, Worker

if TYPE_CHECKING:
    from runbook.discovery.draft import StoredNodes
    from runbook.survey.facts import HostFacts

MOST = 100
"""Workers for which ``ssh`` is asked. Each question starts a process, and a cluster can have thousands."""


def known(seen: Sequence[HostFacts], stored: StoredNodes) -> dict[str, bool]:
    """Return which names and addresses of the workers SSH knows. A name with a ``HostName`` hides the address."""
    lists = (*(s.registered.nodes for s in seen), *stored.found.values())
    workers = dict.fromkeys((n.name, n.internal) for nodes in lists for n in nodes if not n.control_plane)
    first = _hop(seen[0].place.host, seen[0].place.ssh) if seen and workers else None
    if first is None:
        return {}
    ssh = seen[0].place.ssh
    found = {}
    for number, (name, internal) in enumerate(workers):
        hops = {place: _hop(place, ssh) if number < MOST else None for place in (name, internal) if place}
        for place, hop in hops.items():
            keys = hop.known_keys if hop else read_known_keys(first.known_hosts_files, place, ssh.port)
            found[place] = bool(keys.keys or keys.has_authority)
        if internal and found[name] and (hop := hops[name]) and hop.settings.host != name.lower():
            found[internal] = False
    return found


def configured(workers: Sequence[Worker], seen: Sequence[HostFacts], typed: Sequence[str]) -> list[Worker]:
    """Give the workers their own configured user and port. They have the control planes' otherwise."""
    named = {s.place.host for s in seen}
    keep_user = any("@" in word for word in typed)

    def own(worker: Worker) -> Worker:
        if word := worker_in(typed, worker.host):
            key = word.login.to_ssh().identity_file or worker.ssh.identity_file
            listed = parse_targets([word], replace(worker.ssh, identity_file=key))[0].node.ssh.for_others()
            return replace(worker, ssh=with_ssh_config(worker.host, listed, keep_user=True))
        ssh = with_ssh_config(worker.host, replace(worker.ssh, port=0), keep_user=keep_user)
        return replace(worker, ssh=replace(ssh, port=worker.ssh.port) if ssh.port == 22 else ssh)

    return [own(w) if number < MOST and w.host not in named else w for number, w in enumerate(workers)]


def has_key(host: str, ssh: Ssh) -> bool:
    """Return True if known_hosts has an entry for a login to this name."""
    hop = _hop(host, ssh)
    return bool(hop and (hop.known_keys.keys or hop.known_keys.has_authority))


def _hop(host: str, ssh: Ssh) -> Hop | None:
    address = Address.from_ssh(host, host, ssh)
    try:
        return Hop(address, look_up_settings(address))
    except Unreachable:
        return None
