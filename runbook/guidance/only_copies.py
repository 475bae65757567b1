"""Decide what `finish` may delete, from the journal alone.

`finish` deletes everything of a run except what :func:`list_keeps` returns. Data that a run has set aside may go only
if the journal shows that it was compared, and that its loss was accepted. Without that evidence, it is kept.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping
from shlex import quote

from runbook.comparison.amount import objects_found
from runbook.comparison.count import LossCount
from runbook.guidance import stakes
from runbook.guidance.before_the_run import hosts_with_other_data
from runbook.model.generation import generation_tag
from runbook.model.hidden_directories import HiddenDirectory, repair_tag
from runbook.model.kept_files import MANIFESTS_ENDING, Keep, KeepReason
from runbook.model.repair_order import nodes_discarding_writes
from runbook.model.stakes import Loss, Stakes
from runbook.model.states import FINISHED, NOT_BEGUN, StepState
from runbook.model.step import Effect
from runbook.runs.run_history import RunHistory


def list_keeps(history: RunHistory) -> list[Keep]:
    """Return the directories that `finish` must leave on the hosts. If several reasons apply, the first one counts."""
    candidates = _keep_of_repair(history) if history.repairs else _keep_of_restore(history)
    keeps: dict[tuple[str, str], Keep] = {}
    for keep in candidates:
        keeps.setdefault((keep.host, keep.name), keep)
    return list(keeps.values())


def _keep_of_repair(history: RunHistory) -> Iterator[Keep]:
    """Keep the data of a node whose repair did not end, or that may have writes of its own.

    A member that only shared the cluster's history has no write that the quorum lacks, even if its disk is damaged.
    Manifests need no entry, because a repair leaves the parked ones in the kubelet's directory, under hidden names.
    """
    with_own_writes = hosts_with_other_data(history).difference(nodes_discarding_writes(history.repairs))
    for index, repair in enumerate(history.repairs):
        if not repair.changes_members:
            continue
        name = HiddenDirectory.OLD.name_for(repair_tag(history.run_id, index))
        if history.is_given_up or repair.target in history.absent:
            yield Keep(repair.target, name, KeepReason.LEFT_HALF_WAY)
        elif repair.target in with_own_writes:
            yield Keep(repair.target, name, KeepReason.UNCOMPARED)


def _keep_of_restore(history: RunHistory) -> Iterator[Keep]:
    generations = _list_generations(history)
    for host in _list_nodes_left_half_way(history):
        yield Keep(host, f"{history.run_id}{MANIFESTS_ENDING}", KeepReason.LEFT_HALF_WAY)
        for generation in generations:
            yield Keep(host, _name_set_aside_data(generation), KeepReason.LEFT_HALF_WAY)

    for host in history.hosts_with_only_copy:
        yield Keep(host, _name_set_aside_data(history.before_generation), KeepReason.NOT_BROUGHT_BACK)

    for generation in generations:
        if generation.is_data_exposed:
            is_back = generation.generation.outgoing_data == history.generation.incoming_data
            yield from _keep_set_aside_data(generation, is_back=is_back)

    if history.discarded_data_host and not history.generation.is_rollback:
        # Only 0.1.0 swapped data back that clients had written to.
        name = HiddenDirectory.DISCARDED.name_for(history.run_id)
        yield from (Keep(host, name, KeepReason.UNCOMPARED) for host in history.members)


def _list_generations(history: RunHistory) -> list[RunHistory]:
    """Return the run as each of its generations has left it, the newest first."""
    generations = [history]
    while generations[-1].earlier_generations:
        generations.append(generations[-1].before_generation)
    return generations


def _name_set_aside_data(history: RunHistory) -> str:
    return HiddenDirectory.OLD.name_for(generation_tag(history.run_id, history.generation.number))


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


def _keep_set_aside_data(history: RunHistory, *, is_back: bool) -> Iterator[Keep]:
    """Keep what the newest generation of ``history`` has set aside. ``is_back``: a later rollback has restored it."""
    count = history.set_aside_writes
    if is_back and count is None:
        return  # the rollback has read every member, and `hosts_with_only_copy` names those that it passed over
    count = count or LossCount()
    name = _name_set_aside_data(history)
    accepted = stakes.accepted_stakes(history) or Stakes()
    has_unaccepted_writes = _has_unaccepted_writes(history, count, accepted)
    in_other_cluster = {host for cluster in count.other_clusters for host in cluster.hosts}
    for host in history.members:
        if host not in count.compared_hosts:
            yield Keep(host, name, KeepReason.UNCOMPARED)
        elif host in in_other_cluster and accepted.uncompared is None:
            yield Keep(host, name, KeepReason.OTHER_CLUSTER)
        elif has_unaccepted_writes and not is_back:
            yield Keep(host, name, KeepReason.UNACCEPTED)


def _has_unaccepted_writes(history: RunHistory, count: LossCount, accepted: Stakes) -> bool:
    """Return True if objects were written after the last confirmation, and a wait lay between that and the outage."""
    if stakes.was_confirmed_before_outage(history):
        return False
    if count.unaccepted is not None:
        return count.unaccepted.count > 0
    # The accepted revision is unknown, or that of another history.
    return stakes.latest_stakes(history).has_writes_since(accepted)


def describe_lost_objects(history: RunHistory) -> list[str]:
    """Return sentences about the objects that exist only in the data which the newest generation has set aside."""
    count = history.set_aside_writes
    found = objects_found(count.amount) if count else None
    # An object that the run has brought back is not in that data.
    loss = Loss(found.created, found.changed) if found else Loss()
    if not (count and loss.has_objects):
        return []
    sentences = [f"The {history.generation.outgoing_data} data may be the only copy of {loss}."]
    if command := listing_command(count):
        sentences.append(f"For their names, type: {command}")
    return sentences


def listing_command(count: LossCount) -> str | None:
    """Return the command that names every object; None if this machine has no list, as after `adopt`."""
    return f"cat {quote(count.listing_path)}" if os.path.isfile(count.listing_path) else None
