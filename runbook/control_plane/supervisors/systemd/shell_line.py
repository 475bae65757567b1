"""Read the text of ``sh -c`` in a unit, as far as it does nothing but start one program. Pure.

The packages of the Red Hat family start etcd as ``/bin/bash -c "GOMAXPROCS=$(nproc) /usr/bin/etcd …"``. Nothing is
executed here: a value that only a shell can compute is marked, and refused if runbook needs that setting.
"""

import posixpath
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from runbook.base.untrusted import ParseError
from runbook.control_plane.supervisors.flags import MAX_WORD_LENGTH, Word

SHELLS = ("sh", "bash", "dash", "ash")
_HARMLESS = ("ulimit", "umask", "sleep", "mkdir", "chown", "chmod", "echo", "true")
"""Commands that may come first, because they change neither the program's settings nor its directory."""
_COMPUTED = r"\$\([^()]*\)|`[^`]*`|\$\{[^{}]*\}"
_PART = re.compile(rf"""'[^']*'|"(?:\\.|[^"\\])*"|\\.|{_COMPUTED}|\$\w+|[^\s'"\\;&|<>()`]""", re.DOTALL)
_WORD = rf"(?:{_PART.pattern})++"
_TOKEN = re.compile(rf"(?P<end>;|&&|\n)|\s|[\d&]?>[>&]? *{_WORD}|(?P<word>{_WORD})|(?P<other>.)", re.DOTALL)
_IN_QUOTES = re.compile(rf"""\\[$`"\\]|{_COMPUTED}|\$\w+|.""", re.DOTALL)
_VARIABLE = re.compile(r"\$(?:([A-Za-z_]\w*)|\{([A-Za-z_]\w*)\})")
_ASSIGNMENT = re.compile(r"([A-Za-z_]\w*)=(.*)", re.DOTALL)


@dataclass(frozen=True)
class ShellLine:
    """What the shell starts. ``replaces_shell`` is True if the shell starts the program with ``exec``."""

    program: str
    arguments: tuple[Word, ...]
    variables: Mapping[str, Word]
    replaces_shell: bool


def parse_shell_line(arguments: Sequence[Word], environment: Mapping[str, Word]) -> ShellLine:
    """Read a shell's arguments. Raises ParseError if they may do more than start one program."""
    options = " ".join(word.text for word in arguments[:-1])
    if not re.fullmatch(r"(-[eux]+ )*-[eux]*c[eux]*", options):
        raise ParseError("its arguments are not -c and one text")
    if arguments[-1].unresolved:
        raise ParseError(f"its text has {arguments[-1].unresolved}")
    *before, last = list(_split_commands(arguments[-1].text)) or [[]]
    known = dict(environment)
    for name, *rest in before:
        if name == "export" and all(map(_ASSIGNMENT.fullmatch, rest)):
            known |= _parse_assignments(rest, known)
        elif name not in _HARMLESS and not re.fullmatch("set -[eux]+", " ".join([name, *rest])):
            raise ParseError("it runs another command first")
    variables = dict(known)
    replaces = False
    while last and (_ASSIGNMENT.fullmatch(last[0]) or posixpath.basename(last[0]) in ("exec", "env")):
        replaces |= last[0] == "exec"
        variables |= _parse_assignments([last.pop(0)], variables)
    words = [word for text in last for word in _expand_word(text, known)]
    if not words or words[0].unresolved:
        raise ParseError("it names no program")
    return ShellLine(words[0].text, tuple(words[1:]), variables, replaces)


def _split_commands(text: str) -> Iterator[list[str]]:
    """Yield the words of each command as they are written, without redirections of its output."""
    words: list[str] = []
    for token in _TOKEN.finditer(f"{text}\n"):
        if token["other"] or token[0].startswith("#"):
            raise ParseError(f"its text has {token[0][0]}")
        if token["word"]:
            words.append(token["word"])
        elif token["end"] and words:
            yield words
            words = []


def _parse_assignments(words: Sequence[str], known: Mapping[str, Word]) -> dict[str, Word]:
    pairs = filter(None, map(_ASSIGNMENT.fullmatch, words))
    return {pair[1]: _join_pieces([piece for piece, _ in _split_pieces(pair[2], known)]) for pair in pairs}


def _expand_word(text: str, known: Mapping[str, Word]) -> list[Word]:
    """Return the words into which a shell expands one word.

    Outside quotes, a variable's value is split into words. Raises ParseError if a word begins with an unknown value,
    which may stand for any flag.
    """
    words: list[list[Word]] = [[]]
    for piece, splits in _split_pieces(text, known):
        if piece.unresolved and not words[-1]:
            raise ParseError(f"{piece.unresolved[:40]} may stand for any flag")
        if piece.unresolved or not splits:
            words[-1].append(piece)
            continue
        for part in re.findall(r"\s+|\S+", piece.text):
            if part.isspace():
                words.append([])
            else:
                words[-1].append(Word(part))
    return [_join_pieces(pieces) for pieces in words if pieces]


def _split_pieces(text: str, known: Mapping[str, Word]) -> Iterator[tuple[Word, bool]]:
    """Yield the values that make up a word, each with whether the shell splits it."""
    for part in _PART.findall(text):
        if part.startswith("'") or part == '""':
            yield Word(part[1:-1]), False
        elif part.startswith('"'):
            yield from ((_resolve_part(inner, known), False) for inner in _IN_QUOTES.findall(part[1:-1]))
        else:
            value = Word(part, part) if part in "*?~{" else _resolve_part(part, known)
            yield value, part.startswith("$")


def _resolve_part(part: str, known: Mapping[str, Word]) -> Word:
    """Return the value of one part of a shell word, which is marked as unresolved if it cannot be known.

    A variable that the unit does not set is empty, unless systemd or the shell sets it.
    """
    if variable := _VARIABLE.fullmatch(part):
        name = variable[1] or variable[2]
        is_given = re.fullmatch(r"HOSTNAME|HOME|USER|LOGNAME|PWD|E?UID|RANDOM|\w+_DIRECTORY", name)
        return known.get(name, Word(part, part) if is_given else Word(""))
    return Word(part, part) if part.startswith(("$", "`")) else Word(part[-1])


def _join_pieces(pieces: Sequence[Word]) -> Word:
    if sum(len(piece.text) for piece in pieces) > MAX_WORD_LENGTH:
        raise ParseError(f"a word is longer than {MAX_WORD_LENGTH} characters")
    unresolved = next((piece.unresolved for piece in pieces if piece.unresolved), "")
    return Word("".join(piece.text for piece in pieces), unresolved)
