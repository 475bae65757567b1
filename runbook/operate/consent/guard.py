"""The guard before data is given up: take the last look, apply the rule of consent, and journal its decision."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from runbook.base import terminal
from runbook.base.errors import Halted, Interrupted, TerminalClosed, UsageError
from runbook.engine.run_handle import RunHandle
from runbook.engine.runs.entries import CheckResult
from runbook.operate import journalled_stakes
from runbook.operate.advice.findings import blocking_groups
from runbook.operate.consent import newer_writes, revival
from runbook.operate.consent.assessment import has_begun_changing, is_before_outage
from runbook.operate.consent.checking import RunChecks, first_check_step
from runbook.operate.consent.last_look import LastLook
from runbook.operate.consent.plan_stakes import stakes_of_plan
from runbook.operate.consent.prompt import Assessment, Consent
from runbook.operate.consent.rule import Action, Decision
from runbook.operate.view.preview import question as question_view
from runbook.plan.events import Event
from runbook.plan.finding import Finding
from runbook.plan.reason import MORE_AT_STAKE
from runbook.plan.stakes import COPY_OUTDATED, Stakes
from runbook.plan.step import Step
from runbook.restore.checks.preflight.data_loss import WhatIsLost


class Guard:
    """The guard of one engine. It acts at its first step under the lock, and directly before the cluster changes."""

    def __init__(self, active_run: RunHandle, checks: RunChecks, consent: Consent) -> None:
        self._active_run = active_run
        self._checks = checks
        self._consent = consent
        self._has_acted = False
        self._ready_despite_stop: list[str] = []
        self._may_have_served = False
        """The run's stop is unfinished, and clients may have written since the last command."""
        self._latest = Assessment(Stakes())

    def before_locking(self, step: Step) -> None:
        """Journal at once what a run without a prompt has accepted, in case it is cut off under the lock."""
        if self._is_unprompted_start() and not self._consent.ask:
            self.reconsider(step)

    def reconsider(self, step: Step) -> Sequence[Finding]:
        """Before a step, look again at what is at stake if that is due, and return the findings.

        If a finding blocks, the preparation must be undone. Raises Halted if consent is missing.
        """
        is_first_step = not self._has_acted
        self._has_acted = True
        if is_first_step and self._has_unaccepted_revival():
            return self._require_consent(self._look_closely())
        if has_begun_changing(self._active_run.history):
            return self._look_at_unfinished_stop() if is_first_step else ()
        if is_first_step:
            known = self._find_current_assessment()
            findings = self._require_consent(known or self._look_closely(after_wait=True))
            if known is None or blocking_groups(findings):
                return findings
        return self._look_before_outage() if step.phase.changes_cluster else ()

    def _look_at_unfinished_stop(self) -> Sequence[Finding]:
        """Require consent as after any other wait, unless clients have had no API server since the last command."""
        run = self._active_run
        self._ready_despite_stop = revival.find_ready_despite_unfinished_stop(run)
        self._may_have_served = bool(self._ready_despite_stop) or revival.may_have_served_during_halt(run)
        return self._require_consent(self._look_closely()) if self._may_have_served else ()

    def _find_current_assessment(self) -> Assessment | None:
        """Return what this command has seen already, unless a wait has followed."""
        run = self._active_run
        checks = self._checks
        consent = self._consent
        if run.generation.is_rollback:
            has_checks_ahead = not run.history.has_begun(first_check_step(run.history).id())
            return consent.latest if has_checks_ahead else None
        if checks.has_run_all or (checks.began_before_run and not consent.has_waited):
            stakes = stakes_of_plan(run.plan, run.inputs, checks.findings)
            question = partial(question_view.render_for_resume, run.plan, run.inputs, checks.findings, stakes)
            return Assessment(stakes, checks.findings, question)
        # Before the engine has waited for them, the run's own commands may look like another job.
        if consent.latest is None or blocking_groups(consent.latest.findings):
            return None
        checks.replace_findings(consent.latest.findings)
        return consent.latest

    def _look_before_outage(self) -> Sequence[Finding]:
        """Repeat the checks directly before the outage, and require consent again if the stakes have changed.

        The preparation can take long enough for hosts to boot, or for a colleague to bring the cluster back.
        """
        assessment = self._last_look().without_wait(self._latest)
        self._checks.replace_findings(assessment.findings)
        if assessment.stakes == self._latest.stakes:
            return assessment.findings
        return self._require_consent(assessment)

    def _look_closely(self, *, after_wait: bool = False) -> Assessment:
        last_look = self._last_look()
        if self._active_run.history.was_revived or self._may_have_served:
            assessment = last_look.after_revival()
        else:
            assessment = last_look.after_wait() if after_wait else last_look.after_change()
        self._checks.replace_findings(assessment.findings)
        return assessment

    def _last_look(self) -> LastLook:
        run = self._active_run
        return LastLook(run.approved_plan, run.inputs, run.history, run.hosts, run.clock)

    def _has_unaccepted_revival(self) -> bool:
        history = self._active_run.history
        accepted = journalled_stakes.accepted_stakes(history) or Stakes()
        return journalled_stakes.count_revivals(history) > accepted.revivals

    def _require_consent(self, assessment: Assessment) -> Sequence[Finding]:
        run = self._active_run
        consent = self._consent
        stakes = replace(assessment.stakes, revivals=journalled_stakes.count_revivals(run.history))
        assessment = self._latest = replace(assessment, stakes=stakes)
        is_consent_due = is_before_outage(run.history) or stakes.revivals or self._may_have_served
        if run.plan.repair or blocking_groups(assessment.findings) or not is_consent_due:
            return assessment.findings
        if consent.accepted is None and not self._is_unprompted_start():
            consent.accepted = journalled_stakes.accepted_stakes(run.history)

        decision = consent.decide(stakes)
        if decision.action is Action.GO_ON and (consent.yes or consent.accepted is None):
            consent.accept(stakes)
        self._record(assessment, decision)
        if decision.action is Action.GO_ON or self._will_outage_refuse(decision):
            consent.has_waited = False
            return ()
        if decision.action is Action.HALT:
            raise self._halt(decision)
        refusal = self._ask(assessment, decision)
        # The question may have stood for hours.
        return refusal or self._require_consent(self._look_closely(after_wait=consent.has_waited))

    def _will_outage_refuse(self, decision: Decision) -> bool:
        """Return True if the copy is outdated, although the plan promises to keep all writes.

        A restore from plain ``member://freshest`` must not lose a write, whatever the responder answers.
        """
        is_outdated = any(change.id == COPY_OUTDATED for change in decision.worsenings)
        return is_outdated and newer_writes.promises_all_writes(self._active_run.plan)

    def _ask(self, assessment: Assessment, decision: Decision) -> Sequence[Finding]:
        """Ask a further question. Without a yes, a new run is undone, and any other one is halted."""
        try:
            with terminal.reserved_for_question():
                self._consent.request(assessment, decision.worsenings)
        except TerminalClosed:
            raise self._halt(decision) from None
        except (UsageError, Interrupted) as error:
            if isinstance(error, UsageError) and self._checks.began_before_run:
                self._consent.declined = error
                return [WhatIsLost().blocks("", _describe(decision), "if you accept this, start a new run")]
            halted = self._halt(decision)
            error.facts = halted.facts
            error.meaning = halted.meaning
            error.next = halted.next
            raise
        return ()

    def _is_unprompted_start(self) -> bool:
        """Return True if this engine is the first to run the checks, and the run began without accepted stakes.

        `run --yes` and `run --approve` accept what their own checks find, but not what a resume finds later.
        """
        history = self._active_run.history
        if not self._checks.has_run_all or journalled_stakes.ACCEPTED_STAKES_KEY in history.header:
            return False
        return all(result.epoch == self._active_run.journal.epoch for result in history.entries(CheckResult))

    def _record(self, assessment: Assessment, decision: Decision) -> None:
        fields: dict[str, object] = {
            "stakes": assessment.stakes.to_stored(),
            "accepted": (self._consent.accepted or Stakes()).to_stored(),
            "worse": [{"id": change.id, "text": change.text} for change in decision.worsenings],
            **assessment.objects,
        }
        if self._consent.yes or self._consent.answer_count:
            fields[journalled_stakes.CONFIRMED_KEY] = True
        if self._ready_despite_stop:
            fields["api_ready_on"] = self._ready_despite_stop
        if self._active_run.generation.is_rollback:
            fields["generation"] = self._active_run.generation.number
        self._active_run.journal.append(Event.STAKES, fields)

    def _halt(self, decision: Decision) -> Halted:
        run = self._active_run
        why = _describe(decision)
        run.halt(MORE_AT_STAKE, why)
        halted = "halted" if run.history.was_revived or self._may_have_served else "halted before the outage"
        return Halted(f"{halted}, because {why}", reference="more-at-stake", **run.describe_situation())


def _describe(decision: Decision) -> str:
    return " ".join(["more is at stake than was accepted.", *(change.text for change in decision.worsenings)])
