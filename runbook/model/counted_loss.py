"""A count of the writes that a restore or a rollback gives up, read from a journal's line or from a finding.

An adopted journal is from a host, so each field may have any form.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from runbook.base.text import listed, plural
from runbook.model.plan import NewerCopy
from runbook.model.stakes import Loss


@dataclass(frozen=True)
class Objects:
    """A number of objects, with the first of their names."""

    count: int = 0
    names: tuple[str, ...] = ()


@dataclass(frozen=True)
class OtherCluster:
    """Data that is not of the snapshot's cluster: another one that was ``set_up``, or one that has started empty."""

    hosts: tuple[str, ...]
    writes: int
    objects: Objects
    set_up: bool

    def __str__(self) -> str:
        """What is lost with it, as the object of a sentence."""
        if self.set_up:
            return f"the other cluster on {listed(self.hosts)}, with {plural(self.objects.count, 'object')}"
        return f"{plural(self.writes, 'write')} to the empty cluster on {listed(self.hosts)}"


@dataclass(frozen=True)
class Count:
    """``why`` says what the ``loss`` lacks, or why there is none. ``doubt`` says why it may be too high."""

    loss: Loss | None = None
    why: str = ""
    doubt: str = ""
    failed: bool = False
    """The data could not be read to its end."""
    member: str = ""
    beside: tuple[OtherCluster, ...] = ()
    access: Objects = Objects()
    """The accounts, bindings and Secrets that are back."""
    details: tuple[str, ...] = ()
    listing: str = ""
    """The file on the responder's machine that names every object."""
    at: str = ""
    seq: int = 0

    @property
    def at_least(self) -> bool:
        """True if there are counts, and they may be too low."""
        return bool(self.loss and self.why)

    @classmethod
    def from_stored(cls, fields: Mapping[str, Any]) -> Count:
        """Return the count in a line ``loss`` or ``discarded``, or in the figures of a finding."""
        named = _mapping(fields.get("named"))
        unexplained = "changes that runbook could not see" if fields.get("at_least") else ""
        return cls(
            loss=Loss.in_figures(fields),
            why=str(fields.get("why") or unexplained),
            doubt=str(fields.get("doubt", "")),
            failed=bool(fields.get("failed")),
            member=str(fields.get("member", "")),
            beside=tuple(_other_cluster(_mapping(cluster)) for cluster in _list(fields.get("beside"))),
            access=_objects(named.get("access-back"), named.get("access-changed")),
            details=_texts(fields.get("details")),
            listing=str(fields.get("list", "")),
            at=str(fields.get("at", "")),
            seq=_number(fields.get("seq")),
        )


def newer_copies_in(figures: Mapping[str, Any]) -> list[NewerCopy]:
    """Return the copies that a finding names."""
    copies = []
    for copy in map(_mapping, _list(figures.get("newer_copies"))):
        revision = _number(copy.get("revision"))
        last_write = str(copy.get("last_write", ""))
        copies.append(NewerCopy(str(copy.get("source", "")), revision, last_write, copy.get("other_cluster") is True))
    return copies


def _other_cluster(fields: Mapping[str, Any]) -> OtherCluster:
    hosts = _texts(fields.get("hosts"))
    return OtherCluster(hosts, _number(fields.get("writes")), _objects(fields), bool(fields.get("set_up")))


def _objects(*groups: object) -> Objects:
    count = 0
    names: tuple[str, ...] = ()
    for group in map(_mapping, groups):
        count += _number(group.get("count"))
        names += _texts(group.get("names"))
    return Objects(count, names)


def _mapping(value: object) -> Mapping[str, Any]:
    return value if isinstance(value, dict) else {}


def _list(value: object) -> Sequence[object]:
    return value if isinstance(value, list) else ()


def _texts(value: object) -> tuple[str, ...]:
    return tuple(map(str, _list(value)))


def _number(value: object) -> int:
    return value if isinstance(value, int) else 0
