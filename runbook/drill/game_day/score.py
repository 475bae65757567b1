"""The score sheet of a game day. docs/drills.md describes each field."""

from dataclasses import dataclass, field

from runbook.base.text import duration
from runbook.drill.game_day.faults import Scenario
from runbook.drill.record import DrillRecord, Json


@dataclass(frozen=True)
class ShellReport:
    """A report of a shell. ``kind`` is "typed", or a command of `game`."""

    at: float
    host: str
    kind: str
    text: str


@dataclass
class Timeline:
    """Moments are seconds on the game's clock; None means never.

    A fault takes from ``fault_began`` to ``fault_completed``.
    """

    fault_began: float | None = None
    fault_completed: float | None = None
    recovered: float | None = None
    entries: list[ShellReport] = field(default_factory=list)
    losses: Json = field(default_factory=dict)

    def since_fault(self, at: float | None) -> float | None:
        """Return the seconds from the fault to a moment."""
        if at is None or self.fault_completed is None:
            return None
        return round(max(0.0, at - self.fault_completed), 1)

    def times_of(self, kind: str) -> list[float]:
        """Return when the player said this, once there was something to see."""
        if self.fault_began is None:
            return []
        return [entry.at for entry in self.entries if entry.kind == kind and entry.at >= self.fault_began]


def build_sheet(record: DrillRecord, scenario: Scenario, timeline: Timeline) -> Json:
    """Return the score sheet. A fault that has not happened stays untold."""
    fault = scenario.fault
    noticed = timeline.times_of("noticed")
    revealed = {"id": fault.id, "what": fault.what, "remedy": fault.remedy, "nodes": list(scenario.nodes)}
    return {
        "cluster": record.cluster,
        "snapshot": record.snapshot["name"],
        "snapshot_taken": record.snapshot.get("taken"),
        "seed": scenario.seed,
        "fault": None if timeline.fault_completed is None else {**revealed, "at": timeline.fault_completed},
        "recovered": timeline.recovered is not None,
        "notice_seconds": timeline.since_fault(min(noticed, default=None)),
        "decide_seconds": timeline.since_fault(max(timeline.times_of("decided"), default=None)),
        "restore_seconds": timeline.since_fault(timeline.recovered),
        "false_alarms": sum(entry.kind == "noticed" for entry in timeline.entries) - len(noticed),
        **timeline.losses,
        "typed": [
            {"at": entry.at, "host": entry.host, "command": entry.text}
            for entry in timeline.entries
            if entry.kind == "typed"
        ],
    }


def title(score: Json) -> str:
    """Return the result in a few words."""
    if not score["fault"]:
        return "the game ended before the fault"
    return "the cluster recovered" if score["recovered"] else "the cluster did not recover"


def format_sheet(score: Json) -> str:
    """Return the score sheet for people."""
    rows = {"Snapshot": score["snapshot"], "Seed": score["seed"]}
    if fault := score["fault"]:
        lost = "{writes_lost} of {writes} new writes, {objects_lost} of {objects} objects from the snapshot"
        rows |= {
            "Fault": f"at {_format_clock(fault['at'])}, {fault['what']} on {', '.join(fault['nodes'])} [{fault['id']}]",
            "Best repair": fault["remedy"],
            "Time to notice": _format_delay(score["notice_seconds"], "no `game noticed` after the fault"),
            "Time to decide": _format_delay(score["decide_seconds"], "no `game decided` after the fault"),
            "Time to restore": _format_delay(score["restore_seconds"], "not restored"),
            "False alarms": score["false_alarms"],
            "Data lost": "unknown: etcd does not answer" if score["writes_lost"] is None else lost.format_map(score),
        }
    lines = [f"Game day: {title(score)}", *(f"{label + ':':17}{value}" for label, value in rows.items())]
    typed = [
        f"  {_format_clock(command['at'])} {command['host']}# {command['command']}".replace("\n", "\n\t")
        for command in score["typed"]
    ]
    return "\n".join([*lines, "Typed:", *(typed or ["  nothing"])]).expandtabs()


def _format_delay(seconds: float | None, otherwise: str) -> str:
    return otherwise if seconds is None else f"{duration(seconds)} after the fault"


def _format_clock(seconds: float) -> str:
    return f"{int(seconds) // 60:02}:{int(seconds) % 60:02}"
