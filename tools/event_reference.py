"""The description of all events, from their schema. ``tools/docs.py`` writes it."""

import json
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Any

FILE = Path(__file__).parents[1] / "schemas" / "events.schema.json"
Part = dict[str, Any]

COMMON = {
    "event": "Every event has:",
    "journal": "An event that is a line of the run's journal always has `run` and `at`, and also:",
}
"""Parts of the schema with fields that many events have, and the sentences above their tables."""


@cache
def schema() -> Part:
    """The schema of one line."""
    loaded: Part = json.loads(FILE.read_text(encoding="utf-8"))
    return loaded


def part(name: str) -> Part:
    """One definition of the schema."""
    found: Part = schema()["$defs"][name]
    return found


def kinds() -> list[str]:
    """The names of all events, in the schema's order."""
    return [_name(one) for one in schema()["oneOf"]]


def fields(name: str) -> Part:
    """The fields of an event, the common ones included."""
    own = part(name)
    return {**(fields(_name(own)) if "$ref" in own else {}), **own.get("properties", {})}


def describe_events() -> str:
    """Describe the common fields, and then each event, as Markdown."""
    parts = ["### Common fields"]
    for name, title in COMMON.items():
        parts += ["", title, "", *_table(name)]
    for name in kinds():
        parts += ["", f"### {name}", "", part(name)["description"], *_own_fields(name)]
    return "\n".join(parts) + "\n"


def _own_fields(name: str) -> Iterator[str]:
    if set(part(name)["properties"]) != {"event"}:
        yield from ("", *_table(name))


def _table(name: str) -> Iterator[str]:
    yield from ("| field | value | meaning |", "|---|---|---|")
    required = part(name).get("required", ())
    for field, short in part(name)["properties"].items():
        if "description" in (real := _resolved(short)):
            form = _form(real) if field in required else f"{_form(real)}; optional"
            yield f"| `{field}` | {form} | {real['description']} |"


def signatures() -> list[str]:
    """Each field of each event with its type, as a line of text."""
    return [f"{name}.{field}: {_type(_resolved(short))}" for name in kinds() for field, short in fields(name).items()]


def _type(real: Part) -> str:
    """The JSON type of a value; choices may be added."""
    found = real.get("type", "string")
    return found if isinstance(found, str) else " or ".join(found)


def _form(real: Part) -> str:
    """What the value can be."""
    if choices := real.get("enum", [real["const"]] if "const" in real else []):
        return ", ".join(f"`{choice}`" for choice in choices)
    types = [real["type"]] if isinstance(real["type"], str) else real["type"]
    if types == ["array"]:
        return f"list: {_form(_resolved(real['items']))}"
    if types == ["object"]:
        return "text by host" if "additionalProperties" in real else "object"
    words = {"string": "text", "integer": "whole number", "null": "null"}
    return " or ".join(words.get(kind, kind) for kind in types)


def _resolved(short: Part) -> Part:
    return {**(part(_name(short)) if "$ref" in short else {}), **short}


def _name(reference: Part) -> str:
    return str(reference["$ref"]).rpartition("/")[2]
