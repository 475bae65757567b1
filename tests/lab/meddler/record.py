"""What happened in one case, as plain data for the judge."""

import signal
from dataclasses import dataclass, field
from typing import Any

SNAPSHOT_ERA, OLD_ERA = "of the snapshot", "of the old data"
"""The values of the ConfigMap `era`, which tells the two apart."""


@dataclass(frozen=True)
class Write:
    """A ConfigMap that an API server has acknowledged."""

    name: str
    revision: int
    is_accepted: bool
    """Whether the operation's own consent covers it: it went to a serving cluster, before the outage."""


@dataclass(frozen=True)
class Served:
    """The answer of an API server."""

    revision: int
    era: str


@dataclass(frozen=True)
class ClientView:
    """What a client gets at one time."""

    clusters: dict[str, str] = field(default_factory=dict)
    """The cluster's ID, by each host whose etcd has a quorum."""
    names: frozenset[str] = frozenset()
    """The ConfigMaps that any of these members has."""
    api_servers: dict[str, Served] = field(default_factory=dict)

    @property
    def has_two_clusters(self) -> bool:
        return len(set(self.clusters.values())) > 1


@dataclass(frozen=True)
class Command:
    """A command of runbook."""

    words: tuple[str, ...]
    code: int | None
    """None while it waits between two steps."""
    questions: int
    result: dict[str, Any]
    """Its last document in JSON."""
    shown: str

    @property
    def verb(self) -> str:
        return self.words[0]

    @property
    def advice(self) -> list[str]:
        return self.result.get("next") or []

    def __str__(self) -> str:
        outcome = self.result.get("reference") or self.result.get("state") or ""
        options = [word for word in self.words if word.startswith("--")]
        ending = {None: "held", -signal.SIGKILL: "killed"}.get(self.code, f"{self.code} {outcome}".strip())
        return f"{' '.join([self.verb, *options])}{' (asked)' * self.questions}: {ending}"


@dataclass(frozen=True)
class Observation:
    """What a client saw after a command, or after the meddler's own work."""

    command: Command | None
    client_view: ClientView
    writes: tuple[Write, ...] = ()
    """Those that were acknowledged since the turn before."""


@dataclass
class Record:
    turns: list[Observation] = field(default_factory=list)
    falls: list[str] = field(default_factory=list)
    """Each time that an API server showed a lower revision than before."""
    loss_reports: str = ""
    """The results of all commands, and the lists that they refer to."""
    locked_hosts: list[str] = field(default_factory=list)
    """At the end."""

    @property
    def commands(self) -> list[Command]:
        return [turn.command for turn in self.turns if turn.command]

    @property
    def writes(self) -> list[Write]:
        return [write for turn in self.turns for write in turn.writes]
