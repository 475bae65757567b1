"""Write a journal line by line, to replay it."""

from datetime import UTC, datetime, timedelta
from typing import Any

START = datetime(2026, 4, 9, 14, 0, 0, tzinfo=UTC)


def make_journal(*events: tuple[float, dict[str, Any]]) -> list[dict[str, Any]]:
    lines = []
    for number, (second, event) in enumerate(events, start=1):
        at = (START + timedelta(seconds=second)).isoformat().replace("+00:00", "Z")
        lines.append({"seq": number, "at": at, "epoch": 1, "prev": "", **event})
    return lines


def step(name: str, to: str) -> dict[str, Any]:
    return {"event": "step", "step": name, "from": "?", "to": to, "trigger": "proceed", "saw": {}}


def begin(name: str) -> dict[str, Any]:
    return {"event": "begin", "step": name, "host": "m1", "key": "k", "action": "…"}


def state(source: str, to: str, why: str = "") -> dict[str, Any]:
    return {"event": "state", "from": source, "to": to, "why": why}


OUTAGE = (
    (9.0, state("preparing", "outage")),
    (10.0, begin("StopApiServers")),
    (12.0, step("StopApiServers", "DONE")),
    (13.0, begin("StopApiServers")),
)
