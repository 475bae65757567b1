"""The copies of the cluster's data that triage has found, and where it has looked."""

from __future__ import annotations

from dataclasses import dataclass

from runbook.sources.copies.copy import Kind, State, described
from runbook.survey.facts.snapshot import Source


@dataclass(frozen=True)
class FoundCopy:
    """One entry of the ranking. ``last_write`` is in seconds since 1970; it and ``revision`` are 0 if unknown."""

    source: str
    kind: Kind
    state: State
    reason: str
    revision: int = 0
    last_write: int = 0
    chosen: bool = False
    count: int = 1
    lacks: tuple[str, ...] = ()
    """The sources of the usable copies with writes that this one may lack. Only known for those that get a plan."""
    snapshot: Source | None = None
    """What a plan says of it; None if it is unusable."""
    unplanned_host: str = ""
    """The address of its host, if no plan can have that."""

    def __str__(self) -> str:
        return described(self.source, self.revision, self.last_write)


@dataclass(frozen=True)
class Searched:
    """A place with what it has, or a ``limit`` that the search has reached there."""

    place: str
    saw: str = ""
    limit: str = ""
