"""Follow a run's journal for people: a mark for each step on each host, and messages for notable events."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from datetime import datetime

from runbook.base.clock import seconds_between
from runbook.base.text import clipped, duration, group_hosts_by_message, listed, printable
from runbook.control_plane.checks.waiting import awaited
from runbook.engine.runs.entries import (
    Absence,
    CheckResult,
    EngineStart,
    Entry,
    HostCommand,
    Revival,
    Serving,
    StateChange,
    StepChange,
    entry_of,
)
from runbook.engine.runs.journal import Line
from runbook.engine.runs.replay import apply_line
from runbook.engine.runs.run_history import RunHistory
from runbook.engine.runs.signing import INTEGRITY_FIELDS
from runbook.operate.advice import explanation
from runbook.operate.registry import wording_of
from runbook.operate.view.notify.undelivered import describe_undelivered
from runbook.operate.view.progress.rows import (
    MARK_BY_FINAL_STATE,
    MARK_BY_VERDICT,
    Mark,
    StepRow,
    describe_command_wait,
)
from runbook.operate.view.progress.sentences import (
    describe_controllers_back,
    describe_custom_step,
    describe_findings,
    describe_outage_change,
    describe_step,
    describe_wait_limit,
)
from runbook.plan.check import CheckStep
from runbook.plan.events import Event
from runbook.plan.finding import Finding
from runbook.plan.generation import FIRST_GENERATION, Generation
from runbook.plan.plan import Plan
from runbook.plan.procedure import IDLE_STEPS, Procedure
from runbook.plan.reason import PREPARING_FAILED
from runbook.plan.run_status import UNDER_WAY, RunStatus
from runbook.plan.states import FINISHED, UNEVENTFUL, ProbeVerdict, StepState, judge_answer, parse_journalled_answer
from runbook.plan.step import Command, Effect, Result, RunInputs, Target
from runbook.plan.workers import MAX_PARALLEL_WORKERS

_NOTICEABLE_SECONDS = 2.0
"""Seconds from which on a step gets a message, even if only problems do."""
_SLOW_SECONDS = 10.0
"""Seconds from which on a single command gets a message."""
MAX_PHRASE_LENGTH = 80
MAX_ANSWER_LENGTH = 60
"""Maximum characters of the reason for a wait, and of a host's answer in it, which else names the condition."""
SENTENCES: Mapping[str, str] = frozendict(
    {
        Event.RUN: "run {run}, started by {holder}",
        Event.BEGUN: "",  # started before this view; the step's next line reports the result
        Event.MANUAL_COMMANDS: "",  # the error that follows shows the lines
        Event.COPY: "  ! {host} did not save its copy of the journal: {said}",
        Event.COUNTING: "counting the lost changes in the replaced data; the cluster keeps serving during the count",
        Event.EDITS_CHOSEN: "the edits that protect volumes and Jobs were chosen",
        Event.EDITS_WRITTEN: "",  # the verification and the result report a failure
        Event.LOCAL_APPROVED: "the plan's local commands were approved for this machine",
        Event.MANIFEST: "{host}: the changed {file} is accepted (sha256 {is}, was {was})",
        Event.OUTCOME_CHECKED: "the hosts were asked how the run ended",
        Event.PAUSES_ADDED: "`resume --pause-at` has added a pause",
        Event.REPLACED: "the etcd member of {host} was removed or replaced, so its pending steps cannot run",
        Event.SKIP: "",  # each of these steps says so in its turn
        Event.SNAPSHOT_KEPT: "runbook could not confirm that the source still has the snapshot, so {host} keeps {path}",
        Event.SUPERSEDED: "the hosts refuse commands from this machine: {said}",
        Event.UNRECORDED: "  ! {place} has no record of the writes that this run has given up ({said}); save a new "
        "snapshot soon, so that ?latest cannot bring those writes back",
    }
)


class Tracker:
    """All steps, updated from the journal's lines in order. Without a plan there are messages, but no marks.

    ``brief``: for a view that is followed by the command's error, which has the blocking findings and the outcome.
    ``quiet``: the routine of the run has no messages, apart from steps that take a while.
    """

    def __init__(
        self,
        plan: Plan | None,
        procedure: Procedure,
        earlier_lines: Iterable[Line] = (),
        inputs: RunInputs | None = None,
        *,
        brief: bool = False,
        quiet: bool = False,
    ) -> None:
        self.brief = brief
        self.quiet = quiet
        self.plan = plan
        self.inputs = inputs or RunInputs()
        self.procedure = procedure
        self.hosts: list[str] = []
        if plan:
            self.hosts += [node.name for node in plan.nodes]
            self.hosts += [worker.name for worker in plan.workers[:MAX_PARALLEL_WORKERS]]
        self._idle_steps = procedure.list_idle_steps(plan) if plan else []
        """They have no row. Only the command that begins a run can tell, so the journal's first line has them."""
        self.rows = self._make_rows(FIRST_GENERATION)
        self.lines: list[Line] = []
        self.running_commands: dict[str, HostCommand] = {}
        """The ``begin`` lines of running commands, by host."""
        self.unmet_conditions: dict[str, tuple[str, str]] = {}
        """The last unmet condition on each host, and the answer instead: the reason for a wait."""
        self.met_conditions: set[tuple[str, str]] = set()
        """The hosts and conditions of the current step that are met."""
        self.lost_hosts: dict[str, datetime] = {}
        """Hosts that stopped answering during a command, and since when."""
        self.returning_node = ""
        """The absent node that catches up on its pending steps."""
        self.command = ""
        """The command that works on the run, such as ``resume``."""
        self.has_moved = False
        """True once that command has changed the state of the run, or of a step."""
        self.pending_findings: list[Finding] = []
        """Findings to be reported with the next line, so that equal ones are merged."""
        self.history = RunHistory(procedure.effects, lines=self.lines)
        for line in earlier_lines:
            self.take(line)
        self._earlier_line_count = len(self.lines)

    @property
    def is_starting(self) -> bool:
        """True while the journal shows only the work of earlier commands."""
        is_rollback_pending = self.command == "rollback" and not self.has_moved
        return is_rollback_pending or 0 < len(self.lines) == self._earlier_line_count

    def _make_rows(self, generation: Generation) -> dict[str, StepRow]:
        """Return a row for each step of a generation, with the hosts of the step."""
        run = self.inputs.run
        plan = generation.adapt_plan(self.plan, run) if self.plan else None
        sha256 = generation.sha256 or (RunInputs.sha256 if generation.is_rollback else self.inputs.sha256)
        inputs = replace(self.inputs, generation=generation, sha256=sha256)
        nodes = tuple(Target(plan, inputs, node) for node in plan.nodes) if plan else ()
        workers = tuple(Target(plan, inputs, worker) for worker in plan.workers[:MAX_PARALLEL_WORKERS]) if plan else ()
        nodes = tuple(target for target in nodes if not (target.plan.repair and target.name in inputs.absent))
        rows = {}
        steps = (step for step in self.procedure.steps_of(generation) if step.id() not in self._idle_steps)
        for number, step in enumerate(steps, start=1):
            targets = step.select_targets(nodes, workers)
            rows[step.id()] = StepRow(number, step, targets, marks={target.name: Mark.WAITING for target in targets})
        return rows

    def _rebuild_rows(self) -> None:
        """Rebuild the rows when a generation begins or is undone, with the current state of its steps."""
        self.rows = self._make_rows(self.history.generation)
        for name, row in self.rows.items():
            row.state = self.history.steps.get(name, StepState.PENDING)
            row.marks = dict.fromkeys(row.marks, MARK_BY_FINAL_STATE.get(row.state, Mark.WAITING))

    def _refresh_targets(self) -> None:
        """Update the steps' questions, because more is known about the generation."""
        for name, row in self._make_rows(self.history.generation).items():
            self.rows[name].targets = row.targets

    def take(self, line: Line) -> list[str]:
        """Add one line. Return the messages about it, without control characters."""
        self.lines.append(line)
        outage_count = len(self.history.outages)
        was_down = self.history.in_outage
        were_controllers_stopped = self.history.are_controllers_stopped
        apply_line(self.history, line)
        if len(self.lines) == 1 and line.get(IDLE_STEPS):
            self._idle_steps = line[IDLE_STEPS]
            self.rows = self._make_rows(FIRST_GENERATION)
        entry = entry_of(line)
        self.has_moved |= isinstance(entry, StateChange | StepChange)
        findings = [] if isinstance(entry, CheckResult) else self._flush_findings()
        words = getattr(self, f"_{entry.event}", self._other)(entry)
        messages = [*findings, *(self._drop_routine(entry, words) if self.quiet else words)]
        if not isinstance(entry, Revival):  # that outage has ended, but not by this run, and nobody knows when
            messages += describe_outage_change(self.history, outage_count, down=was_down)
        if were_controllers_stopped and not self.history.are_controllers_stopped:
            messages.append(describe_controllers_back(self.history))
        return [_make_printable(message) for message in messages]

    def _drop_routine(self, entry: Entry, messages: list[str]) -> list[str]:
        """Return the messages about a line, unless it only says that all goes as planned."""
        if isinstance(entry, EngineStart | StateChange) or (isinstance(entry, HostCommand) and entry.code == 0):
            return []
        if not (isinstance(entry, StepChange) and (row := self.rows.get(entry.step))):
            return messages
        if entry.to in (StepState.ACTING, StepState.UNDOING):
            return []
        if entry.to not in MARK_BY_FINAL_STATE:
            return messages
        seconds = seconds_between(row.began, entry.time) if row.began else 0.0
        if seconds < _NOTICEABLE_SECONDS:
            return []
        verb = "undone" if entry.to == StepState.UNDONE else "done"
        return [f"{self.label(row)} {row.step.name()}: {verb} in {duration(seconds)}"]

    def current(self) -> StepRow | None:
        """Return the step that is being done or undone."""
        return next((row for row in self.rows.values() if row.state in (StepState.ACTING, StepState.UNDOING)), None)

    def upcoming(self) -> StepRow | None:
        """Return the step that starts next, if the run is between two steps and waits for the hosts."""
        if self.history.status not in UNDER_WAY[1:]:
            return None
        row = next((row for row in self.rows.values() if row.state not in FINISHED), None)
        return row if row and row.state == StepState.PENDING and not isinstance(row.step, CheckStep) else None

    def answered(self, host: str, command: Command, result: Result) -> None:
        """Record a host's answer. If it is not yes, it is the reason why the current step waits."""
        row = self.current() or self.upcoming()
        if row is None:
            return
        target = next((target for target in row.targets if target.name == host), None)
        if target is None:
            return
        for question in row.current_probe(target).questions:
            if question.command == command:
                answer = judge_answer(question, result)
                self.unmet_conditions.pop(host, None)
                if answer.verdict is ProbeVerdict.YES:
                    self.met_conditions.add((host, question.claim))
                else:
                    self.met_conditions.discard((host, question.claim))
                    self.unmet_conditions[host] = question.claim, answer.reason_text
                    return

    def waiting_for(self) -> str:
        """Return the reason for the wait in one short phrase: a command, a check, or the first unmet condition."""
        row = self.current()
        if row and self.running_commands:
            return _describe_first_reason(
                {
                    host: f": {describe_command_wait(row, begin) or row.work}"
                    for host, begin in self.running_commands.items()
                }
            )
        if awaited() or (row and isinstance(row.step, CheckStep)):  # under the lock, checks run between two steps
            return clipped(awaited() or "the results of the checks", MAX_PHRASE_LENGTH)
        if self.unmet_conditions:
            reasons = {}
            for host, (claim, answer) in self.unmet_conditions.items():
                reasons[host] = f": {answer}" if 0 < len(answer) <= MAX_ANSWER_LENGTH else f" until: {claim}"
            return _describe_first_reason(reasons)
        return self._describe_unmet_condition(row) if row else ""

    def _describe_unmet_condition(self, row: StepRow) -> str:
        unfinished = [target for target in row.targets if row.marks.get(target.name) not in (Mark.DONE, Mark.ABSENT)]
        unmet = {}
        for target in unfinished or row.targets:
            claims = [question.claim for question in row.current_probe(target).questions]
            unmet[target.name] = [claim for claim in claims if (target.name, claim) not in self.met_conditions]
        return _describe_first_reason({host: f" until: {claims[0]}" for host, claims in unmet.items() if claims})

    def label(self, row: StepRow) -> str:
        """Return the step's number and the number of steps."""
        return f"[{row.number:2}/{len(self.rows)}]"

    # One method for each event that is not in `SENTENCES`; each returns messages.

    def _engine(self, entry: EngineStart) -> list[str]:
        self.running_commands = {}
        self.lost_hosts = {}
        self.command = entry.command
        self.has_moved = False
        who = f", started by {entry.user_at_machine}" if entry.user_at_machine else ""
        return [f"`runbook {entry.command}`{who}" if entry.command else f"a runbook process{who}"]

    def _build(self, entry: Entry) -> list[str]:
        return [f"  ! {explanation.describe_changed_steps(entry.line['previewed'], entry.line['running'])}"]

    def _adopted(self, entry: Entry) -> list[str]:
        source = f", with the journal from {entry.line['from']}" if entry.line.get("from") else ""
        differs = entry.line.get("differs")
        differences = [f"  {difference}" for difference in differs] if isinstance(differs, list) else []
        return [f"taken over by {entry.line.get('holder') or 'an unknown user'}{source}", *differences]

    def _source(self, entry: Entry) -> list[str]:
        self._refresh_targets()
        messages = [f"the {self.history.generation.incoming_data} data comes from {entry.line['source']}"]
        if why := entry.line.get("unverified"):
            messages.append(f"  ! its database was not compared with the log or another member: {why}")
        if self.history.hosts_with_only_copy:
            messages.append(
                f"  ! {', '.join(self.history.hosts_with_only_copy)}: "
                "the old data there may have writes that are not restored"
            )
        return messages

    def _election(self, entry: Entry) -> list[str]:
        return [
            f"the {self.history.generation.incoming_data} data on {name}: {shown}"
            for name, shown in entry.line["figures"].items()
        ]

    def _generation(self, entry: Entry) -> list[str]:
        self._refresh_targets()
        generation = self.history.generation
        lifted = (
            f"its revision, {generation.revision}, is raised by {generation.bump}, so that it is higher than any that "
            "a client has seen"
        )
        return [f"the snapshot of the {generation.incoming_data} data has the sha256 {entry.line['sha256']}; {lifted}"]

    def _state(self, entry: StateChange) -> list[str]:
        if entry.back_to:
            self._rebuild_rows()
            return [
                f"── {entry.to}: restoring the {entry.back_to} data, at a higher revision than any client has seen ──"
            ]
        if entry.abandoned:
            self._rebuild_rows()
            return [f"── the rollback was cancelled; the run is {entry.to}, as before ──"]
        if self.history.was_refused:
            return [] if self.brief else ["── refused: nothing was changed ──"]
        if entry.reason == PREPARING_FAILED and not self.history.has_effect_begun(Effect.LOCKS) and self.brief:
            return []  # only checks ran, so there is nothing to undo
        if self.history.pause:
            return ["── paused ──"]
        if entry.to == RunStatus.OUTAGE and self.history.outages and not self.history.in_outage:
            return ["── the restore continues ──"]
        why = entry.why
        if entry.reason:  # a step's own message was printed before
            why = "undoing the preparation" if entry.reason == PREPARING_FAILED else ""
        status = wording_of(self.history.repairs).doing if entry.to == RunStatus.REPAIRING else entry.to
        return [f"── {status}: {why} ──" if why else f"── {status} ──"]

    def _begin(self, entry: HostCommand) -> list[str]:
        self.running_commands[entry.host] = entry
        row = self.rows.get(entry.step)
        if row and row.state in (StepState.ACTING, StepState.UNDOING):
            row.marks[entry.host] = Mark.ACTING
        return []

    def _end(self, entry: HostCommand) -> list[str]:
        host = entry.host
        code = entry.code
        begun = self.running_commands.pop(host, None)
        self.lost_hosts.pop(host, None)
        row = self.rows.get(entry.step)
        if row and row.state in (StepState.ACTING, StepState.UNDOING):
            row.finished[host] = entry.time
            if code != 0 and not entry.optional:
                row.marks[host] = Mark.UNKNOWN if code is None else Mark.NO
        if entry.step in self.history.custom_steps:  # the step's next line reports a failure
            return [f"  {host}: {entry.said}"] if code == 0 and entry.said else []
        action = _shorten(begun.action) if begun else "a command"
        if code != 0 and row:
            row.reported_errors[host] = entry.cause or entry.said
        if failure := _describe_failed_command(entry, action):
            return [failure]
        took = seconds_between(begun.time, entry.time) if begun else 0.0
        return [f"  {host}: {duration(took)} to {row.work if row else action}"] if took >= _SLOW_SECONDS else []

    def _step(self, entry: StepChange) -> list[str]:
        row = self.rows.get(entry.step)
        record = self.history.custom_steps.get(entry.step)
        if record and row is None:  # a generation has no rows for the undos
            return describe_custom_step(record, entry, "")
        if entry.step in self._idle_steps and entry.to in UNEVENTFUL:
            return []
        if row is None:
            return [f"{self.procedure.name_of_step(entry.step)}: {entry.from_} → {entry.to}"]
        row.state = entry.to
        self.unmet_conditions = {}
        self.met_conditions = set()
        self.returning_node = entry.returning_node
        self._update_marks(row, entry.saw, entry.returning_node)
        if row.state in (StepState.ACTING, StepState.UNDOING):
            row.began = entry.time
            row.ended = None
            row.finished = {}
            row.reported_errors = {}
            self.running_commands = {}
        else:
            row.ended = entry.time
        if record:
            row.marks |= dict.fromkeys(record.failures, Mark.NO)
            row.was_skipped = record.was_skipped
            if record.was_skipped:
                row.marks = dict.fromkeys(row.marks, Mark.NONE)
            elif record.step.is_pause and row.state not in MARK_BY_FINAL_STATE:
                row.marks = dict.fromkeys(row.marks, Mark.WAITING)
            return describe_custom_step(record, entry, f"{self.label(row)} ")
        label = self.label(row)
        title = row.step.name() if self.brief else row.step.title()
        return describe_step(row, entry, label, title, with_absent=bool(self.history.absent))

    def _update_marks(self, row: StepRow, saw: Mapping[str, str], returning_node: str) -> None:
        """Update the marks of the hosts that take part: all but the absent, or only the one that catches up."""
        if row.state in (StepState.UNDOING, StepState.UNDONE) and not row.has_undo():
            return  # there is nothing to undo, so the marks still show how the step ended
        for host, mark in row.marks.items():
            if returning_node not in ("", host):
                continue
            if host in self.history.absent and not returning_node:
                row.marks[host] = mark if mark is Mark.DONE else Mark.ABSENT
                continue
            if row.state == StepState.DONE and host not in saw and host in self.history.header.get("workers", ()):
                row.marks[host] = Mark.ABSENT
                continue
            verdict = parse_journalled_answer(saw.get(host, "")).verdict
            row.marks[host] = MARK_BY_FINAL_STATE.get(row.state, MARK_BY_VERDICT.get(verdict, mark))

    def _finding(self, entry: CheckResult) -> list[str]:
        is_in_result = entry.finding.severity == "ok" or self.history.status == RunStatus.VERIFYING
        if not ((entry.shown and self.brief) or (is_in_result and self.quiet)):
            self.pending_findings.append(entry.finding)
        return []

    def _flush_findings(self) -> list[str]:
        """Return the findings, with equal ones merged."""
        if not self.pending_findings:  # for almost every line
            return []
        findings = self.pending_findings
        self.pending_findings = []
        return describe_findings(findings, self.history.findings, brief=self.brief)

    def _finishing(self, _: Entry) -> list[str]:
        return ["removing this run's files from the hosts"] if self.history.has_effect_begun(Effect.LOCKS) else []

    def _serving(self, entry: Serving) -> list[str]:
        failures = [
            (host, parse_journalled_answer(answer).reason_text or answer)
            for host, answer in entry.saw.items()
            if answer != "yes"
        ]
        if not failures:
            return [f"the cluster is working on {', '.join(entry.saw)}"]
        accepted = " (accepted)" if entry.accepted else ""
        return [
            "the cluster is not confirmed to work on every host:",
            *(f"  ✗ {message}{accepted}" for message in group_hosts_by_message(failures)),
        ]

    def _bound(self, entry: Entry) -> list[str]:
        """Update the steps' questions: from here on, the run knows the snapshot's SHA-256."""
        self.inputs = replace(self.inputs, sha256=entry.line["snapshot_sha256"])
        self._refresh_targets()
        return [f"the snapshot has the sha256 {entry.line['snapshot_sha256']}"]

    def _settings(self, entry: Entry) -> list[str]:
        file = str(entry.line.get("file", "another file"))
        origin = "that `runbook adopt` found" if file == "adopt" else f"in {file}"
        return [f"now using the settings {origin}"]

    def _closed(self, _: Entry) -> list[str]:
        return [] if self.brief and self.history.was_refused else [explanation.describe_closed(self.history)]

    def _lost(self, entry: Entry) -> list[str]:
        error = str(entry.line.get("said", ""))
        host = entry.host
        self.lost_hosts[host] = entry.time
        nodes = [node.name for node in self.plan.members] if self.plan else []
        needs_all_hosts = self.history.repairs or self.history.is_on_fresh_hosts
        is_minority = len({host, *self.history.absent}) <= (len(nodes) - 1) // 2
        hint = ""
        if host in nodes and not needs_all_hosts and is_minority:
            hint = f"; to continue without this host, press Ctrl-C, then type: runbook resume --without {host}"
        later = "" if self.brief else f"; {describe_wait_limit()}; Ctrl-C is safe"  # the view itself says so
        return [f"  ? {host}: connection lost ({error}){later}{hint}"]

    def _absent(self, entry: Absence) -> list[str]:
        return [f"continuing without {', '.join(entry.hosts)}; the steps there stay pending"]

    def _present(self, entry: Entry) -> list[str]:
        self.returning_node = ""
        return [f"{entry.host} is back, and its pending steps are done"]

    def _revived(self, entry: Revival) -> list[str]:
        self._rebuild_rows()
        return [f"  ! {sign}" for sign in group_hosts_by_message(entry.saw.items())]

    def _stakes(self, entry: Entry) -> list[str]:
        worse = entry.line.get("worse")
        changes = worse if isinstance(worse, list) else []
        lines = [f"  ! {change.get('text')}" for change in changes if isinstance(change, dict)]
        if objects := entry.line.get("changes"):
            lines.append(f"  ! what this rollback changes: {objects}")
        return lines

    def _loss(self, entry: Entry) -> list[str]:
        return [f"the loss could not be counted again: {entry.line.get('why')}"] if entry.line.get("failed") else []

    _discarded = _loss

    def _evidence(self, entry: Entry) -> list[str]:
        step = self.procedure.name_of_step(entry.step)
        hosts = ", ".join(entry.line["hosts"])
        return [f"  ! {hosts}: the step `{step}` may have been started there; no other host confirms it"]

    def _undelivered(self, entry: Entry) -> list[str]:
        return [f"  ! {sentence}" for sentence in describe_undelivered([entry.line])]

    def _other(self, entry: Entry) -> list[str]:
        sentence = SENTENCES.get(entry.event)
        if sentence is not None:
            return [sentence.format_map(defaultdict(lambda: "?", entry.line))] if sentence else []
        common_keys = ("seq", "at", "epoch", "event", *INTEGRITY_FIELDS)
        text = entry.line.get("text") or ", ".join(
            f"{key}: {value}" for key, value in entry.line.items() if key not in common_keys
        )
        return [f"{entry.event}: {text}"]


def _describe_failed_command(entry: HostCommand, action: str) -> str:
    """Return the message for the end of a command; "" if it has succeeded."""
    host = entry.host
    code = entry.code
    why = entry.cause or entry.said
    detail = f": {why}" if why else ""
    if entry.optional and (entry.cause or code is not None):
        return (
            f"  ! {host}: an optional command did not succeed, and the step continues without it (no action needed "
            f"now): {why or f'exit code {code}'}"
        )
    if entry.cause:
        return f"  {'?' if code is None else '✗'} {host}{detail}"
    if code is None:
        return f"  ? {host}: result unknown{detail} ({action})"
    if code != 0:
        return f"  ✗ {host}: exit code {code}{detail} ({action})"
    return ""


def _describe_first_reason(reasons: Mapping[str, str]) -> str:
    """Return the first host's reason for a wait, after the hosts that share it. Other hosts are only named."""
    if not reasons:
        return ""
    first = next(iter(reasons.values()))
    same = [host for host, reason in reasons.items() if reason == first]
    others = [host for host, reason in reasons.items() if reason != first]
    also = f"; also for {_abbreviate_hosts(others)}" if others else ""
    return clipped(printable(_abbreviate_hosts(same) + first), MAX_PHRASE_LENGTH - len(also)) + also


def _abbreviate_hosts(hosts: Sequence[str]) -> str:
    """Return a short phrase that names these hosts, or names the first one and counts the others.

    A long host name loses its domain, so that there is room for the reason.
    """
    hosts = [host.partition(".")[0] if len(host) > MAX_PHRASE_LENGTH // 4 else host for host in hosts]
    many = len(hosts) > 1 and len(listed(hosts)) > MAX_PHRASE_LENGTH // 3
    return f"{hosts[0]} and {len(hosts) - 1} more" if many else listed(hosts)


def _make_printable(sentence: str) -> str:
    indent = "  " if sentence.startswith("  ") else ""
    return indent + printable(sentence)


def _shorten(action: str, limit: int = 90) -> str:
    return action if len(action) <= limit else f"{action[: limit - 1]}…"
