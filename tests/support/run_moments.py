"""The journal and the hosts' records at each moment of a run."""

from __future__ import annotations

from functools import cache

from tests.fake.hosts import Fuse
from tests.fake.sessions import Life, plan
from tests.fake.world import FakeHost


class Marks(Fuse):
    """Notes the moment at which each step's first command was announced, on this host or on any."""

    def __init__(self, life: Life, host: str = "") -> None:
        super().__init__()
        self.life, self.on_host = life, host
        self.at_step: dict[str, int] = {}

    def burn(self, host: FakeHost | None = None) -> bool:
        line = self.life.lines[-1]
        if line["event"] == "begin" and self.on_host in ("", line["host"]):
            self.at_step.setdefault(line["step"], self.count)
        return super().burn(host)


@cache
def moments(host: str = "") -> dict[str, int]:
    """By step, of an undisturbed run."""
    life = Life(plan())
    marks = Marks(life, host)
    life.session("forward", marks)
    return marks.at_step
