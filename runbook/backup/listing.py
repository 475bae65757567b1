"""``runbook snapshot list``: what a store can restore, and its content, as a text or a document."""

from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from runbook.backup import other_backups, other_tools_window, window_rows
from runbook.backup.arguments import StoreArgument, translate_errors
from runbook.backup.recovery_window import RecoveryWindow, find_own_window
from runbook.base.errors import RepeatCommand
from runbook.base.layout import Screen
from runbook.base.text import columns, duration, plural, rough_age, size
from runbook.plan.cron import longest_gap
from runbook.plan.fork import Forks
from runbook.snapshots.members.choice_warnings import warning_about_newer_suspects
from runbook.snapshots.sources.copies.given_up import warn_of_unused_records
from runbook.snapshots.sources.copies.in_store import StoreFiles
from runbook.snapshots.sources.foreign import names
from runbook.snapshots.sources.foreign.belonging import WantedCluster
from runbook.snapshots.sources.opening.stored import Backup
from runbook.snapshots.sources.selection import judge_by_forks, read_forks, read_past_given_up
from runbook.snapshots.stores import catalogue
from runbook.snapshots.stores.base import Store
from runbook.snapshots.stores.cluster_names import all_names_of
from runbook.snapshots.stores.sidecar import Sidecar

FindLastDrill = Callable[[Store, Collection[str]], window_rows.LastDrill | None]
_DEFAULT_COLUMNS = 80
_LABEL_WIDTH = 13
_OPTIONAL_COLUMNS = ("STORED", "CLUSTER", "REVISION", "AGE")
"""In the order in which they give way to long names."""


@dataclass(frozen=True)
class Listing:
    """The result for programs and for people."""

    window: RecoveryWindow
    last_drill: window_rows.LastDrill | None
    document: dict[str, Any]
    text: str
    warnings: Sequence[str]


def list_store(
    argument: StoreArgument,
    now: datetime,
    find_last_drill: FindLastDrill,
    *,
    read_all: bool,
    max_age: float | None = None,
) -> Listing:
    """List the store. Without ``read_all``, only the metadata files that decide the answer are read.

    With a ``max_age`` in seconds, another tool's file counts only once it was read.
    """
    store = argument.store
    retry = RepeatCommand.unchanged("once the problem is fixed")
    with translate_errors([retry]), store.cached_listing():
        contents = catalogue.read(store, now) if read_all else catalogue.read_overview(store, now)
        forks = read_forks(store, contents, Forks.for_members(node.peer_urls for node in argument.members))
        contents = read_past_given_up(store, contents, forks, now)
        files = StoreFiles.from_store(store, WantedCluster(() if argument.needs_bundle else argument.members))
        others = other_backups.summarize(_choose_shown(files))
        own = find_own_window(argument, contents, files, forks, now)
        if max_age:
            window, others = other_tools_window.add_chosen_file(own, argument, contents, files, forks, others, now)
        else:
            window = other_tools_window.add_files_by_name(own, files, others, now)
        drill = find_last_drill(store, _names_in_evidence(argument, contents, window))
        warnings = [*store.missing_disks(), *map(str, warn_of_unused_records(forks))]
    given_up = {
        item.name for item in contents.items if item.sidecar and judge_by_forks(store, item.sidecar, forks).abandoned
    }
    newest = contents.newest(window.snapshot.cluster if argument.restore and window.snapshot else argument.cluster)
    screen = Screen(Screen.current().columns or _DEFAULT_COLUMNS)
    lines = []
    for label, text in window_rows.build_rows(window, drill, now):
        lines += screen.labelled(label, text, _LABEL_WIDTH)
    if contents.items or contents.orphans or not others:
        lines += _format_table(*_build_table(contents, given_up, argument, now), screen)
        warnings += _warnings(contents, newest, argument, now)
    if others:
        lines += _format_table(*other_backups.build_table(others, now, _verify_command(argument)), screen)
    warnings += _warn_of_other_source(argument, window)
    document = {
        "store": store.url,
        **window_rows.build_document(window, drill),
        "newest": newest.name if newest else None,
        "snapshots": [
            _item_document(item, now)
            | {"segments": len(contents.segments(item.name)), "given_up": item.name in given_up}
            for item in contents.items
        ],
        "unread": contents.unread,
        "orphans": [orphan.name for orphan in contents.orphans],
        "foreign": list(contents.foreign),
        "backups": [other_backups.document(backup, reading, now) for backup, reading in others.items()],
        "warnings": warnings,
    }
    return Listing(window, drill, document, "\n".join(lines), warnings)


def _choose_shown(files: StoreFiles) -> list[Backup]:
    shown = {*files.top_level_backups, *(backup for backup in files.backups if names.is_likely(backup.entry))}
    deltas = [backup for backup in files.backups if names.delta_end(backup.entry.name)]
    shown.update(deltas[:1])  # the newest stands for all
    return [backup for backup in files.backups if backup in shown]


def _names_in_evidence(argument: StoreArgument, contents: catalogue.Catalogue, window: RecoveryWindow) -> set[str]:
    """Return the names under which a drill of this cluster is recorded; none if the store does not show them."""
    cluster = window.snapshot.cluster if window.snapshot else argument.cluster
    return {argument.cluster, *all_names_of(contents.items, cluster)} - {""} if cluster else set()


def _warn_of_other_source(argument: StoreArgument, window: RecoveryWindow) -> Iterator[str]:
    if not argument.restore:
        return
    source = argument.restore.snapshot.source
    choice = source.partition("?")[2]
    if choice != "latest" and (window.logged or choice != "latest=verified"):
        yield f"this answer is for ?latest, but the plan restores {source}, which may be older"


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


def _format_table(rows: Sequence[Sequence[str]], notes: Sequence[str], screen: Screen) -> list[str]:
    """Return a table and its notes, each after an empty line."""
    for heading in _OPTIONAL_COLUMNS:
        if rows and heading in rows[0] and max(map(len, columns(rows))) > screen.columns:
            position = rows[0].index(heading)
            rows = [(*row[:position], *row[position + 1 :]) for row in rows]
    lines = ["", *columns(rows)] if rows else []
    if notes:
        lines.append("")
    for note in notes:
        lines += screen.wrap(note, rest="  ")
    return lines


def _build_table(
    contents: catalogue.Catalogue, given_up: Collection[str], store_argument: StoreArgument, now: datetime
) -> tuple[list[tuple[str, ...]], list[str]]:
    if not contents.items:
        notes = [
            f"{store_argument.store.url} has no snapshot. "
            "Check the path: runbook does not look for its own snapshots in subfolders."
        ]
        if not store_argument.store.machine:
            notes.append(
                "A bucket with versions or Object Lock may still contain deleted snapshots: see "
                "docs/reference/stores-and-ssh.md."
            )
        return [], notes
    rows = [("", "AGE", "REVISION", "STORED", "NAME"), *(_format_row(item, given_up, now) for item in contents.items)]
    notes = [f"{item.name}: {item.why or 'never verified'}" for item in contents.items if not item.is_good]
    usable = {item.name for item in contents.items if item.is_good}
    notes += [
        f"the log that was shipped after {base} cannot be restored without that snapshot"
        for base in contents.logs
        if base not in usable
    ]
    if usable:
        notes.append("a snapshot marked with + was verified, and has no known problem")
    if usable.intersection(given_up):
        notes.append("a snapshot marked with x was verified too, but has writes that a restore or a rollback gave up")
    if plain := sum(not item.sidecar.stored.recipients for item in contents.items if item.sidecar):
        notes.append(f"snapshots that are not encrypted: {plain} of {len(contents.items)}")
    notes += _notes_about_bundles(contents)
    if contents.unread:
        notes.append(f"not read: {plural(contents.unread, 'older snapshot')}; add --all to list every snapshot")
    return rows, notes


def _format_row(item: catalogue.CatalogueItem, given_up: Collection[str], now: datetime) -> tuple[str, ...]:
    mark = "-"
    if item.is_good:
        mark = "x" if item.name in given_up else "+"
    stored_size = size(item.entry.size)
    if item.sidecar is None:
        return mark, "?", "?", stored_size, item.name
    return mark, rough_age(item.sidecar.taken_at, now), str(item.sidecar.revision), stored_size, item.name


def _notes_about_bundles(contents: catalogue.Catalogue) -> Iterator[str]:
    bundles = {item.name: item.sidecar.bundle for item in contents.items if item.sidecar and item.sidecar.bundle}
    usable = []
    for name, bundle in bundles.items():
        if name not in contents.bundled:
            yield f"{name}: its bundle is missing from the store"
        elif (listed_size := contents.bundle_sizes[name]) != bundle.size:
            yield f"{name}: its bundle is damaged: it has {plural(listed_size, 'byte')} instead of {bundle.size}"
        elif bundle.is_incomplete:
            yield f"{name}: its bundle is incomplete; `snapshot verify` says why"
        elif not bundle.external_ca:
            usable.append(bundle)
    if bundles:
        yield (f"snapshots with a bundle for restoring on new machines: {len(usable)} of {len(contents.items)}")
    if external := sum(bundle.external_ca for bundle in bundles.values()):
        yield f"bundles that cannot build new machines, because the cluster has an external CA: {external}"
    if unknown := [bundle for bundle in usable if bundle.complete is None]:
        yield f"bundles from runbook 0.3.0 that `snapshot verify` has not checked yet: {len(unknown)}"


def _warnings(
    contents: catalogue.Catalogue, newest: catalogue.CatalogueItem | None, store_argument: StoreArgument, now: datetime
) -> list[str]:
    warnings = []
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
        yield f"?latest fails, because the metadata file of the newer snapshot {unreadable[0].name} is unreadable"
    if not store_argument.backup:
        return
    if store_argument.backup.bundle and (not newest.bundle or newest.bundle.is_incomplete):
        yield "the plan has `bundle: true`, but the newest good snapshot has no complete bundle"
    max_age = 2 * longest_gap(store_argument.backup.schedule.effective_cron)
    if (now - newest.taken_at).total_seconds() > max_age:
        yield f"the newest good snapshot is older than twice the schedule's interval ({duration(max_age)})"
