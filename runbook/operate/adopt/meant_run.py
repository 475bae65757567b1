"""Which run a plan's file means for ``status``, ``resume`` and ``rollback``: the hosts decide. This only reads."""

import contextlib
import json
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from runbook.base.errors import HostLocked, RunbookError
from runbook.hosts.connecting import host_connector
from runbook.operate.adopt import plan_runs
from runbook.operate.adopt.plan_runs import RunListing, RunOnHosts
from runbook.operate.advice.foreign_lock import host_locked_error
from runbook.operate.approved_plan import try_load_plan
from runbook.operate.selection import plan_handle, run_selection
from runbook.operate.selection.run_selection import LocalRun
from runbook.plan.host_lock import foreign_lock_reason, plan_name_in
from runbook.plan.plan import Plan
from runbook.plan.step import RunInputs
from runbook.plan.transport import READ_ONLY_CLAIM, Hosts


@dataclass(frozen=True)
class MeantRun:
    """At least one of ``local`` and ``on_hosts`` is set."""

    id: str
    local: LocalRun | None
    on_hosts: RunOnHosts | None = None
    """None if the hosts have no usable copy of the run."""

    @property
    def is_taken_over(self) -> bool:
        """True if this machine has the run, but another one has worked on it since."""
        history = self.local.history if self.local else None
        if history is None or self.on_hosts is None:
            return False
        return history.is_outdated or not set(self.on_hosts.choice.history.owners) <= set(history.owners)


@contextlib.contextmanager
def connect(plan: Plan, without: Sequence[str] = ()) -> Iterator[Hosts]:
    """Connect to the plan's nodes, to read. Raises UsageError, Refused."""
    nodes = tuple(node for node in plan.nodes if node.name not in without) or plan.nodes
    connect_nodes = host_connector(replace(plan, nodes=nodes, workers=()), READ_ONLY_CLAIM)
    with contextlib.closing(connect_nodes(RunInputs())) as hosts:
        yield hosts


def list_runs(hosts: Hosts, plan: Plan, open_runs: Sequence[LocalRun], without: Sequence[str] = ()) -> RunListing:
    """Ask the nodes for their runs, also where this machine's open runs keep their files."""
    run_plans = [try_load_plan(local.run, local.history, only_to_show=True) for local in open_runs if local.history]
    workspaces = {node.paths.workspace for run_plan in filter(None, run_plans) for node in run_plan.nodes}
    return plan_runs.list_runs(hosts, plan, without=without, other_workspaces=workspaces)


def find_meant_run(hosts: Hosts, listing: RunListing, open_runs: Sequence[LocalRun]) -> MeantRun | None:
    """Return the run that has locked the hosts, else the plan's newest open one. Raises HostLocked, Halted.

    ``open_runs`` are the plan's on this machine, newest first. One of which the hosts cannot know yet counts too, or a
    rollback that is meant for it would take an older restore back.
    """
    if locking_id := _find_locking_run(listing):
        return _read_locking_run(hosts, listing, locking_id)
    candidate_ids = [local.run.id for local in open_runs if not is_gone(local, listing)]
    candidate_ids += [run_id for run_id in listing.list_candidates() if run_id not in candidate_ids]
    for run_id in sorted(candidate_ids, key=plan_handle.start_time_in, reverse=True):
        if _is_over_here(run_id):
            continue
        meant = _read_run(hosts, listing, run_id)
        is_open_here = any(local.run.id == run_id for local in open_runs) and not meant.is_taken_over
        if is_open_here or (meant.on_hosts and meant.on_hosts.is_open_run_of_plan):
            return meant
    return None


def is_gone(local: LocalRun, listing: RunListing) -> bool:
    """Return True if all hosts of a run show that another machine has removed its files."""
    history = local.history
    if history is None or not history.has_had_files_on_hosts or history.finishing:
        return False
    participants = set(history.header.get("nodes", ())) - set(history.non_participants)
    return participants <= listing.known_runs.keys() and not listing.run_dirs(local.run.id)


def _find_locking_run(listing: RunListing) -> str:
    """Return the ID of the run that has locked the hosts; "" if no host is locked.

    If there are several runs, this plan's run comes first, and then the run that has locked the most hosts.
    """
    lock_counts = Counter(runs.locked_run_id for runs in listing.known_runs.values() if runs.locked_run_id)
    locking_ids = [run_id for run_id in lock_counts if not _is_left_behind(run_id, listing)]

    def rank(run_id: str) -> tuple[bool, int, str]:
        has_plan_name = plan_name_in(run_id) == listing.plan.name
        return has_plan_name, lock_counts[run_id], plan_handle.start_time_in(run_id)

    return max(locking_ids, key=rank, default="")


def _is_left_behind(run_id: str, listing: RunListing) -> bool:
    """Return True if most hosts lack this run, and the plan has a later run.

    A run that was closed without a host still has its lock on that host. That lock must not hide a later run.
    """
    start_time = plan_handle.start_time_in(run_id)
    has_successor = any(plan_handle.start_time_in(other) > start_time for other in listing.list_candidates())
    return has_successor and not listing.is_widespread(run_id)


def _is_over_here(run_id: str) -> bool:
    local = run_selection.find_local_run(run_id)
    return bool(local and local.history and not local.history.is_outdated and local.history.is_over)


def _read_run(hosts: Hosts, listing: RunListing, run_id: str) -> MeantRun:
    """Read a run from the hosts and from this machine.

    Raises Halted or UsageError if neither the hosts nor this machine have a usable journal.
    """
    local = run_selection.find_local_run(run_id)
    try:
        return MeantRun(run_id, local, plan_runs.read_run(hosts, listing, run_id))
    except RunbookError:
        if local is None:
            raise
        return MeantRun(run_id, local)


def _read_locking_run(hosts: Hosts, listing: RunListing, run_id: str) -> MeantRun:
    """Read the run that has locked the hosts. Raises HostLocked if nothing but its lock can be found."""
    try:
        return _read_run(hosts, listing, run_id)
    except RunbookError as error:
        raise lock_error(hosts, listing, run_id) from error


def lock_error(hosts: Hosts, listing: RunListing, run_id: str) -> HostLocked:
    """Return the error for the locks of a run whose journal the hosts do not give."""
    reason = foreign_lock_reason(json.dumps({"run": run_id}))
    reasons = dict.fromkeys(listing.list_locked_hosts(run_id), reason)
    return host_locked_error(hosts, plan_runs.node_targets(listing.plan), reasons, facts="nothing was changed")
