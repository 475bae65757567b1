"""The result of a triage, as text and as JSON."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import asdict, dataclass
from typing import Any

from runbook.base.text import columns, listed, printable, visible
from runbook.discovery.triage.decision import Kind, Way
from runbook.discovery.triage.facts import Cluster, Member

TITLES = {
    Kind.NOTHING: "do nothing",
    Kind.RESTART: "restart what is stopped",
    Kind.RENEW: "renew certificates",
    Kind.ALARM: "clear the alarm",
    Kind.REPLACE: "replace one member",
    Kind.SURVIVOR: "restore a survivor's data",
    Kind.POINT: "restore a point in time",
    Kind.SNAPSHOT: "restore a snapshot",
}
_PUBLIC = ("name", "data", "why", "revision", "answers", "serves", "api_ready", "stopped", "expired", "full")


@dataclass(frozen=True)
class Report:
    """The first way is the recommended one. Each warning has an ID and a text."""

    cluster: Cluster
    ways: tuple[Way, ...]
    warnings: tuple[tuple[str, str], ...]

    def document(self) -> dict[str, Any]:
        """Return the report for programs."""
        c = self.cluster
        return {
            "recommended": self.ways[0].id,
            "quorum": c.quorum,
            "alarms": c.alarms,
            "members": [{key: getattr(m, key) for key in _PUBLIC} | {"host": m.node.host} for m in c.members],
            "deletions": [asdict(deletion) for deletion in c.deletions],
            "ways": [vars(way) | {"steps": [vars(step) for step in way.steps]} for way in self.ways],
            "warnings": [{"id": id_, "text": text} for id_, text in self.warnings],
            "exit_code": 0,
        }

    def text(self) -> str:
        """Return the report for people."""
        members, (first, *others) = self.cluster.members, self.ways
        lines = columns([("MEMBER", "HOST", "ETCD", "API", "DATA", "REVISION"), *map(_row, members)])
        lines += [printable(f"{m.name}: {detail}") for m in members for detail in _details(m)]
        lines += [f"warning: {text}" for _, text in self.warnings]
        lines += _way("Recommended", first)
        lines += [line for way in others if way.open for line in _way("Also possible", way)]
        lines += [
            "",
            "Ruled out:",
            *columns([(TITLES[way.id], printable(way.why)) for way in others if not way.open], "  "),
        ]
        return visible("\n".join([*lines, "", f"No host was changed. Recommended: {TITLES[first.id]}."]))


def _row(m: Member) -> tuple[str, ...]:
    etcd = "serves" if m.serves else "?" if m.silent else "outside quorum" if m.answers else "no answer"
    api = "?" if m.silent else "ready" if m.api_ready else "not ready"
    return printable(m.name), m.node.host, etcd, api, m.data, str(m.revision or "-")


def _details(m: Member) -> Iterator[str]:
    if m.why:
        yield m.why
    if m.stopped:
        yield f"not running: {listed(m.stopped)}"
    if m.expired:
        yield f"expired: {listed(m.expired)}"
    if m.full:
        yield "etcd's disk is full"


def _way(label: str, way: Way) -> Iterator[str]:
    yield from ("", f"{label}: {TITLES[way.id]}")
    facts = {"Why:": way.why, "Why not:": way.why_not, "Lost:": way.loses, "Outage:": way.outage, "Plan:": way.plan}
    yield from (f"  {name:9}{printable(text)}" for name, text in facts.items() if text)
    for step in way.steps:
        if step.note:
            yield f"    # {'' if step.command else 'BY HAND: '}{printable(step.note)}"
        if step.command:
            yield f"    {step.command}"
