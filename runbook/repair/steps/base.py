"""What the steps of all repairs share: they belong to one entry of ``spec.repair``, and act on few hosts."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from runbook.plan import repair_order
from runbook.plan.repair import Repair
from runbook.plan.step import EMPTY_PROBE, Command, Phase, Probe, Scope, Step, Target
from runbook.repair.steps import etcd, same_cluster
from runbook.restore.actions import host


class RepairStep(Step, base=True):
    """One step of the repair at ``entry_index``. In the texts of a subclass, ``{it}`` is what the step concerns."""

    phase = Phase.REPAIR
    on = Scope.NAMED
    any_host_can_veto = True
    state_when_done = "this host was asked to go on with the repair of {it}"
    label: ClassVar[str]
    """The step's title."""

    def __init__(self, entry_index: int, repair: Repair, nodes: Sequence[str] = ()) -> None:
        self.repair_index = entry_index
        self.repair = repair
        self.nodes = tuple(nodes) or (repair.target,)
        self.runs_at_index = entry_index
        """The entry whose members etcd has when the step runs: an earlier one if the step is brought forward."""
        node_names = ", ".join(self.nodes)
        self.short_title, self.state_when_done, self.remains_after_rollback = (
            text.format(it=node_names) for text in (self.label, self.state_when_done, self.remains_after_rollback)
        )

    def id(self) -> str:
        """Return the class's ID with the entry's number, because a plan may have the same repair several times."""
        return f"{super().id()}-{self.repair_index + 1}"

    def title(self) -> str:
        """Return the title, with the nodes."""
        return self.short_title

    def select_targets(self, nodes: Sequence[Target], workers: Sequence[Target]) -> tuple[Target, ...]:
        """Return the step's nodes, or the witness."""
        if self.on is Scope.WITNESS:
            return tuple(target for target in nodes if target.name == self.witness(target))
        return tuple(target for target in nodes if target.name in self.nodes)

    def witness(self, target: Target) -> str:
        """Return the node through whose member the step's repair talks to etcd."""
        return repair_order.witness_of(target.plan, self.runs_at_index, target.inputs.absent)

    def still_safe(self, target: Target) -> Probe:
        """Return what must hold on the step's own host. Unlike ``ready``, it is asked before every attempt."""
        return EMPTY_PROBE

    def probe_other_hosts_ready(self, target: Target) -> Probe:
        """Return a probe that passes if the step is still safe, and the witness has the cluster that was checked."""
        safety_probe = self.still_safe(target) if self.select_targets([target], ()) else EMPTY_PROBE
        if self.repair.needs_quorum and target.name == self.witness(target):
            return same_cluster.probe_same_cluster(target).within(etcd.REQUEST_TIMEOUT) & safety_probe
        return safety_probe

    def done(self, target: Target) -> Probe:
        """Return a probe that passes if the step's marker file exists.

        Unless a step overrides this with a better test, its ``do`` must end with :meth:`create_marker`.
        """
        return self.probe_marker(target)

    def marker_path(self, target: Target) -> str:
        """Return the file that says that this step is done, for a step that leaves no other sign."""
        return host.marker_path(target, self.id())

    def create_marker(self, target: Target) -> Command:
        """Return the command that creates that file."""
        return host.create_marker(target, self.id())

    def probe_marker(self, target: Target, *, exists: bool = True) -> Probe:
        """Return a probe that passes if the step's marker file exists or, with ``exists=False``, if it does not."""
        return host.probe_marker(target, self.id(), exists=exists)


@dataclass(frozen=True)
class RepairGroup:
    """Neighbouring entries of one kind, each with its index. ``repairs`` are all of the plan; ``nodes`` take part."""

    entries: Sequence[tuple[int, Repair]]
    repairs: Sequence[Repair]
    nodes: Sequence[str]

    def step_for_all(self, step_class: type[RepairStep]) -> RepairStep:
        """Return one step that concerns the targets of all entries."""
        return step_class(*self.entries[0], [repair.target for _, repair in self.entries])

    def bring_forward(self, step: RepairStep) -> RepairStep:
        """Return a step that runs before the first entry, when none of the newcomers can be its witness."""
        step.runs_at_index, _ = self.entries[0]
        return step
