"""Follow a run's journal for people: a mark for each step on each host, and messages for notable events."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from runbook.base.clock import between
from runbook.base.text import clipped, duration, listed, printable
from runbook.checks.runner import awaited
from runbook.guidance import explanation
from runbook.guidance.host_facts import together
from runbook.model.check import CheckStep
from runbook.model.events import Event
from runbook.model.finding import Finding
from runbook.model.generation import FORWARD, Generation
from runbook.model.plan import Plan
from runbook.model.procedure import Procedure
from runbook.model.reason import PREPARING_FAILED
from runbook.model.states import FINISHED, UNDER_WAY, StepState, Verdict, journalled_view, judge
from runbook.model.step import Command, Effect, Result, RunInputs, Target
from runbook.model.webhook import MEANINGS
from runbook.model.workers import AT_ONCE
from runbook.runs.replay import update
from runbook.runs.run_state import RunState, at
from runbook.runs.signing import MECHANICS
from runbook.view.progress.rows import EVERYWHERE, SAW, Mark, Row, waits
from runbook.view.progress.sentences import of_findings, of_outage, of_step, patience

if TYPE_CHECKING:
    from datetime import datetime

    from runbook.runs.journal import Line


_SLOW = 10.0
"""Seconds from which on a single command gets a message."""
PHRASE, ANSWER = 80, 60
"""Maximum characters of the reason for a wait, and of a host's answer in it, which else names the condition."""


class Tracker:
    """All steps, updated from the journal's lines in order. Without a plan there are messages, but no marks.

    ``brief``: for a view that is followed by the command's error, which has the blocking findings and the outcome.
    """

    def __init__(
        self,
        plan: Plan | None,
        procedure: Procedure,
        past: Iterable[Line] = (),
        bound: RunInputs | None = None,
        *,
        brief: bool = False,
    ) -> None:
        self.brief = brief
        self.plan, self.bound, self.procedure = plan, bound or RunInputs(), procedure
        self.hosts = [n.name for n in plan.nodes] + [w.name for w in plan.workers[:AT_ONCE]] if plan else []
        self.rows = self._rows(FORWARD)
        self.lines: list[Line] = []
        self.open: dict[str, Line] = {}
        """The ``begin`` lines of running commands, by host."""
        self.lacking: dict[str, tuple[str, str]] = {}
        """The last unmet condition on each host, and the answer instead: the reason for a wait."""
        self.met: set[tuple[str, str]] = set()
        """The hosts and conditions of the current step that are met."""
        self.lost: dict[str, datetime] = {}
        """Hosts that stopped answering during a command, and since when."""
        self.joining = ""
        """The absent node that catches up on its pending steps."""
        self.command = ""
        """The command that works on the run, such as ``resume``."""
        self.found: list[Finding] = []
        """Findings to be reported with the next line, so that equal ones are merged."""
        self.past = RunState(procedure.effects, lines=self.lines)
        for line in past:
            self.take(line)

    def _rows(self, generation: Generation) -> dict[str, Row]:
        """Return a row for each step of a generation, with the hosts of the step."""
        run = self.bound.run
        plan = generation.applied(self.plan, run) if self.plan else None
        sha256 = generation.sha256 or (RunInputs.sha256 if generation.number else self.bound.sha256)
        bound = replace(self.bound, back=generation, sha256=sha256)
        nodes = tuple(Target(plan, bound, n) for n in plan.nodes) if plan else ()
        workers = tuple(Target(plan, bound, w) for w in plan.workers[:AT_ONCE]) if plan else ()
        nodes = tuple(n for n in nodes if not (n.plan.repair and n.name in bound.absent))
        rows = {}
        for number, step in enumerate(self.procedure.steps_of(generation), start=1):
            targets = step.hosts(nodes, workers)
            rows[step.id()] = Row(number, step, targets, marks={n.name: Mark.WAITING for n in targets})
        return rows

    def _take_up(self) -> None:
        """Rebuild the rows when a generation begins or is undone, with the current state of its steps."""
        self.rows = self._rows(self.past.back)
        for name, row in self.rows.items():
            row.state = self.past.steps.get(name, StepState.PENDING)
            row.marks = dict.fromkeys(row.marks, EVERYWHERE.get(row.state, Mark.WAITING))

    def _learned(self) -> None:
        """Update the steps' questions, because more is known about the generation."""
        for name, row in self._rows(self.past.back).items():
            self.rows[name].targets = row.targets

    def take(self, line: Line) -> list[str]:
        """Add one line. Return the messages about it, without control characters."""
        self.lines.append(line)
        outages, down = len(self.past.outages), self.past.in_outage
        update(self.past, line)
        findings = [] if line["event"] == Event.FINDING else self._findings()
        words = getattr(self, f"_{line['event']}", self._other)(line)
        return [_indented(w) for w in [*findings, *words, *of_outage(self.past, outages, down=down)]]

    def current(self) -> Row | None:
        """Return the step that is being done or undone."""
        return next((row for row in self.rows.values() if row.state in (StepState.ACTING, StepState.UNDOING)), None)

    def upcoming(self) -> Row | None:
        """Return the step that starts next, if the run is between two steps and waits for the hosts."""
        if self.past.state not in UNDER_WAY[1:]:
            return None
        row = next((row for row in self.rows.values() if row.state not in FINISHED), None)
        return row if row and row.state == StepState.PENDING and not isinstance(row.step, CheckStep) else None

    def answered(self, host: str, command: Command, result: Result) -> None:
        """Record a host's answer. If it is not yes, it is the reason why the current step waits."""
        row = self.current() or self.upcoming()
        target = next((n for n in row.targets if n.name == host), None) if row else None
        if row is None or target is None:
            return
        for question in row.asks(target).questions:
            if question.ask == command:
                view = judge(question, result)
                self.lacking.pop(host, None)
                if view.verdict is Verdict.YES:
                    self.met.add((host, question.says))
                else:
                    self.met.discard((host, question.says))
                    self.lacking[host] = question.says, view.saw
                    return

    def waiting_for(self) -> str:
        """Return the reason for the wait in one short phrase: a command, a check, or the first unmet condition."""
        row = self.current()
        if row and self.open:
            return _first({host: f": {waits(row, begin) or row.work}" for host, begin in self.open.items()})
        if row and isinstance(row.step, CheckStep):
            return clipped(awaited() or "the results of the checks", PHRASE)
        if self.lacking:
            return _first(
                {
                    host: f": {saw}" if 0 < len(saw) <= ANSWER else f" until: {says}"
                    for host, (says, saw) in self.lacking.items()
                }
            )
        if row is None:
            return ""
        open_ = [n for n in row.targets if row.marks.get(n.name) not in (Mark.DONE, Mark.ABSENT)] or list(row.targets)
        unmet = {n.name: [q.says for q in row.asks(n).questions if (n.name, q.says) not in self.met] for n in open_}
        return _first({host: f" until: {says[0]}" for host, says in unmet.items() if says})

    def label(self, row: Row) -> str:
        """Return the step's number and the number of steps."""
        return f"[{row.number:2}/{len(self.rows)}]"

    # One method for each event; each returns messages.

    def _run(self, line: Line) -> list[str]:
        return [f"run {line.get('run', '')}, started by {line.get('holder', '?')}"]

    def _engine(self, line: Line) -> list[str]:
        self.open, self.lost, self.command = {}, {}, str(line.get("command", ""))
        who = f", started by {line['holder']}" if line.get("holder") else ""
        return [f"`runbook {line['command']}`{who}" if line.get("command") else f"a runbook process{who}"]

    def _build(self, line: Line) -> list[str]:
        return [f"  ! {explanation.other_steps(line['previewed'], line['running'])}"]

    def _adopted(self, line: Line) -> list[str]:
        source = f", with the journal from {line['from']}" if line.get("from") else ""
        differs = line.get("differs")
        amiss = [f"  {said}" for said in differs] if isinstance(differs, list) else []
        return [f"taken over by {line.get('holder') or 'an unknown user'}{source}", *amiss]

    def _source(self, line: Line) -> list[str]:
        self._learned()
        said = [f"the {self.past.back.incoming} data comes from {line['source']}"]
        if why := line.get("unverified"):
            said.append(f"  ! its database was not compared with the log or another member: {why}")
        if self.past.only_copy:
            said.append(
                f"  ! {', '.join(self.past.only_copy)}: the old data there may have writes that are not restored"
            )
        return said

    def _election(self, line: Line) -> list[str]:
        return [f"the {self.past.back.incoming} data on {name}: {shown}" for name, shown in line["figures"].items()]

    def _generation(self, line: Line) -> list[str]:
        self._learned()
        back = self.past.back
        lifted = f"its revision, {back.revision}, is raised by {back.bump}, above all revisions that clients have seen"
        return [f"the snapshot of the {back.incoming} data has the sha256 {line['sha256']}; {lifted}"]

    def _state(self, line: Line) -> list[str]:
        if "back_to" in line:
            self._take_up()
            return [
                f"── {line['to']}: restoring the {line['back_to']} data, above all revisions that clients have seen ──"
            ]
        if "abandoned" in line:
            self._take_up()
            return [f"── the rollback was cancelled; the run is {line['to']}, as before ──"]
        if self.past.refused:
            return [] if self.brief else ["── refused: nothing was changed ──"]
        if line.get("reason") == PREPARING_FAILED and not self.past.began(Effect.LOCKS) and self.brief:
            return []  # only checks ran, so there is nothing to undo
        why = str(line.get("why", ""))
        if line.get("reason"):  # a step's own message was printed before
            why = "the preparation failed" if line["reason"] == PREPARING_FAILED else ""
        return [f"── {line['to']}{f': {why}' if why else ''} ──"]

    def _begin(self, line: Line) -> list[str]:
        self.open[line.get("host", "")] = line
        row = self.rows.get(line.get("step", ""))
        if row and row.state in (StepState.ACTING, StepState.UNDOING):
            row.marks[line.get("host", "")] = Mark.ACTING
        return []

    def _end(self, line: Line) -> list[str]:
        host, code = line.get("host", ""), line.get("code")
        begun = self.open.pop(host, None)
        self.lost.pop(host, None)
        row = self.rows.get(line.get("step", ""))
        if row and row.state in (StepState.ACTING, StepState.UNDOING):
            row.finished[host] = at(line)
            if code != 0 and not line.get("optional"):
                row.marks[host] = Mark.UNKNOWN if code is None else Mark.NO
        action = _short(begun.get("action", "")) if begun else "a command"
        why = str(line.get("cause") or line.get("said", ""))
        said = f": {why}" if why else ""
        if code != 0 and row:
            row.said[host] = why
        if line.get("cause"):
            return [f"  {'!' if line.get('optional') else '?' if code is None else '✗'} {host}{said}"]
        if code is None:
            return [f"  ? {host}: result unknown{said} ({action})"]
        if line.get("optional"):
            return [f"  ! {host}: a command that the step does not need failed{said} ({action})"]
        if code != 0:
            return [f"  ✗ {host}: exit code {code}{said} ({action})"]
        took = between(at(begun), at(line)) if begun else 0.0
        return [f"  {host}: {duration(took)} to {row.work if row else action}"] if took >= _SLOW else []

    def _step(self, line: Line) -> list[str]:
        row = self.rows.get(line["step"])
        if row is None:
            return [f"{line['step']}: {line['from']} → {line['to']}"]
        row.state, self.lacking, self.met, self.joining = line["to"], {}, set(), line.get("joining", "")
        saw: Mapping[str, str] = line.get("saw") or {}
        self._mark(row, saw, line.get("joining", ""))
        if row.state in (StepState.ACTING, StepState.UNDOING):
            row.began, row.ended, row.finished, row.said, self.open = at(line), None, {}, {}, {}
        else:
            row.ended = at(line)
        label, title = self.label(row), row.step.name() if self.brief else row.step.title()
        return of_step(row, line, label, title, with_absent=bool(self.past.absent))

    def _mark(self, row: Row, saw: Mapping[str, str], joining: str) -> None:
        """Update the marks of the hosts that take part: all but the absent, or only the one that catches up."""
        if row.state in (StepState.UNDOING, StepState.UNDONE) and not row.changes():
            return  # there is nothing to undo, so the marks still show how the step ended
        for host, mark in row.marks.items():
            if joining not in ("", host):
                continue
            if host in self.past.absent and not joining:
                row.marks[host] = mark if mark is Mark.DONE else Mark.ABSENT
                continue
            if row.state == StepState.DONE and host not in saw and host in self.past.header.get("workers", ()):
                row.marks[host] = Mark.ABSENT
                continue
            verdict = journalled_view(saw.get(host, ""))[0]
            row.marks[host] = EVERYWHERE.get(row.state, SAW.get(verdict, mark))

    def _finding(self, line: Line) -> list[str]:
        self.found.append(Finding.of_line(line))
        return []

    def _findings(self) -> list[str]:
        """Return the findings, with equal ones merged."""
        if not self.found:  # for almost every line
            return []
        found, self.found = self.found, []
        return of_findings(found, brief=self.brief)

    def _finishing(self, _: Line) -> list[str]:
        return ["removing this run's files from the hosts"] if self.past.began(Effect.LOCKS) else []

    def _manifest(self, line: Line) -> list[str]:
        return [f"{line['host']}: the changed {line['file']} is accepted (sha256 {line['is']}, was {line['was']})"]

    def _serving(self, line: Line) -> list[str]:
        bad = [(host, answer) for host, answer in line["saw"].items() if answer != "yes"]
        if not bad:
            return [f"the cluster serves on {', '.join(line['saw'])}"]
        accepted = " (accepted)" if line.get("accepted") else ""
        return ["the cluster does not serve on every host:", *(f"  ✗ {said}{accepted}" for said in together(bad))]

    def _begun(self, _: Line) -> list[str]:
        return []  # started before this view; the step's next line reports the result

    def _bound(self, line: Line) -> list[str]:
        """Update the steps' questions: from here on, the run knows the snapshot's SHA-256."""
        self.bound = replace(self.bound, sha256=line["snapshot_sha256"])
        self._learned()
        return [f"the snapshot has the sha256 {line['snapshot_sha256']}"]

    def _settings(self, line: Line) -> list[str]:
        file = str(line.get("file", "another file"))
        return [f"now using the settings {'that `runbook adopt` found' if file == 'adopt' else f'in {file}'}"]

    def _closed(self, _: Line) -> list[str]:
        return [] if self.brief and self.past.refused else [explanation.closed(self.past)]

    def _lost(self, line: Line) -> list[str]:
        said = str(line.get("said", ""))
        host = str(line.get("host", ""))
        self.lost[host] = at(line)
        nodes = [n.name for n in self.plan.members] if self.plan else []
        needed = self.past.repairs or self.past.fresh_hosts
        few = host in nodes and not needed and len({host, *self.past.absent}) <= (len(nodes) - 1) // 2
        again = (
            f"; to continue without this host, press Ctrl-C, then type: runbook resume --without {host}" if few else ""
        )
        later = "" if self.brief else f"; {patience()}; Ctrl-C is safe"  # the view itself says so
        return [f"  ? {host}: connection lost ({said}){later}{again}"]

    def _copy(self, line: Line) -> list[str]:
        return [f"  ! {line.get('host', '')} did not save its copy of the journal: {line.get('said', '')}"]

    def _absent(self, line: Line) -> list[str]:
        return [f"continuing without {', '.join(line['hosts'])}; the steps there stay pending"]

    def _present(self, line: Line) -> list[str]:
        self.joining = ""
        return [f"{line.get('host', '')} is back, and its pending steps are done"]

    def _counting(self, _: Line) -> list[str]:
        return ["counting the lost changes in the old data; the cluster serves meanwhile"]

    def _loss(self, line: Line) -> list[str]:
        return [f"the loss could not be counted again: {line.get('why')}"] if line.get("failed") else []

    def _proven(self, _: Line) -> list[str]:
        return ["the hosts were asked how the run ended"]

    def _local(self, _: Line) -> list[str]:
        return ["the plan's local checks, which came from a host, were approved"]

    def _evidence(self, line: Line) -> list[str]:
        step, hosts = line.get("step", ""), ", ".join(line["hosts"])
        return [f"  ! {hosts}: {step} may have been started there; no other host confirms it"]

    def _card(self, _: Line) -> list[str]:
        return []  # the error that follows shows the lines

    def _superseded(self, line: Line) -> list[str]:
        return [f"the hosts refuse commands from this machine: {line.get('said', '')}"]

    def _undelivered(self, line: Line) -> list[str]:
        reason, status = str(line.get("reason", "")), line.get("status")
        means = f"{MEANINGS.get(reason, (reason, ''))[0]}{f' HTTP status: {status}.' if status else ''}"
        return [f"  ! {line.get('webhook')} did not get the event {line.get('about')}. {means}"]

    def _other(self, line: Line) -> list[str]:
        plain = ("seq", "at", "epoch", "event", *MECHANICS)
        said = line.get("text") or ", ".join(f"{k}: {v}" for k, v in line.items() if k not in plain)
        return [f"{line['event']}: {said}"]


def _first(reasons: Mapping[str, str]) -> str:
    """Return the first host's reason for a wait, after the hosts that share it. Other hosts are only named."""
    if not reasons:
        return ""
    first = next(iter(reasons.values()))
    same, others = ([host for host, reason in reasons.items() if (reason == first) is kind] for kind in (True, False))
    also = f"; also for {_some(others)}" if others else ""
    return clipped(printable(_some(same) + first), PHRASE - len(also)) + also


def _some(hosts: Sequence[str]) -> str:
    """A long host name loses its domain, so that there is room for the reason."""
    hosts = [host.partition(".")[0] if len(host) > PHRASE // 4 else host for host in hosts]
    many = hosts[1:] and len(listed(hosts)) > PHRASE // 3
    return f"{hosts[0]} and {len(hosts) - 1} more" if many else listed(hosts)


def _indented(sentence: str) -> str:
    return "  " * sentence.startswith("  ") + printable(sentence)


def _short(action: str, limit: int = 90) -> str:
    return action if len(action) <= limit else f"{action[: limit - 1]}…"
