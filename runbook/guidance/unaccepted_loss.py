"""Name the kept data that has writes which nobody has agreed to lose, before `finish` removes it."""

from __future__ import annotations

import os
from shlex import quote

from runbook.base.text import list_first_few, listed, plural, printable
from runbook.guidance import stakes
from runbook.model.counted_loss import LossCount
from runbook.model.events import Event
from runbook.model.loss_amount import Counted, describe_gap, objects_found
from runbook.model.stakes import Loss, Stakes
from runbook.runs.run_history import RunHistory

MAX_NAMES = 5


def listing_command(count: LossCount) -> str | None:
    """Return the command that names every object; None if this machine has no list, as after `adopt`."""
    return f"cat {quote(count.listing_path)}" if os.path.isfile(count.listing_path) else None


def list_warnings(history: RunHistory) -> list[str]:
    """Return sentences about the data that the cluster does not have now."""
    if history.repairs or not history.is_data_exposed:
        return []
    sentences = [*_describe_loss_beyond_consent(history), *_describe_uncounted_members(history)]
    while (
        history.generation.base_number
    ):  # data that went back and forth still has what it had when it was first set aside
        history = history.before_generation.before_generation
        sentences += _describe_loss_beyond_consent(history)
    return list(map(printable, sentences))


def _describe_loss_beyond_consent(history: RunHistory) -> list[str]:
    count = history.set_aside_writes
    if count is None:
        return []
    data_label = f"The {history.generation.outgoing_data} data"
    if count.failed:
        hosts = listed(name for name in history.members if name not in history.non_participants)
        return [
            f"{data_label} on {hosts} may be the only copy of writes that runbook could not count: "
            f"{describe_gap(count.amount)}."
        ]
    accepted = stakes.accepted_before_revival(history) or Stakes()
    sentences = []
    only_copy = f"{data_label}, as counted on {count.member}, may be the only copy of"
    # An object that is back is not in the kept data, so nothing of it is removed.
    found = objects_found(count.amount)
    loss_in_kept_data = Loss(found.created, found.changed) if found else Loss()
    if count.unaccepted and count.unaccepted.count:
        objects = plural(count.unaccepted.count, "object")
        names = list_first_few(count.unaccepted.names, MAX_NAMES, total=count.unaccepted.count)
        sentences.append(f"{only_copy} {objects} from after revision {accepted.revision}, which you accepted: {names}.")
    elif (revivals := stakes.revivals_of_outgoing_data(history)) and loss_in_kept_data.has_objects:
        # They may have restored other data by hand, so neither its revisions nor its counts can be compared.
        cause = "Somebody else had started the cluster during the outage"
        if not any(revival.api_ready for revival in revivals):
            cause += ", or a member that was behind had caught up"
        sentences.append(f"{only_copy} {loss_in_kept_data}. {cause}.")
    elif count.unaccepted is None and loss_in_kept_data.exceeds(accepted.loss):
        sentences.append(f"{only_copy} {loss_in_kept_data}. That is more than was counted when you agreed.")
    # No prompt has counted the writes to these.
    sentences += [f"{data_label} may be the only copy of {cluster}." for cluster in count.other_clusters]
    if sentences and (command := listing_command(count)):
        sentences.append(f"For their names, type: {command}")
    return sentences


def _describe_uncounted_members(history: RunHistory) -> list[str]:
    """Return a sentence about the members whose writes were not counted; nothing if there are none.

    A member's data is uncounted if the member has returned after the count, or if the count is incomplete and was made
    on another member.
    """
    count = history.set_aside_writes or LossCount()
    uncounted = []
    for line in history.lines:
        if line["event"] != Event.PRESENT or line["host"] not in history.members:
            continue
        if line["seq"] > count.seq or (not isinstance(count.amount, Counted) and count.member != line["host"]):
            uncounted.append(line["host"])
    if not uncounted:
        return []
    hosts = listed(dict.fromkeys(uncounted))
    return [f"The run went on without {hosts}. The data that is kept there may be the only copy of uncounted writes."]
