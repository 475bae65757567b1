"""``runbook init --fresh-hosts``: the draft of a plan for new machines, from a snapshot and its bundle."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from runbook.base import age_keys
from runbook.base.errors import NextStep, Refused, UsageError
from runbook.base.text import listed
from runbook.base.untrusted import ParseError
from runbook.cluster.kubernetes import KubeNode
from runbook.discovery import draft as drafting
from runbook.discovery import settings, worker_logins
from runbook.discovery.draft import Draft, StoredNodes, common_login
from runbook.discovery.output_file import NO_PLAN
from runbook.etcd_files.format.bolt import NotBolt
from runbook.etcd_files.objects.index import Index, Wanted
from runbook.members.nodes import nodes_in
from runbook.members.recovery.rebuild import opened
from runbook.model.network_address import host_of, parse_ip_address
from runbook.model.plan import ApiServer, FreshHosts
from runbook.planfile.builder import build_plan_snapshot
from runbook.sources.download import UNAVAILABLE, backup_of, located
from runbook.sources.opening.flaws import Use
from runbook.sources.opening.opener import Download, open_snapshot
from runbook.stores.sealing import Locked
from runbook.supervisors.kubeadm import control_plane, needs
from runbook.supervisors.kubeadm.control_plane import ControlPlane
from runbook.supervisors.kubeadm.stored import for_new_machines
from runbook.survey.facts import HostFacts
from runbook.survey.facts.snapshot import Source


@dataclass(frozen=True)
class Backup:
    """What a store says of the lost cluster. ``secrets`` has a revision for each ``namespace/name``."""

    cluster: str
    plane: ControlPlane
    nodes: tuple[KubeNode, ...]
    secrets: dict[str, int]
    unread: str = ""
    """Why the Nodes could not be read."""


def read(url: str, typed_command: str, cluster: str = "") -> Backup:
    """Download the snapshot and its bundle. Raises UsageError and Refused."""
    source = build_plan_snapshot({"from": url}, Path.cwd()) if url else None
    if source and source.recovery:
        source = source.base
    if not (source and source.store) or source.store.url.startswith("host://"):
        raise UsageError(
            "--fresh-hosts needs --snapshot with a backup on this machine, or a URL such as s3://BUCKET/PREFIX?latest",
            reference="snapshot-argument-invalid",
            true=NO_PLAN,
            means="new machines need the snapshot's bundle, or a tar of /etc/kubernetes with or beside the snapshot",
            next=("runbook init --help",),
        )
    try:
        store, selection = located(source.source, cluster, needs_bundle=True)
        download = Download(age_keys.of_environment())
        with (
            open_snapshot(backup_of(store, selection), Use.READ, download=download) as copy,
            copy.path.open("rb") as file,
        ):
            bundle = for_new_machines(store, selection, file, copy.unpacked.files, _keys_for)
            plane = control_plane.of(bundle)
            if obstacles := "; ".join(plane.obstacles()):
                raise ParseError(f"the manifests in {bundle.name} do not work on other machines: {obstacles}")
            prefix = f"{plane.api.etcd_prefix}/secrets/"
            index = Index("the snapshot", opened(file), Wanted(prefix=prefix.encode()), ())
            secrets = {key.decode(errors="replace").removeprefix(prefix): index.stored(key)[0] for key in index.live}
            backup = Backup(selection.sidecar.cluster if selection.sidecar else Draft.name, plane, (), secrets)
            try:
                return replace(backup, nodes=nodes_in(file, plane.api.etcd_prefix))
            except Refused as error:
                return replace(backup, unread=error.message)
    except (NotBolt, *UNAVAILABLE) as error:
        steps = [NextStep(typed_command, "after fixing the problem")]
        if isinstance(error, Locked):
            note = "FILE has the private key of one of the backup's recipients"
            steps.insert(0, NextStep(f"export {age_keys.IDENTITY}=FILE", note))
        raise Refused(
            f"--snapshot {url}: {getattr(error, 'message', error)}",
            reference="bundle-unavailable",
            true=NO_PLAN,
            means="a plan for new machines is made from a snapshot and its bundle",
            next=tuple(steps),
        ) from error


def _keys_for(name: str) -> Sequence[Any]:
    if not (keys := age_keys.of_environment()):
        raise Locked(f"{name} is encrypted, and {age_keys.IDENTITY} names no private key")
    return keys


def draft(backup: Backup, hosts: Sequence[HostFacts], source: Source, typed_command: str) -> Draft:
    """Return the content of the plan. Raises Refused unless all hosts are new machines that answer."""
    _require_fresh_hosts(backup, hosts, typed_command)
    plane = backup.plane
    draft = Draft(source=source, name=backup.cluster)
    for host in hosts:
        address, *others = _usable_addresses(host, plane)
        node = plane.on(replace(host.node, name=host.hostname.lower()), address)
        draft.nodes.append(node)
        if others:
            warning = f"the host also has {listed(others)}: check that the cluster should use {address}"
            draft.warn(f"node {node.name}", warning, node.name)
    draft.ssh = common_login(draft.nodes)
    draft.paths = draft.nodes[0].paths
    stored = StoredNodes({"the snapshot": backup.nodes}, [backup.unread] if backup.unread else [])
    drafting.add_workers(draft, hosts, (), worker_logins.known(hosts, stored), stored)
    old_nodes = [node for node in backup.nodes if node.control_plane]
    lost = list(
        dict.fromkeys([plane.address, *(node.internal for node in old_nodes if parse_ip_address(node.internal))])
    )
    draft.fresh = FreshHosts(
        _choose_endpoint(draft, plane, old_nodes),
        plane.endpoint,
        plane.files,
        tuple(node.name for node in old_nodes),
        old_servers=tuple(ApiServer(address, plane.listens.secure_port).socket for address in lost),
        taint=not old_nodes or any(node.tainted for node in old_nodes),
    )
    new_addresses = {host_of(node.peer_urls[0]) for node in draft.nodes}
    if stale := plane.naming(sorted({*lost} - new_addresses)):
        draft.warn(
            "files", f"{listed(stale)}: the address of a lost machine stays in there; correct it on the new ones"
        )
    if lacking := needs.lacks(plane.bundle):
        draft.warn("files", f"the bundle lacks {listed(lacking)}: put that on each new machine before the run")
    if (user := plane.member.user) is not None:
        draft.owner = f"{user}:{user if plane.member.group is None else plane.member.group}"
    settings.bump(draft, hosts)
    if "RBAC" in plane.api.urls("authorization-mode"):
        draft.rbac = ["clusterrole/cluster-admin"]
    if secret := settings.oldest_secret(backup.secrets):
        draft.secrets = [secret]
    return draft


def _require_fresh_hosts(backup: Backup, hosts: Sequence[HostFacts], typed_command: str) -> None:
    names = Counter(host.hostname.lower() for host in hosts)
    for host in hosts:
        why = host.silent
        if not why and (host.setup.member or host.setup.api or host.setup.manifests):
            why = "it has a control plane or static pods; for a cluster whose hosts still exist, type `runbook triage`"
        elif not why and not _usable_addresses(host, backup.plane):
            why = f"it has no address of the same family as the old {backup.plane.address}"
        elif not why and names[host.hostname.lower()] > 1:
            why = f"another host has the name {host.hostname} too, and each Node needs its own"
        if why:
            raise Refused(
                f"{host.name} cannot be used as a new machine: {why}",
                reference="host-not-fresh",
                true=NO_PLAN,
                means="every host must answer, and have nothing of a cluster",
                next=(NextStep(typed_command, "after fixing the problem"),),
            )


def _usable_addresses(host: HostFacts, plane: ControlPlane) -> list[str]:
    """Return the typed address if the host has it, and else all that it has in the cluster's family."""
    family = getattr(parse_ip_address(plane.address), "version", 0)
    in_family = [address for address in map(parse_ip_address, host.addresses) if address and address.version == family]
    typed = [address for address in in_family if address == parse_ip_address(host.place.host)]
    return [str(address) for address in typed or in_family]


def _choose_endpoint(draft: Draft, plane: ControlPlane, old_nodes: Sequence[KubeNode]) -> str:
    """A name or a virtual IP stays. The address of a lost machine cannot."""
    lost = {plane.address, *(place for node in old_nodes for place in (node.name, *node.addresses))}
    new = {place for node in draft.nodes for place in (node.name, host_of(node.peer_urls[0]))}
    if host_of(plane.endpoint) not in lost - new:
        draft.note("endpoint", "point this address to the new machines before the run, or write another one here")
        return plane.endpoint
    first = ApiServer(host_of(draft.nodes[0].peer_urls[0]), plane.listens.secure_port).socket
    reason = f"the old endpoint {plane.endpoint} was a lost machine, so this plan uses {first}"
    draft.warn("endpoint", f"{reason}; if you have a load balancer, write its address into the plan")
    return first
