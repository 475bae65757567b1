"""Mask secrets by position: values of Secret objects and environments, and YAML values that span lines.

One pass over the lines, without parsing: a host's output may be half a file, or YAML within a log.
"""

import re
from collections.abc import Sequence

from runbook.base.redaction.forms import (
    LINE_FORMS,
    MASK,
    NAME,
    NAME_HINTS,
    NAMED,
    OPTION,
    VALUE,
    MatchCounts,
    is_harmless,
    mask_in_quotes,
)

HINTS = (
    *NAME_HINTS,
    "auth",
    "data",
    "value",
    "-u",
    "login",
    "user",
    "ipmi",
    "@tcp(",
    "@unix(",
    "mysql",
    "mariadb",
    "stats",
    "psk",
    "pw",
)
_KEY = r"""[ \t]*(?:-[ \t]+)*"""
_BEGUN = re.compile(_KEY)
_DATA = re.compile(rf"""({_KEY})(["']?)(?:data|stringData|binaryData)\2[ \t]*:[ \t]*(?:[&!]\S+[ \t]*)*(\{{?)(.*)""")
_PAIR = re.compile(r"""([ \t]*["']?[\w./-]+["']?[ \t]*:)[ \t]*(.*?)(,?)[ \t]*\Z""")
_VALUE = re.compile(rf"""({_KEY})((["']?)value\3[ \t]*:[ \t]*)(.*?)(,?)[ \t]*\Z""")
_SIBLING = re.compile(rf"""({_KEY})["']?(\w+)["']?[ \t]*:[ \t]*["']?([^"',\s]*)""")
_NAMED = rf"""(?i)({_KEY})(["']?[\w.-]*(?:{NAME})["']?(?:[ \t]*:(?=[ \t]|\Z)|[ \t]+=)[ \t]*)(.*)"""
_SCALAR = re.compile(r"[|>][-+\d]*[ \t]*(?:#.*)?")
_WHOLE = re.compile(r"""("(?:\\.|[^"\\])*"|'(?:''|[^'])*')([ \t]*[,}\])]*[ \t]*(?:#.*)?)""")
_INNER = re.compile(r"""\s*(?:-\s|["']?[\w./-]+["']?\s*:(?:\s|\Z)|[{\[}\]])""")
_OPTION = rf"""(?i)[ \t]*-[ \t]+["']?--?{OPTION}["']?,?[ \t]*\Z"""
_ITEM = re.compile(r"([ \t]*-[ \t]+)(.*)")
_FLOW_KEY = r"""\\*["']?{}\\*["']?[ \t]*:[ \t]*"""
_FLOW_NAME = rf"""{_FLOW_KEY.format("name")}\\*["']?(?P<n>[\w.-]+)"""
_FLOW_VALUE = rf"(?P<v>{VALUE})"
_FLOW_BEGIN = r"""{}\\*["']?[ \t]*:[ \t]*"""
_FLOW_PAIR = rf"""{_FLOW_BEGIN.format("name")}\\*["']?(?P<n>[\w.-]+)\\*["']?[ \t]*,[ \t]*{_FLOW_KEY.format("value")}"""
_FLOW = rf"(?P<pre>{_FLOW_PAIR}){_FLOW_VALUE}"
_FLOW_BACK = rf"""(?P<pre>{_FLOW_BEGIN.format("value")}){_FLOW_VALUE}(?P<post>[ \t]*,[ \t]*{_FLOW_NAME})?"""
_HARMLESS_VARIABLE = re.compile(
    r"(?:ETCD_[A-Z_]+|GO[A-Z]+|(?:HTTPS?|NO|https?|no)_(?:PROXY|proxy)|(?:NODE|POD|HOST)_?[A-Z]+|TZ|LANG|LC_ALL|PATH)"
)
"""Environment variables with values that are not secret; all others are masked."""
MAX_NAME_DISTANCE = 40
"""Maximum distance, in lines, between the ``name`` and the ``value`` of an environment entry."""
_NOT_TEXT = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1a\x1c-\x1f\ufffd]")


def mask_by_line(text: str, counts: MatchCounts) -> str:
    """Mask secrets that a name or a position identifies, line by line."""
    return "\n".join(_LineMasker(text.split("\n"), counts).mask_all())


def replace_binary_lines(text: str, counts: MatchCounts) -> str:
    """Replace binary lines, such as pieces of a database, with a note."""
    return "\n".join(_replace_if_binary(line, counts) for line in text.split("\n"))


def _replace_if_binary(line: str, counts: MatchCounts) -> str:
    if line.isprintable():
        return line
    unprintable = _NOT_TEXT.findall(line)
    if len(unprintable) <= min(8, len(line) / 10):
        return line
    counts["not text"] += 1
    return f"{MASK} (a line that is not text: {len(line)} characters, {len(unprintable)} of them not printable)"


class _LineMasker:
    """The pass over the lines.

    ``inside`` is set within a value: how to treat its lines, and the column beyond which they are indented.
    """

    def __init__(self, lines: Sequence[str], counts: MatchCounts) -> None:
        self.lines = lines
        self.counts = counts
        self.out: list[str] = []
        self.inside: tuple[str, int] | None = None
        self.next_item = False

    def mask_all(self) -> list[str]:
        for index, line in enumerate(self.lines):
            if self.inside and self._continue_value(line, *self.inside):
                continue
            lowered = line.lower()
            if self.next_item or any(hint in lowered for hint in HINTS):
                line = self._mask_inline(self._mask_by_position(index, line), lowered)
            self.out.append(line)
        return self.out

    def _mask_inline(self, line: str, lowered: str) -> str:
        for form in LINE_FORMS:
            line = form.sub(line, lowered, self.counts)
        if "value" in lowered and "name" in lowered:
            line = re.sub(_FLOW, lambda match: self._mask_flow_value(match, ""), line)
            line = re.sub(
                _FLOW_BACK,
                lambda match: self._mask_flow_value(match, match["post"]) if match["post"] else match[0],
                line,
            )
        return line

    def _mask_flow_value(self, match: re.Match[str], post: str) -> str:
        if _is_harmless_variable(match["n"]) or is_harmless(match["v"]):
            return match[0]
        self.counts["environment value"] += 1
        return f"{match['pre']}{mask_in_quotes(match['v'])}{post}"

    def _continue_value(self, line: str, how: str, column: int) -> bool:
        """Return True if the line belongs to the value that began above; it is then already processed."""
        if not line.strip():
            self.out.append(line)
            return True
        if _indent(line) <= column:
            self.inside = None
            return False
        pair = _PAIR.fullmatch(line) if how == "data" else None
        if pair and not is_harmless(pair[2]):
            self.out.append(f"{pair[1]} {MASK}{pair[3]}")
            self.counts["Secret data"] += 1
        elif pair:
            self.out.append(line)
        elif how == "rest" and _INNER.match(line):
            self.inside = None
            return False
        elif how == "scalar":
            self.out.append(" " * _indent(line) + MASK)
            self.inside = "block", column
        return True

    def _expect_continuation(self, value: str, column: int) -> None:
        """Remember that a value masked on its own line may continue below."""
        if not _WHOLE.fullmatch(value):
            how = "block" if _SCALAR.fullmatch(value) else "rest"
            self.inside = how, column

    def _mask_by_position(self, index: int, line: str) -> str:
        """Return the line, masked if its position shows that it contains or begins a secret."""
        if self.next_item:
            self.next_item = False
            if (item := _ITEM.fullmatch(line)) and not is_harmless(item[2]):
                self.counts["option"] += 1
                return f"{item[1]}{mask_in_quotes(item[2])}"
        if data := _DATA.fullmatch(line):
            return self._mask_data(data, line)
        if (value := _VALUE.fullmatch(line)) and (name := self._find_sibling_name(index, len(value[1]))):
            return self._mask_environment_value(value, name, line)
        if re.fullmatch(_OPTION, line):
            self.next_item = True
        if named := re.fullmatch(_NAMED, line):
            return self._mask_named_value(index, named, line)
        return line

    def _mask_data(self, data: re.Match[str], line: str) -> str:
        if not data[4].strip():
            self.inside = "data", len(data[1])
            return line
        if data[3] and not is_harmless(data[4]):
            self.counts["Secret data"] += 1
            return f"{line[: data.start(4)]}{MASK}}}"
        return line

    def _mask_environment_value(self, value: re.Match[str], name: str, line: str) -> str:
        if _is_harmless_variable(name) or is_harmless(value[4]):
            return line
        self.counts["environment value"] += 1
        self._expect_continuation(value[4], len(value[1]))
        return f"{value[1]}{value[2]}{mask_in_quotes(value[4])}{value[5]}"

    def _find_sibling_name(self, index: int, column: int) -> str:
        """Return the ``name`` that belongs to a ``value`` in the same list item, or ""."""
        upwards = () if _is_list_item(self.lines[index]) else range(index - 1, max(-1, index - MAX_NAME_DISTANCE), -1)
        for direction in (upwards, range(index + 1, min(len(self.lines), index + MAX_NAME_DISTANCE))):
            for other in direction:
                line = self.lines[other]
                key_column = _column(self.lines[other])
                begins_item = _is_list_item(line) and key_column <= column
                if line.strip() and (key_column < column or (begins_item and other > index)):
                    break
                sibling = _SIBLING.match(line)
                if sibling and key_column == column and sibling[2] == "name":
                    return sibling[3] or "?"
                if sibling and key_column == column and sibling[2] == "value":
                    break
                if begins_item:
                    break
        return ""

    def _mask_named_value(self, index: int, named: re.Match[str], line: str) -> str:
        rest = named[3]
        column = len(named[1])
        if _SCALAR.fullmatch(rest) or (not rest.strip() and self._continues(index, column)):
            self.counts["named value"] += 1
            self.inside = "scalar", column
            return line
        if is_harmless(rest) or rest[0] in "{[":
            return line
        self.counts["named value"] += 1
        if quoted := _WHOLE.fullmatch(rest):
            return f"{named[1]}{named[2]}{mask_in_quotes(quoted[1])}{quoted[2]}"
        self.inside = "rest", column
        return f"{named[1]}{named[2]}{MASK}"

    def _continues(self, index: int, column: int) -> bool:
        """Return True if a key without a value on its line has a text on the lines below."""
        below = next((line for line in self.lines[index + 1 : index + 4] if line.strip()), "")
        return _indent(below) > column and not _INNER.match(below)


def _is_harmless_variable(name: str) -> bool:
    return _HARMLESS_VARIABLE.fullmatch(name) is not None and not NAMED.search(name)


def _indent(line: str) -> int:
    return len(line) - len(line.lstrip(" \t"))


def _column(line: str) -> int:
    """Return the column of the line's key, after any list dashes."""
    begun = _BEGUN.match(line)
    return len(begun[0]) if begun else 0


def _is_list_item(line: str) -> bool:
    return line.lstrip().startswith("- ")
