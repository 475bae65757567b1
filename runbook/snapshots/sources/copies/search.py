"""The one search for copies on a host: where it looks, and what it has found.

It is asked in parts, so that a dead mount among the backups cannot hide the data that a run has kept.
"""

import posixpath
import re
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from typing import Literal

from runbook.base.shell import HIDDEN_DIRECTORIES, Script, load
from runbook.base.text import list_first_few, listed
from runbook.hosts.programs import mounts, writers
from runbook.hosts.programs.commands import script
from runbook.plan.plan import Paths
from runbook.plan.step import Command, Result
from runbook.snapshots.sources.foreign import names
from runbook.snapshots.stores.base import SEARCH_DEPTH, StoreEntry

_PARENTS = ("", "/root", "/home", "/home/*", "/opt", "/srv", "/data", "/mnt", "/var", "/var/lib")
BACKUP_DIRECTORIES = (
    *("/opt/backup", "/var/backups", "/backup", "/srv/backup", "/data/backup", "/mnt/backup", "/root/backup"),
    *("/home/core/assets/backup", "/etc/kubernetes/cluster-backup", "/etc/kubernetes/tmp/kubeadm-backup-etcd*"),
    *(f"{parent}/*{word}*" for parent in _PARENTS for word in ("etcd", "backup", "snapshot")),
)
"""Searched with their folders, like the data directory. Only a whole name shows that a disk is not mounted there."""
WORK_DIRECTORIES = ("/root", "/home/*", "/opt", "/tmp", "/var/tmp")  # noqa: S108
"""Searched for data directories, and for single files with etcd, snap or backup in their names."""
SEARCHED_PLACES = f"etcd's data directory, and names like /var/backups or /etcd-backup in /{listed(_PARENTS)}"
MAX_FILES = 4000
"""Files that one host lists."""
SEARCH_SCRIPT = Script(
    "copies.SEARCH", HIDDEN_DIRECTORIES + mounts.FUNCTIONS + writers.FUNCTIONS + load(__file__, "search")
)
_LINE = re.compile(r"(?P<what>[a-z]+) (?:(?P<at>\d{1,10})(?:\.\d+)? )?(?:(?P<size>\d{1,18}) )?(?P<path>/.*)", re.ASCII)
_TIMEOUT = 60.0
"""Each place that does not answer takes five seconds of it."""


def search_command(
    part: Literal["backups", "set_aside", "of_runs"], paths: Paths, etcd_user: int = 0, workspaces: Sequence[str] = ()
) -> Command:
    """Return the question for one part of the search. ``workspaces`` are further ones that runs may have used."""
    lists = (
        "\n".join(dict.fromkeys(directories))
        for directories in ((paths.workspace, *workspaces), BACKUP_DIRECTORIES, WORK_DIRECTORIES)
    )
    command = script(
        SEARCH_SCRIPT, part, paths.data_dir, str(etcd_user), *lists, str(SEARCH_DEPTH), str(MAX_FILES), timeout=_TIMEOUT
    )
    return replace(command, changes=False, large_output=True)


@dataclass(frozen=True)
class Hit:
    """A file or directory on a host; ``modified_at`` in seconds since the epoch."""

    path: str
    size: int = 0
    modified_at: int = 0
    exposed: str = ""
    """Why an unprivileged account could have written it."""
    kind: str = "file"
    """The first word of its line; see search.sh."""

    @property
    def entry(self) -> StoreEntry:
        """The file as a store lists it."""
        return StoreEntry(self.path, self.size, datetime.fromtimestamp(self.modified_at, UTC))


@dataclass(frozen=True)
class Listing:
    """A host's answer."""

    hits: tuple[Hit, ...] = ()
    unmounted: tuple[mounts.UnmountedDisk, ...] = ()
    finished: bool = True

    @classmethod
    def parse(cls, result: Result) -> Listing:
        """Parse the answer to a :func:`search_command`."""
        hits = []
        for line in writers.parse_lines(result.out):
            if (match := _LINE.fullmatch(line.text)) and ".." not in match["path"].split("/"):
                size, modified_at = int(match["size"] or 0), int(match["at"] or 0)
                hits.append(Hit(match["path"], size, modified_at, line.exposed, match["what"]))
        return cls(tuple(hits), mounts.parse_unmounted(result), result.ok)

    @property
    def is_complete(self) -> bool:
        """True if every place was searched to its end."""
        return self.finished and not self.hits_of_kind("slow")

    @property
    def slow_places(self) -> list[str]:
        """The places that did not answer, or that were not searched to their end."""
        return sorted({hit.path for hit in self.hits_of_kind("slow")})

    def hits_of_kind(self, *kinds: str) -> list[Hit]:
        """Return the lines that begin with one of these words."""
        return [hit for hit in self.hits if hit.kind in kinds]

    def backups(self, *, exposed: bool = False) -> list[Hit]:
        """Return the files that look like backups of etcd, by their dates the newest first."""
        files = self.hits_of_kind("file", "kept")
        likely = [hit for hit in files if bool(hit.exposed) == exposed and names.is_likely(hit.entry)]
        order = names.make_sort_key(hit.entry for hit in likely)
        return sorted(likely, key=lambda hit: order(hit.entry), reverse=True)

    @property
    def broken_links(self) -> list[str]:
        """The links that may lead to backups, on a disk that is not mounted."""
        places = {hit.path for hit in self.hits_of_kind("place")}

        def may_be_folder(path: str) -> bool:
            parent, name = posixpath.split(path)
            return "." not in name and (path in places or parent in places or bool(re.search(r"\d\d", name)))

        links = (hit.path for hit in self.hits_of_kind("broken") if names.may_be_backup(hit.path))
        return sorted({path for path in links if names.suggests_cluster(path) or may_be_folder(path)})

    def describe_untrusted(self, host: str, known: Collection[str] = ()) -> Iterator[str]:
        """Yield a warning about the backups that an unprivileged account could have written, but for ``known`` URLs."""
        if untrusted := [hit for hit in self.backups(exposed=True) if f"host://{host}{hit.path}" not in known]:
            newest, *older = untrusted
            saw = f"host://{host}{newest.path} is {writers.NOT_CHOSEN} ({newest.exposed})"
            more = f", and the same holds for {list_first_few([hit.path for hit in older])}" if older else ""
            yield f"{saw}{more}: if you trust such a file, name it with --snapshot"

    def describe_gaps(self, host: str) -> Iterator[str]:
        """Yield a warning for each reason why the host may have copies that are not listed."""
        advice = f"if backups are there, name their directory with --snapshot host://{host}/DIRECTORY"
        yield from (mounts.describe_hidden_backups(mount, host) for mount in self.unmounted)
        if links := [f"host://{host}{path}" for path in self.broken_links]:
            yield f"these symbolic links are broken; if backups belong there, mount their disk: {list_first_few(links)}"
        if not self.is_complete:
            where = f" in {list_first_few(self.slow_places)}" if self.slow_places else ""
            yield f"the search on {host} did not finish{where}, perhaps because a mount hangs: {advice}"
        if deep := [hit.path for hit in self.hits_of_kind("deep")]:
            yield (
                f"the search on {host} goes only {SEARCH_DEPTH} folders deep, so {list_first_few(deep, 1)} was not "
                f"searched: {advice}"
            )
        if crowded := sorted((hit.path for hit in self.hits_of_kind("more")), key=names.suggests_cluster, reverse=True):
            yield (
                f"{host} has too many files, so the oldest in {list_first_few(crowded, 2)} were not searched: {advice}"
            )
