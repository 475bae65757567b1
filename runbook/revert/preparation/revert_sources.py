"""List the sources that may have the state to which a revert goes back, in the order in which to try them."""

from pathlib import Path
from typing import NamedTuple

from runbook.base.errors import NextStep, Refused
from runbook.base.text import listed
from runbook.operate.forks.replaced_data import ReplacedData, find_replaced_data
from runbook.plan.generation import FIRST_GENERATION
from runbook.plan.plan import Plan, RestorePlan, Snapshot
from runbook.plan.recovery_url import MEMBERS_URL, with_until
from runbook.revert.apply import cluster_objects
from runbook.revert.preparation.backup_search import place_of_plan


class RevertSource(NamedTuple):
    """The ``from`` and the ``restored`` of a plan's entries."""

    earlier: str
    restored: str = ""


PRESENT = RevertSource(MEMBERS_URL)
"""For a plan that only names the hosts."""


def list_for_moment(to: str, named_source: str, backups: Snapshot | None) -> list[RevertSource]:
    """Return the named source; or else etcd's own history, and the ``backups`` of the team's plan."""
    if named_source:
        return [RevertSource(with_until(named_source, to) if to else named_source)]
    return [RevertSource(source) for source in _list_sources_at(to, backups)]


def list_for_run(run_id: str, plan: Plan, backups: Snapshot | None) -> list[RevertSource]:
    """Return the data that a run has replaced, with the data that the latest restore has served. Raises Refused.

    The beginning of the run's ID is enough.
    """
    listing = find_replaced_data(RestorePlan(**plan.common_fields(), snapshot=backups or Snapshot("", Path())))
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
        raise Refused(
            " ".join([*sentences, *listing.problems]),
            reference="revert-no-run",
            facts="nothing was changed",
            meaning="the old data stays on the hosts until `runbook finish`; afterwards, only the store can have it",
            next=(NextStep("runbook runs", "lists the runs on this machine"),),
        )
    return [RevertSource(source, restored) for source in data.sources for restored in restored_sources]


def needs_own_history(plan: Plan) -> bool:
    """Return True if the plan's source is gone after etcd's next compaction."""
    return any(entry.source.startswith(f"{MEMBERS_URL}?until=") for entry in cluster_objects.revert_entries(plan))


def _list_restored(data: ReplacedData, plan: Plan, backups: Snapshot | None) -> list[str]:
    """Return the sources of the data that a run has put in place. Its snapshot stays as long as its old data."""
    sources = []
    if data.old_data:
        sources += [
            f"host://{node.name}{FIRST_GENERATION.snapshot_path(f'{node.paths.workspace}/{data.tag}')}"
            for node in plan.members[:1]
        ]
    if data.fork:
        sources.append(with_until(MEMBERS_URL, str(data.fork.first_revision)))
        sources += _list_sources_at(str(data.fork.source_revision), backups)[1:]
    return sources


def _list_sources_at(moment: str, backups: Snapshot | None) -> list[str]:
    place = place_of_plan(backups) if backups else None
    return [with_until(source, moment) for source in (MEMBERS_URL, *([place.newest] if place else []))]
