"""``runbook rollback``: return to the old data or, after that, to the restored data."""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from functools import partial

from runbook.base import terminal
from runbook.base.errors import RepeatCommand, UsageError
from runbook.base.layout import Screen
from runbook.base.text import listed
from runbook.base.untrusted import short_repr
from runbook.engine.engine import Engine
from runbook.engine.runs import directory as runs
from runbook.engine.runs import local_checks
from runbook.engine.runs.journal import Journal
from runbook.engine.runs.run_history import RunHistory
from runbook.hosts.programs.cluster_api import clusters_in_findings
from runbook.operate import preconditions
from runbook.operate.advice import custom_steps
from runbook.operate.advice.ignored_checks import OPTION, require_ignorable
from runbook.operate.approved_plan import load_plan_and_inputs
from runbook.operate.consent.assessment import ask_before_continuing, connect_and_assess
from runbook.operate.consent.discarded_writes import assess_rollback
from runbook.operate.consent.prompt import Assessment, Consent, name_cluster_and_run
from runbook.operate.custom_steps import script_directory
from runbook.operate.nodes import changed_manifests
from runbook.operate.operation import ResponderChoices
from runbook.operate.outcome import Finished, NothingToDo, Outcome
from runbook.operate.replay import replay
from runbook.operate.session import Session, open_engine
from runbook.operate.view.progress.listener import ProgressView
from runbook.operate.wrap_up import replaced_run
from runbook.plan.events import Event
from runbook.plan.generation import OLD_DATA, RESTORED_DATA, GenerationOptions
from runbook.plan.plan import Plan
from runbook.plan.step import RunInputs
from runbook.plan.transport import Hosts
from runbook.restore.checks.preflight import cluster_api
from runbook.snapshots.stores.copying import shared_copy

EMPTY_MACHINES_QUESTION = """End the restored cluster, and empty the new machines?
There is no other control plane to go back to.
The pods on the new machines will be stopped, and their certificates will be removed.
etcd's data is kept on each host until `runbook finish`."""


@dataclass(frozen=True)
class RollbackOptions:
    """The options of ``runbook rollback``."""

    data_to_restore: str = OLD_DATA
    discard_writes: bool = False
    without: Sequence[str] = ()
    accepted_manifests: Sequence[str] = ()
    generation_options: GenerationOptions = field(default_factory=GenerationOptions)
    give_up: bool = False
    approve_local: str = ""
    ignored_checks: Sequence[str] = ()


def rollback(run: runs.Run, options: RollbackOptions, progress: ProgressView, consent: Consent) -> Outcome:
    """Put the old data, manifests and services back or, after that, the restored data.

    The run is not locked while the responder is asked.
    """
    require_ignorable(options.ignored_checks, OPTION, RepeatCommand.changing({OPTION: None}))
    with run.locked() as journal:
        line_before_prompt = journal.lines[-1:]
        history = replay(journal.lines)
        no_work = preconditions.why_nothing_to_roll_back(history, options.data_to_restore)
        if no_work is not None:
            return NothingToDo(history, no_work)
        preconditions.require_rollback_allowed(
            history,
            run.id,
            discard=options.discard_writes,
            data_to_restore=options.data_to_restore,
            give_up=options.give_up,
        )
        if not history.in_outage:  # within one, only the hosts know whether clients have used the data
            _require_usable_source(history, options)
        if options.approve_local:
            local_checks.accept_approval(history, options.approve_local, run.id)

    _ask_or_warn(run, history, options, consent)

    with run.locked() as journal:
        history = replay(journal.lines)
        has_moved_on = journal.lines[-1:] != line_before_prompt
        if has_moved_on:
            raise preconditions.moved_on_error(history, run.id)
        if options.approve_local:
            history = replace(history, unapproved_digest="")
        plan, inputs = load_plan_and_inputs(run, history)
        changed_manifests.require_known_nodes(plan, options.accepted_manifests)

        choices = ResponderChoices(consent, options.without, options.accepted_manifests, options.generation_options)
        session = Session("rollback", run, journal, plan, inputs.ignoring(options.ignored_checks))
        with open_engine(session, progress, choices) as engine:
            _require_consent_after_revival(engine, options, consent)
            _require_usable_source(engine.history, options)
            _record_options(journal, plan, options)
            with shared_copy.keeping_briefly(engine.plan):
                source_host = options.generation_options.source_host
                engine.roll_back(options.data_to_restore, "requested by the user", source_host)

        return Finished(replay(journal.lines))


def _require_consent_after_revival(engine: Engine, options: RollbackOptions, consent: Consent) -> None:
    """Look at the outage again, and require consent if the rollback now turns out to discard writes.

    The journal has allowed this rollback, but somebody else may have let clients use the data that it discards.
    """
    had_served = engine.history.may_have_served
    engine.look_at_outage()
    history = engine.history
    has_found_revival = history.may_have_served and not had_served
    if not has_found_revival or _is_already_heading_there(history, options):
        return
    preconditions.require_rollback_allowed(
        history, history.run_id, discard=options.discard_writes, data_to_restore=options.data_to_restore
    )
    if not consent.ask:
        return
    with terminal.reserved_for_question():
        if history.is_on_fresh_hosts:
            consent.ask(_format_empty_machines_question(history))
        else:
            source_host = options.generation_options.source_host
            consent.request(assess_rollback(engine.approved_plan, engine.inputs, history, engine.hosts, source_host))


def _ask_or_warn(run: runs.Run, history: RunHistory, options: RollbackOptions, consent: Consent) -> None:
    """Ask if writes are discarded, and somebody can answer. The warnings are part of that question, or stand alone."""
    warnings = _list_warnings(run, history, options)
    warning_rows = [row for warning in warnings for row in Screen.current().wrap(warning)]
    if options.approve_local:
        plan, _ = load_plan_and_inputs(run, history)
        script_directory.warn_of_missing_scripts(plan, history)
    if consent.ask and _continues_late_rollback(history, options):
        plan, inputs = load_plan_and_inputs(run, history)
        ask_before_continuing(consent, plan, inputs, history, options.without)
    if consent.ask and _discards_writes(history, options):
        _ask_about_discarded_writes(run, history, options, consent, warning_rows)
    elif consent.ask and _needs_consent_to_empty_machines(history):
        consent.ask("\n".join([_format_empty_machines_question(history), *warning_rows]))
    else:
        for warning in warnings:
            terminal.warn(warning)


def _is_already_heading_there(history: RunHistory, options: RollbackOptions) -> bool:
    """Return True if the newest generation brings back the data that this command asks for."""
    return history.generation.data_to_restore == options.data_to_restore


def _continues_late_rollback(history: RunHistory, options: RollbackOptions) -> bool:
    """Return True if an earlier command has begun this very rollback, after clients had used the data."""
    return history.generation.is_rollback and _is_already_heading_there(history, options)


def _discards_writes(history: RunHistory, options: RollbackOptions) -> bool:
    """Return True if this command begins to replace data that clients may have written to."""
    # Somebody else may have let clients use the data before the journal has the swap as done.
    was_served_by_revival = history.was_revived and history.may_have_served and not history.is_on_fresh_hosts
    was_used = history.is_data_exposed or was_served_by_revival
    return was_used and not _is_already_heading_there(history, options)


def _needs_consent_to_empty_machines(history: RunHistory) -> bool:
    """Return True if clients may have used the cluster on the new machines, and nobody has agreed yet to end it."""
    return history.is_on_fresh_hosts and history.may_have_served and not history.consented


def _ask_about_discarded_writes(
    run: runs.Run, history: RunHistory, options: RollbackOptions, consent: Consent, warning_rows: Sequence[str]
) -> None:
    """Show what the rollback discards, and ask. While clients can still write, ask until the answer covers it all."""
    plan, inputs = load_plan_and_inputs(run, history)
    assessor = partial(_assess_own_data, source_host=options.generation_options.source_host)
    assess = partial(connect_and_assess, assessor, plan, inputs, history, options.without)
    assessment = assess()
    consent.request(replace(assessment, question=lambda: "\n".join([assessment.question(), *warning_rows])))
    if not history.in_outage:
        consent.ask_until_covered(assess)


def _assess_own_data(plan: Plan, inputs: RunInputs, history: RunHistory, hosts: Hosts, source_host: str) -> Assessment:
    """Return the stakes of the rollback. Raises Refused, so that nobody is asked about a rollback that cannot begin."""
    replaced_run.require_own_data(plan, inputs, history, hosts)
    return assess_rollback(plan, inputs, history, hosts, source_host)


def _format_empty_machines_question(history: RunHistory) -> str:
    return "\n".join(Screen.current().wrap(f"{name_cluster_and_run(history)}\n{EMPTY_MACHINES_QUESTION}"))


def _list_warnings(run: runs.Run, history: RunHistory, options: RollbackOptions) -> list[str]:
    """Warn of Cluster API's controllers, and of the plan's own commands that this rollback does not run."""
    warnings = [
        f"{cluster_api.DANGER}; {cluster_api.advise_pausing(cluster, restores=not history.repairs)}"
        for cluster in clusters_in_findings(history.findings)
    ]
    may_skip_undos = bool(history.custom_steps) and not options.approve_local
    if options.data_to_restore == RESTORED_DATA:
        warnings.append(custom_steps.describe_not_repeated(history))
    elif may_skip_undos:
        plan, _ = load_plan_and_inputs(run, history)
        warnings.append(custom_steps.describe_unapproved_undos(history, plan))
    return [warning for warning in warnings if warning]


def _record_options(journal: Journal, plan: Plan, options: RollbackOptions) -> None:
    """Journal what the responder has agreed to, so that `resume` can continue this rollback."""
    if options.approve_local:
        local_checks.record_approval(journal, options.approve_local)
    if plan.repair and options.give_up:
        journal.append(Event.CONSENT, {"text": f"--give-up: the {plan.repair[0].noun} ends half-way"})
    if not plan.repair and options.discard_writes:
        journal.append(Event.CONSENT, {"text": "--discard-writes: writes to the current data are discarded"})


def _require_usable_source(history: RunHistory, options: RollbackOptions) -> None:
    """Raise UsageError for a ``--from`` that cannot be followed."""
    source = options.generation_options.source_host
    generation = history.generation
    if not source:
        return
    is_absent = source in (*options.without, *history.absent)
    rebuilds_from_one_host = history.may_have_served or generation.is_rollback
    has_chosen_another = _is_already_heading_there(history, options) and generation.source_host not in ("", source)
    if source not in history.members:
        why = f"the run has no such node; its nodes are {listed(history.members)}"
    elif is_absent:
        why = "that node is absent, so its data cannot be read"
    elif not rebuilds_from_one_host:
        why = "no restored API server was started, so each host gets its own old data back"
    elif has_chosen_another:
        why = f"this rollback has already chosen the data of {generation.source_host}"
    else:
        return
    raise UsageError(
        f"--from {short_repr(source)}: {why}",
        reference="rollback-source",
        next=(RepeatCommand.changing({"--from": None}),),
    )
