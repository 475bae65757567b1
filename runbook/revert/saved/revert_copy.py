"""What this machine saves of a revert: the parcel, for a run that is resumed, and the states, for a later command.

The states have every selected object, so any narrower selection can be merged again after etcd's compaction. The stored
form is a line of JSON, followed by the parcel and by the states, each in the stored form of a deletion.
"""

import json
from collections.abc import Collection, Mapping, Sequence
from dataclasses import asdict, dataclass, field

from runbook.base import formats
from runbook.base.errors import Refused
from runbook.plan.object_name import ObjectName, parse_object
from runbook.plan.repairs import ALL_OBJECTS
from runbook.revert.deletions.deletion import Deletion
from runbook.revert.mistakes.lost_work import Lineage
from runbook.revert.parcel.parcel import compact_json
from runbook.snapshots.etcd_files.format.object_names import matches
from runbook.snapshots.etcd_files.objects.decoding import Json
from runbook.snapshots.etcd_files.objects.order import DEFINITIONS

WANTED, EXPECTED, UNWANTED = "wanted", "expected", "unwanted"


@dataclass
class RevertCopy:
    """``states`` lacks ``EXPECTED`` if the revert has compared with the present."""

    parcel: bytes = field(repr=False)
    states: Mapping[str, Deletion] = field(repr=False)
    targets: Sequence[str] = ()
    through: str = ""
    """The end of the mistake, or the list of its revisions."""
    keys: Collection[bytes] = field(default=(), repr=False)
    """The objects that can be selected. The states also have what is needed to create them."""
    ended_jobs: Collection[bytes] = ()
    created_again: Collection[bytes] = ()
    lineage: Lineage | None = None
    notes: Sequence[Json] = ()
    """The notes about the sources."""
    replacements: Collection[bytes] = ()
    edited_between: Collection[bytes] = ()

    def has_object(self, name: ObjectName) -> bool:
        """Return True if this names one of the saved objects, and nothing that goes with it."""
        has_content = name.built_in_kind in ("namespaces", DEFINITIONS)
        return name.is_single and not has_content and any(matches(name, key) for key in self.keys)

    def covers(self, name: ObjectName) -> bool:
        """Return True if the saved selection includes all that this name selects."""
        return any(_includes(parse_object(target), name) for target in self.targets) or self.has_object(name)

    def to_stored(self) -> bytes:
        """Return the stored form."""
        parts = {"parcel": self.parcel} | {name: state.to_stored() for name, state in self.states.items()}
        head = {
            formats.KEY: str(formats.REVERT),
            "sizes": {name: len(part) for name, part in parts.items()},
            "targets": self.targets,
            "through": self.through,
            "keys": _to_texts(self.keys),
            "ended_jobs": _to_texts(self.ended_jobs),
            "created_again": _to_texts(self.created_again),
            "lineage": asdict(self.lineage) if self.lineage else None,
            "notes": self.notes,
            "replacements": _to_texts(self.replacements),
            "edited_between": _to_texts(self.edited_between),
        }
        return b"".join([compact_json(head).encode(), b"\n", *parts.values()])

    @classmethod
    def from_stored(cls, stored: bytes, name: str) -> RevertCopy:
        """Parse the stored form. Raises Refused if a later release has written it."""
        offset = stored.index(b"\n") + 1
        head = json.loads(stored[:offset])
        if later := formats.REVERT.describe_if_later(head[formats.KEY]):
            raise Refused(f"{name} is {later}", reference="later-release")
        parts = {}
        for part_name, size in head["sizes"].items():
            parts[part_name] = stored[offset : offset + size]
            offset += size
        states = [state for state in (WANTED, EXPECTED, UNWANTED) if state in parts]
        lineage = head["lineage"]
        return cls(
            parts["parcel"],
            {state: Deletion.from_stored(parts[state], name) for state in states},
            head["targets"],
            head["through"],
            _to_keys(head["keys"]),
            _to_keys(head["ended_jobs"]),
            _to_keys(head["created_again"]),
            Lineage(lineage["restored_through"], lineage["forked_at"]) if lineage else None,
            head["notes"],
            _to_keys(head.get("replacements", ())),
            _to_keys(head.get("edited_between", ())),
        )


def _includes(wide: ObjectName, narrow: ObjectName) -> bool:
    namespace = narrow.namespace or narrow.namespace_option
    if wide == narrow or wide.key == ALL_OBJECTS:
        return True
    if wide.built_in_kind == "namespaces" and wide.name:
        return wide.name == (narrow.name if narrow.built_in_kind == "namespaces" else namespace)
    wide_kind, narrow_kind = (name.built_in_kind or (name.kind, name.group) for name in (wide, narrow))
    is_whole_kind = not (wide.name or wide.key)
    return is_whole_kind and wide_kind == narrow_kind and wide.namespace_option in ("", namespace)


def _to_texts(keys: Collection[bytes]) -> list[str]:
    return sorted(key.decode("latin-1") for key in keys)


def _to_keys(texts: Sequence[str]) -> set[bytes]:
    return {text.encode("latin-1") for text in texts}
