"""Triage's answer on one screen: each fact once, and what concerns the data last. Pure."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import IntEnum, auto
from itertools import takewhile

from runbook.base.errors import Again, NextStep
from runbook.base.layout import Screen
from runbook.base.text import listed, plural, printable
from runbook.model.services import COMPONENTS
from runbook.sources import newer_copies
from runbook.sources.copies.copy import Kind, State
from runbook.survey.analyzers.api import REFUSED_WRITE
from runbook.survey.cause import COMMAND, Cure, Layer, Look, Problem
from runbook.survey.facts.etcd import NOT_NAMED, Cluster, Data
from runbook.triage import evidence
from runbook.triage.choices import Choice
from runbook.triage.decision import RESTORES, WAYS, restore_is_no_cure
from runbook.triage.deletions import described, to_undo
from runbook.triage.evidence import LABEL, commands
from runbook.triage.grouping import Finding, evidence_of, findings, grouped, merged
from runbook.triage.newer_copies import Newer
from runbook.triage.situation import Situation
from runbook.triage.way import Way
from runbook.triage.ways.restoring import blockers
from runbook.triage.ways.salvage import is_all_that_is_left

_NARROW = 80
_ROWS_IF_HEALTHY = 12
_NOTES = ("hosts-not-visited", "host-ignored", "nodes-unread", "newer-versions", "facts-not-saved")
"""The warnings that do not concern the data. They stand above the verdict, and all others end the screen."""
_IN_THE_TABLE = "hosts-discovered"
_USUAL_GAPS = {
    "requests": "a test write, Nodes",
    "endpoint": "the API's endpoint",
    "own-kubeconfig": "~/.kube/config (missing)",
    "etcd-metrics": "etcd's metrics",
    "kernel-log": "the kernel's log",
    "recent-writes": "values since the last compaction",
    "plan-checks": "the plan's checks",
    "large-disk": "large disks (--deep reads them)",
}
"""Short names for what often goes unchecked. Any other gap is shown with its reason."""


class Saving(IntEnum):
    """What is left to ``--explain`` so that the answer fits. Each includes those before it.

    No finding, loss or warning is ever among them, and no remedy or step that the recommendation needs.
    """

    NOTHING = auto()
    NOTES = auto()
    """The comments on runbook's own commands, and the commands that show the same log on further hosts."""
    OUTAGE = auto()
    OTHER_STEPS = auto()
    """The steps of the options that are not recommended, except what a person must do before their plans."""
    LOGS = auto()
    """The commands that only show more, the remarks below the table, and the empty line."""
    FIGURES = auto()
    """The figures of further hosts that have the same finding."""
    RISKS = auto()
    """The remedies of the risks that can wait until the fault is mended."""
    OTHER_PLANS = auto()
    """The plans of other options that need a person's work first, together with that work."""
    LONG_QUOTES = auto()
    QUOTES = auto()


_LONGEST_QUOTE = {Saving.LONG_QUOTES: 260, Saving.QUOTES: 80}


@dataclass(frozen=True)
class Answer:
    """The text for one screen. The first way is the recommended one."""

    s: Situation
    ways: Sequence[Way]
    histories: Sequence[Choice]
    warnings: Sequence[tuple[str, str]]
    screen: Screen
    saving: Saving = Saving.NOTHING
    newer: Sequence[Newer] = ()

    def fitted(self) -> list[str]:
        """Return the fullest form that fits, or else one whose verdict does. A pipe gets a narrow terminal's form."""
        narrow = replace(self.screen, columns=self.screen.columns or _NARROW)
        forms = [replace(self, screen=narrow, saving=saving) for saving in Saving]
        rows = narrow.room if self.s.faults or self.s.cluster.deletions else _ROWS_IF_HEALTHY
        whole = (form for form in forms[:-1] if narrow.rows(form.lines()) <= rows)
        partly = (form for form in forms if narrow.rows(form.verdict()) <= narrow.room)
        chosen = next(whole, None) or next(partly, forms[-2])
        return replace(chosen, screen=self.screen).lines()

    def lines(self) -> list[str]:
        """Return the table, what matters less, and the verdict."""
        lines = [*evidence.table(self.s), *self._details(), *self._gaps(), *self._asides(_NOTES)]
        if self.saving < Saving.LOGS:
            lines.append("")
        return [*lines, *self.verdict()]

    def explained(self, facts_file: str) -> list[str]:
        """Return all evidence and all options, and then the whole verdict."""
        above = evidence.explanation(self.s, self.ways[1:], self.histories, facts_file, self.screen)
        notes = list(self._asides((*_NOTES, _IN_THE_TABLE)))
        return [*above, *evidence.copies(self.s.cluster, self.screen), "", *notes, *self.verdict(options_above=True)]

    def verdict(self, *, options_above: bool = False) -> Iterator[str]:
        """Yield the part that begins with ``Verdict:``."""
        s = self.s
        way = self.ways[0]
        yield from self._said("Verdict:", f"{self._title()}. No host was changed.")
        yield from self._said("State:", _lost_quorum(s.cluster))
        yield from self._findings([*self._pressing_risks(), *s.faults])
        if way.id is not Cure.NOTHING:
            yield from self._said("Why:", way.remark if s.faults and not options_above else way.why)
        yield from self._said("Untried:", *(gap.why for gap in s.analysis.not_checked if gap.id == REFUSED_WRITE))
        yield from self._said("Source:", way.source)
        changes_hosts = way.id not in (Cure.NOTHING, Cure.INVESTIGATE)
        if changes_hosts and self.saving < Saving.OUTAGE:
            yield from self._said("Outage:", way.outage)
        yield from self._next()
        if changes_hosts:
            yield from self._said("Lost:", way.loses)
        if not options_above:
            yield from self._options()
        yield from self._newer()
        yield from self._unread()
        yield from self._deletion()
        yield from self._said("Warning:", *(text for id_, text in self.warnings if id_ not in (*_NOTES, _IN_THE_TABLE)))

    def _said(self, label: str, *texts: str) -> Iterator[str]:
        for text in texts:
            yield from self.screen.labelled(label, printable(text), LABEL)

    def _title(self) -> str:
        title = WAYS[self.ways[0].id].title
        is_no_cure = restore_is_no_cure(self.s)
        c = self.s.cluster
        if self.ways[0].id is Cure.NOTHING and c.unexplained:
            return f"{title} yet; the cluster works, but a copy has writes that it lacks"
        if self.ways[0].id is Cure.NOTHING and c.log_lacks_writes:
            return f"{title} now; the cluster works, but no host may join it"
        if is_no_cure and c.log_lacks_writes:
            return f"{title}; do not restore a backup"
        if self.ways[0].id is Cure.NOTHING:
            return f"{title}; no fault was found"
        moves_by_restore = any(way.id is Cure.READDRESS and way.source for way in self.ways)
        return f"{title}; do not restore" if is_no_cure and not moves_by_restore else title

    def _details(self) -> Iterator[str]:
        """Yield what neither the table nor a finding says of a member's data."""
        s = self.s
        said = [*(one.evidence for one in s.analysis.roots), *(gap.why for gap in s.analysis.not_checked)]
        left = [m for m in s.hosts if m.why not in ("", NOT_NAMED) and not any(m.why in text for text in said)]
        left = [m for m in left if not s.cluster.failed_login(m)]
        with_cause = {one.host for one in s.faults}
        if self.saving >= Saving.LOGS:
            left = [m for m in left if m.name not in with_cause]
        details = merged((m.name, f"{m.name}: {m.why}") for m in left if m.data is not Data.MISSING)
        if not s.cluster.serves_its_data:
            details += evidence.set_aside(s.cluster)
        for detail in details:
            yield from self.screen.wrapped(detail, "", "  ")

    def _gaps(self) -> Iterator[str]:
        gaps = [gap for gap in self.s.analysis.not_checked if gap.id != REFUSED_WRITE]
        parts = merged((gap.host, gap.why) for gap in gaps if gap.id not in _USUAL_GAPS)
        backups = [copy for copy in self.s.cluster.copies if copy.kind is Kind.BACKUP]
        if unread := sum(copy.count for copy in backups if copy.state is State.UNREAD):
            parts.append(f"{plural(unread, 'unread file')} among the backups")
        if usual := listed(name for id_, name in _USUAL_GAPS.items() if any(gap.id == id_ for gap in gaps)):
            parts.append(usual)
        others = [way for way in self.ways[1:] if way.open and way.id is not Cure.INVESTIGATE]
        hint = f"For {'all options' if others else 'details'}, add --explain."
        yield from self.screen.wrapped(f"Not checked: {'; '.join(parts)}. {hint}" if parts else hint, "", "  ")

    def _asides(self, notes: Sequence[str]) -> Iterator[str]:
        yield from self._said("Note:", *(text for id_, text in self.warnings if id_ in notes))
        in_verdict = [*self._pressing_risks(), *self.s.faults]
        risks = [one for one in self.s.analysis.roots if one not in in_verdict]
        yield from self._findings(risks, with_remedies=self.saving < Saving.RISKS)

    def _pressing_risks(self) -> list[Problem]:
        """Return the risks that belong in the verdict. Beside a fault: those of etcd, of workers, or of its steps."""
        s = self.s
        asked_for = {step.note for step in self.ways[0].steps}
        risks = [one for one in s.analysis.roots if not one.is_fault]
        ids = {one.id for one in risks if not s.faults or one.remedy in asked_for or s.facts.is_worker(one.host)}
        return [one for one in risks if one.id in ids or one.cause.layer is Layer.ETCD]

    def _findings(self, problems: Sequence[Problem], *, with_remedies: bool = True) -> Iterator[str]:
        """Yield the findings. Those that have the same remedy share it."""
        for group in grouped(findings(problems), self._remedies):
            for finding in group:
                seen = self._evidence(finding)
                seen[-1] += f" [{finding[0].id}]"
                yield from self._said("Cause:" if finding[0].is_fault else "Risk:", *seen)
            if with_remedies:
                yield from self._said("Remedy:", *self._remedies(group[0]))
                yield from self._commands(self._own_steps([one for finding in group for one in finding]))

    def _evidence(self, finding: Finding) -> list[str]:
        seen = evidence_of(finding, all_figures=self.saving < Saving.FIGURES)
        for problem in finding:
            quote = printable(problem.quote)
            short = _cut(quote, _LONGEST_QUOTE.get(self.saving, 4000))
            if problem.subject not in problem.evidence.replace(problem.quote, short):
                short += f" (about {problem.subject})"
            seen = [text.replace(quote, short) for text in seen]
        return seen

    def _remedies(self, finding: Finding) -> tuple[str, ...]:
        return tuple(merged((one.host, remedy) for one in finding if (remedy := _remedy(one, self.ways[0]))))

    def _own_steps(self, problems: Sequence[Problem]) -> list[NextStep]:
        """Return the commands that belong to remedies which are a person's work."""
        steps = []
        for one in problems:
            for step in one.steps:
                if step in self.ways[0].steps or not (one.cured_by or isinstance(step, Look)):
                    steps.append(NextStep(step.command) if step.note in one.remedy else step)
        steps = list(dict.fromkeys(steps))
        looks = [step for step in steps if isinstance(step, Look)]
        if self.saving >= Saving.LOGS:
            return [step for step in steps if step not in looks]
        return [step for step in steps if self.saving < Saving.NOTES or step not in looks[1:]]

    def _next(self) -> Iterator[str]:
        """Yield the recommendation's steps, without those that stand beside their findings."""
        way = self.ways[0]
        roots = self.s.analysis.roots
        remedies = {one.remedy for one in roots if _remedy(one, way)}
        shown = {step for one in roots for step in one.steps}
        steps = [step for step in way.steps if step not in shown and step.note not in remedies]
        if not steps:
            return
        label = "Next:" if steps[0] == way.steps[0] else "Then:"
        if work := [step for step in steps if not isinstance(step, Again)]:
            yield from (label, *self._commands(work))
        if work != steps and not self.histories:
            yield from self._said("Then:" if work else label, "run triage again")

    def _commands(self, steps: Iterable[NextStep]) -> list[str]:
        if self.saving >= Saving.NOTES:
            steps = [NextStep(step.command) if step.verb in ("init", "preview", "run") else step for step in steps]
        return commands([step for step in steps if not isinstance(step, Again)], self.screen, "  ")

    def _options(self) -> Iterator[str]:
        """Yield the options that only a person can choose."""
        for one in self.histories:
            label = "Either:" if one is self.histories[0] else "Or:"
            yield from self._option(label, f"keep the data of {evidence.summary(one.history)}", one.way)
        for way in offered(self.s, self.ways):
            title = WAYS[way.id].title
            if way.id is Cure.READDRESS and way.source:
                title += f" by a restore of {way.source}"
            yield from self._option("Or:", f"{title} ({way.why_not})", way)

    def _newer(self) -> Iterator[str]:
        """Yield the copies with writes that the recommendation gives up. Only the best one has its steps."""
        rivals = [one for one in self.newer if one.copy.source in self.s.cluster.undecided]
        for one in rivals:
            yield from self._said("Either:" if one is rivals[0] else "Or:", f"restore {one.copy}")
            yield from self._commands(one.way.steps if one.way else ())
        remaining = self.newer[len(rivals) :]
        if not remaining:
            return
        best, *others = remaining
        plan = f". Its plan is {best.way.plan}" if best.way and best.way.plan else ""
        yield from self._said("Newer:", f"{best.copy}: {best.copy.reason}{plan}")
        if best.way:
            steps = _before_the_plan(best.way) if plan and not best.copy.unplanned_host else best.way.steps
            yield from self._commands(step for step in steps if step not in self.ways[0].steps)
        yield from self._said("Newer:", listed(map(_with_its_plan, others)))

    def _unread(self) -> Iterator[str]:
        """Yield the files that stayed unread, although they may have other writes."""
        files = []
        for copy in self.s.cluster.copies:
            if copy.in_doubt:
                files.append(f"{copy.source} and {copy.count - 1} more like it" if copy.count > 1 else copy.source)
        if files:
            yield from self._said("Unread:", f"{listed(files)}. To compare such a file, name it with --snapshot")

    def _option(self, label: str, what: str, way: Way) -> Iterator[str]:
        if not way.open:
            yield from self._said(label, f"{what}. It has no plan: {way.why}")
        elif self.saving < Saving.OTHER_STEPS:
            yield from self._said(label, f"{what}. That loses {way.loses}")
            yield from self._commands(step for step in way.steps if step not in self.ways[0].steps)
        else:
            first = _before_the_plan(way)
            names_plan = way.plan and not (first and self.saving >= Saving.OTHER_PLANS)
            plan = f"Its plan is {way.plan}; " if names_plan else ""
            yield from self._said(label, f"{what}. That loses {way.loses}. {plan}--explain has its steps")
            if names_plan:
                yield from self._commands(first)

    def _deletion(self) -> Iterator[str]:
        """Yield a deletion that is no fault. Its commands wait until no fault is left."""
        burst = to_undo(self.s.cluster.deletions)
        if not burst or self.s.cluster.lacks_object:
            return
        if self.ways[0].id is not Cure.NOTHING:
            yield from self._said("Also:", f"{described(burst)}; --explain shows whether that can be undone")
            return
        yield from self._said("But:", described(burst))
        if gently := _first_open(self.ways, Cure.UNDELETE):
            yield from self.screen.wrapped("If that was an accident, this undoes it, with no outage:")
            yield from self._commands(gently.steps[:1])
            yield from self._said("Lost:", gently.loses)
        elif undo := _first_open(self.ways, Cure.POINT, Cure.SNAPSHOT):
            yield from self.screen.wrapped("If that was an accident, this restore undoes it:")
            yield from self._commands(undo.steps)
            yield from self._said("Lost:", undo.loses)


def _with_its_plan(newer: Newer) -> str:
    """A plan that needs a fetch first is not named without that command."""
    place = newer_copies.place(newer.copy.source, other_cluster=newer.other_cluster)
    if newer.way and newer.way.plan and not newer.copy.unplanned_host:
        return f"{place} (plan {newer.way.plan})"
    return place


def _before_the_plan(way: Way) -> list[NextStep]:
    """Return the steps without which a way's plan must not be run."""
    return list(takewhile(lambda step: shlex.quote(way.plan) not in step.command, way.steps))


def _first_open(ways: Sequence[Way], *ids: Cure) -> Way | None:
    return next((way for way in ways if way.open and way.id in ids), None)


def offered(s: Situation, ways: Sequence[Way]) -> list[Way]:
    """Return the options that spare a person the remedy, or that are left if a dead host stays dead."""
    first, *others = ways
    found = [_first_open(others, Cure.REVERT)]
    if first.id is Cure.INVESTIGATE:
        found += [_first_open(others, Cure.READDRESS), _first_open(others, Cure.REISSUE)]
        if is_all_that_is_left(s):
            found.append(_first_open(others, Cure.SALVAGE))
        elif blockers(s) and not restore_is_no_cure(s):
            found.append(_first_open([way for way in others if way.blocked_by], *RESTORES))
    elif first.id is Cure.RESTART and _has_dead_host(s.cluster):
        found.append(_first_open(others, Cure.REPLACE, Cure.SURVIVOR, Cure.SNAPSHOT))
    if s.cluster.log_lacks_writes and first.id is Cure.NOTHING:
        found.append(_first_open(others, Cure.SURVIVOR))
    return [way for way in found if way]


def _has_dead_host(cluster: Cluster) -> bool:
    return any(member.node.host in cluster.silent_hosts and not member.serves for member in cluster.members)


def _remedy(one: Problem, way: Way) -> str:
    """Return the remedy, and what the plan does of it; "" if the recommended restore is the remedy."""
    if command := one.details.get(COMMAND):  # it gets a line of its own, which is never wrapped
        return one.remedy.removesuffix(f": {command}")
    if one.is_fault and one.cured_by and not one.prevents:
        if way.source and way.id in one.cured_by:
            return ""
        if way.plan and one.is_only_retried:
            return f"{one.remedy}, unless that is done; the plan does not do that"
        if way.plan:  # by hand, it would lack a plan's checks
            return one.remedy + ("; the plan does that" if way.id in one.cured_by else "; first run the plan")
    if way.plan and way.id is Cure.REVERT and one.is_fault and one.service in COMPONENTS:
        return f"{one.remedy}; or run the plan"
    return one.remedy


def _cut(text: str, most: int) -> str:
    """Cut out the middle: a log's line names its subject first, and has the error at its end."""
    if len(text) <= most:
        return text
    head_length = most * 2 // 5
    tail_length = most * 3 // 5 - len(" … ")
    return f"{text[:head_length].rstrip()} … {text[-tail_length:].lstrip()}"


def _lost_quorum(c: Cluster) -> str:
    """Return a sentence if several members certainly have no quorum. Those that were not seen might have one."""
    unseen = [m for m in c.voting if m.silent and m.started]
    if c.quorum or c.voters < 2 or c.runs_elsewhere or c.dispute or c.no_plan or len(unseen) >= c.majority:
        return ""
    if not c.roster:  # a manifest names only the members that joined before its own
        return "no quorum was seen, and etcd's member list could not be read"
    return f"the cluster has no quorum, which needs {c.majority} of its {c.voters} members"
