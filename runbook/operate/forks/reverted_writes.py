"""Read the hosts' records of the writes that reverts have made under an earlier field manager's name.

etcd's log shows such a write as that manager's.
"""

import contextlib
import re
from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from runbook.base.shell import load
from runbook.hosts.parallel import connect
from runbook.hosts.programs.commands import script
from runbook.plan.plan import Node, Plan
from runbook.plan.step import Command, RunInputs, Target
from runbook.plan.transport import READ_ONLY_CLAIM
from runbook.snapshots.members.recovery.disks import HostDisk, in_parallel

REVERTED_WRITES = load(__file__, "REVERTED_WRITES", "history.REVERTED_WRITES")
_LINE = re.compile(r"^([\w-]+)\t([0-9]{1,19})$", re.MULTILINE)


class RevertedWrites(NamedTuple):
    """``writes`` has the UID and the revision of each recorded write. ``unread_hosts`` may have further records."""

    writes: frozenset[tuple[str, int]]
    unread_hosts: list[str]


def find_reverted_writes(plan: Plan, disks: Sequence[HostDisk]) -> RevertedWrites:
    """Return the hosts' records. The members are asked over their disks' connections."""
    answering = [disk for disk in disks if not disk.is_host_silent]
    results = in_parallel(answering, lambda disk: disk.ask(_build_question(plan.node(disk.name))))
    answers = {disk.name: result for disk, result in zip(answering, results, strict=True)}
    if others := [Target(plan, RunInputs(), node) for node in plan.api_hosts if not node.is_member]:
        with contextlib.closing(connect(others, READ_ONLY_CLAIM)) as hosts:
            questions = {target.name: [_build_question(target.node)] for target in others}
            answers |= {name: result for name, (result,) in hosts.ask(questions).items()}
    asked = [disk.name for disk in disks] + [target.name for target in others]
    texts = {name: answer.out for name, answer in answers.items() if answer.ok}
    writes = frozenset((uid, int(revision)) for text in texts.values() for uid, revision in _LINE.findall(text))
    return RevertedWrites(writes, [name for name in asked if name not in texts])


def _build_question(node: Node) -> Command:
    return replace(script(REVERTED_WRITES, node.paths.workspace, timeout=10, changes=False), large_output=True)
