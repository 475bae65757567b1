"""Parse YAML into a tree with the line and column of every key and value.

Only the parts of YAML that a plan needs are supported: mappings with text keys, lists, scalars. Scalars stay text: YAML
1.1 would read the key ``on`` as True, the name ``no`` as False, ``022`` as 18 and a digest of digits as a number. The
schema decides their types. The tree is built from parser events, with limits for depth and size, so
that deep nesting and aliases cannot exhaust the process.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

import yaml

from runbook.base.files import decode_text
from runbook.plan.file import whitespace
from runbook.plan.file.problems import KeyPath, quote_value

MAX_BYTES = 1 << 20
MAX_DEPTH = 24
MAX_NODES = 60_000
"""Maximum number of values, with all aliases expanded: enough for 5,000 workers, and few enough to be harmless."""

Loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
_BREAK = re.compile("\r\n|[\n\r\x85\u2028\u2029]")  # YAML's line breaks
_UNPRINTABLE = re.compile("[^\t\n\r\x20-\x7e\x85\xa0-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")


@dataclass(frozen=True)
class Position:
    """A position; ``line`` and ``column`` count from 1, in characters."""

    line: int = 1
    column: int = 1

    def __str__(self) -> str:
        return f"line {self.line}, column {self.column}"


@dataclass
class Scalar:
    """One value. ``plain``: written without quotes. ``size`` counts values, ``height`` counts nested collections."""

    position: Position
    text: str
    plain: bool
    size: int = 1
    height: int = 0


@dataclass
class Sequence:
    """A list."""

    position: Position
    items: list[Tree] = field(default_factory=list)
    size: int = 1
    height: int = 1


@dataclass
class Mapping:
    """Keys with their positions, and their values."""

    position: Position
    items: dict[str, Tree] = field(default_factory=dict)
    key_positions: dict[str, Position] = field(default_factory=dict)
    size: int = 1
    height: int = 1


Tree = Scalar | Sequence | Mapping


@dataclass(frozen=True)
class Fault:
    """An error at one place in a plan."""

    position: Position
    where: KeyPath
    message: str


class UnreadableYaml(Exception):
    """The rest of the file cannot be parsed. ``fault`` has the reason and the position."""

    def __init__(self, start: Position, message: str, where: KeyPath = ()) -> None:
        super().__init__(message)
        self.fault = Fault(start, where, message)


def parse(data: bytes) -> tuple[Mapping, list[Fault]]:
    """Parse one YAML document. Also return the faults that do not prevent parsing the rest.

    Raises:
        UnreadableYaml: not text, not YAML, more than one document, too large, or not a mapping.
    """
    text = _decode(data)
    builder = _Builder(text)
    try:
        root = builder.build_document()
    except yaml.MarkedYAMLError as error:
        raise _convert_syntax_error(text, error) from None
    except yaml.YAMLError as error:
        raise UnreadableYaml(Position(), f"this is not valid YAML: {' '.join(str(error).split())}") from None
    if root is None:
        raise UnreadableYaml(Position(), "the file is empty; a plan needs apiVersion, kind, metadata and spec")
    if not isinstance(root, Mapping):
        description = "a list" if isinstance(root, Sequence) else quote_value(root.text)
        raise UnreadableYaml(
            root.position, f"found {description}; a plan is a mapping with apiVersion, kind, metadata and spec"
        )
    return root, builder.faults


def find_unusual_spaces_in_file(data: bytes) -> whitespace.WhitespaceFault | None:
    """Find the characters of a file that only look like spaces; None also if the file is not text."""
    try:
        return whitespace.find_unusual_spaces(_BREAK.split(_decode(data)))
    except UnreadableYaml:
        return None


def _decode(data: bytes) -> str:
    if len(data) > MAX_BYTES:
        raise UnreadableYaml(
            Position(), f"the file is larger than {MAX_BYTES:,} bytes, the limit for a plan; is it the snapshot?"
        )
    try:
        text = decode_text(data)
    except UnicodeDecodeError as error:
        data = error.object  # the error's position does not count UTF-8's byte order mark
        message = f"byte 0x{data[error.start]:02x} is not {error.encoding.upper()}; save the plan as UTF-8 text"
        raise UnreadableYaml(_position_after(decode_text(data[: error.start], "replace")), message) from None
    if unprintable := _UNPRINTABLE.search(text):
        char = f"U+{ord(unprintable.group()):04X}"
        raise UnreadableYaml(
            _position_after(text[: unprintable.start()]), f"found the control character {char}; remove it"
        )
    return text


def _convert_syntax_error(text: str, error: yaml.MarkedYAMLError) -> UnreadableYaml:
    """Convert a syntax error. If the parser ran past the end of the text, the error is reported at the end."""
    context_mark = error.context_mark
    mark = error.problem_mark or context_mark
    error_position = _clamp_position(_mark_position(mark) if mark else Position(), _end_position(text))
    if tab := whitespace.find_tabs(_BREAK.split(text), error_position.line, error_position.column):
        return UnreadableYaml(Position(error_position.line, tab.column), tab.message)
    if _BREAK.split(text)[error_position.line - 1].lstrip().startswith("```"):
        return UnreadableYaml(
            error_position,
            "found ```, which marks a code block in Markdown; remove such lines before and after the plan",
        )
    context = error.context or ""
    if context and context_mark and mark and _mark_position(context_mark) != _mark_position(mark):
        context += f" that starts at {_mark_position(context_mark)}"
    message = ", ".join(filter(None, (context, error.problem)))
    if "mapping values are not allowed" in message:  # the parser's wording; it may notice one line late
        if ": " in _BREAK.split(text)[error_position.line - 1][: error_position.column - 1]:
            message += "; this value has a colon and a space, so put the whole value in single quotes"
        else:
            message += "; is a space missing after a colon, here or in the line above?"
    return UnreadableYaml(error_position, f"this is not valid YAML: {message}")


def _end_position(text: str) -> Position:
    lines = _BREAK.split(text)
    return Position(len(lines), len(lines[-1]) + 1)


def _clamp_position(start: Position, end: Position) -> Position:
    """Limit a position to the text: after a last line without a line break, the parser counts one line too many."""
    return end if start.line > end.line else start


def _position_after(preceding_text: str) -> Position:
    last_line = preceding_text.rpartition("\n")[2]
    return Position(preceding_text.count("\n") + 1, len(last_line) + 1)


def _mark_position(mark: Any) -> Position:
    return Position(mark.line + 1, mark.column + 1)


class _Builder:
    """Builds the tree from parser events. The depth limit also limits the recursion."""

    def __init__(self, text: str) -> None:
        self.faults: list[Fault] = []
        self._events: Iterator[yaml.Event] = yaml.parse(text, Loader=Loader)
        self._end = _end_position(text)
        self._anchors: dict[str, Tree | None] = {}
        self._node_count = 0

    def build_document(self) -> Tree | None:
        """Return the value of the only document that is not empty, or None. Raises UnreadableYaml and YAMLError."""
        root = None
        for event in self._events:
            if isinstance(event, yaml.DocumentStartEvent):
                first = next(self._events)
                if isinstance(first, yaml.ScalarEvent) and not (first.value or first.style or first.tag):
                    continue
                if root is not None:
                    raise UnreadableYaml(
                        self._event_position(event), "a second YAML document starts here; a file can have only one plan"
                    )
                root = self._build_value(first, (), 0)
        return root

    def _event_position(self, event: yaml.Event) -> Position:
        return _clamp_position(_mark_position(event.start_mark), self._end)

    def _build_value(self, event: Any, where: KeyPath, depth: int) -> Tree:
        """Return the value that starts with this event, inside of ``depth`` collections."""
        start = self._event_position(event)
        anchor = event.anchor
        if isinstance(event, yaml.AliasEvent):
            node = self._resolve_alias(anchor, start, where)
            self._count_nodes(node.size, start)
            _require_depth_in_limit(depth + node.height, start)  # an alias can add depth that its text does not show
            return node
        if event.tag is not None:
            message = f"found the tag {quote_value(event.tag)}; tags are not allowed: remove it"
            self.faults.append(Fault(start, where, message))
        if isinstance(event, yaml.ScalarEvent):
            node = Scalar(start, event.value, plain=not event.style)
        else:
            _require_depth_in_limit(depth + 1, start)
            if anchor:
                self._anchors[anchor] = None
            node = Mapping(start) if isinstance(event, yaml.MappingStartEvent) else Sequence(start)
            self._fill_collection(node, where, depth + 1)
        if anchor:
            self._anchors[anchor] = node
        self._count_nodes(1, start)
        return node

    def _fill_collection(self, node: Mapping | Sequence, where: KeyPath, depth: int) -> None:
        merged: list[Tree] = []
        while not isinstance(event := next(self._events), yaml.CollectionEndEvent):
            if isinstance(node, Sequence):
                value = self._build_value(event, (*where, len(node.items)), depth)
                node.items.append(value)
            else:
                key = self._build_value(event, where, depth)
                name = self._register_key(node, key, self._event_position(event), where)
                value = self._build_value(next(self._events), where if name is None else (*where, name), depth)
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

    def _merge(self, node: Mapping, merged_mappings: list[Tree], where: KeyPath) -> None:
        """Add the keys of ``<<``. As YAML defines it, the mapping's own keys win, and then the earlier mappings."""
        for other in merged_mappings:
            if not isinstance(other, Mapping):
                message = "the merge key << takes a mapping, such as *name, or a list of mappings"
                self.faults.append(Fault(node.key_positions["<<"], where, message))
                return
            for name, value in other.items.items():
                node.items.setdefault(name, value)
                node.key_positions.setdefault(name, other.key_positions[name])

    def _resolve_alias(self, name: str, start: Position, where: KeyPath) -> Tree:
        if name not in self._anchors:
            raise UnreadableYaml(start, f"the alias *{name} has no anchor before it", where)
        node = self._anchors[name]
        if node is None:
            raise UnreadableYaml(start, f"the alias *{name} is inside its own anchor", where)
        return node

    def _count_nodes(self, size: int, start: Position) -> None:
        self._node_count += size
        if self._node_count > MAX_NODES:
            raise UnreadableYaml(
                start, f"more than {MAX_NODES:,} values with all aliases expanded, the limit for a plan"
            )

    def _register_key(self, mapping: Mapping, node: Tree, start: Position, where: KeyPath) -> str | None:
        """Return the text of a key, None if its value must be dropped."""
        if not isinstance(node, Scalar):
            message = "found a list or mapping as a key; a key must be text"
            if isinstance(node, Mapping) and start == Position(mapping.position.line, mapping.position.column + 1):
                message = (
                    "found "
                    "{{, which looks like a variable, but runbook does not expand variables; write the value itself"
                )
        elif node.text in mapping.key_positions:
            message = _describe_duplicate(mapping.key_positions[node.text], start, where)
            where = (*where, node.text)
        else:
            mapping.key_positions[node.text] = start
            return node.text
        self.faults.append(Fault(start, where, message))
        return None


def _describe_duplicate(first: Position, second: Position, where: KeyPath) -> str:
    """Return the message for a duplicate key.

    In a list, a lost dash joins two entries. The message then points to the dash, because removing a key would remove a
    node or a step.
    """
    is_list_entry = bool(where) and isinstance(where[-1], int)
    if is_list_entry and first.column == second.column:
        return (
            f"duplicate key, first at {first}; if this key belongs to the next entry of the list, "
            "that entry lacks the dash before its first key"
        )
    return f"duplicate key, first at {first}; remove one of them"


def _require_depth_in_limit(depth: int, start: Position) -> None:
    if depth > MAX_DEPTH:
        raise UnreadableYaml(start, f"nested more than {MAX_DEPTH} levels deep, the limit for a plan")


def look_up(root: Tree, where: KeyPath) -> Tree | None:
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


def find_position(root: Tree, where: KeyPath, key: bool = False) -> Position:
    """Return the position of a value or of its key; if the file does not have it, that of the closest parent."""
    if key and where and isinstance(where[-1], str):
        parent = look_up(root, where[:-1])
        if isinstance(parent, Mapping) and where[-1] in parent.key_positions:
            return parent.key_positions[where[-1]]
    for length in range(len(where), 0, -1):
        if (node := look_up(root, where[:length])) is not None:
            return node.position
    return root.position


def text_at(plain: Any, *keys: str) -> str:
    """Return the scalar below these keys in the result of :func:`to_editable`; "" if there is none."""
    for key in keys:
        plain = plain.get(key, "") if isinstance(plain, dict) else ""
    return plain.text if isinstance(plain, Scalar) else str(plain)


def to_editable(tree: Tree) -> Any:
    """Convert the tree to dicts and lists. Quoted scalars become text; unquoted ones stay a :class:`Scalar`."""
    if isinstance(tree, Scalar):
        return tree if tree.plain else tree.text
    if isinstance(tree, Sequence):
        return [to_editable(item) for item in tree.items]
    return {key: to_editable(value) for key, value in tree.items.items()}
