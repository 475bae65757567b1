"""One entry of a repair plan's ``spec.repair``, as frozen data."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from enum import StrEnum
from typing import Any, assert_never


class Verb(StrEnum):
    """The repairs, by their keys in a plan."""

    RESTART = "restart"
    RENEW = "renewCertificates"
    CLEAR_ALARM = "clearAlarm"
    REMOVE = "remove"
    REPLACE = "replace"
    ADD = "add"
    PREPARE = "prepareRestore"
    FENCE = "fence"


LEAVING = (Verb.REMOVE, Verb.REPLACE)
JOINING = (Verb.REPLACE, Verb.ADD)
THROUGH_A_MEMBER = (Verb.CLEAR_ALARM, Verb.REMOVE, Verb.REPLACE, Verb.ADD)
"""Repairs that are requests to etcd, and so need a quorum."""
NOSPACE, CORRUPT = "NOSPACE", "CORRUPT"


@dataclass(frozen=True)
class Repair:
    """``target`` is a node's name; for ``remove`` any member's name or ID, and for ``clearAlarm`` the alarm."""

    verb: Verb
    target: str
    manifest_from: str = ""
    """Where etcd.yaml is, if somebody has moved it out of the kubelet's directory."""
    config_file: str = ""
    """etcd's configuration file on the host. With one, the flags in the manifest have no effect."""
    compact_to: int = 0
    """The oldest revision that ``clearAlarm`` keeps; 0 for the current one."""
    then_start: tuple[str, ...] = ()
    """Nodes whose etcd refuses to start while the target's answers with other data."""
    files_only: bool = False
    """Whether ``renewCertificates`` starts and restarts nothing."""
    keep_history: str = ""
    """The node whose database is copied first, so that a recent deletion can still be undone after a compaction."""

    def __str__(self) -> str:
        match self.verb:
            case Verb.CLEAR_ALARM:
                return f"clear the alarm {self.target}"
            case Verb.PREPARE:
                return f"prepare {self.target} for a restore"
            case Verb.RENEW:
                return f"renew the certificates of {self.target}"
            case Verb.RESTART | Verb.REMOVE | Verb.REPLACE | Verb.ADD | Verb.FENCE:
                return f"{self.verb} {self.target}"
            case _:
                assert_never(self.verb)


def as_journalled(repairs: Sequence[Repair]) -> list[dict[str, Any]]:
    """Return the repairs for the first line of a journal."""
    return [asdict(repair) | {"verb": str(repair.verb), "then_start": list(repair.then_start)} for repair in repairs]


def of_header(header: Mapping[str, Any]) -> tuple[Repair, ...]:
    """Return what decides the steps of the repairs in a journal's first line; nothing for a restore."""
    return tuple(
        Repair(
            Verb(one["verb"]),
            one["target"],
            then_start=tuple(one["then_start"]),
            files_only=bool(one.get("files_only")),
            keep_history=str(one.get("keep_history", "")),
        )
        for one in header.get("repair", ())
    )


def is_journalled(value: object) -> bool:
    """Return True if :func:`of_header` can read this value."""
    return isinstance(value, list) and all(
        isinstance(one, dict)
        and one.get("verb") in tuple(Verb)
        and isinstance(one.get("then_start"), list)
        and all(isinstance(name, str) for name in (one.get("target"), *one["then_start"]))
        for one in value
    )
