"""Triage's answer on one screen: each fact once, and what concerns the data last. Pure."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import IntEnum, auto
from itertools import takewhile

from runbook.base.errors import NextStep
from runbook.base.layout import Screen
from runbook.base.pasting import format_word
from runbook.base.text import list_first_few, listed, plural, printable
from runbook.control_plane.facts.analyzers.api import REFUSED_WRITE
from runbook.control_plane.facts.cause import COMMAND_DETAIL, Cure, InspectionStep, Layer, Problem
from runbook.control_plane.facts.copies.deletions import describe_deletions, select_deletions_to_undo
from runbook.control_plane.facts.members import is_quorum_unknown
from runbook.control_plane.facts.records.etcd import NOT_NAMED, ClusterFacts, MemberDataState
from runbook.plan.services import COMPONENTS
from runbook.snapshots.sources import newer_copies
from runbook.snapshots.sources.copies.copy import CopyKind, CopyState
from runbook.snapshots.sources.copies.timing import Timing
from runbook.triage import member_table
from runbook.triage.choices import HistoryChoice
from runbook.triage.decision import RESTORES, WAYS, is_restore_needless
from runbook.triage.grouping import ProblemGroup, describe_evidence, group_by, group_problems, merge_sentences
from runbook.triage.member_table import LABEL_WIDTH, format_steps
from runbook.triage.newer_copies import NewerOption
from runbook.triage.situation import Situation
from runbook.triage.way import NextTriage, Rank, Way
from runbook.triage.ways.restoring import find_restore_blockers
from runbook.triage.ways.salvage import is_salvage_the_only_option

_NARROW_COLUMNS = 80
_ROWS_IF_HEALTHY = 12
_NOTES = ("hosts-not-visited", "host-ignored", "nodes-unread", "newer-versions", "facts-not-saved")
"""The warnings that do not concern the data. They stand above the verdict, and all others end the screen."""
_IN_THE_TABLE = "hosts-discovered"
_NO_KUBECONFIG = "own-kubeconfig"
_USUAL_GAPS = {
    "requests": "a test write, the Nodes",
    "endpoint": "the API's endpoint",
    _NO_KUBECONFIG: "your kubeconfig (the login has no ~/.kube/config)",
    "etcd-metrics": "etcd's metrics",
    "kernel-log": "the kernel's log",
    "recent-writes": "values written since the last compaction",
    "plan-checks": "the plan's checks",
    "large-disk": "large disks (--deep reads them)",
}
"""Short names for what often goes unchecked. Any other gap is shown with its reason."""


class Brevity(IntEnum):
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


_LONGEST_QUOTE = {Brevity.LONG_QUOTES: 260, Brevity.QUOTES: 80}


@dataclass(frozen=True)
class VerdictScreen:
    """The text for one screen. The first way is the recommended one."""

    situation: Situation
    ways: Sequence[Way]
    histories: Sequence[HistoryChoice]
    warnings: Sequence[tuple[str, str]]
    screen: Screen
    brevity: Brevity = Brevity.NOTHING
    newer_options: Sequence[NewerOption] = ()

    def fit_to_screen(self) -> list[str]:
        """Return the fullest form that fits, or else one whose verdict does. A pipe gets a narrow terminal's form."""
        narrow = replace(self.screen, columns=self.screen.columns or _NARROW_COLUMNS)
        forms = [replace(self, screen=narrow, brevity=brevity) for brevity in Brevity]
        rows = narrow.visible_rows if self.situation.faults or self.situation.cluster.deletions else _ROWS_IF_HEALTHY
        fitting_whole = (form for form in forms[:-1] if narrow.count_rows(form.lines()) <= rows)
        fitting_verdict = (form for form in forms if narrow.count_rows(form.verdict()) <= narrow.visible_rows)
        chosen = next(fitting_whole, None) or next(fitting_verdict, forms[-2])
        return replace(chosen, screen=self.screen).lines()

    def lines(self) -> list[str]:
        """Return the table, what matters less, and the verdict."""
        lines = [
            *member_table.format_member_table(self.situation),
            *self._format_details(),
            *self._format_gaps(),
            *self._format_notes_and_risks(_NOTES),
        ]
        if self.brevity < Brevity.LOGS:
            lines.append("")
        return [*lines, *self.verdict()]

    def explain(self, facts_file: str) -> list[str]:
        """Return all evidence and all options, and then the whole verdict."""
        above = member_table.format_explanation(self.situation, self.ways[1:], self.histories, facts_file, self.screen)
        notes = list(self._format_notes_and_risks((*_NOTES, _IN_THE_TABLE)))
        return [
            *above,
            *member_table.format_copies(self.situation.cluster, self.screen),
            "",
            *notes,
            *self.verdict(options_above=True),
        ]

    def verdict(self, *, options_above: bool = False) -> Iterator[str]:
        """Yield the part that begins with ``Verdict:``."""
        situation = self.situation
        way = self.ways[0]
        yield from self._format_labelled("Verdict:", f"{self._title()}. No host was changed.")
        if not is_quorum_unknown(situation.facts, situation.cluster):
            yield from self._format_labelled("State:", _describe_lost_quorum(situation.cluster))
        yield from self._format_findings([*self._pressing_risks(), *situation.faults])
        if way.id is not Cure.NOTHING:
            yield from self._format_labelled("Why:", way.remark if situation.faults and not options_above else way.why)
        yield from self._format_labelled(
            "Untried:", *(gap.why for gap in situation.analysis.not_checked if gap.id == REFUSED_WRITE)
        )
        yield from self._format_labelled("Source:", way.source)
        changes_hosts = way.id not in (Cure.NOTHING, Cure.INVESTIGATE)
        if changes_hosts and self.brevity < Brevity.OUTAGE:
            yield from self._format_labelled("Outage:", way.outage)
        yield from self._format_next_steps()
        if changes_hosts:
            yield from self._format_labelled("Loses:", way.loses)
        if not options_above:
            yield from self._format_options()
        yield from self._format_rival_copies()
        yield from self._format_lacked_copies("Newer:", Timing.NEWER)
        yield from self._format_lacked_copies("Older:", Timing.OLDER)
        yield from self._format_given_up_copies(with_plans=options_above)
        yield from self._format_unread_files()
        yield from self._format_deletion()
        yield from self._format_labelled(
            "Warning:", *(text for warning_id, text in self.warnings if warning_id not in (*_NOTES, _IN_THE_TABLE))
        )

    def _format_labelled(self, label: str, *texts: str) -> Iterator[str]:
        for text in texts:
            yield from self.screen.labelled(label, printable(text), LABEL_WIDTH)

    def _title(self) -> str:
        title = WAYS[self.ways[0].id].title
        is_no_cure = is_restore_needless(self.situation)
        cluster = self.situation.cluster
        if self.ways[0].id is Cure.NOTHING and cluster.unexplained:
            return f"{title} yet; the cluster works, but it lacks writes that another copy has"
        if self.ways[0].id is Cure.NOTHING and cluster.log_lacks_writes:
            return f"{title} now; the cluster works, but no host may join it"
        if is_no_cure and cluster.log_lacks_writes:
            return f"{title}; do not restore a backup"
        if self.ways[0].id is Cure.NOTHING:
            return f"{title}; no fault was found"
        moves_by_restore = any(way.id is Cure.READDRESS and way.source for way in self.ways)
        return f"{title}; do not restore" if is_no_cure and not moves_by_restore else title

    def _format_details(self) -> Iterator[str]:
        """Yield what neither the table nor a finding says of a member's data."""
        situation = self.situation
        shown_texts = [
            *(problem.evidence for problem in situation.analysis.roots),
            *(gap.why for gap in situation.analysis.not_checked),
        ]
        left = [
            member
            for member in situation.hosts
            if member.why not in ("", NOT_NAMED) and not any(member.why in text for text in shown_texts)
        ]
        left = [member for member in left if not situation.cluster.failed_login(member)]
        with_cause = {fault.host for fault in situation.faults}
        if self.brevity >= Brevity.LOGS:
            left = [member for member in left if member.name not in with_cause]
        details = merge_sentences(
            (member.name, f"{member.name}: {member.why}")
            for member in left
            if member.data is not MemberDataState.MISSING
        )
        if not situation.cluster.serves_its_data:
            details += member_table.describe_set_aside(situation.cluster)
        for detail in details:
            yield from self.screen.wrap(detail, "", "  ")

    def _format_gaps(self) -> Iterator[str]:
        gaps = [gap for gap in self.situation.analysis.not_checked if gap.id != REFUSED_WRITE]
        if self.situation.faults:  # a missing kubeconfig explains a failing kubectl only if nothing else does
            gaps = [gap for gap in gaps if gap.id != _NO_KUBECONFIG]
        parts = merge_sentences((gap.host, gap.why) for gap in gaps if gap.id not in _USUAL_GAPS)
        backups = [copy for copy in self.situation.cluster.copies if copy.kind is CopyKind.BACKUP]
        if unread := sum(copy.count for copy in backups if copy.state is CopyState.UNREAD):
            parts.append(f"{plural(unread, 'unread file')} among the backups")
        if usual := listed(name for gap_id, name in _USUAL_GAPS.items() if any(gap.id == gap_id for gap in gaps)):
            parts.append(usual)
        others = [way for way in self.ways[1:] if way.open and way.id is not Cure.INVESTIGATE]
        hint = f"For {'other ways to recover' if others else 'details'}, add --explain."
        yield from self.screen.wrap(f"Not checked: {'; '.join(parts)}. {hint}" if parts else hint, "", "  ")

    def _format_notes_and_risks(self, notes: Sequence[str]) -> Iterator[str]:
        yield from self._format_labelled("Note:", *(text for warning_id, text in self.warnings if warning_id in notes))
        in_verdict = [*self._pressing_risks(), *self.situation.faults]
        risks = [problem for problem in self.situation.analysis.roots if problem not in in_verdict]
        yield from self._format_findings(risks, with_remedies=self.brevity < Brevity.RISKS)

    def _pressing_risks(self) -> list[Problem]:
        """Return the risks that belong in the verdict. Beside a fault: those of etcd, of workers, or of its steps."""
        situation = self.situation
        asked_for = {step.note for step in self.ways[0].steps}
        risks = [problem for problem in situation.analysis.roots if not problem.is_fault]
        ids = {
            risk.id
            for risk in risks
            if not situation.faults or risk.remedy in asked_for or situation.facts.is_worker(risk.host)
        }
        return [risk for risk in risks if risk.id in ids or risk.cause.layer is Layer.ETCD]

    def _format_findings(self, problems: Sequence[Problem], *, with_remedies: bool = True) -> Iterator[str]:
        """Yield the findings. Those that have the same remedy share it."""
        for group in group_by(group_problems(problems), self._remedies):
            for finding in group:
                seen = self._evidence(finding)
                seen[-1] += f" [{finding[0].id}]"
                yield from self._format_labelled("Cause:" if finding[0].is_fault else "Risk:", *seen)
            if with_remedies:
                yield from self._format_labelled("Remedy:", *self._remedies(group[0]))
                yield from self._format_commands(
                    self._remedy_steps([problem for finding in group for problem in finding])
                )

    def _evidence(self, finding: ProblemGroup) -> list[str]:
        seen = describe_evidence(finding, all_figures=self.brevity < Brevity.FIGURES)
        for problem in finding:
            quote = printable(problem.quote)
            short = _shorten_quote(quote, _LONGEST_QUOTE.get(self.brevity, 4000))
            if problem.subject not in problem.evidence.replace(problem.quote, short):
                short += f" (about {problem.subject})"
            seen = [text.replace(quote, short) for text in seen]
        return seen

    def _remedies(self, finding: ProblemGroup) -> tuple[str, ...]:
        return tuple(
            merge_sentences(
                (problem.host, remedy) for problem in finding if (remedy := _describe_remedy(problem, self.ways[0]))
            )
        )

    def _remedy_steps(self, problems: Sequence[Problem]) -> list[NextStep]:
        """Return the commands that belong to remedies which are a person's work."""
        steps = []
        for problem in problems:
            for step in problem.steps:
                if step in self.ways[0].steps or not (problem.cured_by or isinstance(step, InspectionStep)):
                    steps.append(NextStep(step.command) if step.note in problem.remedy else step)
        steps = list(dict.fromkeys(steps))
        looks = [step for step in steps if isinstance(step, InspectionStep)]
        if self.brevity >= Brevity.LOGS:
            return [step for step in steps if step not in looks]
        return [step for step in steps if self.brevity < Brevity.NOTES or step not in looks[1:]]

    def _format_next_steps(self) -> Iterator[str]:
        """Yield the recommendation's steps, without those that stand beside their findings."""
        way = self.ways[0]
        roots = self.situation.analysis.roots
        remedies = {problem.remedy for problem in roots if _describe_remedy(problem, way)}
        shown = {step for problem in roots for step in problem.steps}
        steps = [step for step in way.steps if step not in shown and step.note not in remedies]
        if not steps:
            return
        label = "Next:" if steps[0] == way.steps[0] else "Then:"
        if work := [step for step in steps if not isinstance(step, NextTriage)]:
            yield from (label, *self._format_commands(work))
        if work != steps and not self.histories:
            yield from self._format_labelled("Then:" if work else label, "run triage again")

    def _format_commands(self, steps: Iterable[NextStep]) -> list[str]:
        if self.brevity >= Brevity.NOTES:
            steps = [NextStep(step.command) if step.verb in ("init", "preview", "run") else step for step in steps]
        return format_steps([step for step in steps if not isinstance(step, NextTriage)], self.screen, "  ")

    def _format_options(self) -> Iterator[str]:
        """Yield the options that only a person can choose."""
        for choice in self.histories:
            label = "Either:" if choice is self.histories[0] else "Or:"
            yield from self._format_option(
                label, f"keep the data of {member_table.summarize_history(choice.history)}", choice.way
            )
        for way in select_offered_ways(self.situation, self.ways):
            title = WAYS[way.id].title
            if way.rank is Rank.HELD_BACK:
                title = f"restore {way.source} instead"
            elif way.id is Cure.READDRESS and way.source:
                title += f" by a restore of {way.source}"
            yield from self._format_option("Or:", f"{title} ({way.why_not})", way)

    def _format_rival_copies(self) -> Iterator[str]:
        """Yield the last copy of each history, if a person must choose."""
        rivals = [option for option in self.newer_options if option.copy.source in self.situation.cluster.undecided]
        for option in rivals:
            yield from self._format_labelled("Either:" if option is rivals[0] else "Or:", f"restore {option.copy}")
            yield from self._format_commands(option.way.steps if option.way else ())

    def _select_copies(self, timing: Timing) -> list[NewerOption]:
        undecided = self.situation.cluster.undecided
        return [one for one in self.newer_options if one.timing is timing and one.copy.source not in undecided]

    def _format_given_up_copies(self, *, with_plans: bool) -> Iterator[str]:
        """Yield the copies that a restore gave up. Few people want them back, so only ``--explain`` has their plans."""
        if with_plans:
            yield from self._format_lacked_copies("Older:", Timing.GIVEN_UP)
        elif given_up := self._select_copies(Timing.GIVEN_UP):
            places = list_first_few([option.copy.source for option in given_up], 1)
            yield from self._format_labelled("Older:", f"data from before a restore is in {places}; see --explain")

    def _format_lacked_copies(self, label: str, timing: Timing) -> Iterator[str]:
        """Yield the copies with writes that the recommendation lacks. Only the best one has its steps."""
        if not (options := self._select_copies(timing)):
            return
        best, *others = options
        plan = f". Its plan is {best.way.plan}" if best.way and best.way.plan else ""
        unread = (
            " could not be compared with the cluster, because the age key is missing. So far,"
            if best.awaits_key
            else ":"
        )
        finding = f"{best.copy}{unread} {best.copy.reason}"
        if best.way and plan and self._omits_plan(best.way):
            yield from self._format_labelled(label, f"{finding}. To see how to restore it, add --explain")
            yield from self._format_labelled(label, listed(map(_name_copy, others)))
            return
        yield from self._format_labelled(label, f"{finding}{plan}")
        if best.way:
            steps = _steps_before_plan(best.way) if plan and not best.copy.unplanned_host else best.way.steps
            yield from self._format_commands(step for step in steps if step not in self.ways[0].steps)
        yield from self._format_labelled(label, listed(map(_describe_with_plan, others)))

    def _omits_plan(self, way: Way) -> bool:
        """Return True if the screen is too brief for this way's plan, because other steps must come before that plan.

        If only some options kept their plans, those options would look like the way forward.
        """
        own_work = [step for step in _steps_before_plan(way) if step not in self.ways[0].steps]
        return bool(own_work) and self.brevity >= Brevity.OTHER_PLANS

    def _format_unread_files(self) -> Iterator[str]:
        """Yield the files that stayed unread, although they may have other writes."""
        files = []
        for copy in self.situation.cluster.copies:
            if copy.in_doubt:
                files.append(f"{copy.source} and {copy.count - 1} more like it" if copy.count > 1 else copy.source)
        if files:
            yield from self._format_labelled(
                "Unread:", f"{listed(files)}. To compare such a file, name it with --snapshot"
            )

    def _format_option(self, label: str, what: str, way: Way) -> Iterator[str]:
        if not way.open:
            yield from self._format_labelled(label, f"{what}. It has no plan: {way.why}")
        elif self.brevity < Brevity.OTHER_STEPS or way.rank is Rank.HELD_BACK:
            yield from self._format_labelled(label, f"{what}. That loses {way.loses}")
            yield from self._format_commands(step for step in way.steps if step not in self.ways[0].steps)
        else:
            first = _steps_before_plan(way)
            names_plan = way.plan and not (first and self.brevity >= Brevity.OTHER_PLANS)
            plan = f"Its plan is {way.plan}. " if names_plan else ""
            yield from self._format_labelled(
                label, f"{what}. That loses {way.loses}. {plan}To see its steps, add --explain"
            )
            if names_plan:
                yield from self._format_commands(first)

    def _format_deletion(self) -> Iterator[str]:
        """Yield a deletion that is no fault. Its commands wait until no fault is left."""
        burst = select_deletions_to_undo(self.situation.cluster.deletions)
        if not burst or self.situation.cluster.lacks_needed_object:
            return
        if self.ways[0].id is not Cure.NOTHING:
            yield from self._format_labelled(
                "Also:", f"{describe_deletions(burst)}; --explain shows whether that can be undone"
            )
            return
        yield from self._format_labelled("But:", describe_deletions(burst))
        if undelete := _first_open(self.ways, Cure.UNDELETE):
            yield from self.screen.wrap("If that was an accident, this undoes it, with no outage:")
            yield from self._format_commands(undelete.steps[:1])
            yield from self._format_labelled("Loses:", undelete.loses)
        elif restore := _first_open(self.ways, Cure.POINT, Cure.SNAPSHOT):
            yield from self.screen.wrap("If that was an accident, this restore undoes it:")
            yield from self._format_commands(restore.steps)
            yield from self._format_labelled("Loses:", restore.loses)


def _name_copy(newer: NewerOption) -> str:
    return newer_copies.name_copy(newer.copy.source, other_cluster=newer.other_cluster)


def _describe_with_plan(newer: NewerOption) -> str:
    """Return the name of a newer copy, followed by its plan if that plan can be run at once.

    A plan for which the copy must first be fetched is not named without the command that fetches it.
    """
    place = _name_copy(newer)
    if newer.way and newer.way.plan and not newer.copy.unplanned_host:
        return f"{place} (plan {newer.way.plan})"
    return place


def _steps_before_plan(way: Way) -> list[NextStep]:
    """Return the steps without which a way's plan must not be run."""
    return list(takewhile(lambda step: format_word(way.plan) not in step.command, way.steps))


def _first_open(ways: Sequence[Way], *ids: Cure) -> Way | None:
    return next((way for way in ways if way.open and way.id in ids), None)


def select_offered_ways(situation: Situation, ways: Sequence[Way]) -> list[Way]:
    """Return the options that spare a person the remedy, or that are left if a dead host stays dead."""
    first, *others = ways
    options = [_first_open(others, Cure.REVERT), *(way for way in others if way.rank is Rank.HELD_BACK)]
    if first.id is Cure.INVESTIGATE:
        options += [_first_open(others, Cure.READDRESS), _first_open(others, Cure.REISSUE)]
        if is_salvage_the_only_option(situation):
            options.append(_first_open(others, Cure.SALVAGE))
        elif find_restore_blockers(situation) and not is_restore_needless(situation):
            options.append(_first_open([way for way in others if way.blocked_by], *RESTORES))
    elif first.id is Cure.RESTART and _has_dead_host(situation.cluster):
        options.append(_first_open(others, Cure.REPLACE, Cure.SURVIVOR, Cure.SNAPSHOT))
    if situation.cluster.log_lacks_writes and first.id is Cure.NOTHING:
        options.append(_first_open(others, Cure.SURVIVOR))
    return [way for number, way in enumerate(options) if way and way not in options[:number]]


def _has_dead_host(cluster: ClusterFacts) -> bool:
    return any(member.node.host in cluster.silent_hosts and not member.serves for member in cluster.members)


def _describe_remedy(problem: Problem, way: Way) -> str:
    """Return the remedy, and what the plan does of it; "" if the recommended restore is the remedy."""
    if command := problem.details.get(COMMAND_DETAIL):  # it gets a line of its own, which is never wrapped
        return problem.remedy.removesuffix(f": {command}")
    if problem.is_fault and problem.cured_by and not problem.prevents:
        if way.source and way.id in problem.cured_by:
            return ""
        if way.plan and problem.is_only_retried:
            return f"{problem.remedy}, if you have not yet done so; the plan does not do that"
        if way.plan:  # by hand, it would lack a plan's checks
            return problem.remedy + (
                "; the plan below does that" if way.id in problem.cured_by else "; but first run the plan below"
            )
    if way.plan and way.id is Cure.REVERT and problem.is_fault and problem.service in COMPONENTS:
        return f"{problem.remedy}; or run the plan below"
    return problem.remedy


def _shorten_quote(text: str, max_length: int) -> str:
    """Cut out the middle: a log's line names its subject first, and has the error at its end."""
    if len(text) <= max_length:
        return text
    head_length = max_length * 2 // 5
    tail_length = max_length * 3 // 5 - len(" … ")
    return f"{text[:head_length].rstrip()} … {text[-tail_length:].lstrip()}"


def _describe_lost_quorum(cluster: ClusterFacts) -> str:
    """Return a sentence if several members certainly have no quorum. Those that were not seen might have one."""
    unseen = [member for member in cluster.voting_members if member.is_silent and member.started]
    if (
        cluster.has_quorum
        or cluster.voters < 2
        or cluster.unnamed_running_members
        or cluster.dispute
        or cluster.no_plan
        or len(unseen) >= cluster.majority
    ):
        return ""
    if not cluster.roster:  # a manifest names only the members that joined before its own
        return "no member reports a quorum, and etcd's member list could not be read"
    return f"the cluster has no quorum: it needs {cluster.majority} of its {cluster.voters} members to work"
