"""A count of the writes that a restore or a rollback gives up, read from a journal's line or from a finding.

An adopted journal is from a host, so each field may have any form.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from runbook.base.text import listed, plural
from runbook.model.loss_amount import LossAmount, Uncounted, parse_amount
from runbook.model.plan import NewerCopy

SALVAGED = "the data was salvaged from a damaged disk, which cannot show all that it has lost"
"""Why the loss of a salvage is not counted."""
COMPARED_HOSTS = "compared_hosts"
"""The field of the lines ``loss`` and ``discarded`` for :attr:`LossCount.compared_hosts`."""
VERBS = ("created", "changed", "deleted")
"""What happened to an object after the restored revision."""


@dataclass(frozen=True)
class CountedObjects:
    """A number of objects, with the first of their names."""

    count: int = 0
    names: tuple[str, ...] = ()


@dataclass(frozen=True)
class OtherCluster:
    """Data that is not of the snapshot's cluster: another one that was set up, or one that has started empty."""

    hosts: tuple[str, ...]
    writes: int
    objects: CountedObjects
    was_set_up: bool

    def __str__(self) -> str:
        """Describe what is lost with the other cluster, as the object of a sentence."""
        if self.was_set_up:
            return f"the other cluster on {listed(self.hosts)}, with {plural(self.objects.count, 'object')}"
        return f"{plural(self.writes, 'write')} to the empty cluster on {listed(self.hosts)}"


@dataclass(frozen=True)
class LossCount:
    """What a restore lost, with the details of the count."""

    amount: LossAmount = field(default_factory=Uncounted)
    why_too_high: str = ""
    failed: bool = False
    """The data could not be read to its end."""
    member: str = ""
    other_clusters: tuple[OtherCluster, ...] = ()
    restored_access: CountedObjects = CountedObjects()
    """The accounts, bindings and Secrets that are back."""
    details: tuple[str, ...] = ()
    listing_path: str = ""
    """The file on the responder's machine that names every object."""
    counted_at: str = ""
    seq: int = 0
    unaccepted: CountedObjects | None = None
    """The objects from after the accepted revision; None if no revision was accepted."""
    compared_hosts: tuple[str, ...] = ()
    """The members whose data has no write that this count has missed."""

    @classmethod
    def from_stored(cls, fields: Mapping[str, Any]) -> LossCount:
        """Return the count in a line ``loss`` or ``discarded``, or in the figures of a finding."""
        named_objects = _as_mapping(fields.get("named"))
        return cls(
            amount=parse_amount(fields),
            why_too_high=str(fields.get("doubt", "")),
            failed=bool(fields.get("failed")),
            member=str(fields.get("member", "")),
            other_clusters=tuple(
                _parse_other_cluster(_as_mapping(cluster)) for cluster in _as_list(fields.get("beside"))
            ),
            restored_access=_parse_objects(named_objects.get("access-back"), named_objects.get("access-changed")),
            details=_as_strings(fields.get("details")),
            listing_path=str(fields.get("list", "")),
            counted_at=str(fields.get("at", "")),
            seq=_as_int(fields.get("seq")),
            unaccepted=_parse_objects(fields["unaccepted"]) if "unaccepted" in fields else None,
            compared_hosts=_as_strings(fields.get(COMPARED_HOSTS)),
        )


def parse_newer_copies(figures: Mapping[str, Any]) -> list[NewerCopy]:
    """Return the copies that a finding names."""
    copies = []
    for copy in map(_as_mapping, _as_list(figures.get("newer_copies"))):
        revision = _as_int(copy.get("revision"))
        last_write = str(copy.get("last_write", ""))
        copies.append(NewerCopy(str(copy.get("source", "")), revision, last_write, copy.get("other_cluster") is True))
    return copies


def _parse_other_cluster(fields: Mapping[str, Any]) -> OtherCluster:
    hosts = _as_strings(fields.get("hosts"))
    return OtherCluster(hosts, _as_int(fields.get("writes")), _parse_objects(fields), bool(fields.get("set_up")))


def _parse_objects(*groups: object) -> CountedObjects:
    count = 0
    names: tuple[str, ...] = ()
    for group in map(_as_mapping, groups):
        count += _as_int(group.get("count"))
        names += _as_strings(group.get("names"))
    return CountedObjects(count, names)


def _as_mapping(value: object) -> Mapping[str, Any]:
    return value if isinstance(value, dict) else {}


def _as_list(value: object) -> Sequence[object]:
    return value if isinstance(value, list) else ()


def _as_strings(value: object) -> tuple[str, ...]:
    return tuple(map(str, _as_list(value)))


def _as_int(value: object) -> int:
    return value if isinstance(value, int) else 0
