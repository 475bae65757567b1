"""Search a large log for deletions on its host. Only the entries about the watched keys travel."""

import base64
import contextlib
from collections.abc import Iterator, Sequence

from runbook.base.shell import load
from runbook.snapshots.etcd_files.format.object_names import CONSTANTLY_WRITTEN_KEYS
from runbook.snapshots.members.recovery import history
from runbook.snapshots.members.recovery.disks import HostDisk
from runbook.snapshots.members.recovery.log_clock import control_plane_leases, lease_time
from runbook.snapshots.members.remote_reader import command
from runbook.snapshots.stores.copying.wire import CannotSend

FIND = load(__file__, "find_deletion", "log_search.FIND")
_CLOCK_SKEW_SECONDS = 3600
"""Seconds by which a host's clock may be behind."""


def search_events(
    disk: HostDisk, put: Sequence[str], deleted: Sequence[str], *, counted: bool
) -> Iterator[history.LogEvent]:
    """Return the committed puts and deletes of keys that begin so. The deletion of any range counts too.

    Times and revisions are right only if all entries are ``counted``, which takes the host ten times as long. Raises
    Unreadable and SourceError, also for a host without Python.
    """
    order = {
        "put": put,
        "deleted": deleted,
        "restless": [key.decode() for key in CONSTANTLY_WRITTEN_KEYS],
        "clocks": control_plane_leases(disk.position.member_names).pattern.decode(),
        "counted": counted,
        "last": max(disk.applied, disk.log.known_commit if disk.log else 0),
        "applied": disk.applied if disk.is_position_consistent else 0,
        "revision": disk.revision,
    }
    entries, revisions = [], {}
    with contextlib.suppress(ValueError, TypeError, IndexError):
        for kind, *row in disk.files.run_task("excerpt", *disk.log_paths(), order=order):
            if kind == "revision":
                revisions[int(row[0])] = int(row[1])
            else:
                _, writes, lasting, *encoded = row
                data, key, value = map(base64.b64decode, encoded)
                entries.append(history.ExcerptEntry(data, int(writes), int(lasting), lease_time(key, value)))
        return history.read_events_of_excerpt(entries, revisions)
    raise CannotSend("the host's answer is damaged")


def may_have_deleted(disk: HostDisk, prefixes: Sequence[str], since: float) -> bool:
    """Search with grep, which finds a key's removal, but no deletion that is still under way. Raises Unreadable."""
    return (
        disk.ask(command(FIND, str(int(since) - _CLOCK_SKEW_SECONDS), "|".join(prefixes), *disk.log_paths())).code != 1
    )
