"""What a run is doing now, in one phrase: hosts that do not answer, uploads, or the reason for a wait."""

from collections.abc import Iterable, Mapping
from datetime import datetime
from typing import TYPE_CHECKING

from runbook.base.clock import seconds_between
from runbook.base.layout import UNLIMITED, Screen
from runbook.base.text import duration, format_progress, size
from runbook.engine.runs.replay import replay_with_effects
from runbook.hosts.traffic import (
    SILENCE_THRESHOLD,
    UploadProgress,
    active_uploads,
    silence_by_host,
    worker_batch_progress,
)
from runbook.operate.advice import explanation, run_commands
from runbook.operate.advice.measured_outage import FASTER_NEARBY_HINT
from runbook.operate.registry import wording_of
from runbook.operate.view.progress import sentences
from runbook.operate.view.progress.custom_commands import describe_custom_command
from runbook.plan.events import Event
from runbook.plan.run_status import UNDER_WAY, RunStatus
from runbook.snapshots.stores.copying import progress

if TYPE_CHECKING:
    from runbook.engine.runs.run_history import RunHistory
    from runbook.operate.view.progress.tracker import Tracker

SAFE = "Ctrl-C is safe"
MIN_SHOWN_UPLOAD = 1 << 20
"""Size in bytes from which on the progress of an upload is shown."""
CHECKSUM_BYTES = 32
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


def describe_phase(tracker: Tracker) -> str:
    """Return what the command is doing, in a word or two. The run's state only describes its past."""
    history = tracker.history
    is_over = tracker.history.status in (RunStatus.COMPLETE, RunStatus.ROLLED_BACK)
    if tracker.returning_node:
        return f"{tracker.returning_node} catches up"
    if history.finishing:
        return "finishing"
    if is_over and history.absent:
        return f"waiting for {', '.join(history.absent)}"
    if is_over and tracker.is_starting:
        return PHASES[RunStatus.PLANNED]
    if tracker.command == "rollback" and not is_over:
        return PHASES[RunStatus.ROLLING_BACK]
    if history.status == RunStatus.REPAIRING:
        return wording_of(history.repairs).doing
    return PHASES.get(history.status, history.status)


def find_silent_hosts(tracker: Tracker, now: datetime) -> dict[str, float]:
    """Return the hosts that do not answer, with the seconds since they last did. Absent nodes are left out.

    The connections know it, and else the journal's last word on the host counts. The further workers of a large plan
    are not followed one by one: their step ends with one finding for all.
    """
    known = {host: seconds for host, seconds in silence_by_host().items() if host in tracker.hosts or not tracker.plan}
    silent = {host: seconds for host, seconds in known.items() if seconds >= SILENCE_THRESHOLD}
    silent |= {host: seconds_between(since, now) for host, since in tracker.lost_hosts.items() if host not in known}
    return {
        host: seconds
        for host, seconds in silent.items()
        if host not in tracker.history.absent or host == tracker.returning_node
    }


def find_answering_hosts(hosts: Iterable[str]) -> list[str]:
    """Return those of the hosts that are known to answer."""
    known = silence_by_host()
    return sorted(host for host in hosts if known.get(host, SILENCE_THRESHOLD) < SILENCE_THRESHOLD)


def describe_silent_hosts(tracker: Tracker, hosts: Mapping[str, float]) -> str:
    """Say that these hosts do not answer, and what happens next; "" if there are none."""
    are_workers = set(hosts) <= set(tracker.history.header.get("workers", ()))
    pronoun = "it" if len(hosts) == 1 else "them"
    then = f"this run continues without {pronoun}" if are_workers else sentences.STOPS
    text = sentences.describe_silence(hosts, acting=any(host in tracker.running_commands for host in hosts), then=then)
    return f"{text}. {SAFE}" if text else ""


def describe_activity(tracker: Tracker, now: datetime) -> str:
    """Return the current work, or the reason for a wait; "" if there is nothing to say."""
    done, total = worker_batch_progress()
    if done:
        return f"going through the workers: {done} of {total}"
    if text := describe_silent_hosts(tracker, find_silent_hosts(tracker, now)):
        return text
    uploads = {
        host: upload
        for host, upload in active_uploads().items()
        if upload.counts_objects or upload.size >= MIN_SHOWN_UPLOAD
    }
    if text := describe_uploads(uploads):
        return text
    if text := progress.describe_current():
        is_slow_preparation = progress.advice() and tracker.history.status == RunStatus.PREPARING
        return f"{text}; {FASTER_NEARBY_HINT}" if is_slow_preparation else text
    is_rollback = tracker.command == "rollback" or tracker.history.generation.is_rollback
    if tracker.plan and (
        phrase := describe_custom_command(tracker.history, tracker.plan, now, is_rollback=is_rollback)
    ):
        return phrase
    waiting = tracker.waiting_for()
    return f"waiting for {waiting}" if waiting else ""


def describe_uploads(uploads: Mapping[str, UploadProgress]) -> str:
    """Return the progress of the slowest of some uploads: the step ends with it. "" if there are none, or all is sent.

    The hosts then verify the checksum, which takes a while for a large file.
    """
    if objects := next((upload for upload in uploads.values() if upload.counts_objects), None):
        return f"created {objects.sent} of {objects.size} objects"
    under_way = {
        host: upload
        for host, upload in uploads.items()
        if upload.sent + (CHECKSUM_BYTES if upload.is_on_host else 1) < upload.size
    }
    if not under_way:
        return ""
    slowest = min(under_way, key=lambda host: under_way[host].sent / under_way[host].size)
    upload = under_way[slowest]
    doing = "restoring: copied" if upload.is_on_host else "uploading"
    text = f"{doing} {format_progress(upload.sent, upload.size)} ({100 * upload.sent // upload.size} %)"
    if upload.rate:
        text += f", {size(round(upload.rate))}/s, {duration(round((upload.size - upload.sent) / upload.rate))} left"
    preposition = "on" if upload.is_on_host else "to"
    text += f"; slowest: {slowest}" if len(uploads) > 1 else f", {preposition} {slowest}"
    takes_minutes = (
        upload.rate and not upload.is_on_host and (upload.size - upload.sent) / upload.rate > progress.SLOW_COPY_SECONDS
    )
    return f"{text}; {FASTER_NEARBY_HINT}" if takes_minutes else text


def explain_interruption(history: RunHistory, run: str, screen: Screen = UNLIMITED) -> list[str]:
    """Return what Ctrl-C would do now: its effect, then the next commands, each with a note."""
    if history.status in UNDER_WAY:  # as the command itself would journal it
        now = {"seq": 0, "epoch": 0, "at": history.known_until.isoformat()}
        halted = {**now, "event": Event.STATE, "from": history.status, "to": RunStatus.HALTED, "why": "interrupted"}
        history = replay_with_effects(history.effects, [*history.lines, halted])
    effect = ["Ctrl-C stops this command now; commands already started on the hosts keep running"]
    lines = [line for text in (*effect, *explanation.list_statements(history)) for line in screen.wrap(text, rest="  ")]
    return [*lines, *screen.commands(run_commands.advice_for_run(history, run)[:2])]
