"""The comparison: which objects are gone afterwards, changed back, or back again. Names only, never values.

The dry run, the questions and the counts after a restore or a rollback differ only in where they read the two sides.
"""

from collections.abc import Container, Iterable, Sequence
from dataclasses import dataclass

from runbook.snapshots.comparison.stamps import JOBS, Stamps, counts_as_loss
from runbook.snapshots.etcd_files.format.object_names import name_of
from runbook.snapshots.etcd_files.wal.writes import printable_key

VERBS = ("created", "changed", "deleted")
"""What has happened to an object in the replaced data, as seen from the served data."""
EFFECTS = {"created": "gone afterwards", "changed": "changed back", "deleted": "back again"}
"""What the restore does to such an object."""


@dataclass(frozen=True)
class Changes:
    """Sorted keys by verb. An object that was deleted and created again is two objects, so it has both verbs.

    ``unfinished_jobs`` are the changed and deleted Jobs that are not known to have ended in the served data.
    """

    created: Sequence[bytes] = ()
    changed: Sequence[bytes] = ()
    deleted: Sequence[bytes] = ()
    unfinished_jobs: Sequence[bytes] = ()

    def keys(self) -> dict[str, Sequence[bytes]]:
        """Return the keys by verb."""
        return dict(zip(VERBS, (self.created, self.changed, self.deleted), strict=True))

    def only(self, wanted: Container[bytes]) -> Changes:
        """Return the changes to these keys."""
        lists = (self.created, self.changed, self.deleted, self.unfinished_jobs)
        return Changes(*([key for key in keys if key in wanted] for keys in lists))

    def lines(self, effect: str = "") -> list[str]:
        """Return a line for each object, with the effect of the restore, or with this one."""
        return [
            f"{effect or EFFECTS[verb]:15}  {printable_key(name_of(key))}"
            for verb, keys in self.keys().items()
            for key in keys
        ]


def compare(*, replaced: Stamps, served: Stamps, unfinished_jobs: Container[bytes] | None = None) -> Changes:
    """Return what changes if one set of data takes the place of another. They need not have the same history.

    ``unfinished_jobs`` are those of the served data. If they are None, any Job may be unfinished.
    """
    created = []
    changed = []
    deleted = [key for key in served if key not in replaced]
    for key, stamp in replaced.items():
        served_stamp = served.get(key)
        if served_stamp == stamp:
            continue
        if served_stamp is None:
            created.append(key)
        elif stamp.created != served_stamp.created:
            created.append(key)
            deleted.append(key)
        elif not stamp.is_same_write(served_stamp):
            changed.append(key)

    def select_counted(keys: Iterable[bytes]) -> list[bytes]:
        return sorted(key for key in keys if counts_as_loss(key, served) and counts_as_loss(key, replaced))

    jobs = sorted(key for key in (*changed, *deleted) if key.startswith(JOBS))
    if unfinished_jobs is not None:
        jobs = [key for key in jobs if key in unfinished_jobs]
    return Changes(select_counted(created), select_counted(changed), select_counted(deleted), jobs)
