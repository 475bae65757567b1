"""Choose, download and verify the snapshot of a drill. Each kind of bad backup has its own reference."""

import contextlib
import os
import secrets
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import IO, Any

from runbook.base import scratch
from runbook.base.age_keys import IDENTITY_VARIABLE, NoKey, read_identities
from runbook.base.errors import Refused, UsageError
from runbook.base.text import duration, plural, rfc3339, size, utc
from runbook.control_plane.supervisors.kubeadm import stored_bundle
from runbook.drill.record import DrillRecord
from runbook.hosts.programs.identity import describe_mismatch
from runbook.plan.drill_plan import Drill
from runbook.plan.plan import Recovery
from runbook.plan.snapshot_url import SnapshotReference
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.members.followed import restoring
from runbook.snapshots.sources.copies.given_up import AllGivenUp
from runbook.snapshots.sources.copies.in_store import StoreFiles
from runbook.snapshots.sources.download import backup_of
from runbook.snapshots.sources.foreign import names
from runbook.snapshots.sources.opening import flaws
from runbook.snapshots.sources.opening.flaws import Flawed, Use
from runbook.snapshots.sources.opening.held_copy import HeldCopy
from runbook.snapshots.sources.opening.opener import Download, OpenedSnapshot, open_snapshot
from runbook.snapshots.sources.selection import NoneFits, SelectedSnapshot, find, judge_by_forks, require_no_gap
from runbook.snapshots.sources.signatures import Unsigned
from runbook.snapshots.stores import bundles, catalogue, cluster_names
from runbook.snapshots.stores.base import Store
from runbook.snapshots.stores.sealing import Locked
from runbook.snapshots.stores.sidecar import Sidecar, base_of, cluster_of

UPLOAD_GRACE = timedelta(minutes=30)
"""A younger snapshot without a sidecar may belong to a backup that still runs."""
MAX_LEASE_AGE = 3600.0
"""Seconds. A working cluster renews its Leases every few seconds."""


def load_identities(drill: Drill) -> list[Any]:
    """Return the keys that decrypt snapshots. Raises UsageError."""
    file = drill.identity_file or os.environ.get(IDENTITY_VARIABLE)
    try:
        return read_identities(Path(file).expanduser()) if file else []
    except (NoKey, OSError) as error:
        raise UsageError(f"cannot use the private keys in {file}: {error}", reference="identity-invalid") from error


@contextlib.contextmanager
def _with_specific_references() -> Iterator[None]:
    """Give some flaws a reference of their own, by which monitoring tells them apart."""
    try:
        yield
    except Unsigned as error:
        raise Refused(error.what, reference="snapshot-not-signed") from error
    except AllGivenUp as error:
        raise Refused(error.what, reference="drill-no-snapshot") from error
    except Locked as error:
        raise Refused(str(error), reference="snapshot-locked") from error
    except Flawed as error:
        if error.flaw.id in ("empty", flaws.NO_KEYS, flaws.NO_OBJECTS):
            raise Refused(error.message, reference="snapshot-empty") from error
        if error.flaw.id == "truncated":
            raise Refused(error.message, reference="snapshot-truncated") from error
        raise


@_with_specific_references()
def obtain(drill: Drill, store: Store, keys: list[Any], directory: Path, record: DrillRecord) -> OpenedSnapshot:
    """Put the plain snapshot into ``directory``. Raises Refused for a bad backup, StoreTrouble, and OSError."""
    store.signed_by = drill.signed_by
    latest = _choose_latest(drill, store)
    if _wants_log(drill, store, latest):
        try:
            return _build_from_log(drill, store, latest, keys, directory, record)
        except Refused as error:
            if drill.require_log or drill.until or error.reference != "followed-log-missing":
                raise
            record.note("followed", "warned", error.message)
    with record.phase("select"):
        selected, newest = _choose(drill, store, record)
        if not selected.choice:  # the choice among other tools' backups has these warnings already
            _note_missing_disks(store, record)
    path = directory / "snapshot.db"
    with record.phase("fetch"):
        with _create_file(path, selected.plain_size) as file:
            download = Download(keys, into=HeldCopy(file, path))
            wanted = tuple(drill.required_keys.values())
            backup = backup_of(store, selected)
            opened = open_snapshot(backup, Use.IDENTIFY, name=selected.name, wanted=wanted, download=download)
        if opened.unpacked.packing:
            record.snapshot |= {"stored_sha256": opened.unpacked.sha256, "bytes": path.stat().st_size}
            scratch.require_room(str(directory.parent), path.stat().st_size + scratch.RESERVE)
    with record.phase("verify"):
        verified = _verify(opened, record)
    _judge_bundle(store, selected.sidecar, keys, verified.path, verified.content, record)
    # A file without a sidecar has only the time of its last copy, which says nothing about its data.
    taken = selected.taken if selected.sidecar else verified.last_write
    if taken:
        _require_not_in_future(selected.name, taken)
        _note_idle_leases(verified.content, taken, record)
        record.snapshot["taken"] = rfc3339(taken)
        record.rpo = max(0, round((record.began - (newest or taken)).total_seconds()))
    return verified


def _choose_latest(drill: Drill, store: Store) -> restoring.BaseSnapshot | None:
    """Return what ``?latest`` restores, if the drill is about the end of a log. Raises what blocks that restore."""
    if drill.follow and not drill.until and not StoreFiles.from_store(store).is_foreign:
        with contextlib.suppress(NoneFits):  # the choice of a snapshot says what is wrong with them
            return next(restoring.find_bases_of_any_tool(store, drill.name, ""))
    return None


def _wants_log(drill: Drill, store: Store, latest: restoring.BaseSnapshot | None) -> bool:
    if not drill.follow or drill.until:
        return drill.follow
    if not drill.as_latest:
        return not StoreFiles.from_store(store).is_foreign
    if not latest:
        return False
    is_log_missing = drill.require_log and not any(base_of(entry.name) for entry in store.entries())
    return bool(latest.segments) or is_log_missing


def _note_idle_leases(content: Content, taken: datetime, record: DrillRecord) -> None:
    if not content.renewed:
        return
    idle = taken.timestamp() - content.renewed
    if idle > MAX_LEASE_AGE:
        saw = f"the Leases were last renewed {duration(idle)} before the snapshot: was this etcd in use?"
        record.note("leases", "warned", saw)


def _note_missing_disks(store: Store, record: DrillRecord) -> None:
    for saw in store.missing_disks():
        record.note("newer", "warned", saw)


def _create_file(path: Path, size_bytes: int) -> IO[bytes]:
    """Create a private file for a snapshot, if there is also room for its data directory and WAL. Raises OSError."""
    scratch.require_room(str(path.parents[1]), 2 * size_bytes + scratch.RESERVE)
    return open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb")


def _build_from_log(
    drill: Drill,
    store: Store,
    latest: restoring.BaseSnapshot | None,
    keys: list[Any],
    directory: Path,
    record: DrillRecord,
) -> OpenedSnapshot:
    """Build the snapshot from a followed log. The end of that log decides the RPO."""
    with record.phase("select"):
        try:
            if latest and latest.segments:
                bases = [latest]
            else:
                bases = restoring.find_bases(store, drill.name, drill.until, followed=True)
            if last_resort := restoring.as_last_resort(bases[0], drill.until):
                bases.append(last_resort)
        except NoneFits as error:
            raise Refused(str(error), reference="drill-no-snapshot") from error
        _note_missing_disks(store, record)
        if bases[0].faulty:
            record.note("newer", "warned", restoring.warning_about_faulty(bases[0].faulty).saw)
    path = directory / "snapshot.db"
    with record.phase("fetch"), open(os.open(path, os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o600), "w+b") as out:
        for base in bases:
            selected = _find_acceptable(drill, store, base.sidecar.name, record)
            log = restoring.StoredLog(base, keys)
            try:
                scratch.require_room(scratch.directory(), 3 * selected.plain_size)
                opened = open_snapshot(
                    backup_of(store, selected), Use.IDENTIFY, name=selected.name, download=Download(keys)
                )
                with opened, opened.path.open("rb") as file:
                    report = log.build(file, Recovery(until=drill.until), out)
                break
            except Refused as error:
                if base is bases[-1] or error.reference not in restoring.BASE_TOO_NEW:
                    raise
    for note in report.notes:
        if note["id"] in ("followed", "broken", "moment"):  # the others name objects, which evidence must not
            record.note(note["id"], "failed" if note["do"] else "passed", note["saw"])
    if drill.signed_by:
        record.note("signed", "passed", "a key in signedBy has signed the metadata file and each segment that was used")
    end = datetime.fromtimestamp(log.end, UTC)
    _require_not_in_future(f"the log of {selected.name}", end)
    name = f"{selected.name}?until={report.revision}"
    record.snapshot |= {"name": name, "taken": rfc3339(end), "bytes": path.stat().st_size}
    record.rpo = max(0, round((record.began - end).total_seconds()))
    with record.phase("verify"):
        rebuilt = open_snapshot(path, Use.IDENTIFY, name=name, wanted=tuple(drill.required_keys.values()))
        verified = _verify(rebuilt, record)
    candidates = bundles.snapshots_along_log(store, base.sidecar, report.revision, log.end)
    fitting = stored_bundle.find_first_that_fits(store, candidates, keys, verified)
    if fitting and fitting[0].sort_key < candidates[0].sort_key:
        fitting = None  # a restore would fall back on an older bundle, but a drill must report the newest
    bundle_owner = fitting[0] if fitting else next(iter(candidates), selected.sidecar)
    _judge_bundle(store, bundle_owner, keys, verified.path, verified.content, record)
    return verified


def _choose(drill: Drill, store: Store, record: DrillRecord) -> tuple[SelectedSnapshot, datetime | None]:
    """Return the snapshot, and after a random choice the time of the newest snapshot."""
    recent = [] if drill.snapshot or drill.at else _list_recent(drill, store, record)
    # The newest snapshot decides the RPO, so it must be acceptable even if another one is restored.
    selected = _find_acceptable(drill, store, recent[0].name if recent else drill.snapshot, record)
    if recent:  # a fault of the newest snapshot has failed the drill by now, although a restore would pass it over
        selected = _follow_selection(drill, store, selected, record)
    newest = None
    if drill.random_within and not drill.snapshot:
        in_window = [
            sidecar.name
            for sidecar in recent
            if (record.began - sidecar.taken_at).total_seconds() <= drill.random_within
        ]
        if selected.choice:
            ages = {
                backup.entry.name: record.began - names.time_taken(backup.entry)
                for backup in StoreFiles.from_store(store).backups_near(selected.name)
            }
            in_window = [name for name, age in ages.items() if age.total_seconds() <= drill.random_within]
            in_window = [name for name in in_window if name == selected.name or names.promises_snapshot(name)]
        if not in_window:
            raise Refused(
                f"the newest snapshot, {selected.name}, is older than spec.snapshot.within allows",
                reference="drill-no-snapshot",
            )
        newest = selected
        selected = _find_acceptable(drill, store, secrets.choice(in_window), record)
        record.snapshot["newest"] = newest.name
    if drill.signed_by:
        record.note("signed", "passed", "a key in signedBy has signed the metadata file")
    return selected, newest.taken if newest else None


def _follow_selection(drill: Drill, store: Store, newest: SelectedSnapshot, record: DrillRecord) -> SelectedSnapshot:
    """Return what a restore takes in place of the newest snapshot, if that was given up or is not the newest data."""
    with contextlib.suppress(NoneFits):  # reading the newest snapshot shows what is wrong with it
        chosen = find(store, SnapshotReference(store.url, latest="verified"), record.began, drill.name)
        is_given_up = newest.sidecar and judge_by_forks(store, newest.sidecar, chosen.forks).abandoned
        if is_given_up or chosen.choice:
            return _accept(drill, store, chosen, record)
    return newest


def _find_acceptable(drill: Drill, store: Store, name: str, record: DrillRecord) -> SelectedSnapshot:
    """Find a snapshot, and check all that its sidecar and the store's list can show."""
    try:
        selected = find(store, SnapshotReference(store.url, name, at=drill.at), record.began, drill.name)
    except NoneFits as error:
        raise Refused(str(error), reference="drill-no-snapshot") from error
    return _accept(drill, store, selected, record)


def _accept(drill: Drill, store: Store, selected: SelectedSnapshot, record: DrillRecord) -> SelectedSnapshot:
    record.snapshot = {"name": selected.name, "bytes": selected.plain_size, "sha256": selected.sha256}
    for warning in selected.choice.warnings() if selected.choice else ():
        only_warns = drill.at or warning.id != "newer-faulty"
        record.note("newer", "warned" if only_warns else "failed", warning.saw)
    if selected.sidecar:
        _check_sidecar(drill, store, selected, selected.sidecar, record)
    return selected


def _check_sidecar(
    drill: Drill, store: Store, selected: SelectedSnapshot, sidecar: Sidecar, record: DrillRecord
) -> None:
    """Record what the sidecar says. Raises Refused if that rules the snapshot out."""
    record.cluster = drill.name or sidecar.cluster
    record.snapshot |= {
        "etcd": sidecar.etcd,
        "kubernetes": sidecar.kubernetes,
        "stored_sha256": sidecar.stored.sha256,
    }
    if not _belongs_to(record.cluster, sidecar, store, record):
        raise Refused(
            f"{selected.name} is a snapshot of {sidecar.cluster}, not of {drill.name}", reference="snapshot-foreign"
        )
    _require_not_in_future(selected.name, sidecar.taken_at)
    stored_size = next((entry.size for entry in store.entries() if entry.name == selected.name), 0)
    if stored_size < selected.size:
        raise Refused(f"{selected.name} has {stored_size} of {selected.size} bytes", reference="snapshot-truncated")
    if sidecar.suspect:
        record.note("suspect", "warned", f"{selected.name} is a snapshot of {describe_mismatch(sidecar.suspect)}")
    if sidecar.damaged:
        raise Refused(f"{selected.name} is marked as damaged: {sidecar.damaged}", reference="snapshot-invalid")


def _belongs_to(cluster: str, sidecar: Sidecar, store: Store, record: DrillRecord) -> bool:
    if sidecar.cluster == cluster:
        return True
    return sidecar.cluster in cluster_names.all_names_of(catalogue.read_newest(store, record.began).items, cluster)


def _list_recent(drill: Drill, store: Store, record: DrillRecord) -> list[Sidecar]:
    """Return the cluster's completed backups, the newest first; none if the cluster is unclear.

    A restore skips those that are damaged, truncated or missing. A drill must report them.
    """
    read = catalogue.read if drill.random_within else catalogue.read_newest
    contents = read(store, record.began)
    sidecars = [item.sidecar for item in contents.items if item.sidecar and not item.is_misdated]
    sidecars += contents.orphans
    completed = [sidecar for sidecar in sidecars if (sidecar.verified or sidecar.damaged) and not sidecar.suspect]
    completed.sort(key=lambda sidecar: (sidecar.taken_at, sidecar.name), reverse=True)
    names = cluster_names.all_names_of(contents.items, drill.name or (completed[0].cluster if completed else ""))
    if drill.name:  # a plan's key may not open the snapshots of the cluster's other name
        with_exact_name = [sidecar for sidecar in completed if sidecar.cluster == drill.name]
        completed = with_exact_name or [sidecar for sidecar in completed if sidecar.cluster in names]
    if not completed or any(sidecar.cluster not in names for sidecar in completed):
        return []
    require_no_gap(store, contents, completed[0], None)
    newer = [
        item
        for item in contents.items
        if cluster_of(item.name) == completed[0].cluster and item.name > completed[0].name
    ]
    if newer:
        item = max(newer, key=lambda item: item.name)
        is_broken = (
            item.why
            and not (item.is_suspect or item.is_misdated)
            and record.began - item.entry.modified_at > UPLOAD_GRACE
        )
        record.note("newer", "failed" if is_broken else "warned", f"{item.name} is newer: {item.why or 'not verified'}")
    return completed


def _require_not_in_future(name: str, taken: datetime) -> None:
    if taken > datetime.now(UTC) + catalogue.CLOCK_TOLERANCE:
        raise Refused(f"{name} is dated {utc(taken)}, in the future", reference="snapshot-from-future")


def _verify(opened: OpenedSnapshot, record: DrillRecord) -> OpenedSnapshot:
    record.snapshot["sha256"] = opened.facts.sha256
    opened.require(Use.DRILL)
    record.snapshot |= {"revision": opened.revision, "kinds": dict(opened.content.kinds)}
    objects = plural(opened.content.objects, "object")
    record.note("intact", "passed", f"{opened.name} is intact: {size(opened.facts.size)}, {objects}")
    for flaw in opened.flaws:
        record.note(flaw.id, "warned", flaw.describe(opened.name))
    return opened


def _judge_bundle(
    store: Store, sidecar: Sidecar | None, keys: Sequence[Any], snapshot: Path, content: Content, record: DrillRecord
) -> None:
    """Record the check ``bundle``, if the sidecar names one. Raises StoreTrouble and OSError."""
    if not (sidecar and sidecar.bundle):
        return
    verdict = stored_bundle.judge_bundle(store, sidecar.bundle, keys, snapshot, content)
    if verdict.state is not stored_bundle.BundleState.COMPLETE:
        record.note("bundle", "failed", verdict.saw)
    else:
        record.note("bundle", "warned" if verdict.unproven else "passed", verdict.saw)
