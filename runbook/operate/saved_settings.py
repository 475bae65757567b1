"""``resume --plan``: take the settings of a file, and save them with the run."""

import hashlib
from pathlib import Path

from runbook.base.files import replace_file
from runbook.engine.runs import directory as runs
from runbook.engine.runs import local_checks
from runbook.engine.runs.grown_bump import with_grown_bump
from runbook.engine.runs.journal import Journal
from runbook.engine.runs.run_history import SNAPSHOT_GIVEN, RunHistory
from runbook.operate.approved_plan import with_journalled_source, with_settings
from runbook.plan.events import Event
from runbook.plan.file import load as planfile
from runbook.plan.file import snapshot_option
from runbook.plan.plan import Plan


def apply_settings_file(plan: Plan, file: Path, history: RunHistory) -> Plan:
    """For ``resume --plan``: return the plan with the file's settings. Raises UsageError if pinned fields differ."""
    file_plan = with_grown_bump(_load_settings_file(file, plan, history), history)
    settings_plan = with_journalled_source(with_settings(plan, file_plan), history)
    if local_checks.digest_still_unapproved(settings_plan, history):
        return local_checks.withhold_unapproved(settings_plan, history)
    return settings_plan


def _load_settings_file(file: Path, plan: Plan, history: RunHistory) -> Plan:
    """Load the file of ``resume --plan``. The run's ``--snapshot`` holds for it too."""
    source = ""
    if history.header.get(SNAPSHOT_GIVEN):
        source = (plan.as_restore.snapshot.literal or plan.as_restore.snapshot).source
    return planfile.load_with_warnings(file, started=True, snapshot=source)[0]


def save_settings(
    run: runs.Run, file: Path, journal: Journal, plan: Plan, history: RunHistory, *, is_step_directory: bool = True
) -> None:
    """Save a copy of the file with the run, atomically; journal its SHA-256 and the base of its relative paths.

    ``plan`` is the parsed file. ``is_step_directory``: local steps start beside it from now on.
    """
    text = file.read_bytes()
    if plan.snapshot_option:
        text = snapshot_option.text_with_source(text, plan.snapshot_option)
    replace_file(run.settings_path, text)
    absolute = file.absolute()
    sha256 = hashlib.sha256(text).hexdigest()
    withheld = local_checks.digest_still_unapproved(plan, history)
    fields = {"file": str(absolute), "base": str(plan.directory.absolute()), "sha256": sha256, "withheld": withheld}
    if history.unapproved_digest and local_checks.vouches_for(plan, history.unapproved_digest):
        local_checks.record_approval(journal, history.unapproved_digest)
    journal.append(Event.SETTINGS, {**fields, "is_step_directory": is_step_directory})
