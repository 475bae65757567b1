"""The findings of checks."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any

from runbook.base.redaction import redact
from runbook.base.untrusted import cut_middle, one_line
from runbook.plan.stakes import Stakes

MAX_FINDING_LENGTH = 2000
"""Maximum length of a finding, in characters. A host's answer may be a thousand times as long."""


def reference_of_check(check: str) -> str:
    """Return a check's stable reference, its name in kebab case: ``DiskSpace`` becomes ``disk-space``."""
    return re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "-", check).lower()


class Severity(StrEnum):
    """The severity of a finding. OK is reported too, so that every cell of the table has a mark."""

    OK = "ok"
    WARNS = "warns"
    BLOCKS = "blocks"
    LOCKED_BY_OTHER_RUN = "held"
    """Another run has locked the host: exit code 6, which takes precedence over blocking findings."""


class Rank(StrEnum):
    """How much a warning could change the answer to the confirmation prompt, from the least to the most.

    Screens keep this order, so that the gravest warning is nearest to the prompt.
    """

    MINOR = "minor"
    """It cannot change the answer. The prompt only counts it; `preview --check` and the run's log show it."""
    UNRANKED = "unranked"
    """Nobody has judged it, so it is shown."""
    IGNORED = "ignored"
    """It would block, but its check is ignored."""
    OUTSIDE_PLAN = "outside-plan"
    """A host that is not in the plan may take part in the cluster."""
    ROLLBACK = "rollback"
    """There may be no way back."""
    DATA = "data"
    """Data is lost, old or in doubt, or the cluster needs no restore."""
    NEWER_DATA = "newer-data"
    """Newer data than the source's may exist."""
    OTHER_CLUSTER = "other-cluster"
    """The source and the hosts may be of different clusters."""

    @property
    def gravity(self) -> int:
        """The position in that order."""
        return list(Rank).index(self)


ADVICE_FOR_LATER: Mapping[str, Any] = frozendict(later=True)
"""The ``data`` of a warning whose advice is for after the restore. The result of the run repeats the advice."""
SETTLED_BY_RESTORE: Mapping[str, Any] = frozendict(settled=True)
"""The ``data`` of a warning that the restore itself settles, or that is no part of the incident.
The result of the run leaves it out."""
NO_ACTION: Mapping[str, Any] = frozendict(SETTLED_BY_RESTORE, no_action=True)
"""The ``data`` of a warning that the run takes care of. Only JSON, the report and ``--explain`` have it."""
NO_OLD_DATA: Mapping[str, Any] = frozendict(SETTLED_BY_RESTORE, no_old_data=True)
"""The ``data`` of the warning that a host has no data to set aside."""
NO_WAY_BACK: Mapping[str, Any] = frozendict(no_way_back=True)
"""The ``data`` of the warning that no host has old data that a rollback could read."""
SALVAGED_SOURCE: Mapping[str, Any] = frozendict(salvaged=True)
"""In the data of a warning: the restored data was salvaged from the old data, which is damaged."""
EARLIER_RUN_DATA: Mapping[str, Any] = frozendict(earlier_run_data=True)
"""In the data of a warning: the host has data of an earlier run, so the cluster may have been restored."""
OBSTACLE = "obstacle"
"""In the data of a warning about a rollback: what may prevent one, in a few words."""
DEAD_WORKER: Mapping[str, Any] = frozendict(dead_worker=True)
"""The ``data`` of the warning that a worker does not answer. Many of these are shown as one."""
OTHER_CA: Mapping[str, Any] = frozendict(SETTLED_BY_RESTORE, other_ca=True)
"""The ``data`` of the warning that the snapshot is of another CA. The result has tasks in its place."""
OLD_CLUSTER_INFO: Mapping[str, Any] = frozendict(OTHER_CA, cluster_info=True)
"""The same for a cluster that nodes join with kubeadm."""
REVISION_UNKNOWN = "snapshot-revision-unknown"
"""The code of the finding that the snapshot's revision could not be read."""
NOT_BACK = "not_back"
"""In the data of a finding: the objects that are not as they were."""
CLUSTER_DOWN: Mapping[str, Any] = frozendict(cluster_down=True)
"""The ``data`` of the findings after a repair, if no host of its plan serves clients."""
UNKNOWN_ANSWER: Mapping[str, Any] = frozendict(unknown=True)
"""The ``data`` of the finding that a guard's own command on a host has failed or timed out."""
OTHER_SOURCES = "other_sources"
"""In the data of a blocking finding: the values of ``--snapshot`` that pass its check, each with its consequence."""
PARTIAL_PASSES: Mapping[str, Any] = frozendict(partial_passes=True)
"""In the data of a blocking finding: it only warns with ``--partial``."""
UNDELETE_FIRST = "undelete_first"
"""In the data of a blocking finding: the `undelete` command for the objects that its check misses."""
TASK = "task"
"""In the data of a finding: the reason and the command of work by hand that is left after the run."""
KUBE_PROXY, CNI, GITOPS, OLD_ADDRESSES = "kube_proxy", "cni", "gitops", "old_addresses"
"""In the data of ``WorkByHand``. Each has a list of names, or is missing if the question had no answer."""


class TriageAdvice(str):
    """Advice that triage must not repeat, as when it leads there. Without ``instead``, triage closes that way."""

    instead: str
    commands: tuple[str, ...]

    def __new__(cls, usual_advice: str, instead: str = "", commands: tuple[str, ...] = ()) -> TriageAdvice:
        """Create the advice, whose value as a string is ``usual_advice``."""
        advice = super().__new__(cls, usual_advice)
        advice.instead = instead
        advice.commands = commands
        return advice


@dataclass(frozen=True)
class Finding:
    """One answer of one check on one host; ``host`` is "" for the whole plan or the responder's machine.

    ``saw`` is the observation and the expected value, ``do`` is the advice to the responder, "" if all is well. ``saw``
    may quote another program, so secrets are removed from it.
    """

    check: str
    host: str
    severity: Severity
    saw: str
    do: str = ""
    silent: bool = False
    """The host stopped answering, so the result of the check is unknown."""
    code: str = ""
    """A reference that is more exact than the check's."""
    value: str = ""
    """What the check has found out, for programs, such as the snapshot's SHA-256."""
    data: Mapping[str, Any] = field(default_factory=dict, hash=False)
    """The figures in ``saw``, for the report: numbers, times and validated names, never a host's free text."""
    retry_seconds: float = 0.0
    """Seconds for which the check is repeated although this finding only warns, because it may still go away."""
    retry_pause: float = 0.0
    """The least seconds before the check is repeated, if its questions are costly."""
    lines: tuple[str, ...] = ()
    """Masked text that the preview and the question show as it is, such as a diff. No journal has it."""
    for_triage: TriageAdvice | None = field(default=None, compare=False)
    stakes: Stakes | None = field(default=None, compare=False)
    """The parts of the stakes that this check has seen."""
    if_ignored: str | None = field(default=None, compare=False)
    """What happens if this finding is right, and is ignored. None: it cannot be ignored."""
    ignored: bool = False
    """It would block, and only warns because the responder has said so."""
    rank: Rank = field(default=Rank.UNRANKED, compare=False)
    gap: str = field(default="", compare=False)
    """The fact that the host did not show, if the finding is about that. Several checks may lack the same one."""

    @property
    def reference(self) -> str:
        """The stable reference of the finding."""
        return self.code or reference_of_check(self.check)

    @property
    def is_blocking(self) -> bool:
        """True if the run cannot go on."""
        return self.severity in (Severity.BLOCKS, Severity.LOCKED_BY_OTHER_RUN)

    @property
    def is_ignorable(self) -> bool:
        """True if it blocks, and ``--ignore-check`` would pass it. No guard has seen a silent host."""
        return self.severity is Severity.BLOCKS and bool(self.if_ignored) and not self.silent

    @property
    def needs_attention(self) -> bool:
        """True for a problem that the run does not take care of by itself."""
        return self.severity != Severity.OK and not self.has_mark(NO_ACTION)

    @property
    def rules_out_old_data(self) -> bool:
        """True if it says that no host has old data which a rollback could read."""
        return self.has_mark(NO_WAY_BACK) or self.has_mark(SALVAGED_SOURCE)

    def is_bare_pass(self, hosts: Sequence[str]) -> bool:
        """Return True if it only says that all is well, on one of these hosts or with the whole plan."""
        return self.severity is Severity.OK and not self.data and self.host in ("", *hosts)

    def answers_to(self, reference: str) -> bool:
        """Return True for its own reference, and for that of its check."""
        return reference in (self.reference, reference_of_check(self.check))

    def ignoring_fields(self) -> dict[str, object]:
        """Return what the journal and JSON say about ignoring it."""
        if self.ignored:
            return {"reference": self.reference, "ignored": True}
        if self.is_ignorable:
            return {"reference": self.reference, "ignorable": True, "if_ignored": self.if_ignored}
        return {"ignorable": False} if self.is_blocking else {}

    def journal_fields(self) -> dict[str, object]:
        """Return the fields that its line in the journal always has."""
        fields: dict[str, object] = {"check": self.check, "severity": self.severity, "saw": self.saw, "do": self.do}
        if self.severity is Severity.WARNS and self.rank is not Rank.UNRANKED:
            fields["rank"] = self.rank
        return fields | self.ignoring_fields()

    def has_mark(self, mark: Mapping[str, Any]) -> bool:
        """Return True if the finding's data has a mark, such as ``ADVICE_FOR_LATER``."""
        return mark.items() <= self.data.items()

    def __post_init__(self) -> None:
        if isinstance(self.do, TriageAdvice):
            object.__setattr__(self, "for_triage", self.do)
        redacted_saw = redact(cut_middle(self.saw, 2 * MAX_FINDING_LENGTH))
        object.__setattr__(self, "saw", cut_middle(one_line(redacted_saw), MAX_FINDING_LENGTH))
        object.__setattr__(self, "do", one_line(cut_middle(self.do, MAX_FINDING_LENGTH)))
