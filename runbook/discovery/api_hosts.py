"""With an external etcd: find the hosts of the API servers, and name those that are missing. Pure."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace

from runbook.base.errors import NextStep, Refused
from runbook.base.text import listed
from runbook.discovery.draft import Draft, StoredNodes, etcd_file, kube_nodes, members_of
from runbook.discovery.output_file import NO_PLAN
from runbook.model.network_address import host_of, normalize_host
from runbook.model.plan import ApiServer, Node
from runbook.survey.facts import HostFacts
from runbook.survey.facts.snapshot import Source

Again = Callable[[Sequence[str]], str]
"""Returns the same command with these further hosts."""


def among(seen: Sequence[HostFacts]) -> list[HostFacts]:
    """Return the hosts whose API server uses an external etcd.

    An API server may list other control planes. That is no external etcd, even if its own host has lost its etcd.yaml.
    If all members have hosts of their own, one that names its own host reaches them through a load balancer there.
    """
    members = [s for s in seen if s.setup.member]
    if members and all(s.setup.etcd_only for s in members):
        return [s for s in seen if s.setup.etcd_servers]
    ours = {name for s in seen if s.setup.api and not s.setup.unit for name in s.called}
    return [s for s in seen if s.api_only and not ours & {host_of(url) for url in s.foreign}]


def is_external(seen: Sequence[HostFacts]) -> bool:
    """Return True if the hosts show an external etcd. A control plane without its files may look like one."""
    alone = any(s.setup.etcd_only and s.setup.has_etcd_manifest for s in seen)
    apart = any(s.setup.etcd_only and s.setup.unit for s in seen)
    has_stacked_host = any(s.setup.member and s.setup.api for s in seen)
    return bool(among(seen)) or apart or (alone and not has_stacked_host)


def lacks_one(seen: Sequence[HostFacts], stored: StoredNodes) -> bool:
    """Return True if etcd is a unit, and the Nodes show that a member which did not answer is no control plane."""
    units = [s for s in seen if s.setup.unit]
    places = {place for name, called in known(seen, stored).items() if called != {name} for place in called}
    if not units or not all(places & s.called for s in units):  # then the Nodes do not know the members' hosts
        return False
    return any(not places & {host_of(url) for url in one.peer_urls} for one in members_of(units, Source()))


def _without_manifest(seen: Sequence[HostFacts], stored: StoredNodes) -> list[HostFacts]:
    """Return the hosts that answered, and that the cluster knows as an API server's, but which have none.

    If no host has one, nothing may list the Nodes. Then kubeadm's own files show a control plane.
    """
    places = {place for called in known(seen, stored).values() for place in called}
    if not places and not any(s.setup.api for s in seen):
        by_kubeadm = (s for s in seen if s.setup.kubeconfig.startswith("/etc/kubernetes/") and not s.setup.standalone)
        places = {place for s in by_kubeadm for place in s.called}
    return [s for s in seen if _has_no_control_plane_pods(s) and places & s.called]


def _has_no_control_plane_pods(host: HostFacts) -> bool:
    has_etcd_pod = host.setup.member and not host.setup.unit
    return not (host.silent or host.setup.api or has_etcd_pod)


def known(seen: Sequence[HostFacts], stored: StoredNodes) -> dict[str, set[str]]:
    """Return each API server that the cluster names, by its Node or else its address, with all that it is called."""
    live = [node for node in kube_nodes(seen) if node.control_plane]
    nodes = live or [node for found in stored.found.values() for node in found if node.control_plane]
    found = {node.name: {node.name, *map(normalize_host, node.addresses)} for node in nodes}
    for address in (normalize_host(address) for s in seen for address in s.roster.api_addresses):
        if not any(address in places for places in found.values()):
            found[address] = {address}
    return found


def _address(name: str, places: set[str]) -> str:
    return min(places - {name}, default=name)


def refuse_half(seen: Sequence[HostFacts], stored: StoredNodes, again: Again, *, restores: bool) -> None:
    """Raise Refused unless the hosts are those of etcd and, for a restore, of at least one API server too."""
    apis = among(seen)
    members = [s for s in seen if s.setup.member]
    servers = "; ".join(f"{s.name}: kube-apiserver has --etcd-servers={','.join(s.setup.etcd_servers)}" for s in apis)
    said = f"etcd is external, not a static pod on the control planes: {servers}"
    both = [s for s in members if s.setup.api]
    if stacked := [f"{s.name} ({s.setup.config.moved_to or etcd_file(s)})" for s in both if not s.setup.unit]:
        means = f"etcd and the API server share a host on {listed(stacked)}; runbook cannot restore a mix of both"
        step = NextStep(
            "etcdutl snapshot restore --help", "restore etcd on its own hosts, with all API servers stopped"
        )
    elif not members:
        typed = {name for s in seen for name in s.called}
        hosts = [host for host in dict.fromkeys(host_of(url) for s in apis for url in s.foreign) if host not in typed]
        means = "a plan needs the hosts of etcd too, and none of them has answered"
        step = NextStep(again(hosts), "with the hosts of etcd" if hosts else "once one of etcd's hosts answers")
    elif restores and not (apis or both or _without_manifest(seen, stored)):
        typed = {name for s in seen for name in s.called}
        hosts = [_address(name, places) for name, places in known(seen, stored).items() if not places & typed]
        said = f"etcd is external: there is no API server on {listed(s.name for s in members)}"
        means = "a plan needs the hosts of the API servers that use this etcd, and none of them has answered"
        step = NextStep(again(hosts or ["HOST"]), "with the hosts of all API servers")
    else:
        return
    raise Refused(said, reference="etcd-external", true=NO_PLAN, means=means, next=(step,))


def add(
    draft: Draft, seen: Sequence[HostFacts], resolved: Mapping[str, Iterable[str]], stored: StoredNodes
) -> list[HostFacts]:
    """Add the API hosts, also silent ones that the cluster knows. Return the surveys of all other hosts."""
    unmatched = known(seen, stored)
    without_manifest = _without_manifest(seen, stored)
    api_hosts = (*among(seen), *without_manifest)
    members = members_of([host for host in seen if host.setup.unit], Source())
    member_addresses = {host_of(url) for member in members for url in (*member.peer_urls, *member.client_urls)}
    other_hosts = []
    for host in seen:
        advertised = normalize_host(host.setup.api.flag("advertise-address")) if host.setup.api else ""
        aliases = {*host.called, *resolved.get(host.name, ()), advertised}
        names = [name for name, places in unmatched.items() if places & aliases]
        has_etcd_unit = bool(host.setup.unit or (host.silent and aliases & member_addresses))
        is_api_host = host in api_hosts or (host.silent and names) or (has_etcd_unit and host.setup.api)
        if has_etcd_unit or not is_api_host:
            other_hosts.append(host)
        if not is_api_host:
            continue
        name = next(iter(names), host.hostname.lower() or host.name)
        unmatched = {other: places for other, places in unmatched.items() if other not in names}
        node = Node(name, host.place.host, (), (), host.place.ssh, host.setup.paths, host.setup.api_server)
        draft.api_hosts.append(node)
        if not (host.silent and has_etcd_unit):  # that one is reported as a member, and a run can leave it out
            _warn_of_api_host(draft, host, name, lacks_manifest=host in without_manifest)
    for name, places in unmatched.items():
        address = _address(name, places)
        draft.missing.append(address)
        remedy = f"run init again with --host {address} too, unless it is gone for good"
        draft.warn("api hosts", f"the API server {name} uses this etcd, but is not given with --host: {remedy}")
    return other_hosts


def _warn_of_api_host(draft: Draft, host: HostFacts, name: str, *, lacks_manifest: bool) -> None:
    if host.silent:
        remedy = "a restore must stop its API server: start the host, or remove this entry if it is gone for good"
        draft.warn(f"node {name}", f"{name} ({host.name}) did not answer: {host.silent}; {remedy}")
    elif lacks_manifest:
        text = f"{host.setup.paths.manifests} has no kube-apiserver.yaml: move the manifests back first"
        draft.warn("manifests", text, name)
    elif not host.setup.kubeconfig:
        draft.warn("kubeconfig", "no admin.conf was found that root can read, but a restore needs one", name)


def balancers(seen: Sequence[HostFacts]) -> set[str]:
    """Return the hosts in ``--etcd-servers`` that seem to be load balancers: that list has none of the members."""
    members = members_of([s for s in seen if s.setup.member], Source())
    member_hosts = {host_of(url) for member in members for url in (*member.peer_urls, *member.client_urls)}
    member_hosts |= {name for s in seen if s.setup.member for name in s.called}
    server_lists = [set(map(host_of, s.foreign)) for s in seen if s.foreign == s.setup.etcd_servers]
    return {host for hosts in server_lists if member_hosts and not hosts & member_hosts for host in hosts}


def name_other_members(draft: Draft, seen: Sequence[HostFacts]) -> None:
    """Warn of etcd servers that only an API server names."""
    named = {host_of(url) for node in draft.nodes for url in node.client_urls} | set(draft.missing)
    named |= {name for s in seen for name in s.called}
    for host in dict.fromkeys(host_of(url) for s in among(seen) for url in s.foreign):
        if host in balancers(seen) - named:
            draft.note("nodes", f"--etcd-servers names {host}: check that this is a load balancer for these members")
        elif host not in named:
            draft.missing.append(host)
            add = f"run init again with --host {host} too, unless it is gone for good"
            draft.warn("nodes", f"--etcd-servers names {host}, which is not given with --host: {add}")


def share_paths(draft: Draft) -> None:
    """Each kind of host knows only its own paths. Give both the other's, so that the plan states them once."""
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
