"""The words for what a run has lost, which the result, `status`, the status page and the report share.

They say "nothing" or "no object" only for a complete count, or if no data was replaced.
"""

from runbook.base.text import format_timestamp, listed, plural
from runbook.operate.view.report.data_loss import NOTHING, OPEN, REPAIR, SINCE_RESTORE, RunLoss, describe_writes_in
from runbook.plan.stakes import Loss
from runbook.snapshots.comparison.amount import Counted, PartlyCounted, Uncounted, describe_gap, objects_found
from runbook.snapshots.comparison.count import SALVAGED


def loss_headline(lost: RunLoss) -> str:
    """Return the loss since the snapshot in a few words, above the sentence of :func:`describe_loss`."""
    if lost.other_data_dirs:
        return "Unknown"
    if lost.what == REPAIR and lost.warned_of:
        return f"At most the writes that only {listed(lost.dropped)} had"
    if lost.what == REPAIR:
        return "Nothing of the cluster's data" if lost.dropped else "Nothing"
    if lost.why_open:
        return "Not known yet"
    if lost.salvaged:
        return "Only partly known"
    counts = objects_found(lost.count.amount)
    if counts is None:
        return f"All changes since {format_timestamp(lost.taken) if lost.taken else 'the snapshot'}"
    is_complete = isinstance(lost.count.amount, Counted)
    if objects := counts.created + counts.changed:
        counted = plural(objects, "new or changed object")
        if lost.estimate:  # the final count may also be lower
            return f"Estimate: {counted}"
        return counted if is_complete else f"At least {counted}"
    if lost.newer_copies:
        return "The writes that a newer copy has"
    if any(cluster.was_set_up for cluster in lost.count.other_clusters):
        return "The data of another cluster"
    if writes := sum(cluster.writes for cluster in lost.count.other_clusters):
        return f"{plural(writes, 'write')} to an empty cluster"
    return "Nothing" if is_complete else "Unknown"


def describe_loss(lost: RunLoss) -> str:
    """Return the lost changes in one sentence."""
    if lost.other_data_dirs:
        return f"any write that is missing from {listed(lost.other_data_dirs)}; runbook has not counted such writes"
    if lost.what == REPAIR and lost.warned_of:
        return f"the data on {listed(lost.warned_of)} may have writes that the cluster lacks"
    if lost.what == REPAIR and lost.dropped:
        return (
            f"the cluster keeps all that it has stored; only the copy of the data on {listed(lost.dropped)} is "
            "discarded"
        )
    if lost.what == REPAIR:
        return "no object: this run replaces no member's data"
    if lost.what == NOTHING:
        return "nothing: the cluster has the same data as before this run"
    if lost.why_open:
        return f"not known yet: {lost.why_open}"
    if lost.what == OPEN:
        return f"if the restore completes: {_describe_loss_since_snapshot(lost)}"
    if lost.what == SINCE_RESTORE:
        return f"everything written since the restore{describe_discarded_objects(lost)}"
    if lost.discarded:
        also = (
            "also all changes between the rollback and the return to the restored "
            f"data{describe_discarded_objects(lost)}"
        )
        return f"{_describe_loss_since_snapshot(lost)}; {also}"
    return _describe_loss_since_snapshot(lost)


def describe_discarded_objects(lost: RunLoss) -> str:
    """Return a rollback's count, to follow words about all changes; "" if there is none."""
    amount = lost.discarded.amount if lost.discarded else Uncounted()
    if isinstance(amount, Uncounted):
        return ""
    if lost.discarded and lost.discarded.is_compared_with_served:
        return _describe_effects_of_rollback(amount)
    if isinstance(amount, Counted):
        if amount.objects.has_objects:
            return f", including {amount.objects}"
        return " (runbook found no change, apart from Leases, events and existing Nodes)"
    including = f", including {amount.found}" if amount.found.has_objects else ""
    return f"{including}; not counted: {amount.not_counted}"


def _describe_effects_of_rollback(amount: Counted | PartlyCounted) -> str:
    """Return what the rollback did to the objects. That includes what it has undone of the restore itself."""
    is_complete = isinstance(amount, Counted)
    objects = amount.objects if isinstance(amount, Counted) else amount.found
    effects = {"gone": objects.created, "reverted": objects.changed, "back": objects.deleted}
    counts = [f"{plural(count, 'object is', 'objects are')} {effect}" for effect, count in effects.items() if count]
    parts = []
    if counts:
        parts.append(f"with the rollback, {listed(counts)}")
    elif is_complete:
        parts.append("the rollback has changed no object")
    if not is_complete:
        parts.append(f"not counted: {describe_gap(amount)}")
    return "".join(f"; {part}" for part in parts)


def _describe_loss_since_snapshot(lost: RunLoss) -> str:
    copies = describe_writes_in(lost.newer_copies)
    if lost.salvaged:
        return "; ".join(filter(None, (f"only partly known: {SALVAGED}", copies)))
    other_clusters = list(map(str, lost.count.other_clusters))
    gap = describe_gap(lost.count.amount)
    counts = objects_found(lost.count.amount)
    if counts is None:
        everything = f"all changes {_describe_since(lost)}; runbook could not count them"
        if gap:
            everything += f": {gap}"
        return "; ".join(filter(None, (everything, copies and f"they include {copies}", *other_clusters)))
    parts = [*_describe_lost_objects(lost, counts), *other_clusters] or [_describe_no_change(lost)]
    if counts.deleted:
        parts.append(f"{plural(counts.deleted, 'deleted object is', 'deleted objects are')} back")
    if lost.count.why_too_high:
        parts.append(lost.count.why_too_high)
    if gap:
        parts.append(f"not counted: {gap}")
    if lost.estimate:
        parts.append("runbook makes the final count after the outage")
    return "; ".join(parts)


def _describe_since(lost: RunLoss) -> str:
    if lost.revision is not None:
        about = f" (about {format_timestamp(lost.taken)})" if lost.taken else ""
        return f"after revision {lost.revision}{about}"
    if not lost.taken:
        return "since the snapshot"
    if lost.dated:
        return f"since the snapshot, whose file is dated {format_timestamp(lost.taken)}"
    return f"since {format_timestamp(lost.taken)}, when the snapshot was taken"


def _describe_lost_objects(lost: RunLoss, objects: Loss) -> list[str]:
    parts: list[str] = []
    for count, verb in ((objects.created, "created"), (objects.changed, "changed")):
        if count:
            amount = str(count) if parts else plural(count, "object")
            parts.append(f"{amount} {verb}")
    gone = " and ".join(parts)
    least = "" if isinstance(lost.count.amount, Counted) or lost.estimate else "at least "
    return [f"{least}{gone} {_describe_since(lost)}"] if gone else []


def _describe_no_change(lost: RunLoss) -> str:
    if lost.newer_copies:
        return "changes that only another copy has"  # of another history, they may be older than the source
    if isinstance(lost.count.amount, Counted):
        nothing = f"nothing: no object was created or changed {_describe_since(lost)}"
        if lost.count.amount.objects.changed_nodes:
            return f"{nothing}; changes to existing Nodes, such as heartbeats, are not counted"
        return nothing
    return f"unknown: objects may have been created or changed {_describe_since(lost)}"
