"""Ask the hosts whether other data has taken the place of the data that a run has left. This only reads."""

import contextlib
import posixpath
from dataclasses import replace

from runbook.base.errors import Refused
from runbook.engine.probing import ask_once
from runbook.engine.runs.run_history import RunHistory
from runbook.hosts.connecting import find_missing_login_files, host_connector
from runbook.operate.advice import next_steps
from runbook.operate.registry import procedure_of_run
from runbook.operate.selection.plan_handle import start_time_in
from runbook.plan.plan import Plan
from runbook.plan.reason import NO_ANSWER_IN_TIME
from runbook.plan.states import ProbeVerdict, answers_other_than_yes, answers_with, describe_objections
from runbook.plan.step import RunInputs, Target
from runbook.plan.transport import READ_ONLY_CLAIM, Hosts


def find_successor(hosts: Hosts, plan: Plan, inputs: RunInputs, history: RunHistory) -> str:
    """Return the later restore that has replaced the run's data; "" if there is none, or if its cluster does not serve.

    Every node that took part must show that, so that the run's files are not the last good copy.
    """
    procedure = procedure_of_run(history.header)
    nodes = [Target(plan, inputs, node) for node in plan.nodes if node.name not in history.non_participants]
    members = [target for target in nodes if target.node.is_member]
    questions = {target.name: [procedure.list_swaps(target)] for target in members}
    successors = []
    for (result,) in hosts.ask(questions).values():
        runs = [posixpath.basename(path) for path in result.out.splitlines()] if result.ok else []
        later = [run for run in runs if run != inputs.run and start_time_in(run) >= start_time_in(inputs.run)]
        if not later:
            return ""
        successors += later
    answers = ask_once(hosts, {target.name: procedure.probe_serving_any_data(target) for target in nodes})
    return "" if answers_other_than_yes(answers) else max(successors, key=start_time_in, default="")


def ask_for_successor(plan: Plan, inputs: RunInputs, history: RunHistory) -> str:
    """Connect to the hosts, and return :func:`find_successor`."""
    if find_missing_login_files(plan):
        return ""
    with contextlib.closing(host_connector(plan, READ_ONLY_CLAIM)(inputs)) as hosts:
        return find_successor(hosts, plan, inputs, history)


def require_own_data(plan: Plan, inputs: RunInputs, history: RunHistory, hosts: Hosts) -> None:
    """Raise Refused if a member says that its data is no longer the run's, as the engine would after the question."""
    inputs = replace(inputs, generation=history.generation)
    members = [Target(plan, inputs, node) for node in plan.members if node.name not in inputs.absent]
    probe = procedure_of_run(history.header).probe_data_is_from_this_run
    refusing = answers_with(ask_once(hosts, {target.name: probe(target) for target in members}), ProbeVerdict.NO)
    objections = {host: answer for host, answer in refusing.items() if not answer.find_reason(NO_ANSWER_IN_TIME)}
    if objections:
        raise Refused(
            f"{inputs.run} cannot be rolled back now: {describe_objections(objections)}",
            reference="cannot-roll-back",
            **next_steps.describe_refused_rollback(history, members, objections),
        )
