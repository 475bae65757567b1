"""What a responder may decide about a plan's custom steps: ``--pause-at``, ``--skip-step``, and corrected commands."""

from collections.abc import Sequence
from dataclasses import asdict, dataclass

from runbook.base.errors import NextStep, UsageError
from runbook.base.pasting import format_command
from runbook.base.untrusted import short_repr
from runbook.engine.runs.directory import Run
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.approved_plan import try_load_plan
from runbook.operate.registry import procedure_of_run
from runbook.plan.custom_step import CUSTOM_STEPS, SKIPPED_STEPS, ListedStep, header_with_pauses, list_custom_steps
from runbook.plan.file.rules import describe_choices
from runbook.plan.plan import Plan
from runbook.plan.run_status import ROLLBACK_STATUSES, RunStatus

NOTHING_CHANGED = "this command changed nothing"


@dataclass(frozen=True)
class StepOptions:
    """The options of a new run: points to pause at, and names of steps to skip."""

    pause_at: tuple[str, ...] = ()
    skip: tuple[str, ...] = ()

    def require_usable(self, plan: Plan, *, has_approved_digest: bool) -> None:
        """Raise UsageError if the options do not fit the plan.

        ``has_approved_digest``: a digest stands for the consent.
        """
        resolve_skipped_steps(plan, self.skip)
        if self.pause_at and plan.repair:
            message = "--pause-at is only for a restore, and this plan is a repair"
        elif self.skip and has_approved_digest:
            message = (
                "--skip-step cannot be combined with --approve, because the digest approves a run with all steps of "
                "the plan"
            )
        else:
            return
        raise UsageError(message, reference="step-option", facts=NOTHING_CHANGED, next=(_preview_advice(plan),))

    def header_fields(self, plan: Plan) -> dict[str, object]:
        """Return the fields for the journal's first line. A run without custom steps has none."""
        fields: dict[str, object] = {}
        if steps := list_custom_steps(plan.steps, self.pause_at):
            fields[CUSTOM_STEPS] = [asdict(step) for step in steps]
        if self.skip:
            fields[SKIPPED_STEPS] = resolve_skipped_steps(plan, self.skip)
        return fields


NO_OPTIONS = StepOptions()


def resolve_skipped_steps(plan: Plan, names: Sequence[str]) -> list[str]:
    """Return the IDs of the steps that ``--skip-step`` names. Raises UsageError."""
    ids_by_name = {step.name: step.id for step in list_custom_steps(plan.steps)}
    for name in names:
        if name not in ids_by_name:
            hint = describe_choices(name, ids_by_name) if ids_by_name else "the plan has no custom steps"
            message = f"--skip-step {short_repr(name)}: spec.steps has no such step; {hint}"
            raise UsageError(message, reference="step-option", facts=NOTHING_CHANGED, next=(_preview_advice(plan),))
    return [ids_by_name[name] for name in names]


def require_points_ahead(history: RunHistory, points: Sequence[str]) -> None:
    """Raise UsageError if ``resume --pause-at`` names a point at which the run would not stop."""
    for pause in list_custom_steps((), points):
        if history.repairs:
            reason = "only a restore can pause, and this run is a repair"
        elif history.generation.is_rollback or history.status in ROLLBACK_STATUSES:
            reason = "the run is being rolled back, and a rollback has no pauses"
        elif _has_reached(history, pause):
            reason = "the run has already reached that point"
        else:
            continue
        raise UsageError(
            f"--pause-at {pause.at}: {reason}",
            reference="step-option",
            facts=NOTHING_CHANGED,
            next=(NextStep(f"runbook status {history.run_id}", "shows where the run stands"),),
        )


def _has_reached(history: RunHistory, pause: ListedStep) -> bool:
    if history.status == RunStatus.COMPLETE:
        return True
    step_ids = [step.id() for step in procedure_of_run(header_with_pauses(history.header, [pause.at])).steps]
    paused_ids = {step_id for step_id, record in history.custom_steps.items() if record.has_paused}
    return any(history.has_begun(step_id) or step_id in paused_ids for step_id in step_ids[step_ids.index(pause.id) :])


def _preview_advice(plan: Plan) -> NextStep:
    return NextStep(format_command(t"runbook preview {plan.file}"), "shows the plan's steps")


def require_step_edits_allowed(run: Run, history: RunHistory, approved_plan: Plan, corrected_plan: Plan) -> None:
    """Raise UsageError if ``resume --plan`` changes a command that has succeeded, or drops an undo that is owed."""
    if not approved_plan.steps:
        return
    current_plan = try_load_plan(run, history) or approved_plan
    faults = []
    for record in history.custom_steps.values():
        old_step = record.step.find_definition(current_plan.steps)
        new_step = record.step.find_definition(corrected_plan.steps)
        if record.has_succeeded and new_step.run != old_step.run:
            faults.append(
                f"spec.steps[{corrected_plan.steps.index(new_step)}].run, because `{new_step.name}` has succeeded"
            )
        if record.has_begun and old_step.undo and not new_step.undo:
            faults.append(f"spec.steps[{corrected_plan.steps.index(new_step)}].undo, because a rollback needs it")
    if faults:
        raise UsageError(
            f"{corrected_plan.file}: these fields cannot change any more: {'; '.join(faults)}",
            reference="plan-pinned",
            facts=NOTHING_CHANGED,
            meaning="--plan can correct only a command that has not succeeded; a finished step never runs again",
            next=(
                NextStep(
                    format_command(t"diff {corrected_plan.file} {current_plan.file}"),
                    "shows your edits. Undo the edits to these fields",
                ),
            ),
        )
