"""Answers that are so recent that the executor need not ask for them again."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from runbook.base.clock import Clock
from runbook.plan.step import Command, Probe, Step

ANSWER_LIFETIME = 2.0
"""Seconds for which an answer counts, if no command has run since."""


class RecentAnswers:
    """Postconditions that hosts have just confirmed, so that the next step's precondition need not ask again.

    The same question has the same answer a moment later, if nothing was changed in between. Repeating it for the hashes
    of all members, or of the snapshot, would add seconds to the outage.
    """

    def __init__(self, clock: Clock) -> None:
        self.clock = clock
        self.asked_at: Mapping[str, float] = {}
        self.confirmed: dict[str, set[tuple[str, Command]]] = {}

    def remember(self, probes: Mapping[str, Probe], asked_at: Mapping[str, float]) -> None:
        """Remember that these hosts have answered these probes with yes, and when."""
        self.asked_at = asked_at
        self.confirmed = {
            host: {(question.claim, question.command) for question in probe.questions} for host, probe in probes.items()
        }

    def unanswered_part(self, host: str, probe: Probe) -> Probe:
        """Return the probe without the questions that the host has just answered."""
        if host not in self.confirmed or self.clock.monotonic() - self.asked_at[host] > ANSWER_LIFETIME:
            return probe
        confirmed = self.confirmed[host]
        unanswered = (question for question in probe.questions if (question.claim, question.command) not in confirmed)
        return replace(probe, questions=tuple(unanswered))

    def forget(self) -> None:
        """Forget all answers, because something is about to change."""
        self.confirmed = {}


class KnownNotDone:
    """Hosts that have just reported a step as not done, and on which no command runs that could do it."""

    def __init__(self, clock: Clock) -> None:
        self.clock = clock
        self.asked_at = 0.0
        self.step_id: str | None = None
        self.not_done: frozenset[str] = frozenset()

    def remember(self, step: Step, hosts: Sequence[str]) -> None:
        """Remember these hosts for this step."""
        self.asked_at = self.clock.monotonic()
        self.step_id = step.id()
        self.not_done = frozenset(hosts)

    def hosts_for(self, step: Step) -> frozenset[str]:
        """The hosts that need not be asked again."""
        is_fresh = self.step_id == step.id() and self.clock.monotonic() - self.asked_at <= ANSWER_LIFETIME
        return self.not_done if is_fresh else frozenset()
