"""The checks of a run; see :class:`runbook.engine.operation.Checks`.

All first checks run once. If that was before the prompt, their step repeats only those that make it safe to lock.
Under the lock, findings from before a prompt or from an earlier engine are renewed (``Check.is_repeated``).
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

from runbook.base.errors import Halted
from runbook.checks.preflight.connectivity import SILENT
from runbook.checks.preflight.data_loss import WhatIsLost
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
from runbook.model.workers import further
from runbook.operate import workers

LOSS_AGREED = "loss_agreed"
"""In a journal's first line: the consent holds only for the loss that the first checks found."""


@dataclass
class Agreed:
    """``shown`` are the findings at the prompt. ``worse``: only a worse loss has stopped the run."""

    shown: Sequence[Finding]
    any_loss: bool = False
    worse: bool = False

    def review(self, found: Sequence[Finding]) -> Sequence[Finding]:
        """Return a finding that blocks if the loss is worse now."""
        if self.any_loss or in_the_way(found) or not _worse(_counts(self.shown), _counts(found)):
            return ()
        self.worse = True
        saw = "you may lose more than the summary showed"
        return [WhatIsLost().blocks("", saw, "start the run again, and read the new summary")]


def _counts(findings: Sequence[Finding]) -> list[int] | None:
    """Return the objects created, changed and deleted, without Leases and events; None if they were not counted."""
    data = next((f.data for f in findings if f.check == WhatIsLost.id() and "created" in f.data), None)
    return [data.get(what, 0) for what in ("created", "changed", "deleted")] if data else None


def _worse(before: Sequence[int] | None, now: Sequence[int] | None) -> bool:
    """Return True if a count has grown, can no longer be made, or shows a loss for the first time."""
    if now is None:
        return before is not None
    if before is None:
        return any(now)
    return any(new > old for old, new in zip(before, now, strict=True))


class Checking:
    """The checks of one engine. ``agreed`` is set if the responder was asked."""

    def __init__(self, live: LiveRun, agreed: Agreed | None) -> None:
        self.live, self.agreed = live, agreed
        self.findings: Sequence[Finding] = agreed.shown if agreed else ()
        self._fresh = False

    def carry_out(self, step: CheckStep) -> Views:
        live = self.live
        if self.agreed and step.checks is live.procedure.first_checks:
            self._renew(step, lambda check: check.guards_lock, live.executor.nodes)
        else:
            self.findings, self._fresh = decisive(self._inspect(step, step.checks, self._asked(step))), True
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
        """Only a check with another result is journalled again, also if it passes now."""
        if self._fresh:
            return
        live = self.live
        before = self.findings = self.findings or [one.finding for one in live.past.results if one.step == step.id()]
        self._renew(step, Check.is_repeated, self._asked(step))
        if self.agreed:
            self.findings = [*self.findings, *self.agreed.review(self.findings)]
        elif silent := in_the_way(f for f in self.findings if f.silent or f.code in SILENT):
            live.run.go("halt", "; ".join(group.said for group in silent), NO_ANSWER)
            raise Halted(reason("the checks cannot be repeated", silent), reference="step-failed", **live.situation())
        elif live.past.header.get(LOSS_AGREED):
            self.findings = [*self.findings, *Agreed(before).review(self.findings)]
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
