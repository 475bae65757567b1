"""Remove old snapshots that no tier of the plan keeps, and never a file that runbook did not write.

A snapshot is removed first, its sidecar last. After an interruption the sidecar still names the cluster, and the next
prune removes it.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from typing import Any

from runbook.backup.arguments import Tell, Where, _no_plan, translate_errors
from runbook.base.text import columns, plural, size, stamp
from runbook.base.waits import WAITS
from runbook.model.retention import Keep, Taken, reasons
from runbook.stores import catalogue
from runbook.stores.base import Store, StoreTrouble
from runbook.stores.catalogue import Catalogue
from runbook.stores.sealing import Counted
from runbook.stores.sidecar import BUNDLE, SUFFIX, Sidecar, base_of, cluster_of
from runbook.stores.upload import rfc3339

ACTIVE = timedelta(days=1)
"""A log that has grown within this time may have newer data than any snapshot, so its base is kept."""
TRUSTED = timedelta(hours=1)
"""A snapshot that was stored or verified within this time is not read again, or each backup would travel twice."""


@dataclass(frozen=True)
class Verdict:
    """The decision about one snapshot. ``why``: the reasons to keep it; () to remove it."""

    name: str
    size: int
    at: str
    why: tuple[str, ...]


@dataclass(frozen=True)
class Pruning:
    """Snapshots to keep, snapshots to remove, sidecars without a snapshot, and log segments to remove."""

    kept: tuple[Verdict, ...]
    goes: tuple[Verdict, ...]
    orphans: tuple[str, ...] = ()
    segments: tuple[str, ...] = ()
    unreadable: tuple[str, ...] = ()
    """Snapshots that stay without a verdict, because the store did not deliver their sidecars."""
    bundled: frozenset[str] = frozenset()
    """The snapshots and orphans that have a bundle in the store."""
    to_read: Sidecar | None = None
    """The snapshot that must prove to be unchanged before any other is removed."""


def judge(found: Catalogue, cluster: str, keep: Keep, now: datetime) -> Pruning:
    """Decide which snapshots of this cluster to keep. Other clusters in the same store have their own plans.

    A snapshot with any problem is kept: a person must decide. Only suspect ones expire, or they would fill the store.
    """
    own = [i for i in found.items if i.sidecar and i.sidecar.cluster == cluster]
    judged = [(i, i.sidecar) for i in own if i.sidecar and (i.suspect or not i.why)]
    taken = [Taken(i.name, sidecar.taken, i.good, i.suspect, sidecar.revision) for i, sidecar in judged]
    why = reasons(taken, keep, now)
    if (base := found.followed(cluster)) and base.name in why:
        end = found.logs[base.name][-1].at
        # After the loss of a cluster, its log stays the newest data for however long the outage lasts.
        if now - end < ACTIVE or not any(t.verified and t.at and t.at > end for t in taken):
            why[base.name].append("base of the shipped log")
    bundled = [sidecar for item, sidecar in judged if item.good and sidecar.bundle]
    if bundled and not why[newest := max(bundled, key=lambda sidecar: sidecar.order).name]:
        why[newest].append("has the newest bundle")
    complete = [sidecar for sidecar in bundled if sidecar.bundle and not sidecar.bundle.is_incomplete]
    if complete and not why[newest := max(complete, key=lambda sidecar: sidecar.order).name]:
        why[newest].append("has the newest complete bundle")
    verdicts = [Verdict(i.name, i.entry.size, i.sidecar.at, tuple(why.get(i.name, [i.why]))) for i in own if i.sidecar]
    orphans = tuple(s.name for s in found.orphans if s.cluster == cluster)
    goes = tuple(v for v in verdicts if not v.why)
    stay = {i.name for i in found.items} - {v.name for v in goes}
    baseless = (name for name in found.logs if cluster_of(name) == cluster and name not in stay)
    segments = tuple(segment for name in baseless for segment in found.segments(name))
    unreadable = tuple(item.name for item in found.unreadable(cluster))
    to_read = _to_read([sidecar for item, sidecar in judged if item.good], stay, now)
    return Pruning(tuple(v for v in verdicts if v.why), goes, orphans, segments, unreadable, found.bundled, to_read)


def _to_read(good: Sequence[Sidecar], stay: set[str], now: datetime) -> Sidecar | None:
    """Return the newest snapshot that stays, if good ones go and it is the only one left or its mark is old."""
    left = [sidecar for sidecar in good if sidecar.name in stay]
    if not left or len(left) == len(good):
        return None
    newest = max(left, key=lambda sidecar: sidecar.order)
    if len(left) == 1 or now - datetime.fromisoformat(newest.verified) > TRUSTED:
        return newest
    return None


def carry_out(
    store: Store, pruning: Pruning, locked: list[str] | None = None, tell: Callable[[str], None] = lambda _: None
) -> Iterator[str]:
    """Remove snapshots, oldest first, and yield the name of each removed one.

    A file that the store's retention protects is added to ``locked``, and left for a later prune. Raises StoreTrouble:
    at once if the store does not answer or ``to_read`` is damaged, and at the end if the store has refused for another
    reason. ``tell`` gets the progress of that reading.
    """
    if pruning.to_read:
        _require_unchanged(store, pruning.to_read, tell)
    refused: list[StoreTrouble] = []

    def removed(name: str) -> bool:
        try:
            store.remove(name)
        except StoreTrouble as error:
            if error.transient:
                raise
            if error.reason != "locked":
                refused.append(error)
            elif locked is not None:
                locked.append(name)
            return False
        return True

    def remove_rest(name: str) -> None:
        if name not in pruning.bundled or removed(name + BUNDLE):
            removed(name + SUFFIX)

    staying = set()
    for verdict in sorted(pruning.goes, key=lambda v: v.at):
        if removed(verdict.name):
            remove_rest(verdict.name)
            yield verdict.name
        else:
            staying.add(verdict.name)
    for name in pruning.orphans:
        remove_rest(name)
    for name in sorted(pruning.segments, reverse=True):  # from the end, so that an interruption leaves no gap
        if base_of(name) not in staying and not removed(name):
            staying.add(base_of(name))
    if refused:
        raise refused[0]


def _require_unchanged(store: Store, sidecar: Sidecar, tell: Callable[[str], None]) -> None:
    """Read the stored file, which needs no key. If it has changed, mark it as damaged and raise StoreTrouble."""
    whole = size(sidecar.stored.size)
    tell(f"reading {sidecar.name} ({whole}), to see that it is intact before others are removed")
    stored, spoke = Counted(store.read(sidecar.name)), time.monotonic()
    for _ in stored:
        if time.monotonic() - spoke >= WAITS.next_notice:
            spoke = time.monotonic()
            tell(f"read {size(stored.size)} of {whole}")
    if (stored.size, stored.sha256) == (sidecar.stored.size, sidecar.stored.sha256):
        return
    fault = "does not have the SHA-256 in its metadata file"
    what = f"nothing was pruned, because {sidecar.name} {fault}"
    damaged = replace(sidecar, verified="", damaged=f"{rfc3339(datetime.now(UTC))}: the stored file {fault}")
    try:
        store.write(sidecar.name + SUFFIX, [damaged.json().encode()], over=True)
    except StoreTrouble as error:
        raise StoreTrouble(f"{what}, and cannot be marked as damaged: {error.what}", error.do) from error
    raise StoreTrouble(f"{what}, and is now marked as damaged", "check the store, and take a new snapshot")


def locked_note(locked: Sequence[str]) -> str:
    """Say that these files stay for now."""
    return f"the store's retention still protects {plural(len(locked), 'old file')}; a later prune tries again"


def prune(at: Where, *, dry_run: bool, confirm: Callable[[str], None], tell: Tell) -> tuple[dict[str, Any], str]:
    """Remove the snapshots that no tier keeps. Raises UsageError without a plan, because only a plan has tiers."""
    backup = at.backup
    if backup is None:
        raise _no_plan(at.word, "prune")
    now = datetime.now(UTC)
    gone: list[str] = []
    locked: list[str] = []
    with translate_errors(
        [at.typed("list")], "snapshots that were reported as removed are gone; all others are unchanged"
    ):
        listed = catalogue.read(at.store, now)
        for warning in at.store.missing_disks():
            tell(f"warning: {warning}")
        for item in listed.unread(backup.name):
            tell(f"warning: {item.name} is kept and not counted: it is {item.why}")
        judged = judge(listed, backup.name, backup.keep, now)
        if not dry_run and (judged.goes or judged.orphans or judged.segments):
            names = [v.name for v in judged.goes] + [f"{name}.json (its snapshot is gone)" for name in judged.orphans]
            many = f"{len(judged.goes)} of {plural(len(judged.goes) + len(judged.kept), 'snapshot')} of {backup.name}"
            many += f" and {len(judged.orphans)} metadata files without a snapshot" if judged.orphans else ""
            many += f" and {plural(len(judged.segments), 'log segment')}" if judged.segments else ""
            confirm("\n".join([f"  {name}" for name in names] + [f"Remove these ({many}) from {at.store.url}?"]))
            for name in carry_out(at.store, judged, locked, tell):
                tell(f"removed {name}")
                gone.append(name)
    if judged.unreadable:
        tell(f"warning: snapshots that stay because their metadata files cannot be read: {len(judged.unreadable)}")
    if locked:
        tell(locked_note(locked))
    document = {
        "store": at.store.url,
        "dry_run": dry_run,
        "kept": [{"name": v.name, "at": v.at, "why": list(v.why)} for v in judged.kept],
        "goes": [{"name": v.name, "at": v.at} for v in judged.goes],
        "removed": gone,
        "locked": locked,
        "orphans": list(judged.orphans),
    }
    rows = [("", "TAKEN", "NAME", "KEPT FOR")]
    rows += [("keep", stamp(v.at), v.name, ", ".join(v.why)) for v in judged.kept]
    rows += [("locked", stamp(v.at), v.name, "the store's retention") for v in judged.goes if v.name in locked]
    verb = "remove" if dry_run else "removed"
    rows += [(verb, stamp(v.at), v.name, "") for v in judged.goes if v.name not in locked]
    text = "\n".join(columns(rows)) if len(rows) > 1 else f"{at.store.url} has no snapshot of {backup.name}."
    return document, text
