"""The follower's loop, with its metrics and its pruning."""

import contextlib
import itertools
import time
from collections.abc import Callable
from concurrent.futures import Future
from datetime import datetime
from functools import partial

from runbook.backup import pruning
from runbook.backup.follow.chain import Chain
from runbook.backup.follow.follower import Follower, translating_to_unavailable
from runbook.backup.follow.member import FollowedMember
from runbook.backup.follow.plan_file import PlanChanged, WatchedPlanFile, require_followable
from runbook.backup.member_choice import targets
from runbook.backup.textfile import Textfile
from runbook.base.background import run_in_thread
from runbook.base.errors import HostLocked, Refused, RunbookError
from runbook.base.text import duration
from runbook.hosts.connecting import enter_lab
from runbook.plan.backup_plan import Backup, LogShipping
from runbook.snapshots.stores.registry import open_store

GIVE_UP_AFTER = 60.0
"""Seconds of failed rounds after which a follower that has worked gives up."""
ROUNDS_PER_STORE_CHECK = 60
"""Rounds between two checks that the store still has the whole chain."""
STORE_CHECK_EVERY = 300.0
"""The most seconds between two such checks, unless a round takes longer."""
PRUNE_EVERY = 3600.0
"""Seconds between two prunes under one base: logs expire and holds end meanwhile."""
METRICS = Textfile(
    "runbook_follow_",
    {
        "up": "1 if the last round succeeded, and the plan trusts its signing key, else 0.",
        "shipped_timestamp_seconds": "The store has all writes up to this time. Alert on time() minus this value.",
        "restorable_timestamp_seconds": "?latest has all writes up to this time; 0 if it would fail.",
        "lag_seconds": "Age of the newest data in the store when this file was written.",
        "lag_revisions": "Revisions that the member had at the last look, and the store does not have.",
        "revision": "Revision that the stored log has reached.",
        "base_timestamp_seconds": "Time when the base snapshot was taken.",
        "plan_invalid": "1 if the changed plan is unusable, so the previous plan ships and nothing is pruned, else 0.",
        "prune_blocked": "1 if a hold, a wrong clock, the store or an invalid plan keeps it from pruning, else 0.",
    },
)
Tell = Callable[[str], None]


def follow(backup: Backup, tell: Tell, *, once: bool, new_base: bool) -> Chain:
    """Follow until interrupted, always by today's plan; return only with ``once``. Raises RunbookError."""
    require_followable(backup)
    plan = WatchedPlanFile(backup)
    while True:
        backup = plan.backup
        with contextlib.ExitStack() as stack, translating_to_unavailable():
            members = [stack.enter_context(contextlib.closing(FollowedMember(target))) for target in targets(backup)]
            follower = Follower(backup, open_store(backup.store, None, tell), members, tell, plan.refresh)
            service = Service(plan, follower, tell)
            try:
                with contextlib.suppress(Refused) if new_base else contextlib.nullcontext():  # a later release's log
                    follower.sync_with_store()
                if new_base:
                    follower.start_anew()
                enter_lab(backup.hosts)
                return service.loop(once=once)
            except PlanChanged:
                tell(f"{backup.file} has changed: continuing with the new plan")
                new_base = new_base and not follower.chain
                _forget_metrics(backup, plan.backup)
            except BaseException:
                service.write_metrics(up=False)
                raise


class Service:
    """The rounds under one version of the plan."""

    def __init__(self, plan: WatchedPlanFile, follower: Follower, tell: Tell) -> None:
        self._plan = plan
        self._backup = plan.backup
        self._follower = follower
        self._tell = tell
        self._told_fault = ""
        self._told_failures: set[str] = set()
        """What was said since the last round that succeeded."""
        self._stopped_at = 0.0
        self._pruning: Future[None] | None = None
        self._pruned_for = ""
        self._next_prune = 0.0
        self._is_blocked: bool | None = None
        """None until the first prune has ended."""

    def loop(self, *, once: bool) -> Chain:
        """Ship the log in rounds, and retry after a failure. Raises PlanChanged and RunbookError.

        With ``once``, return the chain as soon as it has a segment. Otherwise the loop ends only with an error.
        """
        distrust = self._follower.distrust
        if distrust and not once:
            self._tell(f"warning: {distrust.message}; {distrust.meaning}")
        every = self._backup.follow.every
        rounds = itertools.count(1)
        rounds_per_check = max(1, min(ROUNDS_PER_STORE_CHECK, int(STORE_CHECK_EVERY / every)))
        deadline = 0.0
        failures = 0
        was_refused = False
        while True:
            began = time.monotonic()
            self._refresh()
            try:
                if next(rounds) % rounds_per_check == 0 or was_refused:  # somebody may have saved with --new-cluster
                    with translating_to_unavailable():
                        self._follower.sync_with_store()
                self._round()
                self._tell_recovery()
                deadline = time.monotonic() + every + GIVE_UP_AFTER
                failures = 0
                was_refused = False
            except RunbookError as error:
                was_refused = error.reference == "follow-other-history"
                lock = None if once else _find_restore_lock(self._follower, error)
                if lock:
                    # A restore takes as long as it takes, and backups are needed most right after it.
                    self._tell_failure(lock.reference, f"waiting for a restore to end: {lock.message}")
                    deadline = time.monotonic() + every + GIVE_UP_AFTER
                    failures = 1
                elif time.monotonic() > deadline and (once or not self._plan.fault):  # no restart would succeed
                    raise
                else:
                    failures += 1
                    self._tell_failure(error.message, f"warning: {error.message}; nothing is shipped, trying again")
            if not failures:
                self._prune_if_due()
            if once and self._pruning:
                self._pruning.result()
            self.write_metrics(up=not (failures or distrust))
            if once and (chain := self._follower.chain) and chain.count:
                if distrust:
                    raise distrust
                return chain
            self._sleep(max(failures, began + every - time.monotonic()))

    def _tell_failure(self, cause: str, text: str) -> None:
        """Say each cause once, however many rounds it spoils."""
        if not self._told_failures:
            self._stopped_at = time.monotonic()
        if cause not in self._told_failures:
            self._told_failures.add(cause)
            self._tell(text)

    def _tell_recovery(self) -> None:
        if self._told_failures:
            self._told_failures.clear()
            self._tell(f"shipping again, after {duration(time.monotonic() - self._stopped_at)}")

    def _refresh(self) -> None:
        self._plan.refresh()
        if self._plan.fault and self._plan.fault != self._told_fault:
            meaning = (
                "the changed plan is unusable, so log shipping continues with the previous plan, and nothing is pruned"
            )
            self._tell(f"warning: {meaning}: {self._plan.fault}")
        self._told_fault = self._plan.fault

    def _sleep(self, seconds: float) -> None:
        """Sleep, and look for a changed plan meanwhile, so that it need not wait for a long ``follow.every``."""
        while seconds > LogShipping.every:
            time.sleep(LogShipping.every)
            seconds -= LogShipping.every
            self._refresh()
        time.sleep(seconds)

    def _round(self) -> None:
        try:
            self._follower.run_round()
        except RunbookError:
            if not self._follower.lacks_room or self._plan.fault:
                raise
            outcome = self._pruner().make_room(self._follower.hosts_time())
            self._is_blocked = outcome.is_blocked
            if not outcome.made_room:
                raise
            self._follower.run_round()

    def _prune_if_due(self) -> None:
        """Start pruning in a thread if there is a new base, the store is full, or the interval has passed.

        Removing thousands of segments takes a while, and shipping must not wait for that.
        """
        chain = self._follower.chain
        is_pruning = self._pruning and not self._pruning.done()
        if not chain or not chain.count or self._plan.fault or is_pruning:
            return
        if chain.base.name != self._pruned_for or self._follower.lacks_room or time.monotonic() > self._next_prune:
            self._pruned_for = chain.base.name
            self._next_prune = time.monotonic() + PRUNE_EVERY
            self._pruning = run_in_thread(partial(self._prune, self._follower.hosts_time()))

    def _prune(self, hosts_time: datetime | None) -> None:
        outcome = pruning.PruneOutcome(is_blocked=True)  # nobody else sees an error of this thread
        try:
            outcome = self._pruner().prune_unattended(hosts_time=hosts_time)
        except PlanChanged:
            self._pruned_for = ""
        finally:
            self._is_blocked = outcome.is_blocked
        for warning in outcome.warnings:
            self._tell(f"warning: {warning}")

    def _pruner(self) -> pruning.Pruner:
        def may_go_on() -> None:
            if not self._plan.has(self._backup):
                raise PlanChanged

        return pruning.Pruner(self._backup, open_store(self._backup.store, None, self._tell), self._tell, may_go_on)

    def write_metrics(self, *, up: bool) -> None:
        """Write the metrics, if the plan asks for them."""
        backup = self._backup
        if not backup.metrics:
            return
        path = METRICS.file(backup.metrics, backup.name)
        values = METRICS.read(path) | {"up": float(up), "plan_invalid": float(bool(self._plan.fault))}
        if self._plan.fault or self._is_blocked is not None:
            values["prune_blocked"] = float(bool(self._plan.fault or self._is_blocked))
        if chain := self._follower.chain:
            values["shipped_timestamp_seconds"] = max(self._follower.shipped_until, chain.head.at)
            values["restorable_timestamp_seconds"] = self._follower.restorable_until
            values["lag_revisions"] = max(0, self._follower.revision - chain.head.revision)
            values |= {"revision": chain.head.revision, "base_timestamp_seconds": chain.base.taken_at.timestamp()}
        if shipped := values.get("shipped_timestamp_seconds"):
            values["lag_seconds"] = round(time.time() - shipped, 3)
        try:
            METRICS.write(path, backup.name, values)
        except OSError as error:
            self._tell(f"warning: cannot write metrics to {backup.metrics} (spec.metrics): {error.strerror}")


def _find_restore_lock(follower: Follower, error: RunbookError) -> HostLocked | None:
    """Return the lock of a restore, which explains a failed round: it stops etcd, and then replaces the data."""
    if isinstance(error, HostLocked):
        return error
    try:
        follower.require_unlocked()
    except HostLocked as lock:
        return lock
    return None


def _forget_metrics(previous: Backup, present: Backup) -> None:
    """Remove the previous plan's metrics file if the present plan does not write that file.

    A file that nobody writes any more would raise the alert about a dead follower.
    """
    if previous.metrics and (previous.metrics, previous.name) != (present.metrics, present.name):
        with contextlib.suppress(OSError):
            METRICS.file(previous.metrics, previous.name).unlink()
