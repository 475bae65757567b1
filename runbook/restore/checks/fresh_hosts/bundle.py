"""Check that the bundle fits the snapshot and the plan."""

import contextlib
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from runbook.base.errors import Refused
from runbook.base.text import listed, printable
from runbook.control_plane.checks.facts.host import bundled_control_plane
from runbook.control_plane.checks.surveyed import LookingCheck
from runbook.control_plane.supervisors import flag_table
from runbook.control_plane.supervisors.kubeadm import carry_over, fit, kubelet, new_machine, new_manifests
from runbook.control_plane.supervisors.kubeadm.control_plane import ControlPlane, address_of
from runbook.plan import check_ids
from runbook.plan.bundle import Bundle
from runbook.plan.check import Answers
from runbook.plan.finding import ADVICE_FOR_LATER, Finding
from runbook.plan.network_address import parse_ip_address
from runbook.plan.plan import Plan
from runbook.plan.step import RunInputs
from runbook.restore.checks.preflight import snapshot_content
from runbook.restore.checks.preflight.snapshot_content import Obstacle, UnreadSnapshot
from runbook.snapshots.members.nodes import read_nodes

NO_BUNDLE = UnreadSnapshot(Obstacle.NOT_WHOLE, "the bundle was not fetched")
WRITE_PLAN_AGAIN = "write the plan again with `runbook init --fresh-hosts`"
BRING_OTHER_KEYS = (
    f"put the snapshot and a copy of the right keys into a separate directory, and {WRITE_PLAN_AGAIN}; "
    "or use another snapshot; if the CAs are lost or have expired, restore into a new cluster, without --fresh-hosts"
)


@dataclass(frozen=True)
class BundleComparison:
    """How the bundle fits the snapshot. ``nodes`` says of each Node in the snapshot whether it is a control plane."""

    verdict: fit.BundleFit
    nodes: Mapping[str, bool]


class BundleFits(LookingCheck[BundleComparison | UnreadSnapshot], id=check_ids.BUNDLE_FITS):
    """The bundle has the CAs and the keys of the snapshot's cluster, and the files that the plan lists."""

    advice = "Use another snapshot, or write the plan again."
    guards = "the cluster could get CAs and keys that do not belong to its data"
    is_never_ignored = True
    why_unchanging = "It compares the bundle with the snapshot, and the run is bound to the snapshot's checksum."
    slow = True

    def look(self, plan: Plan, inputs: RunInputs) -> BundleComparison | UnreadSnapshot:
        """Compare the bundle with the snapshot, and read the snapshot's Nodes."""
        source = plan.as_restore.snapshot
        content = snapshot_content.read_snapshot_content(plan, inputs)
        if isinstance(content, UnreadSnapshot):
            return content
        if not source.bundle:
            return NO_BUNDLE
        return BundleComparison(
            fit.compare_with_snapshot(source.bundle, source.path, content), _read_stored_nodes(plan)
        )

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report where the bundle does not fit the snapshot or the plan.

        A failed download is reported by another check.
        """
        source = plan.as_restore.snapshot
        comparison = self.look_result(answers) or NO_BUNDLE
        if isinstance(comparison, UnreadSnapshot):
            if not source.trouble:
                yield self.blocks("", comparison.saw, "use another snapshot")
            return
        plane = bundled_control_plane(plan)
        name = source.bundle.name if source.bundle else ""
        yield self._judge_fit(plan, name, comparison.verdict, plane)
        if plane and (withheld := "; ".join(kubelet.settings_not_passed_on(plane.bundle, plane.address))):
            do = f"if the new machines need any of these, set them up on each machine yourself: {withheld}"
            yield self.warns("", f"the new machines do not get {withheld}", do, ADVICE_FOR_LATER)
        if plane and source.bundle and source.bundle.lost_host:
            yield from self._judge_mirror_pods(plan, source.bundle)
        if plane and (doubts := list(flag_table.describe_doubts(plane.member.command_line, plane.member.version))):
            saw = f"etcd may not start with the manifest in {name}: {printable('; '.join(doubts))}"
            yield self.warns("", saw, "use another snapshot, unless you know that its etcd accepts these flags")
        if comparison.nodes and (oddities := list(_find_odd_removals(plan, comparison.nodes))):
            do = "correct spec.restore.freshHosts.removeNodes, unless this is what you want"
            yield self.warns("", "; ".join(oddities), do)

    def _judge_mirror_pods(self, plan: Plan, bundle: Bundle) -> Iterator[Finding]:
        left_out = "; ".join(carry_over.describe_left_out(bundle))
        if plan.required_fresh_hosts.from_mirror_pods is None:
            saw = new_manifests.WITHOUT_LIST + (f"; the new machines do not get {left_out}" if left_out else "")
            yield self.warns("", saw, f"to keep what the snapshot's mirror pods record, {WRITE_PLAN_AGAIN}")
        elif left_out:
            yield self.warns("", f"the new machines do not get {left_out}", carry_over.SUPPLY_BY_HAND)

    def _judge_fit(self, plan: Plan, name: str, verdict: fit.BundleFit, plane: ControlPlane | None) -> Finding:
        if verdict.faults or not plane:
            return self.blocks("", f"{name} does not fit: {'; '.join(verdict.faults)}", BRING_OTHER_KEYS)
        if differences := list(_find_differences(plan, plane)):
            return self.blocks("", f"the plan does not match {name}: {'; '.join(differences)}", WRITE_PLAN_AGAIN)
        if verdict.lacks:  # NewMachines blocks unless the machines have the vital ones
            saw = "; ".join([f"{name} lacks {listed(verdict.lacks)}", *verdict.unproven])
            return self.warns("", saw, "put these files on each new machine, or use another snapshot")
        if verdict.unproven:
            return self.warns("", f"{name}: {'; '.join(verdict.unproven)}", "if the run fails, roll it back")
        return self.ok("", f"{name}, from {plane.bundle.host}, has the CAs and the keys of the snapshot's cluster")


def _read_stored_nodes(plan: Plan) -> dict[str, bool]:
    """Return by name whether a Node of the snapshot is a control plane; nothing if the Nodes cannot be read."""
    with contextlib.suppress(Refused), plan.as_restore.snapshot.path.open("rb") as file:
        if plane := bundled_control_plane(plan):
            return {node.name: node.control_plane for node in read_nodes(file, plane.api.etcd_prefix)}
    return {}


def _find_odd_removals(plan: Plan, nodes: Mapping[str, bool]) -> Iterator[str]:
    removed = plan.required_fresh_hosts.remove_nodes
    if unknown := [name for name in removed if name not in nodes]:
        yield f"the snapshot has no Node {listed(unknown)}"
    if workers := [name for name in removed if name in nodes and not nodes[name]]:
        yield f"the run deletes the Nodes of these workers, together with their pods: {listed(workers)}"
    if kept := [name for name, is_control_plane in nodes.items() if is_control_plane and name not in removed]:
        yield f"the run does not delete these Nodes of lost control planes: {printable(listed(kept))}"


def _find_differences(plan: Plan, plane: ControlPlane) -> Iterator[str]:
    fresh_hosts = plan.required_fresh_hosts
    if unlisted := sorted({*plane.files} - {*fresh_hosts.files}):
        yield f"the plan does not list {listed(unlisted)}"
    if lacking := sorted({*fresh_hosts.files} - {*plane.files}):
        yield f"the bundle does not have {listed(lacking)}"
    elif unknown_pods := [name for name in new_machine.other_pods(plan) if name not in plane.pods]:
        yield f"the backup has its own manifests, so fromMirrorPods cannot add {listed(unknown_pods)}"
    if set(fresh_hosts.new_manifests) != set(plane.bundle.new_manifests):
        yield f"newManifests must be [{', '.join(plane.bundle.new_manifests)}]"
    if fresh_hosts.old_endpoint != plane.endpoint:
        yield f"the cluster's endpoint was {plane.endpoint}, not {fresh_hosts.old_endpoint}"
    for node in plan.nodes:
        new_address = parse_ip_address(address_of(node))
        old_address = parse_ip_address(plane.address)
        if not new_address or not old_address or new_address.version != old_address.version:
            yield f"{node.name} needs an IP address of the same family as {plane.address} in its peerURLs"
        elif (expected := plane.node_at(node, address_of(node))) != node:
            keys = {"peer_urls": "peerURLs", "client_urls": "clientURLs", "paths": "paths", "api_server": "apiServer"}
            differing_keys = (key for field, key in keys.items() if getattr(expected, field) != getattr(node, field))
            yield f"the manifests and the plan have different {listed(differing_keys)} for {node.name}"
