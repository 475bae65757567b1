"""The cases on the fake hosts: each act at each step, and then `resume` and `rollback`. Pure."""

from __future__ import annotations

import itertools

from tests.meddler.cases import (
    PREPARING,
    PREPARING_THE_WAY_BACK,
    STOPPED,
    Act,
    Case,
    Gap,
    Manner,
    Moment,
    Operation,
    moments,
)

STARTED = ("StartApiServers", "StartControllers", "RestartKubelets")

IN_OUTAGE = (
    *moments(Gap.KILL, *STOPPED, STARTED[0]),
    *moments(Gap.KILL_WITHIN, *STOPPED[1:]),
    *moments(Gap.KILL_AMID, *STOPPED[1:]),
    *moments(Gap.BETWEEN, *STOPPED),
)
ELSEWHERE = {
    Operation.RESTORE: moments(Gap.KILL, *PREPARING, *STARTED[1:]),
    Operation.LATE_ROLLBACK: moments(Gap.KILL, *PREPARING_THE_WAY_BACK, *STARTED[1:]),
}
NEED_PARKED_MANIFESTS = (Act.ALL_BACK, Act.ALL_BACK_UNUSED, Act.ONE_HOST_BACK, Act.API_SERVERS_BACK, Act.BACK_AND_GONE)
AT_ANY_STEP = (Act.REBOOT, Act.REWRITE, Act.ADOPT, Act.ADOPT_AND_COMPLETE, Act.OTHER_RUN)


def all_cases() -> list[Case]:
    """The first command has no consent, so it shows whether consent is wanted. The advice then gives it."""
    choices = itertools.product(ELSEWHERE, (*NEED_PARKED_MANIFESTS, *AT_ANY_STEP), ("resume", "rollback"))
    return [
        Case("pods", 3, operation, moment, act, verb, Manner.JOB)
        for operation, act, verb in choices
        for moment in _moments_of(operation, act)
    ]


def _moments_of(operation: Operation, act: Act) -> list[Moment]:
    if act is Act.BACK_AND_GONE:  # it takes longer than the time between two steps
        return [moment for moment in IN_OUTAGE if moment.gap is not Gap.BETWEEN]
    return [*IN_OUTAGE] if act in NEED_PARKED_MANIFESTS else [*IN_OUTAGE, *ELSEWHERE[operation]]
