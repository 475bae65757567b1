"""Find a source for the objects or the moment that etcd has forgotten.

The places are the backups of the team's plan, those on the hosts, and the data that restores have replaced.
"""

import posixpath
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from pathlib import Path
from typing import NamedTuple, TextIO
from urllib.parse import quote

from runbook.base.errors import NotFound, Refused, UsageError
from runbook.base.text import visible
from runbook.control_plane.facts.records import HostFacts
from runbook.operate.forks.replaced_data import find_replaced_data
from runbook.plan import note_ids
from runbook.plan.file.sources import store_file_url
from runbook.plan.host_paths import is_within
from runbook.plan.plan import Plan, RestorePlan, Snapshot
from runbook.plan.recovery_url import BEFORE_DELETE, with_until
from runbook.plan.repairs import Undelete
from runbook.plan.snapshot_url import LATEST
from runbook.plan.times import parse_time
from runbook.revert.apply import cluster_objects
from runbook.revert.preparation.deleted_objects import open_sources
from runbook.revert.preparation.deletion_sources import DeletionSources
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

    @property
    def newest(self) -> str:
        """The source that means this backup, or the store's newest snapshot."""
        return f"{self.url}?{LATEST}" if self.is_store else self.url


class _Found(NamedTuple):
    revision: int
    source: str


def place_of_plan(snapshot: Snapshot) -> BackupPlace | None:
    """Return where a restore plan has its backups; None if it restores a member's own data."""
    place = snapshot.place_of_backups
    if not place:
        return None
    url = place if "://" in place else f"file://{quote(place)}"
    return BackupPlace(url, is_store=bool((snapshot.base or snapshot).store))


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


def places_of_replaced_data(plan: Plan, backups: Snapshot | None, stream: TextIO) -> list[BackupPlace]:
    """Return the data that restores have replaced, the newest first. ``backups`` is the source of the team's plan."""
    listing = find_replaced_data(RestorePlan(**plan.common_fields(), snapshot=backups or Snapshot("", Path())))
    for problem in listing.problems:
        _warn(f"the work that restores have lost is searched for only on the hosts. {problem}", stream)
    return [BackupPlace(source) for data in listing.found for source in data.sources]


def _may_have_strangers_files(folder: str, listing: Listing) -> bool:
    """Return True if an unprivileged account could have written files in this folder.

    A store is read with its subfolders and its shipped log, so one trusted snapshot does not vouch for all of it.
    """
    return folder in WORK_DIRECTORIES or any(hit.exposed and is_within(hit.path, folder) for hit in listing.hits)


def find_sources(
    plan: Plan,
    entries: Sequence[Undelete],
    planned: BackupPlace | None,
    on_hosts: Sequence[BackupPlace],
    replaced: Sequence[BackupPlace],
    stream: TextIO,
) -> dict[str, str]:
    """Return the source with the newest state of each entry's object, by its target, as far as there is one.

    Raises Refused and UsageError if the ``planned`` backups cannot be read, because they may have a newer state.
    """
    source_by_target = {}
    with open_sources(plan, stream) as sources:
        for entry in entries:
            found = [_look_in(planned, entry, sources, stream, is_planned=True)] if planned else []
            found += [_look_in_turn(places, entry, sources, stream) for places in (replaced, on_hosts)]
            if best := max(filter(None, found), key=lambda candidate: candidate.revision, default=None):
                source_by_target[entry.target] = best.source
    return source_by_target


def find_moment_on_hosts(plan: Plan, moment: str, hosts: Sequence[HostFacts], stream: TextIO) -> str:
    """Return a backup on the hosts, with the log that leads from it to this moment; "" if there is none."""
    is_time = not (moment.isdecimal() or moment.startswith(BEFORE_DELETE))
    places = places_on_hosts(hosts, parse_time(moment) if is_time else None)
    if not places:
        return ""
    entry = cluster_objects.revert_entries(plan)[0]
    with open_sources(plan, stream) as sources:
        for place in places[:MAX_PLACES]:
            source = with_until(place.newest, moment)
            try:
                with refusing_damage():
                    history = sources.open_history(source, entry)
                    notes = [*sources.notes_for(history), *sources.list_cluster_doubts(history.index(0), place.url)]
            except (Refused, UsageError) as error:
                _warn(f"{place.url} does not lead to {moment}: {error.message}", stream)
                continue
            if not (objections := [note for note in notes if note["id"] in _DOUBTS]):
                return source
            _warn(f"a backup is not used: {objections[0]['saw']}", stream)
    if unread := places[MAX_PLACES:]:
        _warn(f"{unread[0].url} and any older copies were not searched for {moment}", stream)
    return ""


def _look_in_turn(
    places: Sequence[BackupPlace], entry: Undelete, sources: DeletionSources, stream: TextIO
) -> _Found | None:
    for place in places[:MAX_PLACES]:
        try:
            if found := _look_in(place, entry, sources, stream, is_planned=False):
                return found
        except (Refused, UsageError) as error:
            _warn(f"{place.url} could not be searched for {entry.target}: {error.message}", stream)
    if unread := places[MAX_PLACES:]:
        _warn(f"{unread[0].url} and any older copies were not searched for {entry.target}", stream)
    return None


def _look_in(
    place: BackupPlace, entry: Undelete, sources: DeletionSources, stream: TextIO, *, is_planned: bool
) -> _Found | None:
    """Return the source in this place that has the entry's object, and its revision; None if there is none.

    A backup that nobody has named is used only if it proves to be of this cluster.
    """
    doubts = (note_ids.OTHER_CLUSTER,) if is_planned else _DOUBTS
    for source in _sources_in(place, entry):
        try:
            (deletion,) = sources.find_deletions(replace(entry, source=source))
        except NotFound:
            continue
        except Refused, UsageError:
            if source == place.newest:
                raise
            continue  # the store has no log that reaches the deletion
        if objections := [note for note in deletion.metadata.notes if note["id"] in doubts]:
            _warn(f"a backup is not used: {objections[0]['saw']}", stream)
            if all(note["id"] == STRANGE_OWNER for note in objections):
                continue  # if only the log is a stranger's, the snapshot alone will do
            return None
        return _Found(deletion.metadata.revision, source)
    return None


def _sources_in(place: BackupPlace, entry: Undelete) -> Iterator[str]:
    """Yield the sources to try in this place: first a store's shipped log, and then the newest backup.

    A shipped log has the object as it was at its deletion, and a snapshot has it only as it was earlier.
    """
    if place.is_store:
        yield f"{place.url}?latest&until={quote(BEFORE_DELETE + entry.target, safe=':/')}"
    yield place.newest


def _warn(text: str, stream: TextIO) -> None:
    print(visible(f"warning: {text}"), file=stream)
