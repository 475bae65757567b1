"""Find steps that hosts have started or undone but that an older copy of the journal lacks.

Each changing command leaves its key on its host, and the key names its step. If the journal lacked a started step, a
rollback would not undo the step or ask for consent. So the step is added to the journal before the run continues.

Keys are not signed, and a host may have forged one. A step therefore counts as started if more than half of its hosts
have a key of that step or of a later one. For the first step that the journal has not reached, one host is enough: a
killed engine may have started it only there. All other keys only add caution: if any host reports a started API server,
a rollback asks for consent.
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from runbook.engine.runs.entries import HostCommand
from runbook.engine.runs.run_history import RunHistory
from runbook.plan.events import Event
from runbook.plan.run_status import ROLLBACK_STATUSES, RunStatus, Trigger
from runbook.plan.states import FINISHED, StepState
from runbook.plan.step import Effect, Phase, Step, Target

COMMAND_KEY = re.compile(
    r"(?P<step>[A-Za-z]+(?:-[0-9]{1,3})?)(?:@(?P<generation>[0-9]{1,6}))?"
    r"\.(?P<direction>do|undo)\.[0-9]{1,19}\.[0-9]{1,9}\.[0-9]{1,9}"
)
"""Key of a command (``Executor.run_actions``, ``transport.Hosts.act``): step, generation (none for 0), do or undo."""
STATUS_BY_PHASE = {
    Phase.PREPARE: RunStatus.PREPARING,
    Phase.OUTAGE: RunStatus.OUTAGE,
    Phase.REPAIR: RunStatus.REPAIRING,
    Phase.VERIFY: RunStatus.VERIFYING,
}
"""State of a run after its engine was killed, by the phase of the current step."""
MAX_COMMANDS_PER_HOST = 20
"""Maximum number of commands recorded for the current step on each host."""
UNDO_STATES = (StepState.UNDOING, StepState.UNDONE, StepState.STUCK)


class _CommandKey(NamedTuple):
    """What the key of a command says about its step."""

    step: str
    direction: str
    """``do`` or ``undo``."""


@dataclass(frozen=True)
class MissingLine:
    """A new line for the journal."""

    event: Event
    fields: Mapping[str, object]
    step: str = ""
    host: str = ""


@dataclass(frozen=True)
class UnrecordedSteps:
    """Steps that hosts have started, or started to undo, but that the journal lacks, with those hosts.

    ``begun_by_too_few_hosts``: steps that too few hosts report.
    """

    begun: Mapping[str, Sequence[str]]
    undo_begun: Mapping[str, Sequence[str]]
    begun_by_too_few_hosts: Mapping[str, Sequence[str]]
    step_names: Mapping[str, str]

    def messages(self) -> list[str]:
        """Return the evidence as messages for people."""
        kinds = (("started", self.begun), ("being undone", self.undo_begun))
        confirmed = [
            f"{', '.join(hosts)}: `{self.step_names[step]}` was {progress} there; "
            "this was missing from the journal, and was added to it"
            for progress, steps in kinds
            for step, hosts in steps.items()
        ]
        return confirmed + [
            f"{', '.join(hosts)}: `{self.step_names[step]}` was started or undone there, but no other host confirms it"
            for step, hosts in self.begun_by_too_few_hosts.items()
        ]


def gather_evidence(
    commands: Mapping[str, Sequence[str]], history: RunHistory, steps: Sequence[Step], nodes: Sequence[Target] = ()
) -> UnrecordedSteps:
    """Compare the commands started on each host with the journal. Absent nodes are recorded separately.

    ``nodes`` are those that take part. Without them, every host in ``commands`` counts for every step.
    """
    step_ids = [step.id() for step in steps]
    keys_by_host = {
        host: {key for key in _parse_command_keys(key_texts, history) if key.step in step_ids}
        for host, key_texts in commands.items()
        if host not in history.absent
    }
    begun: dict[str, list[str]] = {}
    undo_begun: dict[str, list[str]] = {}
    doubtful: dict[str, list[str]] = {}
    for index, step in enumerate(step_ids):
        voter_count = _count_voting_hosts(steps[index], nodes) or len(keys_by_host)
        majority = voter_count // 2 + 1
        this_and_later_steps = step_ids[index:]

        started_on = _hosts_with_command(keys_by_host, [step])
        if started_on and not history.has_begun(step):
            reached_on = _hosts_with_command(keys_by_host, this_and_later_steps)
            is_confirmed = len(reached_on) >= majority or _is_next_step(history, step_ids, step)
            hosts_by_step = begun if is_confirmed else doubtful
            hosts_by_step.setdefault(step, []).extend(started_on)

        undone_on = _hosts_with_command(keys_by_host, [step], directions=("undo",))
        if undone_on and history.steps.get(step) not in UNDO_STATES:
            undoing_on = _hosts_with_command(keys_by_host, this_and_later_steps, directions=("undo",))
            hosts_by_step = undo_begun if len(undoing_on) >= majority else doubtful
            known_hosts = hosts_by_step.get(step, [])
            hosts_by_step[step] = known_hosts + [host for host in undone_on if host not in known_hosts]
    return UnrecordedSteps(begun, undo_begun, doubtful, {step.id(): step.name() for step in steps})


def _hosts_with_command(
    keys_by_host: Mapping[str, set[_CommandKey]], step_ids: Sequence[str], directions: Sequence[str] = ("do", "undo")
) -> list[str]:
    """Return the hosts that have started a command of one of these steps."""
    wanted_keys = {_CommandKey(step, direction) for step in step_ids for direction in directions}
    return [host for host, keys in keys_by_host.items() if keys & wanted_keys]


def _count_voting_hosts(step: Step, nodes: Sequence[Target]) -> int:
    """Return of how many hosts a majority must agree: only those with the step's service have its keys."""
    return sum(not step.service or target.runs_service(step.service) for target in nodes)


def _parse_command_keys(key_texts: Sequence[str], history: RunHistory) -> set[_CommandKey]:
    """Return the keys of the newest generation: earlier ones are over."""
    keys = set()
    for text in key_texts:
        match = COMMAND_KEY.fullmatch(text)
        if match and int(match["generation"] or 0) == history.generation.number:
            keys.add(_CommandKey(match["step"], match["direction"]))
    return keys


def _is_undoing(history: RunHistory) -> bool:
    """Return True if steps are being undone. The steps of a generation run forward, even in a rollback."""
    return history.is_undoing_generation if history.generation.is_rollback else history.status in ROLLBACK_STATUSES


def _is_next_step(history: RunHistory, step_ids: Sequence[str], step: str) -> bool:
    """Return True if the run goes forward and ``step`` is next: all earlier steps are done."""
    earlier_steps = step_ids[: step_ids.index(step)]
    return not _is_undoing(history) and all(history.steps.get(name) in FINISHED for name in earlier_steps)


def missing_command_lines(commands: Mapping[str, Sequence[str]], history: RunHistory) -> list[MissingLine]:
    """Return a line for each command of the current step that a host has recorded but the journal lacks.

    A copy of a journal ends before its engine's last commands, and the first of them may have started the outage.
    """
    key_prefix = history.current_step
    if history.generation.is_rollback:
        key_prefix += f"@{history.generation.number}"
    key_pattern = re.compile(rf"{key_prefix}[.](do|undo)[.][0-9]{{1,19}}[.][0-9]{{1,9}}[.][0-9]{{1,9}}")
    keys_by_host = {
        name: [key for key in command_keys if key_pattern.fullmatch(key)][:MAX_COMMANDS_PER_HOST]
        for name, command_keys in commands.items()
    }
    journalled = {(command.host, command.key) for command in history.entries(HostCommand)}
    return [
        MissingLine(Event.BEGUN, {"key": key}, history.current_step, name)
        for name, keys in keys_by_host.items()
        if name not in history.absent
        for key in keys
        if (name, key) not in journalled
    ]


def evidence_lines(evidence: UnrecordedSteps, history: RunHistory, steps: Sequence[Step]) -> list[MissingLine]:
    """Return the lines that add the evidence to the journal, in order."""
    is_undoing = _is_undoing(history) or bool(evidence.undo_begun)
    newest = next((step for step in reversed(steps) if step.id() in evidence.begun), None)
    missing_lines = []
    if newest:
        step_ids = [step.id() for step in steps]
        missing_lines += _step_lines(evidence, history, step_ids, newest.id(), is_undoing=is_undoing)

    new_status = _choose_status(evidence, history, newest, is_undoing=is_undoing)
    if new_status != history.status:
        why = "the hosts have run commands that are missing from the journal"
        missing_lines.append(MissingLine(Event.STATE, {"from": history.status, "to": new_status, "why": why}))

    exposing_step = history.step_with_effect(Effect.EXPOSES_DATA)
    reporting_hosts = evidence.begun_by_too_few_hosts.get(exposing_step, ())
    if reporting_hosts and not history.may_have_served:
        missing_lines.append(MissingLine(Event.EVIDENCE, {"hosts": list(reporting_hosts)}, exposing_step))
    return missing_lines


def _choose_status(
    evidence: UnrecordedSteps, history: RunHistory, newest: Step | None, *, is_undoing: bool
) -> RunStatus:
    """Return the run's status in view of the evidence, in which ``newest`` is the last step that has begun."""
    if evidence.undo_begun and history.status not in ROLLBACK_STATUSES:
        return RunStatus.ROLLING_BACK
    if newest is None:
        return history.status
    if history.status == RunStatus.ROLLED_BACK:
        # It is not really stuck. From this state, a rollback continues, and asks for consent if necessary.
        return RunStatus.STUCK
    if history.generation.is_rollback:
        return history.status if history.status in ROLLBACK_STATUSES else RunStatus.ROLLING_BACK
    return history.status if is_undoing else STATUS_BY_PHASE[newest.phase]


def _step_lines(
    evidence: UnrecordedSteps, history: RunHistory, step_ids: Sequence[str], newest: str, *, is_undoing: bool
) -> list[MissingLine]:
    """Return lines for all steps up to the newest one that was started.

    If the run goes forward, earlier steps are done, because a barrier precedes each step. In a rollback, no step counts
    as done: each is undone, which is harmless on a host that never started it.
    """
    missing_lines = []
    for step in step_ids[: step_ids.index(newest) + 1]:
        state = history.steps.get(step, StepState.PENDING)
        if state in FINISHED or (is_undoing and history.has_begun(step)):
            continue
        is_done = step != newest and not is_undoing
        answers = dict.fromkeys(evidence.begun[newest], "yes" if is_done else "no: a command of this step was started")
        fields = {
            "from": state,
            "to": StepState.DONE if is_done else StepState.UNKNOWN,
            "trigger": Trigger.ADOPT,
            "saw": answers,
        }
        missing_lines.append(MissingLine(Event.STEP, fields, step))
    return missing_lines
