"""Replay a journal: each event changes the state of the run (:class:`runbook.engine.runs.run_history.RunHistory`)."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from runbook.engine.runs import migrations
from runbook.engine.runs.custom_steps import initial_records
from runbook.engine.runs.journal import Line
from runbook.engine.runs.run_history import EarlierGeneration, KeptSnapshot, Outage, RunHistory, WantedData, line_time
from runbook.plan.custom_step import SKIPPED_STEPS, header_with_pauses
from runbook.plan.edits import NO_EDITS, PROTECTS, ChosenEdits
from runbook.plan.events import Event
from runbook.plan.generation import OLD_DATA, Generation
from runbook.plan.kept_files import KeptPath
from runbook.plan.reason import PAUSED
from runbook.plan.run_status import RunStatus, Trigger
from runbook.plan.states import FINISHED, StepState
from runbook.plan.step import Effect


def replay_with_effects(effects: Mapping[Effect, str], lines: Sequence[Line]) -> RunHistory:
    """Replay the lines. Unknown events are skipped, so that older programs can read newer journals."""
    history = RunHistory(effects, lines=lines)
    for line in lines:
        apply_line(history, line)
    return history


def apply_line(history: RunHistory, line: Line) -> None:
    """Apply one more line of the journal."""
    if history.custom_steps:
        _apply_to_custom_steps(history, line)
    match line["event"]:
        case Event.STEP:
            _apply_step(history, line)
        case Event.BEGIN | Event.BEGUN:
            _apply_command_start(history, line)
        case Event.RUN:
            history.header = dict(line)
            history.run_id = line["run"]
            history.custom_steps = initial_records(line)
        case Event.PAUSES_ADDED:
            history.header = header_with_pauses(history.header, line["points"])
            history.custom_steps = initial_records(history.header) | history.custom_steps
        case Event.INPUTS_KNOWN:
            # Take values that were unknown at the first line.
            history.header |= {key: line[key] for key in ("snapshot_sha256", "preview_digest")}
        case Event.STATE:
            _apply_status_change(history, line)
        case Event.ENGINE:
            _apply_engine_start(history, line)
        case Event.BUILD:
            history.build_with_other_steps = dict(line["running"])
        case Event.ADOPTED:
            _apply_adoption(history, line)
        case Event.ABSENT:
            history.absent |= {name: dict(history.steps) for name in line["hosts"] if name not in history.absent}
        case Event.PRESENT:
            history.absent.pop(line["host"], None)
        case Event.REPLACED:
            history.replaced_in_generation[line["host"]] = history.generation.number
        case Event.ELECTION:
            _apply_election(history, line)
        case Event.SOURCE:
            _apply_source(history, line)
        case Event.GENERATION:
            snapshot_fields = {key: line[key] for key in ("sha256", "revision", "bump", "token")}
            history.generation = replace(history.generation, **snapshot_fields)
        case Event.FINISHING:
            history.finishing = True
        case Event.SETTINGS:
            history.settings_base = line["base"]
            history.settings_sha256 = line.get("sha256", "")
            history.unapproved_digest = str(line.get("withheld", ""))
        case Event.LOCAL_APPROVED:
            if line["digest"] == history.unapproved_digest:
                history.unapproved_digest = ""
        case Event.OUTCOME_CHECKED:
            history.status_claimed_by_copy = ""
        case Event.EVIDENCE:
            # Too few hosts report the step, so it does not count as started; but there may be writes.
            history.may_have_served |= line["step"] == history.step_with_effect(Effect.EXPOSES_DATA)
        case Event.REVIVED:
            _apply_revival(history, line)
        case Event.CLOSED:
            _apply_closed(history, line)
        case Event.ACCEPTED:
            history.failures_accepted = True
        case Event.SERVING:
            _apply_serving(history, line)
        case Event.MANIFEST:
            manifest_change = {key: str(line[key]) for key in ("at", "host", "file", "was", "is")}
            history.manifest_changes = (*history.manifest_changes, manifest_change)
        case Event.CONSENT:
            history.consented = True
        case Event.LOSS | Event.DISCARDED:
            _apply_loss_count(history, line)
        case Event.SNAPSHOT_KEPT:
            history.kept_snapshot = KeptSnapshot(line["host"], line["path"])
        case Event.EDITS_CHOSEN:
            history.edits = ChosenEdits.from_stored(line)
        case Event.EDITS_WRITTEN:
            history.unwritten_transactions = tuple(line["unwritten"])
        case Event.MANUAL_COMMANDS:
            history.manual_instructions = tuple(line["lines"])
        case Event.SUPERSEDED:
            history.take_back_command = line["adopt"]
            history.superseded_at = history.superseded_at or line_time(line)


def _apply_to_custom_steps(history: RunHistory, line: Line) -> None:
    if record := history.custom_steps.get(str(line.get("step"))):
        record.apply_line(line)
    elif line["event"] == Event.STATE and line.get("reason") == PAUSED and history.current_step in history.custom_steps:
        history.custom_steps[history.current_step].has_paused = True
    elif line["event"] == Event.ENGINE and line.get("command") == "rollback":
        for record in history.custom_steps.values():
            if record.can_retry_undo:
                record.is_undo_over = False
    elif line["event"] == Event.SKIP:
        for step in history.custom_steps.keys() & line[SKIPPED_STEPS]:
            history.custom_steps[step].is_to_skip = True


def _apply_step(history: RunHistory, line: Line) -> None:
    if "joining" in line:
        history.absent.setdefault(line["joining"], {})[line["step"]] = StepState(line["to"])
        return
    history.may_have_served |= line["step"] == history.step_with_effect(Effect.EXPOSES_DATA) and _may_serve(line)
    history.steps.pop(line["step"], None)
    history.steps[line["step"]] = StepState(line["to"])
    if line["step"] == _first_stop_step(history) and line["trigger"] == Trigger.ADOPT:
        _open_outage_if_stopping(history, line)
    if history.in_outage and _has_started(history, line, Effect.ENDS_OUTAGE):
        _close_outage(history, line)
    if _has_started(history, line, Effect.STARTS_CONTROLLERS):
        _close_controller_stop(history, line)


def _apply_revival(history: RunHistory, line: Line) -> None:
    history.may_have_served |= history.generation.incoming_data in line["served"]
    for step in history.steps.keys() & line["repeats"]:
        history.steps[step] = StepState.UNKNOWN
    if history.in_outage and line.get("api_ready") is True:
        _close_outage(history, line)


def _apply_loss_count(history: RunHistory, line: Line) -> None:
    count = migrations.read_loss_count(line, (name for name in history.members if name not in history.absent))
    if count.failed and history.set_aside_writes:  # the count without a member that has returned is better than none
        return
    history.counts_by_generation.setdefault(history.generation.number, []).append(count)
    if line["event"] == Event.LOSS:
        history.loss = count
    else:
        history.discarded_by_generation[history.generation.number] = count


def _apply_command_start(history: RunHistory, line: Line) -> None:
    is_exposing_step = line.get("step") == history.step_with_effect(Effect.EXPOSES_DATA)
    if is_exposing_step and ".do." in line.get("key", ""):
        history.may_have_served = True
    if history.status in (RunStatus.OUTAGE, RunStatus.ROLLING_BACK):
        _open_outage_if_stopping(history, line)


def _apply_engine_start(history: RunHistory, line: Line) -> None:
    if owner := line.get("owner"):
        history.owners = (*history.owners, owner)


def _apply_adoption(history: RunHistory, line: Line) -> None:
    # A copy ends before its engine's last commands: a started step may have acted.
    history.may_have_served |= history.steps.get(history.step_with_effect(Effect.EXPOSES_DATA)) == StepState.ACTING
    history.take_back_command = ""
    history.superseded_at = None
    history.unapproved_digest = str(line.get("withheld", ""))
    history.status_claimed_by_copy = str(line.get("unproven", ""))
    if history.status_claimed_by_copy == "finishing":  # reported by too few hosts: ask the hosts themselves
        history.finishing = history.closed = False
    _apply_engine_start(history, line)


def _apply_source(history: RunHistory, line: Line) -> None:
    history.generation = replace(history.generation, source_host=line["source"], wal_cut=dict(line["cut"]))
    if isinstance(passed_over := line.get("passed_over"), list):
        base = history.generation.base_number
        wanted = history.wanted_back.get(base, WantedData())
        history.wanted_back[base] = wanted._replace(passed_over=tuple(map(str, passed_over)))


def _apply_election(history: RunHistory, line: Line) -> None:
    history.election_figures = dict(line["figures"])
    history.wanted_back[history.generation.base_number] = WantedData(tuple(line["with_data"]))
    if history.generation.data_to_restore == OLD_DATA:
        history.is_old_data_restorable = bool(line.get("restorable", True))


def _apply_closed(history: RunHistory, line: Line) -> None:
    history.closed = True
    history.ended_elsewhere = bool(line.get("elsewhere"))
    if history.ended_elsewhere and not history.superseded_at:
        history.superseded_at = line_time(line)
    history.closed_without = dict(line.get("without") or {})
    history.not_found_on += tuple(line.get("not_found_on", ()))
    history.kept = tuple(KeptPath(kept["host"], kept["path"], kept["reason"]) for kept in line.get("kept", ()))


def _apply_serving(history: RunHistory, line: Line) -> None:
    not_serving = {host: answer for host, answer in line["saw"].items() if answer != "yes"}
    history.served_at = "" if not_serving else line["at"]
    history.not_serving = not_serving if line.get("accepted") else {}
    history.failures_accepted |= bool(history.not_serving)


def _may_serve(line: Line) -> bool:
    """Return True if this line of the step that starts the API servers shows that one may be running.

    The start of the step does not: its first command has a separate line, written before the command is sent.
    """
    return line["to"] in (StepState.DONE, StepState.SKIPPED, StepState.FAILED, StepState.UNKNOWN)


def _begin_generation(history: RunHistory, line: Line) -> None:
    """Reset the steps, except those that all generations share."""
    earlier = EarlierGeneration(
        generation=history.generation,
        steps=history.steps,
        absent=history.absent,
        may_have_served=history.may_have_served,
        halted_from=history.halted_from,
        rollback_why=history.rollback_why,
        rollback_reason=history.rollback_reason,
        open_outage_start=history.outage_start if history.in_outage else None,
        controller_stops=tuple(history.controller_stops),
        edits=history.edits,
        unwritten_transactions=history.unwritten_transactions,
    )
    history.earlier_generations.append(earlier)
    history.generation_count = line["generation"]
    shared_steps = set(line["shared"])
    history.steps = {step: state for step, state in history.steps.items() if step in shared_steps}
    history.absent = {
        name: {step: state for step, state in states.items() if step in shared_steps}
        for name, states in history.absent.items()
    }
    history.may_have_served = False
    history.edits = NO_EDITS
    history.unwritten_transactions = None
    history.generation = Generation(
        number=line["generation"],
        data_to_restore=line["back_to"],
        base_number=line["base"],
        previous_status=RunStatus(line["from"]),
        token=line["token"],
        requested_source=line.get("named", ""),
        protects=line.get(PROTECTS) is True,
    )


def _undo_generation(history: RunHistory, line: Line) -> None:
    """Return to the state before this generation: its own outage ends, an earlier one continues."""
    earlier = history.earlier_generations.pop()
    previous_status = history.generation.previous_status
    if earlier.open_outage_start:
        history.outages = [outage for outage in history.outages if outage.start < earlier.open_outage_start]
        history.outages.append(Outage(earlier.open_outage_start))
    elif history.in_outage:  # the stop step was started, but stopped no API server
        _close_outage(history, line)
    if earlier.controller_stops and earlier.controller_stops[-1].end is None:
        history.controller_stops = list(earlier.controller_stops)
    else:
        _close_controller_stop(history, line)
    stop_step = history.step_with_effect(Effect.BEGINS_OUTAGE)
    has_started_services = history.steps.get(stop_step) == StepState.UNDONE
    history.generation = earlier.generation
    history.steps = earlier.steps
    if has_started_services and history.was_revived and history.steps.get(stop_step) == StepState.UNKNOWN:
        # A revival had opened that stop, so that no member starts under an API server. All members run now.
        history.steps[stop_step] = StepState.DONE
    history.may_have_served = earlier.may_have_served
    history.edits = earlier.edits
    history.unwritten_transactions = earlier.unwritten_transactions
    history.absent = {name: earlier.absent.get(name, dict(earlier.steps)) for name in history.absent}
    if previous_status in (RunStatus.PREPARING, RunStatus.OUTAGE, RunStatus.VERIFYING):
        history.halted_from = previous_status
    else:
        history.halted_from = earlier.halted_from
    history.rollback_why = earlier.rollback_why
    history.rollback_reason = earlier.rollback_reason


def _apply_status_change(history: RunHistory, line: Line) -> None:
    if "back_to" in line:
        _begin_generation(history, line)
    history.status = RunStatus(line["to"])
    history.why = line.get("why", "")
    history.reason = migrations.read_reason(history.header, line)
    history.manual_instructions = ()
    if "abandoned" in line and history.earlier_generations:
        _undo_generation(history, line)
        return
    if line["to"] == RunStatus.ROLLING_BACK and line["from"] != RunStatus.STUCK:
        history.rollback_why = history.why
        history.rollback_reason = history.reason
    if line["to"] == RunStatus.ROLLED_BACK and history.in_outage:  # undone before any API server was stopped
        _close_outage(history, line)
    if line["to"] == RunStatus.ROLLED_BACK:
        _close_controller_stop(history, line)
    if line["to"] == RunStatus.HALTED:
        history.halted_from = RunStatus(line["from"])


def _first_stop_step(history: RunHistory) -> str:
    return migrations.STOP_CONTROLLERS if history.is_unsigned else history.step_with_effect(Effect.BEGINS_OUTAGE)


def _open_outage_if_stopping(history: RunHistory, line: Line) -> None:
    """Start an outage with the first parked manifest: of the old API servers or, in a rollback, the started ones.

    If only the hosts know of the outage, it starts at the last line written before their report.
    """
    starts_services = False
    if history.generation.is_rollback:
        stopping_step = history.step_with_effect(Effect.BEGINS_OUTAGE)
        starts_services = ".undo." in line.get("key", "")  # undoing a stop step starts services
    elif history.status == RunStatus.ROLLING_BACK:
        stopping_step = history.step_with_effect(Effect.ENDS_OUTAGE)
    else:
        stopping_step = _first_stop_step(history)
    if line.get("step") != stopping_step or starts_services or history.in_outage:
        return
    earlier_lines = [earlier for earlier in history.lines if earlier["epoch"] < line["epoch"]]
    is_from_hosts = line["event"] != Event.BEGIN and bool(earlier_lines)
    start_line = earlier_lines[-1] if is_from_hosts else line
    history.outages.append(Outage(line_time(start_line)))
    if not history.are_controllers_stopped:
        history.controller_stops.append(Outage(line_time(start_line)))


def _has_started(history: RunHistory, line: Line, start: Effect) -> bool:
    """Return True if a step's line shows that services run again: by the step with this effect, or by an undo."""
    if line["to"] == StepState.UNDONE:
        return bool(line["step"] == history.step_with_effect(Effect.BEGINS_OUTAGE))
    return line["to"] in FINISHED and line["step"] == history.step_with_effect(start)


def _close_controller_stop(history: RunHistory, line: Line) -> None:
    if history.are_controllers_stopped:
        history.controller_stops[-1] = Outage(history.controller_stops[-1].start, end=line_time(line))


def _close_outage(history: RunHistory, line: Line) -> None:
    history.outages[-1] = Outage(history.outages[-1].start, end=line_time(line))
