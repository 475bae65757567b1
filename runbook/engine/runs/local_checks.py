"""Withhold the `on: local` checks and steps of an adopted run: nothing from a host runs on the responder's machine.

Their text came from a host, so it may be forged. The checks are skipped and reported as pending until the responder has
read them and approved their digest (``resume --approve-local DIGEST``). A step halts the run until then. A file of the
responder's with the same commands approves them too (``adopt PLAN``, ``resume --plan``).
"""

import hashlib
import json
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from runbook.base.errors import NextStep, UsageError
from runbook.base.state_directory import state_path
from runbook.engine.runs.directory import user_at_machine
from runbook.engine.runs.journal import Journal
from runbook.engine.runs.run_history import RunHistory
from runbook.plan.custom_step import LOCAL, CustomStep
from runbook.plan.events import Event
from runbook.plan.plan import CustomCheck, Plan

WITHHELD = "withheld"
"""The place where a withheld check runs: none."""
FROM_HOSTS = "adopt"
"""The ``file`` of settings that `adopt` has taken from the hosts."""


def checks_on_this_machine(plan: Plan) -> Sequence[CustomCheck]:
    """Return the plan's checks for the responder's machine, including withheld ones."""
    return [check for check in plan.verify.checks if check.on in (LOCAL, WITHHELD)]


def steps_on_this_machine(plan: Plan) -> Sequence[CustomStep]:
    """Return the custom steps with a command for the responder's machine."""
    return [step for step in plan.steps if step.run and step.on == LOCAL]


def local_plan_files(history: RunHistory) -> list[str]:
    """Return the paths under which this machine's responder has named the run's plan, the newest last."""
    files = []
    for line in history.lines:
        if line["event"] in (Event.RUN, Event.ADOPTED):
            files = [str(line["plan_file"])] if line.get("plan_file") else []
        elif line["event"] == Event.SETTINGS and line.get("file", FROM_HOSTS) != FROM_HOSTS:
            files.append(str(line["file"]))
    return files


def step_directory(history: RunHistory) -> Path:
    """Return where these commands start: beside the responder's plan or, after ``adopt --host``, right here."""
    for line in reversed(history.lines):
        if line["event"] == Event.SETTINGS and line.get("is_step_directory"):
            return Path(line["base"])
        if line["event"] == Event.ADOPTED:
            return Path(str(line.get("plan_file", ""))).parent
    return Path(history.header.get("plan_base", ""))


def digest_still_unapproved(new_plan: Plan, history: RunHistory) -> str:
    """Return the digest that still needs approval after ``resume --plan``.

    Other checks are the responder's own. But correcting one step does not show that the others were read.
    """
    if not history.unapproved_digest or vouches_for(new_plan, history.unapproved_digest):
        return ""
    if steps_on_this_machine(new_plan) or is_kept_by_a_run(new_plan):
        return approval_digest(new_plan)
    return ""


def vouches_for(file_plan: Plan, digest: str) -> bool:
    """Return True if the responder's own file has the commands with this digest."""
    return approval_digest(file_plan) == digest and not is_kept_by_a_run(file_plan)


def is_kept_by_a_run(plan: Plan) -> bool:
    """Return True for a file in a run's directory, which may have come from a host."""
    return plan.file.resolve().is_relative_to((state_path() / "runs").resolve())


def approval_digest(plan: Plan) -> str:
    """Return the digest of these checks and steps, with their names and shell texts; "" if the plan has none."""
    commands = [[check.name, check.run, check.within] for check in checks_on_this_machine(plan)]
    commands += [[step.name, step.run, step.undo] for step in steps_on_this_machine(plan)]
    return hashlib.sha256(json.dumps(commands).encode()).hexdigest() if commands else ""


def withhold_unapproved(plan: Plan, history: RunHistory) -> Plan:
    """Return the plan with these checks withheld if the run was adopted and they are not approved yet."""
    if not history.unapproved_digest:
        return plan
    checks = tuple(replace(check, on=WITHHELD) if check.on == LOCAL else check for check in plan.verify.checks)
    return replace(plan, verify=replace(plan.verify, checks=checks))


def without_secret_posts(plan: Plan, history: RunHistory) -> Plan:
    """Return the plan without webhooks that send a secret of this machine, if its text is still that of the hosts."""
    plan_source_lines = [line for line in history.lines if line["event"] in (Event.ADOPTED, Event.SETTINGS)]
    if not plan_source_lines:
        return plan
    newest_source = plan_source_lines[-1]
    if newest_source["event"] == Event.SETTINGS and newest_source.get("file") != FROM_HOSTS:
        return plan
    webhooks = tuple(webhook for webhook in plan.notify if not (webhook.headers_from or webhook.routing_key_from))
    return replace(plan, notify=webhooks)


def accept_approval(history: RunHistory, typed_digest: str, run_id: str) -> bool:
    """Return True if this digest approves withheld checks. Raises UsageError if theirs is different."""
    if typed_digest == history.unapproved_digest:
        return bool(typed_digest)
    approvals = [line["digest"] for line in history.lines if line["event"] == Event.LOCAL_APPROVED]
    if not history.unapproved_digest and typed_digest in approvals:  # the same command is typed again
        return False
    if history.unapproved_digest:
        reason = f"the checks that wait for approval have the digest {history.unapproved_digest}"
        advice = "shows the command with the right digest; read the checks first"
        raise _wrong_digest_error(typed_digest, reason, NextStep(f"runbook status {run_id}", advice))
    raise _wrong_digest_error(typed_digest, "no check of this run waits for approval", f"runbook resume {run_id}")


def record_approval(journal: Journal, digest: str) -> None:
    """Journal that the commands with this digest may run on this machine."""
    journal.append(Event.LOCAL_APPROVED, {"digest": digest, "holder": user_at_machine()})


def _wrong_digest_error(typed_digest: str, reason: str, next_step: str) -> UsageError:
    return UsageError(
        f"--approve-local {typed_digest}: {reason}",
        reference="local-checks-differ",
        facts="nothing was changed, and no check was run on this machine",
        meaning="a digest is valid only for the checks that it was shown with; read them again, and use the new digest",
        next=(next_step,),
    )
