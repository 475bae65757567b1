"""How far a restore from a store would reach now, according to its sidecars and what is read back of its log."""

import contextlib
from dataclasses import KW_ONLY, dataclass, replace
from datetime import UTC, datetime

from runbook.base.errors import Refused
from runbook.plan.backup_plan import Backup
from runbook.plan.fork import Forks
from runbook.snapshots.members.followed import restoring
from runbook.snapshots.members.followed.read_back import ReadBack
from runbook.snapshots.sources.copies.in_store import StoreFiles
from runbook.snapshots.stores import catalogue
from runbook.snapshots.stores.base import Store, StoreTrouble
from runbook.snapshots.stores.catalogue import Catalogue
from runbook.snapshots.stores.sealing import Unsealable
from runbook.snapshots.stores.sidecar import Sidecar


@dataclass(frozen=True)
class RestorePoint:
    """``?latest`` restores ``revision``, which has all writes up to ``at`` (seconds since 1970); 0 if it would fail."""

    at: float = 0
    revision: int = 0


@dataclass(frozen=True)
class LatestChoice(RestorePoint):
    """The ``base`` that ``?latest`` takes. ``fault`` says what is wrong with it or with its log, or is ""."""

    _: KW_ONLY
    base: restoring.BaseSnapshot
    fault: str = ""
    is_base_damaged: bool = False


def find_restore_point(
    backup: Backup, store: Store, contents: Catalogue | None = None, read_back: ReadBack | None = None
) -> RestorePoint:
    """Return how far ``?latest`` reaches with a backup plan's own trust. Raises nothing: a failure is an answer.

    ``contents`` saves reading the store again, unless the plan requires a signature.
    """
    with (
        contextlib.suppress(StoreTrouble, Refused, Unsealable),
        store.cached_listing(),
        store.requiring(backup.signed_by),
    ):
        if backup.signed_by or not contents:
            contents = catalogue.read_newest(store, datetime.now(UTC))
        if contents.newest(backup.name):
            read_back = read_back or ReadBack(store, backup.signed_by)
            known = Forks.for_members(node.peer_urls for node in backup.hosts.members)
            choice = choose_latest(StoreFiles.from_store(store), contents, backup.name, read_back, known)
            return RestorePoint(choice.at, choice.revision)
    return RestorePoint()


def choose_latest(
    files: StoreFiles, contents: Catalogue, cluster: str, read_back: ReadBack, known: Forks
) -> LatestChoice:
    """Ask a restore's selection about runbook's own data. Raises StoreTrouble, Refused and Unsealable as it does."""
    base = next(restoring.choose_bases(replace(files, backups=()), contents, cluster, known=known))
    if base.segments and (fault := read_back.find_fault(base.sidecar, contents)):
        return LatestChoice(base=base, fault=fault, is_base_damaged=read_back.is_base_damaged(base.sidecar, contents))
    if base.end:
        return LatestChoice(base.end.at, base.end.revision, base=base)
    return LatestChoice(_proven_time(base.sidecar, contents), base.sidecar.revision, base=base)


def _proven_time(chosen: Sidecar, contents: Catalogue) -> float:
    """Return the time up to which the chosen snapshot certainly has all writes, or 0 if that is unknown.

    A member without a leader may have missed any write since the last snapshot of a member that had a leader.
    """
    if not chosen.leaderless:
        return chosen.taken_at.timestamp()
    for item in contents.items:
        if item.is_good and item.sidecar and item.sidecar.cluster == chosen.cluster and not item.sidecar.leaderless:
            return item.sidecar.taken_at.timestamp()
    return 0
