"""The steps that fence a host with the wrong data, and that lift the fence."""

from collections.abc import Iterator, Sequence

from runbook.control_plane.supervisors import fence
from runbook.hosts.programs import ports
from runbook.plan.step import EMPTY_PROBE, Action, Probe, Step, Target
from runbook.repair.steps import etcd
from runbook.repair.steps.base import RepairGroup, RepairStep


class Fence(RepairStep, id="Fence"):
    """Stop the control plane and the holder of a virtual IP, and keep them stopped beyond the run. No data changes.

    Each manifest is hidden as `.FILE.fenced`, and each unit gets the drop-in `zz-runbook-fence.conf`.
    """

    label = "Fence {it}"
    changes_short = "its control plane stops"
    undo_short = "lift the fence"
    state_when_done = "the host was fenced: its control plane is stopped, and its data is unchanged"
    state_when_undone = "the fence of this repair was lifted"
    doing_text = "runbook was fencing the host"
    undoing_text = "runbook was lifting the fence"

    def do(self, target: Target) -> Sequence[Action]:
        return [*fence.fence_host(target), self.create_marker(target)]

    def done(self, target: Target) -> Probe:
        api_closed = ports.api_closed(target) if target.node.is_api_host else EMPTY_PROBE
        etcd_closed = ports.closed_probe(target, *ports.etcd_ports(target)) if target.node.is_member else EMPTY_PROBE
        return (self.probe_marker(target) & api_closed & etcd_closed).within(10)

    def undo(self, target: Target) -> Sequence[Action]:
        return [fence.lift(target, only_own=True)]

    def undone(self, target: Target) -> Probe:
        return fence.lifted_probe(target, only_own=True)


class LiftFence(RepairStep, id="LiftFence"):
    """Start what a fence has stopped beside a new member. With stacked etcd, the start of the API server does that."""

    label = "Lift the fence of {it}, if it has one"
    changes_short = "fenced services start"
    state_when_done = "the member was added with new data; its old data is set aside"
    doing_text = "runbook was lifting the fence"

    def select_targets(self, nodes: Sequence[Target], workers: Sequence[Target]) -> tuple[Target, ...]:
        return tuple(target for target in super().select_targets(nodes, workers) if target.node.is_api_host)

    def still_safe(self, target: Target) -> Probe:
        return etcd.probe_has_joined(target, self.witness(target)).within(target.plan.timeouts.quorum)

    def do(self, target: Target) -> Sequence[Action]:
        return [fence.lift(target)]

    def done(self, target: Target) -> Probe:
        return fence.lifted_probe(target)


def build_steps(group: RepairGroup) -> Iterator[Step]:
    """Return the one step that fences all hosts."""
    yield group.step_for_all(Fence)
