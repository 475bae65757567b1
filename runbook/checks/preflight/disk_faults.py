"""Check that the disks to which a run writes are neither read-only nor failing."""

from __future__ import annotations

from collections.abc import Iterator

from runbook.base.text import listed
from runbook.checks import concerns
from runbook.checks.facts.disks import DISKS, written
from runbook.checks.surveyed import Surveyed
from runbook.hosts.commands import ssh_command
from runbook.model.check import Answers
from runbook.model.finding import Finding
from runbook.model.plan import Node, Plan, Worker
from runbook.model.step import RunInputs, Target


class DisksWork(Surveyed, id="DisksWork"):
    """No disk that the run writes to is read-only or failing."""

    advice = "Read `dmesg` on the host, repair the disk, and mount it read-write."
    collectors = (DISKS,)

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """The check of the services warns of an I/O error that only etcd's log has."""
        for node, disks in DISKS.of(answers).items():
            found = [disks[path] for _, path in written(Target(plan, bound, node))]
            defects = {disk.defect: [one.directory for one in found if one.defect == disk.defect] for disk in found}
            saw = "; ".join(f"the disk of {listed(paths)} {defect}" for defect, paths in defects.items() if defect)
            yield self._faulty(plan, node, saw) if saw else self.ok(node.name, "the disks are writable")

    def unknown(self, plan: Plan, place: Node | Worker, why: str) -> Finding:
        """A disk that does not answer is failing."""
        return self._faulty(plan, plan.node(place.name), f"cannot look at {why}")

    def _faulty(self, plan: Plan, node: Node, saw: str) -> Finding:
        do = f"repair the disk, and mount it read-write; the kernel has the cause: {ssh_command(node, 'dmesg')}"
        return self.blocks(node.name, saw, do + concerns.or_leave_out(plan, node))
