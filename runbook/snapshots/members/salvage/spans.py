"""Ranges of revisions."""

import bisect
from collections.abc import Iterable, Iterator
from typing import NamedTuple

ENDLESS = 1 << 63
"""Above every revision."""


class Span(NamedTuple):
    """Both ends belong to it."""

    low: int
    high: int


class Spans:
    """A set of revisions."""

    def __init__(self, spans: Iterable[Span] = ()) -> None:
        self._spans: list[Span] = []
        for span in sorted(span for span in spans if span.low <= span.high):
            if self._spans and span.low <= self._spans[-1].high + 1:
                self._spans[-1] = Span(self._spans[-1].low, max(span.high, self._spans[-1].high))
            else:
                self._spans.append(span)

    def __iter__(self) -> Iterator[Span]:
        return iter(self._spans)

    def overlaps(self, low: int, high: int) -> bool:
        """Return True if it has any revision from ``low`` to ``high``."""
        index = bisect.bisect_left(self._spans, low, key=lambda span: span.high)
        return low <= high and index < len(self._spans) and self._spans[index].low <= high

    def intersect(self, others: Iterable[Span]) -> Spans:
        """Return the revisions that are in both."""
        return Spans(Span(max(other.low, span.low), min(other.high, span.high)) for other in others for span in self)
