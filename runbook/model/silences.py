"""The waits for a server that one command has made in vain. ``runbook.checks.silent_servers`` has the rule."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import NamedTuple

from runbook.model.step import Result


class Silence(NamedTuple):
    """A question that has timed out, with its time limit and the moment of the command's clock at which it was sent."""

    result: Result
    timeout: float
    asked_at: float


@dataclass
class Silences:
    """All checks of a command share this memory. It is never stored."""

    by_host_and_subject: dict[tuple[str, str], Silence] = field(default_factory=dict)
    has_seen_life: bool = False
    """The cluster has had a quorum, a member has written, or a silent server has answered. No wait is spared then."""
