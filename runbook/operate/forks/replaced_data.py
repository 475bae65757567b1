"""Find the data that restores have replaced, with the work that they have lost.

That data is on the hosts until `runbook finish`. The store keeps as much of it as was saved or shipped.
"""

import posixpath
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import partial
from typing import NamedTuple
from urllib.parse import quote

from runbook.base.background import await_result, run_in_thread
from runbook.hosts.connecting import enter_lab
from runbook.operate.forks.known import find_known_forks
from runbook.plan.file.sources import store_file_url
from runbook.plan.fork import DataPoint, Fork, Forks
from runbook.plan.generation import generation_tag
from runbook.plan.hidden_directories import HiddenDirectory
from runbook.plan.plan import RestorePlan
from runbook.plan.recovery_url import FRESHEST
from runbook.plan.step import RunInputs, Target
from runbook.snapshots.members.followed.restoring import BaseSnapshot
from runbook.snapshots.members.followed.segment import LaterSegment
from runbook.snapshots.members.recovery.disks import open_host_disks
from runbook.snapshots.members.recovery.kept_history import find_old_data
from runbook.snapshots.sources import selection
from runbook.snapshots.sources.copies.copy import copy_from_sidecar
from runbook.snapshots.stores import catalogue
from runbook.snapshots.stores.base import Store, StoreTrouble
from runbook.snapshots.stores.registry import open_store


@dataclass(frozen=True)
class ReplacedData:
    """The data that one restore or late rollback has replaced. ``at`` is the time of that, in seconds since 1970."""

    at: int
    fork: Fork | None = None
    """None if only the old data shows the restore."""
    tag: str = ""
    """The run's ID, with ``.back-N`` for a late rollback."""
    old_data: str = ""
    """The ``member`` directory on the hosts; "" if it is gone."""
    in_store: str = ""
    """The source with the last state that the store has; "" if the store has none of the lost writes."""

    @property
    def is_of_restore(self) -> bool:
        """True if a run's restore has replaced it, and not a late rollback."""
        return bool(self.tag) and not (self.fork.generation if self.fork else ".back-" in self.tag)

    @property
    def sources(self) -> list[str]:
        """The sources with its last state, in the order in which to try them. Only the old data has the last writes."""
        on_hosts = f"member://{FRESHEST}?dir={quote(self.old_data)}" if self.old_data else ""
        # If etcd had started again without its data, the old data lacks the work that the store has.
        had_lost_its_data = self.fork is not None and 0 < self.fork.replaced_revision < self.fork.source_revision
        in_order = (self.in_store, on_hosts) if had_lost_its_data else (on_hosts, self.in_store)
        return [source for source in in_order if source]


class ReplacedDataListing(NamedTuple):
    """What was found, the newest first. ``problems`` has a sentence for each place that could not be searched."""

    found: list[ReplacedData]
    problems: list[str]

    def of_run(self, run_id: str) -> ReplacedData | None:
        """Return the data that this run's restore has replaced; None if nothing shows such a restore."""
        return next((data for data in self.found if data.tag == run_id), None)


def find_replaced_data(plan: RestorePlan) -> ReplacedDataListing:
    """Search the plan's members and its store. No database is downloaded, and no key is needed."""
    # In a thread, because no store can be reached from a lab's network.
    old_data = await_result(run_in_thread(partial(_list_old_data, plan)))
    forks = find_known_forks(plan)
    try:
        bases, forks = list_stored_bases(plan, forks, catalogue.read)
        found = [
            replace(data, in_store=_find_last_stored_state(data.fork, forks, bases)) if data.fork else data
            for data in match_old_data(forks, old_data)
        ]
    except (StoreTrouble, LaterSegment) as error:
        return ReplacedDataListing(match_old_data(forks, old_data), [f"The store could not be read: {error}."])
    return ReplacedDataListing(found, [])


def match_old_data(forks: Forks, old_data: Mapping[str, int]) -> list[ReplacedData]:
    """Return the replacements that the records and the old data show, the newest first. The store is not asked."""
    by_tag = {}
    for path, at in old_data.items():
        tag = posixpath.basename(path).removeprefix(".").removesuffix(HiddenDirectory.OLD.value)
        by_tag[tag] = ReplacedData(at, tag=tag, old_data=f"{path}/member")
    for fork in forks.recorded:
        if fork.happened_on(forks.peer_urls):  # a store can be shared with other clusters
            tag = generation_tag(fork.run, fork.generation)
            by_tag[tag] = ReplacedData(fork.at, fork, tag, by_tag[tag].old_data if tag in by_tag else "")
    return sorted(by_tag.values(), key=lambda data: data.at, reverse=True)


def list_stored_bases(
    plan: RestorePlan, known: Forks, read: Callable[[Store, datetime], catalogue.Catalogue]
) -> tuple[list[BaseSnapshot], Forks]:
    """Return the cluster's good snapshots, the newest first, and the forks including those of the store.

    ``read`` decides how much of the store's catalogue is read. Raises StoreTrouble.
    """
    location = (plan.snapshot.base or plan.snapshot).store
    if not location:
        return [], known
    now = datetime.now(UTC)
    store = open_store(location, plan)
    listed = read(store, now)
    forks = selection.read_forks(store, listed, known)
    usable = selection.find_usable(store, listed, None, now, plan.name) if listed.items else []
    return [BaseSnapshot(store, sidecar, listed.segments(sidecar.name)) for sidecar in usable], forks


def _list_old_data(plan: RestorePlan) -> dict[str, int]:
    enter_lab(plan)
    members = [Target(plan, RunInputs(), node) for node in plan.members]
    with open_host_disks(members) as disks:
        return find_old_data(members, disks)


def _find_last_stored_state(fork: Fork, forks: Forks, bases: Iterable[BaseSnapshot]) -> str:
    """Return the source that reaches furthest into the writes that a fork has given up; "" if there is none."""
    replaced = [base for base in bases if forks.find_replacer(_locate(base)) == fork]
    states = _list_last_states(replaced)
    return states[max(states)] if states and max(states) > fork.source_revision else ""


def _locate(base: BaseSnapshot) -> DataPoint:
    snapshot = copy_from_sidecar(base.sidecar.name, base.sidecar)
    return DataPoint(base.sidecar.revision, snapshot.last_write, snapshot.uid)


def _list_last_states(newest_first: Sequence[BaseSnapshot]) -> dict[int, str]:
    """Return the end of the newest log, and the newest snapshot, by their revisions. Either one may be the later."""
    states = {}
    followed = next((base for base in newest_first if base.segments), None)
    if followed and followed.end:
        states[followed.end.revision] = followed.url_until(followed.end)
    if newest_first:
        newest = newest_first[0]
        states[newest.sidecar.revision] = store_file_url(newest.store.url, newest.sidecar.name)
    return states
