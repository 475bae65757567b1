"""The lock that a run holds on each host: who holds it, and a description for messages."""

import re
from dataclasses import dataclass
from datetime import UTC, datetime

from runbook.base import formats
from runbook.base.text import duration, format_timestamp
from runbook.base.untrusted import ParseError, Untrusted, cut_middle, from_json
from runbook.plan.reason import HOST_LOCKED, Reason
from runbook.plan.transport import HOST_LOCK_PATH

SAFE_WORD = re.compile(r"[A-Za-z0-9._@][A-Za-z0-9._@:+-]*")
"""A run, holder or time in a lock. A host may send anything, and these are printed in commands to type."""
SAFE_PATH = re.compile(r"/[A-Za-z0-9/._+@:=,%-]*")


@dataclass(frozen=True)
class LockHolder:
    """The holder of a host's lock. ``run`` is "" if the lock is unreadable; times are RFC 3339.

    ``workspace`` is the parent of the run's directory on that host, "" if the lock does not contain it.
    ``later_format`` says that a later release wrote the lock; that lock is valid even if this program finds no run in
    it.
    """

    run: str
    user_at_machine: str
    since: str
    last_sign_of_life: str
    silent_seconds: float | None
    workspace: str = ""
    later_format: str = ""


def parse_lock_output(text: str) -> LockHolder | None:
    """Parse the output of the script ``locks.READ``. Return None if the host is not locked."""
    if not text.strip():
        return None
    time_lines, _, lock_json = text.partition("\nlock ")
    times = {}
    for line in time_lines.splitlines():
        label, _, timestamp = line.partition(" ")
        try:
            times[label] = float(timestamp)
        except ValueError:
            continue
    alive_at = times.get("life")
    try:
        alive_at_text = datetime.fromtimestamp(alive_at, UTC).strftime("%FT%TZ") if alive_at is not None else ""
    except ValueError, OverflowError, OSError:
        alive_at_text = ""
    silent_seconds = times["now"] - alive_at if alive_at is not None and "now" in times else None
    later_format = ""
    try:
        fields = Untrusted(from_json(lock_json, "lock"), "lock")
        later_format = formats.HOST_LOCK.describe_if_later(fields.text(formats.KEY, ""))
        run_id, user, since, run_dir = (fields.text(key, "") for key in ("run", "holder", "since", "dir"))
        if not run_id or not all(SAFE_WORD.fullmatch(value) for value in (run_id, user, since) if value):
            raise ParseError("lock: runbook did not write it")
        workspace = ""
        if run_dir.endswith(f"/{run_id}") and SAFE_PATH.fullmatch(run_dir):
            workspace = run_dir.removesuffix(f"/{run_id}")
        return LockHolder(run_id, user, since, alive_at_text, silent_seconds, workspace, later_format)
    except ParseError:
        lock_excerpt = " ".join(lock_json.split())[:200]
        return LockHolder("", lock_excerpt, "", alive_at_text, silent_seconds, later_format=later_format)


def foreign_lock_reason(line: str) -> Reason:
    """Return the reason why a host with this lock, a line of JSON, is not this run's."""
    if lock_holder := parse_lock_line(line):
        text = f"another run has locked this host: {describe_lock_holder(lock_holder)}"
    else:
        text = f"{HOST_LOCK_PATH} contains {line}"
    return Reason(HOST_LOCKED, cut_middle(text), {"lock": line})


def parse_lock_line(line: str) -> LockHolder | None:
    """Return the holder named in a lock's line of JSON, or None."""
    lock_holder = parse_lock_output(f"\nlock {line}")
    return lock_holder if lock_holder and lock_holder.run else None


def plan_name_in(run_id: str) -> str:
    """Return the plan's name, with which a run's ID begins."""
    return run_id.rsplit("-", 2)[0]


def describe_lock_holder(lock_holder: LockHolder) -> str:
    """Describe the holder of a host's lock."""
    since = f", since {format_timestamp(lock_holder.since)}" if lock_holder.since else ""
    format_note = f"; its lock is {lock_holder.later_format}" if lock_holder.later_format else ""
    user = lock_holder.user_at_machine or "an unknown user"
    return f"{lock_holder.run}, by {user}{since}{_describe_sign_of_life(lock_holder)}{format_note}"


def _describe_sign_of_life(lock_holder: LockHolder) -> str:
    if not lock_holder.last_sign_of_life:
        return ""
    ago = ""
    if lock_holder.silent_seconds is not None:
        ago = f" ({duration(max(0.0, round(lock_holder.silent_seconds)))} ago)"
    return f", last sign of life {format_timestamp(lock_holder.last_sign_of_life)}{ago}"
