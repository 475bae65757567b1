"""The syntax of unit files and environment files, as systemd reads it. A shell reads both differently.

Sources: systemd.syntax(7), systemd.service(5) under "Command lines", and ``EnvironmentFile=`` in systemd.exec(5).
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from runbook.base.untrusted import ParseError
from runbook.supervisors.flags import LONGEST, Word

NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")
"""systemd ignores a variable with any other name."""
BLANK = " \t\r\n"
_ESCAPES = dict(zip("abfnrtv\\\"'s", "\a\b\f\n\r\t\v\\\"' ", strict=True))
_ESCAPE = re.compile(r"\\(x[0-9a-fA-F]{2}|[0-3][0-7]{2}|.)", re.DOTALL)
_PIECE = re.compile(r"""\s+|"((?:\\.|[^"\\])*)"|'((?:\\.|[^'\\])*)'|((?:\\.|[^\s"'\\])+)|(.)""", re.DOTALL)


def service_settings(text: str) -> Iterator[tuple[str, str]]:
    """Yield each key and value of the section ``[Service]``."""
    section = ""
    for line in _joined(text):
        if line.startswith("["):
            section = line
        elif section == "[Service]" and "=" in line:
            key, _, value = line.partition("=")
            yield key.strip(BLANK), value.strip(BLANK)


def _joined(text: str) -> Iterator[str]:
    """Yield the lines without comments. A backslash at the end joins two lines, also across a comment."""
    parts: list[str] = []
    for line in re.split(r"\r\n|[\r\n]", text.removeprefix("\ufeff")):
        if line.lstrip(BLANK).startswith(("#", ";")):
            continue
        if _ends_with_escape(line):
            parts.append(line[:-1])
        else:
            yield " ".join([*parts, line]).strip(BLANK)
            parts = []
    yield " ".join(parts).strip(BLANK)


def _ends_with_escape(text: str) -> bool:
    backslashes = len(text) - len(text.rstrip("\\"))
    return backslashes % 2 == 1


def words(text: str, *, escapes: bool = True) -> list[str]:
    """Split a value into words, without their quotes. Raises ParseError for a quote that does not end.

    Without ``escapes``, a backslash only protects the next character, as in the value of a variable.
    """
    found: list[list[str]] = []
    apart = True
    for piece in _PIECE.finditer(text):
        if piece[4]:
            raise ParseError(f"a quote or a backslash has no end in {text[:80]!r}")
        if piece.lastindex:
            if apart:
                found.append([])
            found[-1].append(_ESCAPE.sub(_unescaped if escapes else r"\1", piece[piece.lastindex]))
        apart = not piece.lastindex
    return ["".join(parts) for parts in found]


def _unescaped(escape: re.Match[str]) -> str:
    code = escape[1]
    if len(code) == 3:
        return chr(int(code[1:], 16) if code[0] == "x" else int(code, 8))
    return _ESCAPES.get(code, escape[0])


def specified(text: str, specifiers: Mapping[str, str]) -> Word:
    """Resolve every ``%X``. An unknown one stays, and marks the word."""
    unknown = (found[0] for found in re.finditer("%(.)", text) if found[1] not in specifiers)
    return Word(re.sub("%(.)", lambda found: specifiers.get(found[1], found[0]), text), next(unknown, ""))


def expanded(word: Word, variables: Mapping[str, Word]) -> list[Word]:
    """Resolve the variables in a word of a command line. Raises ParseError.

    ``$NAME`` counts only as a whole word, and is split into words. ``${NAME}`` counts anywhere, and is not.
    """
    if word.text.startswith("$") and not word.text.startswith(("${", "$$")):
        value = variables.get(word.text[1:], Word(""))
        return [Word(one, value.filled) for one in words(value.text, escapes=False)]
    filled = word.filled
    length = 0

    def value_of(found: re.Match[str]) -> str:
        nonlocal filled, length
        value = Word("$") if found[1] is None else variables.get(found[1], Word(""))
        filled = filled or value.filled
        length += len(value.text)
        if length > LONGEST:
            raise ParseError(f"an argument of the program is longer than {LONGEST} characters")
        return value.text

    text = re.sub(r"\$\$|\$\{([^}$]*)\}", value_of, word.text)
    return [Word(text, filled)]


_COMMENT = re.compile(r"[#;][^\r\n]*")
_KEY = re.compile(r"[^\r\n][^=\r\n]*")
_SPACE = re.compile(r"[ \t\r\n]*")
_QUOTED = re.compile(r"""[ \t]*(?:'([^']*)(?:'|\Z)|"((?:\\.|[^"\\])*)(?:"|\\?\Z))""", re.DOTALL)
_BARE = re.compile(r"[ \t]*((?:\\.|[^\\\r\n])*)\\?", re.DOTALL)


def environment_file(text: str) -> dict[str, str]:
    """Return the variables. Raises ParseError for a text that versions of systemd read differently.

    Quotes count only at the start of a value, or after other quotes. There are no comments behind a value.
    """
    found = {}
    at = 0
    while (at := _end(_SPACE, text, at)) < len(text):
        if comment := _COMMENT.match(text, at):
            at = comment.end()
            following = text[at + 1 : _end(_KEY, text, at + 1) + 1].strip(BLANK)
            if comment[0].endswith("\\") and following.endswith("=") and not _COMMENT.match(following):
                raise ParseError(f"the comment above {following[:80]} ends with a backslash, which may hide that line")
            continue
        key_end = _end(_KEY, text, at)
        key = text[at:key_end].rstrip(BLANK)
        at = key_end
        if text.startswith("=", at):
            value, at = _value(text, at + 1)
            if NAME.fullmatch(key):
                found[key] = value
    return found


def _end(pattern: re.Pattern[str], text: str, at: int) -> int:
    match = pattern.match(text, at)
    return match.end() if match else at


def _value(text: str, at: int) -> tuple[str, int]:
    parts = []
    while quoted := _QUOTED.match(text, at):
        parts.append(quoted[1] if quoted[2] is None else re.sub(r'\\(["\\`$])|\\\n', r"\1", quoted[2]))
        at = quoted.end()
    bare = _BARE.match(text, at)
    assert bare  # noqa: S101 - it also matches nothing
    kept = bare[1].rstrip(" \t")
    if _ends_with_escape(kept):  # an escaped blank at the end stays
        kept = bare[1][: len(kept) + 1]
    return "".join([*parts, re.sub(r"\\[\r\n]|\\(.)", r"\1", kept)]), bare.end()
