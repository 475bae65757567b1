"""The checks of a run; see :class:`runbook.engine.operation.Checks`.

All first checks run once. If that was before the prompt, their step repeats only those that make it safe to lock.
Under the lock, findings from before a prompt or from an earlier engine are renewed (``Check.is_repeated``).
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace

from runbook.base.clock import Clock
from runbook.base.errors import Halted
from runbook.checks.preflight.connectivity import SILENT
from runbook.checks.runner import inspect
from runbook.engine.live_run import LiveRun
from runbook.guidance import before_the_run
from runbook.guidance.findings import decisive, in_the_way, reason, recorded
from runbook.model.check import Check, CheckList, CheckStep
from runbook.model.events import Event
from runbook.model.finding import Finding, Severity, reference
from runbook.model.plan import Plan
from runbook.model.reason import CHECK, NO_ANSWER, Reason
from runbook.model.states import YES, Verdict, View, Views
from runbook.model.step import Phase, RunInputs, Step, Target
from runbook.model.transport import Hosts
from runbook.model.workers import further
from runbook.operate import workers
from runbook.procedures.registry import of_run
from runbook.runs.run_state import RunState


class Checking:
    """The checks of one engine. ``shown`` are the findings at the prompt of a new run, if it had one."""

    def __init__(self, live: LiveRun, shown: Sequence[Finding] | None) -> None:
        self.live = live
        self.findings: Sequence[Finding] = shown or ()
        self._prompted = shown is not None
        self.is_fresh = False
        """This engine has run all checks of a step."""
        self.is_current = False
        """It has run or renewed them, and nobody has waited since."""

    def carry_out(self, step: CheckStep) -> Views:
        live = self.live
        if self._prompted and step.checks is live.procedure.first_checks:
            self._renew(step, lambda check: check.guards_lock, live.executor.nodes)
        else:
            self.findings = decisive(self._inspect(step, step.checks, self._asked(step)))
            self.is_fresh = self.is_current = True
        record(live, step, _notable(self.findings))
        views = {n.name: YES for n in self._asked(step)}
        # Once hosts are prepared, a silent host only halts the run (UNKNOWN). The responder waits for it or excludes
        # it; the preparation is not undone.
        waits = step.phase is Phase.PREPARE and live.bound.known and not (live.back.number or live.plan.repair)
        for f in self.findings:
            if f.severity in (Severity.BLOCKS, Severity.HELD):
                before = views.get(f.host, YES).reasons
                verdict = Verdict.UNKNOWN if f.silent and waits else Verdict.NO
                views[f.host] = View(verdict, (*before, Reason(CHECK, f.saw, {"check": f.check})))
        return views

    def review(self, step: CheckStep) -> None:
        """Repeat the checks that can block, or whose answer ages."""
        if self.is_fresh:
            return
        before = self.findings = self.findings or first_findings(self.live.past)
        self._renew(step, Check.is_repeated, self._asked(step))
        self.is_current = True
        self._record_changes(step, before)

    def take(self, renewed: Sequence[Finding]) -> None:
        """Take the first checks' findings from a look after a wait. Raises Halted if a host did not answer."""
        self.findings = renewed
        self._record_changes(_first_step(self.live.past), first_findings(self.live.past))

    def _record_changes(self, step: Step, before: Sequence[Finding]) -> None:
        """Only a check with another result is journalled again, also if it passes now."""
        live = self.live
        silent = in_the_way(f for f in self.findings if f.silent or f.code in SILENT)
        if silent and not self._prompted:
            live.run.go("halt", "; ".join(group.said for group in silent), NO_ANSWER)
            raise Halted(reason("the checks cannot be repeated", silent), reference="step-failed", **live.situation())
        old, new = _notable(before), _notable(self.findings)
        for check in dict.fromkeys(f.check for f in (*new, *old)):
            if _outcome(old, check) != _outcome(new, check):
                passed = Finding(check, "", Severity.OK, f"the finding of {reference(check)} no longer applies")
                passes = [] if in_the_way(new) else [passed]  # a refusal may have ended the checks early
                record(live, step, [f for f in new if f.check == check] or passes)

    def for_catching_up(self, checks: CheckList, plan: Plan, bound: RunInputs, on: Sequence[Target]) -> list[Finding]:
        """The joining node is asked and counted like any other."""
        asked = checks.only(lambda check: not check.skip_on_catch_up)
        bound = replace(bound, joining="", workers=workers.before(self.live.past))
        return decisive(inspect(asked, plan, bound, self.live.hosts, on, self.live.clock))

    def _renew(self, step: CheckStep, wanted: Callable[[Check], bool], on: Sequence[Target]) -> None:
        """Repeat some checks. The findings of the others stay, and so do those of workers that are not asked."""
        checks = step.checks.only(wanted)
        repeated = {check.id() for check in checks}
        unasked = {worker.name for worker in self.live.plan.workers} - {n.name for n in on}
        kept = [f for f in self.findings if f.check not in repeated or f.host in unasked]
        self.findings = decisive([*self._inspect(step, checks, on), *kept])

    def _inspect(self, step: Step, checks: CheckList, on: Sequence[Target]) -> list[Finding]:
        live, past = self.live, self.live.past
        before = replace(workers.before(past), required=step.phase is Phase.VERIFY)
        bound = replace(live.bound, workers=before, alarms=before_the_run.alarms(past))
        return inspect(checks, live.plan, bound, live.hosts, on, live.clock)

    def _asked(self, step: Step) -> list[Target]:
        """Return the hosts that the step's checks ask: not the workers that an earlier check has found unfit."""
        spared = further(self.live.plan).union(workers.before(self.live.past).unfit)
        return [n for n in self.live.executor.targets(step) if n.name not in spared]


def after_a_wait(checks: CheckList, plan: Plan, bound: RunInputs, hosts: Hosts, clock: Clock) -> list[Finding]:
    """Repeat those of the checks whose answer ages, on the nodes that take part."""
    nodes = [Target(plan, bound, node) for node in plan.nodes if node.name not in bound.absent]
    return inspect(checks.only(lambda check: check.ages), plan, bound, hosts, nodes, clock)


def first_findings(past: RunState) -> list[Finding]:
    """Return the journalled findings of the first checks."""
    step = _first_step(past).id()
    return [result.finding for result in past.results if result.step == step]


def _first_step(past: RunState) -> Step:
    return next(step for step in of_run(past.header).steps if isinstance(step, CheckStep))


def _notable(findings: Sequence[Finding]) -> list[Finding]:
    """Return the problems, and the findings that a view or the result shows."""
    worth = recorded()
    return [f for f in findings if f.severity is not Severity.OK or f.check in worth]


def _outcome(findings: Sequence[Finding], check: str) -> list[object]:
    return [(f.host, f.severity, f.data) for f in sorted(findings, key=lambda f: f.host) if f.check == check]


def record(live: LiveRun, step: Step, findings: Sequence[Finding]) -> None:
    """Journal findings of the step."""
    for f in findings:
        figures = {"data": f.data} if f.data else {}
        found = {"check": f.check, "severity": f.severity, "saw": f.saw, "do": f.do, **figures}
        live.journal.append(Event.FINDING, found, step=step.id(), host=f.host)
