"""Check that nobody else works on a host: no other run, no backup, no upgrade and no restore by hand."""

from collections.abc import Iterator, Sequence

from runbook.base import formats
from runbook.base.text import listed
from runbook.control_plane.checks import concerns
from runbook.control_plane.checks.scripts import shell
from runbook.control_plane.checks.unknown_answers import report_unknown
from runbook.control_plane.facts.discovering.setup import READ_LOCK_SCRIPT
from runbook.control_plane.supervisors.observing import parse_rows
from runbook.hosts.commands import is_node, read_only_script, ssh_command
from runbook.plan.check import Answers, Check, hosts_that_answered
from runbook.plan.command_lines import adopt_command_for_lock
from runbook.plan.finding import Finding, Severity
from runbook.plan.host_lock import LockHolder, parse_lock_output
from runbook.plan.known_answers import ONLY_SUCCESS
from runbook.plan.plan import Node, Plan
from runbook.plan.step import Command, RunInputs, Target
from runbook.plan.transport import HOST_LOCK_PATH
from runbook.plan.unknown_answer import UnknownAnswer

RUNNING_JOBS_SCRIPT = shell("running_etcd_jobs", "jobs.LOOK")


class Locks(Check, id="Locks"):
    """No other run has locked a host."""

    guards_lock = True
    advice = "Ask the person who started the other run to finish it, or take that run over with `runbook adopt`."
    guards = "two runs could change the same host, and destroy each other's data"
    is_never_ignored = True
    severity = Severity.LOCKED_BY_OTHER_RUN
    round = 1

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Read the lock at its fixed path, regardless of the other run's workspace."""
        return (
            [read_only_script(READ_LOCK_SCRIPT, HOST_LOCK_PATH, target.host.paths.workspace)] if is_node(target) else ()
        )

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report a lock of another run, because two restores at the same time would undo each other."""
        adopt_commands: dict[str, str] = {}  # by run: adopt takes over all hosts of a run, from any of them
        for node, (lock_file,) in hosts_that_answered(answers, plan.nodes):
            lock = parse_lock_output(lock_file.out)
            if not lock_file.ok:
                do = f"check the file: {ssh_command(node, 'ls', '-l', HOST_LOCK_PATH)}"
                yield self.blocks(node.name, f"cannot read {HOST_LOCK_PATH}: {lock_file.tail()}", do)
            elif lock is None:
                yield self.ok(node.name, "not locked")
            elif lock.run == inputs.run:
                yield self.ok(node.name, "locked by this run")
            else:
                adopt = adopt_commands.setdefault(lock.run, adopt_command_for_lock(plan, node, lock))
                yield self._judge_foreign_lock(node, lock, adopt)

    def _judge_foreign_lock(self, node: Node, lock: LockHolder, adopt: str) -> Finding:
        if lock.later_format:
            by_run = f" by run {lock.run}" if lock.run else ""
            saw = f"locked{by_run}: the lock file {HOST_LOCK_PATH} is {lock.later_format}"
            do = f"do not remove the lock; {formats.UPGRADE} to see whose run it is"
        elif not lock.run:
            saw = (
                f"the lock file {HOST_LOCK_PATH} exists, but names no run: "
                f"{lock.user_at_machine or 'the file is empty'}"
            )
            do = f"find out who created the lock file, then remove it: {ssh_command(node, 'rm', HOST_LOCK_PATH)}"
        else:
            activity = "no activity in the run's directory"
            if lock.last_sign_of_life:
                activity = f"last activity {lock.last_sign_of_life}"
            saw = (
                f"locked by run {lock.run} of {lock.user_at_machine or 'an unknown user'} since "
                f"{lock.since or 'an unknown time'}; {activity}"
            )
            do = (
                f"ask that user to type `runbook status {lock.run}` on their machine, and to resume, roll back or "
                f"finish the run; only if their machine is lost: {adopt}"
            )
        return Finding(self.id(), node.name, Severity.LOCKED_BY_OTHER_RUN, saw, do)


class OtherJobs(Check, id="OtherJobs"):
    """No backup and no manual restore is running."""

    advice = "Wait until the job is finished, or stop it."
    guards = "another restore or an upgrade could replace the data during the run"

    def host_commands(self, target: Target) -> Sequence[Command]:
        """List the running jobs of etcdctl, etcdutl and kubeadm."""
        if not is_node(target) or concerns.is_only_fenced(target.plan, target.node):
            return ()
        is_touched = concerns.stopped_services(target.plan, target.node) or concerns.handles_etcd(
            target.plan, target.node
        )
        return [read_only_script(RUNNING_JOBS_SCRIPT, answers=ONLY_SUCCESS)] if is_touched else ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block on a manual restore or an upgrade, and warn of other jobs.

        Two restores at once destroy each other's work. An interrupted backup leaves a file that looks new.
        """
        for node, (result,) in hosts_that_answered(answers, plan.nodes):
            if not result.ok:
                yield report_unknown(self, plan, inputs, UnknownAnswer(node.name, result))
                continue
            pids_by_kind = {kind: pids for kind, pids in parse_rows(result.out).items() if kind}
            for kind, pids in pids_by_kind.items():
                command = ssh_command(node, "ps", "-fp", ",".join(pids))
                if kind == "restore":
                    saw = f"a manual restore is running (PID {listed(pids)})"
                    do = (
                        f"wait until the manual restore has finished, or ask its owner to stop it; to see it: {command}"
                    )
                    yield self.blocks(node.name, saw, do)
                elif kind == "upgrade":
                    saw = f"`kubeadm upgrade` is running (PID {listed(pids)}), and may put old manifests and data back"
                    yield self.blocks(
                        node.name, saw, f"wait until the upgrade has ended, or stop it; to see it: {command}"
                    )
                else:
                    job = "a backup" if kind == "save" else "a defragmentation"
                    interrupter = "the repair may" if plan.repair else "the outage will"
                    saw = f"{job} is running (PID {listed(pids)}); {interrupter} interrupt it"
                    do = (
                        "wait until the job has finished, because an interrupted job may leave an incomplete file; "
                        f"to see it: {command}"
                    )
                    yield self.warns(node.name, saw, do)
            if not pids_by_kind:
                yield self.ok(node.name, "no backup, restore or defragmentation is running")
