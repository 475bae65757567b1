"""Decide what `finish` may delete, from the journal alone.

A directory with etcd's data is deleted only if :func:`judge_directories` has evidence about that very copy. Every other
one stays on its host, also one of which the journal knows nothing.
"""

from collections.abc import Iterator, Mapping, Sequence

from runbook.engine.runs.run_history import RunHistory
from runbook.operate import journalled_stakes
from runbook.operate.advice.run_commands import listing_command
from runbook.operate.before_the_run import hosts_with_other_data, voters_before_repair
from runbook.plan import check_ids
from runbook.plan.generation import generation_tag
from runbook.plan.hidden_directories import HiddenDirectory, repair_tag
from runbook.plan.kept_files import MANIFESTS_ENDING, KeepReason, RemovalReason, Verdict
from runbook.plan.observations import LossFigures
from runbook.plan.repair_order import nodes_discarding_writes
from runbook.plan.run_status import ROLLBACK_STATUSES
from runbook.plan.stakes import Loss, ServiceLevel, Stakes
from runbook.plan.states import FINISHED, NOT_BEGUN, StepState
from runbook.plan.step import Effect
from runbook.snapshots.comparison.amount import Counted, objects_found
from runbook.snapshots.comparison.count import LossCount


def judge_directories(history: RunHistory) -> list[Verdict]:
    """Return a verdict on each directory that the run may have set aside. A host need not have all of them."""
    judge = _judge_repair if history.repairs else _judge_restore
    # A repair leaves the manifests that it has parked in the kubelet's directory, so it never needs its copies.
    half_way = [] if history.repairs else _list_nodes_left_half_way(history)
    verdicts = [Verdict(host, f"{history.run_id}{MANIFESTS_ENDING}", KeepReason.LEFT_HALF_WAY) for host in half_way]
    for host in history.members:
        for name, ground in judge(history, host):
            verdicts.append(Verdict(host, name, KeepReason.LEFT_HALF_WAY if host in half_way else ground))
    return verdicts


def list_removable(run_id: str, verdicts: Sequence[Verdict], host: str) -> list[str]:
    """Return the names that `finish` may remove on a host. Copies of manifests are no data, and need no evidence."""
    grounds = {verdict.name: verdict.ground for verdict in verdicts if verdict.host == host}
    names = [name for name, ground in grounds.items() if isinstance(ground, RemovalReason)]
    manifests = f"{run_id}{MANIFESTS_ENDING}"
    return names if manifests in grounds else [*names, manifests]


def _judge_repair(history: RunHistory, host: str) -> Iterator[tuple[str, RemovalReason | KeepReason]]:
    for index, repair in enumerate(history.repairs):
        if repair.changes_members and repair.target == host:
            yield HiddenDirectory.OLD.name_for(repair_tag(history.run_id, index)), _judge_former_member(history, host)


def _judge_former_member(history: RunHistory, host: str) -> RemovalReason | KeepReason:
    """Judge the data that a repair has set aside.

    A voter that only shared the history of a serving quorum has no write that the quorum lacks, even if its disk is
    damaged.
    """
    if history.is_given_up or host in history.absent:
        return KeepReason.LEFT_HALF_WAY
    if host in nodes_discarding_writes(history.repairs):
        return RemovalReason.LOSS_ACCEPTED
    if host in hosts_with_other_data(history):
        return KeepReason.UNCOMPARED
    if any(finding.check == check_ids.NEWER_DATA and finding.host == host for finding in history.findings):
        return RemovalReason.NOTHING_LOST
    voters = voters_before_repair(history)
    if voters and host in (*voters.serving, *voters.down):
        return RemovalReason.IN_QUORUM
    return KeepReason.UNCOMPARED


def _judge_restore(history: RunHistory, host: str) -> Iterator[tuple[str, RemovalReason | KeepReason]]:
    generations = {generation.generation.number: generation for generation in _list_generations(history)}
    for number in range(history.generation_count + 1):
        tag = generation_tag(history.run_id, number)
        generation = generations.get(number)  # a rollback can be abandoned only before it has served
        if not (generation and generation.may_have_served):
            yield HiddenDirectory.DISCARDED.name_for(tag), RemovalReason.NEVER_SERVED
        elif history.status in ROLLBACK_STATUSES and not history.generation.is_rollback:
            # On new machines, and in an unsigned run, data is swapped back although clients have used it.
            yield HiddenDirectory.DISCARDED.name_for(tag), KeepReason.UNCOMPARED
        if generation and _has_set_data_aside(generation, host, is_newest=generation is history):
            yield HiddenDirectory.OLD.name_for(tag), _judge_set_aside_data(history, generation, host)


def _list_generations(history: RunHistory) -> list[RunHistory]:
    """Return the run as each of its generations has left it, the newest first."""
    generations = [history]
    while generations[-1].earlier_generations:
        generations.append(generations[-1].before_generation)
    return generations


def _has_set_data_aside(generation: RunHistory, host: str, *, is_newest: bool) -> bool:
    """Return True if the generation's swap has begun on the host, and was not undone. New machines have no data."""
    steps = generation.absent.get(host, generation.steps) if is_newest else generation.steps
    state = steps.get(generation.step_with_effect(Effect.REPLACES_DATA), StepState.PENDING)
    return state not in (*NOT_BEGUN, StepState.UNDONE) and not generation.is_on_fresh_hosts


def _list_nodes_left_half_way(history: RunHistory) -> list[str]:
    """Return the absent nodes on which a generation had begun to stop the control plane, and has not started it."""
    stop_id = history.step_with_effect(Effect.BEGINS_OUTAGE)
    start_id = history.step_with_effect(Effect.STARTS_CONTROLLERS)

    def is_half_way(steps: Mapping[str, StepState]) -> bool:
        is_stopped = steps.get(stop_id, StepState.PENDING) not in (*NOT_BEGUN, StepState.UNDONE)
        return is_stopped and steps.get(start_id) not in FINISHED

    nodes = []
    for name, steps in history.absent.items():
        earlier_steps = [earlier.absent.get(name, {}) for earlier in history.earlier_generations]
        if any(map(is_half_way, (steps, *earlier_steps))):
            nodes.append(name)
    return nodes


def _judge_set_aside_data(history: RunHistory, generation: RunHistory, host: str) -> RemovalReason | KeepReason:
    """Judge the data that one generation of the run has set aside on a host."""
    number = generation.generation.number
    counts = history.counts_by_generation.get(number, [])
    comparisons = [count for count in counts if host in count.compared_hosts]

    # Whoever asks for this data back no longer agrees to lose it.
    if wanted := history.wanted_back.get(number):
        is_in_place = generation.generation.outgoing_data == history.generation.incoming_data
        if host in wanted.passed_over or (host in wanted.with_data and generation is history):
            return KeepReason.NOT_BROUGHT_BACK
        if host in wanted.with_data and is_in_place and (comparisons or not counts):
            return RemovalReason.BROUGHT_BACK

    grounds = [_judge_comparison(generation, count, counts, host) for count in comparisons]
    evidence = next((ground for ground in grounds if isinstance(ground, RemovalReason)), None)
    return evidence or (grounds[-1] if grounds else KeepReason.UNCOMPARED)


def _judge_comparison(
    generation: RunHistory, count: LossCount, counts: Sequence[LossCount], host: str
) -> RemovalReason | KeepReason:
    """Judge a host's data by one of the generation's ``counts``, which has compared it with the data that is served."""
    accepted = journalled_stakes.accepted_stakes(generation) or Stakes()
    if any(host in cluster.hosts for cluster in count.other_clusters):
        was_shown = accepted.uncompared is not None and host in accepted.hosts
        return RemovalReason.LOSS_ACCEPTED if was_shown else KeepReason.OTHER_CLUSTER
    lost = _find_lost_objects(count)
    if lost is None:
        return KeepReason.UNCOMPARED
    if not lost.has_objects:
        return RemovalReason.NOTHING_LOST
    if _has_unaccepted_writes(generation, count, accepted):
        return KeepReason.UNACCEPTED
    # The member that is counted may be one that has returned, with no more than the others had.
    equals = [other for other in counts if isinstance(count.amount, Counted) and other.revision >= count.revision > 0]
    if any(_was_shown(generation, candidate, accepted) for candidate in (count, *equals)):
        return RemovalReason.LOSS_ACCEPTED
    return KeepReason.UNACCEPTED


def _was_shown(generation: RunHistory, count: LossCount, accepted: Stakes) -> bool:
    """Return True if the confirmation could see the loss that this count has found.

    It must have seen the history of the counted member. If a quorum served that history, the confirmation also covers
    the writes up to the outage. Otherwise it covers only what it has counted.
    """
    is_only_history = isinstance(count.amount, Counted) and count.member in accepted.hosts
    had_quorum = accepted.service in (ServiceLevel.ETCD, ServiceLevel.API)
    compared_with = (
        "" if generation.generation.is_rollback else LossFigures.first_among(generation.findings).compared_with
    )
    was_compared = bool(compared_with) and compared_with == count.member
    lost = _find_lost_objects(count)
    if lost is None or accepted.loss is None or not (is_only_history or was_compared):
        return False
    return (had_quorum and accepted.uncompared is None) or not lost.exceeds(accepted.loss)


def _has_unaccepted_writes(history: RunHistory, count: LossCount, accepted: Stakes) -> bool:
    """Return True if objects were written after the last confirmation, and a wait lay between that and the outage."""
    if journalled_stakes.was_confirmed_before_outage(history):
        return False
    if count.unaccepted is not None:
        return count.unaccepted.count > 0
    # The accepted revision is unknown, or that of another history.
    return journalled_stakes.latest_stakes(history).has_writes_since(accepted)


def _find_lost_objects(count: LossCount) -> Loss | None:
    """Return the objects that only the counted data has, or None if they were not counted.

    An object that the run has brought back is not among them.
    """
    found = objects_found(count.amount)
    return None if found is None else Loss(found.created, found.changed)


def describe_lost_objects(history: RunHistory) -> list[str]:
    """Return sentences about the objects that exist only in the data which the newest generation has set aside."""
    count = history.set_aside_writes
    loss = _find_lost_objects(count or LossCount())
    if not (count and loss and loss.has_objects):
        return []
    sentences = [f"The {history.generation.outgoing_data} data may be the only copy of {loss}."]
    if command := listing_command(count):
        sentences.append(f"For their names, type: {command}")
    return sentences
