"""Which scripts and programs a plan's shell text starts, as far as that can be seen without a shell."""

import re
import shlex
from collections.abc import Iterator
from typing import NamedTuple

_INTERPRETER = re.compile(r"(ba|da|z|k)?sh|python[\d.]*|perl|ruby|node|source|\.")
_INLINE = re.compile(r"-[a-z]*[cms]|-")
"""After such an option, an interpreter reads no script from a file."""
_BEFORE_A_PROGRAM = re.compile(
    r"\w+=.*|-.*|[\d.]+[smh]?|env|exec|sudo|time|timeout|nice|if|then|else|do|while|until|!|\{"
)
_LITERAL = re.compile(r"[\w./~+@ -]+")
_SEPARATORS = ";&|()\n"
_NO_PROGRAM = re.compile(r"\w+=.*|exec|if|while|until|!|\{", re.DOTALL)
_PROGRAM = re.compile(r"[A-Za-z_./][\w./+@-]*|\[\[")
_CHANGES_THE_SEARCH = re.compile(r"\bPATH=|[\w-]+\s*\(\s*\)|\(\(|`|\$\{|\"[^\"]*\$\(")
"""A new PATH, a function, or text that only a shell can split into words."""


class StartedScript(NamedTuple):
    """A file that a shell text runs. It need not be executable if an interpreter reads it."""

    path: str
    is_interpreted: bool


def scripts_in(text: str) -> Iterator[StartedScript]:
    """Yield the scripts that a shell text plainly runs. What only a shell can work out is passed over."""
    for words in _split_commands(text):
        while words and _BEFORE_A_PROGRAM.fullmatch(words[0]):
            del words[0]
        if not words:
            continue
        program, *arguments = words
        if program in ("cd", "pushd"):
            return
        if "/" in program and _LITERAL.fullmatch(program):
            yield StartedScript(program, is_interpreted=False)
        if _INTERPRETER.fullmatch(program.rpartition("/")[2]):
            yield from _find_interpreted_script(arguments)


def first_program(text: str) -> str | None:
    """Return the first program that a shell text starts, or None if only a shell can work that out."""
    plain_text = _CHANGES_THE_SEARCH.split(text)[0]
    if plain_text != text:
        plain_text += "$"  # a word that was cut off is no program's name
    for words in _split_commands(plain_text):
        program = next((word for word in words if not _NO_PROGRAM.fullmatch(word)), None)
        if program is None or program in ("set", "export"):
            continue
        return program if _PROGRAM.fullmatch(program) else None
    return None


def _find_interpreted_script(arguments: list[str]) -> Iterator[StartedScript]:
    for word in arguments:
        if _INLINE.fullmatch(word) or not _LITERAL.fullmatch(word):
            return
        if not word.startswith("-") and word != "pipefail":
            yield StartedScript(word, is_interpreted=True)
            return


def _split_commands(text: str) -> list[list[str]]:
    before_documents = text.replace("\\\n", "").partition("<<")[0]
    lexer = shlex.shlex(before_documents.replace("\n", "\n\n"), posix=True, punctuation_chars=_SEPARATORS)
    lexer.whitespace = " \t"  # the line breaks are doubled, because a comment swallows one
    lexer.whitespace_split = True
    commands: list[list[str]] = [[]]
    try:
        for word in lexer:
            if word and not word.strip(_SEPARATORS):
                commands.append([])
            else:
                commands[-1].append(word)
    except ValueError:  # a quote is not closed
        return []
    return commands
