"""The state of a run as its journal tells it: its steps, the outage times, the responder's consent."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import Any, NamedTuple

from runbook.base.clock import seconds_between
from runbook.engine.runs import migrations
from runbook.engine.runs.custom_steps import CustomStepRecord
from runbook.engine.runs.entries import CheckResult, EngineStart, Entry, Revival, StepChange, entries_of, entry_of
from runbook.engine.runs.journal import Line
from runbook.plan.custom_step import LOCAL
from runbook.plan.edits import NO_EDITS, ChosenEdits
from runbook.plan.events import Event
from runbook.plan.finding import Finding
from runbook.plan.generation import FIRST_GENERATION, OLD_DATA, Generation
from runbook.plan.kept_files import KeptPath
from runbook.plan.reason import PAUSED, PREPARING_FAILED
from runbook.plan.recovery_report import RecoveryReport
from runbook.plan.repair import Repair
from runbook.plan.repairs import repairs_in_header
from runbook.plan.run_status import RunStatus
from runbook.plan.states import FINISHED, NOT_BEGUN, StepState, parse_journalled_answer
from runbook.plan.step import Effect
from runbook.snapshots.comparison.count import LossCount

EXCLUDED_NODES_FIELD = "left_out"
"""Field of the first line: the nodes that a repair does without. Unlike absent nodes, they have no pending steps."""
IGNORED_CHECKS = "ignored_checks"
"""Field of the first line, and of each engine's: what ``--ignore-check`` has named."""
RECOVERED = "recovered"
"""The field of the first line that says how the snapshot was built from a write-ahead log."""
SNAPSHOT_GIVEN = "snapshot_given"
"""In the first line: ``--snapshot`` has replaced the source in the plan's file."""
SNAPSHOT_OPTION = "snapshot_option"
"""In the first line: the value of that option, with parts such as ``check=`` that are not part of the source."""
OWN_STORE = "plan_store"
"""In the first line: the store that the plan's file names, if ``--snapshot`` has replaced its source."""
STORE_SNAPSHOT_URL_FIELD = "snapshot_found"
"""Field of the first line: the URL of the snapshot found in a store. Later engines use the same snapshot."""
SNAPSHOT_STAMP = "snapshot_stamp"
"""Field of the first line: ``Snapshot.stamp``, if there is one."""


class Outage(NamedTuple):
    """A time during which the API servers, or the controllers, are stopped."""

    start: datetime
    end: datetime | None = None


class KeptSnapshot(NamedTuple):
    """The copy of the approved snapshot that a rollback has left, because it may be the only one."""

    host: str
    path: str


class WantedData(NamedTuple):
    """The hosts on which a rollback has found data, and those with writes that the rollback's source lacks."""

    with_data: tuple[str, ...] = ()
    passed_over: tuple[str, ...] = ()


@dataclass(frozen=True)
class Pause:
    """The pause at which a run waits. Its name and message are a plan's text, and may have come from a host."""

    step_id: str
    name: str
    message: str

    def document(self) -> dict[str, str]:
        """Return the value of ``paused`` in JSON."""
        return {"step": self.name, "id": self.step_id, "message": self.message}


@dataclass(frozen=True)
class EarlierGeneration:
    """The state before a generation began; restored if that generation is undone."""

    generation: Generation
    steps: dict[str, StepState]
    absent: dict[str, dict[str, StepState]]
    may_have_served: bool
    halted_from: RunStatus | None
    rollback_why: str
    rollback_reason: str
    open_outage_start: datetime | None
    """Start of the outage that was not over by then; None if there was none."""
    controller_stops: tuple[Outage, ...] = ()
    edits: ChosenEdits = NO_EDITS
    unwritten_transactions: tuple[int, ...] | None = None


@dataclass
class RunHistory:
    """The derived state. ``steps`` has the newest generation's steps by ID, in the order in which they started."""

    effects: Mapping[Effect, str]
    """The ID of the step with each effect."""
    run_id: str = ""
    status: RunStatus = RunStatus.PLANNED
    halted_from: RunStatus | None = None
    why: str = ""
    reason: str = ""
    """The code that belongs to ``why``, see ``runbook.plan.reason``."""
    rollback_why: str = ""
    rollback_reason: str = ""
    steps: dict[str, StepState] = field(default_factory=dict)
    custom_steps: dict[str, CustomStepRecord] = field(default_factory=dict)
    """The custom steps by ID, in the order of the run."""
    header: dict[str, Any] = field(default_factory=dict)
    closed: bool = False
    finishing: bool = False
    """`finish` has started to remove the run's files from the hosts: rollback is no longer possible."""
    failures_accepted: bool = False
    served_at: str = ""
    """Time (RFC 3339) of the last check by `finish`, if all hosts served; else ""."""
    not_serving: dict[str, str] = field(default_factory=dict)
    """Hosts that did not serve at the last check by `finish`, with their answers, if the responder accepted that."""
    manifest_changes: tuple[dict[str, str], ...] = ()
    """Accepted changes of manifests: time, host, file, and the SHA-256 before and after."""
    may_have_served: bool = False
    """An API server of the newest generation was started, or may have been: there may be writes to lose."""
    generation: Generation = FIRST_GENERATION
    """The newest generation: which data its steps put in place."""
    earlier_generations: list[EarlierGeneration] = field(default_factory=list)
    """The state before each generation that a rollback has started and not undone."""
    generation_count: int = 0
    """Number of generations that rollbacks have started, undone ones included."""
    election_figures: dict[str, str] = field(default_factory=dict)
    """Each host's figures, as the newest rollback saw them."""
    wanted_back: dict[int, WantedData] = field(default_factory=dict)
    """By the generation that has set it aside, the data that a rollback has read in order to restore it."""
    is_old_data_restorable: bool | None = None
    """Whether the newest rollback has found old data that it could restore; None if none has looked."""
    consented: bool = False
    """The responder has agreed to discard the writes to the restored cluster, or to give a repair up."""
    manual_instructions: tuple[str, ...] = ()
    """Manual instructions for the hosts on which a rollback is stuck."""
    kept_snapshot: KeptSnapshot | None = None
    edits: ChosenEdits = NO_EDITS
    """The newest choice of edits for the objects that the newest generation puts in place."""
    unwritten_transactions: tuple[int, ...] | None = None
    """Those of their transactions that etcd did not apply; None until a host has reported them."""
    take_back_command: str = ""
    """If the hosts refused this engine for a newer one: the command that takes the run back; else ""."""
    superseded_at: datetime | None = None
    ended_elsewhere: bool = False
    """The run was ended without this journal: on another machine, or by hand."""
    absent: dict[str, dict[str, StepState]] = field(default_factory=dict)
    """Absent nodes, with the state of each step on each node, which shows the pending steps."""
    replaced_in_generation: dict[str, int] = field(default_factory=dict)
    """For each absent node whose member was found to be removed or replaced: the generation that has found that."""
    closed_without: dict[str, str] = field(default_factory=dict)
    """Hosts without which the run was closed, with the reason. The run's files are still on them."""
    kept: tuple[KeptPath, ...] = ()
    """What `finish` has left on the hosts on purpose."""
    not_found_on: tuple[str, ...] = ()
    """Hosts on which a later `finish` found no directory of the run. Their addresses may lead to other machines."""
    owners: tuple[str, ...] = ()
    """Owner tokens of all engines of this journal. A later engine may claim the same hosts again."""
    settings_base: str = ""
    """Base directory for relative paths in the settings from ``resume --plan``; "" if there are none."""
    settings_sha256: str = ""
    """SHA-256 of the settings' text; a text with another one does not belong to this run."""
    unapproved_digest: str = ""
    """Digest of an adopted run's `on: local` checks and steps that are not approved yet; "" if there are none."""
    status_claimed_by_copy: str = ""
    """The run's final state according to a copy of the journal; "" once the hosts have been asked again."""
    loss: LossCount | None = None
    """The restore's loss, once it is counted in the old data."""
    discarded_by_generation: dict[int, LossCount] = field(default_factory=dict)
    """By generation, what a rollback has discarded."""
    counts_by_generation: dict[int, list[LossCount]] = field(default_factory=dict)
    """All counts of the data that each generation has set aside. There is a further one after a node has returned."""
    build_with_other_steps: dict[str, Any] = field(default_factory=dict)
    """The newest build that has continued the run with other steps than the previewed ones; empty if none has."""
    outages: list[Outage] = field(default_factory=list)
    controller_stops: list[Outage] = field(default_factory=list)
    """The times without scheduler and controller-manager. Each begins with an outage, and outlasts it."""
    lines: Sequence[Line] = field(default=(), repr=False, compare=False)
    """The replayed lines."""

    def entries[EntryType: Entry](self, kind: type[EntryType]) -> list[EntryType]:
        """Return the journal's entries of one kind, in order."""
        return entries_of(self.lines, kind)

    def last_change(self, step: str, generation: int | None = None) -> StepChange:
        """Return the step's newest change on all participating hosts; a pending one if there is none."""
        changes = [change for change in self.entries(StepChange) if change.step == step and not change.returning_node]
        if generation is not None:
            changes = [change for change in changes if change.generation == generation]
        return changes[-1] if changes else StepChange({})

    @property
    def check_results(self) -> list[CheckResult]:
        """The results that still count. A step or a single check that runs again replaces only its own."""
        earlier: dict[tuple[str, str], list[CheckResult]] = {}
        newest: dict[tuple[str, str], list[CheckResult]] = {}
        for entry in (entry_of(line) for line in self.lines if line["event"] not in (Event.BEGIN, Event.END)):
            if isinstance(entry, CheckResult):
                newest.setdefault((entry.step, entry.check), []).append(entry)
            elif isinstance(entry, StepChange | EngineStart):
                earlier |= newest
                newest = {}
            if isinstance(entry, StepChange) and entry.to == StepState.ACTING and not entry.returning_node:
                earlier = {(step, check): group for (step, check), group in earlier.items() if step != entry.step}
        return [result for group in (earlier | newest).values() for result in group]

    @property
    def findings(self) -> list[Finding]:
        """The findings of :attr:`check_results`."""
        return [result.finding for result in self.check_results]

    @property
    def last_findings(self) -> list[Finding]:
        """The findings of each check in the last step that has run it."""
        results = self.check_results
        last_steps = {result.check: result.step for result in results}
        return [result.finding for result in results if last_steps[result.check] == result.step]

    @property
    def ignored_checks(self) -> list[str]:
        """What ``--ignore-check`` has named in any command of the run."""
        lines = [self.header, *(start.line for start in self.entries(EngineStart))]
        return sorted({reference for line in lines for reference in line.get(IGNORED_CHECKS, ())})

    @property
    def repairs(self) -> tuple[Repair, ...]:
        """The repairs of the run's plan; empty for a restore."""
        return repairs_in_header(self.header)

    @property
    def recovery(self) -> RecoveryReport | None:
        """How the run's snapshot was built; None if it was not built from a log."""
        stored = self.header.get(RECOVERED)
        return RecoveryReport.from_stored(stored) if stored else None

    @property
    def is_on_fresh_hosts(self) -> bool:
        """True for a restore on new machines."""
        return self.header.get("fresh_hosts") is True

    @property
    def api_only_hosts(self) -> list[str]:
        """The nodes with an API server, but no member. There are none unless etcd is external."""
        return list(self.header.get("api_hosts", ()))

    @property
    def etcd_only_hosts(self) -> list[str]:
        """The members' hosts that have no API server."""
        return list(self.header.get("etcd_only", self.members if self.api_only_hosts else ()))

    @property
    def etcd_unit(self) -> str:
        """The name of etcd's unit; "" for a static pod."""
        return str(self.header.get("etcd_unit", ""))

    @property
    def members(self) -> list[str]:
        """The nodes with an etcd member."""
        return [name for name in self.header.get("nodes", ()) if name not in self.api_only_hosts]

    @property
    def non_participants(self) -> tuple[str, ...]:
        """The nodes that do not take part now: the absent ones, and those that a repair has never needed."""
        return (*self.header.get(EXCLUDED_NODES_FIELD, ()), *self.absent)

    @property
    def replaced_nodes(self) -> list[str]:
        """The absent nodes whose pending steps cannot run. A late rollback makes new members, and so includes them."""
        return [name for name in self.absent if self.replaced_in_generation.get(name) == self.generation.number]

    @property
    def awaited_nodes(self) -> list[str]:
        """The absent nodes that can still catch up."""
        return [name for name in self.absent if name not in self.replaced_nodes]

    @property
    def is_unsigned(self) -> bool:
        """True if the run was begun without signatures; see :mod:`runbook.engine.runs.migrations`."""
        return migrations.is_of_first_release(self.header)

    @property
    def build(self) -> dict[str, Any]:
        """The program that started the run: ``version``, ``installed``, and ``steps_digest`` ("" if not recorded)."""
        return {
            "version": self.header.get("version", ""),
            "installed": migrations.read_installed(self.header),
            "steps_digest": self.header.get("steps_digest", ""),
        }

    @property
    def set_aside_writes(self) -> LossCount | None:
        """The count of the writes in the data which the newest generation has set aside."""
        return self.discarded_by_generation.get(self.generation.number) if self.generation.is_rollback else self.loss

    @property
    def hosts_with_only_copy(self) -> tuple[str, ...]:
        """The hosts with old data that the responder wanted back, and that the cluster does not have."""
        if not self.generation.is_rollback:
            return self.wanted_back.get(self.generation.number, WantedData()).with_data
        wanted = self.wanted_back.get(self.generation.base_number, WantedData())
        return wanted.passed_over if self.generation.data_to_restore == OLD_DATA else ()

    def outage_seconds(self, now: datetime | None = None) -> float:
        """Return the total length of the run's outages in seconds; 0 if there were none.

        If another machine took the run over, count only until then: this journal does not know the rest.
        """
        return self._total_seconds(self.outages, now)

    def controllers_stopped_seconds(self, now: datetime | None = None) -> float:
        """Return how long the run has had the controllers stopped. That includes :meth:`outage_seconds`."""
        return self._total_seconds(self.controller_stops, now)

    def _total_seconds(self, outages: Sequence[Outage], now: datetime | None) -> float:
        open_end = self.known_until if self.superseded_at or now is None else now
        lengths = (seconds_between(outage.start, outage.end or open_end) for outage in outages)
        return round(sum(lengths), 3)

    @property
    def known_until(self) -> datetime:
        """The end of this journal's knowledge: now, or the time when another machine took the run over.

        Never before the last line, even if this machine's clock was set back.
        """
        if self.superseded_at:
            return self.superseded_at
        now = datetime.now(UTC)
        return max(now, line_time(self.lines[-1])) if self.lines else now

    @property
    def outage_start(self) -> datetime | None:
        """Start of the newest outage; None if there was none."""
        return self.outages[-1].start if self.outages else None

    @property
    def outage_end(self) -> datetime | None:
        """End of the newest outage; None if there was none, or if it continues."""
        return self.outages[-1].end if self.outages else None

    @property
    def in_outage(self) -> bool:
        """True if the control plane is down now."""
        return bool(self.outages) and self.outages[-1].end is None

    @property
    def are_controllers_stopped(self) -> bool:
        """True if this run has stopped the controllers, and has not seen them run again."""
        return bool(self.controller_stops) and self.controller_stops[-1].end is None

    @property
    def pause(self) -> Pause | None:
        """The pause at which the run waits; None if it goes on, has halted for another reason, or is over."""
        record = self.custom_steps.get(self.current_step)
        if record is None or self.status != RunStatus.HALTED or self.reason != PAUSED or self.closed:
            return None
        answer = self.last_change(record.step.id).saw.get(LOCAL, "")
        return Pause(record.step.id, record.step.name, parse_journalled_answer(answer).reason_text)

    @property
    def is_outdated(self) -> bool:
        """True if the run continues, or has ended, without this journal, which is out of date."""
        return bool(self.take_back_command) or self.ended_elsewhere

    @property
    def never_began(self) -> bool:
        """True if the engine ended before the journal's first line, so that no host knows of the run."""
        return bool(self.run_id) and not self.lines

    @property
    def display_status(self) -> str:
        """The state, for display. A refused run is not called rolled back, and a paused one is not called halted."""
        return self.qualify_status("paused" if self.pause else str(self.status))

    def qualify_status(self, status: str) -> str:
        """Return this word for the state, with what has become of the run."""
        if self.was_refused:
            return "refused"
        if self.never_began:
            return "never began"
        if self.is_outdated:
            return f"{status} (then {'ended' if self.closed else 'taken over'} by another machine)"
        return f"{status}, closed" if self.closed else status

    @property
    def can_retry_undos(self) -> bool:
        """True if the undo of a custom step has failed, and another `runbook rollback` would try it again."""
        return not (self.closed or self.finishing) and any(
            record.can_retry_undo for record in self.custom_steps.values()
        )

    @property
    def was_refused(self) -> bool:
        """True if a check or the preparation failed, and the prepared files were removed before any outage.

        The state is ``rolled-back``, but the run is displayed as refused, unless a custom step has left a change.
        """
        if any(record.is_in_effect for record in self.custom_steps.values()):
            return False
        return self.status == RunStatus.ROLLED_BACK and self.rollback_reason == PREPARING_FAILED

    @property
    def is_over(self) -> bool:
        """True if a plan's file no longer means this run."""
        return self.closed or self.was_refused or (self.is_left_for_snapshot and not self.has_begun_to_replace_data)

    @property
    def is_left_for_snapshot(self) -> bool:
        """True if the rollback is done everywhere, and has kept the snapshot."""
        has_work = self.finishing or self.can_retry_undos or any(map(self.was_lock_begun_on, self.absent))
        return self.kept_snapshot is not None and self.status == RunStatus.ROLLED_BACK and not has_work

    @property
    def has_begun_to_replace_data(self) -> bool:
        """True if a restore has got beyond its preparation."""
        return self.has_effect_begun(Effect.BEGINS_OUTAGE) or self.has_effect_begun(Effect.REPLACES_DATA)

    @property
    def failed_transactions(self) -> Sequence[int]:
        """The transactions of the edits that are not known to be written, although their step is over."""
        if self.unwritten_transactions is not None:
            return self.unwritten_transactions
        has_ended = self.status in (RunStatus.COMPLETE, RunStatus.UNVERIFIED)
        is_over = has_ended or self.state_of_effect(Effect.WRITES_EDITS) in FINISHED
        return range(1, self.edits.transaction_count + 1) if is_over else ()

    @property
    def has_had_files_on_hosts(self) -> bool:
        """True if the run got its directory on every node that takes part."""
        return self.steps.get(self.step_with_effect(Effect.LOCKS)) in (*FINISHED, StepState.UNDONE)

    @property
    def last_holder(self) -> str:
        """Who has worked on the run last, as ``user@machine``."""
        lines = [self.header, *(engine.line for engine in self.entries(EngineStart))]
        return str(lines[-1].get("holder", "an unknown user"))

    def has_begun(self, step: str) -> bool:
        """Return True if the step was started, or may have been, in the newest generation."""
        return self.steps.get(step, StepState.PENDING) not in NOT_BEGUN

    def step_with_effect(self, effect: Effect) -> str:
        """Return the ID of the step with this effect; "" if the run has none."""
        return self.effects.get(effect, "")

    def has_effect_begun(self, effect: Effect) -> bool:
        """Return True if the step with this effect has :meth:`has_begun`."""
        return self.has_begun(self.step_with_effect(effect))

    def state_of_effect(self, effect: Effect) -> StepState:
        """Return the state of the step with this effect in the newest generation."""
        return self.steps.get(self.step_with_effect(effect), StepState.PENDING)

    @property
    def revivals(self) -> list[Revival]:
        """Each time that somebody else was found to have started services in the newest generation's outage."""
        return [revival for revival in self.entries(Revival) if revival.generation == self.generation.number]

    @property
    def was_revived(self) -> bool:
        """True if there are :attr:`revivals`."""
        return bool(self.revivals)

    @property
    def was_served_amid_swap(self) -> bool:
        """True if somebody else has let clients use the incoming data, although its swap is not finished."""
        was_served = any(self.generation.incoming_data in revival.served for revival in self.revivals)
        return was_served and self.state_of_effect(Effect.REPLACES_DATA) not in FINISHED and not self.is_on_fresh_hosts

    @property
    def is_given_up(self) -> bool:
        """True if the responder has agreed to end a repair half-way."""
        return self.consented and bool(self.repairs)

    def is_too_late_to_undo(self, undoable_until: str) -> bool:
        """Return True if a rollback leaves a step as it is, because the undo might stop a voter."""
        return bool(undoable_until) and (self.has_begun(undoable_until) or self.is_given_up)

    @property
    def before_generation(self) -> RunHistory:
        """The run as it was before its newest generation; unchanged if no rollback has started one."""
        if not self.earlier_generations:
            return self
        earlier = self.earlier_generations[-1]
        return replace(
            self,
            generation=earlier.generation,
            steps=earlier.steps,
            may_have_served=earlier.may_have_served,
            earlier_generations=self.earlier_generations[:-1],
            status=self.generation.previous_status or self.status,
            halted_from=earlier.halted_from,
            rollback_why=earlier.rollback_why,
            rollback_reason=earlier.rollback_reason,
            edits=earlier.edits,
            unwritten_transactions=earlier.unwritten_transactions,
        )

    @property
    def before_rollbacks(self) -> RunHistory:
        """The run as it was before its first late rollback."""
        return self.before_generation.before_rollbacks if self.earlier_generations else self

    def has_ever_begun(self, step: str) -> bool:
        """Return True if the step was started in any generation."""
        earlier_states = (earlier.steps.get(step, StepState.PENDING) for earlier in self.earlier_generations)
        return self.has_begun(step) or any(state not in NOT_BEGUN for state in earlier_states)

    @property
    def is_data_exposed(self) -> bool:
        """True if clients may have seen the newest generation's data: it is in place on all hosts, and was served.

        A host's report of a started API server is not enough: data that was never swapped in was never seen. New
        machines have no old data that would have to come back above what clients have seen.
        """
        in_place = self.steps.get(self.step_with_effect(Effect.REPLACES_DATA)) in FINISHED
        return self.may_have_served and in_place and not self.is_on_fresh_hosts

    @property
    def is_undoing_generation(self) -> bool:
        """True if the newest generation of a rollback is being undone."""
        undo_states = (StepState.UNDOING, StepState.UNDONE, StepState.STUCK)
        states = (state for step, state in self.steps.items() if step not in self.custom_steps)
        return self.generation.is_rollback and any(state in undo_states for state in states)

    def was_lock_begun_on(self, absent_node: str) -> bool:
        """Return True if an absent node may have something of the run: the lock step was at least started there."""
        return self.absent[absent_node].get(self.step_with_effect(Effect.LOCKS), StepState.PENDING) not in NOT_BEGUN

    @property
    def discarded_data_host(self) -> str:
        """The host on which a rollback saved the discarded data as a snapshot, if possible: the first participant.

        "" if no API server was ever started (nothing to save), or if etcd has not been stopped again yet.
        """
        if self.is_on_fresh_hosts:
            return ""
        if self.generation.is_rollback:
            stop = self.last_change(self.step_with_effect(Effect.STOPS_ETCD), self.generation.number)
            return next(iter(stop.saw), "") if stop.to == StepState.DONE else ""
        start = self.last_change(self.step_with_effect(Effect.STARTS_ETCD))
        return next(iter(start.saw), "") if start.to == StepState.UNDONE and self.may_have_served else ""

    def done_at(self, step: str) -> str:
        """Return when the step was last seen done on all participating hosts (RFC 3339); "" if it is not done."""
        change = self.last_change(step)
        return change.at if change.to in FINISHED else ""

    @property
    def current_step(self) -> str:
        """The current step: the last one with a change of state; "" before the first."""
        return next(reversed(self.steps), "")


def line_time(line: Line) -> datetime:
    """Return the time of a line."""
    return datetime.fromisoformat(line["at"])
