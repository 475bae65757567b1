"""What a person should know and do after a restore: the lost changes, and the work that runbook does not do."""

import itertools
import os
from collections.abc import Iterator, Mapping
from typing import Any

from runbook.base import invocation
from runbook.base.errors import NextStep, format_closing
from runbook.base.layout import Screen
from runbook.base.pasting import format_command, format_word, without_backticks
from runbook.base.plain_data import to_plain
from runbook.base.state_directory import state_path
from runbook.base.text import listed, plural, printable
from runbook.engine.runs.directory import Run
from runbook.engine.runs.entries import CheckResult
from runbook.engine.runs.run_history import RunHistory
from runbook.hosts.programs import cluster_api, tools
from runbook.hosts.programs.cluster_api import clusters_in_findings
from runbook.operate import journalled_stakes
from runbook.operate.advice import custom_steps, explanation, outdated_plans
from runbook.operate.advice.findings import ROLLBACK_CHECK_IDS
from runbook.operate.advice.outage import describe_last_seen
from runbook.operate.advice.repair_outcome import leaves_cluster_down
from runbook.operate.advice.run_commands import listing_command
from runbook.operate.before_the_run import had_no_data, has_no_way_back, was_salvaged
from runbook.operate.registry import extension_of_run, find_check, procedure_of_run
from runbook.operate.view.preview.changed_objects import describe_namespaces
from runbook.operate.view.preview.follow_up import ClusterAddOns, describe_task, find_api_host, list_follow_up_tasks
from runbook.operate.view.report import attempts, data_loss, edit_tasks, hazard_tasks, other_ca, webhook_tasks
from runbook.operate.view.report.loss_text import describe_loss
from runbook.operate.view.report.lost_work import list_lost_work
from runbook.plan import check_ids
from runbook.plan.finding import (
    ADVICE_FOR_LATER,
    SETTLED_BY_RESTORE,
    Finding,
    Severity,
    reference_of_check,
)
from runbook.plan.generation import OLD_DATA, generation_tag
from runbook.plan.hidden_directories import HiddenDirectory
from runbook.plan.plan import Plan
from runbook.plan.repair_order import nodes_discarding_writes
from runbook.plan.repairs import advise_client_restart
from runbook.plan.run_status import RunStatus
from runbook.plan.services import API_SERVER
from runbook.plan.step import Effect, RunInputs
from runbook.snapshots.comparison.amount import Counted
from runbook.snapshots.comparison.hazards import names_hazard

LASTING_CHECKS = {reference_of_check(check) for check in (check_ids.MEMBERS, check_ids.PEERS)}
"""Checks for members outside the plan. Their advice also holds after the restore."""
CHECKS_SETTLED_BY_RESTORE = {
    check_ids.RESTORE_NEEDED,
    check_ids.KUBELET_OBEYS,
    check_ids.RUNTIME,
    check_ids.ETCD_TOOLS,
    check_ids.REACHABLE,
}
"""Checks whose warnings only concern the way to the restore. A worker that has stayed away is in the work by hand."""
INDENT = 15
"""Of the text at the end of a command; the indent is that of ``What it means:``."""


def list_manual_tasks(history: RunHistory, plan: Plan | None) -> list[dict[str, str]]:
    """Return the work by hand: ``why``, ``on`` (hosts), ``command`` ("" if there is none) and ``when`` (a condition).

    First the commands for what the cluster has, then the advice of checks that was for after the restore.
    """
    if not has_restored(history):
        tasks = [{"why": why, "on": "", "command": "", "when": ""} for why in _repair_tasks(history, plan)]
        return [
            *custom_steps.manual_tasks(history, plan),
            *tasks,
            *extension_of_run(history).list_tasks(history),
            *_cluster_api_tasks(history),
            *outdated_plans.list_tasks(history, plan),
        ]
    inputs = tools.as_journalled(
        RunInputs(history.run_id, absent=tuple(history.absent), generation=history.generation), history.header
    )
    always = list_follow_up_tasks(plan, inputs, _find_add_ons(history)) if plan else []
    api_host = find_api_host(plan, inputs) if plan else None
    return [
        *edit_tasks.list_urgent_tasks(history, api_host),
        *custom_steps.manual_tasks(history, plan),
        *_salvage_tasks(history),
        *hazard_tasks.list_tasks(history, api_host),
        *webhook_tasks.list_tasks(history, api_host),
        *other_ca.list_tasks(history, plan),
        *always,
        *_growth_tasks(history),
        *_tasks_from_checks(history),
        *_cluster_api_tasks(history),
        *outdated_plans.list_tasks(history, plan),
        *edit_tasks.list_optional_tasks(history, api_host),
    ]


def _cluster_api_tasks(history: RunHistory) -> Iterator[dict[str, str]]:
    """Yield the tasks that resume Cluster API, once the run has ended.

    A halted run still needs the pause, because Cluster API may remove a member for which it has no Machine.
    """
    closed_itself = history.status == RunStatus.ROLLED_BACK and not history.has_effect_begun(Effect.BEGINS_OUTAGE)
    has_ended = history.status in (RunStatus.COMPLETE, RunStatus.UNVERIFIED, RunStatus.ROLLED_BACK)
    if closed_itself or (has_ended and not history.closed):
        for cluster in clusters_in_findings(history.findings):
            yield {
                "id": "resume-cluster-api",
                "why": "resume Cluster API",
                "on": cluster_api.MANAGEMENT_CLUSTER,
                "command": cluster.pause_command(paused=False),
                "when": "once all Nodes are Ready, and each control plane has its Machine",
            }


def _hosts_given_up(history: RunHistory) -> list[str]:
    """Return the hosts whose own history a complete repair has set aside."""
    if history.status in (RunStatus.COMPLETE, RunStatus.UNVERIFIED) and not history.closed:
        return list(nodes_discarding_writes(history.repairs))
    return []


def _format_lost_history(history: RunHistory) -> list[str]:
    hosts = _hosts_given_up(history)
    if not hosts:
        return []
    return _format_labelled(
        "You lost:", f"the writes that only {listed(hosts)} had; that data is kept there until `runbook finish`"
    )


def _repair_tasks(history: RunHistory, plan: Plan | None) -> Iterator[str]:
    if hosts := _hosts_given_up(history):
        if plan and not plan.is_stacked:
            unit = plan.runs_as.unit_of(API_SERVER)
            how = (
                f"type `systemctl restart {format_word(unit)}`"
                if unit
                else "stop its container, and the kubelet starts it again"
            )
            yield f"restart each API server, one at a time: it may have cached the data of {listed(hosts)}; {how}"
        yield advise_client_restart(hosts)


def _salvage_notes(history: RunHistory, *ids: str) -> list[Mapping[str, Any]]:
    notes = history.recovery.notes if history.recovery and was_salvaged(history) else ()
    return [note for note in notes if note.get("id") in ids]


def _salvage_tasks(history: RunHistory) -> Iterator[dict[str, str]]:
    for note in _salvage_notes(history, "kubeadm", "placeholder"):
        for task in note["data"].get("tasks") or [{"why": f"{note['saw']}; {note['do']}", "command": ""}]:
            yield {"why": printable(task["why"]), "on": "", "command": printable(task["command"]), "when": ""}
    lost = data_loss.find_run_loss(history)
    if lost.salvaged:
        why = "review the objects that the salvage could not read, could not verify, or had to change"
        command = listing_command(lost.count) or f"runbook report {history.run_id}"
        yield {"why": why, "on": "", "command": command, "when": ""}


def _growth_tasks(history: RunHistory) -> Iterator[dict[str, str]]:
    file = Run(state_path() / "runs" / history.run_id).grow_plan_path
    if file.exists():
        why = "add those hosts as members again with this plan"
        when = "once the hosts of the other control planes answer"
        yield {"why": why, "on": "", "command": format_command(t"runbook run {file}"), "when": when}


def _find_add_ons(history: RunHistory) -> ClusterAddOns:
    """Return the add-ons that the newest check found; nothing if the run has not looked."""
    data = next((result.data for result in history.check_results if result.check == check_ids.WORK_BY_HAND), {})
    return {key: list(map(str, names)) for key, names in data.items() if isinstance(names, list)}


def _tasks_from_checks(history: RunHistory) -> Iterator[dict[str, str]]:
    """Yield the advice of the newest checks, with all hosts that it is for."""
    hosts: dict[str, dict[str, None]] = {}
    for finding in history.findings:
        if finding.has_mark(ADVICE_FOR_LATER):
            hosts.setdefault(finding.do, {})[finding.host] = None
    for advice, on in hosts.items():
        yield {"why": advice, "on": listed(host for host in on if host), "command": "", "when": ""}


def has_restored(history: RunHistory) -> bool:
    """Return True if the run has put data in place by a restore, and is not closed."""
    returned = history.status == RunStatus.ROLLED_BACK and history.generation.is_rollback
    if history.closed or history.repairs:
        return False
    return history.status in (RunStatus.COMPLETE, RunStatus.UNVERIFIED) or returned


def list_open_warnings(history: RunHistory) -> list[dict[str, Any]]:
    """Return the open warnings: ``reference``, ``on`` (hosts), ``saw``, ``do``, ``seen`` (before or after the restore).

    The loss and the work by hand have their own lists. What the run has settled is left out.
    """
    if not has_restored(history):
        return _ignored_warnings(history)
    return [*_ignored_warnings(history), *custom_steps.failure_warnings(history), *_check_warnings(history)]


def _check_warnings(history: RunHistory) -> list[dict[str, Any]]:
    left_out = {check_ids.WHAT_IS_LOST, *CHECKS_SETTLED_BY_RESTORE}
    if had_no_data(history) or was_salvaged(history):
        left_out.update(ROLLBACK_CHECK_IDS)
    groups: dict[tuple[str, str, str], list[Finding]] = {}
    for result in history.check_results:
        finding = result.finding
        if finding.severity != "warns" or finding.ignored or names_hazard(finding.data):
            continue
        if finding.has_mark(ADVICE_FOR_LATER) or finding.has_mark(SETTLED_BY_RESTORE) or finding.check in left_out:
            continue
        seen = "after" if result.step == history.step_with_effect(Effect.VERIFIES) else "before"
        groups.setdefault((finding.check, finding.saw, seen), []).append(finding)
    return [
        {
            "reference": reference_of_check(check),
            "on": listed(dict.fromkeys(finding.host for finding in findings if finding.host)),
            "saw": saw,
            "do": findings[0].do,
            "seen": seen,
        }
        for (check, saw, seen), findings in groups.items()
    ]


def _ignored_warnings(history: RunHistory) -> list[dict[str, Any]]:
    """Return what ignored checks have last found on each host, even if they have passed since."""
    newest: dict[tuple[str, str], list[CheckResult]] = {}
    for result in history.entries(CheckResult):
        if result.ignored:
            key = (result.reference, result.host)
            newest[key] = [*(earlier for earlier in newest.get(key, ()) if earlier.epoch == result.epoch), result]
    by_text: dict[str, list[CheckResult]] = {}
    for result in itertools.chain(*newest.values()):
        by_text.setdefault(result.saw, []).append(result)
    return [
        {
            "reference": results[0].reference,
            "on": listed(dict.fromkeys(result.host for result in results if result.host)),
            "saw": saw,
            "do": results[0].do,
            "seen": "before",
            "ignored": True,
        }
        for saw, results in by_text.items()
    ]


def describe_warning(open_warning: Mapping[str, str]) -> str:
    """Return one of :func:`list_open_warnings` as text, without advice that was for before the restore."""
    description = f"{open_warning['on']}: {open_warning['saw']}" if open_warning["on"] else open_warning["saw"]
    if open_warning.get("ignored"):
        return description
    if open_warning["seen"] == "before":
        lasts = f"; do: {open_warning['do']}" if open_warning["reference"] in LASTING_CHECKS else ""
        return f"{description} (runbook found this before it replaced the data){lasts}"
    return f"{description}; do: {open_warning['do']}" if open_warning["do"] else description


def document(history: RunHistory, plan: Plan | None) -> dict[str, Any]:
    """Return the loss, the work by hand and the open warnings, for programs."""
    lost = data_loss.find_run_loss(history)
    revert = _suggest_revert(history)
    return {
        "lost": lost.document(),
        "suggestions": [{"id": "revert-lost-work", "command": step.command, "note": step.note} for step in revert],
        "stakes": journalled_stakes.latest_stakes(history).to_stored(),
        "edits": edit_tasks.document(history) if has_restored(history) else [],
        "follow_up": list_manual_tasks(history, plan),
        "open_warnings": list_open_warnings(history),
        "kept_snapshot": _kept_snapshot(history),
        "kept": to_plain(history.kept),
    }


def _kept_snapshot(history: RunHistory) -> dict[str, str] | None:
    kept = history.kept_snapshot
    if kept is None or history.closed:
        return None
    return {"host": kept.host, "path": kept.path, "remove": f"runbook finish {history.run_id}"}


def format_tasks_and_warnings(history: RunHistory, plan: Plan | None) -> list[str]:
    """Return the changed objects, the work by hand and the open warnings, for the end of a command."""
    lines = _format_labelled("Done:", printable(extension_of_run(history).describe_work(history)))
    for number, sentence in enumerate(edit_tasks.describe_edits(history) if has_restored(history) else ()):
        lines += _format_labelled("" if number else "Protected:", sentence)
    lines += _format_tasks(history, plan)
    for number, open_warning in enumerate(_warnings_to_read(history)):
        lines += _format_labelled("" if number else "Warnings:", f"! {describe_warning(open_warning)}")
    return lines


def count_tasks_and_warnings(history: RunHistory, plan: Plan | None) -> str:
    """Count what :func:`format_tasks_and_warnings` has, for a screen from which it has scrolled away."""
    counts = []
    if tasks := edit_tasks.shorten_for_screen(list_manual_tasks(history, plan), history.run_id):
        counts.append(f"{plural(len(tasks), 'task')} to do by hand")
    if still_open := _warnings_to_read(history):
        counts.append(plural(len(still_open), "warning"))
    return listed(counts)


def _warnings_to_read(history: RunHistory) -> list[dict[str, str]]:
    """Return the open warnings that still matter.

    If a complete run cannot be rolled back, the summary says so, and the warnings about what a rollback would need are
    left out.
    """
    moot: set[str] = set()
    if history.status == RunStatus.COMPLETE and has_no_way_back(history):
        moot = set(map(reference_of_check, ROLLBACK_CHECK_IDS))
    return [open_warning for open_warning in list_open_warnings(history) if open_warning["reference"] not in moot]


def format_summary(history: RunHistory) -> list[str]:
    """Return what the verification saw working, and what neither the loss nor the next commands say."""
    has_ended_well = has_restored(history) or history.status == RunStatus.COMPLETE
    works = list_verified(history) if has_ended_well and not leaves_cluster_down(history) else []
    shown_elsewhere = [
        explanation.describe_discarded_data(history),
        *([describe_last_seen(history), explanation.OLD_DATA_KEPT] if works else []),
    ]
    statements = explanation.list_statements(history)
    meaning = explanation.join_statements(statement for statement in statements if statement not in shown_elsewhere)
    return [*_format_labelled("Verified:", "; ".join(works)), *format_closing("", meaning, ())]


def _format_tasks(history: RunHistory, plan: Plan | None) -> list[str]:
    lines: list[str] = []
    for number, task in enumerate(edit_tasks.shorten_for_screen(list_manual_tasks(history, plan), history.run_id), 1):
        rows = _format_labelled("Do by hand:" if number == 1 else "", f"{number}. {describe_task(task)}")
        lines += map(without_backticks, rows)
        if task["command"]:
            lines.append(f"{'':{INDENT + 3}}{invocation.command_to_type(task['command'])}")
    return lines


def format_loss(history: RunHistory, plan: Plan | None) -> list[str]:
    """Return the lines about the loss, which come last."""
    if not has_restored(history):
        return [*_format_lost_history(history), *extension_of_run(history).format_remainder(history)]
    lost = data_loss.find_run_loss(history)
    lines = _format_labelled(
        "You lost:", "; ".join(filter(None, (describe_loss(lost), _describe_kept_data(history, plan))))
    )
    for missing in _salvage_notes(history, "kubeadm", "placeholder"):
        lines += _format_labelled("", printable(missing["saw"]))
    counted = lost.discarded if history.generation.is_rollback else lost.count
    if counted:
        lines += _format_labelled("By namespace:", printable(describe_namespaces(counted)))
    if counted and counted.listing_path and (history.generation.is_rollback or not lost.salvaged):
        note = (
            "lists every object"
            if isinstance(counted.amount, Counted)
            else "lists the objects that runbook could count"
        )
        if command := listing_command(counted):
            lines += Screen.current().commands([NextStep(command, note)])
        else:
            path = printable(counted.listing_path)
            lines += _format_labelled("", f"the list of objects is on the machine that counted them, in {path}")
    return [*lines, *Screen.current().commands(_suggest_revert(history))]


def _suggest_revert(history: RunHistory) -> list[NextStep]:
    """Return a command for each restore that has lost work. It brings back the work of one namespace."""
    if history.generation.is_rollback or not has_restored(history):
        return []
    steps = []
    for run_id, namespace, may_have_mistake in list_lost_work(history):
        plan_file = _name_plan_file(history)
        command = format_command(t"runbook revert --plan {plan_file:shell} --run {run_id} -n {namespace}")
        note = "type before finish: brings lost work back"
        if run_id != history.run_id:
            note = "brings back what the earlier restore has lost"
        if may_have_mistake:
            note += ". Add --through to skip a mistake"  # without it, the command says where to find that moment
        steps.append(NextStep(printable(command), note))
    return steps


def _name_plan_file(history: RunHistory) -> str:
    """Return the shortest path of the run's plan; a placeholder if it is gone, or is on a colleague's machine."""
    file = str(history.header.get("plan_file", ""))
    if not os.path.isfile(file):
        return "PLAN"
    return format_word(file.removeprefix(f"{os.getcwd()}/"))


def _format_labelled(label: str, content: str) -> list[str]:
    return Screen.current().labelled(label, content)


def _describe_kept_data(history: RunHistory, plan: Plan | None) -> str:
    """Say where the changes that a rollback has discarded are until `runbook finish`; "" if there was none."""
    if history.is_on_fresh_hosts or not history.generation.is_rollback:
        return ""
    hidden = HiddenDirectory.OLD.name_for(generation_tag(history.run_id, history.generation.number))
    kept = f"until `runbook finish`, each host keeps the discarded data in the hidden directory {hidden}"
    if not (plan and history.discarded_data_host):
        return kept
    run_dir = f"{plan.node(history.discarded_data_host).paths.workspace}/{history.run_id}"
    file = f"{history.generation.host_dir(run_dir) if history.generation.base_number else run_dir}/discarded.db"
    if _was_saved(history, file):
        return f"{kept}; {history.discarded_data_host} also has it as the snapshot {file}"
    return f"{kept}; do not rely on the snapshot {file} on {history.discarded_data_host}: etcd has not confirmed it"


def _was_saved(history: RunHistory, file: str) -> bool:
    """Return True if the newest rollback has saved this snapshot. If etcd was down, its command succeeds in silence."""
    work = attempts.read_activity(history.lines)
    for command in work.commands:
        attempt = None if command.attempt is None else work.attempts[command.attempt]
        is_newest = attempt is not None and attempt.generation == history.generation.number
        if is_newest and file in command.action and command.code == 0 and command.output:
            return True
    return False


def list_verified(history: RunHistory) -> list[str]:
    """Return a few words for each check that has passed everywhere (``Check.proves``)."""
    findings = history.findings
    procedure = procedure_of_run(history.header)
    checks = {check_id: find_check(check_id, procedure) for check_id in {finding.check for finding in findings}}
    doubted = {finding.check for finding in findings if finding.severity is not Severity.OK}
    data = "old data from before the restore" if history.generation.incoming_data == OLD_DATA else "restored data"
    hosts: dict[tuple[str, str], list[str]] = {}
    for finding in findings:
        if (check := checks[finding.check]) and check.proves and finding.check not in doubted:
            hosts.setdefault((check.proves, finding.saw), []).append(finding.host)
    return list(dict.fromkeys(words.format(saw=saw, hosts=listed(on), data=data) for (words, saw), on in hosts.items()))
