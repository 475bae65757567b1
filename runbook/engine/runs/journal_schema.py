"""Required and optional fields of journal lines, with their types, so that a replay never fails.

An unknown event may contain anything, so that an older program can read a newer journal.
"""

import functools
import re
from collections.abc import Callable, Mapping
from datetime import datetime
from typing import Any

from runbook.base.untrusted import short_repr
from runbook.engine.runs.signing import PUBLIC_KEY_FIELD, is_public_key
from runbook.plan.custom_step import CUSTOM_STEPS, SKIPPED_STEPS, is_step_listing
from runbook.plan.events import Event
from runbook.plan.generation import OLD_DATA, RESTORED_DATA
from runbook.plan.repairs import is_repair_list
from runbook.plan.run_status import RUN_STATES
from runbook.plan.states import STEP_STATES

TypeCheck = Callable[[object], bool]


def _is_text(value: object) -> bool:
    return isinstance(value, str)


def _is_count(value: object) -> bool:
    return isinstance(value, int) and not isinstance(value, bool) and value >= 0


def _is_exit_code(value: object) -> bool:
    return value is None or (isinstance(value, int) and not isinstance(value, bool))


def _is_run_status(value: object) -> bool:
    return value in RUN_STATES


def _is_step_state(value: object) -> bool:
    return value in STEP_STATES


def _is_sha256(value: object) -> bool:
    return isinstance(value, str) and re.fullmatch("[0-9a-f]{64}", value) is not None


def _is_text_list(value: object) -> bool:
    return isinstance(value, list) and all(_is_text(name) for name in value)


def _is_mapping(value: object) -> bool:
    return isinstance(value, dict)


def _is_optional_mapping(value: object) -> bool:
    return value is None or isinstance(value, dict)


def _is_text_mapping(value: object) -> bool:
    return isinstance(value, dict) and all(_is_text(answer) for answer in value.values())


def _is_kept_list(value: object) -> bool:
    return isinstance(value, list) and all(
        isinstance(kept, dict) and all(_is_text(kept.get(key)) for key in ("host", "path", "reason")) for kept in value
    )


def _is_time(value: object) -> bool:
    try:
        return isinstance(value, str) and datetime.fromisoformat(value).tzinfo is not None
    except ValueError:
        return False


def _is_data_name(value: object) -> bool:
    return value in (OLD_DATA, RESTORED_DATA)


def _is_base(value: object) -> bool:
    """Return True for a generation's number or, in a line of settings, the base directory of relative paths."""
    return _is_count(value) or _is_text(value)


COMMON_FIELDS: Mapping[str, TypeCheck] = frozendict({"at": _is_time, "epoch": _is_count, "event": _is_text})
"""Fields of every line, in addition to ``seq`` and ``prev``."""
REQUIRED_FIELDS: Mapping[str, Mapping[str, TypeCheck]] = frozendict(
    {
        Event.RUN: {"run": _is_text},
        Event.STATE: {"from": _is_run_status, "to": _is_run_status},
        Event.STEP: {
            "step": _is_text,
            "from": _is_step_state,
            "to": _is_step_state,
            "trigger": _is_text,
        },
        Event.ABSENT: {"hosts": _is_text_list},
        Event.PRESENT: {"host": _is_text},
        Event.REPLACED: {"host": _is_text},
        Event.SNAPSHOT_KEPT: {"host": _is_text, "path": _is_text},
        Event.EDITS_WRITTEN: {"unwritten": lambda value: isinstance(value, list) and all(map(_is_count, value))},
        Event.SETTINGS: {"base": _is_text, "sha256": _is_sha256},
        Event.INPUTS_KNOWN: {"snapshot_sha256": _is_text, "preview_digest": _is_text},
        Event.SUPERSEDED: {"adopt": _is_text},
        Event.MANUAL_COMMANDS: {"lines": _is_text_list},
        Event.ELECTION: {"figures": _is_text_mapping, "with_data": _is_text_list},
        Event.SOURCE: {"source": _is_text, "cut": _is_mapping},
        Event.GENERATION: {"sha256": _is_text, "revision": _is_count, "bump": _is_count, "token": _is_text},
        Event.SERVING: {"saw": _is_text_mapping},
        Event.REVIVED: {"saw": _is_text_mapping, "served": _is_text_list, "repeats": _is_text_list},
        Event.MANIFEST: {"host": _is_text, "file": _is_text, "was": _is_text, "is": _is_text},
        Event.EVIDENCE: {"step": _is_text, "hosts": _is_text_list},
        Event.LOCAL_APPROVED: {"digest": _is_sha256},
        Event.PAUSES_ADDED: {"points": _is_text_list},
        Event.SKIP: {SKIPPED_STEPS: _is_text_list},
        Event.BUILD: {"previewed": _is_mapping, "running": _is_mapping},
    }
)
"""Fields that each event must have, because the replay reads them without a check."""
UNSIGNED_REQUIRED_FIELDS = {**REQUIRED_FIELDS, Event.SETTINGS: {"base": _is_text}}
"""The same for an unsigned journal."""
OPTIONAL_FIELDS: Mapping[str, TypeCheck] = frozendict(
    {
        "elsewhere": _is_text_list,
        "recovered": _is_mapping,
        "step": _is_text,
        "host": _is_text,
        "key": _is_text,
        "owner": _is_text,
        "holder": _is_text,
        "why": _is_text,
        "reason": _is_text,
        "joining": _is_text,
        "code": _is_exit_code,
        "saw": _is_optional_mapping,
        "nodes": _is_text_list,
        "api_hosts": _is_text_list,
        "etcd_only": _is_text_list,
        "etcd_unit": _is_text,
        "workers": _is_text_list,
        "left_out": _is_text_list,
        "idle_steps": _is_text_list,
        "ignored_checks": _is_text_list,
        CUSTOM_STEPS: is_step_listing,
        SKIPPED_STEPS: _is_text_list,
        "node": _is_text,
        "absent_on": _is_text_list,
        "not_found_on": _is_text_list,
        "kept": _is_kept_list,
        "failed_on": _is_text_mapping,
        "repair": is_repair_list,
        "generation": _is_count,
        "base": _is_base,
        "back_to": _is_data_name,
        "shared": _is_text_list,
        "token": _is_text,
        "named": _is_text,
        "abandoned": _is_count,
        "sha256": _is_sha256,
        "withheld": _is_text,
        "unproven": _is_text,
        PUBLIC_KEY_FIELD: is_public_key,
    }
)
"""Optional fields of known events, with their types. Findings are not checked: their ``saw`` is text."""
CHECKED_EVENTS = {
    *REQUIRED_FIELDS,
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


GENERATION_START_FIELDS = ("back_to", "generation", "base", "shared", "token")
"""Fields of a ``state`` line at the start of a rollback's generation: all are present, or none."""


def find_fault(line: Mapping[str, Any], *, unsigned: bool = False) -> str | None:
    """Return the fault in a line's fields, or None for a good line."""
    missing = [key for key in COMMON_FIELDS if key not in line]
    if missing:
        return f"an entry lacks the fields {', '.join(missing)}"
    event = line["event"]
    if not isinstance(event, str):
        return f"an entry has an invalid value in the field event: {short_repr(event)}"
    missing = [key for key in _required_fields(event, unsigned) if key not in line]
    if event == Event.STATE and "back_to" in line:
        missing += [key for key in GENERATION_START_FIELDS if key not in line]
    if missing:
        return f"an entry of type {event} lacks the fields {', '.join(missing)}"
    type_checks = _type_checks(event, unsigned) if event in CHECKED_EVENTS else COMMON_FIELDS
    for key, value in line.items():
        if key in type_checks and not type_checks[key](value):
            return f"an entry has an invalid value in the field {key}: {short_repr(value)}"
    return None


def _required_fields(event: str, unsigned: bool) -> Mapping[str, TypeCheck]:
    return (UNSIGNED_REQUIRED_FIELDS if unsigned else REQUIRED_FIELDS).get(event, {})


@functools.cache
def _type_checks(event: str, unsigned: bool) -> Mapping[str, TypeCheck]:
    return {**COMMON_FIELDS, **OPTIONAL_FIELDS, **_required_fields(event, unsigned)}
