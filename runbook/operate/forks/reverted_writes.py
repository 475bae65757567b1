"""Read the hosts' records of the writes that reverts have made under an earlier field manager's name.

etcd's log shows such a write as that manager's. A host that does not answer adds no records.
"""

import contextlib
import re
from collections.abc import Sequence
from dataclasses import replace

from runbook.base.shell import load
from runbook.hosts.parallel import connect
from runbook.hosts.programs.commands import script
from runbook.plan.plan import Node, Plan
from runbook.plan.step import Command, RunInputs, Target
from runbook.plan.transport import READ_ONLY_CLAIM
from runbook.snapshots.members.recovery.disks import HostDisk, in_parallel

REVERTED_WRITES = load(__file__, "REVERTED_WRITES", "history.REVERTED_WRITES")
_LINE = re.compile(r"^([\w-]+)\t([0-9]{1,19})$", re.MULTILINE)


def find_reverted_writes(plan: Plan, disks: Sequence[HostDisk]) -> frozenset[tuple[str, int]]:
    """Return the UID and the revision of each recorded write. The members are asked over their disks' connections."""
    answering = [disk for disk in disks if disk.applied]
    answers = in_parallel(answering, lambda disk: disk.ask(_build_question(plan.node(disk.name))))
    if others := [Target(plan, RunInputs(), node) for node in plan.api_hosts if not node.is_member]:
        with contextlib.closing(connect(others, READ_ONLY_CLAIM)) as hosts:
            results = hosts.ask({target.name: [_build_question(target.node)] for target in others})
        answers += [answer for (answer,) in results.values()]
    lines = (line for answer in answers if answer.ok for line in _LINE.findall(answer.out))
    return frozenset((uid, int(revision)) for uid, revision in lines)


def _build_question(node: Node) -> Command:
    return replace(script(REVERTED_WRITES, node.paths.workspace, timeout=10, changes=False), large_output=True)
