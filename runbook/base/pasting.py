"""Printed commands, and the sentences among them, written so that a pasted block runs only the commands.

An interactive zsh, the shell of a Mac, knows no comments unless INTERACTIVE_COMMENTS is set. It takes `#` for a
program that does not exist, which is harmless. But it runs what stands in backticks or after a semicolon, and an
apostrophe swallows the next lines. So a comment has such characters only within quotes.
"""

# ruff: noqa: TID251 - this is the one place that quotes what is printed

import re
import shlex
from collections.abc import Iterator, Mapping
from string.templatelib import Interpolation, Template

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


def format_command(template: Template) -> str:
    """Return a command to print, with every value quoted: ``format_command(t"ls -ld {path}")``.

    A list or a tuple gives one word for each item. A mapping gives each option that has a value, and True is the value
    of a flag. ``{part:shell}`` inserts text that is already a command, or a part of one. Without ``:shell``, a command
    becomes one word, as `ssh` and `sh -c` need it.
    """
    line = ""
    for part in template:
        text = part if isinstance(part, str) else _format_value(part)
        line = line + text if text else line.removesuffix(" ")
    return line


def format_word(value: object) -> str:
    """Return one value as :func:`format_command` quotes it, for shell lines that use it many times."""
    return format_command(t"{str(value)}")


def _format_value(part: Interpolation[object]) -> str:
    if part.format_spec == "shell":
        return str(part.value)
    return shlex.join(_list_words(part.value))


def _list_words(value: object) -> Iterator[str]:
    if isinstance(value, Mapping):
        for option, setting in value.items():
            if setting is True:
                yield option
            elif setting:
                for word in _list_words(setting):
                    yield from (option, word)
    elif isinstance(value, list | tuple):
        yield from map(str, value)
    else:
        yield str(value)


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
