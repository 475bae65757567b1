"""The crash sweep by places: each accident once at each place in the code. A seed chooses the host and the layout.

``python -m tests.support.fake.places SEED [STEP...]`` plays it, or only its part within these steps.
"""

import sys
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from types import FrameType
from typing import NamedTuple

from runbook.base.shell import Script
from runbook.hosts.programs import open_database
from runbook.plan.step import Action, Upload
from tests.support import seeds
from tests.support.fake import custom_steps, sweep
from tests.support.fake.hosts import FaultInjector, Job
from tests.support.fake.moving_host import MOUNTED, PLAIN
from tests.support.fake.sessions import Simulation
from tests.support.fake.shell import Simple
from tests.support.fake.sweep import Case
from tests.support.fake.world import FakeHost

USUAL = Case(0, "", "")
OWN_WAL = replace(USUAL, wal=True)
UNDO = replace(OWN_WAL, what="undo")
EARLY_UNDO = replace(UNDO, after="RestoreAside")
"""Nothing was stopped, so the rollback also removes the run's directories."""
DEAD = replace(USUAL, broken=True)
_OTHERS = (replace(USUAL, moves=PLAIN), replace(OWN_WAL, moves=MOUNTED), replace(USUAL, apis=2))
_SINGLE = tuple(replace(one, nodes=1) for one in _OTHERS)
LAYOUTS = {
    "restore": (USUAL, OWN_WAL, replace(OWN_WAL, pace=0), replace(OWN_WAL, nodes=1), *_OTHERS, *_SINGLE),
    "undo": (UNDO, EARLY_UNDO, *(replace(one, what="undo") for one in (USUAL, *_SINGLE))),
    "rollback": tuple(replace(one, what="backward") for one in (USUAL, OWN_WAL, *_SINGLE)),
    "return": tuple(replace(one, what="restored") for one in (USUAL, OWN_WAL, *_SINGLE)),
    "own-steps": (replace(USUAL, custom_steps=True),),
    "own-steps-undo": tuple(replace(UNDO, custom_steps=True, after=step) for step in ("OwnStep-2", "StartEtcd")),
    "worker-steps": (replace(USUAL, custom_steps=True, workers=True),),
    "worker-steps-undo": (replace(UNDO, custom_steps=True, workers=True, after="OwnStep-2"),),
    "own-steps-rollback": (replace(USUAL, custom_steps=True, what="backward"),),
    "edits": (replace(USUAL, edits=True), replace(USUAL, edits=True, nodes=1), replace(USUAL, edits=True, apis=2)),
    "edits-rollback": tuple(replace(USUAL, edits=True, what="backward", nodes=nodes) for nodes in (3, 1)),
    "edits-return": (replace(USUAL, edits=True, what="restored"),),
    "crash-loop": (DEAD,),
    "crash-loop-apart": (replace(DEAD, apis=2),),
    "crash-loop-undo": tuple(replace(DEAD, what="undo", after=step) for step in ("StopApiServers", "SwapData")),
    "late-start": (replace(DEAD, recovers=True), replace(DEAD, recovers=True, nodes=1)),
    "etcd-put-back": (replace(USUAL, meddle="etcd.yaml"),),
    "api-put-back": (replace(USUAL, meddle="kube-apiserver.yaml"),),
}
"""By story, the layouts among which the seed chooses."""
STOPS = ("StopApiServers", "StopEtcd")
OUTAGE = (*STOPS, "SwapData", "StartEtcd", "StartApiServers")

EDITING = ("StageEdits", "WriteEdits")


class Place(NamedTuple):
    step: str
    state: str
    doing: str
    """A method of the transport, or the event that goes to the journal."""
    action: str = ""
    """The number of the running action within its step."""
    script: str = ""
    """The name of that action's script, or ``upload``."""
    inside: str = ""
    """The script's command, and how far it has got. Only for a power cut: no other accident stops a script."""
    again: str = ""
    """Set if the script has been here before. A loop's second pass, as for the log's directory, leaves other files."""


class Accident(NamedTuple):
    place: Place
    kind: str
    then: str


def _within(place: Place, job: Job) -> Place:
    steps, command, line = job.steps, "", 0
    while frame := getattr(steps, "gi_frame", None):
        if isinstance(node := frame.f_locals.get("self"), Simple):
            caller = f"{command}/" if command.startswith("commit_file@") else ""
            command = f"{caller}{node.words[0].constant}@{node.position}"
        line, steps = frame.f_lineno, steps.gi_yieldfrom
    return place._replace(inside=f"{command}:{line}")


def _script(action: Action) -> str:
    if isinstance(action, Upload):
        return "upload"
    guards = (open_database.SAVE, open_database.IF_IT_CAN_SEND)
    scripts = (word for word in action.argv if isinstance(word, Script) and word not in guards)
    return next((script.name for script in scripts), action.unmasked_argv()[0])


class _Census(FaultInjector):
    """Notes each moment of a session under its accidents, and lets nothing go wrong."""

    def __init__(self, layout: Case, simulation: Simulation, steps: Sequence[str]) -> None:
        super().__init__(seed=layout.pace)
        self.layout, self.simulation, self.steps = layout, simulation, steps
        self.moments: list[tuple[Accident, int]] = []
        self.passed: set[tuple[str, str, Place]] = set()

    def pass_moment(self, host: FakeHost | None = None) -> bool:
        self.moments += ((accident, self.count) for accident in self._accidents(sys._getframe(1), host))
        return super().pass_moment(host)

    def _accidents(self, caller: FrameType, host: FakeHost | None) -> Iterator[Accident]:
        last = next((line for line in reversed(self.simulation.lines) if line["event"] == "step"), {})
        step = last.get("step", "")
        if self.steps and step not in self.steps:
            return
        if self.layout.custom_steps and step not in custom_steps.IDS:  # the other stories have those places
            return
        if self.layout.edits and step not in EDITING:
            return
        place = Place(step, last.get("to", ""), caller.f_locals.get("event") or caller.f_code.co_name)
        in_script = place
        if job := caller.f_locals.get("job"):
            place = place._replace(action=job.key.rpartition(".")[2], script=_script(job.action))
            in_script = self._with_pass(_within(place, job), job, host)
        for kind in self._kinds(step, host):
            exact = in_script if kind in sweep.POWER_CUTS else place
            yield from (Accident(exact, kind, then) for then in sweep.WAYS_ON[self.layout.what])

    def _with_pass(self, place: Place, job: Job, host: FakeHost | None) -> Place:
        visit = (host.name if host else "", job.key, place)
        if visit in self.passed:
            return place._replace(again="again")
        self.passed.add(visit)
        return place

    def _kinds(self, step: str, host: FakeHost | None) -> Iterable[str]:
        has_own_stop = self.layout.broken and not self.layout.apis and step in STOPS
        if (self.layout.meddle or self.layout.broken) and not has_own_stop:  # only their outage differs from a restore
            return ("engine",) if step in OUTAGE else ()
        if host is None:
            return "engine", "laptop"
        by_effect: dict[object, str] = {}
        for kind in sweep.KINDS:
            by_effect.setdefault(sweep.effect(Case(self.count, kind, ""), host), kind)
        return by_effect.values()


Census = dict[Accident, list[tuple[Case, int]]]
"""Each layout and moment at which an accident can be played."""


def list_accidents(layouts: Iterable[Case], steps: Sequence[str] = ()) -> Census:
    """Return the accidents within these steps, or within all."""
    sweep.no_checks()
    found: Census = defaultdict(list)
    for layout in layouts:
        simulation = layout.simulation()
        simulation.session(layout.typed, injector := _Census(layout, simulation, steps))
        for accident, at in injector.moments:
            found[accident].append((layout, at))
    return found


def draw_cases(found: Census, seed: int) -> dict[Accident, Case]:
    """Return one case for each accident. It does not depend on the others, so a part can be played again alone."""
    cases = {}
    for accident, moments in found.items():
        layout, at = seeds.random_for(accident, seed).choice(moments)
        where = " ".join(filter(None, accident.place))
        cases[accident] = replace(layout, at=at, kind=accident.kind, then=accident.then, where=where)
    return cases


if __name__ == "__main__":
    stories = (draw_cases(list_accidents(layouts, sys.argv[2:]), int(sys.argv[1])) for layouts in LAYOUTS.values())
    sys.exit(not sweep.play_and_print(case for story in stories for case in story.values()))
