"""Lives of a cluster with up to three restores and rollbacks, and what ``?latest`` and triage make of their backups.

Each fork is made by a real etcd, once for all scenes. A scene is a life up to some hour, a part of its backups, and a
part of its records. The judge knows only the writer's states: which state has led to which.
"""

import contextlib
import shlex
from dataclasses import dataclass, replace
from pathlib import Path
from unittest import mock

from runbook.base.errors import Refused
from runbook.operate.snapshots import snapshot_supply
from runbook.plan.fork import Fork, Forks
from runbook.plan.generation import REVISION_MARGIN, round_up_bump
from runbook.snapshots.etcd_files.format import content
from runbook.snapshots.sources.foreign.belonging import WantedCluster
from runbook.snapshots.stores import fork_records
from runbook.triage import search
from tests.support import seeds
from tests.unit.scattered import dry_run
from tests.unit.scattered.generator import NAMED, Placed, Scene
from tests.unit.scattered.pool import HOUR, LIFE, Pool, State, begin_pool, start_writer, usual_objects
from tests.unit.scattered.without_lab import Triage

FIRST_HOURS, LATER_HOURS = 9, 3
LIVES = (
    ("restore 3", "rollback", "rollback"),
    ("restore 3", "rollback", "restore 7"),
    ("restore 3", "restore 1", "rollback"),
    ("restore 3", "restore 9", "restore 10"),
    ("restore 7", "restore 8", "restore 10"),
    ("unbumped 7", "rollback"),
)
"""A restore goes back to the state of that hour. A rollback goes back to the data that the last fork has replaced."""


@dataclass(frozen=True)
class Branch:
    """The states after one fork. The first branch has no ``fork`` and no ``source``."""

    states: list[State]
    fork: Fork | None = None
    source: State | None = None


@dataclass
class Lives:
    pool: Pool
    branches: dict[tuple[str, ...], Branch]
    """By the forks that have led to each."""


def make(home: Path, lives=LIVES) -> Lives:
    """Live each life once, in an empty directory."""
    pool = begin_pool(home, {"m1": ""})
    with start_writer(pool, LIFE) as writer:
        writer.set_up(usual_objects(), pool.ca)
        writer.live(range(FIRST_HOURS))
    branches = {(): Branch(pool.states[LIFE])}
    for life in lives:
        for count in range(1, len(life) + 1):
            if life[:count] not in branches:
                earlier = [branches[life[:number]] for number in range(count)]
                branches[life[:count]] = _live_on(pool, f"{LIFE}-{len(branches)}", life[count - 1], earlier)
    return Lives(pool, branches)


def _live_on(pool: Pool, name: str, step: str, earlier: list[Branch]) -> Branch:
    states = [state for branch in earlier for state in branch.states]
    replaced = states[-1]
    kind, _, hour = step.partition(" ")
    source = earlier[-2].states[-1] if kind == "rollback" else states[int(hour)]
    bump = 0 if kind == "unbumped" else round_up_bump(replaced.revision + REVISION_MARGIN - source.revision)
    flags = (f"--bump-revision={bump}", "--mark-compacted") if bump else ()
    with start_writer(pool, name, source, *flags) as writer:
        writer.live(range(len(states), len(states) + LATER_HOURS))
    previous = earlier[-1].fork
    fork = Fork(
        run=previous.run if kind == "rollback" else name,
        generation=previous.generation + 1 if kind == "rollback" else 0,
        at=replaced.at + HOUR // 2,
        by="ana@laptop",
        source_revision=source.revision,
        first_revision=source.revision + bump,
        source_written=source.at,
        in_place=True,
    )
    return Branch(pool.states[name], fork, source)


@dataclass
class Life:
    """A scene. ``states`` are all that the cluster had, and ``present`` is the last data that was in place."""

    steps: tuple[str, ...]
    branches: list[Branch]
    states: list[State]
    present: State
    scene: Scene
    recorded: list[Fork]
    outside_the_store: list[Fork]
    """The records that only the hosts or this machine have."""

    @property
    def has_all_records(self) -> bool:
        return len(self.recorded) == len(self.steps)

    def find_giver(self, state: State) -> Fork | None:
        """Return the fork since which this state has not been part of the cluster's data."""
        giver = None
        for branch in reversed(self.branches[1:]):
            if branch.source.continues(state) or state in branch.states:
                break
            giver = branch.fork
        return giver

    def find_best(self) -> State | None:
        """Return the last state of the present history that a file has, or that a log has passed through."""
        reached = [one.state for one in self.scene.placed.values() if one.kind != "metadata"]
        return max(filter(self.present.continues, reached), key=lambda state: state.at, default=None)

    def __str__(self) -> str:
        records = [fork.first_revision for fork in self.recorded]
        return f"{', '.join(self.steps)}; present: {self.present}; records: {records}\n{self.scene}"


def scatter_life(lives: Lives, seed: int) -> Life:
    """Return a life that ends right after its last fork, or some hours later."""
    chance = seeds.random_for("lives", seed)
    steps = chance.choice(sorted(filter(None, lives.branches)))
    branches = [lives.branches[steps[:count]] for count in range(len(steps) + 1)]
    last = replace(branches[-1], states=branches[-1].states[: chance.choice((0, 0, 0, 1, 3))])
    branches[-1] = last
    states = [state for branch in branches for state in branch.states]
    scene = Scene(given=NAMED)
    tool = chance.choice(("runbook", "runbook", "cron", "both"))
    while not scene.placed:
        if tool != "cron":
            _place_shipped_files(lives.pool, states, scene, chance)
        for state in states if tool != "runbook" else ():
            if chance.random() < 0.4:
                path = f"{NAMED}/snap-{state.at + 3}.db"
                scene.placed[path] = Placed(path, "file", state, state.at + 5)

    has_all_records = seed % 2 == 0
    forks = [branch.fork for branch in branches[1:]]
    # As a run writes them: the record of a rollback has the run's earlier forks too.
    records = [[one for one in forks[:count] if one.run == forks[count - 1].run] for count in range(1, len(forks) + 1)]
    records = [record for record in records if has_all_records or chance.random() < 0.4]
    has_own_snapshots = any(one.kind == "base" for one in scene.placed.values())
    elsewhere = []
    for record in records:
        if has_own_snapshots and chance.random() < 0.7:
            scene.other_files[f"{NAMED}/{fork_records.name_in_store(record[-1])}"] = fork_records.format_record(record)
        else:
            elsewhere += record
    recorded = [fork for fork in forks if any(fork in record for record in records)]
    present = last.states[-1] if last.states else last.source
    return Life(steps, branches, states, present, scene, recorded, elsewhere)


def _place_shipped_files(pool: Pool, states: list[State], scene: Scene, chance) -> None:
    files = {file: state for file, state in pool.shipped.items() if state in states}
    for base in (file for file in files if file.name.endswith(".age") and chance.random() < 0.7):
        has_log = chance.random() < 0.7
        for file in (file for file in files if file.name.startswith(base.name)):
            kind = {".age": "base", ".log": "log", ".json": "metadata"}[file.suffix]
            if kind != "log" or has_log:
                path = f"{NAMED}/{file.name}"
                scene.placed[path] = Placed(path, kind, files[file], files[file].at + 5, origin=file)


@dataclass(frozen=True)
class Outcome:
    """What ``?latest`` restores, or else what the command in its refusal restores; and what triage recommends."""

    latest: State | None
    offered: State | None
    warnings: str
    recommended: State | None
    verdict: str

    def find_faults(self, life: Life) -> list[str]:
        """Return what is wrong. Writes that a fork without a record has given up may come back."""
        faults = []
        best = life.find_best()
        for chooser, chosen in (("?latest", self.latest), ("triage", self.recommended)):
            if chosen and not life.present.continues(chosen) and life.find_giver(chosen) in life.recorded:
                faults.append(f"{chooser} brings back writes that a record gives up")
            elif life.has_all_records and chosen is not best:
                faults.append(f"{chooser} misses the best copy although all records exist")
        if not (self.latest or self.offered):
            faults.append("?latest blocks without a command that works")
        newest = max((one.state for one in life.scene.placed.values()), key=lambda state: state.at)
        if self.latest and self.latest.at < newest.at and f"revision {newest.revision}" not in self.warnings:
            faults.append("?latest does not name the newest copy that it passes over")
        return faults


def find_outcome(triage: Triage, life: Life) -> Outcome:
    """Ask triage, and build the snapshot as a run of ``?latest`` does."""
    known = Forks().add(life.outside_the_store)
    with mock.patch.object(search, "find_local_forks", return_value=known):
        judgement, text = triage.judged(life.scene, searches=False)
    recommended = judgement.chosen.state if judgement.chosen else None
    latest = offered = None
    warnings = ""
    with triage.staged(life.scene, searches=False):
        try:
            latest, warnings = _restore(triage.home, f"{(triage.home / NAMED).as_uri()}?latest", known, life)
        except Refused as refusal:
            *_, option, source = shlex.split(refusal.next[0].command)
            with contextlib.suppress(Refused):
                offered, _ = _restore(triage.home, source, known, life) if option == "--snapshot" else (None, "")
    return Outcome(latest, offered, warnings, recommended, text[text.index("Verdict:") :])


def _restore(home: Path, source: str, known: Forks, life: Life) -> tuple[State, str]:
    plan = replace(dry_run.make_plan(home, {"from": source}), forks=known)
    # The plan's hosts are made up, so their addresses must not speak against any backup.
    any_members = mock.patch.object(snapshot_supply, "wanted_cluster", return_value=WantedCluster())
    with any_members, snapshot_supply.local_snapshot(plan, None) as fetched:
        restored = content.read(fetched.snapshot.path)
    (state,) = (one for one in life.states if (one.revision, one.at) == (restored.revision, int(restored.renewed)))
    return state, "\n".join(warning.saw for warning in fetched.snapshot.warnings)
