"""Replay a journal: each event changes the state of the run (:class:`runbook.runs.run_state.RunState`)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace

from runbook.model.counted_loss import Count
from runbook.model.events import Event
from runbook.model.generation import OLD, Generation
from runbook.model.own_step import SKIPPED_STEPS
from runbook.model.reason import PAUSED
from runbook.model.states import FINISHED, StepState
from runbook.model.step import Effect
from runbook.runs import first_release
from runbook.runs.journal import Line
from runbook.runs.own_steps import first_records
from runbook.runs.run_state import ADOPTED, Earlier, RunState, at


def replay_by(effects: Mapping[Effect, str], lines: Sequence[Line]) -> RunState:
    """Replay the lines. Unknown events are skipped, so that older programs can read newer journals."""
    past = RunState(effects, lines=lines)
    for line in lines:
        update(past, line)
    return past


def update(past: RunState, line: Line) -> None:
    """Apply one more line of the journal."""
    if past.own:
        _own_steps(past, line)
    match line["event"]:
        case Event.STEP:
            _step(past, line)
        case Event.BEGIN | Event.BEGUN:
            _begin(past, line)
        case Event.RUN:
            past.header, past.run = dict(line), line["run"]
            past.own = first_records(line)
        case Event.BOUND:
            # Take values that were unknown at the first line.
            past.header |= {key: line[key] for key in ("snapshot_sha256", "preview_digest")}
        case Event.STATE:
            _state(past, line)
        case Event.ENGINE:
            _engine(past, line)
        case Event.BUILD:
            past.other_steps = dict(line["running"])
        case Event.ADOPTED:
            _adopted(past, line)
        case Event.ABSENT:
            past.absent |= {name: dict(past.steps) for name in line["hosts"] if name not in past.absent}
        case Event.PRESENT:
            past.absent.pop(line["host"], None)
        case Event.ELECTION:
            _election(past, line)
        case Event.SOURCE:
            _source(past, line)
        case Event.GENERATION:
            past.back = replace(past.back, **{key: line[key] for key in ("sha256", "revision", "bump", "token")})
        case Event.FINISHING:
            past.finishing = True
        case Event.SETTINGS:
            past.settings_base, past.settings_sha256 = line["base"], line.get("sha256", "")
            past.withheld = str(line.get("withheld", ""))
        case Event.LOCAL:
            past.withheld = "" if line["digest"] == past.withheld else past.withheld
        case Event.PROVEN:
            past.unproven = ""
        case Event.EVIDENCE:
            # Too few hosts report the step, so it does not count as started; but there may be writes.
            past.served |= line["step"] == past.step_that(Effect.EXPOSES_DATA)
        case Event.CLOSED:
            _closed(past, line)
        case Event.ACCEPTED:
            past.accepted = True
        case Event.SERVING:
            _serving(past, line)
        case Event.MANIFEST:
            accepted = {key: str(line[key]) for key in ("at", "host", "file", "was", "is")}
            past.manifests = (*past.manifests, accepted)
        case Event.CONSENT:
            past.consented = True
        case Event.LOSS | Event.DISCARDED:
            _counted(past, line)
        case Event.CARD:
            past.by_hand = tuple(line["lines"])
        case Event.SUPERSEDED:
            past.superseded, past.superseded_at = line["adopt"], past.superseded_at or at(line)


def _own_steps(past: RunState, line: Line) -> None:
    if record := past.own.get(str(line.get("step"))):
        record.take(line)
    elif line["event"] == Event.STATE and line.get("reason") == PAUSED and past.current in past.own:
        past.own[past.current].has_paused = True
    elif line["event"] == Event.SKIP:
        for step in past.own.keys() & line[SKIPPED_STEPS]:
            past.own[step].is_to_skip = True


def _step(past: RunState, line: Line) -> None:
    if "joining" in line:
        past.absent.setdefault(line["joining"], {})[line["step"]] = StepState(line["to"])
        return
    past.served |= line["step"] == past.step_that(Effect.EXPOSES_DATA) and _may_serve(line)
    past.steps.pop(line["step"], None)
    past.steps[line["step"]] = StepState(line["to"])
    if line["step"] == _first_stop(past) and line["trigger"] == ADOPTED:
        _outage_begins(past, line)
    _outage(past, line)


def _counted(past: RunState, line: Line) -> None:
    count = Count.from_stored(line)
    if count.failed and past.replaced:  # the count without a member that has returned is better than none
        return
    if line["event"] == Event.LOSS:
        past.loss = count
    else:
        past.discarded[past.back.number] = count


def _begin(past: RunState, line: Line) -> None:
    past.served |= line.get("step") == past.step_that(Effect.EXPOSES_DATA) and ".do." in line.get("key", "")
    if past.state in ("outage", "rolling-back"):
        _outage_begins(past, line)


def _engine(past: RunState, line: Line) -> None:
    past.owners = (*past.owners, *([line["owner"]] if line.get("owner") else []))


def _adopted(past: RunState, line: Line) -> None:
    # A copy ends before its engine's last commands: a started step may have acted.
    past.served |= past.steps.get(past.step_that(Effect.EXPOSES_DATA)) == StepState.ACTING
    past.superseded, past.superseded_at = "", None
    past.withheld, past.unproven = str(line.get("withheld", "")), str(line.get("unproven", ""))
    if past.unproven == "finishing":  # reported by too few hosts: ask the hosts themselves
        past.finishing = past.closed = False
    _engine(past, line)


def _source(past: RunState, line: Line) -> None:
    past.back = replace(past.back, source=line["source"], cut=dict(line["cut"]))
    if past.back.to == OLD:
        passed_over = line.get("passed_over")
        past.passed_over = tuple(map(str, passed_over)) if isinstance(passed_over, list) else ()


def _election(past: RunState, line: Line) -> None:
    past.election = dict(line["figures"])
    if past.back.to == OLD:
        past.wanted_back = tuple(line["with_data"])
        past.restorable = bool(line.get("restorable", True))


def _closed(past: RunState, line: Line) -> None:
    past.closed = True
    past.elsewhere = bool(line.get("elsewhere"))
    past.superseded_at = past.superseded_at or (at(line) if past.elsewhere else None)
    past.left = dict(line.get("without") or {})
    past.not_found_on += tuple(line.get("not_found_on", ()))


def _serving(past: RunState, line: Line) -> None:
    bad = {host: answer for host, answer in line["saw"].items() if answer != "yes"}
    past.served_at = "" if bad else line["at"]
    past.not_serving = bad if line.get("accepted") else {}
    past.accepted |= bool(past.not_serving)


def _may_serve(line: Line) -> bool:
    """Return True if this line of the step that starts the API servers shows that one may be running.

    The start of the step does not: its first command has a separate line, written before the command is sent.
    """
    return line["to"] in (StepState.DONE, StepState.SKIPPED, StepState.FAILED, StepState.UNKNOWN)


def _generation_begins(past: RunState, line: Line) -> None:
    """Reset the steps, except those that all generations share."""
    down = past.outage_from if past.in_outage else None
    why, reason = past.rollback_why, past.rollback_reason
    before = Earlier(past.back, past.steps, past.absent, past.served, past.halted_from, why, reason, down)
    past.earlier.append(before)
    past.generations = line["generation"]
    shared = set(line["shared"])
    past.steps = {step: state for step, state in past.steps.items() if step in shared}
    past.absent = {
        name: {step: state for step, state in states.items() if step in shared} for name, states in past.absent.items()
    }
    past.served = False
    past.back = Generation(line["generation"], line["back_to"], line["base"], line["from"], line["token"])
    past.back = replace(past.back, named=line.get("named", ""))


def _generation_undone(past: RunState, line: Line) -> None:
    """Return to the state before this generation: its own outage ends, an earlier one continues."""
    before, was = past.earlier.pop(), past.back.was
    if before.down:
        past.outages = [*(known for known in past.outages if known[0] < before.down), (before.down, None)]
    elif past.in_outage:  # the stop step was started, but stopped no API server
        past.outages[-1] = (past.outages[-1][0], at(line))
    past.back, past.steps, past.served = before.back, before.steps, before.served
    past.absent = {name: before.absent.get(name, dict(before.steps)) for name in past.absent}
    past.halted_from = was if was in ("preparing", "outage", "verifying") else before.halted_from
    past.rollback_why, past.rollback_reason = before.rollback_why, before.rollback_reason


def _state(past: RunState, line: Line) -> None:
    if "back_to" in line:
        _generation_begins(past, line)
    past.state, past.why, past.reason, past.by_hand = line["to"], line.get("why", ""), line.get("reason", ""), ()
    if past.unsigned:
        past.reason = first_release.reason(past.why)
    if "abandoned" in line and past.earlier:
        _generation_undone(past, line)
        return
    if line["to"] == "rolling-back" and line["from"] != "stuck":
        past.rollback_why, past.rollback_reason = past.why, past.reason
    if line["to"] == "rolled-back" and past.in_outage:  # undone before any API server was stopped
        past.outages[-1] = (past.outages[-1][0], at(line))
    if line["to"] == "halted":
        past.halted_from = line["from"]


def _first_stop(past: RunState) -> str:
    return first_release.STOP_CONTROLLERS if past.unsigned else past.step_that(Effect.BEGINS_OUTAGE)


def _outage_begins(past: RunState, line: Line) -> None:
    """Start an outage with the first parked manifest: of the old API servers or, in a rollback, the started ones.

    If only the hosts know of the outage, it starts at the last line written before their report.
    """
    stops = past.step_that(Effect.ENDS_OUTAGE) if past.state == "rolling-back" else _first_stop(past)
    starts = False
    if past.back.number:
        stops = past.step_that(Effect.BEGINS_OUTAGE)
        starts = ".undo." in line.get("key", "")  # undoing a stop step starts services
    if line.get("step") != stops or starts or past.in_outage:
        return
    earlier = [before for before in past.lines if before["epoch"] < line["epoch"]]
    learned = line["event"] != Event.BEGIN and bool(earlier)
    past.outages.append((at(earlier[-1] if learned else line), None))


def _outage(past: RunState, line: Line) -> None:
    """End the outage when the last API server is ready, restored or old."""
    step, to = line["step"], line["to"]
    served = (step == past.step_that(Effect.ENDS_OUTAGE) and to in FINISHED) or (
        step == past.step_that(Effect.BEGINS_OUTAGE) and to == StepState.UNDONE
    )
    if past.in_outage and served:
        past.outages[-1] = (past.outages[-1][0], at(line))
