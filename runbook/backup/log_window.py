"""How far back a prune must leave the shipped log, if its plan or its clock may not be the follower's. Pure."""

from dataclasses import dataclass
from datetime import datetime, timedelta

from runbook.base.text import utc
from runbook.plan.backup_plan import Backup
from runbook.plan.durations import format_duration
from runbook.snapshots.stores.catalogue import Catalogue, CatalogueItem

MAX_CLOCK_LEAD = timedelta(minutes=30)
"""How far this machine's clock is believed beyond the hosts' or the store's: a whole backup may lie between."""
_FOR_EVER = 10**11


@dataclass(frozen=True)
class LogWindow:
    """Logs stay for ``seconds``. ``doubt`` says why that is longer than the plan asks for, or is ""."""

    seconds: float
    doubt: str = ""


def decide(backup: Backup, contents: Catalogue, now: datetime, *, is_clock_confirmed: bool) -> LogWindow:
    """Decide for how long the shipped logs are kept.

    A plan without ``spec.follow`` may be a partial copy, as in an outdated CronJob. Then the period
    that the store has recorded applies. If it has recorded none, the logs are kept for ever.
    """
    seconds = backup.follow.keep if backup.follow.wanted else recorded_keep(contents, backup.name)
    if not seconds:
        return LogWindow(
            _FOR_EVER, "this plan has no spec.follow.keep; set it, and if you use a CronJob, apply the CronJob again"
        )
    written = [item.entry.modified_at for item in contents.items] + [
        log[-1].modified_at for log in contents.logs.values()
    ]
    last_write = max((at for at in written if at <= now), default=now)
    if is_clock_confirmed or now - last_write <= MAX_CLOCK_LEAD:
        return LogWindow(seconds)
    return LogWindow(
        seconds + (now - last_write).total_seconds(),
        f"this machine's clock says {utc(now)}, but the store's newest backup is from {utc(last_write)}; "
        "`runbook snapshot save` compares the clock with the hosts', and then prunes",
    )


def recorded_keep(contents: Catalogue, cluster: str) -> int:
    """Return the follower's ``follow.keep`` when it took its newest base; 0 if unknown."""
    base = contents.newest_with_log(cluster)
    return min(base.sidecar.log_keep, _FOR_EVER) if base and base.sidecar else 0


def warn_if_shortened(backup: Backup, contents: Catalogue) -> str:
    """Return a warning if this plan keeps less than the follower's did, or "". Either may be the current one."""
    seconds = recorded_keep(contents, backup.name)
    if not backup.follow.wanted or seconds < backup.follow.keep + 1:
        return ""
    return (
        f"this plan keeps the log for {format_duration(backup.follow.keep)}, but log shipping was set to keep it for "
        f"{format_duration(seconds)} when it took its last base snapshot; give all plans and CronJobs the same "
        "spec.follow.keep"
    )


def last_growth(base: CatalogueItem, contents: Catalogue) -> datetime | None:
    """Return when a log last grew. If the store's clock is behind, its date for the base shows by how much."""
    log = contents.logs.get(base.name)
    if not log or not base.sidecar:
        return None
    last_write = max(segment.modified_at for segment in log)
    if base.is_future_dated:
        return last_write
    return last_write + max(timedelta(), base.sidecar.taken_at - base.entry.modified_at)
