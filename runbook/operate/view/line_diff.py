"""A unified diff of two texts, in about linear time. ``difflib`` needs quadratic time if many lines repeat.

A text with few edits gets a shortest diff (E. Myers, "An O(ND) Difference Algorithm and Its Variations"). A text with
more edits is first cut at the lines that occur once on each side, as in a patience diff. Its diff is correct too, but
may not be the shortest.
"""

import bisect
import itertools
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import NamedTuple

_MAX_EDITS = 64
"""One search ends after so many edits, because its time grows with their square."""
_RUN_LENGTHS = (16, 1)
"""A text is cut at unique runs of so many lines, and its parts then at the shorter runs."""
_CONTEXT = 1

_Pair = tuple[int, int]
"""A position in the old lines, and one in the new lines."""


class _Change(NamedTuple):
    """The old lines in one range are replaced by the new lines in another. The ends are not included."""

    old_start: int
    old_end: int
    new_start: int
    new_end: int


def format_line_diff(old: Sequence[str], new: Sequence[str]) -> Iterator[str]:
    """Yield the hunks that turn the old lines into the new lines, in the form of `diff -U1`."""
    hunks: list[list[_Change]] = []
    for change in _find_gaps(_match(old, new, _RUN_LENGTHS), len(old), len(new)):
        if not hunks or change.old_start - hunks[-1][-1].old_end > 2 * _CONTEXT:
            hunks.append([])
        hunks[-1].append(change)
    for hunk in hunks:
        yield from _format_hunk(hunk, old, new)


def _format_hunk(changes: Sequence[_Change], old: Sequence[str], new: Sequence[str]) -> Iterator[str]:
    first, last = changes[0], changes[-1]
    before = min(_CONTEXT, first.old_start)
    after = min(_CONTEXT, len(old) - last.old_end)
    old_range = _format_range(first.old_start - before, last.old_end + after)
    new_range = _format_range(first.new_start - before, last.new_end + after)
    yield f"@@ -{old_range} +{new_range} @@"
    position = first.old_start - before
    for change in changes:
        yield from (f" {line}" for line in old[position : change.old_start])
        yield from (f"-{line}" for line in old[change.old_start : change.old_end])
        yield from (f"+{line}" for line in new[change.new_start : change.new_end])
        position = change.old_end
    yield from (f" {line}" for line in old[position : position + after])


def _format_range(start: int, end: int) -> str:
    if end == start:
        return f"{start},0"
    return str(end) if end == start + 1 else f"{start + 1},{end - start}"


def _find_gaps(pairs: Sequence[_Pair], old_length: int, new_length: int) -> Iterator[_Change]:
    """Yield the lines before, between and after the pairs."""
    old_start = new_start = 0
    for old_end, new_end in (*pairs, (old_length, new_length)):
        if old_start < old_end or new_start < new_end:
            yield _Change(old_start, old_end, new_start, new_end)
        old_start, new_start = old_end + 1, new_end + 1


def _match(old: Sequence[str], new: Sequence[str], run_lengths: Sequence[int]) -> list[_Pair]:
    """Return the positions of the lines that stay, in order. Lines that only one side has are not searched."""
    common = set(old).intersection(new)
    old_positions = [position for position, line in enumerate(old) if line in common]
    new_positions = [position for position, line in enumerate(new) if line in common]
    old_common = [old[position] for position in old_positions]
    new_common = [new[position] for position in new_positions]
    pairs = _match_common(old_common, new_common, run_lengths)
    return [(old_positions[x], new_positions[y]) for x, y in pairs]


def _match_common(old: Sequence[str], new: Sequence[str], run_lengths: Sequence[int]) -> list[_Pair]:
    end = (len(old), len(new))
    pairs, reached = _search(old, new, (0, 0))
    if reached != end and run_lengths:
        return _match_by_anchors(old, new, run_lengths)
    while reached != end:
        more, reached = _search(old, new, reached)
        pairs += more
    return pairs


def _match_by_anchors(old: Sequence[str], new: Sequence[str], run_lengths: Sequence[int]) -> list[_Pair]:
    """Pair the first lines of the runs that are unique on both sides, and then the lines between them."""
    old_runs = _locate_unique_runs(old, run_lengths[0])
    new_runs = _locate_unique_runs(new, run_lengths[0])
    anchors = _keep_longest_ascending([(x, new_runs[run]) for run, x in old_runs.items() if run in new_runs])
    pairs = list(anchors)
    for gap in _find_gaps(anchors, len(old), len(new)):
        within = _match(old[gap.old_start : gap.old_end], new[gap.new_start : gap.new_end], run_lengths[1:])
        pairs += [(gap.old_start + x, gap.new_start + y) for x, y in within]
    return sorted(pairs)


def _locate_unique_runs(lines: Sequence[str], length: int) -> dict[tuple[str, ...], int]:
    """Return the position of each run of so many lines that occurs only once, in order."""
    runs = list(zip(*(itertools.islice(lines, skipped, None) for skipped in range(length)), strict=False))
    counts = Counter(runs)
    return {run: position for position, run in enumerate(runs) if counts[run] == 1}


def _keep_longest_ascending(pairs: Sequence[_Pair]) -> list[_Pair]:
    """Return as many pairs as possible whose new positions ascend, as their old positions already do."""
    lowest_ends: list[int] = []  # for each length of a chain, the lowest new position at which one ends
    lengths = []  # for each pair, the length of the longest chain that ends with it
    for _, position in pairs:
        shorter = bisect.bisect_left(lowest_ends, position)
        lowest_ends[shorter : shorter + 1] = [position]
        lengths.append(shorter + 1)
    chain: list[_Pair] = []
    for pair, length in zip(reversed(pairs), reversed(lengths), strict=True):
        if length == len(lowest_ends) - len(chain):
            chain.append(pair)
    return chain[::-1]


class _Path(NamedTuple):
    """A way through both texts to the positions ``x`` and ``y``: an earlier path, one edit, and some equal lines."""

    x: int
    y: int
    equal_lines: int
    earlier: _Path | None


def _search(old: Sequence[str], new: Sequence[str], start: _Pair) -> tuple[list[_Pair], _Pair]:
    """Return the pairs of the path that gets furthest with at most ``_MAX_EDITS`` edits, and where that path ends.

    A path may go beyond the end of one side. Such edits find no equal lines, and do not count as progress.
    """
    paths = [_follow_equal_lines(old, new, *start, None)]
    for _ in range(_MAX_EDITS):
        if any(path.x >= len(old) and path.y >= len(new) for path in paths):
            break
        paths = _add_one_edit(old, new, paths)
    best = min(paths, key=lambda path: _measure_rest(path, old, new))
    return _list_pairs(best), (min(best.x, len(old)), min(best.y, len(new)))


def _measure_rest(path: _Path, old: Sequence[str], new: Sequence[str]) -> tuple[int, int]:
    """Return how many lines the longer side has after a path, and how many edits the rest needs at least."""
    old_rest = max(len(old) - path.x, 0)
    new_rest = max(len(new) - path.y, 0)
    return max(old_rest, new_rest), abs(old_rest - new_rest)


def _add_one_edit(old: Sequence[str], new: Sequence[str], paths: Sequence[_Path]) -> list[_Path]:
    """Return the furthest path for each number of removed lines, from none to all edits. ``paths`` has that order."""
    longer = [_follow_equal_lines(old, new, paths[0].x, paths[0].y + 1, paths[0])]
    for removing, adding in itertools.pairwise(paths):
        if removing.x < adding.x:
            longer.append(_follow_equal_lines(old, new, adding.x, adding.y + 1, adding))
        else:
            longer.append(_follow_equal_lines(old, new, removing.x + 1, removing.y, removing))
    longer.append(_follow_equal_lines(old, new, paths[-1].x + 1, paths[-1].y, paths[-1]))
    return longer


def _follow_equal_lines(old: Sequence[str], new: Sequence[str], x: int, y: int, earlier: _Path | None) -> _Path:
    first = x
    while x < len(old) and y < len(new) and old[x] == new[y]:
        x += 1
        y += 1
    return _Path(x, y, x - first, earlier)


def _list_pairs(path: _Path | None) -> list[_Pair]:
    pairs = []
    while path:
        pairs += [(path.x - back, path.y - back) for back in range(1, path.equal_lines + 1)]
        path = path.earlier
    return pairs[::-1]
