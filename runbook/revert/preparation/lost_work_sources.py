"""List the sources of the work that a restore has lost, for `revert --run`."""

from dataclasses import replace

from runbook.base.errors import FinalRefusal, NextStep, RepeatCommand
from runbook.base.text import listed
from runbook.operate.forks.replaced_data import ReplacedData, find_replaced_data
from runbook.plan.fork import Fork
from runbook.plan.generation import FIRST_GENERATION
from runbook.plan.object_name import parse_object
from runbook.plan.plan import Plan
from runbook.plan.recovery_url import MEMBERS_URL, with_until
from runbook.plan.repairs import Revert
from runbook.revert.apply import cluster_objects
from runbook.revert.preparation.backup_search import Backups, with_access
from runbook.snapshots.members.recovery.moment import rfc3339


def list_candidates(run_id: str, plan: Plan, backups: Backups, listing: NextStep) -> list[list[Revert]]:
    """Return the plan's entries for each pair of sources, in the order in which to try them. Raises Refused.

    A pair is the data that the run has replaced, and the data that the latest restore has served. The beginning of the
    run's ID is enough. ``listing`` is the command that lists the changes.
    """
    replaced = find_replaced_data(backups.to_restore_plan(plan))
    restores = [data for data in replaced.found if data.tag and not (data.fork and data.fork.generation)]
    similar = [data for data in restores if data.tag.startswith(run_id)]
    data = replaced.of_run(run_id) or (similar[0] if len(similar) == 1 else None)
    # After a late rollback, the cluster has no restore's data any more.
    latest = replaced.found[0] if data and replaced.found[0].is_of_restore else data
    restored_sources = _list_restored(latest, plan, backups) if latest else []
    if not (data and data.sources and restored_sources):
        known = listed(other.tag for other in restores if other.sources)
        sentences = [f"neither the hosts nor the store have data that the run {run_id} has replaced."]
        sentences += [f"They have the data of {known}."] if known else []
        raise FinalRefusal(
            " ".join([*sentences, *replaced.problems]),
            reference="revert-no-run",
            meaning="the old data stays on the hosts until `runbook finish`; afterwards, only the store can have it",
            next=(NextStep("runbook runs", "lists the runs on this machine"),),
        )
    entries = _limit_to_later_work(cluster_objects.revert_entries(plan), data.fork, listing)
    return [
        [with_access(replace(entry, source=source, restored=restored), backups.planned) for entry in entries]
        for source in data.sources
        for restored in restored_sources
    ]


def _limit_to_later_work(entries: list[Revert], fork: Fork | None, listing: NextStep) -> list[Revert]:
    """Return the entries for the plan. Raises FinalRefusal if they could repeat the mistake that was undone.

    The restored revision as ``through`` says that all the lost work is wanted.
    """
    restored_revision = fork.source_revision if fork else 1
    through = entries[0].through
    if through.isdecimal() and int(through) <= restored_revision:
        return [replace(entry, through="") for entry in entries]
    names = [parse_object(entry.target) for entry in entries]
    names_single_objects = all(name.is_single and name.built_in_kind != "namespaces" for name in names)
    if through or names_single_objects or (fork and fork.cluster_was_down):
        return entries
    since = rfc3339(fork.source_written) if fork else ""
    raise FinalRefusal(
        "the restore has replaced a cluster that may have been serving. If its purpose was to undo a mistake, the "
        "replaced data has that mistake too, and this command would repeat it",
        reference="mistake-would-return",
        meaning="with --through, only the work from after that moment comes back",
        next=(
            listing.replacing({"--since": since}, "shows where the mistake ends"),
            RepeatCommand.changing({"--through": "MOMENT"}, "replace MOMENT with the mistake's last revision or time"),
            RepeatCommand.changing({"--through": str(restored_revision)}, "if there was no mistake: brings all back"),
        ),
    )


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
