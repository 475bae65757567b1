"""Run the checks of a plan before triage writes it. A refusal leads to work by hand, or else to an investigation."""

import contextlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from runbook.base.clock import RealClock
from runbook.base.errors import NextStep
from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.records import Facts
from runbook.control_plane.facts.records.gaps import Blocker
from runbook.hosts.parallel import connect
from runbook.operate.advice.findings import drop_follow_on_findings
from runbook.operate.registry import procedure_for_plan
from runbook.plan.check import Check
from runbook.plan.file import load as planfile
from runbook.plan.file.builder import naming_timeout_option
from runbook.plan.finding import Finding, Severity, TriageAdvice
from runbook.plan.plan import Plan, RestorePlan
from runbook.plan.step import Target
from runbook.plan.transport import READ_ONLY_CLAIM
from runbook.repair.checks.hosts import RepairRoom
from runbook.restore.checks.preflight.api_servers import ApiServersListed
from runbook.restore.checks.preflight.disk_space import DiskSpace
from runbook.restore.checks.preflight.encryption import Encryption
from runbook.restore.checks.preflight.etcd_tools import EtcdVersion
from runbook.restore.checks.preflight.members import ControlPlaneNodes
from runbook.restore.checks.preflight.revision_bump import Bump
from runbook.restore.checks.preflight.unlisted_members import Peers
from runbook.triage.decision import WAYS, with_fence_first
from runbook.triage.grouping import merge_sentences
from runbook.triage.situation import Situation
from runbook.triage.way import Way, by_hand
from runbook.triage.ways.investigate import Investigate
lazy from runbook.operate.planning.run_inputs import inputs_from_plan
lazy from runbook.restore.checks.runner import inspect

_BRIEF_CHECKS = (DiskSpace, RepairRoom, EtcdVersion, ControlPlaneNodes)
"""For a plan that the verdict does not show. They are quick, and no problem of the cluster tells their answer."""
_ALSO_OF_HOSTS = (Peers, ApiServersListed, Encryption)
"""These read the snapshot, but can block without it."""
_ADVICE_IN_DOUBT = (
    "do not replace or restore anything until you know why. If you ran triage without one of the control planes, or "
    "without --deep, add it. Otherwise, compare etcd's log and `etcdctl endpoint status` on all members"
)


@dataclass(frozen=True)
class PlanChecks:
    """Checks the plans of one ``plan_name``. All copies add what blocks to the same ``found_blockers``."""

    facts: Facts
    tell: Callable[[str], object] = str
    plan_name: str = ""
    is_brief: bool = False
    found_blockers: list[Blocker] = field(default_factory=list)

    def find_blockers(self, text: str, file: Path, snapshot_size: int = 0) -> list[Blocker]:
        """Return why `run` would refuse this plan. Raises RunbookError if it is invalid.

        Only hosts that have answered triage are asked: the run does without the others, and their login needs consent.
        """
        plan, _ = planfile.read(text.encode(), file, repairs=True)
        plan = naming_timeout_option(plan)
        is_remote = isinstance(plan, RestorePlan) and bool(plan.snapshot.node or plan.snapshot.needs_supply)
        checks = procedure_for_plan(plan).first_checks.only(
            lambda check: self._should_run(check, plan, is_remote=is_remote)
        )
        answering = {host.place.host for host in self.facts.hosts}
        absent = tuple(node.name for node in plan.nodes if node.host not in answering)
        size = snapshot_size or self.facts.largest_database
        inputs = replace(inputs_from_plan(plan), absent=absent, expected_size=size, without_snapshot=is_remote)
        targets = [Target(plan, inputs, node) for node in plan.nodes if node.host in answering]
        if not (targets and checks.checks):
            return []
        self.tell(f"the checks of {file.name}")
        with contextlib.closing(connect(targets, READ_ONLY_CLAIM)) as hosts:
            findings = inspect(checks, plan, inputs, hosts, targets, RealClock(), known=self.facts)
            findings = drop_follow_on_findings(findings)
        blocking = [self._make_blocker(finding) for finding in findings if finding.is_blocking]
        self.found_blockers.extend(blocking)
        return blocking

    def _should_run(self, check: Check, plan: Plan, *, is_remote: bool) -> bool:
        needs_snapshot = check.fetches_snapshot and not isinstance(check, _ALSO_OF_HOSTS)
        if check.severity is Severity.WARNS or check.needs_download or (needs_snapshot and is_remote):
            return False
        if isinstance(check, Bump) and plan.as_restore.cluster.bump_may_grow:
            return False  # such a bump is never too small, so the disks need not be read again
        return check.applies(plan) and (type(check) in _BRIEF_CHECKS or not self.is_brief)

    def _make_blocker(self, finding: Finding) -> Blocker:
        advice = finding.for_triage or TriageAdvice(finding.do, finding.do)
        risk = finding.if_ignored if finding.is_ignorable else None
        return Blocker(
            self.plan_name, finding.reference, finding.host, finding.saw, advice.instead, advice.commands, risk
        )


def has_unignorable(blockers: Sequence[Blocker]) -> bool:
    """Return True if one of them cannot be ignored. Only then is a plan not written."""
    return any(blocker.if_ignored is None for blocker in blockers)


def with_blockers(way: Way, situation: Situation, name: str) -> Way:
    """Put the work that the checks ask for before the way's steps, or close it. ``name`` is that of its plan."""
    blockers = tuple(dict.fromkeys(blocker for blocker in situation.facts.blockers or () if blocker.way == name))
    if doubts := merge_sentences(
        (blocker.host, str(blocker)) for blocker in blockers if not (blocker.do or blocker.if_ignored)
    ):
        return Way(way.id, False, f"a check blocks its plan: {'; '.join(doubts)}", blocked_by=blockers)
    return replace(way, steps=(*_steps_to_unblock(blockers), *way.steps), blocked_by=blockers)


def _steps_to_unblock(blockers: Sequence[Blocker]) -> list[NextStep]:
    commands = dict.fromkeys(command for blocker in blockers for command in blocker.commands)
    remedies = merge_sentences(
        (blocker.host, f"{blocker}: {blocker.do}" if blocker.do else str(blocker)) for blocker in blockers
    )
    return [*map(by_hand, remedies), *map(NextStep, commands), *_hints_to_ignore(blockers)]


def _hints_to_ignore(blockers: Sequence[Blocker]) -> list[NextStep]:
    """Return a hint on how to ignore each blocking check; none if any of these checks cannot be ignored.

    The hints are sentences and not commands, so that a program which types triage's commands ignores no check.
    """
    if has_unignorable(blockers):
        return []
    risks = {blocker.id: blocker.if_ignored for blocker in blockers}
    return [
        by_hand(f"only if that check is wrong, run the plan with `--ignore-check {reference}`. If it is right, {risk}")
        for reference, risk in risks.items()
    ]


def order_after_checks(ways: Sequence[Way], situation: Situation) -> list[Way]:
    """Return the ways in their final order. A refusal never promotes the next one, which may lose more."""
    first, *others = (with_blockers(way, situation, way.id) for way in ways)
    ordered = [first, *others]
    if not first.open:
        why = f"triage would recommend that you {WAYS[first.id].title}, but {first.why}"
        instead = replace(
            Investigate().as_last_answer(situation), why=why, why_not="", remark=why, steps=(by_hand(_ADVICE_IN_DOUBT),)
        )
        ordered = [instead, *(way for way in ordered if way.id is not Cure.INVESTIGATE)]
    ordered.sort(key=lambda way: not way.open)
    return with_fence_first(ordered) if first.blocked_by else ordered
