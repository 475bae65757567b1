"""How a snapshot was built from a log. It has names of objects, but no values."""

from collections.abc import Mapping
from dataclasses import asdict, dataclass, field, fields
from typing import Any, TypedDict


class Note(TypedDict):
    """One thing that a responder must know. ``do`` is "" if all is well; ``data`` has the figures, by ``id``."""

    id: str
    saw: str
    do: str
    data: dict[str, Any]


@dataclass
class RecoveryReport:
    """The report. Journals and kept copies store it under the names of its fields.

    ``complete`` is False if acknowledged writes may be missing from the log. ``lost`` counts the objects that were
    created, changed and deleted after ``revision``. ``last_index`` is the last entry of the log that was used.
    ``base`` is the name of the snapshot that the log continues.
    ``objects_sha256`` covers the objects at ``revision``, but not their history, which a compaction shortens. It is ""
    for a salvage, and if a stored report lacks it.
    ``listing`` is a salvage's whole text, which may be too long for the journal, and is left out there.
    """

    member: str = ""
    revision: int = 0
    complete: bool = True
    last_index: int = 0
    lost: dict[str, int] = field(default_factory=lambda: dict.fromkeys(("created", "changed", "deleted"), 0))
    notes: list[Note] = field(default_factory=list)
    base: str = ""
    objects_sha256: str = ""
    listing: list[str] = field(default_factory=list)

    def add_note(self, id_: str, saw: str, do: str = "", **data: object) -> None:
        """Add a note."""
        self.notes.append({"id": id_, "saw": saw, "do": do, "data": data})

    def for_journal(self) -> dict[str, Any]:
        """Return the form for a journal's first line."""
        stored = asdict(self)
        del stored["listing"]
        return stored

    @classmethod
    def from_stored(cls, stored: Mapping[str, Any]) -> RecoveryReport:
        """Return the report of a journal or a kept copy, which a later release may have given more keys."""
        known_keys = [report_field.name for report_field in fields(cls)]
        return cls(**{key: stored[key] for key in known_keys if key in stored})
