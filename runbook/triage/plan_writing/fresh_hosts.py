"""``runbook init --fresh-hosts``: the draft of a plan for new machines, from a snapshot and its bundle."""

import contextlib
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import Any

from runbook.base import age_keys
from runbook.base.errors import NextStep, Refused, RepeatCommand, UsageError
from runbook.base.pasting import format_command
from runbook.base.text import listed
from runbook.base.untrusted import ParseError
from runbook.control_plane.facts.records import HostFacts
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.control_plane.supervisors.kubeadm import carry_over, control_plane, needs, new_manifests
from runbook.control_plane.supervisors.kubeadm.archived_bundle import NoKeys
from runbook.control_plane.supervisors.kubeadm.control_plane import ControlPlane
from runbook.control_plane.supervisors.kubeadm.lost_host import BY_HAND
from runbook.control_plane.supervisors.kubeadm.stored_bundle import read_for_new_machines
from runbook.hosts.parallel import connect
from runbook.hosts.programs.kubernetes import KubeNode
from runbook.plan.bundle import Bundle
from runbook.plan.file.builder import build_plan_snapshot
from runbook.plan.network_address import host_of, parse_ip_address
from runbook.plan.plan import ApiServer, FreshHosts, Plan
from runbook.plan.step import RunInputs, Target
from runbook.plan.transport import READ_ONLY_CLAIM
from runbook.snapshots.etcd_files.format.bolt import NotBolt
from runbook.snapshots.etcd_files.objects.index import Index, WantedKeys
from runbook.snapshots.members.nodes import read_nodes
from runbook.snapshots.members.recovery.rebuild import open_database
from runbook.snapshots.sources.download import UNAVAILABLE, backup_of, locate
from runbook.snapshots.sources.opening.flaws import Use
from runbook.snapshots.sources.opening.opener import Download, open_snapshot
from runbook.snapshots.stores.sealing import Locked
from runbook.triage.plan_writing import draft as drafting
from runbook.triage.plan_writing import settings, worker_logins
from runbook.triage.plan_writing.draft import Draft, StoredNodes, common_login
from runbook.triage.plan_writing.output_file import NO_PLAN


@dataclass(frozen=True)
class LostCluster:
    """What a store says of the lost cluster. ``secrets`` has a revision for each ``namespace/name``."""

    name: str
    bundle: Bundle
    nodes: tuple[KubeNode, ...]
    secrets: dict[str, int]
    nodes_error: str = ""
    """Why the Nodes could not be read."""

    @cached_property
    def control_plane(self) -> ControlPlane:
        """The control plane that the bundle describes. Use this only for a bundle that has its manifests."""
        return control_plane.parse_control_plane(self.bundle)


def can_read(source: str) -> bool:
    """Return False for a source that is lost with the old hosts, and for none."""
    return bool(source) and not source.startswith(("host://", "member://"))


def read_backup(url: str, cluster: str = "") -> LostCluster:
    """Download the snapshot and its bundle. Raises UsageError and Refused."""
    source = build_plan_snapshot({"from": url}, Path.cwd()) if url else None
    if source and source.recovery:
        source = source.base
    if not (source and source.store) or source.store.url.startswith("host://"):
        raise UsageError(
            "--fresh-hosts needs --snapshot with a backup on this machine, or a URL such as s3://BUCKET/PREFIX?latest",
            reference="snapshot-argument-invalid",
            facts=NO_PLAN,
            meaning="new machines need a bundle, or a copy of /etc/kubernetes/pki with or beside the snapshot; "
            "if both are on a host, copy them to this machine",
            next=("runbook init --help",),
        )
    try:
        store, selection = locate(source.source, cluster, needs_bundle=True)
        download = Download(age_keys.identities_from_environment())
        with (
            open_snapshot(backup_of(store, selection), Use.READ, download=download) as copy,
            copy.path.open("rb") as file,
        ):
            bundle = read_for_new_machines(store, selection, file, copy.unpacked.files, _keys_for)
            if external_keys := needs.external_keys(bundle):
                raise NoKeys(
                    f"the cluster has an external CA, so {bundle.name} lacks {listed(external_keys)}, "
                    "and runbook cannot sign the certificates of new machines",
                    "set the machines up with kubeadm, with certificates from that CA and the bundle's other files "
                    "(`age -d` and `tar -x` unpack it); then restore onto them without --fresh-hosts",
                )
            etcd_prefix = needs.etcd_prefix(bundle)
            if not bundle.lost_host:
                _parse_movable(bundle)  # before any host is asked
            prefix = f"{etcd_prefix}/secrets/"
            index = Index("the snapshot", open_database(file), WantedKeys(prefix=prefix.encode()), ())
            secrets = {
                key.decode(errors="replace").removeprefix(prefix): index.read_stored(key)[0] for key in index.live
            }
            backup = LostCluster(selection.sidecar.cluster if selection.sidecar else Draft.name, bundle, (), secrets)
            try:
                return replace(backup, nodes=read_nodes(file, etcd_prefix))
            except Refused as error:
                return replace(backup, nodes_error=error.message)
    except (NotBolt, *UNAVAILABLE) as error:
        steps = [RepeatCommand.unchanged("after fixing the problem")]
        if isinstance(error, Locked):
            note = "FILE has the private key of one of the backup's recipients"
            steps.insert(0, NextStep(f"export {age_keys.IDENTITY_VARIABLE}=FILE", note))
        if isinstance(error, NoKeys):
            extract = format_command(t"runbook snapshot extract {url} -n NAMESPACE -o objects.yaml")
            steps.append(NextStep(extract, "needs no CA: writes a namespace's objects, for any other cluster"))
        raise _unavailable_error(f"--snapshot {url}: {getattr(error, 'message', error)}", steps) from error


def _unavailable_error(message: str, steps: Sequence[NextStep]) -> Refused:
    return Refused(
        message,
        reference="bundle-unavailable",
        facts=NO_PLAN,
        meaning="a plan for new machines is made from a snapshot and the cluster's keys",
        next=tuple(steps),
    )


def _parse_movable(bundle: Bundle) -> ControlPlane:
    """Parse the bundle's control plane. Raises ParseError, also if the manifests work only on their own host."""
    plane = control_plane.parse_control_plane(bundle)
    if obstacles := "; ".join(plane.obstacles()):
        do = (
            "to let kubeadm write new manifests, put the snapshot into a directory that contains only a copy of "
            "/etc/kubernetes/pki"
        )
        if bundle.new_manifests:
            do = BY_HAND
        raise ParseError(f"the manifests in {bundle.name} do not work on other machines: {obstacles}; {do}")
    return plane


def with_manifests(backup: LostCluster, hosts: Sequence[HostFacts]) -> LostCluster:
    """Let a new machine's kubeadm write the manifests that the backup lacks. Raises Refused."""
    if not backup.bundle.lost_host:
        return backup
    _require_fresh_hosts(backup.bundle.lost_host.address, hosts)
    plan = Plan("init", tuple(host.node for host in hosts))
    targets = [Target(plan, RunInputs(run="init"), node) for node in plan.nodes]
    try:
        with contextlib.closing(connect(targets, READ_ONLY_CLAIM)) as connections:
            bundle = new_manifests.add_to(backup.bundle, connections, [node.name for node in plan.nodes])
        _parse_movable(bundle)
    except (new_manifests.NotWritten, ParseError) as error:
        raise _unavailable_error(str(error), [RepeatCommand.unchanged("after fixing the problem")]) from error
    return replace(backup, bundle=bundle)


def _keys_for(name: str) -> Sequence[Any]:
    if not (keys := age_keys.identities_from_environment()):
        raise Locked(f"{name} is encrypted, and {age_keys.IDENTITY_VARIABLE} names no private key")
    return keys


def make_draft(backup: LostCluster, hosts: Sequence[HostFacts], source: SnapshotCandidate) -> Draft:
    """Return the content of the plan. Raises Refused unless all hosts are new machines that answer."""
    plane = backup.control_plane
    _require_fresh_hosts(plane.address, hosts)
    draft = Draft(source=source, name=backup.name)
    for host in hosts:
        address, *others = _usable_addresses(host, plane.address)
        node = plane.node_at(replace(host.node, name=host.hostname.lower()), address)
        draft.nodes.append(node)
        if others:
            warning = f"the host also has {listed(others)}: check that the cluster should use {address}"
            draft.warn(f"node {node.name}", warning, node.name)
    draft.ssh = common_login(draft.nodes)
    draft.paths = draft.nodes[0].paths
    stored = StoredNodes({"the snapshot": backup.nodes}, [backup.nodes_error] if backup.nodes_error else [])
    drafting.add_workers(draft, hosts, (), worker_logins.find_known_keys(hosts, stored), stored)
    old_nodes = [node for node in backup.nodes if node.control_plane]
    lost = list(
        dict.fromkeys([plane.address, *(node.internal for node in old_nodes if parse_ip_address(node.internal))])
    )
    draft.fresh_hosts = FreshHosts(
        _choose_endpoint(draft, plane, old_nodes),
        plane.endpoint,
        plane.files,
        tuple(node.name for node in old_nodes),
        old_servers=tuple(ApiServer(address, plane.api_address.secure_port).socket for address in lost),
        taint=not old_nodes or any(node.tainted for node in old_nodes),
        new_manifests=plane.bundle.new_manifests,
        from_mirror_pods=plane.bundle.mirrored if plane.bundle.lost_host else None,
    )
    if plane.bundle.new_manifests:
        _warn_of_new_manifests(draft, draft.fresh_hosts, plane.bundle)
    new_addresses = {host_of(node.peer_urls[0]) for node in draft.nodes}
    if stale := _find_stale_files(plane, {*lost} - new_addresses):
        draft.warn(
            "files",
            f"{listed(stale)}: this still contains the address of a lost machine; correct it on the new machines",
        )
    for note in plane.bundle.search_notes:
        draft.warn("files", note)
    if lacking := needs.describe_lacks(plane.bundle):
        draft.warn("files", f"the bundle lacks {listed(lacking)}: put that on each new machine before the run")
    if (user := plane.member.user) is not None:
        draft.owner = f"{user}:{user if plane.member.group is None else plane.member.group}"
    settings.choose_bump(draft, hosts)
    if "RBAC" in plane.api.urls("authorization-mode"):
        draft.rbac = ["clusterrole/cluster-admin"]
    if secret := settings.oldest_secret(backup.secrets):
        draft.secrets = [secret]
    return draft


def _warn_of_new_manifests(draft: Draft, fresh_hosts: FreshHosts, bundle: Bundle) -> None:
    draft.warn("new manifests", new_manifests.describe(fresh_hosts))
    if bundle.mirrored:
        draft.warn(
            "mirror pods",
            f"review fromMirrorPods ({listed(entry.name for entry in bundle.mirrored)}), and remove what you do not "
            "recognise: these pods run as root, and anybody who could create pods in kube-system could forge one",
        )
    if left_out := "; ".join(carry_over.describe_left_out(bundle)):
        draft.warn("mirror pods", f"the new machines do not get {left_out}; {carry_over.SUPPLY_BY_HAND}")


def _find_stale_files(plane: ControlPlane, lost_addresses: set[str]) -> list[str]:
    """Return the bundle's files that would still name the address of a lost machine.

    In a manifest from a mirror pod, each new machine gets its own address in place of that host's address. So only the
    addresses of other hosts count there.
    """
    mirrored = [entry.manifest for entry in plane.bundle.mirrored]
    copied = [path for path in plane.files_naming(sorted(lost_addresses)) if path not in mirrored]
    other_hosts = sorted(lost_addresses - {plane.address})
    return [*copied, *(path for path in mirrored if plane.has_address_in(path, other_hosts))]


def _require_fresh_hosts(old_address: str, hosts: Sequence[HostFacts]) -> None:
    names = Counter(host.hostname.lower() for host in hosts)
    for host in hosts:
        why = host.why_silent
        if not why and (host.setup.member or host.setup.api or host.setup.manifests):
            why = "it has a control plane or static pods; for a cluster whose hosts still exist, type `runbook triage`"
        elif not why and not _usable_addresses(host, old_address):
            why = f"it has no address of the same family as the old {old_address}"
        elif not why and names[host.hostname.lower()] > 1:
            why = f"another host has the name {host.hostname} too, and each Node needs its own"
        if why:
            raise Refused(
                f"{host.name} cannot be used as a new machine: {why}",
                reference="host-not-fresh",
                facts=NO_PLAN,
                meaning="every host must answer, and must not be set up as part of a cluster",
                next=(RepeatCommand.unchanged("after fixing the problem"),),
            )


def _usable_addresses(host: HostFacts, old_address: str) -> list[str]:
    """Return the typed address if the host has it, and else all that it has in the cluster's family."""
    family = getattr(parse_ip_address(old_address), "version", 0)
    in_family = [address for address in map(parse_ip_address, host.addresses) if address and address.version == family]
    typed = [address for address in in_family if address == parse_ip_address(host.place.host)]
    return [str(address) for address in typed or in_family]


def _choose_endpoint(draft: Draft, plane: ControlPlane, old_nodes: Sequence[KubeNode]) -> str:
    """Return the control plane endpoint for the new machines, and add a note or a warning about it to the draft.

    A name or a virtual IP is kept. The address of a lost machine is replaced by that of the first new machine.
    """
    lost = {plane.address, *(place for node in old_nodes for place in (node.name, *node.addresses))}
    new = {place for node in draft.nodes for place in (node.name, host_of(node.peer_urls[0]))}
    if host_of(plane.endpoint) not in lost - new:
        draft.note("endpoint", "point this address to the new machines before the run, or write another one here")
        return plane.endpoint
    first = ApiServer(host_of(draft.nodes[0].peer_urls[0]), plane.api_address.secure_port).socket
    reason = f"the old endpoint {plane.endpoint} was a lost machine, so this plan uses {first}"
    draft.warn("endpoint", f"{reason}; if you have a load balancer, write its address into the plan")
    return first
