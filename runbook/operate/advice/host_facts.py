"""The state of each host according to the journal: confirmed facts, their time, and the latest problem."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from runbook.engine.runs.entries import (
    CheckResult,
    Entry,
    HostCommand,
    Revival,
    Serving,
    StakesCompared,
    StateChange,
    StepChange,
    entry_of,
)
from runbook.engine.runs.journal import Line
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.advice.repair_outcome import leaves_cluster_down
from runbook.operate.before_the_run import had_no_data
from runbook.operate.registry import procedure_of_run
from runbook.plan import check_ids
from runbook.plan.check import CheckStep
from runbook.plan.custom_step import LOCAL
from runbook.plan.events import Event
from runbook.plan.generation import FIRST_GENERATION, Generation
from runbook.plan.procedure import Procedure
from runbook.plan.run_status import RunStatus
from runbook.plan.services import API_SERVER, ETCD
from runbook.plan.states import FINISHED, StepState, parse_journalled_answer
from runbook.plan.step import Effect, Phase, Scope

UNTOUCHED = "untouched by this run"
REMOVED = "no files of this run are left"
PARTLY_KEPT = "only the files that `runbook finish` has kept are left"
NOT_FOUND = "`runbook finish` found no directory of this run at this host's address, and removed nothing"
AS_BEFORE_THE_RUN = "data and services are as before the run"
APART_FROM_CUSTOM_STEPS = "apart from what your plan's custom steps did"
FAILED_CHECK_OF_FINISH = "did not pass the check of `runbook finish` ({why})"
SERVED = "served the cluster when `runbook finish` checked"
CLUSTER_UNVERIFIED = "{achieved}; no problem was found on this host, but the cluster is not verified"
"""For hosts that passed the last check, while that check or an earlier step failed on another host."""
VERIFIED_EARLIER = "{achieved}; the cluster was verified earlier, and must be verified again"
"""For a complete run that was adopted: a copy of the journal is not proof enough."""


class HostState(NamedTuple):
    """What is true of a host, the step that led to it (if any), and what remains from before (if anything)."""

    step_id: str
    text: str
    kept_text: str


def fill_in_data_labels(template: str, generation: Generation = FIRST_GENERATION, *, has_old_data: bool = True) -> str:
    """Fill in which data this generation puts in place, and which it keeps."""
    incoming = generation.incoming_data
    outgoing = generation.outgoing_data
    aside_text = f"the {outgoing} data is kept next to it" if has_old_data else "there was no old data to keep"
    return template.format(new=incoming, kept=outgoing, aside=aside_text)


@dataclass
class HostFact:
    """One host: its last confirmed state, and anything begun since then without confirmation.

    ``confirmed_by_step`` is the step whose postcondition is the state, "" if it is none. ``kept_text`` is what the host
    still has from before. ``answered_at`` is the time of its last answer (RFC 3339), "" if it never answered.
    ``is_silent``: it did not answer the last time.
    """

    state_text: str = UNTOUCHED
    kept_text: str = ""
    confirmed_by_step: str = ""
    unconfirmed_action: str = ""
    answered_at: str = ""
    problem: str = ""
    is_silent: bool = False

    def confirm(self, state: HostState) -> None:
        """Take over a state that the host has confirmed."""
        self.confirmed_by_step, self.state_text, self.kept_text = state

    @property
    def description(self) -> str:
        """The host's state, as far as known."""
        confirmed = "; ".join(part for part in (self.state_text, self.kept_text) if part)
        if self.unconfirmed_action:
            return f"{self.unconfirmed_action}, and the result is not confirmed; last confirmed state: {confirmed}"
        return confirmed

    def __str__(self) -> str:
        return f"{self.description}; {self.problem}" if self.problem else self.description


def gather_facts(lines: Sequence[Line], history: RunHistory) -> dict[str, HostFact]:
    """The facts of all hosts. Those in the journal's first line come first, in the plan's order."""
    names = [*history.header.get("nodes", ()), *history.header.get("workers", ())]
    procedure = procedure_of_run(history.header)
    sole_service = dict.fromkeys(history.etcd_only_hosts, ETCD) | dict.fromkeys(history.api_only_hosts, API_SERVER)
    collector = _FactCollector(
        procedure, {name: HostFact() for name in names}, sole_service, history.header.get("workers", ())
    )
    collector.has_old_data = not had_no_data(history)
    for line in lines:
        collector.apply(entry_of(line))
    facts = collector.facts
    if not _is_cluster_verified(history, procedure):
        template = VERIFIED_EARLIER if collector.is_verifying_again else CLUSTER_UNVERIFIED
        for fact in facts.values():
            if fact.confirmed_by_step == history.step_with_effect(Effect.VERIFIES):
                fact.state_text = template.format(achieved=procedure.past_participle)
    if leaves_cluster_down(history):
        for fact in facts.values():
            if fact.confirmed_by_step == history.step_with_effect(Effect.VERIFIES):
                fact.state_text = "the repair's steps are done, but the cluster is down"
    _mention_custom_steps(facts, history, procedure)
    if history.closed and lines:
        left_out_template = "the run was closed without this host ({why}); the run's files are still on it"
        for host, fact in facts.items():
            if host in history.closed_without:
                state_text = left_out_template.format(why=history.closed_without[host])
                facts[host] = HostFact(state_text, answered_at=fact.answered_at)
            else:
                state_text = NOT_FOUND if host in history.not_found_on else REMOVED
                if any(kept.host == host for kept in history.kept):
                    state_text = PARTLY_KEPT
                facts[host] = HostFact(state_text, answered_at=lines[-1]["at"])
    return facts


def _mention_custom_steps(facts: dict[str, HostFact], history: RunHistory, procedure: Procedure) -> None:
    """Add to the state of each seemingly unchanged host that the custom steps may have changed it.

    No host counts as unchanged while a command of the plan is in effect, because even a local command can reach all
    hosts.
    """
    if history.generation.is_rollback or not any(record.is_in_effect for record in history.custom_steps.values()):
        return
    prepare_step_ids = {step.id() for step in procedure.steps if step.phase is Phase.PREPARE}
    for fact in facts.values():
        if fact.confirmed_by_step in prepare_step_ids or fact.state_text in (UNTOUCHED, AS_BEFORE_THE_RUN):
            fact.state_text += f", {APART_FROM_CUSTOM_STEPS}"


class _FactCollector:
    """The facts while the journal is read; ``earlier_generations`` has those from the start of each generation.

    ``sole_service`` has the service of each host that has etcd or an API server, but not both.
    """

    def __init__(
        self, procedure: Procedure, facts: dict[str, HostFact], sole_service: Mapping[str, str], workers: Iterable[str]
    ) -> None:
        self.procedure = procedure
        self.facts = facts
        self.sole_service = sole_service
        self.workers = set(workers)
        self.generation = FIRST_GENERATION
        self.is_undoing = False
        self.is_verifying_again = False
        self.has_old_data = True
        self.swapped_generation: int | None = None
        self.custom_step_ids = {step.id() for step in procedure.steps if step.is_custom}
        self.earlier_generations: list[tuple[Generation, dict[str, HostFact]]] = []

    def apply(self, entry: Entry) -> None:
        """Process one entry."""
        facts = self.facts
        if isinstance(entry, StateChange):
            self.is_verifying_again = entry.from_ == RunStatus.COMPLETE and entry.to == RunStatus.VERIFYING
        if isinstance(entry, StateChange) and entry.back_to:
            self.earlier_generations.append((self.generation, {host: replace(fact) for host, fact in facts.items()}))
            self.generation = Generation(entry.generation, entry.back_to)
        elif isinstance(entry, StateChange) and entry.abandoned and self.earlier_generations:
            self.generation, earlier_facts = self.earlier_generations.pop()
            self.facts = {host: _revert_fact(fact, facts[host]) for host, fact in earlier_facts.items()}
        elif entry.step in self.custom_step_ids:
            self._apply_custom_step(entry)
        elif isinstance(entry, StepChange):
            self.is_undoing = entry.to == StepState.UNDOING
            self._apply_step_change(entry)
        elif (
            entry.event == Event.PRESENT
            and facts.get(entry.host, HostFact()).confirmed_by_step == self.procedure.steps[0].id()
        ):
            # Catching up undoes every step but the first, which is a check.
            facts[entry.host].confirm(HostState("", AS_BEFORE_THE_RUN, ""))
        elif isinstance(entry, CheckResult) and entry.check == check_ids.WORKERS and entry.host in facts:
            facts[entry.host] = HostFact("the kubelet was not restarted; you must restart it by hand")
        elif isinstance(entry, Revival):
            for host, sign in entry.saw.items():
                facts[host] = HostFact(sign, answered_at=entry.at)
        elif isinstance(entry, StakesCompared):
            for host in facts.keys() & entry.api_ready_on:
                facts[host].is_silent = False
                facts[host].answered_at = entry.at
        elif isinstance(entry, Serving):
            _apply_serving(entry, facts)
        elif isinstance(entry, HostCommand) and ".sweep." in entry.key and entry.host:
            _apply_removal(entry, facts.setdefault(entry.host, HostFact()))
        elif isinstance(entry, HostCommand) and entry.host:
            self._apply_command(entry, facts.setdefault(entry.host, HostFact()))

    def _apply_custom_step(self, entry: Entry) -> None:
        """Record which hosts have answered during a custom step.

        Such a step shows nothing else about a host.
        """
        answers = entry.saw if isinstance(entry, StepChange) else {}
        for host in answers.keys() - {LOCAL}:
            fact = self.facts.setdefault(host, HostFact())
            fact.is_silent = parse_journalled_answer(answers[host])[0] == "unknown"
            fact.answered_at = fact.answered_at if fact.is_silent else entry.at

    def _apply_step_change(self, entry: StepChange) -> None:
        step_id = entry.step
        swap_id = self.procedure.effects.get(Effect.REPLACES_DATA, "")
        if step_id == swap_id and not entry.returning_node:
            self.swapped_generation = entry.generation if entry.to in FINISHED else None
        is_repeated_stop = step_id == self.procedure.effects.get(Effect.BEGINS_OUTAGE) and not entry.returning_node
        if is_repeated_stop and entry.generation == self.swapped_generation and entry.to in FINISHED:
            step_id = swap_id  # after a revival; the hosts are as the swap had left them
        for host, answer in entry.saw.items():
            if not host:
                continue
            fact = self.facts.setdefault(host, HostFact())
            verdict, detail = parse_journalled_answer(answer)
            fact.is_silent = verdict == "unknown" and host not in entry.answering
            fact.answered_at = fact.answered_at if fact.is_silent else entry.at
            # What a check leaves behind describes the control plane, not a worker.
            is_check_on_worker = host in self.workers and isinstance(self.procedure.find_step(step_id), CheckStep)
            if verdict == "yes" and not is_check_on_worker:
                is_undone = entry.to in (StepState.UNDONE, StepState.STUCK)
                state_of = state_after_undo if is_undone else state_after_step
                service = self.sole_service.get(host, "")
                fact.confirm(
                    state_of(step_id, self.procedure, self.generation, service, has_old_data=self.has_old_data)
                )
                fact.unconfirmed_action = ""
            reason = detail or ("no answer" if fact.is_silent else "not done")
            fact.problem = f"{self.procedure.name_of_step(step_id)}: {reason}" if verdict in ("no", "unknown") else ""

    def _apply_command(self, entry: HostCommand, fact: HostFact) -> None:
        step_id = entry.step
        step_name = self.procedure.name_of_step(step_id)
        if entry.event in (Event.BEGIN, Event.BEGUN):
            acting_step = self.procedure.find_step(step_id)
            text = ""
            if acting_step:
                text = acting_step.undoing_text if self.is_undoing else acting_step.doing_text
            fact.unconfirmed_action = fill_in_data_labels(text, self.generation) or fact.unconfirmed_action
            fact.problem = "" if text else f"{step_name}: a command was started, and its result is unknown"
            return
        fact.is_silent = entry.code is None
        fact.answered_at = fact.answered_at if fact.is_silent else entry.at
        if entry.code == 0:
            fact.problem = ""
            return
        detail = entry.cause or entry.said
        detail_suffix = f": {detail}" if detail else ""
        failure = "it is unknown whether the last command succeeded" if fact.is_silent else "a command failed"
        fact.problem = f"{step_name}: {failure}{detail_suffix}"


def _revert_fact(earlier: HostFact, latest: HostFact) -> HostFact:
    """The fact from before an undone generation, with the time of the host's latest answer."""
    answers_again = earlier.is_silent and not latest.is_silent
    return replace(
        earlier,
        answered_at=latest.answered_at,
        is_silent=latest.is_silent,
        problem="" if answers_again else earlier.problem,
    )


def _is_cluster_verified(history: RunHistory, procedure: Procedure) -> bool:
    """True if the whole cluster was verified: one host's yes proves nothing about the others."""
    verify_step_ids = (step.id() for step in procedure.steps_of(history.generation) if step.phase is Phase.VERIFY)
    return all(
        history.steps.get(step, StepState.DONE) in FINISHED
        for step in verify_step_ids
        if step not in history.custom_steps
    )


def describe_hosts(lines: Sequence[Line], history: RunHistory) -> dict[str, str]:
    """The facts as text, by host."""
    return {host: str(fact) for host, fact in gather_facts(lines, history).items()}


def silent_hosts(facts: dict[str, HostFact]) -> list[str]:
    """Hosts that did not answer when last asked."""
    return [host for host, fact in facts.items() if fact.is_silent]


def _apply_serving(entry: Serving, facts: dict[str, HostFact]) -> None:
    for host, answer in entry.saw.items():
        fact = facts.setdefault(host, HostFact())
        verdict, detail = parse_journalled_answer(answer)
        fact.is_silent = verdict == "unknown"
        if fact.is_silent:
            continue
        serving_text = SERVED if verdict == "yes" else FAILED_CHECK_OF_FINISH.format(why=detail)
        fact.confirm(HostState("", serving_text, fact.kept_text or fact.state_text))
        fact.answered_at = entry.at
        fact.unconfirmed_action = ""
        fact.problem = ""


def _apply_removal(entry: HostCommand, fact: HostFact) -> None:
    """Record in a host's fact that `finish` is removing, or has removed, the data that the run kept.

    That data counts as gone even during the removal, or if the removal was interrupted.
    """
    is_removed = entry.event == Event.END and entry.code == 0
    outcome = "was removed" if is_removed else "is being removed, or was removed already"
    fact.kept_text = f"the data kept by this run {outcome}"
    fact.answered_at = entry.at
    fact.problem = ""


def state_after_step(
    step_id: str, procedure: Procedure, generation: Generation, sole_service: str = "", *, has_old_data: bool = True
) -> HostState:
    """The state of a host on which the step is done. ``sole_service``: its service, if etcd is external."""
    step = procedure.find_step(step_id)
    if not step:
        return HostState(step_id, f"{step_id} done", "")
    template = (
        step.state_when_done_for_single_role
        if sole_service and step.state_when_done_for_single_role
        else step.state_when_done
    )
    kept_text = ""
    if sole_service != API_SERVER:
        kept_text = fill_in_data_labels(step.kept_data_text, generation, has_old_data=has_old_data)
    return HostState(step_id, fill_in_data_labels(template, generation, has_old_data=has_old_data), kept_text)


def state_after_undo(
    step_id: str, procedure: Procedure, generation: Generation, sole_service: str = "", *, has_old_data: bool = True
) -> HostState:
    """The state of a host on which the step was undone: the same as after the step before it."""
    host_steps = [other for other in procedure.steps_of(generation) if other.on not in (Scope.WORKERS, Scope.PLAN)]
    host_steps = [other for other in host_steps if not sole_service or other.service in ("", sole_service)]
    ids = [other.id() for other in host_steps]
    if step_id not in ids:
        return HostState("", f"{step_id} undone", "")
    index = ids.index(step_id)
    if host_steps[index].phase is Phase.REPAIR:
        return HostState("", host_steps[index].state_when_undone or "the changes were undone as far as possible", "")
    if Effect.MAKES_SNAPSHOT in host_steps[index].effects:
        text = fill_in_data_labels("the {kept} cluster is the same as before this rollback", generation)
        return HostState("", text, "")
    if not index:
        return HostState("", AS_BEFORE_THE_RUN, "")
    return state_after_step(ids[index - 1], procedure, generation, sole_service, has_old_data=has_old_data)
