"""The reason why a host has not said yes: a text for people, a code and data for programs."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from runbook.base.redaction import redact
from runbook.base.untrusted import one_line

NOT_DONE = "not-done"
"""The usual reason: a condition is not met yet."""
NO_ANSWER = "no-answer"
"""The host did not answer, so nothing is known."""
ANSWERS_AGAIN = "answers-again"
"""The end of a command is unknown, as after a reboot, but the host has answered since."""
NO_ANSWER_IN_TIME = "no-answer-in-time"
"""The command on the host did not end in time."""
UNREADABLE = "answer-unreadable"
"""The host's answer cannot be judged."""
COMMAND_FAILED = "command-failed"
HOST_FAULT = {"fault": "host"}
"""The data of a failed command, if its cause is the host: a full disk, for example."""
HOST_LOCKED = "host-locked"
"""Another run has locked the host. ``data["lock"]`` is the lock's line of JSON, if it could be read."""
BUMP_TOO_SMALL = "bump-too-small"
"""The restored revision would not be above the old cluster's last one. ``data["bump"]`` is a value that would do."""
NEWER_WRITES = "newer-writes"
"""A member has taken writes that a plain ``member://freshest`` would lose."""
MORE_AT_STAKE = "more-at-stake"
"""Data or a serving cluster has appeared since the responder agreed, and nobody could be asked."""
LAST_COPY = "last-copy"
"""The preparation has failed, and was not undone, because it may have the last copy of the approved snapshot."""
LEARNER_DIFFERS = "learner-differs"
"""A learner has got other data than the cluster has. Another attempt would give it the same."""
PAUSED = "paused"
"""The run waits at a pause, until somebody resumes it."""
NOT_APPROVED = "local-not-approved"
"""A command for this machine came from a host, and the responder has not approved it."""
RESTORED_ALARM = "restored-alarm"
"""The restored etcd has an alarm that the run may clear."""
PLACE_LOST = "place-lost"
"""The etcd member that the run made for an absent node was removed or replaced."""
CHECK_FAILED = "check"
"""A check's finding."""
PREPARING_FAILED = "preparing-failed"
"""The run was rolled back by itself, before any outage, because a check or a preparation failed."""


@dataclass(frozen=True)
class Reason:
    """``text`` is shown to people and may quote the host; ``code`` and ``data`` decide."""

    code: str
    text: str
    data: Mapping[str, str] = field(default_factory=dict)
    final: bool = False
    """Waiting cannot change the answer, so the question is not repeated."""

    def __post_init__(self) -> None:
        object.__setattr__(self, "text", one_line(redact(self.text)))  # shown on terminals and sent in mails

    def __str__(self) -> str:
        return self.text


class CauseAndRemedy(NamedTuple):
    """What a reference ID means, and what to do about it."""

    explanation: str
    advice: str
