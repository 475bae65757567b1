"""Required and optional fields of journal lines, with their types, so that a replay never fails.

An unknown event may contain anything, so that an older program can read a newer journal.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from datetime import datetime
from typing import Any

from runbook.base.untrusted import shown
from runbook.model.events import Event
from runbook.model.generation import OLD, RESTORED
from runbook.model.own_step import OWN_STEPS, SKIPPED_STEPS, is_listing
from runbook.model.repairs import is_journalled
from runbook.model.states import RUN_STATES, STEP_STATES
from runbook.runs.signing import PUBLIC, is_public

Kind = Callable[[object], bool]


def _text(value: object) -> bool:
    return isinstance(value, str)


def _number(value: object) -> bool:
    return isinstance(value, int) and not isinstance(value, bool) and value >= 0


def _code(value: object) -> bool:
    return value is None or (isinstance(value, int) and not isinstance(value, bool))


def _run_state(value: object) -> bool:
    return value in RUN_STATES


def _step_state(value: object) -> bool:
    return value in STEP_STATES


def _sum(value: object) -> bool:
    return isinstance(value, str) and re.fullmatch("[0-9a-f]{64}", value) is not None


def _names(value: object) -> bool:
    return isinstance(value, list) and all(_text(name) for name in value)


def _mapping(value: object) -> bool:
    return isinstance(value, dict)


def _by_host(value: object) -> bool:
    return value is None or isinstance(value, dict)


def _told_by_host(value: object) -> bool:
    return isinstance(value, dict) and all(_text(answer) for answer in value.values())


def _time(value: object) -> bool:
    try:
        return isinstance(value, str) and datetime.fromisoformat(value).tzinfo is not None
    except ValueError:
        return False


def _line_of_data(value: object) -> bool:
    return value in (OLD, RESTORED)


def _base(value: object) -> bool:
    """Return True for a generation's number or, in a line of settings, the base directory of relative paths."""
    return _number(value) or _text(value)


COMMON: Mapping[str, Kind] = {"at": _time, "epoch": _number, "event": _text}
"""Fields of every line, in addition to ``seq`` and ``prev``."""
NEEDS: Mapping[str, Mapping[str, Kind]] = {
    Event.RUN: {"run": _text},
    Event.STATE: {"from": _run_state, "to": _run_state},
    Event.STEP: {
        "step": _text,
        "from": _step_state,
        "to": _step_state,
        "trigger": _text,
    },
    Event.ABSENT: {"hosts": _names},
    Event.PRESENT: {"host": _text},
    Event.SETTINGS: {"base": _text, "sha256": _sum},
    Event.BOUND: {"snapshot_sha256": _text, "preview_digest": _text},
    Event.SUPERSEDED: {"adopt": _text},
    Event.CARD: {"lines": _names},
    Event.ELECTION: {"figures": _told_by_host, "with_data": _names},
    Event.SOURCE: {"source": _text, "cut": _mapping},
    Event.GENERATION: {"sha256": _text, "revision": _number, "bump": _number, "token": _text},
    Event.SERVING: {"saw": _told_by_host},
    Event.MANIFEST: {"host": _text, "file": _text, "was": _text, "is": _text},
    Event.EVIDENCE: {"step": _text, "hosts": _names},
    Event.LOCAL: {"digest": _sum},
    Event.SKIP: {SKIPPED_STEPS: _names},
    Event.BUILD: {"previewed": _mapping, "running": _mapping},
}
"""Fields that each event must have, because the replay reads them without a check."""
UNSIGNED_NEEDS = {**NEEDS, Event.SETTINGS: {"base": _text}}
"""The same for a journal of 0.1.0."""
MAY: Mapping[str, Kind] = {
    "elsewhere": _names,
    "recovered": _mapping,
    "step": _text,
    "host": _text,
    "key": _text,
    "owner": _text,
    "holder": _text,
    "why": _text,
    "reason": _text,
    "joining": _text,
    "code": _code,
    "saw": _by_host,
    "nodes": _names,
    "api_hosts": _names,
    "etcd_only": _names,
    "etcd_unit": _text,
    "workers": _names,
    "left_out": _names,
    OWN_STEPS: is_listing,
    SKIPPED_STEPS: _names,
    "absent_on": _names,
    "not_found_on": _names,
    "failed_on": _told_by_host,
    "repair": is_journalled,
    "generation": _number,
    "base": _base,
    "back_to": _line_of_data,
    "shared": _names,
    "token": _text,
    "named": _text,
    "abandoned": _number,
    "sha256": _sum,
    "withheld": _text,
    "unproven": _text,
    PUBLIC: is_public,
}
"""Optional fields of known events, with their types. Findings are not checked: their ``saw`` is text."""
KNOWN = {
    *NEEDS,
    Event.ENGINE,
    Event.ADOPTED,
    Event.BEGIN,
    Event.BEGUN,
    Event.END,
    Event.CLOSED,
    Event.ACCEPTED,
    Event.FINISHING,
    Event.CONSENT,
}


BACK = ("back_to", "generation", "base", "shared", "token")
"""Fields of a ``state`` line at the start of a rollback's generation: all are present, or none."""


def fault(line: Mapping[str, Any], *, unsigned: bool = False) -> str:
    """Return the fault in a line's fields, or "" for a good line."""
    missing = [key for key in COMMON if key not in line]
    if missing:
        return f"an entry lacks the fields {', '.join(missing)}"
    event = line["event"]
    if not isinstance(event, str):
        return f"an entry has an invalid value in the field event: {shown(event)}"
    needs = (UNSIGNED_NEEDS if unsigned else NEEDS).get(event, {})
    missing = [key for key in needs if key not in line]
    if event == Event.STATE and "back_to" in line:
        missing += [key for key in BACK if key not in line]
    if missing:
        return f"an entry of type {event} lacks the fields {', '.join(missing)}"
    kinds = {**COMMON, **(MAY if event in KNOWN else {}), **needs}
    wrong = (key for key, good in kinds.items() if key in line and not good(line[key]))
    return next((f"an entry has an invalid value in the field {key}: {shown(line[key])}" for key in wrong), "")
