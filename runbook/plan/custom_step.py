"""An entry of ``spec.steps``: a team's command with its undo, or a pause."""

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import asdict, dataclass
from typing import Any, Literal

BEFORE_OUTAGE = "before-outage"
BEFORE_CONTROLLERS = "before-controllers"
AFTER_VERIFY = "after-verify"
STEP_POINTS = (BEFORE_OUTAGE, BEFORE_CONTROLLERS, AFTER_VERIFY)
"""Where in a restore a plan may have steps, in the order in which a run reaches them."""

LOCAL = "local"
"""The responder's machine. No node may have this name."""
ALL = "all"
ANY = "any"
"""The first node that takes part and has an API server, unless a node has this name."""
WORKERS = "workers"
"""Those of ``spec.workers``, unless a node has this name."""

CUSTOM_STEPS = "own_steps"
"""The field of a journal's first line that lists the run's custom steps. Stored keys and IDs call them "own steps"."""
SKIPPED_STEPS = "skipped_steps"
"""The field of a journal's line with the IDs of the steps that ``--skip-step`` has named."""
_PLAN_STEP_PREFIX = "OwnStep-"
_ID = re.compile(r"(OwnStep|Pause)-[1-9][0-9]{0,2}")


@dataclass(frozen=True)
class CustomStep:
    """A step that the plan defines. It has either the shell text ``run``, or the message ``pause``."""

    name: str
    at: str
    on: str = LOCAL
    """``local``, ``all``, ``any``, ``workers``, or a node's name."""
    run: str = ""
    undo: str = ""
    pause: str = ""
    timeout: float = 0.0
    """Seconds for each of the two commands; 0 for the plan's ``timeouts.command``."""
    on_failure: Literal["halt", "warn"] = "halt"

    def pinned(self) -> CustomStep:
        """Return the step without the keys that ``resume --plan`` may correct."""
        return CustomStep(self.name, self.at, self.on, pause=self.pause)


@dataclass(frozen=True)
class ListedStep:
    """A custom step as the journal's first line lists it, for readers without the plan. Only the plan has commands."""

    id: str
    name: str
    at: str
    is_pause: bool

    @property
    def is_in_plan(self) -> bool:
        """False for a pause that ``--pause-at`` has added."""
        return self.id.startswith(_PLAN_STEP_PREFIX)

    def find_definition(self, steps: Sequence[CustomStep]) -> CustomStep:
        """Return the step as a plan with these steps defines it."""
        if not self.is_in_plan:
            return CustomStep(self.name, self.at, pause="you asked for it with --pause-at")
        return steps[int(self.id.removeprefix(_PLAN_STEP_PREFIX)) - 1]


def list_custom_steps(steps: Sequence[CustomStep], pause_at: Collection[str] = ()) -> tuple[ListedStep, ...]:
    """Return the custom steps of a run in their order, with a pause before the steps of each point in ``pause_at``."""
    listed_steps = []
    for point_number, point in enumerate(STEP_POINTS, start=1):
        if point in pause_at:
            listed_steps.append(ListedStep(f"Pause-{point_number}", point, point, is_pause=True))
        for number, step in enumerate(steps, start=1):
            if step.at == point:
                listed_steps.append(ListedStep(f"{_PLAN_STEP_PREFIX}{number}", step.name, point, bool(step.pause)))
    return tuple(listed_steps)


def parse_listed_steps(header: Mapping[str, Any]) -> tuple[ListedStep, ...]:
    """Return the custom steps that a journal's first line lists."""
    return tuple(
        ListedStep(step["id"], step["name"], step["at"], bool(step.get("is_pause")))
        for step in header.get(CUSTOM_STEPS, ())
    )


def header_with_pauses(header: Mapping[str, Any], points: Collection[str]) -> dict[str, Any]:
    """Return a journal's first line as it would be had the run also begun with a pause at each of these points."""
    steps = dict.fromkeys((*list_custom_steps((), points), *parse_listed_steps(header)))
    ordered_steps = sorted(steps, key=lambda step: STEP_POINTS.index(step.at))
    return {**header, CUSTOM_STEPS: [asdict(step) for step in ordered_steps]}


def is_step_listing(value: object) -> bool:
    """Return True if :func:`parse_listed_steps` can read this value of a journal's field."""
    return isinstance(value, list) and all(map(_is_listed_step, value))


def _is_listed_step(value: object) -> bool:
    match value:
        case {"id": str(step_id), "name": str(), "at": str(point)}:
            return bool(_ID.fullmatch(step_id)) and point in STEP_POINTS
    return False
