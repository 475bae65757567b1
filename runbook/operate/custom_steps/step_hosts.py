"""On which hosts a custom step acts now, and which of its hosts are absent."""

from dataclasses import dataclass

from runbook.engine.run_handle import RunHandle
from runbook.engine.runs.custom_steps import CustomStepRecord
from runbook.operate.nodes.workers import find_absent_workers
from runbook.plan.custom_step import ANY, WORKERS
from runbook.plan.states import StepState
from runbook.plan.step import Target
from runbook.plan.step_places import is_on
from runbook.restore.custom_steps import PlanStep


@dataclass(frozen=True)
class StepHosts:
    """The hosts of one step, for its ``run`` or for its ``undo``."""

    present: tuple[str, ...]
    absent: tuple[str, ...]
    chosen_node: str | None = None
    """The node that ``on: any`` stands for."""


def choose_hosts(run: RunHandle, step: PlanStep, *, is_undo: bool) -> StepHosts:
    """Return the step's hosts. This may ask the workers that were not seen to work."""
    record = run.history.custom_steps[step.id()]
    nodes = [Target(run.plan, run.inputs, node) for node in run.plan.nodes]
    names = [target.name for target in step.select_targets(nodes, run.executor.workers)]
    absent = {*run.inputs.absent, *record.absent_at_start, *record.absent_at_undo}
    chosen_node = None
    if is_on(step.entry(run.plan), ANY, run.plan):
        chosen_node = record.node
        if chosen_node is None or (chosen_node in absent and _may_move(record, chosen_node, is_undo=is_undo)):
            chosen_node = next((target.name for target in run.executor.targets_of(step)), names[0])
        names = [chosen_node]
    elif is_on(step.entry(run.plan), WORKERS, run.plan):
        if not is_undo:  # a dead worker must not cost each step another wait
            for other_record in run.history.custom_steps.values():
                absent.update(other_record.not_run_on_absent_nodes)
        absent.update(find_absent_workers(run, [name for name in names if name not in absent]))
    return StepHosts(
        present=tuple(name for name in names if name not in absent),
        absent=tuple(name for name in names if name in absent),
        chosen_node=chosen_node,
    )


def _may_move(record: CustomStepRecord, node: str, *, is_undo: bool) -> bool:
    """Return True if another node may run the command, because it is known not to have succeeded on this one.

    If the end of a ``run`` is unknown, the step first fails with that news, so that a person decides.
    """
    if not is_undo:
        return record.state == StepState.FAILED
    may_still_run = ".undo." in record.open_commands.get(node, {}).get("key", "")
    return not (may_still_run or record.is_undone_on(node))
