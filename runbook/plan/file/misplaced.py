"""The error for a restore plan that was given to a command which checks backups."""

from pathlib import Path

from runbook.base import typed_command
from runbook.base.errors import NextStep, RepeatCommand, UsageError
from runbook.base.pasting import format_command
from runbook.plan.file.load import load, read_kind
from runbook.plan.file.problems import PlanErrors, file_name
from runbook.plan.file.schema import RESTORE
from runbook.plan.plan import RestorePlan


def refuse_restore_plan(path: Path, argument: str) -> None:
    """Raise UsageError if the file has a valid restore plan. ``argument`` is the name of the typed argument."""
    try:
        read_kind(path, RESTORE)
    except PlanErrors:  # the caller knows which kinds it allows, and reports the errors
        return
    verb = typed_command.current().verb
    raise UsageError(
        f"{file_name(path)} is a restore plan, but `runbook {verb}` takes a backup plan or a source",
        reference="plan-invalid",
        facts="nothing was changed",
        meaning="give your backup plan, or the location of this plan's backups",
        next=(_suggest_command(load(path).as_restore, path, argument),),
    )


def _suggest_command(plan: RestorePlan, path: Path, argument: str) -> NextStep:
    backup = plan.snapshot.base or plan.snapshot
    source = backup.place_of_backups
    if not source or backup.recovery or source.startswith("host://"):  # only the plan has the logins
        return NextStep(format_command(t"runbook preview {path} --check"), "checks this plan's source")
    options = {"--identity-file": str(backup.identity_file or "")}
    if backup.store:
        options |= {"--endpoint": backup.store.endpoint_option, "--region": backup.store.region}
        source += "?latest=verified"
    note = "for the newest snapshot in this plan's store" if backup.store else "for this plan's snapshot"
    not_typed = {option: value for option, value in options.items() if not typed_command.current().has(option)}
    return RepeatCommand.changing({argument: source, **not_typed}, note)
