"""Check that the bundle fits the snapshot and the plan."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Mapping

from runbook.base.errors import Refused
from runbook.base.text import listed, printable
from runbook.checks.facts.host import plane_of
from runbook.checks.preflight import snapshot_content
from runbook.checks.preflight.snapshot_content import Obstacle, Unread
from runbook.checks.surveyed import looked
from runbook.members.nodes import nodes_in
from runbook.model import check_ids
from runbook.model.check import Answers, Check
from runbook.model.finding import ADVICE_FOR_LATER, Finding
from runbook.model.network_address import parse_ip_address
from runbook.model.plan import Plan
from runbook.model.step import RunInputs
from runbook.supervisors import flag_table
from runbook.supervisors.kubeadm import fit, kubelet
from runbook.supervisors.kubeadm.control_plane import ControlPlane, address_of

NO_BUNDLE = Unread(Obstacle.NOT_WHOLE, "the bundle was not fetched")
AGAIN = "write the plan again with `runbook init --fresh-hosts`"


class BundleFits(Check, id=check_ids.BUNDLE_FITS):
    """The bundle has the CAs and the keys of the snapshot's cluster, and the files that the plan lists."""

    advice = "Use another snapshot, or write the plan again."
    guards = "the cluster could get CAs and keys that do not belong to its data"
    why_unchanging = "It compares the bundle with the snapshot, and the run is bound to the snapshot's checksum."
    slow = True

    def look(self, plan: Plan, inputs: RunInputs) -> tuple[fit.Fit, dict[str, bool]] | Unread:
        """The comparison with the snapshot, and its Nodes."""
        source = plan.restore.snapshot
        content = snapshot_content.look(plan, inputs)
        if isinstance(content, Unread):
            return content
        if not source.bundle:
            return NO_BUNDLE
        return fit.judge(source.bundle, source.path, content), _stored_nodes(plan)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Another check says why a snapshot could not be fetched."""
        source = plan.restore.snapshot
        compared = looked(self.look, answers) or NO_BUNDLE
        if isinstance(compared, Unread):
            yield from () if source.trouble else [self.blocks("", compared.saw, "use another snapshot")]
            return
        found, nodes = compared
        plane = plane_of(plan)
        name = source.bundle.name if source.bundle else ""
        if found.faults or not plane:
            yield self.blocks("", f"{name} does not fit: {'; '.join(found.faults)}", "use another snapshot")
        elif differs := list(_differences(plan, plane)):
            yield self.blocks("", f"the plan does not match {name}: {'; '.join(differs)}", AGAIN)
        elif found.lacks:  # NewMachines blocks unless the machines have the vital ones
            saw = "; ".join([f"{name} lacks {listed(found.lacks)}", *found.unproven])
            yield self.warns("", saw, "put these files on each new machine, or use another snapshot")
        elif found.unproven:
            yield self.warns("", f"{name}: {'; '.join(found.unproven)}", "if the run fails, roll it back")
        else:
            yield self.ok("", f"{name}, from {plane.bundle.host}, has the CAs and the keys of the snapshot's cluster")
        if plane and (own := "; ".join(kubelet.not_passed_on(plane.bundle, plane.address))):
            do = f"give each new machine its own version of what it needs of these: {own}"
            yield self.warns("", f"the new machines do not get {own}", do, ADVICE_FOR_LATER)
        if plane and (doubts := list(flag_table.doubts(plane.member.command_line, plane.member.version))):
            saw = f"etcd may not start with the manifest in {name}: {printable('; '.join(doubts))}"
            yield self.warns("", saw, "use another snapshot, unless you know that its etcd takes these flags")
        if nodes and (odd := list(_odd_removals(plan, nodes))):
            yield self.warns("", "; ".join(odd), "correct spec.restore.freshHosts.removeNodes, unless you mean that")


def _stored_nodes(plan: Plan) -> dict[str, bool]:
    """Return by name whether a Node of the snapshot is a control plane; nothing if the Nodes cannot be read."""
    with contextlib.suppress(Refused), plan.restore.snapshot.path.open("rb") as file:
        if plane := plane_of(plan):
            return {node.name: node.control_plane for node in nodes_in(file, plane.api.etcd_prefix)}
    return {}


def _odd_removals(plan: Plan, nodes: Mapping[str, bool]) -> Iterator[str]:
    removed = plan.required_fresh_hosts.remove_nodes
    if unknown := [name for name in removed if name not in nodes]:
        yield f"the snapshot has no Node {listed(unknown)}"
    if workers := [name for name in removed if name in nodes and not nodes[name]]:
        yield f"these workers are deleted with their pods: {listed(workers)}"
    if left := [name for name, controls in nodes.items() if controls and name not in removed]:
        yield f"these Nodes of lost control planes stay: {printable(listed(left))}"


def _differences(plan: Plan, plane: ControlPlane) -> Iterator[str]:
    how = plan.required_fresh_hosts
    if unlisted := sorted({*plane.files} - {*how.files}):
        yield f"the plan does not list {listed(unlisted)}"
    if lacking := sorted({*how.files} - {*plane.files}):
        yield f"the bundle does not have {listed(lacking)}"
    if how.old_endpoint != plane.endpoint:
        yield f"the cluster's endpoint was {plane.endpoint}, not {how.old_endpoint}"
    for node in plan.nodes:
        own, old = parse_ip_address(address_of(node)), parse_ip_address(plane.address)
        if not own or not old or own.version != old.version:
            yield f"{node.name} needs an IP address of the same family as {plane.address} in its peerURLs"
        elif (wanted := plane.on(node, address_of(node))) != node:
            keys = {"peer_urls": "peerURLs", "client_urls": "clientURLs", "paths": "paths", "api_server": "apiServer"}
            wrong = (key for field, key in keys.items() if getattr(wanted, field) != getattr(node, field))
            yield f"the manifests give {node.name} other {listed(wrong)}"
