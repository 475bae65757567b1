"""Close this machine's record of a run that a colleague has taken over and finished."""

import contextlib

from runbook.base.errors import RunbookError
from runbook.engine.probing import ask_once
from runbook.engine.runs.directory import Run
from runbook.engine.runs.journal import Journal
from runbook.engine.runs.run_history import RunHistory
from runbook.hosts.connecting import find_missing_login_files, host_connector
from runbook.operate.approved_plan import load_plan_and_inputs
from runbook.operate.registry import procedure_of_run
from runbook.plan.events import Event
from runbook.plan.states import answers_other_than_yes
from runbook.plan.step import Target
from runbook.plan.transport import READ_ONLY_CLAIM


def close_if_ended_elsewhere(run: Run, journal: Journal, history: RunHistory) -> bool:
    """Close the run, and return True, if every node shows that nothing of it is left. This locks nobody out."""
    if history.closed or history.finishing or history.is_unsigned or not history.has_had_files_on_hosts:
        return False
    try:
        plan, inputs = load_plan_and_inputs(run, history)
        connect = host_connector(plan, READ_ONLY_CLAIM)
    except RunbookError:  # without the hosts' word, the journal stands
        return False
    if find_missing_login_files(plan):
        return False
    probe_swept = procedure_of_run(history.header).probe_swept
    nodes = [node for node in plan.nodes if node.name not in history.non_participants]
    with contextlib.closing(connect(inputs)) as hosts:
        answers = ask_once(hosts, {node.name: probe_swept(Target(plan, inputs, node)) for node in nodes})
    if answers_other_than_yes(answers):
        return False
    journal.append(Event.CLOSED, {"elsewhere": list(answers)})
    return True
