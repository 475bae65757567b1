"""An operation's procedure for the engine, the preview and the reports: steps, and related probes and commands."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import takewhile

from runbook.plan.check import CheckList, CheckStep
from runbook.plan.generation import Generation
from runbook.plan.plan import Plan
from runbook.plan.step import EMPTY_PROBE, Command, Effect, Probe, Step, Target

_EDITING = frozenset((Effect.STAGES_EDITS, Effect.WRITES_EDITS))

IDLE_STEPS = "idle_steps"
"""In a journal's first line: the steps that have no work."""


@dataclass(frozen=True)
class OutageQuestions:
    """What is asked to see whether an outage still holds."""

    probe_swapped: Callable[[Target], Probe]
    """The incoming data is in the place that etcd reads."""
    probe_api_ready: Callable[[Target], Probe]
    log_position_command: Callable[[Target], Command]
    """Prints where the member's log ends."""
    probe_clients_wrote: Callable[[Target, str, bool], Probe]
    """The log has a client's write after this position. The flag says whether the member has swapped its data."""


@dataclass(frozen=True)
class Procedure:
    """A restore or a repair: its steps with their checks, and related probes and commands."""

    name: str
    """The name in the journal's first line."""
    steps: tuple[Step, ...]
    probe_may_swap_back: Callable[[Target], Probe]
    """Asked before anything is undone."""
    probe_may_begin_generation: Callable[[Target], Probe]
    """Asked before a generation begins."""
    sweep: Callable[[Target, Sequence[str]], Sequence[Command]]
    """Removes the run's traces for ``finish``. Data goes only if it is named; it prints the paths of the rest."""
    outage_questions: OutageQuestions
    rollback_steps: tuple[Step, ...] = ()
    """The steps of a generation, which is a rollback that restores. Those that are also in ``steps`` and come before
    the snapshot are done once per run."""
    manual_commands: Callable[[Target], Sequence[str]] = lambda _: ()
    """Commands to type on a host if a rollback cannot continue."""
    probe_old_data_present: Callable[[Target], Probe] = lambda _: EMPTY_PROBE
    """The part of ``probe_may_swap_back`` that a person can correct: the old data is still where the run put it."""
    data_repair_commands: Callable[[Target], Sequence[str]] = lambda _: ()
    """Commands to type to correct ``probe_old_data_present``."""
    probe_snapshot_staged: Callable[[Target], Probe] = lambda _: EMPTY_PROBE
    """The host has the run's snapshot, with the approved checksum."""
    probe_swept: Callable[[Target], Probe] = lambda _: EMPTY_PROBE
    """Nothing of the run is left on the host."""
    probe_no_data_copies: Callable[[Target], Probe] = lambda _: EMPTY_PROBE
    """No copy of the data is left on the host."""
    probe_serving: Callable[[Target], Probe] = lambda _: EMPTY_PROBE
    """Asked before ``sweep``: the cluster serves on the data that the run put in place."""
    probe_serving_old_data: Callable[[Target], Probe] = lambda _: EMPTY_PROBE
    """The same after a swap back: the cluster serves on the old data."""
    etcd_status: Callable[[Target], Command] = lambda _: Command(("false",), changes=False)
    """Asks the host's own etcd for its status, as JSON."""
    snapshot_stats: Callable[[Target], Command] = lambda _: Command(("false",), changes=False)
    """Asks the host that made a generation's snapshot for its SHA-256, its size and its status."""
    probe_data_is_from_this_run: Callable[[Target], Probe] = lambda _: EMPTY_PROBE
    """No later run has put other data in place."""
    list_swaps: Callable[[Target], Command] = lambda _: Command(("false",), changes=False)
    """Prints a path for each run that has put data in place on the host. The path ends with that run's ID."""
    probe_serving_any_data: Callable[[Target], Probe] = lambda _: EMPTY_PROBE
    """Asked instead of ``probe_serving`` if a later run has put other data in place."""
    probe_place_is_kept: Callable[[Target], Probe] = lambda _: EMPTY_PROBE
    """Asked of each member before a node catches up. Only a "no" with the code ``PLACE_LOST`` keeps that node out."""
    past_participle: str = "restored"
    """What a complete run has done to the cluster, for messages."""

    def steps_of(self, generation: Generation) -> tuple[Step, ...]:
        """Return the steps that put this generation's data in place."""
        steps = self.rollback_steps if generation.is_rollback else self.steps
        return steps if generation.protects else tuple(step for step in steps if _EDITING.isdisjoint(step.effects))

    @cached_property
    def effects(self) -> Mapping[Effect, str]:
        """The ID of the first step with each effect. A repair neither swaps data nor stops the whole control plane."""
        return {effect: step.id() for step in reversed((*self.steps, *self.rollback_steps)) for effect in step.effects}

    @property
    def once_per_run_steps(self) -> tuple[Step, ...]:
        """The steps that are done once per run, not once per generation."""
        return tuple(takewhile(lambda step: step in self.steps, self.rollback_steps))

    @property
    def check_lists(self) -> tuple[CheckList, ...]:
        """The checks of all steps."""
        steps = dict.fromkeys((*self.steps, *self.rollback_steps))
        return tuple(step.checks for step in steps if isinstance(step, CheckStep))

    @property
    def first_checks(self) -> CheckList:
        """The checks that run before anything is changed."""
        return self.check_lists[0]

    @property
    def last_checks(self) -> CheckList:
        """The checks of the serving cluster."""
        return next(step.checks for step in reversed(self.steps) if isinstance(step, CheckStep))

    @property
    def lock_step(self) -> Step:
        """The step that takes and releases the hosts' locks."""
        return self.step(self.effects[Effect.LOCKS])

    def name_of_step(self, step_id: str) -> str:
        """Return what screens call a step. One that only another release has keeps its ID."""
        step = self.find_step(step_id)
        if step is None:
            return step_id
        return step.title() if step.is_custom else step.name()

    def list_idle_steps(self, plan: Plan) -> list[str]:
        """Return the IDs of the steps that have no work in this plan."""
        return [step.id() for step in self.steps if not step.has_work(plan)]

    def find_step(self, step_id: str) -> Step | None:
        """Return a step by its id, or None."""
        return next((candidate for candidate in (*self.steps, *self.rollback_steps) if candidate.id() == step_id), None)

    def step(self, step_id: str) -> Step:
        """Return a step by its id. Raises KeyError."""
        matching_step = self.find_step(step_id)
        if not matching_step:
            raise KeyError(step_id)
        return matching_step
