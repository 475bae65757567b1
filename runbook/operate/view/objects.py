"""The output of ``snapshot extract`` and ``snapshot diff``."""

import functools
import textwrap
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import asdict

from runbook.base.text import as_json, columns, list_briefly, listed, printable, visible
from runbook.operate.view.line_diff import format_line_diff
from runbook.operate.view.object_yaml import format_yaml
from runbook.snapshots.etcd_files.objects import controlled
from runbook.snapshots.etcd_files.objects.comparison import VERBS, DatabaseComparison, ObjectChange
from runbook.snapshots.etcd_files.objects.decoding import Json
from runbook.snapshots.etcd_files.objects.extraction import ExtractionNotes

_REASONS = {
    **controlled.REASONS,
    "object-encrypted": "encrypted; give the right --encryption-config",
    "object-needs-kms": "encrypted by a KMS plugin",
    "object-undecodable": "runbook cannot decode the data",
    "snapshot-invalid": "the entry is damaged",
}


def as_yaml(objects: Iterable[tuple[str, Json]], notes: ExtractionNotes) -> Iterator[str]:
    """Yield one document for each object, with comments on what it lacks. Control characters are escaped."""
    separator = ""
    for name, body in objects:
        comments = "".join(f"# {line}\n" for line in _list_comments(name, notes))
        yield separator + comments + format_yaml(body)
        separator = "---\n"


def _list_comments(name: str, notes: ExtractionNotes) -> Iterator[str]:
    yield printable(name)
    if stripped := notes.stripped[name]:
        yield from _wrap_paths("Stripped", stripped)
    if unknown := notes.unknown_fields.get(name):
        yield from _wrap_paths("MISSING, unknown to runbook", tuple(unknown))
    if volume := notes.volumes.get(name):
        yield "If its volume is Released, the claim stays Pending until you type:"
        yield printable(volume.command)


@functools.lru_cache(maxsize=256)
def _wrap_paths(title: str, paths: tuple[str, ...]) -> tuple[str, ...]:
    return tuple(textwrap.wrap(f"{title}: {listed(paths)}", 118, break_on_hyphens=False))


def as_list(objects: Iterable[tuple[str, Json]], notes: ExtractionNotes, source: Json) -> Iterator[str]:
    """Yield a List that kubectl can apply, piece by piece. The notes and ``source`` are its further keys."""
    yield _open_json({"apiVersion": "v1", "kind": "List"})
    yield from _format_json_member("items", (body for _, body in objects), 2)
    for name, note in (vars(notes) | {"volumes": map(asdict, notes.volumes.values())}).items():
        yield from _format_json_member(name, note, 2)
    yield _close_json(source)


def list_notes(notes: ExtractionNotes) -> Iterator[str]:
    """Yield what the responder must know, even if the objects go into a pipe."""
    if stripped := dict.fromkeys(path for paths in notes.stripped.values() for path in paths):
        yield f"Stripped (--raw keeps them): {listed(stripped)}"
    for reason in dict.fromkeys(notes.left_out.values()):
        names = controlled.rare_first(name for name, why in notes.left_out.items() if why == reason)
        max_names = 2 if reason == controlled.TRANSIENT else 20
        yield f"Left out ({_REASONS[reason]}): {list_briefly(map(printable, names), max_names)}"
    if notes.finished:
        finished = list_briefly(map(printable, notes.finished))
        yield f"warning: these have finished, and run again if you apply them: {finished}"
    if owned := [printable(name) for name, paths in notes.stripped.items() if "metadata.ownerReferences" in paths]:
        yield f"These lose their owners, which `runbook undelete` links again: {list_briefly(owned)}"
    if custom := list_briefly(map(printable, notes.with_status)):
        yield f"warning: kubectl drops a status that is a subresource, which `runbook undelete` sets: {custom}"
    for name, paths in notes.unknown_fields.items():
        yield f"warning: {name} lacks fields that this version of runbook does not know: {listed(paths)}"
    yield from _describe_volumes(notes)
    if notes.masked:
        yield "Secrets are masked, and cannot be applied. For their values, add -o FILE or --show-secrets."


def _describe_volumes(notes: ExtractionNotes) -> Iterator[str]:
    if notes.volumes:
        yield "A volume whose claim was deleted is Released, and the new claim stays Pending until you free the volume:"
        yield from (f"  {printable(volume.command)}" for volume in notes.volumes.values())
    if doomed := [printable(volume.name) for volume in notes.volumes.values() if volume.reclaim_policy == "Delete"]:
        yield (
            f"warning: the reclaim policy of {listed(doomed)} is Delete: such a volume and its data are deleted with "
            "the claim. For a new, empty volume, remove spec.volumeName from the claim."
        )


def format_differences(comparison: DatabaseComparison) -> Iterator[str]:
    """Yield the text piece by piece: a line for each object and each changed field, a table by kind, and the totals."""
    return (visible(f"{line}\n") for line in _format_difference_lines(comparison))


def _format_difference_lines(comparison: DatabaseComparison) -> Iterator[str]:
    yield from (f"- {name}" for name in comparison.removed())
    yield from (f"+ {name}" for name in comparison.added())
    for change in comparison.changed():
        yield from format_change(change)
    kinds = _count_by_kind(comparison)
    if kinds:
        rows = [[printable(kind), *map(str, counts.values())] for kind, counts in kinds.items()]
        yield from ("", *columns([["KIND", *map(str.upper, VERBS)], *rows]))
    totals = listed(f"{sum(counts[verb] for counts in kinds.values())} {verb}" for verb in VERBS)
    ignored = f", {comparison.ignored} with routine changes (--all shows them)" if comparison.ignored else ""
    yield f"{totals}, {comparison.unchanged} unchanged{ignored}"


def format_change(change: ObjectChange) -> Iterator[str]:
    """Yield a line for the object, and the lines for its changed fields."""
    yield f"~ {change.object}"
    yield from (f"    {line}" for field in change.fields for line in format_field(field))
    if change.unreadable:
        yield f"    the stored bytes differ: {_REASONS[change.unreadable]} ({change.unreadable})"


def _count_by_kind(comparison: DatabaseComparison) -> dict[str, dict[str, int]]:
    """Return the counts, for the kind with the most differences first."""
    ordered = sorted(comparison.kinds.items(), key=lambda pair: (-pair[1].total(), pair[0]))
    return {kind: {verb: counts[verb] for verb in VERBS} for kind, counts in ordered}


def differences_as_json(sides: Json, comparison: DatabaseComparison) -> Iterator[str]:
    """Yield one JSON document piece by piece. ``sides`` are its first keys."""
    yield _open_json(sides)
    yield from _format_json_member("added", comparison.added())
    yield from _format_json_member("removed", comparison.removed())
    yield from _format_json_member("changed", map(vars, comparison.changed()))
    counts = {"unchanged": comparison.unchanged, "ignored": comparison.ignored, "kinds": _count_by_kind(comparison)}
    yield _close_json(counts)


def _open_json(first_members: Json) -> str:
    return as_json(first_members, 2).removesuffix("\n}")


def _close_json(last_members: Json) -> str:
    return f",{as_json(last_members, 2).removeprefix('{')}\n"


def _format_json_member(name: str, items: Iterable[object], indent: int | None = None) -> Iterator[str]:
    """Yield a further key of an open document with its map or array. Without ``indent``, each item is one line."""
    if isinstance(items, Mapping):
        opening, closing = "{", "}"
        texts = (f"{as_json(key)}: {as_json(value, indent)}" for key, value in items.items())
    else:
        opening, closing = "[", "]"
        texts = (as_json(item, indent) for item in items)
    yield f',\n  "{name}": {opening}'
    comma = ""
    for text in texts:
        yield f"{comma}\n{text}".replace("\n", "\n    ")
        comma = ","
    yield f"\n  {closing}" if comma else closing


def format_field(field: Json) -> list[str]:
    """Return one line with both values of a field; for a text of several lines, a heading and a unified diff."""
    old = field.get("before")
    new = field.get("after")
    if isinstance(old, str) and isinstance(new, str) and "\n" in old and "\n" in new:
        lines = format_line_diff(old.split("\n"), new.split("\n"))
        return [f"{field['path']}:", *(f"  {line}" for line in lines)]
    old, new = (as_json(field[side]) if side in field else "(none)" for side in ("before", "after"))
    return [f"{field['path']}: {old} -> {new}"]
