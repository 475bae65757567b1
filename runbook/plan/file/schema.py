"""The structure of a plan: its JSON Schema, the types of scalars, and schema errors in plain words."""

import json
import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import Any

lazy from jsonschema import Draft202012Validator, FormatChecker, ValidationError, validators
lazy from jsonschema.protocols import Validator

from runbook.base.redaction.typed import mask_input
from runbook.base.suggestions import closest_word
from runbook.plan.file.problems import KeyPath, quote_value
from runbook.plan.file.value_formats import FORMATS
from runbook.plan.file.writer import MODELINE
from runbook.plan.file.yaml_tree import Fault, Scalar, Sequence, Tree, find_position, look_up

Schema = Mapping[str, Any]


RESTORE = "EtcdRestore"
REPAIR = "EtcdRepair"
BACKUP = "EtcdBackup"
DRILL = "EtcdDrill"
FLEET = "Fleet"
KINDS = {
    RESTORE: "plan.schema.json",
    REPAIR: "repair.schema.json",
    BACKUP: "backup.schema.json",
    DRILL: "drill.schema.json",
    FLEET: "fleet.schema.json",
}
"""The kinds of plans, each with its schema file."""
_OTHER_WORDS = {
    "run": ("command", "commands", "cmd", "script", "shell", "exec", "do"),
    "undo": ("rollback", "revert", "cleanup"),
    "on": ("host", "hosts", "node", "nodes", "where"),
    "at": ("when", "phase", "stage"),
    "pause": ("message", "prompt", "confirm"),
    "onFailure": ("onError", "ignoreErrors", "continueOnError"),
    "within": ("timeout",),
    "timeout": ("within",),
    "steps": ("hooks",),
    "nodes": ("hosts", "members", "servers", "masters", "controlPlanes"),
    "host": ("address", "ip", "hostname"),
    "from": ("url", "source", "path", "file"),
    "snapshot": ("backup", "source"),
    "before-outage": ("before-restore",),
    "before-controllers": ("after-outage", "after-restore"),
    "halt": ("fail", "stop", "abort"),
    "warn": ("ignore", "continue"),
}
"""For a key or value, what other tools and other parts of a plan call it."""


def path_of(kind: str) -> Path:
    """Return the path of the schema file of one kind, as installed on this machine."""
    package = Path(__file__).parents[2]
    installed = package / "schemas"  # a checkout has the schemas next to the package
    return (installed if installed.is_dir() else package.with_name("schemas")) / KINDS[kind]


def editor_comments(kind: str) -> list[str]:
    """Return the comments that lead an editor to the schema. Plans go into Git, so they name no local path."""
    export_command = f"runbook schema {kind.removeprefix('Etcd').lower()} > {KINDS[kind]}"
    return [f"{MODELINE}./{KINDS[kind]}", f"For your editor, write that file beside this one: {export_command}"]


def read_schema_text(kind: str) -> str:
    """Return the schema file of one kind."""
    return path_of(kind).read_text("utf-8")


@cache
def schema(kind: str = RESTORE) -> Schema:
    """Load the schema of one kind from the package."""
    loaded: Schema = json.loads(read_schema_text(kind))
    return loaded


def resolve_ref(part: Schema, kind: str = RESTORE) -> Schema:
    """Return a part of the schema with its ``$ref`` resolved."""
    ref = part.get("$ref")
    return schema(kind)["$defs"][ref.rpartition("/")[2]] if ref else part


def _allowed_types(part: Schema) -> tuple[str, ...]:
    types = part.get("type", ())
    return (types,) if isinstance(types, str) else tuple(types)


def to_json_values(node: Tree, part: Schema, kind: str = RESTORE) -> Any:
    """Convert the tree to JSON values. The schema decides the type of each scalar: text stays text, even ``022``.

    A scalar of the wrong type stays text, so that the schema's error refers to it. A key without a value is always
    None.
    """
    part = resolve_ref(part, kind)
    if isinstance(node, Scalar):
        return _convert_scalar(node, _allowed_types(part))
    if isinstance(node, Sequence):
        item_schema = part.get("items", {})
        return [to_json_values(item, item_schema, kind) for item in node.items]
    properties = part.get("properties", {})
    return {key: to_json_values(value, properties.get(key, {}), kind) for key, value in node.items.items()}


def _convert_scalar(node: Scalar, types: tuple[str, ...]) -> str | int | bool | None:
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
    """Return the validator."""
    checker = FormatChecker(formats=())
    for name, value_format in FORMATS.items():
        checker.checkers[name] = (_as_format_checker(value_format.check), (ValueError,))
    # Patterns are in the schema for editors. Our own check of the same value is stricter, and has a better message.
    extend: Any = validators.extend
    validator_class = extend(Draft202012Validator, {"pattern": lambda *_: None})
    plan_validator: Validator = validator_class(schema(kind), format_checker=checker)
    return plan_validator


def _as_format_checker(find_fault: Any) -> Any:
    def check(value: object) -> bool:
        if isinstance(value, str) and (message := find_fault(value)):
            raise ValueError(message)
        return True

    return check


def check_against_schema(tree: Tree, kind: str = RESTORE) -> tuple[dict[str, Any], list[Fault]]:
    """Return the plan as JSON values, and everything that the schema of its kind does not allow."""
    data = to_json_values(tree, schema(kind), kind)
    errors = validator(kind).iter_errors(data)
    return data, [fault for error in errors for fault in _convert_error(error, tuple(error.absolute_path), tree, kind)]


def _convert_error(error: ValidationError, where: KeyPath, tree: Tree, kind: str) -> Iterator[Fault]:
    """Convert a schema error to our own messages, one for each unknown or missing key."""
    part: Schema = error.schema if isinstance(error.schema, dict) else {}
    value: Any = error.instance
    if error.validator == "additionalProperties":
        for key in value:
            if key not in part["properties"]:
                child_key = (*where, key)
                message = _describe_unknown_key(key, part["properties"], value, kind)
                yield Fault(find_position(tree, child_key, key=True), child_key, message)
    elif error.validator == "required":
        missing = next(key for key in part["required"] if error.message.startswith(repr(key)))
        key_schema = part["properties"][missing]
        description = {**resolve_ref(key_schema, kind), **key_schema}["description"]
        message = f"this required key is missing: {_trim_description(description)}"
        yield Fault(find_position(tree, where), (*where, missing), message)
    elif error.validator == "uniqueItems":
        earlier_items: set[str] = set()
        for index, item in enumerate(value):
            if (item_json := json.dumps(item, sort_keys=True)) in earlier_items:
                child_key = (*where, index)
                message = f"found {_describe_node(_masked_node(tree, child_key))} twice in this list; remove one"
                yield Fault(find_position(tree, child_key), child_key, message)
            earlier_items.add(item_json)
    else:
        yield Fault(find_position(tree, where), where, _describe_value_error(error, part, _masked_node(tree, where)))


def _masked_node(tree: Tree, where: KeyPath) -> Tree | None:
    """Return the node for a message, without a webhook's credentials. Of its URL, the scheme is shown."""
    node = look_up(tree, where)
    if where[:2] == ("spec", "notify") and isinstance(node, Scalar):
        if node.text and where[3:4] in (("headersFrom",), ("routingKeyFrom",)):
            return replace(node, text="…")
        return replace(node, text=re.sub(r"://.*", "://…", node.text, flags=re.DOTALL))
    return node


def _describe_value_error(error: ValidationError, part: Schema, node: Tree | None) -> str:
    """Describe the error in one value."""
    found_text = f"found {_describe_node(node)}"
    if error.validator == "format":
        return f"{found_text}, which {error.cause}; allowed: {FORMATS[part['format']].allowed}"
    if error.validator == "minItems":
        return f"{found_text}; allowed: at least {part['minItems']} entry"
    if error.validator == "maxItems":
        return f"{found_text}; allowed: at most {part['maxItems']} entries"
    if error.validator in ("const", "enum"):
        choices = [part["const"]] if "const" in part else [choice or '""' for choice in part["enum"]]
        choices = list(KINDS) if choices[0] in KINDS else choices
        suggestion = _suggest_word(error.instance, choices) if isinstance(error.instance, str) else ""
        hint = f"; did you mean {suggestion}?" if suggestion and len(choices) > 1 else ""
        return f"{found_text}; allowed: {', '.join(choices)}{hint}"
    return f"{found_text}; allowed: {_describe_allowed(part)}{_suggest_fix(node, part)}"


def _describe_node(node: Tree | None) -> str:
    if isinstance(node, Scalar):
        if node.plain and _convert_scalar(node, ()) is None:
            return "nothing"
        return quote_value(node.text)
    if isinstance(node, Sequence):
        return f"a list of length {len(node.items)}" if node.items else "an empty list"
    keys = list(node.items) if node else []
    return f"a mapping with {', '.join(quote_value(key, 20) for key in keys[:3])}" if keys else "an empty mapping"


def _describe_allowed(part: Schema) -> str:
    """Describe the values that a part of the schema allows, by type."""
    descriptions = []
    for json_type in _allowed_types(part):
        if json_type == "string":
            descriptions.append(FORMATS[part["format"]].allowed)
        elif json_type == "integer":
            descriptions.append(f"a whole number from {part['minimum']} to {part['maximum']}")
        elif json_type == "boolean":
            descriptions.append("true or false")
        elif json_type == "array":
            descriptions.append("a list")
        elif "properties" not in part:
            descriptions.append("a mapping")
        else:
            descriptions.append(f"a mapping with the keys {', '.join(part['properties'])}")
    return ", or ".join(descriptions)


def _suggest_fix(node: Tree | None, part: Schema) -> str:
    """Suggest a fix for common mistakes."""
    types = _allowed_types(part)
    if node and not isinstance(node, Scalar | Sequence) and node.items and "array" in types:
        return "; begin each entry of the list with a dash"
    if not isinstance(node, Scalar):
        return ""
    if node.plain and _convert_scalar(node, ()) is None:
        return "; set a value or remove the key"
    if "integer" in types:
        digits = node.text.replace("_", "").replace(",", "")
        if not node.plain and digits.isdecimal():
            return "; write it without quotes"
        number_text = str(int(digits)) if re.fullmatch("[0-9]{1,30}", digits) else ""
        if number_text and number_text != node.text and part["minimum"] <= int(number_text) <= part["maximum"]:
            return f"; write {number_text}"
    if "boolean" in types:
        for literal, spellings in (("true", ("true", "yes", "on", "y")), ("false", ("false", "no", "off", "n"))):
            if node.text.lower() in spellings:
                return f"; write {literal}, without quotes"
    if "array" in types and node.text:
        entry = mask_input(node.text)
        return f"; write [{entry}] for a list with one entry" if len(entry) < 60 and entry.isprintable() else ""
    return ""


def _suggest_word(word: str, allowed: Collection[str]) -> str:
    """Return the allowed word with the same meaning, or else with nearly the same spelling; "" if there is none."""
    for known_word in allowed:
        if word in _OTHER_WORDS.get(known_word, ()):
            return known_word
    return closest_word(word, allowed)


def _describe_unknown_key(key: str, properties: Schema, siblings: Collection[str], kind: str) -> str:
    """Describe an unknown key, with the closest known one, or the places that allow the key."""
    suggestion = _suggest_word(key, properties)
    # Triage writes forkStore, so a person who misplaces `url` or `region` does not mean that section.
    parents = [parent for parent in _parents_by_key(kind).get(key, []) if parent != "spec.snapshot.forkStore"]
    if suggestion in siblings and parents:  # the plan has that key already, so this one is in the wrong place
        suggestion = ""
    if suggestion:
        hint = f"did you mean {suggestion}?"
    elif parents:
        hint = f"{key} belongs to {' or '.join(parents[:3])}"
    else:
        hint = ""
    return f"unknown key; allowed: {', '.join(properties)}" + (f"; {hint}" if hint else "")


@cache
def _parents_by_key(kind: str) -> dict[str, list[str]]:
    """Return, for every known key, the paths of the mappings that have it."""
    parents: dict[str, list[str]] = {}

    def visit(part: Schema, where: str) -> None:
        part = resolve_ref(part, kind)
        for key, child_schema in part.get("properties", {}).items():
            parents.setdefault(key, []).append(where or "the top level")
            visit(child_schema, f"{where}.{key}".lstrip("."))
        if "items" in part:
            visit(part["items"], f"{where}[]")

    visit(schema(kind), "")
    return parents


def _trim_description(text: str) -> str:
    """Return the first sentence, which says what the key is."""
    return text.partition(". ")[0].rstrip(".")
