"""The moments at which a sweep on the lab kills a run."""

from __future__ import annotations

from dataclasses import dataclass, field

Moment = tuple[str, ...]
"""() is no moment."""
PARTS = 4
"""A sweep that begins a new run for each moment is cut into so many tests, so that each takes only minutes."""


@dataclass
class Moments:
    """The moments that a sweep has met, and those that it has tried. With ``part``, it tries one in ``PARTS``."""

    part: int | None = None
    met: dict[Moment, int] = field(default_factory=dict)
    tried: set[Moment] = field(default_factory=set)

    def is_new(self, moment: Moment) -> bool:
        if not moment or moment in self.tried:
            return False
        number = self.met.setdefault(moment, len(self.met))
        return self.part in (None, number % PARTS)
