"""What a run may leave on a host, by how it ended. Everything else is a leftover, and fails the crash sweep.

All files of a host are compared with those from before the run, so a new step needs no entry here as long as its
``undo()`` removes what ``do()`` has made. Until ``finish``, the directory of a run whose data is in place may hold any
file; ``finish`` removes that directory.
"""

import re
from collections.abc import Collection, Iterator

from runbook.plan.plan import Paths

KEPT = frozenset(
    {
        *("commands", "epoch", "journal.jsonl", "manifests", "node", "plan.yaml", "plan.yaml.proven"),
        *("api-answered", "api-unready", "etcd-answered", "kubelet-refuses", "kubelet-restarted", "kubelet-woken"),
        *("etcd-silent", "no-etcd"),
    }
)
"""The files in the run's directory that a rollback leaves until ``finish``: those that another machine needs to take
the run over, and notes about the cluster's start. The markers of a plan's custom steps stay too."""
CUT_OFF = re.compile(r"\.(restoring|part)(/|$)")
"""A restore or an upload that did not end."""


def created(now: Collection[str], before: Collection[str], paths: Paths) -> list[str]:
    """Return the paths that are new since before the run, without the data in place: the caller judges that.

    After ``finish`` there must be none.
    """
    in_place = re.compile(rf"({_data(paths)})/[^.]")
    return [path for path in sorted(set(now) - set(before)) if not in_place.match(path)]


def leftovers(new: Collection[str], paths: Paths, run: str, generation: int) -> Iterator[str]:
    """Yield those of the new paths that an ended run may not leave.

    ``generation`` is the newest one whose data is in place: 0 for the restore that the plan asks for, -1 if the old
    data never left its place, or was swapped back.
    """
    run_dir = f"{paths.workspace}/{run}"
    hidden = re.compile(rf"({_data(paths)})/\.{re.escape(run)}(\.back-(?P<number>\d+))?\.(?P<what>\w+)(/|$)")
    for path in new:
        aside = hidden.match(path)
        if path.startswith(f"{run_dir}/"):
            number, name = _generation(path.removeprefix(f"{run_dir}/"))
            allowed = number <= generation or not name or name in KEPT or name.startswith("OwnStep-")
        elif aside:
            allowed = aside["what"] == "discarded" or int(aside["number"] or 0) <= generation
        else:
            allowed = path in (paths.workspace, run_dir)
        if not allowed or CUT_OFF.search(path):
            yield path


def _data(paths: Paths) -> str:
    """Return a pattern for the directories of etcd's data."""
    return "|".join(re.escape(place) for place in (paths.data_dir, paths.wal_dir) if place)


def _generation(name: str) -> tuple[int, str]:
    """Split the name of a file in the run's directory into the number of its generation, and the rest."""
    found = re.fullmatch(r"back-(\d+)(?:/(.*))?", name)
    return (int(found[1]), found[2] or "") if found else (0, name)
