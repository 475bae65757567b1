"""What `init` and triage learn of a snapshot in a store: from its sidecar, or by reading another tool's backup."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import UTC, datetime

from runbook.base.background import beside
from runbook.base.errors import Refused
from runbook.cluster.identity import EMPTY, NOT_KUBERNETES
from runbook.cluster.member_database import Written
from runbook.discovery.surveying import fingerprints_of
from runbook.model.plan import Plan, StoreLocation
from runbook.model.recovery_url import parse_recovery, snapshot_part
from runbook.model.snapshot_url import SnapshotReference, is_store_reference, parse_reference
from runbook.sources.copies import in_store
from runbook.sources.copies.in_store import Shelf
from runbook.sources.foreign import names
from runbook.sources.foreign.belonging import Wanted
from runbook.sources.opening import held_copy
from runbook.sources.opening.flaws import Use
from runbook.sources.opening.opener import Download, Opened, open_snapshot
from runbook.sources.opening.stored import Backup
from runbook.sources.selection import NoneFits, find, only_others_count
from runbook.stores import catalogue, cluster_names
from runbook.stores.base import NO_DIRECTORY, Store, StoreTrouble
from runbook.stores.host import HostFiles
from runbook.stores.registry import open_store
from runbook.stores.sidecar import Sidecar
from runbook.survey.facts import HostFacts
from runbook.survey.facts.snapshot import Source, StoreState

STORE_TIMEOUT = 20.0
"""Seconds to wait for a store's list; a plan can be written without it."""


@contextlib.contextmanager
def store_at(url: str, seen: Sequence[HostFacts]) -> Iterator[Store]:
    """Yield a store, with this machine's credentials or the login of a member's host. Raises StoreTrouble."""
    nodes = tuple(replace(s.node, name=s.label, paths=s.setup.paths) for s in seen if not s.silent)
    store = open_store(StoreLocation(url), Plan("init", nodes) if nodes else None)
    store.plan = ""
    with contextlib.closing(store) if isinstance(store, HostFiles) else contextlib.nullcontext(), store.one_listing():
        yield store


def reference_of(url: str) -> SnapshotReference:
    """Like ``parse_reference``, also for a plain file on a host."""
    place, _, name = url.rpartition("/")
    return parse_reference(url) if is_store_reference(url) else SnapshotReference(place, name)


def looked_up(url: str, seen: Sequence[HostFacts] = (), *, with_log: bool = False) -> Source:
    """Read the store's list and sidecars, but no snapshot. ``with_log``: a store's URL includes any shipped log."""
    found = _looked_up(url, seen, with_log)
    option = "latest" if with_log else url.partition("?")[2]
    return replace(found, store=found.store and replace(found.store, option=option))


def _looked_up(url: str, seen: Sequence[HostFacts], with_log: bool) -> Source:
    how = parse_recovery(url)
    if how and not how.from_store:
        return Source(url)
    if how and how.until:  # only the name matters: the run finds the base
        latest = looked_up(f"{url.partition('?')[0]}?latest", seen)
        return Source(url, cluster=latest.cluster, shared=latest.shared)
    reference = parse_reference(snapshot_part(url))

    def look() -> Source:
        with store_at(reference.store_url, seen) as store:
            if reference.name:
                return _of_file(url, store, reference)
            return _of_hosts(url, store, reference, seen, with_log)

    try:
        return beside(look).result(STORE_TIMEOUT)
    except (StoreTrouble, TimeoutError) as error:
        why = str(error) or f"no answer within {STORE_TIMEOUT:g} s"
        is_gone = isinstance(error, NoneFits) or getattr(error, "reason", "") == NO_DIRECTORY
        if with_log and not (reference.name or is_gone):  # nothing has shown that the store has no log
            url = f"{reference.store_url}?latest"
        state = None if reference.name else StoreState(reference.store_url, trouble="" if is_gone else why)
        return Source(url, damage=f"{url} was not checked: {why}", store=state, absent=is_gone)


def _of_hosts(
    url: str, store: Store, reference: SnapshotReference, seen: Sequence[HostFacts], with_log: bool
) -> Source:
    """In a store that clusters share, look only at the snapshots with the hosts' CAs."""
    listed = catalogue.read_newest(store, datetime.now(UTC), reference.moment)
    name = cluster_names.of_hosts(listed.items, fingerprints_of(seen))
    own = cluster_names.of_cluster(listed.items, name)
    if own is not None:
        return replace(_of_store(url, store, reference, replace(listed, items=tuple(own)), with_log), cluster=name)
    found = _of_store(url, store, reference, listed, with_log)
    unclear = f"{store.url} has {cluster_names.several(listed.items)}; {cluster_names.CHOOSE}"
    return replace(found, shared=True, damage=found.damage or unclear)


def _of_store(
    url: str, store: Store, reference: SnapshotReference, listed: catalogue.Catalogue, with_log: bool
) -> Source:
    if not listed.newest() and only_others_count(shelf := Shelf.of(store), listed):
        return _describe_foreign_backups(url, store, shelf)
    good = [item.sidecar for item in listed.items if item.good and item.sidecar]
    times = [one.taken for one in good]
    times += [entry.at for one in good for entry in listed.logs.get(one.name, ())[-1:]]
    state = StoreState(store.url, max(times, default=None), failed=_failed(listed))
    if with_log and any(one.name in listed.logs for one in good):
        url = f"{reference.store_url}?latest"
    try:
        if good and parse_recovery(url):
            last = max(good, key=lambda one: one.taken)
            found = Source(url, damage=_strange_owner(store, last.name), recipients=last.stored.recipients)
            found = replace(found, least_revision=last.revision)
        else:
            found = replace(
                _of_file(url, store, reference, listed),
                unread=not reference.name and any(map(names.may_be_backup, listed.foreign)),
            )
    except StoreTrouble as error:
        found = Source(url, damage=f"{url} was not checked: {error}", absent=not good)
        if isinstance(error, NoneFits) and reference.moment and Shelf.of(store).backups:
            found = Source(url, unread=True)
    return replace(_with_missing_disks(found, store) if good else found, store=state)


def _describe_foreign_backups(url: str, store: Store, shelf: Shelf) -> Source:
    backups = shelf.at_home or shelf.backups
    newest = max((names.taken(backup.entry) for backup in backups if backup.entry.size), default=None)
    failed = "" if backups[0].entry.size else f"{backups[0].entry.name} (the file is empty)"
    unread = Source(snapshot_part(url), unread=True, store=StoreState(store.url, newest, failed=failed))
    return _with_missing_disks(unread, store)


def _with_missing_disks(source: Source, store: Store) -> Source:
    return replace(source, damage="; ".join(filter(None, (source.damage, *store.missing_disks()))))


def _strange_owner(store: Store, name: str) -> str:
    return "; ".join(one.saw for one in in_store.strange_owner(store, name))


def _failed(listed: catalogue.Catalogue) -> str:
    """Name the newest snapshot if it is unusable. One that lacks only its sidecar may be on its way."""
    dated = [item for item in listed.items if not item.misdated]
    last = max(dated, key=lambda item: item.sidecar.taken if item.sidecar else item.entry.at, default=None)
    if last and not last.entry.size:
        return f"{last.name} (the file is empty)"
    return f"{last.name} ({last.why})" if last and last.sidecar and last.why else ""


def _of_file(url: str, store: Store, reference: SnapshotReference, listed: catalogue.Catalogue | None = None) -> Source:
    found = find(store, reference, datetime.now(UTC), own_only=bool(listed and listed.items), listed=listed)
    if found.sidecar is None:
        unknown = f"{url} has no metadata file (.json), so its revision is unknown until it is downloaded"
        return Source(url, damage=unknown, unread=True)
    source = of_sidecar(url, found.sidecar, is_latest=not reference.name)
    return source if reference.name else replace(source, damage=_strange_owner(store, found.name))


def of_sidecar(url: str, sidecar: Sidecar, *, is_latest: bool = False) -> Source:
    """Describe a snapshot of runbook. The latest snapshot changes, so a plan must not pin it."""
    hints = [f"currently this is {sidecar.name}, of the cluster {sidecar.cluster}"] if is_latest else []
    if keys := sidecar.stored.recipients:
        hints.append(f"encrypted for {', '.join(keys)}: to decrypt it, set identityFile or RUNBOOK_AGE_IDENTITY")
    return Source(
        url,
        "" if is_latest else sidecar.sha256,
        sidecar.revision,
        hints=tuple(hints),
        marked_empty=sidecar.suspect in (EMPTY, NOT_KUBERNETES),
        size=sidecar.size,
        recipients=keys,
    )


def read(source: Source, seen: Sequence[HostFacts]) -> Source:
    """Read the backup that an ``unread`` source means now. Raises Refused if it is unusable."""
    reference = reference_of(source.url)
    members = [
        replace(s.node, peer_urls=s.setup.peer_urls, client_urls=s.setup.client_urls) for s in seen if s.setup.member
    ]
    try:
        with store_at(reference.store_url, seen) as store:
            found = find(store, reference, datetime.now(UTC), source.cluster, wanted=Wanted(members))
            if not found.entry:
                return source
            backup = Backup(store, found.entry)
            opened = open_snapshot(backup, Use.READ, download=Download(may_be_anything=True))
    except NoneFits as error:
        raise Refused(str(error), reference="snapshot-invalid") from error
    except (StoreTrouble, OSError) as error:
        return replace(source, damage=f"{source.url} was not checked: {error}")
    held_copy.also_known_as(backup.place, source.url)
    doubts = [one.saw for one in found.chosen.warnings()] if found.chosen else []
    made = replace(source_of(opened, doubts), url=source.url, store=source.store, cluster=source.cluster)
    if reference.name:
        return made
    skipped = found.chosen.reading.skipped(found.chosen.ranking) if found.chosen else ()
    failed = next((f"{one.backup.entry.name} ({one.copy.unusable})" for one in skipped if not one.unrelated), "")
    state = source.store
    if state and reference.latest:
        state = replace(state, newest=found.taken, failed=failed)
    return replace(made, sha256="", hints=(f"currently this is {found.name}",), store=state, unread=True)


def source_of(opened: Opened, doubts: Sequence[str] = ()) -> Source:
    """Return the source that names exactly this backup."""
    facts = opened.facts
    warnings = [*doubts, *opened.warnings()]
    members = tuple(Written(m.name, m.peer_urls, m.client_urls) for m in reversed(opened.content.members))
    hints = ("sha256 is that of the unpacked snapshot",) if opened.unpacked.packing else ()
    return Source(
        opened.url,
        facts.sha256,
        facts.revision,
        not facts.has_trailer,
        members,
        "; ".join(warnings),
        hints,
        size=facts.size,
    )
