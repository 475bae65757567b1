"""Find a plan's open run on its hosts, for ``status PLAN`` and ``adopt PLAN``.

This changes nothing. Only the hosts in the responder's file are asked, whatever a host's copy of the plan names.
"""

from __future__ import annotations

import contextlib
import shlex
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from runbook.base.errors import Again, Halted, NextStep, UsageError
from runbook.base.text import columns, listed, printable
from runbook.guidance import plan_handle
from runbook.model.login_options import LoginOptions, format_destination
from runbook.model.plan import Plan
from runbook.model.step import RunInputs, Target
from runbook.model.transport import Hosts
from runbook.operate.adopt import host_copies, journal_choice
from runbook.operate.adopt.host_copies import NO_RUN_DIRECTORY, PLAN_FILE, AdoptRequest, HostCopy, KnownRuns
from runbook.operate.adopt.journal_choice import JournalChoice
from runbook.planfile import load as planfile


@dataclass(frozen=True)
class RunOnHosts:
    """A run with each host's copy, or the reason why there is none, and the best journal among them."""

    id: str
    copies: Mapping[str, HostCopy | str]
    choice: JournalChoice
    has_namesakes: bool
    """The hosts have other runs with the plan's name, so a command should name this one."""
    is_of_plan: bool
    """False for another plan's run on the same hosts, which only ``status --run`` takes."""


def node_targets(plan: Plan) -> list[Target]:
    """Return the hosts to ask."""
    return [Target(plan, RunInputs(), node) for node in plan.nodes]


def request_for(plan: Plan) -> AdoptRequest:
    """Return the options of ``adopt --host`` that come closest to the plan."""
    destinations = tuple(format_destination(node.host, node.ssh.user, node.ssh.port) for node in plan.nodes)
    first_node = plan.nodes[0]
    return AdoptRequest(
        destinations, LoginOptions.from_ssh(first_node.ssh).as_plan_values(), first_node.paths.workspace
    )


def format_command(verb: str, plan: Plan, run_id: str = "") -> str:
    """Return ``runbook VERB PLAN``, for one of its runs if that is named."""
    arguments = ["runbook", verb, str(plan.file)]
    if run_id:
        arguments += ["--run", run_id]
    return shlex.join(arguments)


def find_run(hosts: Hosts, plan: Plan, verb: str, run_id: str = "") -> RunOnHosts:
    """Return the plan's one open run, or the one with this ID. Raises UsageError, Halted."""
    request = request_for(plan)
    workspaces = sorted({node.paths.workspace for node in plan.nodes})
    answers = host_copies.list_runs(hosts, node_targets(plan), workspaces)
    known_runs = {name: answer for name, answer in answers.items() if isinstance(answer, KnownRuns)}
    missing_reasons = {name: NO_RUN_DIRECTORY if name in known_runs else str(answers[name]) for name in answers}
    likely_ids = _list_candidates(known_runs, plan)
    open_runs = []
    with _advice_to_repeat(format_command(verb, plan, run_id)):
        host_copies.require_any_answer(answers, request)
        for candidate_id in _list_candidates(known_runs, plan, run_id):
            fetched_copies = host_copies.fetch_copies(hosts, host_copies.run_dirs_by_host(known_runs, candidate_id))
            copies = {**missing_reasons, **fetched_copies}
            choice = journal_choice.choose_journal(copies, candidate_id, request)
            if choice.history.was_refused:
                continue
            has_plan_name = plan_handle.plan_name_in(candidate_id) == plan.name
            is_of_plan = has_plan_name and plan_handle.is_same_operation(plan, parse_run_plan(choice, plan))
            if is_of_plan or (run_id and verb == "status"):
                open_runs.append(RunOnHosts(candidate_id, copies, choice, likely_ids != [candidate_id], is_of_plan))
    if not open_runs:
        raise _no_run_error(plan, run_id, known_runs)
    if len(open_runs) > 1:
        raise _several_runs_error(plan, verb, open_runs)
    return open_runs[0]


def parse_run_plan(choice: JournalChoice, file_plan: Plan) -> Plan:
    """Return the run's plan as the hosts have it, with relative paths beside the responder's file. Raises Halted."""
    try:
        run_plan, _ = planfile.read(choice.settings or choice.plan, Path(PLAN_FILE), base=file_plan.directory)
    except planfile.PlanErrors as error:
        raise Halted(
            f"the hosts have no valid plan of {choice.history.run_id}:\n{error.message}",
            reference="no-plan-on-hosts",
            true="nothing was changed",
            means="their copies were altered, or a newer version of runbook wrote them",
        ) from error
    return run_plan


def _list_candidates(known_runs: Mapping[str, KnownRuns], plan: Plan, requested_id: str = "") -> list[str]:
    """Return the requested ID, or else those with the plan's name, newest first.

    A run that most hosts lack counts only if there is no other: it may be left on a host that `finish` did not reach.
    """
    if requested_id:
        return [run_id for run_id in _list_run_ids(known_runs) if run_id == requested_id]
    run_ids = [run_id for run_id in _list_run_ids(known_runs) if plan_handle.plan_name_in(run_id) == plan.name]
    widespread_ids = []
    for run_id in run_ids:
        lacking_count = len(known_runs) - len(host_copies.run_dirs_by_host(known_runs, run_id))
        if lacking_count <= len(plan.nodes) / 2:
            widespread_ids.append(run_id)
    return widespread_ids or run_ids


def _list_run_ids(known_runs: Mapping[str, KnownRuns]) -> list[str]:
    run_dirs = [run_dir for answer in known_runs.values() for run_dir in answer.run_dirs]
    return sorted({Path(run_dir).name for run_dir in run_dirs}, reverse=True)


@contextlib.contextmanager
def _advice_to_repeat(command: str) -> Iterator[None]:
    """Replace the advice to name other hosts or logins: the plan has them all, and a look must not lead to `adopt`."""
    try:
        yield
    except Halted as error:
        retry_step = Again(command, "once the hosts answer; the plan has their addresses and logins")
        error.next = (*(step for step in error.next if step.verb != "adopt"), retry_step)
        raise


def _no_run_error(plan: Plan, run_id: str, known_runs: Mapping[str, KnownRuns]) -> UsageError:
    remarks = ["a run leaves the hosts once it is finished, or rolled back before its outage"]
    if silent_hosts := [node.name for node in plan.nodes if node.name not in known_runs]:
        remarks.append(f"{listed(silent_hosts)} did not answer, and may have the run")
    if other_ids := _list_run_ids(known_runs):
        remarks.append(f"the hosts have other runs: {', '.join(other_ids)}")
    subject = f"{run_id} is not" if run_id else f"no run of {plan.file} is"
    return UsageError(
        f"{subject} open on {listed(list(known_runs))}",
        reference="no-run-known",
        true="nothing was changed",
        means="\n".join(remarks),
        next=(NextStep("runbook runs", "lists the runs on this machine, also the closed ones"),),
    )


def _several_runs_error(plan: Plan, verb: str, open_runs: Sequence[RunOnHosts]) -> UsageError:
    rows = columns([(run.id, printable(run.choice.history.display_status)) for run in open_runs], "  ")
    return UsageError(
        "\n".join([f"{plan.file} has more than one open run on its hosts; name one of these:", *rows]),
        reference="run-ambiguous",
        true="nothing was changed",
        means="a run stays open until `runbook finish`; the newest is listed first",
        next=tuple(format_command(verb, plan, run.id) for run in open_runs),
    )
