"""Carry out and undo a plan's custom steps, behind the same state machine as every other step."""

import contextlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path

from runbook.base.errors import HostLocked, Refused
from runbook.engine.executor import ActionSender
from runbook.engine.run_handle import RunHandle
from runbook.engine.runs.custom_steps import PREPARE, CustomStepRecord
from runbook.engine.runs.host_records import COMMAND_KEY, MAX_COMMANDS_PER_HOST, UNDO_STATES
from runbook.engine.runs.journal import Line
from runbook.engine.runs.local_checks import step_directory
from runbook.engine.runs.step_logs import StepLogs
from runbook.hosts.programs.clients import kubectl
from runbook.operate.advice import custom_steps
from runbook.operate.custom_steps.step_hosts import StepHosts, choose_hosts
from runbook.operate.custom_steps.step_output import OutputRecorder, fetch_outputs, with_live_output
from runbook.plan.custom_step import LOCAL, CustomStep
from runbook.plan.events import Event
from runbook.plan.reason import COMMAND_FAILED, NO_ANSWER, NOT_APPROVED, NOT_DONE, PAUSED, Reason
from runbook.plan.run_status import RunStatus, Trigger
from runbook.plan.states import READY, YES, HostAnswer, HostAnswers, ProbeVerdict, StepState
from runbook.plan.step import Action, Command, Result, Step, Target
from runbook.plan.time_limit import STEP_TIMEOUT_SETTING, TIMED_OUT, TimeLimit, describe_timeout
from runbook.plan.transport import CommandRecorder, FileChunk
from runbook.restore.custom_steps import PlanStep

RunLocally = Callable[[Command, Path], Result]
_UNAPPROVED = HostAnswer(
    ProbeVerdict.NO,
    (Reason(NOT_APPROVED, "the command came from a host's copy of the plan, and was not approved on this machine"),),
)
_ABSENT = HostAnswer(ProbeVerdict.NO, (Reason(NOT_DONE, "the node is absent"),))
_MAY_HAVE_RUN = HostAnswer(
    ProbeVerdict.NO,
    (Reason(COMMAND_FAILED, "the node is absent, and may have run the step; another attempt would use the next node"),),
)
_END_WAIT = 30.0
"""Seconds to wait for a command that is being ended."""
_UNRECORDED = HostAnswer(
    ProbeVerdict.UNKNOWN, (Reason(NO_ANSWER, "not started, because no host could store a copy of the journal"),)
)


class CustomStepRunner:
    """The work behind one custom step; implements :class:`runbook.engine.lifecycle.StepRunner`.

    A host shows by a marker file that its command has succeeded. For this machine, only the journal does. So the hosts
    get their copies before and after a local command, and another machine neither repeats it nor misses its undo.
    """

    def __init__(self, active_run: RunHandle, step: PlanStep, run_locally: RunLocally) -> None:
        self.active_run = active_run
        self.step = step
        self.run_locally = run_locally
        self._failures: dict[str, str] = {}
        """By host, what has gone wrong without halting the run; for the next line of the journal."""
        self._chosen_hosts: StepHosts | None = None
        self._is_resumed = False
        self._logs = StepLogs(active_run.journal.path.parent, step.listed)

    @property
    def entry(self) -> CustomStep:
        """The step as the plan has it now."""
        return self.step.entry(self.active_run.approved_plan)

    @property
    def record(self) -> CustomStepRecord:
        """What the journal says of the step."""
        return self.active_run.history.custom_steps[self.step.id()]

    @property
    def is_undo_owed(self) -> bool:
        """True if the step has begun, and has an undo that has not ended."""
        record = self.record
        return record.has_begun and bool(self.entry.undo) and not record.is_undo_over

    def observe(self, step: Step, state: StepState) -> HostAnswers:
        """Return the answers. With ``onFailure: warn``, they leave out the hosts on which the command has failed."""
        if self.entry.pause:
            if state == StepState.ACTING:
                return {LOCAL: YES}
            if self.record.has_paused:
                return {LOCAL: READY}
            return {LOCAL: HostAnswer(ProbeVerdict.NO, (Reason(PAUSED, self.entry.pause),))}
        answers = {LOCAL: self._local_answer(state)} if self.entry.on == LOCAL else self._host_answers(state)
        refusing = {host: answer for host, answer in answers.items() if answer.is_no}
        if state == StepState.UNDOING:
            self._failures = {
                host: answer.reason_text
                for host, answer in answers.items()
                if answer.is_no or (answer.is_unknown and self.active_run.status is RunStatus.ROLLED_BACK)
            }
        elif self.entry.on_failure == "warn":
            self._failures = {
                host: answer.reason_text for host, answer in refusing.items() if answer.find_reason(COMMAND_FAILED)
            }
            return {host: answer for host, answer in answers.items() if host not in self._failures}
        return answers

    def _local_answer(self, state: StepState) -> HostAnswer:
        end = self._command_ends(state).get(LOCAL)
        if end and end.get("code") == 0:
            return YES
        if self.active_run.history.unapproved_digest:
            return _UNAPPROVED
        if state == StepState.PENDING:
            return READY
        return self._failure_answer(end) if end and self.active_run.copies.bytes_on_host else _UNRECORDED

    def _host_answers(self, state: StepState) -> dict[str, HostAnswer]:
        answers = dict(self.active_run.executor.observe(self._placed_step(state), state))
        for host, end in self._command_ends(state).items():
            if host in answers and answers[host].is_no and end.get("code"):
                answers[host] = self._failure_answer(end)
        record = self.record
        for host in self._hosts(state).absent:
            if state == StepState.UNDOING:
                if host not in record.absent_at_start and not record.is_undone_on(host):
                    answers[host] = _ABSENT
            elif host == record.node and not record.succeeded_on(host):
                answers[host] = _MAY_HAVE_RUN
        return answers

    def _command_ends(self, state: StepState) -> Mapping[str, Line]:
        return self.record.undo_ends if state == StepState.UNDOING else self.record.run_ends

    def _failure_answer(self, end: Line) -> HostAnswer:
        cause = f"exit code {end.get('code')}"
        if end.get("code") == TIMED_OUT:
            cause = describe_timeout("the command", TimeLimit(self.entry.timeout, STEP_TIMEOUT_SETTING))
        return HostAnswer(ProbeVerdict.NO, (Reason(COMMAND_FAILED, f"{cause}: {end.get('said') or 'no output'}"),))

    def _hosts(self, state: StepState) -> StepHosts:
        """Return the hosts of the step.

        They are chosen only once, because a runner serves one attempt, either of ``run`` or of ``undo``.
        """
        if self._chosen_hosts is None:
            self._chosen_hosts = choose_hosts(self.active_run, self.step, is_undo=state in UNDO_STATES)
        return self._chosen_hosts

    def _placed_step(self, state: StepState) -> PlanStep:
        hosts = self._hosts(state)
        has_moved = hosts.chosen_node is not None and hosts.chosen_node not in self.record.began_on
        return type(self.step)(self.step.listed, hosts.present, has_moved=has_moved)

    def record_step(
        self, step: Step, source: StepState, dest: StepState, trigger: Trigger, answers: HostAnswers
    ) -> None:
        """Journal the transition, with what it leaves to a person."""
        hosts = self._hosts(dest)
        absent = list(hosts.absent)
        self._is_resumed = trigger == Trigger.RESUME
        observations = {host: str(answer) for host, answer in answers.items() if host not in absent}
        fields: dict[str, object] = {"from": source, "to": dest, "trigger": trigger, "saw": observations}
        optional = {
            "node": hosts.chosen_node,
            "absent_on": absent,
            "failed_on": self._failures,
            "generation": self.active_run.generation.number,
        }
        fields |= {key: value for key, value in optional.items() if value}
        self._failures = {}
        self.active_run.journal.append(Event.STEP, fields, step=step.id())
        if dest in (StepState.DONE, StepState.SKIPPED, StepState.UNDONE, StepState.STUCK):
            self.active_run.copies.replicate()

    def act(self, step: Step) -> None:
        """Run the command wherever it has not succeeded."""
        if self.entry.run:
            self._wait_for_rbac()
        if self.entry.on != LOCAL:
            self._run_on_hosts(self.active_run.executor.act, StepState.ACTING)
        elif self.entry.run and not self.record.succeeded_on(LOCAL):
            self._run_local_actions(step.do, "do")

    def undo(self, step: Step) -> None:
        """Run the undo wherever the step began, unless the undo has succeeded there."""
        self._wait_for_rbac()
        if self.entry.on != LOCAL:
            self._run_on_hosts(self.active_run.executor.undo, StepState.UNDOING)
        elif not self.record.is_undone_on(LOCAL):
            self._run_local_actions(step.undo, "undo")

    def _wait_for_rbac(self) -> None:
        """Wait for the API servers to load their access rules, if the run has had an outage.

        A new API server is ready before it knows anybody's rights. Our own kubectl command waits for those rights, but
        a step's kubectl does not. The answers are ignored, because the step may be what repairs the access.
        """
        if not self.active_run.history.outages:
            return
        questions = {
            target.name: [kubectl(target, "get", "--raw", "/api/v1/namespaces/default", early=True)]
            for target in self.active_run.executor.nodes
            if target.node.is_api_host
        }
        self.active_run.hosts.ask(questions)

    def end_command(self) -> None:
        """End ``run`` wherever it may still be running. A local command has ended with its engine."""
        record = self.record
        is_over = record.state in UNDO_STATES or (record.is_finished and not record.was_skipped)
        if self.entry.on == LOCAL or is_over:
            return
        request = FileChunk(self.step.stop_file, 0, f"{self.active_run.journal.epoch}\n".encode())
        requests = {host: [request] for host in self._hosts_without_exit_code(StepState.ACTING)}
        results = self.active_run.hosts.write_copies(requests)
        self._fetch_missed_output([host for host, result in results.items() if result.ok], StepState.ACTING)

    def _hosts_without_exit_code(self, state: StepState) -> list[str]:
        ends = self._command_ends(state)
        return [host for host in self._hosts(state).present if ends.get(host, {}).get("code") is None]

    def _fetch_missed_output(self, host_names: Sequence[str], state: StepState) -> None:
        """Wait until these hosts are idle, and fetch the output of the step's commands there."""
        if not host_names:
            return
        run = self.active_run
        keys = {}
        for host, result in run.hosts.wait_idle_and_claim(host_names, _END_WAIT).items():
            matches = filter(None, map(COMMAND_KEY.fullmatch, result.out.split()))
            keys[host] = [match[0] for match in matches if match["step"] == self.step.id()][-MAX_COMMANDS_PER_HOST:]
        targets = {target.name: target for target in run.executor.targets_of(self._placed_step(state))}
        fetch_outputs(run.hosts, self._logs, targets, keys)

    def _run_on_hosts(self, execute: Callable[[Step, ActionSender], None], state: StepState) -> None:
        cut_off_hosts = self._hosts_without_exit_code(state) if self._is_resumed else []
        execute(self._placed_step(state), self._send_to_hosts)
        busy_hosts = self.active_run.executor.busy_hosts
        self._fetch_missed_output([host for host in cut_off_hosts if host not in busy_hosts], state)

    def _send_to_hosts(
        self, actions: Mapping[str, Sequence[Action]], key: str, recorder: CommandRecorder
    ) -> dict[str, Result]:
        """Run the preparation on each host, and then the step's command wherever the preparation has succeeded.

        The preparation has keys of its own, so that its success is never taken for the success of the step.
        """
        hosts = self.active_run.hosts
        results = hosts.act({host: actions[host][:-1] for host in actions}, f"{key}.{PREPARE}", recorder)
        commands = {
            host: [with_live_output(actions[host][-1], self._logs, host, f"{key}.0")]
            for host in actions
            if results[host].ok
        }
        return results | hosts.act(commands, key, OutputRecorder(recorder, self._logs))

    def _run_local_actions(self, actions: Callable[[Target], Sequence[Action]], verb: str) -> None:
        if self.active_run.history.unapproved_digest:
            return
        (local_target,) = self.active_run.executor.targets_of(self.step)
        self.active_run.executor.run_actions(self.step, {LOCAL: actions(local_target)}, verb, send=self._act_here)
        self.active_run.copies.replicate()

    def _act_here(
        self, actions: Mapping[str, Sequence[Action]], key: str, recorder: CommandRecorder
    ) -> dict[str, Result]:
        """Run the step's command on this machine, if at least one host is known to have a copy of the journal.

        Without an answer from any host, another machine may have taken over the run. The command's result goes only to
        the journal.
        """
        command = with_live_output(actions[LOCAL][-1], self._logs, LOCAL, f"{key}.0")
        recorder = OutputRecorder(recorder, self._logs)
        if self.active_run.copies.bytes_on_host:
            recorder.record_start(LOCAL, f"{key}.0", command)
            result = self.run_locally(command, step_directory(self.active_run.history))
            recorder.record_end(LOCAL, f"{key}.0", command, result)
        return {}


@contextlib.contextmanager
def report_custom_step_undos(active_run: RunHandle, command: str) -> Iterator[None]:
    """If a rollback ends in here, also an automatic one, let the command say what remains of the custom steps."""
    was_rolled_back = active_run.status is RunStatus.ROLLED_BACK
    is_retry = command == "rollback" and active_run.history.can_retry_undos
    try:
        yield
    except (Refused, HostLocked) as error:
        if active_run.status is RunStatus.ROLLED_BACK and not was_rolled_back:
            custom_steps.require_undone(active_run.history, active_run.describe_situation(), cause=error.message)
            error.facts = custom_steps.describe_not_undone(active_run.history) or error.facts
        raise
    if active_run.status is RunStatus.ROLLED_BACK and (is_retry or not was_rolled_back):
        custom_steps.require_undone(active_run.history, active_run.describe_situation())
