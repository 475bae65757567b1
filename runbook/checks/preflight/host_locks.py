"""Check that no other run has locked a host."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from runbook.base import formats
from runbook.hosts.commands import is_node, script, ssh_command
from runbook.model.check import Answers, Check, heard
from runbook.model.command_lines import adoption
from runbook.model.finding import Finding, Severity
from runbook.model.host_lock import Holder, holder
from runbook.model.plan import Node, Plan
from runbook.model.step import Command, RunInputs, Target
from runbook.model.transport import LOCK
from runbook.survey.discovering.setup import READ_LOCK


class Locks(Check, id="Locks"):
    """No other run has locked a host."""

    guards_lock = True
    advice = "Ask the holder of the other run to finish it, or adopt that run."
    severity = Severity.HELD
    round = 1

    def asks(self, n: Target) -> Sequence[Command]:
        """The lock at its fixed path, regardless of the other run's workspace."""
        return [script(READ_LOCK, LOCK, n.place.paths.workspace)] if is_node(n) else ()

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Two restores at the same time would undo each other."""
        one: dict[str, str] = {}  # by run: adopt takes over all hosts of a run, from any of them
        for node, (result,) in heard(answers, plan.nodes):
            found = holder(result.out)
            if not result.ok:
                yield self.blocks(
                    node.name,
                    f"cannot read {LOCK}: {result.tail()}",
                    f"check the file: {ssh_command(node, 'ls', '-l', LOCK)}",
                )
            elif found is None:
                yield self.ok(node.name, "not locked")
            elif found.run == bound.run:
                yield self.ok(node.name, "locked by this run")
            else:
                adopt = one.setdefault(found.run, adoption(node, found.run, found.workspace))
                yield self._held(node, found, adopt)

    def _held(self, node: Node, found: Holder, adopt: str) -> Finding:
        if found.later:
            saw = f"locked{f' by run {found.run}' if found.run else ''}: the lock file {LOCK} is {found.later}"
            return self.held(node.name, saw, f"leave the lock there, and {formats.UPGRADE} to see whose run it is")
        if not found.run:
            saw = f"the lock file {LOCK} exists, but names no run: {found.holder or 'the file is empty'}"
            do = f"find out who created the lock file, then remove it: {ssh_command(node, 'rm', LOCK)}"
            return self.held(node.name, saw, do)
        life = f"last activity {found.life}" if found.life else "no activity in the run's directory"
        saw = (
            f"locked by run {found.run} of {found.holder or 'an unknown user'} since "
            f"{found.since or 'an unknown time'}; {life}"
        )
        do = (
            f"ask that user to type `runbook status {found.run}` on their machine, and to resume, roll back or finish "
            f"the run; only if their machine is lost: {adopt}"
        )
        return self.held(node.name, saw, do)
