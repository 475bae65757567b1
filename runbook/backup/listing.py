"""``runbook snapshot list``: the content of a store, as a table or a document."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime
from typing import Any

from runbook.backup import other_backups
from runbook.backup.arguments import StoreArgument, translate_errors
from runbook.base.errors import NextStep
from runbook.base.text import columns, duration, format_timestamp, size, utc
from runbook.members.choice_warnings import warning_about_newer_suspects
from runbook.model.cron import longest_gap
from runbook.sources.copies.in_store import StoreFiles
from runbook.sources.foreign import names
from runbook.sources.selection import describe_age
from runbook.stores import catalogue
from runbook.stores.sidecar import Sidecar


def list_store(store_argument: StoreArgument, now: datetime) -> tuple[dict[str, Any], str, list[str]]:
    """List the store: a JSON document, a table, and warnings."""
    with translate_errors([NextStep(store_argument.command_line("list"), "once the problem is fixed")]):
        contents = catalogue.read(store_argument.store, now)
        shelf = StoreFiles.from_store(store_argument.store)
        shown = {*shelf.top_level_backups, *(backup for backup in shelf.backups if names.is_likely(backup.entry))}
        deltas = [backup for backup in shelf.backups if names.delta_end(backup.entry.name)]
        shown.update(deltas[:1])  # the newest stands for all
        others = other_backups.summarize([backup for backup in shelf.backups if backup in shown])
        disk_warnings = store_argument.store.missing_disks()
    newest = contents.newest(store_argument.cluster)
    document = {
        "store": store_argument.store.url,
        "newest": newest.name if newest else None,
        "snapshots": [
            _item_document(item, now) | {"segments": len(contents.segments(item.name))} for item in contents.items
        ],
        "orphans": [orphan.name for orphan in contents.orphans],
        "foreign": list(contents.foreign),
        "backups": [other_backups.document(backup, reading, now) for backup, reading in others.items()],
    }
    tables = []
    warnings = disk_warnings
    if contents.items or contents.orphans or not others:
        tables = [_format_table(contents, store_argument, now)]
        warnings = [*disk_warnings, *_warnings(contents, store_argument, now)]
    if others:
        tables.append(other_backups.format_table(others, now, _verify_command(store_argument)))
    return document, "\n\n".join(tables), warnings


def _verify_command(store_argument: StoreArgument) -> str:
    return store_argument.store.command_line("verify", "NAME", store_argument.argument if store_argument.backup else "")


def _item_document(item: catalogue.CatalogueItem, now: datetime) -> dict[str, Any]:
    document: dict[str, Any] = {
        "name": item.name,
        "good": item.is_good,
        "why": item.why,
        "stored_size": item.entry.size,
    }
    document["later_release"] = item.is_from_later_release
    if item.sidecar:
        fields = item.sidecar.document()
        stored = fields.pop("stored")
        document |= fields | {"age_seconds": round((now - item.sidecar.taken_at).total_seconds())}
        document |= {"compressed": stored["compressed"], "recipients": list(stored["recipients"])}
        document["encrypted"] = "age" if stored["recipients"] else ""
    return document


def _format_table(contents: catalogue.Catalogue, store_argument: StoreArgument, now: datetime) -> str:
    if not contents.items:
        text = (
            f"{store_argument.store.url} has no snapshot. "
            "Check the prefix: snapshots of runbook in its folders do not count."
        )
        if not store_argument.store.machine:
            text += "\nA bucket with versions or Object Lock may still have deleted ones: see docs/reference/stores.md."
        return text
    header = ("", "AGE", "REVISION", "SIZE", "STORED", "VERIFIED", "ENCRYPTED", "NAME")
    lines = list(columns([header, *(_format_row(item, now) for item in contents.items)]))
    notes = [f"{item.name}: {item.why or 'never verified'}" for item in contents.items if not item.is_good]
    notes += [f"{base}: followed until {utc(log[-1].modified_at)}" for base, log in contents.logs.items()]
    notes += _notes_about_bundles(contents)
    if notes:
        lines += ["", *notes]
    return "\n".join(lines)


def _format_row(item: catalogue.CatalogueItem, now: datetime) -> tuple[str, ...]:
    mark = "+" if item.is_good else "-"
    stored_size = size(item.entry.size)
    sidecar = item.sidecar
    if sidecar is None:
        return mark, "?", "?", "?", stored_size, "never", "?", item.name
    age = describe_age(sidecar.taken_at, now).removesuffix(" old")
    verified = format_timestamp(sidecar.verified) if sidecar.verified else "never"
    encrypted = "age" if sidecar.stored.recipients else "no"
    return mark, age, str(sidecar.revision), size(sidecar.size), stored_size, verified, encrypted, item.name


def _notes_about_bundles(contents: catalogue.Catalogue) -> Iterator[str]:
    bundles = {item.name: item.sidecar.bundle for item in contents.items if item.sidecar and item.sidecar.bundle}
    usable = []
    for name, bundle in bundles.items():
        if name not in contents.bundled:
            yield f"{name}: its bundle is missing from the store"
        elif bundle.is_incomplete:
            yield f"{name}: its bundle is incomplete; `snapshot verify` says why"
        else:
            usable.append(bundle)
    if bundles:
        yield f"snapshots with a bundle for new machines: {len(usable)} of {len(contents.items)}"
    if unknown := [bundle for bundle in usable if bundle.complete is None]:
        yield f"bundles of 0.3.0 that `snapshot verify` has not checked yet: {len(unknown)}"


def _warnings(contents: catalogue.Catalogue, store_argument: StoreArgument, now: datetime) -> list[str]:
    warnings = []
    newest = contents.newest(store_argument.cluster)
    if contents.items and newest is None:
        of_cluster = f" of {store_argument.cluster}" if store_argument.cluster else ""
        warnings.append(
            f"the store has no verified snapshot{of_cluster}; to verify one: {_verify_command(store_argument)}"
        )
    if newest and newest.sidecar:
        warnings += _warnings_about_newest(newest.sidecar, contents, store_argument, now)
    warnings += [
        f"{orphan.name} is gone, but its metadata file is still there; `runbook snapshot prune` removes it"
        for orphan in contents.orphans
    ]
    if contents.foreign:
        warnings.append(f"files in the store that runbook did not write, and never changes: {len(contents.foreign)}")
    return warnings


def _warnings_about_newest(
    newest: Sidecar, contents: catalogue.Catalogue, store_argument: StoreArgument, now: datetime
) -> Iterator[str]:
    if suspects := contents.suspects(newest.cluster, newest.taken_at):
        yield str(warning_about_newer_suspects(suspects))
    if unreadable := contents.unreadable(newest.cluster, newest.taken_at):
        yield f"?latest fails, because the metadata file of the newer {unreadable[0].name} cannot be read"
    if not store_argument.backup:
        return
    if store_argument.backup.bundle and (not newest.bundle or newest.bundle.is_incomplete):
        yield "the plan has `bundle: true`, but the newest good snapshot has no complete bundle"
    max_age = 2 * longest_gap(store_argument.backup.schedule.effective_cron)
    if (now - newest.taken_at).total_seconds() > max_age:
        yield f"the newest good snapshot is older than twice the schedule's interval ({duration(max_age)})"
