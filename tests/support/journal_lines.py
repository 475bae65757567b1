"""Lines of a restore's journal, written by hand."""

from datetime import UTC, datetime, timedelta
from typing import Any

from runbook.engine.runs.journal import Line
from tests.support.fake.sessions import RUN

HEADER: dict[str, Any] = {"run": RUN, "plan": "fake", "nodes": ["m1", "m2", "m3"], "plan_file": "/srv/my plan.yaml"}


def line(event: str, second: float, **more: Any) -> Line:
    at = datetime(2026, 4, 9, 14, tzinfo=UTC) + timedelta(seconds=second)
    return {"seq": 1, "at": at.isoformat().replace("+00:00", "Z"), "epoch": 1, "event": event, **more}


def step(second: float, name: str, to: str, saw: dict[str, str] | None = None) -> Line:
    saw = dict.fromkeys(("m1", "m2", "m3"), "yes") if saw is None else saw
    return line("step", second, step=name, to=to, trigger="proceed", saw=saw, **{"from": "ACTING"})
