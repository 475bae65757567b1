"""Which ways are open, and which one comes first. Pure. A repair loses nothing, so it comes before a restore."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from enum import StrEnum

from runbook.base.errors import NextStep
from runbook.discovery.triage.facts import Cluster, Data, Member, names

RESTORE_OUTAGE = "the API is down for about a minute, and longer with a large database; pods keep running"


class Kind(StrEnum):
    """The ways out."""

    NOTHING = "nothing"
    RESTART = "restart"
    RENEW = "renew-certificates"
    ALARM = "clear-alarm"
    REPLACE = "replace-member"
    SURVIVOR = "survivor"
    POINT = "point-in-time"
    SNAPSHOT = "snapshot"


@dataclass(frozen=True)
class Way:
    """``why`` says why a way is open or closed, ``why_not`` why an open one is not the first.

    A restore has a ``source``, if one is known, and a ``plan`` file. A step without a command is work for a person.
    """

    id: Kind
    open: bool
    why: str
    why_not: str = ""
    loses: str = ""
    outage: str = ""
    source: str = ""
    plan: str = ""
    steps: tuple[NextStep, ...] = ()


def decide(cluster: Cluster) -> list[Way]:
    """Return all ways: the recommended one, the other open ones, then the closed ones."""
    # etcd adds a member only while all others are connected. A host that is silent may come back.
    others_serve = all(m.serves for m in cluster.members if not m.broken)
    repairs = (_replace, _restart) if others_serve else (_restart, _replace)
    restores = (_point, _snapshot, _nothing) if cluster.deletions else (_nothing, _point, _snapshot)
    # Every other way needs valid certificates, and an alarm makes the controllers crash.
    ways = [judge(cluster) for judge in (_renew, _alarm, *repairs, _survivor, *restores)]
    first, *others = sorted(ways, key=lambda way: not way.open)
    return [replace(first, why_not=""), *others]


def _nothing(c: Cluster) -> Way:
    if not c.quorum or c.down or c.broken or c.alarms or any(m.expired for m in c.members):
        return Way(Kind.NOTHING, False, "the cluster is not healthy")
    why = "etcd has quorum and no alarm, and the control plane works on every host that answered"
    loses = "the deleted namespace stays deleted" if c.deletions else "nothing"
    return Way(Kind.NOTHING, True, why, "it is right only if the deletion was intended", loses, "none")


def _renew(c: Cluster) -> Way:
    if not (expired := [m for m in c.members if m.expired]):
        return Way(Kind.RENEW, False, "no expired certificate was found")
    why = f"certificates have expired on {names(expired)}; a restore would not renew them"
    return Way(Kind.RENEW, True, why, "", "nothing", "about a minute on each host, while its control plane restarts")


def _alarm(c: Cluster) -> Way:
    if not c.alarms:
        return Way(Kind.ALARM, False, "no member reports an alarm")
    if any(m.blamed or m.data is Data.CORRUPT for m in c.members):
        return Way(Kind.ALARM, False, "the members have different data; clearing the CORRUPT alarm would hide that")
    if not c.quorum or not c.viable:
        return Way(Kind.ALARM, False, "that needs a quorum of members with intact data")
    loses = "no object, but the old revisions: afterwards, going back in time needs a snapshot"
    outage = "writes fail until the last step; each member pauses while it defragments"
    why = f"etcd refuses writes because of the alarm {' and '.join(c.alarms)}, but its data is intact"
    return Way(Kind.ALARM, True, why, "it needs valid certificates", loses, outage)


def _restart(c: Cluster) -> Way:
    if not c.viable:
        return Way(Kind.RESTART, False, f"without the data of {names(c.broken)}, no quorum can form")
    if not c.down:
        return Way(Kind.RESTART, False, "nothing is stopped on a host with usable data")
    why = f"the control plane is not fully up on {names(c.down)}, and no damage to the data was found there"
    if silent := [m for m in c.down if m.silent]:
        why += f" (not read: {names(silent)})"
    outage = "none for etcd" if c.quorum else f"until {c.majority} of {c.voters} members run, then about a minute"
    return Way(Kind.RESTART, True, why, "it does not fix the fault above", "nothing", outage)


def to_replace(c: Cluster) -> list[Member]:
    """Return the broken members, or else those that do not serve."""
    return c.broken or [m for m in c.members if not m.serves]


def _replace(c: Cluster) -> Way:
    if not (members := to_replace(c)):
        return Way(Kind.REPLACE, False, "every member serves, and no damaged data was found")
    # Stopping a member that serves must leave a quorum, even if one of the others is only a learner.
    spare = c.voters - c.majority if any(m.serves for m in members) else c.spare
    if not (c.quorum and c.viable) or sum(not m.serves or m.broken for m in c.members) > spare:
        return Way(Kind.REPLACE, False, f"that needs {c.majority} serving of {c.voters} members, with intact data")
    why = f"the data of {names(members)} is unusable" if c.broken else f"etcd does not serve on {names(members)}"
    later = "the fault above must be fixed first" if c.broken else "it is needed only if the member cannot come back"
    apart = [m for m in members if m.data in (Data.EMPTY, Data.FOREIGN)]
    loses = f"only what was written to the separate cluster on {names(apart)}" if apart else "nothing"
    outage = "until the alarm is cleared" if c.alarms else "none, if no other member fails meanwhile"
    if c.voters == 1:
        outage = "from `member add` until the new member runs"
    return Way(Kind.REPLACE, True, f"{why}; the other members have quorum and all data", later, loses, outage)


def _survivor(c: Cluster) -> Way:
    if c.quorum and c.viable:
        return Way(Kind.SURVIVOR, False, "the cluster has quorum, and serves this data already")
    if not c.survivor:
        return Way(Kind.SURVIVOR, False, "no usable database and log were found on the members' disks")
    state = "the cluster has no quorum" if c.viable else f"the data of {names(c.broken)} is unusable"
    loses = "no acknowledged write: a majority of the logs is intact"
    if not c.complete:
        loses = "writes that only the lost members had; none if the survivor was up to date"
    later = "it is needed only if no majority can come back" if c.viable else "it needs valid certificates"
    why = f"{state}; the freshest disk that is left can restore the cluster"
    return Way(Kind.SURVIVOR, True, why, later, loses, RESTORE_OUTAGE, c.survivor + "?force=true" * c.quorum)


def _point(c: Cluster) -> Way:
    if not c.deletions:
        why = "no recent deletion of a namespace was found; for other accidents, see `runbook history`"
        return Way(Kind.POINT, False, why)
    deletion, taken = c.deletions[-1], c.snapshot.revision
    why = f"the namespace {deletion.namespace} was deleted at about {deletion.time or f'revision {deletion.revision}'}"
    if taken and c.logged - 1 <= taken < deletion.revision:
        base = c.snapshot.url  # the next compaction does not close this window
    elif c.survivor and c.compacted < deletion.revision:
        base = c.survivor
    elif taken and taken < deletion.revision:
        return Way(Kind.POINT, False, f"{why}, but etcd has compacted, and its log begins after the snapshot")
    else:
        base = "" if taken else c.snapshot.url
    source = base and f"{base}{'&' if '?' in base else '?'}until=before-delete:namespace/{deletion.namespace}"
    loses = f"every change since then, in all namespaces; writes to objects so far: {deletion.later}"
    why += "; restore only if that was an accident"
    return Way(Kind.POINT, True, why, "the fault above comes first", loses, RESTORE_OUTAGE, source)


def _snapshot(c: Cluster) -> Way:
    has_data = c.survivor or (c.viable and c.quorum)
    if has_data and not c.snapshot.url:
        return Way(Kind.SNAPSHOT, False, "no --snapshot was given, and a member still has data")
    why = "a snapshot was given" if has_data else "no disk that was read has data that can be trusted"
    loses = "every change since the snapshot"
    newest = max((m.revision for m in c.members if m.data is Data.INTACT), default=0)
    if c.snapshot.revision and newest >= c.snapshot.revision:
        loses += f": it has revision {c.snapshot.revision}, and the members have {newest}"
    return Way(Kind.SNAPSHOT, True, why, "it is the last resort", loses, RESTORE_OUTAGE, c.snapshot.url)


def warnings(c: Cluster) -> Iterator[tuple[str, str]]:
    """Yield ID and text of what matters on every way."""
    if empty := [m for m in c.members if m.data is Data.EMPTY]:
        danger = "kubelets that reach its API server may delete their pods: take it out of the load balancer now"
        yield "empty-cluster", f"{names(empty)} has started a new, empty cluster, which can look healthy; {danger}"
    if c.survivor and not c.quorum and (c.snapshot.revision or 0) > max(m.revision for m in c.members):
        yield "snapshot-newer", "the snapshot has a higher revision than every database: preview both plans"
    if c.deletions and c.compacted < c.deletions[-1].revision:
        yield "window-closes", "after the next compaction, within minutes, undoing the deletion needs a snapshot"
    if earlier := [deletion.namespace for deletion in c.deletions[:-1]]:
        said = f"namespaces that were deleted earlier: {len(earlier)}, most recently {', '.join(earlier[-5:])}"
        yield "more-deletions", f"{said}; to get one back too, name it after before-delete: instead"
