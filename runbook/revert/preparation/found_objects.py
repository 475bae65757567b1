"""The result of the search for the objects of a revert or an undelete."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from runbook.plan.repairs import Undelete


@dataclass(frozen=True)
class FoundObjects:
    """The selected objects, and where they have come from."""

    entries: Sequence[Undelete]
    """The entries for the plan, each with the source that has its objects."""
    parcel: bytes = field(repr=False)
    """The objects, in the form in which they travel to the host."""
    missing: Mapping[bytes, bytes] = frozendict()
    """For a revert of changes: the keys that would still be missing, each with an object that refers to it."""
