"""The timeline of a run as a drawing: hosts across, time down and to scale, next to a list of what happened.

Pure geometry, in pixels from the top. The list has rows of the same height, so each row is connected with its time.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from itertools import pairwise
from typing import Any, NamedTuple

from runbook.base.clock import between
from runbook.model.run_status import RunStatus
from runbook.model.states import StepState

ROW = 26
"""Height of a row of the list; the style sheet has the same figure."""
PAUSE = 18
"""Height of a pause, which is not to scale."""
LANE = 100
"""Width of a host; the drawing is stretched to the width of its place."""
ENDS = {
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
class Row:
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


class Link(NamedTuple):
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
    rows: Sequence[tuple[Row, str]]
    height: float
    bars: Sequence[Box]
    links: Sequence[Link]
    outages: Sequence[Link]
    pauses: Sequence[Box]

    @property
    def width(self) -> int:
        """Width of all hosts."""
        return LANE * max(1, len(self.hosts))

    @property
    def names(self) -> str:
        """Return how much room the hosts' names need: short; wide, too much for a phone; or long, always too much."""
        room = max(map(len, self.hosts), default=0) * len(self.hosts)
        if room > 28:
            return "long"
        return "wide" if room > 5 else "short"


def chart(report: Mapping[str, Any]) -> Chart | None:
    """Return the drawing; None for a journal without a line."""
    if not report["began"]:
        return None
    hosts = list(report["hosts"])
    rows = sorted(_list_rows(report), key=lambda row: (row.at, ORDER.index(row.kind)))
    scale = Scale(report, len(rows) * ROW)
    classes = [f"{row.kind}{' bad' if row.is_failure else ''}" for row in rows]
    links = [
        Link(scale(row.at), scale(row.until or row.at), number * ROW, (number + 1) * ROW, kind)
        for number, (row, kind) in enumerate(zip(rows, classes, strict=True))
    ]
    outages = []
    for outage in report["outages"]:
        inside = [number for number, row in enumerate(rows) if row.data is outage]
        last = inside[-1] if outage["to"] else len(rows) - 1
        top = scale(moment(outage["from"]))
        bottom = scale(moment(outage["to"] or report["ended"]))
        outages.append(Link(top, bottom, inside[0] * ROW, (last + 1) * ROW, "outage"))
        for number in range(inside[0], last + 1):
            classes[number] += " outage"
    pauses = [Box(0, top, LANE * max(1, len(hosts)), PAUSE, "pause") for top in scale.pauses]
    bars = list(_draw_bars(report, hosts, scale))
    return Chart(hosts, list(zip(rows, classes, strict=True)), scale.height, bars, links, outages, pauses)


def moment(stamp: str) -> datetime:
    """Return a time of the report."""
    return datetime.fromisoformat(stamp)


class Scale:
    """From times to pixels. Time in which no command of runbook worked on the run is shortened."""

    def __init__(self, report: Mapping[str, Any], height: float) -> None:
        spans = [(moment(engine["at"]), moment(engine["last"])) for engine in report["engines"]]
        working_seconds = sum(between(*span) for span in spans)
        began = moment(report["began"])
        ended = moment(report["ended"])
        gaps = [(end, start) for (_, end), (start, _) in pairwise(spans) if between(end, start) > working_seconds / 10]
        scaled_seconds = between(began, ended) - sum(between(*gap) for gap in gaps)
        self.height = height
        self._unit = max(0.0, height - PAUSE * len(gaps)) / scaled_seconds if scaled_seconds else 0.0
        self._began = began
        self._gaps = gaps
        self.pauses = [self(start) for start, _ in gaps]

    def __call__(self, time: datetime) -> float:
        """Return the place of a moment."""
        seconds = between(self._began, time)
        pauses = 0.0
        for start, end in self._gaps:
            if time > start:
                inside = between(start, min(time, end))
                seconds -= inside
                pauses += PAUSE * inside / between(start, end)
        return round(min(self.height, seconds * self._unit + pauses), 1)


def _list_rows(report: Mapping[str, Any]) -> Iterator[Row]:
    for engine in report["engines"]:
        yield Row(moment(engine["at"]), "engine", engine)
    for state in report["states"]:
        if state["to"] in ENDS:
            yield Row(moment(state["at"]), "state", state)
    steps = [step for step in report["steps"] if step["result"] in FAILED or step["what"] == "do" or step["commands"]]
    for step in steps:
        yield Row(moment(step["began"]), "step", step, moment(step["ended"] or step["began"]))
    for outage in report["outages"]:
        yield Row(_place_outage_start(outage, steps), "down", outage)
        if outage["to"]:
            yield Row(moment(outage["to"]), "up", outage)


def _place_outage_start(outage: Mapping[str, Any], steps: Iterable[Mapping[str, Any]]) -> datetime:
    """Return the place of the outage's start in the list: before the step that stops the first API server."""
    start = moment(outage["from"])
    during = []
    for step in steps:
        began = moment(step["began"])
        if began <= start <= moment(step["ended"] or outage["from"]):
            during.append(began)
    return max(during, default=start)


def _draw_bars(report: Mapping[str, Any], hosts: Sequence[str], scale: Scale) -> Iterator[Box]:
    """Yield a bar for each command in the column of its host."""
    for command in report["commands"]:
        if command["host"] in hosts and command["began"]:
            top = scale(moment(command["began"]))
            bottom = scale(moment(command["ended"] or command["began"]))
            kind = "ok" if command["code"] == 0 else "bad"
            x = hosts.index(command["host"]) * LANE
            yield Box(x + LANE * 0.2, top, LANE * 0.6, max(1.5, round(bottom - top, 1)), kind)
