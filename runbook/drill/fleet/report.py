"""``runbook fleet report``: the state of each cluster. A file name decides what is read, never what is proven."""

from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from datetime import UTC, datetime, timedelta

from runbook.base.errors import Unavailable
from runbook.base.text import rfc3339
from runbook.drill.evidence.audit import FIGURE_KEYS, AuditPolicy, audit_stored
from runbook.drill.evidence.last_drill import list_statements
from runbook.drill.record import Json
from runbook.plan.fleet_plan import Inventory
from runbook.plan.plan import StoreLocation
from runbook.snapshots.stores.base import Store, StoreTrouble
from runbook.snapshots.stores.registry import open_store

STATES = ("untrusted", "failed", "missed-target", "never", "overdue", "unchecked", "proven")
"""In the order of the report."""
STATE_BY_REFERENCE = {"evidence-of-failure": "failed", "drill-target-missed": "missed-target"}
"""The states for refusals that do not question the statement itself."""

TREND_PERIOD = timedelta(days=7, hours=12)
"""How far the trend looks back. The half day is for nightly drills that end at different times."""
PARALLEL_READS = 16
"""Requests to an object store at the same time."""


def make_report(place: StoreLocation, inventory: Inventory | None, signers: bytes | None, overdue: float) -> Json:
    """Judge the inventory's clusters, or else all in the store. ``overdue`` is in seconds. Raises Unavailable."""
    now = datetime.now(UTC)
    policy = AuditPolicy(signers)
    listed = {entry.drill.name: entry for entry in inventory.clusters} if inventory else {}

    def make_row(cluster: str) -> Json:
        entry = listed.get(cluster)
        cluster_policy = replace(policy, cluster=cluster, level=entry.drill.level if entry else policy.level)
        newest, proven = _find_newest(store, names.get(cluster, ()), cluster_policy)
        late = not proven or (now - datetime.fromisoformat(proven["finished"])).total_seconds() > overdue
        return {
            "cluster": cluster,
            "labels": dict(entry.labels) if entry else {},
            "state": "unchecked" if newest and signers is None else _judge_state(newest, late=late),
            "overdue": late,
            "newest": newest,
            "last_proven": proven,
            "trend": proven and _compute_trend(store, names[cluster], cluster_policy, proven),
        }

    pool = ThreadPoolExecutor(1 if place.url.startswith("file://") else PARALLEL_READS)
    try:
        store = open_store(place, None)
        names, ignored = list_statements(store)
        rows = list(pool.map(make_row, sorted(listed or names)))
    except StoreTrouble as error:
        raise Unavailable(str(error), reference="store-failed") from error
    finally:
        pool.shutdown(wait=False, cancel_futures=True)  # Ctrl-C must not wait for a silent store
    return {
        "fleet": inventory.name if inventory else None,
        "store": store.url,
        "at": rfc3339(now),
        "signatures_checked": signers is not None,
        "overdue_seconds": overdue,
        "counts": {state: sum(cluster_row["state"] == state for cluster_row in rows) for state in STATES},
        "clusters": sorted(rows, key=lambda cluster_row: STATES.index(cluster_row["state"])),
        "ignored": ignored,
    }


def _find_newest(store: Store, names: Sequence[str], policy: AuditPolicy) -> tuple[Json | None, Json | None]:
    """Return the newest statement and the newest proof. A drill that passed at too low a level is neither."""
    newest = None
    for name in names:
        statement = audit_stored(store, name, policy).document()
        if statement.get("reference") == "evidence-level-too-low":
            continue
        newest = newest or statement
        if statement["proven"]:
            return newest, statement
        if policy.allowed_signers is None:
            break
    return newest, None


def _judge_state(newest: Json | None, *, late: bool) -> str:
    """Return a cluster's state, judged by its newest statement alone.

    An older proof does not excuse a statement with a bad signature, because that may be a failure which somebody has
    edited.
    """
    if not newest:
        return "never"
    if not newest["proven"]:
        return STATE_BY_REFERENCE.get(newest["reference"], "untrusted")
    return "overdue" if late else "proven"


def _compute_trend(store: Store, names: Sequence[str], policy: AuditPolicy, last: Json) -> Json | None:
    """Return the change in seconds since the first proof of the week before, or else since the previous proof."""
    since = f"{policy.cluster}-{datetime.fromisoformat(last['finished']) - TREND_PERIOD:%Y%m%dt%H%M%Sz}"
    older = names[names.index(last["file"]) + 1 :]
    week = [name for name in older if name >= since]
    for name in (*reversed(week), *older[len(week) :]):
        statement = audit_stored(store, name, policy).document()
        if (
            statement["proven"] and statement["level"] == last["level"]
        ):  # the recovery times of two levels are not comparable
            change = {key: _difference(last[key], statement[key]) for key in FIGURE_KEYS}
            return {"since": statement["finished"], **change}
    return None


def _difference(later: float | None, earlier: float | None) -> float | None:
    if later is None or earlier is None:
        return None
    return round(later - earlier, 3)
