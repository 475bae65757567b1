"""The command that the user has typed, from which each command to type again is derived.

The command line records the words when it starts. Advice says only what must change (``errors.RepeatCommand``).
"""

import os
import shlex
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import islice

from runbook.base.pasting import format_command
from runbook.base.redaction.typed import mask_input

type Value = str | os.PathLike[str] | bool | Sequence[str] | None
"""True sets a flag. False, None and an empty value drop the option. A list repeats the option for each item."""
type Changes = Mapping[str, Value]
"""By option, such as "--to", or by the argument's name in capitals, such as "RUN", "PLAN" or "NAMES"."""

CONSENT = ("--yes", "--approve")
"""What these options approve is the typed command, and no other."""
CONSENT_BY_SOURCE = frozendict({"--snapshot": ("--ignore-check",), "--from": ("--accept-older", "--keep-uncertain")})
"""By the option that chooses the data: the options that accept a risk of that data, and of no other."""


@dataclass(frozen=True)
class Option:
    """An option of a verb. ``name`` is the same for all of its spellings."""

    name: str
    value_count: int
    is_repeated: bool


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
    value: tuple[str, ...]
    words: tuple[str, ...] = field(compare=False)

    @property
    def is_option(self) -> bool:
        return self.name.startswith("-")


@dataclass(frozen=True)
class TypedCommand:
    """The words after `runbook`. A derived command keeps their order and spelling."""

    words: tuple[str, ...] = ()
    find_verb: FindVerb = lambda _: ((), Syntax())

    def __str__(self) -> str:
        return format_command(t"runbook {[mask_input(word) for word in self.words]}")

    @property
    def verb(self) -> str:
        """The verb, such as "resume" or "snapshot save"."""
        return " ".join(self.find_verb(self.words)[0])

    def takes(self, name: str) -> bool:
        """Return True if the verb has this option or argument."""
        return self._syntax.takes(name)

    def has(self, name: str) -> bool:
        """Return True if the command has a value for this option or argument."""
        return any(part.name == self._syntax.name_of(name) for part in self._parts)

    def completing(self, changes: Changes) -> TypedCommand:
        """Return the command with values that the user has left to runbook. It has the same effect."""
        parts = self._parts
        for spelling, value in changes.items():
            name = self._syntax.name_of(spelling)
            old_places = [index for index, part in enumerate(parts) if part.name == name]
            place = old_places[0] if old_places else _find_new_place(name, parts)
            later_parts = (part for part in parts[place:] if part.name != name)
            parts = [*parts[:place], *_spell({spelling: value}, self._syntax), *later_parts]
        return self._with_parts(parts)

    def changing(self, changes: Changes) -> TypedCommand:
        """Return the command with these values in place of the typed ones."""
        changed = self._without_consent().completing(changes)
        named = {self._syntax.name_of(spelling) for spelling in changes}
        for source, consent in CONSENT_BY_SOURCE.items():
            if changed._values_of(source) != self._values_of(source):
                changed = changed.completing({name: None for name in consent if name not in named})
        return changed

    def adding(self, additions: Changes) -> TypedCommand:
        """Return the command with these values besides the typed ones."""
        return self._without_consent()._with_further(_spell(additions, self._syntax))

    def with_options_of(self, other: TypedCommand) -> TypedCommand:
        """Return this command with the other's options too; just the other if it has another purpose."""
        if self._purpose != other._purpose:
            return other
        further = [part for part in other._parts if part not in self._parts]
        if not further:
            return self
        repeated = {option.name for option in self._syntax.options.values() if option.is_repeated}
        replaced = dict.fromkeys(part.name for part in further if part.name not in repeated)
        return self.changing(replaced)._with_further(other._parts)

    @property
    def _purpose(self) -> tuple[str, set[_Part]]:
        """The verb, the run or the plan, and the direction of a rollback."""
        return self.verb, {part for part in self._parts if not part.is_option or part.name == "--to-restored"}

    def with_verb(self, other_verb: str, changes: Changes) -> TypedCommand:
        """Return another verb's command, with those of the typed options and arguments that it takes too."""
        other = replace(self, words=tuple(other_verb.split()))
        return other._with_further(part for part in self._parts if other.takes(part.name)).changing(changes)

    @property
    def _syntax(self) -> Syntax:
        return self.find_verb(self.words)[1]

    @property
    def _parts(self) -> list[_Part]:
        verb, syntax = self.find_verb(self.words)
        return list(_split(self.words[len(verb) :], syntax))

    def _values_of(self, name: str) -> list[tuple[str, ...]]:
        return [part.value for part in self._parts if part.name == name]

    def _without_consent(self) -> TypedCommand:
        return self._with_parts([part for part in self._parts if part.name not in CONSENT])

    def _with_further(self, further: Iterable[_Part]) -> TypedCommand:
        parts = self._parts
        return self._with_parts([*parts, *(part for part in further if part not in parts)])

    def _with_parts(self, parts: Sequence[_Part]) -> TypedCommand:
        arguments = [part for part in parts if not part.is_option]
        if any(part.words[0].startswith("-") for part in arguments):
            parts = [*(part for part in parts if part.is_option), _Part("--", (), ("--",)), *arguments]
        return replace(self, words=(*self.verb.split(), *(word for part in parts for word in part.words)))


def _find_new_place(name: str, parts: Sequence[_Part]) -> int:
    """Return the index for a new option, which is the end, or for a new argument, which follows the others."""
    if name.startswith("-"):
        return len(parts)
    return max((index + 1 for index, part in enumerate(parts) if not part.is_option), default=0)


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
            values = tuple(islice(rest, option.value_count))
            yield _Part(option.name, values or (word,), (word, *values))
        elif has_options and word.startswith("-") and word != "-":  # --to=12:00 or -nshop
            spelling = word.partition("=")[0] if word.startswith("--") else word[:2]
            yield _Part(syntax.name_of(spelling), (word.removeprefix(spelling).removeprefix("="),), (word,))
        else:
            yield _Part(names.pop(0) if len(names) > 1 else names[0], (word,), (word,))


def _spell(changes: Changes, syntax: Syntax) -> Iterator[_Part]:
    for spelling, value in changes.items():
        name = syntax.name_of(spelling)
        lead = (spelling,) if spelling.startswith("-") else ()
        if not value:
            continue
        if value is True:
            yield _Part(name, lead, lead)
        elif isinstance(value, str | os.PathLike):
            yield _Part(name, (os.fspath(value),), (*lead, os.fspath(value)))
        elif spelling in syntax.options and syntax.options[spelling].value_count > 1:
            yield _Part(name, tuple(value), (*lead, *value))
        else:
            yield from (_Part(name, (item,), (*lead, item)) for item in value)


_typed = TypedCommand()


def record(command: TypedCommand) -> None:
    """Note the command that this process carries out."""
    global _typed
    _typed = command


def current() -> TypedCommand:
    """Return the command that this process carries out."""
    return _typed


def name_run(run_id: str) -> None:
    """Note which run the command works on, so that a repeated command cannot choose another one."""
    record(_typed.completing({"RUN": run_id}))


def parse(command: str) -> TypedCommand:
    """Return the words of a `runbook` command that ``format_command`` has quoted."""
    return replace(_typed, words=tuple(shlex.split(command)[1:]))
