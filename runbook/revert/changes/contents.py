"""Judge a change by the fields that it has written. Without both versions of an object in the log, the answer is no."""

from collections.abc import Iterable, Iterator, Mapping

from runbook.revert.changes.change import CREATED, DEFINITIONS, Change
from runbook.revert.changes.values import Place, ReadValue, list_values, read_object, select_content
from runbook.snapshots.etcd_files.format.object_names import kind_of
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.decoding import Json
from runbook.snapshots.members.recovery.history import DELETION_VERBS, LogEvent

_REPLICAS = ("spec", "replicas")


def is_undone(change: Change, reverted: Mapping[bytes, LogEvent], read_value: ReadValue) -> bool:
    """Return True if runbook's later writes have left each field that a change has written at its earlier value.

    ``reverted`` has runbook's last write of each key.

    A deletion has no author, so the log never shows that a revert has deleted an object which the change has created.
    """
    end = change.writes[-1].entry
    latest = {one.key: revert for one in change.writes if (revert := reverted.get(one.key)) and revert.entry > end}
    first = {write.key: write for write in reversed(change.writes)}
    last = {write.key: write for write in change.writes}
    keys = [key for key, effect in change.list_effects().items() if effect != CREATED]
    return bool(keys) and all(
        key in latest and _has_put_back(first[key], last[key], latest[key], read_value) for key in keys
    )


def _has_put_back(first: LogEvent, last: LogEvent, revert: LogEvent, read_value: ReadValue) -> bool:
    if last.verb in DELETION_VERBS:
        return revert.verb not in DELETION_VERBS
    entries = (first.previous_entry, last.entry, revert.entry)
    versions = [_list_fields(body) for entry in entries if (body := read_object(read_value, entry, first.key))]
    if len(versions) < len(entries):
        return False
    before, after, now = versions
    return all(now.get(place) == before.get(place) for place in _list_changed(before, after))


def is_scaling(write: LogEvent, read_value: ReadValue) -> bool:
    """Return True if a write has changed only the replicas, as an autoscaler does: not to zero."""
    before, after = (read_object(read_value, entry, write.key) for entry in (write.previous_entry, write.entry))
    if not (before and after and field_at(after, _REPLICAS)):
        return False
    return _list_changed(_list_fields(before), _list_fields(after)) == [_REPLICAS]


def _list_changed(before: Mapping[Place, object], after: Mapping[Place, object]) -> list[Place]:
    return [place for place in {**before, **after} if before.get(place) != after.get(place)]


def _list_fields(body: Json) -> dict[Place, object]:
    marks = {name: body["metadata"].get(name) or {} for name in ("labels", "annotations")}
    return dict(list_values({**select_content(body), "metadata": marks}))


def list_damaged_changes(change: Change, others: Iterable[Change], read_value: ReadValue) -> Iterator[Change]:
    """Yield the later changes in which a custom resource has lost a field that this change's definition lacks.

    The API server drops such a field whenever it stores the resource again, whoever has asked for the write.
    """
    definitions = {
        write.key.removeprefix(DEFINITIONS).decode(errors="replace"): (write.entry, body)
        for write in change.writes
        if write.key.startswith(DEFINITIONS) and (body := read_object(read_value, write.entry, write.key))
    }
    for other in others if definitions else ():
        for write in other.writes:
            entry, definition = definitions.get(kind_of(write.key), (0, None))
            if definition and write.entry > entry and _was_pruned(write, definition, read_value):
                yield other
                break


def _was_pruned(write: LogEvent, definition: Json, read_value: ReadValue) -> bool:
    before, after = (read_object(read_value, entry, write.key) for entry in (write.previous_entry, write.entry))
    if not (before and after):
        return False
    lost = dict(list_values(select_content(before))).keys() - dict(list_values(after)).keys()
    versions = field_at(definition, ("spec", "versions")) or ()
    schemas = [field_at(version, ("schema", "openAPIV3Schema")) for version in versions]
    return any(not _allows(schema, place) for schema in schemas for place in lost)


def _allows(schema: object, place: Place) -> bool:
    """Return True if the API server keeps a field. Source: apiextensions-apiserver, pkg/apiserver/schema/pruning."""
    if not place or not isinstance(schema, dict):
        return True
    step = place[0]
    if isinstance(step, int):
        return _allows(schema.get("items"), place[1:])
    child = field_at(schema, ("properties", step))
    if child is None:
        child = schema.get("additionalProperties")
    if child is None:
        return bool(schema.get("x-kubernetes-preserve-unknown-fields") or schema.get("x-kubernetes-embedded-resource"))
    return _allows(child, place[1:])
