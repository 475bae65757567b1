"""Check that only root can change a run's files on a host: the saved manifests will run as root again."""

import re
from collections.abc import Iterator, Sequence

from runbook.control_plane.checks.scripts import shell
from runbook.hosts.commands import is_node, read_only_script, ssh_command
from runbook.plan.check import Answers, Check, hosts_that_answered
from runbook.plan.finding import Finding
from runbook.plan.plan import Plan
from runbook.plan.step import Command, Result, RunInputs, Target

OWNERS_SCRIPT = shell("owners_of_parents", "workspace.LOOK")
WORLD_WRITABLE = 0o002
GROUP_WRITABLE = 0o020
STICKY_BIT = 0o1000
MAKE_PRIVATE = (
    "set spec.paths.workspace to another directory, whose parent directories only root can change; or, "
    "if only runbook uses the listed directories, check their content, "
    "then apply `chown root:` and `chmod go-w` to them"
)


class WorkspaceOwner(Check, id="WorkspaceOwner"):
    """Only root can write to runbook's workspace on the hosts."""

    guards_lock = True
    advice = "Set `spec.paths.workspace` to a directory that belongs to root."
    guards = "another user could read the cluster's Secrets, or change what the run executes as root"

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask for the owner and mode of the directory and of all its parents."""
        return [read_only_script(OWNERS_SCRIPT, target.node.paths.workspace)] if is_node(target) else ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block if other users can change the workspace.

        In a sticky directory such as /tmp, other users cannot replace root's files, but can create them first.
        """
        for node, (result,) in hosts_that_answered(answers, plan.nodes):
            path = node.paths.workspace
            writable = find_writable_directories(result, path)
            if writable is None:
                saw = f"cannot read the owner of {path}: {result.tail()}"
                yield self.blocks(node.name, saw, f"check the directory: {ssh_command(node, 'ls', '-ld', path)}")
                continue
            if writable:
                saw = f"users other than root can change the files of a run in {path}: {', '.join(writable)}"
                yield self.blocks(node.name, saw, MAKE_PRIVATE)
            else:
                yield self.ok(node.name, f"only root can write to {path}")


def find_writable_directories(result: Result, path: str) -> list[str] | None:
    """Return the directories from :data:`OWNERS_SCRIPT` that other users than root can change; None if unknown."""
    lines = dict.fromkeys(result.out.splitlines())
    rows = [row for row in (line.split(" ", 3) for line in lines) if len(row) == 4]
    if not result.ok or not rows:
        return None
    workspace_exists = path in {name for *_, name in rows}
    return [
        f"{name} (owner {user}:{group}, mode {mode})"
        for user, group, mode, name in rows
        if user != "0" or _is_writable_by_others(group, mode, sticky_bit_protects=workspace_exists and name != path)
    ]


def _is_writable_by_others(group: str, mode: str, *, sticky_bit_protects: bool) -> bool:
    """Return True if other users than root may replace files in a directory with this group and octal mode."""
    bits = int(mode, 8) if re.fullmatch("[0-7]{1,5}", mode) else WORLD_WRITABLE
    others_bits = bits & (WORLD_WRITABLE if group == "0" else WORLD_WRITABLE | GROUP_WRITABLE)
    return bool(others_bits) and not (sticky_bit_protects and bits & STICKY_BIT)
