"""The timeline of a run as a drawing: hosts across, time down and to scale, next to a list of what happened.

Pure geometry, in pixels from the top. The list has rows of the same height, so each row is connected with its time.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from itertools import pairwise
from typing import Any, NamedTuple

from runbook.base.clock import seconds_between
from runbook.plan.run_status import RunStatus
from runbook.plan.states import StepState

ROW_HEIGHT = 26
"""Height of a row of the list; the style sheet has the same figure."""
PAUSE_HEIGHT = 18
"""Height of a pause, which is not to scale."""
LANE_WIDTH = 100
"""Width of a host; the drawing is stretched to the width of its place."""
NOTABLE_STATES = {
    RunStatus.COMPLETE,
    RunStatus.UNVERIFIED,
    RunStatus.ROLLED_BACK,
    RunStatus.HALTED,
    RunStatus.STUCK,
    RunStatus.ROLLING_BACK,
}
"""States of a run that are worth a row."""
ORDER = ("engine", "state", "down", "step", "up")
"""Kinds of rows, in the order for the same time."""
FAILED = {StepState.FAILED, StepState.BLOCKED, StepState.STUCK, StepState.UNKNOWN, "cut off", "not ended"}


@dataclass(frozen=True)
class TimelineRow:
    """One line of the list. ``kind``: engine, state, down, up, or step; ``data``: the part of the report."""

    at: datetime
    kind: str
    data: Mapping[str, Any]
    until: datetime | None = None

    @property
    def is_failure(self) -> bool:
        """True for a step that went wrong."""
        return self.data.get("result") in FAILED and not self.data.get("paused")


class Box(NamedTuple):
    """A rectangle. ``kind``: the class in the style sheet."""

    x: float
    y: float
    width: float
    height: float
    kind: str


class TimeLink(NamedTuple):
    """Connects a time, from ``top`` to ``bottom``, with rows of the list, from ``first`` to ``last``."""

    top: float
    bottom: float
    first: float
    last: float
    kind: str


@dataclass(frozen=True)
class Chart:
    """The drawing, and the rows next to it with their classes."""

    hosts: Sequence[str]
    rows: Sequence[tuple[TimelineRow, str]]
    height: float
    bars: Sequence[Box]
    links: Sequence[TimeLink]
    outages: Sequence[TimeLink]
    pauses: Sequence[Box]

    @property
    def width(self) -> int:
        """Width of all hosts."""
        return LANE_WIDTH * max(1, len(self.hosts))

    @property
    def names(self) -> str:
        """Return how much room the hosts' names need: short; wide, too much for a phone; or long, always too much."""
        room = max(map(len, self.hosts), default=0) * len(self.hosts)
        if room > 28:
            return "long"
        return "wide" if room > 5 else "short"


def build_chart(report: Mapping[str, Any]) -> Chart | None:
    """Return the drawing; None for a journal without a line."""
    if not report["began"]:
        return None
    hosts = list(report["hosts"])
    rows = sorted(_list_rows(report), key=lambda row: (row.at, ORDER.index(row.kind)))
    scale = Scale(report, len(rows) * ROW_HEIGHT)
    classes = [f"{row.kind}{' bad' if row.is_failure else ''}" for row in rows]
    links = [
        TimeLink(scale(row.at), scale(row.until or row.at), number * ROW_HEIGHT, (number + 1) * ROW_HEIGHT, kind)
        for number, (row, kind) in enumerate(zip(rows, classes, strict=True))
    ]
    outages = []
    for outage in report["outages"]:
        inside = [number for number, row in enumerate(rows) if row.data is outage]
        last = inside[-1] if outage["to"] else len(rows) - 1
        top = scale(parse_time(outage["from"]))
        bottom = scale(parse_time(outage["to"] or report["ended"]))
        outages.append(TimeLink(top, bottom, inside[0] * ROW_HEIGHT, (last + 1) * ROW_HEIGHT, "outage"))
        for number in range(inside[0], last + 1):
            classes[number] += " outage"
    pauses = [Box(0, top, LANE_WIDTH * max(1, len(hosts)), PAUSE_HEIGHT, "pause") for top in scale.pauses]
    bars = list(_draw_bars(report, hosts, scale))
    return Chart(hosts, list(zip(rows, classes, strict=True)), scale.height, bars, links, outages, pauses)


def parse_time(stamp: str) -> datetime:
    """Return a time of the report."""
    return datetime.fromisoformat(stamp)


class Scale:
    """From times to pixels. Time in which no command of runbook worked on the run is shortened."""

    def __init__(self, report: Mapping[str, Any], height: float) -> None:
        spans = [(parse_time(engine["at"]), parse_time(engine["last"])) for engine in report["engines"]]
        working_seconds = sum(seconds_between(*span) for span in spans)
        began = parse_time(report["began"])
        ended = parse_time(report["ended"])
        gaps = [
            (end, start)
            for (_, end), (start, _) in pairwise(spans)
            if seconds_between(end, start) > working_seconds / 10
        ]
        scaled_seconds = seconds_between(began, ended) - sum(seconds_between(*gap) for gap in gaps)
        self.height = height
        self._unit = max(0.0, height - PAUSE_HEIGHT * len(gaps)) / scaled_seconds if scaled_seconds else 0.0
        self._began = began
        self._gaps = gaps
        self.pauses = [self(start) for start, _ in gaps]

    def __call__(self, time: datetime) -> float:
        """Return the place of a moment."""
        seconds = seconds_between(self._began, time)
        pauses = 0.0
        for start, end in self._gaps:
            if time > start:
                inside = seconds_between(start, min(time, end))
                seconds -= inside
                pauses += PAUSE_HEIGHT * inside / seconds_between(start, end)
        return round(min(self.height, seconds * self._unit + pauses), 1)


def _list_rows(report: Mapping[str, Any]) -> Iterator[TimelineRow]:
    for engine in report["engines"]:
        yield TimelineRow(parse_time(engine["at"]), "engine", engine)
    for state in report["states"]:
        if state["to"] in NOTABLE_STATES:
            yield TimelineRow(parse_time(state["at"]), "state", state)
    steps = [step for step in report["steps"] if step["result"] in FAILED or step["what"] == "do" or step["commands"]]
    for step in steps:
        yield TimelineRow(parse_time(step["began"]), "step", step, parse_time(step["ended"] or step["began"]))
    for outage in report["outages"]:
        yield TimelineRow(_place_outage_start(outage, steps), "down", outage)
        if outage["to"]:
            yield TimelineRow(parse_time(outage["to"]), "up", outage)


def _place_outage_start(outage: Mapping[str, Any], steps: Iterable[Mapping[str, Any]]) -> datetime:
    """Return the place of the outage's start in the list: before the step that stops the first API server."""
    start = parse_time(outage["from"])
    during = []
    for step in steps:
        began = parse_time(step["began"])
        if began <= start <= parse_time(step["ended"] or outage["from"]):
            during.append(began)
    return max(during, default=start)


def _draw_bars(report: Mapping[str, Any], hosts: Sequence[str], scale: Scale) -> Iterator[Box]:
    """Yield a bar for each command in the column of its host."""
    for command in report["commands"]:
        if command["host"] in hosts and command["began"]:
            top = scale(parse_time(command["began"]))
            bottom = scale(parse_time(command["ended"] or command["began"]))
            kind = "ok" if command["code"] == 0 else "bad"
            x = hosts.index(command["host"]) * LANE_WIDTH
            yield Box(x + LANE_WIDTH * 0.2, top, LANE_WIDTH * 0.6, max(1.5, round(bottom - top, 1)), kind)
