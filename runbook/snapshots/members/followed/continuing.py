"""Bring a base forward with its shipped log, and then with the writes that only the members' logs have."""

import contextlib
from collections.abc import Callable, Sequence
from typing import IO

from runbook.base.errors import Refused
from runbook.plan.plan import Recovery
from runbook.plan.recovery_report import RecoveryReport
from runbook.plan.recovery_url import parse_deleted_object
from runbook.snapshots.etcd_files.wal.entries import Entries
from runbook.snapshots.members.followed.restoring import BASE_TOO_NEW, StoredLog
from runbook.snapshots.members.recovery.disks import Disk
from runbook.snapshots.members.recovery.kept_history import shows_deletion
from runbook.snapshots.members.recovery.moment import rfc3339
from runbook.snapshots.members.recovery.sources import build_from_snapshot

type OpenDisks = Callable[[], contextlib.AbstractContextManager[Sequence[Disk]]]
_MAY_BE_LATER = (*BASE_TOO_NEW, "followed-log-broken")
"""After these errors, the moment may lie behind the end of the shipped log."""


def build_with_members(
    log: StoredLog, snapshot: IO[bytes], open_disks: OpenDisks, recovery: Recovery, out: IO[bytes]
) -> RecoveryReport:
    """Do as :meth:`StoredLog.build`, but ask the members if they may have the moment.

    They are always asked for a deletion, because the object may have been created and deleted again since.
    """
    with log.open_entries(snapshot) as shipped:

        def continue_on(disks: Sequence[Disk]) -> RecoveryReport:
            report = build_from_snapshot(snapshot, disks, recovery, out, shipped)
            saw = f"the shipped log of {log.base.sidecar.name} has the writes up to {rfc3339(log.end)}"
            report.add_note("continued", f"{saw}, and the log of {report.member} continues it")
            if log.fault:
                report.add_note("broken", log.fault, "find out who changed the store")
            return report

        if not (name := parse_deleted_object(recovery.until)):
            try:
                return log.apply(snapshot, shipped, recovery, out)
            except Refused as error:
                if error.reference not in _MAY_BE_LATER:
                    raise
                with open_disks() as disks:
                    return _retry_on_members(lambda: continue_on(disks), error)
        with open_disks() as disks:
            try:
                return continue_on(disks)
            except Refused as error:
                if error.reference in BASE_TOO_NEW and not log.fault:
                    raise
                if error.reference not in BASE_TOO_NEW and shows_deletion(disks, name, since=log.end):
                    error.message += f"; that log has a deletion of {name} from after the end of the shipped log"
                    raise
                why = error.message
        return _apply_alone(log, snapshot, shipped, recovery, out, why)


def _retry_on_members(build: Callable[[], RecoveryReport], first_error: Refused) -> RecoveryReport:
    try:
        return build()
    except Refused as error:
        if error.reference in BASE_TOO_NEW and first_error.reference in BASE_TOO_NEW:
            raise  # it names the longer window
        first_error.message += f"; the members' logs do not lead to that moment either ({error.message})"
        raise first_error from error


def _apply_alone(
    log: StoredLog, snapshot: IO[bytes], shipped: Entries, recovery: Recovery, out: IO[bytes], why: str
) -> RecoveryReport:
    """Search only the shipped log for a deletion. ``why`` says why no member's log was of use."""
    out.seek(0)
    out.truncate(0)
    report = log.apply(snapshot, shipped, recovery, out)
    saw = f"a deletion after {rfc3339(log.end)} would not be seen, because only the shipped log was searched ({why})"
    report.add_note("not-continued", saw, "make sure that this is the deletion that you mean")
    return report
