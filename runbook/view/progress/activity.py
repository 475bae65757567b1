"""What a run is doing now, in one phrase: hosts that do not answer, uploads, or the reason for a wait."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from datetime import datetime
from typing import TYPE_CHECKING

from runbook.base.clock import between
from runbook.base.layout import UNLIMITED, Screen
from runbook.base.text import duration, size, so_far
from runbook.guidance import explanation, run_commands
from runbook.guidance.measured_outage import FASTER_NEARBY_HINT
from runbook.hosts.traffic import (
    SILENCE_THRESHOLD,
    UploadProgress,
    active_uploads,
    silence_by_host,
    worker_batch_progress,
)
from runbook.model.events import Event
from runbook.model.run_status import UNDER_WAY, RunStatus
from runbook.runs.replay import replay_with_effects
from runbook.stores.copying import progress
from runbook.view.progress import sentences
from runbook.view.progress.own_commands import describe_own_command

if TYPE_CHECKING:
    from runbook.runs.run_history import RunHistory
    from runbook.view.progress.tracker import Tracker

SAFE = "Ctrl-C is safe"
LEAST = 1 << 20
"""Size in bytes from which on the progress of an upload is shown."""
TRAILER = 32
"""Bytes of the checksum that etcdutl cuts off its copy of a snapshot."""
PHASES = {
    RunStatus.PLANNED: "starting",
    RunStatus.OUTAGE: "restoring",
    RunStatus.ROLLING_BACK: "rolling back",
    RunStatus.HALTED: "resuming",
    RunStatus.UNVERIFIED: "resuming",
    RunStatus.STUCK: "resuming",
    RunStatus.COMPLETE: "ending",
    RunStatus.ROLLED_BACK: "ending",
}
"""What a command does while the run is in this state, if that is not the state's own name."""


def phase(board: Tracker) -> str:
    """Return what the command is doing, in a word or two. The run's state only describes its past."""
    history = board.history
    over = board.history.status in (RunStatus.COMPLETE, RunStatus.ROLLED_BACK)
    if board.joining:
        return f"{board.joining} catches up"
    if history.finishing:
        return "finishing"
    if over and history.absent:
        return f"waiting for {', '.join(history.absent)}"
    if over and board.is_starting:
        return PHASES[RunStatus.PLANNED]
    if board.command == "rollback" and not over:
        return PHASES[RunStatus.ROLLING_BACK]
    return PHASES.get(history.status, history.status)


def away(board: Tracker, now: datetime) -> dict[str, float]:
    """Return the hosts that do not answer, with the seconds since they last did. Absent nodes are left out.

    The connections know it, and else the journal's last word on the host counts. The further workers of a large plan
    are not followed one by one: their step ends with one finding for all.
    """
    known = {host: seconds for host, seconds in silence_by_host().items() if host in board.hosts or not board.plan}
    found = {host: seconds for host, seconds in known.items() if seconds >= SILENCE_THRESHOLD}
    found |= {host: between(since, now) for host, since in board.lost.items() if host not in known}
    return {
        host: seconds for host, seconds in found.items() if host not in board.history.absent or host == board.joining
    }


def answering(hosts: Iterable[str]) -> list[str]:
    """Return those of the hosts that are known to answer."""
    known = silence_by_host()
    return sorted(host for host in hosts if known.get(host, SILENCE_THRESHOLD) < SILENCE_THRESHOLD)


def unanswered(board: Tracker, hosts: Mapping[str, float]) -> str:
    """Say that these hosts do not answer, and what happens next; "" if there are none."""
    workers = set(hosts) <= set(board.history.header.get("workers", ()))
    pronoun = "it" if len(hosts) == 1 else "them"
    then = f"this run continues without {pronoun}" if workers else sentences.STOPS
    said = sentences.silence(hosts, acting=any(host in board.open for host in hosts), then=then)
    return f"{said}. {SAFE}" if said else ""


def activity(board: Tracker, now: datetime) -> str:
    """Return the current work, or the reason for a wait; "" if there is nothing to say."""
    done, of = worker_batch_progress()
    if done:
        return f"visiting the workers: {done} of {of}"
    if said := unanswered(board, away(board, now)):
        return said
    uploads = {host: one for host, one in active_uploads().items() if one.counts_objects or one.size >= LEAST}
    if said := sending(uploads):
        return said
    if said := progress.current():
        is_slow_preparation = progress.advice() and board.history.status == RunStatus.PREPARING
        return f"{said}; {FASTER_NEARBY_HINT}" if is_slow_preparation else said
    is_rollback = board.command == "rollback" or board.history.generation.is_rollback
    if board.plan and (phrase := describe_own_command(board.history, board.plan, now, is_rollback=is_rollback)):
        return phrase
    waiting = board.waiting_for()
    return f"waiting for {waiting}" if waiting else ""


def sending(files: Mapping[str, UploadProgress]) -> str:
    """Return the progress of the slowest of some uploads: the step ends with it. "" if there are none, or all is sent.

    The hosts then verify the checksum, which takes a while for a large file.
    """
    if objects := next((one for one in files.values() if one.counts_objects), None):
        return f"created {objects.sent} of {objects.size} objects"
    under_way = {host: one for host, one in files.items() if one.sent + (TRAILER if one.is_on_host else 1) < one.size}
    if not under_way:
        return ""
    slowest = min(under_way, key=lambda host: under_way[host].sent / under_way[host].size)
    one = under_way[slowest]
    doing = "restoring: copied" if one.is_on_host else "uploading"
    said = f"{doing} {so_far(one.sent, one.size)} ({100 * one.sent // one.size} %)"
    if one.rate:
        said += f", {size(round(one.rate))}/s, {duration(round((one.size - one.sent) / one.rate))} left"
    preposition = "on" if one.is_on_host else "to"
    said += f"; slowest: {slowest}" if len(files) > 1 else f", {preposition} {slowest}"
    takes_minutes = one.rate and not one.is_on_host and (one.size - one.sent) / one.rate > progress.SLOW
    return f"{said}; {FASTER_NEARBY_HINT}" if takes_minutes else said


def if_interrupted(history: RunHistory, run: str, screen: Screen = UNLIMITED) -> list[str]:
    """Return what Ctrl-C would do now: its effect, then the next commands, each with a note."""
    if history.status in UNDER_WAY:  # as the command itself would journal it
        now = {"seq": 0, "epoch": 0, "at": history.known_until.isoformat()}
        halted = {**now, "event": Event.STATE, "from": history.status, "to": RunStatus.HALTED, "why": "interrupted"}
        history = replay_with_effects(history.effects, [*history.lines, halted])
    effect = ["Ctrl-C stops this command now; commands already started on the hosts keep running"]
    said = [
        line for text in (*effect, *explanation.list_statements(history)) for line in screen.wrapped(text, rest="  ")
    ]
    return [*said, *screen.commands(run_commands.advice_for_run(history, run)[:2])]
