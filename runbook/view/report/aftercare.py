"""What a person should know and do after a restore: the lost changes, and the work that runbook does not do."""

from __future__ import annotations

import textwrap
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any

from runbook.base.text import listed, stamp
from runbook.checks.preflight.data_loss import WhatIsLost
from runbook.checks.preflight.members import Members
from runbook.checks.preflight.restore_needed import RestoreNeeded
from runbook.checks.preflight.unlisted_members import Peers
from runbook.checks.verify.work_by_hand import WorkByHand
from runbook.model.finding import LATER, reference
from runbook.model.step import Binding
from runbook.view.preview.follow_up import Found, follow_up, sentence
from runbook.view.report.data_loss import NOTHING, OPEN, SINCE_RESTORE, lost
from runbook.view.report.newest_findings import newest

if TYPE_CHECKING:
    from runbook.model.plan import Plan
    from runbook.runs.run_state import Replay

LASTING = {reference(check.id()) for check in (Members, Peers)}
"""Checks for members outside the plan. Their advice also holds after the restore."""
WIDTH, INDENT = 100, 15
"""Of the text at the end of a command; the indent is that of ``What it means:``."""


def to_do(past: Replay, plan: Plan | None) -> list[dict[str, str]]:
    """Return the work by hand: ``why``, ``on`` (hosts), ``command`` ("" if there is none) and ``when`` (a condition).

    First the commands for what the cluster has, then the advice of checks that was for after the restore.
    """
    if not restored(past):
        return []
    always = follow_up(plan, Binding(past.run, absent=tuple(past.absent), back=past.back), _found(past)) if plan else []
    return [*always, *_from_checks(past)]


def _found(past: Replay) -> Found:
    """Return the add-ons that the newest check found; nothing if the run has not looked."""
    data = next((line.get("data") for line in newest(past.lines) if line.get("check") == WorkByHand.id()), None)
    pairs = data.items() if isinstance(data, dict) else ()
    return {key: list(map(str, names)) for key, names in pairs if isinstance(names, list)}


def _from_checks(past: Replay) -> Iterator[dict[str, str]]:
    """Yield the advice of the newest checks, with all hosts that it is for."""
    hosts: dict[str, dict[str, None]] = {}
    for line in newest(past.lines):
        if _later(line):
            hosts.setdefault(str(line.get("do", "")), {})[str(line.get("host", ""))] = None
    for advice, on in hosts.items():
        yield {"why": advice, "on": listed(host for host in on if host), "command": "", "when": ""}


def _later(line: Mapping[str, Any]) -> bool:
    data = line.get("data")
    return isinstance(data, dict) and LATER.items() <= data.items()


def restored(past: Replay) -> bool:
    """Return True if the run has put data in place by a restore, and is not closed."""
    returned = past.state == "rolled-back" and past.back.number > 0
    return not past.closed and (past.state in ("complete", "unverified") or returned)


def warnings(past: Replay) -> list[dict[str, str]]:
    """Return the open warnings: ``reference``, ``on`` (hosts), ``saw``, ``do``, ``seen`` (before or after the restore).

    The loss and the work by hand have their own lists. Whether a restore is needed is no longer a question.
    """
    hosts: dict[tuple[str, str, str], list[Mapping[str, Any]]] = {}
    for line in newest(past.lines) if restored(past) else ():
        check = str(line.get("check", ""))
        if line.get("severity") == "warns" and not _later(line) and check not in (WhatIsLost.id(), RestoreNeeded.id()):
            seen = "after" if line.get("step") == past.roles.verify else "before"
            hosts.setdefault((check, str(line.get("saw", "")), seen), []).append(line)
    return [
        {
            "reference": reference(check),
            "on": listed(str(line["host"]) for line in lines if line.get("host")),
            "saw": saw,
            "do": str(lines[0].get("do", "")),
            "seen": seen,
        }
        for (check, saw, seen), lines in hosts.items()
    ]


def warning(found: Mapping[str, str]) -> str:
    """Return one of :func:`warnings` as text, without advice that was for before the restore."""
    said = f"{found['on'] or 'plan'}: {found['saw']}"
    if found["seen"] == "before":
        lasts = f"; do: {found['do']}" if found["reference"] in LASTING else ""
        return f"{said} (seen before the restore){lasts}"
    return f"{said}; do: {found['do']}" if found["do"] else said


def document(past: Replay, plan: Plan | None) -> dict[str, Any]:
    """Return the loss, the work by hand and the open warnings, for programs."""
    return {"lost": lost(past.lines, past), "follow_up": to_do(past, plan), "open_warnings": warnings(past)}


def text(past: Replay, plan: Plan | None) -> list[str]:
    """Return the lines for the end of a command."""
    if not restored(past):
        return []
    found = lost(past.lines, past)
    kept = (
        "; the old data still has the lost changes, until `runbook finish`"
        if found["created"] or found["changed"]
        else ""
    )
    lines = _wrapped("You lost:", f"{loss(found)}{kept}")
    for number, todo in enumerate(to_do(past, plan), 1):
        lines += _wrapped("Do by hand:" if number == 1 else "", f"{number}. {sentence(todo)}")
        lines += [f"{'':{INDENT + 3}}{todo['command']}"] if todo["command"] else []
    for number, one in enumerate(warnings(past)):
        lines += _wrapped("" if number else "Warnings:", f"! {warning(one)}")
    return lines


def _wrapped(label: str, said: str) -> list[str]:
    first, others = f"{label:{INDENT}}", " " * (INDENT + 3 * said[:1].isdigit())
    return textwrap.wrap(said, WIDTH, initial_indent=first, subsequent_indent=others, break_on_hyphens=False)


def loss(found: Mapping[str, Any]) -> str:
    """Return the lost changes in one sentence, from :func:`runbook.view.report.data_loss.lost`."""
    if found["what"] in (NOTHING, OPEN):
        return "nothing: the old data is complete"
    if found["what"] == SINCE_RESTORE:
        return "all changes to the restored cluster"
    since = f"since {stamp(found['taken'])}, when the snapshot was taken" if found["taken"] else "since the snapshot"
    if "revision" in found:
        since = f"after revision {found['revision']} (about {stamp(found['taken'])})"
    if found["created"] is None:
        return f"all changes {since}; runbook could not count them"
    return f"{_counted(found, since)}{'; there may be more' if found['at_least'] else ''}"


def _counted(found: Mapping[str, Any], since: str) -> str:
    gone = [f"{found[what]} objects {what}" for what in ("created", "changed") if found[what]]
    back = f"{found['deleted']} objects that were deleted {'since then' if gone else since} are back"
    if found["deleted"]:
        if not gone and found["at_least"]:
            return back
        return f"{' and '.join(gone)} {since}; {back}" if gone else f"nothing; {back}"
    if not gone and found["at_least"]:
        return f"runbook found no lost change {since}"
    return f"{' and '.join(gone)} {since}" if gone else f"nothing: no object was changed {since}"
