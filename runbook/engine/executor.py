"""Run one step's probes and actions on the hosts, and wait for what an earlier engine left running.

The executor decides nothing. It returns the hosts' answers, and the state tables decide.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Protocol

from runbook.base import formats
from runbook.base.errors import Halted, HostLocked, NextStep, UsageError
from runbook.base.text import group_hosts_by_message
from runbook.engine.command_journal import JournalRecorder
from runbook.engine.context import RunContext
from runbook.engine.operation import Operation
from runbook.engine.probing import TURN_POLL_INTERVAL, ask_if_done_or_ready, ask_once, ask_until
from runbook.engine.recent_answers import KnownNotDone, RecentAnswers
from runbook.engine.runs import host_records
from runbook.plan.absent_nodes import may_be_absent
from runbook.plan.check import CheckStep
from runbook.plan.command_lines import adopt_command, continuing_command
from runbook.plan.events import Event
from runbook.plan.plan import Plan
from runbook.plan.reason import ANSWERS_AGAIN, Reason
from runbook.plan.run_status import Trigger
from runbook.plan.states import (
    FINISHED,
    READY,
    YES,
    HostAnswer,
    HostAnswers,
    ProbeVerdict,
    StepState,
    answer_for_failure,
    answers_other_than_yes,
)
from runbook.plan.step import Action, Probe, Result, RunInputs, Scope, Step, Target
from runbook.plan.transport import LATER_FORMAT, NO_DIRECTORY, SUPERSEDED, CommandRecorder

ActionSender = Callable[[Mapping[str, Sequence[Action]], str, CommandRecorder], dict[str, Result]]


class PlanSource(Protocol):
    """Where an executor reads the plan and the inputs: the active run, or a node that catches up."""

    @property
    def plan_for_steps(self) -> Plan:
        """The plan from which the commands are built."""

    @property
    def inputs(self) -> RunInputs:
        """What they need beyond the plan."""


class Executor:
    """The hosts of one run; implements :class:`runbook.engine.lifecycle.StepRunner`."""

    def __init__(
        self, context: RunContext, operation: Operation, plan_source: PlanSource, steps: Sequence[Step] = ()
    ) -> None:
        self.context = context
        self.operation = operation
        self.steps = steps
        self.hosts = context.hosts
        self.journal = context.journal
        self.copies = context.copies
        self.clock = context.clock
        self._plan_source = plan_source
        self.failures: dict[str, HostAnswer] = {}
        """By host, the errors of the last step's failed commands."""
        self.busy_hosts: set[str] = set()
        """Hosts on which a command of this run may still be running."""
        self.idle_hosts: set[str] = set()
        """Hosts on which none can be: this engine has waited for them, and knows the end of each command since."""
        self.hosts_without_run_dir: frozenset[str] = frozenset()
        """Hosts that had no directory of the run when they were last claimed."""
        self.recent_answers = RecentAnswers(self.clock)
        self.known_not_done = KnownNotDone(self.clock)
        self._unready_workers: dict[str, HostAnswer] = {}
        """The workers that cannot begin the current step. Each further question would wait for them again."""
        self._cached_done_answers: dict[str, HostAnswers] = {}
        """By step, the answers to ``done`` for which :meth:`act` has waited already."""
        self._step_without_objections: str | None = None
        """The step to which nothing has just objected."""
        self._begun_by_too_few_hosts: dict[str, Sequence[str]] = {}
        """By step, the hosts that have begun it, but are too few to get it into the journal."""

    @property
    def plan(self) -> Plan:
        """The owner's plan."""
        return self._plan_source.plan_for_steps

    @property
    def inputs(self) -> RunInputs:
        """The owner's inputs."""
        return self._plan_source.inputs

    @property
    def nodes(self) -> tuple[Target, ...]:
        """The nodes that take part: all but the absent ones, or only the one that catches up."""
        plan = self.plan
        inputs = self.inputs
        if inputs.returning_node:
            return (Target(plan, inputs, plan.node(inputs.returning_node)),)
        return tuple(Target(plan, inputs, node) for node in plan.nodes if node.name not in inputs.absent)

    @property
    def workers(self) -> tuple[Target, ...]:
        """The workers that take part: none while a node catches up."""
        plan = self.plan
        inputs = self.inputs
        if inputs.returning_node:
            return ()
        return tuple(Target(plan, inputs, worker) for worker in plan.workers)

    @property
    def members(self) -> tuple[Target, ...]:
        """Those of ``nodes`` that have an etcd member."""
        return tuple(target for target in self.nodes if target.node.is_member)

    def targets_of(self, step: Step) -> tuple[Target, ...]:
        """The hosts on which a step acts."""
        return step.select_targets(self.nodes, self.workers)

    def observe(self, step: Step, state: StepState) -> HostAnswers:
        """Ask each host the question that fits the step's state; wait as long as the step's probes allow."""
        targets = self.targets_of(step)
        if state == StepState.UNDOING:
            return self._ask_if_undone(step, targets)
        if state == StepState.PENDING and not step.has_work(self.plan):
            return {target.name: YES for target in targets}
        if state == StepState.PENDING and isinstance(step, CheckStep):
            return {target.name: READY for target in targets}
        if state == StepState.PENDING:
            return self._ask_if_ready(step, targets)
        if isinstance(step, CheckStep):
            return self.operation.checks.run_step(step)
        if step.on is Scope.WORKERS:
            return self._ask_workers_if_done(step, targets)
        return self._cached_done_answers.pop(step.id(), None) or self._ask_if_done(step, targets)

    def _ask_if_undone(self, step: Step, targets: Sequence[Target]) -> HostAnswers:
        probes = {target.name: step.undone(target) for target in targets}
        answers = ask_until(self.hosts, probes, self.clock, ask_only_once=set(self.failures))
        for host, answer in answers.items():
            answers[host] = self.failures[host] if host in self.busy_hosts else self._add_failure(host, answer)
        return answers

    def _ask_workers_if_done(self, step: Step, targets: Sequence[Target]) -> HostAnswers:
        """Return the workers' answers, without those that the operation leaves to the responder."""
        unready = self._unready_workers
        self._unready_workers = {}
        acting = [target for target in targets if target.name not in unready]
        answers = {**self._ask_if_done(step, acting), **unready}
        excused = self.operation.find_hosts_for_manual_work(step, answers)
        return {host: answer for host, answer in answers.items() if host not in excused}

    def _ask_if_done(self, step: Step, targets: Sequence[Target]) -> HostAnswers:
        probes = {target.name: step.done(target) for target in targets}
        asked_at: dict[str, float] = {}
        answers = ask_until(self.hosts, probes, self.clock, set(self.failures), asked_at)
        confirmed = {host: probes[host] for host, answer in answers.items() if answer.is_yes}
        self.recent_answers.remember(confirmed, asked_at)
        unexplained = [target for target in targets if answers[target.name].is_no and not answers[target.name].is_final]
        clues = self._ask_for_clues({target.name: step.probe_failure_clue(target) for target in unexplained})
        return {host: self._add_failure(host, answer, clues.get(host, ())) for host, answer in answers.items()}

    def _ask_for_clues(self, probes: Mapping[str, Probe]) -> dict[str, tuple[Reason, ...]]:
        """Ask hosts that say no for the cause. A host that does not answer this question has still said no."""
        answers = ask_once(self.hosts, {host: probe for host, probe in probes.items() if probe.questions})
        return {host: answer.reasons for host, answer in answers.items() if answer.is_no}

    def _ask_if_ready(self, step: Step, targets: Sequence[Target]) -> HostAnswers:
        begun_hosts = self._begun_by_too_few_hosts.pop(step.id(), ())
        ready_probes = {}
        for target in targets:
            if target.name in begun_hosts:
                # This host is past its precondition, but must show what the others rely on.
                ready_probes[target.name] = step.probe_other_hosts_ready(target)
            else:
                ready_probes[target.name] = self.recent_answers.unanswered_part(target.name, step.ready(target))
        done_probes = {target.name: step.done(target) for target in targets}
        asked_at = dict.fromkeys(done_probes, self.clock.monotonic())
        answers, readiness = ask_if_done_or_ready(self.hosts, done_probes, ready_probes)
        if all(answer.is_yes for answer in answers.values()):  # the step is skipped, and the next one relies on it
            self.recent_answers.remember(done_probes, asked_at)

        not_done = [host for host, answer in answers.items() if answer.is_no]
        self.known_not_done.remember(step, [host for host in not_done if host in self.idle_hosts])
        not_ready_yet = {host: ready_probes[host] for host in not_done if host not in readiness}
        readiness |= ask_until(self.hosts, not_ready_yet, self.clock)
        unready = [target for target in targets if target.name in readiness and readiness[target.name].is_no]
        clues = self._ask_for_clues({target.name: step.probe_unready_clue(target) for target in unready})
        for host, answer in readiness.items():
            answers[host] = READY if answer.is_yes else replace(answer, reasons=(*answer.reasons, *clues.get(host, ())))

        if all(answer.verdict in (ProbeVerdict.YES, ProbeVerdict.READY) for answer in answers.values()):
            objections = self._find_objections(step, [target for target in targets if answers[target.name] is READY])
            self._step_without_objections = None if objections else step.id()
            answers |= objections
        if step.on is Scope.WORKERS:
            self._unready_workers = {
                host: answer for host, answer in answers.items() if answer.is_no or answer.is_unknown
            }
        return answers

    def _find_objections(self, step: Step, acting: Sequence[Target]) -> dict[str, HostAnswer]:
        """Return the answers of those acting hosts that must wait, because of another node or the operation."""
        if not acting:
            return {}
        step_hosts = set() if step.any_host_can_veto else {target.name for target in self.targets_of(step)}
        others = [target for target in self.nodes if target.name not in step_hosts]
        probes = {target.name: probe for target in others if (probe := step.probe_other_hosts_ready(target)).questions}
        objections = answers_other_than_yes(ask_until(self.hosts, probes, self.clock))
        if not objections:
            concerned = {target.name: target for target in (*acting, *others)}
            objections = dict(self.operation.find_objections(step, list(concerned.values())))

        from_other_hosts = {host: answer for host, answer in objections.items() if host not in step_hosts}
        if not from_other_hosts:
            return objections
        reasons = []
        for host, answer in from_other_hosts.items():
            reasons += [replace(reason, text=f"on {host}, {reason.text}") for reason in answer.reasons]
        is_refused = any(answer.is_no for answer in from_other_hosts.values())
        shared_objection = HostAnswer(ProbeVerdict.NO if is_refused else ProbeVerdict.UNKNOWN, tuple(reasons))
        return {target.name: objections.get(target.name, shared_objection) for target in acting}

    def _add_failure(self, host: str, answer: HostAnswer, clue: tuple[Reason, ...] = ()) -> HostAnswer:
        """If the host is not done, add the clue and the error of its failed command to its answer."""
        answer = replace(answer, reasons=(*answer.reasons, *clue))
        if answer.is_yes or host not in self.failures:
            return answer
        failure = self.failures[host]
        verdict = ProbeVerdict.UNKNOWN if answer.is_unknown or failure.is_unknown else ProbeVerdict.NO
        if answer.is_no and failure.is_unknown:  # the lost command is the cause, so it comes first
            again = Reason(ANSWERS_AGAIN, "the host answers again")
            return HostAnswer(verdict, (*failure.reasons, again, *answer.reasons))
        return HostAnswer(verdict, (*answer.reasons, *failure.reasons))

    def act(self, step: Step, send: ActionSender | None = None) -> None:
        """Wait until the hosts are idle, then run the step only on those that report it as not done."""
        was_just_asked = self._unready_workers or self._step_without_objections == step.id()
        if step.on is Scope.WORKERS and not was_just_asked:  # after a resume
            self._ask_if_ready(step, self.targets_of(step))
        targets = {target.name: target for target in self.targets_of(step) if target.name not in self._unready_workers}
        actions = {host: list(step.do(target)) for host, target in targets.items()}
        self._forget_failures()
        if not any(actions.values()):
            return
        self._cached_done_answers.clear()

        known_not_done = self.known_not_done.hosts_for(step)
        idle = self._wait_until_idle({host: [*actions[host], *step.mend(target)] for host, target in targets.items()})
        answers = ask_once(self.hosts, {host: step.done(targets[host]) for host in idle if host not in known_not_done})
        not_done = [targets[host] for host in idle if host in known_not_done or answers[host].is_no]

        was_unopposed = self._step_without_objections == step.id()
        self._step_without_objections = None
        # An earlier engine has begun the step. Somebody may have started the old cluster since.
        if not was_unopposed and (objections := self._find_objections(step, not_done)):
            self.failures |= objections
            return
        turns = {target.name: step.probe_before_next_host(target) for target in not_done}
        self._run_in_turns(step, {host: actions[host] for host in turns}, "do", turns, send)
        if step.mendable_reason and not self.failures:
            self._mend(step, list(targets.values()))

    def _forget_failures(self) -> None:
        self.failures = {}
        self.busy_hosts = set()

    def _mend(self, step: Step, targets: Sequence[Target]) -> None:
        """Wait for the step's outcome, and remove the obstacle that the step knows, if all hosts report it."""
        answers = self._ask_if_done(step, targets)
        if all(answer.find_reason(step.mendable_reason) for answer in answers.values()):
            self.run_actions(step, {target.name: step.mend(target) for target in targets if step.mend(target)}, "mend")
        else:
            self._cached_done_answers[step.id()] = answers

    def _run_in_turns(
        self,
        step: Step,
        actions_by_host: Mapping[str, Sequence[Action]],
        purpose: str,
        turns: Mapping[str, Probe],
        send: ActionSender | None,
    ) -> None:
        """Act on all hosts at once; if there are ``turns``, host by host, waiting for each one's probe in between."""
        if not any(turn.questions for turn in turns.values()):
            self.run_actions(step, actions_by_host, purpose, send)
            return
        for name, actions in actions_by_host.items():
            result = self.run_actions(step, {name: actions}, purpose, send)[name]
            if result.ok and name != list(actions_by_host)[-1]:
                ask_until(self.hosts, {name: turns[name]}, self.clock, interval=TURN_POLL_INTERVAL)

    def undo(self, step: Step, send: ActionSender | None = None) -> None:
        """Wait until the hosts are idle, then undo the step on all of them."""
        actions: dict[str, Sequence[Action]] = {}
        turns: dict[str, Probe] = {}
        self._forget_failures()
        for target in self.targets_of(step):
            if undo_actions := step.undo(target):
                actions[target.name] = undo_actions
                turns[target.name] = step.probe_before_next_undo(target)
        idle = self._wait_until_idle(actions)
        self._run_in_turns(
            step, {host: actions[host] for host in idle}, "undo", {host: turns[host] for host in idle}, send
        )

    def _wait_until_idle(self, actions_by_host: Mapping[str, Sequence[Action]]) -> list[str]:
        """Wait for commands that an earlier engine or a lost session left running; return the hosts without any."""
        maybe_busy = [host for host in actions_by_host if host not in self.idle_hosts]
        if not maybe_busy:
            return list(actions_by_host)
        longest_timeout = max(
            (action.timeout for actions in actions_by_host.values() for action in actions), default=0.0
        )
        results = self.claim(maybe_busy, longest_timeout + 30)
        for host, result in results.items():
            if not result.ok:
                self.failures[host] = answer_for_failure(result)
                self.busy_hosts.add(host)
        return [host for host in actions_by_host if host in self.idle_hosts]

    def claim(self, hosts: Sequence[str], wait: float) -> dict[str, Result]:
        """Wait until no command of the run is running on these hosts, and claim them for this engine's epoch.

        Raises HostLocked if a newer engine has the run. Raises Halted if another engine has continued the run: its
        steps are then in the journal, and the responder sees them before anything else happens.
        """
        results = self.hosts.wait_idle_and_claim(hosts, wait)
        self._require_readable_format(results)
        self.hosts_without_run_dir = frozenset(host for host, result in results.items() if result.code == NO_DIRECTORY)
        # Without a directory, no command of the run can be running.
        results |= dict.fromkeys(self.hosts_without_run_dir, Result(0))
        idle = {host for host, result in results.items() if result.ok}
        self.idle_hosts = (self.idle_hosts - set(hosts)) | idle
        self.copies.silent_hosts -= idle
        answered = idle | {host for host, result in results.items() if result.code == SUPERSEDED}
        self.copies.compare([host for host in self.copies.host_names if host in answered])
        self._require_complete_journal()
        self._require_not_superseded(results)
        self._require_no_unjournalled_steps(
            {host: results[host].out.split() for host in idle - self.operation.unjournalled_hosts}
        )
        return results

    def _require_readable_format(self, results: Mapping[str, Result]) -> None:
        """Raise UsageError if a later release has written the run's directory on a host."""
        if refusals := {host: result.tail() for host, result in results.items() if result.code == LATER_FORMAT}:
            raise UsageError(
                "; ".join(group_hosts_by_message(refusals.items())),
                reference="other-version",
                facts="this command has started nothing more on the hosts",
                meaning="the run's files there are not damaged, but only that release or a later one can use them",
                next=(formats.UPGRADE, *self._suggest_going_without(list(refusals))),
            )

    def _require_no_unjournalled_steps(self, commands: Mapping[str, Sequence[str]]) -> None:
        """Journal steps that another engine has started, from each host's ``commands``. Raises Halted if there are any.

        That engine may have continued on hosts that ``adopt`` did not reach, and a rollback undoes only journalled
        steps.
        """
        history = self.context.history
        evidence = host_records.gather_evidence(commands, history, self.steps, self.nodes)
        self._begun_by_too_few_hosts |= evidence.begun_by_too_few_hosts
        missing_lines = host_records.evidence_lines(evidence, history, self.steps)
        for line in missing_lines:
            self.journal.append(line.event, line.fields, step=line.step)
        for line in host_records.missing_command_lines(commands, self.context.history):
            self.journal.append(line.event, line.fields, step=line.step, host=line.host)
        if not missing_lines:
            return
        sentences = self.context.describe_situation()
        sentences["meaning"] = (
            f"another runbook process had continued this run, and is now locked out; {sentences['meaning']}"
        )
        raise Halted("; ".join(evidence.messages()), reference="run-continued-elsewhere", **sentences)

    def _require_not_superseded(self, results: Mapping[str, Result]) -> None:
        """Raise HostLocked if a newer engine has the run. What this engine knows of the hosts is then outdated."""
        refusals = {host: result.tail() for host, result in results.items() if result.code == SUPERSEDED}
        if not refusals:
            return
        run_id = self.context.run_id
        message = "; ".join(group_hosts_by_message(refusals.items()))
        take_back = adopt_command(self.plan.node(next(iter(refusals))), run_id)
        # From now on, `status` must not suggest `resume` here.
        self.journal.append(Event.SUPERSEDED, {"said": message, "adopt": take_back})
        sentences = self.context.advice.describe_takeover(run_id, take_back)
        sentences["next"] += tuple(self._suggest_going_without(list(refusals)))
        raise HostLocked(f"another machine has taken this run over: {message}", reference="run-taken-over", **sentences)

    def _suggest_going_without(self, refusing: Sequence[str]) -> list[NextStep]:
        """Return the command without these hosts, if they are a minority and so may be wrong or compromised."""
        if not may_be_absent(self.plan, {*refusing, *self.inputs.absent}):
            return []
        why = f"only if no other host reports this, and you do not trust {', '.join(refusing)}"
        return [continuing_command(self.inputs.run).extending({"--without": refusing}, why)]

    def _require_complete_journal(self) -> None:
        """Raise Halted if a host's copy of the journal has lines that this machine's journal has lost."""
        if not self.copies.hosts_with_longer_journal:
            return
        run_id = self.inputs.run
        host, line = next(iter(self.copies.hosts_with_longer_journal.items()))
        hosts_ahead = ", ".join(self.copies.hosts_with_longer_journal)
        raise Halted(
            f"the journal {self.journal.path} lacks lines that the copy on {hosts_ahead} has, from line {line} on: "
            "the file was truncated, altered, or restored from a backup",
            reference="journal-incomplete",
            facts="nothing was changed just now, and no copy of the journal on a host was overwritten",
            meaning="without these lines, runbook does not know everything that this run has done",
            next=(
                NextStep(adopt_command(self.plan.node(host), run_id), "rebuilds the journal from the hosts' copies"),
                *self._suggest_going_without(list(self.copies.hosts_with_longer_journal)),
            ),
        )

    def run_actions(
        self, step: Step, actions: Mapping[str, Sequence[Action]], purpose: str, send: ActionSender | None = None
    ) -> dict[str, Result]:
        """Run and journal actions; failures go into ``failures``. Raises HostLocked if a newer engine has the run.

        ``send`` runs them instead of the hosts.
        """
        if not actions:
            return {}
        self.recent_answers.forget()
        self._require_not_superseded(self.copies.replicate())
        self._require_complete_journal()
        number = self.inputs.generation.number
        step_key = f"{step.id()}@{number}" if number else step.id()
        key = f"{step_key}.{purpose}.{self.journal.epoch}.{len(self.journal.lines)}"
        recorder = JournalRecorder(
            self.journal, step.id(), self.idle_hosts, self.generation_field(), self.operation.unjournalled_hosts
        )
        results = (send or self.hosts.act)(self.operation.prepare_for_sending(actions), key, recorder)
        for host, result in results.items():
            if result.ok:
                self.copies.silent_hosts.discard(host)
            else:
                self.idle_hosts.discard(host)
                self.failures[host] = answer_for_failure(result)
        self._require_not_superseded(results)
        return results

    def generation_field(self) -> dict[str, int]:
        """Return the journal field that marks lines of a rollback's generation; empty for the original restore."""
        return {"generation": self.inputs.generation.number} if self.inputs.generation.is_rollback else {}

    def record_step(
        self, step: Step, source: StepState, dest: StepState, trigger: Trigger, answers: HostAnswers
    ) -> None:
        """Journal one transition of the step."""
        journalled_answers = {
            host: str(answer)
            for host, answer in answers.items()
            if answer.is_yes or host not in self.operation.unjournalled_hosts
        }
        fields: dict[str, object] = {"from": source, "to": dest, "trigger": trigger, "saw": journalled_answers}
        if answering := [host for host in journalled_answers if answers[host].find_reason(ANSWERS_AGAIN)]:
            fields["answering"] = answering
        if self.inputs.returning_node:
            fields["joining"] = self.inputs.returning_node
        elif dest is StepState.ACTING:
            fields |= self.operation.describe_start(step)
        elif dest in FINISHED:
            fields |= self.operation.describe_outcome(step)
        self.journal.append(Event.STEP, {**fields, **self.generation_field()}, step=step.id())
