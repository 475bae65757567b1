"""What the checks saw of the cluster before a run changed it, from the journal alone."""

from collections.abc import Iterable

from runbook.engine.runs.run_history import RunHistory
from runbook.operate import journalled_stakes
from runbook.plan import check_ids
from runbook.plan.finding import SALVAGED_SOURCE, Finding, Severity
from runbook.plan.observations import Alarms, Voters
from runbook.plan.stakes import DataState, RollbackProspect


def alarms_before_repair(history: RunHistory) -> frozenset[str] | None:
    """Return etcd's alarms before a repair; None if the run has not noted them."""
    return noted_alarms(history.findings)


def had_no_data(history: RunHistory) -> bool:
    """Return True if a restore found etcd's data on none of the members, so that there is nothing to go back to."""
    if history.repairs or history.generation.is_rollback:
        return False
    return (
        not history.is_on_fresh_hosts
        and journalled_stakes.latest_stakes(history).rollback is RollbackProspect.NO_DATA
        and not _did_final_count_find_data(history)
    )


def _did_final_count_find_data(history: RunHistory) -> bool:
    """Return True if the final count has read a member's old data where the last look had found none."""
    old_data = journalled_stakes.latest_stakes(history).old_data.get(history.loss.member) if history.loss else None
    return old_data is not None and old_data.state is DataState.NONE


def was_salvaged(history: RunHistory) -> bool:
    """Return True if the old data is a damaged disk, from which the restored data was salvaged."""
    return not history.generation.is_rollback and any(finding.has_mark(SALVAGED_SOURCE) for finding in history.findings)


def hosts_with_damaged_data(history: RunHistory) -> list[str]:
    """Return the members on which the checks of a restore found damaged old data."""
    return journalled_stakes.latest_stakes(history).hosts_with_data(DataState.DAMAGED)


def has_no_way_back(history: RunHistory) -> bool:
    """Return True if a rollback would have to restore the old data, and no host has any that it could read."""
    if history.repairs or history.is_on_fresh_hosts or history.generation.is_rollback or not history.may_have_served:
        return False
    if history.is_old_data_restorable is not None:  # a rollback has looked, and knows more than the checks
        return not history.is_old_data_restorable
    return journalled_stakes.latest_stakes(history).is_final and not _did_final_count_find_data(history)


def voters_before_repair(history: RunHistory) -> Voters | None:
    """Return the members before a repair; None if the journal does not have them."""
    return next(reversed(Voters.among(history.findings)), None)


def hosts_with_other_data(history: RunHistory) -> set[str]:
    """Return the hosts of which a repair's checks have warned that their data may differ from the cluster's."""
    return {finding.host for finding in history.findings if warns_of_other_data(finding)}


def warns_of_other_data(finding: Finding) -> bool:
    """Return True if a repair's finding says that its host's data may differ from the cluster's."""
    return finding.check in (check_ids.QUORUM, check_ids.NEWER_DATA) and finding.severity is not Severity.OK


def noted_alarms(findings: Iterable[Finding]) -> frozenset[str] | None:
    """Return the alarms that a run's first checks have seen; None if they have not looked."""
    return next((alarms.kinds for alarms in Alarms.among(findings)), None)
