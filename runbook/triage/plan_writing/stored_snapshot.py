"""What `init` and triage learn of a snapshot in a store: from its sidecar, or by reading another tool's backup."""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import UTC, datetime

from runbook.base.background import run_in_thread
from runbook.base.errors import Refused
from runbook.control_plane.facts.copies.candidates import describe_opened, describe_sidecar
from runbook.control_plane.facts.records import HostFacts
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate, StoreState, UnreadSource
from runbook.plan.plan import Plan
from runbook.plan.recovery_url import parse_recovery, snapshot_part
from runbook.plan.snapshot_url import SnapshotReference, is_store_reference, parse_reference
from runbook.snapshots.sources.copies import in_store
from runbook.snapshots.sources.copies.in_store import StoreFiles
from runbook.snapshots.sources.foreign import names
from runbook.snapshots.sources.foreign.belonging import WantedCluster
from runbook.snapshots.sources.opening import held_copy
from runbook.snapshots.sources.opening.flaws import Use
from runbook.snapshots.sources.opening.opener import Download, open_snapshot
from runbook.snapshots.sources.opening.stored import Backup
from runbook.snapshots.sources.selection import NoneFits, find, only_others_count
from runbook.snapshots.stores import catalogue, cluster_names
from runbook.snapshots.stores.base import NO_DIRECTORY, Store, StoreTrouble
from runbook.snapshots.stores.host import HostStore
from runbook.snapshots.stores.known_location import open_known_store
from runbook.triage.plan_writing.surveying import fingerprints_of

STORE_TIMEOUT = 20.0
"""Seconds to wait for a store's list; a plan can be written without it."""


@contextlib.contextmanager
def store_at(url: str, hosts: Sequence[HostFacts]) -> Iterator[Store]:
    """Yield a store, with this machine's credentials or the login of a member's host. Raises StoreTrouble."""
    nodes = tuple(replace(host.node, name=host.label, paths=host.setup.paths) for host in hosts if not host.why_silent)
    store = open_known_store(url, Plan("init", nodes) if nodes else None)
    store.plan = ""
    with (
        contextlib.closing(store) if isinstance(store, HostStore) else contextlib.nullcontext(),
        store.cached_listing(),
    ):
        yield store


def reference_of(url: str) -> SnapshotReference:
    """Parse the URL as ``parse_reference`` does, but also accept a plain file on a host."""
    place, _, name = url.rpartition("/")
    return parse_reference(url) if is_store_reference(url) else SnapshotReference(place, name)


def look_up(url: str, hosts: Sequence[HostFacts] = (), *, with_log: bool = False) -> SnapshotCandidate:
    """Read the store's list and sidecars, but no snapshot. ``with_log``: a store's URL includes any shipped log."""
    snapshot = _look_up(url, hosts, with_log)
    option = "latest" if with_log else url.partition("?")[2]
    return replace(snapshot, store=snapshot.store and replace(snapshot.store, option=option))


def _look_up(url: str, hosts: Sequence[HostFacts], with_log: bool) -> SnapshotCandidate:
    recovery = parse_recovery(url)
    if recovery and not recovery.from_store:
        return SnapshotCandidate(url)
    if recovery and recovery.until:  # only the name matters: the run finds the base
        latest = look_up(f"{url.partition('?')[0]}?latest", hosts)
        return SnapshotCandidate(url, cluster=latest.cluster, shared=latest.shared)
    reference = parse_reference(snapshot_part(url))

    def ask_store() -> SnapshotCandidate:
        with store_at(reference.store_url, hosts) as store:
            if reference.name:
                return _look_up_file(url, store, reference)
            return _look_up_for_hosts(url, store, reference, hosts, with_log)

    try:
        return run_in_thread(ask_store).result(STORE_TIMEOUT)
    except (StoreTrouble, TimeoutError) as error:
        why = str(error) or f"no answer within {STORE_TIMEOUT:g} s"
        is_gone = isinstance(error, NoneFits) or getattr(error, "reason", "") == NO_DIRECTORY
        if with_log and not (reference.name or is_gone):  # nothing has shown that the store has no log
            url = f"{reference.store_url}?latest"
        state = None if reference.name else StoreState(reference.store_url, trouble="" if is_gone else why)
        unreadable = UnreadSource(url if reference.name else reference.store_url, why)
        damage = f"{url} was not checked: {why}"
        return SnapshotCandidate(url, damage=damage, store=state, absent=is_gone, unreadable=unreadable)


def _look_up_for_hosts(
    url: str, store: Store, reference: SnapshotReference, hosts: Sequence[HostFacts], with_log: bool
) -> SnapshotCandidate:
    """In a store that clusters share, look only at the snapshots with the hosts' CAs."""
    listing = catalogue.read_newest(store, datetime.now(UTC), reference.moment)
    name = cluster_names.find_name_by_cas(listing.items, fingerprints_of(hosts))
    cluster_items = cluster_names.snapshots_of_cluster(listing.items, name)
    if cluster_items is not None:
        return replace(
            _look_up_in_store(url, store, reference, replace(listing, items=tuple(cluster_items)), with_log),
            cluster=name,
        )
    snapshot = _look_up_in_store(url, store, reference, listing, with_log)
    unclear = f"{store.url} has {cluster_names.describe_clusters(listing.items)}; {cluster_names.HOW_TO_CHOOSE}"
    return replace(snapshot, shared=True, damage=snapshot.damage or unclear)


def _look_up_in_store(
    url: str, store: Store, reference: SnapshotReference, listing: catalogue.Catalogue, with_log: bool
) -> SnapshotCandidate:
    if not listing.newest() and only_others_count(shelf := StoreFiles.from_store(store), listing):
        return _describe_foreign_backups(url, store, shelf)
    sidecars = [item.sidecar for item in listing.items if item.is_good and item.sidecar]
    times = [sidecar.taken_at for sidecar in sidecars]
    times += [entry.modified_at for sidecar in sidecars for entry in listing.logs.get(sidecar.name, ())[-1:]]
    state = StoreState(store.url, max(times, default=None), failed=_describe_failed_backup(listing))
    if with_log and any(sidecar.name in listing.logs for sidecar in sidecars):
        url = f"{reference.store_url}?latest"
    try:
        if sidecars and parse_recovery(url):
            last = max(sidecars, key=lambda sidecar: sidecar.taken_at)
            snapshot = SnapshotCandidate(
                url, damage=_describe_strange_owner(store, last.name), recipients=last.stored.recipients
            )
            snapshot = replace(snapshot, least_revision=last.revision)
        else:
            snapshot = replace(
                _look_up_file(url, store, reference, listing),
                unread=not reference.name and any(map(names.may_be_backup, listing.foreign)),
            )
    except StoreTrouble as error:
        snapshot = SnapshotCandidate(url, damage=f"{url} was not checked: {error}", absent=not sidecars)
        if isinstance(error, NoneFits) and reference.moment and StoreFiles.from_store(store).backups:
            snapshot = SnapshotCandidate(url, unread=True)
    return replace(_with_missing_disks(snapshot, store) if sidecars else snapshot, store=state)


def _describe_foreign_backups(url: str, store: Store, shelf: StoreFiles) -> SnapshotCandidate:
    backups = shelf.top_level_backups or shelf.backups
    newest = max((names.time_taken(backup.entry) for backup in backups if backup.entry.size), default=None)
    failed = "" if backups[0].entry.size else f"{backups[0].entry.name} (the file is empty)"
    unread = SnapshotCandidate(snapshot_part(url), unread=True, store=StoreState(store.url, newest, failed=failed))
    return _with_missing_disks(unread, store)


def _with_missing_disks(source: SnapshotCandidate, store: Store) -> SnapshotCandidate:
    return replace(source, damage="; ".join(filter(None, (source.damage, *store.missing_disks()))))


def _describe_strange_owner(store: Store, name: str) -> str:
    return "; ".join(warning.saw for warning in in_store.warnings_about_strange_owner(store, name))


def _describe_failed_backup(listing: catalogue.Catalogue) -> str:
    """Name the newest snapshot if it is unusable. One that lacks only its sidecar may be on its way."""
    dated = [item for item in listing.items if not item.is_misdated]
    last = max(dated, key=lambda item: item.sidecar.taken_at if item.sidecar else item.entry.modified_at, default=None)
    if last and not last.entry.size:
        return f"{last.name} (the file is empty)"
    return f"{last.name} ({last.why})" if last and last.sidecar and last.why else ""


def _look_up_file(
    url: str, store: Store, reference: SnapshotReference, listing: catalogue.Catalogue | None = None
) -> SnapshotCandidate:
    selection = find(store, reference, datetime.now(UTC), own_only=bool(listing and listing.items), listed=listing)
    if selection.sidecar is None:
        unknown = f"{url} has no metadata file (.json), so its revision is unknown until it is downloaded"
        return SnapshotCandidate(url, damage=unknown, unread=True)
    source = describe_sidecar(url, selection.sidecar, is_latest=not reference.name)
    return source if reference.name else replace(source, damage=_describe_strange_owner(store, selection.name))


def read_backup(source: SnapshotCandidate, hosts: Sequence[HostFacts]) -> SnapshotCandidate:
    """Read the backup that an ``unread`` source means now. Raises Refused if it is unusable."""
    reference = reference_of(source.url)
    members = [
        replace(host.node, peer_urls=host.setup.peer_urls, client_urls=host.setup.client_urls)
        for host in hosts
        if host.setup.member
    ]
    try:
        with store_at(reference.store_url, hosts) as store:
            selection = find(store, reference, datetime.now(UTC), source.cluster, wanted=WantedCluster(members))
            if not selection.entry:
                return source
            backup = Backup(store, selection.entry)
            opened = open_snapshot(backup, Use.READ, download=Download(may_be_anything=True))
    except NoneFits as error:
        raise Refused(str(error), reference="snapshot-invalid") from error
    except (StoreTrouble, OSError) as error:
        return replace(
            source, damage=f"{source.url} was not checked: {error}", unreadable=UnreadSource(source.url, str(error))
        )
    held_copy.add_alias(backup.place, source.url)
    doubts = [warning.saw for warning in selection.choice.warnings()] if selection.choice else []
    snapshot = replace(describe_opened(opened, doubts), url=source.url, store=source.store, cluster=source.cluster)
    if reference.name:
        return snapshot
    skipped = selection.choice.reading.find_skipped(selection.choice.ranking) if selection.choice else ()
    failed = next(
        (
            f"{candidate.backup.entry.name} ({candidate.copy.unusable})"
            for candidate in skipped
            if not candidate.unrelated
        ),
        "",
    )
    state = source.store
    if state and reference.latest:
        state = replace(state, newest=selection.taken, failed=failed)
    return replace(snapshot, sha256="", hints=(f"currently this is {selection.name}",), store=state, unread=True)
