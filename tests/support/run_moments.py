"""The journal and the hosts' records at each moment of a run."""

from functools import cache

from tests.support.fake.hosts import FaultInjector
from tests.support.fake.sessions import Simulation, plan
from tests.support.fake.world import FakeHost


class Marks(FaultInjector):
    """Notes the moment at which each step's first command was announced, on this host or on any."""

    def __init__(self, simulation: Simulation, host: str = "") -> None:
        super().__init__()
        self.simulation, self.on_host = simulation, host
        self.at_step: dict[str, int] = {}

    def pass_moment(self, host: FakeHost | None = None) -> bool:
        line = self.simulation.lines[-1]
        if line["event"] == "begin" and self.on_host in ("", line["host"]):
            self.at_step.setdefault(line["step"], self.count)
        return super().pass_moment(host)


@cache
def moments(host: str = "") -> dict[str, int]:
    """By step, of an undisturbed run."""
    simulation = Simulation(plan())
    marks = Marks(simulation, host)
    simulation.session("forward", marks)
    return marks.at_step
