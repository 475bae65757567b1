"""The plan as approved for a run, with connection settings that were changed later."""

import hashlib
import os
from collections.abc import Callable, Mapping
from dataclasses import replace
from pathlib import Path

from runbook.base import formats
from runbook.base.errors import Halted, NextStep, RunbookError, UsageError
from runbook.base.files import read_regular_file
from runbook.base.pasting import format_command
from runbook.engine.runs import directory as runs
from runbook.engine.runs import local_checks, migrations
from runbook.engine.runs.grown_bump import with_grown_bump
from runbook.engine.runs.journal import damage_error
from runbook.engine.runs.run_history import EXCLUDED_NODES_FIELD, STORE_SNAPSHOT_URL_FIELD, RunHistory
from runbook.hosts.programs import tools
from runbook.operate import lost_plan
from runbook.plan.events import Event
from runbook.plan.file import load as planfile
from runbook.plan.file.pinned import pinned_differences
from runbook.plan.file.sources import route_node_file_through_store
from runbook.plan.plan import Plan, RestorePlan
from runbook.plan.step import RunInputs


class PlanMissing(Halted):
    """A run's plan is missing from its directory on this machine, or cannot be read."""


def try_load_plan(run: runs.Run, history: RunHistory, *, only_to_show: bool = False) -> Plan | None:
    """Return a run's plan for the text of a result, None if it cannot be read or was edited."""
    try:
        plan, _ = load_plan_and_inputs(run, history, only_to_show=only_to_show)
    except RunbookError, OSError:
        return None
    return plan


def load_plan_and_inputs(
    run: runs.Run,
    history: RunHistory,
    *,
    use_saved_settings: bool = True,
    only_to_show: bool = False,
) -> tuple[Plan, RunInputs]:
    """Return a run's approved plan with later connection settings, and its inputs.

    ``only_to_show``: no host is contacted with the plan, so a text that was validated here need not be again.
    Raises UsageError if the approved text was edited, PlanMissing if it cannot be read.
    """
    header = history.header
    base_dir = Path(_require_header_field(run, header, "plan_base"))
    text = read_approved_text(run, history)
    if hashlib.sha256(text).hexdigest() != _require_header_field(run, header, "plan_sha256"):
        raise UsageError(
            f"{run.plan_path} was edited after it was approved",
            reference="run-plan-edited",
            facts="this command changed nothing",
            meaning="a run can continue only with its approved plan",
            next=lost_plan.edited_plan_advice(run, history),
        )
    load: Callable[..., Plan] = planfile.load
    if only_to_show and _was_validated_here(history):
        load = planfile.load_validated_copy
    plan = with_grown_bump(load(run.plan_path, base=base_dir), history)
    if use_saved_settings:  # not if the responder has just named a file with settings
        plan = local_checks.withhold_unapproved(_with_saved_settings(plan, run, history, load), history)
    # "" if the last engine ended before its first checks did. Nothing was changed then, and the next engine
    # determines it.
    sha256 = _require_header_field(run, header, "snapshot_sha256") or ("" if plan.repair else RunInputs.sha256)
    inputs = RunInputs(run.id, sha256, runs.user_at_machine(), absent=tuple(header.get(EXCLUDED_NODES_FIELD, ())))
    inputs = replace(inputs, records_nodes=header.get("records_nodes") is True).ignoring(history.ignored_checks)
    plan = local_checks.without_secret_posts(with_journalled_source(plan, history), history)
    return plan, tools.as_journalled(inputs, header)


def _was_validated_here(history: RunHistory) -> bool:
    """Return True if the journal's checksums are of texts that this release, or an earlier one, has accepted here."""
    is_adopted = any(line["event"] == Event.ADOPTED for line in history.lines)
    is_of_later_release = any(formats.describe_later_writer(line.get("version")) for line in history.lines)
    return not (is_adopted or is_of_later_release or history.is_unsigned)


def _with_saved_settings(plan: Plan, run: runs.Run, history: RunHistory, load: Callable[..., Plan]) -> Plan:
    """Return the plan with the settings that the run has saved, if any. Raises UsageError."""
    if not history.settings_base:
        return plan
    _require_settings_unchanged(run, history)
    settings_plan = with_grown_bump(load(run.settings_path, base=Path(history.settings_base)), history)
    return with_settings(plan, settings_plan)


def with_journalled_source(plan: Plan, history: RunHistory) -> Plan:
    """Return the plan with the source that the run has read. Only the journal knows that a node's file was packed."""
    if isinstance(plan, RestorePlan) and plan.snapshot.node and STORE_SNAPSHOT_URL_FIELD in history.header:
        return route_node_file_through_store(plan)
    return plan


def _require_settings_unchanged(run: runs.Run, history: RunHistory) -> None:
    """Raises UsageError if the settings' text does not have the journalled SHA-256."""
    try:
        actual_sha256 = hashlib.sha256(read_regular_file(run.settings_path)).hexdigest()
    except OSError as error:
        actual_sha256 = error.strerror or str(error)
    if actual_sha256 == history.settings_sha256 or not migrations.has_settings_checksums(history.header):
        return
    raise UsageError(
        f"{run.settings_path} was changed after the run saved it: its SHA-256 was {history.settings_sha256}, now: "
        f"{actual_sha256}",
        reference="run-settings-edited",
        facts="this command changed nothing",
        meaning="this file is the run's own copy of its settings; change them only with `runbook resume --plan FILE`",
        next=(
            NextStep(
                format_command(t"cp -i {run.plan_path} settings.yaml"),
                "creates settings.yaml; write your settings into it, and read its local commands",
            ),
            f"runbook resume {run.id} --plan settings.yaml",
        ),
    )


def read_approved_text(run: runs.Run, history: RunHistory) -> bytes:
    """Return the text of the run's plan file, which may have been edited. Raises PlanMissing."""
    try:
        return read_regular_file(run.plan_path)
    except OSError as error:
        raise PlanMissing(
            f"the approved plan of {run.id} cannot be read: {run.plan_path}: {error.strerror}",
            reference="run-plan-missing",
            facts="this command changed nothing; the hosts are in the state in which the run stopped",
            meaning="the journal has the run's progress, but only the plan defines its steps",
            next=lost_plan.missing_plan_advice(run, history),
        ) from error


def _require_header_field(run: runs.Run, header: Mapping[str, object], key: str) -> str:
    """Return a required field of the journal's first line. Raises JournalDamaged if it is missing."""
    if not isinstance(header.get(key), str):
        raise damage_error(run.journal_path, 1, f"the first entry lacks the field {key}")
    return str(header[key])


def with_settings(plan: Plan, settings_plan: Plan) -> Plan:
    """Return the newer plan with the approved text, which the hosts have. Raises UsageError if pinned fields differ."""
    changed_fields = pinned_differences(plan, settings_plan)
    if changed_fields and settings_plan.directory != plan.directory:
        # In another checkout, a relative path is unchanged if it is written as before.
        moved_plan, _ = planfile.read(plan.text, plan.file, base=settings_plan.directory)
        rewritten_fields = pinned_differences(moved_plan, settings_plan)
        changed_fields = [field for field in changed_fields if field in rewritten_fields]
    if changed_fields:
        raise UsageError(
            f"{settings_plan.file}: these fields cannot change during a run: {', '.join(changed_fields)}",
            reference="plan-pinned",
            facts="this command changed nothing",
            meaning="--plan can change only connection, timeout, verify and notify settings, and commands of steps",
            next=(
                NextStep(
                    format_command(t"diff {settings_plan.file} {plan.file}"),
                    "set these fields to the approved values",
                ),
            ),
        )
    return replace(_with_approved_files(plan, settings_plan), text=plan.text)


def _with_approved_files(plan: Plan, settings_plan: Plan) -> Plan:
    """Keep the snapshot and the tools that were approved, if this machine has them. Else they are beside the file."""
    if plan.tools.upload and os.path.exists(plan.tools.upload):
        settings_plan = replace(settings_plan, tools=plan.tools)
    if isinstance(plan, RestorePlan) and isinstance(settings_plan, RestorePlan):
        approved_path = (plan.snapshot.literal or plan.snapshot).path
        new_path = (settings_plan.snapshot.literal or settings_plan.snapshot).path
        if new_path != approved_path and os.path.exists(approved_path):
            snapshot = replace(plan.snapshot, identity_file=settings_plan.snapshot.identity_file)
            return replace(settings_plan, snapshot=snapshot)
    return settings_plan
