"""What a run's state means for the cluster, as text."""

from collections.abc import Iterable, Mapping
from typing import Any

from runbook.base.pasting import format_command
from runbook.engine.runs import migrations, program_source
from runbook.engine.runs.run_history import RunHistory
from runbook.hosts.programs.kubernetes import GOES_WITH_A_NODE, format_node_deletion
from runbook.operate.advice import custom_steps, fresh_hosts, repairs
from runbook.operate.advice.outage import describe_last_seen, describe_service, has_stopped
from runbook.operate.advice.run_commands import awaited_hosts, catch_up_command
from runbook.operate.before_the_run import had_no_data, has_no_way_back, was_salvaged
from runbook.plan.generation import OLD_DATA
from runbook.plan.hidden_directories import HiddenDirectory
from runbook.plan.kept_files import explain
from runbook.plan.run_status import RunStatus
from runbook.plan.states import FINISHED, StepState
from runbook.plan.step import Effect

CLOSED_ELSEWHERE = (
    "the run was finished, or rolled back and closed, on another machine",
    "only that machine knows the result, and the state shown here is out of date",
)
PUT_BACK = "data, manifests and services were returned to their state before this run"
"""Describes the rollback, not the cluster: it may have been dead before, and a later run may have restored it."""
REMOVING = "`runbook finish` has started to remove the run's files, but some may be left"
TAKEN_OVER = ("another machine has taken the run over", "the state shown here is out of date")
SUPERSEDED = "; ".join(TAKEN_OVER)
CLOSED = "closed: the run's files were removed from all hosts"
UNCHANGED = "the old cluster was not changed"
NOT_STOPPED = f"{UNCHANGED} or stopped"
CHANGED_ONLY_BY_CUSTOM_STEPS = "the old cluster was not stopped, and only the plan's custom steps may have changed it"
DATA_IN_PLACE = "etcd's data directory has the {kept} data"
DATA_SET_ASIDE = "the {kept} data is kept in a hidden directory next to the new data"
DATA_IN_EITHER_PLACE = (
    "each host has the {kept} data, either as etcd's current data or in a hidden directory next to it"
)
OLD_DATA_KEPT = "the old data is kept until `runbook finish`"
OLD_DATA_IS_BACK = (
    "the cluster has its old data from before the restore again, at a higher revision than any that clients had seen"
)
NO_DATA = "no host had old data, so there is none to go back to"
NO_ROLLBACK = "a rollback is no longer possible"
MASK_KUBELET, UNMASK_KUBELET = "systemctl mask --now kubelet", "systemctl unmask kubelet && systemctl start kubelet"
"""Commands that keep systemd from starting an absent host's kubelet at boot, and that allow it again."""
ABSENT_ETCD_HARMLESS = (
    "if an absent host boots before then, its etcd has no quorum, so it serves nothing and does no harm"
)
ABSENT_ETCD_FAILS_REQUESTS = (
    "if an absent host boots before then, its etcd has no quorum, so API requests that reach that etcd fail"
)


def has_old_data_again(history: RunHistory) -> bool:
    """Return True if a late rollback has put the old data in place, whether or not that is verified."""
    is_swapped = history.steps.get(history.step_with_effect(Effect.REPLACES_DATA)) in FINISHED
    is_rolled_back = history.status == RunStatus.ROLLED_BACK
    return history.generation.data_to_restore == OLD_DATA and (is_swapped or is_rolled_back)


def describe_closed(history: RunHistory) -> str:
    """Describe how a run was closed."""
    leftovers = _describe_uncleaned_hosts(history)
    if keeping_hosts := dict.fromkeys(kept.host for kept in history.kept):
        leftovers.append(f"files that may be the only copy are kept on {', '.join(keeping_hosts)}")
    return f"closed, but {'; '.join(leftovers)}" if leftovers else CLOSED


def describe_kept_paths(history: RunHistory) -> list[str]:
    """Return a statement for each path that `finish` has kept, with its hosts and the reason."""
    hosts_by_path: dict[tuple[str, str], list[str]] = {}
    for kept in history.kept:
        hosts_by_path.setdefault((kept.path, kept.reason), []).append(kept.host)
    return [
        f"{path} is kept on {', '.join(hosts)}: {explain(reason)}" for (path, reason), hosts in hosts_by_path.items()
    ]


def _describe_uncleaned_hosts(history: RunHistory) -> list[str]:
    """Return statements on the hosts that `finish` has not cleaned."""
    lines = []
    if history.closed_without:
        lines.append(f"the run's files are still on {', '.join(history.closed_without)}")
    if history.not_found_on:
        lines.append(
            f"nothing was removed on {', '.join(history.not_found_on)}, where the run's directory was not found"
        )
    return lines


def _are_only_checks_pending(history: RunHistory) -> bool:
    return all(
        history.absent[name].get(history.step_with_effect(Effect.RESTARTS_WATCHERS)) in FINISHED
        for name in history.awaited_nodes
    )


def _describe_pending_nodes(history: RunHistory) -> list[str]:
    """Return statements on what is pending on the absent nodes."""
    if history.closed:
        return []
    replaced = [
        f"this run can no longer restore {name}, because its etcd member was removed or replaced; leave {name} as it is"
        for name in history.replaced_nodes
    ]
    return [*replaced, *_describe_awaited_nodes(history)]


def _describe_awaited_nodes(history: RunHistory) -> list[str]:
    if not history.awaited_nodes:
        return []
    names = ", ".join(history.awaited_nodes)
    if _are_only_checks_pending(history):
        return [f"{names}: only the last checks are pending, and `runbook resume` runs them"]
    they, are = ("it", "is") if len(history.awaited_nodes) == 1 else ("they", "are")
    catch_up = catch_up_command(history, history.run_id)
    absence = f"{names} {are} absent: once {they} {are} back, type `{catch_up}` to run the pending steps there"
    if not history.has_ever_begun(history.step_with_effect(Effect.BEGINS_OUTAGE)):
        return [absence]  # the old cluster is unchanged, so a host that boots joins it again
    boot_note = ABSENT_ETCD_FAILS_REQUESTS if history.api_only_hosts or history.etcd_unit else ABSENT_ETCD_HARMLESS
    return [absence, boot_note]


def absent_node_notes(history: RunHistory) -> list[str]:
    """Return notes on the absent nodes, one sentence each."""
    pending = [] if history.repairs or history.is_on_fresh_hosts else _describe_pending_nodes(history)
    if not pending or not history.awaited_nodes or _are_only_checks_pending(history):
        return pending
    names = ", ".join(history.awaited_nodes)
    they, them, are = ("it", "it", "is") if len(history.awaited_nodes) == 1 else ("they", "them", "are")
    catch_up = catch_up_command(history, history.run_id)
    can_lose_another = len(history.members) - len(history.awaited_nodes) - 1 > len(history.members) // 2
    delete_node_hint = ""
    if not (history.api_only_hosts or history.etcd_unit):
        delete_nodes = format_node_deletion(list(history.awaited_nodes))
        delete_node_hint = f", `{delete_nodes}`, which deletes each Node with {GOES_WITH_A_NODE}"
    if unit := history.etcd_unit:
        subject = "the old etcd"
        stop_command = format_command(t"systemctl disable --now {unit}")
        start_command = format_command(t"systemctl enable {unit}")
    else:
        subject = them
        stop_command = MASK_KUBELET
        start_command = UNMASK_KUBELET
    notes = ["; ".join(pending)]
    if not can_lose_another:
        notes.append(f"until {they} {are} back, no other control plane may fail: etcd would lose its quorum")
    return [
        *notes,
        f"to keep {subject} stopped until then, type `{stop_command}` on {names} (if the host is powered off, first "
        f"boot it without a network); before you type `{catch_up}`, type `{start_command}` there",
        f"to remove {them} from the cluster for good, type on a running control-plane host: `etcdctl member list`, "
        f"`etcdctl member remove ID`{delete_node_hint}; then type on this machine: "
        f"`runbook finish {history.run_id} --accept`",
    ]


def describe_changed_steps(previewed: Mapping[str, Any], running: Mapping[str, Any]) -> str:
    """Say that a run continues with other steps than the previewed ones."""
    first_version = program_source.describe(previewed)
    current_version = program_source.describe(running)
    if current_version == first_version:
        current_version += " (a different build)"
    return (
        f"the steps differ from the preview: runbook {first_version} started this run, "
        f"and runbook {current_version} continues it"
    )


def describe_builds(history: RunHistory) -> list[str]:
    """Return what a reader must know about the programs that have worked on the run."""
    lines = []
    if history.is_unsigned:
        lines.append(migrations.UNSIGNED_NOTICE)
    if history.build_with_other_steps:
        lines.append(describe_changed_steps(history.build, history.build_with_other_steps))
    return lines


def describe_meaning(history: RunHistory) -> str:
    """Describe what the run's state means for the cluster, in one line."""
    return "; ".join(list_statements(history))


def format_meaning(history: RunHistory) -> str:
    """Describe what the run's state means for the cluster, for the row `What it means`."""
    return join_statements(list_statements(history))


def join_statements(statements: Iterable[str]) -> str:
    """Join statements so that each begins on a new line."""
    return ";\n".join(statements)


def list_statements(history: RunHistory) -> list[str]:
    """Return what the run's state means for the cluster, for a view that shows one statement on each line."""
    lines = [*_statements_with_custom_steps(history), *describe_kept_paths(history)]
    kept_snapshot = describe_kept_snapshot(history)
    return [*lines, kept_snapshot] if kept_snapshot else lines


def describe_kept_snapshot(history: RunHistory) -> str:
    """Name the copy that a rollback has left, in the form of a source; "" if there is none."""
    kept = history.kept_snapshot
    if kept is None or history.finishing or history.closed:
        return ""
    return (
        f"{kept.host} keeps a copy of the approved snapshot, because the source may no longer have it: "
        f"host://{kept.host}{kept.path}"
    )


def _statements_with_custom_steps(history: RunHistory) -> list[str]:
    not_undone = custom_steps.describe_not_undone(history) if history.status == RunStatus.ROLLED_BACK else ""
    if not any(record.is_in_effect for record in history.custom_steps.values()):
        return _statements_by_state(history)
    lines = [
        CHANGED_ONLY_BY_CUSTOM_STEPS if line in (UNCHANGED, NOT_STOPPED) else line
        for line in _statements_by_state(history)
    ]
    return [*lines, not_undone] if not_undone else lines


def _statements_by_state(history: RunHistory) -> list[str]:
    if history.ended_elsewhere:
        return [*CLOSED_ELSEWHERE]
    if history.take_back_command:
        return [*TAKEN_OVER]
    if history.never_began:
        return ["this run never started: no host was changed, and there is nothing to resume"]
    if history.repairs:
        return [*repairs.list_statements(history), *_describe_unreached_hosts(history)]
    if history.is_on_fresh_hosts:
        return [*fresh_hosts.list_statements(history), *_describe_unreached_hosts(history)]
    ended = _describe_ended_run(history)
    if ended:
        return [*ended, *_describe_uncleaned_hosts(history), *_describe_pending_nodes(history)]
    if history.generation.is_rollback and not history.has_effect_begun(Effect.BEGINS_OUTAGE):
        lines = [
            *_statements_with_custom_steps(history.before_generation),
            "a rollback is being prepared, and has not stopped anything",
        ]
    elif not has_stopped(history, history.step_with_effect(Effect.BEGINS_OUTAGE)) and has_stopped(
        history, migrations.STOP_CONTROLLERS
    ):
        lines = ["the controllers may be stopped; the API servers, etcd and the old data are as before the run"]
    elif not has_stopped(history, history.step_with_effect(Effect.BEGINS_OUTAGE)):
        lines = [PUT_BACK if history.has_effect_begun(Effect.BEGINS_OUTAGE) else NOT_STOPPED]
    else:
        lines = [describe_service(history), _describe_old_data(history)]
        if has_old_data_again(history):
            lines.insert(0, OLD_DATA_IS_BACK)
    silent_hosts = awaited_hosts(history)
    if silent_hosts:
        lines.append(f"to continue or roll back, the run needs an answer from {', '.join(silent_hosts)}")
    return [*lines, *_describe_pending_nodes(history)]


def _describe_unreached_hosts(history: RunHistory) -> list[str]:
    """The statements of a run that has no catching up, about hosts that do not answer."""
    lines = _describe_uncleaned_hosts(history)
    if silent_hosts := awaited_hosts(history):
        lines.append(f"the run needs an answer from {', '.join(silent_hosts)}")
    if history.absent and not history.closed:
        lines.append(f"the run's lock may still be on {', '.join(history.absent)}")
    return lines


def _describe_ended_run(history: RunHistory) -> list[str]:
    """The meaning for a run that is over, or that is being removed; empty for others."""
    had_outage = history.has_effect_begun(Effect.BEGINS_OUTAGE)
    has_ended = history.status == RunStatus.ROLLED_BACK or history.closed or history.finishing
    if has_ended and has_old_data_again(history):
        return _describe_restored_old_data(history)
    if history.status == RunStatus.ROLLED_BACK and history.status_claimed_by_copy:
        return [
            "a copy of the journal says that the run was rolled back",
            "runbook has not checked that on the hosts yet",
        ]
    if history.status == RunStatus.ROLLED_BACK and had_outage:
        put_back = f"{PUT_BACK}, apart from the edits that you accepted" if history.manifest_changes else PUT_BACK
        if history.finishing:
            last_seen_lines = [describe_last_seen(history)] if history.served_at or history.not_serving else []
            return [put_back, *last_seen_lines, *([] if history.closed else [REMOVING])]
        snapshot_hint = (
            f", and as discarded.db in the run's directory on {history.discarded_data_host}, if etcd still answered"
        )
        location = f"{HiddenDirectory.DISCARDED.name_for(history.run_id)} in etcd's data directory{snapshot_hint}"
        discarded = f"the discarded data is kept until `runbook finish`, as {location}"
        return [put_back, discarded] if history.discarded_data_host else [put_back]
    if history.status == RunStatus.ROLLED_BACK:
        were_files_removed = history.has_effect_begun(Effect.LOCKS) and not describe_kept_snapshot(history)
        return [UNCHANGED, "the prepared files were removed"] if were_files_removed else [UNCHANGED]
    if (history.closed or history.finishing) and had_outage and had_no_data(history):
        return [describe_last_seen(history), NO_DATA, *([] if history.closed else [REMOVING])]
    if history.kept:
        return [describe_last_seen(history), f"the run is closed, so {NO_ROLLBACK}"]
    if history.closed and had_outage:
        cleaned_hosts = "the other hosts" if _describe_uncleaned_hosts(history) else "the hosts"
        return [describe_last_seen(history), f"the old data was removed from {cleaned_hosts}, so {NO_ROLLBACK}"]
    if history.finishing and had_outage:
        return [describe_last_seen(history), f"`runbook finish` has started to remove the old data, so {NO_ROLLBACK}"]
    if history.status == RunStatus.COMPLETE and has_no_way_back(history) and not had_no_data(history):
        return [describe_last_seen(history), f"the old data is damaged, so {NO_ROLLBACK}"]
    if history.status == RunStatus.COMPLETE:
        return [describe_last_seen(history), NO_DATA if had_no_data(history) else OLD_DATA_KEPT]
    return []


def _describe_restored_old_data(history: RunHistory) -> list[str]:
    """The meaning for a run with old data that a rollback has restored."""
    lines = [OLD_DATA_IS_BACK, describe_last_seen(history)]
    if history.kept:
        return lines
    if history.closed:
        cleaned_hosts = "the other hosts" if _describe_uncleaned_hosts(history) else "the hosts"
        return [*lines, f"the restored data, which the rollback had set aside, was removed from {cleaned_hosts}"]
    if history.finishing:
        return [*lines, "`runbook finish` has started to remove the restored data, which the rollback had set aside"]
    return [*lines, describe_discarded_data(history)]


def describe_discarded_data(history: RunHistory) -> str:
    """Say where the restored cluster's data is, after a rollback that has restored the old data."""
    snapshot_hint = ""
    if history.discarded_data_host:
        snapshot_hint = f", and as discarded.db in the run's directory on {history.discarded_data_host}"
    tag = f"{history.run_id}.back-{history.generation.number}"
    location = f"{HiddenDirectory.OLD.name_for(tag)} next to etcd's data{snapshot_hint}"
    return f"the data of the restored cluster is kept until `runbook finish`, as {location}"


def _describe_old_data(history: RunHistory) -> str:
    if had_no_data(history):
        return NO_DATA
    swap_state = history.steps.get(history.step_with_effect(Effect.REPLACES_DATA), StepState.PENDING)
    outgoing = history.generation.outgoing_data
    if swap_state in FINISHED and was_salvaged(history):
        return "the damaged files are kept in a hidden directory next to the new data"
    if swap_state in FINISHED:
        return DATA_SET_ASIDE.format(kept=outgoing)
    if swap_state in (StepState.PENDING, StepState.BLOCKED, StepState.UNDONE):
        return DATA_IN_PLACE.format(kept=outgoing)
    return DATA_IN_EITHER_PLACE.format(kept=outgoing)


def describe_unreadable(reference: str) -> str:
    """Return what stands for the state of a run whose journal gives the error with this reference."""
    return "of a later release" if reference == "other-version" else "journal damaged"
