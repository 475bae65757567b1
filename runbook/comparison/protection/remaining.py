"""Correct the hazards of a comparison for the edits: what they prevent, and what remains in doubt."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from runbook.comparison.count import CountedObjects
from runbook.comparison.hazards import (
    JOBS_FINISHED,
    JOBS_RUN_AGAIN,
    VOLUMES_CHANGED,
    VOLUMES_RETAINED,
    VOLUMES_UNCHECKED,
)
from runbook.comparison.summary import MAX_NAMES
from runbook.model.edits import VOLUMES, ChosenEdits, Doubt, Edit

REDUCED_BY_EDITS = (VOLUMES_CHANGED, JOBS_RUN_AGAIN)
"""The hazards that a comparison finds, and that an edit prevents."""


def apply_edits(
    hazards: Mapping[str, CountedObjects], chosen: ChosenEdits, failed_transactions: Collection[int] = ()
) -> dict[str, CountedObjects]:
    """Return the hazards with these edits. An edit that was not written prevents nothing."""
    unwritten = set(chosen.select_unwritten(failed_transactions))
    written = [edit for edit in chosen.edits if edit not in unwritten]
    jobs = [edit for edit in written if edit.kind != VOLUMES]
    job_doubts = [doubt for doubt in chosen.doubts if doubt.kind != VOLUMES]
    volume_doubts = [doubt for doubt in chosen.doubts if doubt.kind == VOLUMES]
    doubtful_volumes = [name for doubt in volume_doubts for name in doubt.names]
    retained = [edit.name for edit in written if edit.kind == VOLUMES]
    changed = hazards.get(VOLUMES_CHANGED.id, CountedObjects())
    unprotected = [name for name in changed.names if name not in retained]
    corrected = {
        JOBS_FINISHED.id: _count([edit.object_name for edit in jobs]),
        VOLUMES_RETAINED.id: _count(retained),
        VOLUMES_CHANGED.id: _count(unprotected, changed.count - len(changed.names)),
        VOLUMES_UNCHECKED.id: _count(doubtful_volumes, _count_unnamed(volume_doubts)),
        JOBS_RUN_AGAIN.id: _find_remaining_jobs(hazards.get(JOBS_RUN_AGAIN.id, CountedObjects()), jobs, job_doubts),
    }
    kept = {hazard_id: objects for hazard_id, objects in hazards.items() if hazard_id not in corrected}
    return kept | {hazard_id: objects for hazard_id, objects in corrected.items() if objects.count}


def _find_remaining_jobs(compared: CountedObjects, edited: Sequence[Edit], doubts: Sequence[Doubt]) -> CountedObjects:
    """Return the Jobs, CronJobs and pods that may still run again.

    The comparison names only its first objects. Each further one was edited, is in doubt, or is as in the snapshot.
    """
    if not (edited or doubts):
        return compared
    edited_names = {edit.object_name for edit in edited}
    doubtful = [f"{doubt.kind}/{name}" for doubt in doubts for name in doubt.names]
    names = [name for name in dict.fromkeys((*compared.names, *doubtful)) if name not in edited_names]
    return _count(names, _count_unnamed(doubts))


def _count_unnamed(doubts: Sequence[Doubt]) -> int:
    return sum(doubt.count - len(doubt.names) for doubt in doubts)


def _count(names: Sequence[str], unnamed: int = 0) -> CountedObjects:
    return CountedObjects(len(names) + unnamed, tuple(names[:MAX_NAMES]))
