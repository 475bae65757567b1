"""A count of the writes that a restore or a rollback gives up, read from a journal's line or from a finding.

An adopted journal is from a host, so each field may have any form.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from runbook.base.text import list_first_few, listed, plural
from runbook.plan.generation import Generation
from runbook.plan.plan import NewerCopy
from runbook.plan.stakes import Loss
from runbook.snapshots.comparison.amount import LossAmount, Uncounted, parse_amount

SALVAGED = "the data was salvaged from a damaged disk, which cannot show all that it has lost"
"""Why the loss of a salvage is not counted."""
COMPARED_HOSTS = "compared_hosts"
"""The field of the lines ``loss`` and ``discarded`` for :attr:`LossCount.compared_hosts`."""
LOSS_LIST_NAME = "lost.txt"
"""The file in the run's directory on this machine that names every object."""
LAST_WRITES = "last_writes"
"""In a line ``loss``: see :attr:`LossCount.last_writes`."""
WITH_SERVED = "with_served"
"""In a line ``discarded``: see :attr:`LossCount.is_compared_with_served`."""


@dataclass(frozen=True)
class CountedObjects:
    """A number of objects, with the first of their names."""

    count: int = 0
    names: tuple[str, ...] = ()

    @classmethod
    def from_stored(cls, stored: object) -> CountedObjects:
        """Return the objects in a mapping with ``count`` and ``names``."""
        fields = _as_mapping(stored)
        return cls(_as_int(fields.get("count")), _as_strings(fields.get("names")))

    def format_names(self, limit: int) -> str:
        """List the first names, and count the others."""
        return list_first_few(self.names, limit, total=self.count)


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
    revision: int = 0
    """The last revision of that member's data; 0 if it is unknown."""
    other_clusters: tuple[OtherCluster, ...] = ()
    hazards: Mapping[str, CountedObjects] = field(default_factory=dict)
    """The objects of each hazard that was found, by its ID."""
    namespaces: Mapping[str, Loss] | None = None
    """The counts of each namespace, the largest first; None if they are unknown."""
    last_writes: Mapping[str, int] = field(default_factory=dict)
    """The revision of the last lost write in each namespace, as far as it is known."""
    is_compared_with_served: bool = False
    """For a rollback. If False, the discarded data was compared with its own snapshot instead."""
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
        named = _as_mapping(fields.get("named"))
        return cls(
            amount=parse_amount(fields),
            why_too_high=str(fields.get("doubt", "")),
            failed=bool(fields.get("failed")),
            member=str(fields.get("member", "")),
            revision=_as_int(fields.get("revision")),
            other_clusters=tuple(
                _parse_other_cluster(_as_mapping(cluster)) for cluster in _as_list(fields.get("beside"))
            ),
            hazards={id_: CountedObjects.from_stored(objects) for id_, objects in named.items()},
            namespaces=_parse_namespaces(fields.get("namespaces")),
            last_writes={name: _as_int(last) for name, last in _as_mapping(fields.get(LAST_WRITES)).items()},
            is_compared_with_served=bool(fields.get(WITH_SERVED)),
            details=_as_strings(fields.get("details")),
            listing_path=str(fields.get("list", "")),
            counted_at=str(fields.get("at", "")),
            seq=_as_int(fields.get("seq")),
            unaccepted=CountedObjects.from_stored(fields["unaccepted"]) if "unaccepted" in fields else None,
            compared_hosts=_as_strings(fields.get(COMPARED_HOSTS)),
        )


def name_loss_list(generation: Generation) -> str:
    """Return the name of the file that lists every object which a restore or a rollback has changed."""
    return f"discarded-{generation.number}.txt" if generation.is_rollback else LOSS_LIST_NAME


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
    return OtherCluster(
        hosts, _as_int(fields.get("writes")), CountedObjects.from_stored(fields), bool(fields.get("set_up"))
    )


def _parse_namespaces(stored: object) -> dict[str, Loss] | None:
    if not isinstance(stored, dict):
        return None
    counts = {name: Loss.from_figures(_as_mapping(figures)) or Loss() for name, figures in stored.items()}
    return dict(sorted(counts.items(), key=lambda pair: -pair[1].total))


def _as_mapping(value: object) -> Mapping[str, Any]:
    return value if isinstance(value, dict) else {}


def _as_list(value: object) -> Sequence[object]:
    return value if isinstance(value, list) else ()


def _as_strings(value: object) -> tuple[str, ...]:
    return tuple(map(str, _as_list(value)))


def _as_int(value: object) -> int:
    return value if isinstance(value, int) else 0
