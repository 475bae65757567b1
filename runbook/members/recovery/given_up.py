"""Name the writes of the histories that a restore gives up.

Triage has shown them too, but a cluster that serves goes on writing until somebody runs the plan.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import IO

from runbook.base.text import listed, plural
from runbook.etcd_files import changes
from runbook.etcd_files.format.object_names import ROUTINE
from runbook.members.recovery.account import RecoveryReport
from runbook.members.recovery.at_the_stop import Keys, last_keys, stored_keys
from runbook.members.recovery.candidate import Relation, relation
from runbook.members.recovery.disks import Disk


def note(others: Sequence[Disk], snapshot: IO[bytes], account: RecoveryReport) -> None:
    """Add a warning for each history on these disks, whose logs were read. Raises Refused and OSError."""
    if not others:
        return
    snapshot.flush()
    restored = stored_keys(snapshot)
    for history in _histories(others):
        hosts = sorted(disk.name for disk in history)
        if found := last_keys(history, may_run=True):
            disk, theirs = found
            _compare(hosts, disk.name, theirs, restored, account)
        else:
            saw = f"the writes that are only on {listed(hosts)} cannot be named: {history[0].why}"
            account.note("given-up", saw, "make sure that you need none of them", hosts=hosts)


def _histories(disks: Sequence[Disk]) -> Iterator[list[Disk]]:
    """Group the disks, the newest log first, so that only one database of each history travels."""
    rest = sorted(disks, key=lambda disk: disk.candidate().log_end, reverse=True)
    while rest:
        first, *rest = rest
        same = [disk for disk in rest if relation(first.candidate(), disk.candidate()) is Relation.SAME]
        rest = [disk for disk in rest if disk not in same]
        yield [first, *same]


def _compare(hosts: list[str], member: str, theirs: Keys, restored: Keys, account: RecoveryReport) -> None:
    """Only the content counts, because the revisions of two histories cannot be compared."""
    ours = restored.stamps
    own = [key for key, stamp in theirs.stamps.items() if key not in ours or ours[key].digest != stamp.digest]
    own.sort(key=lambda key: (key.startswith(ROUTINE), -theirs.stamps[key].changed))
    named, lacks = changes.named(own), changes.named([key for key in ours if key not in theirs.stamps])
    saw = f"the diverged data, on {listed(hosts)}, now has {plural(len(own), 'object')} with writes of its own"
    if own:
        saw += f", which are given up; the latest first: {changes.some(named)}"
    if lacks["count"]:
        saw += f"; it has deleted, or never had: {changes.some(lacks)}"
    do = (
        f"save what you need first, with `runbook snapshot extract` from member://{member}; "
        "while that cluster serves, it takes further writes"
    )
    account.note("given-up", saw, do, hosts=hosts, own=named, lacks=lacks)
