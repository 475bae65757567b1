"""What the state of a repair means for the cluster, and what to type next. No host is asked."""

from collections.abc import Mapping, Sequence
from typing import Any

from runbook.base.errors import NextStep
from runbook.base.pasting import format_command
from runbook.base.text import format_timestamp, listed
from runbook.engine.runs.directory import Run, state_dir
from runbook.engine.runs.entries import StepChange
from runbook.engine.runs.run_history import RunHistory
from runbook.operate import before_the_run
from runbook.operate.advice import host_facts
from runbook.operate.advice.repair_outcome import STILL_DOWN, last_verification, leaves_cluster_down
from runbook.operate.approved_plan import try_load_plan
from runbook.operate.registry import procedure_of_run
from runbook.plan import check_ids, command_lines, repair_order
from runbook.plan.finding import NOT_BACK
from runbook.plan.reason import LEARNER_DIFFERS
from runbook.plan.repairs import name_operation, repairs_in_header
from runbook.plan.run_status import UNFINISHED_ROLLBACK, RunStatus
from runbook.plan.states import FINISHED, StepState
from runbook.plan.step import Effect, Phase, Scope, Step

UNCHANGED = "the cluster was not changed"

SERVICES_KEEP_RUNNING = "services that the repair has started may keep running; `runbook triage` shows what runs"
SERVICE_UNKNOWN = "etcd may have no quorum now; `kubectl get nodes` shows whether the cluster serves"
NOT_MEASURED = "A repair stops services on one host at a time, and does not measure whether clients notice."


def stops_services(header: Mapping[str, Any]) -> bool:
    """Return True if a journal's first line is of a repair that may stop services."""
    return any(repair.changes_hosts for repair in repairs_in_header(header))


def needs_no_finish(history: RunHistory) -> bool:
    """Return True for a complete run that has only changed objects. A later command closes such a run."""
    is_of_objects = bool(history.repairs) and not stops_services(history.header)
    return is_of_objects and history.status == RunStatus.COMPLETE


def _repair_steps(history: RunHistory) -> list[Step]:
    """Return the steps that change the cluster. A revert deletes new objects between two verifications."""
    steps = procedure_of_run(history.header).steps
    return [
        step for step in steps if step.phase is Phase.REPAIR or (step.phase, step.on) == (Phase.VERIFY, Scope.NAMED)
    ]


def _has_acted(history: RunHistory, step: Step) -> bool:
    """Return True if the journal shows that the step has acted, or may have acted.

    A step that was found to be done already has changed nothing, whatever state a rollback has given it since.
    """
    step_changes = (change for change in history.entries(StepChange) if change.step == step.id())
    return any(
        change.to in (StepState.ACTING, StepState.DONE, StepState.FAILED, StepState.UNKNOWN) for change in step_changes
    )


def _is_undone_everywhere(history: RunHistory, step: Step) -> bool:
    """Return True if the step was undone, and none of the nodes that it names is absent.

    The step's state alone says nothing about a host that the rollback has left out.
    """
    left_out = step.on is Scope.NAMED and any(name in history.absent for name in step.nodes)
    return history.steps[step.id()] == StepState.UNDONE and not left_out


def has_changed_cluster(history: RunHistory) -> bool:
    """Return True if the repair has begun to change the cluster."""
    return any(_has_acted(history, step) for step in _repair_steps(history))


def irreversible_changes(history: RunHistory) -> list[str]:
    """Return what no rollback can take back. A step that has begun may have acted."""
    done_ids = {change.step for change in history.entries(StepChange) if change.to == StepState.DONE}
    # Also if somebody else has done that.
    committed_ids = {step.undoable_until for step in _repair_steps(history) if history.has_begun(step.undoable_until)}
    irreversible_steps = (
        step
        for step in _repair_steps(history)
        if step.remains_after_rollback and (_has_acted(history, step) or step.id() in committed_ids)
    )
    return [
        step.remains_after_rollback if step.id() in done_ids else f"perhaps: {step.remains_after_rollback}"
        for step in irreversible_steps
    ]


def needs_any_of(history: RunHistory, names: Sequence[str]) -> bool:
    """Return True if a step that is not finished acts on one of these nodes, or would be left without a witness."""
    nodes = history.members
    absent = {*history.absent, *names}

    def lacks_a_host(step: Step) -> bool:
        if step.on is Scope.NAMED and {*names} & {*step.nodes}:
            return True
        asks_etcd = history.repairs[step.repair_index].needs_quorum
        return asks_etcd and not repair_order.choose_witness(nodes, history.repairs, step.repair_index, absent)

    final_members = repair_order.member_names_before(nodes, history.repairs, len(history.repairs))
    unfinished = (step for step in _repair_steps(history) if history.steps.get(step.id()) not in FINISHED)
    return bool(names) and (absent >= {*final_members} or any(map(lacks_a_host, unfinished)))


def list_statements(history: RunHistory) -> list[str]:
    """Return what the run's state means for the cluster."""
    irreversible = irreversible_changes(history)
    noun = name_operation(history.header)
    kept_notes = []
    touches_services = stops_services(history.header)
    if has_changed_cluster(history) and not (history.closed or history.finishing):
        how_long = "for at least a week" if needs_no_finish(history) else "until `runbook finish`"
        kept_notes = [
            f"{what} are kept on the hosts {how_long}" for what in repair_order.describe_kept_files(history.repairs)
        ]
    if history.status == RunStatus.COMPLETE:
        if fenced := listed(repair_order.fenced_nodes(history.repairs)):
            kept_notes.append(
                f"the fence on {fenced} stays in place after a reboot and after `finish`; a `replace` or `add` "
                "repair, or a restore, removes it"
            )
        repair_names = listed(str(repair) for repair in history.repairs)
        if any(finding.data.get(NOT_BACK) for finding in last_verification(history)):
            return [f"the {noun} has ended, but not every object is as it was: {repair_names}", *kept_notes]
        if leaves_cluster_down(history):
            return [f"{STILL_DOWN}, although the repair's steps are done: {repair_names}", *kept_notes]
        verified_at = format_timestamp(history.done_at(history.step_with_effect(Effect.VERIFIES)))
        return [f"the {noun} was verified at {verified_at}: {repair_names}", *_describe_room(history), *kept_notes]
    if not has_changed_cluster(history):
        return [UNCHANGED]
    if history.status == RunStatus.ROLLED_BACK:
        acted_steps = [step for step in _repair_steps(history) if _has_acted(history, step)]
        not_undone = [
            step.name() for step in acted_steps if step.undo_short and not _is_undone_everywhere(history, step)
        ]
        headline = f"the {noun} was given up" if irreversible or not_undone else f"the {noun} was undone"
        remains = dict.fromkeys(history.repairs[step.repair_index].remains_after_undo for step in acted_steps)
        lines = [headline, *irreversible, *filter(None, remains)]
        if not_undone:
            lines.append(f"not undone: {'; '.join(not_undone)}")
        if touches_services:
            lines.append(SERVICES_KEEP_RUNNING)
        return [*lines, *kept_notes]
    if all(history.steps.get(step.id()) in FINISHED for step in _repair_steps(history)):
        down = ["the cluster is down"] if leaves_cluster_down(history) else []
        return [*down, f"all steps of the {noun} are done, but it is not verified", *kept_notes]
    consequence = (
        "services on its hosts may be stopped" if touches_services else "objects may be missing, but nothing is stopped"
    )
    return [
        f"the {noun} is not finished: {consequence}",
        *filter(None, [describe_etcd_service(history)]),
        *irreversible,
        *kept_notes,
    ]


def _describe_room(history: RunHistory) -> list[str]:
    """Say how much of etcd's quota is left after its alarm, and what to do if that is little."""
    findings = (finding for finding in last_verification(history) if finding.check == check_ids.QUOTA_ROOM)
    return [f"{finding.saw}: {finding.do}" if finding.do else finding.saw for finding in findings]


def describe_etcd_service(history: RunHistory) -> str:
    """Say whether etcd still serves while a repair is half done; "" at any other time, or if it stops nothing."""
    if (
        history.status not in (RunStatus.HALTED, RunStatus.STUCK)
        or history.is_outdated
        or not (stops_services(history.header) and has_changed_cluster(history))
    ):
        return ""
    voters = before_the_run.voters_before_repair(history)
    if not voters:
        return SERVICE_UNKNOWN
    if not voters.serving:
        return "etcd did not serve before the repair, and may still be down"
    all_voters = {*voters.serving, *voters.down, *repair_order.newcomers(history.repairs)}
    touched = {repair.target for repair in history.repairs}
    silent_hosts = host_facts.silent_hosts(host_facts.gather_facts(history.lines, history))
    untouched_voters = set(voters.serving) - touched - set(silent_hosts)
    # A target that is no member's name, such as an alarm or an ID, may concern any of them.
    if touched <= all_voters and 2 * len(untouched_voters) > len(all_voters):
        names = listed(sorted(untouched_voters))
        return (
            f"etcd should still serve: {names} served before the repair, are not stopped by the repair, and form a "
            "quorum"
        )
    return SERVICE_UNKNOWN


def describe_purpose(history: RunHistory) -> list[str]:
    """Return the sentences that say what was broken and what the plan does about it; none for a restore."""
    if not history.repairs:
        return []
    voters = before_the_run.voters_before_repair(history)
    diagnosis = [f"{voters.description[:1].upper()}{voters.description[1:]}."] if voters else []
    noun = name_operation(history.header)
    return [*diagnosis, f"The {noun}: {listed(str(repair).removeprefix(f'{noun} ') for repair in history.repairs)}."]


def rollback_command(history: RunHistory, run_id: str) -> NextStep:
    """Return the command that ends the repair without finishing it."""
    if irreversible_changes(history) or history.status == RunStatus.STUCK:
        return NextStep(
            f"runbook rollback {run_id} --give-up", "unlocks the hosts, and undoes only the steps that can be undone"
        )
    return NextStep(f"runbook rollback {run_id}", f"undoes the {name_operation(history.header)}")


def refused_undo_advice(history: RunHistory, run_id: str) -> tuple[NextStep, ...]:
    """Return the next steps if a step's guard refuses the rollback. The last one ends the run in any case."""
    retry_step = NextStep(f"runbook rollback {run_id}", "only after you have fixed the problems above")
    resume = NextStep(f"runbook resume {run_id}", f"completes the {name_operation(history.header)} instead")
    finish_note = f"keeps the {name_operation(history.header)}, and closes the run"
    if history.status == RunStatus.COMPLETE:
        return retry_step, NextStep(f"runbook finish {run_id}{' --accept' if history.absent else ''}", finish_note)
    if history.status == RunStatus.UNVERIFIED:
        return retry_step, resume, NextStep(f"runbook finish {run_id} --accept", finish_note)
    give_up = NextStep(
        f"{retry_step.command} --give-up", "unlocks the hosts, and leaves that change in place, even if it is half done"
    )
    return (retry_step, give_up) if history.status in UNFINISHED_ROLLBACK else (retry_step, resume, give_up)


def _leaves_a_fault(history: RunHistory) -> bool:
    """Return True if the repair leaves a host stopped by design, or its last verification has warned of more work."""
    joined = repair_order.newcomers(history.repairs)
    if any(repair.leaves_stopped and repair.target not in joined for repair in history.repairs):
        return True
    if leaves_cluster_down(history):
        return True
    checks = (check_ids.REPAIRED, check_ids.QUOTA_ROOM)
    return any(finding.check in checks and finding.severity != "ok" for finding in last_verification(history))


def _triage_command(history: RunHistory, note: str) -> NextStep:
    plan = try_load_plan(Run(state_dir() / "runs" / history.run_id), history)
    return NextStep(command_lines.triage_command(plan) if plan else "runbook triage --host HOST", note)


def _init_restore_command(history: RunHistory) -> NextStep:
    """Return the `init` command that writes a plan to restore the cluster from the witness's data.

    A restore gives the members a new log, so that newcomers get the database.
    """
    entry_index = procedure_of_run(history.header).step(history.current_step).repair_index
    witness = repair_order.choose_witness(history.members, history.repairs, entry_index, history.absent)
    source = f"member://{witness}?force=true"
    plan = try_load_plan(Run(state_dir() / "runs" / history.run_id), history)
    command = (
        command_lines.init_command(plan, source)
        if plan
        else format_command(t"runbook init --host HOST --snapshot {source}")
    )
    return NextStep(
        command,
        "afterwards: writes a plan that restores the cluster's own data. Leave out any host on which etcd is not "
        "configured",
    )


def advice_for_repair(history: RunHistory, run_id: str) -> tuple[NextStep, ...]:
    """Return the next steps for a repair that is not closed; nothing where those of a restore apply."""
    report = NextStep(f"runbook report {run_id}", "shows the timeline, for the post-mortem")
    finish = NextStep(
        f"runbook finish {run_id}",
        f"when the cluster is healthy: removes what the {name_operation(history.header)} has kept",
    )
    if history.status == RunStatus.HALTED and history.reason == LEARNER_DIFFERS:
        return rollback_command(history, run_id), _init_restore_command(history)
    if history.status == RunStatus.COMPLETE and not history.absent:
        if _leaves_a_fault(history):
            return (
                _triage_command(history, "the cluster needs more than this repair: shows the next step"),
                report,
                finish,
            )
        return (report,) if needs_no_finish(history) else (report, finish)
    if history.status == RunStatus.UNVERIFIED and not history.unapproved_digest:
        accept = NextStep(f"{finish.command} --accept", "closes the run in its current state")
        resume = NextStep(f"runbook resume {run_id}", "runs the checks again")
        if not stops_services(history.header):  # triage does not look at objects
            return resume, accept
        triage = _triage_command(history, "shows which problems remain. The hosts are no longer locked")
        return resume, triage, accept
    return ()
