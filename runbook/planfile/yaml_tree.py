"""Parse YAML into a tree with the line and column of every key and value.

Only the parts of YAML that a plan needs are supported: mappings with text keys, lists, scalars. Scalars stay text: YAML
1.1 would read the key ``on`` as True, the name ``no`` as False, ``022`` as 18 and a digest of digits as a number. The
schema decides their types (``schema.plain``). The tree is built from parser events, with limits for depth and size, so
that deep nesting and aliases cannot exhaust the process.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

import yaml

from runbook.base.files import decoded, encoding_of
from runbook.planfile import blanks
from runbook.planfile.problems import Where, shown

MAX_BYTES = 1 << 20
MAX_DEPTH = 24
MAX_NODES = 60_000
"""Maximum number of values, with all aliases expanded: enough for 5,000 workers, and few enough to be harmless."""

Loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
_BREAK = re.compile("\r\n|[\n\r\x85\u2028\u2029]")  # YAML's line breaks
_UNPRINTABLE = re.compile("[^\t\n\r\x20-\x7e\x85\xa0-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")


@dataclass(frozen=True)
class Spot:
    """A position; ``line`` and ``column`` count from 1, in characters."""

    line: int = 1
    column: int = 1

    def __str__(self) -> str:
        return f"line {self.line}, column {self.column}"


@dataclass
class Scalar:
    """One value. ``plain``: written without quotes. ``size`` counts values, ``height`` counts nested collections."""

    at: Spot
    text: str
    plain: bool
    size: int = 1
    height: int = 0


@dataclass
class Sequence:
    """A list."""

    at: Spot
    items: list[Tree] = field(default_factory=list)
    size: int = 1
    height: int = 1


@dataclass
class Mapping:
    """Keys with their positions, and their values."""

    at: Spot
    items: dict[str, Tree] = field(default_factory=dict)
    keys: dict[str, Spot] = field(default_factory=dict)
    size: int = 1
    height: int = 1


Tree = Scalar | Sequence | Mapping


@dataclass(frozen=True)
class Fault:
    """An error at one place in a plan."""

    at: Spot
    where: Where
    message: str


class Unreadable(Exception):
    """The rest of the file cannot be parsed. ``fault`` has the reason and the position."""

    def __init__(self, at: Spot, message: str, where: Where = ()) -> None:
        super().__init__(message)
        self.fault = Fault(at, where, message)


def parse(data: bytes) -> tuple[Mapping, list[Fault]]:
    """Parse one YAML document. Also return the faults that do not prevent parsing the rest.

    Raises:
        Unreadable: not text, not YAML, more than one document, too large, or not a mapping.
    """
    text = _decode(data)
    builder = _Builder(text)
    try:
        root = builder.document()
    except yaml.MarkedYAMLError as e:
        raise _broken(text, e) from None
    except yaml.YAMLError as e:
        raise Unreadable(Spot(), f"this is not valid YAML: {' '.join(str(e).split())}") from None
    if root is None:
        raise Unreadable(Spot(), "the file is empty; a plan needs apiVersion, kind, metadata and spec")
    if not isinstance(root, Mapping):
        what = "a list" if isinstance(root, Sequence) else shown(root.text)
        raise Unreadable(root.at, f"found {what}; a plan is a mapping with apiVersion, kind, metadata and spec")
    return root, builder.faults


def odd_spaces(data: bytes) -> blanks.Blanks | None:
    """Find the characters of a file that only look like spaces; None also if the file is not text."""
    try:
        return blanks.odd_spaces(_BREAK.split(_decode(data)))
    except Unreadable:
        return None


def _decode(data: bytes) -> str:
    if len(data) > MAX_BYTES:
        raise Unreadable(
            Spot(), f"the file is larger than {MAX_BYTES:,} bytes, the limit for a plan; is it the snapshot?"
        )
    try:
        text = decoded(data)
    except UnicodeDecodeError as e:
        said = f"byte 0x{data[e.start]:02x} is not {encoding_of(data)}; save the plan as UTF-8 text"
        raise Unreadable(_position(decoded(data[: e.start], "replace")), said) from None
    if bad := _UNPRINTABLE.search(text):
        char = f"U+{ord(bad.group()):04X}"
        raise Unreadable(_position(text[: bad.start()]), f"found the control character {char}; remove it")
    return text


def _broken(text: str, error: yaml.MarkedYAMLError) -> Unreadable:
    """Convert a syntax error. If the parser ran past the end of the text, the error is reported at the end."""
    mark, begun = error.problem_mark or error.context_mark, error.context_mark
    at = _within(_spot(mark) if mark else Spot(), _end(text))
    if tab := blanks.tabs(_BREAK.split(text), at.line, at.column):
        return Unreadable(Spot(at.line, tab.column), tab.message)
    if _BREAK.split(text)[at.line - 1].lstrip().startswith("```"):
        return Unreadable(at, "found ```, which frames code in Markdown; remove such lines before and after the plan")
    context = error.context or ""
    if context and begun and mark and _spot(begun) != _spot(mark):
        context += f" that starts at {_spot(begun)}"
    says = ", ".join(filter(None, (context, error.problem)))
    if "mapping values are not allowed" in says:  # the parser's wording; it may notice one line late
        if ": " in _BREAK.split(text)[at.line - 1][: at.column - 1]:
            says += "; this value has a colon and a space, so put the whole value in single quotes"
        else:
            says += "; is a space missing after a colon, here or in the line above?"
    return Unreadable(at, f"this is not valid YAML: {says}")


def _end(text: str) -> Spot:
    lines = _BREAK.split(text)
    return Spot(len(lines), len(lines[-1]) + 1)


def _within(at: Spot, end: Spot) -> Spot:
    """Limit a position to the text: after a last line without a line break, the parser counts one line too many."""
    return end if at.line > end.line else at


def _position(before: str) -> Spot:
    return Spot(before.count("\n") + 1, len(before) - (before.rfind("\n") + 1) + 1)


def _spot(mark: Any) -> Spot:
    return Spot(mark.line + 1, mark.column + 1)


class _Builder:
    """Builds the tree from parser events. The depth limit also limits the recursion."""

    def __init__(self, text: str) -> None:
        self.faults: list[Fault] = []
        self._events: Iterator[yaml.Event] = yaml.parse(text, Loader=Loader)
        self._end = _end(text)
        self._anchors: dict[str, Tree | None] = {}
        self._count = 0

    def document(self) -> Tree | None:
        """Return the value of the only document that is not empty, or None. Raises Unreadable and YAMLError."""
        root = None
        for event in self._events:
            if isinstance(event, yaml.DocumentStartEvent):
                first = next(self._events)
                if isinstance(first, yaml.ScalarEvent) and not (first.value or first.style or first.tag):
                    continue
                if root is not None:
                    raise Unreadable(
                        self._at(event), "a second YAML document starts here; a file can have only one plan"
                    )
                root = self._value(first, (), 0)
        return root

    def _at(self, event: yaml.Event) -> Spot:
        return _within(_spot(event.start_mark), self._end)

    def _value(self, event: Any, where: Where, depth: int) -> Tree:
        """Return the value that starts with this event, inside of ``depth`` collections."""
        at, anchor = self._at(event), event.anchor
        if isinstance(event, yaml.AliasEvent):
            node = self._alias(anchor, at, where)
            self._add(node.size, at)
            _shallow(depth + node.height, at)  # an alias can add depth that its text does not show
            return node
        if event.tag is not None:
            message = f"found the tag {shown(event.tag)}; tags are not allowed: remove it"
            self.faults.append(Fault(at, where, message))
        if isinstance(event, yaml.ScalarEvent):
            node = Scalar(at, event.value, plain=not event.style)
        else:
            _shallow(depth + 1, at)
            if anchor:
                self._anchors[anchor] = None
            node = Mapping(at) if isinstance(event, yaml.MappingStartEvent) else Sequence(at)
            self._fill(node, where, depth + 1)
        if anchor:
            self._anchors[anchor] = node
        self._add(1, at)
        return node

    def _fill(self, node: Mapping | Sequence, where: Where, depth: int) -> None:
        merged: list[Tree] = []
        while not isinstance(event := next(self._events), yaml.CollectionEndEvent):
            if isinstance(node, Sequence):
                node.items.append(value := self._value(event, (*where, len(node.items)), depth))
            else:
                key = self._value(event, where, depth)
                name = self._key(node, key, self._at(event), where)
                value = self._value(next(self._events), where if name is None else (*where, name), depth)
                if name == "<<" and isinstance(key, Scalar) and key.plain:
                    merged = value.items if isinstance(value, Sequence) else [value]
                elif name is not None:
                    node.items[name] = value
                node.size += key.size
                node.height = max(node.height, key.height + 1)
            node.size += value.size
            node.height = max(node.height, value.height + 1)
        if isinstance(node, Mapping):
            self._merge(node, merged, where)

    def _merge(self, node: Mapping, others: list[Tree], where: Where) -> None:
        """Add the keys of ``<<``. As YAML defines it, the mapping's own keys win, and then the earlier mappings."""
        for other in others:
            if not isinstance(other, Mapping):
                message = "the merge key << takes a mapping, such as *name, or a list of mappings"
                self.faults.append(Fault(node.keys["<<"], where, message))
                return
            for name, value in other.items.items():
                node.items.setdefault(name, value)
                node.keys.setdefault(name, other.keys[name])

    def _alias(self, name: str, at: Spot, where: Where) -> Tree:
        if name not in self._anchors:
            raise Unreadable(at, f"the alias *{name} has no anchor before it", where)
        node = self._anchors[name]
        if node is None:
            raise Unreadable(at, f"the alias *{name} is inside its own anchor", where)
        return node

    def _add(self, size: int, at: Spot) -> None:
        self._count += size
        if self._count > MAX_NODES:
            raise Unreadable(at, f"more than {MAX_NODES:,} values with all aliases expanded, the limit for a plan")

    def _key(self, mapping: Mapping, node: Tree, at: Spot, where: Where) -> str | None:
        """Return the text of a key, None if its value must be dropped."""
        if not isinstance(node, Scalar):
            message = "found a list or mapping as a key; a key must be text"
            if isinstance(node, Mapping) and at == Spot(mapping.at.line, mapping.at.column + 1):
                message = "found {{, which looks like a variable, but runbook expands none; write the value itself"
        elif node.text in mapping.keys:
            where = (*where, node.text)
            message = f"duplicate key, first at {mapping.keys[node.text]}; remove one of them"
        else:
            mapping.keys[node.text] = at
            return node.text
        self.faults.append(Fault(at, where, message))
        return None


def _shallow(depth: int, at: Spot) -> None:
    if depth > MAX_DEPTH:
        raise Unreadable(at, f"nested more than {MAX_DEPTH} levels deep, the limit for a plan")


def look_up(root: Tree, where: Where) -> Tree | None:
    """Return the value at a location, or None."""
    node: Tree | None = root
    for part in where:
        if isinstance(node, Mapping) and isinstance(part, str):
            node = node.items.get(part)
        elif isinstance(node, Sequence) and isinstance(part, int) and 0 <= part < len(node.items):
            node = node.items[part]
        else:
            return None
    return node


def position(root: Tree, where: Where, key: bool = False) -> Spot:
    """Return the position of a value or of its key; if the file does not have it, that of the closest parent."""
    if key and where and isinstance(where[-1], str):
        around = look_up(root, where[:-1])
        if isinstance(around, Mapping) and where[-1] in around.keys:
            return around.keys[where[-1]]
    for length in range(len(where), 0, -1):
        if (node := look_up(root, where[:length])) is not None:
            return node.at
    return root.at


def text_at(plain: Any, *keys: str) -> str:
    """Return the scalar below these keys in the result of :func:`as_text`; "" if there is none."""
    for key in keys:
        plain = plain.get(key, "") if isinstance(plain, dict) else ""
    return plain.text if isinstance(plain, Scalar) else str(plain)


def as_text(tree: Tree) -> Any:
    """Convert the tree to dicts and lists. Quoted scalars become text; unquoted ones stay a :class:`Scalar`."""
    if isinstance(tree, Scalar):
        return tree if tree.plain else tree.text
    if isinstance(tree, Sequence):
        return [as_text(item) for item in tree.items]
    return {key: as_text(value) for key, value in tree.items.items()}
