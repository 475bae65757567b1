"""The rule of consent.

Invariant: no outage begins over data or a serving cluster that nobody has accepted, and a person is asked about new
writes only after a wait. Whoever restores a serving cluster has accepted the loss of its writes up to the outage.
"""

from dataclasses import dataclass
from enum import Enum, auto

from runbook.plan.stakes import Stakes, Worsening


class Responder(Enum):
    """Who stands behind a command."""

    PERSON = auto()
    """It has a terminal, and no ``--yes``."""
    SCRIPT = auto()
    YES = auto()


class Action(Enum):
    """What the command does next."""

    GO_ON = auto()
    ASK = auto()
    HALT = auto()


@dataclass(frozen=True)
class Decision:
    """The responder is told the ``worsenings``, whatever the action."""

    action: Action
    worsenings: tuple[Worsening, ...] = ()


def decide(accepted: Stakes, current: Stakes, responder: Responder, *, after_wait: bool) -> Decision:
    """Return what a command does that finds the ``current`` stakes before its outage."""
    appeared = current.find_appeared(accepted)
    worsenings = [*appeared, *current.find_lost_rollback(accepted)]
    if after_wait:
        worsenings += current.find_newer_data(accepted)

    if responder is Responder.PERSON and worsenings:
        action = Action.ASK
    elif responder is Responder.SCRIPT and appeared:
        action = Action.HALT
    else:
        action = Action.GO_ON
    return Decision(action, tuple(worsenings))
