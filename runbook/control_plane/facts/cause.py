"""A cause is a row of the catalogue. A problem is a cause that was seen."""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from enum import Enum, IntEnum, StrEnum, auto

from runbook.base.errors import NextStep


class ProblemSeverity(StrEnum):
    """With a FAULT, a part of the control plane does not work. With a RISK it does, but may not for long."""

    FAULT = "fault"
    RISK = "risk"


class Layer(IntEnum):
    """The parts that a request depends on, the innermost first."""

    HOST = auto()
    CERTIFICATES = auto()
    KUBELET = auto()
    ETCD = auto()
    PODS = auto()
    CLIENT = auto()
    NODES = auto()


class Need(Enum):
    """What a way out needs of a host."""

    START_ETCD = auto()
    START_API = auto()
    STOP_SERVICES = auto()
    RESTART_KUBELET = auto()
    WRITE_DATA = auto()
    REACH_PEERS = auto()
    SIGN = auto()
    TRUST_DATA = auto()


NEEDS_TO_START = frozenset({Need.START_ETCD, Need.START_API})
"""A problem of one service prevents only the start of that service."""
NEEDS_TO_RUN_ETCD = frozenset({Need.START_ETCD, Need.WRITE_DATA, Need.TRUST_DATA})
NEEDS_TO_RUN_API = frozenset({Need.START_API})
NEEDS_TO_GET_NEW_DATA = NEEDS_TO_RUN_ETCD | {Need.STOP_SERVICES, Need.RESTART_KUBELET, Need.REACH_PEERS}
"""The needs that triage's ways share with the checks of their plans."""


class Cure(StrEnum):
    """What runbook can do about a cause. The values are the public IDs of triage's ways."""

    NOTHING = "nothing"
    INVESTIGATE = "investigate"
    FENCE = "fence"
    RESTART = "restart"
    RENEW = "renew-certificates"
    REISSUE = "reissue-certificates"
    READDRESS = "readdress"
    ALARM = "clear-alarm"
    REVERT = "revert-manifests"
    REPLACE = "replace-member"
    SURVIVOR = "survivor"
    UNDELETE = "undelete"
    POINT = "point-in-time"
    SNAPSHOT = "snapshot"
    SALVAGE = "salvage"


COMMAND_DETAIL = "command"
"""The key in a problem's ``details`` of the command line that corrects it. Its remedy ends with that line."""


class InspectionStep(NextStep):
    """A command that only shows more of a problem, such as a log."""


class LogKind(Enum):
    """The logs in which the catalogue's patterns are searched."""

    SERVICE = auto()
    """The last words of etcd, an API server or a controller."""
    FATAL = auto()
    """Only the lines with which such a service gave up. etcd also warns of damage that it then repairs."""
    FAREWELL = auto()
    """Every warning of such a service that has ended, even in good order."""
    RUNNING = auto()
    """The recent errors of an API server or a controller that may look well. A fault if they go on, else a risk."""
    POD = auto()
    """What the kubelet says about a static pod that does not run."""
    DAEMON = auto()
    """The last words of a kubelet or a container runtime."""
    KUBELET = auto()
    """The errors of a running kubelet in the last seconds."""
    KERNEL = auto()
    WRITE = auto()
    """The error with which a dry run of a write has ended."""


IMAGE_PATTERN = r'image \\*"([^"\\\s]+)'
FILE_PATTERN = r"(?<![\w/:.])(/[\w.@+-]+(?:/[\w.@+-]+)+)"
FLAG_PATTERN = r"(?<![\w-])(--?[a-z][\w-]+)"
"""The usual values of ``Cause.subject``."""


@dataclass(frozen=True, kw_only=True)
class Cause:
    """One reason why a control plane fails, or soon will. Its ``id`` is public."""

    id: str
    layer: Layer
    title: str
    """What is wrong, as a short sentence that names no host."""
    remedy: str
    severity: ProblemSeverity = ProblemSeverity.FAULT
    cured_by: tuple[Cure, ...] = ()
    """Empty if only a person can correct it."""
    prevents: frozenset[Need] = frozenset()
    """What fails on its host even with new data. If a restart cures it, a person must carry out the remedy first."""
    explains: tuple[str, ...] = ()
    """The IDs of causes that follow from this one, on its host or in the cluster as a whole."""
    also_explains: Callable[[Problem, Problem], bool] | None = None
    follows_from: Callable[[Problem, Problem], bool] | None = None
    """Rules for whole kinds of problems, on any host. Each gets a problem of this cause, and then the other one."""
    pattern: str = ""
    """The regular expression by which another program's log or answer shows it."""
    subject: str = ""
    """The regular expression whose group is the name in that line which the remedy needs. It is never cut."""
    found_in: tuple[LogKind, ...] = ()
    """The logs in which the pattern is searched, without an analyzer of its own. The innermost layer wins."""
    symptoms: tuple[str, ...] = ()
    """The messages that people see, word for word. They head the page of symptoms."""
    is_fallback: bool = False
    """It only quotes a log. Whatever else explains its first consequence is the better answer."""

    def report(
        self,
        host: str,
        evidence: str,
        *,
        service: str = "",
        remedy: str = "",
        severity: ProblemSeverity | None = None,
        prevents: frozenset[Need] | None = None,
        cured_by: tuple[Cure, ...] | None = None,
        steps: tuple[NextStep, ...] = (),
        details: Mapping[str, str] | None = None,
        explains: tuple[str, ...] | None = None,
        margin: float = 0,
        overloaded_hosts: tuple[str, ...] = (),
    ) -> Problem:
        """Return a problem of this cause. What is not given is as the catalogue has it."""
        return Problem(
            cause=self,
            host=host,
            evidence=evidence,
            service=service,
            remedy=remedy or self.remedy,
            severity=severity or self.severity,
            prevents=self.prevents if prevents is None else prevents,
            cured_by=self.cured_by if cured_by is None else cured_by,
            steps=steps,
            details=details or {},
            consequences=self.explains if explains is None else explains,
            margin=margin,
            overloaded_hosts=overloaded_hosts,
        )


@dataclass(frozen=True, kw_only=True)
class Problem:
    """One cause, seen on one host. ``host`` is "" for the cluster, and ``service`` for the host as a whole."""

    cause: Cause
    host: str
    evidence: str
    """What was seen, as a sentence that stands alone: it names the host, and quotes the log or the answer."""
    service: str
    remedy: str
    severity: ProblemSeverity
    prevents: frozenset[Need]
    cured_by: tuple[Cure, ...]
    steps: tuple[NextStep, ...] = ()
    """Commands that show more, or that carry out the remedy."""
    details: Mapping[str, str] = field(default_factory=dict, hash=False)
    """What a way needs for its plan, such as a path."""
    consequences: tuple[str, ...] = ()
    """The IDs of the causes that it explains. A wrong flag of etcd has others than one of the scheduler."""
    may_be_over: bool = False
    """Only the log of the last attempt shows it, and the next attempt may be minutes away."""
    concerns_unit: bool = False
    """Its service is a systemd unit, which needs neither the kubelet nor the runtime."""
    is_only_retried: bool = False
    """A restart tries whether the remedy was carried out, and does not carry it out."""
    quote: str = ""
    """The part of the evidence that another program has said. Only this part may be shortened."""
    margin: float = 0
    """How much is left, such as time or space. Of several hosts with this cause, the one with the least is shown."""
    overloaded_hosts: tuple[str, ...] = ()
    """Its only evidence is that requests timed out on these hosts, so their overload explains it."""

    def with_quote(self, quote: str) -> Problem:
        """Return the problem with this part of its evidence marked as another program's words."""
        return replace(self, quote=quote)

    @property
    def subject(self) -> str:
        """The image, file or flag that the quote names; "" if it names none."""
        match = re.search(self.cause.subject, self.quote) if self.cause.subject else None
        return match[1] if match else ""

    @property
    def id(self) -> str:
        """The ID of its cause."""
        return self.cause.id

    @property
    def is_fault(self) -> bool:
        """Whether something does not work because of it."""
        return self.severity is ProblemSeverity.FAULT

    def explains(self, other: Problem) -> bool:
        """Return True if the other problem merely follows from this one. A risk explains no fault."""
        if other is self or (other.is_fault and not self.is_fault):
            return False
        if other.concerns_unit and self.cause.layer is Layer.KUBELET and not self.concerns_unit:
            return False
        effect = other.consequences[0] if other.cause.is_fallback and not self.cause.is_fallback else other.id
        if effect in self.consequences and (not self.host or other.host in ("", self.host)):
            return True
        if other.id == self.id:
            return False
        if self.cause.also_explains and self.cause.also_explains(self, other):
            return True
        return bool(other.cause.follows_from and other.cause.follows_from(other, self))
