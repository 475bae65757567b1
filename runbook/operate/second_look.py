"""Look again at what a run puts at stake, after it has waited for a person. Everything here only reads."""

from __future__ import annotations

import hashlib
import sys
from collections.abc import Callable, Sequence
from contextlib import closing
from dataclasses import replace
from functools import partial

from runbook.base.clock import RealClock
from runbook.base.errors import Interrupted, TerminalClosed, UsageError
from runbook.checks.preflight.rollback_requirements import WayBack
from runbook.checks.preflight.snapshot_integrity import SnapshotWhole
from runbook.guidance import next_steps, stakes
from runbook.hosts.connecting import hosts_of, missing_files
from runbook.model.finding import Finding
from runbook.model.plan import Plan, RestorePlan
from runbook.model.reason import NEWER_WRITES
from runbook.model.states import NOT_BEGUN, StepState
from runbook.model.step import Command, Effect, RunInputs, Target
from runbook.model.transport import Claim, Hosts
from runbook.operate import checking, discarded_writes
from runbook.operate.consent import Consent, Look
from runbook.procedures.registry import of_run
from runbook.runs.entries import StateChange
from runbook.runs.run_state import FOUND, RunState
from runbook.view.preview import consent as consent_view
from runbook.view.progress import waiting

Looking = Callable[[Plan, RunInputs, RunState, Hosts], Look]


def is_due(past: RunState) -> bool:
    """Return True if the newest generation is on its way to an outage that has not begun."""
    if past.in_outage or past.undoing:
        return False
    if not past.back.number and past.state in ("rolling-back", "stuck", "rolled-back"):
        return False
    for step in of_run(past.header).steps_of(past.back):
        state = past.steps.get(step.id(), StepState.PENDING)
        has_sent_nothing = Effect.BEGINS_OUTAGE in step.effects and state == StepState.ACTING
        if step.phase.changes_cluster and state not in NOT_BEGUN and not has_sent_nothing:
            return False
    # No consent lets a run go on that has found newer writes than `member://freshest` promises.
    return bool(past.back.number) or all(change.reason != NEWER_WRITES for change in past.entries(StateChange))


def ask_if_worse(consent: Consent, plan: Plan, bound: RunInputs, past: RunState, without: Sequence[str]) -> None:
    """Ask before a run continues. No engine has started, so a person who declines leaves the run as it was."""
    if consent.ask and is_due(past) and not (plan.repair or plan.fresh_hosts or missing_files(plan)):
        consent.accepted = stakes.accepted(past)
        try:
            consent.settle(partial(connected, look, plan, bound, past, without))
        except TerminalClosed:
            return  # the guard records a halt, of which the webhooks are told
        except (UsageError, Interrupted) as error:
            # The run still has its locks and files, so the person must learn how to end it.
            sentences = next_steps.remembered(past, past.run)
            error.true = sentences["true"]
            error.means = sentences["means"]
            error.next = sentences["next"]
            raise


def connected(looking: Looking, plan: Plan, bound: RunInputs, past: RunState, without: Sequence[str]) -> Look:
    """Take one look over connections of its own, because none lasts while a person thinks."""
    bound = replace(bound, absent=tuple(dict.fromkeys((*past.away, *without))))
    waiting.say(sys.stderr, "counting the writes that would be discarded")
    with waiting.busy(sys.stderr, "waiting for the hosts"), closing(hosts_of(plan, Claim(0))(bound)) as hosts:
        return looking(plan, bound, past, hosts)


def look(plan: Plan, bound: RunInputs, past: RunState, hosts: Hosts) -> Look:
    """Return what the newest generation puts at stake now. ``plan`` is the approved one."""
    if past.back.number:
        return discarded_writes.look(plan, bound, past.before, hosts)
    readable = plan
    if isinstance(plan, RestorePlan):
        sha256 = _source_sha256(plan, bound, past, hosts)
        source = plan.snapshot
        if sha256 and (changed := SnapshotWhole().changed(bound, source.node or "", source.shown, sha256)):
            return Look(replace(stakes.last_seen(past), source=sha256), [changed])
        if plan.fresh_hosts:  # new machines have no data to lose
            return Look(stakes.last_seen(past), checking.first_findings(past))
        if not (sha256 or source.fetched):
            readable = _with_staged_copy(plan, bound, past)
    renewed = checking.after_a_wait(of_run(past.header).first_checks, readable, bound, hosts, RealClock())
    findings = _merged(checking.first_findings(past), renewed)
    at_stake = stakes.of_plan(plan, bound, findings)
    if not stakes.figures_in(renewed):  # the snapshot could not be read, so the counts are from before the wait
        at_stake = replace(at_stake, loss=None)
    return Look(at_stake, findings, partial(consent_view.to_resume, plan, bound, findings))


def _source_sha256(plan: RestorePlan, bound: RunInputs, past: RunState, hosts: Hosts) -> str:
    """Return "" if the file is out of reach, as after an adoption. What a store gives is checked when it is fetched."""
    source = plan.snapshot
    if source.supplied or FOUND in past.header or source.node in bound.absent:
        return ""
    if source.node:
        question = Command(("sha256sum", "--", str(source.path)), plan.timeouts.restore)
        (answer,) = hosts.ask({source.node: [question]})[source.node]
        return answer.out.removeprefix("\\")[:64] if answer.ok else ""  # the backslash marks an escaped name
    try:
        with source.path.open("rb") as file:
            return hashlib.file_digest(file, "sha256").hexdigest()
    except OSError:
        return ""


def _with_staged_copy(plan: RestorePlan, bound: RunInputs, past: RunState) -> RestorePlan:
    """Return a plan whose checks read the snapshot from the run's directory on a host, if it is there."""
    present = [node for node in plan.members if node.name not in bound.absent]
    if not present or not past.began(Effect.STAGES_SNAPSHOT):  # an adopted journal may end within that step
        return plan
    holder = Target(plan, bound, present[0])
    path = past.back.snapshot(holder.run_dir)
    staged = replace(plan.snapshot, node=holder.name, path=path, sha256=bound.sha256, account=past.recovery)
    return replace(plan, snapshot=staged)


def _merged(earlier: Sequence[Finding], renewed: Sequence[Finding]) -> list[Finding]:
    """A check that could not look keeps its findings."""
    renewed = [finding for finding in renewed if not _is_about_room(finding)]
    repeated = {finding.check for finding in renewed}
    kept = [finding for finding in earlier if finding.check not in repeated or _is_about_room(finding)]
    return [*renewed, *(finding for finding in kept if finding.severity in ("ok", "warns"))]


def _is_about_room(finding: Finding) -> bool:
    """These findings must not be renewed: they would count the run's own files twice."""
    return finding.check == WayBack.id() and bool(finding.host) and not finding.silent
