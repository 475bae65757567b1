"""Where the search in the hosts' usual directories may have missed backups."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from runbook.base.text import listed
from runbook.cluster import mounts, writers
from runbook.discovery.observations import HostSurvey
from runbook.snapshots.foreign import choice


def missed_backups(seen: Sequence[HostSurvey]) -> Iterator[str]:
    """Yield a warning for each reason why the members' hosts may have more backups than were considered."""
    members = [s for s in seen if s.name]
    for s in members:
        yield from (mounts.hidden_backups(mount, s.name) for mount in s.backup_disks)
    for s in (s for s in members if s.exposed_backups):
        newest, *older = s.exposed_backups
        saw = f"host://{s.name}{newest.path} is {writers.NOT_CHOSEN} ({newest.exposed})"
        more = f", and the same holds for {choice.some([one.path for one in older])}" if older else ""
        yield f"{saw}{more}: if you trust such a file, name it with --snapshot"
    if links := [f"host://{s.name}{path}" for s in members for path in s.broken_links]:
        yield f"these links lead to nothing; if backups belong there, mount their disk: {choice.some(links)}"
    if hosts := [s.name for s in members if s.backups_unlisted]:
        yield (
            f"the search for backups on {listed(hosts)} did not finish, perhaps because a mount hangs: "
            "if backups are there, name their directory with --snapshot host://NAME/DIRECTORY"
        )
