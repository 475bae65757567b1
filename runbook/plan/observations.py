"""What the checks have seen, for consent and for `finish`. Each record is stored as the ``data`` of a finding.

A record reads the same from a fresh finding and from the journal of any release. An adopted journal is from a host, so
each stored value may have any form.
"""

from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Self

from runbook.plan import check_ids
from runbook.plan.finding import Finding
from runbook.plan.stakes import Loss


class Observation(ABC):
    """Something that a check has seen. Only its class knows the keys under which it is stored."""

    @abstractmethod
    def as_data(self) -> dict[str, Any]:
        """Return the record as the data of a finding."""

    @classmethod
    @abstractmethod
    def of(cls, finding: Finding) -> Self | None:
        """Return the record that this finding has; None if it has none."""

    @classmethod
    def among(cls, findings: Iterable[Finding]) -> list[Self]:
        """Return the records that these findings have, in their order."""
        return [record for record in map(cls.of, findings) if record is not None]


@dataclass(frozen=True)
class ClusterState(Observation):
    """The cluster before a restore."""

    state: str
    """``healthy``, ``failing``, ``unknown``, or a result of ``identity.find_mismatch``."""
    hosts_with_other_data: tuple[str, ...] = ()
    """The hosts whose etcd is empty, or holds another cluster than the snapshot."""

    def as_data(self) -> dict[str, Any]:
        """Return the record as the data of a finding."""
        hosts = {"hosts": list(self.hosts_with_other_data)} if self.hosts_with_other_data else {}
        return {"state": self.state, **hosts}

    @classmethod
    def of(cls, finding: Finding) -> Self | None:
        """Return the record of a finding of ``RestoreNeeded``."""
        if finding.check != check_ids.RESTORE_NEEDED:
            return None
        return cls(str(finding.data.get("state", "unknown")), _parse_names(finding.data.get("hosts")))


@dataclass(frozen=True)
class LossFigures(Observation):
    """The age of a restore's source, and what the restore loses."""

    taken: str
    """The time of the source, in RFC 3339; "" if it is unknown."""
    dated: bool = False
    """That time is only the date of a file."""
    compared_with: str = ""
    """The member whose running etcd was compared with the source."""
    foreign: tuple[str, ...] = ()
    """The members that serve an empty cluster, or another one."""
    loss: Loss | None = None
    """None if nothing was counted."""
    why: str | None = None
    """Why nothing was counted, or what the counts leave out. None if the finding is silent about that."""

    @property
    def was_uncountable(self) -> bool:
        """True if the check has said why it could count nothing, as when no etcd lists its keys."""
        return self.loss is None and self.why is not None

    def as_data(self) -> dict[str, Any]:
        """Return the record as the data of a finding."""
        optional = {"dated": self.dated, "compared_with": self.compared_with, "foreign": list(self.foreign)}
        return {
            "taken": self.taken,
            **{key: value for key, value in optional.items() if value},
            **(self.loss.to_figures() if self.loss else {}),
            **({} if self.why is None else {"why": self.why}),
        }

    @classmethod
    def of(cls, finding: Finding) -> Self | None:
        """Return the record of the one finding of ``WhatIsLost`` that has the figures."""
        data = finding.data
        if finding.check != check_ids.WHAT_IS_LOST or data.keys().isdisjoint(("taken", "created")):
            return None
        return cls(
            taken=str(data.get("taken", "")),
            dated=bool(data.get("dated")),
            compared_with=str(data.get("compared_with", "")),
            foreign=_parse_names(data.get("foreign")),
            loss=Loss.from_figures(data),
            why=str(data["why"]) if "why" in data else None,
        )

    @classmethod
    def first_among(cls, findings: Iterable[Finding]) -> Self:
        """Return the figures of these findings. If they have none, every figure is unknown."""
        return next(iter(cls.among(findings)), cls(taken=""))


def find_loss_finding(findings: Iterable[Finding]) -> Finding | None:
    """Return the finding that has the :class:`LossFigures`."""
    return next((finding for finding in findings if LossFigures.of(finding)), None)


@dataclass(frozen=True)
class Voters(Observation):
    """The voting members before a repair."""

    serving: tuple[str, ...] = ()
    down: tuple[str, ...] = ()
    description: str = ""
    """The sentence of the finding that has this record."""

    def as_data(self) -> dict[str, Any]:
        """Return the record as the data of a finding."""
        return {"serving": list(self.serving), "down": list(self.down)}

    @classmethod
    def of(cls, finding: Finding) -> Self | None:
        """Return the record of the one finding of ``Quorum`` that lists the members."""
        serving = finding.data.get("serving")
        down = finding.data.get("down")
        if finding.check == check_ids.QUORUM and isinstance(serving, list) and isinstance(down, list):
            return cls(_parse_names(serving), _parse_names(down), finding.saw)
        return None


@dataclass(frozen=True)
class Alarms(Observation):
    """etcd's alarms before a run."""

    kinds: frozenset[str]

    def as_data(self) -> dict[str, Any]:
        """Return the record as the data of a finding."""
        return {"alarms": sorted(self.kinds)}

    @classmethod
    def of(cls, finding: Finding) -> Self | None:
        """Return the record of the finding of ``AlarmsBefore``."""
        kinds = finding.data.get("alarms")
        if finding.check == check_ids.ALARMS_BEFORE and isinstance(kinds, list):
            return cls(frozenset(_parse_names(kinds)))
        return None


@dataclass(frozen=True)
class NamedMembers(Observation):
    """The members that each host's files and the snapshot have named."""

    by_host: Mapping[str, object]
    """Each value is in the form that only the check ``Peers`` reads."""

    def as_data(self) -> dict[str, Any]:
        """Return the record as a part of the data of a finding."""
        return {"named_members": self.by_host}

    @classmethod
    def of(cls, finding: Finding) -> Self | None:
        """Return the record that the first finding of ``Peers`` has, if a host names members outside the plan."""
        by_host = finding.data.get("named_members")
        return cls(by_host) if isinstance(by_host, dict) else None


def _parse_names(stored: object) -> tuple[str, ...]:
    return tuple(map(str, stored)) if isinstance(stored, list) else ()
