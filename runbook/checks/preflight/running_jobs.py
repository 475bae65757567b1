"""Check that no backup and no manual restore is in progress."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from runbook.base.text import listed
from runbook.checks import concerns
from runbook.checks.scripts import shell
from runbook.hosts.commands import is_node, script, ssh_command
from runbook.model.check import Answers, Check, heard
from runbook.model.finding import Finding
from runbook.model.plan import Plan
from runbook.model.step import Command, RunInputs, Target
from runbook.supervisors.observing import rows

LOOK = shell("running_etcd_jobs", "jobs.LOOK")


class OtherJobs(Check, id="OtherJobs"):
    """No backup and no manual restore is running."""

    advice = "Wait until the job is finished, or stop it."

    def asks(self, n: Target) -> Sequence[Command]:
        """Running jobs of etcdctl, etcdutl and kubeadm."""
        if not is_node(n) or concerns.is_only_fenced(n.plan, n.node):
            return ()
        is_touched = concerns.stopped(n.plan, n.node) or concerns.handles_etcd(n.plan, n.node)
        return [script(LOOK)] if is_touched else ()

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Two restores at once destroy each other's work. An interrupted backup leaves a file that looks new."""
        for node, (result,) in heard(answers, plan.nodes):
            if not result.ok:
                do = f"check manually that no backup and no restore is running: {ssh_command(node, 'ps', '-ef')}"
                yield self.warns(node.name, f"cannot list the running processes: {result.tail() or 'no answer'}", do)
                continue
            found = {kind: pids for kind, pids in rows(result.out).items() if kind}
            for kind, pids in found.items():
                look = ssh_command(node, "ps", "-fp", ",".join(pids))
                if kind == "restore":
                    saw = f"a manual restore is running (PID {listed(pids)})"
                    do = f"wait until the manual restore has finished, or ask its owner to stop it; to see it: {look}"
                    yield self.blocks(node.name, saw, do)
                elif kind == "upgrade":
                    saw = f"`kubeadm upgrade` is running (PID {listed(pids)}), and may put old manifests and data back"
                    yield self.blocks(node.name, saw, f"wait until it has ended, or end it; to see it: {look}")
                else:
                    what = "a backup" if kind == "save" else "a defragmentation"
                    by = "the repair may" if plan.repair else "the outage will"
                    saw = f"{what} is running (PID {listed(pids)}); {by} interrupt it"
                    do = f"wait until the job has finished, or it may leave an incomplete file; to see it: {look}"
                    yield self.warns(node.name, saw, do)
            if not found:
                yield self.ok(node.name, "no backup, restore or defragmentation is running")
