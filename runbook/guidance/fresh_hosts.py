"""What the state of a restore on new machines means, and what to type next. From the journal alone."""

from __future__ import annotations

from runbook.base.errors import NextStep
from runbook.base.text import stamp
from runbook.model.states import FINISHED, StepState
from runbook.model.step import Effect, Phase, Scope
from runbook.procedures.registry import of_run
from runbook.runs.run_state import RunState

AGAIN = "before another try, write a new plan with `runbook init`: clients have seen the revisions of this one"


def statements(past: RunState) -> list[str]:
    """Return what the run's state means for the cluster."""
    if past.state == "complete":
        at = stamp(past.done_at(past.step_that(Effect.VERIFIES)))
        return [f"the cluster on the new machines was verified at {at}"]
    if past.state == "rolled-back":
        return _emptied(past)
    if past.state in ("rolling-back", "stuck"):
        return ["the new machines are being emptied, and may still have pods and the keys of the CAs"]
    if past.steps.get(past.step_that(Effect.STARTS_CONTROLLERS)) in FINISHED:
        return ["the control plane was started on the new machines, but the cluster is not verified"]
    if past.served:
        return ["API servers were started on the new machines, but no controller: nothing is scheduled or repaired"]
    return ["no API server was started on the new machines yet"]


def _emptied(past: RunState) -> list[str]:
    if not past.began(Effect.SAVES_CONFIG):
        return ["the new machines were not changed"]
    said = ["kubeadm's files and the pods were removed from the new machines"]
    if past.absent:
        said = [f"{said[0]}, except from {', '.join(past.absent)}, which may still run the cluster"]
    if past.began(Effect.REPLACES_DATA) and not past.finishing:
        said.append(f"the restored data is kept until `runbook finish`, as .{past.run}.discarded in its directory")
    steps = (step for step in of_run(past.header).steps if step.on is Scope.WORKERS and step.phase is Phase.VERIFY)
    if any(past.steps.get(step.id()) == StepState.STUCK for step in steps):
        said.append("the kubelet of a worker that did not answer may still use the new endpoint")
    return [*said, *[AGAIN] * past.served]


def back(past: RunState, run: str) -> NextStep:
    """Return the command that empties the machines again."""
    if past.served:
        return NextStep(
            f"runbook rollback {run} --discard-writes", "ends the restored cluster, and empties the machines"
        )
    return NextStep(f"runbook rollback {run}", "empties the machines again")
