"""The last look: other people and machines act too, so no outage begins on the strength of an earlier look.

Directly before the outage, every command repeats the guards, and sees what serves and what data there is. The cheap
questions come first. Databases and the snapshot are read again only if those show a change, or after a wait. Only a
wait repeats the predictions too. A check is left out if it says why its answer cannot change. Everything here only
reads.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial

from runbook.base.clock import Clock
from runbook.control_plane.checks.surveyed import is_slow
from runbook.engine.runs.run_history import RunHistory
from runbook.operate import journalled_stakes
from runbook.operate.consent import checking, discarded_writes
from runbook.operate.consent.plan_stakes import stakes_of_plan
from runbook.operate.consent.prompt import Assessment
from runbook.operate.snapshots import approved_data
from runbook.operate.view.preview import question as question_view
from runbook.plan import check_ids
from runbook.plan.check import Check, CheckList
from runbook.plan.finding import SETTLED_BY_RESTORE, Finding
from runbook.plan.observations import find_loss_finding
from runbook.plan.plan import Plan, RestorePlan
from runbook.plan.stakes import Stakes
from runbook.plan.states import FINISHED
from runbook.plan.step import RunInputs
from runbook.plan.transport import Hosts
from runbook.restore.checks.preflight.api_servers import ApiServersListed
from runbook.restore.checks.preflight.data_in_place import DataInPlace
from runbook.restore.checks.preflight.host_locks import OtherJobs
from runbook.restore.checks.preflight.members import ControlPlaneNodes, Members
from runbook.restore.checks.preflight.restore_needed import RestoreNeeded
from runbook.restore.checks.preflight.revision_bump import Bump
from runbook.restore.checks.preflight.snapshot_integrity import SnapshotWhole
from runbook.restore.checks.preflight.unlisted_members import Peers
from runbook.restore.checks.static_pods.listeners import Listeners

WHAT_SERVES = (RestoreNeeded, Listeners, DataInPlace)
WHO_ELSE_ACTS = (Members, Peers, ControlPlaneNodes, ApiServersListed, OtherJobs)
_SOURCE_LOST = {**SETTLED_BY_RESTORE, "source_lost": True}


@dataclass(frozen=True)
class LastLook:
    """A look at the hosts for the newest generation. ``plan`` is the approved one."""

    plan: Plan
    inputs: RunInputs
    history: RunHistory
    hosts: Hosts
    clock: Clock

    def without_wait(self, earlier: Assessment) -> Assessment:
        """Return the earlier assessment of this command, brought up to date."""
        checks = self._select(lambda check: _is_guard_or_sees_stakes(check) and not check.reads_data)
        if self._replaces_data:  # a repair has this check in its list
            checks = replace(checks, checks=(*checks.checks, DataInPlace()))
        findings = self._repeat(checks, self.plan, is_data_unchanged=True)
        if self._shows_change(findings, earlier.stakes):
            return self.after_change()
        # Without the snapshot, these have less to say than they had.
        half_blind = {DataInPlace.id(), RestoreNeeded.id(), Bump.id()}
        renewed = [finding for finding in findings if finding.check not in half_blind or finding.is_blocking]
        return replace(earlier, findings=self._merge(checking.first_findings(self.history), checks, renewed))

    def after_wait(self) -> Assessment:
        """Return what is at stake now, without relying on anything that was seen earlier."""
        if any(record.is_in_effect for record in self.history.custom_steps.values()):
            # The custom steps may have changed on purpose what the predictions look at.
            return self.after_change()
        return self._look_closely(lambda check: bool(check.if_ignored) or _is_guard_or_sees_stakes(check))

    def after_change(self) -> Assessment:
        """Return what is at stake now, as :meth:`after_wait` does, but without repeating the checks that predict."""
        return self._look_closely(_is_guard_or_sees_stakes)

    def after_revival(self) -> Assessment:
        """Return what is at stake now that somebody else has started services during the outage.

        Only some guards are repeated, because the others would object to the services that the run itself has stopped.
        """
        wanted = (*WHO_ELSE_ACTS, Bump, RestoreNeeded)
        return self._look_closely(lambda check: check.reads_data or isinstance(check, wanted))

    @property
    def _replaces_data(self) -> bool:
        return not (self.plan.repair or self.plan.fresh_hosts)

    def _shows_change(self, findings: Sequence[Finding], earlier: Stakes) -> bool:
        """Return True if the findings show that a service has appeared, or that a host's data files have changed.

        A change does not prove that more is at stake, so the checks then decide.
        """
        seen = {finding.check: finding.stakes for finding in findings if finding.stakes}
        data_in_place = seen.get(DataInPlace.id(), Stakes())
        # A rollback has no check of the API.
        service = seen.get(RestoreNeeded.id(), data_in_place).service
        if Stakes(service=service).find_appeared(earlier):
            return True
        return any(
            host in earlier.old_data and not data.has_same_files_as(earlier.old_data[host])
            for host, data in data_in_place.old_data.items()
        )

    def _look_closely(self, is_wanted: Callable[[Check], bool]) -> Assessment:
        plan, inputs, history = self.plan, self.inputs, self.history
        earlier = [finding for finding in checking.first_findings(history) if not finding.has_mark(_SOURCE_LOST)]
        checks = self._select(is_wanted)
        if history.generation.is_rollback:
            assessment = discarded_writes.assess_begun_rollback(plan, inputs, history, self.hosts)
            return replace(assessment, findings=self._merge(earlier, checks, self._repeat(checks, plan)))

        readable = plan
        if isinstance(plan, RestorePlan):
            sha256 = approved_data.source_sha256(plan, inputs, history, self.hosts)
            source_finding = self._judge_source(plan, sha256)
            if source_finding and source_finding.is_blocking:
                return Assessment(replace(journalled_stakes.latest_stakes(history), source=sha256), [source_finding])
            if source_finding:
                earlier.append(source_finding)
            if sha256 != inputs.sha256 and not (plan.snapshot.is_fetched or plan.fresh_hosts):
                readable = approved_data.with_staged_copy(plan, inputs, history)

        renewed = self._repeat(checks, readable)
        findings = self._merge(earlier, checks, renewed)
        if plan.fresh_hosts:  # new machines have no data to lose
            return Assessment(journalled_stakes.latest_stakes(history), findings)
        at_stake = stakes_of_plan(plan, inputs, findings)
        if not find_loss_finding(renewed):  # the snapshot could not be read, so the counts are old
            at_stake = replace(at_stake, loss=None)
        return Assessment(
            at_stake, findings, partial(question_view.render_for_resume, plan, inputs, findings, at_stake)
        )

    def _judge_source(self, plan: RestorePlan, sha256: str) -> Finding | None:
        """Return a finding if the source has changed or is lost; otherwise None.

        A changed source blocks the run only while a host still needs it. ``sha256`` is the source's current checksum,
        or "" if the source cannot be read.
        """
        source = plan.snapshot
        is_lost = not source.needs_supply and sha256 != self.inputs.sha256
        if is_lost and approved_data.is_staged_everywhere(plan, self.inputs, self.history, self.hosts):
            state = f"has changed, and now has the sha256 {sha256}" if sha256 else "cannot be read now"
            saw = f"the source {source.display_name} {state}; {approved_data.CONTINUES_WITH_STAGED_COPY}"
            return SnapshotWhole().warns(source.node or "", saw, "no action needed", _SOURCE_LOST)
        if not sha256:
            return None
        return SnapshotWhole().report_if_replaced(self.inputs, source.node or "", source.display_name, sha256)

    def _select(self, is_wanted: Callable[[Check], bool]) -> CheckList:
        """Return the wanted ones among the first checks, without those whose answer cannot change during a run.

        A rollback's checks need its snapshot, so there is nothing to repeat until they have run once.
        """
        step = checking.first_check_step(self.history)
        is_ahead = self.history.generation.is_rollback and self.history.steps.get(step.id()) not in FINISHED
        return step.checks.only(lambda check: is_wanted(check) and not check.why_unchanging and not is_ahead)

    def _repeat(self, checks: CheckList, plan: Plan, *, is_data_unchanged: bool = False) -> list[Finding]:
        if not checks.checks:
            return []
        earlier_look = replace(checking.recall_earlier_look(self.history), is_data_unchanged=is_data_unchanged)
        inputs = replace(
            checking.add_journalled_inputs(self.inputs, self.history),
            earlier_look=earlier_look,
            without_snapshot=is_data_unchanged,
        )
        plan = self.history.generation.adapt_plan(plan, inputs.run)
        return checking.inspect_nodes(checks, plan, inputs, self.hosts, self.clock)

    def _merge(self, earlier: Sequence[Finding], checks: CheckList, renewed: Sequence[Finding]) -> list[Finding]:
        """Return the renewed findings, and the earlier findings that still apply and do not block.

        A check that could not read the snapshot keeps its findings. So do the workers, which are not asked again.
        """
        renewed = [finding for finding in renewed if not self._counts_own_files(finding)]
        repeated = {finding.check for finding in renewed} | {check.id() for check in checks if not is_slow(check)}
        workers = {worker.name for worker in self.plan.workers}
        kept = [
            finding
            for finding in earlier
            if finding.check not in repeated or finding.host in workers or self._counts_own_files(finding)
        ]
        return [*renewed, *(finding for finding in kept if not finding.is_blocking)]

    def _counts_own_files(self, finding: Finding) -> bool:
        """Return True for a finding about disk space on a host where the run may already have put its files.

        The space that the run needs must not be measured again once the run has used some of it.
        """
        is_about_room = finding.check in (check_ids.WAY_BACK, check_ids.DISK_SPACE) and bool(finding.host)
        return is_about_room and not finding.silent and checking.has_own_files(self.history)


def _is_guard_or_sees_stakes(check: Check) -> bool:
    return bool(check.guards) or check.reads_data or isinstance(check, WHAT_SERVES)
