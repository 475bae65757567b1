"""``runbook run``: carry out a new run from start to end."""

import sys
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from runbook.base.errors import Refused
from runbook.engine.runs import directory as runs
from runbook.hosts.connecting import host_connector
from runbook.operate.advice.findings import blocking_groups
from runbook.operate.consent.plan_stakes import stakes_of_plan
from runbook.operate.consent.prompt import Assessment, Consent
from runbook.operate.nodes.absent_hosts import exclude_silent_hosts
from runbook.operate.operation import ResponderChoices
from runbook.operate.outcome import Finished, NoRunNeeded
from runbook.operate.planning import approval
from runbook.operate.planning.preflight import advice_without_silent_nodes, require_login_files, run_first_checks
from runbook.operate.planning.run_inputs import fill_in_checksums, is_sha256_deferred
from runbook.operate.registry import extension_of
from runbook.operate.replay import replay
from runbook.operate.run_header import build_header
from runbook.operate.session import Session, open_engine
from runbook.operate.snapshots import point_in_time_copy, snapshot_supply
from runbook.operate.view.preview import question as question_view
from runbook.operate.view.preview import repair as repair_view
from runbook.operate.wrap_up.loss_count import write_salvage_list
from runbook.plan.finding import Finding
from runbook.plan.plan import Plan
from runbook.plan.step import Silences
from runbook.plan.transport import READ_ONLY_CLAIM
from runbook.restore.checks.preflight.snapshot_integrity import snapshot_sha256_from

if TYPE_CHECKING:
    from runbook.engine.engine import Engine
    from runbook.operate.planning.prepare import PreparedRun
    from runbook.operate.view.progress.listener import ProgressView


def start_run(
    prepared: PreparedRun,
    make_progress: Callable[[], ProgressView],
    confirm: Callable[[str], None] | None = None,
    *,
    yes: bool = True,
) -> Finished | NoRunNeeded:
    """Fetch the snapshot, check the hosts, ask the responder, and run all steps. Absent nodes catch up later.

    ``confirm`` shows a summary, and raises if the responder declines. Without it, only ``yes`` covers a cluster that
    comes back during the preparation. The checks are the engine's first step, unless consent depends on them.
    """
    if extension_of(prepared.plan).reads_source_first:
        return _start_revert(prepared, make_progress, confirm)
    if prepared.plan.repair:
        return _start_repair(prepared, make_progress, confirm)
    with snapshot_supply.local_snapshot(prepared.plan, sys.stderr) as plan:
        prepared = approval.require_approved_content(prepared, plan)
        prepared = replace(prepared, inputs=replace(prepared.inputs, silences=Silences()))
        consent = Consent(confirm, yes=yes and confirm is None)
        early_findings = None
        if confirm or prepared.inputs.missing_at_preview:
            early_findings = _check_and_ask(prepared, plan, consent)
        return _create_and_run(prepared, plan, make_progress(), consent, early_findings)


def _check_and_ask(prepared: PreparedRun, plan: Plan, consent: Consent) -> Sequence[Finding]:
    """Run all checks, and return their findings once the responder or the approved digest has accepted them."""
    inputs = replace(prepared.inputs, skipped_steps=prepared.step_options.skip)
    verdict = run_first_checks(plan, inputs, measure_rate=bool(consent.ask), before_run=True)
    at_stake = stakes_of_plan(plan, inputs, verdict.findings)
    approval.require_nothing_appeared(prepared, at_stake)
    # A program learns of a blocking check from the run: its events, its ID and its webhooks.
    will_run_refuse = not consent.ask and blocking_groups(verdict.findings)
    if not will_run_refuse and (refusal := verdict.build_refusal()):
        raise refusal
    summary = partial(question_view.render, plan, inputs, verdict.findings, at_stake, verdict.upload_rate)
    if consent.ask:
        consent.request(Assessment(at_stake, verdict.findings, summary))
    else:
        consent.accept(at_stake)
    return verdict.findings


def _start_repair(
    prepared: PreparedRun, make_progress: Callable[[], ProgressView], confirm: Callable[[str], None] | None
) -> Finished:
    """Create the run of a repair, and carry it out. With ``confirm``, the checks run before the question."""
    plan = prepared.plan
    prepared, previewed_digest = _prepare_entries(prepared, plan)
    consent = Consent(confirm)
    findings = None
    if confirm:
        findings = _require_passing_checks(prepared, plan)
        consent.put_question(repair_view.format_prompt(plan, prepared.inputs, prepared.procedure, findings), findings)
    return _create_and_run(prepared, plan, make_progress(), consent, findings, previewed_digest)


def _start_revert(
    prepared: PreparedRun, make_progress: Callable[[], ProgressView], confirm: Callable[[str], None] | None
) -> Finished | NoRunNeeded:
    """Create the run of a revert or an undelete, and carry it out. The checks may find that nothing is left to do."""
    extension = extension_of(prepared.plan)
    plan = prepared.completed_plan or extension.complete_plan(prepared.plan)
    prepared, previewed_digest = _prepare_entries(prepared, plan)
    findings = _require_passing_checks(prepared, plan, is_shown=bool(confirm))
    if result := extension.end_without_run(plan, findings):
        return NoRunNeeded(result)
    consent = Consent(confirm)
    if confirm:
        consent.put_question(extension.format_question(plan, prepared.inputs, findings), findings)
    return _create_and_run(prepared, plan, make_progress(), consent, findings, previewed_digest)


def _prepare_entries(prepared: PreparedRun, plan: Plan) -> tuple[PreparedRun, str]:
    """Return the run without its silent hosts, and the digest that a preview has shown with them."""
    prepared = approval.require_approved_content(prepared, plan)
    return replace(prepared, inputs=exclude_silent_hosts(plan, prepared.inputs)), prepared.digest


def _require_passing_checks(prepared: PreparedRun, plan: Plan, *, is_shown: bool = True) -> Sequence[Finding]:
    verdict = run_first_checks(plan, prepared.inputs, before_run=True, is_shown=is_shown)
    if refusal := verdict.build_refusal():
        raise refusal
    return verdict.findings


def _create_and_run(
    prepared: PreparedRun,
    plan: Plan,
    progress: ProgressView,
    consent: Consent,
    early_findings: Sequence[Finding] | None,
    previewed_digest: str | None = None,
) -> Finished:
    """Create the run's journal, and run the engine on it.

    ``plan`` is the prepared one, with its snapshot on this machine. ``previewed_digest`` is needed if hosts were left
    out since the preview.
    """
    inputs = prepared.inputs
    if early_findings and not inputs.is_sha256_known and plan.as_restore.snapshot.node:
        # The consent is for the file that was checked.
        inputs = replace(inputs, sha256=snapshot_sha256_from(early_findings) or inputs.sha256)
    connect = host_connector(plan, READ_ONLY_CLAIM)
    require_login_files(plan, inputs)
    if prepared.unattended and is_sha256_deferred(plan, inputs):
        digest = None
    else:
        inputs = fill_in_checksums(plan, inputs, connect)
        digest = previewed_digest or prepared.digest
    inputs = replace(inputs, run=runs.new_run_id(plan.name), user_at_machine=runs.user_at_machine())

    run = runs.create(inputs.run, plan.text, build_header(prepared, plan, inputs, digest, consent.accepted))
    write_salvage_list(run.path, plan)
    with run.locked() as journal:
        point_in_time_copy.hold_for_resume(plan, run.id)
        # The nodes that a repair leaves out have no steps to catch up on.
        choices = ResponderChoices(consent, without=() if plan.repair else inputs.absent, early_findings=early_findings)
        session = Session("run", run, journal, plan, inputs)
        with open_engine(session, progress, choices) as engine:
            try:
                engine.run_forward()
            except Refused as refusal:
                if consent.declined:
                    consent.declined.facts = refusal.facts
                    consent.declined.meaning = refusal.meaning
                    raise consent.declined from None
                _add_advice(refusal, engine)
                raise
        return Finished(replay(journal.lines))


def _add_advice(refusal: Refused, engine: Engine) -> None:
    """If silent nodes are a reason for the refusal, name the commands that restore without them."""
    if not engine.has_begun_locking:
        refusal.message = f"refused: {refusal.message}"
    if next_steps := advice_without_silent_nodes(engine.plan, engine.inputs, engine.operation.checks.findings):
        refusal.next = (*refusal.next[:1], *next_steps)
