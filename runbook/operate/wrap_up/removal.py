"""Remove what a run left on the hosts. That may be the last copy of the data, so each host must serve without it."""

import posixpath
import sys
from collections.abc import Mapping, Sequence
from dataclasses import replace

from runbook.base.errors import Halted, NextStep
from runbook.base.pasting import comment
from runbook.base.plain_data import to_plain
from runbook.base.text import group_hosts_by_message, listed, printable
from runbook.control_plane.supervisors.registry import supervisor
from runbook.engine.probing import ask_once, ask_until
from runbook.engine.run_handle import RunHandle
from runbook.engine.runs.entries import HostCommand
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.advice import next_steps, run_commands
from runbook.operate.before_the_run import had_no_data
from runbook.operate.nodes import changed_manifests, workers
from runbook.operate.wrap_up import only_copies
from runbook.operate.wrap_up.replaced_run import find_successor
from runbook.plan.events import Event
from runbook.plan.kept_files import REMOVE_EVERYTHING, KeepReason, KeptPath, Verdict
from runbook.plan.plan import Node
from runbook.plan.run_status import RunStatus
from runbook.plan.states import NOT_BEGUN, HostAnswer, ProbeVerdict, describe_command_failure, describe_objections
from runbook.plan.step import Action, Command, Effect, Result, Scope, Target
from runbook.plan.transport import CLAIM_NOT_RECORDED
from runbook.plan.trouble import HostFailureCause


def remove_run_files(active_run: RunHandle, *, accept: bool = False, discard_kept: bool = False) -> None:
    """Remove the run's directory and its hidden data directories from the hosts. Raises Halted.

    First, each host must show that the cluster serves. The first removal makes a rollback impossible, so it is
    journalled beforehand. ``accept``: hosts need not serve, and a host that does not answer counts as gone.
    ``discard_kept``: also remove what may be the only copy. For a closed run, that is only what has been named as kept.
    """
    history = active_run.history
    targets = _targets_to_clean(active_run, history) if active_run.has_begun_locking else {}
    # Claim first: if another engine has continued the run, a rollback must still be possible.
    claim_results = _claim(active_run, list(targets))
    _require_correct_addresses(active_run, claim_results)
    not_found = sorted(active_run.executor.hosts_without_run_dir & targets.keys()) if history.closed else []
    for name in not_found:
        _warn_of_missing_directory(targets[name])
    _require_serving(active_run, history, targets, accept=accept)
    active_run.journal.append(Event.FINISHING)

    verdicts = None if discard_kept and not history.closed else only_copies.judge_directories(history)
    idle_targets = [target for name, target in targets.items() if claim_results[name].ok and name not in not_found]
    actions = {target.name: _list_actions(active_run, history, target, verdicts) for target in idle_targets}
    if discard_kept:
        actions = _list_discarding_actions(active_run, history) | actions
    results = active_run.executor.run_actions(active_run.procedure.lock_step, actions, "sweep")
    failures = {
        host: describe_command_failure(result) for host, result in (claim_results | results).items() if not result.ok
    }
    silent = [host for host, result in (claim_results | results).items() if result.unknown]
    if failures and not (accept and len(silent) == len(failures)):
        raise _incomplete_removal_error(active_run, failures, silent)

    absent_with_files = [] if history.closed else [name for name in history.absent if history.was_lock_begun_on(name)]
    skipped_hosts = dict.fromkeys(absent_with_files, "absent")
    skipped_hosts |= {host: failure for host, failure in failures.items() if host in targets}
    kept = _list_kept_paths(history, verdicts or (), results)
    fields = {"without": skipped_hosts, "not_found_on": not_found, "kept": to_plain(kept)}
    active_run.journal.append(Event.CLOSED, {key: value for key, value in fields.items() if value})


def _claim(active_run: RunHandle, hosts: Sequence[str]) -> dict[str, Result]:
    """Claim the hosts. A host that is too full to record the claim has still shown that it would accept it."""
    results = active_run.executor.claim(hosts, active_run.plan.timeouts.restore) if hosts else {}
    return {host: Result(0) if result.code == CLAIM_NOT_RECORDED else result for host, result in results.items()}


def _list_actions(
    active_run: RunHandle, history: RunHistory, target: Target, verdicts: Sequence[Verdict] | None
) -> list[Action]:
    """Return the commands that clean one host. They skip the wrapper, which needs free space for its records.

    If the run was closed without some hosts, they still have its lock. A halted run has all its locks.
    ``verdicts`` is None if the responder wants nothing kept.
    """
    may_be_locked = history.closed or history.status == RunStatus.HALTED
    unlock = active_run.procedure.lock_step.undo(target) if may_be_locked and _has_lock(active_run, target) else ()
    names_to_remove: Sequence[str] = REMOVE_EVERYTHING
    if verdicts is not None:
        names_to_remove = only_copies.list_removable(target.inputs.run, verdicts, target.name)
    return [
        *(replace(command, skips_wrapper=True) for command in unlock if isinstance(command, Command)),
        *active_run.procedure.sweep(target, names_to_remove),
    ]


def _list_discarding_actions(active_run: RunHandle, history: RunHistory) -> dict[str, list[Action]]:
    """Return the commands that remove what an earlier `finish` has kept. The run has nothing else on those hosts."""
    keeping_hosts = {kept.host for kept in history.kept}
    nodes = [node for node in active_run.plan.nodes if node.name in keeping_hosts]
    targets = [Target(active_run.plan, active_run.inputs, node) for node in nodes]
    return {target.name: [*active_run.procedure.sweep(target, REMOVE_EVERYTHING)] for target in targets}


def _list_kept_paths(history: RunHistory, verdicts: Sequence[Verdict], results: Mapping[str, Result]) -> list[KeptPath]:
    """Return what the cleaned hosts report as kept, and what an earlier `finish` has kept on the other hosts."""
    outputs = {host: result.out for host, result in results.items() if result.ok}
    kept_paths = [kept for kept in history.kept if kept.host not in outputs]
    grounds = {(verdict.host, verdict.name): verdict.ground for verdict in verdicts}
    for host, output in outputs.items():
        for path in output.splitlines():
            name = posixpath.basename(path)
            if history.run_id in name:
                ground = grounds.get((host, name), KeepReason.UNCOMPARED)
                reason = ground if isinstance(ground, KeepReason) else KeepReason.EARLIER_RUN
                kept_paths.append(KeptPath(host, printable(path), reason.value))
    return kept_paths


def _incomplete_removal_error(active_run: RunHandle, failures: Mapping[str, str], silent: Sequence[str]) -> Halted:
    error_fields = active_run.describe_situation()
    if len(silent) == len(failures):
        close_anyway = next_steps.finish_without_command(active_run.inputs.run, silent)
        error_fields["next"] = (*error_fields["next"], close_anyway)
    return Halted(
        f"some files of the run could not be removed: {'; '.join(group_hosts_by_message(failures.items()))}",
        reference="removal-incomplete",
        **error_fields,
    )


def _require_correct_addresses(active_run: RunHandle, claim_results: Mapping[str, Result]) -> None:
    """Raises Halted if an address leads to another node. Only the run's directory there shows that, so it must stay."""
    misaddressed = {}
    for host, result in claim_results.items():
        if result.trouble and result.trouble.cause is HostFailureCause.OTHER_NODE:
            misaddressed[host] = describe_command_failure(result)
    if not misaddressed:
        return
    hosts = listed(misaddressed)
    note = f"FILE is a copy of the plan with the real address of {hosts}, even if that host is gone"
    raise Halted(
        f"the run's files cannot be removed: {'; '.join(group_hosts_by_message(misaddressed.items()))}",
        reference="removal-incomplete",
        facts="nothing was removed just now",
        meaning=(
            f"the address of {hosts} leads to another node; after cleaning that node, runbook would wrongly take "
            f"{hosts} for clean too, although the run's files are still there"
        ),
        next=(
            NextStep(f"runbook resume {active_run.inputs.run} --plan FILE", note),
            f"runbook finish {active_run.inputs.run}",
        ),
    )


def _warn_of_missing_directory(target: Target) -> None:
    """Warn that nothing was removed for this node, because its host has no directory of the run.

    After a `finish`, a host that was reinstalled looks the same as another node behind the same address.
    """
    print(
        f"{target.host.host} has no directory of this run, so nothing was removed for {target.name}. If that address "
        f"now leads to another machine, the real {target.name} may still have a copy of every Secret. In that case, "
        f"log in to {target.name}, and remove {target.run_dir} and the hidden directories with the run's name in "
        "etcd's data directory.",
        file=sys.stderr,
    )


def _targets_to_clean(active_run: RunHandle, history: RunHistory) -> dict[str, Target]:
    """The hosts that took part, including nodes that came back. For a closed run, only those it was closed without."""
    nodes = [Target(active_run.plan, active_run.inputs, node) for node in active_run.plan.nodes]
    if history.closed:
        return {target.name: target for target in nodes if target.name in history.closed_without}
    participants = [target for target in nodes if target.name not in history.non_participants]
    return {target.name: target for target in (*participants, *_touched_workers(active_run))}


def _has_lock(active_run: RunHandle, target: Target) -> bool:
    return isinstance(target.host, Node) and target.name not in active_run.executor.hosts_without_run_dir


def _touched_workers(active_run: RunHandle) -> Sequence[Target]:
    history = active_run.history
    has_begun = any(
        history.has_ever_begun(runner.step.id()) for runner in active_run.steps if runner.step.on is Scope.WORKERS
    )
    all_workers = {target.name for target in active_run.executor.workers}
    touched = all_workers - workers.workers_needing_manual_restart(history) if has_begun else set()
    custom_step_hosts = {host for record in history.custom_steps.values() for host in record.began_on}
    if others := (all_workers & custom_step_hosts) - touched:
        touched |= others.difference(workers.find_absent_workers(active_run, sorted(others)))
    return [target for target in active_run.executor.workers if target.name in touched]


def _require_serving(
    active_run: RunHandle, history: RunHistory, targets: Mapping[str, Target], *, accept: bool
) -> None:
    """Ask the hosts whether they serve, and journal the answers. Raises Halted if one does not, unless ``accept``.

    A run that has stopped nothing is not checked: it has no copy of the data that matters.
    """
    nodes = _targets_to_probe(active_run, history, targets)
    if not nodes:
        return
    # A rollback by restore puts this run's data in place.
    is_old_cluster = history.status == RunStatus.ROLLED_BACK and not history.generation.is_rollback
    build_probe = active_run.procedure.probe_serving_old_data if is_old_cluster else active_run.procedure.probe_serving
    probes = {target.name: probe for target in nodes if (probe := build_probe(target)).questions}
    if not probes:
        return
    answers = ask_until(active_run.hosts, probes, active_run.clock)
    observations = {host: str(answer) for host, answer in answers.items()}
    not_serving = {host: answer for host, answer in answers.items() if not answer.is_yes}
    if not_serving and (successor := find_successor(active_run.hosts, active_run.plan, active_run.inputs, history)):
        print(f"{successor} has replaced this run's data, and its cluster serves.", file=sys.stderr)
        return
    is_refused = bool(not_serving) and not accept
    accepted_earlier = {} if is_refused else dict(_hosts_accepted_as_not_serving(history))
    is_accepted = not is_refused and bool(accepted_earlier or not_serving)
    active_run.journal.append(Event.SERVING, {"saw": accepted_earlier | observations, "accepted": is_accepted})
    if is_refused:
        _require_data_of_this_run(active_run, nodes)
        error = _not_serving_error(
            active_run.history, active_run.inputs.run, not_serving, is_old_cluster=is_old_cluster
        )
        _add_advice_on_manifests(error, active_run, [target for target in nodes if target.name in not_serving])
        raise error


def _require_data_of_this_run(active_run: RunHandle, nodes: Sequence[Target]) -> None:
    """Raises Halted if no member has this run's data. Neither a repair nor this run's rollback changes that."""
    members = [target for target in nodes if target.node.is_member]
    probes = {target.name: active_run.procedure.probe_data_is_from_this_run(target) for target in members}
    answers = ask_once(active_run.hosts, probes)
    if {answer.verdict for answer in answers.values()} != {ProbeVerdict.NO}:
        return
    accept = f"runbook finish {active_run.inputs.run} --accept"
    raise Halted(
        f"this run's data on {listed(answers)} was replaced or removed, and no later restore serves",
        reference="cluster-not-serving",
        facts="nothing was removed",
        meaning=(
            "unless a later restore has succeeded, this run's files may contain the last good copy of the cluster's "
            "data"
        ),
        next=(
            NextStep("runbook runs", "shows whether there is a later run"),
            NextStep(accept, "only if a later restore has succeeded: removes what this run has kept"),
        ),
    )


def _targets_to_probe(active_run: RunHandle, history: RunHistory, targets: Mapping[str, Target]) -> Sequence[Target]:
    """The nodes that took part and still have a copy of the data.

    A host on which an earlier `finish` was interrupted is asked again while it has a copy: the answer may have changed.
    """
    has_changed_cluster = any(
        runner.step.phase.changes_cluster and runner.state not in NOT_BEGUN for runner in active_run.steps
    )
    if not has_changed_cluster:
        return ()
    partly_cleaned = {command.host for command in history.entries(HostCommand) if ".sweep." in command.key}
    left_out = {*history.absent, *_hosts_accepted_as_not_serving(history)}
    nodes = [target for target in targets.values() if isinstance(target.host, Node) and target.name not in left_out]
    removal_probes = {
        target.name: active_run.procedure.probe_swept(target)
        for target in nodes
        if target.name in active_run.executor.hosts_without_run_dir
    }
    removal_probes |= {
        target.name: active_run.procedure.probe_no_data_copies(target)
        for target in nodes
        if target.name in partly_cleaned
    }
    cleaned_hosts = {host for host, answer in ask_once(active_run.hosts, removal_probes).items() if answer.is_yes}
    return [target for target in nodes if target.name not in cleaned_hosts]


def _hosts_accepted_as_not_serving(history: RunHistory) -> Mapping[str, str]:
    """Hosts that need not serve, and their answers. The responder's consent is valid until that `finish` has ended."""
    return history.not_serving if history.finishing and not history.closed else {}


def _add_advice_on_manifests(error: Halted, active_run: RunHandle, nodes: Sequence[Target]) -> None:
    """If a manifest is missing or was edited, add the commands that put its saved copy back, and the alternative."""
    manifests = changed_manifests.read_manifests(active_run, nodes)
    commands = []
    edited_hosts = []
    for target in nodes:
        differing = [
            manifest
            for manifest in manifests.get(target.name, ())
            if manifest.saved is not None and manifest.current != manifest.saved
        ]
        if not differing:
            continue
        if any(manifest.is_changed for manifest in differing):
            edited_hosts.append(target.name)
            commands.append(comment("this overwrites your edits without keeping a copy, and the service may restart"))
        commands.append(comment(f"as root on {target.name}, if the saved manifest is the right one:"))
        commands += supervisor(target).restore_config_by_hand([manifest.name for manifest in differing])
    error.by_hand = tuple(commands)
    if edited_hosts:
        error.meaning += (
            "\na host with edited settings fails this check even if it works; "
            f"to keep the edits on {listed(edited_hosts)}, check for yourself that the cluster works, "
            "and then finish with `--accept`"
        )


def _not_serving_error(
    history: RunHistory, run_id: str, answers: Mapping[str, HostAnswer], *, is_old_cluster: bool
) -> Halted:
    silent = [host for host, answer in answers.items() if answer.is_unknown]
    if history.repairs:
        cluster = "the cluster"
        data_at_risk = "what the repair has set aside"
    elif is_old_cluster:
        cluster = "the old cluster"
        data_at_risk = "the data that the run still keeps"
        if history.has_effect_begun(Effect.REPLACES_DATA):
            data_at_risk = "the restored data that the rollback discarded"
    else:
        cluster = f"the {history.generation.incoming_data} cluster"
        data_at_risk = "the run's snapshot" if had_no_data(history) else f"the {history.generation.outgoing_data} data"
    finish_command = f"runbook finish {run_id}"
    commands = [NextStep(finish_command, f"once the problem on {listed(answers)} is gone"), f"runbook status {run_id}"]
    if len(silent) == len(answers):
        commands[0] = NextStep(finish_command, f"once {run_commands.format_hosts_answer(silent)} again")
        commands.append(next_steps.finish_without_command(run_id, silent))
    else:
        if not (is_old_cluster or history.closed or history.finishing or history.repairs):
            commands.append(run_commands.rollback_command(history, run_id))
        commands.append(
            NextStep(
                f"{finish_command} --accept",
                f"removes {data_at_risk}, although the check fails on {listed(answers)}",
            )
        )
    return Halted(
        f"not every host confirms that {cluster} serves: {describe_objections(answers)}",
        reference="cluster-not-serving",
        facts=f"nothing was removed\n{next_steps.describe_situation(history, run_id, answers)['facts']}",
        meaning=f"{data_at_risk} may be the last good copy of the cluster's data, so `finish` removes nothing",
        next=tuple(dict.fromkeys(commands)),
    )
