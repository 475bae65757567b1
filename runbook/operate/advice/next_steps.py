"""The three closing sentences of every error: current state, meaning for the cluster, next commands."""

import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from urllib.parse import quote

from runbook.base.errors import ClosingSentences, NextStep
from runbook.base.pasting import Prose, format_command
from runbook.base.text import format_timestamp, group_hosts_by_message
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.advice import explanation, host_facts, run_commands
from runbook.operate.advice.run_commands import advice_without_hosts, format_hosts_answer
from runbook.plan.command_lines import continuing_command
from runbook.plan.data_directories import hidden_dirs_parent
from runbook.plan.hidden_directories import HiddenDirectory
from runbook.plan.recovery_url import FRESHEST
from runbook.plan.run_status import UNFINISHED_ROLLBACK
from runbook.plan.states import FINISHED, HostAnswer
from runbook.plan.step import Effect, Target

SILENT_NOW_TEXT = "does not answer now"


def describe_situation(
    history: RunHistory, run_id: str, answers: Mapping[str, HostAnswer] | None = None
) -> ClosingSentences:
    """Return the sentences for the run's state; ``answers`` has the hosts' latest answers if not yet journalled."""
    return {
        "facts": _describe_hosts(history, answers or {}),
        "meaning": explanation.format_meaning(history),
        "next": run_commands.advice_for_run(history, run_id),
    }


def describe_from_journal(history: RunHistory, run_id: str) -> ClosingSentences:
    """Return the sentences from the journal alone, with the time at which a host last answered."""
    last_entry_at = history.lines[-1]["at"] if history.lines else ""
    last_answer_at = max(
        (fact.answered_at for fact in host_facts.gather_facts(history.lines, history).values()), default=""
    )
    current_state = _describe_hosts(history, {}, "did not answer when last asked")
    if last_answer_at:
        current_state = (
            f"as of {format_timestamp(last_answer_at)}, when a host last answered this machine:\n{current_state}"
        )
    elif last_entry_at:
        current_state = (
            f"as of {format_timestamp(last_entry_at)}, "
            f"the time of the last entry in this machine's journal:\n{current_state}"
        )
    return {**describe_situation(history, run_id), "facts": current_state}


def describe_refused_rollback(
    history: RunHistory,
    members: Sequence[Target],
    answers: Mapping[str, HostAnswer],
    hosts_without_old_data: Sequence[str] = (),
) -> ClosingSentences:
    """Return the sentences if a rollback may not start: a host says no, is silent, or has lost its old data."""
    run_id = members[0].inputs.run
    silent_hosts = [host for host, answer in answers.items() if answer.is_unknown]
    rollback_command = run_commands.rollback_command(history, run_id).command
    if silent_hosts:
        meaning = (
            "a host that does not answer may have the data of a later run, "
            "so the rollback cannot start without its answer"
        )
        advice = [
            NextStep(rollback_command, f"once {format_hosts_answer(silent_hosts)}"),
            *advice_without_hosts(history, rollback_command, silent_hosts),
        ]
    elif hosts_without_old_data:
        meaning = (
            f"a rollback now would get stuck on {', '.join(hosts_without_old_data)}, "
            "while the other hosts return to their old data"
        )
        advice = [NextStep(rollback_command, f"once the old data is back on {', '.join(hosts_without_old_data)}")]
        advice += advice_without_hosts(
            history,
            rollback_command,
            hosts_without_old_data,
            "if the old data is lost for good: rolls back only the other hosts",
        )
    else:
        meaning = "a rollback now would discard data that is not from this run, or get stuck half-way"
        advice = [NextStep("runbook runs", "lists all runs, and so shows whether a later run has replaced the data")]
        if restore := _advise_restoring_set_aside_data(history, members):
            meaning += "; a new restore can still bring back the data that this run has set aside"
            advice.insert(0, restore)
    current_state = f"this command changed nothing\n{_describe_hosts(history, answers)}"
    return {
        "facts": current_state,
        "meaning": meaning,
        "next": (*advice, NextStep(f"runbook status {run_id}", "shows the state of each host")),
    }


def _advise_restoring_set_aside_data(history: RunHistory, members: Sequence[Target]) -> NextStep | None:
    """Return the restore of the data that a rollback would bring back; None if the run has set no data aside.

    That restore works whatever has replaced the run's data since, so no other run has to be rolled back.
    """
    if history.is_on_fresh_hosts or history.state_of_effect(Effect.REPLACES_DATA) not in FINISHED:
        return None
    directories = [HiddenDirectory.OLD.path_in(hidden_dirs_parent(target), target.data_tag) for target in members]
    member = FRESHEST if len(set(directories)) == 1 else members[0].name
    source = f"member://{member}?dir={quote(directories[0])}/member"
    plan_file = Path(str(history.header.get("plan_file", "")))
    if not os.path.isfile(plan_file):  # the run was adopted, or its file was moved
        plan_file = members[0].plan.file
    wanted = "the rollback" if history.generation.is_rollback else "the restore"
    without = [word for name in history.absent for word in ("--without", name)]
    return NextStep(
        format_command(t"runbook run {plan_file} {without} --snapshot {source}"),
        f"restores the data from before {wanted} of {members[0].inputs.run}, once you have confirmed what is lost",
    )


def describe_missing_run_dir(history: RunHistory, run_id: str, hosts: Sequence[str]) -> ClosingSentences:
    """Return the sentences if the run's directory is gone from hosts, but other traces of the run are left."""
    retry_command = continuing_command(run_id).command
    if history.status in UNFINISHED_ROLLBACK:
        retry_command = run_commands.rollback_command(history, run_id).command
    return {
        "facts": f"this command changed nothing\n{_describe_hosts(history, {})}",
        "meaning": (
            "the missing directory had the saved manifests, so the run cannot continue or roll back on that host"
        ),
        "next": (
            NextStep(
                Prose(
                    f"find out who removed the directory from {', '.join(hosts)}: was the host reinstalled, or was "
                    "`runbook finish` interrupted?"
                )
            ),
            *advice_without_hosts(history, retry_command, hosts, "continues on the other hosts only"),
            NextStep(f"runbook report {run_id}", "shows all that happened, and where the old data is"),
        ),
    }


def finish_without_command(run_id: str, silent_hosts: Sequence[str]) -> NextStep:
    """The command that closes a run without the hosts that do not answer."""
    they_are = "it is" if len(silent_hosts) == 1 else "they are"
    return NextStep(
        f"runbook finish {run_id} --accept",
        f"closes the run without {', '.join(silent_hosts)}, if {they_are} gone for good",
    )


def _describe_hosts(history: RunHistory, answers: Mapping[str, HostAnswer], silence_text: str = SILENT_NOW_TEXT) -> str:
    facts = host_facts.gather_facts(history.lines, history)
    facts |= {host: host_facts.HostFact() for host in answers if host and host not in facts}
    silent_hosts = {name for name, fact in facts.items() if fact.is_silent}
    silent_hosts |= {name for name, answer in answers.items() if answer.is_silent}
    descriptions = []
    for name, fact in facts.items():
        silence_suffix = f"; {silence_text}" if name in silent_hosts else ""
        descriptions.append((name, fact.description + silence_suffix))
    return "\n".join(group_hosts_by_message(descriptions)) or "nothing was done on any host"
