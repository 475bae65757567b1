"""Revisions as a plan lists them, such as `5188-5190,5193`."""

import bisect
import re
from collections.abc import Iterable
from dataclasses import dataclass

_PART = re.compile(r"([1-9][0-9]{0,18})(?:-([1-9][0-9]{0,18}))?")


@dataclass(frozen=True)
class RevisionList:
    """Ranges in ascending order. There is at least one."""

    ranges: tuple[range, ...]

    @classmethod
    def of(cls, revisions: Iterable[int]) -> RevisionList:
        """Return the shortest list with these revisions."""
        ranges: list[range] = []
        for revision in sorted(set(revisions)):
            start = ranges.pop().start if ranges and ranges[-1].stop == revision else revision
            ranges.append(range(start, revision + 1))
        return cls(tuple(ranges))

    @classmethod
    def parse(cls, text: str) -> RevisionList:
        """Parse a list. Raises ValueError."""
        ranges: list[range] = []
        for part in text.split(","):
            if not (match := _PART.fullmatch(part.strip())):
                raise ValueError("has a part that is neither a revision nor a range of revisions")
            revisions = range(int(match[1]), int(match[2] or match[1]) + 1)
            if not revisions or (ranges and revisions.start < ranges[-1].stop):
                raise ValueError("is not in ascending order")
            ranges.append(revisions)
        return cls(tuple(ranges))

    def __str__(self) -> str:
        return ",".join(f"{part[0]}-{part[-1]}" if part[1:] else str(part[0]) for part in self.ranges)

    def __contains__(self, revision: int) -> bool:
        return self.find_last_up_to(revision) == revision

    @property
    def first(self) -> int:
        """The lowest revision."""
        return self.ranges[0][0]

    @property
    def last(self) -> int:
        """The highest revision."""
        return self.ranges[-1][-1]

    def find_last_up_to(self, limit: int) -> int:
        """Return the highest revision that is not above ``limit``; 0 if there is none."""
        count = bisect.bisect(self.ranges, limit, key=lambda part: part.start)
        return min(limit, self.ranges[count - 1][-1]) if count else 0
