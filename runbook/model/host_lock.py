"""The lock that a run holds on each host: who holds it, and a description for messages."""

from __future__ import annotations

import re
from dataclasses import dataclass
from datetime import UTC, datetime

from runbook.base import formats
from runbook.base.text import duration, stamp
from runbook.base.untrusted import ParseError, Untrusted, cut, from_json
from runbook.model.reason import HOST_LOCKED, Reason
from runbook.model.transport import LOCK

WORD = re.compile(r"[A-Za-z0-9._@][A-Za-z0-9._@:+-]*")
"""A run, holder or time in a lock. A host may send anything, and these are printed in commands to type."""
PATH = re.compile(r"/[A-Za-z0-9/._+@:=,%-]*")


@dataclass(frozen=True)
class Holder:
    """The holder of a host's lock. ``run`` is "" if the lock is unreadable; times are RFC 3339, ``ago`` is in seconds.

    ``workspace`` is the parent of the run's directory on that host, "" if the lock does not contain it. ``later``
    says that a later release wrote the lock; that lock is valid even if this program finds no run in it.
    """

    run: str
    holder: str
    since: str
    life: str
    ago: float | None
    workspace: str = ""
    later: str = ""


def holder(text: str) -> Holder | None:
    """Parse the output of the script ``locks.READ``. Return None if the host is not locked."""
    if not text.strip():
        return None
    head, _, lock = text.partition("\nlock ")
    times = {}
    for line in head.splitlines():
        word, _, rest = line.partition(" ")
        try:
            times[word] = float(rest)
        except ValueError:
            continue
    life = times.get("life")
    try:
        shown = datetime.fromtimestamp(life, UTC).strftime("%FT%TZ") if life is not None else ""
    except (ValueError, OverflowError, OSError):
        shown = ""
    ago = times["now"] - life if life is not None and "now" in times else None
    later = ""
    try:
        fields = Untrusted(from_json(lock, "lock"), "lock")
        later = formats.HOST_LOCK.later(fields.text(formats.KEY, ""))
        run, who, since, place = (fields.text(key, "") for key in ("run", "holder", "since", "dir"))
        if not run or not all(WORD.fullmatch(word) for word in (run, who, since) if word):
            raise ParseError("lock: runbook did not write it")
        workspace = place.removesuffix(f"/{run}") if place.endswith(f"/{run}") and PATH.fullmatch(place) else ""
        return Holder(run, who, since, shown, ago, workspace, later)
    except ParseError:
        return Holder("", " ".join(lock.split())[:200], "", shown, ago, later=later)


def foreign(line: str) -> Reason:
    """Return the reason why a host with this lock, a line of JSON, is not this run's."""
    found = holder_of(line)
    text = f"another run has locked this host: {described(found)}" if found else f"{LOCK} contains {line}"
    return Reason(HOST_LOCKED, cut(text), {"lock": line})


def holder_of(line: str) -> Holder | None:
    """Return the holder named in a lock's line of JSON, or None."""
    found = holder(f"\nlock {line}")
    return found if found and found.run else None


def described(found: Holder) -> str:
    """Describe the holder of a host's lock."""
    since = f", since {stamp(found.since)}" if found.since else ""
    later = f"; its lock is {found.later}" if found.later else ""
    return f"{found.run}, by {found.holder or 'an unknown user'}{since}{_life(found)}{later}"


def _life(found: Holder) -> str:
    if not found.life:
        return ""
    ago = f" ({duration(max(0.0, round(found.ago)))} ago)" if found.ago is not None else ""
    return f", last sign of life {stamp(found.life)}{ago}"
