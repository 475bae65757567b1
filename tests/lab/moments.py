"""The moments at which a sweep on the lab kills a run: all, one in four, or a few that the seed draws."""

import itertools
import json
from dataclasses import dataclass, field
from pathlib import Path

from tests.support import seeds
from tests.support.driver.lab import LabDriver

Moment = tuple[str, ...]
"""A step that is done, or a step and, last, the number of its command that has ended. () is no moment."""
PARTS = 4
"""A sweep that begins a new run for each moment is cut into so many tests, so that each takes only minutes."""
KILLS = 3
"""How many commands the seed draws."""
ALL, SEEDED = "all", "seeded"
RESUMED, ROLLED_BACK = (SEEDED, ALL), (SEEDED, *range(PARTS))
"""The values of ``part`` for the two kinds of sweep."""


@dataclass
class Moments:
    """The moments that a sweep has met, and those that it has tried."""

    part: int | str = ALL
    met: dict[Moment, int] = field(default_factory=dict)
    tried: set[Moment] = field(default_factory=set)
    steps: list[str] = field(default_factory=list)
    drawn: list[tuple[int, int]] = field(default_factory=list)
    """The numbers of a step and of its command."""

    def draw(self, responder: LabDriver, plan: Path) -> None:
        """Draw commands from the plan's preview, once. Of a repair, only its own steps count: their IDs have a dash."""
        if self.part != SEEDED or self.drawn:
            return
        preview = json.loads(responder.runbook("preview", "--output=json", plan).stdout)
        steps = [step for step in preview["steps"] if "-" in step["id"] or not preview["plan"]["repair"]]
        self.steps = [step["id"] for step in steps]
        commands = {
            (at, number)
            for at, step in enumerate(steps)
            for host in step["hosts"].values()
            for number in range(len(host["commands"]) + len(host["uploads"]))
        }
        # One from each third: a run may skip its last steps, and would then come to none that were all drawn there.
        chance, ordered = seeds.random_for(self.steps), sorted(commands)
        bounds = sorted({len(ordered) * share // KILLS for share in range(KILLS + 1)})
        self.drawn = [chance.choice(ordered[start:end]) for start, end in itertools.pairwise(bounds)]

    @property
    def is_over(self) -> bool:
        """Whether a run has met no new moment, or all drawn ones were tried."""
        return () in self.tried or 0 < len(self.drawn) <= len(self.tried)

    def is_new(self, moment: Moment) -> bool:
        if not moment or moment in self.tried:
            return False
        number = self.met.setdefault(moment, len(self.met))
        return self._is_drawn(moment) if self.part == SEEDED else self.part in (ALL, number % PARTS)

    def _is_drawn(self, moment: Moment) -> bool:
        """A run leaves out a command whose work is done already. The next moment then stands for it."""
        step, *command = moment
        if step not in self.steps or self.is_over:
            return False
        return (self.steps.index(step), float(command[-1] if command else "inf")) >= self.drawn[len(self.tried)]

    def assert_swept(self, least: int) -> None:
        """A whole sweep has met at least so many moments, and a seeded one has killed the run before its end."""
        if self.part == SEEDED:
            assert any(self.tried), f"the run came to none of {self.drawn} in {self.steps}"
        else:
            assert len(self.met) >= least
