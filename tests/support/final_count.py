"""Kill real members, and count what their disks would lose."""

import contextlib
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from runbook.snapshots.members.recovery import at_the_stop
from runbook.snapshots.members.recovery.disks import CopiedDisk
from tests.support.members import Member


def stop(members: Sequence[Member]) -> None:
    for member in members:
        member.wait()
    for member in members:
        member.kill()


def count(members: Sequence[Member], snapshot: Path, account: Any = None, **how: bool) -> at_the_stop.LossAtStop:
    with contextlib.ExitStack() as held:
        disks = [held.enter_context(contextlib.closing(CopiedDisk(m.data, m.name))) for m in members]
        at_the_stop.read_ends(disks)
        return at_the_stop.count_loss(disks, lambda: held.enter_context(snapshot.open("rb")), account, **how)
