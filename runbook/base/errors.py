"""Errors shown to the responder: each has the facts, their meaning, and the next command.

Exit codes are part of the contract: 1 internal error, 2 bad usage or plan, 3 a check failed and no host is changed, 4
halted part-way, 6 another run has locked a host, 7 restored but not verified, 8 try the drill again,
130 interrupted.
"""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence

NOTE = "   # "
"""Separates a command from its note; a shell reads the note as a comment."""
LABELS = ("What is true:", "What it means:", "Type next:")
"""Of the three closing sentences."""


class NextStep(str):
    """A command to type, or an action, with a note on its effect or use. The string contains both."""

    command: str
    note: str

    def __new__(cls, command: str, note: str = "") -> NextStep:
        """``note`` replaces any note that ``command`` already has."""
        command = command.command if isinstance(command, NextStep) else command
        made = super().__new__(cls, f"{command}{NOTE}{note}" if note else command)
        made.command, made.note = command, note
        return made

    @property
    def verb(self) -> str:
        """Return the verb of a `runbook` command, such as "rollback"; "" for anything else to do."""
        program, _, rest = self.command.partition(" ")
        return rest.partition(" ")[0] if program == "runbook" else ""


def command(words: Sequence[str], options: Mapping[str, str]) -> str:
    """Quote a command to type: its words, and each option that has a value."""
    return shlex.join([*words, *(word for option, value in options.items() if value for word in (option, value))])


def lined(steps: Sequence[NextStep]) -> list[str]:
    """Format commands with aligned notes, each on one line even if a host's name or path contains a line feed."""
    width = min(80, max((len(_on_one_line(s.command)) for s in steps if s.note), default=0))
    return [
        f"{_on_one_line(s.command):{width}}{NOTE}{_on_one_line(s.note)}" if s.note else _on_one_line(s.command)
        for s in steps
    ]


def _on_one_line(text: str) -> str:
    return text.replace("\n", "\\n")


def closing(true: str, means: str, next: Sequence[NextStep]) -> list[str]:
    """Format the three closing sentences on one or more lines each. Empty ones are left out."""
    sentences = zip(LABELS, (true, means, "\n".join(lined(next))), strict=True)
    return [f"{label:15}" + text.replace("\n", "\n" + " " * 15) for label, text in sentences if text]


class RunbookError(Exception):
    """Base class. ``code`` is the exit code; ``true``, ``means`` and ``next`` are the three closing sentences.

    ``reference`` identifies the kind of error for programs and for ``docs/errors.md``. It never changes; messages may.
    """

    code = 1

    def __init__(
        self,
        message: str,
        *,
        reference: str,
        true: str = "",
        means: str = "",
        next: Sequence[str] = (),
        by_hand: Sequence[str] = (),
    ) -> None:
        super().__init__(message)
        self.message = message
        self.reference = reference
        self.true = true
        self.means = means
        self.next = tuple(step if isinstance(step, NextStep) else NextStep(step) for step in next)
        self.by_hand = tuple(by_hand)
        """Commands to type on the hosts if the program cannot continue."""
        self.aftercare: Sequence[str] = ()
        """Lines about the loss and the work by hand, if the cluster was restored."""
        self.told = False
        """True once the result, including this error, has been written to standard output."""

    def __str__(self) -> str:
        by_hand = ["By hand:       " + "\n               ".join(self.by_hand)] if self.by_hand else []
        reference = f"Reference:     {self.reference}"
        sentences = [*closing(self.true, self.means, ()), *self.aftercare, *closing("", "", self.next)]
        return "\n".join([self.message, reference, *sentences, *by_hand])

    def document(self) -> dict[str, object]:
        """Return the error for JSON output, with the commands but not their notes."""
        next_ = [step.command for step in self.next]
        found = {
            "exit_code": self.code,
            "reference": self.reference,
            "error": self.message,
            "true": self.true,
            "means": self.means,
            "next": next_,
        }
        return found | ({"by_hand": list(self.by_hand)} if self.by_hand else {})


class UsageError(RunbookError):
    """Bad usage, an invalid plan, a digest mismatch, or no terminal to ask for confirmation."""

    code = 2


class Refused(RunbookError):
    """A check failed, or preparation failed and was undone. No host is changed."""

    code = 3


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
