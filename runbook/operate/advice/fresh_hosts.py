"""What the state of a restore on new machines means, and what to type next. From the journal alone."""

from runbook.base.errors import NextStep
from runbook.base.text import format_timestamp
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.registry import procedure_of_run
from runbook.plan.hidden_directories import HiddenDirectory
from runbook.plan.run_status import UNFINISHED_ROLLBACK, RunStatus
from runbook.plan.states import FINISHED, StepState
from runbook.plan.step import Effect, Phase, Scope

NEW_PLAN_NEEDED = (
    "before you try again, write a new plan with `runbook init`, because clients have seen this run's revisions"
)


def list_statements(history: RunHistory) -> list[str]:
    """Return what the run's state means for the cluster."""
    if history.status == RunStatus.COMPLETE:
        verified_at = format_timestamp(history.done_at(history.step_with_effect(Effect.VERIFIES)))
        return [f"the cluster on the new machines was verified at {verified_at}"]
    if history.status == RunStatus.ROLLED_BACK:
        return _describe_rolled_back(history)
    if history.status in UNFINISHED_ROLLBACK:
        return ["the new machines are being emptied, and may still have pods and the keys of the CAs"]
    if history.steps.get(history.step_with_effect(Effect.STARTS_CONTROLLERS)) in FINISHED:
        return ["the control plane was started on the new machines, but the cluster is not verified"]
    if history.may_have_served:
        return ["API servers were started on the new machines, but no controller: nothing is scheduled or repaired"]
    return ["no API server was started on the new machines yet"]


def _describe_rolled_back(history: RunHistory) -> list[str]:
    if not history.has_effect_begun(Effect.SAVES_CONFIG):
        return ["the new machines were not changed"]
    lines = ["kubeadm's files and the pods were removed from the new machines"]
    if history.absent:
        lines = [f"{lines[0]}, except from {', '.join(history.absent)}, which may still run the cluster"]
    if history.has_effect_begun(Effect.REPLACES_DATA) and not history.finishing:
        discarded = HiddenDirectory.DISCARDED.name_for(history.run_id)
        lines.append(f"the restored data is kept until `runbook finish`, as {discarded} in its directory")
    worker_steps = (
        step
        for step in procedure_of_run(history.header).steps
        if step.on is Scope.WORKERS and step.phase is Phase.VERIFY
    )
    if any(history.steps.get(step.id()) == StepState.STUCK for step in worker_steps):
        lines.append("the kubelet of a worker that did not answer may still use the new endpoint")
    if history.may_have_served:
        lines.append(NEW_PLAN_NEEDED)
    return lines


def rollback_command(history: RunHistory, run_id: str) -> NextStep:
    """Return the command that empties the machines again."""
    if history.may_have_served:
        return NextStep(
            f"runbook rollback {run_id} --discard-writes", "ends the restored cluster, and empties the machines"
        )
    return NextStep(f"runbook rollback {run_id}", "empties the machines again")
