"""The page with all keys of a plan, from the schemas; ``tools/docs.py`` writes it."""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from runbook.planfile.formats import FORMATS
from runbook.planfile.schema import KINDS, resolve_ref, schema

HEAD = """\
# All keys of a plan

This page lists every key of every kind of plan. If you are writing your first plan, begin with
[the guide](../restore.md#write-the-plan). `make docs` generates this page from the files in `schemas/`.

Many keys take one of these values:

{legend}"""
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
    """All keys of both kinds of plans, Markdown."""
    parts = [HEAD.format(legend="\n".join(f"- *{short}*: {FORMATS[name].allowed}" for name, short in LONG.items()))]
    for kind in KINDS:
        parts.append(f"\n## `kind: {kind}`\n\n{schema(kind)['description']}\n")
        parts.append("| key | value | default | meaning |\n|---|---|---|---|")
        rows = ((f"`{key.path}`", key.form, key.default, key.meaning) for key in keys(kind))
        parts += ["| " + " | ".join(cell.replace("|", "\\|") for cell in row) + " |" for row in rows]
    return "\n".join(parts) + "\n"
