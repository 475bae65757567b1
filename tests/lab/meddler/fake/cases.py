"""The cases on the fake hosts: each act at each step, and then `resume` and `rollback`. Pure."""

import itertools

from tests.lab.meddler.cases import (
    PREPARING,
    PREPARING_THE_WAY_BACK,
    STOPPED,
    Case,
    Interference,
    InvocationMode,
    Moment,
    Operation,
    Opportunity,
    moments,
)

STARTED = ("StartApiServers", "StartControllers", "RestartKubelets")

IN_OUTAGE = (
    *moments(Opportunity.KILL, *STOPPED, STARTED[0]),
    *moments(Opportunity.KILL_WITHIN, *STOPPED[1:]),
    *moments(Opportunity.KILL_AMID, *STOPPED[1:]),
    *moments(Opportunity.BETWEEN, *STOPPED),
)
ELSEWHERE = {
    Operation.RESTORE: moments(Opportunity.KILL, *PREPARING, *STARTED[1:]),
    Operation.LATE_ROLLBACK: moments(Opportunity.KILL, *PREPARING_THE_WAY_BACK, *STARTED[1:]),
}
NEED_PARKED_MANIFESTS = (
    Interference.ALL_BACK,
    Interference.ALL_BACK_UNUSED,
    Interference.ONE_HOST_BACK,
    Interference.API_SERVERS_BACK,
    Interference.BACK_AND_GONE,
)
AT_ANY_STEP = (
    Interference.REBOOT,
    Interference.REWRITE,
    Interference.ADOPT,
    Interference.ADOPT_AND_COMPLETE,
    Interference.OTHER_RUN,
)


def all_cases() -> list[Case]:
    """The first command has no consent, so it shows whether consent is wanted. The advice then gives it."""
    choices = itertools.product(ELSEWHERE, (*NEED_PARKED_MANIFESTS, *AT_ANY_STEP), ("resume", "rollback"))
    return [
        Case("pods", 3, operation, moment, act, verb, InvocationMode.JOB)
        for operation, act, verb in choices
        for moment in _moments_of(operation, act)
    ]


def _moments_of(operation: Operation, act: Interference) -> list[Moment]:
    if act is Interference.BACK_AND_GONE:  # it takes longer than the time between two steps
        return [moment for moment in IN_OUTAGE if moment.gap is not Opportunity.BETWEEN]
    return [*IN_OUTAGE] if act in NEED_PARKED_MANIFESTS else [*IN_OUTAGE, *ELSEWHERE[operation]]
