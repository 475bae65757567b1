"""Turn the numbers of `revert --change` into the revisions of a plan.

The numbers are looked up in the logs that `history` reads, so that both commands mean the same writes. A database
would show more about a deleted object, and would have forgotten how a long change began.
"""

import contextlib
from collections.abc import Collection, Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from runbook.base.errors import NextStep, Refused
from runbook.operate.forks.earlier_logs import LogSearch
from runbook.plan.object_name import ObjectName, parse_object
from runbook.plan.plan import Plan, RestorePlan, Snapshot
from runbook.plan.repairs import Revert
from runbook.revert.changes.change import Change
from runbook.revert.changes.choice import choose_changes
from runbook.revert.changes.values import use_keys_of_hosts
from runbook.revert.view.history_changes import describe_author, describe_change
from runbook.snapshots.etcd_files.format.object_names import is_in_namespace, matches


class FoundChanges(NamedTuple):
    """``to`` is the revision before the changes."""

    entries: list[Revert]
    to: str
    earlier_log: str
    """The source that has the changes, unless they are in the members' present log."""


def find_changes(
    numbers: Collection[int], entries: Sequence[Revert], plan: Plan, backups: Snapshot | None, listing: NextStep
) -> FoundChanges:
    """Return the entries that select only the writes of these changes. Raises Refused.

    ``listing`` is the command that lists the changes.
    """
    restore_plan = RestorePlan(**plan.common_fields(), snapshot=backups or Snapshot("", Path()))
    with contextlib.ExitStack() as stack:
        search = LogSearch(restore_plan, 0, stack, revision=min(numbers))
        logs = search.open_logs()
        try:
            chosen = choose_changes(logs, numbers, listing, read_keys=use_keys_of_hosts(plan))
        except Refused as error:
            error.message = "\n  ".join([error.message, *search.problems])
            raise
        related = [change for change, _ in chosen.list_related()]
    names = [parse_object(entry.target) for entry in entries]
    unattributed = tuple(
        f"{change.number}: {describe_change(change)}" for change in related if _concerns(change, names)
    )
    changes = tuple(f"{one.number}: by {describe_author(one)}, {describe_change(one)}" for one in chosen.changes)
    revisions = chosen.revisions
    selecting = [
        replace(
            entry, through=str(revisions.last), revisions=str(revisions), changes=changes, unattributed=unattributed
        )
        for entry in entries
    ]
    return FoundChanges(selecting, str(revisions.first - 1), chosen.log.source)


def _concerns(change: Change, names: Sequence[ObjectName]) -> bool:
    namespaces = [name.name.encode() for name in names if name.built_in_kind == "namespaces"]
    return any(
        any(matches(name, write.key) for name in names)
        or any(is_in_namespace(namespace, write.key) for namespace in namespaces)
        for write in change.writes
    )
