"""The live view as terminals of several sizes show it: ``python -m tests.support.screens`` records all screens again.

A scene is a part of the journal of a run on the fake hosts. The real view draws it into an emulated terminal, with a
clock that stands still. ``tests/unit/operate/view/test_screens.py`` compares the screens with the files in
``tests/unit/operate/view/screens/``: after a wanted change, record them and read the difference.
"""

import functools
import io
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any
from unittest import mock

import pyte
from rich.console import Console

from runbook.base.clock import SteadyTime
from runbook.base.errors import Refused, RunbookError
from runbook.engine.runs.journal import Line
from runbook.hosts.traffic import UploadProgress
from runbook.operate.replay import replay
from runbook.operate.view.progress import activity
from runbook.operate.view.progress import live as live_view
from runbook.operate.view.progress.listener import RunStart
from runbook.operate.view.progress.live import LiveView
from runbook.plan.reason import PREPARING_FAILED
from tests.support.fake.sessions import PROCEDURE, RUN, Simulation, plan

SCREENS = Path(__file__).parents[1] / "unit/operate/view/screens"
SIZES = ((60, 20), (80, 24), (100, 14), (120, 40))
"""Columns and lines: a narrow window, the default, a split pane, a large window."""
START = datetime.fromisoformat("2026-04-09T14:00:00+00:00")
PACE = 0.05
"""Seconds between two lines of a scene's journal."""
NO_CHECKS = mock.patch("runbook.operate.consent.checking.inspect", mock.Mock(return_value=[]))
"""The fake hosts only answer steps."""
MIB = 1 << 20
PER_SECOND = 0.001
"""How often the view draws by itself: never while a scene lasts."""


class Terminal(io.StringIO):
    """A text file that is an emulated terminal."""

    def __init__(self, width: int, height: int) -> None:
        super().__init__()
        self.screen = pyte.HistoryScreen(width, height, history=100_000)
        self._stream = pyte.Stream(self.screen)

    def write(self, text: str) -> int:
        self._stream.feed(text.replace("\n", "\r\n"))
        return len(text)

    def isatty(self) -> bool:
        return True

    @property
    def lines(self) -> list[str]:
        """The visible lines, without empty ones at the end."""
        return "\n".join(line.rstrip() for line in self.screen.display).rstrip().split("\n")

    @property
    def scrolled(self) -> list[str]:
        """The lines that have left the screen at its top."""
        columns = range(self.screen.columns)
        return ["".join(line[x].data for x in columns).rstrip() for line in self.screen.history.top]


class StoppedTime(SteadyTime):
    """A clock that only moves when it is set."""

    def __init__(self, moment: datetime) -> None:
        super().__init__(moment)
        self.moment = moment

    def now(self) -> datetime:
        return self.moment


@dataclass(frozen=True)
class Scene:
    """The journal's lines, and what else the view knows at that time."""

    lines: Sequence[Line]
    earlier_lines: Sequence[Line] = ()
    """Lines from before the view was started."""
    later: float = 0.0
    """Seconds since the last line."""
    uploads: Mapping[str, UploadProgress] = field(default_factory=dict)
    keys: str = ""
    ended: bool = False
    error: RunbookError | None = None


def draw_scene(scene: Scene, width: int, height: int) -> tuple[list[str], list[str]]:
    """Return the lines on a terminal of this size after the scene, and those that have left it at the top."""
    terminal = Terminal(width, height)
    console = Console(file=terminal, force_terminal=True, width=width, height=height, _environ={})
    live = LiveView(terminal, console)
    live.time = clock = StoppedTime(_at(scene.earlier_lines[-1]) if scene.earlier_lines else START)
    frozen = mock.patch.multiple(activity, active_uploads=lambda: scene.uploads, silence_by_host=dict)
    with frozen, mock.patch.object(live_view, "PER_SECOND", PER_SECOND):
        live.start(RunStart(plan(3), PROCEDURE, RUN, scene.earlier_lines))
        live.reads_keys = True
        for line in scene.lines:
            clock.moment = _at(line)
            live(line)
        clock.moment += timedelta(seconds=scene.later)
        for key in scene.keys:
            live.pressed(key)
        live.redraw()
        seen = terminal.lines, terminal.scrolled
        live.stop(scene.error, replay([*scene.earlier_lines, *scene.lines]))
    return (terminal.lines, terminal.scrolled) if scene.ended else seen


def _at(line: Line) -> datetime:
    return datetime.fromisoformat(line["at"])


def with_times(lines: Sequence[Line]) -> list[Line]:
    """The same lines, each a moment after the one before."""
    return [{**line, "at": (START + timedelta(seconds=i * PACE)).isoformat()} for i, line in enumerate(lines)]


@functools.cache
@NO_CHECKS
def undisturbed_journal() -> tuple[Line, ...]:
    """The journal of an undisturbed run."""
    simulation = Simulation(plan(3))
    if simulation.session("forward") != "complete":
        raise AssertionError(simulation.error)
    return tuple(simulation.lines)


def until(lines: Sequence[Line], step: str, to: str) -> list[Line]:
    """The lines up to this state of the step."""
    return list(lines[: next(i for i, one in enumerate(lines) if (one.get("step"), one.get("to")) == (step, to)) + 1])


def events(after: Sequence[Line], *more: Mapping[str, Any]) -> list[Line]:
    """The lines, and more of the same engine."""
    last = {key: after[-1][key] for key in ("seq", "at", "epoch")}
    return with_times([*after, *({**last, **one} for one in more)])


def begins(step: str, number: int, what: str = "do", hosts: Sequence[str] = ("m1", "m2", "m3")) -> list[Line]:
    """The start of the step's command with this number on all hosts."""
    common = {"event": "begin", "step": step, "key": f"{step}.{what}.1.9.{number}", "action": "sh -c <SCRIPT> runbook"}
    return [{**common, "host": host} for host in hosts]


class Steady(UploadProgress):
    """An upload at a constant rate."""

    @property
    def rate(self) -> float:
        return 46.0 * MIB


def after(step: str, lines: Sequence[Line], **more: Any) -> Scene:
    """The scene for a view that was started when this step was done: the lines before it are the past."""
    cut = len(until(lines, step, "DONE"))
    return Scene(lines[cut:], lines[:cut], **more)


def uploading() -> Scene:
    """The snapshot is on its way to the hosts."""
    lines = events(until(undisturbed_journal(), "StageSnapshot", "ACTING"), *begins("StageSnapshot", 1))
    sent = {"m1": 600, "m2": 412, "m3": 788}
    return after(
        "LockHosts", lines, later=9, uploads={host: Steady(788 * MIB, count * MIB) for host, count in sent.items()}
    )


def restoring() -> Scene:
    """The hosts restore the snapshot; somebody has typed a question mark."""
    lines = events(until(undisturbed_journal(), "RestoreAside", "ACTING"), *begins("RestoreAside", 0))
    return after("SaveManifests", lines, later=17, keys="x???")


def outage() -> Scene:
    """The outage: etcd is being stopped on two hosts."""
    lines = until(undisturbed_journal(), "StopEtcd", "ACTING")
    end = {"event": "end", "step": "StopEtcd", "host": "m1", "key": "StopEtcd.do.1.9.1", "code": 0}
    return after("RestoreAside", events(lines, *begins("StopEtcd", 1), end), later=5)


def unreachable() -> Scene:
    """In the outage, a host has lost its power."""
    lost = {"event": "lost", "step": "StopEtcd", "host": "m3", "said": "the connection was lost"}
    before = outage()
    return after("RestoreAside", events([*before.earlier_lines, *before.lines], lost), later=22)


@NO_CHECKS
def undoing() -> Scene:
    """A run that was halted in the outage is rolled back."""
    simulation = Simulation(plan(3))
    simulation.until("StartEtcd")
    before = len(simulation.lines)
    if simulation.session("backward") != "rolled-back":
        raise AssertionError(simulation.error)
    lines = events(until(simulation.lines, "StartEtcd", "UNDOING"), *begins("StartEtcd", 1, "undo"))
    return Scene(lines[before:], lines[:before], later=3)


@NO_CHECKS
def going_back() -> Scene:
    """A complete run is rolled back: the old data is being prepared, and the API still serves."""
    simulation = Simulation(plan(3))
    simulation.session("forward")
    before = len(simulation.lines)
    if simulation.session("backward") != "rolled-back":
        raise AssertionError(simulation.error)
    back = until(simulation.lines[before:], "SnapshotKeptData", "ACTING")
    lines = events([*simulation.lines[:before], *back], *begins("SnapshotKeptData", 0))
    return Scene(lines[before:], lines[:before], later=3)


@NO_CHECKS
def catching_up() -> Scene:
    """An absent host is back, and has its pending steps done."""
    simulation = Simulation(plan(3))
    simulation.session("forward", silent=["m3"], without=["m3"])
    before = len(simulation.lines)
    if simulation.session("forward") != "complete":
        raise AssertionError(simulation.error)
    lines = with_times([*simulation.lines[:before], *until(simulation.lines[before:], "SwapData", "ACTING")])
    return Scene(lines[before:], lines[:before], later=2)


def refused() -> Scene:
    """A check fails before anything was done."""
    first = PROCEDURE.steps[0].id()
    found = {"event": "finding", "step": first}
    warning = {**found, "host": "", "severity": "warns"}
    lines = events(
        until(undisturbed_journal(), first, "ACTING"),
        {**warning, "check": "Age", "saw": "the snapshot is 6 h 12 min old", "do": ""},
        {**warning, "check": "Lost", "saw": "310 objects were created since", "do": "runbook preview --check"},
        {**found, "check": "DiskSpace", "host": "m2", "severity": "blocks", "saw": "1.2 GiB free", "do": "free 3 GiB"},
        {
            "event": "step",
            "step": first,
            "from": "ACTING",
            "to": "FAILED",
            "trigger": "proceed",
            "saw": {"m1": "yes", "m2": "no: 1.2 GiB free", "m3": "yes"},
        },
        {"event": "state", "from": "preparing", "to": "rolling-back", "why": "checks", "reason": PREPARING_FAILED},
        {"event": "step", "step": first, "from": "FAILED", "to": "UNDOING", "trigger": "rollback", "saw": {}},
        {"event": "step", "step": first, "from": "UNDOING", "to": "UNDONE", "trigger": "proceed", "saw": {}},
        {"event": "state", "from": "rolling-back", "to": "rolled-back", "why": ""},
        {"event": "closed"},
    )
    return Scene(lines, ended=True, error=Refused("checks failed", reference="checks-failed"))


def complete() -> Scene:
    """The run is over."""
    return Scene(with_times(undisturbed_journal()), ended=True)


SCENES: Mapping[str, Callable[[], Scene]] = {
    scene.__name__.replace("_", "-"): scene
    for scene in (uploading, restoring, outage, unreachable, undoing, going_back, catching_up, refused, complete)
}


@functools.cache
def draw_named_scene(name: str, width: int, height: int) -> tuple[list[str], list[str]]:
    """The same for a scene by its name."""
    return draw_scene(SCENES[name](), width, height)


def page(name: str) -> str:
    """The scene's file: a screen for each size, framed."""
    parts = [(SCENES[name].__doc__ or "").strip()]
    for width, height in SIZES:
        lines, _ = draw_named_scene(name, width, height)
        edge = f"+{'-' * width}+"
        parts.append("\n".join([f"{width}x{height}", edge, *(f"|{line:{width}}|" for line in lines), edge]))
    return "\n\n".join(parts) + "\n"


def main() -> None:
    """Write all files, and remove those without a scene."""
    SCREENS.mkdir(exist_ok=True)
    for file in SCREENS.glob("*.txt"):
        file.unlink()
    for name in SCENES:
        (SCREENS / f"{name}.txt").write_text(page(name), encoding="utf-8")


if __name__ == "__main__":
    main()
