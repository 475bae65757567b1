"""Find out whether an outage still holds, or somebody else has revived the cluster. Nothing here changes a host.

A journal says that the run has stopped the API servers. A colleague, or configuration management, may have started them
since, and even stopped them again. So there are two signs: an API server whose stop was proven is enabled or runs, or a
member's log has a client's write after the position that was noted with that proof. Only a yes counts: a silent host, a
failed question and an unfinished stop are no sign. For a cluster that was down, the position is also noted when the
stop begins, because that cluster may recover and fail again before the stop is proven.
"""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace

from runbook.base.errors import Halted
from runbook.base.text import listed
from runbook.control_plane.supervisors.registry import supervisor
from runbook.engine.probing import ask_once
from runbook.engine.run_handle import RunHandle
from runbook.engine.runs.entries import HostCommand, StepChange
from runbook.engine.runs.host_records import COMMAND_KEY, UNDO_STATES
from runbook.engine.runs.run_history import RunHistory
from runbook.hosts.programs.commands import path_in_run_dir
from runbook.operate import journalled_stakes
from runbook.operate.advice import run_commands
from runbook.plan.observations import ClusterState
from runbook.plan.services import API_SERVER, ETCD
from runbook.plan.stakes import ServiceLevel
from runbook.plan.states import FINISHED, NOT_BEGUN, ProbeVerdict, StepState
from runbook.plan.step import Command, Effect, Probe, Target, probe

STOPS = (Effect.BEGINS_OUTAGE, Effect.STOPS_ETCD)
API_STARTED = "somebody else has started the API server"
ETCD_STARTED = "somebody else has started etcd"
CLIENTS_WROTE = "clients have written to etcd during the outage, or this member was behind and has caught up"
POSITION_BEFORE_STOP_SECONDS = 5.0
"""The limit for reading a log's position before the stop, so that a hung disk hardly delays the restore."""
MAX_LOG_FILES = 100
"""The newest files of a member's log that the journal notes. etcd keeps five, and more only until its next snapshot."""


@dataclass(frozen=True)
class Signs:
    """The hosts that show each sign, and the members that have the incoming data in place."""

    api_started: Collection[str]
    etcd_started: Collection[str]
    written: Collection[str]
    swapped: Collection[str]

    def describe_hosts(self) -> dict[str, str]:
        """Return each host's gravest sign."""
        return {
            **dict.fromkeys(self.etcd_started, ETCD_STARTED),
            **dict.fromkeys(self.written, CLIENTS_WROTE),
            **dict.fromkeys(self.api_started, API_STARTED),
        }


def read_log_positions(run: RunHandle, timeout: float | None = None) -> dict[str, str]:
    """Return where each member's log ends now, for a journal line about the stop of the API servers."""
    commands = {}
    for target in run.executor.members:
        command = run.procedure.outage_questions.log_position_command(target)
        commands[target.name] = [replace(command, timeout=timeout or command.timeout)]
    answers = run.hosts.ask(commands)
    return {host: " ".join(answer.out.split()[-MAX_LOG_FILES:]) for host, (answer,) in answers.items() if answer.ok}


def was_accepted_as_down(history: RunHistory) -> bool:
    """Return True if a restore was accepted for a cluster to which no client could write.

    A cluster that has started again empty also counts as down, but its API servers write all the time.
    """
    if history.generation.is_rollback or history.repairs or history.is_on_fresh_hosts:
        return False
    accepted = journalled_stakes.accepted_stakes(history)
    has_other_data = any(seen.hosts_with_other_data for seen in ClusterState.among(history.findings))
    return accepted is not None and accepted.service is ServiceLevel.DOWN and not has_other_data


def find_revival(run: RunHandle) -> dict[str, object] | None:
    """Return the fields of the journal's line ``revived``; None if the outage holds, or there is none."""
    if not _is_within_outage(run.history):
        return None
    signs = _ask_for_signs(run)
    if not signs.describe_hosts():
        return None
    api_hosts = [target for target in run.executor.nodes if target.name in signs.api_started]
    return {
        "saw": signs.describe_hosts(),
        "served": _name_served_data(run, signs),
        "api_ready": bool(_find_confirming(run, api_hosts, run.procedure.outage_questions.probe_api_ready)),
        "repeats": _list_steps_to_repeat(run, signs),
    }


def find_ready_despite_unfinished_stop(run: RunHandle) -> list[str]:
    """Return the hosts whose API server is ready, if a restore has begun to stop them and has not proven that stop.

    That is no revival, because nobody need have started anything. But clients have not lost the API, so the run is
    as good as before its outage.
    """
    history = run.history
    if history.generation.is_rollback or history.was_revived or history.is_on_fresh_hosts:
        return []
    if not _is_within_outage(history) or _find_proof_of_stop(history):
        return []
    api_hosts = [target for target in run.executor.nodes if target.runs_service(API_SERVER)]
    return _find_confirming(run, api_hosts, run.procedure.outage_questions.probe_api_ready)


def may_have_served_during_halt(run: RunHandle) -> bool:
    """Return True if a working cluster has an API server whose stop was begun, and is not seen to be done.

    That API server may have taken writes during the halt, even if its host is silent again. The log's position cannot
    show that, because a working cluster writes until its stop. So the objects must be compared once more.
    """
    history = run.history
    if history.is_on_fresh_hosts or was_accepted_as_down(history):
        return False
    if not _is_within_outage(history) or _find_proof_of_stop(history):
        return False
    stop_id = history.step_with_effect(Effect.BEGINS_OUTAGE)
    never_asked = {name for name, steps in history.absent.items() if steps.get(stop_id, StepState.PENDING) in NOT_BEGUN}
    seen_stopped = {host for host, answer in history.last_change(stop_id).saw.items() if answer == ProbeVerdict.YES}
    in_doubt = {node.name for node in run.plan.api_hosts} - never_asked - seen_stopped
    present = [target for target in run.executor.nodes if target.name in in_doubt]
    return bool(in_doubt.difference(_find_confirming(run, present, run.procedure.step(stop_id).done)))


def require_swap_completable(run: RunHandle) -> None:
    """Raise Halted if a member has swapped back already: it cannot get the data that the others have served."""
    history = run.history
    swap_id = history.step_with_effect(Effect.REPLACES_DATA)
    changes = [change for change in history.entries(StepChange) if change.generation == run.generation.number]
    if not any(change.step == swap_id and change.to in UNDO_STATES for change in changes):
        return
    members = run.executor.members
    swapped = _find_confirming(run, members, run.procedure.outage_questions.probe_swapped)
    swapped_back = [target.name for target in members if target.name not in swapped]
    if not swapped_back:
        return
    sentences = run.describe_situation()
    rollback = run_commands.rollback_command(history, history.run_id).command
    note = "rolls the other hosts back; these join at the next `runbook resume`"
    sentences["next"] = tuple(run_commands.advice_without_hosts(history, rollback, swapped_back, note))
    raise Halted(
        f"clients may have used the {run.generation.incoming_data} data, which {listed(swapped_back)} no longer "
        "has in place; nothing was stopped",
        reference="data-was-served",
        **sentences,
    )


def _is_within_outage(history: RunHistory) -> bool:
    """Return True from the run's first stop until it may have started an API server itself."""
    if history.repairs or history.may_have_served:
        return False
    has_begun = history.has_effect_begun(Effect.BEGINS_OUTAGE) or history.has_effect_begun(Effect.REPLACES_DATA)
    is_starting_again = any(history.state_of_effect(effect) in UNDO_STATES for effect in STOPS)
    is_swapped_back = history.state_of_effect(Effect.REPLACES_DATA) is StepState.UNDONE
    return has_begun and not (is_starting_again or is_swapped_back)


def _ask_for_signs(run: RunHandle) -> Signs:
    history = run.history
    members = run.executor.members
    questions = run.procedure.outage_questions
    swapped = []
    if history.has_effect_begun(Effect.REPLACES_DATA):
        swapped = _find_confirming(run, members, questions.probe_swapped)

    etcd_started = []
    if history.state_of_effect(Effect.STOPS_ETCD) in FINISHED and not history.has_effect_begun(Effect.STARTS_ETCD):
        etcd_started = _find_started(run, members, ETCD)

    proof = _find_proof_of_stop(history)
    positions = proof.log_positions if proof else _find_positions_before_stop(run)
    # Restored data begins a new log, so every write in it counts.
    comparable = [target for target in members if target.name in swapped or target.name in positions]

    def probe_clients_wrote(target: Target) -> Probe:
        return questions.probe_clients_wrote(target, str(positions.get(target.name, "")), target.name in swapped)

    written = _find_confirming(run, comparable, probe_clients_wrote)
    return Signs(_find_started(run, _find_proven_stops(run), API_SERVER), etcd_started, written, swapped)


def _find_positions_before_stop(run: RunHandle) -> dict[str, str]:
    """Return where the logs of a cluster that was down ended when its stop began. One that serves now is no revival."""
    history = run.history
    if not was_accepted_as_down(history):
        return {}
    step_id = history.step_with_effect(Effect.BEGINS_OUTAGE)
    since = _last_revival_seq(history)
    positions: dict[str, str] = {}
    for change in history.entries(StepChange):
        if change.step == step_id and change.to == StepState.ACTING and change.seq > since:
            positions = change.log_positions | positions
    return {} if positions and find_ready_despite_unfinished_stop(run) else positions


def _find_proof_of_stop(history: RunHistory) -> StepChange | None:
    """Return the line that has all API servers as stopped. It counts until the run sends that stop again."""
    step_id = history.step_with_effect(Effect.BEGINS_OUTAGE)
    proofs = [
        change
        for change in history.entries(StepChange)
        if change.step == step_id and change.generation == history.generation.number and not change.returning_node
        if change.to in FINISHED
    ]
    if not proofs:
        return None
    commands = history.entries(HostCommand)
    was_sent_again = any(command.step == step_id and command.seq > proofs[-1].seq for command in commands)
    return proofs[-1] if history.steps[step_id] in FINISHED or not was_sent_again else None


def _find_proven_stops(run: RunHandle) -> list[Target]:
    """Return the hosts on which the API server was seen to be gone. On new machines, none has ever run."""
    history = run.history
    api_hosts = [target for target in run.executor.nodes if target.runs_service(API_SERVER)]
    step_id = history.step_with_effect(Effect.BEGINS_OUTAGE)
    if not step_id or _find_proof_of_stop(history):
        return api_hosts
    answers = history.last_change(step_id).saw
    proven = {host for host, answer in answers.items() if answer == ProbeVerdict.YES}

    # A stop waits until its services are gone, and outlives the engine that has sent it.
    last_keys = {}
    for command in history.entries(HostCommand):
        if command.step == step_id and command.seq > _last_revival_seq(history):
            last_keys[command.host] = command.key
    stop = run.procedure.step(step_id)
    fully_sent = [
        target
        for target in api_hosts
        if _is_last_command(last_keys.get(target.name, ""), history, command_count=len(stop.do(target)))
    ]
    proven.update(_find_confirming(run, fully_sent, lambda target: _probe_succeeded(target, last_keys[target.name])))
    return [target for target in api_hosts if target.name in proven]


def _last_revival_seq(history: RunHistory) -> int:
    return max((revival.seq for revival in history.revivals), default=0)


def _is_last_command(key: str, history: RunHistory, *, command_count: int) -> bool:
    """Return True for the key of the last command of a step's ``do`` in the newest generation."""
    parts = COMMAND_KEY.fullmatch(key)
    if not parts or parts["direction"] != "do":
        return False
    return int(parts["generation"] or 0) == history.generation.number and key.endswith(f".{command_count - 1}")


def _probe_succeeded(target: Target, key: str) -> Probe:
    read_exit_code = Command(("cat", "--", path_in_run_dir(target, f"commands/{key}.rc")), target.plan.timeouts.command)
    return probe("the stop has ended well", read_exit_code, lambda result: "" if result.out == "0\n" else "it has not")


def _find_started(run: RunHandle, targets: Sequence[Target], service: str) -> list[str]:
    """Return the hosts on which the service is enabled or running.

    Both are asked, because an enabled service may be between two crashes, and a running service may have been started
    from another manifest.
    """
    enabled = _find_confirming(run, targets, lambda target: supervisor(target).enabled(service))
    others = [target for target in targets if target.name not in enabled]
    return [*enabled, *_find_running(run, others, service)]


def _find_running(run: RunHandle, targets: Sequence[Target], service: str) -> list[str]:
    return _find_confirming(run, targets, lambda target: supervisor(target).running(service))


def _find_confirming(run: RunHandle, targets: Sequence[Target], build_probe: Callable[[Target], Probe]) -> list[str]:
    answers = ask_once(run.hosts, {target.name: build_probe(target) for target in targets})
    return [host for host, answer in answers.items() if answer.is_yes]


def _name_served_data(run: RunHandle, signs: Signs) -> list[str]:
    """Return which data clients may have used. In the middle of a swap, an API server gets that of the majority."""
    generation = run.generation
    served = {generation.incoming_data if host in signs.swapped else generation.outgoing_data for host in signs.written}
    if signs.api_started:
        is_majority_swapped = 2 * len(signs.swapped) > len(run.plan.members)
        served.add(generation.incoming_data if is_majority_swapped else generation.outgoing_data)
    return sorted(served)


def _list_steps_to_repeat(run: RunHandle, signs: Signs) -> list[str]:
    """Return the IDs of the steps that must run again because somebody else has started services.

    No data may be moved while a service runs, and no member may start while an API server runs.
    """
    history = run.history
    members = run.executor.members
    is_swap_finished = history.state_of_effect(Effect.REPLACES_DATA) in FINISHED
    effects: list[Effect] = []
    if not is_swap_finished and len(signs.swapped) < len(members):
        effects += STOPS
    elif signs.api_started and len(_find_running(run, members, ETCD)) < len(members):
        effects.append(Effect.BEGINS_OUTAGE)
    if not is_swap_finished:  # one that was being undone is open again
        effects.append(Effect.REPLACES_DATA)
    return [history.step_with_effect(effect) for effect in effects if history.has_effect_begun(effect)]
