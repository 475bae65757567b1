"""Name the kept data that has writes which nobody has agreed to lose, before `finish` removes it."""

from __future__ import annotations

from shlex import quote

from runbook.base.text import listed, printable
from runbook.guidance import stakes
from runbook.model.events import Event
from runbook.model.stakes import Loss
from runbook.runs.run_state import RunState


def warnings(past: RunState) -> list[str]:
    """Return sentences about the data that the cluster does not have now."""
    if past.repairs or not past.shown:
        return []
    sentences = [*_beyond_consent(past), *_of_returned_members(past)]
    while past.back.base:  # data that went back and forth still has what it had when it was first set aside
        past = past.before.before
        sentences += _beyond_consent(past)
    return list(map(printable, sentences))


def _beyond_consent(past: RunState) -> list[str]:
    counted = Loss.in_figures(past.replaced)
    accepted = stakes.accepted(past)
    # An object that is back is not in the kept data, so nothing of it is removed.
    kept = Loss(counted.created, counted.changed) if counted else Loss()
    if not kept.exceeds(accepted.loss if accepted else None):
        return []
    data = f"The {past.back.outgoing} data, as counted on {past.replaced.get('member')},"
    sentences = [f"{data} may be the only copy of {kept}. That is more than was counted when you agreed."]
    if path := past.replaced.get("list"):
        sentences.append(f"For their names, type: cat {quote(str(path))}")
    return sentences


def _of_returned_members(past: RunState) -> list[str]:
    """A member's data is uncounted if it has returned after the count, or if that admits a gap."""
    count = past.replaced
    uncounted = []
    for line in past.lines:
        if line["event"] != Event.PRESENT or line["host"] not in past.members:
            continue
        if line["seq"] > count.get("seq", 0) or (count.get("why") and count.get("member") != line["host"]):
            uncounted.append(line["host"])
    if not uncounted:
        return []
    hosts = listed(dict.fromkeys(uncounted))
    return [f"The run went on without {hosts}. The data that is kept there may be the only copy of uncounted writes."]
