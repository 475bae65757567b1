"""The report of a run, from its journal: actions with host and time, observations, and remaining work."""

from collections import Counter
from collections.abc import Sequence
from functools import partial
from typing import Any

from runbook.base import invocation
from runbook.base.clock import seconds_between
from runbook.engine.runs import program_source
from runbook.engine.runs.entries import CheckResult, EngineStart, Entry, StateChange, StepChange, entry_of
from runbook.engine.runs.journal import Line, head_sha256
from runbook.engine.runs.run_history import Outage, RunHistory
from runbook.engine.runs.signing import INTEGRITY_FIELDS, PUBLIC_KEY_FIELD
from runbook.operate import journalled_stakes
from runbook.operate.advice import custom_steps, explanation, host_facts, repairs, run_commands
from runbook.operate.advice.host_facts import NOT_FOUND
from runbook.operate.advice.outage import describe_position
from runbook.operate.advice.repair_outcome import leaves_cluster_down
from runbook.operate.before_the_run import had_no_data, was_salvaged
from runbook.operate.registry import extension_of_run, procedure_of_run
from runbook.operate.view.preview.never_restored import never_restored
from runbook.operate.view.progress.tracker import Tracker
from runbook.operate.view.report.aftercare import list_manual_tasks, list_open_warnings
from runbook.operate.view.report.attempts import Attempt, CommandRecord, read_activity
from runbook.operate.view.report.confirmed import find_confirmed_summary
from runbook.operate.view.report.data_loss import find_run_loss, read_lost_objects
from runbook.operate.view.report.markdown import render_report
from runbook.plan import data_directories
from runbook.plan.events import Event
from runbook.plan.generation import generation_tag
from runbook.plan.hidden_directories import HiddenDirectory
from runbook.plan.kept_files import explain
from runbook.plan.plan import Plan, RestorePlan
from runbook.plan.procedure import Procedure
from runbook.plan.reason import PAUSED
from runbook.plan.repairs import name_operation
from runbook.plan.run_status import RunStatus
from runbook.plan.states import FINISHED, StepState
from runbook.plan.step import Effect, RunInputs, Target

PROVEN = (
    "only the planned members, all with the restored cluster ID",
    "every member answers, and all agree on a leader",
    "all members have the same hash at the restored revision, and none is behind it",
    "no alarm",
)
"""Results of the cross-member check that the start of etcd waits for, as every host sees the cluster."""
COMPACTED = "older revisions are compacted, so watches must start again"


def document(lines: Sequence[Line], history: RunHistory, plan: Plan | None = None) -> dict[str, Any]:
    """Return the report for programs. The plan adds exact paths on the hosts, and the steps to do by hand."""
    return for_programs(gather_contents(lines, history, plan))


def for_programs(report: dict[str, Any]) -> dict[str, Any]:
    """Return the report's contents as JSON's values."""
    return report | {
        "lost": report["lost"].document(),
        "lost_objects": report["lost_objects"](),
        "stakes": report["stakes"].to_stored(),
        "confirmed": report["confirmed"].document() if report["confirmed"] else None,
    }


def gather_contents(lines: Sequence[Line], history: RunHistory, plan: Plan | None = None) -> dict[str, Any]:
    """Return what every form of the report shows.

    ``lost`` is a :class:`runbook.operate.view.report.data_loss.RunLoss`. ``lost_objects`` is a function, because the
    list may be long, and the status page does not need it.
    """
    work = read_activity(lines)
    procedure = procedure_of_run(history.header)
    return {
        "run": history.run_id,
        "header": {
            k: v
            for k, v in history.header.items()
            if k not in ("seq", "epoch", "event", PUBLIC_KEY_FIELD, *INTEGRITY_FIELDS)
        },
        "outcome": {
            "state": history.status,
            "why": history.why,
            "refused": history.was_refused,
            "halted_from": (history.halted_from or "") if history.status == RunStatus.HALTED else "",
            "position": describe_position(history),
            "paused": history.pause.document() if history.pause else None,
            "closed": history.closed,
            "accepted": history.failures_accepted,
            "superseded": history.is_outdated,
            **({"cluster_down": True} if leaves_cluster_down(history) else {}),
            **({"old_data_back": True} if explanation.has_old_data_again(history) else {}),
            "means": explanation.describe_meaning(history),
            "statements": explanation.list_statements(history),
            "purpose": repairs.describe_purpose(history),
            "notes": explanation.describe_builds(history),
        },
        "operation": name_operation(history.header),
        **({"objects": objects} if (objects := extension_of_run(history).list_objects(history)) else {}),
        "began": lines[0]["at"] if lines else "",
        "ended": lines[-1]["at"] if lines else "",
        "outage_seconds": history.outage_seconds(),
        "outages": [_period_document(outage, history) for outage in history.outages],
        "controllers_stopped_seconds": history.controllers_stopped_seconds(),
        "controller_stops": [_period_document(stop, history) for stop in history.controller_stops],
        "engines": list_engines(history),
        "other_steps": bool(history.build_with_other_steps),
        "states": [_state_change_document(entry) for entry in history.entries(StateChange)],
        "steps": [_attempt_document(attempt, procedure, history) for attempt in work.attempts],
        "own_steps": custom_steps.build_document(history),
        "step_output": custom_steps.list_output_files(history),
        "commands": [_command_document(c) for c in work.commands],
        "hosts": _hosts_document(history, work.commands),
        "findings": [
            _pick(entry, "at", "check", "severity", "host", "saw", "do") | entry.finding.ignoring_fields()
            for entry in history.entries(CheckResult)
        ],
        "confirmed": find_confirmed_summary(history),
        "lost": find_run_loss(history),
        "lost_objects": partial(read_lost_objects, history),
        "stakes": journalled_stakes.latest_stakes(history),
        "failures": _list_failures(work.commands),
        "accepted_manifests": [dict(accepted) for accepted in history.manifest_changes],
        "proof": describe_member_comparison(history, plan),
        "remains": list_remaining_files(history, plan),
        "timeline": build_timeline(lines, history),
        "follow_up": list_manual_tasks(history, plan),
        "open_warnings": list_open_warnings(history),
        "never_restored": [] if history.repairs else list(never_restored(fresh=history.is_on_fresh_hosts)),
        "next": [
            invocation.command_to_type(step.command)
            for step in run_commands.advice_for_run(history, history.run_id)
            if step.verb != "report"
        ],
        "journal": {"lines": len(lines), "head": head_sha256(lines), "unsigned": history.is_unsigned},
    }


def _period_document(outage: Outage, history: RunHistory) -> dict[str, Any]:
    return {
        "from": outage.start.isoformat(),
        "to": outage.end.isoformat() if outage.end else None,
        "seconds": round(seconds_between(outage.start, outage.end or history.known_until), 3),
    }


def _state_change_document(entry: StateChange) -> dict[str, Any]:
    return _pick(entry, "at", "epoch", "from", "to", "why") | {"paused": entry.reason == PAUSED}


def markdown(lines: Sequence[Line], history: RunHistory, plan: Plan | None = None) -> str:
    """Return the report for people."""
    return render_report(gather_contents(lines, history, plan))


def list_engines(history: RunHistory) -> list[dict[str, Any]]:
    """Return every process that worked on the run: command, holder, version and build, first and last line."""
    processes: list[dict[str, Any]] = []
    for entry in map(entry_of, history.lines):
        if isinstance(entry, EngineStart):
            command = "adopt" if entry.event == Event.ADOPTED else entry.command
            build = program_source.describe(history.build if command == "run" else entry.line)
            processes.append({**_pick(entry, "epoch", "at", "holder", "version"), "command": command, "build": build})
        if processes:
            processes[-1]["last"] = entry.at
    return processes


def _list_failures(commands: Sequence[CommandRecord]) -> list[dict[str, Any]]:
    """Return every command that failed, or has an unknown result, with its last output, in the order of their ends."""
    return [
        {
            "at": command.ended,
            "step": command.step,
            "host": command.host,
            "code": command.code,
            "said": command.output,
            "action": command.action,
        }
        for command in sorted(commands, key=lambda command: command.ended)
        if command.ended and command.code != 0
    ]


def describe_member_comparison(history: RunHistory, plan: Plan | None = None) -> dict[str, Any] | None:
    """Return the cross-member check: its time, hosts and results; None if it never succeeded.

    A host that caught up later is included: it saw the same results then, together with the others.
    """
    steps = [
        entry for entry in history.entries(StepChange) if entry.step == history.step_with_effect(Effect.STARTS_ETCD)
    ]
    seen = [entry for entry in steps if entry.to in FINISHED]
    on_all_hosts = [entry for entry in seen if not entry.returning_node]
    if not on_all_hosts:
        return None
    last = on_all_hosts[-1]
    later = [entry for entry in seen if entry.returning_node and entry.seq > last.seq]
    hosts = [host for entry in (last, *later) for host, saw in entry.saw.items() if saw == "yes"]
    compacted = [COMPACTED] if not isinstance(plan, RestorePlan) or plan.cluster.mark_compacted else []
    return {"at": last.at, "hosts": list(dict.fromkeys(hosts)), "says": [*PROVEN, *compacted]}


def list_remaining_files(history: RunHistory, plan: Plan | None) -> list[str]:
    """Return the files that the run left on the hosts, until ``finish``."""
    if history.closed:
        return _remains_after_closing(history)
    if not history.has_effect_begun(Effect.LOCKS):
        return []
    run = history.run_id
    data_dirs = _describe_data_dirs(run, plan)
    workspaces = sorted({node.paths.workspace for node in plan.nodes}) if plan else []
    run_dir = f"{' and '.join(workspaces) or '<workspace>'}/{run}"
    if not all(repair.changes_hosts for repair in history.repairs):
        return [f"{run_dir}: the plan, the journal, the results of commands, and the copies of the objects"]
    if history.repairs:
        old_name = HiddenDirectory.OLD.name_for(f"{run}.NUMBER")
        old = f"{old_name} in {data_dirs}: the data that a repair has set aside, if any"
        return [f"{run_dir}: the plan, the journal, the results of commands, and any snapshot and old files", old]
    if history.generation.is_rollback:
        data = _remains_of_generations(history, data_dirs, run_dir)
    else:
        data = _remains_of_restore(history, plan, data_dirs, run_dir)
    return [_describe_run_dir(history, run_dir), *data, *_remains_on_absent_hosts(history)]


def _remains_after_closing(history: RunHistory) -> list[str]:
    lines = [
        f"on {host}: all files of this run, because the run was closed without this host"
        for host in history.closed_without
    ]
    lines += [f"on {kept.host}: {kept.path}, because {explain(kept.reason)}" for kept in history.kept]
    return lines + [f"on {host}: unknown, because {NOT_FOUND}" for host in history.not_found_on]


def _describe_data_dirs(run: str, plan: Plan | None) -> str:
    targets = [Target(plan, RunInputs(run), node) for node in plan.members] if plan else []
    directories = {data_directories.hidden_dirs_parent(target) for target in targets}
    directories |= {target.node.paths.wal_dir for target in targets}
    return " and ".join(sorted(filter(None, directories))) or "the data directory (and the WAL directory)"


def _step_state(history: RunHistory, effect: Effect) -> StepState:
    return history.steps.get(history.step_with_effect(effect), StepState.PENDING)


def _describe_run_dir(history: RunHistory, run_dir: str) -> str:
    if _step_state(history, Effect.SAVES_CONFIG) == StepState.UNDONE:
        copies = "the plan and the journal"
    else:
        copies = "the plan, the journal and the manifests"
    if _step_state(history, Effect.STAGES_SNAPSHOT) not in (StepState.PENDING, StepState.UNDONE):
        copies += ", the snapshot"
    return f"{run_dir}: copies of {copies}, and the results of commands"


def _remains_of_restore(history: RunHistory, plan: Plan | None, data_dirs: str, run_dir: str) -> list[str]:
    """Return the data that a restore has set aside or prepared, unless a rollback has restored in its turn."""
    run = history.run_id
    uses_new_directory = plan and plan.uses_new_directory
    if _step_state(history, Effect.REPLACES_DATA) == StepState.UNDONE:
        kind = HiddenDirectory.STAGING if uses_new_directory else HiddenDirectory.DISCARDED
        lines = [f"{kind.name_for(run)} in {data_dirs}: the restored data, with all later writes"]
        if host := history.discarded_data_host:
            lines.append(f"{run_dir}/discarded.db on {host}: a snapshot of the restored data, if etcd still answered")
        return lines
    if history.is_on_fresh_hosts:
        return [f"{run_dir}/in-the-way: any files that were replaced by files from the bundle"]
    if history.has_effect_begun(Effect.REPLACES_DATA):
        return [f"{HiddenDirectory.OLD.name_for(run)} in {data_dirs}: {_describe_old_data(history)}"]
    has_restored = history.has_effect_begun(Effect.RESTORES_DATA)
    if has_restored and history.steps[history.step_with_effect(Effect.RESTORES_DATA)] != StepState.UNDONE:
        kind = HiddenDirectory.STAGING if uses_new_directory else HiddenDirectory.RESTORED
        return [f"{kind.name_for(run)} in {data_dirs}: the restored data, not used by etcd yet"]
    return []


def _describe_old_data(history: RunHistory) -> str:
    if had_no_data(history):
        return "whatever was in the data directory; the checks found no data there"
    return "the damaged files, unchanged" if was_salvaged(history) else "the old data, as it was before the run"


def _remains_on_absent_hosts(history: RunHistory) -> list[str]:
    return [
        f"on {host}: all files of this run, because this host is absent"
        for host in history.absent
        if history.was_lock_begun_on(host)
    ]


def _remains_of_generations(history: RunHistory, data_dirs: str, run_dir: str) -> list[str]:
    """Return the data that was set aside by a run with a rollback that restores, oldest first."""
    first_name = HiddenDirectory.OLD.name_for(history.run_id)
    left = [f"{first_name} in {data_dirs}: the old data, as it was before the run"]
    for generation in [earlier.generation for earlier in history.earlier_generations[1:]] + [history.generation]:
        if generation is not history.generation or history.has_effect_begun(Effect.REPLACES_DATA):
            name = HiddenDirectory.OLD.name_for(generation_tag(history.run_id, generation.number))
            left.append(f"{name} in {data_dirs}: the {generation.outgoing_data} data, moved aside by the rollback")
    if host := history.discarded_data_host:
        left.append(f"{run_dir}/discarded.db on {host}: a snapshot of the restored data, if etcd answered")
    return left


def build_timeline(lines: Sequence[Line], history: RunHistory) -> list[dict[str, Any]]:
    """Return the messages for all lines."""
    tracker = Tracker(None, procedure_of_run(history.header))
    return [
        {"at": line["at"], "epoch": line["epoch"], "text": message.strip()}
        for line in lines
        for message in tracker.take(line)
    ]


def _hosts_document(history: RunHistory, commands: Sequence[CommandRecord]) -> dict[str, dict[str, Any]]:
    facts = host_facts.describe_hosts(history.lines, history)
    ended = Counter(command.host for command in commands if command.ended)
    failed = Counter(command.host for command in commands if command.ended and command.code != 0)
    return {host: {"true": fact, "commands": ended[host], "failed": failed[host]} for host, fact in facts.items()}


def _attempt_document(attempt: Attempt, procedure: Procedure, history: RunHistory) -> dict[str, Any]:
    record = history.custom_steps.get(attempt.step)
    return {
        "id": attempt.step,
        "name": procedure.name_of_step(attempt.step),
        "paused": bool(record and record.step.is_pause and attempt.result == StepState.BLOCKED),
        "joining": attempt.returning_node,
        "generation": attempt.generation,
        "what": attempt.what,
        "epoch": attempt.epoch,
        "began": attempt.began.isoformat(),
        "ended": attempt.ended.isoformat() if attempt.ended else None,
        "seconds": round(attempt.seconds, 3),
        "waited": round(attempt.waited, 3),
        "result": attempt.result or "not ended",
        "saw": attempt.saw,
        "commands": len(attempt.commands),
    }


def _command_document(command: CommandRecord) -> dict[str, Any]:
    return {
        "step": command.step,
        "attempt": command.attempt,
        "epoch": command.epoch,
        "host": command.host,
        "key": command.key,
        "action": command.action,
        "began": command.began or None,
        "ended": command.ended or None,
        "seconds": None if command.seconds is None else round(command.seconds, 3),
        "code": command.code,
        "said": command.output,
    }


def _pick(entry: Entry, *keys: str) -> dict[str, Any]:
    return {key: entry.line.get(key, "") for key in keys}
