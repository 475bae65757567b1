"""The follower's loop, with its metrics and its pruning."""

from __future__ import annotations

import contextlib
import itertools
import time
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import replace
from datetime import UTC, datetime, timedelta

from runbook.backup import pruning
from runbook.backup.follow.chain import Chain
from runbook.backup.follow.follower import Follower, unavailable
from runbook.backup.follow.member import Member
from runbook.backup.member_choice import targets
from runbook.backup.save import clock
from runbook.base.background import beside
from runbook.base.errors import HostLocked, Refused, RunbookError, UsageError
from runbook.hosts.connecting import enter_lab
from runbook.model.backup_plan import Backup
from runbook.stores import catalogue
from runbook.stores.base import StoreTrouble
from runbook.stores.registry import open_store
from runbook.stores.sidecar import cluster_of
from runbook.view.textfile import Textfile

GIVE_UP_AFTER = 60.0
"""Seconds of failed rounds after which a follower that has worked gives up."""
LOOK = 60
"""Rounds between two checks that the store still has the whole chain."""
METRICS = Textfile(
    "runbook_follow_",
    {
        "up": "1 if the last round succeeded, else 0.",
        "shipped_timestamp_seconds": "The store has all writes up to this time. Alert on time() minus this value.",
        "lag_seconds": "Age of the newest data in the store when this file was written.",
        "lag_revisions": "Revisions that the member had at the last look, and the store does not have.",
        "revision": "Revision that the stored log has reached.",
        "base_timestamp_seconds": "Time when the base snapshot was taken.",
    },
)
Tell = Callable[[str], None]


def check(backup: Backup) -> None:
    """Raise UsageError if this plan cannot be followed."""
    if not backup.recipients:
        raise UsageError(f"{backup.file}: spec.encrypt.recipients is empty", reference="follow-needs-recipients")
    if backup.store.url.startswith("host://"):
        raise UsageError(f"{backup.file}: spec.store.url is {backup.store.url}", reference="follow-store-on-host")


def follow(backup: Backup, tell: Tell, *, once: bool, new_base: bool) -> Chain:
    """Follow until interrupted; return only with ``once``. Raises RunbookError."""
    check(backup)
    with contextlib.ExitStack() as held, unavailable():
        members = [held.enter_context(contextlib.closing(Member(n))) for n in targets(backup)]
        store = open_store(backup.store, None, tell)
        follower = Follower(backup, store, members, tell)
        try:
            with contextlib.suppress(Refused) if new_base else contextlib.nullcontext():  # a later release's log
                follower.look()
            if new_base:
                follower.start_anew()
            enter_lab(backup.hosts)
            return _loop(backup, follower, tell, once)
        except BaseException:
            _measure(backup, follower, tell, up=False)
            raise


def _loop(backup: Backup, follower: Follower, tell: Tell, once: bool) -> Chain:
    rounds, deadline, failures, pruned_for = itertools.count(1), 0.0, 0, ""
    pruned: Future[None] | None = None
    waiting = False
    while True:
        began = time.monotonic()
        try:
            if next(rounds) % LOOK == 0:
                with unavailable():
                    follower.look()
            follower.round()
            deadline, failures, waiting = time.monotonic() + backup.follow.every + GIVE_UP_AFTER, 0, False
        except RunbookError as error:
            if not once and (lock := _lock(follower, error)):
                # A restore takes as long as it takes, and backups are needed most right after it.
                if not waiting:
                    tell(f"waiting for a restore to end: {lock.message}")
                deadline, failures, waiting = time.monotonic() + backup.follow.every + GIVE_UP_AFTER, 1, True
            elif time.monotonic() > deadline:
                raise
            else:
                failures += 1
                tell(f"warning: {error.message}; trying again")
        _measure(backup, follower, tell, up=not failures)
        if (
            (chain := follower.chain)
            and chain.count
            and chain.base.name != pruned_for
            and (not pruned or pruned.done())
        ):
            # Removing thousands of segments takes minutes, and shipping must not wait.
            pruned_for, pruned = chain.base.name, beside(lambda: prune(backup, tell))
        if once and chain and pruned:
            pruned.result()
            return chain
        time.sleep(max(failures, began + backup.follow.every - time.monotonic()))


def _lock(follower: Follower, error: RunbookError) -> HostLocked | None:
    """Return the lock of a restore, which explains a failed round: it stops etcd, and then replaces the data."""
    if isinstance(error, HostLocked):
        return error
    try:
        follower.require_unlocked()
    except HostLocked as lock:
        return lock
    return None


def prune(backup: Backup, tell: Tell) -> None:
    """Apply ``spec.keep`` and ``spec.follow.keep``. A failure is only a warning."""
    try:
        store = open_store(backup.store, None, tell)
        now = datetime.now(UTC)
        if wrong := clock(store, backup.name, now):
            tell(f"warning: {wrong}")
            return
        listed, limit = catalogue.read(store, now), now - timedelta(seconds=backup.follow.keep)
        judged = pruning.judge(listed, backup.name, backup.keep, now)
        earlier = sorted(base for base in listed.logs if cluster_of(base) == backup.name)[:-1]
        old = {name for base in earlier if listed.logs[base][-1].at < limit for name in listed.segments(base)}
        for name in pruning.carry_out(store, replace(judged, segments=tuple({*judged.segments, *old}))):
            tell(f"pruned {name}")
    except StoreTrouble as error:
        tell(f"warning: some old snapshots or logs were not removed: {error}")


def _measure(backup: Backup, follower: Follower, tell: Tell, *, up: bool) -> None:
    if not backup.metrics:
        return
    path = METRICS.file(backup.metrics, backup.name)
    values = METRICS.read(path) | {"up": float(up)}
    if chain := follower.chain:
        values["shipped_timestamp_seconds"] = max(follower.current, chain.head.at)
        values["lag_revisions"] = max(0, follower.revision - chain.head.revision)
        values |= {"revision": chain.head.revision, "base_timestamp_seconds": chain.base.taken.timestamp()}
    if shipped := values.get("shipped_timestamp_seconds"):
        values["lag_seconds"] = round(time.time() - shipped, 3)
    try:
        METRICS.write(path, backup.name, values)
    except OSError as error:
        tell(f"warning: cannot write metrics to {backup.metrics} (spec.metrics): {error.strerror}")
