"""Find the forks of a cluster that its store may not know: in this machine's runs, and in the hosts' records."""

import contextlib
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from functools import partial

from runbook.base.background import await_result, run_in_thread
from runbook.base.errors import RunbookError
from runbook.base.state_directory import state_path
from runbook.engine.runs.directory import all_runs
from runbook.hosts.connecting import find_missing_login_files
from runbook.operate.forks.from_journal import list_forks_of_run
from runbook.operate.replay import replay_run
from runbook.plan.file.load import load
from runbook.plan.fork import Fork, Forks
from runbook.plan.plan import Node, Plan, RestorePlan, Snapshot
from runbook.plan.snapshot_url import parse_reference
from runbook.snapshots.stores import fork_records
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.host import HostStore

_MAX_RUNS = 50
"""Only so many of this machine's newest runs are read."""


def find_local_forks(members: Sequence[Node], store_url: str = "") -> Forks:
    """Return the forks of this machine's runs on these members, and of its restores from this store."""
    known = Forks.for_members(node.peer_urls for node in members)
    return known.add(_list_local_forks(known.peer_urls, store_url))


def _list_local_forks(peer_urls: Collection[str], store_url: str) -> Iterator[Fork]:
    try:
        runs = all_runs() if (state_path() / "runs").is_dir() else []  # a preview creates nothing
    except RunbookError, OSError:
        return
    for run in runs[:_MAX_RUNS]:
        with contextlib.suppress(RunbookError, OSError):  # a damaged run
            plan = load(run.plan_path, base=run.path)  # no file that it names is needed
            if not isinstance(plan, RestorePlan):
                continue
            shares_a_member = any(url in peer_urls for node in plan.members for url in node.peer_urls)
            if shares_a_member or plan.snapshot.place_of_backups == store_url != "":
                yield from list_forks_of_run(plan, replay_run(run))


def with_known_forks(plan: Plan, absent: Collection[str]) -> Plan:
    """Return the plan with the forks that its source must respect, if that is ``?latest``."""
    if not isinstance(plan, RestorePlan) or not _selects_latest(plan.snapshot):
        return plan
    return replace(plan, forks=find_known_forks(plan, absent))


def find_known_forks(plan: RestorePlan, absent: Collection[str] = ()) -> Forks:
    """Return the forks that this machine and the plan's members have on record.

    A host that does not answer adds none. Whatever asks that host next reports it.
    """
    forks = find_local_forks(plan.members, plan.snapshot.place_of_backups)
    if plan.fresh_hosts or find_missing_login_files(plan):
        return forks
    present = [node for node in plan.members if node.name not in absent]
    # In threads, because no store can be reached from a lab's network.
    for reading in [run_in_thread(partial(_read_host, plan, node, forks)) for node in present]:
        on_host = await_result(reading)
        forks = forks.add(on_host.recorded, on_host.unused)
    return forks


def _selects_latest(source: Snapshot) -> bool:
    if source.recovery:
        return source.recovery.from_store and not source.recovery.until
    return bool(source.store and parse_reference(source.source).latest)


def _read_host(plan: Plan, node: Node, known: Forks) -> Forks:
    try:
        with contextlib.closing(HostStore(plan, node.name, fork_records.host_directory(node))) as directory:
            return fork_records.add_records(known, directory, directory.entries())
    except StoreTrouble, RunbookError:
        return known
