"""Fold the bursts of `runbook history`, and describe each with the command that reverts it."""

from __future__ import annotations

import shlex
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass

from runbook.base.errors import NextStep
from runbook.base.layout import Screen
from runbook.base.text import clipped, list_first_few, listed, plural
from runbook.etcd_files.format.object_names import namespace_of
from runbook.etcd_files.wal.writes import printable_key
from runbook.members.recovery.bursts import Burst
from runbook.members.recovery.history import DELETION_VERBS, LogEvent
from runbook.members.recovery.moment import NAMESPACES

MIN_OBJECTS = 10
"""A burst with fewer objects is listed change by change."""
_MAX_NAMESPACES = 5
_MAX_MANAGER_LENGTH = 60


@dataclass(frozen=True)
class FoldedBurst:
    """A burst that gets one line. ``is_current`` is False if it is from before a restore."""

    burst: Burst
    is_current: bool

    def describe(self) -> str:
        """Say what the burst has changed, where, and who has done that."""
        changes = [change for change in self.burst.changes if not change.end]
        last_verbs = {change.key: change.verb for change in changes}
        verbs = listed(f"{verb} {count}" for verb, count in Counter(last_verbs.values()).most_common())
        parts = [f"{plural(len(last_verbs), 'object')} through revision {format_revision(changes[-1])} ({verbs})"]
        namespaces = Counter(filter(None, map(namespace_of, last_verbs)))
        if names := [printable_key(name) for name, _ in namespaces.most_common()]:
            parts.append(f"in {list_first_few(names, _MAX_NAMESPACES)}")
        if self.burst.manager:
            parts.append(f"by {clipped(printable_key(self.burst.manager), _MAX_MANAGER_LENGTH)}")
        return "; ".join(parts)

    def format_advice(self, revert_options: Sequence[str]) -> list[str]:
        """Return the command that reverts this burst. ``revert_options`` name the cluster, and any namespace."""
        burst = self.burst
        only_creates = all(change.verb == "create" for change in burst.changes)  # a revert deletes nothing
        if only_creates or not self.is_current:
            return []
        if not (burst.before and burst.through):
            advice = (
                "these revisions are estimates, so `runbook revert` may select other changes with them; "
                "check its list of objects before you confirm"
            )
            return Screen.current().comment(advice, "  ")
        words = ["runbook", "revert", *revert_options, "--to", str(burst.before), "--through", str(burst.through)]
        return Screen.current().commands([NextStep(shlex.join(words), "undoes this burst, without an outage")])


def format_revision(event: LogEvent) -> str:
    """Return an event's revision, with ``~`` for an estimate."""
    estimate_mark = "" if event.exact else "~"
    return f"{estimate_mark}{event.revision}" if event.revision else "?"


def fold_bursts(
    rows: Iterable[Burst | LogEvent], is_wanted: Callable[[LogEvent], bool], *, is_current: bool
) -> Iterator[FoldedBurst | LogEvent]:
    """Yield the wanted events, with one row in place of each large burst.

    A burst is described whole, even if only a part of it is wanted, because its command reverts all of it. The deletion
    of a namespace or of a range of keys keeps its own rows.
    """
    terminating: set[bytes] = set()
    for row in rows:
        if isinstance(row, LogEvent):
            yield from filter(is_wanted, [row])
            continue
        own_rows = {event for event in row.events if _keeps_own_row(event, terminating)}
        wanted = list(filter(is_wanted, row.events))
        foldable = set(row.changes).intersection(wanted) - own_rows
        if len({change.key for change in foldable}) >= MIN_OBJECTS:
            yield FoldedBurst(row, is_current)
            wanted = [event for event in wanted if event in own_rows]
        yield from wanted


def _keeps_own_row(event: LogEvent, terminating: set[bytes]) -> bool:
    """Return True for the deletion of a range or of a namespace, and keep the ``terminating`` namespaces up to date."""
    if event.verb not in DELETION_VERBS:
        return False
    if not event.key.startswith(NAMESPACES):
        return bool(event.end) or namespace_of(event.key) in terminating
    if event.verb == "terminate":
        terminating.add(event.key.removeprefix(NAMESPACES))
    else:
        terminating.discard(event.key.removeprefix(NAMESPACES))
    return True
