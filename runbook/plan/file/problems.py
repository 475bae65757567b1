"""Problems in a plan, with their positions: one per line, in the format of compiler errors."""

from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from runbook.base.errors import NextStep, UsageError
from runbook.base.redaction.typed import mask_input

KeyPath = tuple[str | int, ...]
"""A location in a plan: keys and list indexes from the root, ``("spec", "nodes", 1, "host")``."""


@dataclass(frozen=True)
class Problem:
    """One error or warning. ``line`` and ``column`` count from 1; ``path`` is "" for the whole file."""

    file: str
    line: int
    column: int
    path: str
    message: str
    warning: bool = False
    reference: str = ""
    """The reference id of a problem with this machine, not with the plan."""

    def __str__(self) -> str:
        """Format the problem as ``FILE:LINE:COLUMN: spec.nodes[1].host: MESSAGE [REFERENCE]``.

        A warning has ``warning:`` before its path.
        """
        label = "warning: " if self.warning else ""
        path = f"{self.path}: " if self.path else ""
        reference = f" [{self.reference}]" if self.reference else ""
        return f"{self.file}:{self.line}:{self.column}: {label}{path}{self.message}{reference}"


def sort_problems(problems: Iterable[Problem]) -> tuple[Problem, ...]:
    """Return the problems sorted by position, without duplicates."""
    unique = set(problems)
    return tuple(sorted(unique, key=lambda problem: (problem.line, problem.column, problem.path, problem.message)))


class PlanErrors(UsageError):
    """The plan is invalid (exit code 2). The message has all ``problems``, one per line, in file order."""

    def __init__(self, problems: Iterable[Problem], warnings: Iterable[Problem] = ()) -> None:
        self.problems = sort_problems(problems)
        self.warnings = sort_problems(warnings)
        self.advice: tuple[str, tuple[NextStep, ...]] | None = None
        """The meaning and the next steps, if correcting the plan is not the remedy."""
        super().__init__("\n".join(map(str, self.problems)), reference="plan-invalid")

    def __str__(self) -> str:
        """Return only the problems, one per line, until the command line has added the next steps."""
        return super().__str__() if self.next else self.message


def file_name(path: Path) -> str:
    """Return the file name as the responder typed it, escaped to fit on one line."""
    return "".join(char if char.isprintable() else _escape(char) for char in str(path))


def format_key_path(where: KeyPath) -> str:
    """Format a location as in the documentation: ``spec.nodes[1].peerURLs[0]``; unusual keys are quoted."""
    text = ""
    for part in where:
        if isinstance(part, int):
            text += f"[{part}]"
        elif part.isidentifier() and part.isascii():
            text += f".{part}" if text else part
        else:
            text += f"[{quote_value(part)}]"
    return text


def quote_value(value: str, limit: int = 60) -> str:
    """Quote a text from the plan for a message: one line, no control characters, at most ``limit`` characters.

    Secrets are masked.
    """
    value = mask_input(value)
    shortened = value if len(value) <= limit else value[: limit - 1] + "…"
    body = "".join(char if char.isprintable() and char not in '"\\' else _escape(char) for char in shortened)
    return f'"{body}"'


def _escape(char: str) -> str:
    short_escapes = {"\n": "\\n", "\t": "\\t", "\r": "\\r", '"': '\\"', "\\": "\\\\"}
    if char in short_escapes:
        return short_escapes[char]
    code = ord(char)
    if code < 0x100:
        return f"\\x{code:02x}"
    return f"\\u{code:04x}" if code < 0x10000 else f"\\U{code:08x}"
