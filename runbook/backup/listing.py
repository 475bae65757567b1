"""``runbook snapshot list``: the content of a store, as a table or a document."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime
from typing import Any

from runbook.backup import other_backups
from runbook.backup.arguments import Where, translate_errors
from runbook.base.errors import NextStep
from runbook.base.text import columns, duration, size, stamp, utc
from runbook.members.choice_warnings import passed_over
from runbook.model.cron import longest_gap
from runbook.sources.copies.in_store import Shelf
from runbook.sources.foreign import names
from runbook.sources.selection import aged
from runbook.stores import catalogue
from runbook.stores.sidecar import Sidecar


def listed(at: Where, now: datetime) -> tuple[dict[str, Any], str, list[str]]:
    """List the store: a JSON document, a table, and warnings."""
    with translate_errors([NextStep(at.typed("list"), "once the problem is fixed")]):
        found = catalogue.read(at.store, now)
        shelf = Shelf.of(at.store)
        shown = {*shelf.at_home, *(one for one in shelf.backups if names.is_likely(one.entry))}
        deltas = [one for one in shelf.backups if names.delta_end(one.entry.name)]
        shown.update(deltas[:1])  # the newest stands for all
        others = other_backups.readings([one for one in shelf.backups if one in shown])
        disks = at.store.missing_disks()
    newest = found.newest(at.cluster)
    document = {
        "store": at.store.url,
        "newest": newest.name if newest else None,
        "snapshots": [_document(item, now) | {"segments": len(found.segments(item.name))} for item in found.items],
        "orphans": [s.name for s in found.orphans],
        "foreign": list(found.foreign),
        "backups": [other_backups.document(backup, reading, now) for backup, reading in others.items()],
    }
    tables = []
    warnings = disks
    if found.items or found.orphans or not others:
        tables = [_table(found, at, now)]
        warnings = [*disks, *_warnings(found, at, now)]
    if others:
        tables.append(other_backups.table(others, now, _verify_command(at)))
    return document, "\n\n".join(tables), warnings


def _verify_command(at: Where) -> str:
    return at.store.typed("verify", "NAME", at.word if at.backup else "")


def _document(item: catalogue.Item, now: datetime) -> dict[str, Any]:
    known: dict[str, Any] = {"name": item.name, "good": item.good, "why": item.why, "stored_size": item.entry.size}
    known["later_release"] = item.later
    if item.sidecar:
        fields = item.sidecar.document()
        stored = fields.pop("stored")
        known |= fields | {"age_seconds": round((now - item.sidecar.taken).total_seconds())}
        known |= {"compressed": stored["compressed"], "recipients": list(stored["recipients"])}
        known["encrypted"] = "age" if stored["recipients"] else ""
    return known


def _table(found: catalogue.Catalogue, at: Where, now: datetime) -> str:
    if not found.items:
        text = f"{at.store.url} has no snapshot. Check the prefix: snapshots of runbook in its folders do not count."
        if not at.store.machine:
            text += "\nA bucket with versions or Object Lock may still have deleted ones: see docs/reference/stores.md."
        return text
    header = ("", "AGE", "REVISION", "SIZE", "STORED", "VERIFIED", "ENCRYPTED", "NAME")
    lines = list(columns([header, *(_format_row(item, now) for item in found.items)]))
    notes = [f"{item.name}: {item.why or 'never verified'}" for item in found.items if not item.good]
    notes += [f"{base}: followed until {utc(log[-1].at)}" for base, log in found.logs.items()]
    notes += _bundles(found)
    if notes:
        lines += ["", *notes]
    return "\n".join(lines)


def _format_row(item: catalogue.Item, now: datetime) -> tuple[str, ...]:
    mark = "+" if item.good else "-"
    stored_size = size(item.entry.size)
    sidecar = item.sidecar
    if sidecar is None:
        return mark, "?", "?", "?", stored_size, "never", "?", item.name
    age = aged(sidecar.taken, now).removesuffix(" old")
    verified = stamp(sidecar.verified) if sidecar.verified else "never"
    encrypted = "age" if sidecar.stored.recipients else "no"
    return mark, age, str(sidecar.revision), size(sidecar.size), stored_size, verified, encrypted, item.name


def _bundles(found: catalogue.Catalogue) -> Iterator[str]:
    named = {item.name: item.sidecar.bundle for item in found.items if item.sidecar and item.sidecar.bundle}
    usable = []
    for name, bundle in named.items():
        if name not in found.bundled:
            yield f"{name}: its bundle is missing from the store"
        elif bundle.is_incomplete:
            yield f"{name}: its bundle is incomplete; `snapshot verify` says why"
        else:
            usable.append(bundle)
    if named:
        yield f"snapshots with a bundle for new machines: {len(usable)} of {len(found.items)}"
    if unknown := [bundle for bundle in usable if bundle.complete is None]:
        yield f"bundles of 0.3.0 that `snapshot verify` has not checked yet: {len(unknown)}"


def _warnings(found: catalogue.Catalogue, at: Where, now: datetime) -> list[str]:
    warnings = []
    newest = found.newest(at.cluster)
    if found.items and newest is None:
        of_cluster = f" of {at.cluster}" if at.cluster else ""
        warnings.append(f"the store has no verified snapshot{of_cluster}; to verify one: {_verify_command(at)}")
    if newest and newest.sidecar:
        warnings += _warnings_about_newest(newest.sidecar, found, at, now)
    warnings += [
        f"{orphan.name} is gone, but its metadata file is still there; `runbook snapshot prune` removes it"
        for orphan in found.orphans
    ]
    if found.foreign:
        warnings.append(f"files in the store that runbook did not write, and never changes: {len(found.foreign)}")
    return warnings


def _warnings_about_newest(newest: Sidecar, found: catalogue.Catalogue, at: Where, now: datetime) -> Iterator[str]:
    if suspects := found.suspects(newest.cluster, newest.taken):
        yield str(passed_over(suspects))
    if unreadable := found.unreadable(newest.cluster, newest.taken):
        yield f"?latest fails, because the metadata file of the newer {unreadable[0].name} cannot be read"
    if not at.backup:
        return
    if at.backup.bundle and (not newest.bundle or newest.bundle.is_incomplete):
        yield "the plan has `bundle: true`, but the newest good snapshot has no complete bundle"
    max_age = 2 * longest_gap(at.backup.schedule.effective_cron)
    if (now - newest.taken).total_seconds() > max_age:
        yield f"the newest good snapshot is older than twice the schedule's interval ({duration(max_age)})"
