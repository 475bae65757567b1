"""One change in full: for `history --change`, and for the question about a related change."""

from collections.abc import Iterator
from itertools import islice

from runbook.base.layout import Screen
from runbook.base.text import plural
from runbook.revert.changes.change import Change
from runbook.revert.changes.related import RelatedChange
from runbook.revert.view.history_changes import describe_author
from runbook.snapshots.etcd_files.format.object_names import name_of
from runbook.snapshots.etcd_files.objects.decoding import Json
from runbook.snapshots.etcd_files.wal.writes import printable_key
from runbook.snapshots.members.recovery.moment import rfc3339

_OBJECTS_OF_RELATED_CHANGE = 10


def format_change(change: Change, max_objects: int | None = None) -> Iterator[str]:
    """Yield a line with the change's number, writer and time, and then a line for each of its objects."""
    yield f"Change {change.number}, by {describe_author(change)}, at {rfc3339(change.began_at) or 'an unknown time'}:"
    effects = change.list_effects()
    for key, effect in islice(effects.items(), max_objects):
        yield f"  {effect} {printable_key(name_of(key))}"
    if max_objects and len(effects) > max_objects:
        yield f"  and {plural(len(effects) - max_objects, 'more object')}"


def format_related(related: RelatedChange) -> Iterator[str]:
    """Yield a related change with its first objects, and the reason why it is related."""
    yield from format_change(related.change, _OBJECTS_OF_RELATED_CHANGE)
    yield from Screen.current().wrap(f"It may be a part of the same mistake, because {related.reason}.")


def document_change(change: Change) -> Json:
    """Return a change for the JSON output."""
    objects = [{"object": printable_key(name_of(key)), "effect": done} for key, done in change.list_effects().items()]
    time = rfc3339(change.began_at) or None
    return {"number": change.number, "by": describe_author(change), "time": time, "objects": objects}
