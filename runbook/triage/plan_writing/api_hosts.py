"""With an external etcd: find the hosts of the API servers, and name those that are missing. Pure."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from runbook.base.errors import NextStep, Refused, RepeatCommand
from runbook.base.text import listed
from runbook.control_plane.facts.records import HostFacts
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.plan.network_address import host_of, normalize_host
from runbook.plan.plan import ApiServer, Node
from runbook.triage.plan_writing.draft import Draft, StoredNodes, etcd_file, find_known_members, kube_nodes
from runbook.triage.plan_writing.output_file import NO_PLAN


def find_api_hosts(hosts: Sequence[HostFacts]) -> list[HostFacts]:
    """Return the hosts whose API server uses an external etcd.

    An API server may list other control planes. That is no external etcd, even if its own host has lost its etcd.yaml.
    If all members have hosts of their own, one that names its own host reaches them through a load balancer there.
    """
    members = [host for host in hosts if host.setup.member]
    if members and all(host.setup.is_etcd_only for host in members):
        return [host for host in hosts if host.setup.etcd_servers]
    control_plane_names = {
        name for host in hosts if host.setup.api and not host.setup.unit for name in host.known_names
    }
    return [
        host
        for host in hosts
        if host.is_api_only and not control_plane_names & {host_of(url) for url in host.remote_etcd_servers}
    ]


def has_external_etcd(hosts: Sequence[HostFacts]) -> bool:
    """Return True if the hosts show an external etcd. A control plane without its files may look like one."""
    has_lone_etcd_pod = any(host.setup.is_etcd_only and host.setup.has_etcd_manifest for host in hosts)
    has_lone_etcd_unit = any(host.setup.is_etcd_only and host.setup.unit for host in hosts)
    has_stacked_host = any(host.setup.member and host.setup.api for host in hosts)
    return bool(find_api_hosts(hosts)) or has_lone_etcd_unit or (has_lone_etcd_pod and not has_stacked_host)


def has_member_outside_control_plane(hosts: Sequence[HostFacts], stored: StoredNodes) -> bool:
    """Return True if etcd is a unit, and the Nodes show that a member which did not answer is no control plane."""
    unit_hosts = [host for host in hosts if host.setup.unit]
    places = {
        place
        for name, aliases in find_known_api_servers(hosts, stored).items()
        if aliases != {name}
        for place in aliases
    }
    are_hosts_known_as_nodes = all(places & host.known_names for host in unit_hosts)
    if not unit_hosts or not are_hosts_known_as_nodes:
        return False
    return any(
        not places & {host_of(url) for url in member.peer_urls}
        for member in find_known_members(unit_hosts, SnapshotCandidate())
    )


def _find_hosts_without_manifest(hosts: Sequence[HostFacts], stored: StoredNodes) -> list[HostFacts]:
    """Return the hosts that answered, and that the cluster knows as an API server's, but which have none.

    If no host has one, nothing may list the Nodes. Then kubeadm's own files show a control plane.
    """
    places = {place for aliases in find_known_api_servers(hosts, stored).values() for place in aliases}
    if not places and not any(host.setup.api for host in hosts):
        by_kubeadm = (
            host
            for host in hosts
            if host.setup.kubeconfig.startswith("/etc/kubernetes/") and not host.setup.is_standalone
        )
        places = {place for host in by_kubeadm for place in host.known_names}
    return [host for host in hosts if _has_no_control_plane_pods(host) and places & host.known_names]


def _has_no_control_plane_pods(host: HostFacts) -> bool:
    has_etcd_pod = host.setup.member and not host.setup.unit
    return not (host.why_silent or host.setup.api or has_etcd_pod)


def find_known_api_servers(hosts: Sequence[HostFacts], stored: StoredNodes) -> dict[str, set[str]]:
    """Return each API server that the cluster names, by its Node or else its address, with all that it is called."""
    live = [node for node in kube_nodes(hosts) if node.control_plane]
    nodes = live or [node for stored_nodes in stored.by_place.values() for node in stored_nodes if node.control_plane]
    servers = {node.name: {node.name, *map(normalize_host, node.addresses)} for node in nodes}
    for address in (normalize_host(address) for host in hosts for address in host.roster.api_addresses):
        if not any(address in places for places in servers.values()):
            servers[address] = {address}
    return servers


def _address(name: str, places: set[str]) -> str:
    return min(places - {name}, default=name)


def require_etcd_and_api_hosts(hosts: Sequence[HostFacts], stored: StoredNodes, *, restores: bool) -> None:
    """Raise Refused unless the hosts are those of etcd and, for a restore, of at least one API server too."""
    apis = find_api_hosts(hosts)
    members = [host for host in hosts if host.setup.member]
    servers = "; ".join(
        f"{host.name}: kube-apiserver has --etcd-servers={','.join(host.setup.etcd_servers)}" for host in apis
    )
    message = f"etcd is external, not a static pod on the control planes: {servers}"
    with_api_server = [host for host in members if host.setup.api]
    stacked_hosts = [host for host in with_api_server if not host.setup.unit]
    typed = {name for host in hosts for name in host.known_names}
    if stacked_hosts:
        stacked = [f"{host.name} ({host.setup.config.moved_to or etcd_file(host)})" for host in stacked_hosts]
        meaning = f"etcd and the API server share a host on {listed(stacked)}; runbook cannot restore a mix of both"
        step = NextStep(
            "etcdutl snapshot restore --help", "restore etcd on its own hosts, with all API servers stopped"
        )
    elif not members:
        etcd_addresses = dict.fromkeys(host_of(url) for host in apis for url in host.remote_etcd_servers)
        addresses = [address for address in etcd_addresses if address not in typed]
        meaning = "a plan needs the hosts of etcd too, and none of them has answered"
        step = _advise_more_hosts(
            hosts, addresses, "with the hosts of etcd" if addresses else "once one of etcd's hosts answers"
        )
    elif restores and not (apis or with_api_server or _find_hosts_without_manifest(hosts, stored)):
        addresses = [
            _address(name, places)
            for name, places in find_known_api_servers(hosts, stored).items()
            if not places & typed
        ]
        message = f"etcd is external: there is no API server on {listed(host.name for host in members)}"
        meaning = "a plan needs the hosts of the API servers that use this etcd, and none of them has answered"
        step = _advise_more_hosts(hosts, addresses or ["HOST"], "with the hosts of all API servers")
    else:
        return
    raise Refused(message, reference="etcd-external", facts=NO_PLAN, meaning=meaning, next=(step,))


def _advise_more_hosts(hosts: Sequence[HostFacts], addresses: Sequence[str], note: str) -> NextStep:
    return RepeatCommand.adding({"--host": [f"{hosts[0].place.ssh.user}@{address}" for address in addresses]}, note)


def add_api_hosts(
    draft: Draft, hosts: Sequence[HostFacts], resolved: Mapping[str, Iterable[str]], stored: StoredNodes
) -> list[HostFacts]:
    """Add the API hosts, also silent ones that the cluster knows. Return the surveys of all other hosts."""
    unmatched = find_known_api_servers(hosts, stored)
    without_manifest = _find_hosts_without_manifest(hosts, stored)
    api_hosts = (*find_api_hosts(hosts), *without_manifest)
    members = find_known_members([host for host in hosts if host.setup.unit], SnapshotCandidate())
    member_addresses = {host_of(url) for member in members for url in (*member.peer_urls, *member.client_urls)}
    other_hosts = []
    for host in hosts:
        advertised = normalize_host(host.setup.api.flag("advertise-address")) if host.setup.api else ""
        aliases = {*host.known_names, *resolved.get(host.name, ()), advertised}
        names = [name for name, places in unmatched.items() if places & aliases]
        has_etcd_unit = bool(host.setup.unit or (host.why_silent and aliases & member_addresses))
        is_api_host = host in api_hosts or (host.why_silent and names) or (has_etcd_unit and host.setup.api)
        if has_etcd_unit or not is_api_host:
            other_hosts.append(host)
        if not is_api_host:
            continue
        name = next(iter(names), host.hostname.lower() or host.name)
        unmatched = {other: places for other, places in unmatched.items() if other not in names}
        node = Node(name, host.place.host, (), (), host.place.ssh, host.setup.paths, host.setup.api_server)
        draft.api_hosts.append(node)
        if not (host.why_silent and has_etcd_unit):  # that one is reported as a member, and a run can leave it out
            _warn_of_api_host(draft, host, name, lacks_manifest=host in without_manifest)
    for name, places in unmatched.items():
        address = _address(name, places)
        draft.missing_addresses.append(address)
        remedy = f"run init again with --host {address} too, unless it is gone for good"
        draft.warn("api hosts", f"the API server {name} uses this etcd, but is not given with --host: {remedy}")
    return other_hosts


def _warn_of_api_host(draft: Draft, host: HostFacts, name: str, *, lacks_manifest: bool) -> None:
    if host.why_silent:
        remedy = "a restore must stop its API server: start the host, or remove this entry if it is gone for good"
        draft.warn(f"node {name}", f"{name} ({host.name}) did not answer: {host.why_silent}; {remedy}")
    elif lacks_manifest:
        text = f"{host.setup.paths.manifests} has no kube-apiserver.yaml: move the manifests back first"
        draft.warn("manifests", text, name)
    elif not host.setup.kubeconfig:
        draft.warn("kubeconfig", "no admin.conf was found that root can read, but a restore needs one", name)


def find_load_balancers(hosts: Sequence[HostFacts]) -> set[str]:
    """Return the hosts in ``--etcd-servers`` that seem to be load balancers: that list has none of the members."""
    members = find_known_members([host for host in hosts if host.setup.member], SnapshotCandidate())
    member_hosts = {host_of(url) for member in members for url in (*member.peer_urls, *member.client_urls)}
    member_hosts |= {name for host in hosts if host.setup.member for name in host.known_names}
    server_lists = [
        set(map(host_of, host.remote_etcd_servers))
        for host in hosts
        if host.remote_etcd_servers == host.setup.etcd_servers
    ]
    return {server for servers in server_lists if member_hosts and not servers & member_hosts for server in servers}


def warn_of_other_members(draft: Draft, hosts: Sequence[HostFacts]) -> None:
    """Warn of etcd servers that only an API server names."""
    named = {host_of(url) for node in draft.nodes for url in node.client_urls} | set(draft.missing_addresses)
    named |= {name for host in hosts for name in host.known_names}
    for server in dict.fromkeys(host_of(url) for host in find_api_hosts(hosts) for url in host.remote_etcd_servers):
        if server in find_load_balancers(hosts) - named:
            draft.note("nodes", f"--etcd-servers names {server}: check that this is a load balancer for these members")
        elif server not in named:
            draft.missing_addresses.append(server)
            remedy = f"run init again with --host {server} too, unless it is gone for good"
            draft.warn("nodes", f"--etcd-servers names {server}, which is not given with --host: {remedy}")


def share_paths(draft: Draft) -> None:
    """Give the etcd hosts and the API hosts each other's paths, so that the plan states them only once.

    Each kind of host knows only its own paths.
    """
    if not draft.api_hosts:
        return
    kubeconfig = draft.api_hosts[0].paths.kubeconfig
    draft.paths = replace(draft.paths, kubeconfig=kubeconfig)
    draft.nodes = [
        replace(node, paths=replace(node.paths, kubeconfig=kubeconfig), api_server=ApiServer()) for node in draft.nodes
    ]
    draft.api_hosts = [
        replace(node, paths=replace(draft.paths, manifests=node.paths.manifests, kubeconfig=node.paths.kubeconfig))
        for node in draft.api_hosts
    ]
