"""Find the newest evidence in a store by its name."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection
from datetime import UTC, datetime

from runbook.drill.evidence.audit import AuditPolicy, audit_stored
from runbook.drill.evidence.pages import RESULTS
from runbook.drill.evidence.statement import SUFFIX, UNNAMED
from runbook.drill.record import Json
from runbook.stores.base import Store
from runbook.stores.catalogue import CLOCK_TOLERANCE

STATEMENT_NAME = re.compile(rf"(?P<cluster>.+)-(?P<time>[0-9]{{8}}t[0-9]{{6}}z)-[0-9a-f]{{4}}{re.escape(SUFFIX)}")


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


def find_last_drill(store: Store, clusters: Collection[str]) -> Json | None:
    """Return what the newest statement about one of these names says; about any, if there are none.

    Its signature is not checked. Raises StoreTrouble.
    """
    latest_time = f"{datetime.now(UTC) + CLOCK_TOLERANCE:%Y%m%dt%H%M%Sz}"
    dated = []
    for cluster, names in list_statements(store)[0].items():
        if not clusters or cluster in (*clusters, UNNAMED):
            dated += [(_time_in(name), name) for name in names if _time_in(name) <= latest_time][:1]
    if not dated:
        return None
    _, name = max(dated)
    result = audit_stored(store, name, AuditPolicy(None))
    facts = result.facts
    if facts.get("file") != name:
        return {"file": name, "verdict": result.refusal.message if result.refusal else f"{name} names another file"}
    verdict = "missed a target" if facts["missed"] else RESULTS[facts["result"]]
    return {"file": name, "verdict": verdict} | {key: facts[key] for key in ("result", "finished", "level")}


def _time_in(name: str) -> str:
    return name.split("-")[-2]
