"""Find a source for the objects or the moment that etcd has forgotten.

The places are the backups of the team's plan, those on the hosts, and the data that restores have replaced.
"""

import itertools
import posixpath
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from functools import cached_property
from pathlib import Path
from typing import NamedTuple
from urllib.parse import quote

from runbook.base.errors import FinalRefusal, NextStep, NotFound, Refused, RepeatCommand, RunbookError, UsageError
from runbook.control_plane.facts.records import HostFacts
from runbook.operate.forks.replaced_data import find_replaced_data
from runbook.plan import note_ids
from runbook.plan.file.sources import store_file_url
from runbook.plan.host_paths import is_within
from runbook.plan.plan import Plan, RestorePlan, Snapshot
from runbook.plan.recovery_url import BEFORE_DELETE, snapshot_part, with_until
from runbook.plan.repairs import Revert, Undelete
from runbook.plan.snapshot_url import LATEST, is_store_reference
from runbook.plan.times import parse_time
from runbook.revert.preparation.deletion_sources import DeletionSources
from runbook.snapshots.etcd_files.objects.decoding import Json
from runbook.snapshots.members.recovery.rebuild import refusing_damage
from runbook.snapshots.sources.copies.in_store import STRANGE_OWNER
from runbook.snapshots.sources.copies.search import WORK_DIRECTORIES, Listing
from runbook.snapshots.sources.foreign import names
from runbook.snapshots.stores.sidecar import is_name

MAX_PLACES = 8
"""So many of the newest backups on the hosts are read, and so many sources of replaced data."""
_DOUBTS = (note_ids.OTHER_CLUSTER, note_ids.UNKNOWN_CLUSTER, STRANGE_OWNER)
"""A backup that nobody has named is not used if it has one of these notes."""


@dataclass(frozen=True)
class BackupPlace:
    """One backup, or a store of them."""

    url: str
    is_store: bool = False
    is_planned: bool = False
    """The team's plan names it, so it need not prove that it belongs to this cluster."""
    is_replaced: bool = False
    """It is data that a restore has replaced."""

    @property
    def newest(self) -> str:
        """The source that means this backup, or the store's newest snapshot."""
        return f"{self.url}?{LATEST}" if self.is_store else self.url


@dataclass(frozen=True)
class HostBackups:
    """The hosts, each with the backups that were found on it."""

    hosts: Sequence[HostFacts] = ()
    gaps: Sequence[str] = ()
    """Why the hosts may have more backups than were found."""


@dataclass(frozen=True)
class Backups:
    """The backups that a command knows of. ``planned`` is the source of the team's plan."""

    planned: Snapshot | None = None
    search_hosts: Callable[[], HostBackups] = HostBackups

    @cached_property
    def on_hosts(self) -> HostBackups:
        """The backups on the hosts. Most commands need none, so the hosts are searched only now."""
        return self.search_hosts()

    @property
    def planned_places(self) -> list[BackupPlace]:
        """The place that the team's plan names, if it names one."""
        place = place_of_plan(self.planned) if self.planned else None
        return [place] if place else []

    def list_host_places(self, before: datetime | None = None) -> list[BackupPlace]:
        """Return the other places on the hosts, in the order of :func:`places_on_hosts`."""
        planned = {place.newest for place in self.planned_places}
        return [place for place in places_on_hosts(self.on_hosts.hosts, before) if place.newest not in planned]

    def to_restore_plan(self, plan: Plan) -> RestorePlan:
        """Return the hosts of this plan with the team's backups, for code that reads both."""
        return RestorePlan(**plan.common_fields(), snapshot=self.planned or Snapshot("", Path()))


class _Found(NamedTuple):
    revision: int
    entry: Undelete


def place_of_plan(snapshot: Snapshot) -> BackupPlace | None:
    """Return where a restore plan has its backups; None if it restores a member's own data."""
    place = snapshot.place_of_backups
    if not place:
        return None
    url = place if "://" in place else f"file://{quote(place)}"
    return BackupPlace(url, is_store=bool((snapshot.base or snapshot).store), is_planned=True)


def places_on_hosts(hosts: Sequence[HostFacts], before: datetime | None = None) -> list[BackupPlace]:
    """Return the backups on the members' hosts, the newest first, unless an unprivileged account could write them.

    Backups that seem to be from after ``before`` come last. Their dates may be wrong, so they are not left out.
    """
    dated = []
    for host in hosts:
        if not host.setup.member:
            continue
        for hit in host.backups.backups():
            folder, name = posixpath.split(hit.path)
            folder_url = f"host://{host.label}{folder}"
            if is_name(name) and not _may_have_strangers_files(folder, host.backups):
                place = BackupPlace(folder_url, is_store=True)
            else:
                place = BackupPlace(store_file_url(folder_url, name))
            dated.append((names.time_taken(hit.entry), place))
    dated.sort(key=lambda pair: (before is None or pair[0] <= before, pair[0]), reverse=True)
    return list(dict.fromkeys(place for _, place in dated))


def _may_have_strangers_files(folder: str, listing: Listing) -> bool:
    """Return True if an unprivileged account could have written files in this folder.

    A store is read with its subfolders and its shipped log, so one trusted snapshot does not vouch for all of it.
    """
    return folder in WORK_DIRECTORIES or any(hit.exposed and is_within(hit.path, folder) for hit in listing.hits)


def with_access[Entry: Undelete](entry: Entry, planned: Snapshot | None) -> Entry:
    """Give an entry whose source is a store the key and the endpoint that the team's plan has for it."""
    if not (planned and is_store_reference(snapshot_part(entry.source))):
        return entry
    entry = replace(entry, identity_file=str(planned.identity_file or ""))
    if planned.store and planned.store.url.partition("://")[0] == entry.source.partition("://")[0]:
        endpoint = entry.store_endpoint or planned.store.endpoint_option
        return replace(entry, store_endpoint=endpoint, store_region=entry.store_region or planned.store.region)
    return entry


@dataclass
class BackupSearch:
    """One command's search of the backups."""

    sources: DeletionSources
    backups: Backups

    def list_sources_at(self, moment: str, entry: Revert) -> Iterator[str]:
        """Yield the sources that may have the state at a moment. A place is opened only when its turn has come."""
        is_time = not (moment.isdecimal() or moment.startswith(BEFORE_DELETE))
        for place in itertools.chain.from_iterable(self._list_groups(parse_time(moment) if is_time else None)):
            source = with_until(place.newest, moment)
            if place.is_planned or self._is_trusted(place, self._with_source(entry, source)):
                yield source

    def find_deleted(self, entry: Undelete) -> Undelete | None:
        """Return the entry with the source that has the newest state of its object; None if no source has it.

        Raises FinalRefusal if the backups of the plan cannot be read, because they may have a newer state.
        """
        found = (self._look_in_turn(places, entry) for places in self._groups)
        best = max(filter(None, found), key=lambda candidate: candidate.revision, default=None)
        return best.entry if best else None

    @cached_property
    def _groups(self) -> list[list[BackupPlace]]:
        return [list(places) for places in self._list_groups()]

    def _list_groups(self, before: datetime | None = None) -> Iterator[list[BackupPlace]]:
        """Yield the places of each kind, the newest first."""
        yield self.backups.planned_places
        for gap in self.backups.on_hosts.gaps:
            self.sources.warn(gap)
        yield self._limit(self.backups.list_host_places(before))
        listing = find_replaced_data(self.backups.to_restore_plan(self.sources.plan))
        for problem in listing.problems:
            self.sources.warn(f"the work that restores have lost is searched for only on the hosts. {problem}")
        yield self._limit([BackupPlace(url, is_replaced=True) for data in listing.found for url in data.sources])

    def _limit(self, places: list[BackupPlace]) -> list[BackupPlace]:
        if unread := places[MAX_PLACES:]:
            self.sources.warn(f"{unread[0].url} and any older copies are not searched")
        return places[:MAX_PLACES]

    def _with_source[Entry: Undelete](self, entry: Entry, source: str) -> Entry:
        return with_access(replace(entry, source=source), self.backups.planned)

    def _is_trusted(self, place: BackupPlace, entry: Revert) -> bool:
        """Return True if the entry's source can be opened, and proves to be of this cluster."""
        sources = self.sources
        try:
            with refusing_damage():
                history = sources.open_history(entry.source, entry)
                notes = [*sources.notes_for(history), *sources.list_cluster_doubts(history.index(0), place.url)]
        except (Refused, UsageError) as error:
            sources.warn(f"{place.url} does not lead to the earlier state: {error.message}")
            return False
        return not self._report_objections(place, notes)

    def _report_objections(self, place: BackupPlace, notes: Sequence[Json]) -> set[str]:
        """Return the IDs of the notes that speak against using this place, and warn of the first one."""
        doubts = (note_ids.OTHER_CLUSTER,) if place.is_planned else _DOUBTS
        objections = [note for note in notes if note["id"] in doubts]
        if objections:
            self.sources.warn(f"a backup is not used: {objections[0]['saw']}")
        return {note["id"] for note in objections}

    def _look_in_turn(self, places: Sequence[BackupPlace], entry: Undelete) -> _Found | None:
        for place in places:
            try:
                if found := self._look_in(place, entry):
                    return found
            except (Refused, UsageError) as error:
                if place.is_planned:
                    raise self._unread_backups_error(entry, error) from error
                self.sources.warn(f"{place.url} could not be searched for {entry.target}: {error.message}")
        return None

    def _look_in(self, place: BackupPlace, entry: Undelete) -> _Found | None:
        """Return the source in this place that has the entry's object, and its revision; None if there is none.

        A log has the object as it was at its deletion, and a backup has it only as it was earlier. But an object that
        a restore has lost is in the last state of the replaced data.
        """
        in_order = [with_until(place.newest, BEFORE_DELETE + entry.target), place.newest]
        for source in reversed(in_order) if place.is_replaced else in_order:
            candidate = self._with_source(entry, source)
            try:
                (deletion,) = self.sources.find_deletions(candidate)
            except NotFound:
                continue
            except Refused, UsageError:
                if source == place.newest:
                    raise
                continue  # no log reaches the deletion
            objections = self._report_objections(place, deletion.metadata.notes)
            if not objections:
                return _Found(deletion.metadata.revision, candidate)
            if objections != {STRANGE_OWNER}:  # if only the log is a stranger's, the snapshot alone will do
                return None
        return None

    def _unread_backups_error(self, entry: Undelete, cause: RunbookError) -> FinalRefusal:
        others = [places[0] for places in self._groups if places and not places[0].is_planned]
        return FinalRefusal(
            f"etcd's history does not have {entry.target}, and the backups could not be searched: {cause.message}",
            reference=cause.reference,
            meaning="the backups that could not be read may have the newest state, so no other backup was taken",
            next=(RepeatCommand.unchanged("after fixing the problem"), *map(suggest_backup, reversed(others))),
        )


def suggest_backup(place: BackupPlace) -> NextStep:
    """Return the typed command with this place as its source."""
    note = "if the name is right: looks for the object in this backup"
    return RepeatCommand.changing({"--snapshot": place.newest}, note)


def suggest_other_backup() -> NextStep:
    """Return the typed command with a placeholder for its source."""
    note = "if the name is right: replace URL with a backup that has the object"
    return RepeatCommand.changing({"--snapshot": "URL"}, note)
