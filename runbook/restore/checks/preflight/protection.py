"""List the edits that the run would make to protect volumes and finished Jobs."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.control_plane.checks.surveyed import ExaminingCheck
from runbook.hosts.commands import is_member
from runbook.plan import check_ids
from runbook.plan.check import Answers
from runbook.plan.edits import CRON_JOBS, VOLUMES, ChosenEdits
from runbook.plan.finding import Finding, Rank, Severity
from runbook.plan.plan import Plan
from runbook.plan.step import Command, RunInputs, Target
from runbook.plan.transport import Hosts
from runbook.restore.checks.edit_choice import choose_edits_for
from runbook.restore.checks.hazard_findings import warn_of_hazard
from runbook.restore.checks.preflight.snapshot_content import ContentCheck, content_in, path_on_this_machine
from runbook.snapshots.comparison.hazards import ABOUT, HAZARDS, JOBS_RUN_AGAIN, parse_hazards
from runbook.snapshots.comparison.protection.one_time_work import WORK_KINDS
from runbook.snapshots.comparison.protection.remaining import REDUCED_BY_EDITS, apply_edits
from runbook.snapshots.comparison.protection.wording import describe_edit
from runbook.snapshots.etcd_files.format.content import Content, kind_of_place
from runbook.snapshots.members.replaced_objects import old_data_question, page_question


class Protection(ContentCheck, ExaminingCheck[ChosenEdits | None], id=check_ids.PROTECTION):
    """Volumes and Jobs that the run edits to prevent harm."""

    advice = "No action is needed. To restore the data exactly as it is, set `spec.restore.protect: false`."
    severity = Severity.WARNS
    rank = Rank.DATA
    always_recorded = True
    reads_data = True

    def applies(self, plan: Plan) -> bool:
        """Apply unless the plan wants the data exactly as it is."""
        return plan.as_restore.protect

    def possible_follow_ups(self, target: Target) -> Sequence[Command]:
        """Return the questions for the later states of the snapshot's volumes, Jobs and CronJobs."""
        if not is_member(target) or target.plan.fresh_hosts:
            return ()
        return [old_data_question(target), page_question(target, "$FIRST_KEY", "$END")]

    def examine(self, plan: Plan, inputs: RunInputs, answers: Answers, hosts: Hosts) -> ChosenEdits | None:
        """Choose the edits. Return None if the snapshot has no object that could need one, or was not read."""
        content = content_in(answers)
        if not content:
            return None
        may_need_edits = bool(content.unfinished_jobs or content.kinds.keys() & {VOLUMES, CRON_JOBS})
        if not may_need_edits and content.kinds.keys().isdisjoint(map(kind_of_place, WORK_KINDS)):
            return None
        with path_on_this_machine(plan).open("rb") as snapshot:
            chosen = choose_edits_for(snapshot, plan, inputs, hosts).chosen
        return chosen if may_need_edits or chosen.doubts or chosen.compared_with else None

    def judge_content(self, plan: Plan, content: Content, answers: Answers, now: float) -> Iterator[Finding]:
        """Report the edits. The run chooses them again directly before its outage, unless none is possible."""
        chosen = self.examine_result(answers)
        if chosen is None:
            yield self.ok("", "the snapshot has no volume, CronJob or unfinished Job", {"needless": True})
            return
        saw = "; ".join(map(describe_edit, chosen.edits)) or "no object is known to need an edit"
        yield self.ok("", saw, chosen.to_stored())
        if chosen.failure:
            saw = f"the snapshot's volumes and Jobs cannot be examined, so none is protected: {chosen.failure}"
            yield self.warns("", saw, "use another snapshot, or check these objects as soon as the API answers")
        for hazard_id, objects in apply_edits({}, chosen).items():
            if hazard_id != JOBS_RUN_AGAIN.id:  # `correct_for_edits` joins that one with the comparison's
                yield warn_of_hazard(self, HAZARDS[hazard_id], objects.names, objects.count)


def correct_for_edits(findings: Sequence[Finding]) -> list[Finding]:
    """Return the findings, with the warnings about changed volumes and Jobs as they are after the run's edits."""
    own_data = (finding.data for finding in findings if finding.check == Protection.id())
    stored = next((data for data in own_data if "edits" in data), None)
    if stored is None:
        return list(findings)
    hazards = apply_edits(parse_hazards(finding.data for finding in findings), ChosenEdits.from_stored(stored))
    corrected = list(findings)
    for hazard in REDUCED_BY_EDITS:
        check = next((finding.check for finding in findings if finding.data.get(ABOUT) == hazard.id), Protection.id())
        corrected = [finding for finding in corrected if finding.data.get(ABOUT) != hazard.id]
        if objects := hazards.get(hazard.id):
            corrected.append(replace(warn_of_hazard(Protection(), hazard, objects.names, objects.count), check=check))
    return corrected
