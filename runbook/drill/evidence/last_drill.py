"""Find the newest evidence in a store by its name."""

import functools
import re
from collections import defaultdict
from collections.abc import Collection
from datetime import UTC, datetime

from runbook.base.errors import Unavailable
from runbook.base.text import listed, printable
from runbook.drill.evidence.audit import AuditPolicy, audit_stored
from runbook.drill.evidence.pages import RESULTS
from runbook.drill.evidence.statement import SUFFIX, UNNAMED
from runbook.drill.record import Json
from runbook.snapshots.stores.base import Store
from runbook.snapshots.stores.catalogue import CLOCK_TOLERANCE

STATEMENT_NAME = re.compile(rf"(?P<cluster>.+)-(?P<time>[0-9]{{8}}t[0-9]{{6}}z)-[0-9a-f]{{4}}{re.escape(SUFFIX)}")
_MAX_SEARCHED_FOR_SCHEDULE = 100
"""Each statement costs a request, and a store may have years of drills that record no interval."""


def list_statements(store: Store) -> tuple[dict[str, list[str]], list[str]]:
    """Return each cluster's file names, the newest first, and the names that no drill has given."""
    statements = []
    ignored = []
    names = defaultdict(list)
    for entry in store.entries():
        if not entry.name.endswith(SUFFIX):
            continue
        if match := STATEMENT_NAME.fullmatch(entry.name):
            statements.append((match["time"], entry.modified_at, match["cluster"], entry.name))
        else:
            ignored.append(entry.name)
    for *_, cluster, name in sorted(statements, reverse=True):
        names[cluster].append(name)
    return names, ignored


def find_last_drill(store: Store, clusters: Collection[str], *, with_schedule: bool = False) -> Json | None:
    """Return what the newest statement about one of these names says; about any, if there are none.

    A drill that could not run on its machine says nothing about the backups, so its ``earlier`` is the newest drill
    that could run. ``with_schedule`` adds ``due_every_seconds``, the interval of the newest scheduled drill, or None.
    No signature is checked. Raises StoreTrouble.
    """
    names = _list_newest_first(store, clusters)
    if not names:
        return None
    read = functools.cache(lambda name: _read_result(store, name))
    last = dict(read(names[0]))
    if last.get("could_not_run"):
        last["earlier"] = next((drill for drill in map(read, names) if not drill.get("could_not_run")), None)
    if with_schedule:
        intervals = (read(name).get("interval_seconds") for name in names[:_MAX_SEARCHED_FOR_SCHEDULE])
        last["due_every_seconds"] = next(filter(None, intervals), None)
    return last


def _list_newest_first(store: Store, clusters: Collection[str]) -> list[str]:
    latest_time = f"{datetime.now(UTC) + CLOCK_TOLERANCE:%Y%m%dt%H%M%Sz}"
    dated = []
    for cluster, names in list_statements(store)[0].items():
        if not clusters or cluster in (*clusters, UNNAMED):
            dated += [name for name in names if _time_in(name) <= latest_time]
    return sorted(dated, key=_time_in, reverse=True)


def _read_result(store: Store, name: str) -> Json:
    audited = audit_stored(store, name, AuditPolicy(None))
    facts = audited.facts
    if facts.get("file") != name:
        return {"file": name, "verdict": audited.refusal.message if audited.refusal else f"{name} names another file"}
    result = {"file": name, "verdict": RESULTS[facts["result"]]}
    result |= {key: facts[key] for key in ("result", "finished", "level", "interval_seconds")}
    if facts["result"] != "FAILED":
        return result | {"verdict": "missed a target"} if facts["missed"] else result
    result["error"] = printable(audited.failure.get("error") or listed(facts["failed"]))
    if audited.failure.get("exit_code") == Unavailable.code:
        return result | {"verdict": "could not run on its machine", "could_not_run": True}
    return result


def _time_in(name: str) -> str:
    return name.split("-")[-2]
