"""Typed access to JSON and YAML from other programs: the one place that checks its structure.

For any input, every function either returns the promised type or raises :class:`ParseError`.
"""

import base64
import json
import re
import reprlib
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache
from typing import Any

import yaml

_UINT64 = 2**64
CUT_MARK = "[cut here:"
"""Marks the end of an answer that was truncated."""


MAX_YAML_DEPTH = 100
"""Maximum depth of YAML. A manifest has a depth of about ten."""
MAX_YAML_VALUES = 20_000
"""Maximum number of YAML values, counting aliases at each use. A manifest has some hundred."""
MAX_JSON_VALUES = 2_000_000
"""Maximum number of JSON values. More would take too much memory for the size of the answer."""
PLAIN_TAGS = ("!", "tag:yaml.org,2002:str")
"""Tags that do not change a scalar's value."""
MAX_YAML_CHARACTERS = 512 * 1024
"""Maximum number of YAML characters, counting aliases at each use. A manifest has a hundredth of that."""


class ParseError(ValueError):
    """A program's output differs from its documentation. The message has the expected and the actual content."""


def from_json(text: str, what: str) -> Any:
    """Parse one JSON document; ``what`` names the program in error messages."""
    try:
        return load(text)
    except ValueError as error:
        if CUT_MARK in text[-80:]:
            raise ParseError(f"{what}: the answer is too long: {text[text.rindex(CUT_MARK) :].strip()}") from None
        raise ParseError(f"{what}: not JSON ({brief(error)}): {brief(text)}") from None


def load(text: str | bytes) -> Any:
    """Parse one JSON document. Raises only ValueError, also if it is nested too deep or has too many values."""
    comma, brace, bracket = (",", "{", "[") if isinstance(text, str) else (b",", b"{", b"[")
    if len(text) > MAX_JSON_VALUES and text.count(comma) + text.count(brace) + text.count(bracket) > MAX_JSON_VALUES:  # type: ignore[arg-type]
        raise ValueError(f"more than {MAX_JSON_VALUES} values")
    try:
        return json.loads(text)
    except RecursionError:
        raise ValueError("nested too deep") from None


def parse_digits(text: str, max_digits: int = 19) -> int | None:
    """Return the number if the text is 1 to ``max_digits`` ASCII digits, else None. No file size has more than 19."""
    return int(text) if 0 < len(text) <= max_digits and text.isascii() and text.isdecimal() else None


def from_yaml(text: str) -> Any:
    """Parse the first YAML document, with null as None and other scalars as text, so no date or number is malformed.

    The kubelet also reads only the first document. libyaml is ten times as fast as Python but crashes on deep nesting,
    so the parser's events are used first to measure depth and size, aliases included.
    """
    if len(text) > MAX_YAML_CHARACTERS:
        raise ParseError(f"the YAML is too long: more than {MAX_YAML_CHARACTERS} characters")
    loader = _loader()
    try:
        _require_bounded(text, loader)
        reader = loader(text)
        try:
            return reader.get_data()
        finally:
            reader.dispose()
    except (yaml.YAMLError, RecursionError) as error:
        raise ParseError(f"not YAML: {brief(error)}") from None


def describe_syntax_error(text: str) -> str:
    """Return where a text stops being YAML, without quoting it; "" if it is YAML."""
    try:
        for event in yaml.parse(text, yaml.BaseLoader):
            if isinstance(event, yaml.DocumentEndEvent):
                break
    except yaml.MarkedYAMLError as error:
        line = f" in line {error.problem_mark.line + 1}" if error.problem_mark else ""
        return f"it does not parse as YAML{line}: {error.problem}"
    except yaml.YAMLError:
        return "it does not parse as YAML: it has control characters"
    return ""


@cache
def _loader() -> Any:
    """Return a loader that knows only texts, lists, maps and null."""

    class Loader(getattr(yaml, "CBaseLoader", yaml.BaseLoader)):  # type: ignore[misc]
        """A separate class, because PyYAML keeps resolvers and constructors by class."""

    null = "tag:yaml.org,2002:null"
    Loader.add_implicit_resolver(null, re.compile(r"(?:~|null|Null|NULL|)\Z"), ["~", "n", "N", ""])
    Loader.add_constructor(null, lambda _loader, _node: None)
    return Loader


@dataclass(slots=True)
class _Extent:
    """The size of a YAML node with its aliases resolved, and its anchor."""

    values: int = 0
    depth: int = 0
    characters: int = 0
    anchor: str | None = None

    def include(self, child: _Extent) -> None:
        self.values += child.values
        self.depth = max(self.depth, child.depth)
        self.characters += child.characters


def _require_bounded(text: str, loader: Any) -> None:
    """Raise ParseError if the first document is too deep, too large, or contains itself."""
    anchors: dict[str, _Extent] = {}
    open_collections = [_Extent()]
    values = 0
    characters = 0
    for event in yaml.parse(text, loader):
        if isinstance(event, yaml.DocumentEndEvent):
            return
        if isinstance(event, yaml.CollectionStartEvent):
            open_collections.append(_Extent(values=1, anchor=event.anchor))
            node = _Extent()
            values += 1
        elif isinstance(event, yaml.CollectionEndEvent):
            node = open_collections.pop()
            node.depth += 1
        elif isinstance(event, yaml.ScalarEvent):
            _require_supported(event)
            node = _Extent(values=1, characters=len(event.value), anchor=event.anchor)
            values += 1
            characters += node.characters
        elif isinstance(event, yaml.AliasEvent):
            if event.anchor not in anchors:
                raise ParseError(f"invalid YAML: the alias *{brief(event.anchor, 20)} contains itself")
            node = anchors[event.anchor]
            values += node.values
            characters += node.characters
        else:
            continue
        if node.anchor:
            anchors[node.anchor] = node
        open_collections[-1].include(node)
        _require_within_limits(len(open_collections) - 1 + node.depth, values, characters)


def _require_within_limits(depth: int, values: int, characters: int) -> None:
    if depth > MAX_YAML_DEPTH:
        raise ParseError(f"the YAML is nested too deep: more than {MAX_YAML_DEPTH} levels")
    if values > MAX_YAML_VALUES:
        raise ParseError(f"the YAML is too long: more than {MAX_YAML_VALUES} values")
    if characters > MAX_YAML_CHARACTERS:
        raise ParseError(f"the YAML is too long: more than {MAX_YAML_CHARACTERS} characters with all aliases expanded")


def _require_supported(scalar: Any) -> None:
    """Reject merge keys (`<<`) and type tags: the kubelet applies them, and this parser does not."""
    if scalar.value == "<<" and not scalar.style:
        raise ParseError("unsupported YAML: a merge key (<<)")
    if scalar.tag and scalar.tag not in PLAIN_TAGS:
        raise ParseError(f"unsupported YAML: the tag {brief(scalar.tag, 40)}")


def brief(thing: object, limit: int = 120) -> str:
    """Return one short line for a message."""
    line = " ".join(str(thing)[: limit * 10].split())
    return line if len(line) <= limit else line[: limit - 1] + "…"


def cut_middle(text: str, max_length: int = 4000) -> str:
    """Cut out the middle of a long text, for messages that quote another program."""
    if len(text) <= max_length:
        return text
    return f"{text[: max_length // 2]} […] {text[-max_length // 2 :]}"


def one_line(text: str) -> str:
    """Join the lines, so that a host's text cannot look like the next line of a message."""
    return " / ".join(text.splitlines())


_SHOWN = reprlib.Repr()
_SHOWN.maxstring = _SHOWN.maxother = _SHOWN.maxlong = 100


def short_repr(value: object) -> str:
    """Return a short ``repr`` of a value that may be large or contain itself."""
    return brief(_SHOWN.repr(value))


class Untrusted:
    """One object of a document, with its path for error messages."""

    def __init__(self, value: Any, path: str) -> None:
        if not isinstance(value, dict):
            raise ParseError(f"{path}: expected an object, found {short_repr(value)}")
        self._value: dict[Any, Any] = value
        self.path = path

    def _get(self, key: str) -> Any:
        return self._value.get(key)

    def __contains__(self, key: str) -> bool:
        return self._get(key) is not None

    def __iter__(self) -> Iterator[str]:
        return (key for key in self._value if isinstance(key, str))

    def text(self, key: str, default: str | None = None) -> str:
        """Return a string. If it is missing or null, return the default; without a default, raise ParseError."""
        value = self._get(key)
        if value is None and default is not None:
            return default
        if not isinstance(value, str):
            raise ParseError(f"{self.path}.{key}: expected a string, found {short_repr(value)}")
        return value

    def number(self, key: str, default: int | None = None, *, signed: bool = False) -> int:
        """Return a 64-bit integer, written as a number or as a string (as in Kubernetes' JSON for int64)."""
        value = self._get(key)
        if value is None and default is not None:
            return default
        return number(value, f"{self.path}.{key}", signed=signed)

    def flag(self, key: str) -> bool:
        """Return a boolean; missing means false, as in Go's ``omitempty``. YAML from BaseLoader has it as text."""
        value = self._get(key)
        if value is None or value is False or value in ("false", ""):
            return False
        if value is True or value == "true":
            return True
        raise ParseError(f"{self.path}.{key}: expected true or false, found {short_repr(value)}")

    def child(self, key: str) -> Untrusted:
        """Return an object that must exist."""
        return Untrusted(self._get(key), f"{self.path}.{key}")

    def optional_child(self, key: str) -> Untrusted:
        """Return an object; empty if missing or null (YAML's ``key:`` is read as the empty text)."""
        value = self._get(key)
        return Untrusted({} if value is None or value == "" else value, f"{self.path}.{key}")

    def children(self, key: str) -> list[Untrusted]:
        """Return a list of objects; empty if missing or null, as in Go's JSON."""
        return [Untrusted(item, f"{self.path}.{key}[{index}]") for index, item in enumerate(self._list(key))]

    def texts(self, key: str) -> tuple[str, ...]:
        """Return a list of strings; empty if missing or null."""
        items = self._list(key)
        for index, item in enumerate(items):
            if not isinstance(item, str):
                raise ParseError(f"{self.path}.{key}[{index}]: expected a string, found {short_repr(item)}")
        return tuple(items)

    def _list(self, key: str) -> list[Any]:
        value = self._get(key)
        if value is None or value == "":
            return []
        if not isinstance(value, list):
            raise ParseError(f"{self.path}.{key}: expected a list, found {short_repr(value)}")
        return value


def number(value: Any, path: str, *, signed: bool = False) -> int:
    """Return a 64-bit integer; negative only if ``signed``."""
    if isinstance(value, str) and len(value) <= 20 and value.isascii() and value.removeprefix("-").isdigit():
        value = int(value)
    if isinstance(value, bool) or not isinstance(value, int):
        raise ParseError(f"{path}: expected a whole number, found {short_repr(value)}")
    if value >= _UINT64 or value < (-_UINT64 // 2 if signed else 0):
        raise ParseError(f"{path}: {brief(value)} does not fit into 64 bits")
    return value


def decode_base64(text: str) -> bytes | None:
    """Decode base64; None if the text is invalid."""
    try:
        return base64.b64decode(text, validate=True)
    except ValueError:
        return None


def decode_base64_or_empty(text: str | None) -> bytes:
    """Decode base64; b"" if the text is missing or invalid."""
    return decode_base64(text or "") or b""
