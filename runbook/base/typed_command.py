"""The command that the user has typed, from which each command to type again is derived.

The command line records the words when it starts. Advice says only what must change (``errors.RepeatCommand``).
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import islice

from runbook.base.pasting import format_command

type Value = str | os.PathLike[str] | bool | Sequence[str] | None
"""True sets a flag. False, None and an empty value drop the option. A list repeats the option for each item."""
type Changes = Mapping[str, Value]
"""By option, such as "--to", or by the argument's name in capitals, such as "RUN", "PLAN" or "NAMES"."""

CONSENT = ("--yes", "--approve")
"""What these options approve is the typed command, and no other."""


@dataclass(frozen=True)
class Option:
    """An option of a verb. ``name`` is the same for all of its spellings."""

    name: str
    value_count: int


@dataclass(frozen=True)
class Syntax:
    """What a verb takes: the names of its arguments in order, and its options by each spelling."""

    arguments: tuple[str, ...] = ()
    options: Mapping[str, Option] = field(default_factory=dict)

    def takes(self, name: str) -> bool:
        """Return True if the verb has this option or argument."""
        return name in self.options or name in self.arguments

    def name_of(self, spelling: str) -> str:
        """Return the one name of an option or an argument."""
        return self.options[spelling].name if spelling in self.options else spelling


type FindVerb = Callable[[Sequence[str]], tuple[tuple[str, ...], Syntax]]
"""Returns the first words, which name a verb, and the syntax of that verb."""


@dataclass(frozen=True)
class _Part:
    """One argument, or one option with its values, as it was typed."""

    name: str
    words: tuple[str, ...]

    @property
    def is_option(self) -> bool:
        return self.name.startswith("-")


@dataclass(frozen=True)
class TypedCommand:
    """The words after `runbook`."""

    words: tuple[str, ...] = ()
    find_verb: FindVerb = lambda _: ((), Syntax())

    def __str__(self) -> str:
        return format_command(t"runbook {self.words}")

    def takes(self, name: str) -> bool:
        """Return True if the verb has this option or argument."""
        return self.find_verb(self.words)[1].takes(name)

    def changing(self, changes: Changes) -> TypedCommand:
        """Return the command with these values in place of the typed ones."""
        verb, syntax, parts = self._parse()
        return self._derive(verb, syntax, parts, changes)

    def adding(self, additions: Changes) -> TypedCommand:
        """Return the command with these values besides the typed ones."""
        verb, syntax, parts = self._parse()
        added = [part for part in _spell(additions, syntax) if part not in parts]
        return self._derive(verb, syntax, [*parts, *added], {})

    def with_verb(self, other_verb: str, changes: Changes) -> TypedCommand:
        """Return another verb's command, with those of the typed options and arguments that it takes too."""
        _, _, parts = self._parse()
        verb, syntax = self.find_verb(other_verb.split())
        shared = [part for part in parts if syntax.takes(part.name)]
        return self._derive(verb or other_verb.split(), syntax, shared, changes)

    def _parse(self) -> tuple[tuple[str, ...], Syntax, list[_Part]]:
        verb, syntax = self.find_verb(self.words)
        return verb, syntax, list(_split(self.words[len(verb) :], syntax))

    def _derive(self, verb: Sequence[str], syntax: Syntax, parts: Sequence[_Part], changes: Changes) -> TypedCommand:
        replaced = {*CONSENT, *map(syntax.name_of, changes)}
        parts = [*(part for part in parts if part.name not in replaced), *_spell(changes, syntax)]
        options = [word for part in parts if part.is_option for word in part.words]
        order = dict.fromkeys([*syntax.arguments, *(part.name for part in parts if not part.is_option)])
        arguments = [word for name in order for part in parts if part.name == name for word in part.words]
        if any(word.startswith("-") for word in arguments):
            return replace(self, words=(*verb, *options, "--", *arguments))
        return replace(self, words=(*verb, *arguments, *options))


def _split(words: Iterable[str], syntax: Syntax) -> Iterator[_Part]:
    """Split words that the command line has accepted. The last argument takes all remaining values."""
    rest = iter(words)
    names = list(syntax.arguments) or ["ARGUMENT"]
    has_options = True
    for word in rest:
        if has_options and word == "--":
            has_options = False
        elif has_options and word in syntax.options:
            option = syntax.options[word]
            yield _Part(option.name, (word, *islice(rest, option.value_count)))
        elif has_options and word.startswith("-") and word != "-":  # --to=12:00 or -nshop
            spelling = word.partition("=")[0] if word.startswith("--") else word[:2]
            yield _Part(syntax.name_of(spelling), (word,))
        else:
            yield _Part(names.pop(0) if len(names) > 1 else names[0], (word,))


def _spell(changes: Changes, syntax: Syntax) -> Iterator[_Part]:
    for spelling, value in changes.items():
        name = syntax.name_of(spelling)
        lead = (spelling,) if spelling.startswith("-") else ()
        if not value:
            continue
        if value is True:
            yield _Part(name, lead)
        elif isinstance(value, str | os.PathLike):
            yield _Part(name, (*lead, os.fspath(value)))
        elif spelling in syntax.options and syntax.options[spelling].value_count > 1:
            yield _Part(name, (*lead, *value))
        else:
            yield from (_Part(name, (*lead, item)) for item in value)


_typed = TypedCommand()


def record(command: TypedCommand) -> None:
    """Note the command that this process carries out."""
    global _typed
    _typed = command


def current() -> TypedCommand:
    """Return the command that this process carries out."""
    return _typed
