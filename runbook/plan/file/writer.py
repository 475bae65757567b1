"""Write YAML: keys in their given order, short lists on one line, and comments above keys and behind values."""

import json
import re
import textwrap
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from runbook.base.redaction import redact
from runbook.base.text import printable
from runbook.plan.file.yaml_tree import Scalar

MODELINE = "yaml-language-server: $schema="
"""Editors find the schema only if this comment is one line."""
WIDTH = 116
_PLAIN = re.compile(r"[A-Za-z/~$][A-Za-z0-9._/:$~@%+-]*(?<!:)|([0-9]+[hms])+|[1-9][0-9]*(\.[0-9]+){3}")
"""Texts that no parser takes for a number or a date. Kubernetes takes 1e5 and 0o17 for numbers, PyYAML does not."""
_YAML_KEYWORDS = frozenset(("true", "false", "null", "yes", "no", "on", "off", "y", "n", "~"))


@dataclass(frozen=True)
class Commented:
    """A value with comments: lines ``above`` its key, and text ``behind`` it."""

    value: Any
    above: Sequence[str] = ()
    behind: str = ""


def format_document(value: Mapping[str, Any]) -> str:
    """Return a document of mappings, lists, scalars and :class:`Commented` values.

    Unquoted scalars of a tree stay so.
    """
    return "".join(f"{line}\n" for line in _format_block(value, ""))


def without_comments(value: Any) -> Any:
    """Return the values that a parser would find in the document."""
    if isinstance(value, Commented):
        return without_comments(value.value)
    if isinstance(value, Mapping):
        return {key: without_comments(item) for key, item in value.items()}
    return [without_comments(item) for item in value] if isinstance(value, list | tuple) else value


def format_scalar(value: object, quoted: bool = False) -> str:
    """Return a scalar for any place on a line. A text gets quotes if it needs them, or if they are asked for."""
    if isinstance(value, Scalar):
        if re.fullmatch(r"[\w.+~-]*", value.text, re.ASCII):
            return value.text or "null"
        value = value.text
    if not isinstance(value, str):
        return json.dumps(value)
    if not quoted and _PLAIN.fullmatch(value) and value.lower() not in _YAML_KEYWORDS:
        return value
    encodable = value.encode("utf-8", "replace").decode()  # UTF-8 has no half surrogate pairs
    text = json.dumps(encodable, ensure_ascii=False)
    return "".join(char if char.isprintable() else f"\\U{ord(char):08x}" for char in text)


def one_line(text: str) -> str:
    """Return a text for a comment or a text block, with line breaks and all other invisible characters escaped."""
    return "".join(char if char.isprintable() else ascii(char)[1:-1] for char in text)


def format_comment(text: str, indent: str = "") -> list[str]:
    """Return comment lines, without secrets and control characters. A text that begins with a space is not wrapped."""
    prefix = f"{indent}# "
    if text[:1] in ("", " ") or text.startswith(MODELINE):
        return [f"{prefix}{one_line(text)}".rstrip()]
    plain = printable(redact(text))
    return textwrap.wrap(plain, WIDTH, initial_indent=prefix, subsequent_indent=f"{prefix}  ", break_on_hyphens=False)


def _format_block(value: Mapping[str, Any] | Sequence[Any], indent: str) -> Iterator[str]:
    pairs = value.items() if isinstance(value, Mapping) else ((None, item) for item in value)
    for key, item in pairs:
        commented = item if isinstance(item, Commented) else Commented(item)
        for text in commented.above:
            yield from format_comment(text, indent)
        prefix = f"{indent}-" if key is None else f"{indent}{format_scalar(key)}:"
        trailing_comment = f"  # {commented.behind}" if commented.behind else ""
        if inline := _format_inline(commented.value):
            yield f"{prefix} {inline}{trailing_comment}"
            continue
        first, *rest = _format_block(commented.value, f"{indent}  ")
        if key is None:
            yield f"{prefix} {first.lstrip()}"
        else:
            yield f"{prefix}{trailing_comment}"
            yield first
        yield from rest


def _format_inline(value: Any) -> str:
    """Return a scalar, an empty mapping or a short list of scalars for one line; "" for anything else."""
    if isinstance(value, Mapping):
        return "" if value else "{}"
    if not isinstance(value, list | tuple):
        return format_scalar(value)
    if any(isinstance(item, Mapping | list | tuple | Commented) for item in value):
        return ""
    line = f"[{', '.join(format_scalar(item, quoted=True) for item in value)}]"
    return line if len(line) < WIDTH else ""
