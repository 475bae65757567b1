"""Which runs have replaced the data with the work that is lost after a restore."""

import contextlib
from collections.abc import Iterator
from itertools import takewhile
from typing import NamedTuple

from runbook.base.errors import RunbookError
from runbook.engine.runs.directory import all_runs
from runbook.engine.runs.grown_bump import journalled_numbers
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.journalled_stakes import was_cluster_down
from runbook.operate.replay import replay_run
from runbook.operate.view.report import data_loss
from runbook.snapshots.comparison.summary import NO_NAMESPACE, OTHER_NAMESPACES
lazy from runbook.restore.checks.preflight.earlier_restores import SNAPSHOT_REVISION, list_earlier_restores


class LostWork(NamedTuple):
    """The data that this run has replaced has lost work in this namespace."""

    run_id: str
    namespace: str
    may_have_mistake: bool
    """The restore has replaced a serving cluster, so its purpose was probably to undo a mistake."""


def list_lost_work(history: RunHistory) -> Iterator[LostWork]:
    """Yield what this restore has lost, and then what the earlier restores of the same incident have lost.

    After a restore that went too far back, the work is in the first run's old data. The second run has only replaced
    an older state, and what was written between the two runs.
    """
    earlier = list(_list_superseded_restores(history))
    went_forward = any(_source_revision(other) < _source_revision(history) for other in earlier)
    for run in (history, *earlier):
        counts_changes = run is not history or not went_forward
        served_revision = 0 if run is history else _source_revision(history)
        count = data_loss.find_run_loss(run).count
        for namespace, loss in (count.namespaces or {}).items():
            is_served_again = 0 < count.last_writes.get(namespace, count.revision) <= served_revision
            has_lost_work = (loss.created or (loss.changed and counts_changes)) and not is_served_again
            if has_lost_work and namespace not in (NO_NAMESPACE, OTHER_NAMESPACES):
                yield LostWork(run.run_id, namespace, not was_cluster_down(run))
                break


def _list_superseded_restores(history: RunHistory) -> Iterator[RunHistory]:
    """Yield this machine's open restores whose result this run has given up, the newest first."""
    source = _source_revision(history)
    restores = list_earlier_restores(str(history.header.get("plan", "")), ()) if source else []
    before = takewhile(lambda restore: restore.run != history.run_id, restores)
    ids = {restore.run for restore in before if restore.bump and source < restore.revision}
    for run in all_runs() if ids else ():
        if run.id not in ids:
            continue
        with contextlib.suppress(RunbookError, OSError):  # a damaged run
            other = replay_run(run)
            if not (other.closed or other.generation.is_rollback):
                yield other


def _source_revision(history: RunHistory) -> int:
    recovered = history.recovery.revision if history.recovery else 0
    return max([recovered, *journalled_numbers(history, SNAPSHOT_REVISION)])
