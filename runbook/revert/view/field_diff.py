"""The changed fields of one object, in a limited number of rows. No line lacks the part in which two values differ."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from runbook.base.layout import Screen
from runbook.base.text import as_json, plural, visible
from runbook.operate.view.objects import format_field
from runbook.snapshots.etcd_files.objects.decoding import Json

_INDENT = " " * 6
_CONTEXT = 20
"""Equal characters that stay on each side of a difference."""


class FieldLines(NamedTuple):
    """The lines for an object's fields. ``is_whole`` is False if they leave out a difference."""

    lines: list[str]
    is_whole: bool


def fit_fields(fields: Sequence[Json], rows: int, screen: Screen) -> FieldLines:
    """Show as many fields as fit into so many rows. The last row names the others."""
    lines: list[str] = []
    left_out: list[str] = []
    for number, field in enumerate(fields, 1):
        is_last_row_free = number == len(fields) and not left_out
        room = rows - screen.count_rows(lines) - (0 if is_last_row_free else 1)
        forms = _list_forms(field, screen) if room > 0 else ()
        if form := next((form for form in forms if screen.count_rows(form) <= room), None):
            lines += form
        else:
            left_out.append(field["path"])
    if left_out:
        others = f", and {plural(len(left_out) - 1, 'more field')}" if left_out[1:] else ""
        lines.append(visible(f"{_INDENT}not shown: {left_out[0]}{others}"))
    return FieldLines(lines, not left_out)


def _list_forms(field: Json, screen: Screen) -> Iterator[list[str]]:
    """Yield the ways to show a field, the most readable first."""
    heading, *hunks = format_field(field)
    old, new = (as_json(field[side]) if side in field else "(none)" for side in ("before", "after"))
    if hunks:
        yield _indent([heading, *hunks])
        yield _indent([heading, *(line for line in hunks if line.startswith(("  -", "  +")))])
    elif screen.count_rows(_indent([heading])) == 1:
        yield _indent([heading])
    if screen.count_rows(_indent([f"  - {old}", f"  + {new}"])) > 2:
        old, new = _drop_equal_ends(old, new)
    if screen.count_rows(one_row := _indent([f"  {old} -> {new}"])) == 1:
        yield [*_indent([f"{field['path']}:"]), *one_row]
    yield _indent([f"{field['path']}:", f"  - {old}", f"  + {new}"])
    yield _indent([f"{field['path']}: {old} -> {new}"])


def _drop_equal_ends(old: str, new: str) -> tuple[str, str]:
    """Return both texts without most of what they have in common at their beginning and at their end."""
    equal_start = _count_equal(old, new)
    equal_end = _count_equal(old[equal_start:][::-1], new[equal_start:][::-1])
    start = max(0, equal_start - _CONTEXT)
    end = max(0, equal_end - _CONTEXT)

    def shorten(text: str) -> str:
        return f"{'…' if start else ''}{text[start : len(text) - end]}{'…' if end else ''}"

    return shorten(old), shorten(new)


def _count_equal(old: str, new: str) -> int:
    """Return the length of the beginning that both texts have."""
    differences = (index for index, (left, right) in enumerate(zip(old, new, strict=False)) if left != right)
    return next(differences, min(len(old), len(new)))


def _indent(lines: Sequence[str]) -> list[str]:
    return [visible(_INDENT + line) for line in lines]
