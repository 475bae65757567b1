"""The crash sweep: something goes wrong at every moment of a run, and what comes after must end well.

A moment is each journal line, each question, and each place inside each command of each host where a crash would leave
another state behind. An undisturbed run is played once, and branches off (``fork``) at each moment into the cases that
have their accident there. Cases that leave exactly the same state are played once (``effect``).
``places.py`` chooses the cases of the release gate.
"""

import gc
import itertools
import json
import os
import random
import subprocess
import sys
import time
import traceback
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path

import runbook.operate.consent.checking
from runbook.operate.replay import replay
from tests.support import protection
from tests.support.fake import custom_steps
from tests.support.fake.hosts import FaultInjector
from tests.support.fake.sessions import Simulation, plan
from tests.support.fake.world import MANIFEST, FakeHost

KINDS = ("engine", "laptop", "power", "blackout", "brownout", "silent")
POWER_CUTS = ("power", "blackout", "brownout")
WAYS = ("forward", "backward")
BACK_WAYS = ("forward", "backward", "restored")
"""Ways on after an accident in a rollback that restores: resume, the rollback again, or back to the restored data."""
WAYS_ON = {"forward": WAYS, "undo": ("backward",), "backward": BACK_WAYS, "restored": BACK_WAYS}


@dataclass(frozen=True)
class Case:
    """``kind``: see ``FaultInjector``. ``then``: ``forward`` or ``backward``.

    ``second``: the moment of a second accident.

    ``pace`` is the seed of an uneven schedule of the hosts; -1: all in step. ``meddle``: a manifest that somebody puts
    back on the second host by hand after the accident; then only what must never be is judged. ``broken``: etcd and the
    API servers are in a crash loop, on all hosts. ``what``: the session that has the accident; ``backward`` is the
    rollback of a complete run, ``restored`` the return from such a rollback, ``undo`` a rollback that swaps back.
    """

    at: int
    kind: str
    then: str
    wal: bool = False
    nodes: int = 3
    pace: int = -1
    second: int = -1
    second_kind: str = "engine"
    meddle: str = ""
    broken: bool = False
    what: str = "forward"
    recovers: bool = False
    """A majority of a ``broken`` cluster starts and serves, after the run has found it dead."""
    moves: str = ""
    """The data directory, for ``strategy: new-directory``."""
    apis: int = 0
    """Hosts that have only an API server; the nodes then have only etcd."""
    after: str = "StartEtcd"
    """For ``undo``: the last step of the run."""
    workers: bool = False
    """The custom steps are those with `on: workers` and `on: any`."""
    custom_steps: bool = False
    """The plan has commands at each point, and a pause."""
    edits: bool = False
    """The run edits a volume and a Job."""
    where: str = field(default="", compare=False)
    """The step and the command of ``at``, for the reader of a failure."""

    @property
    def typed(self) -> str:
        """The session that has the accident, as ``Simulation.session`` names it."""
        return "backward" if self.what == "undo" else self.what

    @property
    def forgetful(self) -> bool:
        """Whether a power cut took changes of names back."""
        return not {self.kind, self.second_kind}.isdisjoint({"blackout", "brownout"})

    @property
    def prefix(self) -> tuple[object, ...]:
        """What the case has in common with others until its accident."""
        return (
            self.nodes,
            self.wal,
            self.pace,
            self.broken,
            self.recovers,
            self.what,
            self.moves,
            self.apis,
            self.after,
            self.custom_steps,
            self.workers,
            self.edits,
        )

    def simulation(self) -> Simulation:
        """A new life for it, up to the session that has the accident."""
        restore = plan(self.nodes, wal=self.wal, moves=self.moves, apis=self.apis)
        if self.workers:
            restore = replace(restore, steps=custom_steps.WORKER_STEPS, workers=custom_steps.WORKERS)
        elif self.custom_steps:
            restore = replace(restore, steps=custom_steps.STEPS)
        edits = protection.choose(protection.BEFORE, protection.SINCE).packed if self.edits else None
        simulation = Simulation(restore, broken=self.broken, edits=edits)
        if self.recovers:
            simulation.world.recovering = {node.name for node in restore.members[: self.nodes // 2 + 1]}
        if self.what == "undo":
            simulation.until(self.after)
            return simulation
        for session in {"forward": (), "backward": ("forward",), "restored": ("forward", "backward")}[self.what]:
            ended = simulation.session(session)
            if ended not in ("complete", "rolled-back"):
                raise AssertionError(f"{session}: {ended}")
        return simulation


def no_checks() -> None:
    """The checks have tests of their own; the fake answers only what the steps ask."""
    vars(runbook.operate.consent.checking)["inspect"] = lambda *_args, **_kwargs: []


def count_moments(
    *, wal: bool = False, nodes: int = 3, pace: int = -1, broken: bool = False, what: str = "forward"
) -> int:
    """How many moments an undisturbed session has."""
    no_checks()
    simulation = Case(0, "engine", "", wal, nodes, pace, broken=broken, what=what).simulation()
    ended, restored = simulation.session(what, FaultInjector(seed=pace)), what != "backward"
    if ended != ("complete" if restored else "rolled-back") or simulation.faults(restored=restored):
        raise AssertionError(f"an undisturbed session ends with {ended}: {simulation.faults(restored=restored)}")
    return simulation.moments


def judge(simulation: Simulation, case: Case, ended: str) -> list[str]:
    """What comes after the accident; what is wrong at the end, or [] where all is as it must be."""
    if simulation.ledger:
        simulation.ledger.after_accident(simulation.lines, machine_lost=case.kind == "laptop")
    if case.meddle:
        return _meddled(simulation, case)
    if case.kind == "laptop" and not simulation.adopt():
        # nothing but locks: the journal goes to the hosts before anything else is done there
        held = [host.lineage() for host in simulation.world.members if host.lineage() != f"old {host.name}"]
        return [*simulation.world.violations, *(f"no journal, and {lineage}" for lineage in held)]
    if case.what in ("backward", "restored"):
        return _returning(simulation, case)
    if simulation.state == "rolled-back":
        return [f"{ended}: {fault}" for fault in _ended(simulation, case, restored=False)]
    return (_forward if case.then == "forward" else _backward)(simulation, case, ended)


def _ended(simulation: Simulation, case: Case, *, restored: bool) -> list[str]:
    found = simulation.faults(restored=restored, tidy=not case.forgetful)
    return found or (simulation.after_finish() if case.forgetful or case.kind in POWER_CUTS else [])


def _forward(simulation: Simulation, case: Case, ended: str) -> list[str]:
    if simulation.state == "complete" and ended == "complete":
        return _ended(simulation, case, restored=True)
    if case.second >= 0 and simulation.state != "complete":
        simulation.session("forward", FaultInjector(case.second, case.second_kind))
    rolling = simulation.state in ("rolling-back", "stuck", "rolled-back")
    again = simulation.session("forward") if simulation.state not in ("rolled-back", "complete") else simulation.state
    if again != ("rolled-back" if rolling else "complete"):
        return [f"one resume did not suffice: {again}", *simulation.world.violations]
    return _ended(simulation, case, restored=not rolling)


def _backward(simulation: Simulation, case: Case, ended: str) -> list[str]:
    if case.second >= 0:
        simulation.session("backward", FaultInjector(case.second, case.second_kind))
        if replay(simulation.lines).is_undoing_generation:  # as in `_returning`, the next command only ends that undo
            simulation.session("backward")
    again = simulation.session("backward") if simulation.state != "rolled-back" else "rolled-back"
    if again != "rolled-back":
        return [
            f"rollback ended with {again} ({simulation.error and simulation.error.reference})",
            *simulation.world.violations,
        ]
    return _ended(simulation, case, restored=False)


def _returning(simulation: Simulation, case: Case) -> list[str]:
    """After an accident in a rollback that restores: a preparation that failed was undone, and may be tried again."""
    goals = {"forward": ("complete", "rolled-back"), "backward": ("rolled-back",), "restored": ("complete",)}
    ended = simulation.state
    for again in (case.second, -1, -1):
        if case.then == "restored" and not replay(simulation.lines).generation.number:
            break  # the run is as it was before its rollback
        ended = simulation.session(case.then, FaultInjector(again, case.second_kind))
        if simulation.state in goals[case.then] and not ended.startswith("Refused"):
            break
        if ended != "killed" and not ended.startswith(("Refused", "Halted")):
            return [f"{case.then}: {ended}", *simulation.world.violations]
        # A host's own record of a started API server asks for consent: then the same is typed again, with that.
        learned = (
            case.kind == "laptop" and simulation.error and any("--discard-writes" in c for c in simulation.error.next)
        )
        if ended.startswith("Halted") and again < 0 and not learned:
            return [f"{case.then}: {ended}", *simulation.world.violations]
    else:
        return [f"{case.then} did not suffice: {ended}", *simulation.world.violations]
    return _ended(simulation, case, restored=simulation.state == "complete")


def _meddled(simulation: Simulation, case: Case) -> list[str]:
    host = simulation.world.hosts["m2"]
    while "m2" in simulation.world.jobs:
        job = simulation.world.jobs["m2"]
        job.step()
        if job.over:
            del simulation.world.jobs["m2"]
    path = f"{host.node.paths.manifests}/{case.meddle}"
    if not host.exists(path):
        host.put(path, MANIFEST.format(name=case.meddle))
        host.sync(path)
    ran = set(host.ran)
    host.reconcile()
    host.ran = ran
    simulation.world.violations.clear()  # what that hand did is not the run's doing
    begun = replay(simulation.lines).has_begun(
        "SwapData"
    )  # then each host takes care of itself alone; before it, of all
    simulation.session(case.then)
    return [v for v in simulation.world.violations if "of m2" in v and (v.startswith("m2: ") or not begun)]


def play_one_case(case: Case) -> list[str]:
    """Play one case alone, from its beginning: for looking into a failure."""
    no_checks()
    simulation = case.simulation()
    return judge(simulation, case, simulation.session(case.typed, FaultInjector(case.at, case.kind, seed=case.pace)))


# Which cases there are.


def single_accident_cases(
    stride: int = 1,
    kinds: Sequence[str] = KINDS,
    *,
    wal: bool = False,
    nodes: int = 3,
    pace: int = -1,
    start: int = 0,
    broken: bool = False,
) -> Iterator[Case]:
    """Every ``stride``-th moment, each kind of accident, both ways on."""
    for at in range(start, count_moments(wal=wal, nodes=nodes, pace=pace, broken=broken), stride):
        for kind, then in itertools.product(kinds, WAYS):
            yield Case(at, kind, then, wal, nodes, pace, broken=broken)


def late_rollback_cases(
    what: str, stride: int = 1, kinds: Sequence[str] = KINDS, *, wal: bool = False, nodes: int = 3, start: int = 0
) -> Iterator[Case]:
    """Every ``stride``-th moment of a rollback that restores, or of the return from it, and each way on."""
    for at in range(start, count_moments(wal=wal, nodes=nodes, what=what), stride):
        for kind, then in itertools.product(kinds, BACK_WAYS):
            yield Case(at, kind, then, wal, nodes, what=what)


def all_cases(like: Case) -> Iterator[Case]:
    """Every accident at every moment of this case's session, and each way on."""
    no_checks()
    simulation = like.simulation()
    assert simulation.session(like.what) in ("complete", "rolled-back")
    assert not simulation.faults(restored=like.what != "backward")
    for at, kind, then in itertools.product(range(simulation.moments), KINDS, WAYS_ON[like.what]):
        yield replace(like, at=at, kind=kind, then=then)


PARTS = 16
"""A whole sweep is cut into so many tests, so that each takes only minutes."""


def part_of(cases: Iterable[Case], part: int) -> Iterator[Case]:
    """The cases of one in ``PARTS`` moments. Those of one moment stay together, because equal ones are played once."""
    return (case for case in cases if (case.at + case.second) % PARTS == part)


def double_accident_cases(count: int, seed: int, *, paces: int = 4) -> Iterator[Case]:
    """Two accidents of any kind: the second strikes while the engine resumes, or rolls back."""
    chance = random.Random(seed)  # noqa: S311 - which cases are tried, nothing secret
    totals = {pace: count_moments(wal=True, pace=pace) for pace in range(-1, paces - 1)}
    for _ in range(count):
        pace = chance.choice(list(totals))
        kind, then, second = chance.choice(KINDS), chance.choice(WAYS), chance.choice(KINDS)
        yield Case(chance.randrange(totals[pace]), kind, then, True, 3, pace, chance.randrange(700), second)


# Playing them.


def effect(case: Case, host: FakeHost | None) -> tuple[Case, frozenset[str]]:
    """Return a value that is equal for two cases only if they leave the same state and continue the same way.

    ``host`` acts at the case's moment. At a journal line no host acts, so no host has an accident. The three kinds of
    power cut differ only in the file systems that lose changes, and often no file system has a change to lose.
    """
    if case.kind in ("engine", "laptop") or case.second >= 0:
        return case, frozenset()
    if host is None:
        return replace(case, at=-1, kind="none"), frozenset()
    if case.kind not in POWER_CUTS:
        return case, frozenset()
    injector = FaultInjector(case.at, case.kind)
    return replace(case, kind="power"), frozenset(c.mount for c in host.log if injector.forgets(c.mount))


class _Branching(FaultInjector):
    """Forks a child for each case whose moment has come; the child has the accident, the parent goes on without."""

    def __init__(self, cases: Sequence[Case], pipe: int) -> None:
        super().__init__(seed=cases[0].pace)
        self.pipe = pipe
        self.played: set[tuple[Case, frozenset[str]]] = set()
        self.todo: dict[int, list[Case]] = defaultdict(list)
        for case in sorted(cases, key=lambda case: case.forgetful):  # of equal cases, the one with the stricter judge
            self.todo[case.at].append(case)
        self.case: Case | None = None
        self.last = max(self.todo)

    def pass_moment(self, host: FakeHost | None = None) -> bool:
        for case in () if self.case else self.todo.get(self.count, ()):
            if effect(case, host) in self.played:
                os.write(self.pipe, json.dumps([str(case), None]).encode() + b"\n")
                continue
            self.played.add(effect(case, host))
            child = os.fork()
            if not child:
                self.case, self.at, self.kind = case, case.at, case.kind
                break
            os.waitpid(child, 0)
        if not self.case and self.count >= self.last:
            os._exit(0)
        return super().pass_moment(host)


def _work(ranges: Sequence[Sequence[Case]], pipe: int) -> None:
    """In a worker: play the ranges, each in a process of its own; never returns."""
    for cases in ranges:
        child = os.fork()
        if child:
            os.waitpid(child, 0)
            continue
        injector, found = _Branching(cases, pipe), []
        try:
            simulation = cases[0].simulation()
            ended = simulation.session(cases[0].typed, injector)
            found = judge(simulation, injector.case, ended) if injector.case else ["the moment never came"]
        except BaseException:
            found = [f"the fake failed: {traceback.format_exc()[-1500:]}"]
        finally:
            text = json.dumps([str(injector.case), [fault[:1500] for fault in found[:2]]])
            os.write(pipe, text.encode() + b"\n")
            os._exit(0)
    os._exit(0)


def _ranges(cases: Iterable[Case], parts: int) -> list[list[Case]]:
    """The cases of one prefix in their order, cut into about so many parts."""
    groups: dict[tuple[object, ...], list[Case]] = defaultdict(list)
    for case in cases:
        groups[case.prefix].append(case)
    found = []
    for group in groups.values():
        group.sort(key=lambda case: case.at)
        size = max(8, -(-len(group) // parts))  # each part first plays all that comes before its accidents
        found += [group[i : i + size] for i in range(0, len(group), size)]
    return found


def play(cases: Iterable[Case], before: Callable[[], object] | None = None) -> tuple[int, list[str]]:
    """All cases, on all cores; how many were played, and the first two faults of each that failed.

    ``before`` is a function of ``tests.support.fake.mutations``: it changes the program that is tried. The cases are
    played in a small process of their own (``tests.support.fake.playing``), because each is a fork: one of a test
    session that has grown to half a gigabyte takes longer than the case itself.
    """
    asked = {"before": before.__name__ if before else "", "cases": [asdict(case) for case in cases]}
    argv = [sys.executable, "-m", "tests.support.fake.playing"]
    root = Path(__file__).resolve().parents[3]
    done = subprocess.run(argv, input=json.dumps(asked), stdout=subprocess.PIPE, cwd=root, text=True, check=True)
    number, failed = json.loads(done.stdout)
    return number, failed


def _warm_up() -> None:
    """Parse all scripts and fill all caches once. Otherwise each child does that again."""
    no_checks()
    simulation = Simulation(plan(wal=True))
    simulation.until("StartEtcd")
    simulation.session("backward")
    Case(0, "engine", "", what="restored").simulation().session("finish")


def play_here(todo: Sequence[Case], before: Callable[[], object]) -> tuple[int, list[str]]:
    """The same in this process, whose memory each case gets a copy of."""
    cores = os.cpu_count() or 1
    ranges = _ranges(todo, 4 * cores)
    reading, writing = os.pipe()
    workers = []
    _warm_up()
    gc.freeze()  # or each child copies what its first collection touches
    gc.disable()  # each child ends within a second
    for core in range(cores):
        child = os.fork()
        if child:
            workers.append(child)
            continue
        try:
            no_checks()
            before()
            _work(ranges[core::cores], writing)
        finally:
            os._exit(1)
    os.close(writing)
    with open(reading, encoding="utf-8") as pipe:
        answers = [json.loads(line) for line in pipe]
    for worker in workers:
        os.waitpid(worker, 0)
    if len(answers) != len(todo):
        raise AssertionError(f"{len(answers)} of {len(todo)} cases have an answer")
    return sum(found is not None for _, found in answers), [
        f"{case}: {'; '.join(found)}" for case, found in answers if found
    ]


def assert_all_end_well(cases: Iterable[Case]) -> None:
    number, failed = play(cases)
    print(f"{number} different cases, {len(failed)} failed")
    assert number
    assert not failed, f"{len(failed)} of {number}:\n" + "\n".join(failed[:10])


def play_and_print(cases: Iterable[Case]) -> bool:
    """Play and print; whether all went well."""
    began = time.monotonic()
    number, failed = play(cases)
    print(f"{number} cases in {time.monotonic() - began:.0f} s, {len(failed)} failed")
    for text, times in Counter(failed).most_common(20):
        print(times, text)
    return not failed
