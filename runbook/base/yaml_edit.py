"""Edit YAML or JSON as data, and change only the parts of the text that must change."""

import contextlib
import json
import re
from collections.abc import Callable, Iterator
from difflib import SequenceMatcher
from typing import Any, NamedTuple, cast

import yaml
from yaml import MappingNode, Node, ScalarNode, SequenceNode

from runbook.base.untrusted import ParseError, from_yaml

_BOOLEANS_OF_GO = ("y", "n")
"""Kubernetes reads these as true and false, and PyYAML as text."""


class _Splice(NamedTuple):
    start: int
    end: int
    text: str


def edit_yaml(text: str, change: Callable[[Any], object]) -> str:
    """Return the text after ``change`` has altered its first document in place. Raises ParseError.

    ``change`` gets what ``from_yaml`` returns, so each scalar is a text, and each new one is written as a text. All
    other values keep their form and their type. Comments stay, unless the document must be written anew, as when only
    one use of an alias changes. The result is parsed again, and returned only if it has exactly the wanted data.
    """
    old = from_yaml(text)
    new = _copy(old)
    change(new)
    if new == old:
        return text
    for write in (_write_spliced, _write_anew):
        with contextlib.suppress(ParseError, yaml.YAMLError, KeyError):
            # Only Python's parser counts positions in characters, and it takes no tab for a space.
            root = next(yaml.compose_all(text.replace("\t", " "), yaml.SafeLoader))
            result = write(text, root, old, new)
            if from_yaml(result) == new:
                return result
    raise ParseError("runbook cannot edit this form of YAML")


def _copy(value: Any) -> Any:
    """Return a deep copy of parsed YAML. Unlike ``deepcopy``, this gives each use of an alias a copy of its own."""
    if isinstance(value, dict):
        return {key: _copy(inner) for key, inner in value.items()}
    return [_copy(inner) for inner in value] if isinstance(value, list) else value


class _Entry(NamedTuple):
    """An item of a list, or of a mapping if it has a ``key``. A new one has no nodes."""

    key: str | None
    new: Any
    old: Any = None
    node: Node | None = None
    key_node: Node | None = None


def _entries(node: Node, old: Any, new: Any) -> list[_Entry]:
    """Return the items of the new collection, each with the old item that it continues."""
    if isinstance(new, dict):
        pairs = {key.value: (key, value) for key, value in node.value}
        kept = [_Entry(name, new[name], old[name], value, key) for name, (key, value) in pairs.items() if name in new]
        return kept + [_Entry(name, value) for name, value in new.items() if name not in old]
    entries = [_Entry(None, value) for value in new]
    matcher = SequenceMatcher(None, [repr(item) for item in old], [repr(item) for item in new], autojunk=False)
    for _, old_start, old_end, new_start, new_end in matcher.get_opcodes():
        for old_index, new_index in zip(range(old_start, old_end), range(new_start, new_end), strict=False):
            entries[new_index] = _Entry(None, new[new_index], old[old_index], node.value[old_index])
    return entries


def _is_same_collection_type(old: Any, new: Any) -> bool:
    return isinstance(new, dict | list) and type(old) is type(new)


def _write_spliced(text: str, root: Node, old: Any, new: Any) -> str:
    return _apply_splices(text, 0, len(text), _splices(text, root, old, new, in_flow=False))


def _apply_splices(text: str, start: int, end: int, splices: Iterator[_Splice]) -> str:
    parts = []
    for splice in sorted(splices, key=lambda splice: (splice.start, splice.end)):
        parts += [text[start : splice.start], splice.text]
        start = splice.end
    return "".join([*parts, text[start:end]])


def _splices(text: str, node: Any, old: Any, new: Any, *, in_flow: bool) -> Iterator[_Splice]:
    if old == new:
        return
    if not _is_same_collection_type(old, new):
        yield _Splice(
            node.start_mark.index, _end(node), _format_value(new, getattr(node, "style", None), in_flow=in_flow)
        )
        return
    entries = _entries(node, old, new)
    same_items = len(entries) == len(node.value) and all(entry.node for entry in entries)
    if node.flow_style and not same_items:
        opens, closes = "{}" if isinstance(new, dict) else "[]"
        items = ", ".join(_format_flow_entry(text, entry) for entry in entries)
        yield _Splice(node.start_mark.index, _end(node), f"{opens}{items}{closes}")
        return
    for entry in entries:
        if entry.node:
            yield from _splices(text, entry.node, entry.old, entry.new, in_flow=bool(node.flow_style))
    if not same_items:
        yield from _block_splices(text, node, entries)


def _format_flow_entry(text: str, entry: _Entry) -> str:
    if entry.node is None:
        value = _format_value(entry.new, in_flow=True)
        return value if entry.key is None else f"{_format_value(entry.key, in_flow=True)}: {value}"
    splices = _splices(text, entry.node, entry.old, entry.new, in_flow=True)
    return _apply_splices(text, (entry.key_node or entry.node).start_mark.index, _end(entry.node), splices)


def _block_splices(text: str, node: Node, entries: list[_Entry]) -> Iterator[_Splice]:
    """Remove the lines of the items that go, and give each new item a line."""
    items = node.value if isinstance(node, MappingNode) else [(item, item) for item in node.value]
    kept = {entry.node for entry in entries}
    for first, value in items:
        if value not in kept:
            yield _Splice(_line_start(text, first), _line_end(text, value), "")
    first = items[0][0]
    position = _line_start(text, first)
    lead = " " * first.start_mark.column if isinstance(node, MappingNode) else text[position : first.start_mark.index]
    newline = "\r\n" if "\r\n" in text else "\n"
    for entry in entries:
        if entry.node:
            position = _line_end(text, entry.node)
            continue
        key = "" if entry.key is None else f"{_format_value(entry.key)}: "
        line = f"{lead}{key}{_format_value(entry.new)}"
        follows_unended_line = position == len(text) and not text.endswith("\n")
        yield _Splice(position, position, newline + line if follows_unended_line else line + newline)


def _end(node: Any) -> int:
    """Return the index in the text at which the node's last value ends.

    A block's own end mark is of no use, because the parser puts it at the next token, behind any comments.
    """
    while not (isinstance(node, ScalarNode) or node.flow_style):
        node = node.value[-1][1] if isinstance(node, MappingNode) else node.value[-1]
    return int(node.end_mark.index)


def _line_start(text: str, node: Node) -> int:
    return text.rfind("\n", 0, node.start_mark.index) + 1


def _line_end(text: str, node: Node) -> int:
    newline_at = text.find("\n", _end(node) - 1)
    return len(text) if newline_at < 0 else newline_at + 1


def _is_plain(value: str) -> bool:
    """Return True if every parser reads this as the same text without quotes."""
    if not re.fullmatch(r"(--?|/)?[A-Za-z][!-~]*(?<!:)|\d+(\.\d+){3}(:\d+)?", value):
        return False
    return value.lower() not in _BOOLEANS_OF_GO and bool(yaml.safe_load(value) == value)


def _format_value(value: Any, style: str | None = None, *, in_flow: bool = False) -> str:
    """Return a value on one line. Within brackets it is JSON, because the whole file may have to be."""
    if isinstance(value, str) and style == "'" and value.isprintable():
        return "'" + value.replace("'", "''") + "'"
    if isinstance(value, str) and not style and not in_flow and _is_plain(value):
        return value
    return json.dumps(value, ensure_ascii=False)


def _write_anew(text: str, root: Node, old: Any, new: Any) -> str:
    written: str = yaml.serialize(
        _build_node(root, old, new), Dumper=yaml.SafeDumper, width=1 << 20, allow_unicode=True
    )
    return written + text[root.end_mark.index :]


def _build_node(node: Node | None, old: Any, new: Any) -> Node:
    if isinstance(node, ScalarNode) and old == new:
        return ScalarNode(node.tag, new or node.value, style=node.style)
    if node is None or not _is_same_collection_type(old, new):
        return cast(Node, yaml.compose(_format_value(new), yaml.SafeLoader))
    entries = _entries(node, old, new)
    if isinstance(new, list):
        return SequenceNode(node.tag, [_build_node(entry.node, entry.old, entry.new) for entry in entries])
    pairs = [
        (_build_node(entry.key_node, entry.key, entry.key), _build_node(entry.node, entry.old, entry.new))
        for entry in entries
    ]
    return MappingNode(node.tag, pairs)
