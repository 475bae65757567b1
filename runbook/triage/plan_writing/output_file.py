"""The file that ``init -o`` writes. Its path is checked before any host is asked, and no existing file is lost."""

import os
from itertools import chain
from pathlib import Path

from runbook.base.errors import NextStep, RepeatCommand, UsageError
from runbook.base.files import replace_file
from runbook.base.pasting import format_command, format_word

NO_PLAN = "no host was changed, and no plan was written"
NOTHING_DONE = "no host was contacted, and no file was written"
CHECKED_FIRST = "runbook checks the output file before it contacts any host"


def require_writable(out: Path | None, force: bool) -> None:
    """Check the output path before any host is asked. Raises UsageError."""
    if out is None:
        return
    directory = out.absolute().parent
    if out.is_dir():
        retyped = _advise_file(out / "plan.yaml")
        raise UsageError(
            f"-o {out}: this is a directory; name a file in it",
            reference="file-unwritable",
            facts=NOTHING_DONE,
            meaning=CHECKED_FIRST,
            next=(retyped,),
        )
    if not directory.is_dir():
        if os.path.lexists(directory):
            fault = f"{directory} is not a directory"
            step = _advise_file(Path(out.name), "writes into the current directory")
        else:
            fault = f"the directory {directory} does not exist"
            step = NextStep(format_command(t"mkdir -p {directory}"), "then the same command again")
        raise UsageError(
            f"-o {out}: {fault}", reference="file-unwritable", facts=NOTHING_DONE, meaning=CHECKED_FIRST, next=(step,)
        )
    if os.path.lexists(out) and not force:
        raise UsageError(
            f"-o {out}: the file exists, and is not overwritten",
            reference="file-exists",
            facts=f"{NOTHING_DONE}; {out} is unchanged",
            meaning="the plan may have been edited, so init overwrites it only with --force",
            next=(
                _advise_file(find_free_name(out), "keeps both files"),
                RepeatCommand.changing({"--force": True}, "overwrites it"),
            ),
        )
    if not os.access(directory, os.W_OK | os.X_OK):
        raise _unwritable_error(out, f"{directory} is not writable", NOTHING_DONE, CHECKED_FIRST)


def write(out: Path, text: str, force: bool) -> None:
    """Write the file completely or not at all; do not overwrite one that appeared meanwhile. Raises UsageError."""
    has_reserved = False
    try:
        if not force:
            out.open("x").close()  # reserves the name
            has_reserved = True
        replace_file(out, text.encode(), None)
    except FileExistsError:
        raise UsageError(
            f"-o {out}: the file was created in the meantime, and is not overwritten",
            reference="file-exists",
            facts=f"no host was changed; another process created {out}",
            meaning="the plan is printed, but not saved in a file",
            next=(
                _advise_file(find_free_name(out), "asks the hosts again, and writes another file"),
                RepeatCommand.changing({"--force": True}, "overwrites it"),
            ),
        ) from None
    except OSError as error:
        if has_reserved:
            out.unlink(missing_ok=True)
        meaning = "the plan is printed, but not saved in a file"
        why = f"it cannot be written: {error.strerror}"
        raise _unwritable_error(out, why, "no host was changed, and no file was written", meaning) from error


def _unwritable_error(out: Path, why: str, facts: str, meaning: str) -> UsageError:
    directory = format_word(out.absolute().parent)
    steps = (
        f"ls -ld {directory}; df -h {directory}",
        _advise_file(Path("FILE"), "replace FILE with a path that you can write to"),
    )
    return UsageError(f"-o {out}: {why}", reference="file-unwritable", facts=facts, meaning=meaning, next=steps)


def _advise_file(out: Path, note: str = "") -> NextStep:
    return RepeatCommand.changing({"-o": out, "--force": False}, note)


def find_free_name(out: Path) -> Path:
    """Return this name if it is free, and else a similar one that is."""
    names = (out.with_name(f"{out.stem}-{number}{out.suffix}") for number in range(2, 1000))
    return next((name for name in chain([out], names) if not os.path.lexists(name)), Path("FILE"))
