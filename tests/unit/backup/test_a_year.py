"""A year of saves, bases and prunes, with changes of the plan, outages, holds and clock jumps.

The judge keeps its own diary of what was stored at which true time, and asks only the store's files and the choice of
a restore. A promise ends for good once a plan has let the data go.
"""

import random
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace

import pytest

from runbook.backup import pruning
from runbook.plan.backup_plan import Backup, LogShipping
from runbook.plan.retention import RetentionCounts
from runbook.snapshots.members.followed import restoring
from runbook.snapshots.stores import hold
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.sidecar import SUFFIX, Sidecar
from tests.support.backup_plan import make_backup_plan
from tests.support.memory_store import MemoryStore

STEP = timedelta(hours=3)
PERIODS = {"hourly": "%F %H", "daily": "%F", "weekly": "%G %V", "monthly": "%Y %m"}


@dataclass
class Record:
    """A snapshot with its true time, and for each segment its name, true time and revision."""

    sidecar: Sidecar
    at: datetime
    log: list[tuple[str, datetime, int]] = field(default_factory=list)


class FailingStore(MemoryStore):
    removals_left = -1

    def remove(self, name: str) -> None:
        if self.removals_left == 0:
            raise StoreTrouble("no answer", "", "unreachable")
        self.removals_left -= 1
        super().remove(name)


class Year:
    def __init__(self, plan: Backup, seed: int) -> None:
        self.random = random.Random(seed)  # noqa: S311 - a seeded draw
        self.store = FailingStore()
        self.plan = plan
        self.now = datetime(2025, 1, 1, 0, 10, tzinfo=UTC)
        self.skew = timedelta()
        self.revision = 1
        self.diary: list[Record] = []
        self.base: Record | None = None
        self.is_held = False
        self.down_until = {"timer": self.now, "follower": self.now}
        self.removed = 0
        self.change_plan()

    def clock(self, _zone: object = None) -> datetime:
        return self.now + self.skew

    def change_plan(self) -> None:
        choice = self.random.choice
        keep = RetentionCounts(choice([1, 3, 7, 28]), choice([0, 4]), choice([0, 14]), choice([0, 8]), choice([0, 6]))
        follow = LogShipping(base=choice([3, 6, 24]) * 3600, keep=choice([1, 48, 100]) * 3600, wanted=True)
        self.plan = replace(self.plan, keep=keep, follow=follow)
        self.pace = choice([1, 0.5, 0.12])
        self.pruner = pruning.Pruner(self.plan, self.store, lambda _: None)

    def step(self) -> None:
        self.now += STEP
        self.store.now = self.now
        self.skew = timedelta()
        dice = self.random.random
        if dice() < 0.01:
            self.change_plan()
        if dice() < 0.01:
            end = self.now + timedelta(days=self.random.randint(1, 9))
            self.down_until |= dict.fromkeys(self.random.choice([["timer"], ["follower"], ["timer", "follower"]]), end)
        if self.now > self.down_until["follower"]:
            self.follow()
        if dice() < 0.005:
            self.skew = timedelta(days=self.random.choice([-400, -3, 0.8, 3, 400]))
        if self.now > self.down_until["timer"] and dice() < self.pace:
            self.save(members_differ=dice() < (0.8 if self.is_held else 0.01))
        if dice() < 0.1 or self.skew:
            self.prune()

    def take(self, *, base: bool) -> Record:
        self.diary.append(Record(self.store.put(self.clock(), self.revision, base=base), self.now))
        return self.diary[-1]

    def save(self, *, members_differ: bool) -> None:
        self.revision += 1
        self.is_held = members_differ
        if members_differ:
            hold.place(self.store, "prod", "they differ", self.now)
        else:
            hold.release(self.store, "prod")
        self.take(base=False)
        self.prune()

    def follow(self) -> None:
        self.revision += 10
        if self.base and self.base.log and self.now - self.base.log[-1][1] == STEP:
            self.ship(self.base)
            if (self.now - self.base.at).total_seconds() < self.plan.follow.base:
                return
        self.base = self.take(base=True)
        self.ship(self.base)
        self.prune()

    def ship(self, base: Record) -> None:
        name = self.store.ship(base.sidecar, len(base.log), self.now, self.revision)
        base.log.append((name, self.now, self.revision))

    def prune(self) -> None:
        before = set(self.store.files)
        self.store.removals_left = self.random.choice([0, 1, 2, 3, *[-1] * 40])
        outcome = self.pruner.prune_unattended(hosts_time=self.now)
        self.store.removals_left = -1
        lost = before - set(self.store.files)
        self.removed += len(lost)
        assert not (lost and self.is_held)
        assert not lost & self.promised(), (self.now, self.plan.keep, self.plan.follow)
        self.diary = [record for record in self.diary if record.sidecar.name in self.store.files]
        for record in self.diary:
            if not lost.isdisjoint(name for name, _, _ in record.log):
                record.log = []
        if not outcome.is_blocked:
            self.nothing_piles_up()

    def in_the_window(self) -> list[Record]:
        start = self.now - timedelta(seconds=self.plan.follow.keep)
        return [record for record in self.diary if record.log and record.log[-1][1] >= start]

    def promised(self) -> set[str]:
        """The tiers count by the dates that the snapshots have. The log and the newest data count by the truth."""
        dated = [record.sidecar for record in self.diary if record.sidecar.taken_at <= self.now]
        dated.sort(key=lambda sidecar: sidecar.sort_key)
        last = self.plan.keep.last
        wanted = dated[-last:] + [sidecar for sidecar in dated if not sidecar.base][-last:]
        for tier, form in PERIODS.items():
            newest = {sidecar.taken_at.strftime(form): sidecar for sidecar in dated}
            wanted += list(newest.values())[::-1][: getattr(self.plan.keep, tier)]
        names = set()
        for record in self.in_the_window():
            wanted.append(record.sidecar)
            names.update(name for name, _, _ in record.log)
        for record in self.diary:
            if record.sidecar.revision == self.revision:
                wanted.append(record.sidecar)
            elif record is self.base and record.log and record.log[-1][2] == self.revision:
                wanted.append(record.sidecar)
                names.update(name for name, _, _ in record.log)
        for sidecar in wanted:
            names.update([sidecar.name, sidecar.name + SUFFIX])
        return names

    def nothing_piles_up(self) -> None:
        promised = self.promised()
        extra = [record for record in self.diary if record.sidecar.name not in promised]
        assert sum(record.sidecar.taken_at <= self.now for record in extra) <= 2
        assert sum(bool(record.log) for record in self.diary) <= len(self.in_the_window()) + 1

    def restore_a_moment(self) -> None:
        """A restore finds the whole log for a revision in the window."""
        records = [record for record in self.in_the_window() if len(record.log) > 1]
        listed = self.pruner.read_catalogue()
        if not records or self.skew or pruning.describe_clock_doubt(self.store, listed, "prod", self.now):
            return
        revision = self.random.choice(records).log[-1][2] - 1
        (base,) = restoring.find_bases(self.store, "prod", str(revision), listed=listed)
        assert base.end
        assert base.sidecar.revision <= revision <= base.end.revision


@pytest.mark.parametrize(
    ("seed", "days"),
    [
        (0, 12),
        pytest.param(1, 365, marks=pytest.mark.slow),
        *(pytest.param(seed, 365, marks=pytest.mark.long) for seed in range(2, 8)),
    ],
)
def test_all_that_the_plan_promises_can_be_restored(tmp_path: Path, monkeypatch, seed: int, days: int) -> None:
    year = Year(make_backup_plan(tmp_path, name="prod"), seed)
    monkeypatch.setattr(pruning, "datetime", SimpleNamespace(now=year.clock, fromisoformat=datetime.fromisoformat))
    monkeypatch.setattr(pruning.SidecarCache, "save", lambda _: None)
    for _ in range(days):
        for _ in range(timedelta(days=1) // STEP):
            year.step()
        year.restore_a_moment()
    assert year.removed > days
