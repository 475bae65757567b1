"""The page with all keys of a plan, from the schemas; ``tools/docs.py`` writes it."""

import json
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, NamedTuple

from runbook.plan.file.schema import KINDS, resolve_ref, schema
from runbook.plan.file.value_formats import FORMATS
from tools.markdown import format_codes, format_table

HEAD = """\
# All keys of a plan

This page lists every key of every kind of plan. If you are writing your first plan, begin with
[the guide](../restore.md#write-the-plan). `make docs` generates this page from the files in `schemas/`.

Many keys take one of these values:

{legend}
"""
SHARED = """\
## Shared keys

These keys mean the same in several kinds of plans. The last column names those kinds.
"""
COLUMNS = ("key", "value", "default", "meaning")
LONG = {"duration-go": "duration", "host-path": "path on the hosts", "local-path": "path on your machine"}
"""Names for formats that many keys have; the page describes them once."""
SAID = {"snapshot-url": "path or URL", "store-url": "URL"}
"""Names for formats that their only key describes."""


@dataclass(frozen=True)
class Key:
    """One key of a plan. ``part``: its own part of the schema, with its reference resolved."""

    path: str
    form: str
    default: str
    meaning: str
    part: dict[str, Any]


def keys(kind: str) -> list[Key]:
    """Every key of one kind of plan, in the schema's order."""

    def below(part: dict[str, Any], where: str) -> Iterator[Key]:
        for name, short in part.get("properties", {}).items():
            path = f"{where}.{name}".lstrip(".")
            real = {**resolve_ref(short, kind), **short}
            overrides = name in ("ssh", "paths") or (where == "spec.clusters[]" and "properties" in real)
            common = f"the keys of `spec.{name}`" if overrides and where != "spec" else ""
            yield _key(path, real, common or _form(real, kind), name in part.get("required", ()))
            if not common:
                yield from below(real, path)
                yield from below(dict(resolve_ref(real.get("items", {}), kind)), f"{path}[]")

    return list(below(dict(schema(kind)), ""))


def _key(path: str, part: dict[str, Any], form: str, required: bool) -> Key:
    text, _, described = part["description"].removesuffix(" Required.").partition(" Default: ")
    known = part.get("default", {})
    shown = known if isinstance(known, str) and known else json.dumps(known)
    default = "**required**" if required else described.rstrip(".") or ("" if known == {} else f"`{shown}`")
    return Key(path, form, default, text, part)


def _form(part: dict[str, Any], kind: str) -> str:
    """What may be written there."""
    if "const" in part or "enum" in part:
        return ", ".join(f"`{value}`" for value in part.get("enum", [part.get("const")]) if value)
    types = [part["type"]] if isinstance(part["type"], str) else part["type"]
    forms = {
        "string": _format(part.get("format", "")),
        "integer": f"{part.get('minimum')} to {part.get('maximum')}",
        "boolean": "`true`, `false`",
        "array": f"list: {_form(dict(resolve_ref(part['items'], kind)), kind)}" if "items" in part else "",
        "object": "mapping",
    }
    return ", or ".join(forms[name] for name in types)


def _format(name: str) -> str:
    plain = name.removesuffix("-or-empty")
    allowed = FORMATS[name].allowed.removesuffix('; "" for none') if name else ""
    return LONG.get(plain) or SAID.get(plain) or allowed


def page() -> str:
    """Return the whole page as Markdown. A key that means the same in several kinds of plans is printed once."""
    users: dict[Row, list[str]] = defaultdict(list)
    for kind in KINDS:
        for row in _list_rows(kind):
            users[row].append(kind)
    shared = [row for row, kinds in users.items() if len(kinds) > 1]
    legend = "\n".join(f"- *{short}*: {FORMATS[name].allowed}" for name, short in LONG.items())
    parts = [HEAD.format(legend=legend)]
    for kind in KINDS:
        rows = _list_rows(kind)
        sections = dict.fromkeys(_find_section(row.path) for row in rows if row in shared)
        parts.append(f"## `kind: {kind}`\n\n{schema(kind)['description']}\n")
        parts.append(f"This kind has [shared keys](#shared-keys) in {format_codes(sections)}. Its other keys follow.\n")
        parts.append(format_table(COLUMNS, [row.cells for row in rows if row not in shared]))
    rows_with_kinds = [(*row.cells, _name_kinds(users[row])) for row in _group_by_parent(shared)]
    parts += [SHARED, format_table((*COLUMNS, "kinds"), rows_with_kinds)]
    return "\n".join(parts)


class Row(NamedTuple):
    """What the page says about a key."""

    path: str
    cells: tuple[str, ...]


def _list_rows(kind: str) -> list[Row]:
    return [Row(key.path, (f"`{key.path}`", key.form, key.default, key.meaning)) for key in keys(kind)]


def _find_section(path: str) -> str:
    """Return the key at the top of the plan, or directly below ``spec``, that contains this key."""
    names = path.replace("[]", "").split(".")
    return ".".join(names[:2]) if names[0] == "spec" else names[0]


def _group_by_parent(rows: list[Row]) -> list[Row]:
    """Sort the rows so that each key follows its parent. Otherwise, they keep their order."""
    places: dict[tuple[str, ...], int] = {}

    def find_place(row: Row) -> list[int]:
        names = tuple(row.path.replace("[]", "").split("."))
        return [places.setdefault(names[: depth + 1], len(places)) for depth in range(len(names))]

    return sorted(rows, key=find_place)


def _name_kinds(kinds: list[str]) -> str:
    return "all" if len(kinds) == len(KINDS) else ", ".join(kind.removeprefix("Etcd").lower() for kind in kinds)
