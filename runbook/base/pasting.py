"""Sentences among commands, written so that a pasted block runs only the commands.

An interactive zsh, the shell of a Mac, knows no comments unless INTERACTIVE_COMMENTS is set. It takes `#` for a
program that does not exist, which is harmless. But it runs what stands in backticks or after a semicolon, and an
apostrophe swallows the next lines. So a comment has such characters only within quotes.
"""

from __future__ import annotations

import re
import shlex

_APOSTROPHE = "\N{RIGHT SINGLE QUOTATION MARK}"
_DASH = "\N{EN DASH}"
_CODE = re.compile(r"`([^`]*)`")
_CODE_OR_QUOTED = re.compile(r"""(`[^`]*`|(?<![\w'])'[^']*'(?:"'"'[^']*')*|"[^"]*")""")
_SET_ASIDE = "\0"
_ASIDE = re.compile(r"(?<= )\(([^()]+)\)(?=[ ,.:]|$)")
_REFERENCE = re.compile(r"(?<= )\[([a-z][a-z0-9-]*)\](?=[ ,.:]|$)")
_ACTIVE_IN_DOUBLE_QUOTES = re.compile(r'["$`\\!]')
_INERT = re.compile(r"""(?:(?! [=~])[^;&|<>()\[\]{}*?^#"'$`\\!]|'[^']*'|"[^"$`\\!]*")*""")


class Prose(str):
    """A sentence that stands in the place of a command. A screen shows it as a comment."""

    __slots__ = ()


def comment(text: str) -> str:
    """Return one line that is a comment in bash, and runs nothing in zsh."""
    return f"# {make_inert(soften(text))}"


def as_root_on(host: str) -> str:
    """Return the comment above the commands for a root shell on a host."""
    return comment(f"as root on {host}:")


def soften(text: str) -> str:
    """Give a sentence punctuation that a shell ignores. Commands in backticks and quoted words stay as they are."""
    text = text.replace("\n", "\\n").replace(_SET_ASIDE, "\\0")
    quoted = iter(_CODE_OR_QUOTED.findall(text))
    words = _CODE_OR_QUOTED.sub(_SET_ASIDE, text)
    words = re.sub(r"(?<=\w)'", _APOSTROPHE, words)
    words = words.replace("; ", ", ")
    words = _ASIDE.sub(_between_dashes, words)
    words = _REFERENCE.sub(_between_dashes, words)
    return re.sub(_SET_ASIDE, lambda _: next(quoted), words)


def without_backticks(text: str) -> str:
    """Put the commands that a sentence mentions in quotes. In backticks, every shell would run them."""
    return _CODE.sub(lambda code: _quote_command(code[1]), text)


def make_inert(row: str) -> str:
    """Quote what a shell would act on in one row of a softened sentence: the commands, or else the whole row."""
    with_quoted_commands = without_backticks(row)
    if _INERT.fullmatch(f" {with_quoted_commands}"):
        return with_quoted_commands
    return _quote(row) or shlex.quote(row)


def _between_dashes(aside: re.Match[str]) -> str:
    sentence_goes_on = aside.string.startswith(" ", aside.end())
    return f"{_DASH} {aside[1]} {_DASH}" if sentence_goes_on else f"{_DASH} {aside[1]}"


def _quote_command(command: str) -> str:
    """Quote a command for use in a comment, so that it still works if somebody copies it out of the comment."""
    return _quote(command) or f"sh -c {shlex.quote(command)}"


def _quote(text: str) -> str:
    """Return the text unchanged between quotes; "" if neither kind of quote can hold it."""
    if not _ACTIVE_IN_DOUBLE_QUOTES.search(text):
        return f'"{text}"'
    return "" if "'" in text else f"'{text}'"
