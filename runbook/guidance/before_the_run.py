"""What the checks saw of the cluster before a run changed it, from the journal alone."""

from __future__ import annotations

from dataclasses import dataclass

from runbook.checks.repair.newer_data import NewerData
from runbook.checks.repair.outcome import noted
from runbook.checks.repair.quorum import Quorum
from runbook.guidance import stakes
from runbook.model.finding import Finding, Severity
from runbook.model.stakes import DataState, Rollback
from runbook.runs.run_state import RunState


@dataclass(frozen=True)
class Voters:
    """The voting members before a repair, and the check's sentence about them."""

    serving: frozenset[str]
    down: frozenset[str]
    saw: str


def alarms(past: RunState) -> frozenset[str] | None:
    """Return etcd's alarms before a repair; None if the run has not noted them."""
    return noted(past.findings)


def had_no_data(past: RunState) -> bool:
    """Return True if a restore found etcd's data on none of the members, so that there is nothing to go back to."""
    if past.repairs or past.back.number:
        return False
    return not past.fresh_hosts and stakes.last_seen(past).rollback is Rollback.NO_DATA and not _data_turned_up(past)


def _data_turned_up(past: RunState) -> bool:
    """Return True if the final count has read a member's old data where the last look had found none."""
    seen = stakes.last_seen(past).old_data.get(past.loss.member) if past.loss else None
    return seen is not None and seen.state is DataState.NONE


def was_salvaged(past: RunState) -> bool:
    """Return True if the old data is a damaged disk, from which the restored data was salvaged."""
    return not past.back.number and any(found.data.get("salvaged") for found in past.findings)


def has_no_way_back(past: RunState) -> bool:
    """Return True if a rollback would have to restore the old data, and no host has any that it could read."""
    if past.repairs or past.fresh_hosts or past.back.number or not past.served:
        return False
    if past.restorable is not None:  # a rollback has looked, and knows more than the checks
        return not past.restorable
    return stakes.last_seen(past).is_final and not _data_turned_up(past)


def voters(past: RunState) -> Voters | None:
    """Return the members before a repair; None if the journal does not have them."""
    for found in reversed(past.findings):
        serving, down = found.data.get("serving"), found.data.get("down")
        if found.check == Quorum.id() and isinstance(serving, list) and isinstance(down, list):
            return Voters(frozenset(map(str, serving)), frozenset(map(str, down)), found.saw)
    return None


def with_other_data(past: RunState) -> set[str]:
    """Return the hosts of which a repair's checks have warned that their data may differ from the cluster's."""
    return {found.host for found in past.findings if is_of_other_data(found)}


def is_of_other_data(found: Finding) -> bool:
    """Return True if a repair's finding says that its host's data may differ from the cluster's."""
    return found.check in (Quorum.id(), NewerData.id()) and found.severity is not Severity.OK
