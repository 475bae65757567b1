"""The file that ``init -o`` writes. Its path is checked before any host is asked, and no existing file is lost."""

from __future__ import annotations

import os
import shlex
from collections.abc import Callable
from itertools import chain
from pathlib import Path

from runbook.base.errors import NextStep, UsageError
from runbook.base.files import replace_file

Again = Callable[[Path], str]
"""Returns the same command, to be typed, with another output file."""
NO_PLAN = "no host is changed, and no plan was written"
NOTHING = "no host was contacted, and no file was written"
MEANS = "runbook checks the output file before it contacts any host"


def may_write(out: Path | None, force: bool, again: Again) -> None:
    """Check the output path before any host is asked. Raises UsageError."""
    if out is None:
        return
    place = out.absolute().parent
    if out.is_dir():
        next_ = again(out / "plan.yaml")
        raise UsageError(
            f"-o {out}: this is a directory; name a file in it",
            reference="file-unwritable",
            true=NOTHING,
            means=MEANS,
            next=(next_,),
        )
    if not place.is_dir():
        if os.path.lexists(place):
            fault = f"{place} is not a directory"
            step = NextStep(again(Path(out.name)), "writes into the current directory")
        else:
            fault = f"the directory {place} does not exist"
            step = NextStep(f"mkdir -p {shlex.quote(str(place))}", "then the same command again")
        raise UsageError(f"-o {out}: {fault}", reference="file-unwritable", true=NOTHING, means=MEANS, next=(step,))
    if os.path.lexists(out) and not force:
        raise UsageError(
            f"-o {out}: the file exists, and is not overwritten",
            reference="file-exists",
            true=f"{NOTHING}; {out} is unchanged",
            means="the plan may have been edited, so init overwrites it only with --force",
            next=(
                NextStep(f"{again(out)} --force", "overwrites it"),
                NextStep(again(free_name(out)), "keeps both files"),
            ),
        )
    if not os.access(place, os.W_OK | os.X_OK):
        raise _unwritable(out, f"{place} is not writable", again, NOTHING, MEANS)


def write(out: Path, text: str, force: bool, again: Again) -> None:
    """Write the file completely or not at all; do not overwrite one that appeared meanwhile. Raises UsageError."""
    named = False
    try:
        if not force:
            out.open("x").close()  # reserves the name
            named = True
        replace_file(out, text.encode(), None)
    except FileExistsError:
        raise UsageError(
            f"-o {out}: the file was created in the meantime, and is not overwritten",
            reference="file-exists",
            true=f"no host is changed; another process created {out}",
            means="the plan is printed, but not saved in a file",
            next=(
                NextStep(again(free_name(out)), "asks the hosts again, and writes another file"),
                NextStep(f"{again(out)} --force", "overwrites it"),
            ),
        ) from None
    except OSError as error:
        if named:
            out.unlink(missing_ok=True)
        means = "the plan is printed, but not saved in a file"
        why = f"it cannot be written: {error.strerror}"
        raise _unwritable(out, why, again, "no host is changed, and no file was written", means) from error


def _unwritable(out: Path, why: str, again: Again, true: str, means: str) -> UsageError:
    place = shlex.quote(str(out.absolute().parent))
    next_ = (
        f"ls -ld {place}; df -h {place}",
        NextStep(again(Path("FILE")), "replace FILE with a path that you can write to"),
    )
    return UsageError(f"-o {out}: {why}", reference="file-unwritable", true=true, means=means, next=next_)


def free_name(out: Path) -> Path:
    """Return this name if it is free, and else a similar one that is."""
    names = (out.with_name(f"{out.stem}-{number}{out.suffix}") for number in range(2, 1000))
    return next((name for name in chain([out], names) if not os.path.lexists(name)), Path("FILE"))
