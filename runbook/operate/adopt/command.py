"""``runbook adopt``: take over a run on this machine and report the result."""

from collections.abc import Sequence
from typing import Any

from runbook.base.errors import NextStep, format_closing
from runbook.base.layout import Screen
from runbook.base.text import printable
from runbook.engine.runs.local_checks import local_plan_files, step_directory
from runbook.engine.runs.run_history import RunHistory
from runbook.hosts.connecting import enter_lab
from runbook.hosts.parallel import connect
from runbook.operate.adopt import takeover
from runbook.operate.adopt.host_copies import AdoptRequest
from runbook.operate.adopt.takeover import Takeover
from runbook.operate.advice import explanation, run_commands
from runbook.operate.view import status
from runbook.operate.view.report.confirmed import find_confirmed_summary
from runbook.plan.login_options import LoginOptions
from runbook.plan.plan import Plan
from runbook.plan.step import Target
from runbook.plan.transport import Claim, RunHosts


def adopt(hosts: Sequence[str], login: LoginOptions, workspace: str, run_id: str) -> tuple[dict[str, Any], str]:
    """Take over a run on this machine. Return the result as a document and as text."""
    request = AdoptRequest(tuple(hosts), login.as_plan_values(), workspace, run_id)
    return _report(takeover.take_over(request, login.to_ssh(), connect_to_hosts))


def adopt_by_plan(plan: Plan, login: LoginOptions, run_id: str) -> tuple[dict[str, Any], str]:
    """Take over the open run of the responder's own plan. Return the result as a document and as text."""
    return _report(takeover.take_over_by_plan(plan, login.as_plan_values(), run_id, connect_to_hosts))


def connect_to_hosts(targets: Sequence[Target], claim: Claim) -> RunHosts:
    """Connect to these hosts of one plan."""
    enter_lab(targets[0].plan)
    return connect(targets, claim)


def _report(adopted: Takeover) -> tuple[dict[str, Any], str]:
    takeover.require_any_host_informed(adopted)
    document = status.document(adopted.run.read_lines(), adopted.history)
    document |= {"from": adopted.choice.source, "differs": list(adopted.choice.differences)}
    document |= {"informed": list(adopted.informed_hosts), "not_informed": dict(adopted.uninformed_reasons)}
    document |= {"uncorroborated": list(adopted.choice.unconfirmed), "unproven": adopted.history.status_claimed_by_copy}
    document |= {"local_checks": [{"name": check.name, "run": check.run} for check in adopted.withheld_checks]}
    document |= {
        "local_steps": [{"name": step.name, "run": step.run, "undo": step.undo} for step in adopted.local_steps]
    }
    document |= {"local_checks_digest": adopted.history.unapproved_digest}
    confirmed = find_confirmed_summary(adopted.history)
    document |= {"confirmed": confirmed.document() if confirmed else None}
    lines = [f"{adopted.run.id}: taken over, with the journal from {adopted.choice.source}"]
    lines += [f"not confirmed: {text}" for text in adopted.choice.unconfirmed]
    lines += [f"copies differ: {text}" for text in adopted.choice.differences]
    lines = _wrap(lines)
    withheld = _describe_withheld_commands(adopted)
    lines += [*_wrap(withheld[:1]), *withheld[1:]]  # the commands themselves are never broken
    lines += _wrap(_describe_step_directory(adopted))
    uninformed = adopted.uninformed_reasons.items()
    lines += _wrap([f"not informed of the takeover: {name} ({reason})" for name, reason in uninformed])
    lines += _wrap(takeover.describe_lockout(adopted))
    if confirmed:
        lines += ["", *confirmed.lines(Screen.current()), ""]
    if pause := adopted.history.pause:
        lines += Screen.current().wrap(printable(f"paused at `{pause.name}`: {pause.message}"))
    elif adopted.history.why:
        lines += Screen.current().wrap(printable(f"{adopted.history.display_status}: {adopted.history.why}"))
    advice = _advise_each_direction(adopted.history)
    lines += format_closing("", explanation.format_meaning(adopted.history), advice)
    return document | status.next_fields(advice), "\n".join(lines)


def _wrap(sentences: Sequence[str]) -> list[str]:
    return [row for sentence in sentences for row in Screen.current().wrap(sentence)]


def _advise_each_direction(history: RunHistory) -> list[NextStep]:
    """Return the likeliest command of each verb, but one that lets the local commands run. `status` has the others."""
    steps_by_verb: dict[str, NextStep] = {}
    for step in run_commands.advice_for_run(history, history.run_id):
        verb = step.verb or step.command
        if verb not in steps_by_verb or (_approves_local(step) and not _approves_local(steps_by_verb[verb])):
            steps_by_verb[verb] = step
    return list(steps_by_verb.values())


def _approves_local(step: NextStep) -> bool:
    return "--approve-local" in step.command.split()


def _describe_step_directory(adopted: Takeover) -> list[str]:
    if not adopted.local_steps:
        return []
    directory = step_directory(adopted.history)
    if directory.is_absolute():
        return [f"local custom steps start in {directory}"]
    return [
        "local custom steps start in your current directory, so change to the plan's directory before the next command",
        "if you have the plan's file, type `runbook adopt PLAN`: then you need neither to change directory nor "
        "--approve-local",
    ]


def _describe_withheld_commands(adopted: Takeover) -> list[str]:
    """List the withheld local commands in full: the responder must read them before they run."""
    if not adopted.history.unapproved_digest:
        return []
    lines = [f"  {check.name}: {check.run}" for check in adopted.withheld_checks]
    for step in adopted.local_steps:
        lines.append(f"  {step.name}: {step.run}")
        if step.undo:
            lines.append(f"  undo of {step.name}: {step.undo}")
    noun = "commands" if adopted.local_steps else "checks"
    origin = "differ from those in your file" if local_plan_files(adopted.history) else "came from a host"
    return [
        f"not approved: these {noun} of the plan would run on this machine, but {origin}; read them first:",
        *lines,
    ]
