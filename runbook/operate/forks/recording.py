"""Write a run's record of its forks to the hosts, and to the stores of its source and of its plan.

This happens after the outage, in other threads and over connections of their own. No failure changes the run's outcome.
"""

import contextlib
from collections.abc import Sequence
from concurrent.futures import Future, wait
from functools import partial

from runbook.base.background import run_in_thread
from runbook.base.debug_log import logger
from runbook.base.plain_data import from_plain
from runbook.base.text import duration
from runbook.base.untrusted import ParseError
from runbook.base.waits import WAITS
from runbook.engine.run_handle import RunHandle
from runbook.engine.runs.run_history import OWN_STORE, RunHistory
from runbook.operate.forks.from_journal import list_forks_of_run
from runbook.plan.events import Event
from runbook.plan.fork import Fork
from runbook.plan.plan import Node, Plan, StoreLocation
from runbook.snapshots.stores import fork_records
from runbook.snapshots.stores.base import AlreadyThere, StoreTrouble
from runbook.snapshots.stores.host import HostStore
from runbook.snapshots.stores.registry import open_store
from runbook.snapshots.stores.sidecar import is_name


class ForkRecorder:
    """The writes of one engine. Without ``has_real_hosts``, nothing is written."""

    def __init__(self, active_run: RunHandle, *, has_real_hosts: bool) -> None:
        self._active_run = active_run
        self._has_real_hosts = has_real_hosts
        self._recorded: Sequence[Fork] = ()
        self._writes: dict[str, Future[None]] = {}

    def start(self, *, again: bool = False) -> None:
        """Start to write the record. If this engine has written the same record, do that only ``again``."""
        plan = self._active_run.approved_plan
        history = self._active_run.history
        forks = list_forks_of_run(plan, history) if self._has_real_hosts else []
        if not forks or (forks == self._recorded and not again):
            return
        self._recorded = forks
        for node in plan.nodes:
            if node.name not in history.absent:
                self._writes[node.name] = run_in_thread(partial(_write_to_host, node, plan, forks))
        for location in _list_stores(plan, history):
            self._writes[location.url] = run_in_thread(partial(_write_to_store, location, plan, forks))

    def wait(self) -> None:
        """Wait briefly for the writes, and journal each place that has not got the record."""
        writes, self._writes = self._writes, {}
        wait(writes.values(), WAITS.fork_record)
        for place, write in writes.items():
            if failure := _describe_failure(write):
                self._active_run.journal.append(Event.UNRECORDED, {"place": place, "said": failure})


def _list_stores(plan: Plan, history: RunHistory) -> list[StoreLocation]:
    """Return the store of the run's source, and the plan's own store of backups."""
    source = plan.as_restore.snapshot
    stores = [(source.base or source).store]
    with contextlib.suppress(ParseError):  # a journal may have come from a host
        stores.insert(0, from_plain(StoreLocation | None, history.header.get(OWN_STORE), []))
    return list({store.url: store for store in stores if store}.values())


def _write_to_host(node: Node, plan: Plan, forks: Sequence[Fork]) -> None:
    with contextlib.closing(HostStore(plan, node.name, fork_records.host_directory(node))) as directory:
        directory.create_directory()
        directory.write(fork_records.name_on_host(forks[-1].run), [fork_records.format_record(forks)], overwrite=True)


def _write_to_store(location: StoreLocation, plan: Plan, forks: Sequence[Fork]) -> None:
    """Write the record beside runbook's own snapshots. Another tool's directory is never changed."""
    store = open_store(location, plan)
    names = {entry.name for entry in store.entries()}
    name = fork_records.name_in_store(forks[-1])
    if name not in names and any(map(is_name, names)):
        with contextlib.suppress(AlreadyThere):
            store.write(name, [fork_records.format_record(forks)])


def _describe_failure(write: Future[None]) -> str:
    if not write.done():
        return f"no answer within {duration(WAITS.fork_record)}"
    error = write.exception()
    if error is None:
        return ""
    if isinstance(error, StoreTrouble):
        return error.what
    logger().error("writing the record of a fork failed", exc_info=error)
    return "the run's debug.log has the cause"
