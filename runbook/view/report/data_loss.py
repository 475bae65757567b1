"""What was lost by a run: changes since the snapshot, or changes that a rollback discarded."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import asdict
from typing import Any

from runbook.checks.preflight.data_loss import WhatIsLost
from runbook.etcd_files.changes import VERBS
from runbook.guidance import stakes
from runbook.guidance.before_the_run import with_other_data
from runbook.guidance.run_selection import ENDED
from runbook.model.generation import OLD
from runbook.model.stakes import Loss
from runbook.model.states import FINISHED
from runbook.model.step import Effect
from runbook.runs.run_state import RECOVERED, RunState
from runbook.sources import newer_copies

SINCE_SNAPSHOT, SINCE_RESTORE, NOTHING, OPEN = "since-snapshot", "since-restore", "nothing", "open"
"""What is lost: all changes after the snapshot, all changes to the restored cluster, nothing; or not decided yet."""
REPAIR = "repair"
"""The run keeps the cluster's data. A member that it drops may have had other writes, which nobody counts."""


def lost(past: RunState) -> dict[str, Any]:
    """Return what was lost: as counted in the old data if that was done (``final``), else as the first checks saw it.

    ``created``, ``changed`` and ``deleted`` count objects since the snapshot, None if they were not counted. With
    ``at_least``, ``why`` says what they lack. ``beside`` has the clusters that are not the snapshot's, and
    ``access`` the accounts, bindings and Secrets that are back. ``taken`` is the snapshot's time, ``at`` that of the
    count. ``from`` and ``to`` are the time in which the discarded changes were made. Times are RFC 3339, "" if unknown.
    ``saw`` has the details. ``revision`` is there only if the snapshot was built from a log. ``dropped`` is
    there only for a repair, and names the members whose own data its plan gives up; ``warned_of`` has those of them
    that may have had writes of their own, by the checks. ``salvaged`` is there only after a salvage.
    These are there only if they apply: ``newer_copies``, as in the plan; ``dated``, if ``taken`` is only the file's
    date; ``estimate``, while the final count is still to come; ``doubt``, why the counts may be too high;
    ``accepted``, the counts that the responder had accepted; ``discarded``, the count of the newest rollback. With the
    old data back, that count also takes the place of the restore's.
    """
    document = _since_the_snapshot(past)
    accepted = stakes.accepted(past)
    if accepted and accepted.loss:
        document["accepted"] = asdict(accepted.loss)
    if past.back.number and (counts := Loss.in_figures(past.replaced)):
        why = str(past.replaced.get("why", ""))
        document["discarded"] = {
            **asdict(counts),
            "at": past.replaced["at"],
            "final": True,
            "at_least": bool(why),
            "why": why,
            "list": str(past.replaced.get("list", "")),
            "saw": list(map(str, _list(past.replaced.get("details")))),
        }
        if document["what"] == SINCE_RESTORE:
            document |= document["discarded"]
    return document


def _since_the_snapshot(past: RunState) -> dict[str, Any]:
    seen = [result for result in past.results if result.check == WhatIsLost.id()]
    newest = [result for result in seen if result.epoch == seen[-1].epoch]
    data = [result.data for result in newest]
    checked = next(filter(None, data), {})
    what = _what(past)
    # If the old data is gone, an etcd that the checks could still ask knows more, unless it had started empty.
    beside = [_beside(_mapping(one)) for one in _list(past.loss.get("beside"))]
    asked_empty = any(checked.get("compared_with") in one["hosts"] for one in beside)
    knows_more = "created" in checked and not asked_empty
    final = "created" in past.loss or (bool(past.loss) and not past.loss.get("failed") and not knows_more)
    figures = past.loss if final else checked
    counts = {name: count if isinstance(count := figures.get(name), int) else None for name in VERBS}
    named = _mapping(figures.get("named")) if final else {one.get("about"): one for one in data}
    why = _lacking(figures, past, counted=counts["created"] is not None, early=not final)
    copies = [_copy(_mapping(copy)) for one in data for copy in _list(one.get("newer_copies"))]
    if final and counts["created"] is not None:  # the checks have said it themselves
        why = "; ".join(filter(None, (why, newer_copies.writes_in(copies))))
    optional = {
        "newer_copies": copies if what in (SINCE_SNAPSHOT, OPEN) else [],
        "salvaged": bool(checked.get("salvaged")),
        "doubt": str(figures.get("doubt", "")),
        "dated": bool(checked.get("dated")),
        "estimate": not (past.loss or past.state in ENDED) and bool(counts["created"] or counts["changed"]),
    }
    start, end = _served(past) if what == SINCE_RESTORE else ("", "")
    notes = [result.saw for result in newest if not final or {"note", "newer_copies"} & {*result.data}]
    dropped = list(dict.fromkeys(one.target for one in past.repairs if one.changes_members))
    return {
        "what": what,
        "at": past.loss["at"] if final else newest[0].at if newest else "",
        "taken": str(checked.get("taken", "")),
        **counts,
        "final": final,
        "at_least": bool(why) and counts["created"] is not None,
        "why": why,
        "beside": beside,
        "access": _merged([_mapping(named.get(about)) for about in ("access-back", "access-changed")]),
        "list": str(past.loss.get("list", "")),
        **({"revision": past.header[RECOVERED].get("revision")} if RECOVERED in past.header else {}),
        **({"dropped": dropped, "warned_of": sorted(with_other_data(past) & {*dropped})} if what == REPAIR else {}),
        **{key: value for key, value in optional.items() if value},
        "from": start,
        "to": end,
        "saw": list(dict.fromkeys(map(str, [*_list(figures.get("details")), *notes]))),
    }


def _lacking(figures: Mapping[str, Any], past: RunState, *, counted: bool, early: bool) -> str:
    """Say what the counts lack, or else why there are none. ``early``: they are from before the outage."""
    why = str(figures.get("why") or ("changes that runbook could not see" if figures.get("at_least") else ""))
    if not counted:
        return str(past.loss.get("why") or why)
    later = "the writes between the first checks and the outage" if early else ""
    again = "the writes while the old data was back" if _has_uncounted_return(past) else ""
    return "; ".join(filter(None, (why, later, again)))


def _has_uncounted_return(past: RunState) -> bool:
    """The result shows the count of only the newest rollback."""
    is_counted = "created" in past.replaced and len(past.earlier) == 2
    return bool(past.back.number) and past.back.to != OLD and not is_counted


def _mapping(value: object) -> Mapping[str, Any]:
    """An adopted journal is from a host, so its data may have any form."""
    return value if isinstance(value, dict) else {}


def _list(value: object) -> Sequence[object]:
    return value if isinstance(value, list) else ()


def _number(value: object) -> int:
    return value if isinstance(value, int) else 0


def _merged(lists: Sequence[Mapping[str, Any]]) -> dict[str, Any]:
    names = [str(name) for one in lists for name in _list(one.get("names"))]
    return {"count": sum(_number(one.get("count")) for one in lists), "names": names}


def _beside(one: Mapping[str, Any]) -> dict[str, Any]:
    found = {"hosts": list(map(str, _list(one.get("hosts")))), "writes": _number(one.get("writes")), **_merged([one])}
    return found | ({"set_up": True} if one.get("set_up") else {})


def _copy(one: Mapping[str, Any]) -> dict[str, Any]:
    texts = {key: str(one.get(key, "")) for key in ("source", "last_write")}
    return {**texts, "revision": _number(one.get("revision"))}


def _what(past: RunState) -> str:
    if past.repairs:
        return REPAIR
    if past.fresh_hosts:  # there is no old data, whatever becomes of the run
        return SINCE_SNAPSHOT
    if past.state == "rolled-back" and not past.back.number:
        return SINCE_RESTORE if past.discarded_on else NOTHING
    swapped = past.steps.get(past.step_that(Effect.REPLACES_DATA)) in FINISHED
    if past.outdated or not (swapped and past.served):
        return OPEN
    return SINCE_RESTORE if past.back.to == OLD else SINCE_SNAPSHOT


def _served(past: RunState) -> tuple[str, str]:
    """Return when the discarded data served: from the end of the last outage but one to the start of the last."""
    if len(past.outages) < 2 or not past.outages[-2][1]:
        return "", ""
    return past.outages[-2][1].isoformat(), past.outages[-1][0].isoformat()
