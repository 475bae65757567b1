"""Report what a restore would lose: the snapshot's age, and all objects created, changed or deleted since.

Objects are counted by revision, which works within one history of a cluster. A key with a ``create_revision`` above the
snapshot's was created since; one with only a higher ``mod_revision`` was changed; surplus objects in the snapshot were
deleted. So no list of names has to be sent or kept. Leases and events change all the time and are not counted.
"""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import Any

from runbook.base.text import duration
from runbook.base.untrusted import whole
from runbook.checks.base import Answers, heard
from runbook.checks.preflight.snapshot_content import OfContent, names, shown
from runbook.checks.words import is_node, script
from runbook.cluster import clients
from runbook.cluster.key_listing import LIST, lines
from runbook.model.finding import Finding, Severity
from runbook.model.plan import Node, Plan
from runbook.model.step import Command, Result, Target
from runbook.snapshots.format.content import Content, named

SECONDS = 15
"""Maximum seconds for a host to list its objects."""
RESTLESS = ("leases", "masterleases", "events")


@dataclass
class Living:
    """The objects of the running cluster, by place below ``/registry``.

    ``created`` counts objects newer than a given revision, ``older`` all others, and ``changed`` those of the others
    that were changed since. ``volumes`` and ``namespaces`` have the revision at which each of them was created.
    """

    revision: int = 0
    member: str = ""
    whole: bool = False
    why: str = ""
    created: Counter[str] = field(default_factory=Counter)
    changed: Counter[str] = field(default_factory=Counter)
    older: Counter[str] = field(default_factory=Counter)
    volumes: dict[str, int] = field(default_factory=dict)
    namespaces: dict[str, int] = field(default_factory=dict)

    def add(self, place: str, create: int, mod: int, since: int) -> None:
        """Count one object."""
        (self.created if create > since else self.older)[place] += 1
        self.changed[place] += create <= since < mod


def living(result: Result, since: int) -> Living | None:
    """Count the output of :data:`LIST` relative to the revision ``since``; None if this host's etcd does not answer."""
    listed, why = lines(result)
    if why:
        return Living(why=why)
    found = Living()
    for line in listed:
        match line.split():
            case ["page", revision, member, more, *_] if whole(revision) is not None and whole(member, 20) is not None:
                found.revision = found.revision or int(revision)
                found.member = f"{int(member):x}"
                found.whole = more == "end"
            case ["volume", create, mod, name] if whole(create) is not None and whole(mod) is not None:
                found.volumes[name] = int(create)
                found.add("persistentvolumes", int(create), int(mod), since)
            case ["namespace", create, mod, name] if whole(create) is not None and whole(mod) is not None:
                found.namespaces[name] = int(create)
                found.add("namespaces", int(create), int(mod), since)
            case [place, create, mod] if whole(create) is not None and whole(mod) is not None:
                found.add(place, int(create), int(mod), since)
            case ["late"]:
                found.whole, found.why = False, f"too many objects to list within {duration(SECONDS)}"
            case ["failed", *said]:
                found.whole, found.why = False, " ".join(said)[:200] or "etcd does not answer"
    return found if found.revision or found.why else None


@dataclass(frozen=True)
class Names:
    """The names of objects of one kind that were created or deleted since the snapshot."""

    created: tuple[str, ...] = ()
    deleted: tuple[str, ...] = ()


NONE = Names()


@dataclass(frozen=True)
class Losses:
    """Lost objects by kind. An object that was deleted and created again counts as both."""

    created: Mapping[str, int]
    changed: Mapping[str, int]
    deleted: Mapping[str, int]
    volumes: Names = NONE
    namespaces: Names = NONE

    def __bool__(self) -> bool:
        return bool(self.created or self.changed or self.deleted)

    def words(self) -> str:
        """Return a short summary."""
        pairs = (("created", self.created), ("changed", self.changed), ("deleted", self.deleted))
        return "; ".join(f"{sum(kinds.values())} {what} ({shown(kinds)})" for what, kinds in pairs if kinds)

    def figures(self) -> dict[str, int]:
        """Return the number of objects, for programs."""
        pairs = (("created", self.created), ("changed", self.changed), ("deleted", self.deleted))
        return {what: sum(kinds.values()) for what, kinds in pairs}


def losses(content: Content, now: Living) -> Losses:
    """Return the changes in the running cluster that a restore of this content would undo."""
    created, changed, older = (_by_kind(counted) for counted in (now.created, now.changed, now.older))
    restless = {*map(named, RESTLESS), "other"}
    deleted = {k: n - older[k] for k, n in content.kinds.items() if n > older[k] and k not in restless}
    volumes = _names(now.volumes, content.volumes, content.revision)
    return Losses(created, changed, deleted, volumes, _names(now.namespaces, content.namespaces, content.revision))


def _names(now: Mapping[str, int], before: Sequence[str], revision: int) -> Names:
    """Compare the running cluster's names, with the revision of their creation, with those at the revision."""
    there = {name for name, create in now.items() if create <= revision}
    return Names(tuple(sorted(set(now) - there)), tuple(sorted({*before} - there)))


def written(now: Living) -> Losses:
    """Return the writes to the running cluster since the revision of :func:`living`, without deletions."""
    return Losses(_by_kind(now.created), _by_kind(now.changed), {})


def _by_kind(places: Mapping[str, int]) -> Counter[str]:
    kinds: Counter[str] = Counter()
    for place, count in places.items():
        kinds[named(place)] += count
    return +kinds


class WhatIsLost(OfContent):
    """Writes since the snapshot, which a restore loses."""

    advice = "Use a newer snapshot, or save the new objects first."
    severity, tells = Severity.WARNS, True
    order = 46

    def asks(self, n: Target) -> Sequence[Command]:
        """All keys with their revisions, from the first host with a running etcd. This needs no quorum."""
        if not is_node(n):
            return ()
        asked = clients.etcdctl(n, timeout=6, early=True).words()
        own = next(word for word in asked if word.startswith("--endpoints="))
        etcdctl = [word for word in asked if word != own]
        earlier = n.plan.nodes[: n.plan.nodes.index(n.node)]
        before = " ".join(",".join(node.client_urls) for node in earlier)
        words = (own.removeprefix("--endpoints="), before, str(SECONDS), "0", "", *etcdctl)
        return [replace(script(LIST, *words, timeout=SECONDS + 6 * len(n.plan.nodes) + 10), large=True)]

    def of(self, plan: Plan, content: Content, answers: Answers, now: float) -> Iterator[Finding]:
        """Only warn: the responder decides which losses are acceptable."""
        seen = [(node, living(results[0], content.revision)) for node, results in heard(answers, plan.nodes)]
        lists = sorted(((n, one) for n, one in seen if one), key=lambda pair: not pair[1].revision)
        age = _age(content, now)
        if plan.snapshot.account:
            yield from self._recovered(json.loads(plan.snapshot.account), content, lists, age)
            return
        if lists and lists[0][1].revision:
            yield from self._compared(*lists[0], content, age)
            return
        if not seen:
            return
        why = next((one.why for _, one in lists), "no etcd answers")
        saw = f"the snapshot was taken {age}; cannot find out what has changed since then: {why}"
        yield self.warns("", saw, "check whether you have a newer snapshot", _when(content))

    def _recovered(
        self, account: Mapping[str, Any], content: Content, lists: Sequence[tuple[Node, Living]], age: str
    ) -> Iterator[Finding]:
        """Report what the log showed. A running cluster may have taken more writes since it was read."""
        if lists and lists[0][1].revision > content.revision:
            yield from self._compared(*lists[0], content, age, "the restored data is from")
        else:
            figures = {**_when(content), **account["lost"], "at_least": not account["complete"]}
            yield self.ok("", f"the data is from {age}", figures)
        for note in account["notes"]:
            data = {"note": note["id"], **note["data"]}
            yield self.warns("", note["saw"], note["do"], data) if note["do"] else self.ok("", note["saw"], data)

    def _compared(
        self, node: Node, now: Living, content: Content, age: str, what: str = "the snapshot was taken"
    ) -> Iterator[Finding]:
        gap = now.revision - content.revision
        taken_at = f"{what} {age}, {gap} revisions before the current one on {node.name}"
        do = "if you need these changes, use a newer snapshot, or save the objects first (kubectl get KIND -A -o yaml)"
        if gap < 0:
            saw = (
                f"the snapshot was taken {age}, at revision {content.revision}, but etcd on {node.name} is only at "
                f"revision {now.revision}: the snapshot is from another cluster, or this cluster was restored later"
            )
            yield self.warns("", saw, "check manually that the snapshot is from this cluster", _when(content))
            return
        if not now.whole:
            yield self.warns(
                "", f"{taken_at}; could not count the objects that have changed since: {now.why}", do, _when(content)
            )
            return
        found = losses(content, now)
        other = bool(content.members) and now.member not in {m.id for m in content.members}
        if other:
            taken_at += (
                " (the snapshot is from another cluster, or this cluster was restored later, so there may be more "
                "changes than counted)"
            )
        data = {**_when(content), **found.figures(), "at_least": other}
        if found:
            saw = f"{taken_at}; changes since then: {found.words()}; Leases and events are not counted"
            yield self.warns("", saw, do, data)
        else:
            yield self.ok("", f"{taken_at}; since then, Kubernetes wrote only Leases and events", data)
        yield from self._namespaces(found.namespaces)
        yield from self._volumes(found)

    def _namespaces(self, found: Names) -> Iterator[Finding]:
        if found.created:
            saw = f"these namespaces were created after the snapshot, and will be gone: {names(found.created)}"
            yield self.warns("", saw, "save their objects first: kubectl get all,configmap,secret -n NAME -o yaml")
        if found.deleted:
            saw = f"these namespaces were deleted after the snapshot, and will be back: {names(found.deleted)}"
            yield self.warns("", saw, "no action needed if that is why you restore")

    def _volumes(self, found: Losses) -> Iterator[Finding]:
        if found.volumes.created:
            saw = (
                "the restored cluster will not know these persistent volumes, which were created after the snapshot: "
                f"{names(found.volumes.created)}"
            )
            do = (
                "save the objects before the restore (kubectl get pv,pvc -A -o yaml); the data on the volumes is not "
                "changed"
            )
            yield self.warns("", saw, do)
        if found.volumes.deleted:
            saw = (
                "the restore brings back the objects of these persistent volumes, which were deleted after the "
                f"snapshot: {names(found.volumes.deleted)}"
            )
            do = "the data on these volumes may be gone: check which pods use them, then delete the volumes again"
            yield self.warns("", saw, do)


def taken(content: Content) -> tuple[float, str]:
    """Return when the snapshot was taken, in seconds since 1970, and the source of that time."""
    written = content.touched[3] / 1e9
    if 0 < content.renewed <= written:  # a node's clock may run ahead of the file's date
        return content.renewed, "according to its newest Lease"
    return written, "according to the file's date, which copying may have changed"


def _when(content: Content) -> dict[str, Any]:
    return {"taken": datetime.fromtimestamp(taken(content)[0], UTC).isoformat(timespec="seconds")}


def _age(content: Content, now: float) -> str:
    at, how = taken(content)
    date = datetime.fromtimestamp(at, UTC).strftime("%Y-%m-%dT%H:%MZ")
    return f"{duration(max(0, now - at))} ago ({date}, {how})"
