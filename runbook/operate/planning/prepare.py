"""Prepare a restore: which snapshot, its checksum, the nodes that take part, and the digest of all it would do."""

import sys
from collections.abc import Sequence
from dataclasses import dataclass

from runbook.base.errors import NextStep
from runbook.base.pasting import format_command
from runbook.operate.advice.ignored_checks import OPTION, PLAN_KEY, require_ignorable
from runbook.operate.custom_steps.step_options import NO_OPTIONS, StepOptions
from runbook.operate.forks.known import with_known_forks
from runbook.operate.planning.digest import digest_of
from runbook.operate.planning.run_inputs import (
    exclude_nodes,
    hash_inputs_in_background,
    inputs_for_checks,
    offline_inputs,
)
from runbook.operate.registry import procedure_for_plan
from runbook.operate.snapshots import store_selection
from runbook.operate.view.progress import waiting
from runbook.plan.command_lines import preview_command
from runbook.plan.plan import Plan
from runbook.plan.procedure import Procedure
from runbook.plan.step import RunInputs

HASHING_MESSAGE = "verifying the snapshot"


@dataclass(frozen=True)
class PreparedRun:
    """A restore or a repair as it would run now.

    ``plan`` names the snapshot that was found in its store. ``snapshot_note`` describes the snapshot. ``unattended``:
    the responder was not asked, and no digest was approved; then the first checks may still complete the binding.
    """

    plan: Plan
    inputs: RunInputs
    snapshot_note: str
    unattended: bool = False
    approved_digest: str = ""
    """The digest of ``--approve``, once its steps have been compared; see :mod:`runbook.operate.planning.approval`."""
    step_options: StepOptions = NO_OPTIONS
    completed_plan: Plan | None = None
    """The plan with the objects that its command has already found. The digests are those of the plan without them."""

    @property
    def procedure(self) -> Procedure:
        """The steps of the plan's operation."""
        return procedure_for_plan(self.plan, self.inputs.absent)

    @property
    def digest(self) -> str:
        """The digest of everything that the restore would do, as `preview` prints it."""
        return digest_of(self.plan, self.inputs, self.procedure)


def prepare_run(
    plan: Plan, without: Sequence[str] = (), *, unattended: bool = False, ignored_checks: Sequence[str] = ()
) -> PreparedRun:
    """Return the restore that `run` would carry out now. Nothing is changed, and only a store and records are read.

    Raises UsageError if too many nodes are left out, and Refused if the snapshot cannot be found, or is damaged.
    """
    _require_ignorable(plan, ignored_checks)
    plan = with_known_forks(plan, without)
    plan = store_selection.select_snapshot(plan, sys.stderr)
    with waiting.showing_activity(sys.stderr, HASHING_MESSAGE):
        inputs, snapshot_note = hash_inputs_in_background(plan, unattended=unattended)
    inputs = inputs.ignoring(ignored_checks)
    return PreparedRun(plan, exclude_nodes(plan, inputs, without) if without else inputs, snapshot_note, unattended)


def prepare_preview(
    plan: Plan, without: Sequence[str] = (), *, check: bool = False, ignored_checks: Sequence[str] = ()
) -> PreparedRun:
    """Return the restore as known without a connection. With ``check``, the checks report a damaged snapshot."""
    _require_ignorable(plan, ignored_checks)
    with waiting.showing_activity(sys.stderr, HASHING_MESSAGE):
        inputs, snapshot_note = inputs_for_checks(plan) if check else offline_inputs(plan)
    inputs = inputs.ignoring(ignored_checks)
    return PreparedRun(plan, exclude_nodes(plan, inputs, without) if without else inputs, snapshot_note)


def _require_ignorable(plan: Plan, ignored_checks: Sequence[str]) -> None:
    edit_step = NextStep(format_command(t"$EDITOR {plan.file}"), "correct or remove that entry")
    require_ignorable((entry.check for entry in plan.ignore_checks), PLAN_KEY, edit_step)
    note = "shows which checks block the run, and what to do about them"
    dry_run = preview_command(plan).replacing({OPTION: None}, note)
    require_ignorable(ignored_checks, OPTION, dry_run)
