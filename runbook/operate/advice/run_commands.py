"""The commands that make sense for a run in its current state, likeliest first."""

import contextlib
import os
from collections.abc import Sequence

from runbook.base import typed_command
from runbook.base.errors import NextStep, RepeatCommand
from runbook.base.pasting import Prose, format_command
from runbook.base.text import listed
from runbook.base.typed_command import Changes
from runbook.base.untrusted import ParseError, Untrusted
from runbook.engine.runs import migrations
from runbook.engine.runs.local_checks import local_plan_files
from runbook.engine.runs.run_history import SNAPSHOT_GIVEN, SNAPSHOT_OPTION, RunHistory
from runbook.hosts.programs import admission
from runbook.hosts.programs.admission import REENABLE_ADVICE
from runbook.operate import journalled_stakes
from runbook.operate.advice import custom_steps, fresh_hosts, host_facts, repairs
from runbook.operate.advice.outage import may_have_second_cluster
from runbook.operate.before_the_run import had_no_data, has_no_way_back, hosts_with_damaged_data, was_salvaged
from runbook.operate.lost_plan import quoted_plan_path
from runbook.plan import check_ids
from runbook.plan.command_lines import accept_arguments, preview_of
from runbook.plan.generation import OLD_DATA, RESTORED_DATA
from runbook.plan.plan import Paths
from runbook.plan.reason import BUMP_TOO_SMALL, MORE_AT_STAKE, NEWER_WRITES
from runbook.plan.repairs import name_operation
from runbook.plan.run_status import UNFINISHED_ROLLBACK, RunStatus
from runbook.plan.states import StepState
from runbook.plan.step import Effect
from runbook.snapshots.comparison.count import LossCount


def awaited_hosts(history: RunHistory) -> list[str]:
    """Hosts that the run waits for: silent, but not absent."""
    facts = host_facts.gather_facts(history.lines, history)
    return [host for host in host_facts.silent_hosts(facts) if host not in history.absent]


def format_hosts_answer(silent_hosts: Sequence[str]) -> str:
    """Format a condition for notes: ``m3 answers``, or ``m2, m3 answer``."""
    return f"{', '.join(silent_hosts)} answer{'s' if len(silent_hosts) == 1 else ''}"


def superseded_advice(adopt_command: str, run_id: str) -> tuple[NextStep, ...]:
    """The next steps if another machine has taken the run over; ``adopt_command`` is the command that takes it back."""
    ask_step = NextStep(Prose(f"ask the person who has taken over this run to type: runbook status {run_id}"))
    take_back_step = NextStep(adopt_command, "only if that machine is lost: takes the run back to this machine")
    return ask_step, close_here_command(run_id), take_back_step


def close_here_command(run_id: str) -> NextStep:
    """The command that closes this machine's record of a run that another machine has taken over."""
    return NextStep(
        f"runbook finish {run_id}", "once the run is finished on the other machine: closes it on this machine too"
    )


def catch_up_command(history: RunHistory, run_id: str) -> NextStep:
    """The command that lets absent nodes catch up."""
    if history.status == RunStatus.ROLLED_BACK and not history.generation.is_rollback:
        return NextStep(rollback_command(history, run_id).command)
    without = [f"--without {name}" for name in history.replaced_nodes]
    return NextStep(" ".join([f"runbook resume {run_id}", *without]))


def advise_catching_up(history: RunHistory, run_id: str) -> tuple[NextStep, ...]:
    """Return the command for the pending steps of absent nodes, unless it would be refused for each of them."""
    if not history.awaited_nodes:
        return ()
    catch_up = catch_up_command(history, run_id)
    return (NextStep(catch_up, f"once {format_hosts_answer(history.awaited_nodes)}: runs the pending steps there"),)


def advised_commands(history: RunHistory, run_id: str) -> tuple[str, ...]:
    """The commands that make sense now, likeliest first, without notes; for programs."""
    return tuple(step.command for step in advice_for_run(history, run_id))


def advice_for_run(history: RunHistory, run_id: str) -> tuple[NextStep, ...]:
    """The commands that make sense now, likeliest first, with notes on what they do."""
    steps = _advice_by_state(history, run_id)
    return migrations.with_first_release(steps) if history.is_unsigned else steps


def _advice_by_state(history: RunHistory, run_id: str) -> tuple[NextStep, ...]:
    if history.ended_elsewhere:
        return (
            NextStep(Prose(f"ask the person who has taken over this run to type: runbook report {run_id}")),
            NextStep(f"runbook report {run_id}", "shows what this machine did"),
        )
    if history.take_back_command:
        return superseded_advice(history.take_back_command, run_id)
    if history.never_began:
        return (NextStep("runbook run PLAN", "starts a new run"),)
    if history.was_refused and (history.closed or not history.has_effect_begun(Effect.LOCKS)):
        return _new_run_advice(history)
    if history.closed:
        return _closed_run_advice(history, run_id)
    if history.finishing and history.status != RunStatus.ROLLING_BACK:  # an unfinished rollback does the removal itself
        return (NextStep(f"runbook finish {run_id}", "continues to remove the run's files"),)
    steps = (repairs.advice_for_repair(history, run_id) if history.repairs else ()) or _open_run_advice(history, run_id)
    if history.reason == MORE_AT_STAKE:
        steps = (
            NextStep(
                f"runbook resume {run_id}", "on a terminal: shows what you would lose now, and asks you to confirm"
            ),
            NextStep(
                f"runbook resume {run_id} --yes", "accepts the greater risk without asking, and stops the cluster"
            ),
            *(step for step in steps if step.verb != "resume"),
        )
    if has_no_way_back(history):
        return tuple(step for step in steps if step.verb != "rollback")
    return custom_steps.with_approved_rollback(history, steps)


def _closed_run_advice(history: RunHistory, run_id: str) -> tuple[NextStep, ...]:
    steps = [NextStep(f"runbook report {run_id}")] if _has_changed_cluster(history) else [*_new_run_advice(history)]
    if history.closed_without:
        note = f"once {format_hosts_answer(list(history.closed_without))}: removes the run's files there"
        steps.append(NextStep(f"runbook finish {run_id}", note))
    if history.kept:
        note = "once you are sure that you do not need the kept files: removes them"
        steps.append(NextStep(f"runbook finish {run_id} --discard-kept", note))
    return tuple(steps)


def _has_changed_cluster(history: RunHistory) -> bool:
    first_effect = Effect.REPLACES_DATA if history.is_on_fresh_hosts else Effect.BEGINS_OUTAGE
    return repairs.has_changed_cluster(history) if history.repairs else history.has_effect_begun(first_effect)


def _open_run_advice(history: RunHistory, run_id: str) -> tuple[NextStep, ...]:
    """The next steps for a run that has started, belongs to this machine, and is not being closed."""
    report = NextStep(f"runbook report {run_id}", "shows the timeline, for the post-mortem")
    if history.status == RunStatus.COMPLETE and not history.absent and had_no_data(history):
        return report, NextStep(f"runbook finish {run_id}", "when the cluster is healthy: removes the run's files")
    is_complete = history.status == RunStatus.COMPLETE
    if is_complete and not history.absent and (was_salvaged(history) or has_no_way_back(history)):
        return report, NextStep(f"runbook finish {run_id}", "closes the run, and keeps the damaged files")
    finish_removes = "the run's files" if history.is_on_fresh_hosts else "the old data"
    finish_note = f"removes {finish_removes}, so a rollback is no longer possible"
    if had_no_data(history):
        finish_note = "removes the run's files"
    elif history.generation.data_to_restore == OLD_DATA:
        finish_note = "removes the restored data; the cluster keeps the old data"
    elif has_no_way_back(history):
        finish_note = "closes the run, and keeps the damaged files"
    if history.absent and history.status in (RunStatus.COMPLETE, RunStatus.ROLLED_BACK):
        names = ", ".join(history.absent)
        catch_up_steps = advise_catching_up(history, run_id)
        close_step = NextStep(
            f"runbook finish {run_id} --accept",
            f"closes the run without {names}{(f': {finish_note}' if is_complete else '')}",
        )
        if is_complete:
            return *catch_up_steps, report, close_step, rollback_command(history, run_id)
        catch_up_commands = [step.command for step in catch_up_steps]
        retry_steps = [step for step in _retry_advice(history, run_id) if step.command not in catch_up_commands]
        return *retry_steps, *catch_up_steps, report, close_step
    if history.generation.is_rollback and history.status in UNFINISHED_ROLLBACK:
        return _unfinished_rollback_advice(history, run_id)
    if (record := custom_steps.find_stopping_step(history)) and not awaited_hosts(history):
        corrected_resume = _resume_with_plan_command(
            history, run_id, "if the step's command is wrong: correct it in the plan file, then type this"
        )
        step_advice = custom_steps.advice_past_step(record, run_id, corrected_resume, _approval_advice(history, run_id))
        return *step_advice, rollback_command(history, run_id)
    if is_complete:
        finish_step = NextStep(f"runbook finish {run_id}", f"when all is well: {finish_note}")
        return report, finish_step, rollback_command(history, run_id)
    if history.status == RunStatus.UNVERIFIED:
        return (
            *_second_cluster_advice(history),
            *_approval_advice(history, run_id),
            NextStep(f"runbook resume {run_id}", "runs the checks again"),
            _resume_with_plan_command(
                history, run_id, "if spec.verify is wrong: correct it in the plan file, then type this"
            ),
            NextStep(f"runbook finish {run_id} --accept", f"accepts the cluster in its current state: {finish_note}"),
            rollback_command(history, run_id),
        )
    if history.status == RunStatus.ROLLED_BACK:
        return _rolled_back_advice(history, run_id, report)
    if history.status == RunStatus.ROLLING_BACK and history.was_revived and history.may_have_served:
        return (rollback_command(history, run_id),)  # the swap back cannot go on
    if history.status == RunStatus.ROLLING_BACK:
        return (NextStep(f"runbook resume {run_id}", "continues the rollback"),)
    if history.status == RunStatus.STUCK:
        return _stuck_advice(history, run_id)
    return _unfinished_run_advice(history, run_id)


def _second_cluster_advice(history: RunHistory) -> list[NextStep]:
    if not may_have_second_cluster(history):
        return []
    note = "type this first: a second etcd cluster may have newer data, and triage shows what each cluster has"
    return [NextStep(f"runbook triage {quoted_plan_path(history)} --discover", note)]


def _rolled_back_advice(history: RunHistory, run_id: str, report: NextStep) -> tuple[NextStep, ...]:
    if history.status_claimed_by_copy:
        return NextStep(rollback_command(history, run_id), "checks the rollback on the hosts"), report
    leftovers = "the run's files"
    if history.discarded_data_host or history.generation.is_rollback or history.is_on_fresh_hosts:
        leftovers = f"the discarded data and {leftovers}"
    finish_note = f"removes {leftovers} from the hosts"
    if history.kept_snapshot:
        finish_note = f"once you no longer need the kept snapshot: removes it, and {leftovers}"
    finish_step = NextStep(f"runbook finish {run_id}", finish_note)
    steps = [*_retry_advice(history, run_id), report, finish_step]
    if history.generation.is_rollback:
        steps.append(rollback_command(history, run_id))
    return tuple(steps)


def _retry_advice(history: RunHistory, run_id: str) -> list[NextStep]:
    if not history.can_retry_undos:
        return []
    retry = f"runbook rollback {run_id}" if history.generation.is_rollback else rollback_command(history, run_id)
    return [NextStep(retry, "tries the failed undo commands again")]


def _stuck_advice(history: RunHistory, run_id: str) -> tuple[NextStep, ...]:
    retry_step = NextStep(rollback_command(history, run_id), "tries the rollback again")
    if silent_hosts := awaited_hosts(history):
        return retry_step, *advice_without_hosts(history, retry_step.command, silent_hosts)
    return (retry_step,)


def new_run_command(history: RunHistory) -> NextStep:
    """Return the command that starts this run anew.

    What the run does comes from its journal, because `status` and `rollback` advise it too, when the typed words of
    `run` are gone. After `run` itself, the other typed options stay.
    """
    header = history.header
    own = history.custom_steps.values()
    choices: Changes = {
        "PLAN": str(header.get("plan_file") or "PLAN"),
        "--snapshot": str(header.get(SNAPSHOT_OPTION) or header.get("snapshot")) if header.get(SNAPSHOT_GIVEN) else "",
        "--without": list(history.absent),
        "--ignore-check": list(history.ignored_checks),
        "--pause-at": [record.step.at for record in own if not record.step.is_in_plan],
        "--skip-step": [record.step.name for record in own if record.is_to_skip],
    }
    is_typed = typed_command.current().verb == "run"
    return (RepeatCommand.unchanged() if is_typed else NextStep("runbook run")).replacing(choices)


def _new_run_advice(history: RunHistory) -> tuple[NextStep, ...]:
    run = new_run_command(history)
    return preview_of(run), run


def _unfinished_rollback_advice(history: RunHistory, run_id: str) -> tuple[NextStep, ...]:
    """The next steps for an unfinished rollback by restore."""
    silent_hosts = awaited_hosts(history)
    activity = "the rollback"
    if history.generation.data_to_restore == RESTORED_DATA:
        activity = "switching back to the restored data"
    resume_note = f"continues {activity}"
    if history.is_undoing_generation:
        resume_note = f"undoes {activity}, which you can then start again"
    if silent_hosts:
        resume_note += f", once {format_hosts_answer(silent_hosts)}"
    reverse_step = rollback_command(history, run_id)
    if not history.may_have_served:
        reverse_step = NextStep(reverse_step, f"cancels {activity}, and returns the run to its earlier state")
    without_steps = advice_without_hosts(history, f"runbook resume {run_id}", silent_hosts) if silent_hosts else []
    return NextStep(f"runbook resume {run_id}", resume_note), *without_steps, reverse_step


def _unfinished_run_advice(history: RunHistory, run_id: str) -> tuple[NextStep, ...]:
    """The next steps for an unfinished run, also if its engine was killed."""
    if history.reason == NEWER_WRITES:  # the snapshot is pinned, so resuming halts again
        new_run_note = (
            "if the cluster is down after the rollback: starts a new restore, which includes the newer writes"
        )
        rollback_step = NextStep(rollback_command(history, run_id), "keeps the old data, which has the newer writes")
        return rollback_step, NextStep(new_run_command(history), new_run_note)
    silent_hosts = awaited_hosts(history)
    resume_note = "continues the run"
    alternatives: tuple[NextStep, ...] = ()
    if silent_hosts:
        resume_note = f"continues the run, once {format_hosts_answer(silent_hosts)}"
        alternatives = (
            _resume_with_plan_command(
                history, run_id, "if a host's address changed: correct it in the plan file, then type this"
            ),
        )
        if not (history.is_on_fresh_hosts or (history.repairs and repairs.needs_any_of(history, silent_hosts))):
            alternatives = (*alternatives, *advice_without_hosts(history, f"runbook resume {run_id}", silent_hosts))
    elif _has_stopped_at_controllers(history):
        resume_note = "checks the Secrets again"
        alternatives = (
            _resume_with_plan_command(
                history, run_id, "if spec.verify.secrets is wrong: correct it in the plan file, then type this"
            ),
        )
    elif doubted_hosts := _hosts_with_foreseen_failure(history):
        accept_command = format_command(t"runbook resume {run_id} {accept_arguments(doubted_hosts)}")
        alternatives = (
            NextStep(accept_command, "if the ignored check was right: fix the manifest or unit, then type this"),
        )
    elif history.reason == BUMP_TOO_SMALL:  # it is pinned: resuming cannot fix it
        rollback_step = NextStep(
            rollback_command(history, run_id), "returns to the old data. Then raise bumpRevision, and start a new run"
        )
        return rollback_step, NextStep(f"runbook resume {run_id}")
    rollback_steps = [rollback_command(history, run_id)]
    if silent_hosts:
        if history.repairs:
            rollback_note = f"ends the {name_operation(history.header)}"
        elif history.is_on_fresh_hosts:
            rollback_note = "ends the run"
        else:
            rollback_note = "returns to the old data"
        rollback_steps = [NextStep(rollback_steps[0], f"{rollback_note}, once all hosts answer")]
        rollback_steps += advice_without_hosts(
            history, rollback_steps[0].command, silent_hosts, f"{rollback_note} on the other hosts now"
        )
    webhook_steps = [] if silent_hosts else suspend_webhook_advice(history)
    return (
        *webhook_steps,
        NextStep(f"runbook resume {run_id}", resume_note),
        *alternatives,
        *rollback_steps,
        *_approval_advice(history, run_id),
    )


def _hosts_with_foreseen_failure(history: RunHistory) -> list[str]:
    """If etcd or an API server has not started: the hosts for which an ignored check had predicted that."""
    starts = map(history.step_with_effect, (Effect.STARTS_ETCD, Effect.EXPOSES_DATA))
    if history.current_step not in starts or history.steps.get(history.current_step) != StepState.FAILED:
        return []
    ignored = [finding for finding in history.findings if finding.ignored]
    return sorted({finding.host for finding in ignored if finding.check == check_ids.SERVICES_START and finding.host})


def _has_stopped_at_controllers(history: RunHistory) -> bool:
    is_at_controllers = history.current_step == history.step_with_effect(Effect.STARTS_CONTROLLERS)
    return is_at_controllers and history.steps.get(history.current_step) in (StepState.BLOCKED, StepState.FAILED)


def _approval_advice(history: RunHistory, run_id: str) -> tuple[NextStep, ...]:
    """The command that allows local checks from an adopted plan to run on this machine."""
    if not history.unapproved_digest:
        return ()
    noun = "commands" if history.custom_steps else "checks"
    note = f"runs the plan's local {noun} on this machine. Read them first, because they came from a host"
    return (NextStep(f"runbook resume {run_id} --approve-local {history.unapproved_digest}", note),)


def advice_without_hosts(
    history: RunHistory,
    command: str,
    silent_hosts: Sequence[str],
    note: str = "continues now. Once the host is back, repeat this, but leave out --without",
) -> list[NextStep]:
    """Return ``command`` with ``--without`` for each silent host; nothing if the run cannot do without them.

    A restore can do without a minority of the members, but not without a host that runs only an API server. A repair
    needs at least one member.
    """
    other_member_count = len(history.members) - 1
    missing_members = {*silent_hosts, *history.absent} - {*history.api_only_hosts}
    needs_silent_api_host = {*silent_hosts} & {*history.api_only_hosts} and not history.repairs
    max_missing = other_member_count if history.repairs else other_member_count // 2
    if needs_silent_api_host or len(missing_members) > max_missing:
        return []
    return [NextStep(command).extending({"--without": silent_hosts}, note)]


def _resume_with_plan_command(history: RunHistory, run_id: str, note: str) -> NextStep:
    files = local_plan_files(history)
    file = format_command(t"{files[-1]}") if files else "FILE"
    return NextStep(f"runbook resume {run_id} --plan {file}", note)


def rollback_command(history: RunHistory, run_id: str) -> NextStep:
    """The rollback command, with the consent that it needs if the restored cluster has taken writes."""
    if history.repairs:
        return repairs.rollback_command(history, run_id)
    if history.is_on_fresh_hosts:
        return fresh_hosts.rollback_command(history, run_id)
    if history.generation.data_to_restore == OLD_DATA:
        note = "returns to the restored data, and discards all writes since the rollback"
        return NextStep(f"runbook rollback {run_id} --to-restored --discard-writes", note)
    if history.may_have_served or history.generation.is_rollback:
        note = "returns to the old data, and discards all writes since the restore"
        if damaged := journalled_stakes.latest_stakes(history).damaged_beside_readable:
            note += f"; the old data on {listed(damaged)} is damaged, so the old data of another host is used"
        return NextStep(f"runbook rollback {run_id} --discard-writes", note)
    if not history.has_effect_begun(Effect.BEGINS_OUTAGE):
        return NextStep(f"runbook rollback {run_id}", "removes the prepared files")
    if had_no_data(history):
        return NextStep(f"runbook rollback {run_id}", "undoes the run, which leaves etcd without data again")
    if damaged := hosts_with_damaged_data(history):
        note = f"returns to the old data, which puts the damaged files back on {listed(damaged)}"
        return NextStep(f"runbook rollback {run_id}", note)
    return NextStep(f"runbook rollback {run_id}", "returns to the old data")


# The commands that suspend an admission webhook which has halted a restore on new machines.
def suspend_webhook_advice(history: RunHistory) -> list[NextStep]:
    """Return the command for the webhook that the API server has named, or else for those that the checks have.

    A kubelet that may not register shows the webhook's error only in its own log.
    """
    if not (history.is_on_fresh_hosts and history.may_have_served and history.status == RunStatus.HALTED):
        return []
    on_host = f"on {history.members[0]}"
    kubeconfig = Paths().kubeconfig
    failure_match = admission.FAILED_CALL.search(history.why)
    if failure_match:
        note = f"{on_host}: suspends the webhook; {REENABLE_ADVICE}"
    else:
        note = f"{on_host}, only if this webhook is the cause; {REENABLE_ADVICE}"
    commands = []
    for result in history.check_results:
        if result.check != check_ids.ADMISSION_WEBHOOKS:
            continue
        with contextlib.suppress(ParseError):
            data = Untrusted(result.data, "finding")
            if not failure_match or failure_match[1] in data.texts("webhooks"):
                commands.append(
                    admission.suspend_command(kubeconfig, data.text("configuration"), data.texts("webhooks"))
                )
    if failure_match and not commands:
        edit_command = f"kubectl edit {','.join(admission.KINDS).lower()} --kubeconfig {kubeconfig}"
        return [
            NextStep(
                edit_command,
                f"{on_host}: give the webhook {failure_match[1]} `failurePolicy: Ignore`; {REENABLE_ADVICE}",
            )
        ]
    return [NextStep(command, note) for command in dict.fromkeys(commands)]


def listing_command(count: LossCount) -> str | None:
    """Return the command that names every object; None if this machine has no list, as after `adopt`."""
    return format_command(t"cat {count.listing_path}") if os.path.isfile(count.listing_path) else None
