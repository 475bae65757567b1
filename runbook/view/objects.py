"""The output of ``snapshot extract`` and ``snapshot diff``."""

from __future__ import annotations

import difflib
import re
import textwrap
from collections.abc import Iterable, Iterator
from dataclasses import asdict

import yaml

from runbook.base.text import as_json, columns, listed, printable, visible
from runbook.etcd_files.objects import controlled
from runbook.etcd_files.objects.comparison import VERBS, DatabaseComparison, ObjectChange
from runbook.etcd_files.objects.decoding import Json
from runbook.etcd_files.objects.extraction import Extraction
from runbook.undelete.item import list_briefly

_AMBIGUOUS = re.compile(r"[yYnN]|[-+.0-9][-+.0-9_a-fA-FoOxX]*")
"""Strings for PyYAML that kubectl may read as a boolean or a number: y, 1e3, 0o7, 089."""
_REASONS = {
    **controlled.REASONS,
    "object-encrypted": "encrypted; give the right --encryption-config",
    "object-needs-kms": "encrypted by a KMS plugin",
    "object-undecodable": "runbook cannot decode the data",
    "snapshot-invalid": "the entry is damaged",
}


class _Dumper(yaml.SafeDumper):
    def represent_text(self, text: str) -> yaml.ScalarNode:
        style = None
        if _AMBIGUOUS.fullmatch(text) or not _is_printable(text):
            style = '"'
        elif "\n" in text:
            style = "|"
        return self.represent_scalar("tag:yaml.org,2002:str", text, style)


_Dumper.add_representer(str, _Dumper.represent_text)


def _is_printable(text: str) -> bool:
    return text.replace("\n", "").isprintable()


def as_yaml(extraction: Extraction) -> str:
    """Return one document for each object, with comments on what it lacks. Control characters are escaped."""
    documents = []
    for name, body in extraction.objects.items():
        comments = [printable(name)]
        for title, paths in (
            ("Stripped", extraction.stripped),
            ("MISSING, unknown to runbook", extraction.unknown_fields),
        ):
            if paths.get(name):
                comments += textwrap.wrap(f"{title}: {listed(paths[name])}", 118, break_on_hyphens=False)
        for volume in extraction.volumes:
            if volume.claim == name:
                comments.append("If its volume is Released, the claim stays Pending until you type:")
                comments.append(printable(volume.command))
        text = yaml.dump(body, Dumper=_Dumper, allow_unicode=True, width=1 << 30)
        if not _is_printable(text):
            text = yaml.dump(body, Dumper=_Dumper, width=1 << 30)
        documents.append("".join(f"# {line}\n" for line in comments) + text)
    return "---\n".join(documents)


def as_list(extraction: Extraction) -> Json:
    """Return a List that kubectl can apply, with the notes as further keys."""
    rest = {key: value for key, value in vars(extraction).items() if key != "objects"}
    rest["volumes"] = [asdict(volume) for volume in extraction.volumes]
    return {"apiVersion": "v1", "kind": "List", "items": list(extraction.objects.values()), **rest}


def list_notes(extraction: Extraction) -> Iterator[str]:
    """Yield what the responder must know, even if the objects go into a pipe."""
    if stripped := dict.fromkeys(path for paths in extraction.stripped.values() for path in paths):
        yield f"Stripped (--raw keeps them): {listed(stripped)}"
    for reason in dict.fromkeys(extraction.left_out.values()):
        names = controlled.rare_first(name for name, why in extraction.left_out.items() if why == reason)
        max_names = 2 if reason == controlled.TRANSIENT else 20
        yield f"Left out ({_REASONS[reason]}): {list_briefly(map(printable, names), max_names)}"
    if extraction.finished:
        finished = list_briefly(map(printable, extraction.finished))
        yield f"warning: these have finished, and run again if you apply them: {finished}"
    if owned := [printable(name) for name, paths in extraction.stripped.items() if "metadata.ownerReferences" in paths]:
        yield f"These lose their owners, which `runbook undelete` links again: {list_briefly(owned)}"
    if custom := list_briefly(map(printable, extraction.with_status)):
        yield f"warning: kubectl drops a status that is a subresource, which `runbook undelete` sets: {custom}"
    for name, paths in extraction.unknown_fields.items():
        yield f"warning: {name} lacks fields that this version of runbook does not know: {listed(paths)}"
    yield from _describe_volumes(extraction)
    if extraction.masked:
        yield "Secrets are masked, and cannot be applied. For their values, add -o FILE or --show-secrets."


def _describe_volumes(extraction: Extraction) -> Iterator[str]:
    if extraction.volumes:
        yield "A volume whose claim was deleted is Released, and the new claim stays Pending until you free the volume:"
        yield from (f"  {printable(volume.command)}" for volume in extraction.volumes)
    if doomed := [printable(volume.name) for volume in extraction.volumes if volume.reclaim_policy == "Delete"]:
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
    yield from (f"    {line}" for field in change.fields for line in _format_field(field))
    if change.unreadable:
        yield f"    the stored bytes differ: {_REASONS[change.unreadable]} ({change.unreadable})"


def _count_by_kind(comparison: DatabaseComparison) -> dict[str, dict[str, int]]:
    """Return the counts, for the kind with the most differences first."""
    ordered = sorted(comparison.kinds.items(), key=lambda pair: (-pair[1].total(), pair[0]))
    return {kind: {verb: counts[verb] for verb in VERBS} for kind, counts in ordered}


def differences_as_json(sides: Json, comparison: DatabaseComparison) -> Iterator[str]:
    """Yield one JSON document piece by piece. ``sides`` are its first keys."""
    yield as_json(sides, 2).removesuffix("\n}")
    yield from _format_json_array("added", comparison.added())
    yield from _format_json_array("removed", comparison.removed())
    yield from _format_json_array("changed", map(vars, comparison.changed()))
    counts = {"unchanged": comparison.unchanged, "ignored": comparison.ignored, "kinds": _count_by_kind(comparison)}
    yield f",{as_json(counts, 2).removeprefix('{')}\n"


def _format_json_array(name: str, items: Iterable[object]) -> Iterator[str]:
    yield f',\n  "{name}": ['
    comma = ""
    for item in items:
        yield f"{comma}\n    {as_json(item)}"
        comma = ","
    yield "\n  ]" if comma else "]"


def _format_field(field: Json) -> list[str]:
    old = field.get("before")
    new = field.get("after")
    if isinstance(old, str) and isinstance(new, str) and "\n" in old and "\n" in new:
        lines = list(difflib.unified_diff(old.split("\n"), new.split("\n"), n=1, lineterm=""))
        return [f"{field['path']}:", *(f"  {line}" for line in lines[2:])]
    old, new = (as_json(field[side]) if side in field else "(none)" for side in ("before", "after"))
    return [f"{field['path']}: {old} -> {new}"]
