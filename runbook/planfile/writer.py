"""Write YAML: keys in their given order, short lists on one line, and comments above keys and behind values."""

from __future__ import annotations

import json
import re
import textwrap
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from runbook.base.redaction import redact
from runbook.base.text import printable
from runbook.planfile.yaml_tree import Scalar

MODELINE = "yaml-language-server: $schema="
"""Editors find the schema only if this comment is one line."""
WIDTH = 116
_PLAIN = re.compile(r"[A-Za-z/~$][A-Za-z0-9._/:$~@%+-]*(?<!:)|([0-9]+[hms])+|[1-9][0-9]*(\.[0-9]+){3}")
"""Texts that no parser takes for a number or a date. Kubernetes takes 1e5 and 0o17 for numbers, PyYAML does not."""
_WORDS = frozenset(("true", "false", "null", "yes", "no", "on", "off", "y", "n", "~"))


@dataclass(frozen=True)
class Noted:
    """A value with comments: lines ``above`` its key, and text ``behind`` it."""

    value: Any
    above: Sequence[str] = ()
    behind: str = ""


def document(value: Mapping[str, Any]) -> str:
    """Return a document of mappings, lists, scalars and :class:`Noted` values. Unquoted scalars of a tree stay so."""
    return "".join(f"{line}\n" for line in _block(value, ""))


def without_notes(value: Any) -> Any:
    """Return the values that a parser would find in the document."""
    if isinstance(value, Noted):
        return without_notes(value.value)
    if isinstance(value, Mapping):
        return {key: without_notes(item) for key, item in value.items()}
    return [without_notes(item) for item in value] if isinstance(value, list | tuple) else value


def scalar(value: object, quoted: bool = False) -> str:
    """Return a scalar for any place on a line. A text gets quotes if it needs them, or if they are asked for."""
    if isinstance(value, Scalar):
        if re.fullmatch(r"[\w.+~-]*", value.text, re.ASCII):
            return value.text or "null"
        value = value.text
    if not isinstance(value, str):
        return json.dumps(value)
    if not quoted and _PLAIN.fullmatch(value) and value.lower() not in _WORDS:
        return value
    text = json.dumps(
        value.encode("utf-8", "replace").decode(), ensure_ascii=False
    )  # UTF-8 has no half surrogate pairs
    return "".join(c if c.isprintable() else f"\\U{ord(c):08x}" for c in text)


def one_line(text: str) -> str:
    """Return a text for a comment or a text block, with line breaks and all other invisible characters escaped."""
    return "".join(c if c.isprintable() else ascii(c)[1:-1] for c in text)


def comment(text: str, indent: str = "") -> list[str]:
    """Return comment lines, without secrets and control characters. A text that begins with a space is not wrapped."""
    lead = f"{indent}# "
    if text[:1] in ("", " ") or text.startswith(MODELINE):
        return [f"{lead}{one_line(text)}".rstrip()]
    plain = printable(redact(text))
    return textwrap.wrap(plain, WIDTH, initial_indent=lead, subsequent_indent=f"{lead}  ", break_on_hyphens=False)


def _block(value: Mapping[str, Any] | Sequence[Any], indent: str) -> Iterator[str]:
    pairs = value.items() if isinstance(value, Mapping) else ((None, item) for item in value)
    for key, item in pairs:
        noted = item if isinstance(item, Noted) else Noted(item)
        for text in noted.above:
            yield from comment(text, indent)
        lead = f"{indent}-" if key is None else f"{indent}{scalar(key)}:"
        behind = f"  # {noted.behind}" if noted.behind else ""
        if short := _short(noted.value):
            yield f"{lead} {short}{behind}"
            continue
        first, *rest = _block(noted.value, f"{indent}  ")
        yield from (f"{lead} {first.lstrip()}",) if key is None else (f"{lead}{behind}", first)
        yield from rest


def _short(value: Any) -> str:
    """Return a scalar, an empty mapping or a short list of scalars for one line; "" for anything else."""
    if isinstance(value, Mapping):
        return "" if value else "{}"
    if not isinstance(value, list | tuple):
        return scalar(value)
    if any(isinstance(item, Mapping | list | tuple | Noted) for item in value):
        return ""
    line = f"[{', '.join(scalar(item, quoted=True) for item in value)}]"
    return line if len(line) < WIDTH else ""
