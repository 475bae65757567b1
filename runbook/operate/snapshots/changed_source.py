"""Take a brief look at whether a store still has the snapshot that a run has staged. Nothing is downloaded."""

from datetime import UTC, datetime
from functools import partial

from runbook.base.background import ends_within, run_in_thread
from runbook.base.errors import RunbookError
from runbook.base.waits import WAITS
from runbook.engine.runs.run_history import SNAPSHOT_STAMP, RunHistory
from runbook.plan.plan import RestorePlan, StoreLocation
from runbook.plan.snapshot_url import SnapshotReference
from runbook.snapshots.sources.selection import NoneFits, find
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.registry import open_store

_STAMP_OF_NO_FILE = "unknown"


def describe_change(plan: RestorePlan, history: RunHistory, run_sha256: str) -> str:
    """Return what has become of the file that the plan names, or of its base; "" if nothing shows a change."""
    source = plan.snapshot.base or plan.snapshot
    if not (source.store and source.name):
        return ""
    sha256 = "" if plan.snapshot.recovery else run_sha256  # that of a built snapshot is not its base's
    stamp = str(history.header.get(SNAPSHOT_STAMP, ""))
    look = run_in_thread(partial(_compare, plan, source.store, source.name, sha256, stamp))
    if not ends_within(look, WAITS.source_check):
        return f"the source {source.display_name} was not checked, because its store is slow or does not answer"
    try:
        change = look.result()
    except NoneFits:
        change = "is gone, or no longer usable"
    except StoreTrouble, RunbookError, OSError:
        change = "cannot be read now"
    return f"the source {source.display_name} {change}" if change else ""


def is_unchanged(plan: RestorePlan, history: RunHistory, sha256: str) -> bool:
    """Return True only if the store shows in time that the file is the one that the run has read."""
    source = plan.snapshot
    if not (source.store and source.name):
        return False
    stamp = str(history.header.get(SNAPSHOT_STAMP) or _STAMP_OF_NO_FILE)
    look = run_in_thread(partial(_compare, plan, source.store, source.name, sha256, stamp))
    try:
        return ends_within(look, WAITS.source_proof) and not look.result()
    except NoneFits, StoreTrouble, RunbookError, OSError:
        return False


def _compare(plan: RestorePlan, location: StoreLocation, name: str, sha256: str, stamp: str) -> str:
    """Compare what the run knows: the ``sha256`` for a snapshot of runbook, the ``stamp`` for another tool's file."""
    store = open_store(location, plan)
    selection = find(store, SnapshotReference(location.url, name), datetime.now(UTC))
    if not selection.sidecar:
        return "has changed: it was written again after the run read it" if stamp not in ("", selection.stamp) else ""
    if sha256 not in ("", selection.sha256):
        return f"has changed, and now has the sha256 {selection.sha256}"
    sizes = {entry.name: entry.size for entry in (store.tree() if "/" in name else store.entries())}
    if name not in sizes:
        return "is gone"
    return "" if sizes[name] == selection.size else "has changed, and no longer matches its metadata file"
