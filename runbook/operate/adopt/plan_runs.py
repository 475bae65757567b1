"""List and read the runs that a plan's hosts have.

This changes nothing. Only the hosts in the responder's file are asked, whatever a host's copy of the plan names.
"""

import posixpath
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from runbook.base.errors import Halted, NextStep, RepeatCommand, UsageError
from runbook.base.pasting import format_command
from runbook.base.text import columns, listed, printable
from runbook.engine.runs import local_checks
from runbook.operate.adopt import host_copies, journal_choice
from runbook.operate.adopt.host_copies import NO_RUN_DIRECTORY, PLAN_FILE, HostCopy, KnownRuns
from runbook.operate.adopt.journal_choice import JournalChoice
from runbook.operate.selection import plan_handle
from runbook.plan.command_lines import adopt_command, triage_command
from runbook.plan.file import load as planfile
from runbook.plan.file.problems import PlanErrors
from runbook.plan.host_lock import plan_name_in
from runbook.plan.plan import Plan
from runbook.plan.step import RunInputs, Target
from runbook.plan.transport import Hosts
from runbook.plan.trouble import HostFailure

_TAKES_OVER = "takes over the run, and locks out its owner. Ask the owner first, if you can"


@dataclass(frozen=True)
class RunOnHosts:
    """A run with each host's copy, or the reason why there is none, and the best journal among them."""

    id: str
    copies: Mapping[str, HostCopy | str]
    choice: JournalChoice
    has_namesakes: bool
    """The hosts have other runs with the plan's name, so a command should name this one."""
    is_of_plan: bool
    """False for another plan's run on the same hosts."""

    @property
    def is_open_run_of_plan(self) -> bool:
        """True if the plan's file can mean this run."""
        return self.is_of_plan and not self.choice.history.is_over


@dataclass(frozen=True)
class RunListing:
    """The runs that each of a plan's nodes has, or why it could not be asked."""

    plan: Plan
    answers: Mapping[str, KnownRuns | HostFailure]

    @property
    def known_runs(self) -> dict[str, KnownRuns]:
        """The answers of the nodes that gave one."""
        return {name: answer for name, answer in self.answers.items() if isinstance(answer, KnownRuns)}

    def run_dirs(self, run_id: str) -> dict[str, str]:
        """Return the run's directory on each host that has one."""
        return host_copies.run_dirs_by_host(self.answers, run_id)

    def list_run_ids(self) -> list[str]:
        """Return the runs of all plans."""
        run_dirs = [run_dir for answer in self.known_runs.values() for run_dir in answer.run_dirs]
        return sorted({Path(run_dir).name for run_dir in run_dirs}, reverse=True)

    def list_locked_hosts(self, run_id: str) -> list[str]:
        """Return the hosts that this run has locked."""
        return [name for name, answer in self.known_runs.items() if answer.locked_run_id == run_id]

    def is_widespread(self, run_id: str) -> bool:
        """Return True unless most hosts lack the run.

        A run that most hosts lack may be left over on a host that `finish` did not reach.
        """
        lacking_count = len(self.known_runs) - len(self.run_dirs(run_id))
        return lacking_count <= len(self.plan.nodes) / 2

    def list_candidates(self) -> list[str]:
        """Return the runs with the plan's name, newest first. If any is widespread, only those count."""
        run_ids = [run_id for run_id in self.list_run_ids() if plan_name_in(run_id) == self.plan.name]
        return [run_id for run_id in run_ids if self.is_widespread(run_id)] or run_ids


def node_targets(plan: Plan) -> list[Target]:
    """Return the hosts to ask."""
    return [Target(plan, RunInputs(), node) for node in plan.nodes]


def command_for_plan(verb: str, plan: Plan, run_id: str = "") -> str:
    """Return ``runbook VERB PLAN``, for one of its runs if that is named."""
    options = {"--run": run_id}
    return format_command(t"runbook {verb} {plan.file} {options}")


def advise_takeover(plan: Plan, on_hosts: RunOnHosts) -> NextStep:
    """Return the `adopt` for this run."""
    if local_checks.is_kept_by_a_run(plan) or not on_hosts.is_of_plan:
        command = adopt_command(answering_targets(plan, on_hosts)[0].host, on_hosts.id)
    else:
        command = command_for_plan("adopt", plan, on_hosts.id if on_hosts.has_namesakes else "")
    return NextStep(command, _TAKES_OVER)


def answering_targets(plan: Plan, on_hosts: RunOnHosts) -> list[Target]:
    """Return the hosts that have given their copy of the run."""
    return [target for target in node_targets(plan) if isinstance(on_hosts.copies.get(target.name), HostCopy)]


def list_runs(
    hosts: Hosts, plan: Plan, *, without: Collection[str] = (), other_workspaces: Collection[str] = ()
) -> RunListing:
    """Ask the plan's nodes for their locks and their runs."""
    workspaces = sorted({*(node.paths.workspace for node in plan.nodes), *other_workspaces})
    targets = [target for target in node_targets(plan) if target.name not in without]
    return RunListing(plan, host_copies.list_runs(hosts, targets, workspaces))


def read_run(hosts: Hosts, listing: RunListing, run_id: str) -> RunOnHosts:
    """Fetch the hosts' copies of a run, and choose the best. Raises Halted or UsageError if none is usable."""
    plan = listing.plan
    missing_reasons = {
        name: NO_RUN_DIRECTORY if isinstance(answer, KnownRuns) else str(answer)
        for name, answer in listing.answers.items()
    }
    copies = {**missing_reasons, **host_copies.fetch_copies(hosts, listing.run_dirs(run_id))}
    choice = journal_choice.choose_journal(copies, run_id)
    has_plan_name = plan_name_in(run_id) == plan.name
    is_of_plan = has_plan_name and plan_handle.is_same_operation(plan, parse_run_plan(choice, plan))
    has_namesakes = listing.list_candidates() != [run_id]
    return RunOnHosts(run_id, copies, choice, has_namesakes, is_of_plan)


def find_run(hosts: Hosts, plan: Plan, verb: str, run_id: str = "") -> RunOnHosts:
    """Return the run with this ID, else the plan's that has locked the hosts, else its one open run.

    Only ``status`` takes the ID of another plan's run. Raises UsageError, Halted.
    """
    listing = list_runs(hosts, plan)
    host_copies.require_any_answer(listing.answers)
    if run_id:
        return _find_named_run(hosts, listing, verb, run_id)
    candidates = [read_run(hosts, listing, candidate_id) for candidate_id in listing.list_candidates()]
    open_runs = [run for run in candidates if run.is_open_run_of_plan]
    open_runs = [run for run in open_runs if listing.list_locked_hosts(run.id)] or open_runs
    if not open_runs:
        raise no_run_error(listing, verb=verb)
    if len(open_runs) > 1:
        raise _several_runs_error(plan, open_runs)
    return open_runs[0]


def _find_named_run(hosts: Hosts, listing: RunListing, verb: str, run_id: str) -> RunOnHosts:
    if not listing.run_dirs(run_id):
        raise no_run_error(listing, run_id)
    run = read_run(hosts, listing, run_id)
    if run.choice.history.was_refused or not (run.is_of_plan or verb == "status"):
        raise no_run_error(listing, run_id, verb=verb)
    return run


def parse_run_plan(choice: JournalChoice, file_plan: Plan) -> Plan:
    """Return the run's plan as the hosts have it, with relative paths beside the responder's file. Raises Halted."""
    try:
        run_plan, _ = planfile.read(choice.settings or choice.plan, Path(PLAN_FILE), base=file_plan.directory)
    except PlanErrors as error:
        raise Halted(
            f"the hosts have no valid plan of {choice.history.run_id}:\n{error.message}",
            reference="no-plan-on-hosts",
            facts="nothing was changed",
            meaning="their copies were altered, or a newer version of runbook wrote them",
        ) from error
    return run_plan


def no_run_error(listing: RunListing, run_id: str = "", *, verb: str = "") -> UsageError:
    """Return the error if the hosts lack the run with this ID, or any open run of the plan."""
    plan = listing.plan
    known_runs = listing.known_runs
    remarks = [
        "a run's files are removed from the hosts by `runbook finish`, or by a rollback before the outage",
        "a run may also never have reached the hosts",
    ]
    if silent_hosts := [node.name for node in plan.nodes if node.name not in known_runs]:
        remarks.append(f"{listed(silent_hosts)} did not answer, and may have the run")
    if other_ids := listing.list_run_ids():
        remarks.append(f"the hosts have other runs: {', '.join(other_ids)}")
    locking_ids = [other_id for other_id in other_ids if listing.list_locked_hosts(other_id)]
    if verb != "adopt":  # only `adopt` refuses a run that the hosts have, if it is another plan's
        locking_ids = [other_id for other_id in locking_ids if other_id != run_id]
    shows = "shows the run that has locked the hosts, and how to take it over"
    looks = [NextStep(command_for_plan("status", plan, other_id), shows) for other_id in locking_ids]
    takeovers = [_advise_adopting_other_run(listing, other_id) for other_id in locking_ids if verb == "adopt"]
    next_steps = [*looks, *takeovers, NextStep("runbook runs", "lists the runs on this machine, also the closed ones")]
    if not (run_id or locking_ids or silent_hosts):
        next_steps.append(NextStep(triage_command(plan), "if the cluster is down: shows how to recover"))
    subject = f"{run_id} is not" if run_id else f"no run of {plan.file} is"
    return UsageError(
        f"{subject} open on {listed(list(known_runs))}",
        reference="no-run-known",
        facts="nothing was changed",
        meaning="\n".join(remarks),
        next=tuple(next_steps),
    )


def _advise_adopting_other_run(listing: RunListing, run_id: str) -> NextStep:
    """Return the `adopt` for a run of another plan, through a host that it has locked."""
    host = listing.list_locked_hosts(run_id)[0]
    workspace = posixpath.dirname(listing.run_dirs(run_id).get(host, ""))
    return NextStep(adopt_command(listing.plan.node(host), run_id, workspace), _TAKES_OVER)


def _several_runs_error(plan: Plan, open_runs: Sequence[RunOnHosts]) -> UsageError:
    rows = columns([(run.id, printable(run.choice.history.display_status)) for run in open_runs], "  ")
    return UsageError(
        "\n".join([f"{plan.file} has more than one open run on its hosts; name one of these:", *rows]),
        reference="run-ambiguous",
        facts="nothing was changed",
        meaning="a run stays open until `runbook finish`; the newest is listed first",
        next=tuple(RepeatCommand.changing({"--run": run.id}) for run in open_runs),
    )
