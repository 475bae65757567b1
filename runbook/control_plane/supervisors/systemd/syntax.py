"""The syntax of unit files and environment files, as systemd reads it. A shell reads both differently.

Sources: systemd.syntax(7), systemd.service(5) under "Command lines", and ``EnvironmentFile=`` in systemd.exec(5).
"""

import re
from collections.abc import Iterator, Mapping

from runbook.base.untrusted import ParseError
from runbook.control_plane.supervisors.flags import MAX_WORD_LENGTH, Word

NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")
"""systemd ignores a variable with any other name."""
BLANK = " \t\r\n"
_ESCAPES = dict(zip("abfnrtv\\\"'s", "\a\b\f\n\r\t\v\\\"' ", strict=True))
_ESCAPE = re.compile(r"\\(x[0-9a-fA-F]{2}|[0-3][0-7]{2}|.)", re.DOTALL)
_PIECE = re.compile(r"""\s+|"((?:\\.|[^"\\])*)"|'((?:\\.|[^'\\])*)'|((?:\\.|[^\s"'\\])+)|(.)""", re.DOTALL)


def service_settings(text: str) -> Iterator[tuple[str, str]]:
    """Yield each key and value of the section ``[Service]``."""
    section = ""
    for line in _logical_lines(text):
        if line.startswith("["):
            section = line
        elif section == "[Service]" and "=" in line:
            key, _, value = line.partition("=")
            yield key.strip(BLANK), value.strip(BLANK)


def _logical_lines(text: str) -> Iterator[str]:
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


def split_words(text: str, *, escapes: bool = True) -> list[str]:
    """Split a value into words, without their quotes. Raises ParseError for a quote that does not end.

    Without ``escapes``, a backslash only protects the next character, as in the value of a variable.
    """
    word_parts: list[list[str]] = []
    starts_word = True
    for piece in _PIECE.finditer(text):
        if piece[4]:
            raise ParseError(f"a quote or a backslash has no end in {text[:80]!r}")
        if piece.lastindex:
            if starts_word:
                word_parts.append([])
            word_parts[-1].append(_ESCAPE.sub(_unescape if escapes else r"\1", piece[piece.lastindex]))
        starts_word = not piece.lastindex
    return ["".join(parts) for parts in word_parts]


def _unescape(escape: re.Match[str]) -> str:
    code = escape[1]
    if len(code) == 3:
        return chr(int(code[1:], 16) if code[0] == "x" else int(code, 8))
    return _ESCAPES.get(code, escape[0])


def resolve_specifiers(text: str, specifiers: Mapping[str, str]) -> Word:
    """Resolve every ``%X``. An unknown one stays, and marks the word."""
    unknown = (match[0] for match in re.finditer("%(.)", text) if match[1] not in specifiers)
    return Word(re.sub("%(.)", lambda match: specifiers.get(match[1], match[0]), text), next(unknown, ""))


def expand_variables(word: Word, variables: Mapping[str, Word]) -> list[Word]:
    """Resolve the variables in a word of a command line. Raises ParseError.

    ``$NAME`` counts only as a whole word, and is split into words. ``${NAME}`` counts anywhere, and is not.
    """
    if word.text.startswith("$") and not word.text.startswith(("${", "$$")):
        value = variables.get(word.text[1:], Word(""))
        return [Word(part, value.unresolved) for part in split_words(value.text, escapes=False)]
    unresolved = word.unresolved
    length = 0

    def value_of(match: re.Match[str]) -> str:
        nonlocal unresolved, length
        value = Word("$") if match[1] is None else variables.get(match[1], Word(""))
        unresolved = unresolved or value.unresolved
        length += len(value.text)
        if length > MAX_WORD_LENGTH:
            raise ParseError(f"an argument of the program is longer than {MAX_WORD_LENGTH} characters")
        return value.text

    text = re.sub(r"\$\$|\$\{([^}$]*)\}", value_of, word.text)
    return [Word(text, unresolved)]


_COMMENT = re.compile(r"[#;][^\r\n]*")
_KEY = re.compile(r"[^\r\n][^=\r\n]*")
_SPACE = re.compile(r"[ \t\r\n]*")
_QUOTED = re.compile(r"""[ \t]*(?:'([^']*)(?:'|\Z)|"((?:\\.|[^"\\])*)(?:"|\\?\Z))""", re.DOTALL)
_BARE = re.compile(r"[ \t]*((?:\\.|[^\\\r\n])*)\\?", re.DOTALL)


def parse_environment_file(text: str) -> dict[str, str]:
    """Return the variables. Raises ParseError for a text that versions of systemd read differently.

    Quotes count only at the start of a value, or after other quotes. There are no comments behind a value.
    """
    variables = {}
    position = 0
    while (position := _match_end(_SPACE, text, position)) < len(text):
        if comment := _COMMENT.match(text, position):
            position = comment.end()
            following = text[position + 1 : _match_end(_KEY, text, position + 1) + 1].strip(BLANK)
            if comment[0].endswith("\\") and following.endswith("=") and not _COMMENT.match(following):
                raise ParseError(f"the comment above {following[:80]} ends with a backslash, which may hide that line")
            continue
        key_end = _match_end(_KEY, text, position)
        key = text[position:key_end].rstrip(BLANK)
        position = key_end
        if text.startswith("=", position):
            value, position = _parse_value(text, position + 1)
            if NAME.fullmatch(key):
                variables[key] = value
    return variables


def _match_end(pattern: re.Pattern[str], text: str, position: int) -> int:
    match = pattern.match(text, position)
    return match.end() if match else position


def _parse_value(text: str, position: int) -> tuple[str, int]:
    parts = []
    while quoted := _QUOTED.match(text, position):
        parts.append(quoted[1] if quoted[2] is None else re.sub(r'\\(["\\`$])|\\\n', r"\1", quoted[2]))
        position = quoted.end()
    bare = _BARE.match(text, position)
    assert bare  # noqa: S101 - it also matches nothing
    kept = bare[1].rstrip(" \t")
    if _ends_with_escape(kept):  # an escaped blank at the end stays
        kept = bare[1][: len(kept) + 1]
    return "".join([*parts, re.sub(r"\\[\r\n]|\\(.)", r"\1", kept)]), bare.end()
