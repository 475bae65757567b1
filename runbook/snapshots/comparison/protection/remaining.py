"""Correct the hazards of a comparison for the edits: what they prevent, and what remains in doubt."""

from collections.abc import Collection, Mapping, Sequence

from runbook.plan.edits import VOLUMES, ChosenEdits, Doubt, Edit, EditReason
from runbook.snapshots.comparison.count import CountedObjects
from runbook.snapshots.comparison.hazards import (
    JOBS_FINISHED,
    JOBS_RUN_AGAIN,
    VOLUMES_CHANGED,
    VOLUMES_RETAINED,
    VOLUMES_UNCHECKED,
)
from runbook.snapshots.comparison.summary import MAX_NAMES

REDUCED_BY_EDITS = (VOLUMES_CHANGED, JOBS_RUN_AGAIN)
"""The hazards that a comparison finds, and that an edit prevents."""


def apply_edits(
    hazards: Mapping[str, CountedObjects],
    chosen: ChosenEdits,
    failed_transactions: Collection[int] = (),
    *,
    is_corrected: bool = False,
) -> dict[str, CountedObjects]:
    """Return the hazards with these edits. An edit that was not written prevents nothing.

    ``is_corrected`` means that the hazards come from the checks, whose counts already leave out the edited objects.
    """
    unwritten = chosen.select_unwritten(failed_transactions)
    unprotected = {edit.object_name for edit in unwritten}
    written = [edit for edit in chosen.edits if edit.object_name not in unprotected]
    counted = () if is_corrected else chosen.edits
    volume_doubts = [doubt for doubt in chosen.doubts if doubt.kind == VOLUMES]
    doubtful_volumes = [name for doubt in volume_doubts for name in doubt.names]
    changed_volumes = hazards.get(VOLUMES_CHANGED.id, CountedObjects())
    changed_jobs = hazards.get(JOBS_RUN_AGAIN.id, CountedObjects())
    corrected = {
        JOBS_FINISHED.id: _count(_name_jobs(written)),
        VOLUMES_RETAINED.id: _count([edit.name for edit in written if edit.kind == VOLUMES]),
        VOLUMES_CHANGED.id: _find_remaining_volumes(changed_volumes, written, counted),
        VOLUMES_UNCHECKED.id: _count(doubtful_volumes, _count_unnamed(volume_doubts)),
        JOBS_RUN_AGAIN.id: _find_remaining_jobs(changed_jobs, written, unwritten, counted, chosen),
    }
    kept = {hazard_id: objects for hazard_id, objects in hazards.items() if hazard_id not in corrected}
    return kept | {hazard_id: objects for hazard_id, objects in corrected.items() if objects.count}


def _find_remaining_volumes(
    compared: CountedObjects, written: Sequence[Edit], counted: Sequence[Edit]
) -> CountedObjects:
    """Return the changed volumes that are not protected. The comparison names only the first ones that it counts."""
    retained = {edit.name for edit in written if edit.kind == VOLUMES}
    known_as_changed = {edit.name for edit in counted if edit.reason is EditReason.RETAINED_SINCE}
    unnamed = compared.count - len((retained & known_as_changed).union(compared.names))
    return _count([name for name in compared.names if name not in retained], max(unnamed, 0))


def _find_remaining_jobs(
    compared: CountedObjects,
    written: Sequence[Edit],
    unwritten: Sequence[Edit],
    counted: Sequence[Edit],
    chosen: ChosenEdits,
) -> CountedObjects:
    """Return the Jobs, CronJobs and pods that may still run again. Those whose edit was not written come first.

    The comparison names only its first objects. The further ones include those of the ``counted`` edits, and those
    in doubt.
    """
    job_doubts = [doubt for doubt in chosen.doubts if doubt.kind != VOLUMES]
    doubtful = [f"{doubt.kind}/{name}" for doubt in job_doubts for name in doubt.names]
    protected = {*_name_jobs(written), *chosen.idle}.difference(doubtful, _name_jobs(unwritten))
    candidates = dict.fromkeys((*_name_jobs(unwritten), *compared.names, *doubtful))
    unnamed = compared.count - len({*compared.names, *doubtful, *_name_jobs(counted)})
    return _count([name for name in candidates if name not in protected], max(unnamed, _count_unnamed(job_doubts)))


def _name_jobs(edits: Sequence[Edit]) -> list[str]:
    return [edit.object_name for edit in edits if edit.kind != VOLUMES]


def _count_unnamed(doubts: Sequence[Doubt]) -> int:
    return sum(doubt.count - len(doubt.names) for doubt in doubts)


def _count(names: Sequence[str], unnamed: int = 0) -> CountedObjects:
    return CountedObjects(len(names) + unnamed, tuple(names[:MAX_NAMES]))
