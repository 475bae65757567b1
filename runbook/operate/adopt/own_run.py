"""Select the run for ``resume PLAN`` and ``rollback PLAN``: the one that the hosts have, if it is this machine's."""

import contextlib
from collections.abc import Sequence
from pathlib import Path

from runbook.base import terminal
from runbook.base.errors import ClosingSentences, HostLocked, NextStep, Refused, UsageError
from runbook.base.text import format_timestamp, listed, printable
from runbook.engine.runs.directory import Run
from runbook.operate.adopt import meant_run, plan_runs
from runbook.operate.adopt.meant_run import MeantRun
from runbook.operate.adopt.plan_runs import RunListing, RunOnHosts
from runbook.operate.advice.foreign_lock import read_lock_holders
from runbook.operate.selection import later_refusal, plan_handle, run_selection
from runbook.plan.file.problems import PlanErrors
from runbook.plan.host_lock import describe_lock_holder
from runbook.plan.plan import Plan
from runbook.plan.transport import Hosts


def select_run(name: str | None, verb: str, without: Sequence[str] = (), logins_file: Path | None = None) -> Run:
    """Return the run that the argument RUN means. Raises UsageError, HostLocked, Halted.

    ``without``: nodes that are not asked. ``logins_file``: the plan of ``--plan``.
    """
    plan = run_selection.load_named_plan(name)
    if plan is None:
        return run_selection.select_run(name, verb)
    run = (
        run_selection.find_running_run(plan)
        or _ask_hosts(plan, _with_logins(plan, logins_file), without)
        or run_selection.select_by_plan(plan, verb)
    )
    if verb == "rollback":
        later_refusal.require_none(plan, run)
    return run


def _with_logins(plan: Plan, logins_file: Path | None) -> Plan:
    """Return the plan with the nodes of ``logins_file``, if that file is given and valid.

    Errors in the file are reported later, when the run reads it.
    """
    if logins_file is None:
        return plan
    with contextlib.suppress(PlanErrors):
        return plan_handle.with_nodes_of(plan, plan_handle.load_handle(logins_file))
    return plan


def _ask_hosts(plan: Plan, plan_with_logins: Plan, without: Sequence[str]) -> Run | None:
    """Return this machine's run that the hosts show for the plan.

    Return None if the hosts cannot be asked or name no run, so that the journals on this machine decide.
    """
    open_runs = run_selection.list_open_runs_of_plan(plan)
    with contextlib.ExitStack() as stack:
        try:
            hosts = stack.enter_context(meant_run.connect(plan_with_logins, without))
        except UsageError, Refused:  # this machine has no way to the hosts
            return None
        listing = meant_run.list_runs(hosts, plan_with_logins, open_runs, without)
        meant = meant_run.find_meant_run(hosts, listing, open_runs) if listing.known_runs else None
        if meant is None:
            return None
        run = _require_own(hosts, listing, meant, {local.run.id for local in open_runs})
    for local in open_runs:
        if local.run != run and meant_run.is_gone(local, listing):
            terminal.warn(f"the hosts no longer have {local.run.id}. To close it, type: runbook finish {local.run.id}")
    return run


def _require_own(hosts: Hosts, listing: RunListing, meant: MeantRun, open_ids: set[str]) -> Run:
    """Return this machine's copy of the run. Raises HostLocked for a colleague's run, and for another plan's run."""
    if meant.local and not meant.is_taken_over:
        is_of_plan = meant.local.run.id in open_ids or (meant.on_hosts is not None and meant.on_hosts.is_of_plan)
        if is_of_plan:
            return meant.local.run
    if meant.on_hosts is None:
        raise meant_run.lock_error(hosts, listing, meant.id)
    raise _foreign_run_error(hosts, listing, meant, meant.on_hosts)


def _foreign_run_error(hosts: Hosts, listing: RunListing, meant: MeantRun, on_hosts: RunOnHosts) -> HostLocked:
    plan = listing.plan
    look = NextStep(plan_runs.command_for_plan("status", plan), "shows that run, and changes nothing")
    sentences: ClosingSentences = {
        "facts": "nothing was changed",
        "meaning": (
            "when you give a plan's file, runbook uses the run that it finds on the plan's hosts; to work on another "
            "run, give its ID"
        ),
        "next": (look, plan_runs.advise_takeover(plan, on_hosts)),
    }
    history = on_hosts.choice.history
    last_sign = printable(f"{history.last_holder} last worked on it at {format_timestamp(history.lines[-1]['at'])}")
    if meant.is_taken_over:
        message = f"another machine has taken {on_hosts.id} over; {last_sign}"
        return HostLocked(message, reference="run-taken-over", **sentences)

    locked_hosts = listing.list_locked_hosts(on_hosts.id)
    targets = [target for target in plan_runs.node_targets(plan) if target.name in locked_hosts]
    if lock_holder := next(iter(read_lock_holders(hosts, targets).values()), None):
        whose = "a colleague's run" if on_hosts.is_of_plan else "another plan's run"
        message = f"{whose} has locked {listed(locked_hosts)}: {describe_lock_holder(lock_holder)}"
        return HostLocked(message, reference="run-locked", **sentences)

    message = f"the hosts' newest run is {on_hosts.id}, which this machine does not have; {last_sign}"
    return HostLocked(message, reference="run-elsewhere", **sentences)
