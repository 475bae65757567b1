"""Find the way out if a source cannot reach the moment that ``until=`` names."""

import contextlib
from collections.abc import Callable, Iterator
from dataclasses import replace

from runbook.base.errors import RepeatCommand
from runbook.operate.snapshots.unavailable import SnapshotUnavailable, SourceUndecided
from runbook.plan.plan import NOT_FETCHED_PATH, RestorePlan, Snapshot
from runbook.plan.recovery_url import BEFORE_DELETE, MEMBERS_URL, parse_recovery, with_until
from runbook.plan.snapshot_url import LATEST

_UNREACHABLE_REFERENCES = ("moment-outside-window", "deletion-not-found", "wal-gap", "wal-of-other-cluster")
"""The same command would fail again."""


def add_way_out(
    plan: RestorePlan, error: SnapshotUnavailable, build: Callable[[RestorePlan], RestorePlan]
) -> SnapshotUnavailable:
    """Return the error with another source that has the moment, or else with the command that lists the moments.

    A source is offered only after ``build`` has made the snapshot from it. The offer has that snapshot's revision.
    """
    until = plan.snapshot.recovery.until if plan.snapshot.recovery else ""
    if not until or error.reference not in _UNREACHABLE_REFERENCES or isinstance(error, SourceUndecided):
        return error
    for source, note in _list_other_sources(plan, until):
        with contextlib.suppress(SnapshotUnavailable):
            if report := build(replace(plan, snapshot=source)).snapshot.recovery_report:
                offers = {with_until(source.source, str(report.revision)): note}
                return SourceUndecided(error.problem, offers, reference=error.reference)
    only_deletions = {"--deleted": True} if until.startswith(BEFORE_DELETE) else {}
    listing = RepeatCommand.with_verb("history", only_deletions, "lists the changes that the logs have")
    return SnapshotUnavailable(
        error.problem, error.remedy, (*error.next_steps, listing), error.reference, is_worth_a_retry=False
    )


def _list_other_sources(plan: RestorePlan, until: str) -> Iterator[tuple[Snapshot, str]]:
    base = plan.snapshot.base
    if not base:
        return
    if plan.members and not plan.fresh_hosts:
        yield _make_source(with_until(MEMBERS_URL, until)), "takes that moment from the members' own data"
    if base.store and not base.sha256:
        any_base = replace(base, source=f"{base.store.url}?{LATEST}", name="")
        whole_store = _make_source(with_until(f"{base.store.url}?latest", until), any_base)
        if whole_store.recovery != plan.snapshot.recovery:
            yield whole_store, "begins with the newest snapshot before that moment, and uses its shipped log"


def _make_source(url: str, base: Snapshot | None = None) -> Snapshot:
    return Snapshot(url, NOT_FETCHED_PATH, recovery=parse_recovery(url), base=base)
