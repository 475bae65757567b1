"""The structure of a plan: its JSON Schema, the types of scalars, and schema errors in plain words."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any

from runbook.base.redaction.typed import masked
from runbook.planfile.formats import FORMATS
from runbook.planfile.problems import Where, nearest, shown
from runbook.planfile.yaml_tree import Fault, Scalar, Sequence, Tree, look_up, position

if TYPE_CHECKING:
    from jsonschema import ValidationError
    from jsonschema.protocols import Validator

Schema = Mapping[str, Any]


RESTORE, REPAIR, BACKUP, DRILL, FLEET = "EtcdRestore", "EtcdRepair", "EtcdBackup", "EtcdDrill", "Fleet"
KINDS = {
    RESTORE: "plan.schema.json",
    REPAIR: "repair.schema.json",
    BACKUP: "backup.schema.json",
    DRILL: "drill.schema.json",
    FLEET: "fleet.schema.json",
}
"""The kinds of plans, each with its schema file."""


def path_of(kind: str) -> Path:
    """Return the path of the schema file of one kind, as installed on this machine."""
    package = Path(__file__).parents[1]
    installed = package / "schemas"  # a checkout has the schemas next to the package
    return (installed if installed.is_dir() else package.with_name("schemas")) / KINDS[kind]


def text(kind: str) -> str:
    """Return the schema file of one kind."""
    return path_of(kind).read_text("utf-8")


@cache
def schema(kind: str = RESTORE) -> Schema:
    """Load the schema of one kind from the package."""
    loaded: Schema = json.loads(text(kind))
    return loaded


def resolved(part: Schema, kind: str = RESTORE) -> Schema:
    """Return a part of the schema with its ``$ref`` resolved."""
    ref = part.get("$ref")
    return schema(kind)["$defs"][ref.rpartition("/")[2]] if ref else part


def _types(part: Schema) -> tuple[str, ...]:
    types = part.get("type", ())
    return (types,) if isinstance(types, str) else tuple(types)


def plain(node: Tree, part: Schema, kind: str = RESTORE) -> Any:
    """Convert the tree to JSON values. The schema decides the type of each scalar: text stays text, even ``022``.

    A scalar of the wrong type stays text, so that the schema's error refers to it. A key without a value is always
    None.
    """
    part = resolved(part, kind)
    if isinstance(node, Scalar):
        return _scalar(node, _types(part))
    if isinstance(node, Sequence):
        items = part.get("items", {})
        return [plain(item, items, kind) for item in node.items]
    known = part.get("properties", {})
    return {key: plain(value, known.get(key, {}), kind) for key, value in node.items.items()}


def _scalar(node: Scalar, types: tuple[str, ...]) -> str | int | bool | None:
    if not node.plain:
        return node.text
    if node.text in ("", "~", "null", "Null", "NULL"):
        return None
    if "integer" in types and re.fullmatch(r"0|-?[1-9][0-9]{0,30}", node.text):
        return int(node.text)
    if "boolean" in types and node.text in ("true", "True", "TRUE", "false", "False", "FALSE"):
        return node.text.lower() == "true"
    return node.text


@cache
def validator(kind: str) -> Validator:
    """Return the validator. jsonschema is imported here because only reading a plan needs it."""
    from jsonschema import Draft202012Validator, FormatChecker, validators

    checker = FormatChecker(formats=())
    for name, known in FORMATS.items():
        checker.checkers[name] = (_checked(known.fault), (ValueError,))
    # Patterns are in the schema for editors. Our own check of the same value is stricter, and has a better message.
    untyped: Any = validators.extend
    made: Validator = untyped(Draft202012Validator, {"pattern": lambda *_: None})(schema(kind), format_checker=checker)
    return made


def _checked(fault: Any) -> Any:
    def check(value: object) -> bool:
        if isinstance(value, str) and (wrong := fault(value)):
            raise ValueError(wrong)
        return True

    return check


def faults(tree: Tree, kind: str = RESTORE) -> tuple[dict[str, Any], list[Fault]]:
    """Return the plan as JSON values, and everything that the schema of its kind does not allow."""
    data = plain(tree, schema(kind), kind)
    errors = validator(kind).iter_errors(data)
    return data, [fault for error in errors for fault in _converted(error, tuple(error.absolute_path), tree, kind)]


def _converted(error: ValidationError, where: Where, tree: Tree, kind: str) -> Iterator[Fault]:
    """Convert a schema error to our own messages, one for each unknown or missing key."""
    part: Schema = error.schema if isinstance(error.schema, dict) else {}
    value: Any = error.instance
    if error.validator == "additionalProperties":
        for key in value:
            if key not in part["properties"]:
                at = (*where, key)
                yield Fault(position(tree, at, key=True), at, _unknown(key, part["properties"], kind))
    elif error.validator == "required":
        missing = next(k for k in part["required"] if error.message.startswith(repr(k)))
        says = {**resolved(part["properties"][missing], kind), **part["properties"][missing]}["description"]
        yield Fault(position(tree, where), (*where, missing), f"this required key is missing: {_first(says)}")
    elif error.validator == "uniqueItems":
        seen: set[str] = set()
        for index, item in enumerate(value):
            if (text := json.dumps(item, sort_keys=True)) in seen:
                at = (*where, index)
                yield Fault(position(tree, at), at, f"found {_seen(_to_show(tree, at))} twice in this list; remove one")
            seen.add(text)
    else:
        yield Fault(position(tree, where), where, _value(error, part, _to_show(tree, where)))


def _to_show(tree: Tree, where: Where) -> Tree | None:
    """Return the node for a message, without a webhook's credentials. Of its URL, the scheme is shown."""
    node = look_up(tree, where)
    if where[:2] == ("spec", "notify") and isinstance(node, Scalar):
        if node.text and where[3:4] in (("headersFrom",), ("routingKeyFrom",)):
            return replace(node, text="…")
        return replace(node, text=re.sub(r"://.*", "://…", node.text, flags=re.DOTALL))
    return node


def _value(error: ValidationError, part: Schema, node: Tree | None) -> str:
    """Describe the error in one value."""
    found = f"found {_seen(node)}"
    if error.validator == "format":
        return f"{found}, which {error.cause}; allowed: {FORMATS[part['format']].allowed}"
    if error.validator == "minItems":
        return f"{found}; allowed: at least {part['minItems']} entry"
    if error.validator == "maxItems":
        return f"{found}; allowed: at most {part['maxItems']} entries"
    if error.validator in ("const", "enum"):
        choices = [part["const"]] if "const" in part else [c or '""' for c in part["enum"]]
        choices = list(KINDS) if choices[0] in KINDS else choices
        meant = nearest(error.instance, choices) if isinstance(error.instance, str) else ""
        hint = f"; did you mean {meant}?" if meant and len(choices) > 1 else ""
        return f"{found}; allowed: {', '.join(choices)}{hint}"
    return f"{found}; allowed: {_allowed(part)}{_hint(node, part)}"


def _seen(node: Tree | None) -> str:
    if isinstance(node, Scalar):
        if node.plain and _scalar(node, ()) is None:
            return "nothing"
        return shown(node.text)
    if isinstance(node, Sequence):
        return f"a list of length {len(node.items)}" if node.items else "an empty list"
    keys = list(node.items) if node else []
    return f"a mapping with {', '.join(shown(k, 20) for k in keys[:3])}" if keys else "an empty mapping"


def _allowed(part: Schema) -> str:
    """Describe the values that a part of the schema allows, by type."""
    ways = []
    for kind in _types(part):
        if kind == "string":
            ways.append(FORMATS[part["format"]].allowed)
        elif kind == "integer":
            ways.append(f"a whole number from {part['minimum']} to {part['maximum']}")
        elif kind == "boolean":
            ways.append("true or false")
        elif kind == "array":
            ways.append("a list")
        elif "properties" not in part:
            ways.append("a mapping")
        else:
            ways.append(f"a mapping with the keys {', '.join(part['properties'])}")
    return ", or ".join(ways)


def _hint(node: Tree | None, part: Schema) -> str:
    """Suggest a fix for common mistakes."""
    types = _types(part)
    if not isinstance(node, Scalar):
        return ""
    if node.plain and _scalar(node, ()) is None:
        return "; set a value or remove the key"
    if "integer" in types:
        digits = node.text.replace("_", "").replace(",", "")
        if not node.plain and digits.isdecimal():
            return "; write it without quotes"
        meant = str(int(digits)) if re.fullmatch("[0-9]{1,30}", digits) else ""
        if meant and meant != node.text and part["minimum"] <= int(meant) <= part["maximum"]:
            return f"; write {meant}"
    if "boolean" in types:
        for says, words in (("true", ("true", "yes", "on", "y")), ("false", ("false", "no", "off", "n"))):
            if node.text.lower() in words:
                return f"; write {says}, without quotes"
    if "array" in types and node.text:
        one = masked(node.text)
        return f"; write [{one}] for a list with one entry" if len(one) < 60 and one.isprintable() else ""
    return ""


def _unknown(key: str, known: Schema, kind: str) -> str:
    """Describe an unknown key, with the closest known one, or the places that allow the key."""
    meant = nearest(key, known)
    places = _places(kind).get(key, [])
    if meant:
        hint = f"did you mean {meant}?"
    elif places:
        hint = f"{key} belongs to {' or '.join(places[:3])}"
    else:
        hint = ""
    return f"unknown key; allowed: {', '.join(known)}" + (f"; {hint}" if hint else "")


@cache
def _places(kind: str) -> dict[str, list[str]]:
    """Return, for every known key, the paths of the mappings that have it."""
    places: dict[str, list[str]] = {}

    def visit(part: Schema, where: str) -> None:
        part = resolved(part, kind)
        for key, below in part.get("properties", {}).items():
            places.setdefault(key, []).append(where or "the top level")
            visit(below, f"{where}.{key}".lstrip("."))
        if "items" in part:
            visit(part["items"], f"{where}[]")

    visit(schema(kind), "")
    return places


def _first(text: str) -> str:
    return text.removesuffix(" Required.").rstrip(".")
