"""Leave out the copies with writes that a recorded restore has given up, and name them.

A record only takes copies out of the choice. It adds none, and makes none more trusted.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.base import formats
from runbook.base.text import list_first_few
from runbook.plan.fork import Forks
from runbook.plan.plan import ChoiceWarning
from runbook.snapshots.sources.copies.copy import Copy, Presence, describe_copy
from runbook.snapshots.stores.base import StoreTrouble

GIVEN_UP = "writes-given-up"
_RECORD_UNUSED = "record-unused"
_LATER_RELEASE = "later-release"
FORK_WARNINGS = (GIVEN_UP, _RECORD_UNUSED, _LATER_RELEASE)
"""The IDs of the warnings that this module makes."""


class AllGivenUp(StoreTrouble):
    """Every copy in a store has writes that were given up. ``offers`` has the sources to name, each with a note."""

    def __init__(self, store_url: str, passed_over: Sequence[Copy]) -> None:
        self.copies = _sort_newest_first(passed_over)
        best = self.copies[0]
        oldest = self.copies[-1]
        self.offers = {best.source: "restores the newest backup, with the writes that were given up"}
        self.offers.setdefault(oldest.source, "restores the oldest backup, which has the fewest of those writes")
        what = (
            f"every backup in {store_url} has writes that were given up, so none is chosen for you. "
            f"The newest one is {_describe(best)}"
        )
        super().__init__(what, f"to use that backup anyway, name it as the source: {best.source}")


def withhold_if_given_up(copy: Copy, forks: Forks) -> Copy:
    """Return the copy, withheld if a fork has given up some of its writes.

    A record has no say against a member's own data, or against a copy that the user has named.
    """
    if copy.unusable or copy.obeyed or copy.presence >= Presence.NAMED or not (end := copy.end):
        return copy
    why = forks.why_given_up(end)
    return replace(copy, withheld=why, abandoned=True) if why else copy


def warn_of_given_up(passed_over: Sequence[Copy], chosen_at: float) -> Iterator[ChoiceWarning]:
    """Yield a warning that names those of the withheld copies which are not older than the chosen data."""
    newest_first = [copy for copy in _sort_newest_first(passed_over) if copy.last_write >= chosen_at]
    if newest_first:
        newest, *older = newest_first
        saw = f"passing over {_describe(newest)}"
        if older:
            saw += f". The same holds for {list_first_few([copy.source for copy in older])}"
        yield ChoiceWarning(GIVEN_UP, saw, f"to bring those writes back, restore from {newest.source}")


def warn_of_unused_records(forks: Forks) -> Iterator[ChoiceWarning]:
    """Yield a warning for each record that could not be used."""
    for record in forks.unused:
        saw = f"{record.url} {record.problem}, so the chosen data may contain writes that a restore has given up"
        if record.is_from_later_release:
            yield ChoiceWarning(_LATER_RELEASE, saw, formats.UPGRADE)
        else:
            do = "if the cluster was restored after the chosen data was saved, name an earlier backup as the source"
            yield ChoiceWarning(_RECORD_UNUSED, saw, do)


def _sort_newest_first(copies: Sequence[Copy]) -> list[Copy]:
    return sorted(copies, key=lambda copy: (copy.last_write, copy.revision or 0), reverse=True)


def _describe(copy: Copy) -> str:
    return f"{describe_copy(copy.source, copy.revision, copy.last_write)}: {copy.withheld}"
