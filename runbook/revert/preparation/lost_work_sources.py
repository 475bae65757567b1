"""List the sources of the work that a restore has lost, for `revert --run`."""

from dataclasses import replace

from runbook.base.errors import FinalRefusal, NextStep
from runbook.base.text import listed
from runbook.operate.forks.replaced_data import ReplacedData, find_replaced_data
from runbook.plan.generation import FIRST_GENERATION
from runbook.plan.plan import Plan
from runbook.plan.recovery_url import MEMBERS_URL, with_until
from runbook.plan.repairs import Revert
from runbook.revert.apply import cluster_objects
from runbook.revert.preparation.backup_search import Backups, with_access


def list_candidates(run_id: str, plan: Plan, backups: Backups) -> list[list[Revert]]:
    """Return the plan's entries for each pair of sources, in the order in which to try them. Raises Refused.

    A pair is the data that the run has replaced, and the data that the latest restore has served. The beginning of the
    run's ID is enough.
    """
    listing = find_replaced_data(backups.to_restore_plan(plan))
    restores = [data for data in listing.found if data.tag and not (data.fork and data.fork.generation)]
    similar = [data for data in restores if data.tag.startswith(run_id)]
    data = listing.of_run(run_id) or (similar[0] if len(similar) == 1 else None)
    # After a late rollback, the cluster has no restore's data any more.
    latest = listing.found[0] if data and listing.found[0].is_of_restore else data
    restored_sources = _list_restored(latest, plan, backups) if latest else []
    if not (data and data.sources and restored_sources):
        known = listed(other.tag for other in restores if other.sources)
        sentences = [f"neither the hosts nor the store have data that the run {run_id} has replaced."]
        sentences += [f"They have the data of {known}."] if known else []
        raise FinalRefusal(
            " ".join([*sentences, *listing.problems]),
            reference="revert-no-run",
            meaning="the old data stays on the hosts until `runbook finish`; afterwards, only the store can have it",
            next=(NextStep("runbook runs", "lists the runs on this machine"),),
        )
    entries = cluster_objects.revert_entries(plan)
    return [
        [with_access(replace(entry, source=source, restored=restored), backups.planned) for entry in entries]
        for source in data.sources
        for restored in restored_sources
    ]


def _list_restored(data: ReplacedData, plan: Plan, backups: Backups) -> list[str]:
    """Return the sources of the data that a run has put in place. Its snapshot stays as long as its old data."""
    sources = []
    if data.old_data:
        sources += [
            f"host://{node.name}{FIRST_GENERATION.snapshot_path(f'{node.paths.workspace}/{data.tag}')}"
            for node in plan.members[:1]
        ]
    if data.fork:
        sources.append(with_until(MEMBERS_URL, str(data.fork.first_revision)))
        sources += [with_until(place.newest, str(data.fork.source_revision)) for place in backups.planned_places]
    return sources
