"""Fill the templates of manifests, alerts and units, which are files with their comments in them.

``${name}`` stands for a value, which is quoted for its place. A line is repeated for each item of a list. If a value is
None, the line is left out, together with the comment above it.
"""

import re
import sys
from collections.abc import Callable, Mapping
from importlib import resources
from itertools import product

from runbook.plan.file.writer import one_line

_PLACEHOLDER = re.compile(r"\$\{(\w+)\}")
_BLOCK_SCALAR = re.compile(r"[:-] [|>]-?$")
"""The end of a line of YAML that begins a text of several lines."""
Quote = Callable[[object, str], str]
"""Returns a value as it is written on a given line of the template."""


def fill(package: str, template: str, values: Mapping[str, object], quote: Quote) -> str:
    """Fill a template of that package. ``quote`` is for values; comments and texts are only made printable."""
    lines: list[str] = []
    comments: list[str] = []
    block_indent = sys.maxsize  # the indentation of the key with the current text
    for line in resources.files(package).joinpath("templates", template).read_text("utf-8").splitlines():
        indent = len(line) - len(line.lstrip())
        if indent <= block_indent:
            block_indent = indent if _BLOCK_SCALAR.search(line) else sys.maxsize
        is_comment = line.lstrip().startswith("#")
        filled = _fill_line(line, values, _make_printable if is_comment or indent > block_indent else quote)
        if is_comment:
            comments += filled
        else:
            if filled:
                lines += [*comments, *filled]
            comments = []
    return "\n".join([*lines, ""])


def _fill_line(line: str, values: Mapping[str, object], quote: Quote) -> list[str]:
    """Return the line once for each combination of its values."""
    choices = []
    for index, part in enumerate(_PLACEHOLDER.split(line)):
        is_name = index % 2 == 1
        choices.append([quote(item, line) for item in _as_list(values[part])] if is_name else [part])
    return ["".join(parts) for parts in product(*choices)]


def _as_list(value: object) -> list[object]:
    if isinstance(value, list):
        return value
    return [] if value is None else [value]


def _make_printable(value: object, _line: str) -> str:
    return one_line(str(value))
