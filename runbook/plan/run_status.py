"""The states of a run, and the triggers that move a run or a step."""

from enum import StrEnum


class RunStatus(StrEnum):
    """The state of a run, as the responder sees it; see ``runbook.engine.lifecycle``."""

    PLANNED = "planned"
    PREPARING = "preparing"
    OUTAGE = "outage"
    REPAIRING = "repairing"
    VERIFYING = "verifying"
    COMPLETE = "complete"
    UNVERIFIED = "unverified"
    HALTED = "halted"
    ROLLING_BACK = "rolling-back"
    ROLLED_BACK = "rolled-back"
    STUCK = "stuck"


RUN_STATES = tuple(RunStatus)
UNDER_WAY = (RunStatus.PLANNED, RunStatus.PREPARING, RunStatus.OUTAGE, RunStatus.REPAIRING, RunStatus.VERIFYING)
"""The states of a run that goes forward, and has not stopped."""
UNFINISHED_ROLLBACK = (RunStatus.ROLLING_BACK, RunStatus.STUCK)
ENDED_STATES = (RunStatus.COMPLETE, RunStatus.ROLLED_BACK)
"""States in which nothing is left to resume, and a rollback is a separate decision."""
ROLLBACK_STATUSES = (*UNFINISHED_ROLLBACK, RunStatus.ROLLED_BACK)


class Trigger(StrEnum):
    """What moves a step or a run to its next state. A step's lines in the journal have the value."""

    PROCEED = "proceed"
    SKIP = "skip"
    RESUME = "resume"
    ROLL_BACK = "rollback"
    PREPARE = "prepare"
    BEGIN_OUTAGE = "cut"
    BEGIN_REPAIR = "repair"
    VERIFY = "verify"
    COMPLETE = "complete"
    FAIL_VERIFICATION = "doubt"
    HALT = "halt"
    END_SWAP_BACK = "undone"
    FAIL_ROLLBACK = "stick"
    BEGIN_GENERATION = "return"
    END_GENERATION = "returned"
    ABANDON_GENERATION = "leave"
    ADOPT = "adopt"
    """In no table: the line was written from the hosts' own records."""
