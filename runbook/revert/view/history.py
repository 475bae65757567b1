"""List the writes of `runbook history` one by one, as a table or as JSON, and say how far back they reach."""

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from runbook.base.text import as_json, size
from runbook.revert.changes.change import Change
from runbook.revert.changes.grouping import group_changes
from runbook.revert.changes.values import ReadKeys, open_values
from runbook.revert.view.history_changes import describe_author, format_restore, format_revision
from runbook.revert.view.history_search import ChangeSearch
from runbook.snapshots.etcd_files.format.object_names import name_of
from runbook.snapshots.etcd_files.wal.writes import printable_key
from runbook.snapshots.members.recovery.change_log import ChangeLog, Restore
from runbook.snapshots.members.recovery.history import LogEvent
from runbook.snapshots.members.recovery.moment import rfc3339
from runbook.snapshots.stores.fork_records import fork_document

_ROW = "{:20}  {:>11}  {:>11}  {:18}  {:12}  {:>9}  {}"


class ListedWrite(NamedTuple):
    """``change`` is None for a write that is in no change, such as a status update."""

    event: LogEvent
    change: Change | None


Row = ListedWrite | Restore


def list_writes(logs: Sequence[ChangeLog], search: ChangeSearch, read_keys: ReadKeys) -> Iterator[Row]:
    """Yield the wanted writes of these logs, and each restore in the wanted time."""
    since = search.wanted.since
    for log in logs:
        if log.restore and log.restore.at >= since:
            yield log.restore
        changes = group_changes(log.events(), open_values(log, read_keys), since, log.reverted_writes).changes
        by_entry = {write.entry: change for change in changes for write in change.writes}
        yield from (ListedWrite(event, by_entry.get(event.entry)) for event in filter(search, log.events()))


def format_writes(rows: Iterable[Row], search: ChangeSearch) -> Iterator[str]:
    """Yield a table with one line for each write."""
    yield _ROW.format("TIME", "REVISION", "CHANGE", "BY", "VERB", "SIZE", "OBJECT")
    cells: dict[Change | None, tuple[str, str]] = {None: ("-", "-")}
    for row in rows:
        if isinstance(row, Restore):
            yield from format_restore(row)
            continue
        event, change = row
        if change and change not in cells:
            cells[change] = (format_revision(change.number, is_exact=change.is_exact), describe_author(change))
        yield _format_write(event, *cells[change])
    if not search.match_count:
        yield from search.describe_no_match()


def describe_reach(logs: Sequence[ChangeLog], since: float) -> Iterator[str]:
    """Yield sentences on which logs were read, and on how far back they reach."""
    oldest = logs[0]
    yield f"From {', then '.join(log.name for log in logs)}."
    if not oldest.begins_at:
        yield "No Lease renewal shows how far back that reaches."
    elif oldest.restore and oldest.begins_at > since:
        yield (
            f"That reaches back only to the restore at {rfc3339(oldest.begins_at)}. Earlier changes can be listed "
            "only from a run's old data, until `runbook finish`, or from the shipped log in the plan's store."
        )
    elif 0 < since < oldest.begins_at:
        yield f"That reaches back only to {rfc3339(oldest.begins_at)}, and not as far as --since."
    else:
        yield f"That reaches back to {rfc3339(oldest.begins_at)}."


def describe_earlier_sources(logs: Sequence[ChangeLog]) -> Iterator[str]:
    """Yield the sources that restore a moment from before the members' log."""
    for part in (part for log in logs for part in log.parts):
        if part.source:
            yield f"To go back to a revision in {part.name}, use this source:\n  {part.source}&until=REVISION"


def _format_write(event: LogEvent, number: str, author: str) -> str:
    revision = format_revision(event.revision, is_exact=event.exact)
    name = (
        f"{printable_key(event.key)} up to {printable_key(event.end)}"
        if event.end
        else printable_key(name_of(event.key))
    )
    written = size(event.size) if event.size else ""
    return _ROW.format(rfc3339(event.time) or "?", revision, number, author, event.verb, written, name)


def format_json(
    member: str,
    rows: Iterable[Row],
    search: ChangeSearch,
    logs: Sequence[ChangeLog],
    problems: Sequence[str],
) -> Iterator[str]:
    """Yield the lines of one JSON document."""
    yield f'{{"exit_code": 0, "member": {as_json(member)}, "changes": ['
    for place, (event, change) in enumerate(row for row in rows if isinstance(row, ListedWrite)):
        write = {"time": rfc3339(event.time), "revision": event.revision, "exact": event.exact, "verb": event.verb}
        names = {
            "object": printable_key(name_of(event.key)),
            "key": printable_key(event.key),
            "range_end": printable_key(event.end),
        }
        entry = {**write, **names, "size": event.size, "change": (change.number or None) if change else None}
        yield f"{',' if place else ' '}{as_json(entry)}"
    rest = {
        "nearest": search.nearest_names(),
        "reaches_back_to": rfc3339(logs[0].begins_at) or None,
        "logs": [_describe_log(part) for log in logs for part in log.parts],
        "warnings": list(problems),
    }
    yield f"], {as_json(rest).removeprefix('{')}"


def _describe_log(log: ChangeLog) -> dict[str, object]:
    return {
        "name": log.name,
        "source": log.source or None,
        "begins_at": rfc3339(log.begins_at) or None,
        "first_revision": log.first_revision or None,
        "begins_with_restore": log.restore is not None,
        "fork": fork_document(log.restore.fork) if log.restore and log.restore.fork else None,
    }
