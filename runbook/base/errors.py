"""Errors shown to the responder: each has the facts, their meaning, and the next command.

Exit codes are part of the contract: 1 internal error, 2 bad usage or plan, 3 a check failed and no host is changed, 4
halted part-way, 6 another run has locked a host, 7 restored but not verified, 8 try the drill again,
130 interrupted.
"""

from collections.abc import Iterable, Sequence
from typing import Self, TypedDict

from runbook.base import invocation, typed_command
from runbook.base.layout import UNLIMITED, Screen
from runbook.base.typed_command import Changes

NOTE_SEPARATOR = "   # "
"""Separates a command from its note where both are one string; a screen has the note above the command."""
LABELS = ("What is true:", "What it means:", "Type next:")
"""Of the three closing sentences."""


class NextStep(str):
    """A command to type, or an action, with a note on its effect or use. The string contains both."""

    command: str
    note: str

    def __new__(cls, command: str, note: str = "") -> Self:
        """Create the step from a command and a note. ``note`` replaces any note that ``command`` already has."""
        command = command.command if isinstance(command, NextStep) else command
        step = super().__new__(cls, f"{command}{NOTE_SEPARATOR}{note}" if note else command)
        step.command = command
        step.note = note
        return step

    @property
    def verb(self) -> str:
        """Return the verb of a `runbook` command, such as "rollback"; "" for anything else to do."""
        program, _, rest = self.command.partition(" ")
        return rest.partition(" ")[0] if program == "runbook" else ""

    def replacing(self, changes: Changes, note: str = "") -> NextStep:
        """Return this `runbook` command with other values, as :meth:`RepeatCommand.changing` does."""
        return NextStep(str(typed_command.parse(self.command).changing(changes)), note)

    def extending(self, additions: Changes, note: str = "") -> NextStep:
        """Return this `runbook` command with more values, as :meth:`RepeatCommand.adding` does."""
        return NextStep(str(typed_command.parse(self.command).adding(additions)), note)

    def with_typed_options(self) -> NextStep:
        """Return this step with the user's options too, if it does the same to the same run as the typed command."""
        typed = typed_command.current()
        if not self.verb or self.verb != typed.verb or isinstance(self, RepeatCommand):
            return self
        return NextStep(str(typed.with_options_of(typed_command.parse(self.command))), self.note)


class RepeatCommand(NextStep):
    """A command that is derived from the typed one, so that it keeps the user's options.

    It is complete text at once, so a finding, a result or a journal can hold it too. Only :meth:`unchanged` keeps
    `--yes` and `--approve`, because the user has approved no other command.
    """

    @classmethod
    def unchanged(cls, note: str = "") -> NextStep:
        """Return the typed command."""
        return cls(str(typed_command.current()), note)

    @classmethod
    def changing(cls, changes: Changes, note: str = "") -> NextStep:
        """Return the typed command with other values, as in ``{"--to": "12:00", "--force": False, "RUN": run_id}``."""
        return cls(str(typed_command.current().changing(changes)), note)

    @classmethod
    def adding(cls, additions: Changes, note: str = "") -> NextStep:
        """Return the typed command with more values for options that can be repeated, such as `--host`."""
        return cls(str(typed_command.current().adding(additions)), note)

    @classmethod
    def with_verb(cls, verb: str, changes: Changes = frozendict(), note: str = "") -> NextStep:
        """Return another verb's command. It keeps each typed option and argument that this verb takes too."""
        return cls(str(typed_command.current().with_verb(verb, changes)), note)


def with_typed_options(steps: Iterable[NextStep]) -> tuple[NextStep, ...]:
    """Give the user's options to the steps that a run's journal advises. Steps that then equal an earlier one go."""
    by_command: dict[str, NextStep] = {}
    for step in map(NextStep.with_typed_options, steps):
        by_command.setdefault(step.command, step)
    return tuple(by_command.values())


def format_closing(facts: str, meaning: str, next: Sequence[NextStep], screen: Screen | None = None) -> list[str]:
    """Format the three closing sentences for a screen, by default the current one. Empty ones are left out."""
    screen = screen or Screen.current()
    commands = [LABELS[2], *screen.commands(next)] if next else []
    return [*screen.labelled(LABELS[0], facts), *screen.labelled(LABELS[1], meaning), *commands]


def format_last_screen(
    verdict: str,
    details: Sequence[str],
    summary: Sequence[str],
    next: Sequence[NextStep],
    screen: Screen,
    *,
    headed: bool = True,
    reference: str = "",
    essentials: Sequence[str] = (),
    above: str = "",
) -> list[str]:
    """Format the end of a command, so that the verdict, with its cause, and the next command are on the last screen.

    ``details``, ``summary`` and ``essentials`` are formatted lines. If the text is too tall for a terminal, the details
    come before the verdict, and ``above`` names them. So does the summary if there is no room, and the least likely
    commands. Only a verdict that has to be cut stands twice. Without ``headed``, the details contain the verdict.
    """
    head = screen.wrap(verdict)
    reference_lines = screen.labelled("Reference:", reference)
    all_lines = [
        *(head if headed else ()),
        *reference_lines,
        *details,
        *summary,
        *essentials,
        *format_closing("", "", next, screen),
    ]
    if not screen.columns or screen.count_rows(all_lines) <= screen.visible_rows:
        return all_lines
    essentials = [*screen.labelled("Read above:", above), *essentials]
    room = screen.visible_rows - screen.count_rows([*reference_lines, *essentials])
    kept = list(next)
    room_for_commands = room - min(screen.count_rows(head), room // 3)
    while len(kept) > 1 and screen.count_rows(format_closing("", "", kept, screen)) > room_for_commands:
        kept.pop()
    others = ["Also possible:", *screen.commands(next[len(kept) :])] if len(kept) < len(next) else []
    commands = format_closing("", "", kept, screen)
    shown = screen.shorten(head, room - screen.count_rows(commands))
    if headed and shown != head:
        details = [*head, *details]
    if screen.count_rows([*shown, *summary, *commands]) <= room:
        return [*details, *others, "", *shown, *reference_lines, *summary, *essentials, *commands]
    return [*details, *others, *summary, "", *shown, *reference_lines, *essentials, *commands]


class ClosingSentences(TypedDict):
    """The three closing sentences, as keyword arguments of an error."""

    facts: str
    meaning: str
    next: tuple[NextStep, ...]


class RunbookError(Exception):
    """Base class. ``code`` is the exit code; ``facts``, ``meaning`` and ``next`` are the three closing sentences.

    ``reference`` identifies the kind of error for programs and in the manual. It never changes; messages may.
    """

    code = 1

    def __init__(
        self,
        message: str,
        *,
        reference: str,
        facts: str = "",
        meaning: str = "",
        next: Sequence[str] = (),
        by_hand: Sequence[str] = (),
    ) -> None:
        super().__init__(message)
        self.message = message
        self.reference = reference
        self.facts = facts
        self.meaning = meaning
        self.next = tuple(step if isinstance(step, NextStep) else NextStep(step) for step in next)
        self.by_hand = tuple(by_hand)
        """Commands to type on the hosts if the program cannot continue."""
        self.aftercare: Sequence[str] = ()
        """Lines about the work by hand and the open warnings, if the data was changed."""
        self.essentials: Sequence[str] = ()
        """Lines about the loss, which stay on the last screen."""
        self.above = ""
        """What ``aftercare`` contains, in a few words."""
        self.is_reported = False
        """True once the result, including this error, has been written to standard output."""

    def __str__(self) -> str:
        return self.text(UNLIMITED)

    def text(self, screen: Screen, label: str = "") -> str:
        """Format the error for a screen. ``label`` precedes the message."""
        details = [*format_closing(self.facts, "", (), screen), *self.aftercare]
        if self.by_hand:
            details += ["By hand:", *(f"  {line}" for line in self.by_hand)]
        summary = format_closing("", self.meaning, (), screen)
        lines = format_last_screen(
            label + self.message,
            details,
            summary,
            self.next,
            screen,
            reference=self.reference,
            essentials=self.essentials,
            above=self.above,
        )
        return "\n".join(lines)

    def document(self) -> dict[str, object]:
        """Return the error for JSON output, with the commands but not their notes."""
        commands = [invocation.command_to_type(step.command) for step in self.next]
        document = {
            "exit_code": self.code,
            "reference": self.reference,
            "error": self.message,
            "true": self.facts,
            "means": self.meaning,
            "next": commands,
        }
        if self.by_hand:
            document["by_hand"] = list(self.by_hand)
        return document


class UsageError(RunbookError):
    """Bad usage, an invalid plan, a digest mismatch, or no terminal to ask for confirmation."""

    code = 2


class TerminalClosed(UsageError):
    """A question cannot be answered, because the terminal with which the command began is gone."""


class Refused(RunbookError):
    """A check failed, or preparation failed and was undone. No host is changed."""

    code = 3


class NotFound(Refused):
    """A source lacks the object ``wanted``. ``nearest`` are the names that may have been meant, the likeliest first."""

    def __init__(self, message: str, *, reference: str, wanted: str, nearest: Sequence[str]) -> None:
        super().__init__(message, reference=reference)
        self.wanted = wanted
        self.nearest = tuple(nearest)


class NoSuchState(Refused):
    """A source cannot give the data of the moment that a revert needs. Another source may have it."""


class FinalRefusal(Refused):
    """The same command would be refused again, so this error has its own next steps, which no caller replaces."""


class Halted(RunbookError):
    """Stopped part-way. The run can be resumed or rolled back."""

    code = 4


class HostLocked(RunbookError):
    """Another run has locked a host, or another process is working on this run."""

    code = 6


class Unverified(RunbookError):
    """Restored, but a check of the VERIFY phase failed."""

    code = 7


class Unavailable(RunbookError):
    """A drill lacks a store, a program or room. This says nothing about the snapshot, and a retry may help."""

    code = 8


class Interrupted(RunbookError):
    """A person or the system asked the program to stop."""

    code = 130
