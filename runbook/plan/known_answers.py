"""Which results of a read-only command are answers. Every other result is unknown."""

import re
from dataclasses import dataclass

NOT_FOUND = 127
"""A shell's exit code for a program that is not installed."""
CANNOT_START = 126
"""A shell's exit code for a program that it has found, but could not start."""
LAST_OWN_EXIT_CODE = 128
"""A higher exit code means that a signal has ended the program."""

_UNUSABLE_PROGRAM = re.compile(r"permission denied|exec format error|cannot execute|is a directory", re.IGNORECASE)
_CRASH = re.compile(
    r"^(?:fatal error: |runtime/cgo: |runtime: (?:failed to create|out of memory)).*"
    r"|^.*(?:cannot fork|exec: .*cannot allocate memory|socket: (?:too many open files|cannot allocate memory)).*",
    re.IGNORECASE | re.MULTILINE,
)
"""How Go's runtime and a shell say that the host has no memory, threads or descriptors left for them."""
_PANIC = re.compile(r"^panic: ", re.MULTILINE)
"""A panic is no answer, whatever error it quotes. It may be a bug of that client, so it counts as unrecognised."""


def find_crash(errors: str) -> str:
    """Return the line in which a program says that it has crashed; "" if there is none."""
    crash = _CRASH.search(errors)
    return crash[0] if crash else ""


@dataclass(frozen=True)
class KnownAnswers:
    """The failures of a command that are answers.

    Success is always an answer. So is a program that is not installed, or is unfit for the host, because the checks of
    the tools report that.
    """

    codes: tuple[int, ...] = ()
    """These exit codes are answers, whatever the command has printed."""
    errors: re.Pattern[str] | None = None
    """Any other exit code is an answer if the command has printed one of these errors, and has not crashed."""

    def include(self, code: int, errors: str) -> bool:
        """Return True if a command that has ended with this exit code and these errors has given an answer."""
        if code in (0, NOT_FOUND, *self.codes):
            return True
        if code == CANNOT_START:
            return bool(_UNUSABLE_PROGRAM.search(errors))
        if find_crash(errors) or _PANIC.search(errors):
            return False
        return bool(self.errors and self.errors.search(errors))


ONLY_SUCCESS = KnownAnswers()
YES_OR_NO = KnownAnswers((1, 3))
"""The exit code 1 means no. A script ends with 3 if the thing that it should read is missing or unreadable."""
THERE_OR_NOT = KnownAnswers((3,))
"""For a script that ends with 1 only if something has gone wrong."""
MISSING_FILE = KnownAnswers((2,), re.compile("No such file"))
"""For sed, which ends with 2 if its file is missing. BusyBox's sed ends with 1, as for any other error."""
ANY_EXIT_CODE = KnownAnswers(tuple(range(1, LAST_OWN_EXIT_CODE + 1)))
"""For a trial of a program or of a file, in which any failure is the finding."""
