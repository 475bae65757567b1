"""The answer with which ``runbook snapshot list`` begins, for people and for programs, and its ``--max-age``."""

from collections.abc import Iterator, Mapping
from datetime import datetime
from typing import Any

from runbook.backup.arguments import StoreArgument
from runbook.backup.recovery_window import Period, RecoveryWindow
from runbook.base import formats
from runbook.base.errors import NextStep, Refused
from runbook.base.pasting import format_command
from runbook.base.text import duration, format_timestamp, rfc3339, utc
from runbook.snapshots.members.followed.restoring import FIRST_MOMENT_DELAY
from runbook.snapshots.stores.fork_records import fork_document

_MAX_FORKS_SHOWN = 5
LastDrill = Mapping[str, Any]
"""What the newest evidence of a drill says: ``file``, and ``verdict`` in words; if readable, ``finished`` and more.

If that drill ``could_not_run`` on its machine, ``earlier`` is the newest one that could, or None.
``due_every_seconds`` is the interval of the newest scheduled drill, if there is one.
"""


def build_document(window: RecoveryWindow, drill: LastDrill | None) -> dict[str, Any]:
    """Return the answer for programs."""
    period = window.period
    return {
        "restorable": {"earliest": rfc3339(period.start), "latest": rfc3339(period.end)} if period else None,
        "latest_source": window.source or None,
        "latest_problem": window.obstacle or window.log_fault or None,
        "unchanged_since": rfc3339(window.unchanged_since) if window.unchanged_since else None,
        "doubts": list(window.doubts),
        "log_periods": [_period_document(log) for log in window.logged],
        "log_gaps": [_period_document(gap) for gap in window.gaps],
        "forks": [fork_document(fork) for fork in window.forks],
        "last_drill": drill,
        "unchecked": _describe_unchecked(window),
    }


def _period_document(period: Period) -> dict[str, str]:
    return {"from": rfc3339(period.start), "to": rfc3339(period.end)}


def build_rows(window: RecoveryWindow, drill: LastDrill | None, now: datetime) -> Iterator[tuple[str, str]]:
    """Yield the answer for people, as labels with their texts."""
    if window.period:
        is_one_moment = window.period.start == window.period.end
        moments = utc(window.period.end) if is_one_moment else _format_period(window.period)
        yield "Restorable", f"{moments} (unchecked)" if window.is_unchecked else moments
        yield "Newest data", "\n".join(_describe_newest(window, window.period.end, now))
        yield "Log", "\n".join(_describe_log(window))
    elif window.unsigned_advice:
        yield "Restorable", f"not with ?latest: {window.obstacle}\n{window.unsigned_advice}"
    elif window.snapshot or window.is_unchecked:
        yield "Restorable", f"unknown: {window.obstacle}"
    else:
        yield "Restorable", f"no: {window.obstacle}"
    if window.forks:
        yield "Restores", "\n".join(_describe_forks(window))
    yield "Last drill", _describe_drill(drill, now)
    yield "Unchecked", _describe_unchecked(window)


def _format_period(period: Period) -> str:
    return f"{utc(period.start).removesuffix(' UTC')} to {utc(period.end)}"


def _format_age(moment: datetime, now: datetime) -> str:
    return duration(max(0, round((now - moment).total_seconds())))


def _describe_newest(window: RecoveryWindow, end: datetime, now: datetime) -> Iterator[str]:
    if window.is_foreign:
        place = f"another tool's file {window.source}"
    elif window.snapshot and window.snapshot.taken_at < end:
        place = f"the log that was shipped after the snapshot {window.source}"
    else:
        place = window.source
    yield f"{_format_age(end, now)} old, in {place}"
    if window.is_frozen:
        yield f"FROZEN: {_describe_freeze(window, now)}"
    yield from window.doubts


def _describe_freeze(window: RecoveryWindow, now: datetime) -> str:
    since = window.unchanged_since or now
    freeze = f"the data in the backups has not changed for {_format_age(since, now)}, since {utc(since)}"
    if not window.changed_after:
        return f"{freeze}; the data may be of any age"
    if window.changed_after < since:
        return f"{freeze}; the data may be up to {_format_age(window.changed_after, now)} old"
    return freeze


def _describe_log(window: RecoveryWindow) -> Iterator[str]:
    if not window.logged:
        yield "none, so you can restore only to the times of the snapshots"
    elif window.period and window.period.start + FIRST_MOMENT_DELAY < window.logged[0].start:
        yield f"none before {utc(window.logged[0].start)}, so you can restore only snapshots from that period"
    unlogged = {period.start: period for period in window.unlogged}
    gaps = {gap.end: gap for gap in window.gaps}
    for log in window.logged:
        yield f"any moment from {_format_period(log)}"
        if period := unlogged.get(log.end):
            yield from (f"{fork.kind.upper()} at {utc(fork.time)}" for fork in window.list_forks_in(period))
            if period.end in gaps:
                yield f"GAP: no log from {_format_period(gaps[period.end])}"
    if window.has_later_format:
        yield f"{window.log_fault}; {formats.UPGRADE}"
    elif window.log_fault:
        yield f"BROKEN: {window.log_fault}"
        yield "a restore with ?latest is refused; its error message gives you a source with ?until= that still works"


def _describe_forks(window: RecoveryWindow) -> Iterator[str]:
    if earlier := window.forks[:-_MAX_FORKS_SHOWN]:
        yield f"{len(earlier)} earlier ones are listed with --output json"
    yield from (fork.describe_effect() for fork in window.forks[-_MAX_FORKS_SHOWN:])
    yield "?latest leaves out the writes that were given up; until=, at= and a snapshot's name still reach them"


def _describe_drill(drill: LastDrill | None, now: datetime) -> str:
    if not drill:
        return "none is recorded in this store"
    if "finished" not in drill:
        return f"unknown: {drill['verdict']}"
    age = _format_age(datetime.fromisoformat(drill["finished"]), now)
    when = f"{age} ago ({format_timestamp(drill['finished'])})"
    text = f"{drill['verdict']}, {when}, at level {drill['level']}; the signature of its report was not checked"
    if earlier := drill.get("earlier"):
        text += f"\nthe last drill that could run: {_describe_drill(earlier, now)}"
    return text


def _describe_unchecked(window: RecoveryWindow) -> str:
    if not window.period:
        return ""
    if window.is_foreign:
        return (
            "another tool's files are unchecked unless they are marked with +. Their dates may come only from their "
            "names or file times. Only a drill proves that a file can be restored"
        )
    return "this answer comes from metadata; no backup was decrypted or restored"


def find_refusal(
    window: RecoveryWindow, drill: LastDrill | None, max_age: float, argument: StoreArgument, now: datetime
) -> Refused | None:
    """Return the error unless ``?latest`` gives data of at most ``max_age`` seconds, and no drill speaks against it."""
    plan = argument.argument if argument.backup else "BACKUP-PLAN"
    save = NextStep(
        format_command(t"runbook snapshot save {plan}"),
        "on the machine that takes your backups: takes a snapshot now, or says why it cannot",
    )
    facts = "nothing was changed"
    if window.has_later_format:
        meaning = f"this release cannot tell how old the data is: {formats.UPGRADE}"
        return Refused(window.log_fault, reference="later-release", facts=facts, meaning=meaning)
    if window.unsigned_advice:
        meaning = (
            "a restore with ?latest is refused until the store has newer signed data. Find out who wrote that file, "
            f"and check spec.sign in the backup plan. If you must restore now, {window.unsigned_advice}"
        )
        return Refused(window.obstacle, reference="snapshot-not-signed", facts=facts, meaning=meaning, next=(save,))
    if excess := _describe_excess_age(window, max_age, now):
        message, meaning = excess
        return Refused(message, reference="backup-too-old", facts=facts, meaning=meaning, next=(save,))
    if window.log_fault:
        message = f"the newest log is broken: {window.log_fault}"
        meaning = "a restore with ?latest is refused until the store has either the complete log or a newer snapshot"
        return Refused(message, reference="followed-log-broken", facts=facts, meaning=meaning, next=(save,))
    if not drill:
        return None
    counted = drill["earlier"] if drill.get("could_not_run") else drill
    again = NextStep(format_command(t"runbook drill {plan}"), "repeats the drill, and shows the cause if it fails")
    interval = drill.get("due_every_seconds")
    return _refuse_after_drill(counted, again) or _refuse_if_overdue(counted, interval, again, now)


def _refuse_after_drill(drill: LastDrill | None, again: NextStep) -> Refused | None:
    """Return a refusal if the last drill has failed, or if its result is unknown. Otherwise return None.

    Evidence that cannot be read may be that of a failed drill.
    """
    if not drill or drill.get("result") in ("PASSED", "WARNED"):
        return None
    facts = "nothing was changed"
    if "result" not in drill:
        message = f"the result of the last drill is unknown: {drill['verdict']}"
        meaning = "that drill may have failed, so this check fails until a later drill passes"
        return Refused(message, reference="last-drill-unknown", facts=facts, meaning=meaning, next=(again,))
    message = f"the last drill failed at {format_timestamp(drill['finished'])}: {drill['error']}"
    meaning = "the backups may not be restorable; fix the cause, because this check fails until a later drill passes"
    return Refused(message, reference="last-drill-failed", facts=facts, meaning=meaning, next=(again,))


def _refuse_if_overdue(
    passed: LastDrill | None, interval: float | None, again: NextStep, now: datetime
) -> Refused | None:
    """Return a refusal if drills are scheduled, and the last one that has ``passed`` is over two intervals old."""
    if not interval:
        return None
    lapse = "none has passed yet"
    if passed:
        finished = datetime.fromisoformat(passed["finished"])
        if (now - finished).total_seconds() <= 2 * interval:
            return None
        lapse = f"the last one that passed was {_format_age(finished, now)} ago"
    return Refused(
        f"a drill is due every {duration(interval)}, but {lapse}",
        reference="drill-overdue",
        facts="nothing was changed",
        meaning=(
            "nothing shows that today's backups can be restored; check the timer or CronJob of the drills. To drill "
            "less often, change spec.schedule.cron in the drill plan, and run that plan once"
        ),
        next=(again,),
    )


def _describe_excess_age(window: RecoveryWindow, max_age: float, now: datetime) -> tuple[str, str] | None:
    """Return what is too old, and what that means."""
    if not window.period:
        meaning = "do not rely on this store as it is; check the job that writes its backups"
        return f"no recent data was found: {window.obstacle}", meaning
    limit = f"--max-age is {duration(max_age)}"
    end = window.period.end
    if (now - end).total_seconds() > max_age:
        meaning = "a restore now would lose every later write; check the scheduled backups and log shipping"
        return f"the newest data is {_format_age(end, now)} old ({utc(end)}), and {limit}", meaning
    last_write = window.changed_after if window.is_frozen else window.unchanged_since or end
    if not last_write or (now - last_write).total_seconds() > max_age:
        meaning = (
            "new backups arrive, but nothing is being written to the etcd that they come from; check that the "
            "cluster works, and that it uses this etcd"
        )
        return f"{_describe_freeze(window, now)}, and {limit}", meaning
    return None
