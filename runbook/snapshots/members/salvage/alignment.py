"""Lay the log beside the database.

The log has requests, but neither their revisions nor whether they succeeded. A value that both have exactly once shows
both for its request. Such anchors cut the log into stretches, each of which has made a known number of revisions.
"""

import bisect
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from runbook.snapshots.etcd_files.wal.requests import in_range
from runbook.snapshots.members.salvage.bolt_pages import StoredEntry
from runbook.snapshots.members.salvage.database import DatabaseRemains
from runbook.snapshots.members.salvage.log import Gap, LoggedRequest, LogRemains
from runbook.snapshots.members.salvage.spans import ENDLESS, Span, Spans
from runbook.snapshots.members.salvage.values import Value

Steps = list[LoggedRequest | Gap]


@dataclass
class Stretch:
    """The ``steps`` have made the revisions above ``start``, up to ``end``. The database has ``entries`` of them."""

    steps: Steps
    start: int
    end: int
    entries: list[StoredEntry]
    is_anchor: bool = False

    @property
    def has_gap(self) -> bool:
        """Whether some of its requests are unknown."""
        return any(isinstance(step, Gap) for step in self.steps)


def max_revisions(steps: Steps) -> int:
    """Return how many revisions these steps can have made."""
    return sum(step.size if isinstance(step, Gap) else 1 for step in steps)


def align(remains: DatabaseRemains, log: LogRemains) -> list[Stretch]:
    """Return all stretches. An entry that the log contradicts becomes a hole of ``remains``."""
    steps = list(log.steps)
    if log.lost_end or remains.applied > log.last:
        steps.append(Gap(ENDLESS, keys=log.lost_end.keys if log.lost_end else ()))
    revisions = [entry.revision for entry in remains.entries]

    def make_stretch(its_steps: Steps, start: int, end: int, *, is_anchor: bool = False) -> Stretch:
        entries = remains.entries[bisect.bisect_right(revisions, start) : bisect.bisect_right(revisions, end)]
        return Stretch(its_steps, start, end, entries, is_anchor)

    stretches, done, start = [], 0, 1
    for step_number, revision in _longest_ascending(sorted(set(_find_anchors(remains.entries, steps)))):
        stretches.append(make_stretch(steps[done:step_number], start, revision - 1))
        stretches.append(make_stretch([steps[step_number]], revision - 1, revision, is_anchor=True))
        done, start = step_number + 1, revision
    if not stretches and remains.has_its_end:
        done, start = sum(step.index <= remains.applied for step in steps), remains.revision
        stretches.append(make_stretch(steps[:done], 1, start))
    stretches.append(make_stretch(steps[done:], start, ENDLESS))
    if log.first != 1 or log.restored:
        stretches[0].steps.insert(0, Gap(0))
    _add_missing_gaps(stretches, remains.revision)
    refuted = [Span(revision, revision) for part in stretches for revision in _refute(part)]
    remains.holes = Spans([*remains.holes, *refuted])
    remains.is_whole &= not refuted
    return stretches


def _add_missing_gaps(stretches: Sequence[Stretch], last_revision: int) -> None:
    """Give a gap to each stretch that has more revisions than its steps can have made."""
    for stretch in stretches:
        is_last = stretch is stretches[-1]
        end = last_revision if is_last else stretch.end
        if max_revisions(stretch.steps) < end - stretch.start:
            gap = Gap(stretch.steps[0].index if stretch.steps else 0)
            stretch.steps.insert(len(stretch.steps) if is_last else 0, gap)


def _find_anchors(entries: Sequence[StoredEntry], steps: Steps) -> Iterator[tuple[int, int]]:
    """Yield the number of a step, and its revision."""
    stored = Counter[tuple[bytes, Value | None]]((entry.key, entry.value) for entry in entries if entry.value)
    puts: dict[tuple[bytes, Value | None], list[tuple[int, LoggedRequest]]] = {}
    for step_number, step in enumerate(steps):
        if isinstance(step, LoggedRequest):
            for write in step.writes:
                if (write.key, write.value) in stored:
                    puts.setdefault((write.key, write.value), []).append((step_number, step))
    for entry in entries:
        same = puts.get((entry.key, entry.value), [])
        entry.logged = bool(same)
        if len(same) == 1 == stored[entry.key, entry.value]:
            step_number, request = same[0]
            if all((condition.revision or 0) < entry.revision for condition in request.conditions):
                yield step_number, entry.revision


def _longest_ascending(pairs: Sequence[tuple[int, int]]) -> list[tuple[int, int]]:
    """Return the longest series in which both numbers rise. A client may write an old value again."""
    pairs = list(dict(pairs).items())
    ends: list[int] = []
    before = []
    for number, (_, revision) in enumerate(pairs):
        length = bisect.bisect_left(ends, revision, key=lambda end: pairs[end][1])
        before.append(ends[length - 1] if length else -1)
        ends[length : length + 1] = [number]
    series, number = [], ends[-1] if ends else -1
    while number >= 0:
        series.append(pairs[number])
        number = before[number]
    return series[::-1]


def _refute(stretch: Stretch) -> Iterator[int]:
    """Drop or mark the entries that no request has written, and yield the revisions of those in the tree."""
    if all(entry.logged for entry in stretch.entries):
        return
    requests = [step for step in stretch.steps if isinstance(step, LoggedRequest)]
    writes = [write for request in requests for write in request.writes]
    deleted, ranges = {write.key for write in writes if not write.value}, [write for write in writes if write.end]
    values, revokes = {write.value for write in writes}, any(request.revokes for request in requests)
    sizes = {(write.key, write.value.size) for write in writes if write.value}
    kept, has_gap = [], stretch.has_gap
    for entry in stretch.entries:
        if not entry.value:
            entry.logged = (
                revokes or entry.key in deleted or any(in_range(entry.key, write.key, write.end) for write in ranges)
            )
        if has_gap:
            is_near = entry.revision > stretch.end - len(requests)
            entry.suspect = bool(
                is_near and entry.value and not entry.logged and (entry.key, entry.value.size) in sizes
            )
        else:
            entry.suspect = not entry.logged
        if entry.suspect and entry.in_tree:
            yield entry.revision
        # If the log has the value, it is the key that is damaged.
        if has_gap or not entry.suspect or (entry.in_tree and entry.value and entry.value not in values):
            kept.append(entry)
    stretch.entries = kept
