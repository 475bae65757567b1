"""The usual screen of `runbook history`: one line for each change."""

import time
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from runbook.base.layout import Screen
from runbook.base.text import columns, list_first_few, listed, plural, printable
from runbook.revert.changes.change import CREATED, DELETED, RECREATED, UPDATED, WRITTEN, Change
from runbook.revert.changes.grouping import group_changes
from runbook.revert.changes.releases import parse_record
from runbook.revert.changes.values import ReadKeys, open_values
from runbook.revert.view.history_search import ChangeSearch
from runbook.snapshots.etcd_files.format.object_names import is_in_namespace, kind_of, name_of, namespace_of, parts_of
from runbook.snapshots.etcd_files.wal.writes import printable_key
from runbook.snapshots.members.recovery.change_log import ChangeLog, Restore
from runbook.snapshots.members.recovery.history import LogEvent
from runbook.snapshots.members.recovery.moment import rfc3339

_HEADING = ("TIME", "CHANGE", "BY", "WHERE", "WHAT")
_MAX_NAMES = 4
_MAX_CELL_LENGTH, _MIN_CELL_LENGTH = 40, 12
_MIN_EFFECTS_LENGTH = 28
_SHORTER_MANAGERS = {"kubectl-client-side-apply": "kubectl-apply"}
_SECONDS_PER_DAY = 86400


@dataclass
class ChangeList:
    """The wanted changes and the restores between them, in order, and the wanted writes that are in no change."""

    rows: list[Change | Restore] = field(default_factory=list)
    operator_writes: list[LogEvent] = field(default_factory=list)
    consequence_count: int = 0

    @property
    def changes(self) -> list[Change]:
        """The rows without the restores."""
        return [row for row in self.rows if isinstance(row, Change)]


def list_changes(logs: Sequence[ChangeLog], search: ChangeSearch, read_keys: ReadKeys) -> ChangeList:
    """Return each change that has a wanted write.

    A change is whole, because `revert --change` undoes all of it.
    """
    wanted = search.wanted
    found = ChangeList()
    shown_count = 0
    for log in logs:
        if log.restore and log.restore.at >= wanted.since:
            found.rows.append(log.restore)
        events = search.watch(log.events())
        grouping = group_changes(events, open_values(log, read_keys), wanted.since, log.reverted_writes)
        found.operator_writes += filter(wanted, grouping.operator_writes)
        for change in grouping.changes:
            if count := sum(map(wanted, change.writes)):
                found.rows.append(change)
                shown_count += count
    found.consequence_count = search.match_count - shown_count - len(found.operator_writes)
    return found


def needs_whole_log(found: ChangeList, search: ChangeSearch) -> bool:
    """Return True if the writes before a log's window have a bearing on the screen.

    A change that began before the window has revisions that are not exact. An empty list counts the earlier writes.
    """
    return not search.match_count or not all(change.is_exact for change in found.changes)


def format_changes(found: ChangeList, search: ChangeSearch) -> Iterator[str]:
    """Yield the table, and a line for each kind of write that it leaves out."""
    screen = Screen.current()
    lines = iter(_format_table(found.changes, search.wanted.namespace.encode(), screen.columns))
    yield next(lines)
    for row in found.rows:
        yield from format_restore(row) if isinstance(row, Restore) else [next(lines)]
    if not found.changes:
        yield from search.describe_no_match()
    if found.operator_writes:
        yield from screen.wrap(_describe_operator_writes(found.operator_writes))
    if count := found.consequence_count:
        what = plural(count, "status update or write", "status updates and writes")
        yield from screen.wrap(f"Not shown (--all): {what} by Kubernetes' controllers.")


def format_restore(restore: Restore) -> list[str]:
    """Return the lines that mark a restore in a table."""
    return Screen.current().wrap(f"--- {restore}", rest="    ")


def format_revision(revision: int, *, is_exact: bool) -> str:
    """Return a revision, with ``~`` for an estimate."""
    estimate_mark = "" if is_exact else "~"
    return f"{estimate_mark}{revision}" if revision else "?"


def describe_author(change: Change) -> str:
    """Return who has made a change, with its release or application."""
    manager = _SHORTER_MANAGERS.get(change.manager, change.manager) or "unknown"
    return _cut(printable(f"{manager} ({change.subject})" if change.subject else manager), _MAX_CELL_LENGTH)


def describe_change(change: Change) -> str:
    """Return what a change has done, with the whole names of its first objects."""
    effects = change.list_effects()
    return f"{_count_effects(effects)}: {list_first_few([printable_key(name_of(key)) for key in effects])}"


def _format_table(changes: Sequence[Change], namespace: bytes, width: int) -> list[str]:
    today = time.time() // _SECONDS_PER_DAY
    is_all_today = all(change.began_at // _SECONDS_PER_DAY == today for change in changes)
    effects = [_list_shown_effects(change, namespace) for change in changes]

    def format_beginnings(cell_length: int) -> list[str]:
        rows = [
            (
                _format_time(change.began_at, with_date=not is_all_today),
                format_revision(change.number, is_exact=change.is_exact),
                _cut(describe_author(change), cell_length),
                _describe_place(shown, cell_length),
                "",
            )
            for change, shown in zip(changes, effects, strict=True)
        ]
        return columns([_HEADING, *rows])

    for cell_length in range(_MAX_CELL_LENGTH, _MIN_CELL_LENGTH - 1, -2):
        heading, *beginnings = format_beginnings(cell_length)
        indent = heading.index(_HEADING[-1])
        if not width or width - indent >= _MIN_EFFECTS_LENGTH:
            break
    room = max(width - indent, len(_HEADING[-1])) if width else None
    return [
        heading,
        *(
            beginning.ljust(indent) + _cut(_describe_effects(change, shown, room), room)
            for beginning, change, shown in zip(beginnings, changes, effects, strict=True)
        ),
    ]


def _cut(text: str, length: int | None) -> str:
    """Cut a text inside a word, because a name is one long word."""
    return text if length is None or len(text) <= length else f"{text[: length - 1]}…"


def _format_time(seconds: int, *, with_date: bool) -> str:
    return (rfc3339(seconds) or "?") if with_date else time.strftime("%H:%M:%S", time.gmtime(seconds))


def _list_shown_effects(change: Change, namespace: bytes) -> dict[bytes, str]:
    """Return the effects in the wanted namespace. Helm's records count only if it has written nothing else."""
    effects = {
        key: effect for key, effect in change.list_effects().items() if not namespace or is_in_namespace(namespace, key)
    }
    return {key: effect for key, effect in effects.items() if not parse_record(key)} or effects


def _describe_place(keys: Iterable[bytes], length: int) -> str:
    namespaces = Counter(filter(None, map(namespace_of, keys)))
    if not namespaces:
        return "-"
    ((first, _),) = namespaces.most_common(1)
    others = f" +{len(namespaces) - 1}" if len(namespaces) > 1 else ""
    return _cut(printable_key(first), length - len(others)) + others


def _describe_effects(change: Change, effects: Mapping[bytes, str], room: int | None) -> str:
    """Count the objects by what has become of them, and name as many as there is room for."""
    first = change.writes[0]
    if first.end:
        return _describe_range(first.key, first.end)
    summary = _count_effects(effects)
    keys = sorted(effects, key=lambda key: (effects[key] != DELETED, effects[key] == CREATED))
    names = [_name_briefly(key, with_group=room is None) for key in keys[:_MAX_NAMES]]
    for count in range(len(names), 1, -1):
        text = f"{summary}: {listed([*names[:count], '…'] if count < len(keys) else names)}"
        if room is None or len(text) <= room:
            return text
    return f"{summary}: {listed([*names[:1], '…'] if len(keys) > 1 else names)}"


def _count_effects(effects: Mapping[bytes, str]) -> str:
    counts = Counter(effects.values())
    order = (UPDATED, WRITTEN, CREATED, RECREATED, DELETED)
    return listed(f"{counts[effect]} {effect}" for effect in order if counts[effect])


def _describe_range(start: bytes, end: bytes) -> str:
    is_prefix = bool(start) and start[:-1] == end[:-1] and start[-1] + 1 == end[-1]
    if is_prefix:
        return f"all keys below {printable_key(start)} deleted"
    if start == end == b"\0":
        return "all keys deleted"
    return f"all keys deleted from {printable_key(start)} up to {printable_key(end)}"


def _name_briefly(key: bytes, *, with_group: bool) -> str:
    kind, _, name = parts_of(key)
    kind = kind if with_group else kind.partition(".")[0]
    return printable_key(f"{kind}/{name}".encode() if kind else key)


def _describe_operator_writes(writes: Sequence[LogEvent]) -> str:
    kinds = [printable(kind) for kind, _ in Counter(kind_of(write.key) for write in writes).most_common()]
    what = plural(len(writes), "write")
    return f"{what} by operators: {list_first_few(kinds, 2)}"
