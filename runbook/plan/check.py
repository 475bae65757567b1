"""The base class of read-only checks, the lists in which operations name them, and the step that runs such a list.

A check judges the answers of all hosts together, without I/O. ``runbook.restore.checks.runner`` asks all hosts at once
for all checks. A plain check sends a host either a fixed list of commands, or none.
``runbook.control_plane.checks.surveyed`` has the base classes for a check that needs more: named facts, a look at this
machine, or a member's disk.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, ClassVar

from runbook.plan.finding import Finding, Rank, Severity, reference_of_check
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.step import EMPTY_PROBE, Action, Command, Probe, Result, RunInputs, Step, Target
from runbook.plan.unknown_answer import UnknownAnswer

Answers = Mapping[str, tuple[Result, ...]]
"""By host name, one result for each command from ``host_commands``, in order."""

UNVERIFIED_RESULT = "a cluster that does not work would count as verified, and `finish` would remove its old data"
"""What each check of the verification ``guards`` against. It holds nothing up, because all steps have run by then."""


class Check(ABC):
    """One check. The first line of the docstring is its title in every table."""

    advice: ClassVar[str] = "Follow the advice in the message."
    """What to do in general if the check does not pass, for the list of references. Findings have the exact advice."""
    severity: ClassVar[Severity] = Severity.BLOCKS
    """The worst severity that the check reports for a host; every check may also warn."""
    rank: ClassVar[Rank] = Rank.UNRANKED
    """The rank of its findings, unless a warning names its own. Never MINOR: a look that fails has this rank too."""
    if_ignored: ClassVar[str | None] = None
    """For a check that predicts whether something will work: what happens if it is right, and is ignored. It goes on
    from "If the check is right, ". A check that can block has this, or ``guards``, or both."""
    guards: ClassVar[str | None] = None
    """For a check that guards data or exclusive access: the harm that it prevents. It goes on from "Without it, ".
    Nobody can ignore it, so ``advice`` must be a way out. With both, only findings of ``predicts`` can be ignored."""
    is_never_ignored: ClassVar[bool] = False
    """For a guard that judges every result itself, or asks no host. Any other guard can be ignored as long as it blocks
    only because a command has given an unrecognised result."""
    cluster_facts: ClassVar[tuple[str, ...]] = ()
    """For a guard: the facts of which one host's answer is enough, because all hosts would give the same. Each is the
    ``field`` of a fact, or ``OWN_QUESTION``. The guard needs every answer that is not listed here or below."""
    optional_facts: ClassVar[tuple[str, ...]] = ()
    """For a guard: the facts without which it is still safe."""
    codes: ClassVar[tuple[str, ...]] = ()
    """The more exact references that its blocking findings can have. People see them, and may type them."""
    predicting_codes: ClassVar[tuple[str, ...]] = ()
    """Those of them that can be ignored."""
    round: ClassVar[int] = 2
    """When the check runs. 0: opens the connections; hosts that do not answer are skipped from then on. 1: needs open
    connections because it measures time, or ends the other checks because a host is locked. 2: everything else."""
    always_recorded: ClassVar[bool] = False
    """The journal has its findings even if all is well, because the result of the run needs their data."""
    proves: ClassVar[str] = ""
    """What works if a check of the verification has passed, for the result.

    It may use ``{saw}``, ``{hosts}``, and ``{data}`` for the data that the run has put in place.
    """
    fetches_snapshot: ClassVar[bool] = False
    """It reads the snapshot on this machine, so one on a node is downloaded, unless that node is silent or left out."""
    needs_download: ClassVar[bool] = False
    """It needs other data on this machine, such as a member's log. Triage leaves it to the run."""
    skip_on_catch_up: ClassVar[bool] = False
    """Concerns the snapshot, or the cluster before the restore. Skipped for an absent node that comes back after the
    others were restored."""

    guards_lock: ClassVar[bool] = False
    """Locking a host relies on it, so it is also repeated between the prompt and the lock."""
    watches_wait: ClassVar[bool] = False
    """It reports what has happened while the prompt was waiting, so it is repeated at that moment too."""
    reads_data: ClassVar[bool] = False
    """It reads the members' databases or logs. The last look repeats that only after a wait, or a sign of change."""
    why_unchanging: ClassVar[str] = ""
    """Why its answer cannot change during a run. Without that, a guard is repeated directly before the outage, and a
    prediction after a wait. Neither may mind the files that the run has prepared by then."""
    _id: ClassVar[str]

    def __init_subclass__(cls, id: str = "") -> None:
        """Record the check's ID.

        The ID is public, so it stays when the class is renamed. Only a base class of other checks has none.
        """
        super().__init_subclass__()
        cls._id = id

    @classmethod
    def id(cls) -> str:
        """Return the check's name in the journal and in JSON. Raises TypeError if it has none."""
        if not cls._id:
            raise TypeError(f'check {cls.__name__} has no ID; write class {cls.__name__}(Check, id="{cls.__name__}")')
        return cls._id

    @classmethod
    def reference(cls) -> str:
        """Return the check's stable reference in messages and documents, such as ``disk-space``."""
        return reference_of_check(cls.id())

    @classmethod
    def title(cls) -> str:
        """Return the first line of the docstring, without its full stop."""
        return (cls.__doc__ or cls.__name__).strip().splitlines()[0].rstrip(".")

    @classmethod
    def may_ignore_unrecognised_results(cls) -> bool:
        """Return True for a guard whose ID passes a result that runbook does not recognise, and nothing else."""
        return bool(cls.guards) and cls.guards != UNVERIFIED_RESULT and not cls.is_never_ignored

    def applies(self, plan: Plan) -> bool:
        """Return True if the plan needs this check."""
        return True

    def retry_seconds(self, plan: Plan) -> float:
        """Return for how many seconds a blocking check is repeated; 0 means once."""
        return 0.0

    def can_do_without(self, plan: Plan, answers: Answers, unknown: UnknownAnswer) -> bool:
        """Return True if a guard may pass although this answer is missing. Override it if that depends on the plan."""
        if unknown.fact in self.optional_facts:
            return True
        return unknown.fact in self.cluster_facts and unknown.is_answered_elsewhere

    def final_check(self) -> Check | None:
        """Return a part of the check that costs too much to be repeated. It runs once, after all checks have passed."""
        return None

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Return the read-only commands for this host: always the same list, which ``judge`` unpacks, or none."""
        return ()

    def all_host_commands(self, target: Target) -> Sequence[Command]:
        """Return all that this host may be asked for the check."""
        return tuple(self.host_commands(target))

    def local_commands(self, plan: Plan, inputs: RunInputs) -> Sequence[Command]:
        """Return commands for the responder's machine; their results have the host name ""."""
        return ()

    @abstractmethod
    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Yield findings from the answers of all hosts.

        An unknown result (``code`` None) is a host that did not answer. Only the connection check reports these hosts.
        """

    # Shorthands for subclasses.
    def ok(self, host: str, saw: str, data: Mapping[str, Any] | None = None) -> Finding:
        """Return a finding that all is well on this host. ``data``: the figures in ``saw``."""
        return Finding(self.id(), host, Severity.OK, saw, data=data or {})

    def warns(
        self, host: str, saw: str, do: str, data: Mapping[str, Any] | None = None, *, rank: Rank | None = None
    ) -> Finding:
        """Return a warning; the restore continues. ``data``: the figures in ``saw``."""
        return Finding(self.id(), host, Severity.WARNS, saw, do, data=data or {}, rank=rank or self.rank)

    def blocks(self, host: str, saw: str, do: str) -> Finding:
        """Return a finding that prevents the restore. It can be ignored if the check only predicts."""
        if_ignored = None if self.guards else self.if_ignored
        return Finding(self.id(), host, Severity.BLOCKS, saw, do, if_ignored=if_ignored, rank=self.rank)

    def predicts(self, host: str, saw: str, do: str) -> Finding:
        """Return a blocking finding that can be ignored, although the check also guards.

        The check must still judge all that it guards on this host.
        """
        return Finding(self.id(), host, Severity.BLOCKS, saw, do, if_ignored=self.if_ignored, rank=self.rank)


@dataclass(frozen=True)
class CheckList:
    """Checks that run together, in the order of their table."""

    name: str
    checks: tuple[Check, ...]

    def __iter__(self) -> Iterator[Check]:
        return iter(self.checks)

    def only(self, predicate: Callable[[Check], bool]) -> CheckList:
        """Return the list with some of its checks."""
        return replace(self, checks=tuple(filter(predicate, self.checks)))


class CheckStep(Step, base=True):
    """A step that changes nothing, and is done when none of its checks blocks."""

    @property
    @abstractmethod
    def checks(self) -> CheckList:
        """The step's checks. A step imports them here, because `status` and `report` need the steps, but no check."""

    def describe_changes(self) -> str:
        """Return that the step changes nothing."""
        return "nothing"

    def select_targets(self, nodes: Sequence[Target], workers: Sequence[Target]) -> tuple[Target, ...]:
        """Return all hosts: each check decides what it asks which of them."""
        return (*nodes, *workers)

    def do(self, target: Target) -> Sequence[Action]:
        """Return no action."""
        return []

    def done(self, target: Target) -> Probe:
        """Return no question: the checks decide."""
        return EMPTY_PROBE


def plan_hosts(plan: Plan) -> tuple[Node | Worker, ...]:
    """Return all hosts of the plan."""
    return (*plan.nodes, *plan.workers)


def hosts_that_answered[PlanHost: (Node, Worker, Node | Worker)](
    answers: Answers, hosts: Iterable[PlanHost]
) -> Iterator[tuple[PlanHost, tuple[Result, ...]]]:
    """Yield the hosts that answered every command. The connection check reports the others."""
    for host in hosts:
        results = answers.get(host.name, ())
        if results and not any(result.unknown for result in results):
            yield host, results
