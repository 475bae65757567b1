"""From a seed to a case: the cluster, the operation, the meddler's act and its moment, and what is typed then. Pure."""

from dataclasses import dataclass
from enum import StrEnum

from tests.support.seeds import random_for


class Operation(StrEnum):
    RESTORE = "a restore"
    RESTORE_WITHOUT = "a restore without m3"
    RESTORE_ALONE = "a restore on m1 alone"
    LATE_ROLLBACK = "a late rollback"
    REPAIR = "a replacement of m3"


class Opportunity(StrEnum):
    """What leaves the meddler the time to act."""

    PROMPT = "at the prompt"
    PAUSE = "in the pause"
    BETWEEN = "directly after"
    KILL = "after a kill that follows"
    KILL_WITHIN = "after a kill within"
    """The step's commands have ended, and the journal does not have it as done."""
    KILL_AMID = "after a kill amid"
    """The last host has not got the step's first command. Only the fake hosts keep such a moment."""


class Interference(StrEnum):
    UNLISTED_BOOT = "the unlisted members boot"
    ABSENT_BOOTS = "the absent member boots"
    REBOOT = "a host reboots"
    ALL_BACK = "all services come back"
    ALL_BACK_UNUSED = "all services come back, but no client writes"
    """Only on the fake hosts: a real API server writes by itself."""
    ONE_HOST_BACK = "one host's services come back"
    API_SERVERS_BACK = "the API servers come back"
    BACK_AND_GONE = "all services come back, and are stopped again"
    REWRITE = "a manifest is rewritten"
    RESTORE_BY_HAND = "somebody restores by hand"
    ADOPT = "a colleague adopts the run"
    ADOPT_AND_COMPLETE = "a colleague adopts the run, and completes it"
    OTHER_RUN = "a colleague starts another run"
    OTHER_RUN_DIES = "a colleague starts another run, which dies in its outage"


class InvocationMode(StrEnum):
    """How a command is typed."""

    PERSON = "on a terminal"
    JOB = "without a terminal"
    YES = "with --yes"


@dataclass(frozen=True)
class Moment:
    gap: Opportunity
    place: str = ""
    """The ID of a step, or the point of a pause."""

    @property
    def is_before_outage(self) -> bool:
        return self.gap is Opportunity.PROMPT or self.place in ("before-outage", *PREPARING, *PREPARING_THE_WAY_BACK)

    def __str__(self) -> str:
        return f"{self.gap} {self.place}".strip()


@dataclass(frozen=True)
class Case:
    layout: str
    members: int
    operation: Operation
    moment: Moment
    act: Interference
    verb: str
    manner: InvocationMode
    names_plan: bool = False
    """Whether the responder names the plan's file, and not the run's ID."""

    def __str__(self) -> str:
        command = f"{self.verb} {'PLAN' if self.names_plan else 'RUN'} {self.manner}"
        return f"{self.operation} ({self.layout}, {self.members}); {self.moment}, {self.act}; {command}"


@dataclass(frozen=True)
class Scenario:
    """An act, with the moments of an operation at which it can change something."""

    act: Interference
    operation: Operation
    moments: tuple[Moment, ...]
    members: int = 1
    risky_verb: str = ""
    """The one command that could do harm there. It is then typed, and without `--yes`."""


def moments(gap: Opportunity, *places: str) -> tuple[Moment, ...]:
    return tuple(Moment(gap, place) for place in places)


LAYOUTS = {"pods": {}, "units": {"units": "all"}, "external": {"api_hosts": 1}}
"""The options of `Lab.up`."""
STAGING = ("StageSnapshot", "RestoreAside")
PREPARING = ("LockHosts", "SaveManifests", *STAGING, "CheckPrepared")
PREPARING_THE_WAY_BACK = ("SnapshotKeptData", "CheckWayBack", *STAGING)
STOPPED = ("StopApiServers", "StopEtcd", "SwapData", "StartEtcd")
REPLACING = ("StopClients-1", "RemoveMember-1", "StopMember-1", "SetDataAside-1", "AddLearner-1", "Promote-1")

PROMPT = (Moment(Opportunity.PROMPT),)
EARLY_PAUSE = moments(Opportunity.PAUSE, "before-outage")
LATE_PAUSE = moments(Opportunity.PAUSE, "before-controllers")
EARLY_HALTS = (*EARLY_PAUSE, *moments(Opportunity.KILL, *STAGING))
BEFORE_OUTAGE = (*PROMPT, *EARLY_HALTS, *moments(Opportunity.BETWEEN, *STAGING))
ON_OLD_DATA = (*moments(Opportunity.KILL, "StopApiServers", "StopEtcd"), *moments(Opportunity.KILL_WITHIN, "StopEtcd"))
ON_NEW_DATA = (
    *moments(Opportunity.KILL, "SwapData", "StartEtcd"),
    *moments(Opportunity.KILL_WITHIN, "SwapData", "StartEtcd"),
)
KILLS = (*ON_OLD_DATA, *ON_NEW_DATA)
IN_OUTAGE = (*KILLS, *moments(Opportunity.BETWEEN, *STOPPED))
IN_REPAIR = (*moments(Opportunity.KILL, *REPLACING), *moments(Opportunity.BETWEEN, *REPLACING))

FINDINGS = (
    Case(
        "pods",
        3,
        Operation.RESTORE_ALONE,
        Moment(Opportunity.PROMPT),
        Interference.UNLISTED_BOOT,
        "resume",
        InvocationMode.PERSON,
    ),
    Case(
        "pods",
        1,
        Operation.RESTORE,
        Moment(Opportunity.KILL_WITHIN, "StopEtcd"),
        Interference.ALL_BACK,
        "resume",
        InvocationMode.JOB,
    ),
    Case(
        "pods",
        1,
        Operation.RESTORE,
        Moment(Opportunity.KILL, "StartEtcd"),
        Interference.ALL_BACK,
        "rollback",
        InvocationMode.PERSON,
    ),
)
"""The first seeds. With 0.7.0 they end with two clusters, with lost writes, and with a revision that has fallen."""

PLOTS = (
    Scenario(Interference.BACK_AND_GONE, Operation.RESTORE, ON_OLD_DATA, risky_verb="resume"),
    Scenario(Interference.ALL_BACK, Operation.RESTORE, IN_OUTAGE),
    Scenario(Interference.REBOOT, Operation.RESTORE, (*IN_OUTAGE, *EARLY_HALTS, *LATE_PAUSE)),
    Scenario(Interference.ADOPT_AND_COMPLETE, Operation.RESTORE, (*KILLS, *EARLY_HALTS)),
    Scenario(Interference.REWRITE, Operation.RESTORE, (*IN_OUTAGE, *BEFORE_OUTAGE)),
    Scenario(Interference.ALL_BACK, Operation.LATE_ROLLBACK, IN_OUTAGE),
    Scenario(Interference.RESTORE_BY_HAND, Operation.RESTORE, (*KILLS, *BEFORE_OUTAGE)),
    Scenario(Interference.ONE_HOST_BACK, Operation.RESTORE, IN_OUTAGE, members=3),
    Scenario(
        Interference.OTHER_RUN,
        Operation.RESTORE,
        (*PROMPT, *PROMPT, *EARLY_PAUSE, Moment(Opportunity.KILL, "StopEtcd")),
    ),
    Scenario(Interference.ABSENT_BOOTS, Operation.RESTORE_WITHOUT, (*IN_OUTAGE, *BEFORE_OUTAGE), members=3),
    Scenario(Interference.API_SERVERS_BACK, Operation.RESTORE, IN_OUTAGE),
    Scenario(Interference.ALL_BACK, Operation.REPAIR, IN_REPAIR, members=3),
    Scenario(Interference.OTHER_RUN_DIES, Operation.LATE_ROLLBACK, PROMPT),
    Scenario(Interference.ADOPT, Operation.RESTORE, (*IN_OUTAGE, *EARLY_HALTS, *LATE_PAUSE)),
    Scenario(Interference.UNLISTED_BOOT, Operation.RESTORE_ALONE, EARLY_HALTS, members=3, risky_verb="resume"),
    Scenario(Interference.BACK_AND_GONE, Operation.LATE_ROLLBACK, ON_OLD_DATA, risky_verb="resume"),
    Scenario(Interference.ALL_BACK, Operation.RESTORE, KILLS, members=3),
    Scenario(Interference.RESTORE_BY_HAND, Operation.RESTORE, KILLS),
    Scenario(Interference.UNLISTED_BOOT, Operation.RESTORE_ALONE, IN_OUTAGE, members=3),
    Scenario(Interference.ALL_BACK, Operation.RESTORE, LATE_PAUSE),
    Scenario(Interference.REBOOT, Operation.REPAIR, IN_REPAIR, members=3),
    Scenario(Interference.OTHER_RUN_DIES, Operation.RESTORE, PROMPT),
    Scenario(Interference.BACK_AND_GONE, Operation.RESTORE, ON_NEW_DATA, risky_verb="rollback"),
    Scenario(Interference.REWRITE, Operation.LATE_ROLLBACK, IN_OUTAGE),
    Scenario(Interference.ALL_BACK, Operation.RESTORE, ON_NEW_DATA, risky_verb="rollback"),
    Scenario(Interference.RESTORE_BY_HAND, Operation.RESTORE, BEFORE_OUTAGE, members=3),
    Scenario(Interference.ADOPT_AND_COMPLETE, Operation.LATE_ROLLBACK, KILLS),
)
ROUND = len(FINDINGS) + len(PLOTS)
"""The seeds up to this one have every plot."""


def case_of(seed: int) -> Case:
    """The seeds take the plots in turn, and draw the rest."""
    if seed <= len(FINDINGS):
        return FINDINGS[seed - 1]
    plot = PLOTS[(seed - len(FINDINGS) - 1) % len(PLOTS)]
    dice = random_for("meddler", seed)
    layouts = ("pods", "pods", "units", "units", "external") if plot.members == 1 else ("pods", "units")
    verbs = [plot.risky_verb] if plot.risky_verb else ["resume", "rollback"]
    manners = [InvocationMode.PERSON, InvocationMode.JOB] if plot.risky_verb else list(InvocationMode)
    has_two_runs = plot.act is Interference.OTHER_RUN_DIES  # the responder's own ID would mean a run that has ended
    return Case(
        layout=dice.choice(layouts),
        members=plot.members,
        operation=plot.operation,
        moment=dice.choice(plot.moments),
        act=plot.act,
        verb=dice.choice(verbs),
        manner=dice.choice(manners),
        names_plan=dice.choice((True, False)) or has_two_runs,
    )
