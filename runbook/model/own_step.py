"""An entry of ``spec.steps``: a team's command with its undo, or a pause."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

BEFORE_OUTAGE = "before-outage"
BEFORE_CONTROLLERS = "before-controllers"
AFTER_VERIFY = "after-verify"
POINTS = (BEFORE_OUTAGE, BEFORE_CONTROLLERS, AFTER_VERIFY)
"""Where in a restore a plan may have steps, in the order in which a run reaches them."""

LOCAL = "local"
"""The responder's machine. No node may have this name."""
ALL = "all"


@dataclass(frozen=True)
class OwnStep:
    """A step that the plan defines. It has either the shell text ``run``, or the message ``pause``."""

    name: str
    at: str
    on: str = LOCAL
    """``local``, ``all``, or a node's name."""
    run: str = ""
    undo: str = ""
    pause: str = ""
    timeout: float = 0.0
    """Seconds for each of the two commands; 0 for the plan's ``timeouts.command``."""
    on_failure: Literal["halt", "warn"] = "halt"

    def pinned(self) -> OwnStep:
        """Return the step without the keys that ``resume --plan`` may correct."""
        return OwnStep(self.name, self.at, self.on, pause=self.pause)
