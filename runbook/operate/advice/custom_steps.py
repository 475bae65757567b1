"""What to tell of a plan's custom steps: where each stands, the ways past one, and the work that is left by hand."""

from collections.abc import Iterator

from runbook.base.errors import ClosingSentences, NextStep, Unverified
from runbook.base.pasting import format_command, format_word
from runbook.base.redaction import redact
from runbook.base.state_directory import state_path
from runbook.base.text import group_hosts_by_message, listed, printable
from runbook.engine.runs.custom_steps import CustomStepRecord
from runbook.engine.runs.local_checks import step_directory
from runbook.engine.runs.run_history import RunHistory
from runbook.engine.runs.step_logs import StepLogs
from runbook.hosts.commands import as_root
from runbook.plan.custom_step import LOCAL
from runbook.plan.plan import Plan
from runbook.plan.reason import COMMAND_FAILED, NOT_APPROVED, NOT_DONE, PAUSED
from runbook.plan.run_status import ROLLBACK_STATUSES, RunStatus
from runbook.plan.states import StepState
from runbook.plan.step import RunInputs, Target
from runbook.restore.custom_steps import THIS_MACHINE, shell_prefix


def outcome_of(record: CustomStepRecord) -> str:
    """Return where a step stands, as a stable word."""
    if record.undo_failures:
        return "undo-by-hand"
    if record.state == StepState.UNDONE:
        return "undone"
    if record.state in (StepState.UNDOING, StepState.STUCK):
        return "undoing"
    if record.was_skipped:
        return "skipped"
    if record.failures or record.state == StepState.FAILED:
        return "failed"
    if record.not_run_on_absent_nodes:
        return "by-hand"
    if record.is_finished:
        return "done"
    if record.has_paused:
        return "paused"
    return "begun" if record.has_begun else "not-run"


def build_document(history: RunHistory) -> list[dict[str, str]]:
    """Return all custom steps, for programs."""
    return [
        {"id": record.step.id, "name": record.step.name, "at": record.step.at, "outcome": outcome_of(record)}
        for record in history.custom_steps.values()
    ]


def list_output_files(history: RunHistory) -> list[dict[str, str]]:
    """Return the files on this machine with the output of custom steps, each with its step's name."""
    return [
        {"step": record.step.name, "file": str(file)}
        for record in history.custom_steps.values()
        for file in _logs_of(history, record).list_files()
    ]


def _logs_of(history: RunHistory, record: CustomStepRecord) -> StepLogs:
    return StepLogs(state_path() / "runs" / history.run_id, record.step)


def format_overview(history: RunHistory) -> list[str]:
    """Return a line for each outcome, with its steps."""
    return group_hosts_by_message(
        (record.step.name, outcome_of(record).replace("-", " ")) for record in history.custom_steps.values()
    )


def find_stopping_step(history: RunHistory) -> CustomStepRecord | None:
    """Return the custom step at which the run has stopped on its way forward, if there is one."""
    if history.reason not in ("", PAUSED, COMMAND_FAILED, NOT_APPROVED, NOT_DONE):
        return None  # a later halt has a cause of its own
    record = history.custom_steps.get(history.current_step)
    if (
        record
        and not record.is_finished
        and history.status in (RunStatus.HALTED, RunStatus.UNVERIFIED)
        and not history.generation.is_rollback
    ):
        return record
    return None


def advice_past_step(
    record: CustomStepRecord, run_id: str, corrected_resume: NextStep, approval: tuple[NextStep, ...]
) -> tuple[NextStep, ...]:
    """Return the commands that lead past the step. ``approval`` allows the local commands of an adopted run."""
    if record.step.is_pause:
        return *approval, NextStep(f"runbook resume {run_id}", "continues after the pause")
    skip = NextStep(
        format_command(t"runbook resume {run_id} --skip-step {record.step.name}"),
        "skips the step, and continues the run",
    )
    if approval and record.state == StepState.BLOCKED:
        return *approval, skip
    if approval and record.began_locally:  # a plain resume would only halt for the approval
        return *approval, corrected_resume, skip
    return *approval, NextStep(f"runbook resume {run_id}", "tries the step again"), corrected_resume, skip


def with_approved_rollback(history: RunHistory, steps: tuple[NextStep, ...]) -> tuple[NextStep, ...]:
    """After `adopt`, offer each rollback with ``--approve-local`` first, which runs the local undos too."""
    in_effect = [record for record in history.custom_steps.values() if record.is_in_effect]
    if not history.unapproved_digest or not any(record.began_locally for record in in_effect):
        return steps
    offered = []
    for step in steps:
        if step.verb == "rollback" and "--to-restored" not in step.command.split():
            approval_note = (
                "also runs the plan's local undo commands on this machine. Read them first, because they came from a "
                "host"
            )
            note = f"{step.note}; {approval_note}" if step.note else approval_note
            offered.append(NextStep(f"{step.command} --approve-local {history.unapproved_digest}", note))
        offered.append(step)
    return tuple(offered)


def describe_never_run(history: RunHistory) -> str:
    """Name the commands that never ran, or not on all their nodes; "" if there are none."""
    names = []
    for record in history.custom_steps.values():
        if record.not_run_on_absent_nodes:
            names.append(f"{record.step.name} (on {listed(record.not_run_on_absent_nodes)})")
        elif record.step.is_in_plan and not (record.has_begun or record.has_paused):
            names.append(record.step.name)
    return printable(f"These custom steps never ran: {', '.join(names)}.") if names else ""


def describe_not_repeated(history: RunHistory) -> str:
    """Name the steps that a return to the restored data leaves out; "" if the plan has none."""
    names = [
        f"{record.step.name} ({record.step.at})" for record in history.custom_steps.values() if record.step.is_in_plan
    ]
    if not names:
        return ""
    return printable(
        "This command does not run the plan's custom steps. If you need any of them, run them by hand: "
        f"{', '.join(names)}."
    )


def describe_unapproved_undos(history: RunHistory, plan: Plan) -> str:
    """Name the undos that a rollback without ``--approve-local`` leaves out; "" if there are none."""
    names = []
    for record in history.custom_steps.values():
        entry = record.step.find_definition(plan.steps)
        if history.unapproved_digest and entry.undo and entry.on == LOCAL and record.is_in_effect:
            names.append(entry.name)
    if not names:
        return ""
    return (
        f"Without --approve-local {history.unapproved_digest}, you must undo these custom steps by hand: "
        f"{', '.join(names)}."
    )


def describe_not_undone(history: RunHistory) -> str:
    """After a rollback, name the steps whose changes remain; "" if there are none."""
    names = [f"`{record.step.name}`" for record in history.custom_steps.values() if record.is_in_effect]
    return f"these custom steps were not undone: {', '.join(names)}" if names else ""


def require_undone(history: RunHistory, sentences: ClosingSentences, cause: str = "") -> None:
    """Raise Unverified if a rollback has left an undo to a person. ``cause``: why it began by itself."""
    names = [f"`{record.step.name}`" for record in history.custom_steps.values() if record.undo_failures]
    if names:
        message = f"rolled back, but you must undo {listed(names)} by hand"
        for record in history.custom_steps.values():
            message = "\n".join([message, *_logs_of(history, record).describe_newest(record.undo_failures, "undo")])
        raise Unverified(f"{message}\n{cause}" if cause else message, reference="undo-by-hand", **sentences)


def failure_warnings(history: RunHistory) -> Iterator[dict[str, str]]:
    """Yield an open warning for each failure that ``onFailure: warn`` has let pass."""
    for record in history.custom_steps.values():
        if record.failures and not history.generation.is_rollback:
            problem = (
                f"the custom step `{record.step.name}` failed: "
                f"{'; '.join(group_hosts_by_message(record.failures.items()))}"
            )
            output_hints = _logs_of(history, record).describe_newest(record.failures, "run")
            remedy = "; ".join(["check whether you still need what the step was meant to do", *output_hints])
            yield {"reference": "own-step-failed", "on": "", "saw": problem, "do": remedy, "seen": "after"}


def manual_tasks(history: RunHistory, plan: Plan | None) -> Iterator[dict[str, str]]:
    """Yield the commands that are left to a person, in the order in which to type them."""
    for record in reversed(history.custom_steps.values()):
        for host, reason in record.undo_failures.items():
            shell_text = record.step.find_definition(plan.steps).undo if plan else ""
            task = _build_task(
                history, plan, record, host, shell_text, f"undo the custom step `{record.step.name}`: {reason}"
            )
            yield {"id": "undo-own-step", **task}
    if history.generation.is_rollback or history.status in ROLLBACK_STATUSES:
        return
    for record in history.custom_steps.values():
        for host in record.not_run_on_absent_nodes:
            shell_text = record.step.find_definition(plan.steps).run if plan else ""
            reason = f"run the custom step `{record.step.name}`, because runbook will not run it later"
            when = f"once {host} is back, if it still makes sense"
            yield {"id": "run-own-step", **_build_task(history, plan, record, host, shell_text, reason), "when": when}


def _build_task(
    history: RunHistory, plan: Plan | None, record: CustomStepRecord, host: str, shell_text: str, reason: str
) -> dict[str, str]:
    """Return the task that asks a person to run a step's command by hand.

    A secret in the command is masked, because reports and pages show the task too.
    """
    masked = redact(shell_text)
    if masked != shell_text:
        reason += "; a secret in this command is masked, so take it from the plan"
    command = _manual_command(history, plan, record.step.at, host, masked) if plan else ""
    return {"why": printable(reason), "on": "this machine" if host == LOCAL else host, "command": command, "when": ""}


def _manual_command(history: RunHistory, plan: Plan, point: str, host: str, shell_text: str) -> str:
    other_places = {worker.name: worker for worker in (*plan.workers, THIS_MACHINE)}
    place = other_places.get(host) or plan.node(host)
    root_shell = as_root(place.ssh, shell_prefix(Target(plan, RunInputs(history.run_id), place), point))
    command = format_command(t"{root_shell} {_quote_on_one_line(shell_text.strip()):shell}")
    directory = step_directory(history)
    return format_command(t"(cd {directory} && {command:shell})") if host == LOCAL and directory.parts else command


def _quote_on_one_line(text: str) -> str:
    """Quote shell text as one line, because a screen indents further lines, and a page joins them."""
    if text == printable(text) and not {"#", "`"} & set(text):
        is_plain = not set('"$\\!') & set(text)
        return f'"{text}"' if "'" in text and is_plain else format_word(text)
    for plain, escaped in _ESCAPES.items():
        text = text.replace(plain, escaped)
    return f'"$(printf %b {format_word(text)})"'


_ESCAPES = {"\\": r"\\", "\n": r"\n", "\t": r"\t", "  ": r" \0040", "#": r"\0043", "`": r"\0140", "!": r"\0041"}
